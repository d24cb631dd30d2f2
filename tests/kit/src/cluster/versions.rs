//! Versions: nodes of other releases, their replacement by the program under test, and levels.

pub mod recorded;

use std::path::{Path, PathBuf};
use std::process::Command;

use super::{Cluster, Program};
use crate::deadline::eventually;

/// Program of an earlier release.
pub struct Release(PathBuf);

impl Release {
    /// Returns the last release, or skips the test.
    pub fn previous() -> Option<Self> {
        let path = std::env::var_os("ROOKERY_PREVIOUS");
        if path.is_none() {
            crate::skip("ROOKERY_PREVIOUS is not set; `.ci/build-previous` prints its value");
        }
        path.map(|path| Self(path.into()))
    }

    pub fn command(&self) -> Command {
        Command::new(&self.0)
    }

    /// Runs a command that must succeed, with the configuration of a cluster.
    pub fn run(&self, cluster: &Cluster, arguments: &[&str]) {
        let mut command = self.command();
        let output = command.args(arguments).arg("--config").arg(cluster.config_file()).output();
        let output = output.unwrap();
        assert!(output.status.success(), "{output:?}");
    }

    /// Archives the data of a stopped cluster.
    pub fn archive(&self, cluster: &Cluster, to: &Path) {
        let mut command = self.command();
        command.arg("archive").arg("--to").arg(to);
        for name in cluster.names() {
            command.arg("--data").arg(cluster.data(&name));
        }
        let output = command.output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }
}

impl Program {
    /// Returns the command for a node that raises the level after `steady_ms` without a restart.
    pub fn rising_after(self, steady_ms: u32) -> Command {
        let mut program = self.command();
        program.env("ROOKERY_LEVEL_STEADY_MS", steady_ms.to_string());
        program
    }
}

/// Waits until all shards have this level.
pub async fn rises(cluster: &Cluster, level: u8) {
    for name in cluster.names() {
        eventually(&format!("node {name} should report level {level}"), || async {
            (cluster.view(&name).await["level"]["current"] == level).then_some(())
        })
        .await;
    }
}

/// Stops a node, and starts it by another program.
pub async fn replace(cluster: &Cluster, name: &str, program: Command) {
    assert_eq!(cluster.terminate(name).await.code(), Some(0), "{}", cluster.log(name));
    cluster.start_node_by(program, name);
    cluster.node_ready(name).await;
}

pub async fn stop_all(cluster: &Cluster) {
    cluster.names().iter().for_each(|name| cluster.tell_to_stop(name));
    for name in cluster.names() {
        assert_eq!(cluster.exit(&name).await.code(), Some(0), "{}", cluster.log(&name));
    }
}

pub async fn start_all(cluster: &Cluster, program: impl Fn() -> Command) {
    cluster.names().iter().for_each(|name| cluster.start_node_by(program(), name));
    cluster.ready().await;
}
