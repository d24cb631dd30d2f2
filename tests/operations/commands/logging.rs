//! Logging: the log has no secrets at any level, its filter changes while the node runs, and its
//! reader cannot stop the node.

use std::fs::{File, OpenOptions};
use std::io::{Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::process::{Command, Stdio};

use hyper::Method;
use rookery::node::CRASH_ON_SIGNAL;
use rustix::fs::OFlags;
use rustix::process::{Signal, kill_process};
use serde_json::json;
use testkit::client::socket::Socket;
use testkit::client::web;
use testkit::cluster::{COOKIE, Cluster, SECRET, probe};
use testkit::deadline::eventually;

use crate::ROOKERY;

/// Text of the messages. It occurs nowhere else.
const BODY: &str = "xylophone at the quiet harbour";

fn with_filter(filter: &str) -> Command {
    let mut command = ROOKERY.command();
    command.env("RUST_LOG", filter);
    command
}

#[tokio::test]
async fn the_most_detailed_log_has_no_message_password_or_token() {
    let cluster = Cluster::prepared(ROOKERY, 3, "[storage]\ncheckpoint_seconds = 1");
    for name in cluster.names() {
        cluster.start_node_by(with_filter("trace"), &name);
    }
    cluster.ready().await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let mut a = Socket::login(&cluster.url("a"), &alice.token, "phone").await;
    let mut b = Socket::login(&cluster.url("b"), &bob.token, "phone").await;
    a.send(&bob.conv(), "m1", BODY).await;
    b.event_about(&alice.conv()).await;
    let url = format!("{}/v1/messages", cluster.url("c"));
    let body = json!({"to": bob.conv(), "cid": "m2", "kind": "text", "body": BODY});
    let sent = web::call(Method::POST, &url, Some(&alice.token), Some(&body)).await.unwrap();
    assert_eq!(sent.status, 201, "{sent:?}");
    b.event_about(&alice.conv()).await;
    // The last checkpoint writes all messages to the storage engine.
    cluster.names().iter().for_each(|name| cluster.tell_to_stop(name));
    for name in cluster.names() {
        assert_eq!(cluster.exit(&name).await.code(), Some(0));
        let log = cluster.log(&name);
        assert!(log.contains("DEBUG actors::"), "the log must have details: {log}");
        for secret in [BODY, web::PASSWORD, &alice.token, &bob.token, SECRET, COOKIE] {
            let bytes = format!("{:?}", secret.as_bytes());
            let found = log.lines().find(|line| {
                line.contains(secret) || line.contains(bytes.trim_matches(['[', ']']))
            });
            assert_eq!(found, None, "{secret} is in the log of node {name}");
        }
    }
}

#[tokio::test]
async fn sighup_applies_another_log_filter_and_ignores_an_invalid_file() {
    let cluster = Cluster::prepared(ROOKERY, 1, "[process]\nlog = 'info'");
    cluster.start_node_by(with_filter(""), "a");
    cluster.ready().await;
    let file = cluster.config_file();
    let text = std::fs::read_to_string(&file).unwrap();
    let reload = async |text: &str, expected: &str| {
        std::fs::write(&file, text).unwrap();
        cluster.reload("a");
        eventually(&format!("the log should have `{expected}`"), || async {
            web::get(&format!("{}/healthz", cluster.url("a"))).await.expect("the node runs");
            cluster.log("a").contains(expected).then_some(())
        })
        .await;
    };
    assert!(!cluster.log("a").contains("DEBUG"));
    reload("[cluster", "configuration not reloaded").await;
    reload(&text.replace("'info'", "'debug'"), "DEBUG").await;
    reload(&format!("{text}\nlanes = 2"), "restart the node").await;
    assert_eq!(cluster.terminate("a").await.code(), Some(0));
}

#[tokio::test]
async fn a_log_for_programs_has_one_json_object_per_line() {
    let cluster = Cluster::prepared(ROOKERY, 1, "[process]\nlog_format = 'json'");
    cluster.start_node_by(with_filter(""), "a");
    cluster.ready().await;
    let url = format!("{}/v1/export", cluster.url("a"));
    let refused = web::call(Method::GET, &url, Some("x"), None).await.unwrap();
    assert_eq!(refused.status, 401);
    assert_eq!(cluster.terminate("a").await.code(), Some(0));
    let log = cluster.log("a");
    let lines: Vec<serde_json::Value> =
        log.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let refused = lines.iter().find(|line| line["message"] == "token refused").unwrap();
    assert_eq!((&refused["cause"], &refused["level"]), (&json!("it is not a JWT"), &json!("INFO")));
    assert!(refused["span"]["client"].as_str().unwrap().contains("127.0.0.1"), "{refused}");
}

#[tokio::test]
async fn a_misspelled_log_filter_is_refused() {
    let cluster = Cluster::prepared(ROOKERY, 1, "");
    let mut node = with_filter("debg");
    node.args(["node", "--name", "a", "--config"]).arg(cluster.config_file());
    let output = node.stdin(Stdio::null()).output().unwrap();
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code() == Some(2) && printed.contains("\"debg\""), "{printed}");
}

