//! WebSocket task: moves frames between a client and its connection rules.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use actors::ids::{Conversation, MessageId, SessionId, ShardId, UserId, millis, shard_of};
use actors::inbox::{Inbox, inbox};
use actors::packet::{LeaderRequest, Signal};
use actors::router::Inbound;
use actors::session::{RequestRef, Session};
use futures_util::{FutureExt, SinkExt, StreamExt};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::timeout;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::error::{Error as WsError, ProtocolError};
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Bytes, Message, Utf8Bytes};

use super::action::Action;
use super::close_handshake::send_close_reason;
use super::close_reason::{BadFrame, CloseReason, NotAdmitted};
use super::connection_registry::{ConnectionSlot, Pulse, UserSlot};
use super::in_flight::{cost_of, weight_of};
use super::load_limit::Share;
use super::read_throttle::{ReadThrottle, Traffic};
use super::rules::Connection;
use super::shrinking_stream::ShrinkingStream;
use super::spare_list::SpareList;
use super::thread_affinity::ShardReport;
use super::wire::{Encoder, Format, Greeting, Outgoing, Request, decode};
use super::work_queue::Place;
use super::{GatewayEnv, Now, VerifiedToken, audit_events};
use crate::fair_admission::{Cost, STALL, Window};
use crate::traffic_metrics;

/// Size of the read buffer of an idle connection, in bytes.
const READ_BUFFER: usize = 512;
/// Maximum size of the write buffer, in bytes, before it is flushed.
const WRITE_BUFFER: usize = 16 * 1024;
/// Maximum number of frames that are read before the replies are sent.
const FRAMES_AT_ONCE: usize = 64;
/// Maximum number of packets from the cluster that are handled before the frames are sent.
const INBOUND_AT_ONCE: usize = 256;
/// Maximum number of waiting packets from the cluster. Shard leaders respect the window, so only an
/// error of a leader can make the queue longer.
const INBOUND_MAX: usize = 8_192;
/// Number of bytes in one turn from which on the buffers count as grown.
const BURST: usize = 2 * 1024;

thread_local! {
    static ACTIONS: SpareList<Action> = const { SpareList::new() };
    static FRAMES: SpareList<Outgoing> = const { SpareList::new() };
}

/// Reason why the task of a connection ends.
enum End {
    /// The node closes the connection, and waits for the client's close frame.
    Said(CloseReason),
    /// The node closes the connection, and discards all further bytes of the client.
    SaidOnly(CloseReason),
    /// The client has disconnected.
    Gone,
}

/// Serves a client until the connection closes.
pub fn serve<Io>(
    io: Io,
    format: Format,
    env: Arc<GatewayEnv>,
    slot: ConnectionSlot,
    report: ShardReport,
) -> impl Future<Output = ()> + Send
where
    Io: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    // Boxed before the future is created: otherwise, each state of the future would reserve memory
    // for a copy.
    let socket = Box::new(Socket::new(io, format, ConnectionGuard::take(env, slot, report)));
    async move {
        let (socket, end) = socket.run().await;
        let Socket { ws, guard, .. } = *socket;
        // The shard leaders learn at once that the connection has ended, independent of the client.
        drop(guard);
        if let End::Said(why) | End::SaidOnly(why) = end {
            let understood = matches!(end, End::Said(_));
            Box::pin(send_close_reason(ws, why, understood)).await;
        }
    }
}

/// Resources of a connection. Released when dropped, also after a panic.
struct ConnectionGuard {
    env: Arc<GatewayEnv>,
    id: SessionId,
    connection: Connection,
    inbox: Inbox<Box<Inbound>>,
    pulse: Arc<Pulse>,
    user_slot: Option<UserSlot>,
    /// Window of the account, from the first request that has waited for a reply.
    window: Option<Arc<Window>>,
    /// Time of the last reply, or of the first request after all were answered.
    progress_at: Duration,
    throttle: ReadThrottle,
    slot: ConnectionSlot,
    report: ShardReport,
}

