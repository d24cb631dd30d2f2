//! Resource limits: commands that start a program with few open files or threads.

use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

use rustix::process::{Rlimit, getrlimit, getuid, setrlimit};

/// First of the users without other processes.
const FIRST_USER: u32 = 54_321;

/// Limited resource of a process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Resource {
    /// Open files.
    Files,
    /// Threads of all processes of the same user.
    Threads,
}

impl Resource {
    /// Returns a command that replaces itself by the program, with this limit. Arguments can be
    /// added.
    pub fn limited(self, limit: u64, program: &Path) -> Command {
        match self {
            Self::Files => {
                let mut command = Command::new("sh");
                command.args(["-c", &format!("ulimit -n {limit} && exec \"$@\""), "sh"]);
                command.arg(program);
                command
            }
            Self::Threads => few_threads(limit, program),
        }
    }

    /// Returns whether this system allows such a command.
    pub fn can_be_limited(self, program: &Path) -> bool {
        let mut command = self.limited(200, program);
        let command = command.arg("--version").stdout(Stdio::null()).stderr(Stdio::null());
        command.status().is_ok_and(|status| status.success())
    }
}

/// Raises the limit of open files for this process and its nodes.
pub fn raise_file_limit(files: u64) {
    let files_limit = rustix::process::Resource::Nofile;
    let Rlimit { current, maximum } = getrlimit(files_limit);
    if current.is_some_and(|current| current < files) {
        let current = Some(maximum.map_or(files, |maximum| files.min(maximum)));
        setrlimit(files_limit, Rlimit { current, maximum }).expect("up to the hard limit");
    }
}

/// The limit does not apply to root, so the program gets another user for each start. That user may
/// access all files, as root may.
fn few_threads(limit: u64, program: &Path) -> Command {
    static STARTS: AtomicU32 = AtomicU32::new(0);
    let limit = format!("--nproc={limit}:{limit}");
    let mut command = Command::new("prlimit");
    if getuid().is_root() {
        let user = FIRST_USER + STARTS.fetch_add(1, Ordering::Relaxed) % 1_000;
        command = Command::new("setpriv");
        command.args([format!("--reuid={user}"), format!("--regid={user}")]);
        command.args(["--clear-groups", "--inh-caps=-all,+dac_override,+fowner"]);
        command.args(["--ambient-caps=-all,+dac_override,+fowner", "prlimit"]);
    }
    command.arg(limit).arg(program);
    command
}
