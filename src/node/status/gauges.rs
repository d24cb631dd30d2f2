//! Gauges: measures the node and its view of the cluster, and reports selected metrics to the other
//! nodes. So each node can show the figures of all.

use std::fs;

use actors::disk_waits::{self, Operation};
use actors::facts::{self, Metrics};
use actors::ids::Timestamp;
use actors::map::ClusterMap;
use actors::shard::worker::ShardStatus;
use actors::store::Journal;
use actors::{ActorKind, clock};
use rustix::process::{Resource, getrlimit};
use rustix::time::{ClockId, clock_gettime};

use super::{View, lock};
use crate::admin::{self, ClusterView, MetricsView, Recorder, StatusSource};
use crate::log_queue;

impl View {
    /// Updates the gauges that only this node can measure.
    pub(super) fn record(&self, own: &[ShardStatus], journal: &Journal) {
        let leads = own.iter().filter(|shard| shard.role.leads).count();
        metrics::gauge!("rookery_shards_led").set(number(leads));
        metrics::gauge!("rookery_sessions").set(number(self.registry.sockets()));
        metrics::gauge!("rookery_mailboxes").set(number(own.iter().map(|s| s.mailboxes).sum()));
        let bytes = own.iter().map(|shard| shard.state_bytes).sum();
        metrics::gauge!("rookery_state_bytes").set(number(bytes));
        let crashed = self.registry.crashed();
        metrics::counter!("rookery_sessions_crashed_total").absolute(crashed);
        let (stats, disk) = (journal.stats(), disk_waits::read());
        let slowest = stats.write_p99.max(disk.of(Operation::Flush));
        metrics::gauge!("rookery_journal_write_p99_seconds").set(slowest.as_secs_f64());
        metrics::counter!("rookery_journal_bytes_total").absolute(stats.bytes);
        metrics::counter!("rookery_journal_entries_total").absolute(stats.entries);
        metrics::counter!("rookery_journal_flushes_total").absolute(stats.batches);
        for peer in self.router.links().map(|links| links.status()).unwrap_or_default() {
            // Programs from before version 0.2 know the number of the node, people its name.
            let labels = [("node", peer.node.to_string()), ("peer", self.name(peer.node))];
            metrics::gauge!("rookery_link_up", &labels).set(f64::from(peer.up));
            metrics::counter!("rookery_link_too_long_total", &labels).absolute(peer.too_long);
            metrics::counter!("rookery_link_reaped_total", &labels).absolute(peer.reaped);
            if let Some(rtt) = peer.rtt.filter(|_| peer.up) {
                let name = self.name(peer.node);
                metrics::gauge!("rookery_link_rtt_seconds", "peer" => name).set(rtt.as_secs_f64());
            }
        }
        for kind in ActorKind::all() {
            metrics::gauge!("rookery_actors", "kind" => kind.name()).set(number64(kind.running()));
            metrics::counter!("rookery_actor_failures_total", "kind" => kind.name())
                .absolute(kind.failures());
        }
        self.record_shards(own);
        self.record_damage();
        self.record_fitness(&disk);
        self.record_process();
        self.certificates.record();
    }

    /// Updates the gauges for the replicas, the level and the clock.
    fn record_shards(&self, own: &[ShardStatus]) {
        let behind = |shard: &ShardStatus| {
            let matched = shard.progress.iter().map(|(_, matched, _)| *matched).min();
            shard.last.saturating_sub(matched.unwrap_or(shard.last))
        };
        let lag = own.iter().filter(|shard| shard.role.leads).map(behind).max();
        metrics::gauge!("rookery_replica_lag_entries").set(number64(lag.unwrap_or_default()));
        let waiting = own.iter().map(|shard| shard.outbox_bytes).sum();
        metrics::gauge!("rookery_outbox_bytes").set(number(waiting));
        // Each election begins a new term.
        let terms = own.iter().map(|shard| shard.role.term).sum();
        metrics::counter!("rookery_elections_total").absolute(terms);
        if let Some(level) = own.iter().map(|shard| shard.level).min() {
            metrics::gauge!("rookery_level").set(f64::from(level));
        }
        let (own_clock, agreed) = (clock::wall(), self.router.agreed());
        let offset = own_clock.since(agreed).as_secs_f64() - agreed.since(own_clock).as_secs_f64();
        metrics::gauge!("rookery_clock_offset_seconds").set(offset);
    }

