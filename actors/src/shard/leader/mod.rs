//! Shard leader: answers client sessions and other shards from the replicated state.
//!
//! Owns      volatile state only: pending requests, requests waiting for the disk, queues and
//!           caches.
//! Promises  replies come only from applied state, on a replica that serves requests.
//! Never     changes the replicated state directly: it proposes Raft commands.
//! Fails by  losing its volatile state: sessions attach again, and envelopes are sent again.
//!
//! Each field of `ShardLeader` that has state is a type of its own, with private fields. The
//! methods of `ShardLeader` pass requests and results between these parts. `ShardLeader::ask` is
//! the entry for all requests of sessions.

mod branch_checks;
mod cid_leases;
mod cid_questions;
mod deferred_reads;
mod disappearing;
mod erase_message;
mod expiry;
mod group_fetch;
mod group_turns;
mod history;
mod load_queue;
mod log_pages;
mod outcomes;
mod outputs;
mod pending_cids;
mod pending_cursors;
mod pending_read_reports;
mod pending_replies;
mod presence;
mod push;
mod questions;
mod quota;
mod read_your_writes;
pub mod retention;
mod search;
#[cfg(test)]
mod tests;
mod timers;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::outbox_sender::OutboxSender;
use super::replica::{Origin, Replica};
use super::state::{Command, ShardEffect};
use crate::disk_space::Shortage;
use crate::ids::{
    Conversation, DeviceId, Epoch, MessageId, Number, SessionId, ShardId, Timestamp, UserId,
    shard_of,
};
use crate::mailbox::change::Change;
use crate::mailbox::rules::{Effect, Policy};
use crate::mailbox::send_queue;
use crate::message::people::AccountPart;
use crate::message::{Entry, Limit, Refusal, Resumed};
use crate::packet::{
    Cost, Envelope, LeaderRequest, PresenceRequest, Requester, ShardEvent, ShardRequest, Start,
};
use crate::router::group_message_cache::GroupMessageCache;
use crate::user::rules as user;
use branch_checks::BranchChecks;
use cid_leases::CidLeases;
use cid_questions::CidQuestions;
use deferred_reads::DeferredReads;
use disappearing::DisappearanceTimer;
use expiry::ExpiryTimer;
use group_fetch::{FetchServer, PendingReaders};
use group_turns::GroupTurns;
use load_queue::LoadQueue;
use pending_cids::PendingCids;
use pending_cursors::PendingCursors;
use pending_read_reports::ReadReports;
use pending_replies::{PendingReplies, PendingReply};
use push::PushScheduler;
use questions::Asked;
use quota::Reservations;
use search::SearchQueue;

pub use group_fetch::Source;
pub use outputs::{Output, PageRequest, RunPurpose};
pub(in crate::shard) use presence::last_attended;
pub(crate) use presence::{presence_of, was_there_lately};
pub(crate) use push::ConnectedDevice;
pub(in crate::shard) use push::Ring;
pub use push::{MentionReader, Notice, Services};
pub use quota::Quota;

/// Minimum time since a device was last recorded as seen before an attachment records it again.
const SEEN_AGAIN_AFTER: Duration = Duration::from_secs(600);
/// Maximum bytes in the outbox for all other shards together. Above this limit, sends are refused,
/// because every checkpoint contains these bytes.
const OUTBOX_BYTES_MAX: usize = 32 * 1024 * 1024;

