//! `rookery files`: blocks a file, lists the files that have no copy, and restores or forgets them.

mod recovery;

use std::path::PathBuf;

use actors::files::FileId;
use clap::{Args, Subcommand};
use hyper::{Method, StatusCode};
use rookery::media::LostFiles;
use serde_json::json;

use super::admin::{ANSWER_WITHIN, AdminClient, AdminOptions, parse};
use super::output::{confirm, plural};
use super::{Failure, Outcome, say};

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
    /// Delete a file on all nodes, and refuse it from then on. This cannot be undone.
    ///
    /// Exits with 1 while a node may have a copy. Devices and backups keep their copies.
    #[command(after_help = "Example: rookery files block ijvfpj3lcda6mi7akdila4lzkozijcil")]
    Block {
        /// Id or address of the file.
        id: String,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
    /// List the ids of the files that have no copy on any node, or restore them from a backup.
    ///
    /// `rookery status` reports such files until they expire. If an old disk or a copy of a folder
    /// `media` has them, stop one node, add that content to its own folder `media`, and start it.
    #[command(after_help = "Examples:\n  \
        rookery files lost --config cluster.toml\n  \
        rookery files lost --from /var/backups/rookery --config cluster.toml")]
    Lost {
        /// Restore the files from the backups in this directory or bucket, or from an archive.
        /// Skips deleted, expired and blocked files. Exits with 1 if a file remains lost.
        #[arg(long, value_name = "BACKUP", conflicts_with = "forget")]
        from: Option<PathBuf>,
        /// Accept the loss: `rookery status` and the metrics leave these files out. Deletes nothing.
        #[arg(long)]
        forget: bool,
    },
}

/// Runs the command.
pub(crate) async fn run(Options { command, json, admin }: Options) -> Outcome {
    let client = AdminClient::connect(&admin).await?;
    match command {
        Command::Block { id, yes } => {
            let id = id_in(&id)?;
            if !yes {
                confirm("delete the file and refuse it for ever", "block")?;
            }
            block(&client, id, json).await
        }
        Command::Lost { from: Some(place), .. } => recovery::run(&client, &place, json).await,
        Command::Lost { from: None, forget } => lost(&client, forget, json).await,
    }
}

/// Parses the id or the address of a file.
fn id_in(text: &str) -> Result<FileId, Failure> {
    let id = text.trim().split('?').next().and_then(|path| path.rsplit('/').next());
    let id = id.unwrap_or_default().to_lowercase().parse::<FileId>();
    id.map_err(|error| Failure::configuration(error.to_string()))
}

async fn block(client: &AdminClient, id: FileId, json: bool) -> Outcome {
    let content = format!("/admin/backup/files/{id}?from=0");
    let (status, _) = client.send(Method::HEAD, &content, None, ANSWER_WITHIN).await?;
    let is_unknown = status == StatusCode::NOT_FOUND;
    client.call(Method::PUT, &format!("/admin/media/{id}/blocked?everywhere=true"), None).await?;
    if json {
        say(json!({"file": id.to_string(), "done": "blocked", "unknown": is_unknown}));
    } else if is_unknown {
        eprintln!("file {id} blocked, but the cluster had no such file; check the id");
    } else {
        eprintln!("file {id} blocked, and deleted on all nodes");
    }
    Ok(())
}

async fn lost(client: &AdminClient, forget: bool, json: bool) -> Outcome {
    let method = if forget { Method::DELETE } else { Method::GET };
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
