//! Command line: the commands of `rookery` work as documented, and their errors say what to do.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::sync::mpsc;

use hyper::Method;
use rustix::process::{Pid, Signal, kill_process, test_kill_process};
use serde_json::{Value, json};
use testkit::client::socket::Socket;
use testkit::client::web;
use testkit::cluster::ports::Block;
use testkit::cluster::{Cluster, SHARDS};
use testkit::deadline::{PATIENCE, eventually};

use crate::{ROOKERY, shared};

/// A running `rookery dev`. It is killed when the test ends; its nodes then stop by themselves.
struct Dev {
    child: Child,
    said: mpsc::Receiver<String>,
    port: u16,
}

impl Dev {
    fn start(data: &Path, port: u16, more: &[&str]) -> Self {
        Self::by(dev_command(data, port, more), port)
    }

    fn by(mut command: Command, port: u16) -> Self {
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let (sender, receiver) = mpsc::channel();
        listen(child.stdout.take().unwrap(), sender.clone());
        listen(child.stderr.take().unwrap(), sender);
        Self { child, said: receiver, port }
    }

    /// Waits for an output line that contains `word` and returns it.
    fn says(&self, word: &str) -> String {
        let mut before = Vec::new();
        loop {
            match self.said.recv_timeout(PATIENCE) {
                Ok(line) if line.contains(word) => return line,
                Ok(line) => before.push(line),
                Err(_) => panic!("`{word}` is missing in the output:\n{}", before.join("\n")),
            }
        }
    }

    async fn view(&self) -> Value {
        let url = format!("http://127.0.0.1:{}/admin/cluster", self.port + 100);
        web::get(&url).await.expect("node a answers").body
    }

    async fn pids(&self) -> Vec<Pid> {
        let view = eventually("all nodes should be up", || async {
            let view = self.view().await;
            let nodes = view["nodes"].as_array().unwrap().clone();
            nodes.iter().all(|node| node["pid"].is_u64()).then_some(nodes)
        });
        view.await.iter().map(|node| pid(node["pid"].as_u64().unwrap())).collect()
    }

    async fn exit(&mut self) -> ExitStatus {
        eventually("dev should end", || {
            let ended = self.child.try_wait().unwrap();
            async move { ended }
        })
        .await
    }

    fn signal(&self, signal: Signal) {
        kill_process(pid(self.child.id().into()), signal).unwrap();
    }
}

