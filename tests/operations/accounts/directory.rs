//! Promise: users find the people who want to be found, and operators find all accounts.

use std::fs;
use std::path::Path;

use hyper::Method;
use serde_json::{Value, json};
use testkit::client::web::{self, Answer};
use testkit::cluster::Cluster;
use testkit::cluster::commands::done;
use testkit::cluster::config_edit::edited;
use testkit::cluster::disks::copy_directory;
use testkit::deadline::{eventually, without_pause};

use crate::ROOKERY;

/// Client of a user or of the operator.
struct Api {
    url: String,
    token: String,
}

impl Api {
    async fn register(cluster: &Cluster, user: &str, name: &str) -> Self {
        let token = web::register(&cluster.first_url(), user).await;
        let api = Self { url: format!("{}/v1", cluster.first_url()), token };
        api.change(Method::PATCH, "profile", json!({"name": name, "avatar": user})).await;
        api
    }

    /// Returns a user with an unused rate limit, who is in no result.
    fn visitor(cluster: &Cluster, node: &str) -> Self {
        let token = cluster.user_without_account("visitor").token;
        Self { url: format!("{}/v1", cluster.url(node)), token }
    }

    fn operator(cluster: &Cluster, node: &str) -> Self {
        Self { url: format!("{}/admin", cluster.admin_url(node)), token: cluster.admin_token() }
    }

    async fn call(&self, method: Method, path: &str, body: Value) -> Answer {
        let (url, body) = (format!("{}/{path}", self.url), Some(&body).filter(|it| !it.is_null()));
        web::call(method, &url, Some(&self.token), body).await.unwrap()
    }

    async fn get(&self, path: &str) -> Answer {
        self.call(Method::GET, path, Value::Null).await
    }

    async fn change(&self, method: Method, path: &str, body: Value) {
        let answer = self.call(method, path, body).await;
        assert!(answer.status < 300, "{path}: {}", answer.text);
    }

    /// Returns the user names of a page, as soon as all shards answer.
    async fn finds(&self, path: &str) -> String {
        let answer = eventually("all shards should answer", || async {
            Some(self.get(path).await).filter(|answer| !matches!(answer.status, 429 | 503))
        });
        let page = answer.await.body;
        let rows = page["people"].as_array().or(page["users"].as_array());
        let rows = rows.unwrap_or_else(|| panic!("{path}: {page}"));
        rows.iter().map(|row| row["user"].as_str().unwrap()).collect::<Vec<_>>().join(" ")
    }
}

/// Returns a stopped cluster with the directory, and with further settings.
fn prepared(nodes: u16, edit: &str) -> Cluster {
    let cluster = Cluster::prepared(ROOKERY, nodes, "");
    for edit in ["auth.directory = true", edit] {
        fs::write(cluster.config_file(), edited(&cluster, edit)).unwrap();
    }
    cluster
}

async fn start(nodes: u16, edit: &str) -> Cluster {
    let cluster = prepared(nodes, edit);
    cluster.start_all();
    cluster.ready().await;
    cluster
}

#[tokio::test]
async fn users_find_listed_people_by_any_part_of_their_names() {
    let cluster = start(1, "cluster.shards = 2").await;
    let operator = Api::operator(&cluster, "a");
    let ann = Api::register(&cluster, "ann", "Ann Müller").await;
    let bob = Api::register(&cluster, "bob", "Robert MULLER").await;
    let zoe = Api::register(&cluster, "zm", "Zoë Müller").await;
    ann.change(Method::POST, "groups", json!({"cid": "c", "title": "Müller", "members": []})).await;
    assert_eq!(ann.finds("directory").await, "bob zm");
    assert_eq!(ann.finds("directory?q=%C3%9CLL").await, "bob zm");
    assert_eq!(ann.finds("directory?q=mull+zoe").await, "zm");
    assert_eq!(ann.finds("directory?q=@bo").await, "bob");

    zoe.change(Method::PUT, "blocked/bob", Value::Null).await;
    let first = json!({"user": "ann", "name": "Ann Müller", "avatar": "ann"});
    let first = json!({"people": [first], "next": "ann"});
    eventually("the page should have the avatar", || async {
        (bob.get("directory?limit=1").await.body == first).then_some(())
    })
    .await;
    let last = bob.get("directory?limit=1&after=ann").await.body;
    assert_eq!(last, json!({"people": [{"user": "zm", "name": "Zoë Müller"}]}), "bob is blocked");

    operator.change(Method::PUT, "users/bob/mail", json!({"mail": "boss@example.org"})).await;
    assert_eq!(ann.finds("directory?q=boss").await, "");
    zoe.change(Method::PUT, "settings/directory", json!({"listed": false})).await;
    zoe.change(Method::PATCH, "profile", json!({"name": "Zoë Lee"})).await;
    assert_eq!(zoe.get("settings/directory").await.body, json!({"listed": false}));
    operator.change(Method::POST, "users/bob/lock", Value::Null).await;
    assert_eq!(ann.finds("directory").await, "");
    zoe.change(Method::PUT, "settings/directory", json!({"listed": true})).await;
    operator.change(Method::POST, "users/bob/unlock", Value::Null).await;
    assert_eq!(ann.finds("directory?q=muller").await, "bob");
    operator.change(Method::DELETE, "users/bob", Value::Null).await;
    assert_eq!(ann.finds("directory").await, "zm");

    for (field, value) in [("q", "x".repeat(257).as_str()), ("limit", "0"), ("after", "A")] {
        let refused = ann.get(&format!("directory?{field}={value}")).await;
        assert_eq!((refused.status, &refused.body["field"]), (400, &json!(field)));
    }
    without_pause("searches should be limited", || async {
        let answer = ann.get("directory").await;
        (answer.status == 429 && answer.text.contains("searches")).then_some(())
    })
    .await;
    assert_eq!(operator.get("audit").await.body, json!({"enabled": false, "events": []}));
}

