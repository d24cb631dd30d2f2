//! Promise: an older token destroys nothing for good, and one step ends all that a thief has.

use std::time::Duration;

use serde_json::{Value, json};
use testkit::client::authenticator::Authenticator;
use testkit::client::backup_owner::{Owner, SPARE, proof, recover, signed};
use testkit::client::key_directory::add;
use testkit::client::socket::Socket;
use testkit::client::web::{Answer, PASSWORD, ok, refused, text};
use testkit::cluster::{Cluster, User, unique};
use testkit::deadline::eventually;

use super::closed_server::{Client, ClosedServer};
use crate::ROOKERY;

const THIEF: &str = ".spare-thief";

/// Ann with a backup, a recovery code and a passkey, and a thief with her renewed token.
struct Scene {
    server: ClosedServer,
    guest: Client,
    ann: Client,
    keys: Owner,
    passkey: Authenticator,
    thief: Client,
}

impl Scene {
    async fn new() -> Self {
        let server = ClosedServer::start(1).await;
        let guest = server.guest("a");
        let ann = guest.with(guest.register("ann", &server.invite(&["--group", "Club"])).await);
        let phone = guest.with(log_in_on(&guest, "phone").await);
        let user = User { name: "ann".to_owned(), token: phone.token.unwrap() };
        let keys = Owner::new(server.cluster.first_url(), user).await;
        ok(keys.write(1, "").await);
        let challenge = ok(ann.post("/v1/passkeys/challenge", json!({"purpose": "add"})).await);
        let (passkey, new) = Authenticator::create(1, &challenge);
        ok(ann.post("/v1/passkeys", json!({"passkey": new, "password": PASSWORD})).await);
        let thief = guest.with(log_in_on(&guest, "kiosk").await).renewed().await;
        Self { server, guest, ann, keys, passkey, thief }
    }

    async fn by_code(&self, code: &str) -> Answer {
        recover(&self.keys.url, &proof(&self.keys.url, "ann", code).await).await
    }

    async fn by_passkey(&self) -> Answer {
        let challenge =
            self.guest.post("/v1/passkeys/challenge", json!({"purpose": "login"})).await;
        self.guest
            .post("/v1/passkeys/login", json!({"passkey": self.passkey.sign(&ok(challenge))}))
            .await
    }

    /// Lets the thief add a code with the signature of a device.
    async fn add_code(&self, by: &str) {
        let entry = self.keys.next_entry(&add(THIEF), &[THIEF, by]).await;
        let record =
            format!("rookery spare 1\nuser ann\nname {THIEF}\nkind code\nopen x25519:AA\n");
        ok(self
            .thief
            .post("/v1/devices", json!({"entry": entry, "spare": signed(&record, THIEF)}))
            .await);
    }

    async fn replace_chain(&self) {
        let entry = self.keys.first_entry("kiosk").await;
        ok(self.thief.post("/v1/devices", json!({"entry": entry, "spares": true})).await);
        self.add_code("kiosk").await;
    }
}

async fn log_in_on(guest: &Client, device: &str) -> Answer {
    guest.post("/v1/login", json!({"user": "ann", "password": PASSWORD, "device": device})).await
}

#[tokio::test]
async fn each_kind_of_login_undoes_the_deletion_by_an_older_token() {
    let scene = Scene::new().await;
    let (server, guest) = (&scene.server, &scene.guest);
    let mut ann = scene.guest.with(log_in_on(guest, "pc").await);
    for way in ["code", "passkey", "password"] {
        let thief = ann.renewed().await;
        ok(thief.call(&format!("DELETE /v1/passkeys/{}", scene.passkey.id())).await);
        ok(thief.call("POST /v1/logout/others").await);
        let answer = ok(thief.call("DELETE /v1/account?confirm=ann").await);
        assert!(answer["erased"] == true && answer["erased_at"].is_u64(), "{answer}");
        refused(ann.call("GET /v1/groups").await, "401");
        assert!(server.run(&["user", "show", "ann"]).contains("closed; deleted in 14 days"));
        server.cluster.kill9_all();
        server.start_node("a", "");
        server.cluster.ready().await;
        ann = guest.with(match way {
            "code" => scene.by_code(SPARE).await,
            "passkey" => scene.by_passkey().await,
            _ => log_in_on(guest, "pc").await,
        });
        assert!(server.run(&["user", "show", "ann"]).contains("active"), "{way}");
        assert!(ann.call("GET /v1/groups").await.text.contains("Club"), "{way}");
        assert!(ok(ann.call("GET /v1/backup").await)["head"].is_string(), "{way}");
    }
    let notes = ann.call("GET /v1/conversations/u:ann/messages").await.text;
    assert!(notes.contains("passkey_removed") && notes.contains("deleted"), "{notes}");
    server.restart(Duration::from_secs(15 * 86_400), "").await;
    refused(scene.by_passkey().await, "403 passkey unknown");
    let old = guest.with(log_in_on(guest, "pc").await);
    server.restart(Duration::from_secs(15 * 86_400 + 601), "").await;
    assert!(ok(old.call("DELETE /v1/account?confirm=ann").await)["erased_at"].is_u64());
}

