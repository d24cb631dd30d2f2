//! Repair: works through the [damage](crate::damage) in the record of this node.
//!
//! Promises  a repair changes no result of a command. The old state stays until a new one is
//!           installed, and is used again if no whole replica is left.
//! Never     skips unreadable messages. Their readers wait until a good copy arrives.
//!
//! The first choice for anything but a sealed run is the state of a whole replica. Without one,
//! the replica writes values from its memory again, and fetches single mailboxes (`mailbox_fetch`).
//!
//! Each round decides anew from the record, so lost packets and restarts need no special care. A
//! value leaves the record only when it can be read again.

mod divergence;
mod findings;
pub(super) mod mailbox_fetch;
pub(super) mod poison;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::transfer::note::Note;
use super::{HostedShard, Msg, WorkerCore};
use crate::cluster::Class;
use crate::damage::{Finding, Report};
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
pub(super) use mailbox_fetch::MailboxRead;

/// Number of ticks between two rounds.
pub(super) const ROUND_TICKS: u64 = 5;
/// Time without a repaired run after which the shard needs a new state.
const FETCH_WITHIN: Duration = Duration::from_secs(10);
/// Time for which a suspended replica waits for a whole leader. If it resumed at once, two damaged
/// replicas could hand the leadership back and forth.
const HANDOVER_WITHIN: Duration = Duration::from_secs(5);
/// Time without a good copy in sight after which the operator learns that waiting will not help.
const UNREPAIRED_AFTER: Duration = Duration::from_secs(20);

/// Repairs in progress for one state of a shard.
#[derive(Default)]
pub(super) struct Repairs {
    /// Unfinished copies, by the key of the damaged run.
    copies: BTreeMap<Vec<u8>, RunCopy>,
    /// Time since which damage is known and nothing was repaired.
    since: Option<Duration>,
    /// Time since which no whole replica could help, and nothing was repaired.
    helpless_since: Option<Duration>,
    /// Whether the replica has stopped using its state, which is still in memory.
    pub(super) is_suspended: bool,
    /// Time until which a suspended replica expects a state.
    expects_until: Duration,
    /// Pages that wait for the run with this key.
    pages: BTreeMap<(SessionId, bool), (UserId, Vec<u8>, PageRequest)>,
    pub(super) mailboxes: mailbox_fetch::MailboxFetches,
    comparisons: divergence::Comparisons,
}

/// Work for a damaged replica in one round, apart from its sealed runs.
#[derive(PartialEq, Eq)]
enum Step {
    /// Nothing else is damaged, or a whole state is on its way.
    Wait,
    /// Repair single values and mailboxes.
    RepairValues,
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
        self.review_awaited_room();
        let (now, damage, none) = (self.now(), self.damage.read(), ShardDamage::default());
        self.shards.values_mut().for_each(|hosted| hosted.repairs.mailboxes.expire(now));
        let is_due = |hosted: &&HostedShard| {
            let Repairs { since, is_suspended, pages, .. } = &hosted.repairs;
            let is_open = since.is_some() || *is_suspended || !pages.is_empty();
            (is_open || damage.shards.contains_key(&hosted.shard()))
                && !hosted.replica.is_installing()
                && !hosted.pause.is_paused()
        };
        let due: Vec<_> = self.shards.values().filter(is_due).map(HostedShard::shard).collect();
        for shard in due {
            let damage = damage.shards.get(&shard).unwrap_or(&none);
            if !damage.lacks_state {
                damage.values.iter().for_each(|key| self.read_again(shard, key.clone()));
                damage.mailboxes.iter().for_each(|owner| self.load_again(shard, owner));
                let can_fetch_all = self.fetch_runs(shard, damage);
                if self.decide_on_state(shard, damage, can_fetch_all) == Step::RepairValues {
                    self.repair_values(shard, damage);
                }
                self.resume_pages(shard, damage);
            }
        }
        self.shards.values().for_each(|it| self.damage.set_working(it.shard(), it.is_working()));
        self.publish_awaited_room();
        self.publish_unrepaired();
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
        if let Some(HostedShard { repairs, .. }) = self.shards.get_mut(&shard) {
            (repairs.since, repairs.helpless_since) = (Some(now), None);
        }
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

    /// Writes the damaged values that are in memory again, and fetches the other mailboxes.
    fn repair_values(&mut self, shard: ShardId, damage: &ShardDamage) {
        // Both need a checkpoint.
        let hosted = self.shards.get_mut(&shard).filter(|it| !it.replica.state().is_below_floor());
        let Some(HostedShard { replica, repairs, checkpoints, .. }) = hosted else { return };
        let mut cold = Vec::new();
        // The record still names the values that the running checkpoint writes.
        let keys =
            damage.values.iter().filter(|_| !checkpoints.is_running() && !checkpoints.is_forced());
        for key in keys.filter(|key| !repairs.copies.contains_key(*key)).collect::<Vec<_>>() {
            if replica.state_mut().rewrite(key) {
                checkpoints.force();
            } else {
                cold.extend(checkpoint::owner_of(key));
            }
        }
        cold.iter().for_each(|owner| self.load_if_cold(shard, owner));
        self.fetch_mailbox(shard, damage);
    }

