//! People: blocked users, hidden presence, and profiles.
//!
//! `tests/operations/faults/people.rs` tests them with failures of nodes.

use std::time::Duration;

use hyper::Method;
use serde_json::{Value, json};
use testkit::client::people::{get, heard, http, seen, unseen, watch};
use testkit::client::socket::{MSGPACK, Socket};
use testkit::cluster::User;

use crate::shared;

/// Time for which a test watches for an event that must not come.
const QUIET: Duration = Duration::from_secs(3);

async fn presence(socket: &mut Socket) -> Value {
    socket.event("presence").await["d"].clone()
}

#[tokio::test]
async fn blocking_and_hiding_apply_to_existing_presence_subscriptions() {
    let cluster = shared().await;
    let (ann, bob, cat) =
        (cluster.user("ann").await, cluster.user("bob").await, cluster.user("cat").await);
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    let mut c = Socket::login(&cluster.url("c"), &cat.token, "phone").await;
    let mut b = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    for socket in [&mut a, &mut c] {
        assert_eq!(watch(socket, &bob).await["online"], true);
    }
    // Blocking hides bob from ann only.
    b.request("block", json!({"user": ann.name})).await.unwrap();
    assert_eq!(presence(&mut a).await, unseen(&bob));
    assert_eq!(seen(&cluster, "c", &ann, &bob).await, unseen(&bob));
    assert_eq!(watch(&mut a, &bob).await, unseen(&bob), "a new subscription shows bob as offline");
    b.leave().await;
    let gone = presence(&mut c).await;
    assert!(gone["online"] == false && gone["last_seen_ms"].is_u64(), "{gone}");
    assert_eq!(heard(&mut a, "presence", QUIET).await, Vec::<Value>::new());
    let mut b = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    assert_eq!(presence(&mut c).await["online"], true);
    b.request("unblock", json!({"user": ann.name})).await.unwrap();
    assert_eq!(presence(&mut a).await["online"], true, "ann sees bob again");

    // The setting `contacts` shows bob to all users to whom he has written.
    b.send(&cat.conv(), "first", "hi").await;
    b.event("sent").await;
    let set = b.request("settings", json!({"last_seen": "contacts"})).await.unwrap();
    assert_eq!(set, json!({"last_seen": "contacts"}));
    assert_eq!(presence(&mut a).await, unseen(&bob));
    assert_eq!(seen(&cluster, "a", &cat, &bob).await["online"], true);
    b.send(&ann.conv(), "first-a", "hi").await;
    assert_eq!(presence(&mut a).await["online"], true, "ann has become a contact");

    // The setting `nobody` hides bob from all users, and all other users from bob.
    assert_eq!(watch(&mut b, &ann).await["online"], true);
    b.request("settings", json!({"last_seen": "nobody"})).await.unwrap();
    for socket in [&mut a, &mut c] {
        assert_eq!(presence(socket).await, unseen(&bob));
    }
    assert_eq!(presence(&mut b).await, unseen(&ann), "a hidden user sees no presence of others");
    assert_eq!(watch(&mut b, &cat).await, unseen(&cat));
    assert_eq!(watch(&mut b, &bob).await["online"], true, "users always see themselves");
    assert_eq!(seen(&cluster, "c", &bob, &ann).await, unseen(&ann));
    let mut late = Socket::login(&cluster.url("c"), &bob.token, "laptop").await;
    assert_eq!(watch(&mut late, &ann).await, unseen(&ann), "the setting applies to new sockets");
    assert_eq!(late.request("settings", json!({})).await.unwrap(), json!({"last_seen": "nobody"}));
    let patch = (Method::PATCH, "/v1/settings");
    let everyone = json!({"last_seen": "everyone"});
    let set = http(&cluster, "c", &bob, patch, Some(&everyone)).await;
    assert_eq!((set.status, &set.body), (200, &everyone));
    for socket in [&mut a, &mut c] {
        assert_eq!(presence(socket).await["online"], true);
    }
    let mut back = [presence(&mut b).await, presence(&mut b).await];
    back.sort_by_key(|row| row["user"].to_string());
    for (row, user) in back.iter().zip([&ann, &cat]) {
        assert_eq!((&row["user"], &row["online"]), (&json!(user.name), &json!(true)), "{row}");
    }
}

#[tokio::test]
async fn typing_events_are_suppressed_in_both_directions_by_a_block() {
    let cluster = shared().await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    let mut b = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    let types = |on: bool, to: &User| json!({"to": to.conv(), "on": on});
    b.request("block", json!({"user": ann.name})).await.unwrap();
    a.request("typing", types(true, &bob)).await.unwrap();
    b.request("typing", types(true, &ann)).await.unwrap();
    let events = tokio::join!(heard(&mut a, "typing", QUIET), heard(&mut b, "typing", QUIET));
    assert_eq!(events, (Vec::new(), Vec::new()));
    b.request("unblock", json!({"user": ann.name})).await.unwrap();
    a.request("typing", types(true, &bob)).await.unwrap();
    b.request("typing", types(true, &ann)).await.unwrap();
    assert_eq!(a.event("typing").await["d"]["from"], bob.name);
    assert_eq!(b.event("typing").await["d"]["from"], ann.name);
}

