//! Encryption: keys of this device, the lock in the top bar, and the commands about keys.

use std::path::PathBuf;
use std::pin::Pin;
use std::time::Duration;

use anyhow::Context;
use rookery_client::media::{KIND, SizedAttachment};
use rookery_client::{Accepted, Client, Event, Fault, http};
use rookery_client_encryption::{Approval, Encryption, Next, Notice, Protection, Readable};
use rookery_client_encryption::{Gap, ReaderWarning};
use tokio::sync::mpsc;

use super::conversation::Item;
use super::deleted_messages::DELETED;
use super::{Arguments, Chat, Moment, one_line};

/// Longest time for which the result of a message waits for the report about its protection.
const REPORT_WAIT: Duration = Duration::from_secs(1);

/// Mark of a message from an ended device chain.
const FORMER_KEYS: &str = "(former keys)";

/// Event about keys.
pub(super) enum EncryptionEvent {
    Notice(Notice),
    Warning(ReaderWarning),
    Gap(Gap),
    /// Text about the backup or a spare key.
    Note(String),
    /// Protection of the next message in a conversation.
    Next(String, Next),
}

/// Result of a sent message.
pub(super) type SendFuture = Pin<Box<dyn Future<Output = Result<Accepted, Fault>> + Send>>;

/// Opens the keys of this device, and reports events about them.
pub(super) fn start(
    client: &Client,
    arguments: &Arguments,
    moments: &mpsc::Sender<Moment>,
) -> anyhow::Result<Encryption> {
    let path = path_of(arguments, "keys")?;
    path.parent().map(std::fs::create_dir_all).transpose().with_context(|| {
        format!("cannot create the folder of {}: choose another --keys", path.display())
    })?;
    let (user, device) = (&arguments.user, &arguments.device);
    let (encryption, mut notices) = Encryption::start(client, &path, user, device)?;
    tokio::spawn(super::recovery::watch(encryption.clone(), moments.clone()));
    tokio::spawn(report_warnings(encryption.clone(), moments.clone()));
    tokio::spawn(report_gaps(encryption.clone(), moments.clone()));
    let moments = moments.clone();
    tokio::spawn(async move {
        while let Some(notice) = notices.recv().await {
            if moments.send(Moment::Keys(EncryptionEvent::Notice(notice))).await.is_err() {
                return;
            }
        }
    });
    Ok(encryption)
}

async fn report_warnings(encryption: Encryption, moments: mpsc::Sender<Moment>) {
    while let Some(warning) = encryption.next_warning().await {
        if moments.send(Moment::Keys(EncryptionEvent::Warning(warning))).await.is_err() {
            return;
        }
    }
}

async fn report_gaps(encryption: Encryption, moments: mpsc::Sender<Moment>) {
    while let Some(gap) = encryption.next_gap().await {
        if moments.send(Moment::Keys(EncryptionEvent::Gap(gap))).await.is_err() {
            return;
        }
    }
}

fn warning_text(warning: &ReaderWarning) -> String {
    let ReaderWarning { conv, unannounced, with_other_keys, while_away, .. } = warning;
    let readers = unannounced.iter().map(|user| match while_away {
        true => format!("{user} joined {conv} while this device was away"),
        false => format!("{user} can read {conv}, and no addition was announced"),
    });
    let keys = with_other_keys
        .iter()
        .map(|user| format!("an unknown device can read {conv} as {user}: /verify {user}"));
    one_line(&readers.chain(keys).collect::<Vec<_>>().join("; ")).to_string()
}

/// Returns a file of this device: one for each server, user, device and extension.
pub(super) fn path_of(arguments: &Arguments, extension: &str) -> anyhow::Result<PathBuf> {
    let folder = match (&arguments.keys, std::env::var_os("XDG_DATA_HOME")) {
        (Some(folder), _) => folder.clone(),
        (None, Some(folder)) => PathBuf::from(folder).join("rookery"),
        (None, None) => {
            let home = std::env::home_dir().context("choose a folder for your keys with --keys")?;
            home.join(".local/share/rookery")
        }
    };
    let address = arguments.urls.first().and_then(|url| http::host_of(url)).unwrap_or_default();
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    Ok(folder.join(host).join(format!("{}.{}.{extension}", arguments.user, arguments.device)))
}

