//! Shard worker: drives its share of the shards: Raft, journal, state and clients.
//!
//! Owns      the replicas and leader state of its shards. Shard numbers are assigned to workers
//!           modulo the number of workers. Each shard has a replica here, so that it can move to
//!           this node. The replica is empty until then.
//! Promises  queued work is handled in batches, each with one journal write and one send per peer.
//!           Raft's ticks and messages wait for at most one batch of the sessions' requests.
//! Never     blocks. Disks and links have threads of their own.
//! Fails by  stopping the process. State since the last checkpoint is only in memory, and only a
//!           start reads journal and checkpoints back. Meanwhile the other nodes elect leaders, and
//!           sessions attach there.
//!
//! `WorkerCore` is the worker as a state machine. An actor with a thread of its own runs it in a
//! node ([`Worker`]), and the simulation runs it with another [`Host`].
//!
//! | part | modules |
//! |---|---|
//! | from a request to its answer | `inputs`, `hosted_shard`, `outputs`, `outgoing_packets` |
//! | batches | `request_queue`, `flush_schedule`, `deferred_proposals`, `pacer` |
//! | child actors | `child_actors`, `mailbox_actors`, `connected_users` |
//! | disk | `recovery`, `checkpoint`, `disk_reads`, `run_cache`, `purge`, `backup`, `directory` |
//! | replicas | `replica_placement`, `leader_balance`, `transfer`, `repair`, `pause`, `levels` |
//! | data outside the log | `presence`, `signals`, `profiles`, `account_events`, `group_fetch` |
//!
//! **Batching.** A message only marks its shard as due. The work is done by `Flush`, a message that
//! the worker sends to itself. It queues behind all waiting messages, so batches grow with the
//! load, and an idle worker adds no delay.
//!
//! A busy worker limits the rate of flushes for new work. Each of them costs a journal write, a
//! send per peer and several wake-ups, here and on the nodes that answer. Their answers arrive in
//! batches and are not delayed again.
//!
//! The wake-ups of a Raft round cost more than its work, because the processor's caches are cold.
//! So a busy journal lets several rounds share a flush (`store/journal/flush_pace.rs`). Flushing on
//! this thread would save two wake-ups, but a slow disk would then stop all sockets of the node.

mod account_events;
mod actor;
mod backup;
mod checkpoint;
mod child_actors;
mod connected_users;
mod deferred_proposals;
pub(crate) mod directory;
mod disk_reads;
mod flush_schedule;
mod group_fetch;
mod host;
mod hosted_shard;
mod inputs;
mod leader_balance;
mod levels;
mod mailbox_actors;
mod messages;
mod outgoing_packets;
mod outputs;
mod pacer;
mod pause;
mod presence;
pub(crate) mod profiles;
mod purge;
mod recovery;
mod repair;
mod replica_placement;
mod request_queue;
pub(crate) mod run_cache;
mod signals;
#[cfg(test)]
mod tests;
pub(crate) mod transfer;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ractor::{ActorProcessingErr, RpcReplyPort};

use super::command::Urgency;
use super::leader::Output;
use super::replica::{Outputs, Pace, Replica};
use crate::fitness::TickMeter;
use crate::ids::{NodeId, ShardId, Timestamp};
use crate::mailbox::rules::Policy;
use crate::router::Router;
use crate::store::{DamageLog, StoreError, Written};
use checkpoint::MemoryBudget;
use connected_users::ConnectedUsers;
use deferred_proposals::DeferredProposals;
use disk_reads::DiskReads;
use flush_schedule::FlushSchedule;
use mailbox_actors::MailboxActors;
use outgoing_packets::OutgoingPackets;
use presence::{DeferredEvents, LostNodes};
use request_queue::RequestQueue;
use run_cache::RunCache;
use signals::RecentSignals;
use transfer::{CatchUp, TransferQueue};

