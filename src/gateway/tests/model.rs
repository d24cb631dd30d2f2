//! Gateway model: a node with one gateway, simulated shard leaders and clients.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use actors::clock;
use actors::ids::{
    BootId, Conversation, DeviceId, Epoch, Kind, MessageId, NodeId, Number, Seq, SessionId,
    ShardId, Timestamp, UserId,
};
use actors::inbox;
use actors::message::access::Grant;
use actors::message::{
    Accepted, Content, DeviceInfo, Entry, EntryKind, Extra, Position, Refusal, Resumed,
};
use actors::packet::{
    Cost, GetAccess, LeaderRequest, ListDevices, Presence, PresenceRequest, Question, Reserve,
    Reserved, ShardEvent, ShardRequest, Signal, Verdict,
};
use actors::router::{Addition, Inbound, NoLeader, NotAdded};
use futures_util::future::BoxFuture;
use futures_util::{SinkExt, StreamExt};
use serde_json::{Value, json};
use tokio::io::DuplexStream;
use tokio::time::{sleep, timeout};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::Role;
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use tokio_tungstenite::tungstenite::{Bytes, Message};

use crate::accounts::tests::{done, reply};
use crate::auth::TokenSource;
use crate::gateway::{
    Backend, ConnectionRegistry, Format, GatewayEnv, Limits, TokenRefused, Tokens, VerifiedToken,
    serve,
};

/// Shard leader that answers every request at once, unless a test changes its behaviour.
#[derive(Default)]
pub(super) struct Model {
    newest: AtomicU64,
    inboxes: Mutex<BTreeMap<SessionId, inbox::Sender<Box<Inbound>>>>,
    pub(super) down: AtomicBool,
    pub(super) silent: AtomicBool,
    pub(super) refusal: Mutex<Option<Refusal>>,
    pub(super) heard: Mutex<Vec<ShardRequest>>,
}

impl Model {
    pub(super) fn tell_all(&self, inbound: &Inbound) {
        for inbox in self.inboxes.lock().unwrap().values() {
            inbox.send(Box::new(inbound.clone()));
        }
    }

    pub(super) fn push(&self, numbers: std::ops::RangeInclusive<u64>, body: &str) {
        let entries: Vec<_> = numbers.map(|n| entry(n, body)).collect();
        let head = entries.last().map_or(Number(0), |entry| entry.n);
        self.tell_all(&Inbound::Tell(ShardEvent::Entries { generation: 1, entries, head }));
    }

    pub(super) fn heard(&self, wanted: impl Fn(&ShardRequest) -> bool) -> bool {
        self.heard.lock().unwrap().iter().any(wanted)
    }
}

impl Backend for Model {
    fn shards(&self) -> u16 {
        4
    }

    fn open_session(&self, inbox: inbox::Sender<Box<Inbound>>) -> SessionId {
        let count = self.newest.fetch_add(1, Ordering::Relaxed);
        let id = SessionId { node: NodeId(1), boot: BootId(1), count };
        self.inboxes.lock().unwrap().insert(id, inbox);
        id
    }

    fn close_session(&self, id: SessionId) {
        self.inboxes.lock().unwrap().remove(&id);
    }

    fn ask_leader(&self, packet: LeaderRequest) -> Result<(), NoLeader> {
        if self.down.load(Ordering::Relaxed) {
            return Err(NoLeader);
        }
        self.heard.lock().unwrap().push(packet.ask.clone());
        if self.silent.load(Ordering::Relaxed) {
            return Ok(());
        }
        let inboxes = self.inboxes.lock().unwrap();
        let Some(inbox) = inboxes.get(&packet.session) else { return Ok(()) };
        for tell in answers(packet, *self.refusal.lock().unwrap()) {
            inbox.send(Box::new(Inbound::Tell(tell)));
        }
        Ok(())
    }

