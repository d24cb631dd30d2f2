//! `rookery restore`: writes the data directories of nodes from a backup or an archive.

use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use actors::archive::{Contents, FilePool, Kind, Restore, Snapshot, Target};
use actors::files::{DIRECTORIES, FileId, Stored};
use actors::ids::NodeId;
use actors::map::ClusterMap;
use actors::placement::FileLayout;
use actors::store::{DiskTrust, ExpectedIdentity, StoreId, install_real_fsync};
use clap::Args;
use rookery::config::{Config, Node};
use rookery::media::Import;

use super::backup_source::Source;
use super::check::{self, plural};
use super::snapshots::{self, Date};
use super::{Failure, Outcome, audit_logs, parallel, progress, say};

/// Arguments of `rookery restore`.
#[derive(Args, Default)]
pub(crate) struct Options {
    /// Directory or bucket of the backups, of which the newest is taken. Or one backup in it, or an archive.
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
    /// Without effect: the nodes agree on a seed at their first start.
    #[arg(long, hide = true)]
    seed: Option<String>,
    /// Let clients continue where they were. Only right if the cluster has not run since it was
    /// saved.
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

/// Writes the data directory of the only node in a configuration, from a checked backup. Returns the
/// lines for the operator.
pub(crate) async fn only_node(
    source: &Source,
    from: &Snapshot,
    config: &Path,
    without_damaged_files: bool,
) -> Result<Vec<String>, Failure> {
    let options = Options { without_damaged_files, ..Options::default() };
    let (config, mut targets) = (check::load(config)?, Vec::new());
    reserve(from, &config, &options, &mut targets)?;
    write(source, from, &config, targets, &options).await?;
    Ok([consequences(&from.contents, false), write_audit_logs(from, &config)].concat())
}

/// Refuses a snapshot with lost values, unless the operator accepts their loss.
pub(crate) fn refuse_loss(from: &Snapshot, is_accepted: bool) -> Outcome {
    if from.contents.has_lost_values() && !is_accepted {
        let text = format!(
            "{} is incomplete, because stored data was damaged. It lacks:{}\n  to do: name the folder \
             of an earlier backup, or accept this loss with --incomplete",
            from.dir.display(),
            snapshots::lost_lines(&from.lost_values()?)
        );
        return Err(Failure::with_code(3, text));
    }
    Ok(())
}

async fn restore(source: &Source, options: &Options) -> Outcome {
    let from = source.newest().await?;
    refuse_loss(&from, options.incomplete)?;
    let has_written_config = write_config(&from, &options.config)?;
    let remove_written_config = || {
        if has_written_config {
            // The failure says more than a file that stays.
            let _ = std::fs::remove_file(&options.config);
        }
    };
    let config = check::load(&options.config).inspect_err(|_| remove_written_config())?;
    // A written file stays after this refusal, because one remedy is to edit it.
    refuse_split(&from, &config, &options.config)?;

    let mut targets = Vec::new();
    // The reservation comes first. After an interrupted check, no node may start as a new cluster.
    let prepared = async {
        reserve(&from, &config, options, &mut targets)?;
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
    write(source, &from, &config, targets, options).await?;
    let (logs, from) = (write_audit_logs(&from, &config), source.shown(&from));
    if options.json {
        let mut report = snapshots::json(&from);
        report["restored"] = restored.iter().map(|(name, _)| name.as_str()).collect();
        report["consequences"] = consequences(&from.contents, options.keep_epochs).into();
        // Scripts pass it to the next command, which ignores it.
        report["seed"] = "0".repeat(32).into();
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
    if identity(&saved) != identity(config) {
        eprintln!(
            "warning: cluster.name, cluster.cookie or auth.token_secret differ from {}/cluster.toml. \
             Copy them from there before you start the nodes, or all users must sign in again. After \
             a change of cluster.name, repeat this command",
            from.dir.display()
        );
    }
    Ok(())
}

/// Reserves the data directories.
fn reserve(
    from: &Snapshot,
    config: &Config,
    options: &Options,
    targets: &mut Vec<Target>,
) -> Outcome {
    // Without it, opening the store names the remedy.
    let _without_effect = install_real_fsync();
    let names = names(options, config)?;
    let seed = (names.len() == config.nodes.len()).then(|| StoreId::draw().0);
    let replicas = replicas(config);
    let disk = if config.storage.unsafe_disk { DiskTrust::Unsafe } else { DiskTrust::Proven };
    for name in names {
        let (node_id, own) =
            config.node(&name).map_err(|error| Failure::configuration(error.to_string()))?;
        if targets.iter().any(|target| target.dir() == own.data) {
            return Err(Failure::configuration(
                "several of the nodes have the same `data` directory: restore each one on its own \
                 machine, with one --name",
            ));
        }
        let node = ExpectedIdentity {
            cluster: config.cluster.name.clone(),
            node: name,
            node_id,
            shards: config.cluster.shards,
            members: config.nodes.iter().map(|node| node.name.clone()).collect(),
        };
        let to = Restore { node, replicas, seed, keeps_epochs: options.keep_epochs, disk };
        targets.push(Target::reserve(&own.data, to, from)?);
    }
    Ok(())
}

async fn write(
    source: &Source,
    from: &Snapshot,
    config: &Config,
    targets: Vec<Target>,
    options: &Options,
) -> Outcome {
    for target in &targets {
        target.write_shards(from, &mut progress::line(&target.node().node, "shards"))?;
        write_files(source, from, config, target, options).await?;
    }
    Ok(targets.into_iter().try_for_each(|target| target.finish(from))?)
}

/// Writes the saved audit logs beside the new one. Returns a line about each.
fn write_audit_logs(from: &Snapshot, config: &Config) -> Vec<String> {
    let files = config.admin.audit_log.iter().flat_map(|log| audit_logs::restore(&from.dir, log));
    files.map(|file| format!("an audit log up to the backup is in {}", file.display())).collect()
}

fn replicas(config: &Config) -> u16 {
    u16::try_from(config.replicas()).unwrap_or(u16::MAX)
}

/// Returns the names of the nodes to restore, each once.
fn names(options: &Options, config: &Config) -> Result<Vec<String>, Failure> {
    let mut names = options.name.clone();
    if names.is_empty() {
        names = config.nodes.iter().map(|node| node.name.clone()).collect();
        let is_local = config.nodes.iter().all(|node| node.cluster_listen.ip().is_loopback());
        if names.len() > 1 && !is_local {
            let all = names.join(", ");
            let text = format!("add --name for the node on this machine; the nodes are {all}");
            return Err(Failure::configuration(text));
        }
    }
    names.sort_unstable();
    names.dedup();
    Ok(names)
}

/// Writes the files that a node stores. With a bucket, the first node writes all files there.
async fn write_files(
    source: &Source,
    from: &Snapshot,
    config: &Config,
    target: &Target,
    options: &Options,
) -> Outcome {
    let (me, pool) = (target.node().node_id, from.pool());
    let with_media = config.ids().filter(|(_, node)| node.media.is_some());
    let mut nodes: Vec<NodeId> = with_media.map(|(id, _)| id).collect();
    if nodes.is_empty() {
        nodes = config.ids().map(|(id, _)| id).collect();
    }
    let contacts = config.nodes.iter().map(Node::contact).collect();
    let map = ClusterMap::first(contacts, config.cluster.shards, replicas(config));
    let (import, copies) = match &config.media.bucket {
        Some(bucket) => {
            nodes.truncate(1);
            (Import::in_bucket(bucket), 1)
        }
        None => (Import::on_disk(me, target.dir()), config.media.copies_under(&map)),
    };
    let import = import.map_err(|error| Failure::new(error.to_string()))?;
    let (mut list, mut show) = (from.file_list()?, progress::line(&target.node().node, "files"));
    let (mut done, total) = (0, from.contents.files.unwrap_or_default().count);
    let folders = (0..DIRECTORIES).map(|prefix| {
        let files = list.directory(prefix)?;
        let count = files.iter().filter(|(_, stored)| !stored.blocked).count() as u64;
        if count > 0 {
            done += count;
            show(done, total);
        }
        let is_here = FileLayout::default().storage_nodes(prefix, &nodes, copies).contains(&me);
        Ok(if is_here { files } else { Vec::new() })
    });
    let add = async |(id, stored): (FileId, Stored)| {
        let content = pool.path(&id);
        source.provide(&id, &stored, &content).await?;
        if !options.without_damaged_files || stored.blocked || is_undamaged(&pool, &id, &stored) {
            let added = import.add(id, stored, &content).await;
            added.map_err(|error| Failure::new(format!("{error}; repeat the command")))?;
        }
        source.release(&content);
        Ok(())
    };
    parallel::in_groups(folders, add).await
}

fn is_undamaged(pool: &FilePool, id: &FileId, stored: &Stored) -> bool {
    let is_undamaged = pool.check(id, stored).is_ok();
    if !is_undamaged {
        eprintln!("warning: the damaged file {id} is left out");
    }
    is_undamaged
}

/// Returns the lines that say what the restore undoes, and what the snapshot lacks.
fn consequences(contents: &Contents, keeps_epochs: bool) -> Vec<String> {
    let time = contents.time.map_or_else(|| "the archive".to_owned(), |at| Date(at).to_string());
    let mut lines = vec![
        format!(
            "everything after {time} is undone on the nodes: messages, files, new accounts, passwords, \
             locks, logouts, removed devices, deletions and blocked files"
        ),
        "repeat later locks, logouts and deletions: the audit logs of the old nodes name them"
            .to_owned(),
        "invitations and reset links end: make new ones with `rookery invite`".to_owned(),
        "devices keep the messages that they have".to_owned(),
    ];
    if keeps_epochs && contents.kind == Kind::Backup {
        let text = "with --keep-epochs, clients miss new messages if the cluster has accepted any \
                    after this backup";
        lines.push(text.to_owned());
    }
    if let lacking @ 1.. = contents.incomplete_shards().count() {
        let shards = plural(lacking, "shard");
        lines.push(format!("the archive may lack confirmed messages of {shards}"));
    }
    if contents.has_lost_values() {
        let text = "damaged messages are left out, and the newest deliveries and erasures of their \
                    shards may be missing. An account whose mailbox is lost is empty and locked: \
                    `rookery user list` shows it";
        lines.push(text.to_owned());
    }
    match contents.files {
        None => {
            lines.push("the archive has no files: copy the folder `media` of each node".to_owned())
        }
        Some(files) if files.is_complete => {}
        Some(_) => lines
            .push("files may be missing: not all nodes gave theirs when it was saved".to_owned()),
    }
    lines
}
