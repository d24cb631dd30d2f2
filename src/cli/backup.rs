//! `rookery backup`: saves a running cluster to a directory or a bucket, or checks the backups there.
//!
//! `actors::archive` describes the steps and the format, and `bucket` the encrypted form.

mod cluster;
mod job;
mod owner;
mod report;
mod shards;

use std::path::{Path, PathBuf};
use std::time::Duration;

use actors::archive::{self, ArchiveError, Snapshot};
use actors::clock;
use clap::Args;
use rookery::admin::{BackupBucket, BackupRun, BackupSchedule};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::admin::{AdminClient, AdminOptions};
use super::backups::bucket::{Purpose, access};
use super::backups::locations::Locations;
use super::backups::place::Place;
use super::backups::source::Source;
use super::backups::{audit_logs, schedule, snapshots};
use super::installation::backup_directory::BackupDirectory;
use super::installation::{config_file, paths};
use super::output::{Date, progress};
use super::signals::StopSignals;
use super::{Failure, Outcome, say};
use cluster::Cluster;
use job::Job;
use report::Saved;

/// Nice value of the command (`setpriority`). A node on the same machine has precedence.
const NICE: i32 = 10;
/// Pause of a backup to the usual place while another one is running.
const BUSY_PAUSE: Duration = Duration::from_secs(15);
/// Time of `--every-night` after midnight UTC, in seconds.
const NIGHT_AT_S: u64 = 4 * 3_600;
/// Time between two looks of `--every-night` at the node.
const LOOK_EVERY: Duration = Duration::from_secs(60);
/// Pause of `--every-night` after a failure.
const AGAIN_AFTER: Duration = Duration::from_secs(3_600);

/// Arguments of `rookery backup`.
#[derive(Args)]
pub(crate) struct Options {
    /// Directory or bucket for all backups of this cluster, such as s3://BUCKET/FOLDER. Use the
    /// same one each time [default: the destination of `rookery setup --backup-to`, or else
    /// /var/backups/rookery for a service, and `backups` beside any other configuration].
    #[arg(long, value_name = "DIR")]
    to: Option<PathBuf>,
    /// After a complete backup, delete all but the newest N complete ones [default: keep all].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    keep: Option<u16>,
    /// Read the backups in DIR, and compare them with their checksums. Needs no cluster. Without
    /// DIR: read the new backup back, and copy damaged files again.
    #[arg(long, value_name = "DIR", num_args = 0..=1)]
    verify: Option<Option<PathBuf>>,
    /// Run the scheduled backup that `rookery status` monitors. The destination of
    /// `rookery setup --backup-to` overrides --to. Only one machine writes to a bucket each night.
    /// A backup to a directory is read back.
    #[arg(long)]
    nightly: bool,
    /// Keep running, and make the nightly backup each day at 04:00 UTC. Exits if no node responds.
    #[arg(long)]
    every_night: bool,
    /// Disable the nightly backup schedule, and delete the stored bucket and key. Deletes no
    /// backup.
    #[arg(long, conflicts_with_all = ["to", "keep", "verify", "nightly", "every_night"])]
    off: bool,
    /// Maximum speed in MiB per second, to keep the chat responsive.
    #[arg(long, value_name = "MIB", default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..))]
    speed: u32,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    admin: AdminOptions,
}

impl Options {
    const fn is_nightly(&self) -> bool {
        self.nightly || self.every_night
    }

    fn tell(&self, text: &str, json: Value) {
        if self.json { say(json) } else { say(text) }
    }
}

/// Place of one backup.
enum Destination {
    Directory(PathBuf),
    /// Directory of `rookery setup --backup-to`.
    Chosen(BackupDirectory),
    Bucket(BackupBucket, Purpose),
}

