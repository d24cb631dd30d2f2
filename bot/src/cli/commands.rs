//! Commands: `send`, `chats` and `trust`. Each is one request to the process with the keys.

use std::fs::File;
use std::io::{IsTerminal, Read};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;

use super::folder::Folder;
use super::{Failure, Outcome, report};
use crate::bot::Delivery;
use crate::control::{Post, Reply, Request};
use crate::exchange::BODY_MAX;
use crate::store::chats::is_user;
use crate::{system, text};

// Without this, an unquoted `-h` in a text would end the command with success.
#[derive(Args)]
#[command(disable_help_flag = true)]
pub(super) struct SendOptions {
    /// Title of a group, @NAME of a person, or a chat id.
    #[arg(allow_negative_numbers = true)]
    chat: String,
    /// Text, or caption of the file. Read from standard input if it is `-`, or if neither a text
    /// nor a file is given. Put `--` before a text that may begin with a dash.
    text: Vec<String>,
    /// File to send.
    #[arg(long, value_name = "PATH")]
    file: Option<PathBuf>,
    /// Idempotency key. A retry with the same key and chat sends nothing.
    #[arg(long)]
    id: Option<String>,
    /// Time to wait for the server, up to a day. After a timeout, the message stays queued.
    #[arg(long, value_name = "SECONDS", default_value_t = 60, value_parser = clap::value_parser!(u64).range(..=86_400))]
    wait: u64,
    /// Print help.
    #[arg(long, action = clap::ArgAction::Help)]
    help: Option<bool>,
}

#[derive(Args)]
pub(super) struct Chats {
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Args)]
pub(super) struct Trust {
    /// User name of the person.
    #[arg(value_name = "@NAME", value_parser = user_name)]
    user: String,
    /// Safety number of the person's new keys, as the person sees it in the chat with the bot.
    #[arg(conflicts_with = "undo")]
    number: Vec<String>,
    /// Revoke the person's hook, and their permission to command the bot without a shared group.
    #[arg(long)]
    undo: bool,
}

impl SendOptions {
    pub(super) async fn run(self, folder: &Folder) -> Outcome {
        let file = self.file.as_deref().map(open).transpose()?;
        let text = match self.text.join(" ") {
            text if text == "-" || (self.text.is_empty() && file.is_none()) => standard_input()?,
            text => text,
        };
        let request = Request::Send(Post {
            chat: self.chat,
            text,
            file: file.as_ref().map(|(name, _, size)| (name.clone(), *size)),
            key: self.id.unwrap_or_else(system::random),
            patience: Duration::from_secs(self.wait),
        });
        match folder.ask(&request, file.as_ref().map(|(_, file, size)| (file, *size))).await? {
            Reply::Delivery(Delivery::Queued(why)) => Err(Failure::Queued(why)),
            _ => Ok(()),
        }
    }
}

impl Chats {
    pub(super) async fn run(self, folder: &Folder) -> Outcome {
        if let Reply::Chats(overview, address) = folder.ask(&Request::Chats, None).await? {
            match self.json {
                true => report::say(&report::json(&overview, address).to_string()),
                false => report::say(&report::table(&overview, address)),
            }
        }
        Ok(())
    }
}

impl Trust {
    pub(super) async fn run(self, folder: &Folder) -> Outcome {
        let number = (!self.number.is_empty()).then(|| self.number.concat());
        let request = match self.undo {
            true => Request::Distrust(self.user),
            false => Request::Trust { user: self.user, number },
        };
        if let Reply::Done(done) = folder.ask(&request, None).await? {
            report::say(&done);
        }
        Ok(())
    }
}

fn user_name(typed: &str) -> Result<String, &'static str> {
    let name = typed.trim().trim_start_matches('@').to_lowercase();
    is_user(&name).then_some(name).ok_or("write a user name, such as @ann")
}

/// Opens a file, and returns its name and its size.
fn open(path: &Path) -> Result<(String, File, u64), Failure> {
    let failed = |error| Failure::of(format!("cannot read {}: {error}", path.display()));
    let metadata = std::fs::metadata(path).map_err(failed)?;
    if !metadata.is_file() {
        return Err(Failure::of(format!(
            "{} is no regular file: save or pack it first",
            path.display()
        )));
    }
    let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    Ok((name, File::open(path).map_err(failed)?, metadata.len()))
}

fn standard_input() -> Result<String, Failure> {
    if std::io::stdin().is_terminal() {
        eprintln!("Type the text, and end it with Ctrl-D.");
    }
    let mut bytes = Vec::new();
    let read = std::io::stdin().take(BODY_MAX as u64 + 1).read_to_end(&mut bytes);
    match read.map_err(|error| Failure::of(format!("cannot read the text: {error}")))? {
        ..=BODY_MAX => Ok(text::decode(&bytes)?),
        _ => Err(Failure::of(format!(
            "the text is longer than {} KiB: send it with --file",
            BODY_MAX >> 10
        ))),
    }
}
