//! People: blocks, hidden presence and profiles survive failures and restarts of nodes.

use std::time::Duration;

use hyper::Method;
use serde_json::{Value, json};
use testkit::client::people::{get, http, presence, seen, unseen, watch};
use testkit::client::socket::{Over, Socket};
use testkit::cluster::{Cluster, User};
use testkit::deadline::eventually;
use tokio::time::Instant;

use crate::ROOKERY;

fn text(to: &str, cid: &str) -> Value {
    json!({"to": to, "cid": cid, "kind": "text", "body": "hi"})
}

#[tokio::test]
async fn a_block_survives_node_failures_and_keeps_accepted_messages() {
    let cluster = Cluster::start(ROOKERY.with_product_timers(), 3).await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user_led_by("bob", "c").await);
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    let mut b = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    let before = a.send(&bob.conv(), "before", "hi").await;
    let d = json!({"title": "Club", "members": [bob.name], "cid": "make"});
    let group = a.request("group.create", d).await.unwrap()["group"].clone();
    let club = format!("g:{}", group.as_str().unwrap());
    b.event("group").await;

    for _ in 0..2 {
        assert_eq!(b.request("block", json!({"user": ann.name})).await.unwrap(), json!({}));
    }
    // The block applies immediately, after the death of the leader, and after a restart of all
    // nodes.
    for round in 0..3 {
        match round {
            1 => {
                cluster.kill9("c");
                a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
                b = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
            }
            2 => {
                cluster.kill9_all();
                cluster.start_all();
                cluster.ready().await;
                a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
                b = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
            }
            _ => {}
        }
        let cid = format!("blocked-{round}");
        let letter = text(&bob.conv(), &format!("http-{round}"));
        let post = || (Method::POST, "/v1/messages");
        let refused = eventually("the shard should have a leader", || async {
            let answer = http(&cluster, "a", &ann, post(), Some(&letter)).await;
            (answer.status != 503).then_some(answer)
        })
        .await;
        assert_eq!(
            (refused.status, &refused.body["code"]),
            (403, &json!("blocked")),
            "{refused:?}"
        );
        assert_eq!(refused.body["retry"], false);
        let err = a.request("send", text(&bob.conv(), &cid)).await.unwrap_err();
        assert_eq!((&err["code"], &err["retry"]), (&json!("blocked"), &json!(false)), "{err}");
        let again = a.send(&bob.conv(), "before", "hi").await;
        assert_eq!((&again["mid"], &again["dup"]), (&before["mid"], &json!(true)));
        let list = b.request("blocked", json!({})).await.unwrap();
        assert_eq!(list, json!({"users": [ann.name]}));
        // Messages in common groups still arrive.
        a.send(&club, &format!("club-{round}"), "all").await;
        b.event_about(&club).await;
        b.send(&ann.conv(), &format!("back-{round}"), "the blocker may write").await;
    }
    assert_eq!(b.request("unblock", json!({"user": ann.name})).await.unwrap(), json!({}));
    // A refused message may be sent again with the same `cid`. The refusal leaves no gap in the
    // sequence.
    let first = a.send(&bob.conv(), "blocked-0", "hi").await;
    assert_eq!((&first["seq"], &first["dup"]), (&json!(2), &json!(false)));
    let mid = first["mid"].as_str().unwrap();
    let kept =
        get(&cluster, "a", &bob, &format!("/v1/conversations/{}/messages", ann.conv())).await;
    let from_ann = kept.body["messages"].as_array().unwrap().iter();
    let mids: Vec<&Value> = from_ann.filter(|m| m["from"] == ann.name).map(|m| &m["mid"]).collect();
    assert_eq!(mids, [&before["mid"], &json!(mid)]);
}

