//! Shard worker: drives its share of the shards: Raft, journal, state and clients.
//!
//! Owns      the replicas and leader state of its shards. Shard numbers are assigned to workers
//!           modulo the number of workers. Each shard has a replica here, so that it can move to
//!           this node. The replica is empty until then.
//! Promises  queued work is handled in batches, each with one journal write and one send per peer.
//! Never     blocks. Disks and links have threads of their own.
//! Fails by  stopping the process. State since the last checkpoint is only in memory, and only a
//!           start reads journal and checkpoints back. Meanwhile the other nodes elect leaders, and
//!           sessions attach there.
//!
//! `WorkerCore` is the worker as a state machine. An actor with a thread of its own runs it in a node
//! ([`Worker`]), and the simulation runs it with another [`Host`].
//!
//! **Batching.** A message only marks its shard as due. The work is done by `Flush`, a message that
//! the worker sends to itself. It queues behind all waiting messages, so batches grow with the
//! load, and an idle worker adds no delay.
//!
//! A busy worker limits the rate of flushes for new work. Each of them costs a journal write, a
//! send per peer and several wake-ups, here and on the nodes that answer. Their answers arrive in
//! batches and are not delayed again.

mod account_events;
mod actor;
mod backlog;
mod backup;
mod checkpoint;
mod child_actors;
mod connected_users;
mod first_members;
mod group_fetch;
mod host;
mod hosted_shard;
mod leader_balance;
mod levels;
mod messages;
mod outgoing_packets;
mod pacer;
mod presence;
pub(crate) mod profiles;
mod purge;
mod recovery;
mod replica_placement;
pub(crate) mod run_cache;
mod signals;
mod ticker;
pub(crate) mod transfer;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ractor::{ActorProcessingErr, RpcReplyPort};

use super::replica::{Pace, Replica};
use crate::ids::{NodeId, ShardId, Timestamp};
use crate::mailbox::rules::Policy;
use crate::router::Router;
use crate::store::StoreError;
use child_actors::ChildActors;
use outgoing_packets::OutgoingPackets;
use pacer::{Flushes, Pacer};

pub use actor::{Arguments, Worker};
pub(crate) use checkpoint::{
    HEAD_PREFIX, bad as bad_mailbox, newer_log, restore as restore_state, split as split_head,
};
pub use child_actors::Kind;
pub(crate) use first_members::voters;
pub use host::{Child, Disks, Host, Storage};
pub use hosted_shard::HostedShard;
pub use messages::{Msg, Push, Settings, ShardStatus};
pub use recovery::open;

/// Time before a retry on a link whose send buffer is full.
const BUSY_LINK_AGAIN: Duration = Duration::from_millis(2);
/// Rate limit for flushes: the time between two flushes under load, and the burst after an idle
/// time. The burst is large enough to serve a message or two without delay.
const FLUSH: (Duration, u32) = (Duration::from_millis(2), 8);
/// Rate limit for proposing commands whose outcome no client waits for (interval and burst). On a
/// busy worker they share an entry with the next urgent command, or are proposed after this time.
const DEFER: (Duration, u32) = (Duration::from_millis(40), 3);
/// Rate limit for proposing deferred commands whose effects clients wait for, such as group
/// messages (interval and burst).
const DEFER_LITTLE: (Duration, u32) = (Duration::from_millis(8), 8);