pub use actor::{Arguments, Worker};
pub(crate) use backup::log_entry;
pub(crate) use checkpoint::head::{
    HEAD_PREFIX, chunk_keys as head_chunk_keys, restore as restore_state, split as split_head,
};
pub(crate) use checkpoint::{bad_mailbox, newer_log};
pub use child_actors::Kind;
pub use host::{Child, Disks, Host, Storage};
pub use hosted_shard::{HostedShard, StateVersion};
pub use messages::{Msg, Push, Settings, ShardStatus};
pub use recovery::open;
pub(crate) use recovery::voters;
pub use repair::damage_report;
pub(crate) use repair::describe_value;

/// Time before a retry on a link whose send buffer is full.
const BUSY_LINK_AGAIN: Duration = Duration::from_millis(2);

/// A shard worker without its thread.
pub struct WorkerCore {
    host: Arc<dyn Host>,
    started: Duration,
    storage: Arc<dyn Storage>,
    /// Callback of all journal writes. The journal calls it once for each of its flushes.
    on_written: Written,
    router: Router,
    settings: Settings,
    shards: BTreeMap<ShardId, HostedShard>,
    /// Shards that a poison entry has stopped.
    stopped: Vec<HostedShard>,
    damage: DamageLog,
    requests: RequestQueue,
    flushes: FlushSchedule,
    deferred: DeferredProposals,
    outgoing: OutgoingPackets,
    mailboxes: MailboxActors,
    users: ConnectedUsers,
    memory: MemoryBudget,
    reads: DiskReads,
    runs: RunCache,
    lost_nodes: LostNodes,
    events: DeferredEvents,
    signals: RecentSignals,
    /// Whether the next flush tells the other nodes of a new leadership.
    announce: bool,
    draining: bool,
    ticks: u64,
    tick_meter: TickMeter,
    /// Empty list for the next outputs of a shard leader, which saves its allocation.
    spare_outputs: Vec<Output>,
    /// The same for the next outputs of a replica.
    spare_step: Outputs,
    /// Number of the newest checkpoint transfer, in either direction.
    last_transfer: u64,
    transfer_queue: TransferQueue,
    catch_up: CatchUp,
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
        let worker = Arc::clone(&host);
        Self {
            on_written: Arc::new(move |written| worker.send(Msg::Written(written))),
            outgoing: OutgoingPackets::new(router.clone(), Arc::clone(&host)),
            mailboxes: MailboxActors::new(Arc::clone(&host)),
            users: ConnectedUsers::new(Arc::clone(&host), settings.limits),
            host,
            started: router.running(),
            stopped: Vec::new(),
            damage: storage.damage(),
            storage,
            router,
            settings,
            shards: BTreeMap::new(),
            requests: RequestQueue::default(),
            flushes: FlushSchedule::default(),
            deferred: DeferredProposals::default(),
            memory: MemoryBudget::new(memory_budget),
            reads: DiskReads::default(),
            runs: RunCache::new(memory_budget / run_cache::PART),
            lost_nodes: LostNodes::default(),
            events: DeferredEvents::default(),
            signals: RecentSignals::default(),
            announce: false,
            draining: false,
            ticks: 0,
            tick_meter: TickMeter::default(),
            spare_outputs: Vec::new(),
            spare_step: Outputs::default(),
            last_transfer: 0,
            transfer_queue: TransferQueue::new(workers),
            catch_up: CatchUp::new(workers),
            refused: None,
        }
    }

    /// Handles one message. Fails if the worker cannot continue.
    pub fn handle(&mut self, message: Msg) -> Result<(), ActorProcessingErr> {
        match message {
            Msg::Ask(ask) => self.request(*ask),
            Msg::RequestsDue => self.next_requests(),
            Msg::Packets(from, packets) => self.packets(from, packets),
            Msg::Written(tickets) => self.written(&tickets),
            Msg::Stored(stored) => self.stored(&stored),
            Msg::SendQueue(shard, term, user, outputs) => {
                self.send_queue(shard, term, &user, outputs)
            }
            Msg::Group(shard, serial, group, output) => self.group(shard, serial, &group, output),
            Msg::User(shard, term, user, outputs) => self.user(shard, term, &user, outputs),
            Msg::UserIdle(actor, user, known) => self.users.user_idle(actor, &user, known),
            Msg::RowsRead(from, read, user) => self.rows_read(from, *read, &user),
            Msg::Warmed(from, read, user) => self.warmed(from, *read, user),
            Msg::RunRead(shard, user, run, entries, purpose) => {
                self.run_read(shard, &user, run, entries, purpose)
            }
            Msg::ProfilesRead(from, session, read) => self.profiles_read(from, session, read),
            Msg::SummariesRead(from, summaries) => self.summaries_read(from, summaries),
            Msg::Exported(shard, node, number, chunk) => self.exported(shard, node, number, chunk),
            Msg::LogRead(shard, to, first, entries) => self.log_read(shard, to, first, entries),
            Msg::BackupPart(shard, asker, of, chunk) => self.backup_part(shard, asker, of, chunk),
            Msg::Imported(shard, number, done) => self.imported(shard, number, done)?,
            Msg::Discarded(shard) => self.discarded(shard),
            Msg::Readable(shard, key) => self.readable(shard, &key),
            Msg::Compare(shard, done) => self.compare(shard, done),
            Msg::MailboxRead(version, read) => self.mailbox_read(version, *read),
            Msg::Tick => self.tick(),
            Msg::Flush => {
                self.flushes.message_arrived();
                self.flush();
            }
            Msg::FlushDue => {
                self.flushes.timer_expired();
                self.flush();
            }
            Msg::Release => self.release(),
            Msg::LinkLost(node) => self.link_lost(node),
            Msg::LinkFound => self.link_found(),
            Msg::LeaderChanged(shard) => self.leader_changed(shard),
            Msg::ChildGone(kind, id) => self.child_gone(kind, id),
            Msg::Drain(is_draining) => self.drain(is_draining),
            Msg::Inspect(reply) => self.inspect(reply),
            Msg::Checkpoint => self.checkpoint_all(),
            Msg::Host(shards) => self.host(shards),
            Msg::Crash(user) => self.crash(&user),
            Msg::CrashOne(chance) => self.crash_one(chance),
        }
        self.mailboxes.deliver();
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
        self.flushes.mark_due(shard);
        self.schedule();
    }

    /// Like `touch`, but without a flush if the shard has no work. Most acknowledgements cause none.
    fn touch_if_due(&mut self, shard: ShardId) {
        let Some(HostedShard { replica, .. }) = self.shards.get(&shard) else { return };
        if replica.has_steps() {
            self.flushes.mark_due(shard);
        } else if replica.has_deferred() {
            self.defer_proposal(shard, replica.urgency());
        }
        self.schedule();
    }

    /// Requests a flush if there is work for it.
    fn schedule(&mut self) {
        if !self.flushes.has_work(!self.outgoing.is_empty()) {
            return;
        }
        if !self.flushes.has_work(false) {
            // Only packets wait. Most are answers, which the journal has delayed already.
            return self.flush_at_once();
        }
        if self.flushes.has_hot_work() {
            return self.flush_at_once();
        }
        if self.flushes.is_scheduled() {
            return;
        }
        match self.flushes.request_paced(self.now()) {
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
        if self.flushes.request_at_once() {
            self.host.send(Msg::Flush);
        }
    }

    fn flush(&mut self) {
        let mut records = Vec::new();
        for shard in self.flushes.begin() {
            self.advance(shard, &mut records);
            if let Some(hosted) = self.shards.get(&shard)
                && hosted.replica.has_deferred()
            {
                self.defer_proposal(shard, hosted.replica.urgency());
            }
        }
        if !records.is_empty() {
            let written = records.iter().filter(|it| !it.entries.is_empty()).map(|it| it.shard);
            self.flushes.count_writes(written, self.now());
            self.storage.log(records, Arc::clone(&self.on_written));
        }
        for (shard, node) in self.outgoing.flush() {
            if let Some(hosted) = self.shards.get_mut(&shard) {
                hosted.replica.unreachable(node);
            }
        }
        self.read_journal();
        if std::mem::take(&mut self.announce) {
            self.router.announce();
        }
        if self.outgoing.is_waiting() && self.flushes.request_retry() {
            self.host.send_after(BUSY_LINK_AGAIN, || Msg::FlushDue);
        }
        self.flushes.end();
        self.schedule();
    }

    fn defer_proposal(&mut self, shard: ShardId, urgency: Urgency) {
        let now = self.now();
        if let Some(wait) = self.deferred.add(shard, urgency, now) {
            self.host.send_after(wait, || Msg::Release);
        }
    }

    fn release(&mut self) {
        for shard in self.deferred.release() {
            if let Some(hosted) = self.shards.get_mut(&shard) {
                hosted.replica.release();
                self.touch(shard);
            }
        }
    }

    fn tick(&mut self) {
        let (now, wall) = (self.now(), self.wall());
        self.ticks += 1;
        let Settings { clock, tick, .. } = &self.settings;
        if let Some(tick) = self.tick_meter.tick(now, clock.processor_time(), *tick) {
            self.router.record_tick(tick);
        }
        self.flushes.count_writes(std::iter::empty(), now);
        self.follow_disk_space();
        self.campaign_for_new_shards();
        let shards: Vec<ShardId> = self.shards.keys().copied().collect();
        for shard in shards {
            let Some(hosted) = self.shards.get_mut(&shard) else { continue };
            self.router.set_confirmed(shard, hosted.replica.confirmed());
            hosted.backups.expire(now);
            let ticked = (0..raft_ticks(hosted, self.ticks, self.settings.pace))
                .fold(false, |due, _| hosted.replica.tick() | due);
            let mut out = Vec::new();
            hosted.leader.tick(&mut hosted.replica, now, || policies(&self.router), &mut out);
            if hosted.role.serves {
                let connected = |user: &_| self.users.connected_devices(user, now);
                hosted.leader.push_promptly(hosted.replica.state(), connected, now, &mut out);
            }
            hosted.leader.end_messages(&mut hosted.replica, now, wall, &mut out);
            if ticked || hosted.replica.has_pending() {
                self.touch(shard);
            }
            self.carry_out(shard, out);
        }
        if self.ticks.is_multiple_of(5) {
            self.users.stop_idle(now);
        }
        if self.ticks.is_multiple_of(repair::ROUND_TICKS) {
            self.repair();
        }
        self.runs.tick(now);
        self.update_presence(now);
        self.checkpoint_some();
        self.resume_purges();
        self.backfill_directory();
        self.continue_transfers();
        self.force_transfers();
        // Raft forgets at each election timeout which replicas were active, so this check runs out
        // of step with that timeout.
        let is_due = self.ticks.is_multiple_of(7);
        self.move_leaders(is_due);
        if is_due {
            self.follow_map();
            self.raise_levels();
        }
    }

    fn written(&mut self, tickets: &[(ShardId, u64)]) {
        for (shard, ticket) in tickets {
            let Some(hosted) = self.shards.get_mut(shard) else { continue };
            hosted.replica.persisted(*ticket, &mut self.spare_step);
            self.outgoing.raft(*shard, &self.spare_step.messages);
            self.spare_step.messages.clear();
            if hosted.replica.has_steps() {
                self.flushes.mark_due(*shard);
            }
        }
        self.flush_at_once();
    }

    fn link_lost(&mut self, node: NodeId) {
        self.end_transfers_to(node);
        self.requests.drop_from(node);
        self.lost_nodes.lost(node, self.now());
        for (shard, hosted) in &mut self.shards {
            hosted.replica.link_lost(node, |other| self.router.is_up(other));
            hosted.leader.end_leases_on(node);
            self.flushes.mark_due(*shard);
        }
        self.schedule();
    }

    fn link_found(&mut self) {
        for (shard, hosted) in &mut self.shards {
            hosted.replica.link_found(|other| self.router.is_up(other));
            self.flushes.mark_due(*shard);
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
    if hosted.pause.is_paused() {
        return 0;
    }
    match (hosted.role.leads, ticks.is_multiple_of(pace.heartbeat_ticks.max(1) as u64)) {
        (true, true) => pace.heartbeat_ticks.max(1),
        (true, false) => 0,
        (false, _) => 1,
    }
}
