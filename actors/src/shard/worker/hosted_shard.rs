//! Hosted shard: one shard on this node, and the worker's handling of its requests and packets.

use std::collections::BTreeMap;

use super::backup::Backups;
use super::checkpoint::{self, CheckpointProgress};
use super::transfer::{IncomingTransfer, OutgoingTransfer};
use super::{ShardStatus, WorkerCore};
use crate::ids::{Conversation, DeviceId, NodeId, Number, Seq, SessionId, ShardId, UserId};
use crate::mailbox::change::Change;
use crate::mailbox::send_queue;
use crate::map;
use crate::message::Entry;
use crate::packet::{Answer, LeaderRequest, Packet, Question, ShardEvent, ShardRequest};
use crate::shard::leader::{Output, PageRequest, ShardLeader};
use crate::shard::replica::{Origin, Outputs, Replica, Role, carries_image};
use crate::shard::state::Command;
use crate::shard::wire;
use crate::store::{LogStart, Record};
use crate::user::presence::Watchers;
use crate::user::rules as user;

/// A shard on this node.
pub struct HostedShard {
    pub(super) replica: Replica,
    pub(super) leader: ShardLeader,
    pub(super) role: Role,
    pub(super) storing: CheckpointProgress,
    pub(super) transfers: BTreeMap<NodeId, OutgoingTransfer>,
    pub(super) arrival: Option<IncomingTransfer>,
    pub(super) backups: Backups,
    /// Presence subscriptions for the shard's users. They last as long as this node's leadership.
    pub(super) watchers: Watchers,
    /// Number of checkpoints installed from other replicas. Data read from disk before the last
    /// installation is outdated.
    pub(super) images: u64,
    /// Approximate size of the state in memory at the last count, in bytes.
    pub(super) bytes: usize,
    /// Journal writes that wait until the data of a received checkpoint is on disk.
    pub(super) held: Vec<Record>,
}

impl HostedShard {
    /// Creates a shard from its restored replica.
    #[must_use]
    pub fn new(replica: Replica, leader: ShardLeader) -> Self {
        Self {
            role: replica.role(),
            storing: CheckpointProgress::new(replica.state().applied().0),
            replica,
            leader,
            transfers: BTreeMap::new(),
            arrival: None,
            backups: Backups::default(),
            watchers: Watchers::default(),
            images: 0,
            bytes: 0,
            held: Vec::new(),
        }
    }

    /// The shard's id.
    #[must_use]
    pub const fn shard(&self) -> ShardId {
        self.replica.shard()
    }

    pub(super) fn status(&self) -> ShardStatus {
        let progress = self.replica.voting_nodes().filter_map(|node| {
            self.replica.progress(node).map(|(matched, active)| (node, matched, active))
        });
        let state = self.replica.state();
        ShardStatus {
            shard: self.shard(),
            role: self.role,
            level: state.level(),
            applied: state.applied().0,
            last: self.replica.last_index(),
            progress: progress.collect(),
            mailboxes: state.users().len(),
            state_bytes: self.bytes,
            outbox_bytes: state.outbox().weight(),
            expiry_clock: state.now().cautious,
        }
    }
}

impl WorkerCore {
    pub(super) fn ask(&mut self, ask: LeaderRequest) {
        let (shard, now, wall) = (ask.shard, self.now(), self.wall());
        let Some(hosted) = self.shards.get_mut(&shard) else {
            self.outgoing.tell(ask.session, ShardEvent::NotLeader { shard });
            self.schedule();
            return;
        };
        if let ShardRequest::Question { request, question: Question::Backup(step) } = ask.ask {
            return self.backup_step(shard, (ask.session, request), *step);
        }
        if let ShardRequest::Question { request, question: Question::Sessions } = ask.ask
            && hosted.role.serves
        {
            let answer = Ok(Answer::Sessions(self.children.sessions_of(&ask.user)));
            self.outgoing.tell(ask.session, ShardEvent::Answer { request, answer });
            self.schedule();
            return;
        }
        if let ShardRequest::Acknowledge { n, .. } = ask.ask
            && let Some(device) = self.children.device_of(&ask.user, ask.session)
        {
            hosted.leader.acknowledged(&ask.user, device, n);
        }
        let mut out = Vec::new();
        hosted.leader.ask(&mut hosted.replica, ask, now, wall, self.host.random(), &mut out);
        self.touch_if_due(shard);
        self.carry_out(shard, out);
    }

