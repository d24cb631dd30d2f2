//! Connection rules: decide which requests a connection may send, and when and why it closes.

use std::time::Duration;

use actors::ids::{DeviceId, Number, Seq, ShardId, Timestamp};
use actors::message::{Refusal, Send};
use actors::router::Inbound;
use actors::session::message_order::{Mark, Order};
use actors::session::{Output, RequestRef, Session};

use super::action::{Action, done, refuse, tell_all};
use super::close_reason::{BadFrame, CloseReason, NotAdmitted};
use super::heartbeat::{Heartbeat, Silence};
use super::in_flight::{Bucket, InFlight, PendingRequest, RequestSubject};
use super::load_limit::Share;
use super::people::Lookup;
use super::wire::{
    Body, Code, Draft, Error, Frame, Outgoing, PongStatus, Request, ShutdownNotice, TypingStatus,
};
use super::work_queue::Place;
use super::{Limits, Now, VerifiedToken};

/// Longest interval of a client whose own frames are enough signs of life for the leader.
const SIGNS_BY_CLIENT: Duration = Duration::from_secs(30);

/// Minimum interval at which a waiting session checks its timeouts.
pub(super) const TICK: Duration = Duration::from_millis(200);
/// Additional time for a client to leave a node that shuts down, after the announced time.
const DRAIN_GRACE: Duration = Duration::from_secs(1);

/// State of a connection.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// The server has sent `hello`. Until the deadline, the connection accepts only `auth`.
    Greeted {
        /// Deadline.
        until: Duration,
        /// Time at which the connection was opened.
        since: Timestamp,
    },
    /// The session waits for the shard leader, and the connection reads no frames.
    Authenticating { re: Option<Box<str>> },
    /// The client is authenticated and may send all requests.
    Open,
    /// The user has too many devices. Until the deadline, the client can remove one and
    /// authenticate again.
    DeviceRefused {
        /// Deadline for the next request.
        until: Duration,
        /// Deadline for all requests.
        end: Duration,
    },
    /// The connection closes.
    Closing,
}

/// Rules of one connection.
#[derive(Debug)]
pub(super) struct Connection {
    pub(super) session: Session,
    pub(super) stage: Stage,
    pub(super) in_flight: InFlight,
    /// Place of the session's deferred work in the node's queue.
    pub(super) place: Place,
    pub(super) bucket: Bucket,
    pub(super) creations: Bucket,
    pub(super) typings: Bucket,
    pub(super) signals: Bucket,
    pub(super) settings: Bucket,
    /// Requests that wait for information about other users.
    pub(super) lookups: Vec<(RequestRef, Lookup)>,
    pub(super) order: Order<Error>,
    pub(super) heartbeat: Heartbeat,
    /// Next time at which the waiting session checks its timeouts.
    tick: Option<Duration>,
    pub(super) token_ends: Option<Duration>,
    /// Device that a request on this connection has removed last.
    pub(super) removed: Option<Box<DeviceId>>,
    drained: Option<Duration>,
    /// Whether the client has received the events that waited at the login.
    is_live: bool,
}

impl Connection {
    /// Creates a connection after `hello` was sent.
    pub(super) fn new(
        session: Session,
        share: Share,
        place: Place,
        limits: &Limits,
        now: Now,
    ) -> Self {
        Self {
            session,
            stage: Stage::Greeted { until: now.running + limits.auth_deadline, since: now.wall },
            in_flight: InFlight::sharing(share),
            place,
            bucket: Bucket::default(),
            creations: Bucket::default(),
            typings: Bucket::default(),
            signals: Bucket::default(),
            settings: Bucket::default(),
            lookups: Vec::new(),
            order: Order::default(),
            heartbeat: Heartbeat::new(limits.heartbeat, now.running),
            tick: None,
            token_ends: None,
            drained: None,
            is_live: false,
            removed: None,
        }
    }

    pub(super) fn session(&self) -> &Session {
        &self.session
    }

    /// Returns whether the connection reads frames.
    pub(super) fn reads(&self) -> bool {
        matches!(self.stage, Stage::Greeted { .. } | Stage::Open | Stage::DeviceRefused { .. })
    }

