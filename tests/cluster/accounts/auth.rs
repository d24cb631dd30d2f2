//! Auth: tokens of an external issuer, and changes of keys, secrets and passwords in a running
//! cluster.

use std::path::Path;
use std::time::Duration;

use actors::clock;
use hyper::Method;
use jsonwebtoken::Algorithm;
use serde_json::{Value, json};
use tempfile::TempDir;
use testkit::client::signer::{Signer, jwks};
use testkit::client::socket::Socket;
use testkit::client::web::{self, Answer};
use testkit::cluster::{Cluster, SECRET, unique};
use testkit::deadline::eventually;

use crate::{ROOKERY, shared};

const PASSWORD: &str = "correct horse battery";

/// Returns the time after `span`, in seconds since the Unix epoch.
fn ahead(span: Duration) -> u64 {
    clock::wall().after(span).0 / 1_000
}

fn token(signer: &Signer, user: &str) -> String {
    signer.sign(&json!({"sub": user, "aud": "chat", "exp": ahead(Duration::from_secs(600))}))
}

/// Replaces a file atomically, like the tools of an operator.
fn replace(path: &Path, text: &str) {
    let fresh = path.with_extension("new");
    std::fs::write(&fresh, text).unwrap();
    std::fs::rename(&fresh, path).unwrap();
}

/// Starts three nodes that accept an issuer with this key.
async fn beside(signer: &Signer) -> (Cluster, TempDir) {
    let dir = ROOKERY.scratch();
    let file = dir.path().join("jwks.json");
    replace(&file, &jwks(&[signer]));
    let settings =
        format!("[auth.issuer]\njwks = '{}'\naudience = 'chat'\nreload_s = 1", file.display());
    (Cluster::with(ROOKERY, 3, &settings).await, dir)
}

async fn call(url: &str, path: &str, token: Option<&str>, body: Option<&Value>) -> Answer {
    web::call(Method::POST, &format!("{url}{path}"), token, body).await.unwrap()
}

async fn login(url: &str, user: &str, password: &str) -> Answer {
    call(url, "/v1/login", None, Some(&json!({"user": user, "password": password}))).await
}

async fn send(url: &str, token: &str, to: &str, cid: &str) -> Answer {
    let body = json!({"to": format!("u:{to}"), "cid": cid, "kind": "text", "body": "hi"});
    call(url, "/v1/messages", Some(token), Some(&body)).await
}

/// Returns whether the HTTP API of a node accepts a token.
async fn taken(url: &str, token: &str) -> bool {
    // The node checks the token before the body: 400 means that the token is valid.
    match call(url, "/v1/messages", Some(token), Some(&json!({}))).await.status {
        400 => true,
        401 => false,
        other => panic!("{other}"),
    }
}

#[tokio::test]
async fn users_of_an_external_issuer_authenticate_by_socket_and_http() {
    let signer = Signer::new("k1", Algorithm::ES256);
    let (cluster, _dir) = beside(&signer).await;
    let (carol, dave) = (token(&signer, "carol"), token(&signer, "dave"));
    let url = cluster.first_url();
    assert_eq!(send(&url, &carol, "dave", "early").await.status, 404, "dave has no mailbox yet");
    // Carol gets a mailbox by sending, dave by connecting.
    let mut d = Socket::login(&cluster.urls()[1], &dave, "phone").await;
    let sent = send(&url, &carol, "dave", "m1").await;
    assert_eq!(sent.status, 201, "{sent:?}");
    let event = d.event("message").await;
    assert_eq!(event["d"]["from"], "carol");
    d.send("u:carol", "m2", "hello").await;
    // Accounts of the cluster itself continue to work.
    let bob = cluster.user("bob").await;
    assert_eq!(send(&url, &bob.token, "carol", "m3").await.status, 201);
    let mut c = Socket::login(&cluster.urls()[2], &carol, "laptop").await;
    let bodies: Vec<Value> = c.backlog().await.iter().map(|e| e["d"]["from"].clone()).collect();
    assert!(bodies.contains(&json!("dave")) && bodies.contains(&json!(bob.name)), "{bodies:?}");

    let mail = json!({"sub": "carol", "aud": "mail", "exp": ahead(Duration::from_secs(60))});
    let mut m = Socket::connect(&url).await;
    let _ = m.ask("auth", json!({"token": signer.sign(&mail), "device": "phone"})).await;
    assert_eq!(m.expect_close().await, 4303);
    // Clocks may differ by 30 s, but not by 60 s.
    let old = json!({"sub": "carol", "aud": "chat", "exp": ahead(Duration::ZERO) - 60});
    let mut m = Socket::connect(&url).await;
    let _ = m.ask("auth", json!({"token": signer.sign(&old), "device": "phone"})).await;
    assert_eq!(m.expect_close().await, 4101);
}

