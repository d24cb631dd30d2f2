//! Run: starts a cluster and its clients, injects faults, and records everything in a history.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use testbase::rng::{SimRng, mix};
use testkit::cluster::disks::SmallDisk;
use testkit::cluster::resource_limits::Resource;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::client::{DevicesState, NewGroup, Person, Phase, Tally, USUAL_GROUP, live};
use crate::cluster::{Cluster, Version};
use crate::encrypted_client::{self, Book, GUEST};
use crate::history::Occurrence;
use crate::nemesis::{Fault, Nemesis};
use crate::progress::Volume;
use crate::recorder::Recorder;

/// Configuration of a run.
pub(crate) struct Plan {
    pub(crate) program: PathBuf,
    /// Existing directory for the configurations, logs and data of the nodes.
    pub(crate) dir: PathBuf,
    pub(crate) history: PathBuf,
    pub(crate) command: String,
    pub(crate) seed: u64,
    pub(crate) nodes: usize,
    pub(crate) users: usize,
    /// Messages per second of all users together.
    pub(crate) rate: u64,
    /// Number of members of the largest groups. If there are fewer users, additional members fill
    /// one group. They are offline between the beginning and the end of the run.
    pub(crate) group_size: usize,
    pub(crate) lasts: Duration,
    /// Minimum number of faults. A slow machine goes on after `lasts` until it has injected them.
    pub(crate) faults_min: u32,
    /// Minimum traffic. The clients of a slow machine go on after the faults until they have made it.
    pub(crate) volume_min: Volume,
    /// Kinds of fault. With an upgrade among them, the nodes begin with the older version.
    pub(crate) faults: Vec<Fault>,
    /// Whether the clients encrypt their messages. New devices then join during the run.
    pub(crate) encrypted: bool,
}

/// Timeout for all devices to finish a phase. Each new event restarts the timeout.
const DRAINED_WITHIN: Duration = Duration::from_secs(90);
/// Ratio of all users to those with a second device.
const TWO_DEVICES: usize = 5;
/// Maximum number of users who send during an overload.
const FLOODERS: usize = 24;
const FRIENDS: usize = 4;
const EXPIRY_MS: u64 = 30 * 24 * 3_600 * 1_000;

/// Runs the test and returns the number of injected faults.
pub(crate) async fn run(plan: &Plan, mut tell: impl FnMut(String)) -> Result<u32, String> {
    let failed = |error: std::io::Error| format!("{}: {error}", plan.history.display());
    let recorder = Recorder::create(&plan.history).map_err(failed)?;
    let mut rng = SimRng::new(plan.seed);
    // The small file system is declared before the cluster, so that it is unmounted after its node
    // has ended.
    let small_disk = small_disk(plan, &mut tell);
    let limits_threads = Resource::Threads.can_be_limited(&plan.program);
    if !limits_threads {
        tell("skipping the fault few_threads: `prlimit` or `setpriv` is missing or refused".into());
    }
    let (storm, storms) = watch::channel(0);
    let mut nemesis = Nemesis::new(
        recorder.clone(),
        storm,
        SimRng::new(rng.next()),
        small_disk,
        limits_threads,
        plan.faults.clone(),
    );
    nemesis.demands_progress = !plan.encrypted;
    let mut cluster = start(plan, rng.next()).await?;
    tell(format!("started {} nodes in {}", plan.nodes, plan.dir.display()));

    let (phase, phases) = watch::channel(Phase::Gather);
    let shared = DevicesState {
        recorder: recorder.clone(),
        phase: phases,
        storm: storms,
        traffic: nemesis.traffic.subscribe(),
        tally: Arc::new(Tally::default()),
        nodes: Arc::new(cluster.nodes()),
        members: cluster.watch_members(),
        reconnect_limit: DevicesState::reconnect_limit(),
    };
    let people = people(plan, &mut rng);
    recorder.write(first_line(plan, &people));
    let done: Vec<Arc<AtomicBool>> = people.iter().map(|person| person.done.clone()).collect();
    let keys = plan.dir.join("keys");
    std::fs::create_dir_all(&keys).map_err(failed)?;
    let book = Book::new(keys, plan.lasts, recorder.clone());
    let lives: Vec<_> = people
        .into_iter()
        .map(|person| {
            let (shared, seed) = (shared.clone(), mix(rng.next()));
            if plan.encrypted {
                tokio::spawn(encrypted_client::live(person, shared, seed, Arc::clone(&book)))
            } else {
                tokio::spawn(live(person, shared, seed))
            }
        })
        .collect();
    let mut ended =
        conduct(plan, &mut cluster, &mut nemesis, &phase, &done, &shared, &mut tell).await;
    if ended.is_err() && plan.encrypted {
        tell(book.waiting());
    }
    phase.send_replace(Phase::Over);
    for life in lives {
        // A client that is still connecting may end later.
        let late = tokio::time::timeout(Duration::from_secs(10), life).await;
        if let Ok(Err(error)) = late {
            ended = Err(format!("a client failed: {error}"));
        }
    }
    recorder.flush().map_err(failed)?;
    ended
}

