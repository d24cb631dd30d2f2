//! Presence: online state, last-seen times and typing events, also during node failures.
//!
//! `tests/operations/faults/presence.rs` has more failures.

use std::time::Duration;

use actors::clock::wall;
use serde_json::{Value, json};
use testkit::client::people::{asked, heard, presence, watch};
use testkit::client::socket::{MSGPACK, Socket};
use testkit::cluster::{Cluster, User};

use crate::{ROOKERY, shared};

/// Time for which a test watches for an event that must not come.
const QUIET: Duration = Duration::from_secs(3);

#[tokio::test]
async fn a_subscriber_gets_online_changes_and_the_last_seen_time() {
    let cluster = shared().await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    let row = watch(&mut a, &bob).await;
    assert_eq!(row, json!({"user": bob.name, "online": false, "last_seen_ms": null}));

    let came = wall().0;
    let phone = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    let online = presence(&mut a, &bob).await;
    assert_eq!(online["online"], true);
    assert!(online["last_seen_ms"].as_u64().is_some_and(|seen| seen + 5_000 > came), "{online}");
    assert_eq!(asked(&cluster, "c", &ann, &bob.name).await.body["online"], true);
    // A second device causes no event, nor does the disconnect of one of two devices.
    let laptop = Socket::login(&cluster.url("c"), &bob.token, "laptop").await;
    phone.leave().await;
    assert_eq!(heard(&mut a, "presence", QUIET).await, Vec::<Value>::new());

    let went = wall().0;
    laptop.leave().await;
    let offline = presence(&mut a, &bob).await;
    assert_eq!(offline["online"], false);
    let seen = offline["last_seen_ms"].as_u64().expect("a time");
    assert!(seen.abs_diff(went) < 5_000, "{seen}, not {went}");
    let over_http = asked(&cluster, "b", &ann, &bob.name).await;
    assert_eq!(over_http.status, 200);
    assert_eq!(over_http.body, offline);
    let mut late = Socket::login(&cluster.url("c"), &ann.token, "laptop").await;
    assert_eq!(
        watch(&mut late, &bob).await,
        offline,
        "a later subscription must return the same state"
    );
}

#[tokio::test]
async fn presence_rows_keep_the_requested_order_and_unwatch_stops_events() {
    let cluster = shared().await;
    let (ann, bob, cat) =
        (cluster.user("ann").await, cluster.user("bob").await, cluster.user("cat").await);
    let mut a = Socket::open(&cluster.url("a"), Some(MSGPACK)).await.unwrap();
    a.expect_hello().await;
    a.auth(&ann.token, "phone", None).await;
    let names = [&cat.name, &ann.name, &bob.name, &cat.name];
    let ok = a.request("watch", json!({"users": names})).await.unwrap();
    let rows = ok["presence"].as_array().unwrap();
    let order: Vec<_> = rows.iter().map(|row| row["user"].as_str().unwrap()).collect();
    assert_eq!(order, names);
    assert_eq!(rows[1]["online"], true, "users may subscribe to themselves");
    a.request("unwatch", json!({"users": [bob.name]})).await.unwrap();
    let b = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    let c = Socket::login(&cluster.url("c"), &cat.token, "phone").await;
    let events = heard(&mut a, "presence", QUIET).await;
    let users: Vec<&Value> = events.iter().map(|event| &event["user"]).collect();
    assert_eq!(users, [&json!(cat.name)], "`unwatch` must stop the events about bob");
    b.leave().await;
    c.leave().await;
    assert_eq!(presence(&mut a, &cat).await["online"], false);
}

#[tokio::test]
async fn a_user_stays_online_when_the_leader_of_their_shard_dies() {
    let cluster = Cluster::start(ROOKERY.with_product_timers(), 3).await;
    let bob = cluster.user_led_by("bob", "c").await;
    let (ann, dan) = (cluster.user_led_by("ann", "a").await, cluster.user_led_by("dan", "c").await);
    let b = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    assert_eq!(watch(&mut a, &bob).await["online"], true);
    assert_eq!(watch(&mut a, &dan).await["online"], false);
    cluster.kill9("c");
    // Subscriptions are renewed during and after the election. Bob never appears as offline.
    let events = heard(&mut a, "presence", Duration::from_secs(9)).await;
    assert_eq!(events, Vec::<Value>::new(), "an election must not cause presence events");
    assert_eq!(asked(&cluster, "a", &ann, &bob.name).await.body["online"], true);
    assert_ne!(cluster.leader_of(&bob.name, "a").await, "c");
    // The new leader knows the subscriptions.
    let d = Socket::login(&cluster.url("b"), &dan.token, "phone").await;
    assert_eq!(presence(&mut a, &dan).await["online"], true);
    b.leave().await;
    assert_eq!(presence(&mut a, &bob).await["online"], false);
    d.leave().await;
    assert_eq!(presence(&mut a, &dan).await["online"], false);
}

