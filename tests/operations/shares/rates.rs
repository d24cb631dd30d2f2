//! Promise: one account takes only its share of a node's HTTP calls, exports and waiting messages.

use futures_util::future::join_all;
use hyper::Method;
use serde_json::{Value, json};
use testkit::client::key_directory::call;
use testkit::client::socket::{Batch, Socket};
use testkit::client::web;
use testkit::cluster::{User, unique};
use tokio::time::Instant;

use super::kit::Scene;
use super::stalled_request::{assert_limited, bearer, stall};

fn note(user: &User, bytes: usize) -> Value {
    json!({"to": user.conv(), "cid": unique("c"), "kind": "text", "body": "x".repeat(bytes)})
}

#[tokio::test]
async fn each_account_has_its_own_http_rates_and_export() {
    let settings = "[limits]\nhttp_requests_per_second = 45\nhttp_messages_per_second = 30\n\
                    user_kib_per_second = 16";
    let scene = Scene::start(1, settings).await;
    let (url, Scene { greedy, ann, .. }) = (scene.cluster.first_url(), &scene);
    let send =
        |user, bytes| call(&url, Method::POST, "/v1/messages", user, Some(note(user, bytes)));
    let export = |user| call(&url, Method::GET, "/v1/export", user, None);
    let flood = async |limit: &str, bytes| {
        while scene.refusals(limit).await == 0 {
            join_all((0..70).map(|_| send(greedy, bytes))).await;
        }
        assert!(send(ann, bytes).await.status < 300, "{limit}");
    };
    let work = async {
        // The export must be larger than the buffers of its connection.
        let stored = join_all((0..60).map(|_| send(greedy, 32 << 10))).await;
        assert!(stored.iter().any(|it| it.status == 201), "{:?}", stored[0]);
        let token = bearer(greedy);
        let _held =
            stall("GET", &format!("{url}/v1/export"), &[("authorization", &token)], 200).await;
        assert_limited(&export(greedy).await, "exports");
        assert_eq!(export(ann).await.status, 200);
        flood("message_bytes", 32 << 10).await;
        flood("message_rate", 4 << 10).await;
        flood("request_rate", 4 << 10).await;
    };
    scene.beside_ordinary_users(work).await;
}

#[tokio::test]
async fn the_window_of_an_account_delays_its_sockets_and_refuses_nothing() {
    let scene = Scene::start(1, "").await;
    let (url, greedy) = (scene.cluster.first_url(), &scene.greedy);
    let devices = ["a", "b", "c", "d", "e", "f", "g", "h"];
    // A large note exceeds the pace by itself. A busy machine answers small ones too slowly for that.
    let notes = || (0..80).map(|at| note(greedy, if at % 40 == 0 { 32 << 10 } else { 1 }));
    let bursts = async {
        let login = |device| Socket::login(&url, &greedy.token, device);
        let mut sockets = join_all(devices.map(login)).await;
        let began = Instant::now();
        let batches = join_all(sockets.iter_mut().map(|it| it.send_all(notes(), 80))).await;
        Batch::retries_of_burst(&batches, began)
    };
    // Only the load limit of a slow machine may refuse.
    let retries = scene.beside_ordinary_users(bursts).await;
    assert!(retries <= 4 * devices.len(), "{retries} retries");
    let metrics = web::get(&format!("{}/metrics", scene.cluster.admin_url("a"))).await.unwrap();
    assert!(metrics.text.contains("\nrookery_socket_pauses_total"), "the account was paced");
}
