//! First members of a shard: its replicas before the first entry of its log.
//!
//! A replica replays its log from the first members on. They are in no entry of the log, and the
//! configuration may have changed since the creation of the cluster. So each data directory records
//! them once, for all shards. They follow from the number of replicas with which the cluster was
//! created, and all nodes agree on this number (`Incarnations::first_replicas`).
//!
//! Only the first data directory of a founder has first members. The replicas of all others stay
//! blank: they do not vote until a leader has sent a checkpoint.

use std::collections::BTreeMap;

use raft::eraftpb::ConfState;

use crate::ids::{Incarnation, NodeId, ReplicaId, ShardId};
use crate::map::ClusterMap;
use crate::mutant::{Mutant, is_planted};
use crate::placement::place;
use crate::store::{Incarnations, Record, Replicas, ShardRecovery};

/// Records the first members of all shards, once for each data directory. Returns the records for
/// the journal, and completes `found`.
pub(super) fn record_first_members(
    map: &ClusterMap,
    me: NodeId,
    incarnations: &Incarnations,
    found: &mut BTreeMap<ShardId, ShardRecovery>,
) -> Vec<Record> {
    // The first incarnation of all founders creates the cluster. A node alone has no other source.
    let founders: Vec<NodeId> = (1..).map(NodeId).take(map.founders.len()).collect();
    let is_first = incarnations.incarnation == Some(Incarnation::FIRST) && founders.contains(&me);
    let joins_unasked = is_planted(Mutant::JoinsUnasked);
    let first_replicas = incarnations.first_replicas.filter(|_| is_first && !joins_unasked);
    let is_new = is_first && (found.is_empty() || first_replicas.is_some());
    let is_alone = map.is_first() && founders.len() == 1;
    let mut records = Vec::new();
    for (shard, position) in &place(map.shards(), &founders, first_replicas.unwrap_or(map.copies)) {
        let ShardRecovery { journal, image, .. } = found.entry(*shard).or_default();
        // The release without this record wrote a log only for its members.
        let has_log = journal.is_some();
        let log = journal.get_or_insert_default();
        if log.first_members.is_some() && !joins_unasked {
            continue;
        }
        let is_member = is_new || is_alone || has_log || joins_unasked;
        let first_members = match image {
            Some(image) => members_of(&image.replicas),
            None if is_member => first_members(position),
            None => ConfState::default(),
        };
        log.first_members = Some(first_members.clone());
        let first_members = Some(first_members);
        records.push(Record { shard: *shard, first_members, ..Record::default() });
    }
    records
}

/// Returns the Raft ids of a shard's voters, as far as a replica knows.
pub(crate) fn voters(found: &ShardRecovery) -> Vec<u64> {
    let log = found.journal.as_ref();
    let newest = log.and_then(|log| log.conf_state.clone());
    let image = || found.image.as_ref().map(|image| members_of(&image.replicas));
    let first = || log.and_then(|log| log.first_members.clone());
    newest.or_else(image).or_else(first).map(|members| members.voters.clone()).unwrap_or_default()
}

pub(super) fn members_of(replicas: &Replicas) -> ConfState {
    ConfState::from((replicas.voters.clone(), replicas.learners.clone()))
}

/// Returns the initial members of a shard: the nodes that keep it, in their first incarnation.
fn first_members(position: &[NodeId]) -> ConfState {
    let first = |node: &NodeId| ReplicaId::of(*node, Incarnation::FIRST).0;
    ConfState::from((position.iter().map(first).collect::<Vec<_>>(), Vec::new()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::map::Contact;
    use crate::store::{Recovered, StoreId};

    const SHARD: ShardId = ShardId(0);
    const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];

    fn map(shards: u16, copies: u16) -> ClusterMap {
        ClusterMap::first(vec![Contact::default(); NODES.len()], shards, copies)
    }

    /// Returns the recorded voters after a start of this replica.
    fn start(
        map: &ClusterMap,
        node: u16,
        incarnation: u32,
        found: &mut BTreeMap<ShardId, ShardRecovery>,
    ) -> Vec<u64> {
        let incarnations = Incarnations {
            incarnation: Some(Incarnation(incarnation)),
            ..Incarnations::new(StoreId(1))
        };
        let records = record_first_members(map, NodeId(node), &incarnations, found);
        let log = found[&SHARD].journal.clone().unwrap();
        let mut members = log.first_members.unwrap();
        assert!(records.iter().all(|record| record.first_members.as_ref() == Some(&members)));
        members.voters.sort_unstable();
        members.voters
    }

    #[test]
    fn an_edited_number_of_replicas_changes_no_members() {
        let mut found = BTreeMap::new();
        let created = start(&map(1, 1), 1, 1, &mut found);
        assert_eq!(created.len(), 1);
        assert_eq!(start(&map(1, 3), 1, 1, &mut found), created);
    }

    #[test]
    fn an_added_node_is_no_first_member() {
        let grown = ClusterMap { version: 2, founders: vec![String::new()], ..map(1, 3) };
        assert_eq!(start(&grown, 2, 1, &mut BTreeMap::new()), []);
        let after_loss = start(&grown, 1, 2, &mut BTreeMap::new());
        assert_eq!(after_loss, [], "the only founder is not alone any more");
    }

    #[test]
    fn all_nodes_agree_on_the_first_members_after_an_edit() {
        let edited = map(4, 3);
        let voters = |first_replicas, mut found| {
            let incarnations = Incarnations {
                incarnation: Some(Incarnation::FIRST),
                first_replicas: Some(first_replicas),
                ..Incarnations::new(StoreId(1))
            };
            record_first_members(&edited, NodeId(1), &incarnations, &mut found);
            let members = |found: &ShardRecovery| found.journal.clone()?.first_members;
            found.values().map(|shard| members(shard).unwrap().voters).collect::<Vec<_>>()
        };
        let created = place(4, &NODES, 1);
        let created: Vec<Vec<u64>> =
            created.values().map(|nodes| first_members(nodes).voters).collect();
        assert_eq!(voters(1, BTreeMap::new()), created, "a crash has lost all records");
        let one = first_members(&place(4, &NODES, 1)[&SHARD]);
        let log = Recovered { first_members: Some(one), ..Recovered::default() };
        let recorded = ShardRecovery { journal: Some(log), ..ShardRecovery::default() };
        assert_eq!(voters(1, [(SHARD, recorded)].into()), created, "a crash has lost some records");
        assert!(voters(3, BTreeMap::new()).iter().all(|voters| voters.len() == 3));
    }

    #[test]
    fn a_new_disk_of_an_old_node_is_no_member() {
        let mut found = BTreeMap::new();
        assert_eq!(start(&map(1, 3), 1, 2, &mut found), []);
        assert_eq!(start(&map(1, 3), 1, 2, &mut found), [], "the same after a restart");
    }

    #[test]
    fn data_of_the_first_release_keeps_its_members() {
        let shard =
            ShardRecovery { journal: Some(Recovered::default()), ..ShardRecovery::default() };
        let mut found = [(SHARD, shard), (ShardId(1), ShardRecovery::default())].into();
        assert_eq!(start(&map(1, 3), 1, 1, &mut found), [1, 2, 3]);
    }
}
