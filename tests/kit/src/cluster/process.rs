//! Node process: one running node, which ends with the program that started it.

use std::fs::{self, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use rustix::io::retry_on_intr;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};

use crate::costs;

/// Time between two checks whether a process has ended.
const POLL: Duration = Duration::from_millis(20);

/// Process of a node. Dropping it kills the node (SIGKILL) and waits for its end.
#[derive(Debug)]
pub struct NodeProcess {
    child: Child,
    log: PathBuf,
    /// Length of the log before this start, in bytes.
    log_start: usize,
    exit: Option<ExitStatus>,
    /// Processor time at the last look at the status, in seconds.
    processor_seconds: f64,
}

impl NodeProcess {
    /// Starts a node and returns before the node is ready. `command` is the program, or a command
    /// that replaces its process by the program. The node's output is appended to `log`.
    pub fn spawn(mut command: Command, name: &str, config: &Path, log: &Path) -> io::Result<Self> {
        let file = OpenOptions::new().create(true).append(true).open(log)?;
        let log_start = usize::try_from(file.metadata()?.len()).map_err(io::Error::other)?;
        command.arg("node").arg("--config").arg(config);
        // Standard input closes when this program ends for any reason. The node then ends too.
        command.args(["--name", name, "--exit-with-stdin"]).stdin(Stdio::piped());
        // A planned crash of an actor would spend seconds on its backtrace.
        command.env("RUST_BACKTRACE", "0");
        let child = command.stdout(file.try_clone()?).stderr(file).spawn()?;
        Ok(Self { child, log: log.to_owned(), log_start, exit: None, processor_seconds: 0.0 })
    }

    /// Returns the log since this start.
    #[must_use]
    pub fn output(&self) -> String {
        let log = fs::read(&self.log).unwrap_or_default();
        String::from_utf8_lossy(log.get(self.log_start..).unwrap_or_default()).into_owned()
    }

    /// Returns the process id.
    #[must_use]
    pub fn pid(&self) -> Pid {
        Pid::from_child(&self.child)
    }

    /// Sends a signal. Returns `false` if the process has ended.
    pub fn signal(&mut self, signal: Signal) -> bool {
        // The id of an ended process can belong to another one.
        self.status().is_none() && kill_process(self.pid(), signal).is_ok()
    }

    /// Suspends the process, unless it has ended.
    pub fn suspend(&mut self) {
        if self.status().is_none() {
            suspend(self.pid());
        }
    }

    /// Returns the exit status, or `None` while the process runs.
    pub fn status(&mut self) -> Option<ExitStatus> {
        // The system forgets the time of a process with its exit status.
        if self.exit.is_none() {
            self.processor_seconds = costs::processor_seconds(self.child.id()).unwrap_or_default();
            self.exit = self.child.try_wait().expect("the process is a child of this program");
        }
        self.exit
    }

    /// Waits until the process has ended. Returns `None` after the timeout.
    pub async fn ended(&mut self, timeout: Duration) -> Option<ExitStatus> {
        let ended = async {
            while self.status().is_none() {
                tokio::time::sleep(POLL).await;
            }
        };
        tokio::time::timeout(timeout, ended).await.ok().and_then(|()| self.status())
    }

    /// Returns a size in bytes from a file of the process in `/proc`, such as `VmRSS` in `status`.
    pub fn memory(&self, file: &str, key: &str) -> io::Result<u64> {
        let text = fs::read_to_string(format!("/proc/{}/{file}", self.pid()))?;
        let line = text.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix(':'));
        let kib = line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok());
        kib.map(|kib| kib << 10).ok_or_else(|| io::Error::other(format!("no {key} in {file}")))
    }
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        self.signal(Signal::KILL);
        let _already_ended = self.child.wait();
        costs::add_node(self.processor_seconds);
    }
}

/// Suspends a child process (SIGSTOP), and waits until all its threads stand still. On a busy machine,
/// they can work on for a while after the signal.
pub fn suspend(process: Pid) {
    kill_process(process, Signal::STOP).expect("a child process");
    let states = WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
    retry_on_intr(|| waitid(WaitId::Pid(process), states)).expect("a child process");
}