#[tokio::test]
async fn a_user_of_the_issuer_does_not_get_the_mailbox_of_a_local_account() {
    let signer = Signer::new("k1", Algorithm::ES256);
    let (cluster, _dir) = beside(&signer).await;
    let (urls, bob) = (cluster.urls(), cluster.user("bob").await);
    assert_eq!(send(&urls[0], &bob.token, &bob.name, "note").await.status, 201);
    let stranger = token(&signer, &bob.name);
    let mut names = Vec::new();
    for url in &urls {
        let sent = send(url, &stranger, &bob.name, "hello").await;
        assert!([200, 201].contains(&sent.status), "{sent:?}");
        let page = format!("{url}/v1/conversations");
        let list = web::call(Method::GET, &page, Some(&stranger), None).await.unwrap();
        assert!(!list.text.contains("note"), "{list:?}");
        let mut socket = Socket::connect(url).await;
        names.push(socket.auth(&stranger, "phone", None).await["user"].clone());
    }
    assert_eq!((&names[0], &names[0]), (&names[1], &names[2]), "{names:?}");
    assert!(names[0].as_str().unwrap().starts_with(&format!("{}-", bob.name)), "{names:?}");
}

#[tokio::test]
async fn a_token_of_an_operator_replaces_a_forgotten_password() {
    let cluster = Cluster::start(ROOKERY, 1).await;
    let (url, bob) = (cluster.first_url(), cluster.user("bob").await);
    for user in [bob.name, unique("new")] {
        let mut command = ROOKERY.command();
        command.args(["token", "--user", &user, "--config"]).arg(cluster.config_file());
        let token = String::from_utf8(command.output().unwrap().stdout).unwrap();
        // The mailbox of a new user exists before the password.
        let mut socket = Socket::login(&url, token.trim(), "phone").await;
        socket.send(&format!("u:{user}"), "m1", "note").await;
        let body = json!({"new": "battery staple"});
        let set = call(&url, "/v1/password", Some(token.trim()), Some(&body)).await;
        assert_eq!(set.status, 204, "{set:?}");
        assert_eq!(login(&url, &user, "battery staple").await.status, 200);
    }
}

#[tokio::test]
async fn an_issuer_can_change_its_keys_while_the_cluster_runs() {
    let (one, two) = (Signer::new("k1", Algorithm::ES256), Signer::new("k2", Algorithm::EdDSA));
    let (cluster, dir) = beside(&one).await;
    let file = dir.path().join("jwks.json");
    let (first, second) = (token(&one, "carol"), token(&two, "carol"));
    let everywhere = async |token: &str, good: bool| {
        for url in cluster.urls() {
            eventually("a node should load the changed file", || async {
                (taken(&url, token).await == good).then_some(())
            })
            .await;
        }
    };
    everywhere(&first, true).await;
    everywhere(&second, false).await;
    replace(&file, &jwks(&[&one, &two]));
    everywhere(&second, true).await;
    everywhere(&first, true).await;
    replace(&file, &jwks(&[&two]));
    everywhere(&first, false).await;
    replace(&file, "{\"keys\": [");
    for name in cluster.names() {
        eventually("a node should log the invalid file", || async {
            cluster.log(&name).contains("previous keys stay in use").then_some(())
        })
        .await;
    }
    everywhere(&second, true).await;
    for name in cluster.names() {
        assert_eq!(
            cluster.log(&name).matches("previous keys stay in use").count(),
            1,
            "expected one log line"
        );
    }
}

