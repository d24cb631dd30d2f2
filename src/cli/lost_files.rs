//! `rookery files`: lists the photos and files that have no copy, and accepts their loss.

use clap::{Args, Subcommand};
use hyper::Method;
use rookery::media::LostFiles;
use serde_json::json;

use super::admin::{AdminClient, AdminOptions, parse};
use super::check::plural;
use super::{Outcome, say};

/// Arguments of `rookery files`.
#[derive(Args)]
pub(crate) struct Options {
    #[command(subcommand)]
    command: Command,
    /// Print the result as JSON.
    #[arg(long, global = true)]
    json: bool,
    #[command(flatten)]
    admin: AdminOptions,
}

#[derive(Subcommand)]
enum Command {
    /// List the ids of the files that have no copy on any node.
    ///
    /// `rookery status` reports such files until they expire. If an old disk or a copy of a folder
    /// `media` has them, stop one node, add that content to its own folder `media`, and start it.
    #[command(after_help = "Example: rookery files lost --config cluster.toml")]
    Lost {
        /// Accept the loss: `rookery status` and the metrics leave these files out. Deletes nothing.
        #[arg(long)]
        forget: bool,
    },
}

/// Runs the command.
pub(crate) async fn run(Options { command, json, admin }: Options) -> Outcome {
    let Command::Lost { forget } = command;
    let method = if forget { Method::DELETE } else { Method::GET };
    let client = AdminClient::connect(&admin).await?;
    let lost: LostFiles = parse(client.call(method, "/admin/media/lost", None).await?)?;
    if json {
        say(json!(lost));
        return Ok(());
    }
    lost.files.iter().for_each(|file| say(&file.id));
    let files = plural(lost.count as usize, "lost file");
    let is_cut = lost.count > lost.files.len() as u64;
    let listed =
        if is_cut { format!("; the list has {}", lost.files.len()) } else { String::new() };
    eprintln!("{files}{}{listed}", if forget { " forgotten" } else { "" });
    Ok(())
}