impl ConnectionGuard {
    fn take(env: Arc<GatewayEnv>, slot: ConnectionSlot, report: ShardReport) -> Self {
        let (sender, inbox) = inbox();
        let id = env.backend.open_session(sender);
        let session = Session::new(id, env.backend.shards(), Arc::clone(&env.limits.session));
        let share = Share::of(&env.registry.load_limit);
        let pulse = env.registry.enter(id);
        let place = Place::new(&env.registry.work_queue, Arc::clone(&pulse).into());
        let connection = Connection::new(session.deferring(), share, place, &env.limits, env.now());
        let throttle = ReadThrottle::new();
        Self {
            env,
            id,
            connection,
            inbox,
            pulse,
            user_slot: None,
            window: None,
            progress_at: Duration::ZERO,
            throttle,
            slot,
            report,
        }
    }
}

impl Drop for ConnectionGuard {
    fn drop(&mut self) {
        for action in self.connection.gone(self.env.now()) {
            match action {
                // An unreachable leader drops this attachment by itself.
                Action::LeaderRequest(request) => drop(self.env.backend.ask_leader(request)),
                Action::Unwatch(shard) => self.env.backend.unwatch(self.id, shard),
                Action::Watch(_)
                | Action::Tell(_)
                | Action::LookUp(..)
                | Action::Admit(..)
                | Action::Name(..)
                | Action::CreateLink(..)
                | Action::Erase(..)
                | Action::Signal(..)
                | Action::Ping
                | Action::CheckSubscription(..)
                | Action::DeviceRemoved(..)
                | Action::Answered(..)
                | Action::Close(_) => {}
            }
        }
        self.env.backend.close_session(self.id);
        self.env.registry.leave(self.id);
    }
}

struct Socket<Io> {
    ws: WebSocketStream<ShrinkingStream<Io>>,
    format: Format,
    /// Time of the last growth of the buffers.
    burst: Option<Duration>,
    /// Whether frames wait in the write buffer for a reply that follows them.
    holds_frames: bool,
    guard: ConnectionGuard,
}

/// Creates a WebSocket with small buffers on an upgraded connection.
fn websocket<Io>(
    stream: ShrinkingStream<Io>,
    env: &GatewayEnv,
) -> WebSocketStream<ShrinkingStream<Io>>
where
    Io: AsyncRead + AsyncWrite + Unpin,
{
    let config = WebSocketConfig::default()
        .read_buffer_size(READ_BUFFER)
        .write_buffer_size(WRITE_BUFFER)
        .max_message_size(Some(env.limits.frame_bytes_max))
        .max_frame_size(Some(env.limits.frame_bytes_max));
    WebSocketStream::from_raw_socket(stream, Role::Server, Some(config))
        .now_or_never()
        .expect("creating a WebSocket needs no input or output")
}

/// Event that wakes the task.
enum Event {
    Frame(Option<Result<Message, WsError>>),
    Inbound(Option<Box<Inbound>>),
    Nudge,
}

impl<Io: AsyncRead + AsyncWrite + Unpin> Socket<Io> {
    fn new(io: Io, format: Format, guard: ConnectionGuard) -> Self {
        let ws = websocket(ShrinkingStream::new(io), &guard.env);
        Self { ws, format, burst: None, holds_frames: false, guard }
    }

    async fn run(mut self: Box<Self>) -> (Box<Self>, End) {
        if let Err(end) = self.greet().await {
            return (self, end);
        }
        loop {
            let now = self.guard.env.now();
            let reads = self.guard.takes_frames();
            if !reads {
                self.guard.connection.heartbeat.heard(now.running);
            }
            self.guard.pulse.set_due(self.guard.connection.due(now));
            let event = tokio::select! {
                frame = self.guard.throttle.after_pause(self.ws.next()), if reads => Event::Frame(frame),
                inbound = self.guard.inbox.recv() => Event::Inbound(inbound),
                () = self.guard.pulse.check_due() => Event::Nudge,
            };
            match self.turn(event).await {
                Err(end) => return (self, end),
                Ok(Read::All) if self.can_shrink(now.running) => self = self.shrunk(),
                Ok(Read::All | Read::Some) => {}
            }
        }
    }