#[tokio::test]
async fn after_its_time_a_closed_account_is_like_one_that_was_deleted_at_once() {
    let cluster = Cluster::prepared(ROOKERY, 1, "");
    let mut command = ROOKERY.command();
    command.env("ROOKERY_UNDO_MS", "1000");
    cluster.start_node_by(command, "a");
    cluster.ready().await;
    let (url, bob) = (cluster.first_url(), cluster.user("bob").await);
    let bob = Owner { url: url.clone(), user: bob };
    let mut deleted = Vec::new();
    for is_older in [true, false] {
        let mut ann = Owner::new(url.clone(), cluster.user("ann").await).await;
        let group = json!({"title": "Club", "members": [ann.user.name], "cid": ann.user.name});
        let group = text(&ok(bob.send("POST /v1/groups", group).await)["group"]);
        if is_older {
            ann.user.token = text(&ok(ann.send("POST /v1/token", Value::Null).await)["token"]);
        }
        ok(ann.send(&format!("DELETE /v1/account?confirm={}", ann.user.name), Value::Null).await);
        deleted.push((ann.user.name, group));
    }
    let traces = async |(ann, group): &(String, String)| {
        let account = cluster.run(&["user", "show", ann, "--json"]).1.replace(ann, "ann");
        let members = bob.get(&format!("/v1/groups/{group}")).await["members"].clone();
        let chain = bob.get(&format!("/v1/users/{ann}/devices")).await;
        let code = recover(&url, &proof(&url, ann, SPARE).await).await.status;
        (account, members, chain, code)
    };
    // The clock of a shard moves with its entries, and an idle one has one in ten minutes.
    let after_its_time = actors::clock::wall().0 + 2_000;
    eventually("the shard of the closed account should pass its time", || async {
        let to = format!("u:{}", deleted[0].0);
        let note = json!({"to": to, "cid": unique("c"), "kind": "text", "body": "hello"});
        let at = bob.send("POST /v1/messages", note).await.body["at"].as_u64();
        at.is_none_or(|at| at >= after_its_time).then_some(())
    })
    .await;
    eventually("the node should erase the closed account", || async {
        cluster.log("a").contains("closed account deleted").then_some(())
    })
    .await;
    assert_eq!(traces(&deleted[0]).await, traces(&deleted[1]).await);
}

#[tokio::test]
async fn the_code_of_the_owner_brings_a_replaced_chain_back_unless_its_removal_is_signed() {
    let scene = Scene::new().await;
    let before = scene.keys.chain().await;
    scene.replace_chain().await;
    let by_code = scene.guest.with(scene.by_code(THIEF).await);
    refused(
        by_code.post("/v1/account/stolen", json!({"password": PASSWORD})).await,
        "403  sign_in",
    );
    ok(scene.by_code(SPARE).await);
    assert_eq!(scene.keys.chain().await, before);
    refused(scene.by_code(THIEF).await, "401");

    scene.replace_chain().await;
    ok(scene.ann.call("DELETE /v1/devices/kiosk").await);
    refused(scene.by_code(THIEF).await, "403  sign_in");
    let newest = actors::message::keys::hash(scene.keys.chain().await.last().unwrap());
    let undo = signed(&format!("rookery undo 1\nuser ann\nchain {newest}\n"), SPARE);
    ok(scene
        .ann
        .post("/v1/spares/undo", json!({"signature": undo.split_whitespace().last()}))
        .await);
    assert_eq!(scene.keys.chain().await, before);

    let entry = scene.keys.next_entry(&format!("remove {SPARE}"), &["phone"]).await;
    let older = scene.ann.renewed().await;
    ok(older.post("/v1/devices", json!({"entry": entry, "spares": true})).await);
    refused(scene.by_code(SPARE).await, "401");
}

