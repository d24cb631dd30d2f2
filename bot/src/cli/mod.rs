//! Command line: the commands of `rookery-bot`, and its exit codes.

mod commands;
mod folder;
mod join;
mod report;
mod serve;

use std::io::IsTerminal;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use tracing_subscriber::EnvFilter;

use crate::refusal::Refusal;
use folder::Folder;

/// Sends and receives end-to-end encrypted messages for scripts, alerts and Telegram bots.
///
/// This program is an end of the encryption. Anyone who controls its machine can read what the bot
/// reads.
#[derive(Parser)]
#[command(name = "rookery-bot", version, after_help = EXAMPLES)]
struct Arguments {
    /// Folder with the keys and the queue of one bot
    /// [default: $ROOKERY_BOT_DIR, or ~/.local/state/rookery-bot].
    #[arg(long, global = true, value_name = "FOLDER")]
    dir: Option<PathBuf>,
    #[command(subcommand)]
    command: Command,
}

const EXAMPLES: &str = "Examples:
  rookery-bot join 'https://chat.example/chat/#bot/…'
  df -h | rookery-bot send Family
  rookery-bot send @ann --file report.pdf 'Report of today'
  rookery-bot serve

Exit codes: 0 done, 1 failed, 2 wrong arguments, 75 the message waits in the queue.";

#[derive(Subcommand)]
enum Command {
    /// Redeem the link from "Add a bot", and create the bot's keys.
    Join(join::Join),
    /// Send a text or a file.
    Send(commands::SendOptions),
    /// Serve hooks and Telegram's Bot API over HTTP.
    Serve(serve::Serve),
    /// Print the chats with their ids and hooks, and the token for Telegram's API.
    Chats(commands::Chats),
    /// Accept the new keys of a person, or let a person command the bot.
    Trust(commands::Trust),
}

/// Reason why a command ends with an error.
#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error(transparent)]
    Refused(#[from] Refusal),
    #[error("the message waits in the queue, and leaves with `serve` or the next `send`: {0}")]
    Queued(String),
}

impl Failure {
    fn of(why: impl Into<String>) -> Self {
        Refusal::invalid(why).into()
    }
}

type Outcome = Result<(), Failure>;

/// Runs the program.
#[must_use]
pub fn main() -> ExitCode {
    let Arguments { dir, command } = Arguments::parse();
    // Cron mails each line of a command, so only `serve` tells its progress.
    let level =
        if matches!(command, Command::Serve(_)) { "warn,rookery_bot=info" } else { "error" };
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new(level));
    let logs = tracing_subscriber::fmt().with_env_filter(filter).with_target(false);
    logs.with_ansi(std::io::stderr().is_terminal()).with_writer(std::io::stderr).init();
    match run(dir, command) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            eprintln!("rookery-bot: {}", report::printable(&failure.to_string()));
            // 75 is `EX_TEMPFAIL`.
            ExitCode::from(if matches!(failure, Failure::Queued(_)) { 75 } else { 1 })
        }
    }
}

fn run(dir: Option<PathBuf>, command: Command) -> Outcome {
    let folder = Folder::at(dir)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|error| Failure::of(format!("cannot start: {error}")))?;
    runtime.block_on(async {
        match command {
            Command::Join(join) => join.run(&folder).await,
            Command::Send(send) => send.run(&folder).await,
            Command::Serve(serve) => serve.run(&folder).await,
            Command::Chats(chats) => chats.run(&folder).await,
            Command::Trust(trust) => trust.run(&folder).await,
        }
    })
}
