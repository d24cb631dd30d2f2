//! Recorded releases: their table, and the accounts, messages and files in their data.
//!
//! A release gets the content of its level and of all lower ones. Only add content for a new level:
//! the data of a release is recorded once. No content may expire by the calendar. Nodes delete
//! messages and files only after they have run for long, but links and tokens end at a date.

use std::fs;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use hyper::Method;
use serde_json::{Value, json};

use super::{Release, rises};
use crate::client::backup_owner::{Owner, SPARE, proof, recover};
use crate::client::files::{File, download, file_services_answer, serves_files, upload};
use crate::client::key_directory::{add, call, entry, publish};
use crate::client::socket::Socket;
use crate::client::web::{self, ok, text};
use crate::cluster::commands::done;
use crate::cluster::config_edit::edited;
use crate::cluster::{Cluster, Program, User};

/// Level of the first release with files and archives. Its archives have no files.
pub const ARCHIVE_LEVEL: u8 = 2;

/// Release whose data is in `tests/cluster/stored_data`.
#[derive(Debug)]
pub struct Recorded {
    pub version: &'static str,
    pub commit: &'static str,
    pub level: u8,
    pub nodes: u16,
    pub shards: u16,
}

pub const RELEASES: &[Recorded] = &[
    Recorded { version: "0.1.0", commit: "786f994", level: 1, nodes: 3, shards: 64 },
    Recorded { version: "0.2.0", commit: "aa3ab08", level: 2, nodes: 3, shards: 64 },
    Recorded { version: "0.3.0", commit: "26a0a579", level: 3, nodes: 1, shards: 2 },
    Recorded { version: "0.4.0", commit: "3df33584", level: 4, nodes: 1, shards: 2 },
    Recorded { version: "0.5.0", commit: "8d7a04cc", level: 4, nodes: 1, shards: 2 },
    Recorded { version: "0.6.0", commit: "3831a8c8", level: 5, nodes: 1, shards: 2 },
    Recorded { version: "0.7.0", commit: "4c1db9fe", level: 6, nodes: 1, shards: 2 },
];

const PASSWORD: &str = "correct horse";
/// Number of messages that wait for bob.
const WAITING: u64 = 200;
/// List of dora's backup.
const LIST: &str = "media aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa 5\n";
/// Body of finn's invitation to an MLS group: a Welcome and an encrypted message.
const INVITATION: &str = "AAAA BBBB";
/// End of ivan's mute, in the year 2100.
const MUTE_END_MS: u64 = 4_102_444_800_000;

pub async fn register(url: &str, users: &[&str]) {
    for user in users {
        let account = json!({"user": user, "password": PASSWORD});
        assert_eq!(web::post(&format!("{url}/v1/register"), &account).await.unwrap().status, 201);
    }
}

pub async fn login(url: &str, user: &str) -> String {
    let account = json!({"user": user, "password": PASSWORD});
    text(&ok(web::post(&format!("{url}/v1/login"), &account).await.unwrap())["token"])
}

async fn user(cluster: &Cluster, name: &str) -> User {
    User { name: name.to_owned(), token: login(&cluster.first_url(), name).await }
}

/// Logs a registered user in at the first node.
pub async fn owner(cluster: &Cluster, name: &str) -> Owner {
    Owner { url: cluster.first_url(), user: user(cluster, name).await }
}

/// Returns the file that alice has uploaded, from the second release on.
pub fn photo() -> File {
    File::of(Bytes::from_static(b"photo of the second release"))
}

impl Recorded {
    /// Returns the program that `ROOKERY_PREVIOUS` names, and its row.
    pub fn of_previous() -> (Release, &'static Self) {
        let release = Release::previous().expect("the program of a release");
        let printed = release.command().arg("--version").output().unwrap().stdout;
        let printed = String::from_utf8(printed).unwrap();
        let row = RELEASES.iter().find(|row| printed.contains(row.version));
        (release, row.unwrap_or_else(|| panic!("add a row for {printed} to `RELEASES`")))
    }

