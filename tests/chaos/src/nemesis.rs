//! Nemesis: injects one fault after another into a cluster.
//!
//! Waits after each fault until the cluster is healthy, and records both moments in the history.

mod backup;
mod greed;
mod maintenance;
mod membership;
mod operator;

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use bytes::Bytes;
use maintenance::upgrade;
use membership::Change;
use operator::drain;
use testbase::rng::SimRng;
use testkit::cluster::disks::{SmallDisk, slowed};
use testkit::cluster::resource_limits::Resource;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};

use crate::cluster::Cluster;
use crate::history::Occurrence;
use crate::proxy::LinkCondition;
use crate::recorder::Recorder;

/// Kind of fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fault {
    /// Kills a single node (SIGKILL).
    KillOne,
    /// Kills a majority of the nodes at the same time.
    KillMajority,
    /// Kills all nodes at the same time.
    KillAll,
    /// Suspends a process (SIGSTOP) and resumes it (SIGCONT).
    Freeze,
    /// Stops (SIGTERM) and starts each node, one after another: a rolling restart.
    Roll,
    /// Isolates a node from all others.
    CutOff,
    /// Blocks the traffic from one node to another, but not the opposite direction.
    CutOneWay,
    /// Delays all traffic of a node.
    Delay,
    /// Delays some packets of a node, as if TCP retransmitted them.
    Loss,
    /// Fills the disk of a node.
    FullDisk,
    /// Kills a node and damages its journal before the restart.
    Corrupt,
    /// Kills a node and deletes all its data.
    LoseDisk,
    /// Crashes actors of a node, one after another.
    CrashActors,
    /// Breaks all client connections at the same time.
    Storm,
    /// Restarts a node with a limit of open files.
    FewFiles,
    /// Restarts a node with a limit of threads.
    FewThreads,
    /// Restarts a node whose disk reads and writes 1 MB/s.
    SlowDisk,
    /// Restarts a node with other settings, with which it must take part.
    OtherSettings,
    /// Restarts a node with other settings, with which it must not take part.
    WrongSettings,
    /// Replaces the data directory of a node by an older copy.
    OldCopy,
    /// Sets the clock of a node forward or back, by up to 400 days.
    WrongClock,
    /// Empties a running node as an operator does, and takes this back.
    Drain,
    /// Lets one account flood all nodes.
    Greed,
    /// Restarts each node with a newer version, and lets the level rise. Happens once in a run.
    Upgrade,
    /// Stops all nodes, saves an archive, deletes all data, and restores it.
    Restore,
    /// Saves a backup while a node dies, and checks it on a node with an empty disk.
    Backup,
    /// Adds a node to the cluster.
    Join,
    /// Removes a node from the cluster.
    Leave,
    /// Adds a node and removes another one in one change.
    Replace,
}

/// All kinds of fault.
pub(crate) const FAULTS: [Fault; 29] = [
    Fault::KillOne,
    Fault::CutOff,
    Fault::Freeze,
    Fault::Storm,
    Fault::KillMajority,
    Fault::CutOneWay,
    Fault::Corrupt,
    Fault::Delay,
    Fault::FullDisk,
    Fault::KillAll,
    Fault::Loss,
    Fault::LoseDisk,
    Fault::Roll,
    Fault::CrashActors,
    Fault::FewFiles,
    Fault::FewThreads,
    Fault::SlowDisk,
    Fault::OtherSettings,
    Fault::WrongSettings,
    Fault::OldCopy,
    Fault::WrongClock,
    Fault::Drain,
    Fault::Greed,
    Fault::Upgrade,
    Fault::Join,
    Fault::Backup,
    Fault::Restore,
    Fault::Replace,
    Fault::Leave,
];

/// Number of nodes that store each shard. The cluster never has fewer members.
const COPIES: usize = 3;

/// Number of short faults before each long one.
const SHORT_BEFORE_LONG: usize = 3;

/// Faults that end processes, for a run with encryption.
pub(crate) const KILLS: [Fault; 4] =
    [Fault::KillOne, Fault::KillMajority, Fault::KillAll, Fault::Roll];

