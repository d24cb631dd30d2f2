//! User commands: `rookery user` manages accounts, and the audit log has each action.

use std::collections::BTreeSet;
use std::io::Write;
use std::process::{Output, Stdio};
use std::time::Duration;

use hyper::Method;
use serde_json::{Value, json};
use testkit::client::socket::Socket;
use testkit::client::web;
use testkit::cluster::Cluster;
use testkit::deadline::eventually;
use tokio::time::{Instant, sleep_until};

use crate::{ROOKERY, shared};

/// Runs `rookery user` with the configuration of a cluster, and this text as standard input.
fn user(cluster: &Cluster, arguments: &[&str], input: &str) -> Output {
    let mut command = ROOKERY.command();
    command.arg("user").args(arguments).arg("--config").arg(cluster.config_file());
    let pipes = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = pipes.spawn().unwrap();
    child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    child.wait_with_output().unwrap()
}

/// Runs a command that succeeds, and returns its output.
#[track_caller]
fn done(cluster: &Cluster, arguments: &[&str], input: &str) -> String {
    let output = user(cluster, arguments, input);
    let (out, err) = (String::from_utf8(output.stdout), String::from_utf8(output.stderr));
    assert_eq!(output.status.code(), Some(0), "{arguments:?}: {err:?}");
    out.unwrap()
}

/// Runs a command that fails with this exit code, and returns its error.
#[track_caller]
fn fails(cluster: &Cluster, arguments: &[&str], code: i32) -> String {
    let output = user(cluster, arguments, "");
    let error = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(code), "{arguments:?}: {error}");
    error
}

async fn login(cluster: &Cluster, user: &str, password: &str) -> web::Answer {
    let url = format!("{}/v1/login", cluster.first_url());
    web::post(&url, &json!({"user": user, "password": password})).await.unwrap()
}

#[tokio::test]
async fn an_operator_manages_accounts_while_registration_is_closed() {
    let cluster = Cluster::prepared(ROOKERY, 3, "[admin]\naudit_log = 'audit.jsonl'");
    let file = cluster.config_file();
    let text = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, text.replace("open_registration = true", "")).unwrap();
    cluster.start_all();
    cluster.ready().await;

    done(&cluster, &["add", "ann", "--password-stdin"], "first password\n");
    let generated = done(&cluster, &["add", "bob", "--generate"], "");
    let first = login(&cluster, "ann", "first password").await;
    assert_eq!(first.status, 200);
    assert_eq!(login(&cluster, "bob", generated.trim()).await.status, 200);
    assert!(fails(&cluster, &["add", "ann", "--generate"], 4).contains("exists"));
    assert!(fails(&cluster, &["add", "eve"], 2).contains("--password-stdin"));
    assert!(fails(&cluster, &["add", "No Name", "--generate"], 2).contains("must be"));
    assert!(fails(&cluster, &["show", "eve"], 4).contains("no such user"));
    assert!(fails(&cluster, &["password", "eve", "--generate"], 4).contains("no such user"));

    let bob = login(&cluster, "bob", generated.trim()).await;
    let bob = bob.body["token"].as_str().unwrap();
    let mut phone = Socket::login(&cluster.url("b"), bob, "phone").await;
    done(&cluster, &["lock", "bob"], "");
    assert_eq!(phone.expect_close().await, 4303);
    assert!(done(&cluster, &["show", "bob"], "").contains("locked"));
    done(&cluster, &["unlock", "bob"], "");
    assert!(done(&cluster, &["show", "bob"], "").contains("active"));

    let token = first.body["token"].as_str().unwrap();
    let mut phone = Socket::login(&cluster.first_url(), token, "phone").await;
    phone.request("device.remove", json!({"device": "tv"})).await.expect_err("no such device");
    assert!(done(&cluster, &["devices", "ann"], "").contains("phone"));
    done(&cluster, &["devices", "ann", "--remove", "phone"], "");
    phone.expect_close().await;
    assert_eq!(done(&cluster, &["devices", "ann"], ""), "");

    done(&cluster, &["password", "ann", "--password-stdin"], "second password");
    assert_eq!(login(&cluster, "ann", "first password").await.status, 401);
    assert_eq!(login(&cluster, "ann", "second password").await.status, 200);

    assert!(fails(&cluster, &["delete", "bob"], 2).contains("--yes"));
    done(&cluster, &["delete", "bob", "--yes"], "");
    assert!(fails(&cluster, &["add", "bob", "--generate"], 4).contains("was deleted"));
    assert_eq!(login(&cluster, "bob", generated.trim()).await.status, 401);
    let list = done(&cluster, &["list", "--json"], "");
    let list: Vec<Value> = list.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let states: Vec<_> = list.iter().map(|user| (&user["user"], &user["state"])).collect();
    let (ann, bob) = ((&json!("ann"), &json!("active")), (&json!("bob"), &json!("deleted")));
    assert_eq!(states, [ann, bob]);
    check_audit_log(&cluster, token).await;
}

