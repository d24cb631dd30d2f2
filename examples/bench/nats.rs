//! NATS JetStream: runs three servers for comparison, if the program is installed.
//!
//! Owns      its own ports on loopback, and its directory.
//! Promises  three replicas, which flush each write before they confirm it.
//! Never     uses a service of the system, its configuration or its data.

mod client;
mod pairs;

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::Context;
use tempfile::TempDir;
use testkit::cluster::ports::Block;

use crate::Stage;
use crate::load::Load;

/// First version with `sync_interval: always`.
const OLDEST: [u32; 2] = [2, 10];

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
    /// Starts the servers, and returns before they are ready.
    pub(crate) fn start(stage: &Stage, program: &Path) -> anyhow::Result<Self> {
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

    /// Returns the receipts per second, and p50 and p99 of the delivery time at a fixed rate in ms.
    pub(crate) async fn measure(
        &self,
        positions: Positions,
        load: Load,
        seconds: f64,
    ) -> anyhow::Result<[f64; 3]> {
        pairs::measure(&self.addresses, positions, load, seconds).await.with_context(|| {
            let log = fs::read_to_string(self.dir.path().join("log")).unwrap_or_default();
            format!("NATS failed after the log line `{}`", log.lines().last().unwrap_or_default())
        })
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
