//! `rookery dev`: runs a development cluster on this machine, one process for each node.
//!
//! Promises  one line `ready <url> …` on standard output when every shard has a leader and every
//!           node is ready; all nodes stop when `dev` is stopped or killed.
//! Never     restarts a failed node, because users want to observe failures.

mod demo;
mod layout;
mod processes;

use std::time::Duration;

use rookery::admin::{AdminTokens, leaderless};
use rookery::config::{Config, Node};
use rustix::process::Signal;

pub(crate) use layout::DevLayout;

use super::admin::{cluster_view, http};
use super::output::plural;
use super::signals::StopSignals;
use super::{Failure, Outcome, block_on, say};
use processes::{Exit, Processes, ending};

/// Time between two readiness checks.
const POLL: Duration = Duration::from_millis(50);

/// Timeout of one request of a readiness check.
const POLL_WITHIN: Duration = Duration::from_secs(1);

/// Time between two messages about a cluster that is not ready yet.
const PATIENCE: Duration = Duration::from_secs(10);

/// Time that a node has to stop after its `drain_timeout`.
const STOP_GRACE: Duration = Duration::from_secs(10);

/// Runs the cluster until SIGTERM or Ctrl-C.
pub(crate) fn run(layout: &DevLayout, nodes: Option<u16>, fresh: bool, empty: bool) -> Outcome {
    let _lock = layout.lock()?;
    if fresh {
        layout.clear()?;
    }
    let demo = if empty { Vec::new() } else { demo::accounts() };
    let config = layout.configuration(nodes, &demo)?;
    layout.check_ports(&config)?;
    block_on(async {
        let mut signals = StopSignals::listen()
            .map_err(|error| Failure::new(format!("cannot install signal handlers: {error}")))?;
        let mut cluster = DevCluster { layout, config: &config, processes: Processes::default() };
        let ended = match cluster.start_all() {
            Ok(()) => cluster.watch(&mut signals).await,
            failed => failed,
        };
        cluster.stop(&mut signals).await;
        cluster.report_others().await;
        ended
    })
}

struct DevCluster<'a> {
    layout: &'a DevLayout,
    config: &'a Config,
    processes: Processes,
}

impl<'a> DevCluster<'a> {
    fn start_all(&mut self) -> Outcome {
        for node in &self.config.nodes {
            let name = &node.name;
            let log = self.layout.log_file(name);
            self.processes.start(name, &self.layout.config_file(), &log).map_err(|error| {
                Failure::new(format!("cannot start node {name} (log {}): {error}", log.display()))
            })?;
            eprintln!("node {name}: {}, log {}", node.url, log.display());
        }
        Ok(())
    }

    /// Watches the nodes until SIGTERM or Ctrl-C. Fails if the cluster cannot become ready.
    async fn watch(&mut self, signals: &mut StopSignals) -> Outcome {
        let started = actors::clock::monotonic();
        let mut waiting = tokio::time::interval(POLL);
        waiting.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut ready = false;
        let mut complained = 1;
        loop {
            let running = self.running();
            let probe = async {
                waiting.tick().await;
                not_ready_reason(&running).await
            };
            tokio::select! {
                () = signals.received() => return Ok(()),
                exit = self.processes.exited() => self.report_exit(&exit, ready)?,
                reason = probe, if !ready => match reason {
                    None => {
                        self.write_demo().await;
                        self.announce();
                        ready = true;
                    }
                    Some(reason) if started.elapsed() >= PATIENCE * complained => {
                        eprintln!("not ready after {} s: {reason}", started.elapsed().as_secs());
                        complained += 1;
                    }
                    Some(_) => {}
                },
            }
        }
    }