impl Fault {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::KillOne => "kill_one",
            Self::KillMajority => "kill_majority",
            Self::KillAll => "kill_all",
            Self::Freeze => "freeze",
            Self::Roll => "roll",
            Self::CutOff => "cut_off",
            Self::CutOneWay => "cut_one_way",
            Self::Delay => "delay",
            Self::Loss => "loss",
            Self::FullDisk => "full_disk",
            Self::Corrupt => "corrupt",
            Self::LoseDisk => "lose_disk",
            Self::CrashActors => "crash_actors",
            Self::Storm => "storm",
            Self::FewFiles => "few_files",
            Self::FewThreads => "few_threads",
            Self::SlowDisk => "slow_disk",
            Self::OtherSettings => "other_settings",
            Self::WrongSettings => "wrong_settings",
            Self::OldCopy => "old_copy",
            Self::WrongClock => "wrong_clock",
            Self::Drain => "drain",
            Self::Greed => "greed",
            Self::Upgrade => "upgrade",
            Self::Restore => "restore",
            Self::Backup => "backup",
            Self::Join => "join",
            Self::Leave => "leave",
            Self::Replace => "replace",
        }
    }

    /// Returns whether the fault can take minutes.
    pub(crate) const fn is_long(self) -> bool {
        matches!(
            self,
            Self::Upgrade | Self::Restore | Self::Backup | Self::Join | Self::Leave | Self::Replace
        )
    }
}

/// Fault injector of a run.
pub(crate) struct Nemesis {
    pub(crate) recorder: Recorder,
    pub(crate) storm: watch::Sender<u64>,
    pub(crate) rng: SimRng,
    /// Small file system for the data of the last original node, if available.
    pub(crate) small_disk: Option<SmallDisk>,
    /// Whether this system allows processes with few threads.
    pub(crate) limits_threads: bool,
    /// Kinds of fault in this run.
    faults: Vec<Fault>,
    done: u32,
    order: Vec<Fault>,
    /// Uploaded files with their ids.
    files: Vec<(String, Bytes)>,
}

impl Nemesis {
    pub(crate) fn new(
        recorder: Recorder,
        storm: watch::Sender<u64>,
        rng: SimRng,
        small_disk: Option<SmallDisk>,
        limits_threads: bool,
        faults: Vec<Fault>,
    ) -> Self {
        let (done, order, files) = (0, Vec::new(), Vec::new());
        Self { recorder, storm, rng, small_disk, limits_threads, faults, done, order, files }
    }

    /// Injects faults until the time is over, at least `faults_min`, and returns their number. Each
    /// kind comes once before any kind repeats.
    pub(crate) async fn inject(
        &mut self,
        cluster: &mut Cluster,
        until: Instant,
        faults_min: u32,
    ) -> Result<u32, String> {
        while Instant::now() < until || self.done < faults_min {
            if !self.faults.iter().any(|fault| self.is_possible(*fault, cluster)) {
                sleep_until(until).await;
                break;
            }
            let fault = self.next();
            if !self.is_possible(fault, cluster) {
                continue;
            }
            self.done += 1;
            self.strike(cluster, fault).await?;
            sleep(self.span(500, 1_500)).await;
        }
        Ok(self.done)
    }

    fn is_possible(&self, fault: Fault, cluster: &Cluster) -> bool {
        let members = cluster.members();
        match fault {
            Fault::FullDisk => {
                self.small_disk.is_some() && members.contains(&cluster.last_original())
            }
            Fault::FewThreads => self.limits_threads,
            Fault::Greed => cluster.is_upgraded(),
            Fault::Upgrade => !cluster.is_upgraded(),
            Fault::Join | Fault::Replace => cluster.is_upgraded() && !cluster.spares().is_empty(),
            Fault::Leave => cluster.is_upgraded() && members.len() > COPIES,
            _ => true,
        }
    }