/// A shard worker without its thread.
pub struct WorkerCore {
    host: Arc<dyn Host>,
    started: Duration,
    storage: Arc<dyn Storage>,
    router: Router,
    settings: Settings,
    /// Memory for the mailboxes of this worker, in bytes.
    memory_budget: usize,
    shards: BTreeMap<ShardId, HostedShard>,
    due: BTreeSet<ShardId>,
    flushes: Flushes,
    /// Whether a flush is running. It also sends the packets that are added meanwhile.
    is_flushing: bool,
    /// Shards with deferred commands, and the rate limit for proposing those.
    deferred: BTreeSet<ShardId>,
    defer_long: Pacer,
    /// Whether some deferred commands should be proposed soon, and the rate limit for those.
    is_urgent: bool,
    defer_little: Pacer,
    announce: bool,
    draining: bool,
    ticks: u64,
    /// Number of bytes that each shard should evict in the current round of checkpoints.
    excess: usize,
    /// Number of checkpoint transfers started so far, in both directions. Each transfer gets the
    /// next number.
    transfers: u64,
    outgoing: OutgoingPackets,
    children: ChildActors,
    absent: presence::LostNodes,
    runs: run_cache::RunCache,
    signals: signals::RecentSignals,
    /// Number of disk reads of profile summaries in progress.
    profiles_reading: usize,
    /// Data that this program cannot read. The worker must stop.
    refused: Option<StoreError>,
}

impl WorkerCore {
    /// Creates a worker without shards. `workers` is the number of workers of this node, which share
    /// its memory budget.
    #[must_use]
    pub fn new(
        host: Arc<dyn Host>,
        storage: Arc<dyn Storage>,
        router: Router,
        settings: Settings,
        workers: usize,
    ) -> Self {
        let memory_budget = settings.memory_budget / workers.max(1);
        Self {
            outgoing: OutgoingPackets::new(router.clone(), Arc::clone(&host)),
            children: ChildActors::new(Arc::clone(&host), settings.limits),
            host,
            started: router.running(),
            storage,
            router,
            settings,
            memory_budget,
            shards: BTreeMap::new(),
            due: BTreeSet::new(),
            flushes: Flushes::new(Pacer::new(FLUSH.0, FLUSH.1)),
            is_flushing: false,
            deferred: BTreeSet::new(),
            defer_long: Pacer::new(DEFER.0, DEFER.1),
            is_urgent: false,
            defer_little: Pacer::new(DEFER_LITTLE.0, DEFER_LITTLE.1),
            announce: false,
            draining: false,
            ticks: 0,
            excess: 0,
            transfers: 0,
            absent: presence::LostNodes::default(),
            runs: run_cache::RunCache::new(memory_budget / run_cache::PART),
            signals: signals::RecentSignals::default(),
            profiles_reading: 0,
            refused: None,
        }
    }

    /// Handles one message. Fails if the worker cannot continue.
    pub fn handle(&mut self, message: Msg) -> Result<(), ActorProcessingErr> {
        match message {
            Msg::Ask(ask) => self.ask(*ask),
            Msg::Packets(from, packets) => self.packets(from, packets),
            Msg::Written(tickets) => self.written(&tickets),
            Msg::Stored(stored) => self.stored(&stored),
            Msg::SendQueue(shard, term, user, outputs) => {
                self.send_queue(shard, term, &user, outputs)
            }
            Msg::User(shard, term, user, outputs) => {
                self.user(shard, term, &user, outputs);
            }
            Msg::UserIdle(actor, user, known) => self.children.user_idle(actor, &user, known),
            Msg::Warmed(from, read, user) => self.warmed(from, *read, user),
            Msg::RunRead(shard, run, entries, read) => self.run_read(shard, &run, entries, read),
            Msg::ProfilesRead(from, session, read) => self.profiles_read(from, session, read),
            Msg::Exported(shard, node, number, chunk) => self.exported(shard, node, number, chunk),
            Msg::BackupPart(shard, asker, of, chunk) => self.backup_part(shard, asker, of, chunk),
            Msg::Imported(shard, number, done) => self.imported(shard, number, done)?,
            Msg::Discarded(shard) => self.discarded(shard),
            Msg::Tick => self.tick(),
            Msg::Flush => {
                self.flushes.came();
                self.flush();
            }
            Msg::FlushDue => {
                self.flushes.came_in_time();
                self.flush();
            }
            Msg::Release => self.release(),
            Msg::LinkLost(node) => self.link_lost(node),
            Msg::LinkFound => self.link_found(),
            Msg::LeaderChanged(shard) => self.leader_changed(shard),
            Msg::ChildGone(kind, id) => self.child_gone(kind, id),
            Msg::Drain(is_draining) => self.draining = is_draining,
            Msg::Inspect(reply) => self.inspect(reply),
            Msg::Checkpoint => self.checkpoint_all(),
            Msg::Host(shards) => self.host(shards),
            Msg::Crash(user) => self.children.crash(&user),
            Msg::CrashOne(chance) => self.children.crash_one(chance),
        }
        self.refused.take().map_or(Ok(()), |error| Err(error.into()))
    }

