//! Promise: one account or address takes only its share of a node's connections, requests and signals.

use futures_util::future::join_all;
use hyper::Method;
use serde_json::{Value, json};
use testkit::client::socket::Socket;
use testkit::client::web;
use testkit::cluster::{User, unique};

use super::kit::Scene;
use super::stalled_request::{GREEDY_ADDRESS, assert_limited, bearer, exchange, stall};

#[tokio::test]
async fn a_greedy_client_gets_only_its_share_of_each_kind() {
    let settings = "[limits]\nhttp_requests_in_flight_max = 16\nconnections_max = 128\n\
                    sockets_per_user_max = 6\nuser_kib_per_second = 16";
    let scene = Scene::start(1, settings).await;
    let work = async {
        slow_bodies(&scene).await;
        idle_connections(&scene).await;
        let mut sockets = many_sockets(&scene).await;
        many_bytes(&scene, &mut sockets).await;
    };
    scene.beside_ordinary_users(work).await;
    for limit in
        ["requests", "address_requests", "address_connections", "sockets", "signals", "typing"]
    {
        assert!(scene.refusals(limit).await > 0, "{limit}");
    }
}

async fn slow_bodies(Scene { cluster, greedy, ann, .. }: &Scene) {
    let (node, token) = (cluster.first_url(), bearer(greedy));
    let post = async |path: &str, caller| {
        let json = ("content-type", "application/json");
        let headers = [caller, json, ("content-length", "9"), ("expect", "100-continue")];
        stall("POST", &format!("{node}{path}"), &headers, 100).await
    };
    let get = async |user: &User, headers: &[(&str, &str)]| {
        let url = format!("{node}/v1/conversations");
        web::call_with(Method::GET, &url, Some(&user.token), None, headers).await.unwrap()
    };
    let _of_user = join_all((0..4).map(|_| post("/v1/messages", ("authorization", &*token)))).await;
    assert_limited(&get(greedy, &[]).await, "requests");
    let _of_address = join_all((0..8).map(|_| post("/v1/login", GREEDY_ADDRESS))).await;
    assert_limited(&get(greedy, &[GREEDY_ADDRESS]).await, "address_requests");
    assert_eq!(get(ann, &[("x-forwarded-for", "192.0.2.2")]).await.status, 200);
}

async fn idle_connections(scene: &Scene) {
    let node = scene.cluster.first_url().replace("http://", "");
    let connect = async |client: u8| {
        let request = "GET /healthz HTTP/1.1\r\nhost: node\r\n\r\n";
        exchange(&node, &format!("PROXY TCP4 192.0.2.{client} 127.0.0.1 1 2\r\n{request}")).await
    };
    let held = join_all((0..64).map(|_| connect(1))).await;
    assert!(held.iter().all(|(status, _)| *status == 200));
    assert_eq!((connect(1).await.0, connect(2).await.0), (429, 200));
}

async fn many_sockets(Scene { cluster, greedy, ann, .. }: &Scene) -> Vec<Socket> {
    let node = cluster.first_url();
    let login = async |user: &User| Socket::login(&node, &user.token, &unique("d")).await;
    let mut sockets = join_all((0..6).map(|_| login(greedy))).await;
    let auth = json!({"token": greedy.token, "device": "seventh"});
    let refused = Socket::connect(&node).await.request("auth", auth).await.unwrap_err();
    assert_eq!(refused["limit"], "sockets");
    let group = json!({"cid": "g", "title": "Alone"});
    let group = sockets[0].request("group.create", group).await.unwrap();
    let group = format!("g:{}", group["group"].as_str().unwrap());
    let signal = json!({"to": group, "body": "x"});
    let typing = json!({"to": group, "on": true});
    // Each socket stays within its own burst.
    assert_eq!(refusal(&mut sockets, 4, "signal", &signal).await["limit"], "signals");
    assert_eq!(refusal(&mut sockets, 10, "typing", &typing).await["limit"], "typing");
    let call = json!({"to": greedy.conv(), "body": "x"});
    login(ann).await.request("signal", call).await.unwrap();
    sockets
}

async fn many_bytes(Scene { cluster, greedy, .. }: &Scene, sockets: &mut [Socket]) {
    let (metrics, body) = (format!("{}/metrics", cluster.admin_url("a")), "x".repeat(16 << 10));
    for at in (0..sockets.len()).cycle() {
        sockets[at].send(&greedy.conv(), &unique("c"), &body).await;
        if web::get(&metrics).await.unwrap().text.contains("\nrookery_socket_pauses_total") {
            sockets[at].send(&greedy.conv(), "late", "a pause refuses nothing").await;
            return;
        }
    }
}

/// Sends a request `count` times on each socket at once. Returns one of the refusals.
async fn refusal(sockets: &mut [Socket], count: usize, op: &str, data: &Value) -> Value {
    let mut asked = Vec::new();
    for at in (0..sockets.len()).cycle().take(count * sockets.len()) {
        asked.push((at, sockets[at].ask(op, data.clone()).await.unwrap()));
    }
    for (at, id) in asked {
        if let Err(error) = sockets[at].reply(&id).await {
            return error;
        }
    }
    panic!("no {op} was refused");
}
