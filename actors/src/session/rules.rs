//! Session rules: attaches a client connection to its mailbox, and survives a change of leader.

mod attachment;
mod attention;
mod deferral;
mod pending_requests;
mod presence;
mod reach;

use std::sync::Arc;
use std::time::Duration;

use deferral::Deferral;
use pending_requests::PendingRequests;
pub(super) use presence::PresenceWatches;

use super::cids;
use super::streams::{Context, Streams};
use super::{AckedTooFar, Limits, Output, RequestRef, Work};
use crate::ids::{DeviceId, Epoch, Number, SessionId, ShardId, Timestamp, UserId, shard_of};
use crate::message::access::{Grant, LoginId};
use crate::message::{Entry, EntryKind, Position, Resumed, Send};
use crate::packet::{DetachReason, LeaderRequest, ShardEvent, ShardRequest, Start};

/// State of one client connection, kept by its gateway.
#[derive(Debug)]
pub struct Session {
    id: SessionId,
    limits: Arc<Limits>,
    shards: u16,
    own_shard: ShardId,
    /// Generation of the newest attachment, counted from 1.
    generation: u32,
    stage: Stage,
    caught_up: CaughtUp,
    identity: Option<Identity>,
    /// Position that the client has asked for, until the first attachment.
    start: Option<Box<Start>>,
    since: Timestamp,
    /// Epoch of the log that the client was told; `None` before the first attachment.
    epoch: Option<Epoch>,
    sent: Number,
    acked: Number,
    head: Number,
    /// Time of the newest request to attach.
    asked: Duration,
    /// Whether that request has reached a leader, as far as the session knows.
    has_leader: bool,
    /// Number of failed attempts to attach since the last success or news of a leader.
    retries: u8,
    /// Time since which the node is cut off from the user's mailbox.
    cut_off_since: Option<Duration>,
    /// Whether `cut_off_since` comes from a report. Until the first one, it is an assumption.
    is_reach_known: bool,
    deferral: Deferral,
    /// Time of the last report of client activity to the leader.
    alive: Option<Duration>,
    pending: Option<Box<PendingRequests>>,
    streams: Option<Box<Streams>>,
    watching: Option<Box<PresenceWatches>>,
    /// Whether the user has other sessions.
    others: bool,
    /// Whether the user hides their presence from everyone. They are then shown nobody else's
    /// presence.
    hides: bool,
    /// Whether the client wants the profile tags of watched users.
    follows_profiles: bool,
    /// End of the client's attention, in the past or future. `None` if it sends no reports.
    attended_until: Option<Duration>,
}

/// Authenticated user and device of a session, with the token that proves them.
#[derive(Debug, Clone)]
pub struct Identity {
    /// User.
    pub user: UserId,
    /// Device.
    pub device: DeviceId,
    /// Facts about the token.
    pub grant: Box<Grant>,
}

