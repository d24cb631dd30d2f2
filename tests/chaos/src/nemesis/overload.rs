//! Overload: all nodes lack CPU time while recorded senders offer more than the cluster can take.
//!
//! The checker judges order, loss and duplicates. This module judges wasted work, by counts for each
//! message instead of rates. An election justifies a retry, so each one raises the limits.

use std::time::Duration;

use rustix::process::Pid;
use testkit::cluster::cpu_limit::CpuLimit;
use testkit::cluster::probe::metric;
use testkit::costs::processor_seconds;
use testkit::deadline::eventually;
use tokio::time::sleep;

use super::{COPIES, Nemesis};
use crate::client::{FLOOD_BODY_BYTES, Traffic};
use crate::cluster::Cluster;

/// Duration of the CPU limit and of the flood.
const LASTS: Duration = Duration::from_secs(20);
/// Duration of one measurement of idle nodes.
const IDLE: Duration = Duration::from_secs(1);
/// Share of a core that a node gets beyond its idle work, which depends on the build. With half
/// of it, elections dominate.
const SPARE_SHARE: f64 = 0.04;
/// Maximum journal bytes of a replica for each body byte. The two mailboxes need about 2.1.
const JOURNAL_FACTOR_MAX: f64 = 3.15;
/// Maximum refusals of delivered messages, for each message.
const REFUSALS_MAX: f64 = 0.5;

/// Counters of the cluster and its clients.
#[derive(Clone, Copy)]
struct Work {
    messages: f64,
    journal_bytes: f64,
    refusals_after_delivery: f64,
    /// Mean Raft term of the shards.
    terms: f64,
}

impl Nemesis {
    /// Floods starved nodes, and waits until all messages have their reply and are delivered.
    pub(super) async fn overload(&mut self, cluster: &Cluster) -> Result<(), String> {
        let nodes: Vec<Pid> =
            cluster.members().into_iter().filter_map(|index| cluster.process(index)).collect();
        self.traffic.send_replace(Traffic::Paused);
        self.outlast(Duration::ZERO).await?;
        // A checkpoint of the earlier traffic can disturb one measurement.
        let share = cpu_share(&nodes).await.min(cpu_share(&nodes).await) + SPARE_SHARE;
        let before = self.work(cluster).await?;

        let limit = CpuLimit::start(nodes.iter().copied(), share);
        self.traffic.send_replace(Traffic::Flood);
        sleep(LASTS).await;
        self.traffic.send_replace(Traffic::Paused);
        drop(limit);
        self.drain_backlog().await?;
        // Nodes update their metrics once a second.
        sleep(IDLE).await;

        let work = self.work(cluster).await?.since(before);
        println!("overload at {:.1} % of a core: {}", 100.0 * share, work.describe());
        if work.is_wasteful() {
            self.findings.push(format!("fault {} wasted work: {}", self.done, work.describe()));
        } else if (Work { terms: 0.0, ..work }).is_wasteful() {
            self.recorder.excuse("wasted work after elections");
        }
        self.traffic.send_replace(Traffic::Usual);
        Ok(())
    }

    /// Waits until all messages have arrived. A slow machine gets more time while check marks come.
    async fn drain_backlog(&self) -> Result<(), String> {
        loop {
            let before = self.recorder.progress().volume();
            let drained = self.outlast(Duration::ZERO).await;
            if drained.is_ok() || self.recorder.progress().volume() == before {
                return drained;
            }
            self.recorder.excuse("slow backlog after an overload");
        }
    }

    async fn work(&self, cluster: &Cluster) -> Result<Work, String> {
        let terms = eventually("all shards have a leader", || cluster.mean_term()).await;
        let pages = eventually("all nodes answer", || cluster.metrics()).await;
        let journals: Option<f64> =
            pages.iter().map(|page| metric(page, "rookery_journal_bytes_total")).sum();
        let progress = self.recorder.progress();
        Ok(Work {
            messages: progress.count() as f64,
            journal_bytes: journals.ok_or("a node does not count the bytes of its journal")?,
            refusals_after_delivery: progress.refusals_after_delivery() as f64,
            terms,
        })
    }
}

impl Work {
    fn since(self, before: Self) -> Self {
        Self {
            messages: self.messages - before.messages,
            journal_bytes: self.journal_bytes - before.journal_bytes,
            refusals_after_delivery: self.refusals_after_delivery - before.refusals_after_delivery,
            terms: self.terms - before.terms,
        }
    }

    /// Returns the name, the value for each message and the limit of each cost. An election in
    /// every shard may cost each message one refusal, and one more write for both mailboxes.
    fn costs(self) -> [(&'static str, f64, f64); 2] {
        let bodies = self.journal_bytes / (COPIES * FLOOD_BODY_BYTES) as f64;
        [
            ("bodies in a journal", bodies, JOURNAL_FACTOR_MAX + 2.0 * self.terms),
            ("refusals after delivery", self.refusals_after_delivery, REFUSALS_MAX + self.terms),
        ]
        .map(|(name, count, limit)| (name, count / self.messages, limit))
    }

    fn is_wasteful(self) -> bool {
        self.costs().iter().any(|(_, value, limit)| value > limit)
    }

    fn describe(self) -> String {
        let costs = self
            .costs()
            .map(|(name, value, limit)| format!("{value:.2} {name} (limit {limit:.2})"));
        format!("{} messages, each with {}", self.messages, costs.join(" and "))
    }
}

/// Measures the mean share of a core that the nodes use.
pub(super) async fn cpu_share(nodes: &[Pid]) -> f64 {
    let before = cpu_seconds(nodes);
    sleep(IDLE).await;
    (cpu_seconds(nodes) - before) / IDLE.as_secs_f64()
}

/// Returns the mean CPU time of the nodes so far.
pub(super) fn cpu_seconds(nodes: &[Pid]) -> f64 {
    let of = |node: &Pid| processor_seconds(node.as_raw_pid().cast_unsigned()).unwrap_or_default();
    nodes.iter().map(of).sum::<f64>() / nodes.len() as f64
}
