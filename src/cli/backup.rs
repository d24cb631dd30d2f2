//! `rookery backup`: saves a running cluster to a directory, or checks the backups in it.
//!
//! `actors::archive` describes the steps and the format.

mod cluster;
mod shards;

use std::path::{Path, PathBuf};

use actors::archive::{self, BackupDirectory, Contents, Kind, PruneReport, Snapshot};
use clap::Args;
use rookery::admin::BackupView;
use serde_json::{Value, json};

use super::admin::AdminOptions;
use super::check::{self, plural};
use super::file_copy::{self, CopyReport};
use super::snapshots::{self, Date};
use super::{Failure, Outcome, progress, say};
use cluster::Cluster;

/// Nice value of the command (`setpriority`). A node on the same machine has precedence.
const NICE: i32 = 10;
/// Number of missing files whose ids are printed.
const NAMED_MAX: usize = 5;

/// Arguments of `rookery backup`.
#[derive(Args)]
pub(crate) struct Options {
    /// Directory for all backups of this cluster. Use the same one each time.
    #[arg(long, value_name = "DIR", required_unless_present = "verify")]
    to: Option<PathBuf>,
    /// After a complete backup, delete all but the newest N complete ones [default: keep all].
    #[arg(long, value_name = "N", requires = "to", value_parser = clap::value_parser!(u16).range(1..))]
    keep: Option<u16>,
    /// Read the backups in DIR, and compare them with their checksums. Needs no cluster. With --to
    /// instead of DIR: read the new backup back, and copy damaged files again.
    #[arg(long, value_name = "DIR", num_args = 0..=1)]
    verify: Option<Option<PathBuf>>,
    /// Maximum speed in MiB a second, so that the chat stays quick.
    #[arg(long, value_name = "MIB", default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..))]
    speed: u32,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    admin: AdminOptions,
}

/// Saves the cluster, or checks its backups.
pub(crate) async fn run(options: Options) -> Outcome {
    // Without the lower priority, the command still works.
    let _ = rustix::process::setpriority_process(None, NICE);
    match (&options.to, &options.verify) {
        (Some(to), None | Some(None)) => save(to, &options).await,
        (None, Some(Some(dir))) => verify(dir, options.json),
        _ => Err(Failure::configuration(
            "name one directory: `--to DIR` saves the cluster, `--verify DIR` only checks backups",
        )),
    }
}

async fn save(to: &Path, options: &Options) -> Outcome {
    let mut cluster = Cluster::connect(&options.admin, u64::from(options.speed) << 20).await?;
    let BackupView { cluster: name, shards, incarnation, time, .. } = cluster.begin().await?;
    let backups = BackupDirectory::open(to, &name)?;
    let dir = backups.unfinished();
    let saved = shards::copy(&mut cluster, &dir, shards).await?;
    let (kind, time, files, config) = (Kind::Backup, Some(time), None, None);
    let contents =
        Contents { cluster: name, shards, incarnation, kind, time, files, config, saved };
    let mut snapshot = Snapshot { dir, contents };
    // With --url, the default file can belong to another cluster.
    let is_own = |file: &&Path| {
        check::load(file).is_ok_and(|it| it.cluster.name == snapshot.contents.cluster)
    };
    if let Some(file) = options.admin.config().filter(is_own) {
        let unreadable = |error| Failure::new(format!("{}: {error}", file.display()));
        snapshot.save_config(&std::fs::read(file).map_err(unreadable)?)?;
    }
    let earlier = backups.newest()?;
    let copied =
        file_copy::copy(&mut cluster, &mut snapshot, earlier, options.verify.is_some()).await?;
    if options.verify.is_some() {
        archive::verify_parts(&snapshot, &mut progress::line("checking", "shards"))?;
    }
    let time = time.unwrap_or_default();
    backups.publish(&mut snapshot, &Date(time).name_after(&archive::backups_in(to)?))?;
    let mut pruned = PruneReport::default();
    if snapshot.contents.has_all_files() {
        if let Err(failure) = cluster.complete(time).await {
            eprintln!("warning: the metric of the backup's age stays: {}", failure.message);
        }
        if let Some(keep) = options.keep {
            pruned = backups.prune(keep.into(), &snapshot)?;
        }
    }
    report(&snapshot, &copied, &pruned, options.json);
    incompleteness(&snapshot, &copied).map_or(Ok(()), |text| Err(Failure::new(text)))
}