/// Volatile state of a shard's leader, beside its `Replica`.
pub struct ShardLeader {
    quota: Quota,
    /// Storage for requests in flight.
    reservations: Reservations,
    /// Nodes with too little disk space, at the last request.
    pub(super) shortage: Shortage,
    /// Number of shards in the cluster.
    shards: u16,
    /// Requests waiting for the outcome of their command.
    replies: PendingReplies,
    /// Requests waiting for their mailbox to be read from disk.
    load_queue: LoadQueue,
    /// Attachments waiting for their marked entry to be read from disk.
    branch_checks: BranchChecks,
    /// Acknowledgements of devices that may not be committed yet.
    cursors: PendingCursors,
    /// Progress of the envelopes to and from other shards.
    outbox_sender: OutboxSender,
    /// Client ids in use that the mailboxes do not contain yet.
    pending_cids: PendingCids,
    /// Questions about client ids whose use is undecided.
    cid_questions: CidQuestions,
    /// Sessions that use client ids without asking.
    cid_leases: CidLeases,
    /// Reports of read messages that may not be applied yet.
    read_reports: ReadReports,
    /// Lists and pages waiting for the earlier writes of their user.
    deferred_reads: DeferredReads,
    /// Questions about chats and messages waiting for the disk.
    searches: SearchQueue,
    /// Turns of the groups whose messages wait until earlier ones have reached the members' shards.
    group_turns: GroupTurns,
    /// Recent messages of large groups, shared with all leaders of the node.
    group_messages: GroupMessageCache,
    /// Pages and answers waiting for messages of large groups.
    readers: PendingReaders,
    /// Requests of other shards for messages of large groups, waiting for the disk.
    fetch_server: FetchServer,
    push: PushScheduler,
    expiry: ExpiryTimer,
    disappearance: DisappearanceTimer,
}

impl ShardLeader {
    /// Creates the volatile state of a leader, before its replica serves or just after it began to.
    #[must_use]
    pub fn new(shards: u16, quota: Quota, policy: Policy) -> Self {
        Self {
            quota,
            reservations: Reservations::default(),
            shortage: Shortage::default(),
            shards,
            replies: PendingReplies::default(),
            load_queue: LoadQueue::default(),
            branch_checks: BranchChecks::default(),
            cursors: PendingCursors::default(),
            outbox_sender: OutboxSender::default(),
            pending_cids: PendingCids::default(),
            cid_questions: CidQuestions::default(),
            cid_leases: CidLeases::default(),
            read_reports: ReadReports::default(),
            deferred_reads: DeferredReads::default(),
            searches: SearchQueue::default(),
            group_turns: GroupTurns::default(),
            group_messages: GroupMessageCache::default(),
            readers: PendingReaders::default(),
            fetch_server: FetchServer::default(),
            push: PushScheduler::default(),
            expiry: ExpiryTimer::new(policy),
            disappearance: DisappearanceTimer::default(),
        }
    }

    /// Sets the cache of recent messages of large groups, which all workers of the node share.
    #[must_use]
    pub fn sharing(mut self, group_messages: GroupMessageCache) -> Self {
        self.group_messages = group_messages;
        self
    }

    /// Handles a session's request. `now` is monotonic time, `wall` the wall clock. `chance` holds
    /// 80 random bits for new ids.
    pub fn ask(
        &mut self,
        replica: &mut Replica,
        ask: LeaderRequest,
        now: Duration,
        wall: Timestamp,
        chance: u128,
        out: &mut Vec<Output>,
    ) {
        if !replica.role().serves {
            return out.push(Output::not_leader(ask.session, ask.shard));
        }
        let Some(ask) = self.load_queue.admit(replica.state(), ask, out) else { return };

        let LeaderRequest { user, session, .. } = &ask;
        match ask.ask {
            ShardRequest::Send { ref send, .. } if matches!(send.to, Conversation::Group(_)) => {
                self.send_to_group(replica, ask, MessageId::new(wall, chance), now, out);
            }
            ShardRequest::Send { .. } => self.send(replica, ask, MessageId::new(wall, chance), out),
            ShardRequest::Attach { .. } => self.attach(replica, ask, wall, chance, out),
            ShardRequest::Detach { generation } => {
                self.detach(replica, user, *session, generation, out)
            }
            ShardRequest::Acknowledge { generation, n } => {
                let input = user::Input::Acknowledge { session: *session, generation, n };
                out.push(Output::Attached(user.clone(), *session, input));
            }
            ShardRequest::Pull { generation, after, limit } => {
                let input = user::Input::Pull { session: *session, generation, after, limit };
                out.push(Output::Attached(user.clone(), *session, input));
            }
            ShardRequest::Alive => out.push(Output::Alive(user.clone(), *session)),
            // The worker handles these, because they need no mailbox.
            ShardRequest::Attention(_) | ShardRequest::ConfirmRing { .. } => {}
            ShardRequest::Read { conv, seq } => {
                out.push(Output::HasRead(ask.user, ask.session, conv, seq));
            }
            ShardRequest::Question { request, question } => {
                let requester = Requester { session: ask.session, request };
                let (user, epoch) = (ask.user, Epoch::new(wall, chance));
                question.dispatch(Asked {
                    leader: self,
                    replica,
                    user,
                    requester,
                    wall,
                    epoch,
                    out,
                });
            }
            ShardRequest::PresenceRequest(request) => {
                // Typing events for unknown users are dropped.
                if replica.state().mailbox(&ask.user).is_some() {
                    out.push(Output::PresenceRequest(ask.user, ask.session, request));
                } else if matches!(request, PresenceRequest::Watch { .. }) {
                    let unknown = ShardEvent::Presence(ask.user.clone(), Err(Refusal::NotFound));
                    let refusal = Output::Tell(ask.session, unknown);
                    self.confirm_unknown(replica, ask.user, ask.session, refusal, out);
                }
            }
            ShardRequest::ReturnLease { in_flight } => {
                self.lease_returned(replica.state(), &ask.user, ask.session, in_flight, out);
            }
            ShardRequest::Settled { ticket, copies } => {
                self.deferred_reads.session_answered(ticket, copies);
                self.continue_if_settled(replica, ticket, out);
            }
        }
    }

