//! Usage: bytes that nodes write to their disks, their Raft entries and their CPU time.
//!
//! Bytes are those of writing system calls (`wchar`), without the threads that use sockets. The
//! counter `write_bytes` would count whole pages, and so depend on the file system.

use std::fs;
use std::path::Path;
use std::time::Duration;

use actors::clock;
use anyhow::Context;
use testkit::costs::processor_seconds;

use crate::nodes::Nodes;

pub(crate) const KIB: f64 = 1_024.0;
pub(crate) const MIB: f64 = KIB * KIB;
pub(crate) const GIB: f64 = KIB * MIB;
/// Time after which the last acknowledgements are in a checkpoint, with default settings.
pub(crate) const CHECKPOINTED: Duration = Duration::from_secs(10);
/// Time in which a quiet node writes less than `QUIET_BYTES`. Half of the shards have their turn
/// for a checkpoint in it.
const QUIET_FOR: Duration = Duration::from_millis(2_500);
const QUIET_BYTES: f64 = 64.0 * KIB;
/// Maximum wait for a quiet disk. After it, the measurement continues anyway.
const QUIET_WITHIN: Duration = Duration::from_secs(60);
/// Prefixes of the names of the threads that write to sockets, besides the main thread.
const SOCKET_THREADS: [&str; 3] = ["worker", "links", "media"];

/// Counters of one node, or their mean over all nodes.
#[derive(Clone, Copy, Default)]
pub(crate) struct Usage {
    pub(crate) entries: f64,
    /// Bytes written to the journal.
    pub(crate) journal: f64,
    /// All other bytes written to the disk.
    pub(crate) checkpoints: f64,
    pub(crate) cpu_seconds: f64,
}

impl Usage {
    /// Reads the counters of one node since its start.
    pub(crate) async fn of(nodes: &Nodes, index: usize) -> anyhow::Result<Self> {
        let pid = nodes.pid(index)?;
        let mut usage = Self {
            entries: nodes.metric(index, "rookery_journal_entries_total").await?,
            journal: 0.0,
            // The counter of the process includes threads that have ended.
            checkpoints: written(Path::new(&format!("/proc/{pid}")))?,
            cpu_seconds: processor_seconds(pid)?,
        };
        for thread in fs::read_dir(format!("/proc/{pid}/task"))? {
            let thread = thread?.path();
            // A thread can end at any moment.
            let (Ok(name), Ok(bytes)) = (fs::read_to_string(thread.join("comm")), written(&thread))
            else {
                continue;
            };
            if name.starts_with("journal") {
                usage.journal += bytes;
                usage.checkpoints -= bytes;
            } else if thread.ends_with(pid.to_string())
                || SOCKET_THREADS.iter().any(|prefix| name.starts_with(prefix))
            {
                usage.checkpoints -= bytes;
            }
        }
        Ok(usage)
    }

    /// Reads the mean over all nodes. Up to three nodes have one replica of each shard.
    pub(crate) async fn mean(nodes: &Nodes) -> anyhow::Result<Self> {
        let mut mean = Self::default();
        for index in 0..nodes.count() {
            let node = Self::of(nodes, index).await?;
            mean = mean.combine(node, |sum, value| sum + value / nodes.count() as f64);
        }
        Ok(mean)
    }

    /// Returns the increase since an earlier reading, divided by `count`.
    pub(crate) fn since(self, before: Self, count: f64) -> Self {
        self.combine(before, |now, before| (now - before).max(0.0) / count)
    }

    /// Returns all bytes written to the disk.
    pub(crate) fn written(self) -> f64 {
        self.journal + self.checkpoints
    }

    fn combine(self, other: Self, by: impl Fn(f64, f64) -> f64) -> Self {
        Self {
            entries: by(self.entries, other.entries),
            journal: by(self.journal, other.journal),
            checkpoints: by(self.checkpoints, other.checkpoints),
            cpu_seconds: by(self.cpu_seconds, other.cpu_seconds),
        }
    }
}

/// Waits until the checkpoints and the garbage collection of earlier traffic have ended.
pub(crate) async fn wait_for_quiet_disk(nodes: &Nodes) -> anyhow::Result<()> {
    let begin = clock::monotonic();
    while begin.elapsed() < QUIET_WITHIN {
        let before = Usage::mean(nodes).await?;
        tokio::time::sleep(QUIET_FOR).await;
        if Usage::mean(nodes).await?.since(before, 1.0).written() < QUIET_BYTES {
            break;
        }
    }
    Ok(())
}

fn written(task: &Path) -> anyhow::Result<f64> {
    let counters = fs::read_to_string(task.join("io"))?;
    let bytes = counters.lines().find_map(|line| line.strip_prefix("wchar: ")?.parse().ok());
    bytes.context("the kernel does not count written bytes")
}
