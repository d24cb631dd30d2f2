//! Recovery: commands for recovery codes and the backup, and the sign-in by a code.

use std::io::{IsTerminal, stdin};
use std::time::Duration;

use anyhow::bail;
use rookery_client::http::Failed;
use rookery_client::{Client, Credential, Fault};
use rookery_client_encryption::log_in_by_code;
use rookery_client_encryption::{Approval, BackupStatus, Encryption, RecoveryCode, SpareChange};
use tokio::sync::mpsc;

use super::commands::Outcome;
use super::encryption::{EncryptionEvent, off};
use super::history::{PAGE, Page};
use super::{Arguments, Chat, Moment, ago, one_line};

/// Longest time for which the end of the program waits for the backup.
const LAST_WRITE: Duration = Duration::from_secs(30);

const REPLACE_WARNING: &str = "this gives up a backup that this device cannot read, and the \
    messages that are only there. Try /recover CODE first. To go on, type /backup replace yes";
const ANEW_WARNING: &str = "this gives up your backup, your recovery codes and your other \
    devices, and warns your contacts. Try /recover CODE first. To go on, type /anew yes";

pub(super) enum Command {
    Codes,
    NewCode,
    RemoveCode(String),
    Recover(String),
    Backup,
    Replace,
    Anew,
    History,
    /// Warning in place of a command that can lose data.
    Unconfirmed(&'static str),
}

pub(super) fn command(name: &str, rest: &str) -> Option<Command> {
    Some(match (name, &rest.split_whitespace().collect::<Vec<_>>()[..]) {
        ("code", []) => Command::Codes,
        ("code", ["new"]) => Command::NewCode,
        ("code", ["remove", name, "yes"]) => Command::RemoveCode((*name).to_owned()),
        ("code", ["remove", _]) => Command::Unconfirmed(
            "a removed code cannot bring your chats back, and without any code nothing is backed \
             up. To go on, add yes to the command",
        ),
        ("recover", [_, ..]) => Command::Recover(rest.to_owned()),
        ("backup", []) => Command::Backup,
        ("backup", ["replace"]) => Command::Unconfirmed(REPLACE_WARNING),
        ("backup", ["replace", "yes"]) => Command::Replace,
        ("anew", []) => Command::Unconfirmed(ANEW_WARNING),
        ("anew", ["yes"]) => Command::Anew,
        ("history", []) => Command::History,
        _ => return None,
    })
}

/// Returns whether a line ends with a recovery code, as after a mistyped command.
pub(super) fn ends_with_code(line: &str) -> bool {
    let words: Vec<&str> = line.split_whitespace().collect();
    let blocks = words.last_chunk::<7>().filter(|all| all.iter().all(|block| block.len() == 4));
    let last = blocks.map(|blocks| blocks.concat()).or(words.last().map(|&word| word.to_owned()));
    last.is_some_and(|text| text.parse::<RecoveryCode>().is_ok())
}

/// Reads a code from the input, and signs in with it. Other users could see it in an argument.
pub(super) async fn sign_in(arguments: &Arguments) -> anyhow::Result<(Credential, Command)> {
    let Arguments { urls, user, device, .. } = arguments;
    if stdin().is_terminal() {
        eprintln!("This replaces any device named {device}. To keep one, choose another --device.");
        eprint!("Recovery code of {user}: ");
    }
    let mut typed = String::new();
    stdin().read_line(&mut typed)?;
    let code: RecoveryCode = typed.parse()?;
    let mut problems = Vec::new();
    for url in urls {
        match log_in_by_code(url, user, device, &code).await {
            Ok(pass) => return Ok((Credential::Token(pass.token), Command::Recover(typed))),
            Err(Failed::Refused(fault)) if !fault.retry => bail!("{}", one_line(&fault.message)),
            Err(failed) => problems.push(one_line(&failed.to_string())),
        }
    }
    bail!("cannot sign in: {}", problems.join("; "))
}

/// Reports new problems of the backup, and each use and change of a spare key.
pub(super) async fn watch(encryption: Encryption, moments: mpsc::Sender<Moment>) {
    let (mut status, mut told) = (encryption.backup_status(), Vec::new());
    while status.changed().await.is_ok() {
        let present = warnings(&status.borrow_and_update());
        let mut notes: Vec<_> = present.iter().filter(|it| !told.contains(*it)).cloned().collect();
        if present.is_empty() && !told.is_empty() && status.borrow().problem.is_none() {
            notes.push("the backup works again".to_owned());
        }
        told = present;
        match encryption.take_spare_changes() {
            Ok(changes) => notes.extend(changes.iter().map(described)),
            Err(fault) => notes.push(fault.message),
        }
        for note in notes {
            if moments.send(Moment::Keys(EncryptionEvent::Note(one_line(&note)))).await.is_err() {
                return;
            }
        }
    }
}

impl Chat {
    pub(super) fn execute_recovery(
        &mut self,
        command: Command,
        client: &Client,
        moments: &mpsc::Sender<Moment>,
    ) -> Result<Vec<String>, String> {
        let encryption = self.encryption.clone().ok_or_else(|| off().message)?;
        let (conv, before) =
            (self.conversation.conv.clone(), self.conversation.oldest_saved.clone());
        let device = self.arguments.device.clone();
        self.ask(client, moments, async move |_: Client| {
            let mut page = Page { conv, messages: None, notes: Vec::new() };
            Ok(match run(&encryption, command, &device, before.as_deref(), &mut page).await {
                Ok(()) => Outcome::Backup(Ok(page)),
                Err(fault) => Outcome::Backup(Err(advice(&fault))),
            })
        })
    }

