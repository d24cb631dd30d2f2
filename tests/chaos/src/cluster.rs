//! Cluster: starts, stops and damages the node processes of a run.
//!
//! Nodes listen on loopback and connect to each other through the proxy. They end with the test
//! process.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use actors::level;
use rustix::process::{Pid, Signal};
use serde_json::Value;
use testbase::rng::SimRng;
use testkit::cluster::defects::Machine;
use testkit::cluster::faulty_disk::FaultyDisk;
use testkit::cluster::ports::{Addresses, Block, NODES_MAX};
use testkit::cluster::proxy::Proxy;
use testkit::cluster::{NodeProcess, probe};
use testkit::deadline::PATIENCE;
use tokio::sync::watch;

const SECRET: &str = "chaos-only-chaos-only-chaos-only-chaos-only";
const COOKIE: &str = "cookie-for-chaos-only-cookie-for-chaos-only";
const NAME: &str = "chaos";

/// Timeout for the cluster to become healthy. An empty disk is filled shard by shard, which takes
/// minutes on a busy machine.
pub(crate) const WHOLE_WITHIN: Duration = Duration::from_secs(300);

/// Number of machines that are outside of the cluster at its start, and can join it.
const SPARES: usize = 2;

/// Time after an upgrade at which a debug build raises the level, in milliseconds.
const STEADY_MS: &str = "3000";

/// Version of the program that a node acts as.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Version {
    /// Uses only the floor. A debug build also refuses data of newer levels.
    Older,
    /// Uses all levels.
    Newer,
}

/// Node processes of a run.
pub(crate) struct Cluster {
    program: PathBuf,
    dir: PathBuf,
    /// Members and spares.
    nodes: Vec<Node>,
    /// Indexes of the members, in the order in which they joined.
    members: watch::Sender<Vec<usize>>,
    /// Whether a node has joined or left.
    has_changed: bool,
    proxy: Proxy,
    _ports: Vec<Block>,
}

struct Node {
    name: String,
    addresses: Addresses,
    version: Version,
    data: PathBuf,
    disk: FaultyDisk,
    process: Option<NodeProcess>,
}

impl Cluster {
    /// Writes the configuration of `size` nodes below `dir` and starts them.
    pub(crate) async fn start(
        program: &Path,
        dir: &Path,
        size: usize,
        version: Version,
        seed: u64,
    ) -> Result<Self, String> {
        let mut cluster = Self::prepare(program, dir, size, version, seed).await?;
        cluster.launch_missing()?;
        Ok(cluster)
    }

    /// Writes the configuration of another cluster with one node and the same secrets.
    pub(crate) async fn beside(&self) -> Result<Self, String> {
        let dir = self.dir.join("beside");
        fs::create_dir_all(&dir).map_err(|error| error.to_string())?;
        Self::prepare(&self.program, &dir, 1, Version::Newer, 0).await
    }

    async fn prepare(
        program: &Path,
        dir: &Path,
        size: usize,
        version: Version,
        seed: u64,
    ) -> Result<Self, String> {
        let count = size + SPARES;
        let ports: Vec<Block> =
            (0..count.div_ceil(NODES_MAX.into())).map(|_| Block::reserve()).collect();
        let addresses: Vec<Addresses> = ports.iter().flat_map(Block::nodes).take(count).collect();
        let links: Vec<SocketAddr> = addresses.iter().map(|node| node.link).collect();
        let proxy = Proxy::start(&links, seed).await.map_err(|error| error.to_string())?;
        let node = |index: usize| {
            let name = char::from(b'a' + u8::try_from(index).unwrap_or(0)).to_string();
            let disk = FaultyDisk::new(dir, &name).map_err(|error| format!("cc: {error}"))?;
            let data = dir.join(format!("data-{index}"));
            Ok(Node { name, addresses: addresses[index], version, data, disk, process: None })
        };
        let nodes = (0..count).map(node).collect::<Result<Vec<Node>, String>>()?;
        let (program, dir) = (program.to_owned(), dir.to_owned());
        let members = watch::Sender::new((0..size).collect());
        let cluster =
            Self { program, dir, nodes, members, has_changed: false, proxy, _ports: ports };
        (0..size).try_for_each(|index| cluster.configure(index))?;
        Ok(cluster)
    }