impl Drop for Dev {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn dev_command(data: &Path, port: u16, more: &[&str]) -> Command {
    let mut command = ROOKERY.command();
    command.arg("dev").args(more).args(["--port", &port.to_string(), "--data"]).arg(data);
    command.stdin(Stdio::null());
    command
}

fn listen(from: impl Read + Send + 'static, say: mpsc::Sender<String>) {
    std::thread::spawn(move || {
        for line in BufReader::new(from).lines().map_while(Result::ok) {
            if say.send(line).is_err() {
                return;
            }
        }
    });
}

fn pid(number: u64) -> Pid {
    Pid::from_raw(i32::try_from(number).unwrap()).unwrap()
}

async fn gone(pids: &[Pid]) {
    eventually("all nodes should have stopped", || async {
        pids.iter().all(|pid| test_kill_process(*pid).is_err()).then_some(())
    })
    .await;
}

fn run(arguments: &[&str]) -> Output {
    ROOKERY.command().args(arguments).stdin(Stdio::null()).output().unwrap()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

#[tokio::test]
async fn dev_offers_invented_people_with_conversations() {
    let dir = ROOKERY.scratch();
    let ports = Block::reserve();
    let port = ports.port();
    let dev = Dev::start(&dir.path().join("dev"), port, &["--nodes", "1"]);
    let url = format!("http://127.0.0.1:{port}");
    assert_eq!(dev.says("open "), format!("open {url}").replace("127.0.0.1", "localhost"));
    let offered = web::get(&format!("{url}/chat/demo.json")).await.unwrap().body;
    let accounts = offered["accounts"].as_array().unwrap();
    assert_eq!(accounts.len(), 2);
    for account in accounts {
        let login = json!({"user": account["user"], "password": account["password"]});
        let token = web::post(&format!("{url}/v1/login"), &login).await.unwrap().body;
        let (list, token) = (format!("{url}/v1/conversations"), token["token"].as_str());
        let list = web::call(Method::GET, &list, token, None).await.unwrap().body;
        let conversations = list["conversations"].as_array().unwrap();
        assert!(conversations.len() >= 3, "{list}");
        assert!(conversations.iter().any(|one| one["unread"].as_u64() > Some(0)), "{list}");
        assert!(conversations.iter().any(|one| one["title"] == "Lake weekend"), "{list}");
    }
    let line = dev.says("manage people: ");
    let (admin, token) = line["manage people: ".len()..].split_once("/#people/").unwrap();
    let users = web::call(Method::GET, &format!("{admin}/admin/users"), Some(token), None).await;
    assert!(users.unwrap().body.to_string().contains("mia-keller"));

    let ports = Block::reserve();
    let port = ports.port();
    let dev = Dev::start(&dir.path().join("empty"), port, &["--nodes", "1", "--empty"]);
    dev.says("ready ");
    let none = web::get(&format!("http://127.0.0.1:{port}/chat/demo.json")).await.unwrap().body;
    assert_eq!(none, json!({"accounts": []}));
}

#[tokio::test]
async fn only_an_unoptimised_build_says_so() {
    let (dir, ports) = (ROOKERY.scratch(), Block::reserve());
    let dev = Dev::start(dir.path(), ports.port(), &["--nodes", "1", "--empty"]);
    let is_unoptimised = cfg!(debug_assertions);
    let first = dev.says(if is_unoptimised { "unoptimised" } else { "open " });
    assert_eq!(first.contains("--release"), is_unoptimised, "{first}");
    let health = web::get(&format!("http://127.0.0.1:{}/healthz", dev.port)).await.unwrap().body;
    assert_eq!(health.get("unoptimised"), is_unoptimised.then_some(&json!(true)), "{health}");
}

#[tokio::test]
async fn only_https_needs_ca_certificates() {
    let (dir, empty, ports) = (ROOKERY.scratch(), ROOKERY.scratch(), Block::reserve());
    let without_certificates = |mut command: Command| {
        command.env("SSL_CERT_DIR", empty.path()).env("SSL_CERT_FILE", "/dev/null");
        command
    };
    let command = dev_command(dir.path(), ports.port(), &["--nodes", "1"]);
    let dev = Dev::by(without_certificates(command), ports.port());
    dev.says("admin addresses");
    let call =
        |arguments: &[&str]| without_certificates(ROOKERY.command()).args(arguments).output();
    let admin = format!("127.0.0.1:{}", dev.port + 100);
    let config = dir.path().join("cluster.toml");
    for arguments in [
        &["status", "--url", &admin][..],
        &["status", "--url", &format!("http://{admin}")],
        &["user", "list", "--config", config.to_str().unwrap()],
    ] {
        let succeeds = || async { call(arguments).unwrap().status.success().then_some(()) };
        eventually(&format!("{arguments:?} should succeed"), succeeds).await;
    }
    let refused = call(&["status", "--url", &format!("https://{admin}")]).unwrap();
    let said = text(&refused.stderr);
    assert!(refused.status.code() == Some(1) && said.contains("ca-certificates"), "{said}");
}

#[tokio::test]
async fn dev_keeps_its_data_and_stops_on_a_signal() {
    let dir = ROOKERY.scratch();
    let data = dir.path().join("dev");
    let ports = Block::reserve();
    let port = ports.port();
    let mut dev = Dev::start(&data, port, &[]);
    let url = |i: u16| format!("http://127.0.0.1:{}", port + i);
    assert_eq!(dev.says("ready "), format!("ready {} {} {}", url(0), url(1), url(2)));
    let pids = dev.pids().await;
    let token = web::register(&url(0), "alice").await;
    let mut alice = Socket::login(&url(2), &token, "phone").await;
    alice.send("u:alice", "note", "to myself").await;
    dev.signal(Signal::TERM);
    assert_eq!(alice.event("goaway").await["d"]["reason"], "drain");
    alice.leave().await;
    assert_eq!(dev.exit().await.code(), Some(0));
    gone(&pids).await;

    let mut again = Dev::start(&data, port, &[]);
    again.says("ready ");
    let mut alice = Socket::login(&url(1), &token, "phone").await;
    assert_eq!(alice.event("message").await["d"]["body"], "to myself");
    alice.leave().await;
    again.signal(Signal::INT);
    assert_eq!(again.exit().await.code(), Some(0));
    for name in ["a", "b", "c"] {
        let log = std::fs::read_to_string(data.join(format!("{name}.log"))).unwrap();
        assert!(
            !log.contains("could not be handed over"),
            "a leadership was not transferred: {log}"
        );
    }
}

#[tokio::test]
async fn dev_reports_a_dead_node_and_how_to_restart_it() {
    let dir = ROOKERY.scratch();
    let ports = Block::reserve();
    let port = ports.port();
    let dev = Dev::start(dir.path(), port, &[]);
    dev.says("ready ");
    let pids = dev.pids().await;
    kill_process(pids[1], Signal::KILL).unwrap();
    let line = dev.says("node b");
    assert!(line.contains("signal 9"), "{line}");
    let hint = dev.says("dev start b");
    assert!(hint.contains(&format!("--port {port}")) && hint.contains("--data "), "{hint}");

    let mut started = ROOKERY
        .command()
        .args(["dev", "start", "b", "--port", &port.to_string(), "--data"])
        .arg(dir.path())
        .stdin(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let ready = format!("http://127.0.0.1:{}/readyz", port + 1);
    eventually("node b should be ready again", || async {
        web::get(&ready).await.is_ok_and(|answer| answer.status == 200).then_some(())
    })
    .await;
    kill_process(pid(started.id().into()), Signal::TERM).unwrap();
    assert_eq!(started.wait().unwrap().code(), Some(0));
}

#[tokio::test]
async fn nodes_stop_when_dev_is_killed() {
    let dir = ROOKERY.scratch();
    let ports = Block::reserve();
    let dev = Dev::start(dir.path(), ports.port(), &["--nodes", "1"]);
    dev.says("ready ");
    let pids = dev.pids().await;
    dev.signal(Signal::KILL);
    gone(&pids).await;
}

#[tokio::test]
async fn dev_refuses_taken_ports_and_foreign_directories() {
    let dir = ROOKERY.scratch();
    let ports = Block::reserve();
    let port = ports.port();
    let taken = std::net::TcpListener::bind(("127.0.0.1", port + 101)).unwrap();
    let refused = dev_command(dir.path(), port, &[]).output().unwrap();
    assert_eq!(refused.status.code(), Some(1));
    let why = text(&refused.stderr);
    assert!(why.contains(&(port + 101).to_string()) && why.contains("--port"), "{why}");
    drop(taken);

    let precious = ROOKERY.scratch();
    std::fs::write(precious.path().join("thesis.txt"), "years of work").unwrap();
    let refused = dev_command(precious.path(), port, &["--fresh"]).output().unwrap();
    assert_eq!(refused.status.code(), Some(1), "{}", text(&refused.stderr));
    assert!(precious.path().join("thesis.txt").exists());
}

#[tokio::test]
async fn dev_start_needs_a_cluster_and_one_of_its_nodes() {
    let dir = ROOKERY.scratch();
    let data = dir.path().to_str().unwrap();
    let nothing = run(&["dev", "start", "a", "--data", data]);
    assert_eq!(nothing.status.code(), Some(2));
    assert!(text(&nothing.stderr).contains("rookery dev"), "{}", text(&nothing.stderr));
}

#[tokio::test]
async fn configuration_errors_name_file_line_and_key() {
    let cluster = Cluster::prepared(ROOKERY, 1, "");
    let good = std::fs::read_to_string(cluster.config_file()).unwrap();
    let file = cluster.config_file();
    let path = file.to_str().unwrap();
    let check = run(&["check", path]);
    assert_eq!(check.status.code(), Some(0), "{}", text(&check.stderr));
    std::fs::write(&file, good.replace("[cluster]", "[cluster]\nshardz = 12")).unwrap();
    for arguments in [&["check", path][..], &["node", "--config", path, "--name", "a"][..]] {
        let refused = run(arguments);
        let why = text(&refused.stderr);
        assert_eq!(refused.status.code(), Some(2), "{why}");
        for word in ["cluster.toml", "shardz", "3"] {
            assert!(why.contains(word), "`{word}` is missing: {why}");
        }
    }
    let several = good.replace("[cluster]", "[cluster]\nshardz = 12\nreplicaz = 3");
    std::fs::write(&file, several).unwrap();
    let why = text(&run(&["check", path]).stderr);
    assert_eq!(why.lines().filter(|line| line.starts_with("error: ")).count(), 2, "{why}");
    assert_eq!(why.lines().count(), 2, "{why}");
    std::fs::write(&file, good).unwrap();
    let unknown = run(&["node", "--config", path, "--name", "zed"]);
    assert_eq!(unknown.status.code(), Some(2));
    let missing = run(&["check", "no-such-file.toml"]);
    assert_eq!(missing.status.code(), Some(2));
}

#[test]
fn check_fails_for_a_frozen_node_but_not_for_a_stopped_one_or_a_refused_token() {
    let cluster = Cluster::prepared(ROOKERY, 1, "");
    std::fs::create_dir_all(cluster.data("a")).unwrap();
    std::fs::write(cluster.data("a").join("node.id"), "").unwrap();
    assert_eq!(cluster.run(&["check"]).0, Some(0), "stopped");

    let node = TcpListener::bind(cluster.admin_url("a").trim_start_matches("http://")).unwrap();
    std::thread::scope(|scope| {
        let check = scope.spawn(|| cluster.run(&["check"]));
        let (mut socket, _) = node.accept().unwrap();
        BufReader::new(&socket).lines().find(|line| line.as_ref().unwrap().is_empty());
        socket.write_all(b"HTTP/1.1 401 Unauthorized\r\ncontent-length: 0\r\n\r\n").unwrap();
        assert_eq!(check.join().unwrap().0, Some(0), "refused token");
    });

    let (code, why) = cluster.run(&["check"]);
    assert!(code == Some(1) && why.contains("no response") && why.contains("to do"), "{why}");
}

#[tokio::test]
async fn status_shows_the_cluster_and_fails_without_all_replicas() {
    let cluster = Cluster::start(ROOKERY, 3).await;
    let url = cluster.admin_url("a");
    let well = eventually("status should find the cluster complete", || async {
        let output = run(&["status", "--url", "http://127.0.0.1:9", "--url", &url]);
        output.status.success().then_some(output)
    });
    let table = text(&well.await.stdout);
    assert!(table.contains(&format!("{SHARDS} shards, {SHARDS} with a leader")), "{table}");
    let json_out = run(&["status", "--json", "--url", &url]);
    let view: Value = serde_json::from_slice(&json_out.stdout).unwrap();
    assert_eq!(view["nodes"].as_array().map(Vec::len), Some(3));
    cluster.kill9("c");
    eventually("status should report the missing node c", || async {
        let ill = run(&["status", "--url", &url]);
        (ill.status.code() == Some(1) && text(&ill.stderr).contains("too few replicas"))
            .then_some(())
    })
    .await;
    let unreachable = run(&["status", "--url", "http://127.0.0.1:9"]);
    assert_eq!(unreachable.status.code(), Some(1));
    assert!(text(&unreachable.stderr).contains("no node answers"));
}

#[tokio::test]
async fn token_prints_a_valid_token() {
    let cluster = shared().await;
    let config = cluster.config_file();
    let token = run(&["token", "--config", config.to_str().unwrap(), "--user", "token-user"]);
    assert_eq!(token.status.code(), Some(0), "{}", text(&token.stderr));
    let mut socket = Socket::connect(&cluster.first_url()).await;
    let ok = socket.auth(text(&token.stdout).trim(), "phone", None).await;
    assert_eq!(ok["user"], json!("token-user"));
    let bad = run(&["token", "--config", config.to_str().unwrap(), "--user", "No Such Name"]);
    assert_eq!(bad.status.code(), Some(2));
}
