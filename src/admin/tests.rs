//! Tests of the admin API with a simulated node.

use std::collections::BTreeMap;
use std::iter::empty;
use std::sync::Arc;
use std::time::Duration;

use actors::clock;
use actors::ids::{BootId, NodeId};
use actors::message::Refusal;
use axum::Router;
use axum::body::Body;
use axum::http::{Request, StatusCode, header};
use http_body_util::BodyExt;
use serde_json::{Value, json};
use tower::Service;

use super::{
    AdminTokens, ClusterView, Guard, MetricsView, NodeState, NodeView, Recorder, ReplicaView,
    SessionView, ShardView, StatusSource, WhereQuery, WhereView,
};
use crate::accounts::Pending;
use crate::api::Code;
use crate::auth::Tokens;
use crate::config::Config;
use crate::node::admin_api::router;
use crate::traffic_metrics;

struct FakeNode {
    ready: bool,
}

fn replicas() -> Vec<ReplicaView> {
    vec![ReplicaView { node: "a".into(), applied: Some(9), behind: Some(0), joining: false }]
}

impl StatusSource for FakeNode {
    fn cluster(&self) -> ClusterView {
        let node = NodeView {
            node_url: None,
            address: None,
            name: "a".into(),
            url: "http://127.0.0.1:8080".into(),
            admin_url: "http://127.0.0.1:8180".into(),
            state: NodeState::Up,
            empty: false,
            cut_off: false,
            unfit: None,
            pid: Some(42),
            version: Some("0.1.0".into()),
            leads: 1,
            sessions: 7,
            down_since: None,
            metrics: Some(MetricsView { at: 5, values: [("x_total".to_owned(), 1.5)].into() }),
        };
        let shard = ShardView { shard: 0, leader: Some("a".into()), replicas: replicas(), term: 3 };
        ClusterView {
            cluster: "dev".into(),
            nodes: vec![node],
            shards: vec![shard],
            time: 7,
            ..Default::default()
        }
    }

    fn count_files(&self) -> Pending<'_, ()> {
        Box::pin(async {})
    }

    fn where_is(&self, whom: WhereQuery) -> Pending<'_, Result<WhereView, Refusal>> {
        Box::pin(async move {
            let WhereQuery::User(user) = whom else {
                return Err(Refusal::NotFound);
            };
            let session = SessionView { node: "b".into(), device: user.to_string() };
            let leader = Some("a".into());
            Ok(WhereView { shard: 5, leader, replicas: replicas(), sessions: vec![session] })
        })
    }

    fn ready(&self) -> Result<(), String> {
        if self.ready { Ok(()) } else { Err("reaches only 1 of 3 nodes".into()) }
    }
}

/// Configuration of a node that listens on this address for operators.
fn config(address: &str, settings: &str) -> Config {
    let secrets = ("0123456789abcdef0123456789abcdef", "0123456789abcdef");
    let text = Config::dev(1, 8080, std::path::Path::new("data"), secrets.0, secrets.1);
    let text = text.replace("127.0.0.1:8180", address).replace("http://127.0.0.1", "http://node1");
    Config::parse("dev.toml", &format!("{text}\n{settings}")).unwrap()
}

/// Returns the routes of a node whose shards have no leader.
fn routes(config: &Config, ready: bool, handle: Recorder) -> Router {
    let shards = actors::router::Router::new(NodeId(1), BootId(1), 4, empty(), clock::system());
    let tokens = Arc::new(Tokens::of(config).unwrap());
    let rest = Arc::new(crate::rest::Rest::new(config, Arc::new(shards), tokens));
    let guard = Guard::new(config, &config.nodes[0]);
    router(Arc::new(FakeNode { ready }), handle, rest, Router::new(), guard)
}