    /// Returns the requests that waited for this mailbox, after it was loaded into memory.
    pub(crate) fn warmed(&mut self, user: &UserId) -> Vec<LeaderRequest> {
        self.load_queue.take(user)
    }

    /// Records that a device has acknowledged entries up to `n`. Its committed cursor follows
    /// later.
    pub fn acknowledged(&mut self, user: &UserId, device: DeviceId, n: Number) {
        self.cursors.advance(user, device, n);
    }

    /// Acknowledges entries up to `n` for a device, unless its committed cursor is already there.
    pub fn cursor(
        &self,
        replica: &Replica,
        user: &UserId,
        device: DeviceId,
        n: Number,
        out: &mut Vec<Output>,
    ) {
        let mailbox = replica.state().mailbox(user);
        let known = mailbox.and_then(|mailbox| mailbox.device(&device));
        if known.is_none_or(|known| known.acked < n) {
            let delivers = mailbox.is_some_and(|mailbox| mailbox.delivers(n));
            let input = send_queue::Input::Acknowledge { device, n, delivers };
            out.push(Output::Mailbox(user.clone(), input));
        }
    }

    /// Passes a message to the recipient's `Mailbox` actor, with the decision about its admission.
    fn send(
        &mut self,
        replica: &mut Replica,
        request: LeaderRequest,
        mid: MessageId,
        out: &mut Vec<Output>,
    ) {
        let LeaderRequest { user: to, session, ask, .. } = request;
        let ShardRequest::Send { position, send } = ask else { return };
        let state = replica.state();
        let Some(mailbox) = state.mailbox(&to) else {
            // The leader itself cannot refuse for good: another node may lead by now and know the
            // user. Only an applied command can.
            let cid = send.cid_use();
            if self.replies.join(session, cid, position) {
                return;
            }
            let reply = PendingReply::Send(session, cid, to.clone(), position);
            let change = Change::Append { mid, send };
            return self.replies.propose_change(replica, to, change, reply, out);
        };
        let (outbox, writer) = (state.outbox(), shard_of(&send.from, self.shards));
        // Blocked senders are admitted here: the replicated state refuses them. Retries of stored
        // messages are admitted even if the mailbox is full.
        let is_new = !mailbox.remembers(&send) && !mailbox.blocks(&send.from);
        let admission = if !is_new {
            Ok(())
        } else if !self.shortage.admit(&send, Cost::of_copy(send.content.weight())) {
            Err(Limit::DiskSpace.into())
        } else if outbox.bytes_for(writer) >= self.quota.outbox_bytes_max
            || outbox.weight() >= OUTBOX_BYTES_MAX
        {
            Err(Refusal::Overloaded)
        } else {
            Ok(())
        };
        let room = is_new.then(|| self.quota.room(mailbox, &send)).flatten();
        let admission = admission.map(|()| room);
        out.push(Output::Mailbox(
            to,
            send_queue::Input::Send { session, position, send, mid, admission },
        ));
    }

