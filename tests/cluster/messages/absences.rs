//! Absences: the calls with which a device finds its gaps, and the keys of messages that waited.

use actors::message::keys::hash;
use hyper::Method;
use serde_json::{Value, json};
use testkit::client::key_directory::{add, call, entry, publish};
use testkit::client::socket::Socket;
use testkit::client::web::ok;
use testkit::cluster::{Cluster, User};
use testkit::deadline::eventually;

use crate::{ROOKERY, shared};

async fn get(url: &str, path: &str, user: &User) -> Value {
    ok(call(url, Method::GET, path, user, None).await)
}

async fn delete_account(url: &str, user: &User) {
    ok(call(url, Method::DELETE, &format!("/v1/account?confirm={}", user.name), user, None).await);
}

#[tokio::test]
async fn dropped_messages_are_named_and_their_invitations_are_kept() {
    let cluster = Cluster::with(ROOKERY, 1, "[mailbox]\nhistory_days = 0").await;
    let url = cluster.first_url();
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let mut a = Socket::login(&url, &ann.token, "phone").await;
    let sent = [(".mls", "FIRST A"), ("mls", "B"), (".mls", "C"), (".mls", "SECOND D")];
    for (at, (kind, body)) in sent.into_iter().enumerate() {
        let send = json!({"to": bob.conv(), "cid": format!("c{at}"), "kind": kind, "body": body});
        a.request("send", send).await.unwrap();
    }
    let mut b = Socket::login(&url, &bob.token, "phone").await;
    b.backlog().await;
    b.ack(4).await;
    let trimmed = eventually("the log should drop its entries", || async {
        Some(get(&url, "/v1/trimmed", &bob).await).filter(|trimmed| trimmed["n"] == 4)
    })
    .await;
    let rows = json!([{"conv": ann.conv(), "n": 2}]);
    assert_eq!((&trimmed["since"], &trimmed["conversations"]), (&json!(0), &rows));
    assert_eq!(get(&url, "/v1/trimmed?after=2", &bob).await["conversations"], json!([]));
    let chat = format!("/v1/conversations/{}", ann.conv());
    let page = get(&url, &format!("{chat}/messages"), &bob).await;
    assert_eq!(page, json!({"messages": [], "more": false, "n": 4, "trimmed": 2}));

    delete_account(&url, &ann).await;
    let newest = get(&url, &format!("{chat}/invitations?limit=1"), &bob).await;
    let invitation = &newest["messages"][0];
    assert_eq!((&invitation["body"], &invitation["from"]), (&json!("SECOND D"), &json!(ann.name)));
    let older = get(&url, &format!("{chat}/invitations?before={}", newest["next"]), &bob).await;
    assert_eq!((&older["messages"][0]["body"], &older["more"]), (&json!("FIRST A"), &json!(false)));
}

#[tokio::test]
async fn a_dropped_erasure_is_named_apart_from_its_message() {
    let cluster = Cluster::with(ROOKERY, 1, "[mailbox]\nhistory_days = 0").await;
    let url = cluster.first_url();
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let mut a = Socket::login(&url, &ann.token, "phone").await;
    let sent = a.request("send", json!({"to": bob.conv(), "cid": "c", "body": "A"})).await.unwrap();
    a.request("erase", json!({"conv": bob.conv(), "mid": sent["mid"]})).await.unwrap();
    let mut b = Socket::login(&url, &bob.token, "phone").await;
    b.backlog().await;
    b.ack(2).await;
    let trimmed = eventually("the log should drop its entries", || async {
        Some(get(&url, "/v1/trimmed?after=1", &bob).await).filter(|trimmed| trimmed["n"] == 2)
    })
    .await;
    let rows = json!([{"conv": ann.conv(), "n": 2}]);
    assert_eq!((&trimmed["conversations"], &trimmed["changes"]), (&json!([]), &rows));
    assert_eq!(get(&url, "/v1/trimmed?after=2", &bob).await.get("changes"), None);
}

#[tokio::test]
async fn ended_chains_are_served_also_after_the_deletion_of_the_account() {
    let cluster = shared().await;
    let (url, ann, bob) = (cluster.url("a"), cluster.user("ann").await, cluster.user("bob").await);
    let old = entry(&ann, 1, None, &add("phone"), &["phone"]);
    let new = entry(&ann, 1, Some(&old), &add("laptop"), &["laptop"]);
    for entry in [&old, &new] {
        let body = Some(json!({"entry": entry}));
        assert_eq!(call(&url, Method::POST, "/v1/devices", &ann, body).await.status, 204);
    }
    let plain = format!("/v1/users/{}/devices", ann.name);
    let ended = format!("{plain}?ended=true");
    assert_eq!(get(&url, &plain, &bob).await, json!({"entries": [new]}));
    assert_eq!(get(&url, &ended, &bob).await, json!({"entries": [new], "ended": [[old]]}));
    delete_account(&url, &ann).await;
    assert_eq!(get(&url, &plain, &bob).await, json!({"entries": []}));
    assert_eq!(get(&url, &ended, &bob).await, json!({"entries": [], "ended": [[old], [new]]}));
}

#[tokio::test]
async fn a_device_gets_the_hashes_of_its_published_packages() {
    let cluster = shared().await;
    let (url, ann, bob) = (cluster.url("a"), cluster.user("ann").await, cluster.user("bob").await);
    let path = "/v1/devices/phone/keys?digests=true";
    assert_eq!(get(&url, path, &ann).await["digests"], json!([]));
    publish(&url, &ann, &["b25l", "dHdv"]).await;
    ok(call(&url, Method::POST, &format!("/v1/users/{}/keys", ann.name), &bob, None).await);
    assert_eq!(get(&url, path, &ann).await["digests"], json!([hash("two"), hash("LAST")]));
    assert_eq!(get(&url, "/v1/devices/phone/keys", &ann).await.get("digests"), None);
}