    /// Returns the path of a recorded part, such as the data directory `a` or the `archive`.
    pub fn path(&self, part: &str) -> PathBuf {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../cluster/stored_data");
        folder.join(format!("release_{}", self.commit)).join(part)
    }

    /// Prepares a cluster with the nodes and shards of the recording.
    pub fn cluster(&self, program: Program, settings: &str) -> Cluster {
        let cluster = Cluster::prepared(program, self.nodes, settings);
        // A backup contains the configuration, which must not name the paths of this machine.
        let paths =
            cluster.names().into_iter().map(|name| format!("node.{name}.data = '{name}'\n"));
        let edit = format!("{}cluster.shards = {}", paths.collect::<String>(), self.shards);
        let invite = if self.level >= 3 { "\nauth.invite = 'users'" } else { "" };
        fs::write(cluster.config_file(), edited(&cluster, &(edit + invite))).unwrap();
        cluster
    }

    /// Writes the content to running nodes of the release.
    pub async fn fill(&self, release: &Release, cluster: &Cluster) {
        let url = cluster.first_url();
        register(&url, &["alice", "bob"]).await;
        let alice = user(cluster, "alice").await;
        let mut socket = Socket::login(&url, &alice.token, "phone").await;
        for n in 1..=WAITING {
            socket.send("u:bob", &format!("m{n}"), &format!("message {n}")).await;
        }
        if self.level >= 2 {
            rises(cluster, self.level).await;
            publish(&url, &alice, &["b25l", "dHdv"]).await;
            file_services_answer(cluster, &alice).await;
            let id = upload(&cluster.media_url("a"), &alice, &photo()).await;
            fs::create_dir_all(self.path("")).unwrap();
            fs::write(self.path("photo.id"), id).unwrap();
        }
        if self.level >= 3 {
            let dora = fill_level_3(cluster).await;
            if self.level >= 4 {
                fill_level_4(release, cluster, &dora).await;
            }
        }
        if self.level >= 5 {
            fill_level_5(cluster).await;
        }
        if self.level >= 6 {
            fill_level_6(cluster).await;
        }
    }

    /// Checks the content. Uses up key packages, so it works once for a cluster.
    pub async fn assert_whole(&self, cluster: &Cluster) {
        assert_bob_has_all_messages(cluster, "tablet").await;
        if self.level >= 2 {
            self.assert_photo_is_served(cluster).await;
            let (bob, url) = (user(cluster, "bob").await, cluster.first_url());
            for package in ["b25l", "dHdv", "TEFTVA=="] {
                let keys = ok(call(&url, Method::POST, "/v1/users/alice/keys", &bob, None).await);
                assert_eq!(keys["keys"], json!([{"device": "phone", "package": package}]));
            }
        }
        if self.level >= 3 {
            let dora = assert_level_3(cluster).await;
            if self.level >= 4 {
                assert_level_4(cluster, &dora).await;
            }
        }
        if self.level >= 5 {
            assert_level_5(cluster).await;
        }
        if self.level >= 6 {
            assert_level_6(cluster).await;
        }
    }

    pub async fn assert_photo_is_served(&self, cluster: &Cluster) {
        let files = [(fs::read_to_string(self.path("photo.id")).unwrap(), photo())];
        serves_files(cluster, &user(cluster, "bob").await, &files).await;
    }
}

pub async fn assert_bob_has_all_messages(cluster: &Cluster, device: &str) {
    let token = login(&cluster.first_url(), "bob").await;
    let mut bob = Socket::login(&cluster.first_url(), &token, device).await;
    for n in 1..=WAITING {
        let message = bob.event("message").await;
        let found = (&message["n"], &message["d"]["seq"], &message["d"]["body"]);
        assert_eq!(found, (&json!(n), &json!(n), &json!(format!("message {n}"))));
    }
}

