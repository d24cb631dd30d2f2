//! Tests: paths, methods and connections, partly over real sockets.

use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::time::Duration;

use axum::body::Body;
use axum::http::{Request, header};
use serde_json::{Value, json};
use tokio::sync::watch;

use super::{FakeBackend, stage, stage_with};
use crate::config::Config;
use crate::http::{ConnectionLimit, ListenerStage, ServerSettings, TrustedProxies, bind, serve};
use crate::rest::while_starting;

/// Returns the answer of `/healthz` in this build.
fn alive() -> serde_json::Value {
    if cfg!(debug_assertions) {
        json!({"status": "ok", "unoptimised": true})
    } else {
        json!({"status": "ok"})
    }
}

#[tokio::test]
async fn unknown_paths_and_methods_get_problem_documents() {
    let stage = stage();
    for path in ["/", "/v1", "/v2/login", "/metrics", "/admin/cluster", "/admin/where?user=bob"] {
        let reply = stage.ask(Request::get(path).body(Body::empty()).unwrap()).await;
        reply.refuses(404, "not_found", "no resource has this path");
    }
    let reply = stage.ask(Request::get("/v1/login").body(Body::empty()).unwrap()).await;
    reply.refuses(405, "bad_request", "method");
    assert_eq!(reply.headers[header::ALLOW], "POST");
    let reply = stage.ask(Request::delete("/healthz").body(Body::empty()).unwrap()).await;
    reply.refuses(405, "bad_request", "method");
    let reply = stage.ask(Request::get("/healthz").body(Body::empty()).unwrap()).await;
    assert_eq!((reply.status, reply.body), (200, alive()));
    let reply = stage.ask(Request::get("/readyz").body(Body::empty()).unwrap()).await;
    assert_eq!(reply.status, 200);
}

/// API server on loopback.
struct TestServer {
    address: SocketAddr,
    stage: watch::Sender<ListenerStage>,
    done: tokio::task::JoinHandle<std::io::Result<()>>,
}

fn served(connections_max: u32) -> TestServer {
    served_by(connections_max, |_| {})
}

fn served_by(connections_max: u32, change: impl Fn(&mut Config)) -> TestServer {
    served_with(connections_max, change, Duration::from_secs(620), &[])
}

fn served_with(
    connections_max: u32,
    change: impl Fn(&mut Config),
    idle_timeout: Duration,
    proxies: &[&str],
) -> TestServer {
    let listener = bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let address = listener.local_addr().unwrap();
    let (stage, listening) = watch::channel(ListenerStage::Open);
    let proxies = proxies.iter().map(|network| network.parse().unwrap()).collect();
    let settings = ServerSettings {
        relay: None,
        connections: ConnectionLimit::new(connections_max),
        idle_timeout,
        idle_timeout_direct: idle_timeout,
        proxies: TrustedProxies::new(proxies),
        buffer_max: ServerSettings::SMALL,
        tls: None,
        unencrypted: None,
        files: Default::default(),
    };
    let done = tokio::spawn(serve(
        listener,
        stage_with(FakeBackend::default(), change).router,
        settings,
        listening,
    ));
    TestServer { address, stage, done }
}

/// Opens a connection, writes `text`, and reads until the connection is closed or silent.
fn conversation(address: SocketAddr, text: &str) -> (TcpStream, String) {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(Duration::from_millis(500))).unwrap();
    stream.write_all(text.as_bytes()).unwrap();
    let mut bytes = Vec::new();
    // A timeout means that the connection stays open. Some tests expect that.
    let _ = stream.read_to_end(&mut bytes);
    (stream, String::from_utf8_lossy(&bytes).into_owned())
}

async fn conversations(address: SocketAddr, text: String) -> (TcpStream, String) {
    tokio::task::spawn_blocking(move || conversation(address, &text)).await.unwrap()
}

#[tokio::test]
async fn requests_are_served_over_a_socket_until_the_stop() {
    let served = served(10);
    let (_open, text) =
        conversations(served.address, "GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n".into()).await;
    assert!(text.starts_with("HTTP/1.1 200 OK\r\n"), "{text}");
    let (_, text) =
        conversations(served.address, "GET /v1/socket HTTP/1.1\r\nHost: x\r\n\r\n".into()).await;
    assert!(text.contains("127.0.0.1:"), "the upgrade handler knows the client address: {text}");
    served.stage.send(ListenerStage::Closed).unwrap();
    let done = tokio::time::timeout(Duration::from_secs(5), served.done).await;
    assert!(done.unwrap().unwrap().is_ok(), "an idle connection does not delay the stop");
    assert!(TcpStream::connect(served.address).is_err());
}

