//! Chaos run: lets a cluster of real processes fail while clients chat, and checks their history.
//!
//! `run` starts the cluster and the clients. The nemesis injects the faults, and each client records
//! its messages in a history. `judge` checks that history and writes the report.
//!
//! ```text
//! cargo run --release -p rookery-chaos -- --minutes 10 --report chaos.md
//! cargo run --release -p rookery-chaos -- --minutes 10 --group-size 1000
//! cargo run --release -p rookery-chaos -- --minutes 10 --users 20 --rate 20 --encrypted
//! cargo run --release -p rookery-chaos -- --check chaos.jsonl
//! cargo run -p rookery-chaos -- --minutes 10 --users 50 --rate 50 --upgrade
//! ```
//!
//! The first command also checks the history
//! that it records. The second adds a large group; most of its members connect only after the last
//! message. The third encrypts all messages, while devices join and leave. The fourth checks a recorded
//! history. Other programs can record one in the same format. The fifth begins with an older version
//! and upgrades it.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a broken promise is a panic")]
#![allow(clippy::print_stdout, reason = "a program for the command line")]

mod checker;
mod client;
mod cluster;
mod encrypted_client;
mod history;
mod judgement;
mod nemesis;
mod progress;
mod recorder;
mod report;
mod run;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use rand::Rng;
use testkit::build_directory;
use testkit::cluster::preload;

use judgement::{Judgement, judge};
use nemesis::{FAULTS, Fault, KILLS};
use run::{Plan, run};

/// Lets a cluster of real processes fail in many ways while hundreds of clients chat, and finds
/// messages that are lost, duplicated or out of order
#[derive(Parser)]
struct Arguments {
    /// Duration of the faults, in minutes.
    #[arg(long, default_value_t = 10.0)]
    minutes: f64,
    /// Path of the report. The charts and the history are written to the same directory.
    #[arg(long, default_value = "data/chaos.md")]
    report: PathBuf,
    /// Seed of all random choices [default: a new one for each run].
    #[arg(long)]
    seed: Option<u64>,
    /// Number of nodes.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(3..=5))]
    nodes: u64,
    /// Number of users. Every fifth user has two devices.
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u64).range(2..=5_000))]
    users: u64,
    /// Messages per second of all users together.
    #[arg(long, default_value_t = 500)]
    rate: u64,
    /// Members of the largest group. Each user is in one or two groups of at most 12; a higher
    /// value adds a large group. Members beyond --users connect only at the end, and must receive
    /// all its messages.
    #[arg(long, default_value_t = 12, value_parser = clap::value_parser!(u64).range(2..=1_024))]
    group_size: u64,
    /// Encrypt all messages, and let devices join and leave during the run.
    #[arg(long)]
    encrypted: bool,
    /// Kinds of fault, separated by commas [default: all except upgrade].
    #[arg(long, value_delimiter = ',', value_parser = fault(), conflicts_with = "encrypted")]
    faults: Vec<Fault>,
    /// Add the fault upgrade. If a level is new, a release build then runs without faults for ten
    /// minutes, until it rises.
    #[arg(long, conflicts_with = "encrypted")]
    upgrade: bool,
    /// Directory for the nodes' data and logs. Its old contents are deleted.
    #[arg(long, default_value = "data/chaos")]
    data: PathBuf,
    /// Path of the program to test. By default, it is built.
    #[arg(long)]
    rookery: Option<PathBuf>,
    /// Check this recorded history instead of running a cluster.
    #[arg(long, conflicts_with_all = ["minutes", "seed", "nodes", "users", "rate", "group_size", "encrypted", "faults", "upgrade", "data", "rookery"])]
    check: Option<PathBuf>,
}

impl Arguments {
    /// Returns the kinds of fault of the run.
    fn faults(&self) -> Vec<Fault> {
        if self.encrypted {
            return KILLS.to_vec();
        }
        let is_wanted = |fault: &Fault| match fault {
            Fault::Upgrade => self.upgrade || self.faults.contains(fault),
            _ => self.faults.is_empty() || self.faults.contains(fault),
        };
        FAULTS.into_iter().filter(is_wanted).collect()
    }

