//! Overload: starved nodes that are offered several times their capacity.

mod traffic;

use std::time::{Duration, Instant};

use actors::clock;
use clap::value_parser;
use testkit::cluster::NodeProcess;
use testkit::cluster::cpu_limit::CpuLimit;
use testkit::deadline::PATIENCE;
use tokio::task::LocalSet;
use tokio::time::sleep;

use self::traffic::{Counts, Offer, Traffic};
use crate::Stage;
use crate::figures::{Chart, Figure, Found, Goal, Scale, Series, median, short};
use crate::nodes::Nodes;
use crate::usage::{KIB, MIB};

/// Time with only the quiet users, which gives their normal latency.
const CALM: Duration = Duration::from_secs(4);
/// Duration of sending before check marks count.
const WARMUP: Duration = Duration::from_secs(5);
/// Maximum wait for the backlog under the CPU limit, in durations of the measurement.
const DRAIN_FACTOR: u32 = 3;
/// Maximum wait for normal latency.
const RECOVERY_MAX: Duration = Duration::from_secs(20);
/// Latency that always counts as normal: a few periods of the CPU limit.
const NORMAL_MIN: Duration = Duration::from_millis(300);
const POLL: Duration = Duration::from_millis(50);
const BELOW_LIMIT: &str =
    "the nodes stayed below their CPU limit, here or in the closed loop. Is the machine busy?";
const HEAD: [&str; 16] = [
    "load",
    "offered/s",
    "check marks/s",
    "× closed loop",
    "delivered/s",
    "journal KiB each",
    "× closed loop",
    "peak MiB",
    "quiet p50 ms",
    "quiet max ms",
    "backlog gone after s",
    "normal after s",
    "CPU % before",
    "CPU %",
    "ended sockets",
    "misordered / lost / duplicated / unconfirmed",
];

/// Settings of the part.
#[derive(Clone, clap::Args)]
pub(crate) struct Options {
    /// Offered rates in the part `overload`, as multiples of the capacity, each 1 to 100.
    #[arg(long, value_delimiter = ',', default_value = "2,5,10")]
    #[arg(value_parser = value_parser!(u32).range(1..=100))]
    factors: Vec<u32>,
    /// Body sizes in the part `overload`, each 16 to 32768 bytes.
    #[arg(long, value_delimiter = ',', default_value = "572,6000")]
    #[arg(value_parser = value_parser!(u16).range(16..=32_768))]
    body_bytes: Vec<u16>,
    /// CPU limit of each node in the part `overload`, 1 to 100 per cent of one core.
    #[arg(long, default_value_t = 10, value_parser = value_parser!(u8).range(1..=100))]
    cpu_percent: u8,
    /// Unanswered messages of a sender in the closed loop of the part `overload`, 1 to 256.
    #[arg(long, default_value_t = 4, value_parser = value_parser!(u16).range(1..=256))]
    outstanding: u16,
    /// Maximum unanswered messages on a socket in the part `overload`, 1 to 256.
    #[arg(long, default_value_t = 128, value_parser = value_parser!(u16).range(1..=256))]
    window: u16,
}

/// Results of one load.
struct Row {
    rates: Rates,
    /// Bytes in the journals of all nodes, for each check mark. Not a number if they are not counted.
    journal: f64,
    /// Highest resident memory of a node, in bytes.
    memory: f64,
    /// Times to the quiet users' check marks under the load, in milliseconds.
    quiet: Vec<f64>,
    /// Time from the end of the load to the end of the backlog in seconds, or infinity.
    drained: f64,
    /// Time from the end of the backlog to normal latency in seconds, or infinity.
    recovered: f64,
    /// Rates with only the quiet users.
    calm: Rates,
    counts: Counts,
}

/// Means over a time span.
struct Rates {
    /// Check marks per second.
    confirmed: f64,
    /// Deliveries per second.
    delivered: f64,
    /// CPU use of one node, in per cent of one core.
    cpu_percent: f64,
}

