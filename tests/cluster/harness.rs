//! Harness: starts clusters of real node processes on loopback.
//!
//! All nodes end with the test process.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use rookery::admin::AdminTokens;
use rookery::config::Config;
use rustix::process::{Pid, Resource, Rlimit, Signal, getrlimit, kill_process, setrlimit};
use serde_json::Value;
use tempfile::TempDir;
use tokio::sync::OnceCell;

use crate::{disks, ports, web};

/// Program under test.
pub(crate) const ROOKERY: &str = env!("CARGO_BIN_EXE_rookery");

/// Timeout for a cluster to become ready, for a process to end, and for similar waits. Long enough
/// for a busy machine.
pub(crate) const PATIENCE: Duration = Duration::from_secs(60);

/// Secret that signs the tokens of the test clusters.
pub(crate) const SECRET: &str = "tests-only-tests-only-tests-only-tests-only";

/// Secret between the nodes of the test clusters.
pub(crate) const COOKIE: &str = "cookie-for-tests-only-cookie-for-tests-only";

/// Copies a directory with its whole content.
pub(crate) fn copy_directory(from: &Path, to: &Path) {
    disks::copy_directory(from, to).unwrap();
}

/// Cluster with a directory of its own.
pub(crate) struct Cluster {
    dir: TempDir,
    config: Config,
    running: Mutex<BTreeMap<String, Child>>,
}

/// User with a valid token.
#[derive(Debug, Clone)]
pub(crate) struct User {
    pub(crate) name: String,
    pub(crate) token: String,
}

impl User {
    /// Returns the conversation with this user, from the point of view of others.
    pub(crate) fn conv(&self) -> String {
        format!("u:{}", self.name)
    }
}

/// Waits until `condition` returns `Some`. Panics with `what` after the timeout.
pub(crate) async fn eventually<T, F>(what: &str, mut condition: impl FnMut() -> F) -> T
where
    F: Future<Output = Option<T>>,
{
    let poll = async {
        let mut pause = tokio::time::interval(Duration::from_millis(20));
        loop {
            pause.tick().await;
            if let Some(found) = condition().await {
                return found;
            }
        }
    };
    let found = tokio::time::timeout(PATIENCE, poll).await;
    found.unwrap_or_else(|_| panic!("timeout after {} s: {what}", PATIENCE.as_secs()))
}

/// Returns a name that is unique in this test run.
pub(crate) fn unique(name: &str) -> String {
    static COUNT: AtomicU64 = AtomicU64::new(0);
    format!("{name}-{}", COUNT.fetch_add(1, Ordering::Relaxed))
}

/// Creates a directory for one test, on the same disk as the build.
pub(crate) fn scratch() -> TempDir {
    tempfile::Builder::new()
        .prefix(&format!("cluster-{}-", std::process::id()))
        .tempdir_in(env!("CARGO_TARGET_TMPDIR"))
        .expect("a directory for the test")
}

/// Raises the limit of open files for this process and its nodes.
pub(crate) fn raise_file_limit(files: u64) {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current.is_some_and(|current| current < files) {
        let current = Some(maximum.map_or(files, |maximum| files.min(maximum)));
        setrlimit(Resource::Nofile, Rlimit { current, maximum }).expect("up to the hard limit");
    }
}

/// Returns the cluster that is shared by all tests without node failures. Prints the nodes' logs if
/// the test fails.
pub(crate) async fn shared() -> Shared {
    static CLUSTER: OnceCell<Cluster> = OnceCell::const_new();
    let cluster = CLUSTER.get_or_init(|| async {
        sweep();
        Cluster::start(3).await
    });
    Shared(cluster.await)
}