    /// Returns the command line that repeats the run.
    fn command(&self, seed: u64) -> String {
        let Self { minutes, nodes, users, rate, group_size, .. } = self;
        let profile = if cfg!(debug_assertions) { "" } else { " --release" };
        let mut command = format!(
            "cargo run{profile} -p rookery-chaos -- --minutes {minutes} --seed {seed} \
             --nodes {nodes} --users {users} --rate {rate} --group-size {group_size}"
        );
        if self.encrypted {
            command += " --encrypted";
        }
        if self.upgrade {
            command += " --upgrade";
        }
        if let Some(program) = &self.rookery {
            command += &format!(" --rookery '{}'", program.display());
        }
        if !self.faults.is_empty() {
            let names: Vec<&str> = self.faults.iter().map(|fault| fault.name()).collect();
            command += &format!(" --faults {}", names.join(","));
        }
        command
    }
}

/// Returns the parser for the name of a fault.
fn fault() -> impl TypedValueParser<Value = Fault> {
    let named = |name: String| FAULTS.into_iter().find(|fault| fault.name() == name);
    let names = PossibleValuesParser::new(FAULTS.map(Fault::name));
    names.map(move |name| named(name).expect("only names of faults are possible"))
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let judged = match &arguments.check {
        Some(history) => judge(history, &arguments.report, None),
        None => play(&arguments),
    };
    match judged {
        Ok(judgement) => {
            println!("{judgement}");
            println!("report: {}", arguments.report.display());
            if judgement.is_clean() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
        }
        Err(why) => {
            eprintln!("error: {why}");
            ExitCode::FAILURE
        }
    }
}

fn play(arguments: &Arguments) -> Result<Judgement, String> {
    let program = match &arguments.rookery {
        Some(program) => program.clone(),
        None => build_directory::build("--bin", "rookery").map_err(|error| error.to_string())?,
    };
    let faults = arguments.faults();
    let preloading: Vec<_> =
        faults.iter().filter(|it| it.needs_preload()).map(|it| it.name()).collect();
    if !preloading.is_empty() {
        let remedy = format!("or name --faults without {}", preloading.join(", "));
        preload::check(&program).map_err(|why| format!("{why}, {remedy}"))?;
    }
    let seed = arguments.seed.unwrap_or_else(|| u64::from(rand::rng().random::<u32>()));
    let dir = std::path::absolute(&arguments.data).map_err(|error| error.to_string())?;
    fresh(&dir).map_err(|error| format!("{}: {error}", dir.display()))?;
    let Arguments { minutes, nodes, users, rate, group_size, encrypted, .. } = arguments;
    let command = arguments.command(seed);
    println!("{command}");
    let few = |number: u64| usize::try_from(number).unwrap_or(usize::MAX);
    let plan = Plan {
        program,
        dir,
        history: arguments.report.with_extension("jsonl"),
        command,
        seed,
        nodes: few(*nodes),
        users: few(*users),
        rate: *rate,
        group_size: few(*group_size),
        lasts: Duration::from_secs_f64(minutes * 60.0),
        faults_min: 0,
        volume_min: progress::Volume::default(),
        faults,
        encrypted: *encrypted,
    };
    if let Some(beside) = arguments.report.parent() {
        std::fs::create_dir_all(beside)
            .map_err(|error| format!("{}: {error}", beside.display()))?;
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| error.to_string())?;
    let ended = runtime.block_on(run(&plan, |line| println!("{line}")));
    drop(runtime);
    judge(&plan.history, &arguments.report, ended.err())
}

/// Creates an empty directory, and deletes an existing one.
fn fresh(dir: &Path) -> std::io::Result<()> {
    if dir.exists() {
        std::fs::remove_dir_all(dir)?;
    }
    std::fs::create_dir_all(dir)
}
