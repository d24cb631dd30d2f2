//! Small disk: one node lacks disk space, and the others must accept and deliver all messages.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::Nemesis;
use super::bit_rot::EXIT;
use crate::cluster::Cluster;

/// Time in which a node notices damage and starts again.
const RESTARTED_WITHIN: Duration = Duration::from_secs(6);

impl Nemesis {
    pub(super) async fn small_disk(
        &mut self,
        cluster: &mut Cluster,
        index: usize,
        span: Duration,
    ) -> Result<(), String> {
        let free = self.rng.between(16, 60);
        self.lack_space(cluster, index, free, 2 * span).await
    }

    pub(super) async fn damage_on_small_disk(
        &mut self,
        cluster: &mut Cluster,
        index: usize,
        span: Duration,
    ) -> Result<(), String> {
        // The node starts again when its disk is short.
        cluster.kill(&[index]);
        match self.rng.below(3) {
            0 => drop(cluster.corrupt(index, &mut self.rng).ok_or("no journal file to damage")?),
            1 => self.damage_state(cluster, index)?,
            _ => self.spoil(cluster, index)?,
        }
        let free = self.rng.between(56, 72);
        self.lack_space(cluster, index, free, span + RESTARTED_WITHIN).await
    }

    /// Leaves `free` 64ths of the reserve for a while, and then waits for the node's recovery.
    async fn lack_space(
        &self,
        cluster: &mut Cluster,
        index: usize,
        free: u64,
        span: Duration,
    ) -> Result<(), String> {
        let Some(disk) = &self.small_disk else { return Ok(()) };
        let before = self.recorder.progress().refusals_for_space;
        let shortage = async {
            if cluster.process(index).is_none() {
                cluster.launch(index)?;
            }
            let until = Instant::now() + span;
            while Instant::now() < until {
                self.restart_if_ended(cluster, index, EXIT)?;
                sleep(Duration::from_millis(100)).await;
            }
            self.outlast(Duration::ZERO).await
        };
        let progress = disk.leave_during(disk.reserve() / 64 * free, shortage).await;
        let progress = progress.map_err(|error| error.to_string())?;
        match self.recorder.progress().refusals_for_space - before {
            0 => progress?,
            count => return Err(format!("{count} refusals for lack of space on one node")),
        }
        self.repaired(cluster, index).await
    }
}
