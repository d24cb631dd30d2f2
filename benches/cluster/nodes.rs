//! Benchmark cluster: node processes on loopback, which end with the measurement.

use std::fmt::Write as _;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use actors::clock;
use anyhow::Context;
use rookery::admin::{ClusterView, ShardView};
use rustix::process::Signal;
use tempfile::TempDir;
use testkit::cluster::NodeProcess;
use testkit::cluster::ports::{Addresses, Block, NODES_MAX};
use testkit::cluster::probe::{self, get};
use testkit::costs::processor_seconds;
use testkit::deadline::PATIENCE;

use crate::Stage;

pub(crate) const SECRET: &str = "bench-only-bench-only-bench-only-bench-only";
pub(crate) const NAME: &str = "bench";
const CONFIG: &str = "cluster.toml";
/// Maximum wait for an even distribution of leaders. After it, the measurement starts anyway.
const SPREAD_WITHIN: Duration = Duration::from_secs(10);
const POLL: Duration = Duration::from_millis(50);

/// Cluster of one measurement.
pub(crate) struct Nodes {
    nodes: Vec<Node>,
    dir: TempDir,
    /// Maximum wait for a start or a stop.
    patience: Duration,
    _ports: Vec<Block>,
}

/// Further lines of the configuration.
#[derive(Clone, Copy, Default)]
pub(crate) struct Settings<'a> {
    /// Lines of the section `[cluster]`.
    pub(crate) cluster: &'a str,
    /// Lines of the section `[auth]`.
    pub(crate) auth: &'a str,
    /// Other sections, with their headers.
    pub(crate) sections: &'a str,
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
        Self::with(stage, count, Settings::default()).await
    }

    /// Starts a cluster with further settings.
    pub(crate) async fn with(
        stage: &Stage,
        count: usize,
        more: Settings<'_>,
    ) -> anyhow::Result<Self> {
        let mut cluster = Self::stopped(stage, count, more)?;
        for index in 0..count {
            cluster.launch(stage, index)?;
        }
        cluster.ready().await?;
        Ok(cluster)
    }

    /// Writes the configuration of a cluster, and starts no node.
    pub(crate) fn stopped(stage: &Stage, count: usize, more: Settings<'_>) -> anyhow::Result<Self> {
        let dir = TempDir::with_prefix_in("nodes-", &stage.out)?;
        let ports: Vec<Block> =
            (0..count.div_ceil(NODES_MAX.into())).map(|_| Block::reserve()).collect();
        let node =
            |(name, addresses): (char, _)| Node { name: name.into(), addresses, process: None };
        let addresses = ports.iter().flat_map(Block::nodes).take(count);
        let nodes: Vec<Node> = ('a'..).zip(addresses).map(node).collect();
        fs::write(dir.path().join(CONFIG), settings(&nodes, dir.path(), more)?)?;
        Ok(Self { nodes, dir, patience: PATIENCE, _ports: ports })
    }

    /// Allows more time for starts and stops.
    pub(crate) fn with_patience(self, patience: Duration) -> Self {
        Self { patience, ..self }
    }

    /// Starts a node, and returns before it is ready.
    pub(crate) fn launch(&mut self, stage: &Stage, index: usize) -> anyhow::Result<()> {
        self.launch_by(Command::new(&stage.rookery), index)
    }

    /// Like `launch`, with a command that becomes the program.
    pub(crate) fn launch_by(&mut self, mut command: Command, index: usize) -> anyhow::Result<()> {
        let node = &mut self.nodes[index];
        let (config, log) = (self.dir.path().join(CONFIG), format!("{}.log", node.name));
        let failure = format!("cannot start {}", command.get_program().display());
        command.process_group(0);
        let process = NodeProcess::spawn(command, &node.name, &config, &self.dir.path().join(log));
        node.process = Some(process.context(failure)?);
        Ok(())
    }

    /// Waits until every shard has a leader, every node serves requests, and the nodes lead about
    /// the same number of shards. Returns the time since which they serve.
    pub(crate) async fn ready(&mut self) -> anyhow::Result<Instant> {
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
                    return Ok(since);
                }
            }
            anyhow::ensure!(
                begin.elapsed() < self.patience,
                "the cluster is not ready after {} s: {}",
                self.patience.as_secs(),
                self.last_words()
            );
            tokio::time::sleep(POLL).await;
        }
    }

    /// Waits until a node is ready, and has had all entries of each shard.
    pub(crate) async fn caught_up(&mut self, index: usize) -> anyhow::Result<()> {
        let (begin, name) = (clock::monotonic(), self.nodes[index].name.clone());
        let is_complete = |shard: &&ShardView| {
            shard.replicas.iter().any(|replica| replica.node == name && replica.behind == Some(0))
        };
        let mut complete = std::collections::BTreeSet::new();
        loop {
            self.check_living()?;
            if let Some(view) = self.view(0).await {
                complete.extend(view.shards.iter().filter(is_complete).map(|shard| shard.shard));
                if complete.len() == view.shards.len() && self.serve().await {
                    return Ok(());
                }
            }
            anyhow::ensure!(begin.elapsed() < self.patience, "node {name} does not catch up");
            tokio::time::sleep(POLL).await;
        }
    }

    /// Returns whether the nodes were built without `--release`.
    pub(crate) async fn is_unoptimised(&self) -> bool {
        let health = get(self.nodes[0].addresses.client, "/healthz").await.unwrap_or_default();
        serde_json::from_slice::<serde_json::Value>(&health)
            .is_ok_and(|it| it["unoptimised"] == true)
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
    pub(crate) fn last_words(&self) -> String {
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
        let (begin, mut metrics) =
            (clock::monotonic(), get(node.addresses.admin, "/metrics").await);
        // A busy node can miss the short deadline of one request.
        while metrics.is_none() && begin.elapsed() < PATIENCE {
            tokio::time::sleep(POLL).await;
            metrics = get(node.addresses.admin, "/metrics").await;
        }
        let metrics = metrics.with_context(|| format!("node {} shows no metrics", node.name))?;
        Ok(String::from_utf8(metrics.into())?)
    }

    /// Returns the value of a metric without labels.
    pub(crate) async fn metric(&self, index: usize, name: &str) -> anyhow::Result<f64> {
        metric(&self.metrics(index).await?, name)
    }

    /// Returns the highest value of a metric among the nodes.
    pub(crate) async fn metric_max(&self, name: &str) -> anyhow::Result<f64> {
        let mut highest = 0.0;
        for index in 0..self.count() {
            highest = self.metric(index, name).await?.max(highest);
        }
        Ok(highest)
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

    /// Suspends all nodes (SIGSTOP).
    pub(crate) fn suspend(&mut self) {
        let processes = self.nodes.iter_mut().filter_map(|node| node.process.as_mut());
        processes.for_each(NodeProcess::suspend);
    }

    /// Resumes all suspended nodes.
    pub(crate) fn resume(&mut self) {
        for process in self.nodes.iter_mut().filter_map(|node| node.process.as_mut()) {
            process.signal(Signal::CONT);
        }
    }

    /// Stops a node with SIGTERM, starts it again, and waits until the cluster is ready.
    pub(crate) async fn restart(&mut self, stage: &Stage, index: usize) -> anyhow::Result<()> {
        let mut process = self.nodes[index].process.take().context("the node is not running")?;
        anyhow::ensure!(process.signal(Signal::TERM), "the node has ended");
        let status = process.ended(PATIENCE).await.context("the node does not stop")?;
        anyhow::ensure!(status.success(), "the node ended ({status}): {}", self.last_words());
        self.launch(stage, index)?;
        self.ready().await.map(drop)
    }

    /// Stops all nodes at once with SIGTERM.
    pub(crate) async fn stop_all(&mut self) -> anyhow::Result<()> {
        let mut all: Vec<_> =
            self.nodes.iter_mut().filter_map(|node| node.process.take()).collect();
        for process in &mut all {
            anyhow::ensure!(process.signal(Signal::TERM), "a node has ended");
        }
        for process in &mut all {
            process.ended(self.patience).await.context("a node does not stop")?;
        }
        Ok(())
    }

    pub(crate) fn count(&self) -> usize {
        self.nodes.len()
    }

    pub(crate) fn pid(&self, index: usize) -> anyhow::Result<u32> {
        Ok(self.process(index)?.pid().as_raw_pid().cast_unsigned())
    }

    /// Returns the log of a node since its last start.
    pub(crate) fn log(&self, index: usize) -> anyhow::Result<String> {
        Ok(self.process(index)?.output())
    }

    /// Returns the disk space of a node's data directory.
    pub(crate) fn disk_bytes(&self, index: usize) -> u64 {
        disk_bytes(&self.data(index))
    }

    /// Returns the disk space of a node's mailboxes and groups, without the journal.
    pub(crate) fn state_bytes(&self, index: usize) -> u64 {
        disk_bytes(&self.data(index).join("state"))
    }

    /// Returns the disk space of a node's copies of files.
    pub(crate) fn file_bytes(&self, index: usize) -> u64 {
        disk_bytes(&self.data(index).join("media/files"))
    }

    /// Returns the bytes that all nodes have appended to their journals.
    /// `None` for nodes before 0.6.0, which do not count them.
    pub(crate) async fn journal_bytes(&self) -> anyhow::Result<Option<f64>> {
        let mut all = Vec::new();
        for index in 0..self.count() {
            all.push(probe::metric(&self.metrics(index).await?, "rookery_journal_bytes_total"));
        }
        Ok(all.into_iter().sum())
    }

    fn process(&self, index: usize) -> anyhow::Result<&NodeProcess> {
        self.nodes[index].process.as_ref().context("the node is not running")
    }

    pub(crate) fn processes(&self) -> impl Iterator<Item = &NodeProcess> {
        self.nodes.iter().filter_map(|node| node.process.as_ref())
    }

    /// Returns the path of the configuration file.
    pub(crate) fn config(&self) -> PathBuf {
        self.dir.path().join(CONFIG)
    }

    /// Returns the data directory of a node.
    pub(crate) fn data(&self, index: usize) -> PathBuf {
        self.dir.path().join(&self.nodes[index].name)
    }

    pub(crate) fn pids(&self) -> impl Iterator<Item = u32> {
        self.processes().map(|process| process.pid().as_raw_pid().cast_unsigned())
    }

    /// Returns the CPU time of all nodes so far, in seconds.
    pub(crate) fn cpu(&self) -> anyhow::Result<f64> {
        self.pids().map(|pid| Ok(processor_seconds(pid)?)).sum()
    }

    /// Returns the highest resident memory that a node has had since its start, in bytes.
    pub(crate) fn peak_memory(&self) -> std::io::Result<u64> {
        self.processes().try_fold(0, |peak, node| Ok(node.memory("status", "VmHWM")?.max(peak)))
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

/// Returns an access token for a user, valid for a day.
pub(crate) fn token(user: &str) -> anyhow::Result<String> {
    let (tokens, user) =
        (rookery::auth::Tokens::new(SECRET, NAME), actors::ids::UserId::parse(user)?);
    Ok(tokens.issue(&user, Duration::from_secs(86_400))?.token)
}

/// Returns the value of a metric without labels, from the text format of Prometheus.
pub(crate) fn metric(metrics: &str, name: &str) -> anyhow::Result<f64> {
    probe::metric(metrics, name).with_context(|| format!("the node has no metric `{name}`"))
}

/// Returns the disk space of a file or directory. Files that a node deletes meanwhile count as 0.
fn disk_bytes(path: &Path) -> u64 {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| disk_bytes(&entry.path())).sum(),
        Err(_) => fs::metadata(path).map_or(0, |file| file.blocks() * 512),
    }
}

fn settings(nodes: &[Node], dir: &Path, more: Settings<'_>) -> Result<String, std::fmt::Error> {
    let Settings { cluster, auth, sections } = more;
    let mut text = format!(
        "[cluster]\nname = \"{NAME}\"\ncookie = \"{SECRET}\"\n{cluster}\n[auth]\ntoken_secret = \
         \"{SECRET}\"\n{auth}\n{sections}\n"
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
