//! Promise: a passkey replaces the password, and each of its answers works once.

use std::time::Duration;

use serde_json::{Value, json};
use testkit::client::authenticator::{Authenticator, PRESENT};
use testkit::client::web::{Answer, PASSWORD};
use testkit::client::web::{ok, refused};

use super::closed_server::{Client, ClosedServer};

const CHALLENGE: &str = "/v1/passkeys/challenge";

async fn challenge(client: &Client, purpose: &str) -> Value {
    ok(client.post(CHALLENGE, json!({"purpose": purpose})).await)
}

async fn proof(guest: &Client, key: &Authenticator) -> Value {
    key.sign(&challenge(guest, "login").await)
}

async fn log_in(guest: &Client, proof: Value) -> Answer {
    guest.post("/v1/passkeys/login", json!({"passkey": proof})).await
}

/// Registers with a passkey, and checks that the same request gives no second token or account.
async fn sign_up(server: &ClosedServer, user: &str, seed: u8) -> (Client, Authenticator) {
    let (guest, secret) = (server.guest("a"), server.invite(&["--uses", "2"]));
    let wish = json!({"purpose": "register", "user": user, "invitation": secret});
    let (key, passkey) =
        Authenticator::create(seed, &ok(guest.post(CHALLENGE, wish.clone()).await));
    let body =
        |user| json!({"user": user, "invitation": secret, "passkey": passkey, "label": "Phone"});
    let client = guest.with(guest.post("/v1/register", body(user)).await);
    refused(guest.post("/v1/register", body(user)).await, "403 passkey used");
    refused(guest.post("/v1/register", body("other")).await, "403 passkey invalid");
    refused(guest.post(CHALLENGE, wish).await, "409 user");
    (client, key)
}

#[tokio::test]
async fn a_challenge_of_any_node_is_accepted_once_and_only_from_the_passkey() {
    let server = ClosedServer::start(3).await;
    let [a, b, c] = ["a", "b", "c"].map(|node| server.guest(node));
    let options = ok(a.call("GET /v1/sign-in").await);
    assert_eq!(options["passkeys"], json!({"domain": "localhost"}));
    assert_eq!(options["operator"], "Ann Lee");
    assert_eq!(options["erase_hours"], 48);
    refused(a.post(CHALLENGE, json!({"purpose": "register", "user": "eve"})).await, "403");
    let (_, key) = sign_up(&server, "ann", 1).await;
    let answer = proof(&a, &key).await;
    assert_eq!(ok(log_in(&b, answer.clone()).await)["user"], "ann");
    refused(log_in(&c, answer.clone()).await, "403 passkey used");

    for wrong in [
        Authenticator { seed: 2, ..key.clone() },
        Authenticator { origin: "https://blog.localhost", ..key.clone() },
        Authenticator { domain: "example.org", ..key.clone() },
        Authenticator { flags: PRESENT, ..key.clone() },
    ] {
        refused(log_in(&a, proof(&a, &wrong).await).await, "403 passkey invalid");
    }
    for (field, value, expected) in [
        ("state", challenge(&a, "login").await["state"].clone(), "403 passkey invalid"),
        ("state", json!("A".repeat(120)), "403 passkey invalid"),
        ("authenticator_data", json!(""), "403 passkey invalid"),
        ("user_handle", json!("ZXZl"), "403 passkey unknown"),
        ("id", json!("AAAA"), "403 passkey unknown"),
        ("signature", json!("?"), "400 signature"),
        ("signature", json!(1), "400 passkey"),
    ] {
        let mut changed = answer.clone();
        changed[field] = value;
        refused(log_in(&a, changed).await, expected);
    }

    server.cluster.kill9_all();
    server.cluster.start_all();
    server.cluster.ready().await;
    refused(log_in(&a, answer).await, "403 passkey used");
    server.run(&["user", "lock", "ann"]);
    refused(log_in(&a, proof(&a, &key).await).await, "403");
    server.run(&["user", "unlock", "ann"]);
    ok(c.with(log_in(&a, proof(&a, &key).await).await).call("GET /v1/passkeys").await);
}