    /// Returns whether the buffers have grown, are empty, and the burst is over.
    fn can_shrink(&mut self, now: Duration) -> bool {
        let wait = self.guard.env.limits.burst_over;
        let stream = self.ws.get_mut();
        if stream.take_moved() > BURST {
            self.burst = Some(now);
        }
        let over = self.burst.is_some_and(|burst| now.saturating_sub(burst) >= wait);
        over && stream.between_messages() && !self.holds_frames
    }

    /// Replaces the WebSocket by one with small buffers, on the same connection.
    #[expect(clippy::boxed_local, reason = "the caller owns the box and keeps it")]
    fn shrunk(self: Box<Self>) -> Box<Self> {
        let Self { ws, format, guard, .. } = *self;
        let ws = websocket(ws.into_inner(), &guard.env);
        Box::new(Self { ws, format, burst: None, holds_frames: false, guard })
    }

    async fn greet(&mut self) -> Result<(), End> {
        let env = &self.guard.env;
        let limits = &env.limits;
        let nodes = env.registry.nodes();
        let hello = Encoder { format: self.format, device: None }.hello(&Greeting {
            server: &env.server,
            node: &env.node,
            protocol: 1,
            heartbeat_ms: millis(limits.heartbeat),
            auth_deadline_ms: millis(limits.auth_deadline),
            frame_bytes_max: limits.frame_bytes_max as u64,
            window: u64::from(limits.window),
            server_time_ms: env.now().wall.0,
            nodes: &nodes,
        });
        let hello = message(self.format, hello);
        match timeout(limits.flush, self.ws.send(hello)).await {
            Ok(Ok(())) => Ok(()),
            _ => Err(End::Gone),
        }
    }

    /// Handles all events that are ready, and then sends all resulting frames.
    async fn turn(&mut self, event: Event) -> Result<Read, End> {
        let mut actions = ACTIONS.with(SpareList::take);
        let (mut read, is_check) = (Read::Some, matches!(event, Event::Nudge));
        // Events go first, because one of them can recall the lease for the next message.
        if !matches!(event, Event::Inbound(_)) {
            self.guard.take_inbound(&mut actions);
        }
        let mut end = self.take(event, &mut actions).await.err();
        self.guard.take_inbound(&mut actions);
        for _ in 0..FRAMES_AT_ONCE {
            if end.is_some() || !self.guard.takes_frames() || self.guard.throttle.is_paused() {
                break;
            }
            let Some(frame) = self.ws.next().now_or_never() else {
                read = Read::All;
                break;
            };
            end = self.take(Event::Frame(frame), &mut actions).await.err();
        }
        if self.guard.inbox.len() > INBOUND_MAX {
            return Err(End::SaidOnly(CloseReason::SlowConsumer));
        }
        let outgoing = self.perform(actions);
        self.holds_frames = !is_check && self.can_hold(&outgoing);
        let written = self.write(&outgoing).await;
        FRAMES.with(|spare| spare.keep(outgoing.said));
        match (end, written, outgoing.close_reason) {
            (Some(end), ..) | (None, Err(end), _) => Err(end),
            (None, Ok(()), Some(why)) => Err(End::Said(why)),
            (None, Ok(()), None) => Ok(read),
        }
    }