    /// Records a WebSocket ping or pong of the client.
    pub(super) fn heard(&mut self, now: Now, actions: &mut Vec<Action>) {
        self.heartbeat.heard(now.running);
        if self.stage == Stage::Open {
            self.sign_of_life(now, actions);
        }
    }

    /// Handles a WebSocket pong, with the payload of the ping.
    pub(super) fn ponged(&mut self, payload: &[u8], now: Now, actions: &mut Vec<Action>) {
        if let Ok(number) = payload.try_into() {
            self.order.ponged(u64::from_be_bytes(number), now.running);
        }
        self.heard(now, actions);
    }

    /// Tells the leader that the client is there, if the last sign of life is old enough.
    fn sign_of_life(&mut self, now: Now, actions: &mut Vec<Action>) {
        let mut out = Vec::new();
        self.session.alive(now.running, &mut out);
        self.carry(out, now, actions);
    }

    /// Handles a frame. `admit` verifies an access token and reserves a connection of its user.
    pub(super) fn frame(
        &mut self,
        frame: Frame,
        limits: &Limits,
        now: Now,
        admit: impl FnOnce(&str) -> Result<VerifiedToken, NotAdmitted>,
        actions: &mut Vec<Action>,
    ) {
        self.heartbeat.heard(now.running);
        let Frame { id, auth, request } = frame;
        match (&self.stage, request) {
            // After a pause of this node, the client has long since moved to another one.
            (Stage::Greeted { until, .. }, _) if now.running >= *until => {
                self.close(CloseReason::NoAuth, actions);
            }
            (Stage::Greeted { .. }, Ok(Request::Auth(login))) => match admit(&login.token) {
                Err(why) => self.not_admitted(id, why, actions),
                Ok(verified) => self.log_in(id, *login, verified, now, actions),
            },
            (Stage::Greeted { .. }, Err(error)) if auth => actions.push(refuse(id, error)),
            (Stage::Greeted { .. }, _) => actions.push(refuse(id, self.not_yet(limits, now))),
            (Stage::Open, request) => self.open_frame(id, request, limits, now, admit, actions),
            (Stage::DeviceRefused { .. }, request) => {
                self.frame_of_refused_device(id, request, limits, now, admit, actions);
            }
            (Stage::Authenticating { .. } | Stage::Closing, _) => {}
        }
    }

    /// Closes the connection because of an invalid frame.
    pub(super) fn bad_frame(&mut self, why: BadFrame, actions: &mut Vec<Action>) {
        self.close(CloseReason::BadFrame(why), actions);
    }

    /// Handles a packet from another part of the cluster.
    pub(super) fn inbound(&mut self, inbound: Inbound, now: Now, actions: &mut Vec<Action>) {
        let mut out = Vec::new();
        match inbound {
            Inbound::Tell(tell) => self.session.tell(tell, now.running, &mut out),
            Inbound::LeaderChanged(shard) => {
                self.session.leader_changed(shard, now.running, &mut out)
            }
            Inbound::Looked { request, unknown } => {
                self.looked(RequestRef(request), unknown, now, &mut out, actions);
            }
            Inbound::Admitted { request, result } => {
                let result = result.map(|addition| *addition);
                self.members_checked(RequestRef(request), result, now, &mut out, actions);
            }
            Inbound::Named { request, names } => {
                self.named(RequestRef(request), names, now, actions);
            }
            Inbound::Erased { request, result } => {
                self.answer(RequestRef(request), result.map(|()| Body::Done), now, actions);
            }
            Inbound::Signalled { request, told } => {
                self.answer(RequestRef(request), told.map(Body::Told), now, actions);
            }
            Inbound::Nodes(urls) => actions.push(Action::Tell(Outgoing::Nodes(urls))),
            Inbound::MajorityLost => self.session.set_cut_off(true, now.running),
            Inbound::Drain { .. } if self.drained.is_some() => {}
            Inbound::Drain { wait_ms, elsewhere: url } => {
                let wait = Duration::from_millis(wait_ms) + DRAIN_GRACE;
                self.drained = Some(now.running + wait);
                let notice = ShutdownNotice { reason: "drain", wait_ms, url };
                actions.push(Action::Tell(Outgoing::GoAway(notice)));
            }
        }
        self.carry(out, now, actions);
    }