    fn record_damage(&self) {
        let (map, report) = (self.router.map(), self.router.fact_of(self.me, facts::DAMAGE));
        let report = report.unwrap_or_default();
        let own = map.placement.keys().filter(|shard| map.keeps(self.me, **shard));
        let damaged = own.filter(|shard| report.is_damaged(**shard)).count();
        metrics::gauge!("rookery_damaged_replicas").set(number(damaged));
        metrics::gauge!("rookery_diverged_replicas").set(number(report.diverged.len()));
        metrics::counter!("rookery_damage_found_total").absolute(report.found);
        let scrubbed_at = report.scrubbed_at.unwrap_or_default();
        metrics::gauge!("rookery_scrub_end_seconds").set(number64(scrubbed_at.0 / 1000));
    }

    /// Updates the gauges for memory, disk and start time of the process.
    fn record_process(&self) {
        let started = Timestamp(self.started.0 / 1000);
        metrics::gauge!("process_start_time_seconds").set(number64(started.0));
        let version = env!("CARGO_PKG_VERSION");
        metrics::gauge!("rookery_build_info", "version" => version).set(1.0);
        metrics::counter!("rookery_log_dropped_lines_total").absolute(log_queue::dropped());
        if let Some(open) = open_files() {
            metrics::gauge!("process_open_fds").set(number64(open));
        }
        if let Some(most) = getrlimit(Resource::Nofile).current {
            metrics::gauge!("process_max_fds").set(number64(most));
        }
        // Whole seconds, as counters are integers.
        let used = clock_gettime(ClockId::ProcessCPUTime).tv_sec;
        metrics::counter!("process_cpu_seconds_total").absolute(used.unsigned_abs());
        if let Some(bytes) = resident_bytes() {
            metrics::gauge!("process_resident_memory_bytes").set(number64(bytes));
        }
        let budget = self.config.storage.memory_budget;
        metrics::gauge!("rookery_memory_budget_bytes").set(number64(budget));
        if let Ok(disk) = rustix::fs::statvfs(&self.node.data) {
            let bytes = |blocks: u64| number64(blocks.saturating_mul(disk.f_frsize));
            metrics::gauge!("rookery_disk_free_bytes").set(bytes(disk.f_bavail));
            metrics::gauge!("rookery_disk_size_bytes").set(bytes(disk.f_blocks));
        }
    }

    /// Updates the gauges of the whole cluster, and reports selected metrics to the other nodes.
    pub(super) fn report(&self) {
        let view = self.cluster();
        lock(&self.outages).observe(&view);
        let draining = f64::from(u8::from(self.router.is_draining()));
        metrics::gauge!("rookery_draining").set(draining);
        metrics::gauge!("rookery_shards_without_leader").set(number(admin::leaderless(&view)));
        metrics::gauge!("rookery_shards_at_risk").set(number(admin::at_risk(&view)));
        let metrics: Metrics = (clock::wall(), self.recorder.selected());
        self.router.report_metrics(&metrics);
        *lock(&self.metrics) = metrics;
    }

    /// Adds the last metrics of all reachable nodes.
    pub(super) fn add_metrics(&self, map: &ClusterMap, view: &mut ClusterView) {
        let mut all = self.router.metrics();
        all.insert(self.me, lock(&self.metrics).clone());
        for (id, node) in map.nodes.keys().zip(&mut view.nodes) {
            let metrics = all.remove(id);
            node.metrics = metrics
                .map(|(at, values)| MetricsView { at: at.0, values: values.into_iter().collect() });
        }
    }

    /// Returns the recorder of all metrics.
    pub(in crate::node) const fn recorder(&self) -> &Recorder {
        &self.recorder
    }
}

/// Returns the number of open files, if the system reports it as the size of their directory.
fn open_files() -> Option<u64> {
    fs::metadata("/proc/self/fd").ok().map(|files| files.len()).filter(|count| *count > 0)
}

/// Returns the memory of the process, if the system reports it.
fn resident_bytes() -> Option<u64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kib: u64 = line.trim().trim_end_matches("kB").trim().parse().ok()?;
    Some(kib * 1024)
}

#[expect(clippy::cast_precision_loss, reason = "a gauge")]
fn number(count: usize) -> f64 {
    count as f64
}

#[expect(clippy::cast_precision_loss, reason = "a gauge")]
const fn number64(count: u64) -> f64 {
    count as f64
}