    async fn take(&mut self, event: Event, actions: &mut Vec<Action>) -> Result<(), End> {
        let guard = &mut self.guard;
        let now = guard.env.now();
        match event {
            Event::Inbound(Some(inbound)) => guard.connection.inbound(*inbound, now, actions),
            // The router has stopped: the node shuts down.
            Event::Inbound(None) => return Err(End::Said(CloseReason::GoAway)),
            Event::Nudge => guard.sweep(now, actions),
            Event::Frame(None) => return Err(End::Gone),
            Event::Frame(Some(Err(error))) => return Err(end_of(&error)),
            Event::Frame(Some(Ok(message))) => match (message, self.format) {
                (Message::Text(text), Format::Json) => {
                    guard.frame(self.format, text.as_bytes(), actions).await
                }
                (Message::Binary(bytes), Format::Msgpack) => {
                    guard.frame(self.format, &bytes, actions).await
                }
                (Message::Text(_) | Message::Binary(_), format) => {
                    guard.connection.bad_frame(BadFrame::OtherKind(format), actions);
                }
                (Message::Pong(payload), _) => {
                    guard.count(1, 0);
                    guard.connection.ponged(&payload, now, actions);
                }
                _ => {
                    guard.count(1, 0);
                    guard.connection.heard(now, actions);
                }
            },
        }
        Ok(())
    }

    /// Performs actions, and returns the frames to send.
    fn perform(&mut self, actions: Vec<Action>) -> TurnOutput {
        let guard = &mut self.guard;
        let mut outgoings =
            TurnOutput { said: FRAMES.with(SpareList::take), ..TurnOutput::default() };
        let mut queue = actions;
        let mut pings = false;
        while !queue.is_empty() {
            let mut failed = BTreeSet::new();
            let (mut links, mut checked) = (Vec::new(), Vec::new());
            for action in queue.drain(..) {
                audit_events::record(&action);
                action.limit().into_iter().for_each(traffic_metrics::limit_reached);
                match action {
                    Action::Tell(outgoing) => outgoings.said.push(outgoing),
                    Action::LookUp(request, users) => guard.look_up(request, users),
                    Action::Admit(request, addition) => {
                        let within = guard.env.limits.session.leader_wait;
                        guard.env.backend.admit(guard.id, request.0, *addition, within);
                    }
                    Action::Name(request, users) => guard.name(request, users),
                    Action::CreateLink(request, group) => {
                        links.push((request, guard.env.group_links.create(&group), group));
                    }
                    Action::CheckSubscription(request, subscription) => {
                        let key = guard.env.push_key(subscription.as_deref());
                        checked.push((request, subscription, key));
                    }
                    Action::Erase(request, conv, mid) => guard.erase(request, conv, mid),
                    Action::Signal(request, signal) => guard.signal(request, *signal),
                    Action::LeaderRequest(request) => failed.extend(guard.ask_leader(request)),
                    Action::Watch(shard) => guard.env.backend.watch(guard.id, shard),
                    Action::Unwatch(shard) => guard.env.backend.unwatch(guard.id, shard),
                    Action::Ping => pings = true,
                    Action::DeviceRemoved(..) => {}
                    Action::Answered(refused, took) => traffic_metrics::answered(refused, took),
                    Action::Close(why) => outgoings.close_reason = Some(why),
                }
            }
            let now = guard.env.now();
            for (request, link, group) in links {
                guard.connection.link_created(request, group, link, now, &mut queue);
            }
            for (request, subscription, key) in checked {
                guard.connection.subscription_checked(request, subscription, key, now, &mut queue);
            }
            for shard in failed {
                let is_linked = guard.env.backend.reaches_leader(shard);
                guard.connection.leader_failed(shard, is_linked, now, &mut queue);
            }
        }
        ACTIONS.with(|spare| spare.keep(queue));
        let order = &mut guard.connection.order;
        pings |= order.needs_ping(guard.env.now().running);
        outgoings.ping = pings.then(|| order.ping_number());
        outgoings
    }

    /// Returns whether frames can share the system call of the reply to a message in flight.
    /// Without a reply, they leave at the next check of the session's timeouts.
    fn can_hold(&self, output: &TurnOutput) -> bool {
        let session = self.guard.connection.session();
        (self.holds_frames || !output.said.is_empty())
            && session.has_messages_in_flight()
            && output.ping.is_none()
            && output.said.iter().all(|outgoing| outgoing.can_wait(session.device()))
    }

