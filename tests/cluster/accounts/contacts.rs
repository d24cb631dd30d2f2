//! Promise: all devices of a user learn the same about the sender of a message request.

use std::fs;

use hyper::Method;
use serde_json::{Value, json};
use testkit::client::web::{self, Answer};
use testkit::cluster::Cluster;
use testkit::cluster::config_edit::edited;
use testkit::deadline::eventually;

use crate::ROOKERY;

/// HTTP client of a user.
struct Person {
    url: String,
    token: String,
}

impl Person {
    async fn register(cluster: &Cluster, user: &str) -> Self {
        let url = cluster.first_url();
        Self { token: web::register(&url, user).await, url }
    }

    async fn call(&self, method: Method, path: &str, body: Option<&Value>) -> Answer {
        let url = format!("{}/v1/{path}", self.url);
        web::call(method, &url, Some(&self.token), body).await.unwrap()
    }

    async fn get(&self, path: &str) -> Answer {
        self.call(Method::GET, path, None).await
    }

    async fn post(&self, path: &str, body: Value) -> Value {
        let answer = self.call(Method::POST, path, Some(&body)).await;
        assert!(answer.status < 300, "{path}: {}", answer.text);
        answer.body
    }

    async fn send(&self, to: &str, cid: &str, kind: &str) {
        let message = json!({"to": format!("u:{to}"), "cid": cid, "kind": kind, "body": "hi"});
        self.post("messages", message).await;
    }

    async fn accept(&self, user: &str) -> Answer {
        self.call(Method::PUT, &format!("contacts/{user}"), None).await
    }

    async fn strangers(&self, users: &str) -> Value {
        self.get(&format!("strangers?users={users}")).await.body["users"].take()
    }
}

/// Starts the stopped node with changed settings.
async fn start(cluster: &Cluster, edit: &str) {
    fs::write(cluster.config_file(), edited(cluster, edit)).unwrap();
    cluster.start_node("a");
    cluster.ready().await;
}

#[tokio::test]
async fn an_acceptance_an_answer_or_an_invitation_makes_a_contact_for_good() {
    let cluster = Cluster::prepared(ROOKERY, 1, "");
    start(&cluster, "cluster.shards = 1\nauth.invite = \"users\"").await;
    let ann = Person::register(&cluster, "ann").await;
    for user in ["bob", "cem", "eve"] {
        Person::register(&cluster, user).await.send("ann", "1", "text").await;
    }
    assert_eq!(ann.strangers("ann,+bob,cem,eve,").await, json!(["bob", "cem", "eve"]));
    for (user, status) in [("bob", 204), ("bob", 204), ("ann", 400), ("nobody", 404)] {
        assert_eq!(ann.accept(user).await.status, status, "{user}");
    }
    for users in [String::new(), "No+Name".to_owned(), "bob,".repeat(101)] {
        assert_eq!(ann.get(&format!("strangers?users={users}")).await.status, 400, "{users}");
    }
    for (user, kind) in [("bob", ".seen"), ("eve", ".seen"), ("cem", "text")] {
        ann.send(user, user, kind).await;
    }
    let secret = ann.post("invitations", json!({})).await["secret"].take();
    let account = json!({"user": "dora", "password": "correct horse", "invitation": secret});
    let token = ann.post("register", account).await["token"].as_str().unwrap().to_owned();
    let dora = Person { url: cluster.first_url(), token };
    assert_eq!(dora.strangers("ann,bob").await, json!(["bob"]));
    eventually("the answer should make a contact", || async {
        (ann.strangers("cem").await == json!([])).then_some(())
    })
    .await;

    cluster.terminate("a").await;
    start(&cluster, "auth.directory = true").await;
    assert_eq!(ann.strangers("bob,cem,dora,eve").await, json!(["eve"]));
    let export = ann.get("export").await.text;
    let lines = export.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let contacts: Vec<Value> = lines.filter(|line| line["type"] == "contact").collect();
    assert_eq!(contacts, ["bob", "cem", "dora"].map(|it| json!({"type": "contact", "user": it})));
    assert!(ann.get("users/eve/introduction").await.body["created_at"].is_u64());
    cluster.terminate("a").await;
    start(&cluster, "auth.all_known = true").await;
    let answer = ann.get("strangers?users=bob,eve").await.body;
    assert_eq!(answer, json!({"users": [], "non_contacts": ["eve"]}));
}

#[tokio::test]
async fn an_introduction_has_the_age_of_the_account_and_the_common_groups() {
    let cluster = Cluster::prepared(ROOKERY, 1, "");
    start(&cluster, "cluster.shards = 1").await;
    let ann = Person::register(&cluster, "ann").await;
    let before = actors::clock::wall().0;
    let eve = Person::register(&cluster, "eve").await;
    eve.send("ann", "1", "text").await;
    ann.post("groups", json!({"cid": "a", "title": "Without Eve", "members": []})).await;
    eve.post("groups", json!({"cid": "b", "title": "Without Ann", "members": []})).await;
    let choir = eve.post("groups", json!({"cid": "c", "title": "Choir", "members": ["ann"]})).await;
    let facts = eventually("both should be in the group", || async {
        Some(ann.get("users/eve/introduction").await.body).filter(|it| it["groups"] != json!([]))
    })
    .await;
    assert_eq!(facts["groups"], json!([{"group": choir["group"], "title": "Choir"}]));
    assert!(facts["created_at"].as_u64().unwrap().abs_diff(before) < 2 * 3_600_000);
    assert_eq!(ann.get("users/nobody/introduction").await.status, 404);
    assert_eq!(ann.strangers("eve").await, json!(["eve"]));
}
