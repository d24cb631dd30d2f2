//! Benchmarks: measures the speed and memory use of clusters on this machine, with one command.
//!
//! The program starts its own clusters and single nodes, and runs the load example in a separate
//! process. The report `bench.md` has tables, goals and charts. If ejabberd or NATS is installed,
//! the same run also measures it.
//!
//! ```text
//! cargo run --release -p rookery-bench -- --all
//! cargo run --release -p rookery-bench -- --all --quick
//! cargo run --release -p rookery-bench -- --only throughput,idle --runs 5
//! cargo run --release -p rookery-bench -- --only accounts --accounts 10000,100000
//! ```

#![allow(clippy::print_stdout, reason = "a program for the command line")]

mod crowd;
mod ejabberd;
mod figures;
mod generator;
mod group_progress;
mod kernel_counters;
mod load;
mod machine;
mod nats;
mod nginx;
mod nodes;
mod parts;
mod plot;
mod report;
mod usage;
mod xmpp;

use std::path::PathBuf;
use std::process::ExitCode;

use actors::clock;
use anyhow::Context;
use clap::{Parser, ValueEnum};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use testkit::build_directory::build;
use testkit::cluster::{Preset, Program};

use self::load::{Chats, Load};
use self::nodes::Nodes;
use self::parts::{Part, community, overload};
use self::report::{Page, Section};

/// Measures speed and memory use of clusters that it starts itself, and writes a report.
///
/// One of --all and --only is required. All parts take up to half an hour, with --quick
/// six minutes.
#[derive(Parser)]
#[command(group = clap::ArgGroup::new("parts").required(true))]
struct Arguments {
    /// Measure all parts except accounts, backup, baseline, community, counts, crowd, overload and scrub.
    #[arg(long, group = "parts")]
    all: bool,
    /// Measure only these parts.
    #[arg(long, group = "parts", value_enum, value_delimiter = ',')]
    only: Vec<Part>,
    /// Number of measurements of each figure, 1 to 99. The report shows the median.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=99))]
    runs: u64,
    /// Duration of a single measurement in seconds, 0.5 to 600.
    #[arg(long, default_value_t = 2.0, value_parser = seconds)]
    seconds: f64,
    /// Measure each figure once, for a shorter time and at fewer points. For a quick check, not for
    /// publication.
    #[arg(long, conflicts_with_all = ["runs", "seconds"])]
    quick: bool,
    /// Numbers of accounts for the part `accounts`, each 1000 to 100000000 [default:
    /// 100000,1000000, with --quick 1000].
    #[arg(long, value_delimiter = ',', value_parser = accounts)]
    accounts: Vec<usize>,
    /// Time for which a node is absent in the part `accounts`, in seconds, 1 to 86400 [default: 120,
    /// with --quick 5].
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=86_400))]
    absence: Option<u32>,
    /// Measure only these loads in the part `compare` [default: both].
    #[arg(long, value_enum)]
    chats: Option<Chats>,
    #[command(flatten)]
    overload: overload::Options,
    #[command(flatten)]
    community: community::Options,
    /// Path of another `rookery` program, for the parts `baseline`, `community` and `counts`.
    #[arg(long, required_if_eq("only", "baseline"))]
    baseline: Option<PathBuf>,
    /// Directory for the report and the charts. The nodes' data is also there during the run, so
    /// use the disk to measure.
    #[arg(long, default_value = "data/bench")]
    out: PathBuf,
    /// Path of the `rookery` program. By default, it is built.
    #[arg(long)]
    rookery: Option<PathBuf>,
    /// Path of the load example. By default, it is built.
    #[arg(long)]
    load: Option<PathBuf>,
    /// Port of another server to measure, and the index of the load. The program starts itself with
    /// this option. The option is not in the group `parts`, because the usage line would then show
    /// it.
    #[arg(long, hide = true, num_args = 2)]
    xmpp: Vec<u16>,
}

fn seconds(text: &str) -> Result<f64, String> {
    let value: f64 = text.parse().map_err(|_| format!("`{text}` is not a number of seconds"))?;
    if (0.5..=600.0).contains(&value) {
        Ok(value)
    } else {
        Err("must be 0.5 to 600 seconds".to_owned())
    }
}

