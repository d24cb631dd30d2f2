//! Inputs of a worker's shards: requests of sessions, packets of nodes, and the steps of Raft.

use super::backup::Backups;
use super::outputs::keep;
use super::repair::poison;
use super::transfer::IncomingTransfer;
use super::{Msg, WorkerCore, checkpoint};
use crate::ids::{NodeId, ShardId};
use crate::map;
use crate::packet::{Answer, LeaderRequest, Packet, Question, Requester, ShardEvent, ShardRequest};
use crate::shard::leader::ShardLeader;
use crate::shard::replica::carries_image;
use crate::shard::wire;
use crate::store::{LogStart, Record};
use crate::user::presence::Watchers;

impl WorkerCore {
    /// Handles the request of a session, at once or with a later batch.
    pub(super) fn request(&mut self, request: LeaderRequest) {
        if let Some(request) = self.requests.admit(request) {
            self.ask(request);
            self.end_full_batch();
        }
    }

    /// Begins a batch with the requests that have waited.
    pub(super) fn next_requests(&mut self) {
        self.requests.begin_batch();
        while let Some(request) = self.requests.take() {
            self.ask(request);
        }
        self.end_full_batch();
    }

    /// Queues the next batch behind all waiting messages.
    fn end_full_batch(&self) {
        if self.requests.is_batch_full() {
            self.host.send(Msg::RequestsDue);
        }
    }

    /// Passes the request of a session to the leader of its shard.
    pub(super) fn ask(&mut self, ask: LeaderRequest) {
        let (shard, now, wall) = (ask.shard, self.now(), self.wall());
        let Some(hosted) = self.shards.get_mut(&shard) else {
            self.outgoing.tell(ask.session, ShardEvent::NotLeader { shard });
            self.schedule();
            return;
        };
        match ask.ask {
            ShardRequest::Attention(report) => {
                return self.users.record_attention(ask.user, ask.session, report, now);
            }
            ShardRequest::ConfirmRing { id } => {
                if let Some(device) = self.users.device_of(&ask.user, ask.session) {
                    hosted.leader.confirm_ring(&ask.user, id, &device);
                }
                return;
            }
            _ => {}
        }
        if let ShardRequest::Question { request, question: Question::Backup(step) } = ask.ask {
            return self.backup_step(shard, Requester { session: ask.session, request }, *step);
        }
        if let ShardRequest::Question {
            request,
            question: ref question @ (Question::Sessions | Question::Actors { .. }),
        } = ask.ask
            && hosted.role.serves
        {
            let answer = match *question {
                Question::Actors { crash } => {
                    self.find_actors(shard, &ask.user, crash).map(Answer::Actors)
                }
                _ => Ok(Answer::Sessions(self.users.sessions_of(&ask.user))),
            };
            self.outgoing.tell(ask.session, ShardEvent::Answer { request, answer });
            self.schedule();
            return;
        }
        if let ShardRequest::Acknowledge { n, .. } = ask.ask
            && let Some(device) = self.users.device_of(&ask.user, ask.session)
        {
            // Idle sessions repeat their last acknowledgement. That must not load their mailboxes.
            if self.users.has_acknowledged(&ask.user, ask.session, n)
                && !hosted.leader.has_pending_cursor(&ask.user, &device)
            {
                return;
            }
            hosted.leader.acknowledged(&ask.user, device, n);
        }
        if matches!(ask.ask, ShardRequest::Question { .. }) {
            self.users.mark_asked(&ask.user, now);
        }
        hosted.leader.shortage.update(self.router.short_disks());
        let mut out = std::mem::take(&mut self.spare_outputs);
        hosted.leader.ask(&mut hosted.replica, ask, now, wall, self.host.random(), &mut out);
        self.touch_if_due(shard);
        self.carry_out(shard, out);
    }

