//! Crowd: a node dies while thousands of sockets watch presence, and the others lack CPU time.
//!
//! The checker judges the usual clients. This module judges the crowd, by counts instead of times.

use std::time::Duration;

use rustix::process::Pid;
use testkit::client::watchers::{Census, Watchers};
use testkit::cluster::cpu_limit::CpuLimit;
use testkit::cluster::resource_limits::raise_file_limit;
use testkit::deadline::{PATIENCE, eventually};
use tokio::time::{Instant, sleep};

use super::Nemesis;
use super::overload::{cpu_seconds, cpu_share};
use crate::cluster::Cluster;

/// Number of sockets.
const SOCKETS: usize = 2_000;
/// Time in which the CPU limit would let the crowd gather once more. This starves each build and
/// each machine alike.
const GATHERED_WITHIN: Duration = Duration::from_secs(30);
/// Maximum number of elections in the average shard. The dead node has led a third of them at most.
const ELECTIONS_MAX: f64 = 1.5;
/// Time between two counts of the crowd.
const COUNTED_EVERY: Duration = Duration::from_millis(500);

impl Nemesis {
    /// Kills a node beside a crowd, and restarts it when the crowd has recovered.
    pub(super) async fn crowd(
        &mut self,
        cluster: &mut Cluster,
        victim: usize,
    ) -> Result<(), String> {
        raise_file_limit(2 * SOCKETS as u64);
        let url = |index| format!("http://{}", cluster.addresses(index).client);
        let urls: Vec<String> = cluster.members().into_iter().map(url).collect();
        let others = cluster.members().into_iter().filter(|index| *index != victim);
        let others: Vec<Pid> = others.filter_map(|index| cluster.process(index)).collect();
        let usual = cpu_share(&others).await;
        let (began, used) = (Instant::now(), cpu_seconds(&others));
        let crowd = Watchers::gather(&urls, SOCKETS, Cluster::token).await;
        let cost = cpu_seconds(&others) - used - usual * began.elapsed().as_secs_f64();
        let share = usual + cost.max(0.0) / GATHERED_WITHIN.as_secs_f64();
        let terms = eventually("all shards have a leader", || cluster.mean_term()).await;

        let (limit, began) = (CpuLimit::start(others, share), Instant::now());
        cluster.kill(&[victim]);
        let recovered = recover(&crowd).await;
        drop(limit);
        let census = crowd.census();
        println!("crowd at {:.1} % of a core: {:.0?}, {census:?}", 100.0 * share, began.elapsed());
        self.outlast(Duration::ZERO).await?;
        let elections =
            eventually("all shards have a leader", || cluster.mean_term()).await - terms;
        drop(crowd);

        let faults = [
            (!recovered, "has not recovered".to_owned()),
            (census.closed > 0, format!("has lost {} sockets on healthy nodes", census.closed)),
            (census.refused_watches > 0, format!("has {} refused watches", census.refused_watches)),
            (elections > ELECTIONS_MAX, format!("has caused {elections:.1} elections in a shard")),
        ];
        let faults = faults.into_iter().filter(|(is_found, _)| *is_found);
        self.findings
            .extend(faults.map(|(_, text)| format!("the crowd of fault {} {text}", self.done)));
        cluster.launch(victim)
    }
}

/// Waits until all clients are back and all watches work. Fails if the crowd makes no progress.
async fn recover(crowd: &Watchers) -> bool {
    let is_back = |it: Census| it.broken > 0 && it.offline == 0;
    if !reach(crowd, |it| (!is_back(it)).then_some(it.offline)).await {
        return false;
    }
    crowd.thin_out();
    reach(crowd, |it| Some(it.wrong_watches).filter(|wrong| *wrong > 0)).await
}

/// Waits until nothing is `missing`. A slow machine gets more time while that number falls.
async fn reach(crowd: &Watchers, missing: impl Fn(Census) -> Option<usize>) -> bool {
    let (mut least, mut until) = (usize::MAX, Instant::now());
    loop {
        sleep(COUNTED_EVERY).await;
        let Some(count) = missing(crowd.census()) else { return true };
        if count < least {
            (least, until) = (count, Instant::now() + PATIENCE);
        } else if Instant::now() >= until {
            return false;
        }
    }
}
