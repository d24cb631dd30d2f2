//! Link: connection to one peer across sessions, with failure detection.
//!
//! Owns      the sessions with its peer, the choice of the current one, and the count of received
//!           bytes.
//! Promises  between `up` and `down`, packets of one class and shard arrive in order and without
//!           gaps.
//! Never     blocks, because it shares its thread with a shard worker.
//! Fails by  ending all its sessions. A new link replaces it, and both ends start over.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use ractor::{Actor, ActorId, ActorProcessingErr, ActorRef};
use ractor_cluster::RactorMessage;

use super::bulk_connection::BulkConnection;
use super::dialer::dial;
use super::flow_control::{Confirmations, Trip};
use super::frame::{self, Head, Hello, Joiner, Kind, Rest, clock};
use super::peer_session::{ControlConnection, PeerSession, Position};
use super::rules::{Class, Detector, Handshake, Health, Redial};
use super::send_buffer::{Route, SendBuffer};
use super::shared_state::SharedState;
use super::substitute_heartbeat::SubstituteHeartbeat;
use crate::ids::BootId;

/// Number of connections after which the log says that two nodes use the same number. A node that
/// restarts at once may be rejected before its earlier connection is known to be dead.
const RIVALS_LOGGED: u32 = 5;

/// Message to the link.
#[derive(RactorMessage)]
pub(super) enum Msg {
    /// Packets are waiting in the send buffer.
    Flush,
    /// Packets that can wait have waited long enough.
    FlushDue,
    /// A frame has arrived from the peer. With a position, it waits for the frames before it.
    Arrived { head: Head, bytes: Bytes, position: Option<Position> },
    /// A control connection with the peer is ready.
    SessionReady(ControlConnection),
    /// This node has opened the bulk connection of a session.
    BulkDialed(ActorId, Box<BulkConnection>),
    /// A process of the peer has opened a bulk connection with a valid ticket.
    BulkAccepted(BootId, Box<BulkConnection>),
    /// A session has ended.
    SessionLost(ActorId),
    /// The node server has failed, and all sessions with it.
    AllLost,
    /// The peer has another cookie.
    CookieDiffers,
    /// Another process may use the number of the peer.
    AllowReplacement,
    /// The addresses of the peer have changed.
    Addresses(Vec<String>),
    /// The time `probe` has passed.
    ProbeDue,
    /// A new connection attempt may be due.
    DialDue,
    /// A connection attempt has succeeded or failed.
    DialEnded,
}

/// Link actor.
pub(super) struct Link;

/// Start arguments of the actor.
pub(super) struct Arguments {
    pub(super) shared: Arc<SharedState>,
    pub(super) buffer: Arc<SendBuffer>,
    pub(super) addresses: Vec<String>,
}

pub(super) struct State {
    myself: ActorRef<Msg>,
    shared: Arc<SharedState>,
    buffer: Arc<SendBuffer>,
    /// Addresses of the peer. The first one is dialed next.
    addresses: Vec<String>,
    /// Ready sessions. The last one is in use. Several exist only until the node servers have
    /// chosen one.
    sessions: Vec<PeerSession>,
    handshake: Handshake,
    detector: Detector,
    redial: Redial,
    confirmations: Confirmations,
    joiner: Joiner,
    /// Newest clock of the peer, and the time of its arrival.
    clock: Option<(u32, Duration)>,
    /// Whether another process may replace the connected one. Otherwise only after the latter is
    /// silent.
    is_replaceable: bool,
    /// Number of successive connections of other processes that use the number of the peer.
    rivals: u32,
}

impl Actor for Link {
    type Msg = Msg;
    type State = State;
    type Arguments = Arguments;

    async fn pre_start(
        &self,
        myself: ActorRef<Msg>,
        arguments: Arguments,
    ) -> Result<State, ActorProcessingErr> {
        let Arguments { shared, buffer, addresses } = arguments;
        if buffer.close() {
            shared.inbound.down(buffer.node);
        }
        buffer.serve(myself.clone());
        myself.cast(Msg::ProbeDue)?;
        Ok(State {
            myself,
            handshake: Handshake::default(),
            detector: Detector::new(&shared.timing),
            redial: Redial::new(&shared.timing),
            confirmations: Confirmations::default(),
            joiner: Joiner::default(),
            clock: None,
            is_replaceable: false,
            rivals: 0,
            sessions: Vec::new(),
            shared,
            buffer,
            addresses,
        })
    }