    async fn write(&mut self, outgoings: &TurnOutput) -> Result<(), End> {
        let session = &self.guard.connection.session;
        let encoder = Encoder { format: self.format, device: session.device() };
        let (ws, format, holds) = (&mut self.ws, self.format, self.holds_frames);
        let messages = outgoings.said.iter().filter(|outgoing| outgoing.is_message()).count();
        let mut write = pin!(async {
            for outgoing in &outgoings.said {
                ws.feed(message(format, encoder.tell(outgoing))).await?;
            }
            if let Some(ping) = outgoings.ping {
                ws.feed(Message::Ping(Bytes::copy_from_slice(&ping.to_be_bytes()))).await?;
            }
            if holds { Ok(()) } else { ws.flush().await }
        });
        // Nearly all writes end at once, and need no timer.
        let written = match write.as_mut().now_or_never() {
            Some(written) => Ok(written),
            None => {
                self.guard.connection.place.step_aside();
                timeout(self.guard.env.limits.flush, write).await
            }
        };
        match written {
            Ok(Ok(())) => {
                traffic_metrics::delivered(messages);
                Ok(())
            }
            // Unsent frames also block the close frame. The node still tries to send it.
            Err(_) => Err(End::SaidOnly(CloseReason::SlowConsumer)),
            Ok(Err(_)) => Err(End::Gone),
        }
    }
}

/// Whether a turn has read all frames that were ready.
enum Read {
    All,
    Some,
}

/// Result of a turn.
#[derive(Default)]
struct TurnOutput {
    said: Vec<Outgoing>,
    ping: Option<u64>,
    close_reason: Option<CloseReason>,
}

impl ConnectionGuard {
    /// Checks the timeouts of the connection. Those of a waiting session depend on the links.
    fn sweep(&mut self, now: Now, actions: &mut Vec<Action>) {
        let session = &mut self.connection.session;
        if session.next_tick().is_some_and(|at| at <= now.running) {
            session.set_cut_off(self.env.backend.is_cut_off(session.shard()), now.running);
        }
        self.connection.sweep(now, actions);
    }

    /// Sends a request to a shard leader. Returns the shard if no leader can be reached.
    fn ask_leader(&self, request: LeaderRequest) -> Option<ShardId> {
        let shard = request.shard;
        self.env.backend.ask_leader(request).is_err().then_some(shard)
    }

    fn look_up(&self, request: RequestRef, users: Vec<UserId>) {
        let within = self.env.limits.session.leader_wait;
        self.env.backend.look_up(self.id, request.0, users, within);
    }

    fn name(&self, request: RequestRef, users: Vec<UserId>) {
        if let Some(by) = self.connection.session().user() {
            self.env.backend.name(self.id, request.0, users, by.clone());
        }
    }

    fn signal(&self, request: RequestRef, signal: Signal) {
        let within = self.env.limits.session.leader_wait;
        self.env.backend.signal(self.id, request.0, signal, within);
    }

    fn erase(&self, request: RequestRef, conv: Conversation, mid: MessageId) {
        let within = self.env.limits.session.leader_wait;
        if let Some(by) = self.connection.session().user() {
            self.env.backend.erase(self.id, request.0, by.clone(), conv, mid, within);
        }
    }

