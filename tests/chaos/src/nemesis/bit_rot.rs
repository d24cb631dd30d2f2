//! Bit rot: damages the data of one node, and waits until `rookery verify` finds it repaired.

use std::time::Duration;

use actors::store::data_set_aside;
use testkit::cluster::bit_rot::{Rot, random_place};
use testkit::deadline::PATIENCE;
use tokio::time::{Instant, sleep};

use super::Nemesis;
use crate::cluster::Cluster;

pub(super) const EXIT: &str = "exit with damaged state";
/// Parts of the paths of the journal, and of sled's settings. Each start reads these files.
const READ_AT_START: [&str; 2] = ["journal/0", "/conf"];

impl Nemesis {
    pub(super) async fn rot(&mut self, cluster: &mut Cluster, index: usize) -> Result<(), String> {
        cluster.kill(&[index]);
        self.damage_state(cluster, index)?;
        cluster.launch(index)?;
        self.repaired(cluster, index).await
    }

    pub(super) async fn bad_sector(
        &mut self,
        cluster: &mut Cluster,
        index: usize,
    ) -> Result<(), String> {
        cluster.kill(&[index]);
        if self.rng.below(3) == 0 {
            self.damage_state(cluster, index)?;
        }
        self.spoil(cluster, index)?;
        cluster.launch(index)?;
        self.repaired(cluster, index).await
    }

    /// Lets one start fail at a read error. The next one must keep all data.
    pub(super) async fn read_error(
        &mut self,
        cluster: &mut Cluster,
        index: usize,
    ) -> Result<(), String> {
        cluster.kill(&[index]);
        let part = READ_AT_START[self.rng.below(READ_AT_START.len())];
        self.spoil_first(cluster, index, &[part])?;
        let count =
            |cluster: &Cluster| data_set_aside(cluster.data(index)).map(|all| all.len()).ok();
        let before = count(cluster);
        cluster.launch(index)?;
        let code = cluster.end(index).await;
        if code != Some(1) {
            return Err(format!("the start ended with exit code {code:?} instead of 1"));
        }
        cluster.disk(index).end_read_errors();
        cluster.launch(index)?;
        self.repaired(cluster, index).await?;
        (count(cluster) == before).then_some(()).ok_or_else(|| "intact data was set aside".into())
    }

    /// Damages the stored state of a stopped node.
    pub(super) fn damage_state(&mut self, cluster: &Cluster, index: usize) -> Result<(), String> {
        let rot = [Rot::FlippedBit, Rot::ZeroedBlock, Rot::Truncation][self.rng.below(3)];
        // Most files are small lists of keys. A young node has no values yet.
        let parts = [["values/", "values/", "/db", "snap.", ""][self.rng.below(5)], "/db"];
        let state = cluster.data(index).join("state");
        let place = parts.into_iter().find_map(|part| rot.strike(&state, part, self.rng.next()));
        println!("{rot:?} at {:?}", place.ok_or("no file to damage")?);
        Ok(())
    }

    /// Gives the journal or the state of a stopped node a bad sector.
    pub(super) fn spoil(&mut self, cluster: &Cluster, index: usize) -> Result<(), String> {
        let part = ["journal/0", "journal/0", "values/", "/db", "snap."][self.rng.below(5)];
        self.spoil_first(cluster, index, &[part, "journal/0"])
    }

    /// Uses the first of these parts of a path that a file has.
    fn spoil_first(
        &mut self,
        cluster: &Cluster,
        index: usize,
        parts: &[&str],
    ) -> Result<(), String> {
        let place = parts.iter().find_map(|part| {
            // The data directory can also hold data that was set aside.
            let (folder, part) =
                part.strip_prefix("journal/").map_or(("state", *part), |it| ("journal", it));
            random_place(&cluster.data(index).join(folder), part, self.rng.next())
        });
        let (path, at) = place.ok_or("no file for a bad sector")?;
        println!("bad sector at {:?}", (&path, at));
        cluster.disk(index).spoil(&path, at);
        Ok(())
    }

    /// Waits until no damage is left, and ends the read errors.
    pub(super) async fn repaired(&self, cluster: &mut Cluster, index: usize) -> Result<(), String> {
        let until = Instant::now() + PATIENCE;
        loop {
            // After a read error, or with a damaged page of sled, a node relies on its service manager.
            self.restart_if_ended(cluster, index, EXIT)?;
            let mut command = cluster.command();
            command.args(["verify", "--config"]).arg(cluster.config(index));
            match super::run(command).await {
                Err(_) if Instant::now() < until => sleep(Duration::from_secs(1)).await,
                verified => {
                    cluster.disk(index).end_read_errors();
                    return Ok(verified.map(drop)?);
                }
            }
        }
    }
}