    /// Returns the next fault. The short faults come in random order. The long ones come early and
    /// in their given order, so that a run of ten minutes has all of them.
    fn next(&mut self) -> Fault {
        if self.order.is_empty() {
            let long: Vec<Fault>;
            (long, self.order) = self.faults.iter().partition(|fault| fault.is_long());
            for at in (1..self.order.len()).rev() {
                let other = self.rng.below(at + 1);
                self.order.swap(at, other);
            }
            let mut at = self.order.len();
            for fault in long {
                at = at.saturating_sub(SHORT_BEFORE_LONG);
                self.order.insert(at, fault);
            }
        }
        self.order.pop().unwrap_or(Fault::KillOne)
    }

    fn span(&mut self, from_ms: u64, to_ms: u64) -> Duration {
        Duration::from_millis(self.rng.between(from_ms, to_ms))
    }

    async fn strike(&mut self, cluster: &mut Cluster, fault: Fault) -> Result<(), String> {
        let (id, hit) = (self.done, self.choose(cluster, fault));
        let span = self.span(800, 3_000);
        let nodes: Vec<String> = hit.iter().map(|index| cluster.name(*index)).collect();
        let detail = format!("{} {} for {} ms", fault.name(), nodes.join(" "), span.as_millis());
        let kind = fault.name().to_owned();
        self.recorder.write(Occurrence::Fault { id, kind, detail: detail.clone(), nodes });
        self.act(cluster, fault, &hit, span).await?;
        self.recorder.write(Occurrence::Healed { id });
        cluster.whole().await.map_err(|why| format!("after {detail}: {why}"))?;
        self.recorder.write(Occurrence::Whole { id });
        Ok(())
    }

    /// Returns the nodes that a fault hits.
    fn choose(&mut self, cluster: &Cluster, fault: Fault) -> Vec<usize> {
        let members = cluster.members();
        let count = members.len();
        let first = self.rng.below(count);
        let distance = 1 + self.rng.below(count - 1);
        let after = |distance: usize| members[(first + distance) % count];
        let spares = cluster.spares();
        let mut spare = || spares[self.rng.below(spares.len())];
        match fault {
            Fault::KillMajority => (0..=count / 2).map(after).collect(),
            Fault::KillAll | Fault::Roll | Fault::Upgrade | Fault::Restore => members,
            Fault::Storm | Fault::Greed => Vec::new(),
            Fault::CutOneWay => vec![after(0), after(distance)],
            Fault::FullDisk => vec![cluster.last_original()],
            Fault::Join => vec![spare()],
            Fault::Replace => vec![after(0), spare()],
            _ => vec![after(0)],
        }
    }

    /// Injects one fault and ends it.
    async fn act(
        &mut self,
        cluster: &mut Cluster,
        fault: Fault,
        hit: &[usize],
        span: Duration,
    ) -> Result<(), String> {
        let index = hit.first().copied().unwrap_or(0);
        match fault {
            Fault::KillOne | Fault::KillMajority | Fault::KillAll => {
                cluster.kill(hit);
                sleep(span).await;
                cluster.launch_missing()
            }
            Fault::Freeze => {
                cluster.freeze(index, true);
                sleep(span).await;
                cluster.freeze(index, false);
                Ok(())
            }
            Fault::Roll => self.roll(cluster).await,
            Fault::CutOff => self.condition(cluster, index, LinkCondition::Cut, span).await,
            Fault::CutOneWay => {
                cluster.proxy.set(hit[0], hit[1], LinkCondition::Cut);
                sleep(span).await;
                cluster.proxy.clear();
                Ok(())
            }
            Fault::Delay => {
                let late = Duration::from_millis(self.rng.between(20, 120));
                self.condition(cluster, index, LinkCondition::Slow(late), span).await
            }
            Fault::Loss => self.condition(cluster, index, LinkCondition::Lossy(10), span).await,
            Fault::FullDisk => self.fill(cluster, span).await,
            Fault::Corrupt => self.corrupt(cluster, index),
            Fault::LoseDisk => {
                cluster.kill(&[index]);
                empty(cluster.data(index)).map_err(|error| error.to_string())?;
                cluster.launch(index)
            }
            Fault::CrashActors => {
                crash_actors(cluster, index, span).await;
                Ok(())
            }
            Fault::Storm => {
                self.storm.send_modify(|storms| *storms += 1);
                sleep(span).await;
                Ok(())
            }
            Fault::FewFiles => self.starve(cluster, index, Resource::Files, span).await,
            Fault::FewThreads => self.starve(cluster, index, Resource::Threads, span).await,
            Fault::SlowDisk => {
                cluster.kill(&[index]);
                cluster.launch(index)?;
                let process: Vec<_> = cluster.process(index).into_iter().collect();
                slowed(&process, 1_000_000, sleep(3 * span)).await;
                Ok(())
            }
            Fault::OtherSettings => self.other_settings(cluster, index, span).await,
            Fault::WrongSettings => self.wrong_settings(cluster, index, span).await,
            Fault::OldCopy => self.old_copy(cluster, index, span).await,
            Fault::WrongClock => self.wrong_clock(cluster, index, span).await,
            Fault::Drain => drain(cluster, index, span).await,
            Fault::Greed => self.greed(cluster, 2 * span).await,
            Fault::Upgrade => upgrade(cluster).await,
            Fault::Restore => self.restore(cluster).await,
            Fault::Backup => self.backup(cluster, index, span).await,
            Fault::Join => self.change(cluster, Change::Join(index), span).await,
            Fault::Leave => self.change(cluster, Change::Leave(index), span).await,
            Fault::Replace => {
                self.change(cluster, Change::Replace { old: index, new: hit[1] }, span).await
            }
        }
    }