    fn look_up(&self, session: SessionId, request: u32, users: Vec<UserId>, _: Duration) {
        let unknown = Ok(users.into_iter().find(|user| user.as_str() == "nobody"));
        let inboxes = self.inboxes.lock().unwrap();
        if let Some(inbox) = inboxes.get(&session) {
            inbox.send(Box::new(Inbound::Looked { request, unknown }));
        }
    }

    fn admit(&self, session: SessionId, request: u32, addition: Addition, _: Duration) {
        let unknown = addition.users().find(|user| user.as_str() == "nobody").cloned();
        let result = match unknown {
            None => Ok(Box::new(addition)),
            user => Err(NotAdded { user, refusal: Refusal::NotFound }),
        };
        if let Some(inbox) = self.inboxes.lock().unwrap().get(&session) {
            inbox.send(Box::new(Inbound::Admitted { request, result }));
        }
    }

    fn name(&self, session: SessionId, request: u32, users: Vec<UserId>, _: UserId) {
        let names = users.into_iter().filter(|user| user.as_str() == "bob");
        let names = names.map(|user| (user, "Bob".into())).collect();
        let inboxes = self.inboxes.lock().unwrap();
        if let Some(inbox) = inboxes.get(&session) {
            inbox.send(Box::new(Inbound::Named { request, names }));
        }
    }

    fn signal(&self, session: SessionId, request: u32, signal: Signal, _: Duration) {
        let known = signal.conv.owner().as_str() == "bob";
        let told = if known { Ok(2) } else { Err(Refusal::NotFound) };
        let inboxes = self.inboxes.lock().unwrap();
        if let Some(inbox) = inboxes.get(&session) {
            inbox.send(Box::new(Inbound::Signalled { request, told }));
        }
    }

    fn erase(
        &self,
        session: SessionId,
        request: u32,
        _: UserId,
        conv: Conversation,
        _: MessageId,
        _: Duration,
    ) {
        let known = conv.owner().as_str() == "bob";
        let result = if known { Ok(()) } else { Err(Refusal::NotFound) };
        let inboxes = self.inboxes.lock().unwrap();
        if let Some(inbox) = inboxes.get(&session) {
            inbox.send(Box::new(Inbound::Erased { request, result }));
        }
    }

    fn watch(&self, _: SessionId, _: ShardId) {}

    fn unwatch(&self, _: SessionId, _: ShardId) {}
}

pub(super) fn answers(packet: LeaderRequest, refusal: Option<Refusal>) -> Vec<ShardEvent> {
    match packet.ask {
        ShardRequest::Attach { generation, .. } => {
            let head = Number(3);
            let (epoch, from, resumed) = (Epoch(1), Number(1), Resumed::NotAsked);
            let position = Position { epoch, from, head, resumed };
            let position = refusal.map_or(Ok(position), Err);
            let entries = vec![entry(2, "two"), entry(3, "three")];
            vec![
                ShardEvent::Attached { generation, position },
                ShardEvent::Entries { generation, entries, head },
                ShardEvent::CaughtUp { generation, head },
            ]
        }
        ShardRequest::Send { position, .. } => {
            let accepted =
                Accepted { mid: MessageId(2), seq: Seq(1), at: Timestamp(5), dup: false };
            let known = packet.user.as_str() != "g:x";
            let result = if known { Ok(accepted) } else { Err(Refusal::NotFound) };
            let result = refusal.map_or(result, Err);
            vec![ShardEvent::Sent { to: packet.user, position, result }]
        }
        ShardRequest::Pull { generation, after, .. } => {
            vec![ShardEvent::Pulled { generation, entries: vec![entry(after.0 + 1, "again")] }]
        }
        ShardRequest::Question { request, question: Question::Devices } => {
            let device = DeviceId::parse("phone").unwrap();
            let info = DeviceInfo {
                device,
                last_seen: Timestamp(8),
                acked: Number(3),
                label: None,
                connected: true,
            };
            vec![ShardEvent::Answer { request, answer: reply::<ListDevices>(vec![info]) }]
        }
        ShardRequest::Question { request, question: Question::Reserve { claims, .. } } => {
            let (verdicts, all) = (vec![Verdict::Granted; claims.len()], Some(Vec::new()));
            let reserved = Reserved { verdicts, all, credit: Cost::CREDIT_MAX };
            vec![ShardEvent::Answer { request, answer: reply::<Reserve>(reserved) }]
        }
        ShardRequest::Question { request, question: Question::RemoveDevice { device, .. } }
            if device.as_str() == "old" =>
        {
            vec![ShardEvent::Answer { request, answer: done() }]
        }
        // This answer has the wrong type.
        ShardRequest::Question { request, question: Question::Blocked } => {
            vec![ShardEvent::Answer { request, answer: done() }]
        }
        ShardRequest::Question { request, question: Question::Access } => {
            vec![ShardEvent::Answer { request, answer: reply::<GetAccess>(Box::default()) }]
        }
        ShardRequest::Question { request, .. } => {
            vec![ShardEvent::Answer { request, answer: Err(Refusal::NotFound) }]
        }
        ShardRequest::PresenceRequest(PresenceRequest::Watch { .. }) => {
            let known = packet.user.as_str() != "nobody";
            let there = Presence { online: true, last_seen: Some(Timestamp(8)) };
            let presence = if known { Ok(there) } else { Err(Refusal::NotFound) };
            vec![ShardEvent::Presence(packet.user, refusal.map_or(presence, Err))]
        }
        _ => Vec::new(),
    }
}

