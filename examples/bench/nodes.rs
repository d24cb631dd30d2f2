//! Benchmark cluster: node processes on loopback, which end with the measurement.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs;
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use actors::clock;
use anyhow::Context;
use http_body_util::{BodyExt, Empty};
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;
use rand::Rng;
use rookery::admin::ClusterView;
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use tokio::process::{Child, Command};

use crate::Stage;

pub(crate) const SECRET: &str = "bench-only-bench-only-bench-only-bench-only";
pub(crate) const NAME: &str = "bench";
const CONFIG: &str = "cluster.toml";
/// Maximum time until a new cluster serves requests.
const READY_WITHIN: Duration = Duration::from_secs(60);
/// Maximum wait for an even distribution of leaders. After it, the measurement starts anyway.
const SPREAD_WITHIN: Duration = Duration::from_secs(10);
const POLL: Duration = Duration::from_millis(50);
/// Unit of CPU times in `/proc`. The value is the same on all Linux systems.
const TICKS_PER_SECOND: f64 = 100.0;

/// Cluster of one measurement.
pub(crate) struct Nodes {
    nodes: Vec<Node>,
    dir: TempDir,
}

struct Node {
    name: String,
    client: u16,
    admin: u16,
    process: Option<Child>,
}

/// Resident memory of all nodes together, in bytes.
#[derive(Clone, Copy)]
pub(crate) struct Memory {
    pub(crate) rss: f64,
    /// Counts memory that the nodes share only once.
    pub(crate) pss: f64,
}

impl Nodes {
    /// Starts a cluster with default settings, and waits until it serves requests.
    pub(crate) async fn start(stage: &Stage, count: usize) -> anyhow::Result<Self> {
        let dir = TempDir::with_prefix_in("nodes-", &stage.out)?;
        let ports = free_ports(3 * count)?;
        let mut nodes: Vec<Node> = Vec::new();
        for index in 0..count {
            let name = char::from(b'a' + u8::try_from(index)?).to_string();
            let (client, admin) = (ports[3 * index], ports[3 * index + 1]);
            nodes.push(Node { name, client, admin, process: None });
        }
        fs::write(dir.path().join(CONFIG), settings(&nodes, &ports, dir.path())?)?;
        let mut cluster = Self { nodes, dir };
        for index in 0..count {
            cluster.launch(stage, index)?;
        }
        cluster.ready().await?;
        Ok(cluster)
    }

    fn launch(&mut self, stage: &Stage, index: usize) -> anyhow::Result<()> {
        let node = &mut self.nodes[index];
        let log = fs::File::create(self.dir.path().join(format!("{}.log", node.name)))?;
        let mut command = Command::new(&stage.rookery);
        command.arg("node").arg("--config").arg(self.dir.path().join(CONFIG));
        // Standard input closes when this program ends for any reason. The node then ends too.
        command.args(["--name", &node.name, "--exit-with-stdin"]).stdin(Stdio::piped());
        command.stdout(log.try_clone()?).stderr(log).process_group(0).kill_on_drop(true);
        let child = command.spawn();
        let child = child.with_context(|| format!("cannot start {}", stage.rookery.display()))?;
        node.process = Some(child);
        Ok(())
    }

    /// Waits until every shard has a leader, every node serves requests, and the nodes lead about
    /// the same number of shards.
    async fn ready(&mut self) -> anyhow::Result<()> {
        let begin = clock::monotonic();
        let mut served = None;
        loop {
            self.check_living()?;
            let view = self.view(0).await;
            let led = view.as_ref().is_some_and(|view| {
                !view.shards.is_empty() && view.shards.iter().all(|shard| shard.leader.is_some())
            });
            if led && self.serve().await {
                let since = *served.get_or_insert_with(clock::monotonic);
                let fair = view.as_ref().map_or(0, |view| view.shards.len() / self.nodes.len());
                let spread = view
                    .is_some_and(|view| view.nodes.iter().all(|n| n.leads as usize >= fair / 2));
                if spread || since.elapsed() > SPREAD_WITHIN {
                    return Ok(());
                }
            }
            anyhow::ensure!(
                begin.elapsed() < READY_WITHIN,
                "the cluster is not ready after {} s: {}",
                READY_WITHIN.as_secs(),
                self.last_words()
            );
            tokio::time::sleep(POLL).await;
        }
    }

    async fn serve(&self) -> bool {
        for node in &self.nodes {
            if get(node.client, "/readyz").await.is_none() {
                return false;
            }
        }
        true
    }

    fn check_living(&mut self) -> anyhow::Result<()> {
        let mut dead = None;
        for node in &mut self.nodes {
            let process = node.process.as_mut();
            if let Some(Ok(Some(status))) = process.map(Child::try_wait) {
                dead = Some((node.name.clone(), status));
            }
        }
        match dead {
            Some((name, status)) => {
                anyhow::bail!("node {name} ended ({status}): {}", self.last_words())
            }
            None => Ok(()),
        }
    }

    /// Returns the last line of each log, because the directory will be deleted.
    fn last_words(&self) -> String {
        let mut words = String::new();
        for node in &self.nodes {
            let log = fs::read_to_string(self.dir.path().join(format!("{}.log", node.name)));
            let log = log.unwrap_or_default();
            let _ = write!(words, "\n  {}: {}", node.name, log.lines().last().unwrap_or("-"));
        }
        words
    }

    pub(crate) fn urls(&self) -> String {
        let urls: Vec<String> =
            self.nodes.iter().map(|node| format!("http://127.0.0.1:{}", node.client)).collect();
        urls.join(",")
    }

    async fn view(&self, index: usize) -> Option<ClusterView> {
        serde_json::from_slice(&get(self.nodes[index].admin, "/admin/cluster").await?).ok()
    }

