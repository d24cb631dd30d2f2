//! CPU limit: holds processes to a share of one core, like the CPU quota of a container.
//!
//! A process that has used its quota is suspended until the next period, which needs no special
//! rights. The quota counts CPU time, so other work on the machine takes little of it away.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use actors::clock;
use rustix::process::Pid;

use super::disks::suspend;

/// Time between two refills of the quota, as in Linux by default.
const PERIOD: Duration = Duration::from_millis(100);
/// Time between two readings of the CPU times.
const POLL: Duration = Duration::from_millis(2);

/// Limit on child processes, which must outlive it. Dropping it ends the limit.
#[derive(Debug)]
pub struct CpuLimit {
    stop: Sender<()>,
    thread: Option<JoinHandle<()>>,
}

/// Token bucket of one process.
struct Quota {
    process: Pid,
    /// Open `schedstat` file of each thread, and its last reading in seconds.
    threads: BTreeMap<PathBuf, (File, f64)>,
    /// Remaining CPU time in seconds. An overdraft counts against the next periods.
    left: f64,
    is_suspended: bool,
}

impl CpuLimit {
    /// Limits each process to `share` of one core, from 0 to 1.
    #[must_use]
    pub fn start(processes: impl IntoIterator<Item = Pid>, share: f64) -> Self {
        let quotas = processes.into_iter().map(Quota::new).collect();
        let (stop, stopped) = mpsc::channel();
        // Busy clients would delay a task on the caller's runtime.
        Self { stop, thread: Some(thread::spawn(move || enforce(quotas, share, &stopped))) }
    }
}

impl Drop for CpuLimit {
    fn drop(&mut self) {
        let _already_ended = self.stop.send(());
        let _panic_was_printed = self.thread.take().map(JoinHandle::join);
    }
}

impl Quota {
    fn new(process: Pid) -> Self {
        Self { process, threads: BTreeMap::new(), left: 0.0, is_suspended: false }
    }

    fn refill(&mut self, seconds: f64) {
        self.left = self.left.min(0.0) + seconds;
        let threads = fs::read_dir(format!("/proc/{}/task", self.process));
        for path in threads.into_iter().flatten().flatten().map(|thread| thread.path()) {
            if !self.threads.contains_key(&path)
                && let Ok(file) = File::open(path.join("schedstat"))
                && let Some(used) = cpu_seconds(&file)
            {
                self.threads.insert(path, (file, used));
            }
        }
    }

    /// Subtracts the CPU time since the last call, and suspends or resumes the process.
    fn charge(&mut self) {
        if self.is_suspended && self.left <= 0.0 {
            return;
        }
        self.threads.retain(|_, (file, before)| {
            let Some(used) = cpu_seconds(file) else { return false };
            self.left -= used - std::mem::replace(before, used);
            true
        });
        if self.is_suspended != (self.left <= 0.0) {
            self.is_suspended = !self.is_suspended;
            suspend(self.process, self.is_suspended);
        }
    }
}

fn enforce(mut quotas: Vec<Quota>, share: f64, stopped: &Receiver<()>) {
    let mut refill_at = clock::monotonic();
    while stopped.recv_timeout(POLL) == Err(RecvTimeoutError::Timeout) {
        if clock::monotonic() >= refill_at {
            refill_at += PERIOD;
            quotas.iter_mut().for_each(|quota| quota.refill(share * PERIOD.as_secs_f64()));
        }
        quotas.iter_mut().for_each(Quota::charge);
    }
    quotas.iter().for_each(|quota| suspend(quota.process, false));
}

/// Returns the CPU time of a running thread. The 10 ms steps of `stat` are larger than a quota.
fn cpu_seconds(schedstat: &File) -> Option<f64> {
    let mut text = [0; 64];
    let length = schedstat.read_at(&mut text, 0).ok()?;
    let (nanoseconds, _) = str::from_utf8(&text[..length]).ok()?.split_once(' ')?;
    Some(nanoseconds.parse::<f64>().ok()? / 1e9)
}
