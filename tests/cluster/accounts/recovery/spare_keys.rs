//! Promise: a spare key logs in once for each challenge, and ends only at the user's request.

use std::fs;

use jsonwebtoken::Algorithm;
use serde_json::{Value, json};
use testkit::client::backup_owner::{Owner, SPARE, proof, recover, signed};
use testkit::client::key_directory::add;
use testkit::client::signer::{Signer, jwks};
use testkit::client::socket::Socket;
use testkit::client::web::PASSWORD;
use testkit::client::web::{ok, refused, text};
use testkit::cluster::commands::done;
use testkit::cluster::config_edit::edited;
use testkit::cluster::{Cluster, User};

use crate::{ROOKERY, shared};

#[tokio::test]
async fn only_a_confirmed_entry_ends_a_spare_key() {
    let cluster = shared().await;
    let mut ann = Owner::new(cluster.url("a"), cluster.user("ann").await).await;
    let removal = ann.next_entry(&format!("remove {SPARE}"), &["phone"]).await;
    for (entry, refusal) in [
        (removal.clone(), "409  spares"),
        (ann.first_entry("tv").await, "403  spares"),
        (ann.first_entry(".spare-first").await, "400 entry"),
    ] {
        refused(ann.send("POST /v1/devices", json!({"entry": entry})).await, refusal);
    }
    for record in [ann.record("phone"), ann.record(SPARE).replace("x25519:AA", "x25519:BB")] {
        let answer = ann.send(&format!("PUT /v1/spares/{SPARE}"), json!({"record": record})).await;
        refused(answer, "400 record");
    }
    assert_eq!(ann.get("/v1/spares").await["spares"][0]["record"], ann.record(SPARE));

    ok(ann.send("POST /v1/devices", json!({"entry": removal, "spares": true})).await);
    assert_eq!(ann.get("/v1/spares").await, json!({"enabled": true, "spares": []}));
    refused(ann.recover().await, "401");
}

#[tokio::test]
async fn the_spare_key_of_a_passkey_is_no_second_login() {
    let cluster = shared().await;
    let mut ann = Owner::new(cluster.url("a"), cluster.user("ann").await).await;
    let record = ann.record(SPARE).replace("kind code", "kind passkey");
    let record = signed(record.split_once("sign ").unwrap().0, SPARE);
    ok(ann.send(&format!("PUT /v1/spares/{SPARE}"), json!({"record": record})).await);
    refused(ann.recover().await, "401");
}

#[tokio::test]
async fn no_device_has_the_name_of_a_spare_key() {
    let cluster = shared().await;
    let ann = Owner { url: cluster.url("a"), user: cluster.user("ann").await };
    let login = json!({"user": ann.user.name, "password": PASSWORD, "device": SPARE});
    refused(ann.send("POST /v1/login", login).await, "400 device");
    let keys = json!({"single": [], "last": "AAAA"});
    refused(ann.send(&format!("PUT /v1/devices/{SPARE}/keys"), keys).await, "400 device");
    let auth = json!({"token": ann.user.token, "device": SPARE});
    assert_eq!(Socket::connect(&ann.url).await.refused("auth", auth).await, "bad_request");
}

#[tokio::test]
async fn a_signed_challenge_logs_in_once_on_any_node_and_a_wrong_one_reveals_no_account() {
    let cluster = shared().await;
    let [a, b, c] = ["a", "b", "c"].map(|node| cluster.url(node));
    let mut ann = Owner::new(a.clone(), cluster.user("ann").await).await;
    let right = proof(&a, &ann.user.name, SPARE).await;
    let (mut other_device, mut invented) = (right.clone(), right.clone());
    (other_device["device"], invented["challenge"]) = (json!("tv"), json!("f".repeat(76)));
    refused(recover(&b, &invented).await, "403 challenge expired");
    let by_device = proof(&a, &ann.user.name, "phone").await;
    for wrong in [other_device, by_device, proof(&a, "no-such-user", SPARE).await] {
        let answer = recover(&b, &wrong).await;
        assert_eq!(answer.body["detail"], "wrong user name or spare key");
    }
    ann.user.token = text(&ok(recover(&b, &right).await)["token"]);
    refused(recover(&c, &right).await, "403 challenge used");
    assert_eq!(ann.get("/v1/spares").await["spares"][0]["used_by"], "new");
    let entry = ann.next_entry(&add("new"), &["new", SPARE]).await;
    ok(ann.send("POST /v1/devices", json!({"entry": entry})).await);
}

#[tokio::test]
async fn a_spare_key_obeys_limits_revocations_locks_and_the_issuer() {
    let (dir, signer) = (ROOKERY.scratch(), Signer::new("k1", Algorithm::ES256));
    let (keys, log) = (dir.path().join("jwks.json"), dir.path().join("audit.jsonl"));
    fs::write(&keys, jwks(&[&signer])).unwrap();
    let settings = format!(
        "[auth.issuer]\njwks = '{}'\naudience = 'chat'\n[admin]\naudit_log = '{}'\n\
         [limits]\nlogin_failures_per_minute = 1",
        keys.display(),
        log.display()
    );
    let cluster = Cluster::with(ROOKERY, 1, &settings).await;
    let url = cluster.url("a");
    for refusal in ["401", "429"] {
        refused(recover(&url, &proof(&url, "eve", SPARE).await).await, refusal);
    }
    let mut ann = Owner::new(url.clone(), cluster.user("ann").await).await;
    ok(ann.send("POST /v1/password", json!({"old": PASSWORD, "new": "another long one"})).await);
    refused(ann.recover().await, "403  sign_in");
    assert_eq!(ann.get("/v1/spares").await["spares"][0]["signs_in"], false);
    ok(ann.send(&format!("PUT /v1/spares/{SPARE}"), json!({"record": ann.record(SPARE)})).await);
    ok(ann.send("POST /v1/logout", Value::Null).await);
    ok(ann.recover().await);
    done(&cluster, &["user", "lock", &ann.user.name]).await;
    refused(ann.recover().await, "403");

    let end = actors::clock::wall().0 / 1_000 + 600;
    let token = signer.sign(&json!({"sub": "carol", "aud": "chat", "exp": end}));
    let mut carol = Owner::new(url, User { name: "carol".to_owned(), token }).await;
    refused(carol.recover().await, "403  sign_in");

    cluster.terminate("a").await;
    let log = fs::read_to_string(log).unwrap();
    let events = log.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let mut logins = events.filter(|it| it["event"] == "recover" && it["result"] == "ok");
    assert_eq!(logins.next().expect(&log)["user"], ann.user.name);
    let closed = "auth = { own_tokens = false, login = false, open_registration = false }";
    fs::write(cluster.config_file(), edited(&cluster, closed)).unwrap();
    cluster.start_all();
    cluster.ready().await;
    assert_eq!(carol.get("/v1/sign-in").await["recover"], false);
    refused(recover(&carol.url, &json!({})).await, "403  disabled");
}
