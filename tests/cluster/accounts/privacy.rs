//! Promise: blocks and privacy settings hold in groups, signals and receipts.
//!
//! To show that an event is withheld, a test causes a second one on the same path.

use hyper::Method;
use rookery::client::{Client, Credential, GroupAdd, Options, Privacy};
use serde_json::{Value, json};
use testkit::client::key_directory::call;
use testkit::client::socket::Socket;
use testkit::client::web::{ok, text};
use testkit::cluster::{Cluster, User};

use crate::{ROOKERY, shared};

async fn connect(cluster: &Cluster, name: &str, node: &str) -> (User, Socket) {
    let user = cluster.user(name).await;
    let socket = Socket::login(&cluster.url(node), &user.token, "phone").await;
    (user, socket)
}

fn creation(cid: &str, members: &[&User]) -> Value {
    let members: Vec<&String> = members.iter().map(|user| &user.name).collect();
    json!({"title": "Club", "members": members, "cid": cid})
}

/// Creates a group, and returns its conversation.
async fn create(admin: &mut Socket, cid: &str, members: &[&User]) -> String {
    let made = admin.request("group.create", creation(cid, members)).await.unwrap();
    format!("g:{}", text(&made["group"]))
}

async fn send_silent(socket: &mut Socket, to: &str) {
    let d = json!({"to": to, "cid": format!("silent-{}", &to[..1]), "kind": ".x", "body": "?"});
    socket.request("send", d).await.unwrap();
    socket.event("sent").await;
}

#[tokio::test]
async fn a_blocked_user_cannot_add_the_blocker_but_can_repeat_earlier_requests() {
    let cluster = shared().await;
    let (ann, mut a) = connect(&cluster, "ann", "a").await;
    let (max, mut m) = connect(&cluster, "max", "b").await;
    let (bob, cat) = (cluster.user("bob").await, cluster.user("cat").await);
    let club = create(&mut m, "before", &[&ann]).await;
    a.request("block", json!({"user": max.name})).await.unwrap();

    let refused = m.request("group.create", creation("after", &[&bob, &ann])).await.unwrap_err();
    assert_eq!(refused["code"], "blocked");
    assert!(text(&refused["message"]).starts_with(&format!("{}: ", ann.name)), "{refused}");
    assert_eq!(create(&mut m, "before", &[&ann]).await, club);
    m.request("group.add", json!({"group": club, "users": [ann.name, bob.name]})).await.unwrap();

    a.request("group.leave", json!({"group": club})).await.unwrap();
    let again = json!({"group": club, "users": [cat.name, ann.name]});
    assert_eq!(m.refused("group.add", again.clone()).await, "blocked");
    let path = format!("/v1/groups/{club}/members");
    let answer = call(&cluster.url("c"), Method::POST, &path, &max, Some(again)).await;
    assert_eq!(answer.body["code"], "blocked");
    assert_eq!(m.request("group.info", json!({"group": club})).await.unwrap()["count"], 2);
}

#[tokio::test]
async fn a_blocked_member_draws_no_attention_in_a_common_group() {
    let cluster = shared().await;
    let (ann, mut a) = connect(&cluster, "ann", "a").await;
    let (bob, mut b) = connect(&cluster, "bob", "b").await;
    let (max, mut m) = connect(&cluster, "max", "c").await;
    let club = create(&mut b, "club", &[&ann, &max]).await;
    a.request("block", json!({"user": max.name})).await.unwrap();

    let ring = json!({"to": club, "body": "ring", "urgent": true});
    assert_eq!(m.request("signal", ring.clone()).await.unwrap()["told"], 1);
    assert_eq!(b.request("signal", ring).await.unwrap()["told"], 2);
    assert_eq!(a.event("signal").await["d"]["from"], bob.name);

    let typing = json!({"to": club, "on": true});
    for (user, socket) in [(&ann, &mut a), (&max, &mut m)] {
        socket.tell("typing", typing.clone()).await;
        assert_eq!(b.event("typing").await["d"]["from"], user.name);
    }
    b.tell("typing", typing).await;
    for socket in [&mut a, &mut m] {
        assert_eq!(socket.event("typing").await["d"]["from"], bob.name);
    }

    for (socket, body) in [(&mut b, "welcome"), (&mut m, "boo")] {
        socket.send(&club, body, body).await;
        assert_eq!(a.event_about(&club).await["d"]["body"], body);
    }
    let list = ok(call(&cluster.url("a"), Method::GET, "/v1/conversations", &ann, None).await);
    let row = &list["conversations"][0];
    assert_eq!((&row["unread"], &row["last"]["body"]), (&json!(1), &json!("welcome")));

    for socket in [&mut a, &mut m] {
        socket.request("read", json!({"conv": club, "seq": 2})).await.unwrap();
    }
    b.receipt("read", 2).await;
    for (socket, read) in [(&mut b, 2), (&mut m, 0)] {
        let all = socket.request("receipts", json!({"conv": club})).await.unwrap();
        let mut rows = all["receipts"].as_array().unwrap().iter();
        assert_eq!(rows.find(|row| row["user"] == ann.name).unwrap()["read"], read);
    }
}