impl Identity {
    /// Creates the identity of a session.
    #[must_use]
    pub fn new(user: UserId, device: DeviceId, grant: Grant) -> Self {
        Self { user, device, grant: Box::new(grant) }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The client is not authenticated.
    New,
    /// Detached: the session waits for a leader to accept its attachment.
    WaitingForLeader {
        /// Start of the wait.
        since: Duration,
        /// Time of the next attempt. `Duration::MAX` while the attachment is deferred.
        retry: Duration,
    },
    /// Attached: the leader pushes entries.
    Attached,
    /// Refused, because the user has too many devices. The session can ask questions, and
    /// authenticate again.
    DeviceRefused,
    /// The socket was closed, or the session gave up.
    Over,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CaughtUp {
    No,
    Told,
}

impl Session {
    /// Creates the session of a new socket, in a cluster with this number of shards.
    #[must_use]
    pub fn new(id: SessionId, shards: u16, limits: Arc<Limits>) -> Self {
        Self {
            id,
            limits,
            shards,
            own_shard: ShardId(0),
            generation: 0,
            stage: Stage::New,
            caught_up: CaughtUp::No,
            identity: None,
            start: None,
            since: Timestamp(0),
            epoch: None,
            sent: Number(0),
            acked: Number(0),
            head: Number(0),
            asked: Duration::ZERO,
            has_leader: false,
            retries: 0,
            cut_off_since: Some(Duration::ZERO),
            is_reach_known: false,
            deferral: Deferral::default(),
            alive: None,
            pending: None,
            streams: None,
            watching: None,
            others: false,
            hides: false,
            follows_profiles: false,
            attended_until: None,
        }
    }

    /// Attaches to the user's mailbox. Answered by `Attached`, `Refused` or `Unavailable`.
    ///
    /// `since` is the time at which the socket was opened, by the gateway's clock. Of two sockets
    /// of one device, the newer one stays open.
    pub fn authenticate(
        &mut self,
        identity: Identity,
        start: Start,
        since: Timestamp,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        if !matches!(self.stage, Stage::New | Stage::DeviceRefused) {
            return;
        }
        self.own_shard = shard_of(&identity.user, self.shards);
        self.identity = Some(identity);
        self.start = Some(Box::new(start));
        self.since = since;
        out.push(Output::Watch(self.own_shard));
        self.stage = Stage::WaitingForLeader { since: now, retry: now };
        self.attach(now, out);
    }

    /// Returns the authenticated user, or `None` before authentication.
    #[must_use]
    pub fn user(&self) -> Option<&UserId> {
        self.identity.as_ref().map(|identity| &identity.user)
    }

    /// Returns the authenticated device, or `None` before authentication.
    #[must_use]
    pub fn device(&self) -> Option<&DeviceId> {
        self.identity.as_ref().map(|identity| &identity.device)
    }

    /// Returns the shard of the user's mailbox, or `None` before authentication.
    #[must_use]
    pub fn shard(&self) -> Option<ShardId> {
        self.identity.as_ref().map(|_| self.own_shard)
    }

    /// Returns the login of the session's token, or `None` before authentication.
    #[must_use]
    pub fn login(&self) -> Option<LoginId> {
        self.identity.as_ref().map(|identity| identity.grant.login)
    }

    /// Replaces the token of the session by another one of the same user. The leader checks it.
    pub fn renew(&mut self, grant: Box<Grant>, now: Duration, out: &mut Vec<Output>) {
        let Some(identity) = &mut self.identity else { return };
        if identity.grant != grant {
            identity.grant = grant;
            self.park(now, now);
            self.attach(now, out);
        }
    }

    /// Returns the number of the newest known entry of the log.
    #[must_use]
    pub fn head(&self) -> Number {
        self.head.max(self.sent)
    }

    /// Returns the position up to which entries were sent on this socket. `None` before the first
    /// attachment.
    #[must_use]
    pub fn position(&self) -> Option<Position> {
        let (from, head, resumed) = (self.sent, self.head(), Resumed::NotAsked);
        self.epoch.map(|epoch| Position { epoch, from, head, resumed })
    }

    /// Returns whether the session needs `tick` calls. Idle sessions do not.
    #[must_use]
    pub fn needs_tick(&self) -> bool {
        self.next_tick().is_some()
    }

    /// Returns the time from which `tick` has something to do. It is in the past while messages or
    /// questions wait for their answers.
    #[must_use]
    pub fn next_tick(&self) -> Option<Duration> {
        let attachment = match self.stage {
            Stage::WaitingForLeader { since, retry } => {
                Some(self.attachment_deadline(since).map_or(retry, |end| end.min(retry)))
            }
            Stage::Attached => None,
            Stage::New | Stage::DeviceRefused | Stage::Over => return None,
        };
        let asks = |pending: &PendingRequests| attachment.is_none() || pending.asks();
        if self.pending.as_deref().is_some_and(asks)
            || self.streams.as_ref().is_some_and(|it| !it.is_empty())
        {
            return Some(Duration::ZERO);
        }
        attachment.into_iter().chain(self.next_watch_tick()).min().filter(|at| *at < Duration::MAX)
    }

    /// Returns whether an attached session waits for the reply to a message.
    #[must_use]
    pub fn has_messages_in_flight(&self) -> bool {
        self.stage == Stage::Attached && self.streams.as_ref().is_some_and(|it| !it.is_empty())
    }

    /// Acknowledges all entries up to `n`. Numbers beyond the entries sent on this socket are
    /// refused.
    pub fn ack(&mut self, n: Number, out: &mut Vec<Output>) -> Result<(), AckedTooFar> {
        if n > self.sent {
            return Err(AckedTooFar { newest: self.sent });
        }
        if n > self.acked {
            self.acked = n;
            // During the backlog, an acknowledgement requests the next page.
            let is_backlog = self.stage == Stage::Attached && self.caught_up == CaughtUp::No;
            if is_backlog && self.deferral.is_on {
                self.deferral.waiting = Some(Work::CatchUp);
            } else {
                self.acknowledge(out);
            }
        }
        Ok(())
    }

    /// Returns the time from which `alive` reports again. `Duration::MAX` while the session waits
    /// for a leader.
    #[must_use]
    pub fn alive_due(&self) -> Duration {
        if matches!(self.stage, Stage::WaitingForLeader { .. }) {
            return Duration::MAX;
        }
        self.alive.map_or(Duration::ZERO, |told| told.saturating_add(self.limits.alive))
    }

    /// Reports client activity to the leader, at most once per `Limits::alive`.
    pub fn alive(&mut self, now: Duration, out: &mut Vec<Output>) {
        let due = self.alive.is_none_or(|told| now.saturating_sub(told) >= self.limits.alive);
        if due && self.stage == Stage::Attached {
            self.alive = Some(now);
            self.ask(ShardRequest::Alive, out);
            // Repeats the last acknowledgement and report, in case they were lost.
            self.acknowledge(out);
            self.report_attention(now, out);
        }
    }

    /// Forwards a message to its recipient's mailbox. Answered by `Sent`.
    pub fn send(&mut self, request: RequestRef, send: Send, now: Duration, out: &mut Vec<Output>) {
        self.streams.get_or_insert_default();
        self.with_streams(now, |streams, context| streams.send(context, request, send, out));
        self.ask_cids(now, out);
    }

    /// Handles a reply or event from a shard's leader.
    pub fn tell(&mut self, tell: ShardEvent, now: Duration, out: &mut Vec<Output>) {
        match tell {
            ShardEvent::Attached { generation, position } => {
                self.attached(generation, position, now, out)
            }
            ShardEvent::Entries { generation, entries, head } => {
                self.entries(generation, entries, head, now, out)
            }
            ShardEvent::CaughtUp { generation, head } => self.all_pushed(generation, head, out),
            ShardEvent::Pulled { generation, entries } => {
                self.pulled(generation, entries, now, out)
            }
            ShardEvent::Sent { to, position, result } => {
                self.with_streams(now, |streams, context| {
                    streams.answered(context, &to, position, result, out);
                });
            }
            ShardEvent::Broken { to, generation } => {
                self.with_streams(now, |streams, context| {
                    streams.broken(context, &to, generation, out)
                });
            }
            ShardEvent::NotLeader { shard } => self.not_leader(shard, now, out),
            ShardEvent::Closed { generation, why } => self.closed(generation, why, now, out),
            ShardEvent::Answer { request, answer } if cids::is_own(request) => {
                self.cids_answered(request, answer, now, out);
            }
            ShardEvent::Answer { request, answer } => {
                self.answered(RequestRef(request), answer, out)
            }
            ShardEvent::OtherSessions { generation, others } => {
                self.others = others && generation == self.generation
            }
            ShardEvent::Used { cid } => {
                self.with_streams(now, |streams, _| streams.cids().learn(cid))
            }
            ShardEvent::Lease { generation, pending } => {
                self.with_streams(now, |streams, _| streams.cids().lease(generation, pending, now));
            }
            ShardEvent::LeaseRecalled => self.return_lease(out),
            ShardEvent::Presence(user, told) => self.presence_reported(user, told, now, out),
            ShardEvent::ProfileTag(user, tag) => self.profile_tag_reported(user, tag, out),
            ShardEvent::Typing { conv, from, on } => out.push(Output::Typing { conv, from, on }),
            // A client that is logging in gets the reply first.
            ShardEvent::Signal(_) if self.epoch.is_none() => {}
            ShardEvent::Signal(signal) => out.push(Output::Signal(signal)),
            ShardEvent::Revoked(access) => self.revoked(&access, out),
            ShardEvent::Erase => self.closed(self.generation, DetachReason::Erased, now, out),
            // A client that is logging in gets the reply first, and has no copy of its account yet.
            ShardEvent::Changed(_) if self.epoch.is_none() => {}
            ShardEvent::Changed(part) => out.push(Output::Changed(part)),
            ShardEvent::Hides(hides) => self.hide(hides, now, out),
            ShardEvent::Settle { ticket } => {
                let streams = self.streams.as_deref();
                let copies = streams.map(Streams::accepted).unwrap_or_default();
                self.ask(ShardRequest::Settled { ticket, copies }, out);
            }
            ShardEvent::Profiles(_) => {} // sessions never request profiles
        }
        self.ask_cids(now, out);
    }

    /// Handles a new leader of a shard, or a restored connection to its leader.
    pub fn leader_changed(&mut self, shard: ShardId, now: Duration, out: &mut Vec<Output>) {
        if shard == self.own_shard {
            self.retries = 0;
            self.park(now, now);
            if matches!(self.stage, Stage::WaitingForLeader { .. }) {
                self.attach(now, out);
            }
        }
        self.repeat_group_questions_at(shard, now);
        self.watch_again(shard, now, out);
        self.with_streams(now, |streams, context| streams.leader_changed(context, shard, out));
    }

    /// Handles a failed `Output::LeaderRequest`: the request to this shard could not be sent.
    pub fn leader_failed(&mut self, shard: ShardId, now: Duration, out: &mut Vec<Output>) {
        if shard == self.own_shard {
            self.pause_attachment(self.limits.retry, now);
        }
        self.ask_again_at(shard, self.limits.retry, now, out);
    }

    /// Like `leader_failed`, for a leader whose link is up but full. No news will follow, so the
    /// session tries again soon.
    pub fn link_full(&mut self, shard: ShardId, now: Duration, out: &mut Vec<Output>) {
        if shard == self.own_shard {
            self.retries = 0;
        }
        self.reset_watch_backoff();
        self.leader_failed(shard, now, out);
    }

    /// Repeats requests that may be lost, and gives up those that have waited too long. Must be
    /// called about every 200 ms from the time of `next_tick`.
    pub fn tick(&mut self, now: Duration, out: &mut Vec<Output>) {
        if let Stage::WaitingForLeader { since, retry } = self.stage {
            if self.attachment_deadline(since).is_some_and(|end| now >= end) {
                self.stage = Stage::Over;
                out.push(Output::Unavailable);
            } else if now >= retry {
                self.attach(now, out);
            }
        }
        self.tick_pending(now, out);
        self.tick_watching(now, out);
        self.with_streams(now, |streams, context| {
            if !context.is_attached {
                streams.cids().ask_again();
            }
            streams.tick(context, out);
        });
        self.ask_cids(now, out);
    }

    /// Ends the session after its socket was closed.
    pub fn close(&mut self, out: &mut Vec<Output>) {
        self.unwatch_all(out);
        if self.deferral.waiting == Some(Work::CatchUp) {
            self.acknowledge(out);
        }
        if self.streams.as_mut().is_some_and(|streams| streams.cids().owes_lease()) {
            self.return_lease(out);
        }
        if self.generation > 0 {
            self.ask(ShardRequest::Detach { generation: self.generation }, out);
            out.push(Output::Unwatch(self.own_shard));
        }
        if let Some(streams) = &self.streams {
            streams.unwatch(self.own_shard, out);
        }
        self.stage = Stage::Over;
    }

    /// Panics if an invariant is broken.
    pub fn check(&self) {
        // Invariant: only sent entries are acknowledged.
        assert!(self.acked <= self.sent);
        // Invariant: an attached session has a user, a device and the epoch of a log.
        assert!(self.stage != Stage::Attached || (self.epoch.is_some() && self.identity.is_some()));
        if let Some(streams) = &self.streams {
            streams.check();
        }
        self.check_watching();
    }

    #[cfg(test)]
    pub(super) fn streams_are_empty(&self) -> bool {
        self.streams.as_ref().is_none_or(|streams| streams.is_empty())
    }

    fn entries(
        &mut self,
        generation: u32,
        mut entries: Vec<Entry>,
        head: Number,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        if self.stage != Stage::Attached || generation != self.generation {
            return;
        }
        self.page_arrived();
        let mut gap = false;
        entries.retain(|entry| {
            let next = entry.n == self.sent.next();
            gap |= entry.n > self.sent.next();
            if next {
                self.sent = entry.n;
            }
            next
        });
        self.head = self.head.max(head);
        self.learn(&entries);
        if !entries.is_empty() {
            out.push(Output::Entries { entries, head: self.head() });
        }
        if gap {
            self.reattach(now, out);
        }
    }

    /// Learns from the user's own messages which `cid`s are in use, including those of other
    /// devices.
    fn learn(&mut self, entries: &[Entry]) {
        let Some(streams) = &mut self.streams else {
            return;
        };
        for entry in entries {
            if let EntryKind::Sent { cid, .. } = &entry.what {
                streams.copied(cid);
            }
        }
    }

    fn all_pushed(&mut self, generation: u32, head: Number, out: &mut Vec<Output>) {
        let current = self.stage == Stage::Attached && generation == self.generation;
        if current && self.caught_up == CaughtUp::No {
            self.caught_up = CaughtUp::Told;
            self.page_arrived();
            self.head = self.head.max(head);
            out.push(Output::CaughtUp { head });
        }
    }

    fn return_lease(&mut self, out: &mut Vec<Output>) {
        let in_flight = self.streams.as_deref_mut().map(Streams::return_lease).unwrap_or_default();
        self.ask(ShardRequest::ReturnLease { in_flight }, out);
    }

    fn acknowledge(&self, out: &mut Vec<Output>) {
        if self.stage == Stage::Attached && self.acked > Number(0) {
            self.ask(ShardRequest::Acknowledge { generation: self.generation, n: self.acked }, out);
        }
    }

    fn ask(&self, ask: ShardRequest, out: &mut Vec<Output>) {
        if let Some(Identity { user, .. }) = &self.identity {
            let (shard, user, session) = (self.own_shard, user.clone(), self.id);
            out.push(Output::LeaderRequest(LeaderRequest { shard, user, session, ask }));
        }
    }

    fn with_streams(&mut self, now: Duration, act: impl FnOnce(&mut Streams, Context<'_>)) {
        let Some(streams) = &mut self.streams else { return };
        let is_alone = !self.others || streams.cids().has_lease(self.generation, now);
        // A detached session cannot ask the mailbox about ids and storage. For the time of a usual
        // election, its messages are sent without that question, as far as the known ids allow.
        let knows_all_cids = match self.stage {
            Stage::Attached => is_alone && self.head <= self.sent,
            Stage::WaitingForLeader { since, .. } => {
                now < since + self.limits.patience(self.has_leader)
            }
            Stage::New | Stage::DeviceRefused | Stage::Over => true,
        };
        let is_attached = self.stage == Stage::Attached;
        let (session, own_shard, shards) = (self.id, self.own_shard, self.shards);
        let (limits, watching) = (&*self.limits, self.watching.as_deref());
        let context = Context {
            session,
            own_shard,
            limits,
            now,
            shards,
            is_attached,
            knows_all_cids,
            watching,
        };
        act(streams, context);
    }
}
