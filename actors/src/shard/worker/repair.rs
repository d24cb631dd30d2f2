//! Repair: works through the [damage](crate::damage) in the record of this node.
//!
//! Promises  a repair changes no result of a command. The old state stays until a new one is
//!           installed, and is used again if no whole replica is left.
//! Never     skips unreadable messages. Their readers wait until a good copy arrives.
//!
//! Each round decides anew from the record, so lost packets and restarts need no special care. A
//! value leaves the record only when it can be read again.

mod divergence;
mod findings;
pub(super) mod poison;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::transfer::note::Note;
use super::{HostedShard, Msg, WorkerCore};
use crate::cluster::Class;
use crate::damage::Finding;
use crate::facts;
use crate::ids::{NodeId, Number, SessionId, ShardId, UserId};
use crate::mailbox::checkpoint::{self, RowSource, RunCopy, RunKey};
use crate::mutant::{Mutant, is_planted};
use crate::router::Router;
use crate::shard::leader::PageRequest;
use crate::shard::replica::Replica;
use crate::store::{ShardDamage, StoreError, VALUES_MAX};

pub use findings::damage_report;
pub(crate) use findings::describe_value;

/// Number of ticks between two rounds.
pub(super) const ROUND_TICKS: u64 = 5;
/// Time without a repaired run after which the shard needs a new state.
const FETCH_WITHIN: Duration = Duration::from_secs(10);
/// Time for which a suspended replica waits for a whole leader. If it resumed at once, two damaged
/// replicas could hand the leadership back and forth.
const HANDOVER_WITHIN: Duration = Duration::from_secs(5);

/// Repairs in progress for one state of a shard.
#[derive(Default)]
pub(super) struct Repairs {
    /// Unfinished copies, by the key of the damaged run.
    copies: BTreeMap<Vec<u8>, RunCopy>,
    /// Time since which damage is known and nothing was repaired.
    since: Option<Duration>,
    /// Whether the replica has stopped using its state, which is still in memory.
    is_suspended: bool,
    /// Time until which a suspended replica expects a state.
    expects_until: Duration,
    /// Pages that wait for the run with this key.
    pages: BTreeMap<(SessionId, bool), (UserId, Vec<u8>, PageRequest)>,
    comparisons: divergence::Comparisons,
}

impl Repairs {
    /// Keeps the request for a page until its run can be read.
    pub(super) fn defer(&mut self, user: UserId, key: Vec<u8>, page: PageRequest) {
        self.pages.insert((page.session, page.pull), (user, key, page));
    }
}

impl WorkerCore {
    /// Handles a mailbox that cannot be loaded.
    pub(super) fn mailbox_failed(&mut self, shard: ShardId, owner: &UserId, error: &StoreError) {
        if error.needs_newer_program() {
            self.refused = Some(error.clone());
        } else if error.is_unreadable() {
            self.damage.report_mailbox(shard, owner, error);
        } else {
            tracing::warn!(%shard, user = %owner, %error, "cannot read a mailbox");
        }
    }

    /// Handles a run that cannot be read. Unless the storage has named a damaged value, the run
    /// contradicts its mailbox.
    pub(super) fn run_failed(&mut self, shard: ShardId, owner: &UserId, error: &StoreError) {
        let damage = self.damage.read();
        let mut keys = damage.shards.get(&shard).into_iter().flat_map(|it| &it.values);
        if matches!(error, StoreError::Io(_)) {
            // No later read would clear the record of a mailbox that is in memory.
            tracing::warn!(%shard, user = %owner, %error, "cannot read a run");
        } else if !keys.any(|key| checkpoint::owner_of(key).as_ref() == Some(owner)) {
            self.mailbox_failed(shard, owner, error);
        }
    }

    /// Takes the next steps of all repairs.
    pub(super) fn repair(&mut self) {
        self.follow_poison();
        self.share_samples();
        let (damage, none) = (self.damage.read(), ShardDamage::default());
        let is_due = |hosted: &&HostedShard| {
            let Repairs { since, is_suspended, pages, .. } = &hosted.repairs;
            let is_open = since.is_some() || *is_suspended || !pages.is_empty();
            (is_open || damage.shards.contains_key(&hosted.shard()))
                && !hosted.replica.is_installing()
        };
        let due: Vec<_> = self.shards.values().filter(is_due).map(HostedShard::shard).collect();
        for shard in due {
            let damage = damage.shards.get(&shard).unwrap_or(&none);
            if !damage.lacks_state {
                damage.values.iter().for_each(|key| self.read_again(shard, key.clone()));
                damage.mailboxes.iter().for_each(|owner| self.load_again(shard, owner));
                let can_fetch_all = self.fetch_runs(shard, damage);
                self.decide_on_state(shard, damage, can_fetch_all);
                self.resume_pages(shard, damage);
            }
        }
        self.replicas().for_each(|it| self.damage.set_working(it.shard(), !it.lacks_state()));
    }

