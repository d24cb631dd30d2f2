//! Sockets: client connections of a simulated node, with the production session and order rules.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use actors::ids::{Cid, SessionId};
use actors::inbox::{Inbox, inbox};
use actors::message::{Refusal, Send};
use actors::packet::{Answer, Question, ShardEvent, Verdict};
use actors::router::Inbound;
use actors::session::message_order::{Cause, Mark, Order, SendError};
use actors::session::{Output as Told, RequestRef, Session};

use super::defects::Defect;
use super::environment::{At, Environment, Event, Plant, Up};
use super::host::Recipient;
use super::node::Node;

/// Interval of the checks of a session, in microseconds.
const SESSION_TICK: u64 = 200_000;
/// Longest wait of deferred work on a busy node, in microseconds.
const ADMITTED_WITHIN: u64 = 500_000;
/// Number of admissions from which one finds the node busy.
const BUSY_ONCE_IN: u64 = 8;

/// Client connection.
pub(crate) struct Socket {
    pub(crate) session: Session,
    id: SessionId,
    frames: VecDeque<Frame>,
    pub(crate) events: Inbox<Box<Inbound>>,
    /// Number of events that `Node::ready` contains.
    pub(crate) counted: usize,
    pub(crate) client: usize,
    pub(crate) connection: u64,
    /// Messages in flight.
    asked: BTreeMap<RequestRef, Mark>,
    /// No ping extends its holds, as if each pong overtook the client's send queue.
    order: Order<Refused>,
    /// Whether an `At::Admit` is scheduled.
    awaits_admission: bool,
}

/// Refusal of a message. Simulated clients choose their own time for the next attempt.
#[derive(Debug, Clone, Copy)]
struct Refused(Refusal);

impl SendError for Refused {
    fn missing_predecessor() -> Self {
        Self(Refusal::Overloaded)
    }

    fn retry_after(&self) -> Option<Duration> {
        self.0.retry().then_some(Duration::ZERO)
    }

    fn with_retry_after(&self, _: Duration) -> Self {
        *self
    }
}

pub(crate) enum Frame {
    Client(Up),
    Tick,
    /// The node has time for the deferred work of the session.
    Admit,
}

impl Node {
    pub(crate) fn accept(&mut self, client: usize, connection: u64, env: &mut Environment) -> u64 {
        let (sender, events) = inbox();
        let id = self.router.open_session(sender);
        let session = Session::new(id, env.shards, Arc::clone(&self.limits)).deferring();
        let (frames, asked, order) = (VecDeque::new(), BTreeMap::new(), Order::default());
        let (counted, awaits_admission) = (0, false);
        let socket = Socket {
            session,
            id,
            frames,
            events,
            counted,
            client,
            connection,
            asked,
            order,
            awaits_admission,
        };
        self.sockets.insert(id.count, socket);
        let tick = At::SessionTick(id.count);
        env.after(SESSION_TICK, Event::Node(self.index, self.boot, tick));
        id.count
    }

    pub(crate) fn frame(&mut self, count: u64, frame: Frame) {
        if let Some(socket) = self.sockets.get_mut(&count) {
            socket.frames.push_back(frame);
            self.ready.push(Recipient::Frame(count));
        }
    }

    /// Handles an event from the router.
    pub(crate) fn event_turn(&mut self, count: u64, env: &mut Environment) {
        let now = self.now();
        let Some(socket) = self.sockets.get_mut(&count) else { return };
        let Some(event) = socket.events.next() else { return };
        socket.counted -= 1;
        let says_free = env.plant == Plant::SaysFree;
        self.session(count, env, |session, out| match *event {
            Inbound::Tell(mut tell) => {
                if says_free {
                    say_free(&mut tell);
                }
                session.tell(tell, now, out);
            }
            Inbound::LeaderChanged(shard) => session.leader_changed(shard, now, out),
            Inbound::MajorityLost => session.set_cut_off(true, now),
            other => panic!("unexpected event: {other:?}"),
        });
    }