#[tokio::test]
async fn profiles_are_shown_in_conversation_lists_and_groups() {
    let cluster = shared().await;
    let (ann, bob, cat) =
        (cluster.user("ann").await, cluster.user("bob").await, cluster.user("cat").await);
    let mut b = Socket::open(&cluster.url("b"), Some(MSGPACK)).await.unwrap();
    b.expect_hello().await;
    b.auth(&bob.token, "phone", None).await;
    assert_eq!(b.request("profile", json!({})).await.unwrap(), json!({}));
    let given = json!({"name": "Bob 🦜", "about": "fishing", "avatar": "blob:7"});
    assert_eq!(b.request("profile", given.clone()).await.unwrap(), given);
    let mut whole = given.clone();
    whole["user"] = json!(bob.name);
    let path = format!("/v1/users/{}/profile", bob.name);
    assert_eq!(get(&cluster, "c", &ann, &path).await.body, whole);
    let patch = (Method::PATCH, "/v1/profile");
    let own = http(&cluster, "a", &ann, patch, Some(&json!({"name": "Ann"}))).await;
    assert_eq!((own.status, own.body), (200, json!({"user": ann.name, "name": "Ann"})));

    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    a.send(&bob.conv(), "c1", "hi").await;
    a.event("sent").await;
    a.send(&cat.conv(), "c2", "hi").await;
    a.event("sent").await;
    let rows = get(&cluster, "a", &ann, "/v1/conversations").await.body["conversations"].clone();
    assert_eq!((&rows[0]["conv"], &rows[1]["conv"]), (&json!(cat.conv()), &json!(bob.conv())));
    assert!(rows[0].get("name").is_none() && rows[0].get("avatar").is_none(), "{rows}");
    assert_eq!((&rows[1]["name"], &rows[1]["avatar"]), (&given["name"], &given["avatar"]));

    let d = json!({"title": "Club", "members": [bob.name, cat.name], "cid": "make"});
    let group = a.request("group.create", d).await.unwrap()["group"].clone();
    let members = json!([
        {"user": ann.name, "role": "admin", "name": "Ann"},
        {"user": bob.name, "role": "member", "name": "Bob 🦜"},
        {"user": cat.name, "role": "member"},
    ]);
    let info = b.request("group.info", json!({"group": group})).await.unwrap();
    assert_eq!(info["members"], members);
    let path = format!("/v1/groups/{}", group.as_str().unwrap());
    assert_eq!(get(&cluster, "c", &ann, &path).await.body["members"], members);

    // A blocked user only sees the name.
    b.request("block", json!({"user": ann.name})).await.unwrap();
    let path = format!("/v1/users/{}/profile", bob.name);
    let shown = json!({"user": bob.name, "name": "Bob 🦜"});
    assert_eq!(get(&cluster, "b", &ann, &path).await.body, shown);
    let rows = get(&cluster, "b", &ann, "/v1/conversations").await.body["conversations"].clone();
    let row = rows.as_array().unwrap().iter().find(|row| row["conv"] == bob.conv()).unwrap();
    assert!(row["name"] == "Bob 🦜" && row.get("avatar").is_none(), "{row}");

    let copy = get(&cluster, "c", &bob, "/v1/export").await.text;
    let rows: Vec<Value> = copy.lines().map(|row| serde_json::from_str(row).unwrap()).collect();
    let of = |kind: &str| rows.iter().find(|row| row["type"] == kind).cloned().unwrap();
    assert_eq!(of("profile")["about"], "fishing");
    assert_eq!(of("settings"), json!({"type": "settings", "last_seen": "everyone"}));
    assert_eq!(of("blocked"), json!({"type": "blocked", "user": ann.name}));
    let account = format!("/v1/account?confirm={}", bob.name);
    let erased = http(&cluster, "a", &bob, (Method::DELETE, &account), None).await;
    assert_eq!(erased.status, 200, "{erased:?}");
    let path = format!("/v1/users/{}/profile", bob.name);
    let gone = get(&cluster, "a", &cat, &path).await;
    assert_eq!((gone.status, &gone.body["code"]), (410, &json!("gone")));
}

#[tokio::test]
async fn invalid_requests_about_people_get_specific_errors() {
    let cluster = shared().await;
    let ann = cluster.user("ann").await;
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    for (op, d, code, field) in [
        ("block", json!({"user": "nobody-here"}), "not_found", "nobody-here"),
        ("block", json!({"user": ann.name}), "bad_request", "user"),
        ("block", json!({}), "bad_request", "user"),
        ("unblock", json!({"user": "No Name"}), "bad_request", "user"),
        ("settings", json!({"last_seen": "sometimes"}), "bad_request", "last_seen"),
        ("profile", json!({"name": "a\u{7}"}), "bad_request", "name"),
        ("profile", json!({"about": "x".repeat(513)}), "too_large", "about"),
    ] {
        let err = a.request(op, d.clone()).await.unwrap_err();
        assert_eq!(err["code"], code, "{op} {d}");
        assert!(err["message"].as_str().unwrap().contains(field), "{op} {d}: {err}");
    }
    let unblocked = a.request("unblock", json!({"user": "nobody-here"})).await;
    assert_eq!(unblocked.unwrap(), json!({}), "unblocking an unknown user has no effect");
    let mut refused = None;
    for _ in 0..15 {
        let answer = a.request("settings", json!({"last_seen": "everyone"})).await;
        refused = answer.err().or(refused);
    }
    let refused = refused.expect("the rate limit applies to settings");
    assert_eq!((&refused["code"], &refused["retry"]), (&json!("rate_limited"), &json!(true)));
}
