//! Login tests: frames before `auth`, signs of life, and newer tokens on an open connection.

use std::sync::Arc;
use std::time::Duration;

use actors::ids::{BootId, DeviceId, Epoch, NodeId, Number, SessionId, Timestamp, UserId};
use actors::message::access::{Access, Grant, LoginId, Revocation};
use actors::message::{Position, Refusal, Resumed};
use actors::packet::{GetAccess, LeaderRequest, ShardEvent, ShardRequest};
use actors::router::Inbound;
use actors::session::Session;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::model::node;
use crate::accounts::tests::reply;
use crate::auth::TokenSource;
use crate::gateway::action::Action;
use crate::gateway::close_reason::{CloseReason, NotAdmitted};
use crate::gateway::load_limit::Share;
use crate::gateway::rules::Connection;
use crate::gateway::wire::{Body, Code, Outgoing, decode};
use crate::gateway::work_queue::Place;
use crate::gateway::{Format, Limits, Now, TokenRefused, VerifiedToken};

fn at(ms: u64) -> Now {
    Now { running: Duration::from_millis(ms), wall: Timestamp(ms) }
}

/// Connection without a socket, at times that the test chooses.
struct Bench {
    connection: Connection,
    limits: Limits,
    /// Alice's revoked tokens.
    access: Access,
}

impl Bench {
    /// Opens a connection at time 0.
    fn open() -> Self {
        let limits = Limits::default();
        let id = SessionId { node: NodeId(1), boot: BootId(1), count: 1 };
        let session = Session::new(id, 4, Arc::clone(&limits.session));
        let connection =
            Connection::new(session, Share::of(&Arc::default()), Place::alone(), &limits, at(0));
        Self { connection, limits, access: Access::default() }
    }

    /// Logs alice's phone in at time 0. The token expires at `expires_ms`.
    fn new(expires_ms: u64) -> Self {
        let mut bench = Self::open();
        bench.auth(0, "alice", expires_ms, json!({}));
        let (from, head) = (Number(3), Number(3));
        let position = Position { epoch: Epoch(1), from, head, resumed: Resumed::NotAsked };
        let attached = ShardEvent::Attached { generation: 1, position: Ok(position) };
        bench.connection.inbound(Inbound::Tell(attached), at(0), &mut Vec::new());
        bench
    }

    /// Sends `auth` with a token of `user` that expires at `expires_ms`. Returns the reply.
    fn auth(&mut self, ms: u64, user: &str, expires_ms: u64, more: Value) -> Vec<Action> {
        self.auth_with(&Grant::default(), ms, user, expires_ms, more)
    }

    fn auth_with(
        &mut self,
        grant: &Grant,
        ms: u64,
        user: &str,
        expires_ms: u64,
        more: Value,
    ) -> Vec<Action> {
        let mut actions = self.say(grant, ms, user, expires_ms, more);
        actions.retain(|action| matches!(action, Action::Tell(_) | Action::Close(_)));
        actions
    }

    /// Sends `auth`, and returns all actions.
    fn say(
        &mut self,
        grant: &Grant,
        ms: u64,
        user: &str,
        expires_ms: u64,
        more: Value,
    ) -> Vec<Action> {
        let mut d = json!({"token": user, "device": "phone"});
        d.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        let text = json!({"id": "a", "op": "auth", "d": d}).to_string();
        let frame = decode(Format::Json, text.as_bytes()).unwrap();
        let admit = |user: &str| {
            let (user, expires_at) = (UserId::parse(user).unwrap(), Timestamp(expires_ms));
            match expires_ms > ms {
                true => Ok(VerifiedToken {
                    fresh_until: Timestamp(0),
                    user,
                    expires_at,
                    by: TokenSource::Issuer,
                    grant: grant.clone(),
                }),
                false => Err(NotAdmitted::Token(TokenRefused::Expired)),
            }
        };
        let mut actions = Vec::new();
        self.connection.frame(frame, &self.limits, at(ms), admit, &mut actions);
        let asked = actions.iter().find_map(|action| match action {
            Action::LeaderRequest(LeaderRequest {
                ask: ShardRequest::Question { request, .. },
                ..
            }) => Some(*request),
            _ => None,
        });
        if let Some(request) = asked {
            let answer = reply::<GetAccess>(Box::new(self.access.clone()));
            let answer = Inbound::Tell(ShardEvent::Answer { request, answer });
            self.connection.inbound(answer, at(ms), &mut actions);
        }
        actions
    }

