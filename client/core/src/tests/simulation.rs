//! Simulation: the rules against a simulated node, with faults on demand.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use serde_json::{Value, json};

use super::recorder::{Input, Recorder};
use crate::events::Event;
use crate::protocol::{Fault, Letter, Request, Resume};
use crate::rules::{Acks, Effect, Settings};

/// Step of the simulation.
#[derive(Debug, Clone, Copy)]
pub(super) enum Step {
    /// The client sends a message to this user.
    Send(u8),
    /// This user sends a message to the client.
    Receive(u8),
    /// This user reads the messages of the client.
    Receipt(u8),
    /// The client receives one frame, and then the node one request.
    Pass,
    /// All requests and frames arrive.
    Exchange,
    /// The application stores all events that it has received.
    Store,
    Wait(u16),
    /// Time passes until the next timer of the client.
    Timer,
    LoseReply,
    LoseEvent,
    RepeatEvent,
    /// The next two frames change places, if they are numbered events.
    SwapEvents,
    Cut,
    /// The node closes the connection.
    Close(u16),
    /// The node refuses the next message for good.
    RefuseMessage,
    /// The node refuses the next messages temporarily.
    DelayMessages(u8),
    /// The node refuses the next request that is no message.
    RefuseRequest {
        retry: bool,
    },
    /// The node refuses the next login, and closes the connection with this code.
    RefuseLogin(u16),
    /// The next connection attempts fail.
    Unreachable(u8),
    /// The node refuses the password of the next connection attempt.
    RefusePassword {
        retry: bool,
    },
    /// The node ignores all requests until the next connection.
    Freeze,
    GoAway,
    /// The node sends an event without a number.
    Typing,
    /// The node refuses a request without an id.
    Complain,
    /// The node replaces the log of the user.
    NewLog,
    /// The node deletes the events so far.
    Trim,
    Withdraw,
    Read(u8),
    Ask,
    Insist,
    Tell,
    RenewToken,
    Reconnect,
    Shut,
}

enum FromNode {
    Frame(Value),
    Close(u16),
}

impl FromNode {
    fn frame(&self) -> Option<&Value> {
        match self {
            Self::Frame(frame) => Some(frame),
            Self::Close(_) => None,
        }
    }
}

pub(super) fn settings() -> Settings {
    Settings {
        device: "d".into(),
        renewable: false,
        nodes: 1,
        window: 3,
        outbox_max: 1_000,
        acks: Acks::Manual,
    }
}

/// One client and one node.
pub(super) struct Simulation {
    pub(super) client: Recorder,
    now: Duration,
    /// Random number for the rules.
    pub(super) chance: f64,
    to_node: VecDeque<Request>,
    to_client: VecDeque<FromNode>,
    /// Events of the user, by their numbers minus 1.
    pub(super) log: Vec<Value>,
    epoch: u32,
    /// Number of deleted events.
    trimmed: u64,
    /// `seq` of each accepted message, by its `cid`.
    pub(super) accepted: BTreeMap<String, u64>,
    seqs: BTreeMap<String, u64>,
    /// Number of messages that the client has sent.
    pub(super) sent: u64,
    pub(super) answered: BTreeMap<u64, Result<u64, Fault>>,
    pub(super) received: Vec<u64>,
    /// Refused messages of each conversation, oldest first.
    held: BTreeMap<String, VecDeque<String>>,
    acked: u64,
    is_attached: bool,
    is_frozen: bool,
    refuse_message: bool,
    delay_messages: u8,
    refuse_request: Option<Value>,
    refuse_login: Option<u16>,
    refuse_password: Option<Fault>,
    unreachable: u8,
    reads: u64,
}

impl Simulation {
    pub(super) fn new(settings: Settings) -> Self {
        let mut simulation = Self {
            client: Recorder::new(settings, None),
            now: Duration::ZERO,
            chance: 0.5,
            to_node: VecDeque::new(),
            to_client: VecDeque::new(),
            log: Vec::new(),
            epoch: 0,
            trimmed: 0,
            accepted: BTreeMap::new(),
            seqs: BTreeMap::new(),
            sent: 0,
            answered: BTreeMap::new(),
            received: Vec::new(),
            held: BTreeMap::new(),
            acked: 0,
            is_attached: false,
            is_frozen: false,
            refuse_message: false,
            delay_messages: 0,
            refuse_request: None,
            refuse_login: None,
            refuse_password: None,
            unreachable: 0,
            reads: 0,
        };
        simulation.call(Input::Start);
        simulation
    }