/// Reads events until the client stops. Acknowledges each one after its content is stored.
pub(super) async fn listen(
    client: Client,
    encryption: Option<Encryption>,
    mut events: mpsc::Receiver<Event>,
    moments: mpsc::Sender<Moment>,
) {
    while let Some(event) = events.recv().await {
        let n = event.n();
        let event = match &encryption {
            Some(encryption) => opened(encryption, event).await,
            None => Some(event),
        };
        if let Some(event) = event
            && moments.send(Moment::Heard(event)).await.is_err()
        {
            return;
        }
        n.into_iter().for_each(|n| client.ack(n));
    }
    let _ = moments.send(Moment::Ended).await;
}

/// Decrypts the message of an event. `None` if there is nothing to show.
async fn opened(encryption: &Encryption, event: Event) -> Option<Event> {
    let (mut event, protection) = encryption.open(event).await?;
    let has_former_keys = matches!(&event, Event::Message { message, .. } if encryption.has_former_keys(&message.mid));
    let (kind, body) = match &mut event {
        Event::Message { message, .. } => (&mut message.kind, &mut message.body),
        Event::Sent { sent, .. } => match (&mut sent.kind, &mut sent.body) {
            (Some(kind), Some(body)) => (kind, body),
            _ => return Some(event),
        },
        _ => return Some(event),
    };
    match protection {
        // Only the web chat shares the history of a group.
        _ if kind == ".history" || kind == ".shared" => return None,
        Protection::Encrypted if has_former_keys && !kind.starts_with('.') => {
            *body = with_mark(FORMER_KEYS, kind, body);
        }
        Protection::Encrypted | Protection::None => {}
        // Notes between the devices of a user are never encrypted.
        Protection::Missing if kind == ".state" => {}
        // With the mark, a timer is no JSON, and so changes nothing.
        Protection::Missing => *body = marked(kind, body),
        Protection::Unreadable(reason) => {
            "text".clone_into(kind);
            *body = format!("(unreadable: {reason})");
        }
    }
    Some(event)
}

/// Returns the body of an unencrypted message with a mark.
pub(super) fn marked(kind: &str, body: &str) -> String {
    with_mark("(not encrypted)", kind, body)
}

/// Returns a body with a mark. A file has the mark in its caption.
fn with_mark(mark: &str, kind: &str, body: &str) -> String {
    match SizedAttachment::parse(body) {
        Ok(mut file) if kind == KIND => {
            let caption = &mut file.attachment.text;
            *caption =
                Some(caption.take().map_or(mark.to_owned(), |text| format!("{mark} {text}")));
            file.body()
        }
        _ => format!("{mark} {body}"),
    }
}

impl Chat {
    /// Finds out whether messages in the open conversation are encrypted.
    pub(super) fn check_protection(&self, moments: &mpsc::Sender<Moment>) {
        tokio::spawn(self.report_protection(moments));
    }

    /// Begins the keys that the next message in the open conversation needs.
    pub(super) fn prepare_keys(&self) {
        let Some(encryption) = self.encryption.clone() else { return };
        let conv = self.conversation.conv.clone();
        // The message makes another attempt, and shows its failure.
        tokio::spawn(async move { encryption.prepare(&conv).await });
    }

    /// Reports the protection of a group again after a message, whose encryption finds the members
    /// with invalid key packages.
    pub(super) fn with_report(
        &self,
        sent: SendFuture,
        moments: &mpsc::Sender<Moment>,
    ) -> SendFuture {
        if !self.conversation.conv.starts_with("g:") {
            return sent;
        }
        let report = self.report_protection(moments);
        Box::pin(async move {
            let accepted = sent.await;
            // The check mark must not wait for a node that has just failed.
            let _ = tokio::time::timeout(REPORT_WAIT, tokio::spawn(report)).await;
            accepted
        })
    }

