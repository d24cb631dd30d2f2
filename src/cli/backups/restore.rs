//! Restore: writes the data directories of nodes from a backup or an archive.

use std::path::Path;

use actors::archive::{Contents, FilePool, Kind, Restore, Snapshot, Target};
use actors::files::{DIRECTORIES, FileId, Stored};
use actors::ids::NodeId;
use actors::map::ClusterMap;
use actors::placement::FileLayout;
use actors::store::{DiskTrust, ExpectedIdentity, StoreId, install_real_fsync};
use rookery::config::{Config, Node};
use rookery::media::Import;

use super::source::Source;
use super::{audit_logs, parallel, snapshots};
use crate::cli::installation::config_file;
use crate::cli::output::{Date, plural, progress};
use crate::cli::{Failure, Outcome};

/// Changes that a restore or a rollback undoes.
pub(crate) const UNDONE: &str = "messages, files, new accounts, passwords, locks, logouts, removed \
                                 devices, deletions and blocked files";

/// Choices of the operator, with the meaning of the options of `rookery restore`.
#[derive(Default)]
pub(crate) struct Choices {
    pub(crate) name: Vec<String>,
    pub(crate) keep_epochs: bool,
    pub(crate) without_damaged_files: bool,
}

/// Writes the data directory of the only node in a configuration, from a checked backup. Returns the
/// lines for the operator.
pub(crate) async fn only_node(
    source: &Source,
    from: &Snapshot,
    config: &Path,
    without_damaged_files: bool,
) -> Result<Vec<String>, Failure> {
    let choices = Choices { without_damaged_files, ..Choices::default() };
    let (config, mut targets) = (config_file::load(config)?, Vec::new());
    reserve(from, &config, &choices, &mut targets)?;
    write(source, from, &config, targets, &choices).await?;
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

/// Reserves the data directories.
pub(crate) fn reserve(
    from: &Snapshot,
    config: &Config,
    choices: &Choices,
    targets: &mut Vec<Target>,
) -> Outcome {
    // Without it, opening the store names the remedy.
    let _without_effect = install_real_fsync();
    let names = names(choices, config)?;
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
        let to = Restore { node, replicas, seed, keeps_epochs: choices.keep_epochs, disk };
        targets.push(Target::reserve(&own.data, to, from)?);
    }
    Ok(())
}

pub(crate) async fn write(
    source: &Source,
    from: &Snapshot,
    config: &Config,
    targets: Vec<Target>,
    choices: &Choices,
) -> Outcome {
    for target in &targets {
        target.write_shards(from, &mut progress::line(&target.node().node, "shards"))?;
        write_files(source, from, config, target, choices).await?;
    }
    Ok(targets.into_iter().try_for_each(|target| target.finish(from))?)
}

/// Writes the saved audit logs beside the new one. Returns a line about each.
pub(crate) fn write_audit_logs(from: &Snapshot, config: &Config) -> Vec<String> {
    let files = config.admin.audit_log.iter().flat_map(|log| audit_logs::restore(&from.dir, log));
    files.map(|file| format!("an audit log up to the backup is in {}", file.display())).collect()
}

fn replicas(config: &Config) -> u16 {
    u16::try_from(config.replicas()).unwrap_or(u16::MAX)
}

/// Returns the names of the nodes to restore, each once.
fn names(choices: &Choices, config: &Config) -> Result<Vec<String>, Failure> {
    let mut names = choices.name.clone();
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
    choices: &Choices,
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
        if !choices.without_damaged_files || stored.blocked || is_undamaged(&pool, &id, &stored) {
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
pub(crate) fn consequences(contents: &Contents, keeps_epochs: bool) -> Vec<String> {
    let time = contents.time.map_or_else(|| "the archive".to_owned(), |at| Date(at).to_string());
    let mut lines = vec![
        format!("everything after {time} is undone on the nodes: {UNDONE}"),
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