    async fn handle(
        &self,
        _myself: ActorRef<Msg>,
        message: Msg,
        state: &mut State,
    ) -> Result<(), ActorProcessingErr> {
        match message {
            Msg::Flush => state.flush(),
            Msg::FlushDue => {
                state.buffer.waited();
                state.flush();
            }
            Msg::Arrived { head, bytes, position: None } => state.arrived(&head, &bytes),
            Msg::Arrived { head, bytes, position: Some(at) } => state.reorder(at, head, bytes),
            Msg::SessionReady(connection) => state.session_ready(connection),
            Msg::BulkDialed(id, bulk) => state.attach(*bulk, |session| session.id() == id),
            Msg::BulkAccepted(boot, bulk) => state.attach(*bulk, |session| session.expects(boot)),
            Msg::SessionLost(id) => state.session_lost(id),
            Msg::AllLost => state.all_lost(),
            Msg::CookieDiffers => state.redial.refused(state.shared.now()),
            Msg::AllowReplacement => state.is_replaceable = true,
            Msg::Addresses(addresses) => state.addresses = addresses,
            Msg::ProbeDue => state.probe(),
            Msg::DialDue => state.dial_if_due(),
            Msg::DialEnded => {
                state.redial.ended();
                state.plan_dial();
            }
        }
        Ok(())
    }
}

impl State {
    /// Sends all frames of the send buffer.
    fn flush(&mut self) {
        let mut frames = self.buffer.take();
        let mut last = None;
        for packed in &mut frames {
            let head = self.head(Kind::Packets(packed.class));
            frame::stamp(&mut packed.bytes, &head);
            last = Some(head);
        }
        let (Some(head), Some(session)) = (last, self.sessions.last_mut()) else { return };
        session.send(frames.iter().map(|packed| (packed.route, &*packed.bytes)));
        if let Some(to) = session.destination() {
            self.buffer.sent(frames, self.shared.now(), SubstituteHeartbeat { to, head });
        }
    }

    /// Handles a frame and those that have waited for it, unless an earlier one is missing.
    fn reorder(&mut self, position: Position, head: Head, bytes: Bytes) {
        let Position { ticket, sequence } = position;
        let Some(at) = self.sessions.iter().position(|session| session.has_ticket(ticket)) else {
            self.buffer.count(|counts| counts.stale += 1);
            return;
        };
        self.sessions[at].receive(sequence, head, bytes);
        while let Some((head, bytes)) = self.sessions[at].next_frame() {
            self.arrived(&head, &bytes);
        }
    }

    fn arrived(&mut self, head: &Head, bytes: &[u8]) {
        let body = bytes.get(frame::HEAD_BYTES..).unwrap_or_default();
        self.buffer.count(|counts| counts.frames_in += 1);
        let is_hello = head.kind == Kind::Hello;
        if is_hello && !self.is_rival(head.boot) {
            self.hello(head, body);
        } else if is_hello || !self.handshake.belongs(head.boot, head.generation) {
            self.buffer.count(|counts| counts.stale += 1);
            return;
        }
        let now = self.shared.now();
        self.detector.heard(now);
        self.clock = Some((head.clock, now));
        let mut has_queues = false;
        if self.handshake.is_current(head.echo) {
            has_queues = self.buffer.taken(head.taken);
            self.measure(head, body, now);
        }
        if let Kind::Packets(class) = head.kind {
            self.deliver(class, head.rest, body);
        }
        if has_queues || self.confirmations.is_due() {
            self.confirm();
        }
    }