    /// Reports the damaged replicas for which no repair is in sight.
    fn publish_unrepaired(&mut self) {
        let (now, damage, mut reports) = (self.now(), self.damage.read(), None);
        for (shard, HostedShard { replica, repairs, pause, .. }) in &mut self.shards {
            let is_damaged =
                damage.shards.get(shard).is_some_and(|it| it.lacks_state || is_damaged(it));
            let is_helpless = is_damaged && !pause.is_paused() && {
                let reports = reports.get_or_insert_with(|| self.router.damage());
                !has_whole_leader(&self.router, replica, reports)
            };
            repairs.helpless_since = is_helpless.then_some(repairs.helpless_since.unwrap_or(now));
        }
        self.router.update_fact(facts::UNREPAIRED, |shards| {
            for (shard, HostedShard { repairs, .. }) in &self.shards {
                let is_late = repairs.helpless_since.is_some_and(|it| now >= it + UNREPAIRED_AFTER);
                let _has_changed =
                    if is_late { shards.insert(*shard) } else { shards.remove(shard) };
            }
        });
    }

    /// Suspends the state while a whole replica can replace it, or while it blocks the log.
    fn decide_on_state(
        &mut self,
        shard: ShardId,
        damage: &ShardDamage,
        can_fetch_all: bool,
    ) -> Step {
        let (now, reports) = (self.now(), self.router.damage());
        let Some(HostedShard { replica, repairs, room, .. }) = self.shards.get_mut(&shard) else {
            return Step::Wait;
        };
        let is_damaged = is_damaged(damage);
        if !is_damaged && repairs.since.is_some() {
            room.end_wait();
        }
        let peers: Vec<NodeId> = peers(&self.router, replica).collect();
        let since = repairs.since.filter(|_| !peers.is_empty()).unwrap_or(now);
        repairs.since = is_damaged.then_some(since);
        let needs_state =
            is_damaged && (!can_fetch_all || peers.is_empty() || now >= since + FETCH_WITHIN);
        let stalled_by = needs_state.then(|| stalled_by(replica, damage)).flatten();
        // A replica takes no entries during a transfer, so two at once would cost the majority.
        let goes_first = |node: &NodeId| {
            reports.get(node).is_some_and(|report| match report.shards.get(&shard) {
                None | Some(Finding::Poisoned(_)) => false,
                Some(_) => *node < self.router.me() || !report.working.contains(&shard),
            })
        };
        let role = replica.role();
        let is_next = match &role.leader {
            None => repairs.is_suspended,
            Some(_) => {
                has_whole_leader(&self.router, replica, &reports)
                    && (role.leads || repairs.is_suspended || !peers.iter().any(goes_first))
            }
        };
        if is_next {
            repairs.expects_until = now + HANDOVER_WITHIN;
        }
        let waits = is_next || repairs.is_suspended && now < repairs.expects_until;
        let waits = waits && !is_planted(Mutant::KeepsDamagedState);
        let has_room = repairs.is_suspended && !room.is_awaited();
        let whole = peers.iter().find(|node| is_whole(&reports, **node, shard));
        let source = whole.filter(|_| needs_state && waits);
        let gets_state = source.is_some_and(|from| has_room || self.check_room(shard, *from));
        self.suspend(shard, gets_state || stalled_by.is_some());
        self.damage.change(shard, |damage| damage.stalled_by = stalled_by);
        let is_late = now >= since + 2 * FETCH_WITHIN;
        let is_planted = is_planted(Mutant::KeepsDamagedState);
        match needs_state && !peers.is_empty() && !is_planted && (!gets_state || is_late) {
            true => Step::RepairValues,
            false => Step::Wait,
        }
    }

    /// Begins or ends the suspension of a replica.
    fn suspend(&mut self, shard: ShardId, suspends: bool) {
        let Some(HostedShard { replica, repairs, .. }) = self.shards.get_mut(&shard) else {
            return;
        };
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

fn is_damaged(damage: &ShardDamage) -> bool {
    !damage.values.is_empty() || !damage.mailboxes.is_empty()
}

/// Trusting a node without a report costs no data, because the old state stays.
fn is_whole(reports: &BTreeMap<NodeId, Report>, node: NodeId, shard: ShardId) -> bool {
    reports.get(&node).is_none_or(|report| report.is_whole(shard))
}

/// Returns whether a whole replica leads, or can take the leadership over from this one.
///
/// Only a leader sends states. A whole replica that is too far behind never becomes one, because it
/// would need the damaged state first.
fn has_whole_leader(
    router: &Router,
    replica: &Replica,
    reports: &BTreeMap<NodeId, Report>,
) -> bool {
    let (role, is_whole) = (replica.role(), |node| is_whole(reports, node, replica.shard()));
    match role.leader {
        _ if role.leads => {
            peers(router, replica).any(|node| is_whole(node) && replica.could_lead(node))
        }
        leader => leader.is_some_and(is_whole),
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
pub(super) fn peers(router: &Router, replica: &Replica) -> impl Iterator<Item = NodeId> {
    replica.voting_nodes().filter(|node| {
        let votes =
            router.replica(*node).is_some_and(|id| replica.members().voters.contains(&id.0));
        *node != router.me() && router.is_up(*node) && votes
    })
}

fn send(router: &Router, to: NodeId, shard: ShardId, note: &Note) {
    let _asked_again = router.send(to, Class::Bulk, &[note.packet(shard)]);
}