/// Removes the directories of earlier test runs.
///
/// The shared cluster is a static, so it is never dropped and its directory stays. Its processes
/// stop at the end of their standard input.
fn sweep() {
    let Ok(entries) = fs::read_dir(env!("CARGO_TARGET_TMPDIR")) else {
        return;
    };
    for entry in entries.flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        let pid = name.strip_prefix("cluster-").and_then(|rest| rest.split('-').next());
        let gone =
            |pid: &str| Path::new("/proc/self").exists() && !Path::new("/proc").join(pid).exists();
        if pid.is_some_and(gone) {
            let _ = fs::remove_dir_all(entry.path());
        }
    }
}

/// Reference to the cluster from [`shared`].
pub(crate) struct Shared(&'static Cluster);

impl Deref for Shared {
    type Target = Cluster;

    fn deref(&self) -> &Cluster {
        self.0
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        self.0.show_logs_of_failure();
    }
}

impl Cluster {
    /// Starts a cluster and waits until it is ready.
    pub(crate) async fn start(nodes: u16) -> Self {
        Self::with(nodes, "").await
    }

    /// Starts a cluster with additional settings and waits until it is ready.
    pub(crate) async fn with(nodes: u16, settings: &str) -> Self {
        let cluster = Self::prepared(nodes, settings);
        cluster.start_all();
        cluster.ready().await;
        cluster
    }

    /// Writes the configuration of a cluster, but starts no node.
    pub(crate) fn prepared(nodes: u16, settings: &str) -> Self {
        assert!(nodes <= ports::NODES_MAX);
        let dir = scratch();
        let text = Config::dev(nodes, ports::free_block(), dir.path(), SECRET, COOKIE);
        let file = dir.path().join("cluster.toml");
        fs::write(&file, format!("{text}\n{settings}\n")).unwrap();
        let config = Config::load(&file).unwrap_or_else(|error| panic!("{error}"));
        Self { dir, config, running: Mutex::default() }
    }

    /// Returns the token of the operator.
    pub(crate) fn admin_token(&self) -> String {
        AdminTokens::of(&self.config).newest().to_owned()
    }

    /// Starts all nodes that are not running.
    pub(crate) fn start_all(&self) {
        for name in self.names() {
            if !self.lock().contains_key(&name) {
                self.start_node(&name);
            }
        }
    }

    /// Runs a command with the configuration of this cluster. Returns its exit code and its output,
    /// followed by its errors.
    pub(crate) fn run(&self, arguments: &[&str]) -> (Option<i32>, String) {
        let mut command = Command::new(ROOKERY);
        command.args(arguments).arg("--config").arg(self.config_file()).stdin(Stdio::null());
        let Output { status, stdout, stderr } = command.output().unwrap();
        let text = [stdout, stderr].concat();
        (status.code(), String::from_utf8(text).unwrap())
    }

    /// Returns the path of the configuration file.
    pub(crate) fn config_file(&self) -> PathBuf {
        self.dir.path().join("cluster.toml")
    }

    /// Returns the data directory of a node.
    pub(crate) fn data(&self, name: &str) -> PathBuf {
        self.node(name).data.clone()
    }

    /// Returns the log of a node.
    pub(crate) fn log(&self, name: &str) -> String {
        fs::read_to_string(self.log_file(name)).unwrap_or_default()
    }

    fn log_file(&self, name: &str) -> PathBuf {
        self.dir.path().join(format!("{name}.log"))
    }

    /// Returns the names of all nodes, running or not.
    pub(crate) fn names(&self) -> Vec<String> {
        self.config.nodes.iter().map(|node| node.name.clone()).collect()
    }

    /// Returns the names of all other nodes.
    pub(crate) fn others(&self, name: &str) -> Vec<String> {
        self.names().into_iter().filter(|other| other != name).collect()
    }

    fn node(&self, name: &str) -> &rookery::config::Node {
        self.config.node(name).expect("a node of this cluster").1
    }

    /// Returns the URL of a node for clients.
    pub(crate) fn url(&self, name: &str) -> String {
        self.node(name).url.clone()
    }

    /// Returns the URL of the first node for clients.
    pub(crate) fn first_url(&self) -> String {
        self.config.nodes[0].url.clone()
    }

    /// Returns the URLs of all nodes for clients.
    pub(crate) fn urls(&self) -> Vec<String> {
        self.config.nodes.iter().map(|node| node.url.clone()).collect()
    }

    /// Returns the URL of a node for files.
    pub(crate) fn media_url(&self, name: &str) -> String {
        self.node(name).media.as_ref().expect("a port for files").url.clone()
    }

    /// Returns the URL of a node for the operator.
    pub(crate) fn admin_url(&self, name: &str) -> String {
        self.node(name).admin_url()
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, BTreeMap<String, Child>> {
        self.running.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
    }

    /// Starts a node and returns before the node is ready.
    pub(crate) fn start_node(&self, name: &str) {
        self.start_node_by(Command::new(ROOKERY), name);
    }

    /// Starts a node with a configuration file of its own.
    pub(crate) fn start_node_with(&self, name: &str, config: &Path) {
        self.spawn_node(Command::new(ROOKERY), name, config);
    }

    /// Starts a node through a command that ends with the path of the program. The command must
    /// replace its process by the program.
    pub(crate) fn start_node_by(&self, command: Command, name: &str) {
        self.spawn_node(command, name, &self.config_file());
    }

    /// Starts a node through a command, with a configuration file of its own.
    pub(crate) fn spawn_node(&self, mut command: Command, name: &str, config: &Path) {
        let log = OpenOptions::new().create(true).append(true).open(self.log_file(name)).unwrap();
        let child = command
            .arg("node")
            .arg("--config")
            .arg(config)
            .args(["--name", name, "--exit-with-stdin"])
            .stdin(Stdio::piped())
            .stdout(log.try_clone().unwrap())
            .stderr(log)
            .spawn()
            .expect("the program starts");
        let old = self.lock().insert(name.to_owned(), child);
        assert!(old.is_none(), "node {name} is already running");
    }

    /// Returns the process of a running node.
    pub(crate) fn process(&self, name: &str) -> Pid {
        let running = self.lock();
        let child = running.get(name).unwrap_or_else(|| panic!("node {name} is not running"));
        i32::try_from(child.id()).ok().and_then(Pid::from_raw).unwrap()
    }

    fn signal(&self, name: &str, signal: Signal) {
        kill_process(self.process(name), signal).expect("the process exists");
    }

    /// Kills a node (SIGKILL) and waits until its process has ended.
    pub(crate) fn kill9(&self, name: &str) {
        self.signal(name, Signal::KILL);
        let mut child = self.lock().remove(name).expect("the node was running");
        child.wait().unwrap();
    }

    /// Kills all nodes at the same time (SIGKILL).
    pub(crate) fn kill9_all(&self) {
        let running: Vec<String> = self.lock().keys().cloned().collect();
        running.iter().for_each(|name| self.signal(name, Signal::KILL));
        running.iter().for_each(|name| self.kill9(name));
    }

    /// Suspends a node (SIGSTOP).
    pub(crate) fn stop(&self, name: &str) {
        self.signal(name, Signal::STOP);
    }

    /// Resumes a suspended node (SIGCONT).
    pub(crate) fn cont(&self, name: &str) {
        self.signal(name, Signal::CONT);
    }

    /// Tells a node to reload its settings and keys (SIGHUP).
    pub(crate) fn reload(&self, name: &str) {
        self.signal(name, Signal::HUP);
    }

    /// Tells a node to stop (SIGTERM).
    pub(crate) fn tell_to_stop(&self, name: &str) {
        self.signal(name, Signal::TERM);
    }

    /// Stops a node (SIGTERM) and waits until its process has ended.
    pub(crate) async fn terminate(&self, name: &str) -> ExitStatus {
        self.tell_to_stop(name);
        self.exit(name).await
    }

    /// Waits until the process of a node has ended.
    pub(crate) async fn exit(&self, name: &str) -> ExitStatus {
        let what = format!("node {name} should end");
        let status = eventually(&what, || async {
            self.lock().get_mut(name).expect("the node was started").try_wait().unwrap()
        });
        let status = status.await;
        self.lock().remove(name);
        status
    }

    /// Waits until a starting node is ready, or has ended by itself. Returns the status of an ended
    /// node.
    pub(crate) async fn ready_or_ended(&self, name: &str) -> Option<ExitStatus> {
        let ready = format!("{}/readyz", self.url(name));
        let what = format!("node {name} should be ready or end");
        let ended = eventually(&what, || async {
            let ended = self.lock().get_mut(name).expect("the node was started").try_wait();
            if let Some(status) = ended.unwrap() {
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

    /// Waits until every running node is ready and knows a leader for every shard.
    pub(crate) async fn ready(&self) {
        let names: Vec<String> = self.lock().keys().cloned().collect();
        for name in names {
            self.node_ready(&name).await;
        }
    }

    /// Waits until a node is ready and knows a leader for every shard.
    pub(crate) async fn node_ready(&self, name: &str) {
        let (ready, admin) = (format!("{}/readyz", self.url(name)), self.admin_url(name));
        eventually(&format!("node {name} should be ready"), || async {
            let exited = self.lock().get_mut(name).and_then(|child| child.try_wait().unwrap());
            assert!(exited.is_none(), "node {name} ended ({exited:?}):\n{}", self.log_tail(name));
            let answer = web::get(&ready).await.ok()?;
            let view = web::get(&format!("{admin}/admin/cluster")).await.ok()?.body;
            let shards = view["shards"].as_array().filter(|shards| !shards.is_empty())?;
            (answer.status == 200 && shards.iter().all(|shard| shard["leader"].is_string()))
                .then_some(())
        })
        .await;
    }

    /// Returns the answer of a node to `GET /admin/cluster`.
    pub(crate) async fn view(&self, name: &str) -> Value {
        let url = format!("{}/admin/cluster", self.admin_url(name));
        web::get(&url).await.expect("the node answers").body
    }

    /// Returns the node that leads the shard of a user, according to the running node `asked`.
    pub(crate) async fn leader_of(&self, user: &str, asked: &str) -> String {
        let url = format!("{}/admin/where?user={user}", self.admin_url(asked));
        eventually("the user's shard should have a leader", || async {
            web::get(&url).await.ok()?.body["leader"].as_str().map(str::to_owned)
        })
        .await
    }

    /// Creates an account with a unique name that begins with `name`.
    pub(crate) async fn user(&self, name: &str) -> User {
        self.user_via(name, &self.first_url()).await
    }

    /// Creates an account through the node at `url`.
    pub(crate) async fn user_via(&self, name: &str, url: &str) -> User {
        let name = unique(name);
        let token = web::register(url, &name).await;
        User { name, token }
    }

    /// Returns a user with a valid token, but without an account.
    pub(crate) fn user_without_account(&self, name: &str) -> User {
        let name = unique(name);
        let user = actors::ids::UserId::parse(&name).expect("valid user name");
        let tokens = rookery::auth::Tokens::new(SECRET, &self.config.cluster.name);
        let token = tokens.issue(&user, Duration::from_secs(86_400)).expect("valid lifetime").token;
        User { name, token }
    }

    /// Returns the resident memory of a node, in bytes.
    pub(crate) fn memory(&self, name: &str) -> u64 {
        let pid = self.lock().get(name).expect("the node runs").id();
        let status = fs::read_to_string(format!("/proc/{pid}/status")).expect("the node runs");
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
        let kib = line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok());
        kib.expect("a number of KiB") << 10
    }

    /// Creates an account in a shard that this node leads.
    pub(crate) async fn user_led_by(&self, name: &str, leader: &str) -> User {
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
        for child in self.lock().values_mut() {
            let _ = child.kill();
        }
        for child in self.lock().values_mut() {
            let _ = child.wait();
        }
    }
}