    /// Writes the configuration file of a node, with the members and the node itself. The node
    /// connects to the others through the proxy.
    fn configure(&self, index: usize) -> Result<(), String> {
        let level_max = match self.nodes[index].version {
            Version::Older => format!("level_max = {}\n", level::FLOOR),
            Version::Newer => String::new(),
        };
        let mut text = format!(
            "[cluster]\nname = \"{NAME}\"\ncookie = \"{COOKIE}\"\n{level_max}\n\
             [auth]\ntoken_secret = \"{SECRET}\"\n"
        );
        let members = self.members();
        let spare = Some(index).filter(|index| !members.contains(index));
        for other in members.into_iter().chain(spare) {
            let (node, dial) = (&self.nodes[other], self.proxy.dial(index, other));
            text += &format!(
                "\n[[node]]\nname = \"{}\"\nlisten = \"{}\"\nadmin_listen = \"{}\"\n\
                 cluster_listen = \"{}\"\ncluster_dial = \"{dial}\"\nmedia_listen = \"{}\"\n\
                 data = \"{}\"\n",
                node.name,
                node.addresses.client,
                node.addresses.admin,
                node.addresses.link,
                node.addresses.media,
                node.data.display(),
            );
        }
        fs::write(self.config(index), text).map_err(|error| error.to_string())
    }

    /// Sets the version for the next starts of a node.
    pub(crate) fn install(&mut self, index: usize, version: Version) -> Result<(), String> {
        self.nodes[index].version = version;
        self.configure(index)
    }

    /// Returns whether all nodes have the newer version.
    pub(crate) fn is_upgraded(&self) -> bool {
        self.members().iter().all(|index| self.nodes[*index].version == Version::Newer)
    }

    /// Returns the lowest level of all nodes, or `None` if a node reports none.
    pub(crate) async fn level(&self) -> Option<u8> {
        let mut lowest = u8::MAX;
        for index in self.members() {
            let view = get(self.nodes[index].addresses.admin, "/admin/cluster").await?;
            lowest = lowest.min(u8::try_from(view["level"]["current"].as_u64()?).ok()?);
        }
        Some(lowest)
    }

    /// Returns the mean Raft term of the shards, or `None` while a shard has no leader.
    pub(crate) async fn mean_term(&self) -> Option<f64> {
        let running = self.members().into_iter().find(|index| self.process(*index).is_some())?;
        let view = get(self.addresses(running).admin, "/admin/cluster").await?;
        let shards = view["shards"].as_array()?;
        let terms = shards.iter().map(|shard| shard["term"].as_f64().filter(|term| *term > 0.0));
        Some(terms.sum::<Option<f64>>()? / shards.len() as f64)
    }

    /// Returns the metrics of each node, if all answer.
    pub(crate) async fn metrics(&self) -> Option<Vec<String>> {
        let mut all = Vec::new();
        for index in self.members() {
            let page = probe::get(self.addresses(index).admin, "/metrics").await?;
            all.push(String::from_utf8(page.into()).ok()?);
        }
        Some(all)
    }

    /// Returns the directory for an archive of the cluster.
    pub(crate) fn archive(&self) -> PathBuf {
        self.dir.join("archive")
    }

    /// Returns the directory for the backups of the cluster.
    pub(crate) fn backups(&self) -> PathBuf {
        self.dir.join("backups")
    }

    pub(crate) fn addresses(&self, index: usize) -> Addresses {
        self.nodes[index].addresses
    }

    /// Returns the path of a node's configuration file.
    pub(crate) fn config(&self, index: usize) -> PathBuf {
        self.dir.join(format!("{}.toml", self.nodes[index].name))
    }

    /// Writes a copy of a node's configuration with one text replaced.
    pub(crate) fn edited(&self, index: usize, from: &str, to: &str) -> Result<PathBuf, String> {
        let (file, edited) = (self.config(index), self.config(index).with_extension("edited.toml"));
        let text = fs::read_to_string(&file).map_err(|error| error.to_string())?;
        assert!(text.contains(from), "{from:?} is not in {}", file.display());
        fs::write(&edited, text.replacen(from, to, 1)).map_err(|error| error.to_string())?;
        Ok(edited)
    }

    fn clock(&self, index: usize) -> PathBuf {
        self.config(index).with_extension("clock")
    }

    /// Sets the difference between a node's wall clock and the true time, in milliseconds. The node
    /// reads the file several times a second.
    pub(crate) fn set_clock(&self, index: usize, offset_ms: i64) -> Result<(), String> {
        fs::write(self.clock(index), offset_ms.to_string()).map_err(|error| error.to_string())
    }

    /// Returns an access token for the user. The token is valid for a day.
    pub(crate) fn token(user: &str) -> String {
        let user = actors::ids::UserId::parse(user).expect("valid user name");
        let tokens = rookery::auth::Tokens::new(SECRET, NAME);
        tokens.issue(&user, Duration::from_secs(86_400)).expect("valid lifetime").token
    }

    /// Returns the name and the client address of each member and spare.
    pub(crate) fn nodes(&self) -> Vec<(String, String)> {
        self.nodes
            .iter()
            .map(|node| (node.name.clone(), node.addresses.client.to_string()))
            .collect()
    }

