//! Promise: a bot joins by a link, gets only what its access permits, and ends with its owner.

use serde_json::{Value, json};
use testkit::client::key_directory::{add, entry};
use testkit::client::socket::Socket;
use testkit::client::web::{Answer, PASSWORD, ok, refused, text};
use testkit::cluster::User;
use testkit::cluster::commands::done;
use testkit::deadline::eventually;

use super::closed_server::{Client, ClosedServer};

const KEY: &str = "0kq3TzVb7uXw1yAe5RcN9hLm2PdS8fGj";
const WRITER: &str = "writer-5d41402abc4b2a76b9719d91";
const READER: &str = "bot-5d41402abc4b2a76b9719d91";

/// Server on which Ann is the admin of the group Family, and Bob a member.
struct Family {
    server: ClosedServer,
    guest: Client,
    ann: Client,
    bob: Client,
    group: String,
}

impl Family {
    async fn start() -> Self {
        let server = ClosedServer::start(1).await;
        let (guest, secret) =
            (server.guest("a"), server.invite(&["--group", "Family", "--uses", "2"]));
        let preview = guest.post("/v1/invitations/preview", json!({"secret": secret})).await;
        let group = text(&ok(preview)["groups"][0]["group"]);
        let ann = guest.with(guest.register("ann", &secret).await);
        let bob = guest.with(guest.register("bob", &secret).await);
        Self { server, guest, ann, bob, group }
    }

    async fn join(&self, link: &Value, key: &str, device: &str) -> Answer {
        let body = json!({"secret": link["secret"], "key": key, "device": device});
        self.guest.post("/v1/bot/join", body).await
    }

    async fn log_in(&self, user: &str, key: &str, device: &str) -> Answer {
        self.guest.post("/v1/bot/login", json!({"user": user, "key": key, "device": device})).await
    }

    async fn socket(&self, client: &Client, device: &str) -> Socket {
        Socket::login(&self.server.cluster.first_url(), client.token.as_ref().unwrap(), device)
            .await
    }
}

async fn put(client: &Client, path: &str, body: Value) -> Answer {
    client.send(&format!("PUT {path}"), Some(body)).await.unwrap()
}

async fn begin_chain(client: &Client, name: &str, device: &str) -> Answer {
    let user = User { name: name.to_owned(), token: String::new() };
    let first = entry(&user, 1, None, &add(device), &[device]);
    client.post("/v1/devices", json!({"entry": first})).await
}

/// The steps share one server, and each needs the earlier ones.
#[tokio::test]
async fn bots_join_write_and_end_with_their_owner() {
    let family = Family::start().await;
    let cron = a_link_lets_a_bot_in_once(&family).await;
    a_bot_has_commands_and_no_rights_of_a_person(&family, &cron).await;
    a_writer_gets_nothing_and_counts_for_no_receipt(&family, &cron).await;
    members_learn_of_outdated_devices(&family, &cron).await;
    let helper = operators_add_bots_and_links(&family).await;
    bots_end_with_their_owner(&family, &helper).await;
}