fn accounts(text: &str) -> Result<usize, &'static str> {
    let value = text.trim().replace('_', "").parse().ok();
    let value = value.filter(|value| (1_000..=100_000_000).contains(value));
    value.ok_or("must be 1000 to 100000000; a comma separates two numbers, as in 10000,100000")
}

/// Settings for all parts.
#[derive(Clone)]
pub(crate) struct Stage {
    pub(crate) rookery: PathBuf,
    pub(crate) load: PathBuf,
    pub(crate) out: PathBuf,
    pub(crate) runs: usize,
    pub(crate) seconds: f64,
    pub(crate) quick: bool,
    pub(crate) baseline: Option<PathBuf>,
    /// Numbers of accounts, in ascending order.
    pub(crate) accounts: Vec<usize>,
    /// Time for which a node is absent, in seconds.
    pub(crate) absence: u32,
    /// Loads of the part `compare`. `None` for all.
    pub(crate) chats: Option<Chats>,
    pub(crate) overload: overload::Options,
    pub(crate) community: community::Options,
    /// Maximum number of open files in each process.
    pub(crate) files: u64,
}

impl Stage {
    /// Prints progress to standard error.
    #[expect(clippy::unused_self, reason = "callers use it like the other methods")]
    pub(crate) fn say(&self, what: &str) {
        eprintln!("    {what}");
    }

    /// Returns the program for clusters of the test kit.
    pub(crate) fn program(&self) -> anyhow::Result<Program> {
        let leak = |path: &PathBuf| anyhow::Ok(&*path.canonicalize()?.display().to_string().leak());
        let (path, scratch) = (leak(&self.rookery)?, leak(&self.out)?);
        Ok(Program { path, scratch, preset: Preset::ProductDefaults })
    }

    /// Returns how many of the wanted users can connect. Each user needs an open file in the load
    /// generator, and nodes share the users.
    pub(crate) fn users(&self, wanted: u64) -> u64 {
        wanted.min(self.files.saturating_sub(FILES_SPARE))
    }
}

/// Open files that are not available for users.
const FILES_SPARE: u64 = 512;

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let done = match arguments.xmpp[..] {
        [port, load] => {
            xmpp::run(port, Load::COMPARED[usize::from(load)], arguments.seconds).map(|()| true)
        }
        _ => run(&arguments),
    };
    match done {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::from(2)
        }
    }
}

/// Measures the parts and writes the report. Returns `false` if a part failed. A missed goal is not
/// a failure.
fn run(arguments: &Arguments) -> anyhow::Result<bool> {
    std::fs::create_dir_all(&arguments.out)
        .with_context(|| format!("cannot create {}", arguments.out.display()))?;
    let stage = stage(arguments)?;
    let parts = if arguments.all { Part::ALL.to_vec() } else { arguments.only.clone() };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut page = Page {
        command: command(arguments),
        warnings: runtime.block_on(warnings(&stage))?,
        runs: stage.runs,
        machine: machine::describe(),
        sections: Vec::new(),
    };
    let (mut whole, mut stopped) = (true, false);
    for (at, part) in parts.iter().enumerate() {
        eprintln!("[{}/{}] {}", at + 1, parts.len(), part.title());
        let begin = clock::monotonic();
        let found = runtime.block_on(async {
            tokio::select! {
                found = part.measure(&stage) => Some(found),
                _ = tokio::signal::ctrl_c() => None,
            }
        });
        let Some(found) = found else {
            stopped = true;
            break;
        };
        let seconds = begin.elapsed().as_secs_f64();
        let found = found.map_err(|error| format!("{error:#}"));
        match &found {
            Ok(found) => parts::tell(found),
            Err(why) => eprintln!("    failed: {why}"),
        }
        page.warnings.iter().for_each(|warning| eprintln!("    warning: {warning}"));
        whole &= found.is_ok();
        page.sections.push(Section { title: part.title(), what: part.what(), found, seconds });
    }
    let path = page.write(&stage.out)?;
    println!("{}", path.display());
    anyhow::ensure!(!stopped, "stopped; {} has the results so far", path.display());
    Ok(whole)
}