    /// Returns the indexes of the nodes that form the cluster.
    pub(crate) fn members(&self) -> Vec<usize> {
        self.members.borrow().clone()
    }

    /// Returns a receiver of the current members.
    pub(crate) fn watch_members(&self) -> watch::Receiver<Vec<usize>> {
        self.members.subscribe()
    }

    /// Records the members after a change, and updates their configuration files. No node restarts.
    pub(crate) fn set_members(&mut self, members: Vec<usize>) -> Result<(), String> {
        self.members.send_replace(members);
        self.has_changed = true;
        self.members().into_iter().try_for_each(|index| self.configure(index))
    }

    /// Returns whether a node has joined or left.
    pub(crate) fn has_changed(&self) -> bool {
        self.has_changed
    }

    /// Returns the indexes of the nodes that can join the cluster.
    pub(crate) fn spares(&self) -> Vec<usize> {
        let members = self.members();
        (0..self.nodes.len()).filter(|index| !members.contains(index)).collect()
    }

    /// Returns the index of the node that was the last member at the start.
    pub(crate) fn last_original(&self) -> usize {
        self.nodes.len() - SPARES - 1
    }

    /// Starts a spare, which then waits to be added.
    pub(crate) fn launch_spare(&mut self, index: usize) -> Result<(), String> {
        self.install(index, Version::Newer)?;
        self.launch(index)
    }

    pub(crate) fn name(&self, index: usize) -> String {
        self.nodes[index].name.clone()
    }

    pub(crate) fn data(&self, index: usize) -> &Path {
        &self.nodes[index].data
    }

    pub(crate) fn disk(&self, index: usize) -> &FaultyDisk {
        &self.nodes[index].disk
    }

    /// Returns the program of the nodes.
    pub(crate) fn program(&self) -> &Path {
        &self.program
    }

    /// Returns the command that starts the program of the nodes.
    pub(crate) fn command(&self) -> Command {
        Command::new(&self.program)
    }

    /// Starts a node and returns before the node is ready.
    pub(crate) fn launch(&mut self, index: usize) -> Result<(), String> {
        self.launch_by(self.command(), index, &self.config(index))
    }

    /// Starts a node through a command that replaces its process by the program, and with this
    /// configuration file.
    pub(crate) fn launch_by(
        &mut self,
        mut command: Command,
        index: usize,
        config: &Path,
    ) -> Result<(), String> {
        let node = &self.nodes[index];
        let log = self.dir.join(format!("{}.log", node.name));
        if node.version == Version::Older {
            command.env("ROOKERY_LEVEL_NEWEST", level::FLOOR.to_string());
        }
        command.env("ROOKERY_CRASH_ON_SIGUSR1", "1").env("ROOKERY_LEVEL_STEADY_MS", STEADY_MS);
        command.env("ROOKERY_CLOCK_OFFSET_FILE", self.clock(index));
        node.disk.attach(&mut command);
        let process = NodeProcess::spawn(command, &node.name, config, &log);
        let process = process.map_err(|error| format!("{}: {error}", self.program.display()))?;
        self.nodes[index].process = Some(process);
        Ok(())
    }

    /// Returns the process of a node.
    pub(crate) fn process(&self, index: usize) -> Option<Pid> {
        self.nodes[index].process.as_ref().map(NodeProcess::pid)
    }

    fn signal(&mut self, index: usize, signal: Signal) {
        if let Some(process) = &mut self.nodes[index].process {
            process.signal(signal);
        }
    }

    /// Kills these nodes at the same time (SIGKILL) and waits until they have ended.
    pub(crate) fn kill(&mut self, indexes: &[usize]) {
        indexes.iter().for_each(|index| self.signal(*index, Signal::KILL));
        indexes.iter().for_each(|index| self.nodes[*index].process = None);
    }