    /// Replaces the stopped client by the next one, which resumes at the stored position.
    pub(super) fn restart(&mut self, settings: Settings) {
        let resume = self.client.rules.position();
        let lines = std::mem::take(&mut self.client.lines);
        self.client = Recorder::new(settings, resume);
        self.client.lines.splice(0..0, lines);
        self.answered.clear();
        self.call(Input::Start);
    }

    fn call(&mut self, input: Input) {
        for effect in self.client.call(input, self.now, self.chance) {
            self.perform(effect);
        }
    }

    fn perform(&mut self, effect: Effect) {
        match effect {
            Effect::Dial { .. } => {
                self.disconnect();
                if self.unreachable > 0 || self.refuse_password.is_some() {
                    self.unreachable = self.unreachable.saturating_sub(1);
                    let fault = self.refuse_password.take();
                    return self.call(Input::DialFailed(fault));
                }
                self.call(Input::Dialed("t"));
                let d = json!({"node": "a", "heartbeat_ms": 5_000, "nodes": ["http://a:1"]});
                self.push(json!({"ev": "hello", "d": d}));
            }
            Effect::HangUp => self.disconnect(),
            Effect::Write(request) => self.to_node.push_back(request),
            Effect::Tell(event) => match event {
                // The first `n` events are lost for this client.
                Event::Fresh { n, .. } => self.received = (1..=n).collect(),
                Event::Connected { n, .. } if self.received.is_empty() => {
                    self.received = (1..=n).collect();
                }
                event => self.received.extend(event.n()),
            },
            Effect::Answer { number, result } => {
                let result = result.map(|accepted| accepted.seq);
                let before = self.answered.insert(number, result);
                assert_eq!(before, None, "a message is answered once");
            }
            _ => {}
        }
    }

    fn disconnect(&mut self) {
        self.to_node.clear();
        self.to_client.clear();
        (self.is_attached, self.is_frozen) = (false, false);
    }

    fn push(&mut self, frame: Value) {
        self.to_client.push_back(FromNode::Frame(frame));
    }

    fn push_from(&mut self, after: u64) {
        for (i, event) in self.log.iter().enumerate().skip(after as usize) {
            let mut frame = event.clone();
            frame["n"] = json!(i + 1);
            self.to_client.push_back(FromNode::Frame(frame));
        }
    }

    /// Appends an event to the log, and sends it to a connected client.
    fn append(&mut self, ev: &str, d: Value) {
        self.log.push(json!({"ev": ev, "d": d}));
        if self.is_attached {
            self.push_from(self.log.len() as u64 - 1);
        }
    }

    fn pass(&mut self) {
        match self.to_client.pop_front() {
            Some(FromNode::Frame(frame)) => self.call(Input::Arrived(frame)),
            Some(FromNode::Close(code)) => self.close(Some(code)),
            None => {}
        }
        if let Some(request) = self.to_node.pop_front()
            && !self.is_frozen
        {
            self.node(request);
        }
    }

    fn close(&mut self, code: Option<u16>) {
        self.disconnect();
        self.call(Input::Closed(code));
    }

    fn node(&mut self, request: Request) {
        match request {
            Request::Auth { id, resume, .. } => self.log_in(id, resume),
            Request::Send { id, letter } => self.accept(id, &letter),
            Request::Ack { n } | Request::Ping { n: Some(n) } => {
                assert!(n <= self.received.len() as u64, "acknowledged before it was received");
                self.acked = self.acked.max(n);
                self.pong();
            }
            Request::Ping { n: None } => self.pong(),
            Request::Pull { id, after, .. } => {
                self.push_from(after);
                self.reply(id, json!({}));
            }
            Request::Read { id, .. } | Request::Other { id: Some(id), .. } => {
                match self.refuse_request.take() {
                    Some(err) => self.refuse(id, &err),
                    None => self.reply(id, json!({"later": 1})),
                }
            }
            Request::Other { id: None, .. } => {}
        }
    }

    fn refuse(&mut self, id: u64, err: &Value) {
        self.push(json!({"re": id.to_string(), "err": err}));
    }

    fn reply(&mut self, id: u64, ok: Value) {
        self.push(json!({"re": id.to_string(), "ok": ok}));
    }