    /// Returns a task that reports the protection of the open conversation.
    fn report_protection(
        &self,
        moments: &mpsc::Sender<Moment>,
    ) -> impl Future<Output = ()> + use<> {
        let (conv, moments) = (self.conversation.conv.clone(), moments.clone());
        let encryption = self.encryption.clone();
        async move {
            if let Some(encryption) = encryption
                && let Ok(next) = encryption.next(&conv).await
            {
                let _ = moments.send(Moment::Keys(EncryptionEvent::Next(conv, next))).await;
            }
        }
    }

    /// Handles an event about keys. Returns the line to print in pipe mode.
    pub(super) fn learned(
        &mut self,
        event: EncryptionEvent,
        moments: &mpsc::Sender<Moment>,
    ) -> Option<String> {
        let notice = match event {
            EncryptionEvent::Next(conv, next) => return self.protected(&conv, next),
            EncryptionEvent::Warning(warning) => {
                return Some(self.of(&warning.conv).note(warning_text(&warning)));
            }
            EncryptionEvent::Gap(gap) => return Some(self.show_gap(&gap)),
            EncryptionEvent::Note(text) => return Some(self.conversation.note(text)),
            EncryptionEvent::Notice(Notice::Readable(messages)) => {
                let lines = messages.into_iter().filter_map(|message| self.readable(message));
                let lines: Vec<String> = lines.collect();
                return (!lines.is_empty()).then(|| lines.join("\n"));
            }
            EncryptionEvent::Notice(notice) => notice,
        };
        self.check_protection(moments);
        let was_waiting = std::mem::take(&mut self.waits_for_approval);
        let text = match notice {
            Notice::Device(_) if self.arguments.recover && self.asking > 0 => return None,
            Notice::Device(Approval::Waiting { digits }) => {
                self.waits_for_approval = true;
                let has_code = self.encryption.as_ref().is_some_and(|it| !it.spares().is_empty());
                let code = if has_code { "type /recover CODE, or " } else { "" };
                format!(
                    "this device is new: {code}enter its digits on another device of yours: {digits}"
                )
            }
            Notice::Device(Approval::Active) if was_waiting => {
                "this device is approved: earlier messages follow from your other devices"
                    .to_owned()
            }
            Notice::Device(_) | Notice::Readable(_) => return None,
            Notice::Request(device) => {
                format!("your device {device} waits for approval: /trust {device} DIGITS")
            }
            Notice::NewKeys(user) => {
                format!(
                    "the keys of {user} are new: compare your safety number with /verify {user}"
                )
            }
            Notice::Failed(reason) => format!("messages cannot be encrypted: {reason}"),
        };
        Some(self.conversation.note(text))
    }

    /// Shows a gap in each of its conversations. Returns the line to print in pipe mode.
    fn show_gap(&mut self, Gap { conversations, is_complete, .. }: &Gap) -> String {
        const CAUSE: &str = "this device was away for too long";
        let mut names = Vec::new();
        for conv in conversations {
            names.push(one_line(self.of(conv).name()));
            if *conv != self.conversation.conv {
                let line = self.of(conv).note(format!("messages are missing: {CAUSE}"));
                self.of(conv).miss(line);
            }
        }
        let names = names.join(", ");
        self.conversation.note(match is_complete {
            true => format!("messages are missing in {names}: {CAUSE}"),
            false => format!("messages can be missing in all conversations: {CAUSE}"),
        })
    }

