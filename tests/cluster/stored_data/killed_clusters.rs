//! Killed clusters: three nodes of a release that were killed under traffic open whole, and agree.
//!
//! The nodes have their checkpoints at different entries, so each replays another part of the log.
//! All parts have group changes, whose rules depend on the level. Node `c` also lacks the last part.
//!
//! | node | checkpoint | end of its log |
//! |---|---|---|
//! | `a` | after round 1 | in the traffic |
//! | `b` | after round 2 | in the traffic |
//! | `c` | none | after round 3 |

use std::fs;
use std::path::Path;
use std::process::Command;

use actors::level::NEWEST;
use serde_json::{Value, json};
use testkit::client::backup_owner::Owner;
use testkit::client::traffic::Traffic;
use testkit::client::web::{ok, text};
use testkit::cluster::commands::done;
use testkit::cluster::config_edit::edited;
use testkit::cluster::versions::recorded::{RELEASES, Recorded, owner, register};
use testkit::cluster::versions::{replace, rises, start_all};
use testkit::cluster::{Cluster, Program};
use testkit::deadline::eventually;

use super::recording::record;
use crate::ROOKERY;

/// `rookery verify` compares eight mailboxes of a shard, which covers these users and their group.
const USERS: [&str; 4] = ["ann", "bob", "cat", "dan"];
const FIRST_VERSION: &str = "0.5.0";
/// The recording is compressed, because a restarted node fills its database with megabytes of zeros.
const ARCHIVE: &str = "killed.tar.gz";
/// File in the recording with the results that clients had seen.
const CONFIRMED: &str = "confirmed.json";

fn tar(action: &str, release: &Recorded, folder: &Path, names: &[&str]) {
    let mut tar = Command::new("tar");
    tar.args([action, "--gzip", "--no-same-owner", "--file"]).arg(release.path(ARCHIVE));
    assert!(tar.arg("--directory").arg(folder).args(names).status().unwrap().success());
}

fn three_nodes(release: &Recorded, program: Program) -> Cluster {
    Recorded { nodes: 3, ..*release }.cluster(program, "")
}

/// Returns the number, author, kind and body of each message of a conversation, oldest first.
async fn messages(reader: &Owner, conv: &str) -> Vec<Value> {
    let page = reader.get(&format!("/v1/conversations/{conv}/messages?limit=100")).await;
    assert_eq!(page["more"], false);
    let all = page["messages"].as_array().unwrap().iter();
    all.map(|it| json!([it["seq"], it["from"], it["kind"], it["body"]])).collect()
}

/// Returns what the rounds have left: Bob's conversations, and the members of the group.
async fn result_of_rounds(bob: &Owner, group: &str) -> Value {
    json!({
        "direct": messages(bob, "u:ann").await,
        "group": messages(bob, &format!("g:{group}")).await,
        "members": bob.get(&format!("/v1/groups/{group}")).await["count"],
    })
}

#[tokio::test]
async fn a_killed_cluster_of_each_release_opens_whole_and_its_replicas_agree() {
    for release in RELEASES.iter().skip_while(|release| release.version != FIRST_VERSION) {
        println!("{release:?}");
        let cluster = three_nodes(release, ROOKERY);
        let folder = cluster.config_file().with_file_name("");
        tar("--extract", release, &folder, &[]);
        start_all(&cluster, || ROOKERY.rising_after(0)).await;
        rises(&cluster, NEWEST).await;
        cluster.settled().await;

        let confirmed = fs::read(folder.join(CONFIRMED)).unwrap();
        let confirmed: Value = serde_json::from_slice(&confirmed).unwrap();
        let (bob, dan) = (owner(&cluster, "bob").await, owner(&cluster, "dan").await);
        assert_eq!(result_of_rounds(&bob, &text(&confirmed["group"])).await, confirmed["rounds"]);
        // Messages that were in flight at the kill can follow the confirmed ones.
        let traffic = messages(&dan, "u:cat").await;
        assert!(traffic.len() as u64 >= confirmed["traffic"].as_u64().unwrap());
        for (seq, message) in (1..).zip(traffic) {
            assert_eq!(message, json!([seq, "cat", "text", format!("{seq}")]));
        }

        let report = done(&cluster, &["verify"]).await;
        let nodes = report["nodes"].as_array().unwrap();
        let compared = nodes.iter().filter(|node| node["uncompared"] == 0);
        assert_eq!(compared.count(), 3, "{report}");
    }
}