#[tokio::test]
async fn only_a_fresh_login_with_a_signed_order_tells_a_device_to_erase_itself() {
    let scene = Scene::new().await;
    let entry = scene.keys.next_entry(&add("pc"), &["pc", "phone"]).await;
    ok(scene.ann.post("/v1/devices", json!({"entry": entry})).await);
    let order = |by: &str| {
        let lines =
            format!("rookery erase 1\nuser ann\n{}\n", add("phone").replace("add ", "device "));
        let order: String =
            form_urlencoded::byte_serialize(signed(&lines, by).as_bytes()).collect();
        format!("DELETE /v1/devices/phone?order={order}")
    };
    for signer in ["phone", "kiosk", SPARE] {
        refused(scene.ann.call(&order(signer)).await, "400 order");
    }
    for (by, request, reason) in [
        (&scene.thief, order("pc"), "device signed out"),
        (&scene.ann, "DELETE /v1/devices/phone".to_owned(), "device signed out"),
        (&scene.ann, order("pc"), "device removed"),
    ] {
        let token = text(&ok(log_in_on(&scene.guest, "phone").await)["token"]);
        let mut phone = Socket::login(&scene.keys.url, &token, "phone").await;
        ok(by.call(&request).await);
        if reason == "device removed" {
            assert!(text(&phone.event("signal").await["d"]["body"]).starts_with("rookery erase 1"));
        }
        assert_eq!((phone.expect_close().await, phone.close_reason.as_str()), (4304, reason));
    }
}

#[tokio::test]
async fn one_step_of_the_user_or_the_operator_ends_all_that_a_thief_has() {
    for by_operator in [false, true] {
        let scene = Scene::new().await;
        let (server, guest, thief) = (&scene.server, &scene.guest, &scene.thief);
        scene.add_code("phone").await;
        let second = guest.with(scene.by_code(THIEF).await);
        let invitation = ok(thief.post("/v1/invitations", json!({})).await);
        let group = text(&ok(thief.call("GET /v1/groups").await)["groups"][0]["group"]);
        let link = ok(thief.call(&format!("POST /v1/groups/{group}/link")).await);
        ok(thief.call(&format!("DELETE /v1/passkeys/{}", scene.passkey.id())).await);

        let mut new = json!({"password": "a new password"});
        if by_operator {
            ok(thief.call("DELETE /v1/account?confirm=ann").await);
            let output = server.run(&["user", "stolen", "ann"]);
            new["secret"] = output.lines().next().unwrap().rsplit('/').next().into();
            let begin = json!({"purpose": "reset", "secret": new["secret"]});
            let challenge = ok(guest.post("/v1/passkeys/challenge", begin).await);
            assert_ne!(challenge["user_handle"], scene.passkey.user_handle);
            ok(guest.post("/v1/reset", new).await);
        } else {
            let same = scene.ann.post("/v1/account/stolen", json!({"password": PASSWORD})).await;
            assert_eq!(same.status, 409, "{}", same.text);
            ok(scene.ann.post("/v1/account/stolen", new).await);
        }

        let ann = guest.with(guest.log_in("ann", "a new password").await);
        for spare in ok(ann.call("GET /v1/spares").await)["spares"].as_array().unwrap() {
            let request = format!("PUT /v1/spares/{}", text(&spare["name"]));
            ok(ann.send(&request, Some(json!({"record": spare["record"]}))).await.unwrap());
        }
        refused(scene.by_code(THIEF).await, "403  sign_in");
        refused(scene.by_passkey().await, "403 passkey unknown");
        refused(guest.log_in("ann", PASSWORD).await, "401");
        for token in [thief, &second] {
            refused(token.call("GET /v1/groups").await, "401");
        }
        for (path, link) in [("/v1/invitations/preview", invitation), ("/v1/groups/preview", link)]
        {
            assert_eq!(guest.post(path, json!({"secret": link["secret"]})).await.status, 404);
        }
        assert!(!ann.call("GET /v1/devices").await.text.contains("kiosk"));
        assert!(ok(ann.call("GET /v1/backup").await)["head"].is_string());
    }
}