    /// Returns the machine of a running node, with the other end of a link.
    pub(crate) fn machine(&self, index: usize, peer: usize) -> Option<Machine<'_>> {
        let (process, disk) = (self.process(index)?, &self.nodes[index].disk);
        Some(Machine { process, disk, proxy: &self.proxy, index, peer })
    }

    /// Crashes the actors of one random user on this node.
    pub(crate) fn crash_actors(&mut self, index: usize) {
        self.signal(index, Signal::USR1);
    }

    /// Stops these nodes at the same time (SIGTERM). Each must end with exit code 0.
    pub(crate) async fn terminate(&mut self, indexes: &[usize]) -> Result<(), String> {
        indexes.iter().for_each(|index| self.signal(*index, Signal::TERM));
        for index in indexes {
            let code = self.end(*index).await;
            if code != Some(0) {
                let name = self.name(*index);
                return Err(format!("node {name} stopped with exit code {code:?} instead of 0"));
            }
        }
        Ok(())
    }

    /// Waits until a node has ended by itself and returns its exit code. After the timeout, kills the
    /// node and returns `None`.
    pub(crate) async fn end(&mut self, index: usize) -> Option<i32> {
        self.nodes[index].process.take()?.ended(PATIENCE).await?.code()
    }

    /// Starts all members that are not running, including those that ended by themselves.
    pub(crate) fn launch_missing(&mut self) -> Result<(), String> {
        for index in self.members() {
            if !self.runs(index) {
                self.launch(index)?;
            }
        }
        Ok(())
    }

    /// Returns whether the process of the node is running.
    pub(crate) fn runs(&mut self, index: usize) -> bool {
        let process = self.nodes[index].process.as_mut();
        process.is_some_and(|process| process.status().is_none())
    }

    /// Returns the exit code of a node that has ended by itself. The code of a killed process is 0.
    pub(crate) fn exit_code(&mut self, index: usize) -> Option<i32> {
        let status = self.nodes[index].process.as_mut()?.status()?;
        Some(status.code().unwrap_or(0))
    }

    /// Returns whether a node takes part in the cluster, according to the node itself.
    pub(crate) async fn is_ready(&self, index: usize) -> bool {
        get(self.nodes[index].addresses.client, "/readyz").await.is_some()
    }

    /// Waits until the cluster is healthy: all nodes are ready or on probation, every shard has a
    /// leader, and all replicas are nearly up to date.
    pub(crate) async fn whole(&mut self) -> Result<(), String> {
        let mut missing = String::new();
        for _ in 0..WHOLE_WITHIN.as_millis() / 50 {
            missing = match self.missing().await {
                None => return Ok(()),
                Some(missing) => missing,
            };
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        Err(format!("the cluster is not healthy after {} s: {missing}", WHOLE_WITHIN.as_secs()))
    }

    async fn missing(&mut self) -> Option<String> {
        /// Log entries that a replica may lag behind. A shard writes about this many in a few
        /// seconds of a busy run with 64 shards.
        const FAR_BEHIND: u64 = 100;
        for index in self.members() {
            let name = self.name(index);
            if !self.runs(index) {
                return Some(format!("node {name} is not running: read {name}.log"));
            }
            let ready = self.is_ready(index).await;
            let view = get(self.nodes[index].addresses.admin, "/admin/cluster").await;
            let on_probation = |view: &Value| {
                let mut nodes = view["nodes"].as_array().into_iter().flatten();
                nodes.any(|node| node["name"] == name && node["unfit"]["recovering"] == true)
            };
            let Some(view) = view.filter(|view| ready || on_probation(view)) else {
                return Some(format!("node {name} is not ready"));
            };
            let shards = view["shards"].as_array().cloned().unwrap_or_default();
            let is_whole = |shard: &Value| {
                let replicas = shard["replicas"].as_array().map_or(&[][..], Vec::as_slice);
                let near = |replica: &Value| {
                    replica["behind"].as_u64().is_some_and(|behind| behind < FAR_BEHIND)
                        && replica["joining"] != true
                };
                let voting = replicas.iter().filter(|replica| near(replica)).count();
                shard["leader"].is_string() && voting == self.members().len().min(3)
            };
            if let Some(shard) = shards.iter().find(|shard| !is_whole(shard)) {
                return Some(format!("node {name} reports an unhealthy shard: {shard}"));
            }
            if shards.is_empty() {
                return Some(format!("node {name} reports no shards"));
            }
        }
        None
    }

    /// Flips bytes in the middle of the largest journal file of a stopped node. Returns the path of
    /// the file.
    pub(crate) fn corrupt(&self, index: usize, rng: &mut SimRng) -> Option<PathBuf> {
        let journal = self.data(index).join("journal");
        let files = fs::read_dir(journal).ok()?.flatten().map(|entry| entry.path());
        let logs = files.filter(|path| path.extension().is_some_and(|name| name == "raftlog"));
        let size = |path: &PathBuf| fs::metadata(path).map_or(0, |meta| meta.len());
        let file = logs.max_by_key(size)?;
        let mut bytes = fs::read(&file).ok()?;
        let used = bytes.iter().rposition(|byte| *byte != 0).filter(|used| *used > 4_096)?;
        for _ in 0..16 {
            let at = used / 4 + rng.below(used / 4);
            bytes[at] ^= 0x5A;
        }
        fs::write(&file, bytes).ok()?;
        Some(file)
    }
}

/// Returns the JSON body of a successful response, or `Null` if the body is not JSON.
async fn get(address: SocketAddr, path: &str) -> Option<Value> {
    probe::get(address, path).await.map(|body| serde_json::from_slice(&body).unwrap_or_default())
}