    fn hello(&mut self, head: &Head, body: &[u8]) {
        let me = self.shared.me;
        let honest = frame::unpack_hello(body)
            .is_some_and(|hello| *hello.cluster == *self.shared.cluster && hello.to == me);
        if !honest {
            self.shared.refused.fetch_add(1, Ordering::Relaxed);
            return;
        }
        let result = self.handshake.hello(head.boot, head.generation, head.echo);
        if result.new_generation {
            self.confirmations = Confirmations::default();
            self.joiner = Joiner::default();
            self.go_down();
        }
        if result.answer {
            self.say_hello();
        }
        match self.handshake.up() {
            Some(boot) if !self.buffer.is_up() => {
                self.buffer.open(boot);
                self.shared.inbound.up(self.buffer.node, boot);
            }
            Some(_) => {}
            None => self.go_down(),
        }
    }

    fn deliver(&mut self, class: Class, rest: Rest, body: &[u8]) {
        let joined = self.joiner.join(class, rest, body);
        self.confirmations.took(class, body.len() as u64);
        let Some((packets, undecodable)) = joined else {
            return;
        };
        self.buffer.count(|counts| {
            counts.undecodable += undecodable;
            counts.packets_in += packets.len() as u64;
        });
        if !packets.is_empty() {
            self.shared.inbound.packets(self.buffer.node, packets);
        }
    }

    /// Sends the waiting packets. Confirms received bytes with them, or in a frame of their own.
    fn confirm(&mut self) {
        self.flush();
        if self.confirmations.is_due() {
            self.send_bare(Kind::Credit, None);
        }
    }

    fn measure(&mut self, head: &Head, body: &[u8], now: Duration) {
        if head.clock_echo != 0 {
            self.buffer.measure(Trip::new(now, head.clock, head.clock_echo, body.len() as u64));
        }
    }

    /// Returns whether a process is not the connected peer, although it uses the same number. A
    /// restarted peer connects only after its old sessions have ended or are silent.
    fn is_rival(&self, boot: BootId) -> bool {
        let is_known = self.sessions.iter().any(|session| session.boot == boot);
        let is_lively = self.detector.is_lively(self.shared.now()) && !self.is_replaceable;
        !self.sessions.is_empty() && !is_known && is_lively
    }

    fn session_ready(&mut self, connection: ControlConnection) {
        let boot = connection.boot;
        if self.is_rival(boot) {
            connection.actor.stop(Some("the node is already connected".to_owned()));
            self.rivals = self.rivals.saturating_add(1);
            if self.rivals == RIVALS_LOGGED {
                tracing::error!(
                    node = %self.buffer.node,
                    "rejected a connection: two nodes use this number; use the same [[node]] \
                     sections in the same order on all nodes"
                );
            }
            return;
        }
        let Some(new) = PeerSession::start(connection, self.shared.clone(), self.buffer.clone())
        else {
            return;
        };
        // Sessions with an earlier process of the peer are dead, even if their connections seem
        // open. Among sessions with the same process, the node servers of both ends choose the same
        // one.
        let (same, old): (Vec<_>, Vec<_>) = std::mem::take(&mut self.sessions)
            .into_iter()
            .partition(|session| session.boot == boot);
        for session in old {
            session.stop("peer has restarted");
        }
        self.rivals = 0;
        self.sessions = same;
        self.sessions.push(new);
        self.session_changed();
    }

    /// Gives a bulk connection to its session. Closes it if the session has ended.
    fn attach(&mut self, connection: BulkConnection, is_owner: impl Fn(&PeerSession) -> bool) {
        let Some(at) = self.sessions.iter().rposition(is_owner) else { return };
        self.sessions[at].attach(connection);
        if at + 1 == self.sessions.len() {
            self.session_changed();
        }
    }

    fn session_lost(&mut self, id: ActorId) {
        let current = self.sessions.last().map(PeerSession::id);
        self.sessions.retain(|session| session.id() != id);
        match (current == Some(id), self.sessions.is_empty()) {
            (true, true) => self.all_lost(),
            (true, false) => self.session_changed(),
            (false, _) => {}
        }
    }

