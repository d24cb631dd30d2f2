//! Program: the build of `rookery` under test, and the directories of its clusters.

use std::fs;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

/// Defines `ROOKERY`, the program that cargo has built for the calling tests.
#[macro_export]
macro_rules! program_under_test {
    () => {
        const ROOKERY: $crate::cluster::Program = $crate::cluster::Program {
            path: env!("CARGO_BIN_EXE_rookery"),
            scratch: env!("CARGO_TARGET_TMPDIR"),
        };
    };
}

/// Program under test. Cargo tells its paths only to the tests of the package `rookery`.
#[derive(Debug, Clone, Copy)]
pub struct Program {
    /// Path of `rookery`.
    pub path: &'static str,
    /// Directory for the directories of tests, on the same disk as the build.
    pub scratch: &'static str,
}

impl Program {
    /// Returns the command that starts the program.
    #[must_use]
    pub fn command(self) -> Command {
        Command::new(self.path)
    }

    /// Creates a directory for one test.
    #[must_use]
    pub fn scratch(self) -> TempDir {
        let prefix = format!("cluster-{}-", std::process::id());
        TempDir::with_prefix_in(prefix, self.scratch).expect("a directory for the test")
    }

    /// Removes the directories of test programs that have ended.
    pub fn remove_old_directories(self) {
        let Ok(entries) = fs::read_dir(self.scratch) else {
            return;
        };
        let gone =
            |pid: &str| Path::new("/proc/self").exists() && !Path::new("/proc").join(pid).exists();
        for entry in entries.flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            let pid = name.strip_prefix("cluster-").and_then(|rest| rest.split('-').next());
            if pid.is_some_and(gone) {
                let _removed_by_another_run = fs::remove_dir_all(entry.path());
            }
        }
    }
}