    fn attach(
        &mut self,
        replica: &mut Replica,
        ask: LeaderRequest,
        wall: Timestamp,
        chance: u128,
        out: &mut Vec<Output>,
    ) {
        let ShardRequest::Attach { device, grant, .. } = &ask.ask else { return };
        let mailbox = replica.state().mailbox(&ask.user);
        let known = mailbox.and_then(|mailbox| mailbox.device(device));
        let is_recorded = mailbox.is_some_and(|mailbox| mailbox.access().knows(device, grant));
        // A time in the future comes from a clock that was ahead.
        let seen = known.map(|device| replica.state().terms().seen(device));
        let was_seen = seen.is_some_and(|seen| wall.distance(seen) < SEEN_AGAIN_AFTER);
        if was_seen && is_recorded {
            self.finish_attach(replica, ask, out);
            return;
        }
        let epoch = Epoch::new(wall, chance);
        let change = Change::LogIn { device: device.clone(), epoch, grant: grant.clone() };
        let user = ask.user.clone();
        self.replies.propose_change(replica, user, change, PendingReply::Attach(ask), out);
    }

    fn detach(
        &mut self,
        replica: &mut Replica,
        user: &UserId,
        session: SessionId,
        generation: u32,
        out: &mut Vec<Output>,
    ) {
        self.ended(session, generation);
        self.cid_leases.end(user, session);
        // This session will not repeat its cursor to another leader.
        if replica.has_piggybacked_cursor(user) {
            replica.propose_piggybacked();
            replica.release();
        }
        out.push(Output::Connected(user.clone(), user::Input::Detach { session, generation }));
    }

    fn finish_attach(&mut self, replica: &Replica, ask: LeaderRequest, out: &mut Vec<Output>) {
        let Some(mailbox) = replica.state().mailbox(&ask.user) else { return };
        if let ShardRequest::Attach { generation, device, grant, .. } = &ask.ask
            && let Err(refusal) = mailbox.access().check(grant, Some(device))
        {
            let refused = ShardEvent::Attached { generation: *generation, position: Err(refusal) };
            return out.push(Output::Tell(ask.session, refused));
        }
        let Some(ask) = self.branch_checks.admit(mailbox, ask, out) else { return };
        let LeaderRequest { user, session, ask, .. } = ask;
        let ShardRequest::Attach { generation, device, start, acked, since, .. } = ask else {
            return;
        };
        let mut position = mailbox.position(&device, start);
        let has = match start {
            Start::Resume(resume) if position.resumed == Resumed::Yes => resume.n.max(acked),
            Start::Continue(_) if position.resumed == Resumed::Yes => acked,
            Start::Device => {
                let acked = self.cursors.get(&user, &device);
                position.from = acked.clamp(position.from, position.head);
                position.from
            }
            _ => Number(0),
        };
        self.cursor(replica, &user, device.clone(), has, out);
        if mailbox.hides() || matches!(start, Start::Continue(_)) {
            out.push(Output::Tell(session, ShardEvent::Hides(mailbox.hides())));
        }
        let input =
            user::Input::Attach { session, generation, device, since, start, position, acked };
        out.push(Output::User(user, input));
    }