/// Returns a warning for each measured program that is unoptimised.
async fn warnings(stage: &Stage) -> anyhow::Result<Vec<String>> {
    let mut warnings = Vec::new();
    for rookery in [&stage.rookery].into_iter().chain(&stage.baseline) {
        let node = Nodes::start(&Stage { rookery: rookery.clone(), ..stage.clone() }, 1).await?;
        if node.is_unoptimised().await {
            let program = rookery.display();
            warnings.push(format!("{program} is unoptimised: for true figures, use --release"));
        }
    }
    Ok(warnings)
}

fn stage(arguments: &Arguments) -> anyhow::Result<Stage> {
    let rookery = arguments.rookery.clone().map_or_else(|| build("--bin", "rookery"), Ok)?;
    let load = match &arguments.load {
        Some(load) => load.clone(),
        // This program is the load generator of the part `community`.
        None if arguments.only == [Part::Community] => std::env::current_exe()?,
        None => build("--example", "load")?,
    };
    for program in [&rookery, &load].into_iter().chain(&arguments.baseline) {
        anyhow::ensure!(program.is_file(), "{} is missing", program.display());
    }
    let mut accounts = match &arguments.accounts[..] {
        [] if arguments.quick => vec![1_000],
        [] => vec![100_000, 1_000_000],
        given => given.to_vec(),
    };
    accounts.sort_unstable();
    Ok(Stage {
        rookery: std::path::absolute(rookery)?,
        load: std::path::absolute(load)?,
        out: std::path::absolute(&arguments.out)?,
        runs: if arguments.quick { 1 } else { usize::try_from(arguments.runs)? },
        seconds: if arguments.quick { 1.5 } else { arguments.seconds },
        quick: arguments.quick,
        baseline: arguments.baseline.as_ref().map(std::path::absolute).transpose()?,
        accounts,
        absence: arguments.absence.unwrap_or(if arguments.quick { 5 } else { 120 }),
        chats: arguments.chats,
        overload: arguments.overload.clone(),
        community: arguments.community.clone(),
        files: raise_file_limit(),
    })
}

/// Returns the command that repeats this run.
fn command(arguments: &Arguments) -> String {
    let mut command = "cargo run --release -p rookery-bench --".to_owned();
    if arguments.all {
        command += " --all";
    } else {
        let parts: Vec<String> = arguments.only.iter().map(|part| part.name()).collect();
        command += &format!(" --only {}", parts.join(","));
    }
    command.extend(arguments.accounts.iter().map(|count| format!(" --accounts {count}")));
    command.extend(arguments.absence.map(|seconds| format!(" --absence {seconds}")));
    command.extend(arguments.baseline.iter().map(|path| format!(" --baseline {}", path.display())));
    let chats = arguments.chats.and_then(|chats| chats.to_possible_value());
    command.extend(chats.map(|chats| format!(" --chats {}", chats.get_name())));
    if arguments.only.contains(&Part::Overload) {
        command += &arguments.overload.arguments();
    }
    command += &arguments.community.arguments();
    if arguments.quick {
        return command + " --quick";
    }
    command + &format!(" --runs {} --seconds {}", arguments.runs, arguments.seconds)
}

/// Raises the limit of open files, because each user needs one. Returns the new limit, which child
/// processes inherit.
fn raise_file_limit() -> u64 {
    let limit = getrlimit(Resource::Nofile);
    let raised = Rlimit { current: limit.maximum, maximum: limit.maximum };
    let reached = match setrlimit(Resource::Nofile, raised) {
        Ok(()) => limit.maximum,
        Err(_) => limit.current,
    };
    let files = reached.unwrap_or(u64::MAX);
    if files < parts::FILES_WANTED {
        eprintln!(
            "a process can open only {files} files, but {} are needed (`ulimit -Hn`): fewer users \
             will connect",
            parts::FILES_WANTED
        );
    }
    files
}