    /// Returns the metrics of a node in the text format of Prometheus.
    pub(crate) async fn metrics(&self, index: usize) -> anyhow::Result<String> {
        let node = &self.nodes[index];
        let metrics = get(node.admin, "/metrics").await;
        let metrics = metrics.with_context(|| format!("node {} shows no metrics", node.name))?;
        Ok(String::from_utf8(metrics)?)
    }

    /// Returns the node that leads the most shards.
    pub(crate) async fn leader(&self) -> anyhow::Result<usize> {
        let view =
            self.view(0).await.context("the first node does not answer on its admin port")?;
        let leads = |name: &str| {
            view.nodes.iter().find(|node| node.name == name).map_or(0, |node| node.leads)
        };
        let most = (0..self.nodes.len()).max_by_key(|index| leads(&self.nodes[*index].name));
        most.context("no nodes")
    }

    /// Kills a node like `kill -9`.
    pub(crate) fn kill(&mut self, index: usize) -> anyhow::Result<()> {
        if let Some(process) = &mut self.nodes[index].process {
            process.start_kill()?;
        }
        Ok(())
    }

    /// Stops a node with SIGTERM, starts it again, and waits until the cluster is ready.
    pub(crate) async fn restart(&mut self, stage: &Stage, index: usize) -> anyhow::Result<()> {
        let mut process = self.nodes[index].process.take().context("the node is not running")?;
        // `wait` would close standard input, which also stops the node.
        let _input = process.stdin.take();
        let pid = process.id().and_then(|id| Pid::from_raw(id.cast_signed()));
        kill_process(pid.context("the node has ended")?, Signal::TERM)?;
        let status = process.wait().await?;
        anyhow::ensure!(status.success(), "the node ended ({status}): {}", self.last_words());
        self.launch(stage, index)?;
        self.ready().await
    }

    pub(crate) fn pids(&self) -> impl Iterator<Item = u32> {
        self.nodes.iter().filter_map(|node| node.process.as_ref()?.id())
    }

    /// Returns the CPU time of all nodes so far, in seconds.
    pub(crate) fn cpu(&self) -> anyhow::Result<f64> {
        let mut ticks = 0.0;
        for pid in self.pids() {
            let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
            // The name is in brackets and can contain any text. User and system time are fields 12
            // and 13 after it.
            let behind = stat.rsplit_once(')').map_or("", |(_, behind)| behind);
            let times = behind.split_whitespace().skip(11).take(2);
            ticks += times.filter_map(|time| time.parse::<f64>().ok()).sum::<f64>();
        }
        Ok(ticks / TICKS_PER_SECOND)
    }

    pub(crate) fn memory(&self) -> anyhow::Result<Memory> {
        let mut memory = Memory { rss: 0.0, pss: 0.0 };
        for pid in self.pids() {
            let rollup = fs::read_to_string(format!("/proc/{pid}/smaps_rollup"))?;
            memory.rss += kib(&rollup, "Rss:") * 1_024.0;
            memory.pss += kib(&rollup, "Pss:") * 1_024.0;
        }
        Ok(memory)
    }
}

fn kib(rollup: &str, key: &str) -> f64 {
    let line = rollup.lines().find_map(|line| line.strip_prefix(key));
    let value = line.and_then(|line| line.split_whitespace().next());
    value.and_then(|value| value.parse().ok()).unwrap_or(0.0)
}

fn settings(nodes: &[Node], ports: &[u16], dir: &Path) -> Result<String, std::fmt::Error> {
    let mut text = format!(
        "[cluster]\nname = \"{NAME}\"\ncookie = \"{SECRET}\"\n\n[auth]\ntoken_secret = \
         \"{SECRET}\"\n"
    );
    for (index, node) in nodes.iter().enumerate() {
        let data = toml::Value::String(dir.join(&node.name).to_string_lossy().into_owned());
        write!(
            text,
            "\n[[node]]\nname = \"{}\"\nlisten = \"127.0.0.1:{}\"\nadmin_listen = \"127.0.0.1:{}\"\n\
             cluster_listen = \"127.0.0.1:{}\"\ndata = {data}\n",
            node.name,
            node.client,
            node.admin,
            ports[3 * index + 2],
        )?;
    }
    Ok(text)
}

/// Returns the body of a successful GET request.
async fn get(port: u16, path: &str) -> Option<Vec<u8>> {
    let exchange = async {
        let uri = format!("http://127.0.0.1:{port}{path}").parse().ok()?;
        let client = Client::builder(TokioExecutor::new()).build_http::<Empty<bytes::Bytes>>();
        let response = client.get(uri).await.ok()?;
        let good = response.status().is_success();
        let bytes = response.into_body().collect().await.ok()?.to_bytes();
        good.then(|| bytes.to_vec())
    };
    tokio::time::timeout(Duration::from_secs(2), exchange).await.ok()?
}

/// Returns free ports below the range that the kernel uses for outgoing connections.
pub(crate) fn free_ports(count: usize) -> anyhow::Result<Vec<u16>> {
    let mut chance = rand::rng();
    let mut ports = BTreeSet::new();
    // All ports stay in use until the search ends, so that none is found twice.
    let mut held = Vec::new();
    for _ in 0..10_000 {
        let port = chance.random_range(10_000..32_000);
        if let Ok(listener) = TcpListener::bind((Ipv4Addr::LOCALHOST, port)) {
            held.push(listener);
            ports.insert(port);
        }
        if ports.len() == count {
            return Ok(ports.into_iter().collect());
        }
    }
    anyhow::bail!("no free ports between 10000 and 32000")
}