#[tokio::test]
async fn the_client_address_is_the_one_that_a_trusted_proxy_names() {
    let trusting = served_with(10, |_| {}, Duration::from_secs(9), &["127.0.0.0/8"]);
    let careful = served(10);
    let get = "GET /v1/socket HTTP/1.1\r\nHost: x\r\n";
    let line = "PROXY TCP4 198.51.100.7 127.0.0.1 5123 80\r\n";
    let requests = [
        (format!("{get}X-Forwarded-For: 203.0.113.9\r\n\r\n"), "203.0.113.9:0"),
        (format!("{get}Forwarded: for=\"[2001:db8::9]\"\r\n\r\n"), "[2001:db8::9]:0"),
        (format!("{line}{get}\r\n"), "198.51.100.7:5123"),
        // The client of the TCP proxy is no trusted proxy itself.
        (format!("{line}{get}X-Forwarded-For: 203.0.113.9\r\n\r\n"), "198.51.100.7:5123"),
    ];
    for (request, client) in requests {
        let (_, text) = conversations(trusting.address, request.clone()).await;
        assert!(text.contains(&format!("\"{client}\"")), "{request}: {text}");
        let (_, text) = conversations(careful.address, request.clone()).await;
        assert!(text.contains("\"127.0.0.1:"), "{request}: {text}");
    }
    let damaged = format!("PROXY TCP4 nonsense\r\n{get}\r\n");
    assert_eq!(conversations(trusting.address, damaged).await.1, "");
}

#[tokio::test]
async fn options_on_the_health_paths_are_answered_like_get() {
    let served = served_by(10, |config| config.http.cors_origins = vec!["*".to_owned()]);
    for path in ["/healthz", "/readyz"] {
        let request = format!("OPTIONS {path} HTTP/1.0\r\n\r\n");
        let (_, text) = conversations(served.address, request).await;
        assert!(text.starts_with("HTTP/1.0 200 ") && text.contains("status"), "{text}");
    }
    let other = "OPTIONS /v1/login HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n";
    let (_, text) = conversations(self::served(10).address, other.into()).await;
    assert!(text.starts_with("HTTP/1.1 405 "), "{text}");
}

#[tokio::test]
async fn a_client_that_closes_its_sending_side_gets_its_answer() {
    let served = served(10);
    let account = r#"{"user": "bob", "password": "correct horse"}"#;
    let length = account.len();
    let text = tokio::task::spawn_blocking(move || {
        let mut stream = TcpStream::connect(served.address).unwrap();
        let head = "POST /v1/register HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n";
        let request = format!("{head}Content-Length: {length}\r\n\r\n{account}");
        stream.write_all(request.as_bytes()).unwrap();
        stream.shutdown(Shutdown::Write).unwrap();
        let mut text = String::new();
        stream.read_to_string(&mut text).map(|_| text)
    });
    let text = text.await.unwrap().unwrap();
    assert!(text.starts_with("HTTP/1.1 201 "), "{text}");
}

#[tokio::test]
async fn idle_connections_are_closed_after_the_idle_timeout() {
    let served = served_with(10, |_| {}, Duration::from_millis(100), &[]);
    let request = "GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n";
    for text in ["", request] {
        let closed = tokio::task::spawn_blocking(move || {
            let mut stream = TcpStream::connect(served.address).unwrap();
            stream.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
            stream.write_all(text.as_bytes()).unwrap();
            stream.read_to_string(&mut String::new())
        });
        closed.await.unwrap().unwrap();
    }
}

#[tokio::test]
async fn a_leaving_node_closes_each_connection_after_its_answer() {
    let served = served(10);
    let request = "GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n";
    let (_open, text) = conversations(served.address, request.into()).await;
    assert!(!text.contains("connection: close"), "{text}");
    served.stage.send(ListenerStage::Leaving).unwrap();
    let (_, text) = conversations(served.address, request.into()).await;
    assert!(text.starts_with("HTTP/1.1 200 ") && text.contains("connection: close"), "{text}");
}

#[tokio::test]
async fn connections_in_the_accept_queue_are_answered_after_the_stop() {
    let served = served(10);
    let mut queued = TcpStream::connect(served.address).unwrap();
    queued.write_all(b"GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n").unwrap();
    served.stage.send(ListenerStage::Closed).unwrap();
    // The server runs from here on.
    let answer = tokio::task::spawn_blocking(move || {
        let mut text = String::new();
        queued.read_to_string(&mut text).map(|_| text)
    });
    let text = answer.await.unwrap().unwrap();
    assert!(text.starts_with("HTTP/1.1 200 "), "{text}");
}

