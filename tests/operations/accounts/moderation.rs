//! Moderation: a report reaches the operator and outlives failures; the operator repairs groups.

use std::fs;

use hyper::Method;
use rookery_client::media::Media;
use serde_json::{Value, json};
use testkit::client::files::{File, MIB};
use testkit::client::web::{self, Answer};
use testkit::client::web::{ok, refused, text};
use testkit::cluster::{Cluster, User};
use testkit::deadline::eventually;

use crate::ROOKERY;

const AUDIT: &str = "[admin]\naudit_log = 'audit.jsonl'";
/// Text that would clear the terminal, reverse a line, and add a line of the command.
const TRICKY: &str = "prize \x1b[2J\u{9b}\u{202e}\nreporter  boss";

async fn post(cluster: &Cluster, user: &User, path: &str, body: Value) -> Answer {
    let url = format!("{}{path}", cluster.first_url());
    web::call(Method::POST, &url, Some(&user.token), Some(&body)).await.unwrap()
}

/// Runs a command that must end with this code and print only text. Returns its output.
#[track_caller]
fn run(cluster: &Cluster, arguments: &[&str], code: i32) -> String {
    let (ended, output) = cluster.run(arguments);
    assert_eq!(ended, Some(code), "{arguments:?}: {output}");
    assert!(!output.contains(['\x1b', '\u{9b}', '\u{202e}']), "{output:?}");
    output
}

#[track_caller]
fn json_lines(cluster: &Cluster, arguments: &[&str]) -> Vec<Value> {
    let output = run(cluster, &[arguments, &["--json"][..]].concat(), 0);
    output.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// Waits until the audit log has these events about one report or group. No log has a text.
async fn audited(cluster: &Cluster, field: &str, id: &str, events: &[&str]) {
    eventually("the audit log should have the events", || async {
        let log = fs::read_to_string(cluster.config_file().with_file_name("audit.jsonl")).unwrap();
        assert!(!log.contains("prize") && !cluster.log("a").contains("prize"));
        let lines: Vec<Value> = log.lines().flat_map(serde_json::from_str).collect();
        let has = |event: &&str| lines.iter().any(|it| it["event"] == *event && it[field] == id);
        events.iter().all(has).then_some(())
    })
    .await;
}

#[tokio::test]
async fn the_operator_reads_a_report_as_text_opens_its_file_and_closes_it() {
    let cluster = Cluster::with(ROOKERY, 1, AUDIT).await;
    let (joe, eve) = (cluster.user("joe").await, cluster.user("eve").await);
    let content = File::new(MIB + 1).bytes.to_vec();
    let mut file =
        Media::new(&cluster.urls(), &eve.token).upload(content.clone()).finish().await.unwrap();
    file.name = Some("../\x1bphoto.jpg".into());
    let messages = json!([{"from": eve.name, "text": TRICKY, "at": 1, "file": file}]);
    let report = json!({"cid": "r", "conv": eve.conv(), "reason": "spam", "messages": messages});
    let send = async || ok(post(&cluster, &joe, "/v1/reports", report.clone()).await);
    let id = text(&send().await["id"]);
    let metrics = web::get(&format!("{}/metrics", cluster.admin_url("a"))).await.unwrap();
    assert!(metrics.text.contains("rookery_reports_total 1\n"));
    assert_eq!(send().await["id"], id);
    refuses_wrong_reports(&cluster, &joe, &report).await;
    assert_eq!(run(&cluster, &["reports"], 0).matches("spam").count(), 1);

    let folder = tempfile::tempdir().unwrap();
    let save = ["reports", "show", &id, "--save-files", folder.path().to_str().unwrap()];
    let (shown, block) = (run(&cluster, &save, 0), format!("files block {}", file.id));
    for part in ["the reporter's word", "| prize \\u001b[2J", "\n  | reporter  boss\n", &block] {
        assert!(shown.contains(part), "{part}: {shown}");
    }
    assert!(run(&cluster, &save, 1).contains("exists"));
    assert!(fs::read(folder.path().join(format!("{id}-1-photo.jpg"))).unwrap() == content);
    assert_eq!(json_lines(&cluster, &["reports", "show", &id])[0]["unverified_messages"], messages);

    for (user, sees_it) in [(&joe, true), (&eve, false)] {
        let get = async |url: String| web::call(Method::GET, &url, Some(&user.token), None).await;
        let export = get(format!("{}/v1/export", cluster.first_url())).await.unwrap();
        assert_eq!((export.status, export.text.contains("prize")), (200, sees_it));
        let list = get(format!("{}/admin/reports", cluster.admin_url("a"))).await.unwrap();
        assert_eq!(list.status, 401);
    }

    run(&cluster, &["reports", "close", &id], 0);
    run(&cluster, &["user", "delete", &eve.name, "--yes"], 0);
    assert_eq!(send().await["id"], id, "a late retry succeeds, and opens nothing");
    assert!(run(&cluster, &["reports"], 0).contains("no open reports"));
    run(&cluster, &["reports", "show", &id], 4);
    run(&cluster, &["reports", "close", "nobody-1"], 4);
    audited(&cluster, "report", &id, &["report", "show_report", "close_report"]).await;
}

/// Sends a stored report again, each time with one field changed.
async fn refuses_wrong_reports(cluster: &Cluster, joe: &User, report: &Value) {
    for (field, value, refusal) in [
        ("reason", json!("abuse"), "409"),
        ("reason", json!("boring"), "400 reason"),
        ("conv", json!(joe.conv()), "400 conv"),
        ("conv", json!("g:none"), "404 conv"),
        ("comment", json!("x".repeat(1_001)), "400 comment"),
        ("messages", json!([{"from": "boss", "text": ""}]), "400 messages"),
        ("messages", json!([{"from": joe.name, "text": "", "at": u64::MAX}]), "400 messages"),
        ("messages", json!([{"from": joe.name, "text": "", "file": {}}]), "400 messages"),
        ("messages", json!(vec![json!({"from": joe.name, "text": ""}); 51]), "413 messages"),
        ("messages", json!([{"from": joe.name, "text": "x".repeat(65_536)}]), "413 messages"),
    ] {
        let mut wrong = report.clone();
        wrong[field] = value;
        refused(post(cluster, joe, "/v1/reports", wrong).await, refusal);
    }
}

#[tokio::test]
async fn a_report_outlives_its_reporter_a_node_and_all_disks() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    let (joe, eve) = (cluster.user("joe").await, cluster.user("eve").await);
    let report = json!({"cid": "r", "conv": eve.conv(), "reason": "abuse", "comment": "threats"});
    let id = text(&ok(post(&cluster, &joe, "/v1/reports", report).await)["id"]);
    run(&cluster, &["user", "delete", &joe.name, "--yes"], 0);
    let folder = tempfile::tempdir().unwrap();
    let backup = folder.path().to_str().unwrap();
    run(&cluster, &["backup", "--to", backup], 0);

    cluster.kill9("a");
    let restored = Cluster::prepared(ROOKERY, 1, "");
    run(&restored, &["restore", backup, "--name", "a"], 0);
    restored.start_all();
    for cluster in [&restored, &cluster] {
        let list = eventually("all shards should have leaders", || async {
            let (code, list) = cluster.run(&["reports"]);
            (code == Some(0)).then_some(list)
        });
        assert!(list.await.contains(&id));
        let shown = run(cluster, &["reports", "show", &id, "--save-files", backup], 0);
        assert!(shown.contains("| threats") && shown.contains("has no files"), "{shown}");
    }
}