#[tokio::test]
async fn hidden_users_stay_hidden_when_their_shard_leader_dies() {
    let cluster = Cluster::start(ROOKERY.with_product_timers(), 3).await;
    let bob = cluster.user_led_by("bob", "c").await;
    let ann = cluster.user_led_by("ann", "c").await;
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    let mut b = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    b.request("settings", json!({"last_seen": "nobody"})).await.unwrap();
    assert_eq!(watch(&mut a, &bob).await, unseen(&bob));
    assert_eq!(watch(&mut b, &ann).await, unseen(&ann));
    cluster.kill9("c");
    // During and after the election, neither user sees the presence of the other.
    let until = Instant::now() + Duration::from_secs(9);
    while Instant::now() < until {
        for (socket, other) in [(&mut a, &bob), (&mut b, &ann)] {
            match socket.request("watch", json!({"users": [other.name]})).await {
                Ok(ok) => assert_eq!(ok["presence"][0], unseen(other)),
                Err(err) => assert_eq!(err["code"], "unavailable", "{err}"),
            }
            while let Some(event) = socket.take_event() {
                assert_ne!(event["ev"], "presence", "{event}");
            }
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    b.request("settings", json!({"last_seen": "everyone"})).await.unwrap();
    assert_eq!(presence(&mut a, &bob).await["online"], true);
    assert_eq!(presence(&mut b, &ann).await["online"], true);
}

#[tokio::test]
async fn a_conversation_list_omits_names_from_shards_without_a_leader() {
    let cluster = Cluster::start(ROOKERY.with_product_timers(), 3).await;
    let (ann, bob) = (cluster.user_led_by("ann", "a").await, cluster.user_led_by("bob", "c").await);
    let patch = (Method::PATCH, "/v1/profile");
    let reply = http(&cluster, "b", &bob, patch, Some(&json!({"name": "Bob"}))).await;
    assert_eq!(reply.status, 200, "{reply:?}");
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    a.send(&bob.conv(), "c1", "hi").await;
    a.event("sent").await;
    cluster.stop("c");
    let list = get(&cluster, "a", &ann, "/v1/conversations").await;
    assert_eq!(list.status, 200, "{list:?}");
    assert_eq!(list.body["conversations"][0]["conv"], bob.conv());
    // On a slow machine, a new leader may have answered.
    let name = &list.body["conversations"][0]["name"];
    assert!(name.is_null() || name == "Bob", "{list:?}");
    eventually("the name should return with the new leader", || async {
        let list = get(&cluster, "a", &ann, "/v1/conversations").await;
        (list.body["conversations"][0]["name"] == "Bob").then_some(())
    })
    .await;
}

#[tokio::test]
async fn profiles_are_read_from_disk_and_shown_as_far_as_the_reader_may_see_them() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    let (ann, eve) = (cluster.user("ann").await, cluster.user("eve").await);
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    let mut e = Socket::login(&cluster.url("b"), &eve.token, "phone").await;
    let mut named = Vec::new();
    for (at, leader) in ["a", "b", "c", "a", "b", "c"].into_iter().enumerate() {
        let friend = cluster.user_led_by(&format!("friend{at}"), leader).await;
        let given = json!({"name": format!("Friend {at}"), "avatar": format!("blob:{at}")});
        let patch = (Method::PATCH, "/v1/profile");
        assert_eq!(http(&cluster, leader, &friend, patch, Some(&given)).await.status, 200);
        let block = format!("/v1/blocked/{}", eve.name);
        let put = || (Method::PUT, block.as_str());
        assert_eq!(http(&cluster, leader, &friend, put(), None).await.status, 204);
        a.send(&friend.conv(), &format!("c{at}"), "hi").await;
        named.push((json!(friend.conv()), given));
        // Eve is unblocked for one message, so that she has a conversation with each friend.
        let delete = (Method::DELETE, block.as_str());
        assert_eq!(http(&cluster, leader, &friend, delete, None).await.status, 204);
        e.send(&friend.conv(), &format!("c{at}"), "hi").await;
        assert_eq!(http(&cluster, leader, &friend, put(), None).await.status, 204);
    }
    named.sort_by_key(|(conv, _)| conv.to_string());
    a.leave().await;
    e.leave().await;
    // After an orderly stop and a restart, memory contains no profiles.
    for name in cluster.names() {
        cluster.terminate(&name).await;
    }
    cluster.start_all();
    cluster.ready().await;
    for (reader, pictures) in [(&ann, true), (&eve, false), (&ann, true)] {
        for node in ["a", "b", "c"] {
            let mut rows = listed(&cluster, node, reader, named.len()).await;
            rows.sort_by_key(|row| row["conv"].to_string());
            let listed_rows = rows.iter().map(|row| (&row["conv"], &row["name"], &row["avatar"]));
            let nothing = Value::Null;
            let shown = |avatar| if pictures { avatar } else { &nothing };
            let given = named.iter().map(|(conv, d)| (conv, &d["name"], shown(&d["avatar"])));
            assert_eq!(listed_rows.collect::<Vec<_>>(), given.collect::<Vec<_>>(), "{node}");
        }
    }
}

/// Waits until a user has this many conversations, and returns them.
async fn listed(cluster: &Cluster, node: &str, by: &User, count: usize) -> Vec<Value> {
    eventually("all conversations should be listed", || async {
        let list = get(cluster, node, by, "/v1/conversations").await.body;
        let rows = list["conversations"].as_array()?.clone();
        (rows.len() == count).then_some(rows)
    })
    .await
}

#[tokio::test]
async fn blocked_users_do_not_disturb_the_presence_seen_by_others_after_an_election() {
    let cluster = Cluster::start(ROOKERY.with_product_timers(), 3).await;
    let bob = cluster.user_led_by("bob", "c").await;
    let (ann, cat) = (cluster.user_led_by("ann", "a").await, cluster.user_led_by("cat", "a").await);
    let mut b = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    b.request("block", json!({"user": ann.name})).await.unwrap();
    // Blocked sockets see bob as offline. The new leader may hear from them first.
    let mut blocked = Vec::new();
    for device in 0..8 {
        let url = cluster.url("a");
        let mut socket = Socket::login(&url, &ann.token, &format!("d{device}")).await;
        assert_eq!(watch(&mut socket, &bob).await, unseen(&bob));
        blocked.push(socket);
    }
    let mut c = Socket::login(&cluster.url("a"), &cat.token, "phone").await;
    assert_eq!(watch(&mut c, &bob).await["online"], true);
    cluster.kill9("c");
    let until = Instant::now() + Duration::from_secs(9);
    while Instant::now() < until {
        for socket in blocked.iter_mut().chain([&mut b, &mut c]) {
            socket.tell("ping", json!({})).await;
        }
        // Each socket is silent after its `pong`.
        for socket in blocked.iter_mut().chain([&mut b]) {
            while let Ok(event) = socket.try_event(Duration::from_millis(10)).await {
                assert_ne!(event["ev"], "presence", "{event}");
            }
        }
        loop {
            match c.try_event(Duration::from_secs(1)).await {
                Ok(event) => assert_ne!(event["ev"], "presence", "{event}"),
                Err(over) => break assert_eq!(over, Over::Silent),
            }
        }
    }
    assert_eq!(seen(&cluster, "b", &cat, &bob).await["online"], true);
    for socket in &mut blocked {
        while let Ok(event) = socket.try_event(Duration::from_millis(10)).await {
            assert_ne!(event["ev"], "presence", "{event}");
        }
    }
}
