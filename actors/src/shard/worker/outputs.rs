//! Outputs of shard leaders and child actors, and the worker's action for each.

use super::{HostedShard, WorkerCore};
use crate::group;
use crate::ids::{Conversation, Epoch, Number, Seq, SessionId, ShardId, UserId};
use crate::mailbox::change::{Change, Outcome};
use crate::mailbox::send_queue;
use crate::message::Entry;
use crate::packet::{LeaderRequest, Packet, ShardEvent};
use crate::shard::leader::{Output, PageRequest};
use crate::shard::replica::Origin;
use crate::shard::state::Command;
use crate::user::rules as user;

/// Maximum capacity of a list that is used again.
const SPARE_MAX: usize = 1024;

/// Empties a list, and keeps its memory in `spare` unless it is large.
pub(super) fn keep<T>(spare: &mut Vec<T>, mut list: Vec<T>) {
    if (spare.capacity()..=SPARE_MAX).contains(&list.capacity()) {
        list.clear();
        *spare = list;
    }
}

impl WorkerCore {
    /// Carries out the outputs of the shard leader.
    pub(super) fn carry_out(&mut self, shard: ShardId, mut outputs: Vec<Output>) {
        let Some(term) = self.shards.get(&shard).map(|hosted| hosted.role.term) else { return };
        self.carry_out_each(shard, term, outputs.drain(..));
        keep(&mut self.spare_outputs, outputs);
    }