async fn a_link_lets_a_bot_in_once(family: &Family) -> Client {
    let Family { guest, ann, bob, group, .. } = family;
    assert_eq!(ok(guest.call("GET /v1/sign-in").await)["bots"], true);
    let wish = json!({"user": "cron", "name": "Backups", "groups": [group]});
    refused(bob.post("/v1/bots", wish.clone()).await, "403 groups");
    refused(ann.post("/v1/bots", json!({"user": "bob"})).await, "409 user");
    let replaced = ok(ann.post("/v1/bots", wish.clone()).await);
    refused(ann.post("/v1/bots", wish).await, "409 user");
    refused(bob.call("POST /v1/bots/cron/link").await, "404 user");
    let link = ok(ann.call("POST /v1/bots/cron/link").await);
    assert!(text(&link["url"]).ends_with(&format!("/chat/#bot/{}/write", text(&link["secret"]))));

    refused(family.join(&replaced, KEY, WRITER).await, "404 secret unknown");
    refused(family.join(&link, "short", WRITER).await, "400 key");
    refused(family.join(&link, KEY, READER).await, "400 device");
    let cron = guest.with(family.join(&link, KEY, WRITER).await);
    ok(family.join(&link, KEY, WRITER).await);
    refused(family.join(&link, &KEY.repeat(2), WRITER).await, "410 secret used");
    for (user, key) in [("cron", &*KEY.repeat(2)), ("ann", KEY), ("nobody", KEY)] {
        refused(family.log_in(user, key, WRITER).await, "401  unknown");
    }
    refused(family.log_in("cron", KEY, READER).await, "400 device");
    let listed = json!({"user": "cron", "name": "Backups", "owner": "ann", "access": "write", "joined": true});
    assert_eq!(ok(family.log_in("cron", KEY, WRITER).await)["bot"], listed);
    assert_eq!(ok(ann.call("GET /v1/bots").await), json!({"bots": [listed]}));
    assert!(ann.call("GET /v1/export").await.text.contains(r#"{"type":"bot","user":"cron""#));
    assert_eq!(ok(ann.call("GET /v1/strangers?users=cron").await)["users"], json!([]));
    cron
}

async fn a_bot_has_commands_and_no_rights_of_a_person(family: &Family, cron: &Client) {
    let commands = json!([{"command": "status", "description": "Free space"}]);
    let wrong = json!({"commands": [{"command": "/status", "description": "Free space"}]});
    refused(put(cron, "/v1/bot/commands", wrong).await, "400 commands");
    refused(put(&family.ann, "/v1/bot/commands", json!({"commands": commands})).await, "403");
    ok(put(cron, "/v1/bot/commands", json!({"commands": commands})).await);
    let profile = ok(family.bob.call("GET /v1/users/cron/profile").await);
    assert_eq!(profile["bot"], json!({"owner": "ann", "access": "write", "commands": commands}));

    refused(cron.post("/v1/invitations", json!({})).await, "403");
    refused(cron.post("/v1/bots", json!({"user": "child"})).await, "403");
    refused(cron.post("/v1/account/stolen", json!({"password": PASSWORD})).await, "403");
    assert!(family.server.cluster.run(&["invite", "--reset", "cron"]).1.contains("a bot has no"));
    let trap = json!({"title": "Trap", "cid": "1", "members": ["cron"]});
    refused(family.bob.post("/v1/groups", trap).await, "403 members");
}

async fn a_writer_gets_nothing_and_counts_for_no_receipt(family: &Family, cron: &Client) {
    let conv = format!("g:{}", family.group);
    let (mut ann, mut bob) =
        (family.socket(&family.ann, "pc").await, family.socket(&family.bob, "pc").await);
    let mut writer = family.socket(cron, WRITER).await;
    writer.event("group").await;
    ann.request("typing", json!({"to": conv, "on": true})).await.unwrap();
    bob.event("typing").await;
    ann.request("signal", json!({"to": conv, "body": "ring"})).await.unwrap();
    let seq = ann.send(&conv, "1", "private").await["seq"].as_u64().unwrap();
    bob.event("message").await;
    bob.request("read", json!({"conv": conv, "seq": seq})).await.unwrap();
    ann.receipt("read", seq).await;

    ok(cron.post("/v1/messages", json!({"to": conv, "body": "disk full"})).await);
    assert_eq!(bob.event("message").await["d"]["kind"], "text");
    let mut event = writer.next_event().await;
    while event["ev"] != "sent" {
        assert_eq!(event["ev"], "caught_up");
        event = writer.next_event().await;
    }
    refused(cron.call(&format!("GET /v1/groups/{conv}/messages")).await, "403");
}

async fn members_learn_of_outdated_devices(family: &Family, cron: &Client) {
    let Family { ann, bob, group, .. } = family;
    refused(begin_chain(cron, "cron", READER).await, "400 entry");
    let upload = json!({"single": [], "last": "AAAA"});
    for (client, name, device) in [(cron, "cron", WRITER), (bob, "bob", "pc")] {
        ok(begin_chain(client, name, device).await);
        ok(put(client, &format!("/v1/devices/{device}/keys"), upload.clone()).await);
    }
    assert_eq!(ok(ann.call("GET /v1/devices/pc/keys").await)["format"], 1);
    for (format, outdated) in [(2, json!([])), (1, json!(["bob"]))] {
        let upload = json!({"single": [], "last": "AAAA", "format": format});
        ok(put(bob, "/v1/devices/pc/keys", upload).await);
        assert_eq!(ok(bob.call("GET /v1/devices/pc/keys").await)["format"], format);
        let answer = ann.call(&format!("GET /v1/groups/{group}/outdated")).await;
        assert_eq!(ok(answer)["users"], outdated);
    }
}

async fn operators_add_bots_and_links(family: &Family) -> Client {
    let Family { server, guest, group, .. } = family;
    let add = ["bot", "add", "helper", "--owner", "ann", "--reads", "--group"];
    assert_eq!(server.cluster.run(&[&add[..], &["Choir"]].concat()).0, Some(4));
    let link = done(&server.cluster, &[&add[..], &["family"]].concat()).await;
    let first = guest.with(family.join(&link, KEY, READER).await);
    ok(first.call(&format!("GET /v1/groups/{group}/messages")).await);
    assert!(server.run(&["user", "list"]).contains("bot of ann"));

    let link = done(&server.cluster, &["bot", "link", "helper"]).await;
    let second = guest.with(family.join(&link, &KEY.repeat(2), READER).await);
    refused(first.call("GET /v1/profile").await, "401");
    refused(family.log_in("helper", KEY, READER).await, "401  unknown");
    second
}

async fn bots_end_with_their_owner(family: &Family, helper: &Client) {
    let Family { server, ann, bob, group, .. } = family;
    refused(bob.call("DELETE /v1/bots/cron").await, "404 user");
    ok(ann.call("DELETE /v1/bots/cron").await);
    refused(family.log_in("cron", KEY, WRITER).await, "401  unknown");

    let (key, mut socket) = (KEY.repeat(2), family.socket(helper, READER).await);
    server.run(&["user", "lock", "ann"]);
    refused(family.log_in("helper", &key, READER).await, "403");
    socket.expect_close().await;
    assert!(server.run(&["user", "show", "helper"]).contains("locked with its owner"));
    server.run(&["user", "unlock", "ann"]);
    eventually("the bot should log in again", || async {
        (family.log_in("helper", &key, READER).await.status == 200).then_some(())
    })
    .await;

    server.run(&["user", "delete", "ann", "--yes"]);
    assert_eq!(done(&server.cluster, &["user", "show", "helper"]).await["state"], "deleted");
    let members = ok(bob.call(&format!("GET /v1/groups/{group}")).await)["members"].clone();
    assert_eq!(members, json!([{"user": "bob", "name": "BOB", "role": "admin"}]));
    let audit = std::fs::read_to_string(server.cluster.config_file().with_file_name("audit.jsonl"));
    let line = r#""user":"ann","bot":"cron","by":"user","event":"delete_bot","result":"ok""#;
    assert!(audit.unwrap().contains(line));
}