fn report(snapshot: &Snapshot, copied: &CopyReport, pruned: &PruneReport, json: bool) {
    for dir in &pruned.larger {
        eprintln!(
            "warning: {} stays, because it has more than twice the accounts and groups of the \
             cluster; delete it by hand if this loss is intended",
            dir.display()
        );
    }
    if let Some(damage) = &pruned.damage {
        eprintln!("warning: no old file was deleted, because {damage}");
    }
    if copied.repaired > 0 {
        eprintln!(
            "warning: {} damaged in the backup, and copied again",
            plural(copied.repaired, "file")
        );
    }
    if json {
        let mut report = snapshots::json(snapshot);
        let missing: Vec<String> = copied.missing.iter().map(ToString::to_string).collect();
        let deleted: Vec<_> = pruned.deleted.iter().map(|dir| dir.to_string_lossy()).collect();
        report["new_files"] = copied.new.into();
        report["missing_files"] = missing.into();
        report["deleted"] = deleted.into();
        return say(report);
    }
    let Snapshot { dir, contents } = snapshot;
    say(format_args!("saved {} to {}", snapshots::summary(contents), dir.display()));
    say(format_args!("{} new", plural(copied.new, "file")));
    if contents.config.is_none() {
        say("cluster.toml is not included: add --config to save it");
    }
    if !pruned.deleted.is_empty() {
        say(format_args!("{} deleted", plural(pruned.deleted.len(), "old backup")));
    }
    if contents.has_all_files() {
        say("the backup is complete");
    }
}

/// Returns the reason why a backup is incomplete, with the remedy.
fn incompleteness(snapshot: &Snapshot, copied: &CopyReport) -> Option<String> {
    if snapshot.contents.has_all_files() {
        return None;
    }
    let named: Vec<String> =
        copied.missing.iter().take(NAMED_MAX).map(ToString::to_string).collect();
    let what = match copied.missing.len() {
        0 => "files may be missing, because nodes do not answer or run without files".to_owned(),
        count => format!("no node gave {}, such as {}", plural(count, "file"), named.join(" ")),
    };
    Some(format!(
        "the backup has all messages, but is incomplete: {what}\n  \
         to do: run `rookery status`, follow its advice, and repeat the backup. No old backup was deleted"
    ))
}

/// Checks all backups in a directory. Fails if one is damaged, or if the newest is incomplete.
fn verify(dir: &Path, json: bool) -> Outcome {
    let mut all = Vec::new();
    for dir in snapshots::all_in(dir)? {
        let (snapshot, name) = (Snapshot::open(&dir)?, format!("checking {}", dir.display()));
        archive::verify_parts(&snapshot, &mut progress::line(&name, "shards"))?;
        all.push(snapshot);
    }
    archive::verify_files(&all, &mut progress::line("checking", "files"))?;
    if json {
        say(json!({"verified": all.iter().map(snapshots::json).collect::<Vec<Value>>()}));
    }
    for Snapshot { dir, contents } in all.iter().filter(|_| !json) {
        let state = if snapshots::is_complete(contents) { "" } else { ", but incomplete" };
        say(format_args!("{}: undamaged{state}: {}", dir.display(), snapshots::summary(contents)));
    }
    match all.last().filter(|newest| !snapshots::is_complete(&newest.contents)) {
        Some(newest) => Err(Failure::new(format!(
            "{} may lack files or messages, because not all nodes took part; save the cluster again",
            newest.dir.display()
        ))),
        None => Ok(()),
    }
}