    /// Sends a peer the rows for its copy of a run. The peer asks again if it gets no answer.
    pub(super) fn send_rows(&mut self, to: NodeId, shard: ShardId, key: Vec<u8>, after: Number) {
        let Some(run) = RunKey::parse(&key) else { return };
        let Some(hosted) = self.shards.get(&shard) else { return };
        let Some(mailbox) = hosted.replica.state().mailbox(&run.owner) else {
            return self.load_if_cold(shard, &run.owner);
        };
        let router = self.router.clone();
        let answer = move |rows| send(&router, to, shard, &Note::Rows { key, rows });
        match run.source(mailbox, after) {
            RowSource::Memory(rows) => answer(rows),
            RowSource::Disk(own) => {
                let reply = |values: Result<Vec<_>, _>| {
                    if let Some(Some(rows)) = values.unwrap_or_default().pop() {
                        answer(rows);
                    }
                };
                self.storage.load(shard, vec![own], Box::new(reply));
            }
        }
    }

    /// Adds the rows of a peer to the copy of a run, and writes the run once it is complete.
    pub(super) fn rows_arrived(&mut self, from: NodeId, shard: ShardId, key: Vec<u8>, rows: &[u8]) {
        let Some(HostedShard { replica, repairs, .. }) = self.shards.get_mut(&shard) else {
            return;
        };
        let mailbox = checkpoint::owner_of(&key).and_then(|owner| replica.state().mailbox(&owner));
        let copy = repairs.copies.get_mut(&key).filter(|_| !replica.is_installing());
        let Some((copy, mailbox)) = copy.zip(mailbox) else { return };
        let before = copy.position(mailbox);
        if let Some(value) = copy.add(mailbox, rows) {
            tracing::info!(%shard, node = %from, "damaged run fetched from another replica");
            repairs.copies.remove(&key);
            return self.storage.repair(shard, key, value);
        }
        let after = copy.position(mailbox);
        if after > before {
            send(&self.router, from, shard, &Note::RowsWanted { key, after });
        }
    }

    /// Removes a value from the record, because it was repaired, rewritten or deleted.
    pub(super) fn readable(&mut self, shard: ShardId, key: &[u8]) {
        self.damage.change(shard, |damage| damage.values.remove(key));
        let now = self.now();
        self.shards.entry(shard).and_modify(|hosted| hosted.repairs.since = Some(now));
        self.touch(shard);
    }

    fn read_again(&self, shard: ShardId, key: Vec<u8>) {
        let (worker, keys) = (Arc::clone(&self.host), vec![key.clone()]);
        let reply = move |values: Result<_, _>| {
            if matches!(values, Ok(_) | Err(StoreError::Replaced { .. })) {
                worker.send(Msg::Readable(shard, key));
            }
        };
        self.storage.load(shard, keys, Box::new(reply));
    }

    /// Repeats a failed load. Forgets a mailbox that the state does not have.
    fn load_again(&mut self, shard: ShardId, owner: &UserId) {
        let state = self.shards.get(&shard).map(|hosted| hosted.replica.state());
        if state.is_some_and(|it| it.mailbox(owner).is_none() && it.cold(owner).is_none()) {
            self.damage.change(shard, |damage| damage.mailboxes.remove(owner));
        }
        self.load_if_cold(shard, owner);
    }

    fn load_if_cold(&mut self, shard: ShardId, owner: &UserId) {
        if let Some(chunks) = self.shards.get(&shard).and_then(|it| it.replica.state().cold(owner))
        {
            self.load(shard, owner, chunks);
        }
    }

    /// Asks the peers for the damaged sealed runs. Returns whether no other damage is known.
    fn fetch_runs(&mut self, shard: ShardId, damage: &ShardDamage) -> bool {
        let Some(HostedShard { replica, repairs, .. }) = self.shards.get_mut(&shard) else {
            return true;
        };
        let (mut begun, mut cold) = (std::mem::take(&mut repairs.copies), Vec::new());
        for (key, run) in damage.values.iter().filter_map(|key| Some((key, RunKey::parse(key)?))) {
            let Some((mailbox, stored)) = replica.state().stored_mailbox(&run.owner) else {
                cold.push(run.owner);
                continue;
            };
            let Some(copy) = begun.remove(key).or_else(|| RunCopy::begin(&run, mailbox, stored))
            else {
                continue;
            };
            let note = Note::RowsWanted { key: key.clone(), after: copy.position(mailbox) };
            peers(&self.router, replica).for_each(|to| send(&self.router, to, shard, &note));
            repairs.copies.insert(key.clone(), copy);
        }
        let runs = repairs.copies.len() + cold.len();
        cold.iter().for_each(|owner| self.load_if_cold(shard, owner));
        runs == damage.values.len() && runs < VALUES_MAX && damage.mailboxes.is_empty()
    }

