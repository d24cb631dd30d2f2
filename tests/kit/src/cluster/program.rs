//! Program: the build of `rookery` under test, and the directories of its clusters.

use std::fs;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

use super::Preset;

/// Defines `ROOKERY`, the program that cargo has built for the calling tests. Its clusters are
/// calm, unless the argument names another [`Preset`].
#[macro_export]
macro_rules! program_under_test {
    () => {
        $crate::program_under_test!(Calm);
    };
    ($preset:ident) => {
        const ROOKERY: $crate::cluster::Program = $crate::cluster::Program {
            path: env!("CARGO_BIN_EXE_rookery"),
            scratch: env!("CARGO_TARGET_TMPDIR"),
            preset: $crate::cluster::Preset::$preset,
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
    /// Shards and timers of its clusters.
    pub preset: Preset,
}

impl Program {
    /// Keeps the product's timers. For a test that suspends a node, cuts a link, or needs answers
    /// during an election.
    #[must_use]
    pub fn with_product_timers(self) -> Self {
        Self { preset: self.preset.max(Preset::ProductTimers), ..self }
    }

    /// Keeps the product's timers and its number of shards, which recorded data has, too.
    #[must_use]
    pub const fn with_product_defaults(self) -> Self {
        Self { preset: Preset::ProductDefaults, ..self }
    }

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
