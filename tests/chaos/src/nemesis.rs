//! Nemesis: injects one fault after another into a cluster.
//!
//! Waits after each fault until the cluster is healthy, and records both moments in the history.

mod backup;
mod bit_rot;
mod crowd;
mod faults;
mod greed;
mod maintenance;
mod membership;
mod minority;
mod operator;
mod overload;
mod small_disk;

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use bytes::Bytes;
pub(crate) use faults::{FAULTS, Fault, KILLS};
use maintenance::upgrade;
use membership::Change;
use testbase::rng::SimRng;
use testkit::cluster::disks::{SmallDisk, slowed};
use testkit::cluster::resource_limits::Resource;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};

use crate::client::Traffic;
use crate::cluster::Cluster;
use crate::history::Occurrence;
use crate::recorder::Recorder;

/// Number of nodes that store each shard. The cluster never has fewer members.
const COPIES: usize = 3;

/// Number of short faults before each long one.
const SHORT_BEFORE_LONG: usize = 3;

/// Fault injector of a run.
pub(crate) struct Nemesis {
    pub(crate) recorder: Recorder,
    pub(crate) storm: watch::Sender<u64>,
    pub(crate) traffic: watch::Sender<Traffic>,
    pub(crate) rng: SimRng,
    /// Small file system for the data of the last original node, if available.
    pub(crate) small_disk: Option<SmallDisk>,
    /// Whether this system allows processes with few threads.
    pub(crate) limits_threads: bool,
    /// Whether messages must arrive during a fault of a minority. Encrypting clients record no groups.
    pub(crate) demands_progress: bool,
    /// Broken promises that let the run continue, so that the checker gets a complete history.
    pub(crate) findings: Vec<String>,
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
        Self {
            recorder,
            storm,
            traffic: watch::Sender::new(Traffic::Usual),
            rng,
            small_disk,
            limits_threads,
            demands_progress: true,
            findings: Vec::new(),
            faults,
            done,
            order,
            files,
        }
    }

    /// Injects faults until the time is over, at least `faults_min`, and returns their number. Each
    /// kind comes once before any kind repeats.
    pub(crate) async fn inject(
        &mut self,
        cluster: &mut Cluster,
        until: Instant,
        faults_min: u32,
    ) -> Result<u32, String> {
        for fault in [Fault::FullDisk, Fault::SmallDisk, Fault::SmallDiskDamage, Fault::FewThreads]
        {
            let has_means =
                if fault.needs_mount() { self.small_disk.is_some() } else { self.limits_threads };
            if self.faults.contains(&fault) && !has_means {
                self.recorder.excuse(&format!("skipped fault {}", fault.name()));
            }
        }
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
            fault if fault.is_verified() && !cluster.is_upgraded() => false,
            fault if fault.needs_mount() => {
                self.small_disk.is_some() && members.contains(&cluster.last_original())
            }
            Fault::FewThreads => self.limits_threads,
            Fault::Greed | Fault::Overload | Fault::Crowd => cluster.is_upgraded(),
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
        let acted = match self.defect(fault) {
            Some(defect) => self.impair(cluster, defect, &hit, span).await,
            None => self.act(cluster, fault, &hit, span).await,
        };
        acted.map_err(|why| format!("during {detail}: {why}"))?;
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
            Fault::KillAll | Fault::Roll | Fault::Upgrade | Fault::Restore | Fault::Overload => {
                members
            }
            Fault::Storm | Fault::Greed => Vec::new(),
            Fault::CutOneWay | Fault::CutLink | Fault::FlappingLink => {
                vec![after(0), after(distance)]
            }
            fault if fault.needs_mount() => vec![cluster.last_original()],
            Fault::Join => vec![spare()],
            Fault::Replace => vec![after(0), spare()],
            _ => vec![after(0)],
        }
    }

    /// Injects one fault that is no defect, and ends it.
    async fn act(
        &mut self,
        cluster: &mut Cluster,
        fault: Fault,
        hit: &[usize],
        span: Duration,
    ) -> Result<(), String> {
        let index = hit.first().copied().unwrap_or(0);
        match fault {
            Fault::KillOne => {
                cluster.kill(hit);
                self.outlast(span).await?;
                cluster.launch(index)
            }
            Fault::KillMajority | Fault::KillAll => {
                cluster.kill(hit);
                sleep(span).await;
                hit.iter().try_for_each(|index| cluster.launch(*index))
            }
            Fault::Roll => self.roll(cluster).await,
            Fault::FullDisk => self.fill(cluster, span).await,
            Fault::Corrupt => self.corrupt(cluster, index),
            Fault::Rot => self.rot(cluster, index).await,
            Fault::BadSector => self.bad_sector(cluster, index).await,
            Fault::ReadError => self.read_error(cluster, index).await,
            Fault::SmallDisk => self.small_disk(cluster, index, span).await,
            Fault::SmallDiskDamage => self.damage_on_small_disk(cluster, index, span).await,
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
            Fault::Drain => self.drain(cluster, index, span).await,
            Fault::Greed => self.greed(cluster, 2 * span).await,
            Fault::Overload => self.overload(cluster).await,
            Fault::Crowd => self.crowd(cluster, index).await,
            Fault::Upgrade => upgrade(cluster).await,
            Fault::Restore => self.restore(cluster).await,
            Fault::Backup => self.backup(cluster, index, span).await,
            Fault::Join => self.change(cluster, Change::Join(index), span).await,
            Fault::Leave => self.change(cluster, Change::Leave(index), span).await,
            Fault::Replace => {
                self.change(cluster, Change::Replace { old: index, new: hit[1] }, span).await
            }
            defect => unreachable!("{defect:?} is a defect"),
        }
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
        self.restart_if_ended(cluster, cluster.last_original(), "exit with a full disk")
    }

    /// Restarts a node that has ended by itself, like a service manager. The end of each other node
    /// stays a failure.
    fn restart_if_ended(
        &self,
        cluster: &mut Cluster,
        index: usize,
        cause: &str,
    ) -> Result<(), String> {
        if cluster.runs(index) {
            return Ok(());
        }
        self.recorder.excuse(cause);
        cluster.launch(index)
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