#[tokio::test]
async fn a_node_works_after_the_reader_of_its_log_has_ended() {
    let cluster = Cluster::prepared(ROOKERY, 1, "");
    let mut node = ROOKERY
        .command()
        .args(["node", "--name", "a", "--exit-with-stdin", "--config"])
        .arg(cluster.config_file())
        .stdin(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    drop(node.stderr.take());
    let ready = format!("{}/readyz", cluster.url("a"));
    eventually("the node should be ready", || {
        assert_eq!(node.try_wait().unwrap(), None, "the node has ended");
        async { web::get(&ready).await.is_ok_and(|answer| answer.status == 200).then_some(()) }
    })
    .await;
    drop(node.stdin.take());
    assert_eq!(node.wait().unwrap().code(), Some(0));
}

/// Pipe for the log of node `a`, which only the test reads.
struct LogPipe(File);

impl LogPipe {
    /// Starts the node with a full pipe as its standard error.
    fn start_node(cluster: &Cluster) -> Self {
        let path = cluster.config_file().with_file_name("log.pipe");
        assert!(Command::new("mkfifo").arg(&path).status().unwrap().success());
        let flags = OFlags::NONBLOCK.bits().cast_signed();
        let file = OpenOptions::new().read(true).write(true).custom_flags(flags).open(&path);
        let pipe = Self(file.unwrap());
        pipe.fill();
        let mut shell = Command::new("sh");
        shell.args(["-c", r#"exec "$@" 2>"$0""#]).arg(&path).arg(ROOKERY.path);
        shell.env("RUST_LOG", "info").env(CRASH_ON_SIGNAL, "1");
        cluster.start_node_by(shell, "a");
        pipe
    }

    fn fill(&self) {
        while (&self.0).write(b"\n").is_ok() {}
    }

    async fn read_until(&self, text: &str) {
        let mut log = Vec::new();
        eventually(&format!("the log should have `{text}`"), || {
            let _until_empty = (&self.0).read_to_end(&mut log);
            std::future::ready(String::from_utf8_lossy(&log).contains(text).then_some(()))
        })
        .await;
    }
}

async fn metric(cluster: &Cluster, name: &str) -> f64 {
    let page = web::get(&format!("{}/metrics", cluster.admin_url("a"))).await.unwrap();
    probe::metric(&page.text, name).unwrap_or_default()
}

#[tokio::test]
async fn a_stalled_reader_of_the_log_costs_counted_lines_and_stops_neither_chat_nor_exit() {
    let cluster = Cluster::prepared(ROOKERY, 1, "[process]\nlog = 'info'");
    let pipe = LogPipe::start_node(&cluster);
    cluster.ready().await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let mut phone = Socket::login(&cluster.url("a"), &alice.token, "phone").await;
    phone.send(&bob.conv(), "m1", BODY).await;

    eventually("an actor should fail by a panic", || async {
        kill_process(cluster.process("a"), Signal::USR1).unwrap();
        (metric(&cluster, "rookery_actor_failures_total{kind=\"user\"}").await > 0.0).then_some(())
    })
    .await;
    pipe.read_until("crash on request").await;

    pipe.fill();
    // Each reload logs this filter, so a few of them fill the queue.
    let long = format!("'info,{}=off'", "x".repeat(200_000));
    let text = std::fs::read_to_string(cluster.config_file()).unwrap();
    std::fs::write(cluster.config_file(), text.replace("'info'", &long)).unwrap();
    eventually("the node should count dropped lines", || async {
        cluster.reload("a");
        (metric(&cluster, "rookery_log_dropped_lines_total").await > 0.0).then_some(())
    })
    .await;
    phone.send(&bob.conv(), "m2", BODY).await;
    phone.leave().await;
    pipe.read_until("log lines dropped").await;

    pipe.fill();
    assert_eq!(cluster.terminate("a").await.code(), Some(0));
}

#[tokio::test]
async fn a_stalled_reader_of_the_log_does_not_block_the_exit_after_an_error() {
    let cluster = Cluster::prepared(ROOKERY, 1, "[admin]\naudit_log = 'missing/audit.log'");
    let _pipe = LogPipe::start_node(&cluster);
    assert_eq!(cluster.exit("a").await.code(), Some(1));
}
