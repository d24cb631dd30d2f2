//! Bit rot: damages the stored state of one node, and waits until `rookery verify` finds it repaired.

use std::time::Duration;

use testkit::cluster::bit_rot::Rot;
use testkit::deadline::PATIENCE;
use tokio::time::{Instant, sleep};

use super::Nemesis;
use crate::cluster::Cluster;

impl Nemesis {
    pub(super) async fn rot(&mut self, cluster: &mut Cluster, index: usize) -> Result<(), String> {
        cluster.kill(&[index]);
        let rot = [Rot::FlippedBit, Rot::ZeroedBlock, Rot::Truncation][self.rng.below(3)];
        // Most files are small lists of keys. A young node has no values yet.
        let parts = [["values/", "values/", "/db", "snap.", ""][self.rng.below(5)], "/db"];
        let state = cluster.data(index).join("state");
        let place = parts.into_iter().find_map(|part| rot.strike(&state, part, self.rng.next()));
        println!("{rot:?} at {:?}", place.ok_or("no file to damage")?);
        cluster.launch(index)?;
        let until = Instant::now() + PATIENCE;
        loop {
            // A node with a damaged page of sled exits, and relies on its service manager.
            self.restart_if_ended(cluster, index, "exit with damaged state")?;
            let mut command = cluster.command();
            command.args(["verify", "--config"]).arg(cluster.config(index));
            match super::run(command).await {
                Err(_) if Instant::now() < until => sleep(Duration::from_secs(1)).await,
                verified => return Ok(verified.map(drop)?),
            }
        }
    }
}