    /// Returns this node's replicas.
    pub fn replicas(&self) -> impl Iterator<Item = &Replica> {
        self.shards.values().map(|hosted| &hosted.replica)
    }

    /// Returns this node's replica of a shard, for simulations.
    pub fn replica_mut(&mut self, shard: ShardId) -> Option<&mut Replica> {
        self.shards.get_mut(&shard).map(|hosted| &mut hosted.replica)
    }

    /// Returns whether each shard with a vote on this node has a leader on a reachable node.
    fn reaches_leaders(&self) -> bool {
        let mut voting = self.replicas().filter(|replica| replica.votes());
        voting.all(|replica| replica.role().leader.is_some_and(|at| self.router.is_up(at)))
    }

    /// Returns the time since the worker's start.
    fn now(&self) -> Duration {
        self.router.running().saturating_sub(self.started)
    }

    /// Returns the cluster time for proposals.
    fn wall(&self) -> Timestamp {
        self.router.agreed()
    }

    /// Marks a shard as due. The next flush handles it, after the messages already queued.
    fn touch(&mut self, shard: ShardId) {
        self.due.insert(shard);
        self.schedule();
    }

    /// Like `touch`, but without a flush if the shard has no work. Most acknowledgements cause none.
    fn touch_if_due(&mut self, shard: ShardId) {
        let Some(HostedShard { replica, .. }) = self.shards.get(&shard) else { return };
        if replica.has_steps() {
            self.due.insert(shard);
        } else if replica.has_deferred() {
            self.defer_proposal(shard, replica.is_urgent());
        }
        self.schedule();
    }

    /// Requests a flush if there is work for it. An empty flush would use up the rate limit, and so
    /// delay the next message.
    fn schedule(&mut self) {
        if self.is_flushing || self.due.is_empty() && self.outgoing.is_empty() {
            return;
        }
        match self.flushes.paced(self.now()) {
            Some(Duration::ZERO) => {
                self.host.send(Msg::Flush);
            }
            Some(wait) => {
                self.host.send_after(wait, || Msg::FlushDue);
            }
            None => {}
        }
    }

    fn flush_at_once(&mut self) {
        if self.flushes.at_once() {
            self.host.send(Msg::Flush);
        }
    }

    fn flush(&mut self) {
        self.is_flushing = true;
        let mut records = Vec::new();
        for shard in std::mem::take(&mut self.due) {
            self.advance(shard, &mut records);
            if let Some(hosted) = self.shards.get(&shard)
                && hosted.replica.has_deferred()
            {
                self.defer_proposal(shard, hosted.replica.is_urgent());
            }
        }
        if !records.is_empty() {
            let worker = Arc::clone(&self.host);
            let done = move |written| worker.send(Msg::Written(written));
            self.storage.log(records, Arc::new(done));
        }
        for (shard, node) in self.outgoing.flush() {
            if let Some(hosted) = self.shards.get_mut(&shard) {
                hosted.replica.unreachable(node);
            }
        }
        if std::mem::take(&mut self.announce) {
            self.router.announce();
        }
        if self.outgoing.is_waiting() && self.flushes.later() {
            self.host.send_after(BUSY_LINK_AGAIN, || Msg::FlushDue);
        }
        self.is_flushing = false;
        self.schedule();
    }

    fn defer_proposal(&mut self, shard: ShardId, is_urgent: bool) {
        let now = self.now();
        if is_urgent && !self.is_urgent {
            self.is_urgent = true;
            self.host.send_after(self.defer_little.next(now), || Msg::Release);
        } else if self.deferred.is_empty() {
            self.host.send_after(self.defer_long.next(now), || Msg::Release);
        }
        self.deferred.insert(shard);
    }