    /// Handles the effects of applied commands, on a replica that serves. New entries of one user
    /// are passed on together.
    pub fn happened(
        &mut self,
        replica: &Replica,
        happened: impl IntoIterator<Item = ShardEffect>,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        let mut logged: BTreeMap<UserId, Vec<Entry>> = BTreeMap::new();
        let mut enqueued: BTreeSet<ShardId> = BTreeSet::new();
        let mut received: BTreeMap<ShardId, u64> = BTreeMap::new();
        for event in happened {
            match event {
                ShardEffect::Mailbox(user, Effect::Logged(entry)) => {
                    if self.push.logged(&user, &entry, now) && entry.what.is_urgent() {
                        out.push(Output::Urgent(user.clone(), entry.n));
                    }
                    self.reservations.logged(&user, &entry.what);
                    self.group_messages.erase(&entry.what);
                    logged.entry(user).or_default().push(entry);
                }
                ShardEffect::Mailbox(user, Effect::DeviceGone(device)) => {
                    let state = replica.state();
                    let is_erased = state.mailbox(&user).is_some_and(|it| it.is_erased());
                    if is_erased {
                        out.push(Output::EraseDevice(user.clone(), device.clone(), None));
                    }
                    let gone = user::Input::DeviceGone(device);
                    out.push(Output::Connected(user.clone(), gone));
                    out.push(Output::Changed(user, AccountPart::Devices, None));
                }
                ShardEffect::Mailbox(user, Effect::Revoked(access)) => {
                    out.push(Output::Revoked(user, access));
                }
                ShardEffect::Mailbox(user, Effect::Changed(part)) => {
                    out.push(Output::Changed(user, part, None));
                }
                ShardEffect::Mailbox(user, Effect::DeviceNew(device)) => {
                    out.push(Output::Changed(user, AccountPart::Devices, Some(device)));
                }
                ShardEffect::Mailbox(user, Effect::Visibility(whom)) => {
                    out.push(Output::Visibility(user, whom));
                }
                ShardEffect::Mailbox(user, Effect::Renewed) => {
                    out.push(Output::Connected(user, user::Input::Renewed));
                }
                ShardEffect::Mailbox(_, Effect::Spread(_)) => self.group_turns.enqueued(),
                ShardEffect::Mailbox(_, Effect::Enclose(_)) => {}
                ShardEffect::GroupMessage(roster, post) => {
                    self.group_messages.put([&*post]);
                    out.push(Output::Show(roster, post));
                }
                ShardEffect::Enqueued(to) => {
                    enqueued.insert(to);
                }
                ShardEffect::Received(from, upto) => {
                    received.insert(from, upto);
                }
            }
        }
        for (user, entries) in logged {
            self.push.note_entries(replica.state(), &user, &entries, &self.group_messages, now);
            out.push(Output::Logged(user, entries));
        }
        for (from, upto) in received {
            self.pending_cids.applied(from, upto);
            out.push(Output::Taken(from, upto));
        }
        if !enqueued.is_empty() {
            self.release_group_messages(replica, now, out);
        }
        for to in enqueued {
            let batches = self.outbox_sender.send(replica.state().outbox(), to, now);
            out.extend(batches.into_iter().map(Output::Envelopes));
        }
    }

    /// Proposes envelopes received from the leader of another shard, or confirms them if they are
    /// already applied.
    pub fn envelopes(
        &mut self,
        replica: &mut Replica,
        from: ShardId,
        first: u64,
        envelopes: Vec<Envelope>,
        out: &mut Vec<Output>,
    ) {
        if !replica.role().serves || envelopes.is_empty() {
            return;
        }
        let applied = replica.state().received(from);
        let count = envelopes.iter().map(Envelope::count).sum();
        if first + count <= applied + 1 {
            out.push(Output::Taken(from, applied));
        } else if self.outbox_sender.admit(from, first, count, applied) {
            self.pending_cids.arrived(from, first, &envelopes);
            let command = Command::Receive { from, first, envelopes };
            if replica.propose(command, Origin::Shard).is_err() {
                self.outbox_sender.forget_proposed();
            }
            for ticket in self.deferred_reads.tickets() {
                self.continue_if_settled(replica, ticket, out);
            }
        }
    }

    /// Handles another shard's confirmation that it has applied envelopes up to `upto`.
    pub fn taken(
        &mut self,
        replica: &mut Replica,
        by: ShardId,
        upto: u64,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        if replica.role().serves {
            if self.outbox_sender.taken(replica.state().outbox(), by, upto, now) {
                replica.piggyback_taken(by, upto);
            }
            self.release_group_messages(replica, now, out);
        }
    }

    /// Handles a leader change of another shard: unconfirmed envelopes are sent again.
    pub fn moved(&mut self, shard: ShardId) {
        self.outbox_sender.reroute(shard);
    }
}
