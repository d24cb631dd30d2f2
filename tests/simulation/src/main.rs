//! Simulation: runs simulated clusters with many seeds, repeats failures, and tests itself.
//!
//! A whole cluster runs in one thread, with the production rules and a random schedule from a seed.
//! Time, network, disks, clients and crashes are simulated. Equal seeds give equal runs.
//!
//! A run injects faults of nodes, disks, zones, clocks, links, clients and groups. A third of the
//! runs begin with the disks of an old level, and crash nodes during the rise. A sixth upgrade
//! their nodes from the previous release. Then all faults are repaired, and every message must
//! arrive once and in order. More stages follow:
//!
//! - If each shard can spare a node, the promises about time are checked with the product's timers.
//!   After a killed process, messages have their check marks within 2 s. Beside degraded nodes,
//!   they arrive within 20 s, and no slow node leads a shard.
//! - A third of the runs end with a lasting overload, in which a message may cost 1.5 writes on
//!   average.
//! - In another third, values become unreadable on all replicas but one, and must be repaired.
//! - In the last third, no Raft message arrives for 20 s. Each waiting session may cause 45 timer
//!   calls and requests, and keeps its socket until its node is isolated.
//! - In every fourth run, one disk of three fills up, and no message may be refused.
//! - In every sixth run, one replica is away while different mailboxes become unreadable on the
//!   others. All must heal.
//!
//! `excuses.rs` lists the waived checks. A campaign of 60 seeds or more fails if over 5 % of its
//! runs end with tolerated damage.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a broken promise is a panic")]
#![allow(clippy::print_stdout, reason = "a program for the command line")]

mod bit_rot;
mod campaign;
mod clients;
mod defects;
mod disk;
mod environment;
mod excuses;
mod faults;
mod fitness;
mod full_disk;
mod group_model;
mod host;
mod leaderless;
mod network;
mod node;
mod old_cluster;
mod operator;
mod oracle;
mod overload;
mod planted_bugs;
mod progress;
mod rolling_upgrade;
mod sockets;
#[cfg(test)]
mod tests;
mod world;
mod zone_outage;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use actors::clock;
use clap::Parser;

use campaign::{Summary, all_but, campaign, command, outcome};
use environment::Plant;
use faults::TURNS;
use planted_bugs::{PlantedBug, planted};
use world::Scenario;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Simulates whole clusters with faults, one for each seed, and finds broken promises
#[derive(Parser)]
struct Arguments {
    /// Number of seeds.
    #[arg(long, default_value_t = 1_000)]
    seeds: u64,
    /// First seed.
    #[arg(long, default_value_t = 0)]
    from: u64,
    /// Begin no new seed after this number of seconds.
    #[arg(long, conflicts_with = "seed")]
    seconds: Option<u64>,
    /// Run only this seed, and print each fault when it happens.
    #[arg(long)]
    seed: Option<u64>,
    /// With --seed: numbers of the faults that happen. All others are skipped.
    #[arg(long, value_delimiter = ',', requires = "seed")]
    faults: Option<Vec<String>>,
    /// Break rules on purpose, one after the other, and print the seed that detected each.
    #[arg(long)]
    planted: bool,
    /// Do both, and write the results to this file, as Markdown.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["seed", "planted"])]
    report: Option<PathBuf>,
    /// Number of seeds simulated at the same time [default: the number of cores].
    #[arg(long)]
    threads: Option<usize>,
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    match arguments.seed {
        Some(seed) => replay(seed, arguments.faults.as_deref()),
        None if arguments.planted => {
            let (table, missed) = break_rules();
            println!("{table}");
            ExitCode::from(u8::from(missed))
        }
        None => many(&arguments),
    }
}

fn replay(seed: u64, faults: Option<&[String]>) -> ExitCode {
    let numbers = |faults: &[String]| {
        let given = faults.iter().filter(|fault| !fault.is_empty());
        given.map(|fault| fault.parse()).collect::<Result<Vec<u64>, _>>()
    };
    let faults = match faults.map(numbers).transpose() {
        Ok(faults) => faults,
        Err(error) => {
            eprintln!("error: --faults takes numbers such as 3,5 ({error})");
            return ExitCode::from(2);
        }
    };
    let skip = faults.map(|faults| all_but(&faults)).unwrap_or_default();
    let scenario = Scenario { skip, told: true, ..Scenario::new(seed, Plant::Nothing) };
    match outcome(&scenario) {
        Ok(report) => {
            println!("seed {seed}: all promises held; {report:?}\n{}", report.excuses);
            ExitCode::SUCCESS
        }
        Err(why) => {
            eprintln!("seed {seed}: {why}");
            ExitCode::FAILURE
        }
    }
}