    async fn condition(
        &self,
        cluster: &Cluster,
        index: usize,
        condition: LinkCondition,
        span: Duration,
    ) -> Result<(), String> {
        cluster.proxy.set_around(index, condition);
        sleep(span).await;
        cluster.proxy.clear();
        Ok(())
    }

    fn corrupt(&mut self, cluster: &mut Cluster, index: usize) -> Result<(), String> {
        cluster.kill(&[index]);
        let damaged = cluster.corrupt(index, &mut self.rng);
        cluster.launch(index)?;
        damaged.map(drop).ok_or_else(|| "no journal file to damage".to_owned())
    }

    async fn roll(&self, cluster: &mut Cluster) -> Result<(), String> {
        for index in cluster.members() {
            cluster.terminate(&[index]).await?;
            cluster.launch(index)?;
            cluster.whole().await?;
        }
        Ok(())
    }

    /// Fills the disk of one node for a while. The node may stop by itself and is then restarted.
    async fn fill(&self, cluster: &mut Cluster, span: Duration) -> Result<(), String> {
        let Some(disk) = &self.small_disk else { return Ok(()) };
        disk.fill(0).await.map_err(|error| error.to_string())?;
        sleep(span).await;
        disk.free().map_err(|error| error.to_string())?;
        // A node that stops by itself needs a moment to end.
        sleep(Duration::from_millis(500)).await;
        cluster.launch_missing()
    }
}

async fn crash_actors(cluster: &mut Cluster, index: usize, span: Duration) {
    for _ in 0..50 {
        cluster.crash_actors(index);
        sleep(span / 50).await;
    }
}

/// Failure of an operator's command.
struct CommandError {
    /// Exit code, if the command has one.
    code: Option<i32>,
    /// Command line and error output.
    text: String,
}

impl From<CommandError> for String {
    fn from(error: CommandError) -> Self {
        format!("exit code {:?} of {}", error.code, error.text)
    }
}

/// Runs an operator's command, while the clients continue, and returns its output. The command is
/// killed if the caller stops waiting.
async fn run(command: Command) -> Result<Vec<u8>, CommandError> {
    let line = format!("{command:?}");
    let failed = |code, why: &str| CommandError { code, text: format!("{line}: {}", why.trim()) };
    let output = tokio::process::Command::from(command).kill_on_drop(true).output().await;
    let output = output.map_err(|error| failed(None, &error.to_string()))?;
    if output.status.success() {
        return Ok(output.stdout);
    }
    Err(failed(output.status.code(), &String::from_utf8_lossy(&output.stderr)))
}

/// Removes the content of a directory, but not the directory.
fn empty(dir: &Path) -> std::io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if path.is_dir() { fs::remove_dir_all(path)? } else { fs::remove_file(path)? }
    }
    Ok(())
}