    /// Suspends the state while a whole replica can replace it, or while it blocks the log.
    fn decide_on_state(&mut self, shard: ShardId, damage: &ShardDamage, can_fetch_all: bool) {
        let (now, reports) = (self.now(), self.router.damage());
        let Some(HostedShard { replica, repairs, .. }) = self.shards.get_mut(&shard) else {
            return;
        };
        let is_damaged = !damage.values.is_empty() || !damage.mailboxes.is_empty();
        let peers: Vec<NodeId> = peers(&self.router, replica).collect();
        let since = repairs.since.filter(|_| !peers.is_empty()).unwrap_or(now);
        repairs.since = is_damaged.then_some(since);
        let needs_state =
            is_damaged && (!can_fetch_all || peers.is_empty() || now >= since + FETCH_WITHIN);
        let stalled_by = needs_state.then(|| stalled_by(replica, damage)).flatten();
        // Older releases report nothing. Trusting them costs no data, because the state stays.
        let is_whole = |node| reports.get(node).is_none_or(|report| report.is_whole(shard));
        // A replica takes no entries during a transfer, so two at once would cost the majority.
        let goes_first = |node: &NodeId| {
            reports.get(node).is_some_and(|report| match report.shards.get(&shard) {
                None | Some(Finding::Poisoned(_)) => false,
                Some(_) => *node < self.router.me() || !report.working.contains(&shard),
            })
        };
        // Only a leader sends states. A whole replica that is too far behind never becomes one,
        // because it would need the damaged state first.
        let role = replica.role();
        let is_next = match &role.leader {
            _ if role.leads => peers.iter().any(|node| is_whole(node) && replica.could_lead(*node)),
            Some(leader) => {
                is_whole(leader) && (repairs.is_suspended || !peers.iter().any(goes_first))
            }
            None => repairs.is_suspended,
        };
        if is_next {
            repairs.expects_until = now + HANDOVER_WITHIN;
        }
        let waits = is_next || repairs.is_suspended && now < repairs.expects_until;
        let waits = waits && !is_planted(Mutant::KeepsDamagedState);
        let suspends = stalled_by.is_some() || needs_state && waits && peers.iter().any(is_whole);
        self.damage.change(shard, |damage| damage.stalled_by = stalled_by);
        if suspends && !replica.lacks_state() {
            tracing::warn!(%shard, "damaged replica suspended until it gets a new state");
            repairs.is_suspended = true;
            replica.lose_state();
        } else if !suspends && std::mem::take(&mut repairs.is_suspended) {
            tracing::warn!(%shard, "replica continues with its old state");
            replica.regain_state();
        }
        self.touch(shard);
    }

    /// Reads the pages again whose runs are no longer recorded as damaged.
    fn resume_pages(&mut self, shard: ShardId, damage: &ShardDamage) {
        let Some(HostedShard { replica, repairs, leader, .. }) = self.shards.get_mut(&shard) else {
            return;
        };
        let mut out = Vec::new();
        repairs.pages.retain(|_, (user, key, page)| {
            let is_wanted = self.users.device_of(user, page.session).is_some();
            let must_wait = damage.values.contains(key);
            if is_wanted && !must_wait {
                leader.read(replica, user, *page, &mut out);
            }
            is_wanted && must_wait
        });
        self.carry_out(shard, out);
    }
}

/// Returns the owner of the damaged data that the next log entry needs.
fn stalled_by(replica: &Replica, damage: &ShardDamage) -> Option<UserId> {
    let mut reads = replica.awaited_reads().into_iter();
    let blocked = reads.find(|(owner, runs)| {
        damage.mailboxes.contains(owner)
            || runs.iter().any(|run| damage.values.contains(&run.key(owner)))
    });
    blocked.map(|(owner, _)| owner)
}

/// Returns the reachable other nodes whose present data directories vote in a shard.
fn peers(router: &Router, replica: &Replica) -> impl Iterator<Item = NodeId> {
    replica.voting_nodes().filter(|node| {
        let votes =
            router.replica(*node).is_some_and(|id| replica.members().voters.contains(&id.0));
        *node != router.me() && router.is_up(*node) && votes
    })
}

fn send(router: &Router, to: NodeId, shard: ShardId, note: &Note) {
    // Older releases would log each note as invalid.
    if router.fact_of(to, facts::DAMAGE).is_some() {
        let _asked_again = router.send(to, Class::Bulk, &[note.packet(shard)]);
    }
}
