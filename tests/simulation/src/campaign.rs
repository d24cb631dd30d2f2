//! Campaign: runs many seeds in parallel.
//!
//! A failing seed is reduced to the necessary faults. The error contains the command that repeats
//! the run.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;

use super::environment::{Counts, Plant};
use super::excuses::{Excuse, Excuses};
use super::faults::KINDS;
use super::progress::Outages;
use super::world::{Report, Scenario, run};

/// Upper limit for the number of faults in a run.
const FAULTS_MAX: u64 = 512;
/// Maximum share of the runs that end with tolerated damage, in percent.
const TOLERATED_PERCENT_MAX: u64 = 5;
/// Number of runs from which that share is checked. In fewer runs, chance could exceed it.
const TOLERATED_CHECKED_FROM: u64 = 60;

/// Combined results of many runs.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Summary {
    pub(crate) seeds: u64,
    pub(crate) steps: u64,
    pub(crate) virtual_us: u64,
    pub(crate) sends: u64,
    pub(crate) counts: Counts,
    pub(crate) excuses: Excuses,
    /// Longest outages of all runs.
    pub(crate) outages: Outages,
    pub(crate) faults: [u64; KINDS],
}

impl Summary {
    /// Returns an error message if too many runs have ended with tolerated damage.
    pub(crate) fn excess(&self) -> Option<String> {
        let (tolerated, seeds) = (self.excuses.uses(Excuse::ToleratedDamage), self.seeds);
        (seeds >= TOLERATED_CHECKED_FROM && 100 * tolerated > TOLERATED_PERCENT_MAX * seeds).then(
            || {
                format!(
                    "{tolerated} of {seeds} runs kept damage, more than {TOLERATED_PERCENT_MAX} %"
                )
            },
        )
    }

    fn add(&mut self, report: &Report) {
        self.seeds += 1;
        self.steps += report.steps;
        self.virtual_us += report.virtual_us;
        self.sends += report.sends as u64;
        self.counts.add(report.counts);
        self.excuses.add(report.excuses);
        self.outages = self.outages.longest(report.outages);
        for (sum, more) in self.faults.iter_mut().zip(report.faults) {
            *sum += more;
        }
    }
}

/// Seed that violates a guarantee.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Failure {
    pub(crate) seed: u64,
    /// Error message of the check.
    pub(crate) why: String,
    /// Numbers of the faults that the failure does not need.
    pub(crate) skip: BTreeSet<u64>,
}

/// Runs one scenario. Returns the message of a panic as an error.
pub(crate) fn outcome(scenario: &Scenario) -> Result<Report, String> {
    catch_unwind(AssertUnwindSafe(|| run(scenario))).map_err(|panic| {
        let text = panic.downcast_ref::<String>().cloned();
        let text = text.or_else(|| panic.downcast_ref::<&str>().map(|text| (*text).to_owned()));
        text.unwrap_or_else(|| "panic without a message".to_owned())
    })
}

/// Runs seeds in this many threads and calls `done` after each run. Stops at the first failure.
/// Returns the summary of the passed seeds, and the lowest failed seed.
pub(crate) fn campaign(
    seeds: impl Iterator<Item = u64> + Send,
    threads: usize,
    done: impl Fn(&Summary) + Sync,
) -> (Summary, Option<Failure>) {
    let seeds = Mutex::new(seeds);
    let summary = Mutex::new(Summary::default());
    let failed: Mutex<Option<(u64, String)>> = Mutex::new(None);
    let work = || {
        while failed.lock().unwrap().is_none() {
            let Some(seed) = seeds.lock().unwrap().next() else { return };
            match outcome(&Scenario::new(seed, Plant::Nothing)) {
                Ok(report) => {
                    let mut summary = summary.lock().unwrap();
                    summary.add(&report);
                    done(&summary);
                }
                Err(why) => {
                    let mut failed = failed.lock().unwrap();
                    if failed.as_ref().is_none_or(|(lowest, _)| seed < *lowest) {
                        *failed = Some((seed, why));
                    }
                }
            }
        }
    };
    std::thread::scope(|scope| {
        (0..threads).for_each(|_| drop(scope.spawn(work)));
    });
    let reduce = |(seed, why)| {
        eprintln!("seed {seed} has failed: looking for the faults that it needs");
        Failure { seed, why, skip: shrink(seed, Plant::Nothing) }
    };
    (summary.into_inner().unwrap(), failed.into_inner().unwrap().map(reduce))
}

/// Returns the faults that a failing seed does not need. Omits the last faults together, and then
/// each remaining fault.
pub(crate) fn shrink(seed: u64, plant: Plant) -> BTreeSet<u64> {
    let fails = |skip: &BTreeSet<u64>| {
        let scenario = Scenario { skip: skip.clone(), ..Scenario::new(seed, plant) };
        outcome(&scenario).is_err()
    };
    let after = |last: u64| (last + 1..=FAULTS_MAX).collect::<BTreeSet<u64>>();
    let (mut enough, mut too_few) = (FAULTS_MAX, None);
    loop {
        let low = too_few.map_or(0, |few| few + 1);
        if low >= enough {
            break;
        }
        let middle = low.midpoint(enough);
        if fails(&after(middle)) {
            enough = middle;
        } else {
            too_few = Some(middle);
        }
    }
    let mut skip = after(enough);
    for fault in 1..=enough {
        skip.insert(fault);
        if !fails(&skip) {
            skip.remove(&fault);
        }
    }
    skip
}

impl Failure {
    /// Returns the command that repeats the run.
    pub(crate) fn command(&self) -> String {
        let needed = (1..=FAULTS_MAX).filter(|fault| !self.skip.contains(fault));
        let faults: Vec<String> = needed.map(|fault| fault.to_string()).collect();
        command(&format!("--seed {} --faults '{}'", self.seed, faults.join(",")))
    }
}

/// Returns the command that runs the simulation with these arguments, and with the checks of this
/// build. Debug assertions and integer overflows only panic without `--release`.
pub(crate) fn command(arguments: &str) -> String {
    let profile = if cfg!(debug_assertions) { "" } else { "--release " };
    format!("cargo run {profile}-p rookery-simulation -- {arguments}")
}

/// Returns all fault numbers except these.
pub(crate) fn all_but(faults: &[u64]) -> BTreeSet<u64> {
    (1..=FAULTS_MAX).filter(|fault| !faults.contains(fault)).collect()
}
