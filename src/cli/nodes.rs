//! `rookery nodes`: lists the nodes of a running cluster, and changes them after a plan.

mod invitation;
mod text;

use std::io::{IsTerminal, Write};

use clap::{Args, Subcommand};
use hyper::Method;
use rookery::admin::{NodesChange, PlanView};
use serde_json::json;

use super::admin::node_change::{follow, view};
use super::admin::{AdminClient, AdminOptions, parse};
use super::{Failure, Outcome, say};

/// Arguments of `rookery nodes`.
#[derive(Args)]
pub(crate) struct Options {
    #[command(subcommand)]
    command: Option<Command>,
    /// Print the list, or the plan and the progress, as JSON: one object per line.
    #[arg(long, global = true)]
    json: bool,
    #[command(flatten)]
    admin: AdminOptions,
}

#[derive(Subcommand)]
enum Command {
    /// List the nodes, as without a command.
    #[command(after_help = "Example: rookery nodes list --json --config cluster.toml")]
    List,
    /// Print the command that joins a new machine to a server installed with `rookery setup`.
    ///
    /// The command works for an hour, on one machine. The first invitation needs root: it makes the
    /// node on this machine listen for others, and restarts it.
    #[command(after_help = "Examples:\n  rookery nodes invite\n  rookery nodes invite b")]
    Invite(invitation::Options),
    /// Add waiting nodes to the cluster.
    ///
    /// First start each new node with an empty data directory. Its cluster.toml needs the same
    /// settings, its own [[node]] section, and that of a running node. Add several nodes in one
    /// command, so that the shards move only once.
    #[command(after_help = "Example: rookery nodes add d e --config cluster.toml")]
    Add {
        /// Names of the waiting nodes.
        #[arg(required = true)]
        nodes: Vec<String>,
        #[command(flatten)]
        how: ChangeOptions,
    },
    /// Move the shards, files and clients of nodes to the others, and remove the nodes.
    ///
    /// A removed node stops by itself. Removing a joining node cancels its addition, and adding
    /// a leaving node cancels its removal.
    #[command(after_help = "Example: rookery nodes remove b --config cluster.toml")]
    Remove {
        /// Names of the nodes.
        #[arg(required = true)]
        nodes: Vec<String>,
        #[command(flatten)]
        how: ChangeOptions,
    },
    /// Add waiting nodes and remove others, which may be down, in one change.
    ///
    /// To undo a running replacement, replace the joining node with the leaving one.
    #[command(
        // The generated usage has `--by` first, where it would take all names.
        override_usage = "rookery nodes replace [OPTIONS] <NODES>... --by <NODE>...",
        after_help = "Example: rookery nodes replace c --by d --config cluster.toml"
    )]
    Replace {
        /// Names of the nodes to remove.
        #[arg(required = true)]
        nodes: Vec<String>,
        /// Names of the waiting nodes.
        #[arg(long, value_name = "NODE", required = true, num_args = 1..)]
        by: Vec<String>,
        #[command(flatten)]
        how: ChangeOptions,
    },
    /// Give a node another name. Its [[node]] section may keep the old one.
    #[command(after_help = "Example: rookery nodes rename b berlin --config cluster.toml")]
    Rename {
        /// Current name.
        node: String,
        /// New name.
        name: String,
        #[command(flatten)]
        how: ChangeOptions,
    },
    /// Set the number of nodes that store each shard. 3 copies survive one failed node, 5 survive
    /// two.
    ///
    /// Photos and files get enough copies to survive the same failures, unless media.copies is 1.
    #[command(after_help = "Example: rookery nodes copies 5 --config cluster.toml")]
    Copies {
        /// Number of copies: 1, or 3 to 7.
        copies: u16,
        #[command(flatten)]
        how: ChangeOptions,
    },
    /// Adopt the zones in the configurations of the nodes, and rebalance the shards.
    ///
    /// First set `zone` in each node's own [[node]] section, and restart the node. Without zones,
    /// the command only rebalances the shards.
    #[command(after_help = "Example: rookery nodes rebalance --dry-run --config cluster.toml")]
    Rebalance {
        #[command(flatten)]
        how: ChangeOptions,
    },
    /// Show the progress of the running change until it ends, and all files have their copies.
    #[command(after_help = "Example: rookery nodes wait --config cluster.toml")]
    Wait,
}

/// Options of all changes.
#[derive(Args)]
struct ChangeOptions {
    /// Only print the plan.
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(long, short)]
    yes: bool,
    /// Exit as soon as the change has started.
    #[arg(long)]
    no_wait: bool,
}

/// Runs the command.
pub(crate) async fn run(Options { command, json, admin }: Options) -> Outcome {
    let client = AdminClient::connect(&admin).await?;
    let print = |line: &str| say(line);
    let none = NodesChange::default();
    let (change, how) = match command {
        None | Some(Command::List) => return list(&client, json).await,
        Some(Command::Invite(options)) => return invitation::run(options, &admin, json).await,
        Some(Command::Wait) => return follow(client, 0, print, json).await,
        Some(Command::Add { nodes, how }) => (NodesChange { add: nodes, ..none }, how),
        Some(Command::Remove { nodes, how }) => (NodesChange { remove: nodes, ..none }, how),
        Some(Command::Replace { nodes, by, how }) => {
            (NodesChange { add: by, remove: nodes, ..none }, how)
        }
        Some(Command::Rename { node, name, how }) => {
            (NodesChange { rename: Some((node, name)), ..none }, how)
        }
        Some(Command::Rebalance { how }) => (NodesChange { rebalance: true, ..none }, how),
        Some(Command::Copies { copies, how }) => {
            (NodesChange { copies: Some(copies), ..none }, how)
        }
    };
    let plan = post(&client, "/admin/nodes/plan", &change).await?;
    match json {
        true => say(json!(plan)),
        false => text::plan(&plan).into_iter().for_each(say),
    }
    if how.dry_run {
        return Ok(());
    }
    if !how.yes {
        confirm()?;
    }
    let (version, lost) = (Some(plan.version), Some(plan.lost().cloned().collect()));
    post(&client, "/admin/nodes", &NodesChange { version, lost, ..change }).await?;
    eprintln!(
        "the change has begun, and continues without this command; `rookery nodes wait` follows it"
    );
    match how.no_wait {
        true => Ok(()),
        false => follow(client, plan.version + 1, print, json).await,
    }
}

async fn post(client: &AdminClient, path: &str, change: &NodesChange) -> Result<PlanView, Failure> {
    // A conflict ends by itself. Only for accounts does it have an exit code of its own.
    let refused =
        |refused: Failure| if refused.code == 4 { Failure::new(refused.message) } else { refused };
    parse(client.call(Method::POST, path, Some(json!(change))).await.map_err(refused)?)
}

async fn list(client: &AdminClient, json: bool) -> Outcome {
    let view = view(client).await?;
    match json {
        true => say(json!(view)),
        false => text::list(&view).into_iter().for_each(say),
    }
    view.lost_majority.map_or(Ok(()), |text| Err(Failure::new(text)))
}

fn confirm() -> Outcome {
    if !std::io::stdin().is_terminal() {
        return Err(Failure::configuration("nothing changed: add --yes to carry out this plan"));
    }
    eprint!("Carry out this plan? [y/N] ");
    let _shown = std::io::stderr().flush();
    let mut answer = String::new();
    match std::io::stdin().read_line(&mut answer) {
        Ok(_) if ["y", "yes"].contains(&answer.trim().to_lowercase().as_str()) => Ok(()),
        _ => Err(Failure::new("cancelled: nothing changed")),
    }
}
