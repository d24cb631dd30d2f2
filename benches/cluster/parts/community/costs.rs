//! Costs: the measurements of one binary, as figures for each delivery and for each user and day.

use std::time::Duration;

use super::mix::DAY;
use crate::figures::{Figure, short};
use crate::usage::{KIB, MIB, Usage};

/// Header of the table of rounds.
pub(super) const ROUND_HEAD: [&str; 7] = [
    "round",
    "seconds of the schedule",
    "deliveries",
    "CPU ms",
    "Raft entries",
    "journal KiB",
    "checkpoints KiB",
];

/// Measured span of the schedule.
pub(super) struct Round {
    pub(super) speed: u32,
    /// Length of the span in real life.
    pub(super) length: Duration,
    pub(super) deliveries: usize,
    pub(super) usage: Usage,
}

/// Size of the aged community. Sizes are in bytes.
#[derive(Default)]
pub(super) struct Footprint {
    pub(super) days: u32,
    /// Number of deliveries in the history.
    pub(super) deliveries: usize,
    /// Disk space without the journal, which has a fixed maximum size.
    pub(super) stored: f64,
    /// Value of `rookery_state_bytes` with all mailboxes loaded.
    pub(super) counted: f64,
    /// Resident memory with all mailboxes loaded.
    pub(super) resident: f64,
}

impl Round {
    /// Returns a row of the table of rounds.
    pub(super) fn row(&self, program: &str) -> Vec<String> {
        let Usage { entries, journal, checkpoints, cpu_seconds } = self.usage;
        let (seconds, deliveries) = (self.length.as_secs_f64(), self.deliveries as f64);
        let cells =
            [seconds, deliveries, cpu_seconds * 1e3, entries, journal / KIB, checkpoints / KIB];
        let name = format!("{}, {program}", speed_name(self.speed));
        [name].into_iter().chain(cells.map(f64::round).map(short)).collect()
    }
}

impl Footprint {
    pub(super) fn figures(&self, accounts: usize) -> Vec<Figure> {
        let (users, deliveries) = (accounts as f64, self.deliveries as f64);
        let user_days = users * f64::from(self.days);
        [
            ("stored for each delivery", "bytes", self.stored / deliveries),
            ("stored for each user and day", "KiB", self.stored / user_days / KIB),
            ("counted memory for each stored delivery", "bytes", self.counted / deliveries),
            ("counted memory for each user and day", "KiB", self.counted / user_days / KIB),
            ("counted memory of a loaded mailbox", "KiB", self.counted / users / KIB),
            ("resident memory for each user", "KiB", self.resident / users / KIB),
            ("resident memory of the node", "MiB", self.resident / MIB),
        ]
        .map(|(what, unit, value)| Figure::new(what, unit, vec![value]))
        .into()
    }
}

/// Returns the figures of all rounds at one speed. They are sums, because rounds differ in their
/// reactions, and garbage collection falls into only some of them.
pub(super) fn figures(rounds: &[Round], speed: u32, accounts: usize) -> Vec<Figure> {
    let rounds: Vec<&Round> = rounds.iter().filter(|round| round.speed == speed).collect();
    if rounds.is_empty() {
        return Vec::new();
    }
    let sum = |value: fn(&Round) -> f64| rounds.iter().copied().map(value).sum::<f64>();
    let (cpu, written) = (sum(|round| round.usage.cpu_seconds), sum(|round| round.usage.written()));
    let deliveries = sum(|round| round.deliveries as f64);
    let user_days = sum(|round| round.length.div_duration_f64(DAY)) * accounts as f64;
    let name = speed_name(speed);
    [
        ("CPU time for each delivery", "µs", cpu * 1e6 / deliveries),
        ("CPU time for each user and day", "ms", cpu * 1e3 / user_days),
        ("written for each delivery", "KiB", written / deliveries / KIB),
        ("written for each user and day", "MiB", written / user_days / MIB),
    ]
    .map(|(what, unit, value)| Figure::new(format!("{name}: {what}"), unit, vec![value]))
    .into()
}

fn speed_name(speed: u32) -> String {
    if speed == 1 { "real rate".to_owned() } else { format!("sped up {speed} times") }
}