#[tokio::test]
async fn an_account_with_only_passkeys_can_do_everything_but_lock_itself_out() {
    let server = ClosedServer::start(1).await;
    let guest = server.guest("a");
    let (ann, phone) = sign_up(&server, "ann", 1).await;
    let (bob, of_bob) = sign_up(&server, "bob", 2).await;
    let removal = |key: &Authenticator| format!("DELETE /v1/passkeys/{}", key.id());
    let list = ok(ann.call("GET /v1/passkeys").await);
    assert_eq!(
        (&list["password"], &list["passkeys"][0]["label"]),
        (&json!(false), &json!("Phone"))
    );
    assert!(server.run(&["user", "show", "ann"]).contains("passkey"));
    assert!(ann.call("GET /v1/export").await.text.contains(&phone.id()));
    refused(guest.log_in("ann", "$passkey$").await, "401");
    refused(ann.call(&removal(&phone)).await, "409");

    let (laptop, new) = Authenticator::create(3, &challenge(&ann, "add").await);
    let add = |proof: Value| ann.post("/v1/passkeys", json!({"passkey": new, "proof": proof}));
    refused(add(Value::Null).await, "400 password");
    refused(add(proof(&guest, &of_bob).await).await, "403 passkey unknown");
    ok(add(proof(&ann, &phone).await).await);
    ok(ann.call(&removal(&phone)).await);
    refused(log_in(&guest, proof(&guest, &phone).await).await, "403 passkey unknown");

    ok(ann
        .post("/v1/password", json!({"proof": proof(&ann, &laptop).await, "new": PASSWORD}))
        .await);
    ok(ann.call(&removal(&laptop)).await);
    let (lost, new) = Authenticator::create(4, &challenge(&ann, "add").await);
    let add =
        |password: &str| ann.post("/v1/passkeys", json!({"passkey": new, "password": password}));
    refused(add("a wrong password").await, "403 password");
    ok(add(PASSWORD).await);
    refused(add(PASSWORD).await, "403 passkey used");

    let secret = server.invite(&["--reset", "ann"]);
    let begun = ok(guest.post(CHALLENGE, json!({"purpose": "reset", "secret": secret})).await);
    let (newest, new) = Authenticator::create(5, &begun);
    ok(guest.post("/v1/reset", json!({"secret": secret, "passkey": new})).await);
    refused(log_in(&guest, proof(&guest, &lost).await).await, "403 passkey unknown");
    refused(guest.log_in("ann", PASSWORD).await, "401");

    ok(bob.call("DELETE /v1/account?confirm=bob").await);
    refused(log_in(&guest, proof(&guest, &of_bob).await).await, "403 passkey unknown");

    let late = proof(&guest, &newest).await;
    server.restart(Duration::from_secs(601), "").await;
    refused(log_in(&guest, late).await, "403 passkey expired");
    server.run(&["user", "password", "ann", "--generate", "--keep-passkeys"]);
    ok(log_in(&guest, proof(&guest, &newest).await).await);
    server.run(&["user", "lock", "ann"]);
    assert!(server.run(&["user", "password", "ann", "--generate"]).contains("are removed"));
    server.run(&["user", "unlock", "ann"]);
    refused(log_in(&guest, proof(&guest, &newest).await).await, "403 passkey unknown");
}

#[tokio::test]
async fn an_open_server_without_passwords_registers_only_passkeys() {
    let server = ClosedServer::start(1).await;
    server.edit("invite = 'users'", "open_registration = true\nlogin = false");
    server.restart(Duration::ZERO, "").await;
    let guest = server.guest("a");
    refused(guest.post("/v1/register", json!({"user": "ann", "password": PASSWORD})).await, "403");
    let begun = ok(guest.post(CHALLENGE, json!({"purpose": "register", "user": "ann"})).await);
    let [(key, first), (_, second)] = [1, 2].map(|seed| Authenticator::create(seed, &begun));
    let register = |new: &Value| guest.post("/v1/register", json!({"user": "ann", "passkey": new}));
    ok(register(&first).await);
    refused(register(&first).await, "403 passkey used");
    refused(register(&second).await, "409 user");
    ok(log_in(&guest, proof(&guest, &key).await).await);
}