    fn carry_out_each(&mut self, shard: ShardId, term: u64, outputs: impl Iterator<Item = Output>) {
        for output in outputs {
            match output {
                Output::Mailbox(user, input) => self.mailboxes.send(shard, term, user, input),
                Output::Group(to, input) => self.mailboxes.send_to_group(shard, term, &to, input),
                Output::User(user, input) => self.send_to_user(shard, term, user, input),
                Output::Attached(user, session, input) => {
                    let lost = self.users.send_from_session(shard, term, &user, session, input);
                    if let Some(tell) = lost {
                        self.outgoing.tell(session, tell);
                    }
                }
                Output::Alive(user, session) => self.alive(shard, user, session),
                Output::HasRead(user, session, conv, seq) => {
                    self.has_read(shard, term, user, session, conv, seq);
                }
                Output::Revoked(user, access) => self.tell_revoked(&user, &access),
                Output::EraseDevice(user, device, order) => self.tell_erase(&user, &device, order),
                Output::Devices(user, asker, devices) => self.tell_devices(&user, asker, devices),
                Output::Changed(user, part, by) => self.tell_changed(&user, part, by.as_ref()),
                Output::Connected(user, input) => self.send_to_connected(shard, term, &user, input),
                Output::Logged(user, entries) => self.logged(shard, term, &user, entries),
                Output::Show(roster, post) => self.outgoing.show(&roster, &post),
                Output::Erase(user, asker, it) => self.propose_erasure(shard, user, asker, *it),
                Output::Renew(attach) => self.propose_renewal(shard, *attach),
                Output::Rollback(user) => self.router.report_rollback(user),
                Output::Fetch(fetch, source) => self.send_fetch(fetch, source),
                Output::Fetched(node, fetched) => self.send_fetch_reply(node, fetched),
                Output::Used(user, by, cid) => {
                    for session in self.users.sessions_beside(&user, by) {
                        self.outgoing.tell(session, ShardEvent::Used { cid });
                    }
                }
                Output::OfferLease(user, session) => self.offer_lease(shard, &user, session),
                Output::Settle(user, ticket) => self.settle(shard, &user, ticket),
                Output::Urgent(user, n) => self.wake_devices(shard, &user, n),
                Output::Signal(user, asked, signal) => self.signal(shard, &user, asked, &signal),
                Output::PresenceRequest(user, session, request) => {
                    self.presence_request(shard, &user, session, request);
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
                Output::LoadRows(user, runs) => self.load_rows(shard, user, runs),
                Output::LoadRun(user, run, read) => self.load_run(shard, user, run, read),
                Output::Visibility(user, whom) => self.visibility(shard, &user, whom.as_ref()),
                Output::UrgentRefused => self.settings.push.iter().for_each(|it| (it.refused)()),
                Output::Wake(notice) => {
                    if let Some(push) = &self.settings.push {
                        (push.tell)(*notice);
                    }
                }
            }
            self.schedule();
        }
    }

    /// Proposes the renewal of a mailbox whose device has resumed from a lost branch.
    fn propose_renewal(&mut self, shard: ShardId, attach: LeaderRequest) {
        let epoch = Epoch::new(self.wall(), self.host.random());
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        let mut out = Vec::new();
        hosted.leader.propose_renewal(&mut hosted.replica, attach, epoch, &mut out);
        self.touch(shard);
        self.carry_out(shard, out);
    }

    /// Passes on the report that a user has read a conversation.
    fn has_read(
        &mut self,
        shard: ShardId,
        term: u64,
        user: UserId,
        session: SessionId,
        conv: Conversation,
        seq: Seq,
    ) {
        let device = self.users.device_of(&user, session);
        if let Some(hosted) = self.shards.get_mut(&shard) {
            hosted.leader.has_read(&user, &conv, seq, device.clone());
        }
        let input = send_queue::Input::Read { device, conv, seq };
        self.mailboxes.send(shard, term, user, input);
    }

    /// Wakes the devices without a connection because of an urgent message.
    fn wake_devices(&mut self, shard: ShardId, user: &UserId, n: Number) {
        let sessions = self.users.sessions_of(user).into_iter();
        let connected: Vec<_> = sessions.map(|(_, device)| device).collect();
        let now = self.now();
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        let mut out = Vec::new();
        hosted.leader.hurry(&hosted.replica, user, n, &connected, now, &mut out);
        self.carry_out(shard, out);
    }

    /// Lets a session send without questions, if its user has further sessions.
    fn offer_lease(&mut self, shard: ShardId, user: &UserId, session: SessionId) {
        if let Some(generation) = self.users.generation_among_several(user, session)
            && let Some(HostedShard { leader, .. }) = self.shards.get_mut(&shard)
            && let Some(lease) = leader.lease_cids(user, session, generation)
        {
            self.outgoing.tell(session, lease);
        }
    }

    /// Asks all sessions of a user which of their messages were accepted.
    fn settle(&mut self, shard: ShardId, user: &UserId, ticket: u64) {
        let sessions: Vec<_> = self.users.sessions_at(user).collect();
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
        if !self.users.is_connected(user) {
            return;
        }
        for input in self.router.group_messages().user_inputs(entries) {
            self.users.send_if_connected(shard, term, user, input);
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
                    // Applied state is committed, so this answer is true even on a stale leader.
                    // Only the log can refuse for good.
                    if let Change::Append { send, .. } = &change
                        && let Some(mailbox) = hosted.replica.state().mailbox(user)
                        && let Some(outcome) = mailbox.answer_to_retry(send).map(Outcome::Accepted)
                    {
                        let input = send_queue::Input::Outcome { ticket, outcome };
                        self.mailboxes.send_if_running(user, input);
                        continue;
                    }
                    let origin = match ticket {
                        send_queue::NO_TICKET => Origin::Shard,
                        ticket => Origin::Mailbox(user.clone(), ticket),
                    };
                    let command = Command::Mailbox(user.clone(), change);
                    if hosted.replica.propose(command, origin).is_err() {
                        let input = send_queue::Input::Lost { ticket };
                        self.mailboxes.send_if_running(user, input);
                    }
                }
                send_queue::Output::Tell(session, tell) => self.outgoing.tell(session, tell),
                send_queue::Output::FlushIn(_) => {}
                send_queue::Output::Idle { .. } if hosted.leader.has_held_messages(user) => {}
                send_queue::Output::Idle { handled } => self.mailboxes.passivate(user, handled),
            }
        }
        self.touch_if_due(shard);
    }

    /// Carries out an output of a group's actor. One of an ended actor is ignored: the leader has
    /// forgotten its messages, and would subtract the output from those of the successor.
    pub(super) fn group(
        &mut self,
        shard: ShardId,
        serial: u64,
        group: &UserId,
        output: group::Output,
    ) {
        let now = self.now();
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        if !hosted.role.serves || !self.mailboxes.is_current(group, serial) {
            return;
        }
        let mut out = std::mem::take(&mut self.spare_outputs);
        hosted.leader.group_output(&mut hosted.replica, group, output, now, &mut out);
        self.touch_if_due(shard);
        self.carry_out(shard, out);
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
        let mut out = std::mem::take(&mut self.spare_outputs);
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
                    let can_wait = !self.draining
                        && self.users.has_session_of(user, &device)
                        && hosted.leader.only_moves_cursor(
                            hosted.replica.state(),
                            user,
                            &device,
                            n,
                        );
                    if can_wait {
                        hosted.replica.piggyback_cursor(user.clone(), device, n);
                    } else {
                        hosted.leader.cursor(&hosted.replica, user, device, n, &mut out);
                    }
                }
                user::Output::Empty { handled } => self.users.remove_if_idle(user, handled),
            }
        }
        self.touch_if_due(shard);
        self.carry_out(shard, out);
    }
}
