//! Accounts: memory, cost of a message, start and catching up, by the number of accounts.

mod population;

use std::time::Duration;

use actors::clock;
use anyhow::Context;

use crate::crowd::Crowd;
use crate::figures::{Figure, Found, Goal, short};
use crate::nodes::Nodes;
use crate::usage::{CHECKPOINTED, GIB, KIB, MIB, Usage};
use crate::{Stage, machine};

/// Maximum number of connected users: two nodes accept them with default settings.
const CONNECTED_MAX: u64 = 36_000;
/// Index of the node that is absent for a while.
const ABSENT: usize = 2;
/// Maximum time for a start, and for catching up.
const PATIENCE: Duration = Duration::from_secs(900);
/// Free disk space that a run needs, in bytes: a fixed part, and a part for each account.
const DISK: (f64, f64) = (3.0 * GIB, 12.0 * KIB);
/// Available memory that a run needs, in the same form.
const MEMORY: (f64, f64) = (2.0 * GIB, 5.0 * KIB);

/// Measurement with one number of accounts.
struct Run<'a> {
    stage: &'a Stage,
    accounts: usize,
    /// Messages per second of all users.
    rate: u32,
    nodes: Nodes,
    figures: Vec<Figure>,
    /// Figures that should not depend on the number of accounts.
    costs: Vec<(&'static str, f64)>,
}

pub(super) async fn accounts(stage: &Stage) -> anyhow::Result<Found> {
    check_room(stage)?;
    let (mut found, mut costs) = (Found::default(), Vec::new());
    for &accounts in &stage.accounts {
        let nodes = Nodes::start(stage, 3).await?.with_patience(PATIENCE);
        let rate = if stage.quick { 100 } else { 500 };
        let mut run = Run { stage, accounts, rate, nodes, figures: Vec::new(), costs: Vec::new() };
        if let Err(error) = run.measure().await {
            anyhow::bail!("{error:#}; last lines of the logs: {}", run.nodes.last_words());
        }
        found.figures.extend(run.figures);
        costs.push((short(accounts as f64), run.costs));
    }
    if let [.., (fewer, small), (more, large)] = &costs[..] {
        for ((what, small), (_, large)) in small.iter().zip(large) {
            let what = format!("{more} against {fewer} accounts: {what}");
            found.figures.push(Figure::new(what, "×", vec![large / small]).goal(Goal::AtMost(1.5)));
        }
    }
    Ok(found)
}

/// Refuses a run that would fill the disk or the memory.
fn check_room(stage: &Stage) -> anyhow::Result<()> {
    let accounts = *stage.accounts.last().context("--accounts needs a number")? as f64;
    let disk = rustix::fs::statvfs(&stage.out)?;
    for (what, (fixed, each), free) in [
        ("disk space in --out", DISK, disk.f_bavail as f64 * disk.f_frsize as f64),
        ("memory", MEMORY, machine::available_memory().unwrap_or(f64::INFINITY)),
    ] {
        let needed = fixed + each * accounts;
        anyhow::ensure!(
            free >= needed,
            "{} accounts need {} GiB of {what}, but {} GiB are free: make room, or lower --accounts",
            short(accounts),
            short(needed / GIB),
            short(free / GIB)
        );
    }
    Ok(())
}