impl Options {
    /// Returns the settings as command line arguments.
    pub(crate) fn arguments(&self) -> String {
        let Self { factors, body_bytes, cpu_percent, outstanding, window } = self;
        let mut text =
            format!(" --cpu-percent {cpu_percent} --outstanding {outstanding} --window {window}");
        text.extend(factors.iter().map(|factor| format!(" --factors {factor}")));
        text.extend(body_bytes.iter().map(|bytes| format!(" --body-bytes {bytes}")));
        text
    }
}

pub(crate) async fn overload(stage: &Stage) -> anyhow::Result<Found> {
    let (mut found, mut rows, mut series) = (Found::default(), Vec::new(), Vec::new());
    let options = &stage.overload;
    stage.say(&HEAD.join(" | "));
    let mut add = |cells: Vec<String>| {
        stage.say(&cells.join(" | "));
        rows.push(cells);
    };
    for &bytes in &options.body_bytes {
        let run = async |offer| LocalSet::new().run_until(measure(stage, bytes, offer)).await;
        let name = format!("{} bytes", short(bytes.into()));
        let closed = run(Offer::ClosedLoop(options.outstanding.into())).await?;
        let capacity = closed.rates.confirmed;
        anyhow::ensure!(capacity > 0.0, "no check marks in the closed loop: raise --cpu-percent");
        add(closed.cells(format!("{name}, closed loop"), f64::NAN, &closed));
        let mut points = vec![(1.0, 100.0)];
        for factor in options.factors.iter().copied().map(f64::from) {
            let row = run(Offer::PerSecond(factor * capacity)).await?;
            let name = format!("{name}, {factor} ×");
            let used = row.rates.cpu_percent.min(closed.rates.cpu_percent);
            if used < 0.9 * f64::from(options.cpu_percent) {
                found.notes.push(format!("{name}: {BELOW_LIMIT}"));
            }
            found.figures.extend(row.figures(&name, &closed));
            add(row.cells(name, factor * capacity, &closed));
            points.push((factor, 100.0 * row.rates.confirmed / capacity));
        }
        series.push(Series { name, points });
    }
    found.tables.push((HEAD.to_vec(), rows));
    found.charts.push(Chart {
        file: "overload",
        title: format!("Overload of three nodes, each with {} % of a core", options.cpu_percent),
        x: ("offered rate, as a multiple of the closed loop", Scale::Linear),
        y: ("check marks, % of the closed loop", Scale::Linear),
        series,
    });
    Ok(found)
}

/// Measures one load on a new cluster.
async fn measure(stage: &Stage, body_bytes: u16, offer: Offer) -> anyhow::Result<Row> {
    let lasts = Duration::from_secs(if stage.quick { 10 } else { 20 });
    let nodes = Nodes::start(stage, 3).await?;
    let traffic = Traffic::connect(&nodes, body_bytes.into(), stage.overload.window.into()).await?;
    let pids = nodes.processes().map(NodeProcess::pid);
    let totals = async || (nodes.journal_bytes().await, traffic.counts().confirmed);
    let limit = CpuLimit::start(pids, f64::from(stage.overload.cpu_percent) / 100.0);
    let limited = clock::monotonic();
    let calm = Rates::over(CALM, &nodes, &traffic).await?;

    let (began, before) = (clock::monotonic(), totals().await);
    let usual = median(&traffic.quiet_ms(limited..began));
    let normal = NORMAL_MIN.max(Duration::from_millis(2 * usual as u64));
    traffic.offer(offer);
    sleep(WARMUP).await;
    let rates = Rates::over(lasts, &nodes, &traffic).await?;
    traffic.offer(Offer::Nothing);
    let ended = clock::monotonic();

    let drained = seconds_until(DRAIN_FACTOR * lasts, || traffic.is_drained()).await;
    let recovered = if drained.is_finite() { recovery(&traffic, normal).await } else { drained };
    let after = totals().await;
    let (memory, quiet) = (nodes.peak_memory()? as f64, traffic.quiet_ms(began..ended));
    // A message counts as lost only if unlimited nodes do not deliver it either.
    drop(limit);
    seconds_until(PATIENCE, || traffic.is_drained()).await;
    let written = after.0?.zip(before.0?).map(|(after, before)| after - before);
    let journal = written.map_or(f64::NAN, |bytes| bytes / (after.1 - before.1) as f64);
    Ok(Row { rates, journal, memory, quiet, drained, recovered, calm, counts: traffic.counts() })
}

