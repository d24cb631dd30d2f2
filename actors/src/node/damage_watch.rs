//! Damage watch: drives the scrub, saves and publishes the record of damage, and restarts a node
//! whose database must be replaced.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot::{Receiver, error::TryRecvError};
use tokio::sync::watch;
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::sleep;

use super::scrub::Scrub;
use super::{Health, Workers};
use crate::clock;
use crate::damage::Report;
use crate::fitness::rules::EVERY;
use crate::ids::{NodeId, ShardId};
use crate::router::Router;
use crate::shard::worker::damage_report;
use crate::store::{DamageLog, Database, REPLICAS_TO_SPARE_ONE};

/// Pause after a failed step of the scrub.
const RETRY_AFTER: Duration = Duration::from_secs(5);

/// Publishes the known damage, and starts the watch. Must precede the links, because peers take a
/// node without a report for whole.
pub(super) fn start(
    router: Router,
    workers: Workers,
    log: DamageLog,
    scrub: Scrub,
    health: Arc<watch::Sender<Health>>,
) -> JoinHandle<()> {
    router.set_damage(&scrub.describe(damage_report(&log)));
    tokio::spawn(run(router, workers, log, scrub, health))
}

/// Runs until the node must restart.
async fn run(
    router: Router,
    workers: Workers,
    log: DamageLog,
    mut scrub: Scrub,
    health: Arc<watch::Sender<Health>>,
) {
    let (mut saved, mut uncompared) = (Arc::default(), BTreeSet::new());
    let mut comparisons: Vec<(ShardId, Receiver<()>)> = Vec::new();
    while log.read().database == Database::Whole || !can_replace_database(&router) {
        let (requests, wall, running) =
            (router.scrub_requests(), router.agreed(), router.running());
        if requests.retry > scrub.requests().verify {
            retry_stopped(&log);
        }
        let mut step = Ok(false);
        if scrub.plan(requests, wall, running) || log.read() != saved {
            saved = log.read();
            let (log, shard) = (log.clone(), scrub.shard());
            let task = spawn_blocking(move || {
                log.save_or_log();
                let step = scrub.step(wall, running);
                (scrub, step)
            });
            let Ok(result) = task.await else {
                health.send_replace(Health::Failed);
                return;
            };
            (scrub, step) = result;
            let finished = shard.filter(|_| scrub.shard() != shard);
            comparisons.extend(finished.map(|shard| (shard, workers.compare(shard))));
        }
        comparisons.retain_mut(|(shard, ended)| {
            match ended.try_recv() {
                Err(TryRecvError::Empty) => return true,
                Err(TryRecvError::Closed) => uncompared.insert(*shard),
                Ok(()) => uncompared.remove(shard),
            };
            false
        });
        let mut report = scrub.describe(damage_report(&log));
        report.scrubbing = comparisons.first().map(|(shard, _)| *shard).or(report.scrubbing);
        report.uncompared.clone_from(&uncompared);
        report.scrub_error = step.as_ref().err().map(ToString::to_string);
        router.set_damage(&report);
        match step {
            Ok(true) => {}
            Ok(false) => sleep(clock::until_multiple(EVERY)).await,
            Err(error) => {
                tracing::warn!(%error, "scrub delayed");
                sleep(RETRY_AFTER).await;
            }
        }
    }
    tracing::error!("stopping the node: its next start replaces the damaged checkpoint database");
    let _logged = spawn_blocking(move || log.abandon_database()).await;
    health.send_replace(Health::Failed);
}

fn retry_stopped(log: &DamageLog) {
    for shard in log.read().shards.keys() {
        log.change(*shard, |damage| {
            damage.poison.iter_mut().for_each(|poison| poison.stops_replica = false);
        });
    }
}

/// Returns whether the next start would set the database aside, the cluster can spare it, and a new
/// one fits beside it.
fn can_replace_database(router: &Router) -> bool {
    let (me, map, reports) = (router.me(), router.map(), router.damage());
    let mut own = map.placement.iter().filter(|(_, nodes)| nodes.contains(&me));
    router.first_replicas().is_none_or(|first| first >= REPLICAS_TO_SPARE_ONE)
        && !map.is_changing
        && router.has_room_for_all_shards()
        && own.all(|(shard, nodes)| can_spare(me, *shard, nodes, &reports))
}

/// Returns whether all other replicas of a shard work, and one of them is whole. Nodes with damaged
/// databases take turns by their numbers.
fn can_spare(
    me: NodeId,
    shard: ShardId,
    nodes: &[NodeId],
    reports: &BTreeMap<NodeId, Report>,
) -> bool {
    let others = || nodes.iter().filter(|node| **node != me);
    let stays = |node: &NodeId| {
        let report = reports.get(node).filter(|it| !it.has_damaged_database || *node > me);
        report.is_some_and(|it| it.working.contains(&shard))
    };
    nodes.len() >= usize::from(REPLICAS_TO_SPARE_ONE)
        && others().all(stays)
        && others().any(|node| reports[node].is_whole(shard))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_database_is_given_up_only_for_a_confirmed_good_copy() {
        let (shard, nodes) = (ShardId(0), [1, 2, 3].map(NodeId));
        let whole = Report { working: [shard].into(), ..Report::default() };
        let (blank, damaged) =
            (Report::default(), Report { has_damaged_database: true, ..whole.clone() });
        let can = |me, others: &[(u16, &Report)]| {
            let reports = others.iter().map(|(node, report)| (NodeId(*node), (*report).clone()));
            can_spare(NodeId(me), shard, &nodes, &reports.collect())
        };
        assert!(can(2, &[(1, &whole), (3, &damaged)]));
        assert!(!can(2, &[(1, &damaged), (3, &whole)]), "the lower number goes first");
        assert!(!can(1, &[(2, &damaged), (3, &damaged)]));
        assert!(!can(1, &[(2, &whole), (3, &blank)]));
        assert!(!can(1, &[(2, &whole)]));
    }
}
