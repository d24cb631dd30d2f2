//! Short chaos runs: with many faults, with an overload, with a crowd, with a backup, and with encryption.
//!
//! They test the `rookery` in the build directory, which `cargo long-tests` builds first.

use std::time::Duration;

use clap::Parser;
use tempfile::TempDir;
use testkit::build_directory;
use testkit::capacity::{self, Load};

use super::{Arguments, FAULTS, Fault, KILLS, Plan, judge, run};
use crate::checker::Counts;
use crate::progress::Volume;

/// Duration of the fault injection.
const LASTS: Duration = Duration::from_secs(100);

fn seed() -> u64 {
    std::env::var("ROOKERY_SEED").ok().and_then(|seed| seed.parse().ok()).unwrap_or(1)
}

/// Returns a plan with its temporary folder.
fn plan(name: &str) -> (TempDir, Plan) {
    let built = build_directory::path().unwrap();
    // The directory for temporary files of the system can be in memory.
    let dir = TempDir::with_prefix_in("chaos-", &built).unwrap();
    let seed = seed();
    let plan = Plan {
        program: built.join("rookery"),
        dir: dir.path().to_owned(),
        history: dir.path().join("chaos.jsonl"),
        command: format!("ROOKERY_SEED={seed} cargo long-tests tests::{name}"),
        seed,
        nodes: 3,
        users: 100,
        rate: 150,
        // Ten more members than `users`: ten additional users are offline until the end.
        group_size: 110,
        lasts: LASTS,
        faults_min: 8,
        volume_min: Volume { messages: 5_000, posts: 1_000, changes: 50 },
        faults: FAULTS
            .into_iter()
            .filter(|fault| {
                !fault.is_long()
                    && !fault.is_verified()
                    && !matches!(fault, Fault::Overload | Fault::Crowd)
            })
            .collect(),
        encrypted: false,
    };
    (dir, plan)
}

/// Runs a plan. Returns the number of faults and the counters of a history without anomalies.
async fn clean(dir: TempDir, plan: Plan) -> (u32, Counts) {
    let _share = capacity::reserve(Load::Exclusive);
    let ended = run(&plan, |line| eprintln!("{line}")).await;
    let report = dir.path().join("chaos.md");
    let unfinished = ended.as_ref().err().cloned();
    let judgement = judge(&plan.history, &report, unfinished).unwrap();
    if !judgement.is_clean() {
        let kept = dir.keep();
        panic!(
            "\n{judgement}\nlogs, data and report: {}\nrepeat with: {}",
            kept.display(),
            plan.command
        );
    }
    eprintln!("\n{judgement}\n{:?}", judgement.counts());
    (ended.unwrap(), *judgement.counts())
}

#[tokio::test]
async fn no_message_is_lost_duplicated_or_reordered_under_faults() {
    let (dir, plan) = plan("no_message");
    let (faults, counts) = clean(dir, plan).await;
    assert!(faults >= 8, "too few faults");
    assert!(counts.acknowledged >= 5_000, "too few messages: {counts:?}");
    assert!(counts.posts_acknowledged >= 1_000, "too few group messages: {counts:?}");
    assert!(counts.changes >= 50, "too few group changes: {counts:?}");
}

#[tokio::test]
async fn an_overloaded_cluster_keeps_the_order_and_wastes_little_work() {
    let (dir, plan) = plan("an_overloaded");
    let (lasts, faults) = (Duration::from_secs(1), vec![Fault::Overload]);
    let plan = Plan { users: 6, rate: 10, group_size: 4, lasts, faults_min: 1, faults, ..plan };
    let (faults, _) = clean(dir, Plan { volume_min: Volume::default(), ..plan }).await;
    assert_eq!(faults, 1);
}

#[tokio::test]
async fn a_crowd_on_starved_nodes_recovers_from_the_death_of_one() {
    let (dir, plan) = plan("a_crowd");
    let (lasts, faults) = (Duration::from_secs(1), vec![Fault::Crowd]);
    let plan = Plan { users: 6, rate: 5, group_size: 4, lasts, faults_min: 1, faults, ..plan };
    let (faults, _) = clean(dir, Plan { volume_min: Volume::default(), ..plan }).await;
    assert_eq!(faults, 1);
}

#[tokio::test]
async fn a_backup_under_traffic_has_each_confirmed_message_and_file() {
    let (dir, plan) = plan("a_backup");
    let (lasts, faults) = (Duration::from_secs(1), vec![Fault::Greed, Fault::Backup]);
    let plan = Plan { users: 30, rate: 100, group_size: 10, lasts, faults_min: 2, faults, ..plan };
    let plan = Plan { volume_min: Volume { messages: 200, ..Volume::default() }, ..plan };
    let (faults, counts) = clean(dir, plan).await;
    assert!(faults == 2 && counts.acknowledged >= 200, "too few messages: {counts:?}");
}

#[tokio::test]
async fn each_device_reads_each_encrypted_message_once_under_faults() {
    let (dir, plan) = plan("each_device");
    let plan = Plan {
        users: 8,
        rate: 8,
        group_size: 4,
        lasts: Duration::from_secs(40),
        faults_min: 3,
        volume_min: Volume { messages: 100, posts: 20, changes: 0 },
        faults: KILLS.to_vec(),
        encrypted: true,
        ..plan
    };
    let (faults, counts) = clean(dir, plan).await;
    assert!(faults >= 3, "too few faults");
    assert!(counts.acknowledged >= 100, "too few messages: {counts:?}");
    assert!(counts.posts_acknowledged >= 20, "too few group messages: {counts:?}");
}

#[test]
fn the_documented_commands_are_valid_and_the_manual_has_each_fault() {
    let manual = include_str!("../../../docs/reference/chaos-testing.md");
    for page in [include_str!("../../../README.md"), manual] {
        let commands: Vec<_> =
            page.lines().filter_map(|it| it.split_once("-p rookery-chaos -- ")).collect();
        assert!(!commands.is_empty());
        for (_, options) in commands {
            let words = ["chaos"].into_iter().chain(options.split_whitespace());
            Arguments::try_parse_from(words).unwrap_or_else(|error| panic!("{options}: {error}"));
        }
    }
    for name in FAULTS.map(Fault::name) {
        assert!(manual.contains(&format!("`{name}`")), "{name} is not in the manual");
    }
}
