//! Shard leader: answers client sessions and other shards from the replicated state.
//!
//! Owns      volatile state only: pending requests, requests waiting for the disk, queues and
//!           caches.
//! Promises  replies come only from applied state, on a replica that serves requests.
//! Never     changes the replicated state directly: it proposes Raft commands.
//! Fails by  losing its volatile state: sessions attach again, and envelopes are sent again.

mod account;
mod disappearing;
mod erase_message;
mod group_fetch;
mod group_send_queue;
mod history;
mod log_pages;
mod outcomes;
mod outputs;
mod own_writes;
mod pending_cids;
mod presence;
mod push;
mod questions;
mod quota;
pub mod retention;
mod timers;

use std::collections::BTreeMap;
use std::time::Duration;

use group_fetch::Fetches;
pub use group_fetch::Source;
use group_send_queue::GroupSendQueue;
use history::Searches;
pub use outputs::{Output, PageRequest, RunPurpose};
use own_writes::{OwnQuestions, ReadReports};
use pending_cids::PendingCids;
pub use presence::{presence_of, was_there_lately};
pub use push::Notice;
use questions::{AskedCids, is_refused_to_unknown};
pub use quota::Quota;

use super::outbox_sender::OutboxSender;
use super::replica::{Origin, Replica};
use super::state::{Command, ShardEffect};
use crate::ids::{
    Conversation, DeviceId, Epoch, MessageId, Number, SessionId, ShardId, Timestamp, UserId,
    shard_of,
};
use crate::mailbox::change::Change;
use crate::mailbox::rules::{Effect, Policy};
use crate::mailbox::send_queue;
use crate::message::people::AccountPart;
use crate::message::{Entry, Refusal, Resumed, Send};
use crate::packet::{
    Envelope, LeaderRequest, Question, Requester, ShardEvent, ShardRequest, Start, StreamPosition,
};
use crate::router::group_messages::GroupMessageCache;
use crate::user::rules as user;

/// Minimum time since a device was last recorded as seen before an attachment records it again.
const SEEN_AGAIN_AFTER: Duration = Duration::from_secs(600);
/// Maximum number of requests waiting for mailboxes to be read from disk.
const WAITING_MAX: usize = 10_000;
/// Maximum bytes in the outbox for all other shards together. Above this limit, sends are refused,
/// because every checkpoint contains these bytes.
const OUTBOX_BYTES_MAX: usize = 32 * 1024 * 1024;

enum Asked {
    Attach(LeaderRequest),
    /// Message to a user without a mailbox in the leader's state.
    Send(SessionId, UserId, StreamPosition),
    Question(SessionId, u32),
    /// Request to a mailbox that does not exist in the leader's state.
    Unknown(LeaderRequest),
    /// Change whose reply is the answer to the given question, read after the change is applied.
    Shown(SessionId, u32, Box<(UserId, Question)>),
    /// Question of a user about the own mailbox, answered after everything before it is applied.
    Own(Requester, Box<(UserId, Question)>),
}

/// Newest entry that each device has acknowledged, perhaps not yet committed.
type Acknowledged = BTreeMap<(UserId, DeviceId), Number>;

/// Volatile state of a shard's leader, beside its `Replica`.
pub struct ShardLeader {
    quota: Quota,
    policy: Policy,
    shards: u16,
    asked: BTreeMap<u64, Asked>,
    next_ask: u64,
    waiting: BTreeMap<UserId, Vec<LeaderRequest>>,
    waiting_count: usize,
    /// Cursors are merged before they are proposed. A device that reconnects in the meantime
    /// continues from here.
    acked: Acknowledged,
    outbox_sender: OutboxSender,
    /// Group messages waiting until earlier ones have been sent to the members' shards.
    group_send_queue: GroupSendQueue,
    pending_cids: PendingCids,
    read_reports: ReadReports,
    own_questions: OwnQuestions,
    searches: Searches,
    push: push::Push,
    group_messages: GroupMessageCache,
    fetches: Fetches,
    open: Vec<AskedCids>,
    end_due: Duration,
    expire_due: Duration,
    taken_due: Duration,
    /// Last user checked for expired entries.
    expired_to: Option<UserId>,
    clock_due: Duration,
    policy_due: Duration,
}