/// Saves the cluster, or checks its backups.
pub(crate) async fn run(options: Options) -> Outcome {
    // Without the lower priority, the command still works.
    let _ = rustix::process::setpriority_process(None, NICE);
    if let Some(Some(place)) = &options.verify {
        if options.to.is_some() || options.keep.is_some() || options.is_nightly() {
            return Err(Failure::configuration(
                "name one directory: `--to DIR` saves the cluster, `--verify DIR` only checks backups",
            ));
        }
        let source = Source::open(place, known_bucket(&options, place).await.as_ref()).await?;
        return verify(&source, options.json).await.map_err(|failure| source.explained(failure));
    }
    if options.off {
        schedule::end(&AdminClient::connect(&options.admin).await?).await?;
        if let Some(config) = options.admin.config() {
            // Only root can end the warning of a restored service, and the nodes have done their part.
            let _warning_stays = BackupDirectory::store_former(None, &config);
        }
        let text = "no nightly backup is expected any more. The next one would start the watch again, \
                    so run on each machine: systemctl disable --now rookery-backup.timer";
        options.tell(text, json!({"done": "off"}));
        return Ok(());
    }
    let to = options.to.as_deref().map(Place::of).transpose()?;
    let listen = || {
        StopSignals::listen()
            .map_err(|error| Failure::new(format!("cannot handle signals: {error}")))
    };
    if !options.every_night {
        return save(&options, to.as_ref(), &mut listen()?).await;
    }
    // Each listener gets each signal, so this one also learns of a signal that has ended a backup.
    let (mut stop, mut pause) = (listen()?, until_night());
    loop {
        let at = Date(clock::wall().after(pause));
        options.tell(&format!("next backup: {at}"), json!({"next_at": at.0.0}));
        tokio::select! { waited = wait(&options.admin, pause) => waited?,
            () = stop.received() => return Ok(()),
        }
        let saved = save(&options, to.as_ref(), &mut listen()?).await;
        pause = saved.map_or_else(
            |failure| {
                failure.lines().for_each(|line| eprintln!("{line}"));
                AGAIN_AFTER
            },
            |()| until_night(),
        );
    }
}

/// Waits, unless no node answers. The container of the command must then restart, because it has lost
/// the network of a restarted node.
async fn wait(admin: &AdminOptions, pause: Duration) -> Outcome {
    let end = clock::monotonic() + pause;
    while clock::monotonic() < end {
        sleep(LOOK_EVERY).await;
        AdminClient::connect(admin).await?;
    }
    Ok(())
}

fn until_night() -> Duration {
    Duration::from_secs(86_400 - (clock::wall().0 / 1_000 + 86_400 - NIGHT_AT_S) % 86_400)
}

/// Returns the bucket of a running cluster, if a command names a bucket and can ask for its secrets.
async fn known_bucket(options: &Options, place: &Path) -> Option<BackupBucket> {
    let Ok(Place::Bucket(_)) = Place::of(place) else { return None };
    schedule::read(&AdminClient::connect(&options.admin).await.ok()?).await.ok()??.bucket
}

/// Writes one backup, and records its result.
async fn save(options: &Options, to: Option<&Place>, stop: &mut StopSignals) -> Outcome {
    let mut cluster = Cluster::connect(&options.admin, u64::from(options.speed) << 20).await?;
    let uses_schedule = options.is_nightly() || to.is_none();
    loop {
        let schedule = match to {
            _ if uses_schedule => schedule::read(cluster.node()).await?,
            Some(Place::Bucket(_)) => schedule::read(cluster.node()).await.ok().flatten(),
            _ => None,
        };
        let schedule = schedule.unwrap_or_default();
        if options.is_nightly()
            && let Some(node) = schedule::done_by(cluster.node(), &schedule).await
        {
            let text =
                format!("node {node} has made this night's backup; `rookery backup` makes another");
            options.tell(&text, json!({"done_by": node}));
            return Ok(());
        }
        let destination = destination(options, to, &schedule, uses_schedule)?;
        let mut run = BackupRun {
            to_bucket: matches!(destination, Destination::Bucket(..)),
            ..BackupRun::default()
        };
        let outcome = match save_in(&destination, &mut cluster, options, stop).await {
            Ok(Some(saved)) => {
                run.cleanup_error.clone_from(&saved.cleanup_error);
                conclude(&saved, &mut cluster, options).await
            }
            Err(failure) => Err(failure),
            Ok(None) => {
                let busy = Failure::from(ArchiveError::Busy(match destination {
                    Destination::Directory(dir) => dir,
                    Destination::Chosen(chosen) => chosen.path,
                    Destination::Bucket(bucket, _) => bucket.url.into(),
                }));
                if !uses_schedule {
                    return Err(busy);
                }
                eprintln!("waiting for the end of another backup");
                tokio::select! {
                    () = sleep(BUSY_PAUSE) => continue,
                    () = stop.received() => return Err(busy),
                }
            }
        };
        // The operator sees the failure of a command at once, but a success makes up for a failed night.
        let makes_up = uses_schedule && schedule.since.is_some() && outcome.is_ok();
        run.scheduled = options.is_nightly() || makes_up;
        schedule::report(cluster.node(), run, &outcome).await;
        return outcome;
    }
}

