//! Promise: nobody can read an erased message, nor one whose time is over.

use std::time::Duration;

use hyper::Method;
use serde_json::{Value, json};
use testkit::client::socket::Socket;
use testkit::client::web::{self, Answer};
use testkit::cluster::{Cluster, User};
use testkit::deadline::eventually;

use crate::{ROOKERY, shared};

/// Number of passive members. They make the group large.
const PASSIVE: usize = 31;
const SECRET: &str = "the-secret-text";

async fn call(method: Method, url: &str, path: &str, user: &User) -> Answer {
    web::call(method, &format!("{url}/v1/{path}"), Some(&user.token), None).await.unwrap()
}

async fn get(url: &str, path: &str, user: &User) -> Value {
    let answer = call(Method::GET, url, path, user).await;
    assert_eq!(answer.status, 200, "{path}: {answer:?}");
    answer.body
}

/// Checks that a message has lost its content, and nothing else.
fn check_erased(message: &Value, mid: &Value) {
    assert_eq!((&message["mid"], &message["erased"]), (mid, &json!(true)), "{message}");
    for lost in ["kind", "body", "client", "reply_to"] {
        assert!(message.get(lost).is_none(), "{message}");
    }
    for kept in ["seq", "at", "conv", "device"] {
        assert!(!message[kept].is_null(), "{message}");
    }
}

/// Checks all places where a user can read a message over HTTP.
async fn check_pages(url: &str, user: &User, conv: &str, mid: &Value) {
    let text = mid.as_str().unwrap();
    check_erased(&get(url, &format!("messages/{text}"), user).await, mid);
    for path in ["messages".to_owned(), format!("conversations/{conv}/messages")] {
        let page = get(url, &path, user).await;
        let messages = page["messages"].as_array().unwrap();
        check_erased(messages.iter().find(|message| message["mid"] == *mid).unwrap(), mid);
    }
    let list = get(url, "conversations", user).await;
    let mut chats = list["conversations"].as_array().unwrap().iter();
    check_erased(&chats.find(|chat| chat["conv"] == conv).unwrap()["last"], mid);
    let export = call(Method::GET, url, "export", user).await;
    let export = export.text;
    assert!(export.contains(text) && !export.contains(SECRET), "{export}");
}

async fn send(socket: &mut Socket, to: &str, cid: &str, ttl_s: Option<u32>) -> Value {
    let mut d = json!({"to": to, "cid": cid, "kind": "text", "body": SECRET, "client": {"a": 1}});
    if let Some(ttl_s) = ttl_s {
        d["ttl_s"] = json!(ttl_s);
    }
    socket.request("send", d).await.unwrap()
}

#[tokio::test]
async fn an_erased_message_is_gone_everywhere() {
    let cluster = shared().await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let url = cluster.url("b");
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    let mut b = Socket::login(&url, &bob.token, "phone").await;
    Socket::login(&url, &bob.token, "tablet").await.leave().await;
    let sent = send(&mut a, &bob.conv(), "c1", None).await;
    let (mid, seq) = (&sent["mid"], &sent["seq"]);
    assert_eq!(b.event("message").await["d"]["body"], SECRET);
    let erase = json!({"conv": bob.conv(), "mid": mid});
    let wrong = json!({"conv": ann.conv(), "mid": mid});
    assert_eq!(b.refused("erase", wrong).await, "forbidden");
    let path = format!("messages/{}?everyone=true", mid.as_str().unwrap());
    assert_eq!(call(Method::DELETE, &url, &path, &bob).await.status, 403);
    let unknown = json!({"conv": bob.conv(), "mid": "01ARZ3NDEKTSV4RRFFQ69G5FAV"});
    assert_eq!(a.refused("erase", unknown).await, "not_found");
    let cat = cluster.user("cat").await;
    for other in [ann.conv(), cat.conv()] {
        let elsewhere = json!({"conv": other, "mid": mid});
        assert_eq!(a.refused("erase", elsewhere).await, "not_found", "{other}");
    }
    for _repetition in 0..2 {
        assert_eq!(a.request("erase", erase.clone()).await, Ok(json!({})));
        check_pages(&cluster.url("c"), &ann, &bob.conv(), mid).await;
    }
    assert_eq!(call(Method::DELETE, &url, &path, &ann).await.status, 204);
    for (socket, conv) in [(&mut a, bob.conv()), (&mut b, ann.conv())] {
        let event = socket.event("erased").await;
        assert_eq!(event["d"], json!({"conv": conv, "mid": mid, "seq": seq}));
    }
    check_pages(&url, &bob, &ann.conv(), mid).await;
    let list = get(&url, "conversations", &bob).await;
    assert_eq!(list["conversations"][0]["unread"], 1);
    let backlog = Socket::login(&url, &bob.token, "tablet").await.backlog().await;
    check_erased(&backlog[0]["d"], mid);
    assert_eq!((&backlog[1]["ev"], backlog.len()), (&json!("erased"), 2));
    // The retry of a message that was erased stores no text.
    assert_eq!(send(&mut a, &bob.conv(), "c1", None).await["dup"], true);
}