    /// Handles the failure of an `Action::LeaderRequest` for this shard. `is_linked` tells whether
    /// the link to its leader is up.
    pub(super) fn leader_failed(
        &mut self,
        shard: ShardId,
        is_linked: bool,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        let mut out = Vec::new();
        match is_linked {
            true => self.session.link_full(shard, now.running, &mut out),
            false => self.session.leader_failed(shard, now.running, &mut out),
        }
        if !self.session.is_working() && self.place.expiry().is_some() {
            self.place.leave();
        }
        self.carry(out, now, actions);
    }

    /// Returns the time at which `sweep` must be called.
    pub(super) fn due(&mut self, now: Now) -> Duration {
        let quiet = match self.stage {
            Stage::Greeted { until, .. } | Stage::DeviceRefused { until, .. } => until,
            // The session checks its own timeouts while it waits; a closing connection has none.
            Stage::Authenticating { .. } | Stage::Closing => Duration::MAX,
            Stage::Open => self.heartbeat.due(),
        };
        // Other events do not postpone the check: a busy connection would otherwise never check.
        let earliest = self.tick.unwrap_or(Duration::MAX).min(now.running + TICK);
        self.tick = self.session.next_tick().map(|at| at.max(earliest));
        let sign = self.sign_due().map(|at| at.max(now.running + TICK));
        let ends =
            [self.token_ends, self.drained, self.tick, self.order.due(), sign, self.place.expiry()];
        ends.into_iter().flatten().fold(quiet, Duration::min)
    }

    /// Returns the time of the next sign of life to the leader, which expects one more often than a
    /// client with a long interval sends frames.
    fn sign_due(&self) -> Option<Duration> {
        let is_rare = self.heartbeat.interval() > SIGNS_BY_CLIENT;
        (self.stage == Stage::Open && is_rare).then(|| self.session.alive_due())
    }

    /// Checks all timeouts.
    pub(super) fn sweep(&mut self, now: Now, actions: &mut Vec<Action>) {
        let silence = match self.stage {
            Stage::Open => self.heartbeat.check(now.running),
            _ => None,
        };
        let over = |end: Option<Duration>| end.is_some_and(|end| now.running >= end);
        let why = match self.stage {
            Stage::Closing => return,
            Stage::Greeted { until, .. } if now.running >= until => Some(CloseReason::NoAuth),
            Stage::DeviceRefused { until, .. } if now.running >= until => {
                Some(CloseReason::TooManyDevices)
            }
            _ if silence == Some(Silence::Lost) => Some(CloseReason::HeartbeatLost),
            _ if over(self.drained) => Some(CloseReason::GoAway),
            _ if over(self.token_ends) => Some(CloseReason::TokenExpired),
            _ => None,
        };
        if let Some(why) = why {
            return self.close(why, actions);
        }
        actions.extend(silence.map(|_| Action::Ping));
        if over(self.sign_due()) {
            self.sign_of_life(now, actions);
        }
        if over(self.order.due()) {
            self.forget_old(now);
        }
        let mut out = Vec::new();
        if over(self.tick) {
            self.tick = None;
            self.session.tick(now.running, &mut out);
        }
        self.carry(out, now, actions);
    }

    /// Ends the session, and returns the remaining actions.
    pub(super) fn gone(&mut self, now: Now) -> Vec<Action> {
        self.stage = Stage::Closing;
        let (mut out, mut actions) = (Vec::new(), Vec::new());
        self.session.close(&mut out);
        self.carry(out, now, &mut actions);
        actions
    }