    fn pong(&mut self) {
        let d = json!({"head": self.log.len()});
        self.push(json!({"ev": "pong", "d": d}));
    }

    fn log_in(&mut self, id: u64, resume: Option<Resume>) {
        if let Some(code) = self.refuse_login.take() {
            let err = match code {
                4001 => err("unavailable", true),
                4300 => err("bad_request", false),
                _ => err("unauthenticated", false),
            };
            self.refuse(id, &err);
            // A connection with an older token stays open.
            if !self.is_attached {
                self.to_client.push_back(FromNode::Close(code));
            }
            return;
        }
        self.held.clear();
        let epoch = format!("e{}", self.epoch);
        let known = resume.as_ref().filter(|resume| resume.epoch == epoch);
        let n = known.map_or(self.acked, |resume| resume.n).max(self.trimmed);
        let resumed = known.is_some_and(|resume| resume.n == n);
        let head = self.log.len();
        let mut ok = json!({"epoch": epoch, "n": n, "head": head,
            "resumed": resumed});
        if resume.is_some() && !resumed {
            ok["reason"] = json!(if known.is_some() { "trimmed" } else { "unknown_epoch" });
        }
        if resumed || self.is_attached {
            ok["heartbeat_ms"] = json!(if self.is_attached { 6_000 } else { 4_000 });
        }
        self.reply(id, ok);
        if !std::mem::replace(&mut self.is_attached, true) {
            self.push_from(n);
            self.push(json!({"ev": "caught_up", "d": {"n": head}}));
        }
    }

    fn accept(&mut self, id: u64, letter: &Letter) {
        // Like a real node: after a temporary refusal, other messages of the conversation are
        // refused until the client has repeated all refused ones, oldest first.
        let refused = self.held.entry(letter.to.clone()).or_default();
        let held = refused.front().is_some_and(|cid| *cid != letter.cid);
        let dup = self.accepted.contains_key(&letter.cid);
        if !dup && (held || self.delay_messages > 0) {
            self.delay_messages = self.delay_messages.saturating_sub(1);
            if !refused.contains(&letter.cid) {
                refused.push_back(letter.cid.clone());
            }
            return self.refuse(id, &err("unavailable", true));
        }
        if !held {
            refused.pop_front();
        }
        if !dup && std::mem::take(&mut self.refuse_message) {
            return self.refuse(id, &err("blocked", false));
        }
        if !dup {
            let seq = self.next_seq(&format!("to {}", letter.to));
            self.accepted.insert(letter.cid.clone(), seq);
        }
        let (mid, seq) = (format!("m-{}", letter.cid), self.accepted[&letter.cid]);
        self.reply(id, json!({"mid": mid, "seq": seq, "dup": dup}));
        if !dup {
            let d = json!({"mid": mid, "conv": letter.to, "seq": seq, "cid": letter.cid});
            self.append("sent", d);
        }
    }

    fn next_seq(&mut self, direction: &str) -> u64 {
        let seq = self.seqs.entry(direction.to_owned()).or_default();
        *seq += 1;
        *seq
    }