    pub(super) fn packets(&mut self, from: NodeId, packets: Vec<Packet>) {
        let now = self.now();
        for packet in packets {
            match packet {
                Packet::Raft(shard, bytes) => self.raft(from, shard, &bytes),
                Packet::LeaderRequest(ask) => self.ask(ask),
                Packet::Envelopes { from, to, first, envelopes } => {
                    let Some(hosted) = self.shards.get_mut(&to) else { continue };
                    let mut out = Vec::new();
                    hosted.leader.envelopes(&mut hosted.replica, from, first, envelopes, &mut out);
                    self.touch_if_due(to);
                    self.carry_out(to, out);
                }
                Packet::EnvelopesTaken { from, to, upto } => {
                    let Some(hosted) = self.shards.get_mut(&from) else { continue };
                    let mut out = Vec::new();
                    hosted.leader.taken(&mut hosted.replica, to, upto, now, &mut out);
                    self.carry_out(from, out);
                }
                Packet::Fetch(fetch) => self.fetch(from, *fetch),
                Packet::Fetched(fetched) => {
                    let shard = fetched.to;
                    let Some(hosted) = self.shards.get_mut(&shard) else { continue };
                    let mut out = Vec::new();
                    hosted.leader.fetched(&hosted.replica, *fetched, &mut out);
                    self.carry_out(shard, out);
                }
                Packet::Snapshot(shard, bytes) => self.transfer_note(from, shard, &bytes),
                Packet::Typing(typing) => self.forward_typing(*typing),
                Packet::ProfilesWanted(wanted) => self.profiles(*wanted),
                Packet::Session(_)
                | Packet::ProfileChanged(_)
                | Packet::Push(_)
                | Packet::GroupMessages(_)
                | Packet::Beat(_)
                | Packet::Facts(_)
                | Packet::Incarnation(_) => {}
            }
        }
    }

    fn raft(&mut self, from: NodeId, shard: ShardId, bytes: &[u8]) {
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        let Some(sender) = self.router.replica(from) else {
            // The node's incarnation is not known yet, or not confirmed. Raft repeats lost
            // messages.
            tracing::debug!(%shard, node = %from, "Raft message dropped: unknown incarnation");
            return;
        };
        match wire::decode(bytes) {
            Ok(message) if message.from == sender.0 && !carries_image(&message) => {
                hosted.replica.step(message);
                // Raft messages skip the rate limit of flushes, because other replicas wait for the
                // answer.
                if hosted.replica.has_steps() {
                    self.due.insert(shard);
                    self.flush_at_once();
                }
            }
            Ok(_) => tracing::warn!(%shard, node = %from, "unexpected Raft message"),
            Err(error) => tracing::warn!(%shard, node = %from, %error, "invalid Raft message"),
        }
    }

    /// Lets a shard take all possible steps, and carries out the resulting outputs.
    pub(super) fn advance(&mut self, shard: ShardId, records: &mut Vec<Record>) {
        let (now, wall) = (self.now(), self.wall());
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        let mut done = Outputs::default();
        hosted.replica.advance(now, wall, &mut done);
        hosted.backups.observe(hosted.replica.state());
        if let Some(unknown) = done.unknown_level {
            self.refused = Some(checkpoint::newer_log(shard, unknown));
            return;
        }
        let hold = hosted.replica.awaits_image();
        if !hold {
            records.append(&mut hosted.held);
        }
        if done.install.is_none()
            && hosted.arrival.as_ref().is_some_and(IncomingTransfer::is_handed)
        {
            self.drop_arrival(shard);
        }
        if done.is_empty() {
            return;
        }
        if shard == map::SHARD {
            self.offer_map();
        }
        let mut out = Vec::new();
        if done.role_changed {
            self.role_changed(shard);
        }
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        for (origin, outcome) in done.outcomes {
            hosted.leader.outcome(&hosted.replica, origin, outcome, &mut out);
        }
        for origin in done.lost {
            hosted.leader.lost(shard, origin, &mut out);
        }
        if hosted.role.serves {
            hosted.leader.happened(&hosted.replica, done.happened, now, &mut out);
        }
        let writes = done.writes.into_iter().map(|write| Record {
            shard,
            ticket: write.ticket,
            reset: write.reset.map(|at| LogStart { index: at.index, term: at.term }),
            entries: write.entries,
            hard_state: write.hard_state,
            conf_state: write.conf_state,
            ..Record::default()
        });
        if hold {
            hosted.held.extend(writes);
        } else {
            records.extend(writes);
        }
        let (images, messages) = done.messages.into_iter().partition(carries_image);
        self.outgoing.raft(shard, messages);
        self.start_transfers(shard, images);
        if let Some(snapshot) = done.install {
            self.install(shard, &snapshot);
        }
        for (user, chunks) in done.missing {
            self.load(shard, &user, chunks);
        }
        self.carry_out(shard, out);
    }

