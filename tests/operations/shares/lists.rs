//! Lists of an account: each has a limit, which its refusal and the metric name.

use futures_util::future::join_all;
use hyper::Method;
use serde_json::json;
use testkit::client::authenticator::Authenticator;
use testkit::client::key_directory::{add, call, entry};
use testkit::client::socket::Socket;
use testkit::client::web::{self, PASSWORD};
use testkit::cluster::config_edit::edited_copy;
use testkit::cluster::{Cluster, User};

use super::kit::Scene;
use crate::ROOKERY;

#[tokio::test]
async fn devices_and_invitations_are_limited_for_each_account() {
    let cluster = Cluster::prepared(ROOKERY, 1, "");
    cluster.start_node_with("a", &edited_copy(&cluster, "auth.invite = 'users'"));
    cluster.ready().await;
    let scene = Scene::on(cluster).await;
    let (url, greedy) = (scene.cluster.first_url(), &scene.greedy);
    let invite = async |user: &User| {
        let url = format!("{url}/v1/invitations");
        web::call(Method::POST, &url, Some(&user.token), Some(&json!({}))).await.unwrap()
    };
    let work = async {
        for number in 0..8 {
            Socket::login(&url, &greedy.token, &format!("d{number}")).await.leave().await;
        }
        let ninth = json!({"token": greedy.token, "device": "ninth"});
        let refused = Socket::connect(&url).await.request("auth", ninth).await.unwrap_err();
        assert_eq!(refused["limit"], "devices", "{refused}");
        for _ in 0..10 {
            assert_eq!(invite(greedy).await.status, 201);
        }
        assert_eq!(invite(greedy).await.body["limit"], "invitations");
    };
    scene.beside_ordinary_users(work).await;
    assert_eq!(invite(&scene.ann).await.status, 201);
    assert_eq!((scene.refusals("devices").await, scene.refusals("invitations").await), (1, 1));
}

#[tokio::test]
async fn the_long_lists_of_an_account_are_limited() {
    let cluster = Cluster::prepared(
        ROOKERY,
        1,
        "[limits]\nhttp_requests_per_second = 10000\nframes_burst = 10000",
    );
    cluster.start_node_with("a", &edited_copy(&cluster, "auth.passkey_domain = 'localhost'"));
    cluster.ready().await;
    let scene = Scene::on(cluster).await;
    let work =
        async { tokio::join!(many_passkeys(&scene), long_chain(&scene), many_users(&scene)) };
    scene.beside_ordinary_users(work).await;
    for limit in ["passkeys", "device_chain", "watched_users", "blocked_users", "group_members"] {
        assert_eq!(scene.refusals(limit).await, 1, "{limit}");
    }
}

pub(super) async fn many_passkeys(Scene { cluster, greedy, .. }: &Scene) {
    let url = cluster.first_url();
    let post = |path, body| call(&url, Method::POST, path, greedy, Some(body));
    for seed in 0..=16 {
        let challenge = post("/v1/passkeys/challenge", json!({"purpose": "add"})).await.body;
        let (_, passkey) = Authenticator::create(seed, &challenge);
        let answer = post("/v1/passkeys", json!({"passkey": passkey, "password": PASSWORD})).await;
        assert_eq!(answer.body["limit"] == "passkeys", seed == 16, "{answer:?}");
    }
}

pub(super) async fn long_chain(Scene { cluster, greedy, .. }: &Scene) {
    let (url, mut last) = (cluster.first_url(), String::new());
    for n in 1..=257 {
        let device = format!("d{}", n / 2);
        last = match (n, n % 2) {
            (1, _) => entry(greedy, n, None, &add("d0"), &["d0"]),
            (_, 0) => entry(greedy, n, Some(&last), &add(&device), &[&device, "d0"]),
            _ => entry(greedy, n, Some(&last), &format!("remove {device}"), &["d0"]),
        };
        let answer =
            call(&url, Method::POST, "/v1/devices", greedy, Some(json!({"entry": last}))).await;
        assert_eq!(answer.body["limit"] == "device_chain", n == 257, "{answer:?}");
    }
}

async fn many_users(Scene { cluster, greedy, ann, .. }: &Scene) {
    let (url, mut names) = (cluster.first_url(), Vec::new());
    let create = async || {
        let user = cluster.user_without_account("u");
        Socket::login(&url, &user.token, "phone").await.leave().await;
        user.name
    };
    while names.len() < 1_024 {
        names.extend(join_all((0..32).map(|_| create())).await);
    }
    let mut socket = Socket::login(&url, &greedy.token, "phone").await;
    let group = socket.request("group.create", json!({"cid": "g", "title": "All"})).await.unwrap();
    let all = json!({"group": group["group"], "users": names});
    assert_eq!(socket.request("group.add", all).await.unwrap_err()["limit"], "group_members");
    for users in names[..1_000].chunks(50) {
        socket.request("watch", json!({"users": users})).await.unwrap();
    }
    let refused = socket.request("watch", json!({"users": [ann.name]})).await.unwrap_err();
    assert_eq!(refused["limit"], "watched_users");
    for users in names[..1_000].chunks(20) {
        let mut asked = Vec::new();
        for user in users {
            asked.push(socket.ask("block", json!({"user": user})).await.unwrap());
        }
        for id in asked {
            socket.reply(&id).await.unwrap();
        }
    }
    let refused = socket.request("block", json!({"user": ann.name})).await.unwrap_err();
    assert_eq!(refused["limit"], "blocked_users");
}
