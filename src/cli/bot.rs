//! `rookery bot`: creates the accounts of programs, and their links.

use clap::{Args, Subcommand};
use hyper::Method;
use rookery::rest::NewLink;
use serde_json::json;

use super::admin::user_name::typed_user;
use super::admin::{AdminClient, AdminOptions, parse};
use super::output::time_left;
use super::{Outcome, say};

/// Arguments of `rookery bot`.
#[derive(Args)]
pub(crate) struct Options {
    #[command(flatten)]
    admin: AdminOptions,
    #[command(subcommand)]
    command: BotCommand,
    /// Lifetime of the link, 1 to 90 [default: 7].
    #[arg(long, global = true)]
    days: Option<u32>,
    /// Print the result as JSON.
    #[arg(long, global = true)]
    json: bool,
}

#[derive(Subcommand)]
enum BotCommand {
    /// Create a bot, and print the link with which its program joins.
    #[command(after_help = "Example: rookery bot add backups --owner alice --group Family")]
    Add {
        /// User name of the bot. The name cannot be changed later.
        #[arg(value_name = "NAME", value_parser = typed_user)]
        user: String,
        /// Owner of the bot. Locking or deleting this account also locks or deletes the bot.
        #[arg(long, value_name = "USER", value_parser = typed_user)]
        owner: String,
        /// Display name.
        #[arg(long, value_name = "TEXT")]
        name: Option<String>,
        /// Let the bot read all messages of its groups. By default it only writes. The choice cannot
        /// be changed later.
        #[arg(long)]
        reads: bool,
        /// Group of `rookery invite --group` that the bot enters when it joins.
        #[arg(long, value_name = "TITLE")]
        group: Vec<String>,
    },
    /// Print a new link for a bot, and revoke the previous one.
    ///
    /// Redeeming the link revokes the bot's current key and all its logins.
    #[command(after_help = "Example: rookery bot link backups")]
    Link {
        /// User name of the bot.
        #[arg(value_name = "NAME", value_parser = typed_user)]
        user: String,
    },
}

/// Runs the command. Standard output gets only the address of the link.
pub(crate) async fn run(Options { admin, command, days, json }: Options) -> Outcome {
    let (path, body) = match command {
        BotCommand::Add { user, owner, name, reads, group } => {
            let access = if reads { "read" } else { "write" };
            let body = json!({
                "user": user, "owner": owner, "name": name, "access": access, "groups": group,
                "days": days,
            });
            ("/admin/bots".to_owned(), body)
        }
        BotCommand::Link { user } => (format!("/admin/bots/{user}/link"), json!({"days": days})),
    };
    let created = AdminClient::connect(&admin).await?.call(Method::POST, &path, Some(body)).await?;
    if json {
        say(created);
        return Ok(());
    }
    let left = time_left(parse(created["expires_at"].clone())?);
    eprintln!("pass this link to `rookery-bot join`, once, within {left}:");
    say(parse::<NewLink>(created)?.url);
    Ok(())
}