pub(super) fn entry(n: u64, body: &str) -> Entry {
    let kind = Kind::parse("text").unwrap();
    let content = Arc::new(Content { kind, body: body.into(), reply_to: None, extra: Extra::None });
    let what = EntryKind::Message {
        mid: MessageId(u128::from(n)),
        from: UserId::parse("bob").unwrap(),
        device: DeviceId::parse("d").unwrap(),
        seq: Seq(n),
        content,
    };
    Entry { n: Number(n), at: Timestamp(n), what }
}

/// Token verifier for the tokens `good`, `short` (expires soon) and `expired`. The token `broken`
/// causes a panic.
pub(super) struct SessionsSupervisor;

impl Tokens for SessionsSupervisor {
    fn prepare<'a>(&'a self, _: &'a str) -> BoxFuture<'a, ()> {
        Box::pin(std::future::ready(()))
    }

    fn verify(&self, token: &str) -> Result<VerifiedToken, TokenRefused> {
        let user = UserId::parse("alice").unwrap();
        let expires_at = |ms| clock::wall().after(Duration::from_millis(ms));
        let (by, grant) = (TokenSource::Issuer, Grant::default());
        match token {
            "good" => Ok(VerifiedToken {
                user,
                expires_at: expires_at(3_600_000),
                by,
                fresh_until: Timestamp(0),
                grant,
            }),
            "short" => Ok(VerifiedToken {
                user,
                expires_at: expires_at(50),
                by,
                fresh_until: Timestamp(0),
                grant,
            }),
            "expired" => Err(TokenRefused::Expired),
            "broken" => panic!("crash requested by a test"),
            _ => Err(TokenRefused::Invalid),
        }
    }
}

pub(super) struct Node {
    pub(super) env: Arc<GatewayEnv>,
    pub(super) model: Arc<Model>,
}

pub(super) fn node(change: impl FnOnce(&mut Limits)) -> Node {
    let mut limits = Limits::default();
    change(&mut limits);
    let started = clock::monotonic();
    let (registry, model) = (ConnectionRegistry::new(started), Arc::new(Model::default()));
    let sweeper = Arc::clone(&registry);
    tokio::spawn(async move {
        loop {
            sleep(Duration::from_millis(5)).await;
            sweeper.sweep();
        }
    });
    let env = GatewayEnv {
        backend: Arc::clone(&model) as Arc<dyn Backend>,
        workers: Arc::default(),
        tokens: Arc::new(SessionsSupervisor),
        registry,
        admission: Arc::default(),
        limits,
        group_links: super::super::GroupLinks::default(),
        web_push: None,
        server: "rookery/test".into(),
        node: "a".into(),
        started,
    };
    Node { env: Arc::new(env), model }
}

