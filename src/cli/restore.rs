//! `rookery restore`: writes the data directories of nodes from a backup or an archive.

use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use actors::archive::{self, Kind, Snapshot, Target};
use clap::Args;
use rookery::config::Config;

use super::backups::restore::{
    Choices, consequences, refuse_loss, reserve, write, write_audit_logs,
};
use super::backups::snapshots;
use super::backups::source::Source;
use super::installation::config_file;
use super::{Failure, Outcome, say};

/// Arguments of `rookery restore`.
#[derive(Args)]
pub(crate) struct Options {
    /// Directory or bucket with backups, of which the newest is used. Can also name one backup, or
    /// an archive.
    #[arg(required_unless_present = "from", conflicts_with = "from")]
    dir: Option<PathBuf>,
    /// The same as DIR.
    #[arg(long, value_name = "DIR")]
    from: Option<PathBuf>,
    /// Configuration file of the new cluster. If the file does not exist, the one of the backup is
    /// written there.
    #[arg(long, default_value = "cluster.toml")]
    config: PathBuf,
    /// Name of a node on this machine, as in its [[node]] section. Can be repeated [default: all
    /// nodes, if they share a machine].
    #[arg(long)]
    name: Vec<String>,
    /// Let clients resume at their stored positions. Safe only if the cluster has not run since it
    /// was saved.
    #[arg(long)]
    keep_epochs: bool,
    /// Leave out photos and other files that are damaged in the backup, instead of refusing it.
    #[arg(long)]
    without_damaged_files: bool,
    /// Accept the loss of stored data that was too damaged to be saved. An account whose mailbox is
    /// lost stays reserved and locked.
    #[arg(long)]
    incomplete: bool,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

/// Writes the data directories of some nodes.
pub(crate) async fn run(options: Options) -> Outcome {
    let dir = options.dir.as_ref().or(options.from.as_ref()).cloned().unwrap_or_default();
    let source = Source::open(&dir, None).await?;
    restore(&source, &options).await.map_err(|failure| source.explained(failure))
}

async fn restore(source: &Source, options: &Options) -> Outcome {
    let from = source.newest().await?;
    archive::check_level(&from)?;
    refuse_loss(&from, options.incomplete)?;
    let has_written_config = write_config(&from, &options.config)?;
    let remove_written_config = || {
        if has_written_config {
            // The failure says more than a file that stays.
            let _ = std::fs::remove_file(&options.config);
        }
    };
    let config = config_file::load(&options.config).inspect_err(|_| remove_written_config())?;
    // A written file stays after this refusal, because one remedy is to edit it.
    refuse_split(&from, &config, &options.config)?;

    let Options { keep_epochs, without_damaged_files, .. } = *options;
    let choices = Choices { name: options.name.clone(), keep_epochs, without_damaged_files };
    let mut targets = Vec::new();
    // The reservation comes first. After an interrupted check, no node may start as a new cluster.
    let prepared = async {
        reserve(&from, &config, &choices, &mut targets)?;
        source.verify(&from, options.without_damaged_files).await
    };
    if let Err(failure) = prepared.await {
        targets.into_iter().rev().try_for_each(Target::release)?;
        remove_written_config();
        return Err(failure);
    }
    warn_of_other_secrets(&from, &config)?;
    let (saved, wanted) = (from.contents.shards, config.cluster.shards);
    if saved != wanted {
        eprintln!("cluster.shards changes from {saved} to {wanted}; use {wanted} on all nodes");
    }
    let restored: Vec<_> =
        targets.iter().map(|it| (it.node().node.clone(), it.dir().to_owned())).collect();
    write(source, &from, &config, targets, &choices).await?;
    let (logs, from) = (write_audit_logs(&from, &config), source.shown(&from));
    if options.json {
        let mut report = snapshots::json(&from);
        report["restored"] = restored.iter().map(|(name, _)| name.as_str()).collect();
        report["consequences"] = consequences(&from.contents, options.keep_epochs).into();
        say(report);
        return Ok(());
    }
    say(format_args!(
        "restored {} from {}",
        snapshots::summary(&from.contents),
        from.dir.display()
    ));
    if has_written_config {
        say(format_args!("configuration restored to {}", options.config.display()));
    }
    for (name, dir) in &restored {
        say(format_args!("node {name} restored to {}", dir.display()));
    }
    consequences(&from.contents, options.keep_epochs).into_iter().chain(logs).for_each(say);
    let names = config.nodes.iter().map(|node| node.name.as_str());
    let others: Vec<&str> =
        names.filter(|it| restored.iter().all(|(name, _)| name != it)).collect();
    match others.is_empty() {
        true => say("to do: start the nodes"),
        false => say(format_args!(
            "to do: restore the same directory for {}, and start the nodes in any order",
            others.join(", ")
        )),
    }
    Ok(())
}

/// Writes the saved configuration, unless the file exists. Returns whether it did.
fn write_config(from: &Snapshot, file: &Path) -> Result<bool, Failure> {
    let Some(text) = from.config()?.filter(|_| !file.exists()) else { return Ok(false) };
    let created = std::fs::create_dir_all(file.parent().unwrap_or(file)).and_then(|()| {
        std::fs::File::options().write(true).create_new(true).mode(0o600).open(file)
    });
    let written = created.and_then(|mut out| out.write_all(&text).and_then(|()| out.sync_all()));
    written.map_err(|error| Failure::new(format!("cannot write {}: {error}", file.display())))?;
    Ok(true)
}

/// Refuses the file of one machine among several. The restored cluster consists of the `[[node]]`
/// sections, so each machine would become a cluster of its own behind the same domain.
fn refuse_split(from: &Snapshot, config: &Config, file: &Path) -> Outcome {
    if config.cluster.peers.is_empty() || config.nodes.len() > 1 {
        return Ok(());
    }
    // `setup --restore` needs the saved configuration, which an archive lacks.
    let first = if from.contents.kind == Kind::Backup {
        "On one machine, move this file away, and run `rookery setup --restore`"
    } else {
        "On one machine, repeat the command with a copy of this file that lacks `cluster.peers`, and \
         start the node"
    };
    Err(Failure::configuration(format!(
        "{} has one [[node]] section and names the other machines in `cluster.peers`, so each \
         restored machine would become a separate cluster\n  to do: stop all nodes, and move their \
         data away. {first}. On each other machine, move this file away, and join with `rookery nodes \
         invite` and `rookery setup --join`\n  for a cluster without `rookery setup`: remove \
         `cluster.peers`, give the file a [[node]] section for each node, and repeat the command on \
         each machine. See docs/operate/backup.md",
        file.display()
    )))
}

/// Warns if the configuration has other secrets than the saved one, as after a new installation.
fn warn_of_other_secrets(from: &Snapshot, config: &Config) -> Outcome {
    let text = from.config()?.and_then(|text| String::from_utf8(text).ok());
    // A file that this version refuses cannot be used instead.
    let Some(saved) = text.and_then(|text| Config::parse("", &text).ok()) else { return Ok(()) };
    let identity = |Config { cluster, auth, .. }: &Config| {
        [&*cluster.name, cluster.cookie.reveal(), auth.token_secret.reveal()].map(str::to_owned)
    };
    let is_rotated = saved.cluster.name == config.cluster.name
        && config.auth.old_secrets.contains(&saved.auth.token_secret);
    if identity(&saved) != identity(config) && !is_rotated {
        eprintln!(
            "warning: cluster.name, cluster.cookie or auth.token_secret differ from {}/cluster.toml. \
             Unless you have replaced them on purpose, copy them from there before you start the \
             nodes, or all users must sign in again. After a change of cluster.name, repeat this command",
            from.dir.display()
        );
    }
    Ok(())
}