/// Breaks rules on purpose. Returns a Markdown table with the seed that detected each, and whether
/// any stayed undetected.
fn break_rules() -> (String, bool) {
    if !cfg!(debug_assertions) {
        eprintln!(
            "note: a release build can break only the surroundings of the rules, such as links, \
             disks and clients; run without --release to break the rules too"
        );
    }
    std::panic::set_hook(Box::new(|_| {}));
    let mut missed = false;
    let row = |bug: PlantedBug| {
        let PlantedBug { plant, seeds: within, .. } = bug;
        let Some((seed, why)) = bug.detect() else {
            missed = true;
            return format!("| {plant:?} | {within} | **never** | |");
        };
        let why = why.lines().next().unwrap_or_default().replace('|', "/");
        format!("| {plant:?} | {within} | {seed} | {why} |")
    };
    let rows: Vec<String> = planted().into_iter().map(row).collect();
    drop(std::panic::take_hook());
    let head = "| broken rule | limit of seeds | detected by seed | failure |\n|---|---|---|---|";
    (format!("{head}\n{}", rows.join("\n")), missed)
}

fn many(arguments: &Arguments) -> ExitCode {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let seeds = arguments.from..arguments.from.saturating_add(arguments.seeds);
    let begin = clock::monotonic();
    let limit = arguments.seconds.map_or(Duration::MAX, Duration::from_secs);
    let seeds = seeds.take_while(|_| begin.elapsed() < limit);
    let every = (arguments.seeds / 20).max(1);
    let progress = |summary: &Summary| {
        if summary.seeds.is_multiple_of(every) {
            eprintln!("{} seeds, {:.0} s", summary.seeds, begin.elapsed().as_secs_f64());
        }
    };
    // The message of a panic would repeat the failure that is printed at the end.
    std::panic::set_hook(Box::new(|_| {}));
    let (summary, failure) = campaign(seeds, arguments.threads.unwrap_or(cores), progress);
    drop(std::panic::take_hook());
    let error = match &failure {
        Some(it) => Some((format!("seed {}: {}", it.seed, it.why), it.command())),
        None => {
            let again = command(&format!("--from {} --seeds {}", arguments.from, summary.seeds));
            summary.excess().map(|why| (why, again))
        }
    };
    let mut found = told(&summary, begin.elapsed());
    if let Some((why, command)) = &error {
        found = format!("{found}\n{why}\nrepeat it with: {command}");
    } else if !summary.counts.nothing_is_missing() {
        eprintln!("note: too few seeds to cover all situations: {:?}", summary.counts);
    }
    println!("{found}");
    let mut failed = error.is_some();
    if let Some(file) = &arguments.report {
        let (table, missed) = break_rules();
        failed |= missed;
        if let Err(error) = write_report(file, &found, &table) {
            eprintln!("error: {}: {error}", file.display());
            failed = true;
        }
    }
    ExitCode::from(u8::from(failed))
}

fn write_report(file: &Path, found: &str, table: &str) -> std::io::Result<()> {
    let command = command(&std::env::args().skip(1).collect::<Vec<_>>().join(" "));
    let fewer = match cfg!(debug_assertions) {
        true => "",
        false => {
            " A release build can break only the surroundings of the rules, such as links, disks \
             and clients. Run without `--release` to break the rules too."
        }
    };
    let text = format!(
        "# Simulation\n\nMade with `{command}`.\n\n\
         ## Unchanged rules\n\n```text\n{found}\n```\n\n\
         ## Rules broken on purpose\n\nEach must be detected within the limit of seeds, counted \
         from 0.{fewer}\n\n{table}\n"
    );
    std::fs::write(file, text)
}

fn told(summary: &Summary, took: Duration) -> String {
    let virtual_s = summary.virtual_us as f64 / 1e6;
    let took = took.as_secs_f64();
    let faults =
        TURNS.iter().zip(summary.faults).map(|((fault, _), count)| format!("{fault:?} {count}"));
    [
        format!("{} seeds without a broken promise", summary.seeds),
        format!(
            "{:.1} simulated hours in {took:.0} s: {:.0} simulated seconds per second; {} steps",
            virtual_s / 3600.0,
            virtual_s / took,
            summary.steps
        ),
        format!("{} messages sent; {:?}", summary.sends, summary.counts),
        format!("faults: {}", faults.collect::<Vec<_>>().join(", ")),
        format!("longest outages: {}", summary.outages),
        summary.excuses.to_string(),
    ]
    .join("\n")
}