    fn sweep(&mut self, ms: u64) -> Vec<Action> {
        let mut actions = Vec::new();
        self.connection.sweep(at(ms), &mut actions);
        actions
    }
}

/// Returns the code of a refused request.
fn refusal(actions: &[Action]) -> Option<Code> {
    match actions {
        [Action::Tell(Outgoing::Err { error, .. })] => Some(error.code),
        [Action::Tell(Outgoing::Ok { body: Body::Auth(reply), .. })] => {
            assert_eq!((reply.n, reply.head), (3, 3));
            None
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_late_login_counts_from_the_opening_of_its_connection() {
    let mut bench = Bench::open();
    let actions = bench.say(&Grant::default(), 3_000, "alice", 1 << 40, json!({}));
    let since = actions.iter().find_map(|action| match action {
        Action::LeaderRequest(LeaderRequest {
            ask: ShardRequest::Attach { since, .. }, ..
        }) => Some(*since),
        _ => None,
    });
    assert_eq!(since, Some(Timestamp(0)));
}

#[test]
fn the_leader_hears_of_a_client_with_a_long_interval() {
    let mut bench = Bench::new(1 << 40);
    bench.auth(1, "alice", 1 << 40, json!({"heartbeat_ms": 300_000}));
    for ms in (30_000..300_000).step_by(30_000) {
        assert!(bench.connection.due(at(ms)) <= at(ms + 30_000).running);
        let actions = bench.sweep(ms + 30_000);
        let is_sign = |action: &Action| {
            matches!(action, Action::LeaderRequest(LeaderRequest { ask: ShardRequest::Alive, .. }))
        };
        assert!(actions.iter().any(is_sign), "after {ms} ms: {actions:?}");
    }
}

#[test]
fn a_client_that_only_answers_pings_stays_connected() {
    let mut bench = Bench::new(1 << 40);
    // Like a browser with a hidden tab: the program sends nothing, and pongs come 100 ms later.
    for ms in (5_000..600_000).step_by(5_100) {
        assert_eq!(bench.connection.due(at(ms - 1)), at(ms).running);
        assert_eq!(bench.sweep(ms), [Action::Ping]);
        bench.connection.heard(at(ms + 100), &mut Vec::new());
    }
    let last = 5_000 + 5_100 * 116 + 100;
    assert_eq!(bench.sweep(last + 5_000), [Action::Ping]);
    assert_eq!(bench.sweep(last + 14_999), []);
    assert_eq!(bench.sweep(last + 15_000), [Action::Close(CloseReason::HeartbeatLost)]);
}

#[test]
fn a_newer_token_extends_the_life_of_the_connection() {
    let mut bench = Bench::new(1_000);
    assert_eq!(refusal(&bench.auth(900, "alice", 9_000, json!({}))), None);
    assert_eq!(bench.sweep(1_000), []);
    // None of these changes the connection.
    for (user, expires_ms, more, code) in [
        ("alice", 4_000, json!({}), None),
        ("bob", 90_000, json!({}), Some(Code::BadRequest)),
        ("alice", 90_000, json!({"device": "tablet"}), Some(Code::BadRequest)),
        ("alice", 90_000, json!({"heartbeat_ms": 999}), Some(Code::BadRequest)),
        ("alice", 1_500, json!({}), Some(Code::Unauthenticated)),
    ] {
        let reply = bench.auth(2_000, user, expires_ms, more);
        assert_eq!(refusal(&reply), code, "{user} {expires_ms}");
    }
    assert_eq!(bench.sweep(8_999), [Action::Ping]);
    assert_eq!(bench.sweep(9_000), [Action::Close(CloseReason::TokenExpired)]);
}

#[test]
fn a_revoked_token_does_not_replace_a_valid_one() {
    let mut bench = Bench::new(1_000);
    let [revoked, other] = [1, 2].map(|id| Grant { login: LoginId(id), ..Grant::default() });
    bench.access.revoke(Revocation::Login(LoginId(1)), Timestamp(1));
    let reply = bench.auth_with(&revoked, 100, "alice", 9_000, json!({}));
    assert_eq!(refusal(&reply), Some(Code::Unauthenticated));
    let device = Some(DeviceId::parse("tablet").unwrap());
    let bound = Grant { device, ..other.clone() };
    let reply = bench.auth_with(&bound, 100, "alice", 9_000, json!({}));
    assert_eq!(refusal(&reply), Some(Code::Unauthenticated), "a token of another device");
    assert_eq!(bench.sweep(1_000), [Action::Close(CloseReason::TokenExpired)]);

    let mut bench = Bench::new(1_000);
    assert_eq!(refusal(&bench.auth_with(&other, 100, "alice", 9_000, json!({}))), None);
    bench.access.revoke(Revocation::Login(LoginId(2)), Timestamp(2));
    let told = Inbound::Tell(ShardEvent::Revoked(Box::new(bench.access.clone())));
    let mut actions = Vec::new();
    bench.connection.inbound(told, at(200), &mut actions);
    assert_eq!(actions, [Action::Close(CloseReason::Revoked)], "the newer token counts");
}

#[tokio::test]
async fn a_refused_device_can_make_room_for_itself() {
    let node = node(|_| ());
    *node.model.refusal.lock().unwrap() = Some(Refusal::TooManyDevices);
    let mut client = node.connect(Format::Json).await;
    client.hear().await;
    client.auth("good").await;
    assert_eq!(client.hear().await["err"]["code"], "forbidden");
    client.ask("b", "device.list", json!({})).await;
    assert_eq!(client.hear().await["ok"]["devices"][0]["device"], "phone");
    client.ask("c", "send", json!({"to": "u:bob", "cid": "c", "kind": "text", "body": ""})).await;
    assert_eq!(client.hear().await["err"]["code"], "forbidden");
    client.ask("d", "device.remove", json!({"device": "old"})).await;
    assert_eq!(client.hear().await["ok"], json!({}));
    *node.model.refusal.lock().unwrap() = None;
    client.auth("good").await;
    assert_eq!(client.hear().await["ok"]["user"], "alice");

    *node.model.refusal.lock().unwrap() = Some(Refusal::TooManyDevices);
    let mut client = node.connect(Format::Json).await;
    client.auth("good").await;
    assert_eq!(client.closed().await, 4306);
}

#[tokio::test]
async fn requests_before_auth_are_refused_and_the_connection_stays() {
    let node = node(|limits| (limits.frames_burst, limits.frames_per_second) = (5, 1));
    let mut client = node.connect(Format::Json).await;
    client.hear().await;
    for (text, re) in [
        (r#"{"id":"1","op":"ping"}"#, json!("1")),
        (r#"{"id":"2","op":"unheard"}"#, json!("2")),
        (r#"{"op":"ack","d":{"n":"x"}}"#, Value::Null),
    ] {
        client.say(text).await;
        let refused = client.hear().await;
        assert_eq!((&refused["re"], &refused["err"]["code"]), (&re, &json!("unauthenticated")));
    }
    client.say(r#"{"id":7,"op":"auth"}"#).await;
    assert_eq!(client.hear().await["err"]["code"], "bad_request");
    client.auth("good").await;
    assert_eq!(client.hear().await["ok"]["user"], "alice");

    let mut flood = node.connect(Format::Json).await;
    flood.hear().await;
    let mut codes = Vec::new();
    for _ in 0..7 {
        flood.say(r#"{"op":"ping"}"#).await;
        codes.push(flood.hear().await["err"]["code"].clone());
    }
    assert_eq!((&codes[0], &codes[6]), (&json!("unauthenticated"), &json!("rate_limited")));
}

#[tokio::test]
async fn a_client_can_choose_its_heartbeat() {
    let node = node(|limits| limits.heartbeat = Duration::from_millis(50));
    let mut client = node.connect(Format::Json).await;
    assert_eq!(client.hear().await["d"]["heartbeat_ms"], 50);
    let auth = |ms: u64| json!({"token": "good", "device": "phone", "heartbeat_ms": ms});
    client.ask("a", "auth", auth(20)).await;
    assert_eq!(client.hear().await["err"]["code"], "bad_request");
    client.ask("b", "auth", auth(60_000)).await;
    assert_eq!(client.hear().await["ok"]["heartbeat_ms"], 60_000);
    for _ in 0..3 {
        client.hear().await;
    }
    // Longer than a client of this node may be silent.
    sleep(Duration::from_millis(300)).await;
    client.say(r#"{"op":"ping"}"#).await;
    assert_eq!(client.hear().await["ev"], "pong");
}