#[tokio::test]
async fn sighup_reloads_the_issuer_keys_at_once_and_keeps_them_if_the_file_is_invalid() {
    let (one, two) = (Signer::new("k1", Algorithm::ES256), Signer::new("k2", Algorithm::EdDSA));
    let dir = ROOKERY.scratch();
    let file = dir.path().join("jwks.json");
    replace(&file, &jwks(&[&one]));
    let settings =
        format!("[auth.issuer]\njwks = '{}'\naudience = 'chat'\nreload_s = 3600", file.display());
    let cluster = Cluster::with(ROOKERY, 1, &settings).await;
    let (url, second) = (cluster.first_url(), token(&two, "carol"));
    replace(&file, &jwks(&[&one, &two]));
    assert!(!taken(&url, &second).await);
    cluster.reload("a");
    eventually("the node should load the new key", || async {
        taken(&url, &second).await.then_some(())
    })
    .await;
    replace(&file, "{\"keys\": [");
    for errors in 1..=2 {
        cluster.reload("a");
        eventually("each signal should report the invalid file", || async {
            let log = cluster.log("a");
            (log.matches("previous keys stay in use").count() == errors).then_some(())
        })
        .await;
        assert!(taken(&url, &token(&one, "carol")).await && taken(&url, &second).await);
    }
    assert_eq!(cluster.terminate("a").await.code(), Some(0));
}

/// Replaces text in the configuration of a stopped cluster.
fn rewrite(cluster: &Cluster, from: &str, to: &str) {
    let file = cluster.config_file();
    let text = std::fs::read_to_string(&file).unwrap();
    assert!(text.contains(from), "{from} is not in: {text}");
    std::fs::write(file, text.replacen(from, to, 1)).unwrap();
}

#[tokio::test]
async fn the_token_secret_can_change_without_logging_users_out() {
    const NEW: &str = "another-secret-another-secret-another-secret";
    let cluster = Cluster::start(ROOKERY, 1).await;
    let (url, bob) = (cluster.first_url(), cluster.user("bob").await);
    let again = async |from: &str, to: &str| {
        cluster.terminate("a").await;
        rewrite(&cluster, from, to);
        cluster.start_all();
        cluster.ready().await;
    };
    let before = format!("token_secret = \"{SECRET}\"");
    let both = format!("token_secret = \"{NEW}\"\nold_secrets = [\"{SECRET}\"]");
    again(&before, &both).await;
    assert!(taken(&url, &bob.token).await, "tokens of the old secret are valid");
    let renewed = call(&url, "/v1/token", Some(&bob.token), None).await;
    assert_eq!((renewed.status, &renewed.body["user"]), (200, &json!(bob.name)), "{renewed:?}");
    let fresh = renewed.body["token"].as_str().unwrap();
    assert!(taken(&url, fresh).await);
    again(&both, &format!("token_secret = \"{NEW}\"")).await;
    assert!(!taken(&url, &bob.token).await, "tokens of a removed secret are invalid");
    assert!(taken(&url, fresh).await, "renewed tokens are valid");
}

#[tokio::test]
async fn a_renewed_token_is_valid_on_every_node() {
    let cluster = shared().await;
    let bob = cluster.user("bob").await;
    for url in cluster.urls() {
        let renewed = call(&url, "/v1/token", Some(&bob.token), None).await;
        assert_eq!(renewed.status, 200, "{renewed:?}");
        assert_eq!(renewed.headers["cache-control"], "no-store");
        let token = renewed.body["token"].as_str().unwrap();
        let mut socket = Socket::connect(&cluster.first_url()).await;
        let ok = socket.auth(token, "phone", None).await;
        assert_eq!(ok["user"], bob.name);
    }
    let refused = call(&cluster.first_url(), "/v1/token", Some("nonsense"), None).await;
    assert_eq!((refused.status, &refused.body["code"]), (401, &json!("unauthenticated")));
}

#[tokio::test]
async fn a_password_change_applies_to_all_nodes() {
    let cluster = shared().await;
    let (urls, bob) = (cluster.urls(), cluster.user("bob").await);
    let change = async |url: &str, old: &str, new: &str| {
        let body = json!({"old": old, "new": new});
        call(url, "/v1/password", Some(&bob.token), Some(&body)).await
    };
    assert_eq!(change(&urls[0], "wrong horse!", "battery staple").await.status, 403);
    assert_eq!(change(&urls[0], PASSWORD, "battery staple").await.status, 204);
    for url in &urls {
        assert_eq!(login(url, &bob.name, PASSWORD).await.status, 401);
        assert_eq!(login(url, &bob.name, "battery staple").await.status, 200);
        assert!(taken(url, &bob.token).await, "tokens stay valid");
    }
    // Of two simultaneous changes, only one succeeds, and the other gets an error.
    let (one, two) = tokio::join!(
        change(&urls[1], "battery staple", "first of the two"),
        change(&urls[2], "battery staple", "second of the two"),
    );
    for (answer, password) in [(&one, "first of the two"), (&two, "second of the two")] {
        let good = login(&urls[0], &bob.name, password).await.status == 200;
        assert_eq!(good, answer.status == 204, "{one:?} {two:?}");
        assert!(good || [403, 409].contains(&answer.status), "{answer:?}");
    }
    assert_ne!(one.status, two.status, "{one:?} {two:?}");
}