#[tokio::test]
async fn signals_and_delivery_receipts_do_not_reveal_a_hidden_user() {
    let cluster = shared().await;
    let (ann, mut a) = connect(&cluster, "ann", "a").await;
    let (_, mut m) = connect(&cluster, "max", "b").await;
    a.request("settings", json!({"last_seen": "contacts"})).await.unwrap();
    for conv in [ann.conv(), create(&mut m, "club", &[&ann]).await] {
        let reply = m.request("signal", json!({"to": conv, "body": "ring"})).await.unwrap();
        assert_eq!(reply, json!({"told": 0}));
        a.event("signal").await;

        send_silent(&mut m, &conv).await;
        let probe = a.event("message").await;
        a.request("ack", json!({"n": probe["n"]})).await.unwrap();
        let sent = m.send(&conv, &conv[..1], "hello").await;
        let visible = a.event("message").await;
        a.request("ack", json!({"n": visible["n"]})).await.unwrap();
        a.request("read", json!({"conv": visible["d"]["conv"], "seq": sent["seq"]})).await.unwrap();
        assert_eq!(m.event("receipt").await["d"]["read"], sent["seq"]);
    }
}

#[tokio::test]
async fn without_read_receipts_only_the_own_devices_learn_of_reading() {
    let cluster = shared().await;
    let (ann, mut a) = connect(&cluster, "ann", "a").await;
    let (_, mut b) = connect(&cluster, "bob", "b").await;
    let mut laptop = Socket::login(&cluster.url("c"), &ann.token, "laptop").await;
    for conv in [ann.conv(), create(&mut b, "club", &[&ann]).await] {
        for is_on in [false, true] {
            a.request("settings", json!({"read_receipts": is_on})).await.unwrap();
            b.send(&conv, &format!("{}-{is_on}", &conv[..1]), "hello").await;
            let message = a.event("message").await["d"].take();
            let seq = message["seq"].as_u64().unwrap();
            a.request("read", json!({"conv": message["conv"], "seq": seq})).await.unwrap();
            assert_eq!(laptop.event("read").await["d"]["seq"], seq);
            assert_eq!(b.receipt("delivered", seq).await["read"] == seq, is_on, "{conv}");
        }
    }
}

#[tokio::test]
async fn settings_and_contacts_survive_a_restart() {
    let cluster = Cluster::start(ROOKERY, 1).await;
    let (ann, mut a) = connect(&cluster, "ann", "a").await;
    let (bob, max) = (cluster.user("bob").await, cluster.user("max").await);
    send_silent(&mut a, &max.conv()).await;
    a.send(&bob.conv(), "hello", "hello").await;
    a.event("sent").await;
    a.leave().await;
    let login = Credential::Token(ann.token.clone());
    let (client, _events) = Client::connect(Options::new(&cluster.urls(), &ann.name, login));
    assert_eq!(client.privacy().await, Ok(Privacy::default()));
    client.set_group_add(GroupAdd::Contacts).await.unwrap();
    let set = client.set_read_receipts(false).await.unwrap();
    assert_eq!((set.group_add, set.read_receipts), (GroupAdd::Contacts, false));

    cluster.kill9("a");
    cluster.start_all();
    cluster.ready().await;
    assert_eq!(client.privacy().await, Ok(set));
    let url = cluster.first_url();
    let add = async |by: &User, cid: &str| {
        call(&url, Method::POST, "/v1/groups", by, Some(creation(cid, &[&ann]))).await.status
    };
    assert_eq!((add(&bob, "one").await, add(&max, "one").await), (201, 403));
    client.set_group_add(GroupAdd::Nobody).await.unwrap();
    assert_eq!(add(&bob, "two").await, 403);
    let export = call(&url, Method::GET, "/v1/export", &ann, None).await.text;
    assert!(export.contains(r#""group_add":"nobody","read_receipts":false"#), "{export}");
}
