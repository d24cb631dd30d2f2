//! Cluster: real node processes on loopback.
//!
//! All nodes end with the test process.

pub mod bit_rot;
pub mod commands;
pub mod config_edit;
pub mod cpu_limit;
pub mod defects;
pub mod disks;
pub mod faulty_cluster;
pub mod faulty_disk;
pub mod offline_fixture;
pub mod preload;
mod preset;
pub mod probe;
pub mod process;
mod program;
pub mod proxy;
mod quiescence;
pub mod resource_limits;
mod shared_cluster;
pub mod versions;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Output, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rookery::admin::AdminTokens;
use rookery::config::Config;
use rustix::process::{Pid, Signal};
use serde_json::Value;
use tempfile::TempDir;

use crate::capacity::{self, Load, Share};
use crate::client::web;
use crate::deadline::eventually;
use faulty_disk::FaultyDisk;
use ports::Block;
pub use preset::{Preset, SHARDS};
pub use process::NodeProcess;
pub use program::Program;
pub use shared_cluster::{ClusterLease, SharedCluster};
pub use testbase::ports;

/// Secret that signs the tokens of the test clusters.
pub const SECRET: &str = "tests-only-tests-only-tests-only-tests-only";

/// Secret between the nodes of the test clusters.
pub const COOKIE: &str = "cookie-for-tests-only-cookie-for-tests-only";

/// Cluster with a directory and ports of its own.
pub struct Cluster {
    // Fields are dropped in this order: the nodes end before their resources are freed.
    running: Mutex<BTreeMap<String, NodeProcess>>,
    /// Whether the program under test has started all nodes so far without data, and no test has
    /// waited for them.
    is_fresh: AtomicBool,
    /// Disks of the nodes for which a test has asked.
    faulty_disks: Mutex<BTreeMap<String, Arc<FaultyDisk>>>,
    program: Program,
    config: Config,
    dir: TempDir,
    _ports: Vec<Block>,
    share: Option<Arc<Share>>,
}

/// User with a valid token.
#[derive(Debug, Clone)]
pub struct User {
    /// User name.
    pub name: String,
    /// Access token.
    pub token: String,
}

impl User {
    /// Returns the conversation with this user, from the point of view of others.
    pub fn conv(&self) -> String {
        format!("u:{}", self.name)
    }
}

/// Returns a name that is unique in this test run.
pub fn unique(name: &str) -> String {
    static COUNT: AtomicU64 = AtomicU64::new(0);
    format!("{name}-{}", COUNT.fetch_add(1, Ordering::Relaxed))
}

impl Cluster {
    /// Starts a cluster and waits until it is ready.
    pub async fn start(program: Program, nodes: u16) -> Self {
        Self::with(program, nodes, "").await
    }

    /// Starts a cluster with additional settings and waits until it is ready.
    pub async fn with(program: Program, nodes: u16, settings: &str) -> Self {
        let cluster = Self::prepared(program, nodes, settings);
        cluster.start_all();
        cluster.ready().await;
        cluster
    }

    /// Writes the configuration of a cluster, but starts no node. Blocks until the machine has room
    /// for another cluster.
    pub fn prepared(program: Program, nodes: u16, settings: &str) -> Self {
        let share = Some(capacity::reserve(Load::Light));
        let (dir, ports) = (program.scratch(), Block::reserve_for(nodes));
        let text = Config::dev(nodes, ports[0].port(), dir.path(), SECRET, COOKIE);
        let file = dir.path().join("cluster.toml");
        fs::write(&file, program.preset.configuration(&text, settings)).unwrap();
        let config = Config::load(&file).unwrap_or_else(|error| panic!("{error}"));
        let (running, is_fresh) = (Mutex::default(), AtomicBool::new(true));
        let faulty_disks = Mutex::default();
        Self { running, is_fresh, faulty_disks, program, config, dir, _ports: ports, share }
    }

    /// Returns the token of the operator.
    pub fn admin_token(&self) -> String {
        AdminTokens::of(&self.config).newest().to_owned()
    }

    /// Starts all nodes that are not running.
    pub fn start_all(&self) {
        for name in self.names() {
            if !self.lock().contains_key(&name) {
                self.start_node(&name);
            }
        }
    }

