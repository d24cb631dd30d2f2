//! Operator faults: restarts with few resources or other settings, old copies of data, wrong clocks
//! and drains.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use testkit::cluster::disks::copy_directory;
use testkit::cluster::resource_limits::Resource;
use tokio::time::sleep;

use super::{Nemesis, empty};
use crate::cluster::Cluster;

/// Settings that may differ. Each replaces the line `[auth]` of the configuration.
const HARMLESS: [&str; 4] = [
    "[mailbox]\nhistory_days = 0\nexpiry_days = 1\n\n[auth]",
    "[mailbox]\nentries_max = 16\nbytes_max_mib = 1\n\n[auth]",
    "[storage]\ncheckpoint_seconds = 1\nmemory_budget_mib = 16\n\n[auth]",
    "[raft]\nelection_ticks = 40\n\n[link]\nsuspect_ms = 2000\n\n[auth]",
];

/// Settings with which a node must not take part: original and replacement. The first and the last
/// one have no effect after a node has joined or left.
const SEPARATING: [(&str, &str); 5] = [
    ("\n\n[auth]", "\nreplicas = 1\n\n[auth]"),
    ("\n\n[auth]", "\nshards = 32\n\n[auth]"),
    ("cookie = \"", "cookie = \"another-"),
    ("name = \"chaos\"", "name = \"another\""),
    ("name = \"a\"", "name = \"x\""),
];

/// Time between two copies of a data directory in which the other nodes learn of its progress.
/// Each node reports once a second.
const REPORTED_WITHIN: Duration = Duration::from_secs(3);

/// Attempts to drain a node. On a busy machine, its admin API can be late.
const DRAINS_MAX: u32 = 5;
/// Pause between them.
const AGAIN_AFTER: Duration = Duration::from_secs(1);

impl Nemesis {
    /// Restarts a node with a random limit, and then without. Under the limit the node either runs
    /// or ends with exit code 1.
    pub(super) async fn starve(
        &mut self,
        cluster: &mut Cluster,
        index: usize,
        resource: Resource,
        span: Duration,
    ) -> Result<(), String> {
        let limit = match resource {
            Resource::Files => self.rng.between(10, 64),
            Resource::Threads => self.rng.between(1, 40),
        };
        cluster.kill(&[index]);
        let command = resource.limited(limit, cluster.program());
        cluster.launch_by(command, index, &cluster.config(index))?;
        sleep(span).await;
        if let Some(code) = cluster.exit_code(index).filter(|code| *code != 1) {
            let name = cluster.name(index);
            return Err(format!(
                "node {name} ended with exit code {code} instead of 1, with {limit} {resource:?}"
            ));
        }
        if !cluster.runs(index) {
            self.recorder.excuse("exit for lack of files or threads");
        }
        cluster.kill(&[index]);
        cluster.launch(index)
    }

    /// Restarts a node with settings that may differ. The cluster must become healthy with them.
    pub(super) async fn other_settings(
        &mut self,
        cluster: &mut Cluster,
        index: usize,
        span: Duration,
    ) -> Result<(), String> {
        let settings = HARMLESS[self.rng.below(HARMLESS.len())];
        // Storage follows `bytes_max_mib`, and a long run would meet final refusals of group changes.
        let settings = settings.replace("[mailbox]\n", "[mailbox]\nstored_max_mib = 2048\n");
        let file = cluster.edited(index, "[auth]", &settings)?;
        cluster.kill(&[index]);
        cluster.launch_by(cluster.command(), index, &file)?;
        cluster.whole().await.map_err(|why| format!("with {settings:?}: {why}"))?;
        sleep(span).await;
        cluster.kill(&[index]);
        cluster.launch(index)
    }