impl Run<'_> {
    async fn measure(&mut self) -> anyhow::Result<()> {
        self.fill().await?;
        self.restart().await?;
        let count = usize::try_from(self.stage.users(CONNECTED_MAX))?.min(self.accounts);
        anyhow::ensure!(count > 1, "too few users can connect: raise `ulimit -Hn`");
        let users = rand::seq::index::sample(&mut rand::rng(), self.accounts, count).into_vec();
        self.stage.say("connecting users");
        let mut crowd = Crowd::connect(&self.nodes, &users).await?;
        self.add("connected", "users", count as f64);
        tokio::time::sleep(CHECKPOINTED).await;
        self.traffic(&mut crowd).await?;
        self.absence(&mut crowd).await?;
        self.memory("at the end").await
    }

    async fn fill(&mut self) -> anyhow::Result<()> {
        let begin = clock::monotonic();
        population::create(self.stage, &self.nodes, self.accounts).await?;
        self.add("time to fill the nodes", "s", begin.elapsed().as_secs_f64());
        tokio::time::sleep(CHECKPOINTED).await;
        self.add("data directory of a node", "MiB", self.nodes.disk_bytes(0) as f64 / MIB);
        self.memory("after filling").await
    }

    /// Restarts all nodes, so that each run begins with all mailboxes on disk.
    async fn restart(&mut self) -> anyhow::Result<()> {
        self.stage.say("restarting all nodes");
        self.nodes.stop_all().await?;
        let begin = clock::monotonic();
        for index in 0..self.nodes.count() {
            self.nodes.launch(self.stage, index)?;
        }
        let served = self.nodes.ready().await?;
        self.add("start of all nodes", "s", (served - begin).as_secs_f64());
        Ok(())
    }

    async fn traffic(&mut self, crowd: &mut Crowd) -> anyhow::Result<()> {
        let (rate, seconds) = (self.rate, if self.stage.quick { 3 } else { 30 });
        self.stage.say(&format!("{rate} msg/s for {seconds} s"));
        let before = Usage::mean(&self.nodes).await?;
        let latency = crowd.random_traffic(self.accounts, rate, seconds).await?;
        self.memory("under load").await?;
        tokio::time::sleep(CHECKPOINTED).await;
        let each = Usage::mean(&self.nodes).await?.since(before, f64::from(rate * seconds));
        for (what, quantile) in [("check mark, p50", 0.5), ("check mark, p99", 0.99)] {
            self.add(what, "ms", latency.value_at_quantile(quantile) as f64 / 1e3);
        }
        self.add("Raft log for a message", "entries", each.entries);
        self.add("journal of a node for a message", "KiB", each.journal / KIB);
        self.add_cost("written by a node for a message", "KiB", each.written() / KIB);
        self.add_cost("CPU time of a node for a message", "µs", each.cpu_seconds * 1e6);
        Ok(())
    }

    /// The traffic ends before the node returns, so all work of that node is for catching up.
    async fn absence(&mut self, crowd: &mut Crowd) -> anyhow::Result<()> {
        let (rate, seconds) = (self.rate, self.stage.absence);
        self.stage.say(&format!("one node is killed; {rate} msg/s for {seconds} s"));
        self.nodes.kill(ABSENT);
        crowd.random_traffic(self.accounts, rate, seconds).await?;
        let begin = clock::monotonic();
        self.nodes.launch(self.stage, ABSENT)?;
        self.nodes.caught_up(ABSENT).await?;
        self.add_cost("time to start and catch up", "s", begin.elapsed().as_secs_f64());
        tokio::time::sleep(CHECKPOINTED).await;
        let usage = Usage::of(&self.nodes, ABSENT).await?;
        self.add_cost("written to catch up", "MiB", usage.written() / MIB);
        self.add_cost("CPU time to start and catch up", "s", usage.cpu_seconds);
        let copied = self.nodes.log(ABSENT)?.matches("checkpoint installed").count();
        self.add("copied whole to catch up", "shards", copied as f64).goal =
            Some(Goal::AtMost(0.0));
        Ok(())
    }

    /// Adds the memory of the fullest node.
    async fn memory(&mut self, when: &str) -> anyhow::Result<()> {
        let counted = self.nodes.metric_max("rookery_state_bytes").await?;
        let budget = self.nodes.metric_max("rookery_memory_budget_bytes").await?;
        let resident = self.nodes.metric_max("process_resident_memory_bytes").await?;
        self.add(&format!("counted memory {when}"), "× the budget", counted / budget).goal =
            Some(Goal::AtMost(1.25));
        self.add(&format!("resident memory of a node {when}"), "MiB", resident / MIB);
        let peak = self.nodes.peak_memory()? as f64;
        self.add(&format!("peak memory of a node since its start, {when}"), "MiB", peak / MIB);
        Ok(())
    }

    fn add_cost(&mut self, what: &'static str, unit: &'static str, value: f64) {
        self.costs.push((what, value));
        self.add(what, unit, value);
    }

    /// Adds a figure and prints it at once, because a run takes minutes.
    fn add(&mut self, what: &str, unit: &'static str, value: f64) -> &mut Figure {
        let what = format!("{} accounts: {what}", short(self.accounts as f64));
        self.stage.say(&format!("{what}: {} {unit}", short(value)));
        self.figures.push_mut(Figure::new(what, unit, vec![value]))
    }
}
