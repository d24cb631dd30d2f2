//! Maintenance faults: an upgrade of all nodes, and a restore of the cluster from an archive.

use std::fs;
use std::time::Duration;

use actors::level;
use tokio::time::{Instant, sleep};

use super::{Nemesis, empty};
use crate::cluster::{Cluster, Version, WHOLE_WITHIN};

impl Nemesis {
    /// Saves the stopped cluster, deletes the data of all nodes, and starts them from the archive.
    /// In one of three cases, the nodes are killed instead of stopped.
    pub(super) async fn restore(&mut self, cluster: &mut Cluster) -> Result<(), String> {
        let members = cluster.members();
        if self.rng.one_in(3) {
            cluster.kill(&members);
        } else {
            cluster.terminate(&members).await?;
        }
        let archive = cluster.archive();
        let (mut save, mut restore) = (cluster.command(), cluster.command());
        save.args(["archive", "--to"]).arg(&archive);
        restore.args(["restore", "--keep-epochs", "--from"]).arg(&archive);
        restore.arg("--config").arg(cluster.config(members[0]));
        for index in &members {
            save.arg("--data").arg(cluster.data(*index));
            restore.args(["--name", &cluster.name(*index)]);
        }
        super::run(save).await?;
        for index in &members {
            empty(cluster.data(*index)).map_err(|error| error.to_string())?;
        }
        super::run(restore).await?;
        fs::remove_dir_all(archive).map_err(|error| error.to_string())?;
        cluster.launch_missing()
    }
}

/// Restarts one node after another with the newer version, and waits until the level has risen.
pub(super) async fn upgrade(cluster: &mut Cluster) -> Result<(), String> {
    for index in cluster.members() {
        let found = cluster.level().await;
        if found > Some(level::FLOOR) {
            return Err(format!("the level rose before node {} was upgraded", cluster.name(index)));
        }
        cluster.terminate(&[index]).await?;
        cluster.install(index, Version::Newer)?;
        cluster.launch(index)?;
        cluster.whole().await?;
    }
    // Only a debug build rises earlier than `STEADY`.
    let until = Instant::now() + level::STEADY + WHOLE_WITHIN;
    while cluster.level().await != Some(level::NEWEST) {
        if Instant::now() > until {
            return Err(format!("the level did not rise to {} after the upgrade", level::NEWEST));
        }
        sleep(Duration::from_millis(200)).await;
    }
    Ok(())
}
