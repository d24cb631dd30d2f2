//! Metrics recorder: collects the metrics of the process and exports them for Prometheus.

use std::sync::Arc;
use std::time::Duration;

use metrics_exporter_prometheus::{Matcher, PrometheusBuilder, PrometheusHandle};

use super::metric_descriptions::describe;

/// Bucket bounds of the histograms whose names end in `_seconds`. Without bounds they would be
/// exported as summaries.
const SECONDS: [f64; 16] = [
    0.000_1, 0.000_25, 0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.02, 0.05, 0.1, 0.25, 0.5, 1.0, 2.0,
    5.0, 10.0,
];
/// Bucket bounds of all other histograms, for counts and bytes.
const SIZES: [f64; 12] = [
    1.0,
    2.0,
    4.0,
    16.0,
    64.0,
    256.0,
    1_024.0,
    4_096.0,
    16_384.0,
    65_536.0,
    262_144.0,
    1_048_576.0,
];
/// Time between two runs that move samples into buckets. Otherwise samples pile up until `/metrics`
/// is read.
const UPKEEP: Duration = Duration::from_secs(5);

/// Metrics that nodes report to each other, for the status and the operator's page.
const SELECTED: &[&str] = &[
    "process_resident_memory_bytes",
    "process_start_time_seconds",
    "rookery_actor_failures_total",
    "rookery_actors",
    "rookery_certificate_end_seconds",
    "rookery_certificate_failing_names",
    "rookery_certificate_wrong_names",
    "rookery_disk_free_bytes",
    "rookery_disk_full",
    "rookery_disk_refusing_shards",
    "rookery_disk_size_bytes",
    "rookery_disk_wait_seconds",
    "rookery_disk_waiting_bytes",
    "rookery_disk_waiting_shards",
    "rookery_journal_write_p99_seconds",
    "rookery_mailboxes",
    "rookery_media_free_min_bytes",
    "rookery_media_lost_files",
    "rookery_media_short_files",
    "rookery_media_single_copies",
    "rookery_media_stored_bytes",
    "rookery_memory_budget_bytes",
    "rookery_messages_accepted_total",
    "rookery_messages_delivered_total",
    "rookery_messages_refused_total",
    "rookery_push_total",
    "rookery_push_waiting",
    "rookery_relay_allocations",
    "rookery_send_seconds_bucket",
    "rookery_sends_in_flight",
    "rookery_sends_turned_away_total",
    "rookery_sends_without_place",
    "rookery_sockets_closed_total",
    "rookery_sockets_opened_total",
    "rookery_sockets_refused_total",
    "rookery_state_bytes",
];

/// The process already has a metrics recorder. Only one is possible.
#[derive(Debug, thiserror::Error)]
#[error("the process already has a metrics recorder")]
pub struct RecorderTaken;

/// Metrics of the process.
#[derive(Clone)]
pub struct Recorder(Arc<PrometheusHandle>);

impl Recorder {
    /// Installs the recorder of this process. Call once, before the first metric is recorded.
    pub fn install() -> Result<Self, RecorderTaken> {
        let recorder = build();
        let handle = recorder.handle();
        metrics::set_global_recorder(recorder).map_err(|_| RecorderTaken)?;
        describe();
        Ok(Self(Arc::new(handle)))
    }

    /// Moves samples into buckets every 5 s, which bounds the memory of histograms. Runs until
    /// dropped.
    pub(crate) async fn upkeep(self) {
        let mut tick = tokio::time::interval(UPKEEP);
        tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            tick.tick().await;
            self.0.run_upkeep();
        }
    }

    /// Returns the metrics that the operator's page shows, by name and labels.
    #[must_use]
    pub(crate) fn selected(&self) -> Vec<(String, f64)> {
        let text = self.render();
        let read = |line: &str| {
            let (series, value) = line.rsplit_once(' ')?;
            let name = series.split('{').next()?;
            let value = value.parse().ok().filter(|value: &f64| value.is_finite())?;
            SELECTED.contains(&name).then(|| (series.to_owned(), value))
        };
        text.lines().filter_map(read).collect()
    }

    /// Returns all metrics for Prometheus.
    #[must_use]
    pub fn render(&self) -> String {
        self.0.run_upkeep();
        self.0.render()
    }
}

fn build() -> metrics_exporter_prometheus::PrometheusRecorder {
    let suffix = Matcher::Suffix("_seconds".to_owned());
    let builder = PrometheusBuilder::new()
        .set_buckets(&SIZES)
        .and_then(|builder| builder.set_buckets_for_metric(suffix, &SECONDS));
    // Invariant: `set_buckets` fails only for an empty list of bounds.
    builder.expect("bounds are not empty").build_recorder()
}

#[cfg(test)]
impl Recorder {
    /// Returns a recorder for one test. It records only inside `metrics::with_local_recorder`.
    pub(crate) fn local() -> (metrics_exporter_prometheus::PrometheusRecorder, Self) {
        let recorder = build();
        let handle = recorder.handle();
        (recorder, Self(Arc::new(handle)))
    }
}