/// Returns the seconds until the last slow check mark before a calm time, or infinity.
async fn recovery(traffic: &Traffic, normal: Duration) -> f64 {
    let began = clock::monotonic();
    let last = || traffic.last_slower_than(normal).map_or(began, |at: Instant| at.max(began));
    let waited = seconds_until(RECOVERY_MAX, || last().elapsed() > CALM).await;
    if waited.is_finite() { (last() - began).as_secs_f64() } else { waited }
}

/// Returns the seconds until a condition holds, or infinity after the timeout.
async fn seconds_until(timeout: Duration, holds: impl Fn() -> bool) -> f64 {
    let began = clock::monotonic();
    while !holds() {
        if began.elapsed() > timeout {
            return f64::INFINITY;
        }
        sleep(POLL).await;
    }
    began.elapsed().as_secs_f64()
}

impl Rates {
    async fn over(span: Duration, nodes: &Nodes, traffic: &Traffic) -> anyhow::Result<Self> {
        let (began, cpu, before) = (clock::monotonic(), nodes.cpu()?, traffic.counts());
        sleep(span).await;
        let (seconds, after) = (began.elapsed().as_secs_f64(), traffic.counts());
        Ok(Self {
            confirmed: (after.confirmed - before.confirmed) as f64 / seconds,
            delivered: (after.delivered - before.delivered) as f64 / seconds,
            cpu_percent: 100.0 * (nodes.cpu()? - cpu) / seconds / nodes.count() as f64,
        })
    }
}

impl Row {
    fn cells(&self, name: String, offered: f64, closed: &Self) -> Vec<String> {
        let numbers = [
            offered,
            self.rates.confirmed,
            self.rates.confirmed / closed.rates.confirmed,
            self.rates.delivered,
            self.journal / KIB,
            self.journal / closed.journal,
            self.memory / MIB,
            median(&self.quiet),
            self.quiet.iter().copied().fold(f64::NAN, f64::max),
            self.drained,
            self.recovered,
            self.calm.cpu_percent,
            self.rates.cpu_percent,
        ];
        let Counts { closed, broken, .. } = &self.counts;
        let mut ends: Vec<_> = closed.iter().map(|(code, n)| format!("{n} × {code}")).collect();
        ends.extend((*broken > 0).then(|| format!("{broken} without a code")));
        let ends = if ends.is_empty() { "0".to_owned() } else { ends.join(", ") };
        let wrong = self.wrong().map(|count| count.to_string()).join(" / ");
        [name].into_iter().chain(numbers.map(short)).chain([ends, wrong]).collect()
    }

    fn figures(&self, name: &str, closed: &Self) -> [Figure; 5] {
        let throughput = self.rates.confirmed / closed.rates.confirmed;
        let sockets = self.counts.closed.values().sum::<usize>() as f64;
        let wrong = self.wrong().iter().sum::<usize>() as f64;
        [
            ("check marks against the closed loop", "×", throughput, Goal::AtLeast(0.8)),
            ("journal for each check mark", "×", self.journal / closed.journal, Goal::AtMost(1.5)),
            ("closed by a node", "sockets", sockets, Goal::AtMost(0.0)),
            ("misordered, lost, duplicated or unconfirmed", "messages", wrong, Goal::AtMost(0.0)),
            ("normal latency after the backlog", "s", self.recovered, Goal::AtMost(10.0)),
        ]
        .map(|(what, unit, value, goal)| {
            Figure::new(format!("{name}: {what}"), unit, vec![value]).goal(goal)
        })
    }

    fn wrong(&self) -> [usize; 4] {
        let Counts { misordered, undelivered, duplicated, unanswered, failed, .. } = self.counts;
        [misordered, undelivered, duplicated, unanswered + failed]
    }
}
