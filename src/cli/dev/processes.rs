//! Processes: child processes of `rookery dev`, one for each node.

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{ChildStdin, Command};
use tokio::task::JoinSet;

/// The running processes, by node name.
#[derive(Default)]
pub(crate) struct Processes {
    living: BTreeMap<String, Process>,
    exits: JoinSet<Exit>,
}

struct Process {
    pid: u32,
    /// Kept open: the node stops when its standard input ends, also if `dev` is killed.
    _stdin: Option<ChildStdin>,
}

/// End of a process.
pub(crate) struct Exit {
    /// Name of the node.
    pub(crate) name: String,
    /// Process id.
    pub(crate) pid: u32,
    /// Exit status.
    pub(crate) status: std::io::Result<ExitStatus>,
}

impl Processes {
    /// Starts a node and appends its output to the file `log`.
    pub(crate) fn start(&mut self, name: &str, config: &Path, log: &Path) -> std::io::Result<()> {
        let log = OpenOptions::new().create(true).append(true).open(log)?;
        let mut child = Command::new(program()?)
            .arg("node")
            .arg("--config")
            .arg(config)
            .args(["--name", name, "--exit-with-stdin"])
            .env(rookery::node::CRASH_ON_SIGNAL, "1")
            .stdin(Stdio::piped())
            .stdout(log.try_clone()?)
            .stderr(log)
            // Ctrl-C in the terminal reaches only `dev`, which then stops its nodes.
            .process_group(0)
            .spawn()?;
        let pid = child.id().unwrap_or_default();
        let process = Process { pid, _stdin: child.stdin.take() };
        self.living.insert(name.to_owned(), process);
        let name = name.to_owned();
        self.exits.spawn(async move { Exit { name, pid, status: child.wait().await } });
        Ok(())
    }

    /// Waits for the next process to end. Never returns if none is running.
    pub(crate) async fn exited(&mut self) -> Exit {
        loop {
            match self.exits.join_next().await {
                Some(Ok(exit)) => {
                    self.living.remove(&exit.name);
                    return exit;
                }
                Some(Err(error)) => tracing::error!(%error, "cannot watch a node process"),
                None => std::future::pending::<()>().await,
            }
        }
    }

    /// Returns the number of running processes.
    pub(crate) fn count(&self) -> usize {
        self.living.len()
    }

    /// Whether the process of a node is running.
    pub(crate) fn runs(&self, name: &str) -> bool {
        self.living.contains_key(name)
    }

    /// Sends a signal to all running processes.
    pub(crate) fn signal(&self, signal: Signal) {
        for process in self.living.values() {
            let pid = i32::try_from(process.pid).ok().and_then(Pid::from_raw);
            // An error means that the process has ended. `exited` reports that.
            let _ = pid.map(|pid| kill_process(pid, signal));
        }
    }
}

/// Returns the path of this program, which is also the program of the nodes.
fn program() -> std::io::Result<PathBuf> {
    std::env::current_exe()
}

/// Describes the end of a process, as part of a sentence.
pub(crate) fn ending(status: &std::io::Result<ExitStatus>) -> String {
    match status {
        Err(error) => format!("ended with an unknown status ({error})"),
        Ok(status) => match (status.code(), status.signal()) {
            (Some(code), _) => format!("exited with code {code}"),
            (None, Some(signal)) => format!("was killed by signal {signal}{}", signal_name(signal)),
            (None, None) => "ended".to_owned(),
        },
    }
}

fn signal_name(signal: i32) -> &'static str {
    match signal {
        2 => " (SIGINT)",
        4 => " (SIGILL)",
        6 => " (SIGABRT)",
        7 => " (SIGBUS)",
        9 => " (SIGKILL)",
        11 => " (SIGSEGV)",
        15 => " (SIGTERM)",
        _ => "",
    }
}