    fn open_frame(
        &mut self,
        id: Option<Box<str>>,
        request: Result<Request, Error>,
        limits: &Limits,
        now: Now,
        admit: impl FnOnce(&str) -> Result<VerifiedToken, NotAdmitted>,
        actions: &mut Vec<Action>,
    ) {
        let request = match request {
            Ok(request) => request,
            Err(error) => return actions.push(refuse(id, error)),
        };
        let mark = match &request {
            Request::Send(draft, after) => {
                Some(self.order.mark(&draft.to, &draft.cid, after.as_deref()))
            }
            _ => None,
        };
        if let Err(error) = self.may(id.as_deref(), &request, mark, limits, now) {
            actions.extend(mark.map(|_| Action::Answered(Some(error.code), Duration::ZERO)));
            actions.push(refuse(id, error));
            return self.end_overrun(actions);
        }
        let mut out = Vec::new();
        self.session.alive(now.running, &mut out);
        match request {
            Request::Auth(login) => {
                self.renew(id, &login, admit(&login.token), now, &mut out, actions)
            }
            Request::Ack(n) => self.ack(id, n, &mut out, actions),
            Request::Ping(n) => {
                match n {
                    Some(n) => self.ack(id, n, &mut out, actions),
                    None => done(id, actions),
                }
                let pong = PongStatus { server_time_ms: now.wall.0, head: self.session.head().0 };
                actions.push(Action::Tell(Outgoing::Pong(pong)));
            }
            Request::Read(read) => {
                match self.session.read(read.conv, Seq(read.seq), now.running, &mut out) {
                    Ok(()) => done(id, actions),
                    Err(refusal) => actions.push(refuse(id, refusal.into())),
                }
            }
            Request::Pull(pull) => {
                let request = self.in_flight.start(id, None, RequestSubject::Nothing);
                self.session.pull(request, Number(pull.after), pull.limit, now.running, &mut out);
            }
            Request::Send(draft, _) => self.send(id, mark, *draft, now, &mut out),
            Request::Erase(erase) => self.erase(id, erase.conv, erase.mid, actions),
            Request::Group(asked) => self.group(id, *asked, limits, now, &mut out, actions),
            Request::Presence(asked) => self.presence(id, asked, limits, now, &mut out, actions),
            Request::Signal(asked) => self.signal(id, asked, limits, now, actions),
            Request::People(asked) => self.people(id, *asked, now, &mut out, actions),
            Request::Devices => self.list_devices(id, now, &mut out),
            Request::RemoveDevice(device) => self.remove_device(id, device, now, &mut out),
            Request::Subscribe(subscription) => self.subscribe(id, subscription, actions),
        }
        self.carry(out, now, actions);
    }

    fn ack(
        &mut self,
        id: Option<Box<str>>,
        n: Number,
        out: &mut Vec<Output>,
        actions: &mut Vec<Action>,
    ) {
        match self.session.ack(n, out) {
            Ok(()) => done(id, actions),
            Err(beyond) => {
                actions.push(refuse(id, Error::new(Code::BadRequest, beyond.to_string())))
            }
        }
    }

    fn send(
        &mut self,
        id: Option<Box<str>>,
        mark: Option<Mark>,
        draft: Draft,
        now: Now,
        out: &mut Vec<Output>,
    ) {
        let Draft { to, cid, content } = draft;
        let (Some(from), Some(device)) = (self.session.user(), self.session.device()) else {
            return;
        };
        let named = RequestSubject::To(to.clone());
        let send = Send { from: from.clone(), device: device.clone(), to, cid, content };
        let request = self.in_flight.start(id, mark.map(|mark| (mark, now.running)), named);
        if let Some(mark) = mark {
            self.order.under_way(mark);
        }
        self.session.send(request, send, now.running, out);
    }

    /// Begins the deferred work of the session as far as the node admits it.
    fn admit_work(&mut self, now: Duration, out: &mut Vec<Output>) {
        loop {
            let is_over = |expiry| now >= expiry || !self.session.is_working();
            if self.place.expiry().is_some_and(is_over) {
                self.place.finish(now);
            }
            match self.session.deferred_work() {
                Some(work) if self.place.request(work, now) => self.session.begin(now, out),
                None if self.place.expiry().is_none() => return self.place.leave(),
                _ => return,
            }
            if !self.session.is_working() {
                self.place.leave();
            }
        }
    }

