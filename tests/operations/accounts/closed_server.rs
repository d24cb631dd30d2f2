//! Closed server: a cluster without open registration, with invitations, passkeys and a test clock.

use std::fs;
use std::time::Duration;

use serde_json::{Value, json};
use testkit::client::web::{self, Answer, PASSWORD, ok, text};
use testkit::cluster::Cluster;

use crate::ROOKERY;

pub(super) struct ClosedServer {
    pub(super) cluster: Cluster,
}

/// Caller of the HTTP API at one node.
pub(super) struct Client {
    url: String,
    pub(super) token: Option<String>,
}

impl ClosedServer {
    pub(super) async fn start(nodes: u16) -> Self {
        let settings = "[admin]\nname = 'Ann Lee'\naudit_log = 'audit.jsonl'\n\
                        [limits]\nlogins_per_address_per_minute = 10\n\
                        http_requests_per_second = 10000\nhttp_requests_per_address_per_second = 10000";
        let server = Self { cluster: Cluster::prepared(ROOKERY, nodes, settings) };
        server.edit("open_registration = true", "invite = 'users'\npasskey_domain = 'localhost'");
        server.cluster.names().iter().for_each(|name| server.start_node(name, ""));
        server.cluster.ready().await;
        server
    }

    /// Replaces a text of the configuration, for the next start.
    pub(super) fn edit(&self, old: &str, new: &str) {
        let file = self.cluster.config_file();
        fs::write(&file, fs::read_to_string(&file).unwrap().replace(old, new)).unwrap();
    }

    /// Starts a node that ends after a step of a registration, unless `fault` is empty.
    pub(super) fn start_node(&self, name: &str, fault: &str) {
        let mut command = ROOKERY.command();
        command
            .env("ROOKERY_CLOCK_OFFSET_FILE", self.cluster.config_file().with_file_name("clock"));
        command.env("ROOKERY_REGISTRATION_FAULT", fault);
        self.cluster.start_node_by(command, name);
    }

    /// Stops the only node, and starts it with a clock that is ahead.
    pub(super) async fn restart(&self, ahead: Duration, fault: &str) {
        self.cluster.terminate("a").await;
        let file = self.cluster.config_file().with_file_name("clock");
        fs::write(file, ahead.as_millis().to_string()).unwrap();
        self.start_node("a", fault);
        self.cluster.ready().await;
    }

    /// Runs a command that must succeed, and returns its output.
    #[track_caller]
    pub(super) fn run(&self, arguments: &[&str]) -> String {
        let (code, output) = self.cluster.run(arguments);
        assert_eq!(code, Some(0), "{arguments:?}: {output}");
        output
    }

    /// Runs `rookery invite`, and returns the secret of the link.
    #[track_caller]
    pub(super) fn invite(&self, arguments: &[&str]) -> String {
        let output = self.run(&[&["invite"][..], arguments].concat());
        let page = self.cluster.first_url().replace("127.0.0.1", "localhost");
        let screen = if arguments.contains(&"--reset") { "reset" } else { "invite" };
        let link = output.lines().next().unwrap();
        link.strip_prefix(&format!("{page}/chat/#{screen}/")).expect(&output).to_owned()
    }

    pub(super) fn guest(&self, node: &str) -> Client {
        Client { url: self.cluster.url(node), token: None }
    }
}

impl Client {
    /// Sends a request such as `GET /v1/groups`. All clients share one public address.
    pub(super) async fn send(&self, call: &str, body: Option<Value>) -> Result<Answer, String> {
        let (method, path) = call.split_once(' ').unwrap();
        let (url, token) = (format!("{}{path}", self.url), self.token.as_deref());
        let from = [("x-forwarded-for", "203.0.113.7")];
        web::call_with(method.parse().unwrap(), &url, token, body.as_ref(), &from).await
    }

    pub(super) async fn call(&self, call: &str) -> Answer {
        self.send(call, None).await.unwrap()
    }

    pub(super) async fn post(&self, path: &str, body: Value) -> Answer {
        self.send(&format!("POST {path}"), Some(body)).await.unwrap()
    }

    pub(super) async fn register(&self, user: &str, secret: &str) -> Answer {
        self.post("/v1/register", registration(user, secret)).await
    }

    pub(super) async fn log_in(&self, user: &str, password: &str) -> Answer {
        self.post("/v1/login", json!({"user": user, "password": password})).await
    }

    /// Returns a client with a renewed token, which counts as no fresh login.
    pub(super) async fn renewed(&self) -> Self {
        self.with(self.call("POST /v1/token").await)
    }

    /// Returns a client with the token of an answer.
    #[track_caller]
    pub(super) fn with(&self, answer: Answer) -> Self {
        Self { url: self.url.clone(), token: Some(text(&ok(answer)["token"])) }
    }
}

pub(super) fn registration(user: &str, secret: &str) -> Value {
    let name = user.to_uppercase();
    json!({"user": user, "name": name, "password": PASSWORD, "invitation": secret, "device": "pc"})
}