#[tokio::test]
async fn operators_find_all_accounts_also_without_the_directory() {
    let cluster = start(1, "auth.directory = false\nadmin.audit_log = 'audit.jsonl'").await;
    let operator = Api::operator(&cluster, "a");
    let ann = Api::register(&cluster, "ann", "Ann Müller").await;
    Api::register(&cluster, "bob", "Bob Müller").await;
    let refused = ann.get("directory").await;
    assert!(refused.status == 403 && refused.text.contains("auth.directory"), "{refused:?}");
    ann.change(Method::PUT, "settings/directory", json!({"listed": false})).await;
    let mail = json!({"mail": "A+M@example.org"});
    operator.change(Method::PUT, "users/ann/mail", mail.clone()).await;
    operator.change(Method::POST, "users/bob/lock", Value::Null).await;
    assert_eq!(operator.call(Method::PUT, "users/eve/mail", mail.clone()).await.status, 404);
    assert_eq!(
        operator.call(Method::PUT, "users/bob/mail", json!({"mail": "b"})).await.status,
        400
    );

    assert_eq!(operator.get("users?q=muller&limit=1").await.body["next"], "ann");
    let bob = operator.get("users?q=muller&after=ann").await.body["users"][0].take();
    assert_eq!((&bob["name"], &bob["state"]), (&json!("Bob Müller"), &json!("locked")));
    let (_, list) = cluster.run(&["user", "list", "a+m@EXAMPLE", "Müll"]);
    assert!(list.contains("A+M@example.org  Ann Müller") && !list.contains("bob"), "{list}");
    let export = ann.get("export").await.text;
    let line = r#"{"type":"directory","listed":false,"mail":"A+M@example.org"}"#;
    assert!(export.contains(line), "{export}");

    operator.change(Method::DELETE, "users/ann", Value::Null).await;
    assert_eq!(operator.call(Method::PUT, "users/ann/mail", mail).await.status, 410);
    assert_eq!(operator.finds("users?q=example").await, "");
    assert_eq!(operator.finds("users?q=muller").await, "bob");
    assert_eq!(operator.finds("users?q=ann").await, "ann");

    let log = operator.get("audit?user=ann&by=operator").await.body;
    let events = log["events"].as_array().unwrap().iter();
    let events: Vec<&str> = events.map(|event| event["event"].as_str().unwrap()).collect();
    assert_eq!(events, ["new_mail", "delete_account", "new_mail"]);
    assert_eq!(operator.get("audit?limit=1").await.body["events"][0]["event"], "show_audit");
    assert_eq!(Api { token: ann.token, ..operator }.get("audit").await.status, 401);
}

#[tokio::test]
async fn the_directory_survives_a_lost_disk_a_restart_and_a_restore() {
    async fn check(cluster: &Cluster, node: &str) {
        assert_eq!(Api::visitor(cluster, node).finds("directory?q=muller").await, "bob");
        assert_eq!(Api::operator(cluster, node).finds("users?q=example.org").await, "ann");
    }
    const SETTINGS: &str = "cluster.shards = 4\nstorage.checkpoint_seconds = 1";
    let cluster = start(3, SETTINGS).await;
    let operator = Api::operator(&cluster, "a");
    assert_eq!(operator.finds("users?q=ann").await, "");
    let ann = Api::register(&cluster, "ann", "Ann Müller").await;
    Api::register(&cluster, "bob", "Bob Müller").await;
    ann.change(Method::PUT, "settings/directory", json!({"listed": false})).await;
    operator.change(Method::PUT, "users/ann/mail", json!({"mail": "ann@example.org"})).await;

    // The first replica is on the preferred leader.
    let lost = operator.get("where?user=ann").await.body["replicas"][0]["node"].take();
    let lost = lost.as_str().unwrap().to_owned();
    let others = cluster.others(&lost);
    cluster.kill9(&lost);
    check(&cluster, &others[0]).await;
    fs::remove_dir_all(cluster.data(&lost)).unwrap();
    cluster.start_node(&lost);
    cluster.ready().await;
    eventually("the new replica should lead again", || async {
        (cluster.leader_of("ann", &lost).await == lost).then_some(())
    })
    .await;
    cluster.log_with(&lost, "checkpoint installed").await;
    check(&cluster, &lost).await;
    cluster.kill9_all();
    cluster.start_all();
    cluster.ready().await;
    check(&cluster, &lost).await;

    let dir = ROOKERY.scratch();
    let backup = dir.path().to_str().unwrap();
    done(&cluster, &["backup", "--to", backup]).await;
    drop(cluster);
    let restored = prepared(1, SETTINGS);
    done(&restored, &["restore", backup, "--name", "a"]).await;
    restored.start_all();
    restored.ready().await;
    check(&restored, "a").await;
}

#[tokio::test]
async fn accounts_of_an_earlier_release_appear_in_the_directory() {
    let cluster = prepared(1, "cluster.shards = 64");
    let recorded = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cluster/stored_data/format_3");
    copy_directory(&recorded, &cluster.data("a")).unwrap();
    cluster.start_all();
    cluster.ready().await;
    assert_eq!(Api::operator(&cluster, "a").finds("users?limit=2").await, "alice bob");
    let visitor = Api::visitor(&cluster, "a");
    let is_indexed = || async { (visitor.get("directory").await.status == 200).then_some(()) };
    eventually("each account should get its entry", is_indexed).await;
    assert_eq!(visitor.finds("directory?limit=3").await, "alice bob carol");
}