async fn ask(ready: bool, path: &str) -> (u16, String, String) {
    let (recorder, handle) = Recorder::local();
    let routes = routes(&config("127.0.0.1:8180", ""), ready, handle);
    metrics::with_local_recorder(&recorder, || {
        metrics::histogram!("test_seconds").record(0.003);
        metrics::histogram!("test_bytes").record(300.0);
    });
    let request = Request::get(path).body(Body::empty()).unwrap();
    let response = routes.clone().call(request).await.unwrap();
    let kind = response.headers()[header::CONTENT_TYPE].to_str().unwrap().to_owned();
    let status = response.status().as_u16();
    let bytes = response.into_body().collect().await.unwrap().to_bytes();
    (status, kind, String::from_utf8(bytes.to_vec()).unwrap())
}

async fn check(path: &str, status: u16, expected: Value) {
    let (got, _, text) = ask(true, path).await;
    let body: Value = serde_json::from_str(&text).unwrap();
    assert_eq!((got, &body), (status, &expected), "{path}");
}

#[tokio::test]
async fn the_cluster_is_shown_as_the_protocol_says() {
    let expected = json!({
        "cluster": "dev",
        "nodes": [{
            "name": "a", "url": "http://127.0.0.1:8080", "admin_url": "http://127.0.0.1:8180",
            "state": "up", "pid": 42, "version": "0.1.0", "leads": 1, "sessions": 7,
            "metrics": {"at": 5, "values": {"x_total": 1.5}}
        }],
        "shards": [{
            "shard": 0, "leader": "a", "term": 3,
            "replicas": [{"node": "a", "applied": 9, "behind": 0}]
        }],
        "losses": [{"node": "a", "needed": "it is the only machine"}],
        "time": 7
    });
    check("/admin/cluster", 200, expected).await;
}

#[tokio::test]
async fn a_user_is_found() {
    let expected = json!({
        "shard": 5, "leader": "a", "replicas": [{"node": "a", "applied": 9, "behind": 0}],
        "sessions": [{"node": "b", "device": "alice"}]
    });
    check("/admin/where?user=alice", 200, expected).await;
}

#[tokio::test]
async fn wrong_questions_are_refused() {
    let code = async |path: &str| {
        let (status, kind, text) = ask(true, path).await;
        assert_eq!(kind, "application/problem+json", "{path}");
        let body: Value = serde_json::from_str(&text).unwrap();
        (status, body["code"].as_str().unwrap().to_owned())
    };
    assert_eq!(code("/admin/where").await, (400, "bad_request".into()));
    assert_eq!(code("/admin/where?user=").await, (400, "bad_request".into()));
    assert_eq!(code("/admin/where?user=A%20B").await, (400, "bad_request".into()));
    assert_eq!(code("/admin/where?group=none").await, (404, "not_found".into()));
    assert_eq!(code("/admin/nothing").await, (404, "not_found".into()));
    assert_eq!(code("/v1/login").await, (404, "not_found".into()));
}

#[tokio::test]
async fn a_node_without_leaders_lives_but_is_not_ready() {
    assert_eq!(ask(false, "/healthz").await.0, 200);
    assert_eq!(ask(true, "/readyz").await.0, 200);
    let (status, _, text) = ask(false, "/readyz").await;
    assert_eq!(status, 503);
    assert!(text.contains("\"unavailable\"") && text.contains("only 1 of 3 nodes"), "{text}");
}

#[tokio::test]
async fn metrics_are_histograms_with_bounds() {
    let (status, kind, text) = ask(true, "/metrics").await;
    assert_eq!(status, 200);
    assert!(kind.starts_with("text/plain"), "{kind}");
    assert!(text.contains("test_seconds_bucket{le=\"0.005\"} 1"), "{text}");
    assert!(text.contains("test_bytes_bucket{le=\"1024\"} 1"), "{text}");
}

const LOCAL: &str = "127.0.0.1:8180";
const OPEN: &str = "0.0.0.0:8180";
const TOKEN: &str = "a-token-for-tests-only";

/// Returns the status of a request without a body. 503 comes from an admitted request to a shard.
async fn status(config: &Config, path: &str, headers: &[(&str, &str)]) -> StatusCode {
    let mut request = Request::get(path);
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    let request = request.body(Body::empty()).unwrap();
    routes(config, true, Recorder::local().1).call(request).await.unwrap().status()
}

