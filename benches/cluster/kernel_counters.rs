//! Event counters: context switches, CPU time by thread, system calls and journal writes of the
//! nodes.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use actors::clock;
use anyhow::Context;
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, Command};

use crate::nodes::{Nodes, metric};

/// Counted system calls. The report shows all others as one number.
const SYSTEM_CALLS: [&str; 9] = [
    "epoll_wait",
    "futex",
    "fdatasync",
    "read",
    "recvfrom",
    "sendto",
    "write",
    "writev",
    "pwrite64",
];
/// Event that counts all system calls.
const ALL_SYSTEM_CALLS: &str = "raw_syscalls:sys_enter";
/// Maximum wait for an update of a node's metrics. Nodes update them every second.
const METRICS_WITHIN: Duration = Duration::from_secs(5);
const POLL: Duration = Duration::from_millis(20);

/// Counters of all threads of all nodes since their start.
#[derive(Debug, Default)]
pub(crate) struct Threads {
    /// Context switches because a thread waited.
    pub(crate) voluntary: f64,
    /// Context switches because another thread needed the processor.
    pub(crate) involuntary: f64,
    /// CPU time in microseconds by thread name.
    pub(crate) cpu_us: BTreeMap<String, f64>,
}

impl Threads {
    /// Reads the counters from `/proc`.
    pub(crate) fn read(nodes: &Nodes) -> io::Result<Self> {
        let mut sum = Self::default();
        for pid in nodes.pids() {
            for thread in fs::read_dir(format!("/proc/{pid}/task"))? {
                // A thread can end at any moment.
                let _ended = sum.add(&thread?.path());
            }
        }
        Ok(sum)
    }

    fn add(&mut self, thread: &Path) -> io::Result<()> {
        let status = fs::read_to_string(thread.join("status"))?;
        let scheduled = fs::read_to_string(thread.join("schedstat"))?;
        let name = fs::read_to_string(thread.join("comm"))?;
        let value = |key: &str| {
            let value = status.lines().find_map(|line| line.strip_prefix(key));
            value.and_then(|value| value.trim().parse::<f64>().ok()).unwrap_or(0.0)
        };
        self.voluntary += value("voluntary_ctxt_switches:");
        self.involuntary += value("nonvoluntary_ctxt_switches:");
        let spent = scheduled.split_whitespace().next().and_then(|spent| spent.parse::<f64>().ok());
        // Numbers at the end distinguish threads of the same kind.
        let kind = name.trim().trim_end_matches(|c: char| c.is_ascii_digit() || c == '-');
        *self.cpu_us.entry(kind.to_owned()).or_default() += spent.unwrap_or(0.0) / 1e3;
        Ok(())
    }

    /// Returns the increase since an earlier reading.
    pub(crate) fn since(mut self, before: &Self) -> Self {
        self.voluntary -= before.voluntary;
        self.involuntary -= before.involuntary;
        for (name, spent) in &mut self.cpu_us {
            *spent -= before.cpu_us.get(name).copied().unwrap_or(0.0);
        }
        self
    }
}

/// Running count of system calls.
pub(crate) struct SystemCalls {
    perf: Child,
    out: PathBuf,
}

impl SystemCalls {
    /// Starts to count the system calls of all nodes. Needs `perf` and the permission to use
    /// tracepoints.
    pub(crate) fn start(nodes: &Nodes, out: PathBuf) -> anyhow::Result<Self> {
        let pids: Vec<String> = nodes.pids().map(|pid| pid.to_string()).collect();
        let mut events = ALL_SYSTEM_CALLS.to_owned();
        for name in SYSTEM_CALLS {
            events += &format!(",syscalls:sys_enter_{name}");
        }
        let mut perf = Command::new("perf");
        perf.args(["stat", "-x;", "-e", &events, "-p", &pids.join(","), "-o"]).arg(&out);
        perf.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true);
        Ok(Self { perf: perf.spawn().context("cannot start `perf`")?, out })
    }

    /// Stops and returns the counts by name. `other` has the system calls without a name.
    pub(crate) async fn stop(mut self) -> anyhow::Result<BTreeMap<String, f64>> {
        let pid = self.perf.id().and_then(|pid| Pid::from_raw(i32::try_from(pid).ok()?));
        kill_process(pid.context("`perf` has ended early")?, Signal::INT)?;
        self.perf.wait().await?;
        let report = fs::read_to_string(&self.out).context("`perf` has written no report")?;
        system_calls(&report).context("`perf` may not count system calls here")
    }
}

/// Reads a report of `perf stat`, with one line for each event: `count;unit;event;…`.
fn system_calls(report: &str) -> Option<BTreeMap<String, f64>> {
    let mut counts = BTreeMap::new();
    for line in report.lines() {
        let mut fields = line.split(';');
        let count = fields.next().and_then(|count| count.parse::<f64>().ok());
        if let (Some(count), Some(event)) = (count, fields.nth(1)) {
            let name = event.strip_prefix("syscalls:sys_enter_").unwrap_or(event);
            counts.insert(name.to_owned(), count);
        }
    }
    let all = counts.remove(ALL_SYSTEM_CALLS)?;
    let other = all - counts.values().sum::<f64>();
    counts.insert("other".to_owned(), other);
    Some(counts)
}

/// Counters of a node's journal, right after an update.
pub(crate) struct Journal {
    pub(crate) at: Instant,
    pub(crate) entries: f64,
    pub(crate) flushes: f64,
}

impl Journal {
    /// Waits until a node updates its metrics, and reads the counters.
    pub(crate) async fn read(nodes: &Nodes, index: usize) -> anyhow::Result<Self> {
        let begin = clock::monotonic();
        let start = Self::now(nodes, index).await?;
        loop {
            tokio::time::sleep(POLL).await;
            let journal = Self::now(nodes, index).await?;
            // Without messages, the counters may not change.
            if journal.flushes > start.flushes || begin.elapsed() > METRICS_WITHIN {
                return Ok(journal);
            }
        }
    }

    /// Reads the counters, which can be a second old.
    pub(crate) async fn now(nodes: &Nodes, index: usize) -> anyhow::Result<Self> {
        let metrics = nodes.metrics(index).await?;
        let value = |name| metric(&metrics, name);
        Ok(Self {
            at: clock::monotonic(),
            entries: value("rookery_journal_entries_total")?,
            flushes: value("rookery_journal_flushes_total")?,
        })
    }
}
