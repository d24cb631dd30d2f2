//! `rookery archive` and `rookery restore`: save a stopped cluster, and write data directories from it.

use std::io::IsTerminal;
use std::path::PathBuf;

use actors::archive::{self, ArchiveError, Contents};
use actors::store::{DiskTrust, StoreId, Wanted, install_real_fsync};
use clap::Args;
use rookery::config::Config;
use serde_json::json;

use super::check;
use super::{Failure, Outcome, say};

/// Arguments of `rookery archive`.
#[derive(Args)]
pub(crate) struct Archive {
    /// Data directory of a stopped node. Repeat it for all nodes.
    #[arg(long, required = true)]
    data: Vec<PathBuf>,
    /// New directory for the archive.
    #[arg(long)]
    to: PathBuf,
    /// Save what is left, even if confirmed messages may be missing.
    #[arg(long)]
    incomplete: bool,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

/// Arguments of `rookery restore`.
#[derive(Args)]
pub(crate) struct Restore {
    /// Directory of the archive.
    #[arg(long)]
    from: PathBuf,
    /// Configuration file of the new cluster.
    #[arg(long)]
    config: PathBuf,
    /// Name of a node, as in its [[node]] section. Repeat it for all nodes.
    #[arg(long, required = true)]
    name: Vec<String>,
    /// Number that all nodes share. Needed if you restore them with several commands, for example on
    /// several machines: without it, the first command prints one.
    #[arg(long)]
    seed: Option<String>,
    /// Let clients continue where they were. Only right if the cluster has not run since it was
    /// saved.
    #[arg(long)]
    keep_epochs: bool,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

fn failed(error: &ArchiveError) -> Failure {
    let code = match error {
        ArchiveError::Store(error) => rookery::node::store_exit_code(error),
        ArchiveError::Damaged { .. } => 3,
        ArchiveError::NotEmpty(_)
        | ArchiveError::NoData(_)
        | ArchiveError::Owner(_)
        | ArchiveError::Inside(..)
        | ArchiveError::Mixed(..)
        | ArchiveError::Shards { .. } => 2,
        _ => 1,
    };
    Failure::with_code(code, error.to_string())
}

/// Shows the progress on a terminal.
fn show(what: &str) -> impl FnMut(usize, usize) {
    let is_terminal = std::io::stderr().is_terminal();
    move |done, of| {
        if is_terminal {
            eprint!("\r{what}: {done} of {of} shards{}", if done == of { "\n" } else { "" });
        }
    }
}

/// Saves a stopped cluster.
pub(crate) fn save(options: &Archive) -> Outcome {
    let Archive { data, to, incomplete, json } = options;
    let disk = match install_real_fsync() {
        Ok(()) => DiskTrust::Proven,
        Err(error) => {
            eprintln!("warning: wait before you turn the machine off: {error}");
            DiskTrust::Unsafe
        }
    };
    let (mut read, mut written) = (show("reading"), show("saving"));
    let saved = archive::save(data, to, *incomplete, disk, (&mut read, &mut written));
    let (Contents { cluster, saved, .. }, lacking) = saved.map_err(|error| failed(&error))?;
    let mailboxes: usize = saved.iter().map(|shard| shard.mailboxes).sum();
    let lacking: Vec<String> = lacking.iter().map(ToString::to_string).collect();
    if *json {
        say(json!({"cluster": cluster, "mailboxes": mailboxes, "incomplete_shards": lacking}));
        return Ok(());
    }
    say(format_args!(
        "saved cluster {cluster} with {} to {}",
        match mailboxes {
            1 => "1 mailbox".to_owned(),
            count => format!("{count} mailboxes"),
        },
        to.display()
    ));
    say("photos and files are not included: copy the folder `media` of each data directory");
    if !lacking.is_empty() {
        say(format_args!("confirmed messages may be missing in the shards {}", lacking.join(" ")));
    }
    Ok(())
}

/// Writes the data directories of some nodes.
pub(crate) fn restore(options: &Restore) -> Outcome {
    let config = check::load(&options.config)?;
    // Without it, opening the store names the remedy.
    let _without_effect = install_real_fsync();
    for name in &options.name {
        config.node(name).map_err(|error| Failure::configuration(error.to_string()))?;
    }
    let seed = seed(options, &config)?;
    let replicas = u16::try_from(config.replicas()).unwrap_or(u16::MAX);
    let disk = if config.storage.unsafe_disk { DiskTrust::Unsafe } else { DiskTrust::Proven };
    let mut nodes = Vec::new();
    for name in &options.name {
        let (node_id, own) =
            config.node(name).map_err(|error| Failure::configuration(error.to_string()))?;
        if nodes.iter().any(|(_, data)| *data == &own.data) {
            let text = "several of the nodes have the same `data` directory: restore each one on its \
                        own machine, with the same --seed";
            return Err(Failure::configuration(text));
        }
        archive::prepare(&own.data).map_err(|error| failed(&error))?;
        let node = Wanted {
            cluster: config.cluster.name.clone(),
            node: name.clone(),
            node_id,
            shards: config.cluster.shards,
            members: config.nodes.iter().map(|node| node.name.clone()).collect(),
        };
        let keeps_epochs = options.keep_epochs;
        nodes.push((archive::Restore { node, replicas, seed, keeps_epochs, disk }, &own.data));
    }
    let mut lacking = Vec::new();
    for (to, data) in nodes {
        let name = &to.node.node;
        let restored = archive::restore(&options.from, &to, data, &mut show(name));
        let contents = restored.map_err(|error| failed(&error))?;
        let incomplete = contents.saved.iter().filter(|shard| !shard.is_complete);
        lacking = incomplete.map(|shard| shard.shard.to_string()).collect();
        if !options.json {
            say(format_args!("node {name} restored to {}", data.display()));
        }
    }
    if options.json {
        let seed = format!("{seed:032x}");
        say(json!({"restored": options.name, "seed": seed, "incomplete_shards": lacking}));
    } else if !lacking.is_empty() {
        let shards = check::plural(lacking.len(), "shard");
        say(format_args!("the archive may lack confirmed messages of {shards}"));
    }
    Ok(())
}

/// Returns the number that all nodes share. Refuses some of the nodes without one: they would not
/// accept the others.
fn seed(options: &Restore, config: &Config) -> Result<u128, Failure> {
    if let Some(text) = &options.seed {
        let seed = u128::from_str_radix(text, 16).ok().filter(|_| text.len() == 32);
        let why = "--seed must have 32 digits: leave it out, and the command prints one";
        return seed.ok_or_else(|| Failure::configuration(why));
    }
    let seed = StoreId::draw().0;
    let others = config.nodes.iter().map(|node| node.name.as_str());
    let others: Vec<&str> =
        others.filter(|name| !options.name.iter().any(|given| given == name)).collect();
    if others.is_empty() {
        return Ok(seed);
    }
    Err(Failure::configuration(format!(
        "the cluster also has the nodes {}\n  \
         to do: add --name for each, or restore them with commands of their own, all with \
         --seed {seed:032x}",
        others.join(", ")
    )))
}