#[tokio::test]
async fn the_operator_finds_repairs_and_closes_a_group() {
    /// More groups than one page has.
    const OTHERS: usize = 101;
    let cluster = Cluster::with(ROOKERY, 1, AUDIT).await;
    let (ann, joe) = (cluster.user("ann").await, cluster.user("joe").await);
    let eve = cluster.user("eve").await;
    for number in 0..OTHERS {
        let body = json!({"cid": format!("g{number}"), "title": "Other", "members": []});
        ok(post(&cluster, [&ann, &eve][number % 2], "/v1/groups", body).await);
    }
    let body = json!({"cid": "g", "title": "Café \u{202e}prize", "members": [joe.name]});
    let id = text(&ok(post(&cluster, &eve, "/v1/groups", body).await)["group"]);
    let link = ok(post(&cluster, &eve, &format!("/v1/groups/{id}/link"), json!({})).await);
    assert_eq!(json_lines(&cluster, &["groups"]).len(), OTHERS + 1);
    let found = run(&cluster, &["groups", "list", "CAFE"], 0);
    assert!(found.contains(&id) && !found.contains("Other"), "{found}");
    eventually("the member should have only this group", || async {
        let found = json_lines(&cluster, &["groups", "list", "--member", &joe.name]);
        (found.len() == 1 && found[0]["group"] == id).then_some(())
    })
    .await;

    run(&cluster, &["user", "lock", &eve.name], 0);
    let typed = format!("g:{}", id.to_lowercase());
    assert!(run(&cluster, &["groups", "show", &typed], 0).contains("admin, locked"));
    for change in ["admin", "remove"] {
        assert!(run(&cluster, &["groups", change, &id, &ann.name], 4).contains("not a member"));
        assert!(run(&cluster, &["groups", change, "none", &ann.name], 4).contains("no group"));
    }
    let members = || json_lines(&cluster, &["groups", "show", &id])[0]["members"].clone();
    let admin = json!({"user": joe.name, "admin": true, "locked": false});
    run(&cluster, &["groups", "admin", &id, &joe.name], 0);
    assert_eq!(members()[1], admin);
    run(&cluster, &["groups", "remove", &id, &eve.name], 0);
    assert!(run(&cluster, &["groups", "close", &id], 2).contains("--yes"));
    assert_eq!(members(), json!([admin]));

    run(&cluster, &["groups", "close", &id, "--yes"], 0);
    assert_eq!(members(), json!([]));
    assert!(run(&cluster, &["groups", "list", "cafe"], 0).contains("no groups"));
    assert_eq!(post(&cluster, &ann, "/v1/groups/join", link).await.status, 404);
    let events = ["show_group", "appoint_admin", "remove_member", "close_group"];
    audited(&cluster, "group", &id, &events).await;
}
