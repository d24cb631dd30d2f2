//! Silent messages: silent messages arrive like all others, but change neither unread counts nor the list of
//! conversations.

use hyper::Method;
use serde_json::{Value, json};
use testkit::client::socket::Socket;
use testkit::client::web;
use testkit::cluster::{User, unique};

use crate::shared;

/// Number of passive members. They make the group large.
const PASSIVE: usize = 31;

async fn conversations(url: &str, user: &User) -> Vec<Value> {
    let url = format!("{url}/v1/conversations");
    let answer = web::call(Method::GET, &url, Some(&user.token), None).await.unwrap();
    answer.body["conversations"].as_array().unwrap().clone()
}

async fn send(socket: &mut Socket, to: &str, kind: &str, body: &str) {
    let cid = unique("kind");
    let d = json!({"to": to, "cid": cid, "kind": kind, "body": body});
    socket.request("send", d).await.unwrap();
}

async fn hear(socket: &mut Socket, kind: &str) {
    let event = socket.event("message").await;
    assert_eq!(event["d"]["kind"], kind);
    socket.ack(event["n"].as_u64().unwrap()).await;
}

#[tokio::test]
async fn silent_messages_are_delivered_but_never_listed_or_unread() {
    let cluster = shared().await;
    let (ann, bob, cat) =
        (cluster.user("ann").await, cluster.user("bob").await, cluster.user("cat").await);
    let url = cluster.url("a");
    let mut a = Socket::login(&url, &ann.token, "phone").await;
    let mut b = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    let mut c = Socket::login(&url, &cat.token, "phone").await;
    let mut members = vec![bob.name.clone()];
    for _ in 0..PASSIVE {
        let user = cluster.user_without_account("passive");
        Socket::login(&url, &user.token, "phone").await.leave().await;
        members.push(user.name);
    }
    let made = json!({"title": "large", "members": members, "cid": "make"});
    let made = a.request("group.create", made).await.unwrap();
    let group = format!("g:{}", made["group"].as_str().unwrap());
    b.event("group").await;
    for to in [&bob.conv(), &group] {
        send(&mut a, to, "text", "hello").await;
        hear(&mut b, "text").await;
    }
    send(&mut c, &bob.conv(), "text", "newest").await;
    hear(&mut b, "text").await;
    let before = conversations(&url, &bob).await;
    let order: Vec<_> = before.iter().map(|chat| chat["conv"].as_str().unwrap()).collect();
    assert_eq!(order, [&cat.conv(), &group, &ann.conv()]);
    for to in [&bob.conv(), &group] {
        send(&mut a, to, ".reaction", "👍").await;
        hear(&mut b, ".reaction").await;
    }
    send(&mut b, &ann.conv(), ".reaction", "❤️").await;
    b.event("sent").await;
    let after = conversations(&url, &bob).await;
    for (before, after) in before.iter().zip(&after) {
        for field in ["conv", "last", "unread"] {
            assert_eq!(before[field], after[field], "{field}");
        }
        assert_eq!(after["unread"], 1);
    }
}
