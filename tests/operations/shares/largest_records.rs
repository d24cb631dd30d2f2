//! Largest records: each reader accepts every record that a writer accepts.

use std::fs;

use futures_util::future::join_all;
use serde_json::{Value, json};
use testkit::capacity::{self, Load};
use testkit::client::backup_owner::{Owner, SPARE, signed};
use testkit::client::key_directory::add;
use testkit::client::socket::Socket;
use testkit::client::web::{self, ok, text};
use testkit::cluster::commands::done;
use testkit::cluster::config_edit::edited;
use testkit::cluster::probe::metric;
use testkit::cluster::{Cluster, User};
use testkit::deadline::eventually;

use super::kit::Scene;
use super::lists::{long_chain, many_passkeys};
use crate::ROOKERY;

const SETTINGS: &str = "cluster.shards = 1\nprocess.drain_timeout_s = 0\n\
    auth.invite = 'users'\nauth.passkey_domain = 'localhost'\n\
    limits.http_requests_per_second = 10000\nlimits.frames_burst = 10000\n\
    storage.memory_budget_mib = 16\nstorage.checkpoint_seconds = 1";

fn prepared(nodes: u16) -> Cluster {
    let cluster = Cluster::prepared(ROOKERY, nodes, "");
    fs::write(cluster.config_file(), edited(&cluster, SETTINGS)).unwrap();
    cluster
}

/// Returns a text or a name of this length.
fn long(start: impl std::fmt::Display, bytes: usize) -> String {
    format!("{start:x<bytes$}")
}

fn clear_varying_fields(answer: &mut Value) {
    // The end of the log moves with late receipts.
    answer["n"] = Value::Null;
    // A member's name is missing if its profile could not be read in time.
    let members = answer.get_mut("members").and_then(Value::as_array_mut);
    members.into_iter().flatten().for_each(|member| member["name"] = Value::Null);
}

#[tokio::test]
async fn records_at_their_limits_survive_eviction_restart_transfer_and_restore() {
    let _share = capacity::reserve(Load::Heavy);
    let cluster = prepared(3);
    cluster.start_all();
    cluster.ready().await;
    let scene = Scene::on(cluster).await;
    let (cluster, url) = (&scene.cluster, scene.cluster.first_url());
    let name = long("owner", 64);
    let user = User { token: web::register(&url, &name).await, name };
    let owner = Owner::new(url, user).await;
    let (members, bot, ..) = tokio::join!(
        fill_lists(cluster, &owner),
        fill_bots(&owner),
        fill_account(&owner),
        fill_keys(&owner),
        many_passkeys(&scene),
        long_chain(&scene),
    );
    let group = fill_group(&owner, &members).await;
    let paths = [
        "/v1/profile",
        "/v1/blocked",
        "/v1/bots",
        "/v1/spares",
        "/v1/backup",
        &format!("/v1/users/{bot}/profile"),
        &format!("/v1/users/{}/devices", scene.greedy.name),
        &format!("/v1/groups/{group}"),
        &format!("/v1/groups/{group}/messages"),
        &format!("/v1/conversations/u:{}/messages", members[0]),
    ];
    let read_all = async |cluster: &Cluster| {
        let reader = Owner { url: cluster.first_url(), user: owner.user.clone() };
        let mut all = join_all(paths.map(|path| reader.get(path))).await;
        all.iter_mut().for_each(clear_varying_fields);
        (all, cluster.run(&["reports", "--json"]))
    };
    let written = read_all(cluster).await;
    let assert_unchanged = async |cluster: &Cluster, after: &str| {
        let (answers, reports) = read_all(cluster).await;
        for ((path, read), written) in paths.iter().zip(&answers).zip(&written.0) {
            assert!(read == written, "{path} after {after}: {:.300}", read.to_string());
        }
        assert!(reports == written.1, "reports after {after}");
    };

    let leader = cluster.preferred_leader_of(&owner.user.name, "a").await;
    let metrics = format!("{}/metrics", cluster.admin_url(&leader));
    eventually("the members' copies of the group should be evicted", || async {
        let bytes = metric(&web::get(&metrics).await.ok()?.text, "rookery_state_bytes")?;
        (bytes <= f64::from(16 << 20)).then_some(())
    })
    .await;
    assert_unchanged(cluster, "the eviction").await;

    for loses_disk in [false, true] {
        cluster.terminate(&leader).await;
        if loses_disk {
            fs::remove_dir_all(cluster.data(&leader)).unwrap();
        }
        cluster.start_node(&leader);
        cluster.ready().await;
        assert_eq!(cluster.preferred_leader_of(&owner.user.name, "a").await, leader);
        assert_unchanged(cluster, if loses_disk { "the transfer" } else { "the restart" }).await;
    }
    done(cluster, &["verify"]).await;

    let (dir, restored) = (ROOKERY.scratch(), prepared(1));
    done(cluster, &["backup", "--to", dir.path().to_str().unwrap()]).await;
    cluster.kill9_all();
    done(&restored, &["restore", dir.path().to_str().unwrap()]).await;
    restored.start_all();
    restored.ready().await;
    assert_unchanged(&restored, "the restore").await;
}

/// Creates an account by its first login. A starved node closes its sockets, so this logs in again,
/// as a client would.
async fn create(url: &str, token: &str) {
    let log_in = || async {
        let mut socket = Socket::open(url, None).await.ok()?;
        socket.ask("auth", json!({"token": token, "device": "phone"})).await.ok()?;
        loop {
            socket.read().await.ok()?;
            if let Some((_, reply)) = socket.take_reply() {
                socket.leave().await;
                return reply.get("ok").map(drop);
            }
        }
    };
    eventually("the login should succeed", log_in).await;
}