fn destination(
    options: &Options,
    to: Option<&Place>,
    schedule: &BackupSchedule,
    uses_schedule: bool,
) -> Result<Destination, Failure> {
    let bucket = schedule.active_bucket().filter(|_| uses_schedule);
    let may_be_chosen = uses_schedule && bucket.is_none() && !matches!(to, Some(Place::Bucket(_)));
    if let Some(file) = options.admin.config().filter(|_| may_be_chosen)
        && let Some(chosen) = BackupDirectory::read(&file)?
    {
        return Ok(Destination::Chosen(chosen));
    }
    match (bucket, to) {
        (Some(bucket), _) => Ok(Destination::Bucket(bucket.clone(), Purpose::Scheduled)),
        (None, Some(Place::Directory(dir))) => Ok(Destination::Directory(dir.clone())),
        (None, Some(Place::Bucket(address))) => Ok(Destination::Bucket(
            access::resolve(address, schedule.active_bucket(), None)?,
            Purpose::Typed,
        )),
        (None, None) => {
            let file = options.admin.config().ok_or_else(|| {
                Failure::configuration(
                    "the cluster has no bucket in use\n  to do: add --to DIR, or --config FILE",
                )
            })?;
            Ok(Destination::Directory(paths::backups_of(&file)))
        }
    }
}

/// Writes one backup. Returns `None` if another one is running at the destination.
async fn save_in(
    destination: &Destination,
    cluster: &mut Cluster,
    options: &Options,
    stop: &mut StopSignals,
) -> Result<Option<Saved>, Failure> {
    let config = options.admin.config().and_then(|file| config_file::load(&file).ok());
    let mut job = Job { cluster, config, keep: options.keep, verifies: options.verify.is_some() };
    let dir = match destination {
        Destination::Directory(dir) => dir,
        Destination::Chosen(chosen) => chosen.require_mounted().map(|()| &chosen.path)?,
        Destination::Bucket(bucket, purpose) => {
            return job.save_in_bucket(bucket, *purpose, stop).await;
        }
    };
    if let Some(config) = job.config.as_ref().filter(|_| !options.every_night) {
        owner::continue_as_node(dir, config)?;
    }
    job.verifies |= options.is_nightly() || options.to.is_none();
    job.save_in_directory(dir, stop).await
}

/// Prints a written backup, and tells the nodes of a complete one.
async fn conclude(saved: &Saved, cluster: &mut Cluster, options: &Options) -> Outcome {
    let incompleteness = report::incompleteness(saved);
    if incompleteness.is_none()
        && let Err(failure) =
            cluster.complete(saved.snapshot.contents.time.unwrap_or_default()).await
    {
        eprintln!("warning: the metric of the backup's age stays: {}", failure.message);
    }
    report::print(saved, options.json);
    incompleteness.map_or(Ok(()), |text| Err(Failure::new(text)))
}

/// Checks all backups of a source. Fails if one is damaged, or if the newest is incomplete.
async fn verify(source: &Source, json: bool) -> Outcome {
    let mut all = Vec::new();
    for dir in &source.all {
        let snapshot = source.fetch(dir).await?;
        let name = format!("checking {}", source.shown(&snapshot).dir.display());
        archive::verify_parts(&snapshot, &mut progress::line(&name, "shards"))?;
        audit_logs::verify(dir)?;
        Locations::read(dir)?;
        source.release_shards(dir);
        all.push(snapshot);
    }
    source.verify_files(&all).await?;
    let all: Vec<Snapshot> = all.iter().map(|snapshot| source.shown(snapshot)).collect();
    if json {
        say(json!({"verified": all.iter().map(snapshots::json).collect::<Vec<Value>>()}));
    }
    for Snapshot { dir, contents } in all.iter().filter(|_| !json) {
        let state = if contents.is_complete() { "" } else { ", but incomplete" };
        say(format_args!("{}: undamaged{state}: {}", dir.display(), snapshots::summary(contents)));
    }
    match all.last().filter(|newest| !newest.contents.is_complete()) {
        Some(newest) => Err(Failure::new(format!(
            "{} may lack files or messages, because of damage or absent nodes; save the cluster again",
            newest.dir.display()
        ))),
        None => Ok(()),
    }
}