    fn role_changed(&mut self, shard: ShardId) {
        let now = self.now();
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        let (old, new) = (hosted.role, hosted.replica.role());
        hosted.role = new;
        if !new.leads {
            // The new leader sends the checkpoints that are still needed.
            hosted.transfers.clear();
        }
        if old.serves == new.serves && old.term == new.term {
            return;
        }
        // The actors also stop at the start of a leadership. They may have been started in a term
        // in which this node never served requests, and their outputs would be ignored.
        if old.serves || new.serves {
            self.children.leave(shard, self.router.shards());
        }
        (hosted.watchers, hosted.backups) = (Watchers::new(now), Backups::default());
        if new.serves {
            tracing::debug!(%shard, term = new.term, "became leader");
            let (quota, policy) = (self.settings.quota, self.settings.policy);
            let push_after = self.settings.push.as_ref().map(|push| push.after);
            let leader = ShardLeader::new(self.router.shards(), quota, policy);
            hosted.leader =
                leader.with_push(push_after).sharing(self.router.group_messages().clone());
            self.announce = true;
        }
        self.router.serves(shard, new.term, new.serves);
        self.raise_level(shard);
    }

    /// Carries out the outputs of the shard leader.
    pub(super) fn carry_out(&mut self, shard: ShardId, outputs: Vec<Output>) {
        let Some(term) = self.shards.get(&shard).map(|hosted| hosted.role.term) else { return };
        for output in outputs {
            match output {
                Output::Mailbox(user, input) => {
                    self.children.mailbox(shard, term, user, input);
                }
                Output::User(user, input) => self.for_user(shard, term, user, input),
                Output::Attached(user, session, input) => {
                    let who = (&user, session);
                    let lost = self.children.attached(shard, term, who, input);
                    if let Some(tell) = lost {
                        self.outgoing.tell(session, tell);
                    }
                }
                Output::Alive(user, session) => {
                    self.children.heard(&user, session, self.now());
                    if let Some(device) = self.children.device_of(&user, session) {
                        self.seen(shard, term, user, device);
                    }
                }
                Output::HasRead(user, session, conv, seq) => {
                    self.has_read(shard, term, (user, session), (conv, seq));
                }
                Output::Revoked(user, access) => self.tell_revoked(&user, &access),
                Output::Devices(user, asker, devices) => self.tell_devices(&user, asker, devices),
                Output::Changed(user, part, by) => self.tell_changed(&user, part, by.as_ref()),
                Output::Connected(user, input) => {
                    let last = self.children.connected(shard, term, &user, input);
                    if let Some(device) = last {
                        self.seen(shard, term, user, device);
                    }
                }
                Output::Logged(user, entries) => self.logged(shard, term, &user, entries),
                Output::Show(roster, post) => self.outgoing.show(&roster, &post),
                Output::Erase(user, asker, it) => self.propose_erasure(shard, user, asker, *it),
                Output::Fetch(fetch, source) => self.ask_for(fetch, source),
                Output::Fetched(node, fetched) => self.give(node, fetched),
                Output::Used(user, by, cid) => {
                    for session in self.children.sessions_beside(&user, by) {
                        self.outgoing.tell(session, ShardEvent::Used { cid });
                    }
                }
                Output::Settle(user, ticket) => self.settle(shard, &user, ticket),
                Output::Urgent(user, n) => self.hurry(shard, &user, n),
                Output::Signal(user, asked, signal) => self.signal(shard, &user, asked, &signal),
                Output::PresenceRequest(user, session, request) => {
                    self.request(shard, &user, session, request);
                }
                Output::IsThere(user, asker, by) => self.tell_presence(shard, &user, asker, &by),
                Output::Tell(session, tell) => self.outgoing.tell(session, tell),
                Output::Envelopes(batch) => {
                    let (to, first, envelopes) = (batch.to, batch.first, batch.envelopes);
                    let packet = Packet::Envelopes { from: shard, to, first, envelopes };
                    self.outgoing.leader(to, packet);
                }
                Output::Taken(from, upto) => {
                    let packet = Packet::EnvelopesTaken { from, to: shard, upto };
                    self.outgoing.leader(from, packet);
                }
                Output::Load(user, chunks) => self.load(shard, &user, chunks),
                Output::LoadRun(user, run, read) => self.load_run(shard, user, run, read),
                Output::Visibility(user, whom) => self.visibility(shard, &user, whom.as_ref()),
                Output::Wake(notice) => {
                    if let Some(push) = &self.settings.push {
                        (push.tell)(*notice);
                    }
                }
            }
            self.schedule();
        }
    }

