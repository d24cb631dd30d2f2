//! Benchmark cluster: node processes on loopback, which end with the measurement.

use std::fmt::Write as _;
use std::fs;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use actors::clock;
use anyhow::Context;
use rookery::admin::ClusterView;
use rustix::process::Signal;
use tempfile::TempDir;
use testkit::cluster::NodeProcess;
use testkit::cluster::ports::{Addresses, Block, NODES_MAX};
use testkit::cluster::probe::get;
use testkit::deadline::PATIENCE;

use crate::Stage;

pub(crate) const SECRET: &str = "bench-only-bench-only-bench-only-bench-only";
pub(crate) const NAME: &str = "bench";
const CONFIG: &str = "cluster.toml";
/// Maximum wait for an even distribution of leaders. After it, the measurement starts anyway.
const SPREAD_WITHIN: Duration = Duration::from_secs(10);
const POLL: Duration = Duration::from_millis(50);
/// Unit of CPU times in `/proc`. The value is the same on all Linux systems.
const TICKS_PER_SECOND: f64 = 100.0;

/// Cluster of one measurement.
pub(crate) struct Nodes {
    nodes: Vec<Node>,
    dir: TempDir,
    _ports: Vec<Block>,
}

struct Node {
    name: String,
    addresses: Addresses,
    process: Option<NodeProcess>,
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
        Self::with_auth(stage, count, "").await
    }

    /// Starts a cluster with further lines in the section `[auth]`.
    pub(crate) async fn with_auth(stage: &Stage, count: usize, auth: &str) -> anyhow::Result<Self> {
        let dir = TempDir::with_prefix_in("nodes-", &stage.out)?;
        let ports: Vec<Block> =
            (0..count.div_ceil(NODES_MAX.into())).map(|_| Block::reserve()).collect();
        let node =
            |(name, addresses): (char, _)| Node { name: name.into(), addresses, process: None };
        let addresses = ports.iter().flat_map(Block::nodes).take(count);
        let nodes: Vec<Node> = ('a'..).zip(addresses).map(node).collect();
        fs::write(dir.path().join(CONFIG), settings(&nodes, dir.path(), auth)?)?;
        let mut cluster = Self { nodes, dir, _ports: ports };
        for index in 0..count {
            cluster.launch(stage, index)?;
        }
        cluster.ready().await?;
        Ok(cluster)
    }

    fn launch(&mut self, stage: &Stage, index: usize) -> anyhow::Result<()> {
        let node = &mut self.nodes[index];
        let (config, log) = (self.dir.path().join(CONFIG), format!("{}.log", node.name));
        let mut command = Command::new(&stage.rookery);
        command.process_group(0);
        let process = NodeProcess::spawn(command, &node.name, &config, &self.dir.path().join(log));
        let process = process.with_context(|| format!("cannot start {}", stage.rookery.display()));
        node.process = Some(process?);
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
                begin.elapsed() < PATIENCE,
                "the cluster is not ready after {} s: {}",
                PATIENCE.as_secs(),
                self.last_words()
            );
            tokio::time::sleep(POLL).await;
        }
    }

    async fn serve(&self) -> bool {
        for node in &self.nodes {
            if get(node.addresses.client, "/readyz").await.is_none() {
                return false;
            }
        }
        true
    }

    fn check_living(&mut self) -> anyhow::Result<()> {
        let mut dead = None;
        for node in &mut self.nodes {
            if let Some(status) = node.process.as_mut().and_then(NodeProcess::status) {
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
            self.nodes.iter().map(|node| format!("http://{}", node.addresses.client)).collect();
        urls.join(",")
    }

    async fn view(&self, index: usize) -> Option<ClusterView> {
        serde_json::from_slice(&get(self.nodes[index].addresses.admin, "/admin/cluster").await?)
            .ok()
    }

    /// Returns the metrics of a node in the text format of Prometheus.
    pub(crate) async fn metrics(&self, index: usize) -> anyhow::Result<String> {
        let node = &self.nodes[index];
        let metrics = get(node.addresses.admin, "/metrics").await;
        let metrics = metrics.with_context(|| format!("node {} shows no metrics", node.name))?;
        Ok(String::from_utf8(metrics.into())?)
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
    pub(crate) fn kill(&mut self, index: usize) {
        if let Some(process) = &mut self.nodes[index].process {
            process.signal(Signal::KILL);
        }
    }

    /// Stops a node with SIGTERM, starts it again, and waits until the cluster is ready.
    pub(crate) async fn restart(&mut self, stage: &Stage, index: usize) -> anyhow::Result<()> {
        let mut process = self.nodes[index].process.take().context("the node is not running")?;
        anyhow::ensure!(process.signal(Signal::TERM), "the node has ended");
        let status = process.ended(PATIENCE).await.context("the node does not stop")?;
        anyhow::ensure!(status.success(), "the node ended ({status}): {}", self.last_words());
        self.launch(stage, index)?;
        self.ready().await
    }

    fn processes(&self) -> impl Iterator<Item = &NodeProcess> {
        self.nodes.iter().filter_map(|node| node.process.as_ref())
    }

    /// Returns the path of the configuration file.
    pub(crate) fn config(&self) -> PathBuf {
        self.dir.path().join(CONFIG)
    }

    pub(crate) fn pids(&self) -> impl Iterator<Item = u32> {
        self.processes().map(|process| process.pid().as_raw_pid().cast_unsigned())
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
        for process in self.processes() {
            memory.rss += process.memory("smaps_rollup", "Rss")? as f64;
            memory.pss += process.memory("smaps_rollup", "Pss")? as f64;
        }
        Ok(memory)
    }
}

fn settings(nodes: &[Node], dir: &Path, auth: &str) -> Result<String, std::fmt::Error> {
    let mut text = format!(
        "[cluster]\nname = \"{NAME}\"\ncookie = \"{SECRET}\"\n\n[auth]\ntoken_secret = \
         \"{SECRET}\"\n{auth}\n"
    );
    for node in nodes {
        let data = toml::Value::String(dir.join(&node.name).to_string_lossy().into_owned());
        write!(
            text,
            "\n[[node]]\nname = \"{}\"\nlisten = \"{}\"\nadmin_listen = \"{}\"\n\
             cluster_listen = \"{}\"\ndata = {data}\n",
            node.name, node.addresses.client, node.addresses.admin, node.addresses.link,
        )?;
    }
    Ok(text)
}
