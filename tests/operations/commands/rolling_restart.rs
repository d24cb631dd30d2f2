//! Rolling restart: while nodes restart one after the other, every request is answered and every client
//! moves once.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::Request;
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;
use serde_json::json;
use testkit::client::socket::{Over, Socket};
use testkit::client::traffic::{Traffic, enter};
use testkit::client::web;
use testkit::cluster::{Cluster, User};
use testkit::deadline::{PATIENCE, eventually};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};

use crate::ROOKERY;

/// Load balancer that asks `readyz` of each node regularly.
#[derive(Clone, Default)]
struct Balancer(Arc<Mutex<BTreeMap<String, bool>>>);

impl Balancer {
    fn start(cluster: &Cluster) -> Self {
        let balancer = Self::default();
        for url in cluster.urls() {
            let ready = Arc::clone(&balancer.0);
            tokio::spawn(async move {
                loop {
                    let answer = web::get(&format!("{url}/readyz")).await;
                    let is_ready = answer.is_ok_and(|answer| answer.status == 200);
                    ready.lock().unwrap().insert(url.clone(), is_ready);
                    sleep(Duration::from_millis(100)).await;
                }
            });
        }
        balancer
    }

    /// Returns the nodes that said `ready` at the last check.
    fn ready(&self) -> Vec<String> {
        let nodes = self.0.lock().unwrap();
        nodes.iter().filter(|(_, ready)| **ready).map(|(url, _)| url.clone()).collect()
    }

    async fn says_ready(&self, url: &str) {
        eventually(&format!("{url} should be ready"), || async {
            self.ready().iter().any(|ready| ready == url).then_some(())
        })
        .await;
    }
}

/// Sends messages over HTTP until `stop`, and at least 100, in turn to all nodes that said `ready`.
/// Connections are kept open, as by a proxy.
async fn post(balancer: Balancer, from: User, to: String, stop: Arc<AtomicBool>) {
    let client = Client::builder(TokioExecutor::new()).build_http::<Full<Bytes>>();
    let mut sent = 0;
    while sent < 100 || !stop.load(Ordering::SeqCst) {
        let nodes = balancer.ready();
        let url = &nodes[sent % nodes.len()];
        let body = json!({"to": to, "cid": format!("p{sent}"), "kind": "text", "body": "hi"});
        let request = Request::post(format!("{url}/v1/messages"))
            .header("authorization", format!("Bearer {}", from.token))
            .header("content-type", "application/json")
            .body(Full::new(Bytes::from(body.to_string())))
            .unwrap();
        let answer = client.request(request).await;
        let answer = answer.unwrap_or_else(|error| panic!("{url} did not answer: {error:?}"));
        let status = answer.status().as_u16();
        let text = answer.into_body().collect().await.expect("a complete answer").to_bytes();
        assert_eq!(status, 201, "{url}: {}", String::from_utf8_lossy(&text));
        sent += 1;
        sleep(Duration::from_millis(20)).await;
    }
}