    /// Replaces the text of a message that was unreadable. Returns the line to print in pipe mode.
    fn readable(&mut self, message: Readable) -> Option<String> {
        let Readable { mid, conv, from, kind, body } = message;
        let has_former_keys = self.encryption.as_ref().is_some_and(|it| it.has_former_keys(&mid));
        let body = if has_former_keys { with_mark(FORMER_KEYS, &kind, &body) } else { body };
        let conversation = self.of(&conv);
        let index = *conversation.mids.get(&mid)?;
        let text = conversation.text_at(index, &kind, &body);
        let (Item::Mine { body, .. } | Item::Theirs { body, .. }) = &mut conversation.items[index]
        else {
            return None;
        };
        if body == DELETED {
            return None;
        }
        let line = format!("{from} (earlier): {}", one_line(&text));
        *body = text;
        self.line(&conv, line)
    }

    /// Shows the protection of a conversation if it has changed.
    fn protected(&mut self, conv: &str, next: Next) -> Option<String> {
        // The digits of a new device say more than the refusal of its messages.
        let waits = self.encryption.as_ref().map(Encryption::approval);
        let waits = matches!(waits, Some(Approval::Waiting { .. }));
        let conversation = self.of(conv);
        if conversation.next.as_ref() == Some(&next) {
            return None;
        }
        let line = match &next {
            Next::Encrypted => None,
            Next::EncryptedExcept(users) => {
                let users = users.join(", ");
                Some(conversation.note(format!("{users} cannot read new messages: no valid keys")))
            }
            Next::Refused(_) if waits => None,
            Next::Unencrypted(reason) | Next::Refused(reason) => {
                Some(conversation.note(reason.clone()))
            }
        };
        conversation.next = Some(next);
        self.line(conv, line?)
    }

    /// Returns the symbol for the top bar.
    pub(super) fn lock(&self) -> &'static str {
        match self.conversation.next {
            Some(Next::Encrypted | Next::EncryptedExcept(_)) => "🔒 ",
            _ => "",
        }
    }
}

/// Returns the error of a command that needs keys.
pub(super) fn off() -> Fault {
    Fault::here("encryption", "encryption is off: start the chat without --unencrypted", false)
}

/// Returns the devices that can read encrypted messages, and those that wait for approval.
pub(super) fn devices(encryption: &Encryption) -> String {
    let (active, waiting) = encryption.devices();
    let mut text = format!("encrypted messages can be read on: {}", active.join(", "));
    if !waiting.is_empty() {
        text.push_str(&format!("; waiting for approval: {}", waiting.join(", ")));
    }
    text
}

/// Removes a device from the device chain and from the cluster.
pub(super) async fn log_out(
    client: &Client,
    encryption: Option<Encryption>,
    device: &str,
) -> Result<(), Fault> {
    let mut had_keys = false;
    if let Some(encryption) = encryption {
        encryption.load_devices().await?;
        had_keys = encryption.devices().0.iter().any(|active| active == device);
        if had_keys {
            encryption.remove_device(device).await?;
        }
    }
    match client.remove_device(device).await {
        // The cluster forgets a device that was lost long ago.
        Err(fault) if had_keys && fault.code == "not_found" => Ok(()),
        removed => removed,
    }
}

/// Approves another device of the user.
pub(super) async fn trust(
    encryption: &Encryption,
    device: &str,
    digits: &str,
) -> Result<String, Fault> {
    encryption.approve(device, digits).await?;
    Ok(format!("{device} can read your new messages"))
}

/// Shows the safety number of a contact, or records that the users have compared it.
pub(super) async fn verify(
    encryption: &Encryption,
    user: &str,
    is_same: bool,
) -> Result<String, Fault> {
    let Some(contact) = encryption.contact(user).await? else {
        return Ok(format!("{user} has no keys, so messages to {user} are not encrypted"));
    };
    if is_same {
        encryption.accept_keys(user, true)?;
        return Ok(format!("{user} is verified: you will be asked if the keys change"));
    }
    let state = if contact.verified { " (verified)" } else { "" };
    let effect = match contact.new_keys {
        true => ". Your messages of the last 30 days are then sent again for the new keys",
        false => "",
    };
    Ok(format!(
        "safety number with {user}{state}: {}. If {user} sees the same one, type /verify {user} same\
         {effect}",
        contact.number
    ))
}