/// Gives dora a spare key, a backup, settings, a report, and a group with an invited user.
async fn fill_level_3(cluster: &Cluster) -> Owner {
    let url = cluster.first_url();
    register(&url, &["dora"]).await;
    let dora = Owner::new(url.clone(), user(cluster, "dora").await).await;
    ok(dora.write(1, LIST).await);
    let messages = json!([{"from": "alice", "text": "You have won"}]);
    let report = json!({"cid": "r1", "conv": "u:alice", "reason": "spam", "messages": messages});
    for (request, body) in [
        (
            "PUT /v1/devices/phone/keys",
            json!({"single": [], "last": "TEFTVA==", "long": "TE9ORw=="}),
        ),
        ("PATCH /v1/settings", json!({"group_add": "nobody", "read_receipts": false})),
        ("PUT /v1/settings/directory", json!({"listed": false})),
        ("POST /v1/reports", report),
    ] {
        ok(dora.send(request, body).await);
    }
    let group = ok(dora.send("POST /v1/groups", json!({"title": "Garden", "cid": "g1"})).await);
    let link = ok(dora.send("POST /v1/invitations", json!({"groups": [group["group"]]})).await);
    let emil = json!({"user": "emil", "password": PASSWORD, "invitation": link["secret"]});
    ok(web::post(&format!("{url}/v1/register"), &emil).await.unwrap());
    dora
}

async fn assert_level_3(cluster: &Cluster) -> Owner {
    let dora = owner(cluster, "dora").await;
    for (path, field, expected) in [
        ("/v1/spares", "/spares/0/record", json!(dora.record(SPARE))),
        ("/v1/devices/phone/keys", "/long", json!(true)),
        ("/v1/settings", "/group_add", json!("nobody")),
        ("/v1/settings", "/read_receipts", json!(false)),
        ("/v1/settings/directory", "/listed", json!(false)),
    ] {
        assert_eq!(dora.get(path).await.pointer(field), Some(&expected), "{path}: {field}");
    }
    let members = only_group(&dora).await["members"].take();
    assert!(members.as_array().unwrap().iter().any(|it| it["user"] == "emil"), "{members}");
    let head = text(&dora.get("/v1/backup").await["head"]);
    let list = head.lines().find_map(|line| line.strip_prefix("list ")).unwrap();
    assert_eq!(download(&cluster.media_url("a"), &dora.user, list).await.text, LIST);
    let (_, reports) = cluster.run(&["reports"]);
    assert!(reports.contains("dora") && reports.contains("spam"), "{reports}");
    ok(recover(&dora.url, &proof(&dora.url, "dora", SPARE).await).await);
    dora
}

async fn only_group(member: &Owner) -> Value {
    let id = text(&member.get("/v1/groups").await["groups"][0]["group"]);
    member.get(&format!("/v1/groups/{id}")).await
}

/// Returns the body of a request of dora's bot, with one further field.
fn of_bot(field: &str, value: &Value) -> Value {
    json!({"key": "k".repeat(32), "device": format!("writer-{:024}", 7), field: value})
}

/// Gives dora's group a bot and an encrypted message, and takes emil's right to invite.
async fn fill_level_4(release: &Release, cluster: &Cluster, dora: &Owner) {
    let group = text(&only_group(dora).await["group"]);
    let link = ok(dora.send("POST /v1/bots", json!({"user": "cron", "groups": [group]})).await);
    let join = of_bot("secret", &link["secret"]);
    ok(web::post(&format!("{}/v1/bot/join", dora.url), &join).await.unwrap());
    let sealed = json!({"to": format!("g:{group}"), "kind": "mls", "body": "AAAA"});
    ok(dora.send("POST /v1/messages", sealed).await);
    let keys = json!({"single": [], "last": "TEFTVA==", "long": "TE9ORw==", "format": 2});
    ok(dora.send("PUT /v1/devices/phone/keys", keys).await);
    release.run(cluster, &["user", "invitations", "emil", "off"]);
}