    /// Runs a command with the configuration of this cluster. Returns its exit code and its output,
    /// followed by its errors.
    pub fn run(&self, arguments: &[&str]) -> (Option<i32>, String) {
        let mut command = self.program.command();
        command.args(arguments).arg("--config").arg(self.config_file()).stdin(Stdio::null());
        let Output { status, stdout, stderr } = command.output().unwrap();
        let text = [stdout, stderr].concat();
        (status.code(), String::from_utf8(text).unwrap())
    }

    /// Returns the path of the configuration file.
    pub fn config_file(&self) -> PathBuf {
        self.dir.path().join("cluster.toml")
    }

    /// Returns the data directory of a node.
    pub fn data(&self, name: &str) -> PathBuf {
        self.node(name).data.clone()
    }

    /// Returns the faulty disk of a node. The node uses it from its first start after the first call.
    pub fn faulty_disk(&self, name: &str) -> Arc<FaultyDisk> {
        let new = || Arc::new(FaultyDisk::new(self.dir.path(), name).expect("`cc` works"));
        Arc::clone(self.faulty_disks.lock().unwrap().entry(name.to_owned()).or_insert_with(new))
    }

    /// Returns the log of a node. The newest lines of a running node can be missing.
    pub fn log(&self, name: &str) -> String {
        fs::read_to_string(self.log_file(name)).unwrap_or_default()
    }

    /// Waits until the log of a node contains a text, and returns the log.
    pub async fn log_with(&self, name: &str, text: &str) -> String {
        eventually(&format!("node {name} should log `{text}`"), || async {
            Some(self.log(name)).filter(|log| log.contains(text))
        })
        .await
    }

    fn log_file(&self, name: &str) -> PathBuf {
        self.dir.path().join(format!("{name}.log"))
    }

    /// Returns the names of all nodes, running or not.
    pub fn names(&self) -> Vec<String> {
        self.config.nodes.iter().map(|node| node.name.clone()).collect()
    }

    /// Returns the names of all other nodes.
    pub fn others(&self, name: &str) -> Vec<String> {
        self.names().into_iter().filter(|other| other != name).collect()
    }

    fn node(&self, name: &str) -> &rookery::config::Node {
        self.config.node(name).expect("a node of this cluster").1
    }

    /// Returns the URL of a node for clients.
    pub fn url(&self, name: &str) -> String {
        self.node(name).url.clone()
    }

    /// Returns the URL of the first node for clients.
    pub fn first_url(&self) -> String {
        self.config.nodes[0].url.clone()
    }

    /// Returns the URLs of all nodes for clients.
    pub fn urls(&self) -> Vec<String> {
        self.config.nodes.iter().map(|node| node.url.clone()).collect()
    }

    /// Returns the URL of a node for files.
    pub fn media_url(&self, name: &str) -> String {
        self.node(name).media.as_ref().expect("a port for files").url.clone()
    }