    /// Passes the packets of a node to their shards.
    pub(super) fn packets(&mut self, from: NodeId, packets: Vec<Packet>) {
        let now = self.now();
        for packet in packets {
            match packet {
                Packet::Raft(shard, bytes) => self.raft(from, shard, &bytes),
                Packet::LeaderRequest(ask) => self.request(ask),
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
        if !self.takes_raft_message(shard, bytes.len()) {
            return;
        }
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        let Some(sender) = self.router.replica(from) else {
            // The node's incarnation is not known yet, or not confirmed. Raft repeats lost
            // messages.
            tracing::debug!(%shard, node = %from, "Raft message dropped: unknown incarnation");
            return;
        };
        match wire::decode(bytes) {
            Ok(message) if message.from == sender.0 && !carries_image(&message) => {
                if self.damage.suspects_journal()
                    && let Some(missing) = hosted.replica.lost_entries(&message)
                {
                    return self.router.report_lost_entries(missing);
                }
                hosted.replica.step(message);
                // Raft messages skip the rate limit of flushes, because other replicas wait for the
                // answer.
                if hosted.replica.has_steps() {
                    self.flushes.mark_due(shard);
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
        let mut done = std::mem::take(&mut self.spare_step);
        poison::watch(&self.damage, &mut hosted.replica, |it| it.advance(now, wall, &mut done));
        hosted.backups.observe(hosted.replica.state());
        if hosted.replica.wants_journal() {
            self.catch_up.add(shard);
        }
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
            self.spare_step = done;
            return;
        }
        if shard == map::SHARD {
            self.offer_map();
        }
        let mut out = std::mem::take(&mut self.spare_outputs);
        if done.role_changed {
            self.role_changed(shard);
        }
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        for (origin, outcome) in done.outcomes.drain(..) {
            hosted.leader.outcome(&hosted.replica, origin, outcome, &mut out);
        }
        for origin in done.lost {
            hosted.leader.lost(shard, origin, &mut out);
        }
        if hosted.role.serves {
            hosted.leader.happened(&hosted.replica, done.happened.drain(..), now, &mut out);
        }
        let writes = done.writes.drain(..).map(|write| Record {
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
        let images = done.messages.extract_if(.., |message| carries_image(message)).collect();
        self.outgoing.raft(shard, &done.messages);
        keep(&mut self.spare_step.messages, done.messages);
        keep(&mut self.spare_step.writes, done.writes);
        keep(&mut self.spare_step.outcomes, done.outcomes);
        keep(&mut self.spare_step.happened, done.happened);
        self.queue_transfers(shard, images);
        if let Some(snapshot) = done.install {
            self.install(shard, &snapshot);
        }
        done.missing.into_iter().for_each(|(user, chunks)| self.load(shard, &user, chunks));
        done.missing_runs.into_iter().for_each(|(user, runs)| self.load_rows(shard, user, runs));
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
        if new.has_taken_over {
            self.raise_level(shard);
        }
        if old.serves == new.serves && old.term == new.term {
            return;
        }
        // The actors also stop at the start of a leadership. They may have been started in a term
        // in which this node never served requests, and their outputs would be ignored.
        if old.serves || new.serves {
            self.stop_children(shard);
        }
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        (hosted.watchers, hosted.backups) = (Watchers::new(now), Backups::default());
        if new.serves {
            tracing::debug!(%shard, term = new.term, "became leader");
            hosted.replica.state_mut().refresh_changed();
            let (quota, policy) = (self.settings.quota, self.settings.policy);
            let push_after = self.settings.push.as_ref().map(|push| push.after);
            let leader = ShardLeader::new(self.router.shards(), quota, policy);
            hosted.leader =
                leader.with_push(push_after).sharing(self.router.group_messages().clone());
            if let Some(push) = &self.settings.push {
                hosted.leader.set_prompt_push(push.is_prompt);
                hosted.leader.set_mention_reader(push.mention_reader);
            }
            self.announce = true;
        }
        self.router.serves(shard, new.term, new.serves);
    }
}