    /// Writes the backup before the program ends. Prints a failure.
    pub(super) async fn back_up_at_end(&self) {
        let has_backup =
            |it: &&Encryption| it.approval() == Approval::Active && !it.spares().is_empty();
        let Some(encryption) = self.encryption.as_ref().filter(has_backup) else { return };
        let patience = if self.connected() { LAST_WRITE } else { Duration::ZERO };
        let why = match tokio::time::timeout(patience, encryption.back_up()).await {
            Ok(Ok(_)) => return,
            Ok(Err(fault)) => advice(&fault),
            Err(_) => "the server does not answer".to_owned(),
        };
        eprintln!("new messages wait on this device for the next backup: {why}");
    }
}

async fn run(
    encryption: &Encryption,
    command: Command,
    device: &str,
    before: Option<&str>,
    page: &mut Page,
) -> Result<(), Fault> {
    page.notes = match command {
        Command::Unconfirmed(warning) => return Err(refusal(warning)),
        Command::Codes => vec![codes(encryption).await?],
        Command::NewCode => new_code(encryption).await?,
        Command::RemoveCode(name) => {
            let known = codes(encryption).await?;
            if !encryption.spares().contains(&name) {
                return Err(refusal(&format!("no code has the name {name}; {known}")));
            }
            encryption.remove_device(&name).await?;
            vec![format!("{name} is removed")]
        }
        Command::Recover(typed) => recover(encryption, &typed, device, page).await?,
        Command::Backup => summary(&encryption.back_up().await?),
        Command::Replace => summary(&encryption.replace_backup().await?),
        Command::Anew => {
            encryption.begin_anew().await?;
            vec!["this device can read and send new messages".to_owned(), codes(encryption).await?]
        }
        Command::History => {
            page.messages = Some(encryption.history(&page.conv, before, PAGE).await?);
            Vec::new()
        }
    };
    Ok(())
}

async fn codes(encryption: &Encryption) -> Result<String, Fault> {
    encryption.load_devices().await?;
    Ok(match &encryption.spares()[..] {
        [] => {
            "you have no recovery code: /code new keeps your chats if you lose this device".into()
        }
        names => format!("recovery codes and passkeys, oldest first: {}", names.join(", ")),
    })
}

async fn new_code(encryption: &Encryption) -> Result<Vec<String>, Fault> {
    let code = encryption.create_code().await?;
    let state = match encryption.back_up().await {
        Ok(_) => "your chats are backed up: on a new device, start with --recover".to_owned(),
        Err(fault) => format!("this code does not open your chats yet: {}", advice(&fault)),
    };
    let care = "write it down, it is shown only once. Everybody who has it can read your chats \
        and write in your name";
    Ok(vec![format!("your recovery code: {code}"), care.to_owned(), state])
}

async fn recover(
    encryption: &Encryption,
    typed: &str,
    device: &str,
    page: &mut Page,
) -> Result<Vec<String>, Fault> {
    let code = typed.parse::<RecoveryCode>().map_err(|error| refusal(&error.to_string()))?;
    encryption.recover(&code).await?;
    let mut notes = vec!["the code is right: this device can read and send messages".to_owned()];
    match encryption.history(&page.conv, None, PAGE).await {
        Ok(messages) => {
            page.messages = Some(messages);
            notes.extend(summary(&encryption.backup_status().borrow()));
        }
        Err(fault) => notes.push(advice(&fault)),
    }
    let others = encryption.devices().0.into_iter().filter(|other| other != device);
    notes.extend(others.map(|other| format!("if you have lost {other}, type /logout {other}")));
    Ok(notes)
}

fn summary(status: &BackupStatus) -> Vec<String> {
    let BackupStatus { at, bytes, bytes_max, messages, .. } = status;
    let Some(at) = at else { return vec!["the server has no backup yet".to_owned()] };
    let (used, limit) = (bytes.div_ceil(1 << 20), bytes_max >> 20);
    let count = |(conv, count): (&String, _)| format!("{} {count}", conv.trim_start_matches("u:"));
    let counts = messages.iter().map(count).collect::<Vec<_>>().join(", ");
    let mut lines = vec![format!("backup: changed {}, {used} of {limit} MiB", ago(*at))];
    lines.extend((!counts.is_empty()).then(|| format!("messages in the backup: {counts}")));
    lines
}

fn warnings(status: &BackupStatus) -> Vec<String> {
    let BackupStatus { problem, was_older, damaged_parts, files_left_out, .. } = status;
    let older = "the server has an older backup than before: recent messages may be missing there";
    let damaged = format!("damaged parts of the backup: {damaged_parts}; the others are readable");
    let full = format!("the backup is full: it has all texts, but lacks {files_left_out} files");
    let problem = problem.as_ref().filter(|fault| fault.code != "backup_no_spare");
    let all = [
        problem.map(|fault| format!("no new backup: {}", advice(fault))),
        was_older.then(|| older.to_owned()),
        (*damaged_parts > 0).then_some(damaged),
        (*files_left_out > 0).then_some(full),
    ];
    all.into_iter().flatten().collect()
}

fn described(change: &SpareChange) -> String {
    let event = match change {
        SpareChange::Added(name) => format!("the recovery code or passkey {name} was added"),
        SpareChange::Removed(name) => format!("the recovery code or passkey {name} was removed"),
        SpareChange::Used(device) => format!("{device} was approved by a recovery code or passkey"),
        SpareChange::SignedIn(device) => format!("{device} has signed in with a recovery code"),
    };
    format!("{event}: if that was not you, check /devices and /code")
}

/// Returns the text of an error, with the command that helps.
fn advice(fault: &Fault) -> String {
    let command = match fault.code.as_str() {
        "backup_no_spare" => " (/code new)",
        "backup_locked" => " (/recover CODE)",
        "backup_damaged" | "backup_foreign" => " (/backup replace)",
        _ => "",
    };
    format!("{}{command}", one_line(&fault.message))
}

fn refusal(text: &str) -> Fault {
    Fault::here("encryption", text, false)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::{InputLine, read};

    #[test]
    fn commands_that_can_lose_data_warn_first() {
        for (name, rest) in [("anew", ""), ("backup", "replace"), ("code", "remove .spare-1")] {
            let warns =
                |rest: &str| matches!(command(name, rest).unwrap(), Command::Unconfirmed(_));
            assert!(warns(rest) && !warns(&format!("{rest} yes")), "{name}");
        }
    }

    #[test]
    fn a_code_is_not_sent_as_a_message_by_mistake() {
        let code = RecoveryCode::generate().to_string();
        for line in [code.clone(), format!("/Recover {code}"), code.replace(' ', "-")] {
            assert!(matches!(read(&line), InputLine::Wrong(why) if why.contains("/recover")));
        }
        assert!(matches!(read(&format!("/recover {code}")), InputLine::Command(_)));
        assert!(matches!(read("they will come over here next week"), InputLine::Message(_)));
    }
}
