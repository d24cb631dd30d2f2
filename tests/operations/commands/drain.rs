//! Drain: an operator empties a node, takes this back, and asks which node can stop.

use serde_json::{Value, json};
use testkit::client::socket::Socket;
use testkit::client::web;
use testkit::cluster::Cluster;
use testkit::deadline::eventually;

use crate::ROOKERY;

#[tokio::test]
async fn an_operator_empties_a_node_and_takes_it_back() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    let alice = cluster.user("alice").await;
    let mut socket = Socket::login(&cluster.url("b"), &alice.token, "phone").await;
    let (code, text) = cluster.run(&["status", "--safe-to-stop", "b"]);
    assert!(code == Some(0) && text.contains("can stop"), "{text}");

    let leaving = tokio::spawn(async move {
        let goaway = socket.event("goaway").await;
        socket.leave().await;
        goaway["d"]["url"].as_str().unwrap_or_default().to_owned()
    });
    let (code, text) = cluster.run(&["drain", "b"]);
    assert!(code == Some(0) && text.contains("node b is empty"), "{text}");
    let elsewhere = leaving.await.unwrap();
    assert!([cluster.url("a"), cluster.url("c")].contains(&elsewhere), "{elsewhere}");
    let ready = web::get(&format!("{}/readyz", cluster.url("b"))).await.unwrap();
    assert_eq!(ready.status, 503);
    eventually("node a should learn that node b is empty", || async {
        let node = cluster.view("a").await["nodes"][1].take();
        (node["state"] == "draining" && node["leads"] == 0).then_some(())
    })
    .await;

    // With b on its way out, no other node can stop.
    for arguments in [["status", "--safe-to-stop", "a"].as_slice(), &["drain", "a"]] {
        let (code, text) = cluster.run(arguments);
        let names_cause = text.contains("majority") && text.contains("end its drain");
        assert!(code == Some(1) && names_cause, "{arguments:?}: {text}");
    }
    let (code, text) = cluster.run(&["drain", "a", "--anyway"]);
    assert!(code == Some(0), "{text}");
    let (code, text) = cluster.run(&["drain", "c", "--anyway"]);
    assert!(code == Some(1) && text.contains("no other node accepts"), "{text}");
    let (code, text) = cluster.run(&["drain", "a", "--undo"]);
    assert!(code == Some(0), "{text}");
    let (code, text) = cluster.run(&["drain", "b", "--undo"]);
    assert!(code == Some(0), "{text}");
    cluster.node_ready("b").await;
    Socket::login(&cluster.url("b"), &alice.token, "phone").await.leave().await;
    eventually("node b should lead shards again", || async {
        cluster.view("b").await["nodes"][1]["leads"].as_u64().filter(|leads| *leads > 0)
    })
    .await;
    let (code, text) = cluster.run(&["drain", "x"]);
    assert!(code == Some(2) && text.contains("the nodes are a, b, c"), "{text}");
}

#[tokio::test]
async fn an_operator_follows_one_message() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let mut phone = Socket::login(&cluster.url("a"), &bob.token, "phone").await;
    Socket::login(&cluster.url("b"), &bob.token, "tablet").await.leave().await;
    let mut laptop = Socket::login(&cluster.url("b"), &alice.token, "laptop").await;
    laptop.send(&bob.conv(), "c1", "the secret recipe").await;
    let message = phone.event("message").await;
    phone.ack(message["n"].as_u64().unwrap()).await;
    let mid = message["d"]["mid"].as_str().unwrap();

    let explain = |user: &str| cluster.run(&["explain", mid, "--user", user]);
    let expected = format!("{}/laptop to {}, number 1 between them", alice.name, bob.name);
    eventually("the sender should know of the delivery", || async {
        let (code, text) = explain(&bob.name);
        assert!(code == Some(0) && text.contains(&expected), "{text}");
        assert!(!text.contains("recipe"), "the content is private: {text}");
        let is_there = text.contains("phone   has it") && text.contains("tablet  waits for it");
        (is_there && text.contains("was told: delivered")).then_some(())
    })
    .await;
    let (code, text) = cluster.run(&["explain", mid, "--user", &bob.name, "--json"]);
    let json: Value = serde_json::from_str(&text).unwrap();
    assert_eq!((code, &json["message"]["from"]), (Some(0), &json!(alice.name)));
    let carol = cluster.user("carol").await;
    let (code, text) = explain(&carol.name);
    assert!(code == Some(4) && text.contains("no message"), "{text}");
    let (code, _) = explain("nobody-with-this-name");
    assert_eq!(code, Some(4));
}