    pub(super) fn step(&mut self, step: Step) {
        match step {
            Step::Receive(user) => {
                let seq = self.next_seq(&format!("from {user}"));
                let d = json!({"mid": format!("m-{user}-{seq}"), "conv": format!("u:{user}"),
                    "from": user.to_string(), "seq": seq, "kind": "text", "body": "hi"});
                self.append("message", d);
            }
            Step::Receipt(user) => {
                let conv = format!("u:{user}");
                let seq = self.seqs.get(&format!("to {conv}")).copied().unwrap_or(0);
                let d = json!({"conv": conv, "by": user.to_string(), "delivered": seq,
                    "read": seq / 2});
                self.append("receipt", d);
            }
            Step::Pass => self.pass(),
            Step::Exchange => {
                while !self.to_node.is_empty() || !self.to_client.is_empty() {
                    self.pass();
                }
            }
            Step::Wait(ms) => {
                self.now += Duration::from_millis(ms.into());
                self.call(Input::Due);
            }
            Step::Timer => {
                self.now = self.client.rules.wake().map_or(self.now, |at| at.max(self.now));
                self.call(Input::Due);
            }
            // A node that sends events has answered the login before.
            Step::LoseReply => {
                self.lose(|frame| frame["re"].is_string() && frame["ok"]["n"].is_null())
            }
            Step::LoseEvent => self.lose(is_event),
            Step::RepeatEvent => self.repeat_event(),
            Step::SwapEvents => {
                let events =
                    self.to_client.iter().take_while(|packet| packet.frame().is_some_and(is_event));
                if events.count() > 1 {
                    self.to_client.swap(0, 1);
                }
            }
            Step::Cut => self.close(None),
            Step::Close(code) => self.to_client.push_back(FromNode::Close(code)),
            Step::RefuseMessage => self.refuse_message = true,
            Step::DelayMessages(count) => self.delay_messages = count,
            Step::RefuseRequest { retry } => {
                self.refuse_request = Some(err("rate_limited", retry));
            }
            Step::RefuseLogin(code) => self.refuse_login = Some(code),
            Step::Unreachable(attempts) => self.unreachable = attempts,
            Step::RefusePassword { retry } => {
                let fault = Fault::here("rate_limited", "too many logins", retry);
                self.refuse_password = Some(Fault { retry_after_ms: Some(700), ..fault });
            }
            Step::Freeze => self.is_frozen = true,
            Step::GoAway => {
                let d = json!({"wait_ms": 300, "url": "http://b:1"});
                self.push(json!({"ev": "goaway", "d": d}));
            }
            Step::Typing => {
                self.push(json!({"ev": "typing", "d": {"conv": "u:1", "from": "1", "on": true}}));
            }
            Step::Complain => self.push(json!({"re": null, "err": err("rate_limited", true)})),
            Step::NewLog => self.replace_log(),
            Step::Trim => self.trimmed = self.log.len() as u64,
            step => self.call_client(step),
        }
    }

    /// Calls the client like an application.
    fn call_client(&mut self, step: Step) {
        let input = match step {
            Step::Send(user) => {
                self.sent += 1;
                let cid = format!("c{}", self.sent);
                Input::Send(Letter::text(&format!("u:{user}"), cid, "hi"))
            }
            Step::Store => Input::Ack(self.received.len() as u64),
            Step::Withdraw => Input::Withdraw,
            Step::Read(user) => {
                self.reads += 1;
                Input::Read(format!("u:{user}"), self.reads)
            }
            Step::Ask => Input::Ask("device.list", json!({})),
            Step::Insist => Input::Insist("group.create", json!({"cid": "g"})),
            Step::Tell => Input::Tell("typing", json!({"to": "u:1", "on": true})),
            Step::RenewToken => Input::RenewToken("newer"),
            Step::Reconnect => Input::Reconnect,
            Step::Shut => Input::Shut,
            _ => unreachable!("a step of the node"),
        };
        self.call(input);
    }

    fn replace_log(&mut self) {
        // Deleted events, so that the others have high numbers.
        self.log = vec![Value::Null; 62];
        (self.acked, self.trimmed) = (0, 62);
        self.epoch += 1;
        self.to_client.push_back(FromNode::Close(4200));
    }

    /// Loses the next such frame.
    fn lose(&mut self, is_lost: impl Fn(&Value) -> bool) {
        let at = self.to_client.iter().position(|packet| packet.frame().is_some_and(&is_lost));
        at.and_then(|at| self.to_client.remove(at));
    }

    fn repeat_event(&mut self) {
        let mut frames = self.to_client.iter().filter_map(FromNode::frame);
        let event = frames.find(|frame| is_event(frame)).cloned();
        self.to_client.extend(event.map(FromNode::Frame));
    }

    /// Stops all faults. Time passes until each message is answered and delivered.
    pub(super) fn settle(&mut self) {
        self.delay_messages = 0;
        for _ in 0..20_000 {
            self.pass();
            if !self.to_node.is_empty() || !self.to_client.is_empty() {
                continue;
            }
            if self.answered.len() as u64 == self.sent && self.received.len() == self.log.len() {
                return;
            }
            self.step(Step::Store);
            assert!(self.client.rules.wake().is_some(), "the client waits for nothing");
            self.step(Step::Timer);
        }
        panic!("the simulation did not settle: {:?}", self.client.rules);
    }
}

fn is_event(frame: &Value) -> bool {
    frame["n"].is_u64()
}

fn err(code: &str, retry: bool) -> Value {
    let mut err = json!({"code": code, "message": "", "retry": retry});
    if retry {
        err["retry_after_ms"] = json!(200);
    }
    err
}