    fn release(&mut self) {
        self.is_urgent = false;
        for shard in std::mem::take(&mut self.deferred) {
            if let Some(hosted) = self.shards.get_mut(&shard) {
                hosted.replica.release();
                self.touch(shard);
            }
        }
    }

    fn tick(&mut self) {
        let (now, wall) = (self.now(), self.wall());
        self.ticks += 1;
        let shards: Vec<ShardId> = self.shards.keys().copied().collect();
        for shard in shards {
            let Some(hosted) = self.shards.get_mut(&shard) else { continue };
            self.router.set_confirmed(shard, hosted.replica.confirmed());
            hosted.backups.expire(now);
            let ticked = (0..raft_ticks(hosted, self.ticks, self.settings.pace))
                .fold(false, |due, _| hosted.replica.tick() | due);
            let mut out = Vec::new();
            hosted.leader.tick(&mut hosted.replica, now, || policies(&self.router), &mut out);
            hosted.leader.end_messages(&mut hosted.replica, now, wall, &mut out);
            if ticked || hosted.replica.has_pending() {
                self.touch(shard);
            }
            self.carry_out(shard, out);
        }
        if self.ticks.is_multiple_of(5) {
            self.children.stop_idle(now);
        }
        self.runs.tick(now);
        self.update_presence(now);
        self.checkpoint_some();
        self.continue_transfers();
        // Raft forgets at each election timeout which replicas were active, so this check runs out
        // of step with that timeout.
        if self.ticks.is_multiple_of(7) {
            self.move_leaders();
            self.follow_map();
            self.raise_levels();
        }
    }

    fn written(&mut self, tickets: &[(ShardId, u64)]) {
        for (shard, ticket) in tickets {
            let Some(hosted) = self.shards.get_mut(shard) else { continue };
            let mut out = super::replica::Outputs::default();
            hosted.replica.persisted(*ticket, &mut out);
            self.outgoing.raft(*shard, out.messages);
            if hosted.replica.has_steps() {
                self.due.insert(*shard);
            }
        }
        self.flush_at_once();
    }

    fn link_lost(&mut self, node: NodeId) {
        self.end_transfers_to(node);
        self.absent.lost(node, self.now());
        for (shard, hosted) in &mut self.shards {
            hosted.replica.link_lost(node, |other| self.router.is_up(other));
            self.due.insert(*shard);
        }
        self.schedule();
    }

    fn link_found(&mut self) {
        for (shard, hosted) in &mut self.shards {
            hosted.replica.link_found(|other| self.router.is_up(other));
            self.due.insert(*shard);
        }
        self.schedule();
    }

    fn leader_changed(&mut self, shard: ShardId) {
        for hosted in self.shards.values_mut() {
            hosted.leader.moved(shard);
        }
    }

    fn inspect(&self, reply: RpcReplyPort<Vec<ShardStatus>>) {
        let (me, map) = (self.router.me(), self.router.map());
        let is_here =
            |hosted: &&HostedShard| hosted.replica.votes() || map.keeps(me, hosted.shard());
        let status = self.shards.values().filter(is_here).map(HostedShard::status).collect();
        let _gone = reply.send(status);
    }
}

/// Returns the retention times of each other node, `None` if it is unreachable.
fn policies(router: &Router) -> Vec<Option<Policy>> {
    let times = router.retention_times().into_iter();
    times.map(|times| times.map(|(expiry, history)| Policy { expiry, history })).collect()
}

/// Returns the number of Raft ticks for one tick of the worker. Leaders take several at once, so
/// that all their heartbeats leave in one send per peer.
fn raft_ticks(hosted: &HostedShard, ticks: u64, pace: Pace) -> usize {
    match (hosted.role.leads, ticks.is_multiple_of(pace.heartbeat_ticks.max(1) as u64)) {
        (true, true) => pace.heartbeat_ticks.max(1),
        (true, false) => 0,
        (false, _) => 1,
    }
}