    /// Passes on the report that a user has read a conversation.
    fn has_read(
        &mut self,
        shard: ShardId,
        term: u64,
        (user, session): (UserId, SessionId),
        (conv, seq): (Conversation, Seq),
    ) {
        let device = self.children.device_of(&user, session);
        if let Some(hosted) = self.shards.get_mut(&shard) {
            hosted.leader.has_read(&user, &conv, seq, device.clone());
        }
        let input = send_queue::Input::Read { device, conv, seq };
        self.children.mailbox(shard, term, user, input);
    }

    /// Wakes the devices without a connection because of an urgent message.
    fn hurry(&mut self, shard: ShardId, user: &UserId, n: Number) {
        let sessions = self.children.sessions_of(user).into_iter();
        let connected: Vec<_> = sessions.map(|(_, device)| device).collect();
        let now = self.now();
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        let mut out = Vec::new();
        hosted.leader.hurry(&hosted.replica, user, n, &connected, now, &mut out);
        self.carry_out(shard, out);
    }

    /// Asks all sessions of a user which of their messages were accepted.
    fn settle(&mut self, shard: ShardId, user: &UserId, ticket: u64) {
        let sessions: Vec<_> = self.children.sessions_at(user).collect();
        for session in &sessions {
            self.outgoing.tell(*session, ShardEvent::Settle { ticket });
        }
        let now = self.now();
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        let mut out = Vec::new();
        hosted.leader.settling(&mut hosted.replica, ticket, sessions.len(), now, &mut out);
        self.touch(shard);
        self.carry_out(shard, out);
    }

    /// Passes new log entries to a user's actor, if the user is connected.
    fn logged(&mut self, shard: ShardId, term: u64, user: &UserId, entries: Vec<Entry>) {
        if !self.children.is_connected(user) {
            return;
        }
        for input in self.router.group_messages().user_inputs(entries) {
            self.children.connected(shard, term, user, input);
        }
    }

    /// Updates the last-seen time of a device. This starts no mailbox actor, because it happens
    /// every few minutes for each connected device.
    pub(super) fn seen(&mut self, shard: ShardId, term: u64, user: UserId, device: DeviceId) {
        if self.children.has_mailbox(&user) {
            self.children.mailbox(shard, term, user, send_queue::Input::Seen { device });
        } else if let Some(hosted) = self.shards.get_mut(&shard) {
            let change = Change::Acknowledge { device, n: Number(0) };
            let command = Command::Mailbox(user, change);
            let _no_longer_leads = hosted.replica.propose(command, Origin::Shard);
            self.touch(shard);
        }
    }

    /// Carries out the outputs of a mailbox's send queue. Outputs from an earlier term are ignored.
    pub(super) fn send_queue(
        &mut self,
        shard: ShardId,
        term: u64,
        user: &UserId,
        outputs: Vec<send_queue::Output>,
    ) {
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        if !hosted.role.serves || hosted.role.term != term {
            return;
        }
        for output in outputs {
            match output {
                send_queue::Output::Propose { ticket, change } => {
                    let origin = match ticket {
                        send_queue::NO_TICKET => Origin::Shard,
                        ticket => Origin::Mailbox(user.clone(), ticket),
                    };
                    let change = change.at_level(hosted.replica.state().level());
                    let command = Command::Mailbox(user.clone(), change);
                    if hosted.replica.propose(command, origin).is_err() {
                        let input = send_queue::Input::Lost { ticket };
                        self.children.tell_mailbox(user, input);
                    }
                }
                send_queue::Output::Tell(session, tell) => self.outgoing.tell(session, tell),
                send_queue::Output::FlushIn(_) => {}
                send_queue::Output::Idle { handled } => self.children.passivate(user, handled),
            }
        }
        self.touch_if_due(shard);
    }

    /// Carries out the outputs of a connected user's actor. Outputs from an earlier term are
    /// ignored.
    pub(super) fn user(
        &mut self,
        shard: ShardId,
        term: u64,
        user: &UserId,
        outputs: Vec<user::Output>,
    ) {
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        if !hosted.role.serves || hosted.role.term != term {
            return;
        }
        let mut out = Vec::new();
        for output in outputs {
            match output {
                user::Output::Tell(session, tell) => {
                    if let ShardEvent::Closed { generation, .. } = tell {
                        hosted.leader.ended(session, generation);
                    }
                    out.push(Output::Tell(session, tell));
                }
                user::Output::Read { session, generation, after, count, bytes, pull } => {
                    let read = PageRequest { session, generation, after, count, bytes, pull };
                    hosted.leader.read(&hosted.replica, user, read, &mut out);
                }
                user::Output::Cursor { device, n } => {
                    hosted.leader.cursor(&hosted.replica, user, device, n, &mut out);
                }
                user::Output::Empty { handled } => self.children.left(user, handled),
            }
        }
        self.touch_if_due(shard);
        self.carry_out(shard, out);
    }
}