    fn running(&self) -> Vec<&'a Node> {
        self.config.nodes.iter().filter(|node| self.processes.runs(&node.name)).collect()
    }

    /// Writes the conversations of the demonstration, if the cluster is new and offers it.
    async fn write_demo(&self) {
        if self.config.http.demo_accounts.is_empty() {
            return;
        }
        let urls: Vec<String> = self.config.nodes.iter().map(|node| node.url.clone()).collect();
        if let Err(error) = demo::write(&urls).await {
            eprintln!("the conversations of the demonstration are incomplete: {error}");
        }
    }

    fn announce(&self) {
        if rookery::IS_UNOPTIMISED {
            eprintln!(
                "this build is unoptimised; for full speed, use `cargo run --release -- dev`"
            );
        }
        if let Some(warning) = rookery::pages::warning(self.config.http.chat_files.as_deref()) {
            eprintln!("warning: {warning}");
        }
        if let Some(node) = self.config.nodes.first().filter(|_| self.config.http.chat) {
            eprintln!("open {}", self.config.auth.page_url(node));
        }
        let urls: Vec<&str> = self.config.nodes.iter().map(|node| node.url.as_str()).collect();
        say(format_args!("ready {}", urls.join(" ")));
        let admin: Vec<String> = self.config.nodes.iter().map(|node| node.admin_url()).collect();
        // A token of the user's own choice stays out of the output: it can be valid elsewhere, too.
        if let Some(url) = admin.first().filter(|_| self.config.admin.token.is_none()) {
            eprintln!("manage people: {url}/#people/{}", AdminTokens::of(self.config).newest());
        }
        eprintln!("admin addresses: {}; Ctrl-C stops all nodes", admin.join(" "));
    }

    /// Reports a node that ended. Fails if the cluster was not ready and has lost its majority.
    fn report_exit(&self, exit: &Exit, ready: bool) -> Outcome {
        let (name, log) = (&exit.name, self.layout.log_file(&exit.name));
        let how = ending(&exit.status);
        eprintln!("node {name} (pid {}) {how}; log: {}", exit.pid, log.display());
        if !ready && self.processes.count() <= self.config.nodes.len() / 2 {
            eprint!("{}", layout::tail(&log));
            let code = exit.status.as_ref().ok().and_then(std::process::ExitStatus::code);
            let code = code.and_then(|code| u8::try_from(code).ok()).filter(|code| *code != 0);
            return Err(Failure::with_code(
                code.unwrap_or(1),
                format!("the cluster did not start: node {name} {how}; see its log above"),
            ));
        }
        eprintln!("restart node {name} with: {}", self.layout.start_command(name));
        Ok(())
    }

    /// Reports the nodes that keep running because they were started with `dev start`.
    async fn report_others(&self) {
        for node in &self.config.nodes {
            if let Ok((_, view)) = cluster_view::ask(&node.admin_url(), None, POLL_WITHIN).await {
                let known = view.nodes.iter().find(|known| known.name == node.name);
                let pid = known.and_then(|known| known.pid);
                let pid = pid.map_or_else(String::new, |pid| format!(" (pid {pid})"));
                eprintln!("node {}{pid} keeps running: stop it where it was started", node.name);
            }
        }
    }

    /// Stops all nodes. Kills the remaining ones after a timeout or at a second signal.
    async fn stop(&mut self, signals: &mut StopSignals) {
        if self.processes.count() == 0 {
            return;
        }
        eprintln!("stopping {}", plural(self.processes.count(), "node"));
        self.processes.signal(Signal::TERM);
        let deadline = tokio::time::sleep(self.config.process.drain_timeout + STOP_GRACE);
        tokio::pin!(deadline);
        let mut forced = false;
        while self.processes.count() > 0 {
            tokio::select! {
                _ = self.processes.exited() => {}
                () = signals.received(), if !forced => forced = true,
                () = &mut deadline, if !forced => forced = true,
            }
            if forced && self.processes.count() > 0 {
                eprintln!("killing {}", plural(self.processes.count(), "node"));
                self.processes.signal(Signal::KILL);
            }
        }
    }
}

/// Returns the reason why the cluster is not ready, or `None` if it is. Only running nodes are
/// checked.
async fn not_ready_reason(running: &[&Node]) -> Option<String> {
    let mut unled = None;
    let mut silent = Vec::new();
    for node in running {
        match cluster_view::ask(&node.admin_url(), None, POLL_WITHIN).await {
            Ok((_, view)) if view.shards.is_empty() => silent.push(node.name.as_str()),
            Ok((_, view)) if leaderless(&view) == 0 => {}
            Ok((_, view)) => unled = Some((&node.name, leaderless(&view))),
            Err(_) => silent.push(node.name.as_str()),
        }
    }
    if !silent.is_empty() {
        return Some(format!("no answer from {}", silent.join(", ")));
    }
    if let Some((name, count)) = unled {
        return Some(format!("node {name} reports {count} shards without a leader"));
    }
    for node in running {
        match http::get(&node.url, "/readyz", POLL_WITHIN).await {
            Ok((status, _)) if status.is_success() => {}
            _ => return Some(format!("node {} is not ready", node.name)),
        }
    }
    None
}
