//! Counts: instructions, cache misses, allocations and copied bytes for a message of the everyday
//! load, over all that three nodes do in user space.
//!
//! Unchanged programs run under Callgrind, in lockstep with the load example.

mod lockstep;
mod profile;

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use testkit::cluster::preload;

use crate::Stage;
use crate::figures::{Columns, Figure, Found, Goal, short};
use crate::generator::{Generator, number};
use crate::load::Load;
use crate::nodes::{Nodes, Settings};
use lockstep::Lockstep;
use profile::{Profile, Tally};

const NODES: usize = 3;
/// Time on the clock in which the leaders of the shards reach their nodes.
const SETTLE: Duration = Duration::from_secs(10);
/// Real time for the start of the nodes under Valgrind.
const PATIENCE: Duration = Duration::from_mins(10);
/// Valgrind counts `rep movsb` and `rep stosb` once for each byte, so the C library must not use them.
const WITHOUT_REP: &str =
    "glibc.cpu.x86_rep_movsb_threshold=0x10000000:glibc.cpu.x86_rep_stosb_threshold=0x10000000";
/// Number of functions in each table.
const ROWS: usize = 25;

/// Kind of cost.
struct Kind {
    name: &'static str,
    of: fn(&Profile) -> &Tally,
}

const KINDS: [Kind; 5] = [
    Kind { name: "instructions", of: |profile| &profile.instructions },
    Kind { name: "misses of the first caches", of: |profile| &profile.near_misses },
    Kind { name: "misses of the second cache", of: |profile| &profile.far_misses },
    Kind { name: "allocations", of: |profile| &profile.allocations },
    Kind { name: "copied bytes", of: |profile| &profile.copied_bytes },
];

/// Result of one run.
struct Count {
    profile: Profile,
    messages: f64,
}

pub(super) async fn counts(stage: &Stage) -> anyhow::Result<Found> {
    for program in [&stage.rookery].into_iter().chain(&stage.baseline) {
        preload::check(program).map_err(anyhow::Error::msg)?;
    }
    let (figures, last) = repeat(stage, &stage.rookery, "counts").await?;
    let tables = KINDS.iter().map(|kind| last.table(kind)).collect();
    let mut found = Found { tables, ..Found::default() };
    if let Some(baseline) = &stage.baseline {
        let (before, _) = repeat(stage, baseline, "counts-of-baseline").await?;
        let ratio = |(own, other): (&Figure, &Figure)| {
            own.against(other, format!("{}, against the baseline", own.what))
        };
        found.figures.extend(figures.iter().zip(&before).map(ratio));
    }
    if stage.runs > 1 {
        let instructions = figures[0].values.iter().copied();
        let (low, high) = (instructions.clone().reduce(f64::min), instructions.reduce(f64::max));
        let spread = high.zip(low).map(|(high, low)| (high / low - 1.0) * 100.0);
        let figure = Figure::new("spread of the instructions", "%", spread.into_iter().collect());
        found.figures.push(figure.goal(Goal::AtMost(1.0)));
    }
    found.figures.splice(0..0, figures);
    Ok(found)
}

/// Returns a figure for each kind, and the last run. Its files stay in `folder`.
async fn repeat(
    stage: &Stage,
    program: &Path,
    folder: &str,
) -> anyhow::Result<(Vec<Figure>, Count)> {
    let (mut columns, mut last) = (Columns::default(), None);
    for run in 1..=stage.runs {
        stage.say(&format!("run {run}: {}", program.display()));
        let count = count(stage, program, &stage.out.join(folder)).await?;
        let total = |kind: &Kind| (kind.of)(&count.profile).total() as f64 / count.messages;
        columns.push(&KINDS.each_ref().map(total));
        last = Some(count);
    }
    let figure = |(at, kind): (_, &Kind)| Figure::new(kind.name, "a message", columns.take(at));
    Ok((KINDS.iter().enumerate().map(figure).collect(), last.context("no runs")?))
}

async fn count(stage: &Stage, program: &Path, dir: &Path) -> anyhow::Result<Count> {
    if dir.exists() {
        fs::remove_dir_all(dir)?;
    }
    fs::create_dir(dir)?;
    let mut lockstep = Lockstep::new(dir)?;
    // Valgrind has no system-call filters, without which a node refuses to start.
    let settings = Settings { sections: "[storage]\nunsafe_disk = true", ..Settings::default() };
    let mut nodes = Nodes::stopped(stage, NODES, settings)?.with_patience(PATIENCE);
    for index in 0..NODES {
        let mut valgrind = lockstep.command("valgrind");
        valgrind.current_dir(dir).env("LOCKSTEP_COPIES", "copies").args(Profile::options());
        valgrind.env("GLIBC_TUNABLES", WITHOUT_REP);
        valgrind.args(["--instr-atstart=no", &format!("--callgrind-out-file=callgrind.{index}")]);
        valgrind.arg(program);
        nodes.launch_by(valgrind, index)?;
        lockstep.add(nodes.pid(index)?)?;
    }
    lockstep.run_until(nodes.ready()).await?;
    lockstep.run_for(SETTLE).await?;

    // The names of the users decide their shards.
    let arguments = Load::EVERYDAY.arguments(stage.seconds) + " --prefix counted";
    let mut generator = Generator::start_by(lockstep.command(&stage.load), &nodes, &arguments)?;
    lockstep.add(generator.pid()?)?;
    lockstep.run_until(generator.until("measuring")).await?;
    lockstep.is_counting = true;
    lockstep.run_for(Duration::from_secs_f64(stage.seconds)).await?;
    lockstep.is_counting = false;
    let report = lockstep.run_until(generator.finish()).await?;
    let messages = number(&report, "/ticks_in_time_per_s") * number(&report, "/seconds");
    stage.say(&format!("{} messages", short(messages)));

    let mut profile = Profile::default();
    for index in 0..NODES {
        profile.add_callgrind(&fs::read_to_string(dir.join(format!("callgrind.{index}.1")))?);
    }
    profile.add_copies(&fs::read_to_string(dir.join("copies"))?, program)?;
    Ok(Count { profile, messages })
}

impl Count {
    /// Returns the functions with the highest costs of a kind.
    fn table(&self, kind: &Kind) -> (Vec<&'static str>, Vec<Vec<String>>) {
        let row = |(function, amount): (&str, u64)| {
            let caller = self.profile.main_caller(function).unwrap_or("?");
            let each = short(amount as f64 / self.messages);
            vec![format!("`{function}`"), format!("`{caller}`"), each]
        };
        let rows = (kind.of)(&self.profile).ranked().into_iter().take(ROWS).map(row);
        (vec!["function", "main caller", kind.name], rows.collect())
    }
}