#[tokio::test]
async fn a_starting_node_answers_health_checks_and_lets_other_requests_wait() {
    let stage = stage();
    let (started, routes) = watch::channel(None);
    let starting = while_starting(routes);
    let get = |path: &str| Request::get(path).body(Body::empty()).unwrap();
    let health = stage.ask_of(starting.clone(), get("/healthz")).await;
    assert_eq!((health.status, health.body), (200, alive()));
    let ready = stage.ask_of(starting.clone(), get("/readyz")).await;
    ready.refuses(503, "unavailable", "the node is starting");
    let waiting = stage.ask_of(starting.clone(), get("/v1/openapi.json"));
    let start = async { started.send(Some(stage.router.clone())).unwrap() };
    let (answer, ()) = tokio::join!(waiting, start);
    assert_eq!(answer.status, 200);
    assert_eq!(stage.ask_of(starting, get("/v1/openapi.json")).await.status, 200);
    drop(started);
    let (_, routes) = watch::channel(None);
    let refused = stage.ask_of(while_starting(routes), get("/v1/openapi.json")).await;
    refused.refuses(503, "unavailable", "the node is starting");
}

#[tokio::test]
async fn long_request_heads_are_refused() {
    let served = served(10);
    let long = "x".repeat(20_000);
    let text = format!("GET /healthz HTTP/1.1\r\nHost: x\r\nLong: {long}\r\n\r\n");
    let (_, text) = conversations(served.address, text).await;
    assert!(text.starts_with("HTTP/1.1 431 ") && text.contains("too_large"), "{text}");
    let many = "A: b\r\n".repeat(100);
    let text = format!("GET /healthz HTTP/1.1\r\nHost: x\r\n{many}\r\n");
    let (_, text) = conversations(served.address, text).await;
    assert!(text.starts_with("HTTP/1.1 431 "), "{text}");
    let (_, text) = conversations(served.address, "nonsense\r\n\r\n".into()).await;
    assert!(text.starts_with("HTTP/1.1 400 "), "{text}");
}

#[tokio::test]
async fn connections_above_the_limit_are_refused_with_a_retry_time() {
    let served = served(1);
    let ask = || conversations(served.address, "GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n".into());
    let (open, text) = ask().await;
    assert!(text.starts_with("HTTP/1.1 200"), "{text}");
    let (_, text) = conversations(served.address, String::new()).await;
    assert!(text.starts_with("HTTP/1.1 503 "), "{text}");
    let (head, body) = text.split_once("\r\n\r\n").unwrap();
    assert!(head.ends_with(&format!("Content-Length: {}", body.len())), "{text}");
    let problem: Value = serde_json::from_str(body).unwrap();
    assert_eq!(problem["code"], "unavailable");
    drop(open);
    let mut tries = 0;
    while !ask().await.1.starts_with("HTTP/1.1 200") {
        tries += 1;
        assert!(tries < 20, "the slot of a closed connection is free again");
    }
}

#[tokio::test]
async fn a_large_body_is_answered_before_it_is_complete_or_after() {
    let served = served(10);
    let token = stage().token;
    let head = |length: usize| {
        format!(
            "POST /v1/messages HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {token}\r\n\
             Content-Type: application/json\r\nContent-Length: {length}\r\n\r\n"
        )
    };
    let (_, text) = conversations(served.address, head(1 << 40)).await;
    assert!(text.starts_with("HTTP/1.1 413 "), "{text}");
    let whole = head(1 << 20) + &" ".repeat(1 << 20);
    let (_, text) = conversations(served.address, whole).await;
    assert!(text.starts_with("HTTP/1.1 413 "), "{text}");
}

#[tokio::test]
async fn errors_of_the_framework_become_problem_documents() {
    let stage = stage();
    let paths = [
        "/v1/messages/%FF",
        "/v1/users/%FF/presence",
        "/v1/conversations/%FF/messages",
        "/v1/groups/%FF",
    ];
    for path in paths {
        let reply = stage.get(path, &stage.token).await;
        reply.refuses(400, "bad_request", "UTF-8");
    }
}

#[tokio::test]
async fn slow_request_bodies_take_no_request_slot() {
    let served = served_by(10, |config| config.limits.http_requests_in_flight_max = 1);
    let head = |path: &str, length: usize| {
        format!(
            "POST {path} HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n\
             Content-Length: {length}\r\n\r\n"
        )
    };
    let account = r#"{"user": "bob", "password": "correct horse"}"#;
    let (_slow, text) = conversations(served.address, head("/v1/login", 9)).await;
    assert_eq!(text, "", "the server waits for the body");
    let whole = head("/v1/register", account.len()) + account;
    let (_, text) = conversations(served.address, whole).await;
    assert!(text.starts_with("HTTP/1.1 201 "), "{text}");
}
