//! Introduction: facts about this node for the other nodes.

use super::Options;
use crate::facts::{self, Facts, Records};
use crate::ids::millis;
use crate::map::ClusterMap;
use crate::router::Introduction;
use crate::store::{self, Durability, Recovery, Store};

/// Returns the facts about a node that has opened its data directory.
pub(super) fn of(
    options: &Options,
    map: &ClusterMap,
    opened: &Store,
    recovery: &Recovery,
    records: Records,
) -> Introduction {
    let policy = options.settings.policy;
    let mut settings = Facts::default()
        .with(facts::SHARDS, &u64::from(options.shards))
        .with(facts::REPLICAS, &(map.replicas() as u64))
        .with(facts::NODES, &map.founders)
        .with(facts::EXPIRY, &millis(policy.expiry))
        .with(facts::HISTORY, &millis(policy.history))
        .with(facts::LAST_BACKUP, &None);
    if let Some(replicas) = opened.incarnations.first_replicas {
        settings = settings.with(facts::FIRST_REPLICAS, &replicas);
    }
    settings.update(options.facts.clone());
    // Without flushes, a restart can lose confirmed entries, and the directory is no older copy.
    let flushes = options.store.journal.durability == Durability::Disk;
    let directory =
        flushes.then(|| (opened.incarnations.directory.0, store::held(&recovery.shards)));
    Introduction { settings, directory, records, levels: options.settings.levels.clone() }
}