/// Mounts the file system for the faults that fill a disk. Its size is slightly above the amount of data
/// that a run of this length writes.
fn small_disk(plan: &Plan, tell: &mut impl FnMut(String)) -> Option<SmallDisk> {
    if !plan.faults.iter().any(|fault| fault.needs_mount()) {
        return None;
    }
    let data = plan.dir.join(format!("data-{}", plan.nodes - 1));
    let disk = SmallDisk::mount(&data, 512 + 4 * plan.lasts.as_secs());
    if disk.is_none() {
        tell("skipping full disks: mounting a small file system needs root rights".into());
    }
    disk
}

/// Starts the nodes and waits until the cluster is healthy.
async fn start(plan: &Plan, seed: u64) -> Result<Cluster, String> {
    let upgrades = plan.faults.contains(&Fault::Upgrade);
    let version = if upgrades { Version::Older } else { Version::Newer };
    let mut cluster = Cluster::start(&plan.program, &plan.dir, plan.nodes, version, seed).await?;
    cluster.whole().await?;
    Ok(cluster)
}

/// Returns the first line of the history. Guests are not in it, because they leave during the run.
fn first_line(plan: &Plan, people: &[Person]) -> Occurrence {
    let mut users: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for person in people.iter().filter(|person| person.device != GUEST) {
        users.entry(person.user.clone()).or_default().push(person.device.clone());
    }
    Occurrence::Run {
        seed: plan.seed,
        command: plan.command.clone(),
        nodes: u16::try_from(plan.nodes).unwrap_or(u16::MAX),
        users,
        expiry_ms: EXPIRY_MS,
    }
}

async fn conduct(
    plan: &Plan,
    cluster: &mut Cluster,
    nemesis: &mut Nemesis,
    phase: &watch::Sender<Phase>,
    done: &[Arc<AtomicBool>],
    shared: &DevicesState,
    tell: &mut impl FnMut(String),
) -> Result<u32, String> {
    all(done, shared, "are not connected").await?;
    tell(format!("{} devices are connected", done.len()));
    enter(phase, Phase::Form, done);
    all(done, shared, "lack groups or replies").await?;
    let acknowledged = || shared.tally.acknowledged.load(Ordering::Relaxed);
    phase.send_replace(Phase::Talk);
    sleep(Duration::from_secs(3)).await;
    let until = Instant::now() + plan.lasts;
    let injected = {
        let injection = nemesis.inject(cluster, until, plan.faults_min);
        tokio::pin!(injection);
        let mut minute = tokio::time::interval(Duration::from_secs(30));
        loop {
            tokio::select! {
                injected = &mut injection => break injected,
                _ = minute.tick() => {
                    let left = until.saturating_duration_since(Instant::now());
                    let left = left.as_secs();
                    tell(format!("{} messages acknowledged, {left} s left", acknowledged()));
                }
            }
        }
    };
    let faults = injected?;
    reach(plan.volume_min, &shared.recorder).await?;
    enter(phase, Phase::Finish, done);
    all(done, shared, "lack events or replies").await?;
    tell(format!("{faults} faults, {} messages acknowledged", acknowledged()));
    if nemesis.findings.is_empty() { Ok(faults) } else { Err(nemesis.findings.join("\n")) }
}

/// Waits until the history has this much traffic. Each step towards it restarts the timeout.
async fn reach(goal: Volume, recorder: &Recorder) -> Result<(), String> {
    let (mut missing, mut until) = (goal, Instant::now() + DRAINED_WITHIN);
    while missing != Volume::default() {
        sleep(Duration::from_millis(100)).await;
        let left = recorder.progress().volume().short_of(goal);
        if left != missing {
            (missing, until) = (left, Instant::now() + DRAINED_WITHIN);
        } else if Instant::now() > until {
            return Err(format!("the traffic has stopped, and still lacks {missing:?}"));
        }
    }
    Ok(())
}