/// Checks that the audit log has the events of the operator and of the users, and no secret.
async fn check_audit_log(cluster: &Cluster, token: &str) {
    let path = cluster.config_file().with_file_name("audit.jsonl");
    let events = eventually("the last event should be in the audit log", || async {
        let text = std::fs::read_to_string(&path).unwrap();
        for secret in ["first password", "second password", token] {
            assert!(!text.contains(secret), "{secret} is in the audit log");
        }
        let line = |line| serde_json::from_str::<Value>(line).unwrap();
        let events: Vec<Value> = text.lines().map(line).collect();
        events.iter().any(|event| event["event"] == "list_users").then_some(events)
    })
    .await;
    let text = |event: &Value, key: &str| event[key].as_str().unwrap_or_default().to_owned();
    let seen: BTreeSet<String> = events
        .iter()
        .map(|event| {
            assert_eq!(event["client"], "127.0.0.1", "{event}");
            ["by", "event", "user", "result"].map(|key| text(event, key)).join(" ")
        })
        .collect();
    for expected in [
        "operator register ann ok",
        "operator register ann conflict",
        "operator remove_device ann ok",
        "user remove_device ann not_found",
        "operator new_password ann ok",
        "operator lock bob ok",
        "operator unlock bob ok",
        "operator delete_account bob ok",
        "user connect ann ok",
        "user disconnect ann unauthenticated",
        "user login ann ok",
        "user login ann unauthenticated",
    ] {
        assert!(seen.contains(expected), "{expected} is not in {seen:#?}");
    }
}

#[tokio::test]
async fn the_audit_log_has_refused_tokens_and_can_be_rotated() {
    let cluster = Cluster::with(ROOKERY, 1, "[admin]\naudit_log = 'audit.jsonl'").await;
    let path = cluster.config_file().with_file_name("audit.jsonl");
    let url = format!("{}/v1/profile", cluster.first_url());
    let refused = async |path: &std::path::Path| {
        let answer = web::call(Method::GET, &url, Some("x"), None).await.unwrap();
        assert_eq!(answer.status, 401);
        let text = std::fs::read_to_string(path).unwrap_or_default();
        text.lines().any(|line| {
            let event: Value = serde_json::from_str(line).unwrap();
            (&event["event"], &event["reason"]) == (&json!("use_token"), &json!("it is not a JWT"))
        })
    };
    eventually("the refusal should be recorded", || async { refused(&path).await.then_some(()) })
        .await;
    std::fs::rename(&path, path.with_extension("1")).unwrap();
    cluster.reload("a");
    eventually("the new file should be used", || async { refused(&path).await.then_some(()) })
        .await;
    assert_eq!(cluster.terminate("a").await.code(), Some(0));
}

/// Returns the answers of all nodes to a request with this token.
async fn statuses(cluster: &Cluster, token: &str) -> Vec<u16> {
    let mut statuses = Vec::new();
    for url in cluster.urls() {
        let url = format!("{url}/v1/settings");
        statuses.push(web::call(Method::GET, &url, Some(token), None).await.unwrap().status);
    }
    statuses
}

#[tokio::test]
async fn a_locked_user_is_refused_everywhere_within_a_second() {
    let cluster = shared().await;
    let urls = cluster.urls();
    let ann = cluster.user("ann").await;
    let mut phone = Socket::login(&urls[1], &ann.token, "phone").await;
    assert_eq!(statuses(&cluster, &ann.token).await, [200, 200, 200]);
    done(&cluster, &["lock", &ann.name], "");
    let locked = Instant::now();
    assert_eq!(phone.expect_close().await, 4303);
    sleep_until(locked + Duration::from_secs(1)).await;
    assert_eq!(statuses(&cluster, &ann.token).await, [403, 403, 403]);
    for url in &urls {
        let body = json!({"user": ann.name, "password": web::PASSWORD});
        let refused = web::post(&format!("{url}/v1/login"), &body).await.unwrap();
        assert_eq!(refused.status, 403, "{refused:?}");
        let mut socket = Socket::connect(url).await;
        socket.refused("auth", json!({"token": ann.token, "device": "phone"})).await;
        socket.expect_close().await;
    }

    done(&cluster, &["unlock", &ann.name], "");
    let unlocked = Instant::now();
    let again = login(&cluster, &ann.name, web::PASSWORD).await;
    assert_eq!(again.status, 200, "{again:?}");
    let token = again.body["token"].as_str().unwrap();
    Socket::login(&urls[2], token, "phone").await.leave().await;
    sleep_until(unlocked + Duration::from_secs(1)).await;
    assert_eq!(
        statuses(&cluster, &ann.token).await,
        [401, 401, 401],
        "the old token stays revoked"
    );
    done(&cluster, &["logout", &ann.name], "");
    sleep_until(Instant::now() + Duration::from_secs(1)).await;
    assert_eq!(statuses(&cluster, token).await, [401, 401, 401]);
}
