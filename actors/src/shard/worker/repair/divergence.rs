//! Divergence: compares the hashes that replicas take of a few mailboxes (`shard/state/probes.rs`).
//!
//! The scrub of any replica asks the leader for a probe. All replicas send their samples to each
//! other, and each records the peers that differ from it. Nothing is repaired, because a hash does
//! not tell which replica is right.

use std::collections::BTreeMap;
use std::time::Duration;

use ractor::RpcReplyPort;

use super::{peers, send};
use crate::codec::Version;
use crate::ids::{NodeId, ShardId, UserId};
use crate::shard::state::{Probe, Sample};
use crate::shard::worker::transfer::note::Note;
use crate::shard::worker::{HostedShard, WorkerCore};

/// Number of random mailboxes in a probe, and maximum number of those that have differed before.
const MAILBOXES: usize = 8;
/// Time for which samples wait for those of other replicas.
const WAIT: Duration = Duration::from_secs(10);

/// Comparisons in progress for one shard.
#[derive(Default)]
pub(super) struct Comparisons {
    /// By the index of the probe, and the owner of the mailbox.
    rows: BTreeMap<(u64, UserId), Row>,
    own: Option<OwnProbe>,
}

/// Samples of one mailbox.
struct Row {
    probe: u64,
    until: Duration,
    hashes: BTreeMap<NodeId, (Version, Option<u64>)>,
}

/// Probe for which the scrub of this node waits.
struct OwnProbe {
    probe: Probe,
    until: Duration,
    done: RpcReplyPort<()>,
}

impl WorkerCore {
    /// Asks the leader of a shard for a probe. Drops `done` if the comparison fails.
    pub(in crate::shard::worker) fn compare(&mut self, shard: ShardId, done: RpcReplyPort<()>) {
        let (id, until) = (self.host.random() as u64, self.now() + WAIT);
        let Some(HostedShard { replica, repairs, .. }) = self.shards.get_mut(&shard) else {
            return;
        };
        let (state, damage) = (replica.state(), self.damage.read());
        let count = state.users().len();
        if count == 0 || replica.voting_nodes().count() < 2 {
            let _scrub_stopped = done.send(());
            return;
        }
        let Some(leader) = replica.role().leader else { return };
        let random = state.users().skip(id as usize % count).chain(state.users()).take(MAILBOXES);
        let known = damage.shards.get(&shard).into_iter().flat_map(|it| &it.diverged);
        let mut owners: Vec<UserId> =
            known.map(|(owner, _)| owner).take(MAILBOXES).chain(random).cloned().collect();
        owners.sort_unstable();
        owners.dedup();
        let probe = Probe { id, owners };
        repairs.comparisons.own = Some(OwnProbe { probe: probe.clone(), until, done });
        if leader == self.router.me() {
            self.propose_probe(shard, &probe);
        } else {
            send(&self.router, leader, shard, &Note::Probe(probe));
        }
    }

    pub(in crate::shard::worker) fn propose_probe(&mut self, shard: ShardId, probe: &Probe) {
        self.shards.entry(shard).and_modify(|hosted| hosted.replica.propose_probe(probe));
        self.touch(shard);
    }

    /// Sends the new samples of all replicas to their peers, and ends overdue comparisons.
    pub(super) fn share_samples(&mut self) {
        let (now, mut due) = (self.now(), Vec::new());
        for (shard, HostedShard { replica, repairs, .. }) in &mut self.shards {
            repairs.comparisons.rows.retain(|_, row| now < row.until);
            repairs.comparisons.own.take_if(|own| now >= own.until);
            let (samples, cold) = replica.state_mut().take_samples();
            if !samples.is_empty() {
                let note = Note::Samples { version: Version::CURRENT, samples: samples.clone() };
                peers(&self.router, replica).for_each(|to| send(&self.router, to, *shard, &note));
            }
            due.extend(
                (!samples.is_empty() || !cold.is_empty()).then_some((*shard, samples, cold)),
            );
        }
        for (shard, samples, cold) in due {
            self.samples_arrived(self.router.me(), shard, Version::CURRENT, samples);
            cold.iter().for_each(|owner| self.load_if_cold(shard, owner));
        }
    }

    /// Compares the samples of a node with those of this one. Other versions can hash other parts.
    pub(in crate::shard::worker) fn samples_arrived(
        &mut self,
        from: NodeId,
        shard: ShardId,
        version: Version,
        samples: Vec<Sample>,
    ) {
        let (me, until) = (self.router.me(), self.now() + WAIT);
        let Some(HostedShard { replica, repairs, .. }) = self.shards.get_mut(&shard) else {
            return;
        };
        let Comparisons { rows, own } = &mut repairs.comparisons;
        for Sample { probe, index, owner, hash } in samples {
            let new = Row { probe, until, hashes: BTreeMap::new() };
            let hashes = &mut rows.entry((index, owner.clone())).or_insert(new).hashes;
            hashes.insert(from, (version, hash));
            let Some(mine) = hashes.get(&me) else { continue };
            for (node, theirs) in hashes.iter().filter(|(_, theirs)| theirs.0 == mine.0) {
                self.damage.report_comparison(shard, &owner, *node, theirs == mine);
            }
        }
        let voters: Vec<NodeId> = replica.voting_nodes().collect();
        self.damage.change(shard, |it| it.diverged.retain(|(_, node)| voters.contains(node)));
        let others = peers(&self.router, replica);
        let others = others.filter(|node| !self.router.lacks_space_for(*node, shard)).count();
        let finished = own.take_if(|OwnProbe { probe, .. }| {
            let whole =
                rows.values().filter(|row| row.probe == probe.id && row.hashes.len() > others);
            whole.count() >= probe.owners.len()
        });
        let _scrub_stopped = finished.map(|own| own.done.send(()));
    }
}
