//! Devices: each device of a user gets every message and has its own cursor.

use serde_json::{Value, json};
use testkit::client::socket::Socket;

use crate::shared;

#[tokio::test]
async fn every_device_gets_every_message_at_its_own_pace() {
    let cluster = shared().await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let mut phone = Socket::login(&cluster.url("a"), &bob.token, "phone").await;
    let mut laptop = Socket::login(&cluster.url("b"), &bob.token, "laptop").await;
    let mut a = Socket::login(&cluster.url("c"), &alice.token, "phone").await;
    a.send(&bob.conv(), "c1", "one").await;
    let (on_phone, on_laptop) = (phone.event("message").await, laptop.event("message").await);
    assert_eq!(on_phone, on_laptop, "all devices must get the same entry");
    phone.ack(1).await;
    a.receipt("delivered", 1).await;
    laptop.leave().await;
    let mut laptop = Socket::login(&cluster.url("c"), &bob.token, "laptop").await;
    assert_eq!(laptop.event("message").await, on_laptop, "the laptop never acknowledged it");
}

#[tokio::test]
async fn messages_from_one_device_are_copied_to_the_others() {
    let cluster = shared().await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let mut phone = Socket::login(&cluster.url("a"), &alice.token, "phone").await;
    let mut tablet = Socket::login(&cluster.url("b"), &alice.token, "tablet").await;
    let ok = phone.send(&bob.conv(), "c1", "from the phone").await;
    let copy = tablet.event("sent").await["d"].clone();
    let expected = json!({"mid": ok["mid"], "conv": bob.conv(), "seq": 1, "at": ok["at"], "cid": "c1",
        "device": "phone", "kind": "text", "body": "from the phone"});
    for (key, value) in expected.as_object().unwrap() {
        assert_eq!(&copy[key], value, "{key} of {copy}");
    }
}

#[tokio::test]
async fn what_one_device_reads_or_changes_reaches_the_others() {
    let cluster = shared().await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    let mut phone = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    let mut laptop = Socket::login(&cluster.url("c"), &bob.token, "laptop").await;
    assert_eq!(phone.event("changed").await["d"], json!({"what": "devices"}));
    for cid in ["c1", "c2"] {
        a.send(&bob.conv(), cid, cid).await;
        phone.event("message").await;
    }
    phone.request("read", json!({"conv": ann.conv(), "seq": 2})).await.unwrap();
    let read = laptop.event("read").await;
    assert_eq!(read["d"], json!({"conv": ann.conv(), "seq": 2}));
    // The log of the reading device has no gap, either.
    let next = phone.next_event().await;
    assert_eq!((&next["n"], &next["ev"], &next["d"]), (&read["n"], &json!("none"), &json!({})));
    phone.request("block", json!({"user": ann.name})).await.unwrap();
    assert_eq!(laptop.event("changed").await["d"], json!({"what": "blocked"}));
}

#[tokio::test]
async fn a_newer_socket_of_the_same_device_replaces_the_older() {
    let cluster = shared().await;
    let alice = cluster.user("alice").await;
    let mut old = Socket::login(&cluster.url("a"), &alice.token, "phone").await;
    let mut other = Socket::login(&cluster.url("a"), &alice.token, "tablet").await;
    for node in ["b", "a"] {
        let new = Socket::login(&cluster.url(node), &alice.token, "phone").await;
        assert_eq!(old.expect_close().await, 4305, "replaced from node {node}");
        old = new;
    }
    other.request("device.list", json!({})).await.expect("other devices stay connected");
}

#[tokio::test]
async fn devices_are_listed_and_removed() {
    let cluster = shared().await;
    let alice = cluster.user("alice").await;
    let mut phone = Socket::login(&cluster.url("a"), &alice.token, "phone").await;
    let mut lost = Socket::login(&cluster.url("b"), &alice.token, "lost").await;
    let list = phone.request("device.list", json!({})).await.unwrap();
    let mut names: Vec<&Value> =
        list["devices"].as_array().unwrap().iter().map(|device| &device["device"]).collect();
    names.sort_by_key(|name| name.as_str());
    assert_eq!(names, ["lost", "phone"]);
    let first = &list["devices"][0];
    assert!(first["last_seen_ms"].is_u64() && first["acked_n"].is_u64(), "{first}");

    phone.request("device.remove", json!({"device": "lost"})).await.unwrap();
    assert_eq!(lost.expect_close().await, 4304);
    let list = phone.request("device.list", json!({})).await.unwrap();
    assert_eq!(list["devices"].as_array().map(Vec::len), Some(1));
    assert_eq!(phone.refused("device.remove", json!({"device": "lost"})).await, "not_found");
}

#[tokio::test]
async fn a_ninth_device_is_refused_until_one_is_removed() {
    let cluster = shared().await;
    let alice = cluster.user("alice").await;
    let url = cluster.first_url();
    for i in 1..=8 {
        Socket::login(&url, &alice.token, &format!("d{i}")).await.leave().await;
    }
    let mut ninth = Socket::connect(&url).await;
    let id = ninth.ask("auth", json!({"token": alice.token, "device": "d9"})).await.unwrap();
    let err = ninth.reply(&id).await.expect_err("at most 8 devices");
    assert!(err["message"].as_str().unwrap().contains("device"), "{err}");
    let mut first = Socket::login(&url, &alice.token, "d1").await;
    first.request("device.remove", json!({"device": "d2"})).await.unwrap();
    Socket::login(&url, &alice.token, "d9").await;
}