    async fn frame(&mut self, format: Format, bytes: &[u8], actions: &mut Vec<Action>) {
        let mut frame = match decode(format, bytes) {
            Ok(frame) => frame,
            Err(why) => return self.connection.bad_frame(BadFrame::Unparsable(why), actions),
        };
        if let Ok(Request::Auth(login)) = &frame.request {
            self.connection.place.step_aside();
            // Without an answer in time, the token is refused.
            let prepared = self.env.tokens.prepare(&login.token);
            let _late = timeout(self.env.limits.auth_deadline, prepared).await;
        }
        let (env, user_slot, own) = (&self.env, &mut self.user_slot, &mut self.slot);
        let mut earned = Duration::ZERO;
        let now = env.now();
        if let Some(slot) = user_slot {
            frame.request = frame.request.and_then(|it| slot.admit(it, &env.limits, now.running));
        }
        let admit = |token: &str| {
            let verified: VerifiedToken = env.tokens.verify(token)?;
            // With a newer token, an authenticated connection keeps its slot.
            if user_slot.is_none() {
                let max = env.limits.sockets_per_user_max;
                let slot = env.registry.take_user_slot(&verified.user, max);
                *user_slot = Some(slot.ok_or(NotAdmitted::TooMany)?);
                own.is_known();
                earned = env.admission.pause_of(&verified.user);
            }
            if let Some(report) = self.report.take() {
                let _stopping = report.send(shard_of(&verified.user, env.backend.shards()));
            }
            Ok(verified)
        };
        let weight = frame.request.as_ref().map_or(10, |it| weight_of(it, env.limits.frames_burst));
        let cost = frame.request.as_ref().ok().map(cost_of);
        self.connection.frame(frame, &env.limits, now, admit, actions);
        self.count(weight, bytes.len());
        self.throttle.pause_for(earned);
        cost.into_iter().for_each(|cost| self.pay(cost));
    }

    fn take_inbound(&mut self, actions: &mut Vec<Action>) {
        let mut now = None;
        for _ in 0..INBOUND_AT_ONCE {
            let Some(inbound) = self.inbox.next() else { break };
            let now = *now.get_or_insert_with(|| self.env.now());
            self.connection.inbound(*inbound, now, actions);
        }
    }

    /// Returns whether the connection reads, and the window of its account permits it. A connection
    /// can always have one request in flight, so its own replies end each wait for the window.
    fn takes_frames(&mut self) -> bool {
        let (in_flight, now) = (&mut self.connection.in_flight, || self.env.now().running);
        if in_flight.take_progress() {
            self.progress_at = now();
        }
        let has_room = in_flight.len() == 0
            || self.window.as_ref().is_none_or(|window| window.has_room())
            || now() >= self.progress_at + STALL;
        has_room && self.connection.reads()
    }

    /// Counts the newest request in the window of the account, if it waits for a reply.
    fn pay(&mut self, cost: Cost) {
        let Connection { session, in_flight, .. } = &mut self.connection;
        let (Some(user), Some(place)) = (session.user(), in_flight.unpaid()) else { return };
        let window = self.window.get_or_insert_with(|| self.env.admission.window(user));
        let (ticket, pause) = window.begin(cost);
        *place = Some(ticket);
        self.throttle.pause_for(pause);
    }

    /// Counts a frame for the rates of the account.
    fn count(&mut self, weight: u32, bytes: usize) {
        let (Some(slot), env) = (&self.user_slot, &self.env) else { return };
        let frame = Traffic { weight, bytes: u32::try_from(bytes).unwrap_or_default() };
        self.throttle.count(frame, |all| slot.charge(all, &env.limits, env.now().running));
    }
}

fn message(format: Format, bytes: Vec<u8>) -> Message {
    match format {
        // The encoder writes valid UTF-8. In case of an error, the client gets an empty message.
        Format::Json => Message::Text(Utf8Bytes::try_from(bytes).unwrap_or_default()),
        Format::Msgpack => Message::Binary(Bytes::from(bytes)),
    }
}

/// Converts a WebSocket error into the reason why the connection ends.
fn end_of(error: &WsError) -> End {
    match error {
        WsError::Capacity(_) => End::SaidOnly(CloseReason::TooBig),
        WsError::Protocol(ProtocolError::ResetWithoutClosingHandshake) => End::Gone,
        WsError::Protocol(_) | WsError::Utf8(_) => {
            End::SaidOnly(CloseReason::BadFrame(BadFrame::WebSocket))
        }
        _ => End::Gone,
    }
}