    /// Handles a frame from the client, or the timer of the session.
    pub(crate) fn frame_turn(&mut self, count: u64, env: &mut Environment) {
        let now = self.now();
        let Some(socket) = self.sockets.get_mut(&count) else { return };
        let up = match socket.frames.pop_front() {
            Some(Frame::Client(up)) => up,
            Some(Frame::Tick) => {
                let tick = At::SessionTick(count);
                env.after(SESSION_TICK, Event::Node(self.index, self.boot, tick));
                if socket.session.next_tick().is_none_or(|at| now < at) {
                    return;
                }
                env.session_work += 1;
                socket.session.set_cut_off(self.router.is_cut_off(socket.session.shard()), now);
                return self.session(count, env, |session, out| session.tick(now, out));
            }
            Some(Frame::Admit) => {
                socket.awaits_admission = false;
                return self.session(count, env, |session, out| session.begin(now, out));
            }
            None => return,
        };
        if let Up::Send(request, send, after) = &up
            && let Err(Refused(refusal)) = socket.admit(*request, send, after.as_ref(), now, env)
        {
            let told = Told::Sent { request: *request, result: Err(refusal) };
            let frame = Event::Client(socket.client, socket.connection, Box::new(told));
            return env.socket(socket.client, false, frame);
        }
        let gone = matches!(up, Up::Gone);
        self.session(count, env, |session, out| match up {
            Up::Ack(n) => session.ack(n, out).expect("clients only acknowledge received entries"),
            Up::Read(conv, seq) => session.read(conv, seq, now, out).unwrap(),
            Up::Alive => session.alive(now, out),
            Up::Watch(request, users) => session.watch(request, users, now, out),
            Up::Typing(to) => session.typing(&to, true, out),
            Up::Send(request, send, _) => session.send(request, send, now, out),
            Up::Call(request, group, call) => {
                let (by, call) = (session.user().cloned().unwrap(), Box::new(call));
                let question = Question::Group { by, call };
                session.question_group(request, &group, question, now, out);
            }
            Up::Gone => session.close(out),
        });
        if gone && let Some(socket) = self.sockets.remove(&count) {
            self.router.close_session(socket.id);
        }
    }

    pub(crate) fn session(
        &mut self,
        count: u64,
        env: &mut Environment,
        act: impl FnOnce(&mut Session, &mut Vec<Told>),
    ) {
        let now = self.now();
        let Some(socket) = self.sockets.get_mut(&count) else { return };
        let mut out = Vec::new();
        act(&mut socket.session, &mut out);
        socket.session.check();
        let mut out = VecDeque::from(out);
        while let Some(output) = out.pop_front() {
            match output {
                Told::LeaderRequest(request) => {
                    let shard = request.shard;
                    env.session_work += 1;
                    if self.router.ask_leader(request).is_err() {
                        let mut more = Vec::new();
                        match self.router.reaches_leader(shard) {
                            true => socket.session.link_full(shard, now, &mut more),
                            false => socket.session.leader_failed(shard, now, &mut more),
                        }
                        out.extend(more);
                    }
                }
                Told::Watch(shard) => self.router.watch(socket.id, shard),
                Told::Unwatch(shard) => self.router.unwatch(socket.id, shard),
                output => {
                    if let Told::Sent { request, result } = &output {
                        socket.answered(*request, result.err(), now);
                    }
                    let frame = Event::Client(socket.client, socket.connection, Box::new(output));
                    env.socket(socket.client, false, frame);
                }
            }
        }
        if socket.session.deferred_work().is_some()
            && !std::mem::replace(&mut socket.awaits_admission, true)
        {
            let is_busy = !env.network.is_calm && env.rng.one_in(BUSY_ONCE_IN);
            let wait = env.rng.between(1, if is_busy { ADMITTED_WITHIN } else { 100 });
            env.after(wait, Event::Node(self.index, self.boot, At::Admit(count)));
        }
    }
}

impl Socket {
    /// Checks the order of a message. An overloaded node also refuses some at random.
    fn admit(
        &mut self,
        request: RequestRef,
        send: &Send,
        after: Option<&Cid>,
        now: Duration,
        env: &mut Environment,
    ) -> Result<(), Refused> {
        let mark = self.order.mark(&send.to, &send.cid, after.map(Cid::as_str));
        self.order.may(mark, now)?;
        if env.defects.has(Defect::Overload) && env.rng.one_in(8) {
            let refused = Refused(Refusal::Overloaded);
            self.order.put_off(mark, &refused, Cause::NoSlot, now);
            return Err(refused);
        }
        self.order.under_way(mark);
        self.asked.insert(request, mark);
        Ok(())
    }

    fn answered(&mut self, request: RequestRef, refusal: Option<Refusal>, now: Duration) {
        let mark = self.asked.remove(&request).expect("each message gets one reply");
        self.order.answered(mark, refusal.map(Refused).as_ref(), now);
    }
}

/// Planted bug: reports every `cid` as unused.
fn say_free(tell: &mut ShardEvent) {
    let ShardEvent::Answer { answer: Ok(answer), .. } = tell else { return };
    match answer {
        Answer::Cids { taken, .. } => taken.fill(false),
        Answer::Reserved(reserved) => reserved.verdicts.fill(Verdict::Granted),
        _ => {}
    }
}
