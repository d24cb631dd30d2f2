//! Kernel events: context switches, system calls and journal writes for each message.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::Stage;
use crate::figures::{Figure, Found, Goal, median, short};
use crate::generator::{Generator, number};
use crate::kernel_counters::{Journal, SystemCalls, Threads};
use crate::nodes::Nodes;

const NODES: usize = 3;
/// Messages per second of all pairs.
const RATES: [u32; 3] = [200, 1_000, 5_000];
/// Time in which context switches and CPU time are counted.
const COUNTED: Duration = Duration::from_secs(7);
/// Time in which system calls are counted. This costs CPU time, so the first measurement is over.
const TRACED: Duration = Duration::from_secs(3);
/// Time until all clients are connected and the journal counters are read.
const WARMUP: Duration = Duration::from_secs(3);
/// Time without messages at the end, in which the nodes update their metrics.
const HOLD: Duration = Duration::from_secs(2);

/// Names of the rows in the table, and their values for one message.
type Counts = BTreeMap<(u8, String), f64>;

pub(crate) async fn events(stage: &Stage) -> anyhow::Result<Found> {
    let mut found = Found::default();
    let nodes = Nodes::start(stage, NODES).await?;
    let mut rows: BTreeMap<(u8, String), Vec<String>> = BTreeMap::new();
    for (at, &rate) in RATES.iter().enumerate() {
        stage.say(&format!("{rate} msg/s"));
        let mut all: BTreeMap<(u8, String), Vec<f64>> = BTreeMap::new();
        for _ in 0..stage.runs {
            let (counts, missing) = count(stage, &nodes, rate).await?;
            found.notes.extend(missing.filter(|missing| !found.notes.contains(missing)));
            for (row, value) in counts {
                all.entry(row).or_default().push(value);
            }
        }
        for (row, values) in all {
            let cells =
                rows.entry(row.clone()).or_insert_with(|| vec![short(f64::NAN); RATES.len()]);
            cells[at] = short(median(&values));
            found.figures.extend(figure(rate, &row, values));
        }
    }
    let rows = rows.into_iter().map(|((_, name), cells)| [vec![name], cells].concat());
    found.tables.push((
        vec!["for each message, on all nodes together", "200 msg/s", "1,000 msg/s", "5,000 msg/s"],
        rows.collect(),
    ));
    Ok(found)
}

const CPU: (u8, &str) = (0, "CPU time, µs");
const SWITCHES: (u8, &str) = (2, "context switches");
const DELIVERED: (u8, &str) = (8, "time from sending to delivery, median, ms");

/// Returns the figure of a row that has a goal.
fn figure(rate: u32, (group, name): &(u8, String), values: Vec<f64>) -> Option<Figure> {
    let (what, unit, most) = match ((*group, name.as_str()), rate) {
        (CPU, 1_000) => ("CPU time for each message", "µs", 350.0),
        (CPU, 5_000) => ("CPU time for each message", "µs", 110.0),
        (SWITCHES, 1_000) => ("context switches for each message", "", 8.0),
        (DELIVERED, 1_000) => ("send → delivered, median", "ms", 3.0),
        _ => return None,
    };
    let what = format!("{what} at {} msg/s", short(rate.into()));
    Some(Figure::new(what, unit, values).goal(Goal::AtMost(most)))
}

/// Measures one rate. Also returns the reason why system calls are missing, if they are.
async fn count(
    stage: &Stage,
    nodes: &Nodes,
    rate: u32,
) -> anyhow::Result<(Counts, Option<String>)> {
    let seconds = (COUNTED + TRACED).as_secs();
    let (warmup, hold) = (WARMUP.as_secs(), HOLD.as_secs());
    let arguments =
        format!("--pairs 50 --rate {rate} --warmup {warmup} --seconds {seconds} --hold {hold}");
    let mut generator = Generator::start(stage, nodes, &arguments)?;
    generator.until("opened").await?;
    let mut journals = Vec::new();
    for index in 0..NODES {
        journals.push(Journal::read(nodes, index).await?);
    }
    generator.until("measuring").await?;
    let before = Threads::read(nodes)?;
    tokio::time::sleep(COUNTED).await;
    let threads = Threads::read(nodes)?.since(&before);
    let traced = SystemCalls::start(nodes, stage.out.join("perf.txt"));
    let begin = actors::clock::monotonic();
    generator.until("measured").await?;
    let lasted = begin.elapsed().as_secs_f64();
    let traced = match traced {
        Ok(traced) => traced.stop().await,
        Err(error) => Err(error),
    };
    let ended = actors::clock::monotonic();
    generator.until("held").await?;
    let rate = f64::from(rate);
    let (mut entries, mut flushes) = (0.0, 0.0);
    for (index, before) in journals.iter().enumerate() {
        let now = Journal::now(nodes, index).await?;
        let messages = rate * ended.duration_since(before.at).as_secs_f64();
        entries += (now.entries - before.entries) / messages;
        flushes += (now.flushes - before.flushes) / messages;
    }
    let report = generator.finish().await?;

    let mut counts = Counts::new();
    let mut add = |(group, name): (u8, &str), value| counts.insert((group, name.to_owned()), value);
    let messages = rate * COUNTED.as_secs_f64();
    add(CPU, threads.cpu_us.values().sum::<f64>() / messages);
    for (thread, spent) in &threads.cpu_us {
        // Threads that hardly work are only part of the sum.
        if *spent / messages >= 1.0 {
            add((1, &format!("– thread `{thread}`")), spent / messages);
        }
    }
    add(SWITCHES, (threads.voluntary + threads.involuntary) / messages);
    add((3, "– because the thread waits"), threads.voluntary / messages);
    add((3, "– because another thread is due"), threads.involuntary / messages);
    let missing = match traced {
        Ok(calls) => {
            let messages = rate * lasted;
            add((4, "system calls"), calls.values().sum::<f64>() / messages);
            for (call, count) in calls {
                add((5, &format!("– `{call}`")), count / messages);
            }
            None
        }
        Err(error) => Some(format!("System calls were not counted: {error:#}.")),
    };
    add((6, "Raft entries written to the journals"), entries);
    add((7, "writes with a flush to the disk"), flushes);
    add(DELIVERED, number(&report, "/send_to_delivered_ms/p50"));
    add((9, "the same, 99th percentile, ms"), number(&report, "/send_to_delivered_ms/p99"));
    Ok((counts, missing))
}