    /// Returns the URL of a node for the operator.
    pub fn admin_url(&self, name: &str) -> String {
        self.node(name).admin_url()
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, BTreeMap<String, NodeProcess>> {
        self.running.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
    }

    /// Starts a node and returns before the node is ready.
    pub fn start_node(&self, name: &str) {
        self.start_node_by(self.program.command(), name);
    }

    /// Starts a node with a configuration file of its own.
    pub fn start_node_with(&self, name: &str, config: &Path) {
        self.spawn_node(self.program.command(), name, config);
    }

    /// Starts a node through a command that ends with the path of the program. The command must
    /// replace its process by the program.
    pub fn start_node_by(&self, command: Command, name: &str) {
        self.spawn_node(command, name, &self.config_file());
    }

    /// Starts a node through a command, with a configuration file of its own.
    pub fn spawn_node(&self, mut command: Command, name: &str, config: &Path) {
        if let Some(disk) = self.faulty_disks.lock().unwrap().get(name) {
            disk.attach(&mut command);
        }
        let is_empty = self.config.node(name).is_ok_and(|(_, node)| !node.data.exists());
        let is_fresh = is_empty && command.get_program() == self.program.path;
        self.is_fresh.fetch_and(is_fresh, Ordering::Relaxed);
        let process = NodeProcess::spawn(command, name, config, &self.log_file(name));
        let old = self.lock().insert(name.to_owned(), process.expect("the program starts"));
        assert!(old.is_none(), "node {name} is already running");
    }

    fn with_process<T>(&self, name: &str, action: impl FnOnce(&mut NodeProcess) -> T) -> T {
        action(self.lock().get_mut(name).unwrap_or_else(|| panic!("node {name} is not running")))
    }

    /// Returns the process of a running node.
    pub fn process(&self, name: &str) -> Pid {
        self.with_process(name, |process| process.pid())
    }

    fn signal(&self, name: &str, signal: Signal) {
        assert!(self.with_process(name, |process| process.signal(signal)), "node {name} has ended");
    }

    /// Kills a node (SIGKILL) and waits until its process has ended.
    pub fn kill9(&self, name: &str) {
        let process = self.lock().remove(name);
        assert!(process.is_some(), "node {name} is not running");
    }

    /// Kills all nodes at the same time (SIGKILL).
    pub fn kill9_all(&self) {
        let mut running = std::mem::take(&mut *self.lock());
        for process in running.values_mut() {
            process.signal(Signal::KILL);
        }
    }

    /// Suspends a node (SIGSTOP).
    pub fn stop(&self, name: &str) {
        self.with_process(name, NodeProcess::suspend);
    }

    /// Resumes a suspended node (SIGCONT).
    pub fn cont(&self, name: &str) {
        self.signal(name, Signal::CONT);
    }

    /// Tells a node to reload its settings and keys (SIGHUP).
    pub fn reload(&self, name: &str) {
        self.signal(name, Signal::HUP);
    }

    /// Tells a node to stop (SIGTERM).
    pub fn tell_to_stop(&self, name: &str) {
        self.signal(name, Signal::TERM);
    }

    /// Stops a node (SIGTERM) and waits until its process has ended.
    pub async fn terminate(&self, name: &str) -> ExitStatus {
        self.tell_to_stop(name);
        self.exit(name).await
    }

    /// Waits until the process of a node has ended.
    pub async fn exit(&self, name: &str) -> ExitStatus {
        let what = format!("node {name} should end");
        let status = eventually(&what, || async { self.with_process(name, NodeProcess::status) });
        let status = status.await;
        self.lock().remove(name);
        status
    }

    /// Waits until a starting node is ready, or has ended by itself. Returns the status of an ended
    /// node.
    pub async fn ready_or_ended(&self, name: &str) -> Option<ExitStatus> {
        let ready = format!("{}/readyz", self.url(name));
        let what = format!("node {name} should be ready or end");
        let ended = eventually(&what, || async {
            if let Some(status) = self.with_process(name, NodeProcess::status) {
                return Some(Some(status));
            }
            web::get(&ready).await.is_ok_and(|answer| answer.status == 200).then_some(None)
        });
        let ended = ended.await;
        if ended.is_some() {
            self.lock().remove(name);
        }
        ended
    }

    /// Waits until a node has opened its data and its ports, or has ended by itself. Then waits up to
    /// `grace` for its readiness or its end, because such a node may never become ready. Returns the
    /// status of an ended node.
    pub async fn started_or_ended(&self, name: &str, grace: Duration) -> Option<ExitStatus> {
        eventually(&format!("node {name} should start or end"), || async {
            let is_over = |process: &mut NodeProcess| {
                process.status().is_some() || process.output().contains("node started")
            };
            self.with_process(name, is_over).then_some(())
        })
        .await;
        tokio::time::timeout(grace, self.ready_or_ended(name)).await.ok().flatten()
    }

    /// Waits until every running node is ready and knows a leader for every shard. After the first
    /// start of all nodes, also waits for the preferred leaders. [`Cluster::settled`] waits for more.
    pub async fn ready(&self) {
        let names: Vec<String> = self.lock().keys().cloned().collect();
        for name in &names {
            self.node_ready(name).await;
        }
        if self.is_fresh.swap(false, Ordering::Relaxed) && names.len() == self.config.nodes.len() {
            for name in &names {
                self.preferred_replicas_lead(name).await;
            }
        }
    }

    /// Waits until a node knows the preferred replicas as leaders.
    async fn preferred_replicas_lead(&self, name: &str) {
        let is_preferred = |shard: &Value| shard["leader"] == shard["replicas"][0]["node"];
        eventually(&format!("node {name} should know the preferred leaders"), || async {
            self.view(name).await["shards"].as_array()?.iter().all(is_preferred).then_some(())
        })
        .await;
    }

    /// Returns whether a node of the configuration has no process.
    fn has_ended(&self, name: &str) -> bool {
        self.config.node(name).is_ok() && !self.lock().contains_key(name)
    }

    /// Waits until a node is ready and knows a leader for every shard. A killed node is no leader,
    /// although the others notice its end only a moment later.
    pub async fn node_ready(&self, name: &str) {
        let (ready, admin) = (format!("{}/readyz", self.url(name)), self.admin_url(name));
        eventually(&format!("node {name} should be ready"), || async {
            let exited = self.lock().get_mut(name).and_then(NodeProcess::status);
            assert!(exited.is_none(), "node {name} ended ({exited:?}):\n{}", self.log_tail(name));
            let answer = web::get(&ready).await.ok()?;
            let view = web::get(&format!("{admin}/admin/cluster")).await.ok()?.body;
            let shards = view["shards"].as_array().filter(|shards| !shards.is_empty())?;
            let is_led = |it: &Value| it["leader"].as_str().is_some_and(|at| !self.has_ended(at));
            (answer.status == 200 && shards.iter().all(is_led)).then_some(())
        })
        .await;
    }

    /// Returns the answer of a node to `GET /admin/cluster`.
    pub async fn view(&self, name: &str) -> Value {
        let url = format!("{}/admin/cluster", self.admin_url(name));
        web::get(&url).await.expect("the node answers").body
    }

    /// Returns the node that leads the shard of a user, according to the running node `asked`.
    pub async fn leader_of(&self, user: &str, asked: &str) -> String {
        let url = format!("{}/admin/where?user={user}", self.admin_url(asked));
        eventually("the user's shard should have a leader", || async {
            web::get(&url).await.ok()?.body["leader"].as_str().map(str::to_owned)
        })
        .await
    }

    /// Like `leader_of`, but waits for the preferred leader, which must run. Unlike
    /// [`Cluster::settled`], works beside traffic and damaged replicas.
    pub async fn preferred_leader_of(&self, user: &str, asked: &str) -> String {
        let url = format!("{}/admin/where?user={user}", self.admin_url(asked));
        eventually("the first replica should lead the shard", || async {
            let place = web::get(&url).await.ok()?.body;
            let leader = place["leader"].as_str()?;
            (leader == place["replicas"][0]["node"]).then(|| leader.to_owned())
        })
        .await
    }

    /// Creates an account with a unique name that begins with `name`.
    pub async fn user(&self, name: &str) -> User {
        self.user_via(name, &self.first_url()).await
    }

    /// Creates an account through the node at `url`.
    pub async fn user_via(&self, name: &str, url: &str) -> User {
        let name = unique(name);
        let token = web::register(url, &name).await;
        User { name, token }
    }

    /// Returns a user with a valid token, but without an account.
    pub fn user_without_account(&self, name: &str) -> User {
        let name = unique(name);
        User { token: self.token(&name), name }
    }

    /// Returns a valid token for exactly this name.
    pub fn token(&self, name: &str) -> String {
        let user = actors::ids::UserId::parse(name).expect("valid user name");
        let tokens = rookery::auth::Tokens::new(SECRET, &self.config.cluster.name);
        tokens.issue(&user, Duration::from_secs(86_400)).expect("valid lifetime").token
    }

    /// Returns the resident memory of a node, in bytes.
    pub fn memory(&self, name: &str) -> u64 {
        self.with_process(name, |process| process.memory("status", "VmRSS")).expect("the node runs")
    }

    /// Creates an account in a shard that this node leads.
    pub async fn user_led_by(&self, name: &str, leader: &str) -> User {
        for _ in 0..1_000 {
            let candidate = unique(name);
            if self.leader_of(&candidate, leader).await == leader {
                let token = web::register(&self.url(leader), &candidate).await;
                return User { name: candidate, token };
            }
        }
        panic!("node {leader} leads the shards of none of 1,000 users");
    }

    fn log_tail(&self, name: &str) -> String {
        let log = self.log(name);
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(40)..].join("\n")
    }

    fn show_logs_of_failure(&self) {
        if !std::thread::panicking() {
            return;
        }
        for name in self.names() {
            eprintln!("--- node {name} ---\n{}", self.log_tail(&name));
        }
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.show_logs_of_failure();
    }
}