#[tokio::test]
async fn typing_events_only_reach_the_recipient() {
    let cluster = shared().await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    let mut other = Socket::login(&cluster.url("b"), &ann.token, "laptop").await;
    a.request("typing", json!({"to": bob.conv(), "on": true})).await.unwrap();
    let mut phone = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    let mut laptop = Socket::login(&cluster.url("c"), &bob.token, "laptop").await;
    for on in [true, false] {
        a.tell("typing", json!({"to": bob.conv(), "on": on})).await;
        for socket in [&mut phone, &mut laptop] {
            let event = socket.event("typing").await;
            let d = json!({"conv": ann.conv(), "from": ann.name, "on": on});
            assert_eq!(event, json!({"ev": "typing", "d": d}));
        }
    }
    let within = QUIET + Duration::from_secs(1);
    let (own, repeated) =
        tokio::join!(heard(&mut other, "typing", within), heard(&mut phone, "typing", within));
    assert_eq!(own, Vec::<Value>::new());
    assert_eq!(repeated, Vec::<Value>::new(), "typing events must not be repeated");
    // Typing events to unknown users are ignored.
    a.request("typing", json!({"to": "u:nobody-here", "on": true})).await.unwrap();
}

#[tokio::test]
async fn typing_events_reach_all_group_members_on_all_nodes() {
    let cluster = shared().await;
    let mut users = Vec::new();
    for name in ["ann", "bob", "cat", "dan", "eve", "outsider"] {
        users.push(cluster.user(name).await);
    }
    let mut sockets = Vec::new();
    for (user, node) in users.iter().zip(["a", "b", "c", "a", "b", "c"]) {
        sockets.push(Socket::login(&cluster.url(node), &user.token, "phone").await);
    }
    let members: Vec<&str> = users[1..5].iter().map(|user| user.name.as_str()).collect();
    let d = json!({"title": "typing", "members": members, "cid": "make"});
    let group = sockets[0].request("group.create", d).await.unwrap()["group"].clone();
    let conv = format!("g:{}", group.as_str().unwrap());
    sockets[5].tell("typing", json!({"to": conv, "on": true})).await;
    sockets[1].tell("typing", json!({"to": conv, "on": true})).await;
    for index in [0, 2, 3, 4] {
        let event = sockets[index].event("typing").await;
        let d = json!({"conv": conv, "from": users[1].name, "on": true});
        assert_eq!(event["d"], d, "expected only the event of a member");
    }
    for index in [1, 5] {
        let events = heard(&mut sockets[index], "typing", Duration::from_secs(1)).await;
        assert_eq!(events, Vec::<Value>::new());
    }
}

#[tokio::test]
async fn invalid_presence_requests_get_specific_errors() {
    let cluster = shared().await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    let err = a.request("watch", json!({"users": [bob.name, "nobody-here"]})).await.unwrap_err();
    assert_eq!(err["code"], "not_found");
    assert!(err["message"].as_str().unwrap().contains("nobody-here"), "{err}");
    // The refused request creates no subscription.
    let b = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    assert_eq!(heard(&mut a, "presence", QUIET).await, Vec::<Value>::new());
    b.leave().await;
    let names: Vec<String> = (0..101).map(|i| format!("u{i}")).collect();
    for (op, d, field) in [
        ("watch", json!({"users": names}), "users"),
        ("watch", json!({"users": "bob"}), "users"),
        ("watch", json!({"users": ["No Name"]}), "users"),
        ("watch", json!({}), "users"),
        ("unwatch", json!({"users": [1]}), "users"),
        ("typing", json!({"to": "bob", "on": true}), "to"),
        ("typing", json!({"to": bob.conv()}), "on"),
        ("typing", json!({"to": bob.conv(), "on": "yes"}), "on"),
    ] {
        let err = a.request(op, d.clone()).await.unwrap_err();
        assert_eq!(err["code"], "bad_request", "{op} {d}");
        assert!(err["message"].as_str().unwrap().starts_with(field), "{op} {d}: {err}");
    }
    assert_eq!(a.request("watch", json!({"users": []})).await.unwrap(), json!({"presence": []}));
    let mut refused = None;
    for _ in 0..30 {
        let answer = a.request("typing", json!({"to": bob.conv(), "on": true})).await;
        refused = answer.err().or(refused);
    }
    let refused = refused.expect("the rate limit applies to typing events");
    assert_eq!((&refused["code"], &refused["retry"]), (&json!("rate_limited"), &json!(true)));
    assert!(refused["retry_after_ms"].is_u64());

    assert_eq!(asked(&cluster, "a", &ann, "nobody-here").await.status, 404);
    let nobody = User { token: "nonsense".to_owned(), ..ann };
    assert_eq!(asked(&cluster, "a", &nobody, &bob.name).await.status, 401);
}