/// Starts a phase and marks all devices as unfinished.
fn enter(phase: &watch::Sender<Phase>, next: Phase, done: &[Arc<AtomicBool>]) {
    done.iter().for_each(|done| done.store(false, Ordering::SeqCst));
    phase.send_replace(next);
}

/// Waits until all devices have finished the phase.
async fn all(done: &[Arc<AtomicBool>], shared: &DevicesState, what: &str) -> Result<(), String> {
    let mut until = Instant::now() + DRAINED_WITHIN;
    let mut received = 0;
    loop {
        let now = shared.tally.heard.load(Ordering::Relaxed);
        if now > received {
            (received, until) = (now, Instant::now() + DRAINED_WITHIN);
        }
        let late = done.iter().filter(|done| !done.load(Ordering::SeqCst)).count();
        if late == 0 {
            return Ok(());
        }
        if Instant::now() > until {
            let within = DRAINED_WITHIN.as_secs();
            return Err(format!("{late} of {} devices {what} after {within} s", done.len()));
        }
        sleep(Duration::from_millis(100)).await;
    }
}

fn name(at: usize) -> String {
    format!("user-{at}")
}

fn people(plan: &Plan, rng: &mut SimRng) -> Vec<Person> {
    let devices = plan.users + plan.users.div_ceil(TWO_DEVICES);
    let pause = Duration::from_secs(1).mul_f64(devices as f64 / plan.rate.max(1) as f64);
    // Only the large group has additional members.
    let filled = if plan.group_size > USUAL_GROUP { plan.group_size } else { 0 };
    let away: Vec<String> = (plan.users..filled).map(|at| format!("away-{at}")).collect();
    let mut new_groups = plan_groups(plan, &away, rng);
    let person = |user: String, device: &str, friends: &[String], away: bool| Person {
        token: Cluster::token(&user),
        user,
        device: device.to_owned(),
        friends: friends.to_vec(),
        new_groups: Vec::new(),
        away,
        floods: false,
        pause,
        done: Arc::new(AtomicBool::new(false)),
    };
    let mut people = Vec::new();
    for at in 0..plan.users {
        let friends: Vec<String> = (0..FRIENDS)
            .map(|_| name((at + 1 + rng.below(plan.users - 1)) % plan.users))
            .map(|friend| format!("u:{friend}"))
            .collect();
        let new_groups = new_groups.remove(&at).unwrap_or_default();
        people.push(Person {
            new_groups,
            floods: at < FLOODERS,
            ..person(name(at), "phone", &friends, false)
        });
        if at.is_multiple_of(TWO_DEVICES) {
            people.push(person(name(at), "tablet", &friends, false));
        } else if plan.encrypted && at % TWO_DEVICES == 1 {
            people.push(person(name(at), GUEST, &friends, false));
        }
    }
    people.extend(away.into_iter().map(|user| person(user, "phone", &[], true)));
    people
}

/// Returns the groups by the index of the user that creates them.
///
/// All users are in one small group, and half of them in a second one. A run with a larger
/// `group_size` has one large group.
fn plan_groups(plan: &Plan, away: &[String], rng: &mut SimRng) -> BTreeMap<usize, Vec<NewGroup>> {
    let most = plan.group_size.min(USUAL_GROUP);
    let mut groups: Vec<Vec<usize>> = Vec::new();
    for count in [plan.users, plan.users / 2] {
        let mut left = shuffled(plan.users, rng);
        left.truncate(count);
        while left.len() >= 2 {
            let least = most.div_ceil(2).max(2);
            let mut size = (least + rng.below(most - least + 1)).min(left.len());
            // A single remaining user joins this group.
            size += usize::from(left.len() == size + 1);
            groups.push(left.split_off(left.len() - size));
        }
    }
    if plan.group_size > USUAL_GROUP {
        let mut large = shuffled(plan.users, rng);
        large.truncate(plan.group_size);
        groups.push(large);
    }
    let mut new_groups: BTreeMap<usize, Vec<NewGroup>> = BTreeMap::new();
    for (number, group) in groups.iter().enumerate() {
        let is_large = number + 1 == groups.len() && plan.group_size > USUAL_GROUP;
        let others = group[1..].iter().copied().map(name);
        let others = others.chain(away.iter().filter(|_| is_large).cloned());
        let new_group = NewGroup { title: format!("club-{number}"), members: others.collect() };
        new_groups.entry(group[0]).or_default().push(new_group);
    }
    new_groups
}

fn shuffled(count: usize, rng: &mut SimRng) -> Vec<usize> {
    let mut all: Vec<usize> = (0..count).collect();
    for at in (1..count).rev() {
        all.swap(at, rng.below(at + 1));
    }
    all
}
