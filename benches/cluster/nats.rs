//! NATS JetStream: runs three servers for comparison, if the program is installed.
//!
//! Owns      its own ports on loopback, and its directory.
//! Promises  three replicas, which flush each write before they confirm it.
//! Never     uses a service of the system, its configuration or its data.

mod client;
mod group;
mod pairs;
mod user;

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::Context;
use tempfile::TempDir;
use testkit::cluster::ports::Block;

use self::client::Client;
use crate::Stage;
use crate::load::Load;

/// First version with `sync_interval: always`.
const OLDEST: [u32; 2] = [2, 10];
/// Maximum number of starts. A new cluster sometimes finds "no suitable peers" for its stream.
const STARTS_MAX: usize = 5;
/// Maximum time from a start to the stream, which normally takes two seconds.
const STREAM_WITHIN: Duration = Duration::from_secs(10);

/// Copies of the users' acknowledged positions. Their number decides the throughput.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Positions {
    /// Three copies in memory: the quickest setting that survives the loss of a server.
    Replicated,
    /// One copy in memory.
    Volatile,
}

/// Running servers.
pub(crate) struct Nats {
    addresses: Vec<SocketAddr>,
    servers: Vec<Child>,
    dir: TempDir,
    _ports: Block,
}

/// Returns the version of the program. Fails if that version cannot flush each write.
pub(crate) fn version(program: &Path) -> anyhow::Result<String> {
    let output = String::from_utf8(Command::new(program).arg("--version").output()?.stdout)?;
    let version = output.trim().trim_start_matches("nats-server: v");
    anyhow::ensure!(
        version.split('.').map_while(|part| part.parse::<u32>().ok()).ge(OLDEST),
        "`nats-server` {version} cannot flush each write; install 2.10 or newer"
    );
    Ok(version.to_owned())
}

impl Nats {
    /// Starts the servers, and creates their stream.
    pub(crate) async fn start(stage: &Stage, program: &Path) -> anyhow::Result<Self> {
        let stream = serde_json::json!({
            "name": "chat", "subjects": ["mailbox.*"], "storage": "file", "num_replicas": 3,
        });
        let mut last_words = String::new();
        for _ in 0..STARTS_MAX {
            let nats = Self::launch(stage, program)?;
            let created = Client::request(nats.addresses[0], "STREAM.CREATE.chat", &stream);
            if let Ok(Ok(())) = tokio::time::timeout(STREAM_WITHIN, created).await {
                return Ok(nats);
            }
            last_words = nats.last_words();
            stage.say("NATS has not created its stream; starting new servers");
        }
        anyhow::bail!("NATS cannot create a stream; its last log line is `{last_words}`")
    }

    /// Returns the messages per second, and p50 and p99 of the delivery time in ms.
    pub(crate) async fn measure(
        &self,
        positions: Positions,
        load: Load,
        seconds: f64,
    ) -> anyhow::Result<[f64; 3]> {
        let servers = &self.addresses;
        let values = match load.group {
            Some(members) => group::measure(servers, positions, load, members, seconds).await,
            None => pairs::measure(servers, positions, load, seconds).await,
        };
        values.with_context(|| format!("NATS failed after the log line `{}`", self.last_words()))
    }

    /// Starts the servers, and returns before they are ready.
    fn launch(stage: &Stage, program: &Path) -> anyhow::Result<Self> {
        let (dir, ports) = (TempDir::with_prefix_in("nats-", &stage.out)?, Block::reserve());
        let nodes: Vec<_> = ports.nodes().take(3).collect();
        let routes: Vec<_> = nodes.iter().map(|node| format!("nats://{}", node.link)).collect();
        let addresses = nodes.iter().map(|node| node.client).collect();
        let mut nats = Self { addresses, servers: Vec::new(), dir, _ports: ports };
        let log = fs::File::create(nats.dir.path().join("log"))?;
        for (name, node) in ('a'..).zip(&nodes) {
            let settings = serde_json::json!({
                "server_name": name,
                "listen": node.client,
                "jetstream": {"store_dir": name, "sync_interval": "always"},
                "cluster": {"name": "bench", "listen": node.link, "routes": routes},
            });
            let config = nats.dir.path().join(format!("{name}.conf"));
            fs::write(&config, format!("{settings:#}\n"))?;
            let mut command = Command::new(program);
            command.arg("--config").arg(config).current_dir(nats.dir.path());
            command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log.try_clone()?);
            nats.servers.push(command.spawn().context("cannot start `nats-server`")?);
        }
        Ok(nats)
    }

    fn last_words(&self) -> String {
        let log = fs::read_to_string(self.dir.path().join("log")).unwrap_or_default();
        log.lines().last().unwrap_or_default().to_owned()
    }
}

impl Drop for Nats {
    /// Kills the servers at once, because their directory is deleted next.
    fn drop(&mut self) {
        for server in &mut self.servers {
            let _already_ended = server.kill().and_then(|()| server.wait());
        }
    }
}