    /// Converts outputs of the session into actions, and continues its deferred work.
    pub(super) fn carry(&mut self, mut outputs: Vec<Output>, now: Now, actions: &mut Vec<Action>) {
        self.admit_work(now.running, &mut outputs);
        for output in outputs {
            match output {
                Output::LeaderRequest(request) => actions.push(Action::LeaderRequest(request)),
                Output::Watch(shard) => actions.push(Action::Watch(shard)),
                Output::Unwatch(shard) => actions.push(Action::Unwatch(shard)),
                Output::Attached(position) => self.attached(position, now, actions),
                Output::Refused(refusal) => self.refused(refusal, now, actions),
                Output::Unavailable => self.unavailable(actions),
                Output::Entries { entries, .. } if self.is_live => {
                    tell_all(entries, Outgoing::Entry, actions);
                }
                Output::Entries { entries, .. } => tell_all(entries, Outgoing::Stored, actions),
                Output::CaughtUp { head } => {
                    self.is_live = true;
                    actions.push(Action::Tell(Outgoing::CaughtUp(head)));
                }
                Output::Sent { request, result } => {
                    self.answer(request, result.map(Body::Sent), now, actions);
                }
                Output::Pulled { request, result } => {
                    let result = result.map(|entries| {
                        tell_all(entries, Outgoing::Stored, actions);
                        Body::Done
                    });
                    self.answer(request, result, now, actions);
                }
                Output::Answered { request, answer } => self.told(request, answer, now, actions),
                Output::Unknown { request, user } => self.is_unknown(request, user, now, actions),
                Output::Presence(user, presence) => {
                    actions.push(Action::Tell(Outgoing::Presence(user, presence)));
                }
                Output::ProfileTag(user, tag) => {
                    actions.push(Action::Tell(Outgoing::ProfileTag(user, tag)))
                }
                Output::Signal(signal) if signal.urgent && self.session.reports_attention() => {
                    actions.push(Action::Tell(Outgoing::Ring(signal)));
                }
                Output::Signal(signal) => actions.push(Action::Tell(Outgoing::Signal(signal))),
                Output::Changed(part) => actions.push(Action::Tell(Outgoing::Changed(part))),
                Output::Typing { conv, from, on } => {
                    actions.push(Action::Tell(Outgoing::Typing(TypingStatus { conv, from, on })));
                }
                Output::Close(why) => self.close(why.into(), actions),
            }
        }
    }

    pub(super) fn answer(
        &mut self,
        request: RequestRef,
        result: Result<Body, Refusal>,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        let PendingRequest { id: re, message, named, .. } = self.in_flight.finish(request);
        let result = self.removed_once(&named, result);
        let is_put_off = matches!(result, Err(Refusal::Unavailable | Refusal::Overloaded));
        let result = result.map_err(|refusal| named.refused(refusal)).map(|body| named.body(body));
        let code = result.as_ref().err().map(|error| error.code);
        if let RequestSubject::Device(device) = named {
            actions.push(Action::DeviceRemoved(device, code));
        }
        if let Some((mark, since)) = message {
            actions.push(Action::Answered(code, now.running.saturating_sub(since)));
            self.order.answered(mark, result.as_ref().err(), now.running);
            self.tell_share();
            if !mark.joins {
                self.in_flight.share.give_back(since, !is_put_off, now.running);
            }
        }
        match (re, result) {
            (Some(re), Ok(body)) => actions.push(Action::Tell(Outgoing::Ok { re, body })),
            (None, Ok(_)) => {}
            (re, Err(error)) => actions.push(refuse(re, error)),
        }
        self.end_overrun(actions);
    }

    /// Closes the connection if refusals were forgotten.
    fn end_overrun(&mut self, actions: &mut Vec<Action>) {
        if self.order.is_overrun() {
            self.close(CloseReason::Overloaded, actions);
        }
    }

    pub(super) fn close(&mut self, why: CloseReason, actions: &mut Vec<Action>) {
        if self.stage != Stage::Closing {
            self.stage = Stage::Closing;
            actions.push(Action::Close(why));
        }
    }
}