    /// Restarts a node with settings that prevent its start or its links. The node must neither
    /// become ready nor disturb the others.
    pub(super) async fn wrong_settings(
        &mut self,
        cluster: &mut Cluster,
        index: usize,
        span: Duration,
    ) -> Result<(), String> {
        let [_, always @ .., _] = &SEPARATING;
        let separating: &[_] = if cluster.has_changed() { always } else { &SEPARATING };
        let (from, to) = separating[self.rng.below(separating.len())];
        let file = cluster.edited(index, from, to)?;
        cluster.kill(&[index]);
        cluster.launch_by(cluster.command(), index, &file)?;
        sleep(span).await;
        if cluster.is_ready(index).await {
            return Err(format!("node {} takes part with {to:?}", cluster.name(index)));
        }
        cluster.kill(&[index]);
        cluster.launch(index)
    }

    /// Copies the data directory of a node, and puts the copy back after the cluster has gone on.
    /// The node must refuse the copy. Then its directory is emptied, as the error message says.
    pub(super) async fn old_copy(
        &mut self,
        cluster: &mut Cluster,
        index: usize,
        span: Duration,
    ) -> Result<(), String> {
        let data = cluster.data(index).to_owned();
        let copy = data.with_extension("copy");
        cluster.kill(&[index]);
        copied(&data, &copy).await?;
        cluster.launch(index)?;
        cluster.whole().await?;
        sleep(REPORTED_WITHIN + span).await;
        cluster.kill(&[index]);
        empty(&data).map_err(|error| error.to_string())?;
        copied(&copy, &data).await?;
        fs::remove_dir_all(&copy).map_err(|error| error.to_string())?;
        cluster.launch(index)?;
        let code = cluster.end(index).await;
        if code != Some(3) {
            let name = cluster.name(index);
            return Err(format!("node {name} got an older copy: exit code {code:?} instead of 3"));
        }
        empty(&data).map_err(|error| error.to_string())?;
        cluster.launch(index)
    }

    /// Changes the clock of a running node for a while. In half of the cases, the node also restarts
    /// with the wrong clock.
    pub(super) async fn wrong_clock(
        &mut self,
        cluster: &mut Cluster,
        index: usize,
        span: Duration,
    ) -> Result<(), String> {
        const MINUTE_MS: u64 = 60_000;
        let minutes = [10, 24 * 60, 400 * 24 * 60][self.rng.below(3)];
        let ahead = i64::try_from(self.rng.between(MINUTE_MS, minutes * MINUTE_MS)).unwrap_or(0);
        let offset = if self.rng.one_in(2) { ahead } else { -ahead };
        cluster.set_clock(index, offset)?;
        sleep(span).await;
        if self.rng.one_in(2) {
            cluster.kill(&[index]);
            cluster.launch(index)?;
            cluster.whole().await.map_err(|why| format!("with a clock at {offset} ms: {why}"))?;
        }
        cluster.set_clock(index, 0)
    }

    /// Empties a running node, and takes this back after a while.
    pub(super) async fn drain(
        &self,
        cluster: &Cluster,
        index: usize,
        span: Duration,
    ) -> Result<(), String> {
        for option in ["--anyway", "--undo"] {
            let mut tries = 0;
            while let Err(why) = drained(cluster, index, option).await {
                tries += 1;
                if tries == DRAINS_MAX {
                    return Err(format!("drain {option}: {why}"));
                }
                self.recorder.excuse("retry of a drain");
                sleep(AGAIN_AFTER).await;
            }
            sleep(span).await;
        }
        Ok(())
    }
}

async fn drained(cluster: &Cluster, index: usize, option: &str) -> Result<(), String> {
    let mut command = cluster.command();
    command.args(["drain", &cluster.name(index), option, "--config"]).arg(cluster.config(index));
    super::run(command).await?;
    Ok(())
}

/// Copies a directory on a blocking thread, because the clients continue meanwhile.
async fn copied(from: &Path, to: &Path) -> Result<(), String> {
    let (from, to): (PathBuf, PathBuf) = (from.to_owned(), to.to_owned());
    let copied = tokio::task::spawn_blocking(move || copy_directory(&from, &to)).await;
    copied.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
}