async fn assert_level_4(cluster: &Cluster, dora: &Owner) {
    let login = of_bot("user", &json!("cron"));
    let bot = ok(web::post(&format!("{}/v1/bot/login", dora.url), &login).await.unwrap());
    assert_eq!((&bot["bot"]["owner"], &bot["bot"]["access"]), (&json!("dora"), &json!("write")));
    assert_eq!(dora.get("/v1/bots").await["bots"][0]["user"], "cron");
    let group = only_group(dora).await;
    assert_eq!(group["encrypted"], true, "{group}");
    assert!(group["members"].as_array().unwrap().iter().any(|it| it["user"] == "cron"), "{group}");
    assert_eq!(dora.get("/v1/devices/phone/keys").await["format"], 2);
    let emil = done(cluster, &["user", "show", "emil"]).await;
    assert_eq!((&emil["invited_by"], &emil["may_not_invite"]), (&json!("dora"), &json!(true)));
}

/// Returns finn's two device chains, of one entry each. The second one replaces the first.
fn chains_of_finn() -> [String; 2] {
    let finn = User { name: "finn".to_owned(), token: String::new() };
    let old = entry(&finn, 1, None, &add("phone"), &["phone"]);
    let new = entry(&finn, 1, Some(&old), &add("laptop"), &["laptop"]);
    [old, new]
}

/// Lets finn start over, invite gwen to an MLS group, and delete his account.
async fn fill_level_5(cluster: &Cluster) {
    register(&cluster.first_url(), &["finn", "gwen"]).await;
    let finn = owner(cluster, "finn").await;
    for entry in chains_of_finn() {
        ok(finn.send("POST /v1/devices", json!({"entry": entry})).await);
    }
    let invitation = json!({"to": "u:gwen", "kind": ".mls", "body": INVITATION});
    ok(finn.send("POST /v1/messages", invitation).await);
    ok(finn.send("DELETE /v1/account?confirm=finn", Value::Null).await);
    assert_level_5(cluster).await;
}

async fn assert_level_5(cluster: &Cluster) {
    let gwen = owner(cluster, "gwen").await;
    let [old, new] = chains_of_finn();
    let chains = gwen.get("/v1/users/finn/devices?ended=true").await;
    assert_eq!(chains, json!({"entries": [], "ended": [[old], [new]]}));
    let kept = gwen.get("/v1/conversations/u:finn/invitations").await;
    assert_eq!(kept["messages"][0]["body"], INVITATION, "{kept}");
}

/// Lets ivan register by the link of a group that hana controls, and mute it except for mentions.
async fn fill_level_6(cluster: &Cluster) {
    register(&cluster.first_url(), &["hana"]).await;
    let hana = owner(cluster, "hana").await;
    let group = ok(hana.send("POST /v1/groups", json!({"title": "Choir", "cid": "g1"})).await);
    let group = text(&group["group"]);
    ok(hana.send(&format!("PATCH /v1/groups/{group}"), json!({"control": "admins"})).await);
    let link = ok(hana.send(&format!("POST /v1/groups/{group}/link"), json!({"days": 7})).await);
    let ivan = json!({"user": "ivan", "password": PASSWORD, "invitation": link["secret"]});
    ok(web::post(&format!("{}/v1/register", hana.url), &ivan).await.unwrap());
    ok(owner(cluster, "ivan").await.send("PATCH /v1/push/mutes", mute_of(&group)).await);
    assert_level_6(cluster).await;
}

fn mute_of(group: &str) -> Value {
    let conv = format!("g:{group}");
    json!({"until": {&conv: MUTE_END_MS}, "except_mentions": [conv]})
}

async fn assert_level_6(cluster: &Cluster) {
    let ivan = owner(cluster, "ivan").await;
    let group = only_group(&ivan).await;
    assert_eq!((&group["control"], &group["count"]), (&json!("admins"), &json!(2)), "{group}");
    assert_eq!(ivan.get("/v1/push/mutes").await, mute_of(&text(&group["group"])));
}
