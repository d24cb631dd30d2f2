//! Large groups: members of a large group only store references to its messages, and still receive every
//! message of their membership.

use hyper::Method;
use serde_json::{Value, json};
use testkit::capacity::{self, Load};
use testkit::client::socket::Socket;
use testkit::client::web;
use testkit::cluster::{Cluster, User};

use crate::ROOKERY;

/// Number of passive members. They make the group large.
const SILENT: usize = 30;
const POSTS: u64 = 400;

async fn connected_user(cluster: &Cluster, name: &str) -> User {
    let user = cluster.user_without_account(name);
    // The first connection creates the mailbox.
    Socket::login(&cluster.first_url(), &user.token, "phone").await.leave().await;
    user
}

async fn ask(cluster: &Cluster, user: &User, path: &str) -> Value {
    let url = format!("{}/v1/{path}", cluster.first_url());
    let answer = web::call(Method::GET, &url, Some(&user.token), None).await.unwrap();
    assert_eq!(answer.status, 200, "{answer:?}");
    answer.body
}

/// Sends numbered messages without waiting for each reply. The numbers are the expected sequence
/// numbers.
async fn post(socket: &mut Socket, conv: &str, numbers: std::ops::Range<u64>) {
    let message = |n| json!({"to": conv, "cid": format!("p-{n}"), "body": format!("post {n}")});
    let stored = socket.send_all(numbers.clone().map(message), 200).await.stored;
    for (number, ok) in numbers.zip(stored) {
        assert_eq!(ok["seq"], number);
    }
}

/// Receives and acknowledges the messages with these sequence numbers.
async fn posts(socket: &mut Socket, conv: &str, numbers: std::ops::Range<u64>) {
    for number in numbers {
        let event = socket.event("message").await;
        let d = &event["d"];
        assert_eq!((&d["conv"], &d["seq"]), (&json!(conv), &json!(number)), "{event}");
        assert_eq!(d["body"], format!("post {number}"));
        socket.ack(event["n"].as_u64().unwrap()).await;
    }
}

#[tokio::test]
async fn offline_members_of_a_large_group_get_all_messages_after_node_failures() {
    let _share = capacity::reserve(Load::Heavy);
    let cluster = Cluster::with(ROOKERY, 3, "[storage]\ncheckpoint_seconds = 1").await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let (cat, dan) = (connected_user(&cluster, "cat").await, connected_user(&cluster, "dan").await);
    let mut members = vec![bob.name.clone(), cat.name.clone(), dan.name.clone()];
    for _ in 0..SILENT {
        members.push(connected_user(&cluster, "silent").await.name);
    }
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    let d = json!({"title": "large", "members": members, "cid": "make"});
    let made = a.request("group.create", d).await.expect("a group");
    let group = made["group"].as_str().unwrap().to_owned();
    let conv = format!("g:{group}");
    post(&mut a, &conv, 2..POSTS / 2).await;
    a.leave().await;
    // After this restart, all data comes from the disks.
    cluster.kill9_all();
    cluster.start_all();
    cluster.ready().await;
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    post(&mut a, &conv, POSTS / 2..POSTS).await;
    a.request("group.remove", json!({"group": group, "users": [dan.name]})).await.unwrap();
    post(&mut a, &conv, POSTS + 1..POSTS + 3).await;
    // The first messages come from one leader of the group's shard, the others from its successor.
    let url = format!("{}/admin/where?group={group}", cluster.admin_url("a"));
    let shard = web::get(&url).await.unwrap().body;
    let leader = shard["leader"].as_str().expect("the group's shard has a leader").to_owned();
    let other = cluster.others(&leader).remove(0);
    let mut b = Socket::login(&cluster.url(&other), &bob.token, "phone").await;
    posts(&mut b, &conv, 2..POSTS / 3).await;
    cluster.kill9(&leader);
    let (rest, removed, newest) = (POSTS / 3..POSTS, POSTS, POSTS + 1..POSTS + 3);
    posts(&mut b, &conv, rest).await;
    assert_eq!(b.event("group").await["d"]["seq"], removed);
    posts(&mut b, &conv, newest).await;
    cluster.start_node(&leader);
    cluster.ready().await;
    // A removed member gets all entries up to the removal, and no later ones.
    let mut d = Socket::login(&cluster.url(&leader), &dan.token, "phone").await;
    posts(&mut d, &conv, 2..POSTS).await;
    let last = d.event("group").await;
    assert_eq!((&last["d"]["seq"], &last["d"]["change"]), (&json!(removed), &json!("removed")));
    d.ack(last["n"].as_u64().unwrap()).await;
    assert!(d.backlog().await.is_empty(), "an entry arrived after the removal");
    reads_pages(&cluster, &cat, &conv).await;
}

/// Reads the same messages over HTTP: conversation list, pages, a single message, and messages from
/// one sender.
async fn reads_pages(cluster: &Cluster, cat: &User, conv: &str) {
    let list = ask(cluster, cat, "conversations").await;
    let last = &list["conversations"][0]["last"];
    assert_eq!(last["body"], format!("post {}", POSTS + 2), "{list}");
    let (mut before, mut seen) = (u64::MAX >> 12, Vec::new());
    loop {
        let path = format!("conversations/{conv}/messages?limit=150&before={before}");
        let page = ask(cluster, cat, &path).await;
        let messages = page["messages"].as_array().unwrap();
        let bodies = messages.iter().map(|m| (m["n"].as_u64().unwrap(), m["body"].clone()));
        seen.splice(0..0, bodies);
        before = seen.first().map_or(0, |(n, _)| *n);
        if page["more"] == false {
            break;
        }
    }
    let wanted = (2..POSTS).chain(POSTS + 1..POSTS + 3).map(|number| format!("post {number}"));
    assert_eq!(
        seen.iter().map(|(_, body)| body.clone()).collect::<Vec<_>>(),
        wanted.collect::<Vec<_>>()
    );
    let one = ask(cluster, cat, &format!("messages/{}", last["mid"].as_str().unwrap())).await;
    assert_eq!(one["body"], last["body"]);
    let from = last["from"].as_str().unwrap();
    let those = ask(cluster, cat, &format!("messages?from={from}&limit=3")).await;
    assert_eq!(those["messages"].as_array().map(Vec::len), Some(3), "{those}");
}