#[tokio::test]
async fn erased_group_messages_are_gone_for_all_members() {
    let cluster = shared().await;
    let url = cluster.url("a");
    let (ann, bob, cat) =
        (cluster.user("ann").await, cluster.user("bob").await, cluster.user("cat").await);
    let mut a = Socket::login(&url, &ann.token, "phone").await;
    let mut b = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    for passive in [0, PASSIVE] {
        let mut members = vec![bob.name.clone(), cat.name.clone()];
        for _ in 0..passive {
            let user = cluster.user_without_account("passive");
            Socket::login(&url, &user.token, "phone").await.leave().await;
            members.push(user.name);
        }
        let made = json!({"title": "club", "members": members, "cid": format!("make-{passive}")});
        let made = a.request("group.create", made).await.unwrap();
        let conv = format!("g:{}", made["group"].as_str().unwrap());
        let cid = format!("p-{passive}");
        let [one, two] =
            [send(&mut b, &conv, &cid, None).await, send(&mut a, &conv, &cid, None).await];
        assert_eq!(b.event("message").await["d"]["body"], SECRET);
        let other = json!({"conv": conv, "mid": two["mid"]});
        assert_eq!(b.refused("erase", other.clone()).await, "forbidden");
        b.request("erase", json!({"conv": conv, "mid": one["mid"]})).await.unwrap();
        a.request("erase", other).await.unwrap();
        for sent in [&one, &two] {
            let event = b.event("erased").await;
            assert_eq!(event["d"], json!({"conv": conv, "mid": sent["mid"], "seq": sent["seq"]}));
        }
        for user in [&ann, &bob, &cat] {
            eventually("the newest message should be erased", || async {
                let path = format!("messages/{}", two["mid"].as_str().unwrap());
                (get(&url, &path, user).await["erased"] == true).then_some(())
            })
            .await;
            check_pages(&cluster.url("c"), user, &conv, &two["mid"]).await;
            let path = format!("groups/{}/messages", &conv[2..]);
            let log = get(&url, &path, user).await;
            assert_eq!(log["messages"].as_array().unwrap().len(), 2);
            assert!(!log.to_string().contains(SECRET), "{log}");
        }
    }
}

#[tokio::test]
async fn a_later_admin_can_erase_a_message_and_gets_the_event() {
    let cluster = shared().await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let mut a = Socket::login(&cluster.url("a"), &ann.token, "phone").await;
    let mut b = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    let group = a.request("group.create", json!({"title": "club", "cid": "club"})).await.unwrap();
    let group = &group["group"];
    let conv = format!("g:{}", group.as_str().unwrap());
    let sent = send(&mut a, &conv, "early", None).await;
    a.request("group.add", json!({"group": group, "users": [bob.name]})).await.unwrap();
    let role = json!({"group": group, "user": bob.name, "role": "admin"});
    a.request("group.role", role).await.unwrap();
    b.request("erase", json!({"conv": conv, "mid": sent["mid"]})).await.unwrap();
    for socket in [&mut a, &mut b] {
        assert_eq!(socket.event("erased").await["d"]["mid"], sent["mid"]);
    }
}

#[tokio::test]
async fn a_message_disappears_on_time_also_for_offline_devices_and_after_a_restart() {
    let cluster = Cluster::with(ROOKERY, 3, "[storage]\ncheckpoint_seconds = 1").await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let url = cluster.url("a");
    let mut a = Socket::login(&url, &ann.token, "phone").await;
    for wrong in [json!(4), json!(2_592_001), json!("60"), json!(5.5)] {
        let d = json!({"to": bob.conv(), "cid": "c", "kind": "text", "body": "", "ttl_s": wrong});
        assert_eq!(a.refused("send", d).await, "bad_request");
    }
    let sent = send(&mut a, &bob.conv(), "c1", Some(5)).await;
    let mut b = Socket::login(&url, &bob.token, "phone").await;
    let event = b.event("message").await;
    assert_eq!((&event["d"]["body"], &event["d"]["ttl_s"]), (&json!(SECRET), &json!(5)));
    for (socket, conv) in [(&mut a, bob.conv()), (&mut b, ann.conv())] {
        let event = socket.event("erased").await;
        assert_eq!(event["d"], json!({"conv": conv, "mid": sent["mid"], "seq": sent["seq"]}));
    }
    check_pages(&url, &bob, &ann.conv(), &sent["mid"]).await;
    let late = send(&mut a, &bob.conv(), "c2", Some(5)).await;
    let erased = send(&mut a, &bob.conv(), "c3", None).await;
    a.request("erase", json!({"conv": bob.conv(), "mid": erased["mid"]})).await.unwrap();
    // The time ends while all nodes are off.
    cluster.kill9_all();
    tokio::time::sleep(Duration::from_secs(5)).await;
    cluster.start_all();
    cluster.ready().await;
    let page = get(&url, "messages", &bob).await;
    assert!(!page.to_string().contains(SECRET), "{page}");
    let backlog = Socket::login(&url, &bob.token, "tablet").await.backlog().await;
    assert!(!format!("{backlog:?}").contains(SECRET), "{backlog:?}");
    check_erased(&get(&url, "messages", &ann).await["messages"][1], &late["mid"]);
}