impl ShardLeader {
    /// Creates the volatile state of a leader, before its replica serves or just after it began to.
    #[must_use]
    pub fn new(shards: u16, quota: Quota, policy: Policy) -> Self {
        Self {
            quota,
            policy,
            shards,
            asked: BTreeMap::new(),
            next_ask: 0,
            waiting: BTreeMap::new(),
            waiting_count: 0,
            acked: BTreeMap::new(),
            outbox_sender: OutboxSender::default(),
            group_send_queue: GroupSendQueue::default(),
            pending_cids: PendingCids::default(),
            read_reports: ReadReports::default(),
            own_questions: OwnQuestions::default(),
            searches: Searches::default(),
            push: push::Push::default(),
            group_messages: GroupMessageCache::default(),
            fetches: Fetches::default(),
            open: Vec::new(),
            end_due: Duration::ZERO,
            expire_due: Duration::ZERO,
            taken_due: Duration::ZERO,
            expired_to: None,
            clock_due: Duration::ZERO,
            policy_due: Duration::ZERO,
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
            out.push(Output::Tell(ask.session, ShardEvent::NotLeader { shard: ask.shard }));
            return;
        }
        if let Some(chunks) = replica.state().cold(&ask.user) {
            self.wait_for_disk(ask, chunks, out);
            return;
        }
        if !replica.state().knows(&ask.user) && is_refused_to_unknown(&ask.ask) {
            self.confirm_unknown(replica, ask, out);
            return;
        }
        let LeaderRequest { user, session, .. } = &ask;
        match ask.ask {
            ShardRequest::Send { ref send, .. } if matches!(send.to, Conversation::Group(_)) => {
                self.send_to_group(replica, ask, MessageId::new(wall, chance), now, out);
            }
            ShardRequest::Send { position, send } => {
                let mid = MessageId::new(wall, chance);
                self.send(replica, ask.user, (ask.session, position), send, mid, out);
            }
            ShardRequest::Attach { .. } => self.attach(replica, ask, wall, chance, out),
            ShardRequest::Detach { generation } => {
                self.fetches.detached(*session, generation);
                let input = user::Input::Detach { session: *session, generation };
                out.push(Output::Connected(user.clone(), input));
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
            ShardRequest::Read { conv, seq } => {
                out.push(Output::HasRead(ask.user, ask.session, conv, seq));
            }
            ShardRequest::Question { request, question: Question::EraseMessage { by, mid } } => {
                let asker = Requester { session: ask.session, request };
                self.erase_message(replica, ask.user, asker, (by, mid), wall, out);
            }
            ShardRequest::Question { request, question } => {
                let asker = Requester { session: ask.session, request };
                self.question(replica, ask.user, asker, question, (wall, chance), out);
            }
            ShardRequest::PresenceRequest(request) => {
                Self::request(replica, ask.user, ask.session, request, out)
            }
            ShardRequest::Settled { ticket, copies } => self.settled(replica, ticket, copies, out),
        }
    }

    fn wait_for_disk(&mut self, ask: LeaderRequest, chunks: u16, out: &mut Vec<Output>) {
        if self.waiting_count >= WAITING_MAX {
            out.push(Output::Tell(ask.session, ShardEvent::NotLeader { shard: ask.shard }));
            return;
        }
        self.waiting_count += 1;
        let waiting = self.waiting.entry(ask.user.clone()).or_default();
        if waiting.is_empty() {
            out.push(Output::Load(ask.user.clone(), chunks));
        }
        waiting.push(ask);
    }

    /// Returns the requests that waited for this mailbox, after it was loaded into memory.
    pub fn warmed(&mut self, user: &UserId) -> Vec<LeaderRequest> {
        let waited = self.waiting.remove(user).unwrap_or_default();
        self.waiting_count -= waited.len();
        waited
    }

    /// Records that a device has acknowledged entries up to `n`. Its committed cursor follows
    /// later.
    pub fn acknowledged(&mut self, user: &UserId, device: DeviceId, n: Number) {
        let known = self.acked.entry((user.clone(), device)).or_default();
        *known = n.max(*known);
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

    fn send(
        &mut self,
        replica: &mut Replica,
        to: UserId,
        (session, position): (SessionId, StreamPosition),
        mut send: Box<Send>,
        mid: MessageId,
        out: &mut Vec<Output>,
    ) {
        let state = replica.state();
        send.content = send.content.at_level(state.level());
        let is_too_new = send.content.needs_level_2() && state.level() < 2;
        let Some(mailbox) = state.mailbox(&to).filter(|_| !is_too_new) else {
            if is_too_new {
                let result = Err(Refusal::Upgrading);
                return out.push(Output::Tell(session, ShardEvent::Sent { to, position, result }));
            }
            // The leader itself cannot refuse for good: another node may lead by now and know the
            // user. Only an applied command can.
            let asked = Asked::Send(session, to.clone(), position);
            self.propose(replica, to, Change::Append { mid, send }, asked, out);
            return;
        };
        let (outbox, writer) = (state.outbox(), shard_of(&send.from, self.shards));
        // Blocked senders are admitted here: the replicated state refuses them. Retries of stored
        // messages are admitted even if the mailbox is full.
        let admission = if mailbox.remembers(&send) || mailbox.blocks(&send.from) {
            Ok(())
        } else if self.quota.is_reached(mailbox) {
            Err(Refusal::MailboxFull)
        } else if outbox.bytes_for(writer) >= self.quota.outbox_bytes_max
            || outbox.weight() >= OUTBOX_BYTES_MAX
        {
            Err(Refusal::Overloaded)
        } else {
            Ok(())
        };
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
        let is_recorded = mailbox.is_some_and(|mailbox| mailbox.access().knows(device, grant))
            || replica.state().level() < 2;
        // A time in the future comes from a clock that was ahead.
        let was_seen = known.is_some_and(|device| wall.distance(device.seen) < SEEN_AGAIN_AFTER);
        if was_seen && is_recorded {
            self.finish_attach(replica, ask, out);
            return;
        }
        let epoch = Epoch::new(wall, chance);
        let change = Change::LogIn { device: device.clone(), epoch, grant: grant.clone() };
        self.propose(replica, ask.user.clone(), change, Asked::Attach(ask), out);
    }

    fn finish_attach(&self, replica: &Replica, ask: LeaderRequest, out: &mut Vec<Output>) {
        let LeaderRequest { user, session, ask, .. } = ask;
        let ShardRequest::Attach { generation, device, start, acked, since, grant } = ask else {
            return;
        };
        let Some(mailbox) = replica.state().mailbox(&user) else { return };
        if let Err(refusal) = mailbox.access().check(&grant, Some(&device)) {
            let refused = ShardEvent::Attached { generation, position: Err(refusal) };
            out.push(Output::Tell(session, refused));
            return;
        }
        let mut position = mailbox.position(&device, start);
        let has = match start {
            Start::Resume(resume) if position.resumed == Resumed::Yes => resume.n.max(acked),
            Start::Continue(_) if position.resumed == Resumed::Yes => acked,
            Start::Device => {
                let acked = self.acked.get(&(user.clone(), device.clone())).copied();
                position.from = acked.unwrap_or_default().clamp(position.from, position.head);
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

    fn propose(
        &mut self,
        replica: &mut Replica,
        user: UserId,
        change: Change,
        asked: Asked,
        out: &mut Vec<Output>,
    ) {
        let change = change.at_level(replica.state().level());
        self.submit(replica, Command::Mailbox(user, change), asked, out);
    }

    fn submit(
        &mut self,
        replica: &mut Replica,
        command: Command,
        asked: Asked,
        out: &mut Vec<Output>,
    ) {
        self.next_ask += 1;
        let ticket = self.next_ask;
        self.asked.insert(ticket, asked);
        if replica.propose(command, Origin::Leader(ticket)).is_err() {
            self.lost(replica.shard(), Origin::Leader(ticket), out);
        }
    }

    /// Handles the effects of applied commands, on a replica that serves. New entries of one user
    /// are passed on together.
    pub fn happened(
        &mut self,
        replica: &Replica,
        happened: Vec<ShardEffect>,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        let mut logged: BTreeMap<UserId, Vec<Entry>> = BTreeMap::new();
        let mut enclosed: BTreeMap<ShardId, ()> = BTreeMap::new();
        let mut received: BTreeMap<ShardId, u64> = BTreeMap::new();
        for event in happened {
            match event {
                ShardEffect::Mailbox(user, Effect::Logged(entry)) => {
                    if self.push.logged(&user, &entry, now) && entry.what.is_urgent() {
                        out.push(Output::Urgent(user.clone(), entry.n));
                    }
                    self.group_messages.erase(&entry.what);
                    logged.entry(user).or_default().push(entry);
                }
                ShardEffect::Mailbox(user, Effect::DeviceGone(device)) => {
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
                ShardEffect::Mailbox(_, Effect::Enclose(_) | Effect::Spread(_)) => {}
                ShardEffect::GroupMessage(roster, post) => {
                    self.group_messages.put([&*post]);
                    out.push(Output::Show(roster, post));
                }
                ShardEffect::Enqueued(to) => {
                    enclosed.insert(to, ());
                }
                ShardEffect::Received(from, upto) => {
                    received.insert(from, upto);
                }
            }
        }
        for (user, entries) in logged {
            out.push(Output::Logged(user, entries));
        }
        for (from, upto) in received {
            self.pending_cids.applied(from, upto);
            out.push(Output::Taken(from, upto));
        }
        for to in enclosed.into_keys() {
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
            if replica.state().level() < 2 && envelopes.iter().any(disappearing::needs_level_2) {
                // The other shard has risen, so all nodes know the level. If this proposal is lost, so
                // is the next one.
                let _before_the_envelopes = replica.propose(Command::level(2), Origin::Shard);
            }
            let command = Command::Receive { from, first, envelopes };
            if replica.propose(command, Origin::Shard).is_err() {
                self.outbox_sender.forget_proposed();
            }
            self.copies_arrived(replica, out);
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
            self.outbox_sender.taken(replica.state().outbox(), by, upto, now);
            self.admit_waiting(replica, now, out);
        }
    }

    /// Handles a leader change of another shard: unconfirmed envelopes are sent again.
    pub fn moved(&mut self, shard: ShardId) {
        self.outbox_sender.reroute(shard);
    }
}