/// Lets Dan join the group by a new link and leave, with messages in between.
async fn play_round(round: u32, group: &str, [ann, bob, dan]: [&Owner; 3]) {
    let send = async |from: &Owner, to: &str, kind: &str, body: &str| {
        let body = format!("{body} {round}");
        let message = json!({"to": to, "cid": body.replace(' ', "-"), "kind": kind, "body": body});
        ok(from.send("POST /v1/messages", message).await)
    };
    let (conv, path) = (format!("g:{group}"), format!("/v1/groups/{group}"));
    let link = ok(ann.send(&format!("POST {path}/link"), json!({})).await);
    ok(dan.send("POST /v1/groups/join", json!({"secret": link["secret"]})).await);
    send(dan, &conv, "text", "hello").await;
    send(bob, &conv, ".reaction", "like").await;
    let mid = text(&send(ann, &conv, "text", "mistake").await["mid"]);
    ok(ann.send(&format!("DELETE /v1/messages/{mid}?everyone=true"), Value::Null).await);
    ok(dan.send(&format!("POST {path}/leave"), Value::Null).await);
    ok(ann.send(&format!("DELETE {path}/link"), Value::Null).await);
    for (to, body) in [(conv.as_str(), "end"), ("u:bob", "direct")] {
        let seq = send(ann, to, "text", body).await["seq"].take();
        let of_bob = if to == conv { to } else { "u:ann" };
        eventually("Bob should have the message", || async {
            messages(bob, of_bob).await.iter().any(|it| it[0] == seq).then_some(())
        })
        .await;
    }
}

/// Records the release whose program `ROOKERY_PREVIOUS` names.
#[tokio::test]
#[ignore = "writes to the source tree"]
async fn record_a_killed_cluster() {
    let (program, release) = Recorded::of_previous();
    assert!(!release.path(ARCHIVE).exists(), "{release:?} is recorded");
    let cluster = three_nodes(release, ROOKERY.with_product_timers());
    // Only a clean stop then writes a checkpoint.
    let config = edited(&cluster, "storage.checkpoint_seconds = 3600");
    fs::write(cluster.config_file(), config).unwrap();
    start_all(&cluster, || program.command()).await;
    rises(&cluster, release.level).await;
    register(&cluster.first_url(), &USERS).await;
    let [ann, bob, cat, dan] = USERS.map(|name| owner(&cluster, name));
    let (ann, bob, cat, dan) = (ann.await, bob.await, cat.await, dan.await);
    let group = json!({"title": "Garden", "members": ["bob", "cat"], "cid": "garden"});
    let group = text(&ok(ann.send("POST /v1/groups", group).await)["group"]);

    for (round, name) in [(1, "a"), (2, "b")] {
        play_round(round, &group, [&ann, &bob, &dan]).await;
        replace(&cluster, name, program.command()).await;
        cluster.settled().await;
    }
    play_round(3, &group, [&ann, &bob, &dan]).await;
    cluster.kill9("c");
    cluster.settled().await;
    play_round(4, &group, [&ann, &bob, &dan]).await;
    let rounds = result_of_rounds(&bob, &group).await;
    let urls = &cluster.urls()[..2];
    let traffic = Traffic::start(&cat.user, urls, &dan.user, urls);
    traffic.goes_on(20).await;
    traffic.kill9_all(&cluster).await;
    assert_eq!(traffic.refusals(), [] as [Value; 0], "a retry would change the order");

    let folder = ROOKERY.scratch();
    for name in cluster.names() {
        record(&cluster.data(&name), &folder.path().join(name));
    }
    let confirmed = json!({"group": group, "rounds": rounds, "traffic": traffic.accepted()});
    fs::write(folder.path().join(CONFIRMED), format!("{confirmed}\n")).unwrap();
    tar("--create", release, folder.path(), &["a", "b", "c", CONFIRMED]);
}