#[tokio::test]
async fn accounts_need_the_token_and_status_needs_it_only_off_loopback() {
    let set = format!("[admin]\ntoken = {TOKEN:?}");
    let (wrong, right) = ("Bearer another-token", format!("Bearer {TOKEN}"));
    let (refused, ok) = (StatusCode::UNAUTHORIZED, StatusCode::OK);
    for (address, settings, status_is_open) in
        [(LOCAL, "", true), (LOCAL, &*set, true), (OPEN, "", true), (OPEN, &*set, false)]
    {
        let config = config(address, settings);
        for path in ["/metrics", "/admin/cluster", "/admin/where?user=bob"] {
            let expected = if status_is_open { ok } else { refused };
            assert_eq!(status(&config, path, &[]).await, expected, "{address} {settings} {path}");
        }
        for path in ["/healthz", "/readyz"] {
            assert_eq!(status(&config, path, &[]).await, ok, "{address} {settings} {path}");
        }
        let accounts = "/admin/users/x%20y";
        for headers in [&[][..], &[("authorization", wrong)]] {
            assert_eq!(status(&config, accounts, headers).await, refused, "{address} {settings}");
        }
        let token = format!("Bearer {}", AdminTokens::of(&config).newest());
        let headers = [("authorization", &*token)];
        assert_eq!(status(&config, accounts, &headers).await, StatusCode::BAD_REQUEST);
    }
    let config = config(OPEN, &set);
    assert_eq!(status(&config, "/metrics", &[("authorization", &*right)]).await, ok);
}

#[tokio::test]
async fn web_pages_are_refused_and_scrapers_are_not() {
    let (local, open) = (config(LOCAL, ""), config(OPEN, ""));
    let (refused, ok) = (StatusCode::FORBIDDEN, StatusCode::OK);
    let page = [("host", "127.0.0.1:8180"), ("origin", "http://evil.example")];
    let hidden = [("host", "127.0.0.1:8180"), ("origin", "null")];
    let rebound = [("host", "evil.example:8180"), ("origin", "http://evil.example:8180")];
    for path in ["/metrics", "/admin/cluster", "/admin/users"] {
        for config in [&local, &open] {
            assert_eq!(status(config, path, &page).await, refused, "{path}");
            assert_eq!(status(config, path, &hidden).await, refused, "{path}");
        }
        assert_eq!(status(&local, path, &rebound).await, refused, "{path}");
    }
    let other = [("host", "evil.example:8180")];
    assert_eq!(status(&local, "/metrics", &other).await, ok, "a scraper may use any name");
    assert_eq!(status(&open, "/admin/cluster", &other).await, ok, "as `rookery status` does");
    assert_eq!(status(&local, "/admin/cluster", &other).await, refused);
    assert_eq!(status(&open, "/admin/users", &other).await, refused);
    for host in ["node1:8180", "NODE1", "localhost:8180", "[::1]:8180", "10.0.0.7"] {
        assert_eq!(status(&local, "/admin/cluster", &[("host", host)]).await, ok, "{host}");
    }
}

#[test]
fn messages_are_counted_by_result() {
    let (recorder, handle) = Recorder::local();
    metrics::with_local_recorder(&recorder, || {
        traffic_metrics::answered(None, Duration::from_millis(4));
        traffic_metrics::answered(Some(Code::Blocked), Duration::ZERO);
        traffic_metrics::delivered(3);
        traffic_metrics::delivered(0);
        metrics::counter!("rookery_other_total").increment(1);
    });
    let selected: BTreeMap<String, f64> = handle.selected().into_iter().collect();
    let expected = [
        ("rookery_messages_accepted_total", 1.0),
        ("rookery_messages_refused_total{code=\"blocked\"}", 1.0),
        ("rookery_messages_delivered_total", 3.0),
        ("rookery_send_seconds_bucket{le=\"0.0025\"}", 0.0),
        ("rookery_send_seconds_bucket{le=\"0.005\"}", 1.0),
    ];
    for (name, value) in expected {
        assert_eq!(selected.get(name), Some(&value), "{name} in {selected:?}");
    }
    assert!(!selected.contains_key("rookery_other_total"), "the page does not show it");
}