#[tokio::test]
async fn wrong_passwords_are_rate_limited_with_a_retry_delay() {
    let cluster = Cluster::with(ROOKERY, 1, "[limits]\nlogin_failures_per_minute = 3").await;
    let (url, bob) = (cluster.first_url(), cluster.user("bob").await);
    for _ in 0..3 {
        assert_eq!(login(&url, &bob.name, "wrong horse!").await.status, 401);
    }
    let body = json!({"old": "wrong horse!", "new": "battery staple"});
    for answer in [
        login(&url, &bob.name, "wrong horse!").await,
        call(&url, "/v1/password", Some(&bob.token), Some(&body)).await,
    ] {
        assert_eq!((answer.status, &answer.body["code"]), (429, &json!("rate_limited")));
        let seconds: u64 = answer.headers["retry-after"].to_str().unwrap().parse().unwrap();
        assert!((1..=20).contains(&seconds), "{answer:?}");
        assert_eq!(answer.body["request_id"], answer.headers["x-request-id"].to_str().unwrap());
    }
    assert_eq!(login(&url, &bob.name, PASSWORD).await.status, 200, "the owner is not locked out");
    assert!(taken(&url, &bob.token).await, "existing tokens stay valid");
    assert_eq!(login(&url, &unique("carol"), "wrong horse!").await.status, 401);
}

#[tokio::test]
async fn an_idempotency_key_is_valid_on_every_node() {
    let cluster = shared().await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let body = json!({"to": bob.conv(), "kind": "text", "body": "hi"});
    let send = async |url: &str, id: &str| {
        let headers = [("idempotency-key", "\"order-66\""), ("x-request-id", id)];
        let url = format!("{url}/v1/messages");
        let answer = web::call_with(Method::POST, &url, Some(&alice.token), Some(&body), &headers);
        let answer = answer.await.unwrap();
        assert_eq!(answer.headers["x-request-id"], id);
        answer
    };
    let first = send(&cluster.urls()[0], "one").await;
    let again = send(&cluster.urls()[1], "two").await;
    assert_eq!((first.status, again.status), (201, 200), "{first:?} {again:?}");
    assert_eq!(first.body["mid"], again.body["mid"]);
}

#[tokio::test]
async fn a_node_does_not_start_with_unreadable_keys() {
    let dir = ROOKERY.scratch();
    let file = dir.path().join("key.pem");
    let lines = format!("[auth.issuer]\npublic_key = '{}'\naudience = 'chat'", file.display());
    let cluster = Cluster::prepared(ROOKERY, 1, &lines);
    let run = |arguments: &[&str]| {
        let mut command = ROOKERY.command();
        command.args(arguments).arg(cluster.config_file()).stdin(std::process::Stdio::null());
        let output = command.output().unwrap();
        (output.status.code(), String::from_utf8_lossy(&output.stderr).into_owned())
    };
    let (code, printed) = run(&["check"]);
    assert!(
        code == Some(2) && printed.contains("auth.issuer") && printed.contains("key.pem"),
        "{printed}"
    );
    let (code, printed) = run(&["node", "--name", "a", "--config"]);
    assert!(code == Some(2) && printed.contains("key.pem"), "{printed}");
    let signer = Signer::new("k", Algorithm::RS256);
    std::fs::write(&file, signer.pem()).unwrap();
    let (code, printed) = run(&["check"]);
    assert_eq!(code, Some(0), "{printed}");
    rewrite(&cluster, "open_registration = true", "login = false\nown_tokens = false");
    let (code, printed) = run(&["token", "--user", "alice", "--config"]);
    assert!(code == Some(2) && printed.contains("own_tokens"), "{printed}");
    cluster.start_all();
    cluster.ready().await;
    let url = cluster.first_url();
    assert!(taken(&url, &token(&signer, "carol")).await);
    assert!(
        !taken(&url, &cluster.user_without_account("alice").token).await,
        "the cluster's own tokens are disabled"
    );
    let refused = login(&url, "alice", PASSWORD).await;
    assert_eq!((refused.status, &refused.body["code"]), (403, &json!("forbidden")));
}