    /// Starts a new generation, because the session in use has changed.
    fn session_changed(&mut self) {
        self.go_down();
        self.is_replaceable = false;
        self.handshake.opened(self.buffer.next_generation());
        // The peer cannot send a frame before the bulk connection is open.
        let is_opening = self.sessions.last().is_some_and(PeerSession::is_opening);
        let grace = if is_opening { self.shared.timing.bulk_open() } else { Duration::ZERO };
        self.detector.opened(self.shared.now() + grace);
        self.clock = None;
        self.say_hello();
    }

    fn all_lost(&mut self) {
        self.sessions.clear();
        self.go_down();
        self.handshake.closed();
        self.detector.closed();
        self.redial.lost(self.shared.now(), chance());
        self.plan_dial();
    }

    fn go_down(&mut self) {
        if self.buffer.close() {
            self.shared.inbound.down(self.buffer.node);
        }
    }

    fn probe(&mut self) {
        let now = self.shared.now();
        self.buffer.sample(now);
        if let Some(session) = self.sessions.last() {
            self.detector.received(session.received_at());
        }
        if self.detector.look(now) == Health::Suspect {
            self.reap();
        } else if self.buffer.is_up() {
            self.beat();
        } else if !self.sessions.is_empty() {
            self.say_hello();
        } else {
            self.dial_if_due();
        }
        // A single timer, because an interval would deliver missed ticks in a burst.
        let wait = crate::clock::until_multiple(self.detector.interval(now));
        self.myself.send_after(wait, || Msg::ProbeDue);
    }

    /// Ends all sessions of a silent peer, because `ractor_cluster` does not.
    fn reap(&mut self) {
        tracing::warn!(node = %self.buffer.node, "peer is silent: closing the connection");
        self.buffer.count(|counts| counts.reaped += 1);
        for session in &self.sessions {
            session.stop("peer is silent");
        }
        self.all_lost();
    }

    fn beat(&mut self) {
        let beat = self.shared.inbound.beat();
        // A heartbeat is refused only if the peer receives nothing at all. The failure detector
        // then ends the session.
        let _ = self.buffer.send_heartbeat(beat);
    }

    fn say_hello(&mut self) {
        let hello = Hello { cluster: self.shared.cluster.as_str().into(), to: self.buffer.node };
        self.send_bare(Kind::Hello, Some(&hello));
        self.buffer.count(|counts| counts.frames_out += 1);
    }

    fn dial_if_due(&mut self) {
        let now = self.shared.now();
        if !self.sessions.is_empty() || !self.redial.due(now) {
            return;
        }
        let Some(address) = self.addresses.first().cloned() else { return };
        self.addresses.rotate_left(1);
        self.redial.begun(now, chance());
        let dialling = dial(self.shared.clone(), self.buffer.node, address);
        let link = self.myself.clone();
        // A socket belongs to the runtime that opens it, and this one must not wait for a worker.
        self.shared.runtime.spawn(async move {
            dialling.await;
            // Sending fails only if this link has been replaced. The new link schedules its own
            // attempts.
            let _ = link.cast(Msg::DialEnded);
        });
    }

    fn plan_dial(&mut self) {
        if self.sessions.is_empty() {
            let wait = self.redial.wait(self.shared.now());
            self.myself.send_after(wait, || Msg::DialDue);
        }
    }

    fn head(&mut self, kind: Kind) -> Head {
        let now = self.shared.now();
        let clock_echo = self.clock.map_or(0, |(theirs, then)| {
            theirs.wrapping_add(clock(now.saturating_sub(then))).max(1)
        });
        Head {
            kind,
            rest: Rest::Whole,
            from: self.shared.me,
            boot: self.shared.boot,
            generation: self.handshake.ours().unwrap_or_default(),
            echo: self.handshake.echo(),
            clock: clock(now),
            clock_echo,
            taken: self.confirmations.take_totals(),
        }
    }

    /// Sends a frame without packets.
    fn send_bare(&mut self, kind: Kind, hello: Option<&Hello>) {
        let frame = frame::bare(&self.head(kind), hello);
        if let Some(session) = self.sessions.last_mut() {
            session.send(std::iter::once((Route::Bulk, &*frame)));
        }
    }
}

fn chance() -> u32 {
    use rand::Rng;
    rand::rng().random()
}
