//! Tests: all guarantees hold in simulated clusters, and the simulation detects planted bugs.
//!
//! `ROOKERY_SEED=7 cargo long-tests all_guarantees` runs one seed. `ROOKERY_SEEDS=5000` runs a
//! longer campaign.

use std::io::Write;
use std::sync::Mutex;

use actors::clock;

use crate::campaign::{Summary, all_but, campaign, outcome, shrink};
use crate::clients::HEARTBEAT;
use crate::excuses::Excuse;
use crate::network::SUSPECT;
use crate::node::{BEAT, PRODUCT_TIMERS, Timers};
use crate::world::MS;
use crate::{Plant, Scenario, planted, told};

const SEEDS: u64 = 60;
/// Seed in which a checkpoint replaces damaged values without a new log entry. Few seeds have that.
/// Another change of the code can make it miss that, which only costs the time of a search.
const REWRITING_SEED: u64 = 231_765_443;
/// Seeds with which a search has found a fault.
const FAILED_SEEDS: [u64; 9] = [
    // The clock of a killed node was ahead, and its dead sockets displaced the new ones.
    5_000_019,
    5_000_023,
    // A follower had missed a leader change just before the kill, and ignored the former leader.
    5_000_220,
    // The target of a leadership transfer was killed while it asked for votes.
    231_765_347,
    // Both survivors of a kill campaigned at the same tick, and split the votes.
    334_395_638,
    // The chat resumed 2.15 s after a kill.
    335_695_703,
    // A starved node lost its links every few seconds, and with them its suspicion.
    723_225_415,
    // The clients of an unfit node came to an isolated one, which kept their logins for 10 s.
    788_219_751,
    // A new leader committed its own removal, which its predecessor had proposed, and panicked.
    667_598_458,
];

fn number(name: &str) -> Option<u64> {
    std::env::var(name).ok().and_then(|value| value.parse().ok())
}

/// Runs a campaign that must pass, and prints its summary.
fn passing(seeds: impl Iterator<Item = u64> + Send) -> Summary {
    let begin = clock::monotonic();
    let (summary, failure) = campaign(seeds, 2, |_| ());
    // The test harness hides the output of `eprintln!` if the test passes.
    writeln!(std::io::stderr(), "\n{}", told(&summary, begin.elapsed())).unwrap();
    if let Some(failure) = failure {
        panic!("seed {}: {}; repeat with: {}", failure.seed, failure.why, failure.command());
    }
    assert_eq!(summary.excess(), None);
    summary
}

#[test]
fn all_guarantees_hold_under_faults() {
    let seeds = match number("ROOKERY_SEED") {
        Some(seed) => seed..seed + 1,
        None => 0..number("ROOKERY_SEEDS").unwrap_or(SEEDS),
    };
    let whole = seeds.end - seeds.start >= SEEDS;
    let mut summary = passing(seeds);
    // Each sixth seed ends with damage behind an absent replica.
    for seed in (REWRITING_SEED..).step_by(6).take(200) {
        if !whole || summary.counts.rewritten > 0 {
            break;
        }
        summary.counts.add(passing(std::iter::once(seed)).counts);
    }
    let all = summary.counts.nothing_is_missing() && summary.faults.iter().all(|n| *n > 0);
    assert!(!whole || all, "some kind of event or fault never happened");
}

#[test]
fn the_seeds_that_found_faults_pass() {
    passing(FAILED_SEEDS.into_iter());
}

/// Random runs rarely end with tolerated damage, so this test provokes it.
#[test]
fn the_other_shards_settle_beside_tolerated_damage() {
    let tolerated = [2, 6, 16].map(|seed| {
        let scenario = Scenario { has_absent_replica: true, ..Scenario::new(seed, Plant::Nothing) };
        outcome(&scenario).unwrap().excuses.uses(Excuse::ToleratedDamage)
    });
    assert!(tolerated.contains(&1), "all damage was repaired: choose other seeds");
}

#[test]
fn a_long_campaign_fails_if_many_runs_keep_damage() {
    let has_excess = |seeds, tolerated| {
        let mut summary = Summary { seeds, ..Summary::default() };
        summary.excuses.record(Excuse::ToleratedDamage, tolerated);
        summary.excess().is_some()
    };
    assert!(has_excess(200, 11));
    assert!(!has_excess(200, 10));
    assert!(!has_excess(10, 1), "one run of a short campaign is chance");
}

#[test]
fn the_simulated_timers_are_those_of_the_product() {
    let Timers { tick, election_ticks, heartbeat_ticks } = PRODUCT_TIMERS;
    for setting in [
        format!("tick_ms = {}", tick / MS),
        format!("election_ticks = {election_ticks}"),
        format!("heartbeat_ticks = {heartbeat_ticks}"),
        format!("probe_ms = {}", BEAT / MS),
        format!("suspect_ms = {}", SUSPECT / MS),
        format!("heartbeat_ms = {}", HEARTBEAT / MS),
    ] {
        let mut lines = include_str!("../../../cluster.toml").lines();
        assert!(lines.any(|line| line == setting), "cluster.toml lacks `{setting}`");
    }
}

#[test]
fn equal_seeds_give_equal_runs() {
    for seed in [1, 2] {
        let again = || outcome(&Scenario::new(seed, Plant::Nothing));
        assert_eq!(again(), again());
    }
}

#[test]
fn a_host_of_version_0_3_runs_groups() {
    let posts = (0..4).map(|seed| {
        let scenario = Scenario { has_released_host: true, ..Scenario::new(seed, Plant::Nothing) };
        outcome(&scenario).unwrap().counts.posts
    });
    assert!(posts.sum::<u64>() > 0, "no group message was acknowledged");
}

/// Removes the unnecessary faults from a failing run. The run must still fail with the others.
#[test]
fn a_failing_seed_is_reduced_to_the_necessary_faults() {
    let bug = planted().into_iter().find(|bug| bug.plant == Plant::ForgetsIncarnation).unwrap();
    let seed = bug.detect().expect("the planted bug is detected").0;
    let skip = shrink(seed, Plant::ForgetsIncarnation);
    let needed: Vec<u64> = (1..100).filter(|fault| !skip.contains(fault)).collect();
    assert!((1..4).contains(&needed.len()), "expected 1 to 3 necessary faults: {needed:?}");
    assert_eq!(skip, all_but(&needed), "all other faults are skipped");
    let scenario = Scenario { skip, ..Scenario::new(seed, Plant::ForgetsIncarnation) };
    assert!(outcome(&scenario).is_err());
}

#[test]
fn every_planted_bug_is_detected() {
    let planted = Mutex::new(planted());
    let missed = Mutex::new(Vec::new());
    let work = || {
        while let Some(bug) = { planted.lock().unwrap().pop() } {
            let begin = clock::monotonic();
            match bug.detect() {
                Some((seed, why)) => {
                    let why = why.lines().next().unwrap_or_default();
                    eprintln!("{:?}: seed {seed}, {:?}: {why}", bug.plant, begin.elapsed());
                }
                None => missed.lock().unwrap().push(bug),
            }
        }
    };
    std::thread::scope(|scope| (0..2).for_each(|_| drop(scope.spawn(work))));
    let missed = missed.into_inner().unwrap();
    assert!(missed.is_empty(), "undetected bugs: {missed:?}");
}