/// Fills the blocked users and the mutes. Returns enough users for a full group.
async fn fill_lists(cluster: &Cluster, owner: &Owner) -> Vec<String> {
    let names: Vec<String> = (1..1_024).map(|n| long(n, 64)).collect();
    for some in names.chunks(64) {
        join_all(some.iter().map(async |name| create(&owner.url, &cluster.token(name)).await))
            .await;
    }
    for some in names[23..].chunks(50) {
        let block =
            async |name| ok(owner.send(&format!("PUT /v1/blocked/{name}"), Value::Null).await);
        join_all(some.iter().map(block)).await;
    }
    for first in (0..2_000).step_by(100) {
        let until: Value =
            (first..first + 100).map(|n| (format!("u:{}", long(n, 64)), 1)).collect();
        ok(owner.send("PATCH /v1/push/mutes", json!({"until": until})).await);
    }
    names
}

/// Fills a group, and a message to it and to one member. Returns the group.
async fn fill_group(owner: &Owner, members: &[String]) -> String {
    let post = async |request: &str, body: Value| {
        let answer = || async { Some(owner.send(request, body.clone()).await) };
        let is_final = |answer: &web::Answer| answer.body["retry"] != true;
        ok(eventually(request, || async { answer().await.filter(is_final) }).await)
    };
    let group = json!({"cid": long("g", 64), "title": long("", 256), "members": members});
    let group = text(&post("POST /v1/groups", group).await["group"]);
    let texts = json!({"icon": long("", 1_024), "status": long("", 1_024)});
    post(&format!("PATCH /v1/groups/{group}"), texts).await;
    for (n, to) in [format!("g:{group}"), format!("u:{}", members[0])].iter().enumerate() {
        let (cid, kind, body) = (long(n, 64), long("", 64), long("", 32 << 10));
        let client = json!({"a": long("", 1_016)});
        let message = json!({"to": to, "cid": cid, "kind": kind, "body": body, "client": client});
        post("POST /v1/messages", message).await;
    }
    let history = format!("/v1/conversations/u:{}/messages", members[0]);
    let copy = || async { owner.get(&history).await["messages"].get(0).map(drop) };
    eventually("the sender should have its copy", copy).await;
    group
}

/// Fills the profile, the invitations and the reports.
async fn fill_account(owner: &Owner) {
    let profile = json!({"name": long("", 128), "about": long("", 512), "avatar": long("", 1_024)});
    ok(owner.send("PATCH /v1/profile", profile).await);
    for _ in 0..10 {
        ok(owner.send("POST /v1/invitations", json!({"note": long("", 256)})).await);
    }
    let reported = long("reported", 64);
    web::register(&owner.url, &reported).await;
    let mut bytes = 65_536 / 50;
    for n in 0.. {
        let report = json!({
            "cid": long(n, 64),
            "conv": format!("u:{reported}"),
            "reason": "spam",
            "comment": "🐦".repeat(1_000),
            "messages": vec![json!({"from": reported, "text": long("", bytes)}); 50],
        });
        let answer = owner.send("POST /v1/reports", report).await;
        match (answer.body["limit"].as_str(), answer.status) {
            (Some("reports"), _) => return,
            (_, 413) => bytes -= 4,
            _ => drop(ok(answer)),
        }
    }
}

/// Fills the devices, their key packages, the record of a spare key and the head of a backup.
async fn fill_keys(owner: &Owner) {
    let package = |n| format!("{}A==", long(n, 5_461));
    let packages = json!({"single": (0..32).map(package).collect::<Vec<_>>(), "last": package(32)});
    for n in 0..8 {
        let device = if n == 0 { "phone".to_owned() } else { long(n, 32) };
        Socket::login(&owner.url, &owner.user.token, &device).await.leave().await;
        if n > 0 {
            let entry = owner.next_entry(&add(&device), &[&device, "phone"]).await;
            ok(owner.send("POST /v1/devices", json!({"entry": entry})).await);
        }
        ok(owner.send(&format!("PUT /v1/devices/{device}/keys"), packages.clone()).await);
    }
    let padded = |text: String, by, bytes: usize| {
        let lines = text.split_once("sign ").unwrap().0;
        signed(&format!("{lines}{}\n", long("", bytes - text.len() - 1)), by)
    };
    let record = padded(owner.record(SPARE), SPARE, 1_024);
    ok(owner.send(&format!("PUT /v1/spares/{SPARE}"), json!({"record": record})).await);
    let lines = format!("file {} 4\n", owner.list("data").await);
    ok(owner.put(&padded(owner.head(1, &lines, "phone").await, "phone", 4_096)).await);
}

/// Fills the list of bots, and the commands of one. Returns its name.
async fn fill_bots(owner: &Owner) -> String {
    let (mut name, mut link) = Default::default();
    for n in 0..20 {
        name = long(format!("bot{n}"), 64);
        link = ok(owner.send("POST /v1/bots", json!({"user": name, "name": long("", 128)})).await);
    }
    let device = format!("writer-{}", "a".repeat(24));
    let join = json!({"secret": link["secret"], "key": long("", 128), "device": device});
    let token = text(&ok(owner.send("POST /v1/bot/join", join).await)["token"]);
    let bot = Owner { url: owner.url.clone(), user: User { name, token } };
    let command = |n| json!({"command": long(n, 32), "description": "🐦".repeat(256)});
    let commands: Vec<Value> = (0..100).map(command).collect();
    ok(bot.send("PUT /v1/bot/commands", json!({"commands": commands})).await);
    bot.user.name
}