pub(super) struct Client(pub(super) WebSocketStream<DuplexStream>);

pub(super) const PATIENCE: Duration = Duration::from_secs(20);

impl Node {
    pub(super) async fn connect(&self, format: Format) -> Client {
        let (near, far) = tokio::io::duplex(16 * 1024);
        let slot = self.env.registry.take_slot(&self.env.limits, None, Duration::ZERO).unwrap();
        tokio::spawn(serve(far, format, Arc::clone(&self.env), slot, None));
        let ws = WebSocketStream::from_raw_socket(near, Role::Client, None).await;
        Client(ws)
    }

    /// Opens a connection, and returns the client after `caught_up`.
    pub(super) async fn open(&self) -> Client {
        let mut client = self.connect(Format::Json).await;
        client.hear().await;
        client.auth("good").await;
        for _ in 0..4 {
            client.hear().await;
        }
        client
    }

    pub(super) async fn until(&self, mut condition: impl FnMut(&Self) -> bool) {
        let wait = async {
            while !condition(self) {
                sleep(Duration::from_millis(2)).await;
            }
        };
        timeout(PATIENCE, wait).await.expect("in time");
    }
}

impl Client {
    pub(super) async fn say(&mut self, text: impl Into<String>) {
        let text: String = text.into();
        self.0.send(Message::text(text)).await.unwrap();
    }

    pub(super) async fn say_in_parts(&mut self, text: &str) {
        let (first, last) = text.as_bytes().split_at(text.len() / 2);
        let part = |bytes: &[u8], data, last| {
            Message::Frame(Frame::message(bytes.to_vec(), OpCode::Data(data), last))
        };
        self.0.send(part(first, Data::Text, false)).await.unwrap();
        self.0.send(Message::Ping(Bytes::new())).await.unwrap();
        sleep(Duration::from_millis(1)).await;
        self.0.send(part(last, Data::Continue, true)).await.unwrap();
    }

    pub(super) async fn ask(&mut self, id: &str, op: &str, d: Value) {
        self.say(json!({"id": id, "op": op, "d": d}).to_string()).await;
    }

    pub(super) async fn auth(&mut self, token: &str) {
        self.ask("a", "auth", json!({"token": token, "device": "phone"})).await;
    }

    pub(super) async fn hear(&mut self) -> Value {
        let mut next = self.0.next();
        let mut message = timeout(PATIENCE, next).await.expect("in time");
        while matches!(message, Some(Ok(Message::Ping(_) | Message::Pong(_)))) {
            next = self.0.next();
            message = timeout(PATIENCE, next).await.expect("in time");
        }
        match message {
            Some(Ok(Message::Text(text))) => serde_json::from_str(&text).expect("JSON"),
            Some(Ok(Message::Binary(bytes))) => rmp_serde::from_slice(&bytes).expect("msgpack"),
            other => panic!("expected a frame, got {other:?}"),
        }
    }

    /// Returns the close code, and ignores earlier frames.
    pub(super) async fn closed(&mut self) -> u16 {
        self.closed_because().await.0
    }

    /// Returns the close code and the reason, and ignores earlier frames.
    pub(super) async fn closed_because(&mut self) -> (u16, String) {
        loop {
            match timeout(PATIENCE, self.0.next()).await.expect("in time") {
                Some(Ok(Message::Close(Some(frame)))) => {
                    return (frame.code.into(), frame.reason.as_str().to_owned());
                }
                Some(Ok(_)) => {}
                other => panic!("expected a close frame, got {other:?}"),
            }
        }
    }
}