/// Stays connected until `stop` and moves when the node asks for it. Counts the moves.
async fn stay(url: String, user: User, moves: Arc<AtomicU64>, stop: Arc<AtomicBool>) {
    let (mut socket, _) = enter(&url, &user, None).await.expect("the node accepts the client");
    while !stop.load(Ordering::SeqCst) {
        match socket.try_event(Duration::from_secs(1)).await {
            Ok(event) if event["ev"] == "goaway" => {
                let url = event["d"]["url"].as_str().expect("another node is up").to_owned();
                sleep(Duration::from_millis(event["d"]["wait_ms"].as_u64().unwrap())).await;
                socket.leave().await;
                let entered = enter(&url, &user, None).await;
                (socket, _) = entered.unwrap_or_else(|over| panic!("{url} refused: {over:?}"));
                moves.fetch_add(1, Ordering::SeqCst);
            }
            Ok(_) | Err(Over::Silent) => {}
            Err(over) => panic!("the connection ended without `goaway`: {over:?}"),
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rolling_restart_loses_no_request_and_moves_each_client_once() {
    let cluster =
        Cluster::with(ROOKERY.with_product_timers(), 3, "[process]\ndrain_notice_s = 2").await;
    let balancer = Balancer::start(&cluster);
    for url in cluster.urls() {
        balancer.says_ready(&url).await;
    }
    let (stop, mut posting, mut staying) = (Arc::new(AtomicBool::new(false)), vec![], vec![]);
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let traffic = Traffic::start(&alice, &cluster.urls(), &bob, &cluster.urls());
    for _ in 0..3 {
        let (from, to) = (cluster.user("from").await, cluster.user("to").await.conv());
        posting.push(tokio::spawn(post(balancer.clone(), from, to, Arc::clone(&stop))));
    }
    let moves: Vec<Arc<AtomicU64>> = (0..30).map(|_| Arc::default()).collect();
    for (i, moves) in moves.iter().enumerate() {
        let (url, user) = (cluster.urls()[i % 3].clone(), cluster.user("client").await);
        staying.push(tokio::spawn(stay(url, user, Arc::clone(moves), Arc::clone(&stop))));
    }
    traffic.goes_on(50).await;
    for name in cluster.names() {
        let before: Vec<u64> = moves.iter().map(|moves| moves.load(Ordering::SeqCst)).collect();
        assert_eq!(traffic.amid(cluster.terminate(&name)).await.code(), Some(0));
        let moved = moves.iter().zip(before).map(|(now, then)| now.load(Ordering::SeqCst) - then);
        let moved: Vec<u64> = moved.collect();
        assert!(moved.contains(&1) && !moved.iter().any(|moves| *moves > 1), "{name}: {moved:?}");
        assert!(staying.iter().all(|client| !client.is_finished()), "a client failed");
        cluster.start_node(&name);
        balancer.says_ready(&cluster.url(&name)).await;
        traffic.goes_on(50).await;
    }
    stop.store(true, Ordering::SeqCst);
    for client in staying {
        client.await.expect("each client moved without an error");
    }
    for sender in posting {
        sender.await.expect("each request was answered");
    }
    traffic.finish().await;
}

/// Connects again and again until `stop`. Returns whether the port was open, without repetitions.
/// Returns `None` after a reset before the port has closed. Panics after any other missing answer.
async fn knock(address: String, stop: Arc<AtomicBool>) -> Option<Vec<bool>> {
    let mut phases = Vec::new();
    while !stop.load(Ordering::SeqCst) {
        let stream = TcpStream::connect(&address).await;
        phases.push(stream.is_ok());
        phases.dedup();
        if let Ok(mut stream) = stream {
            let request = b"GET /healthz HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n";
            let mut answer = String::new();
            let asked = async {
                stream.write_all(request).await?;
                stream.read_to_string(&mut answer).await
            };
            let read = timeout(PATIENCE, asked).await;
            let is_reset = |error: &io::Error| {
                matches!(error.kind(), ErrorKind::ConnectionReset | ErrorKind::BrokenPipe)
            };
            if matches!(&read, Ok(Err(error)) if is_reset(error)) && phases == [true] {
                return None;
            }
            assert!(answer.starts_with("HTTP/1.1 200 "), "{phases:?} {read:?}: {answer:?}");
        }
        sleep(Duration::from_millis(5)).await;
    }
    Some(phases)
}

#[tokio::test]
async fn an_open_port_answers_while_a_node_stops_and_starts() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    let alice = cluster.user("alice").await;
    // The kernel resets a connection that arrives between the last accept and the closing of the
    // port. That is rare. A port that stays open without accepting causes a reset in every round.
    for _round in 0..3 {
        let stop = Arc::new(AtomicBool::new(false));
        let address = cluster.url("b").replace("http://", "");
        let knocking = tokio::spawn(knock(address, Arc::clone(&stop)));
        // This client does not leave, so the node waits for it.
        let mut late = Socket::login(&cluster.url("b"), &alice.token, "phone").await;
        let (status, code) = tokio::join!(cluster.terminate("b"), late.expect_close());
        assert_eq!((status.code(), code), (Some(0), 4001));
        // The port is closed for some attempts.
        sleep(Duration::from_millis(100)).await;
        cluster.start_node("b");
        cluster.node_ready("b").await;
        stop.store(true, Ordering::SeqCst);
        if let Some(phases) = knocking.await.expect("an open port answers") {
            return assert_eq!(phases, [true, false, true]);
        }
    }
    panic!("the stopping node has reset a connection in each of three rounds");
}

#[tokio::test]
async fn nodes_that_stop_together_do_not_wait_for_load_balancers() {
    let cluster = Cluster::with(
        ROOKERY.with_product_timers(),
        3,
        "[process]\ndrain_notice_s = 40\ndrain_timeout_s = 90",
    )
    .await;
    let balancer = Balancer::start(&cluster);
    for url in cluster.urls() {
        balancer.says_ready(&url).await;
    }
    sleep(Duration::from_secs(1)).await;
    let start = Instant::now();
    cluster.names().iter().for_each(|name| cluster.tell_to_stop(name));
    for name in cluster.names() {
        assert_eq!(cluster.exit(&name).await.code(), Some(0));
    }
    assert!(start.elapsed() < Duration::from_secs(20), "{:?}", start.elapsed());
}

#[tokio::test]
async fn lost_shards_do_not_make_the_other_nodes_unready() {
    let cluster = Cluster::prepared(ROOKERY, 3, "");
    let file = cluster.config_file();
    let text = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, text.replace("[cluster]", "[cluster]\nreplicas = 1")).unwrap();
    cluster.start_all();
    cluster.ready().await;
    let of_c = cluster.view("a").await["nodes"][2]["leads"].take();
    assert_ne!(of_c, 0, "node c must have shards to lose");
    cluster.kill9("c");
    let end = Instant::now() + Duration::from_secs(12);
    while Instant::now() < end {
        for name in ["a", "b"] {
            let answer = web::get(&format!("{}/readyz", cluster.url(name))).await.unwrap();
            assert_eq!(answer.status, 200, "{name}: {answer:?}");
        }
        sleep(Duration::from_millis(100)).await;
    }
    let view = cluster.view("a").await;
    let lost = view["shards"].as_array().unwrap().iter().filter(|shard| shard["leader"].is_null());
    assert_eq!(of_c, lost.count(), "{view}");
    cluster.kill9("b");
    eventually("node a should report the lost majority", || async {
        let answer = web::get(&format!("{}/readyz", cluster.url("a"))).await.unwrap();
        let reason = answer.body["detail"].as_str().unwrap_or_default();
        (answer.status == 503 && reason.contains("1 of 3 nodes")).then_some(())
    })
    .await;
}
