//! Files: sends files, describes those of messages, and stores them.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rookery_client::media::{
    Attachment, KIND, MediaError, Phase, SizedAttachment, Status, Transfer,
};
use rookery_client::{Accepted, Client, Fault, Letter};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;

use super::commands::Outcome;
use super::conversation::{Conversation, Fate, Item};
use super::deleted_messages::DELETED;
use super::paths::{Place, typed};
use super::{Chat, Moment, clean, one_line};

/// Time between two progress reports on the screen, in milliseconds.
const SHOW_AGAIN_MS: u64 = 200;
/// Time between two progress reports in pipe mode, in milliseconds.
const PRINT_AGAIN_MS: u64 = 3_000;
/// Maximum time to delete incomplete uploads when the program ends.
const STOP_TIMEOUT: Duration = Duration::from_secs(3);
/// Size at which `/save` stops unpacking a file, in bytes. The web chat has the same limit.
const SAVED_MAX: u64 = 4 << 30;

/// File of a message.
pub(super) struct MessageFile {
    /// Index of the message in the conversation.
    item: usize,
    file: SizedAttachment,
}

/// Running uploads and downloads.
#[derive(Default)]
pub(super) struct Transfers {
    tasks: JoinSet<()>,
    /// Dropping this cancels all transfers.
    cancel: watch::Sender<()>,
}

/// Place where a transfer reports its progress.
#[derive(Clone)]
struct Line {
    conv: String,
    /// Index of the notice in the conversation.
    item: usize,
    name: String,
    interval_ms: u64,
    moments: mpsc::Sender<Moment>,
}

/// End of a transfer.
pub(super) struct TransferEnd {
    conv: String,
    item: usize,
    result: Result<TransferResult, String>,
}

enum TransferResult {
    Sent(Box<SizedAttachment>, Accepted),
    Stored(PathBuf),
}

impl Transfers {
    /// Cancels all transfers. Returns their number.
    pub(super) fn cancel(&mut self) -> usize {
        while self.tasks.try_join_next().is_some() {}
        self.cancel = watch::Sender::default();
        self.tasks.len()
    }

    /// Cancels all transfers, and waits until the nodes have deleted incomplete uploads.
    pub(super) async fn stop(&mut self) {
        self.cancel();
        let ended = async { while self.tasks.join_next().await.is_some() {} };
        let _ = tokio::time::timeout(STOP_TIMEOUT, ended).await;
    }
}

impl Conversation {
    /// Returns the text for the next message. Keeps its file, so that `/save` finds it.
    pub(super) fn text_of(&mut self, kind: &str, body: &str) -> String {
        self.text_at(self.items.len(), kind, body)
    }

    /// Returns the text for the message with this index.
    pub(super) fn text_at(&mut self, item: usize, kind: &str, body: &str) -> String {
        match (kind, body) {
            (KIND, _) => match SizedAttachment::parse(body) {
                Ok(file) if is_sticker(body) => self.share(item, "sticker", file),
                Ok(file) => self.share(item, label(&file.attachment), file),
                Err(_) => "[file that this program cannot read]".to_owned(),
            },
            (".pin", "📌") => "[pinned a message]".to_owned(),
            (".pin", "") => "[unpinned a message]".to_owned(),
            _ => clean(body),
        }
    }

    fn share(&mut self, item: usize, label: &str, file: SizedAttachment) -> String {
        let text = described(label, self.files.len() + 1, &file.attachment);
        self.files.push(MessageFile { item, file });
        text
    }

    /// Returns the file of a command like `2 ~/Downloads` or `nest.jpg`, and the rest of the command.
    fn find<'a>(&self, command: &'a str) -> Result<(&SizedAttachment, &'a str), String> {
        let is_there = |file: &&MessageFile| match &self.items[file.item] {
            Item::Mine { body, .. } | Item::Theirs { body, .. } => body != DELETED,
            Item::Note(_) => false,
        };
        let word = command.split_whitespace().next().unwrap_or_default();
        if let Ok(number) = word.strip_prefix('#').unwrap_or(word).parse::<usize>() {
            let file = number.checked_sub(1).and_then(|index| self.files.get(index));
            let file = file.filter(is_there).ok_or_else(|| format!("no file {number} here"))?;
            return Ok((&file.file, command[word.len()..].trim()));
        }
        for file in self.files.iter().rev().filter(is_there) {
            let name = file.file.attachment.file_name();
            for name in [format!("\"{name}\""), format!("'{name}'"), name] {
                let rest = command.strip_prefix(&name);
                if let Some(rest) = rest.filter(|rest| rest.is_empty() || rest.starts_with(' ')) {
                    return Ok((&file.file, rest.trim()));
                }
            }
        }
        let is_path = command.is_empty()
            || command.starts_with(['~', '.', '"', '\''])
            || command.contains('/')
            || typed(command).is_dir();
        if !is_path {
            return Err(format!(
                "no file with the name {command} here: /save takes its number, too"
            ));
        }
        let received = |file: &&MessageFile| matches!(self.items[file.item], Item::Theirs { .. });
        let newest = self.files.iter().rev().filter(is_there).find(received);
        let newest = newest.ok_or("nobody has sent a file here")?;
        Ok((&newest.file, command))
    }
}

impl Chat {
    /// Uploads a file, and then sends it in a message.
    pub(super) fn send_file(
        &mut self,
        path: &str,
        client: &Client,
        moments: &mpsc::Sender<Moment>,
    ) -> Vec<String> {
        let path = typed(path);
        let name = path.file_name().unwrap_or(path.as_os_str()).to_string_lossy().into_owned();
        let (line, shown) = self.line_for(&name, "sending", moments);
        let client = client.clone();
        let ttl_s = self.timers.ttl_s(&line.conv);
        self.transfer(line.clone(), async move |cancel: watch::Receiver<()>| {
            let upload = client.media().upload_sized(path);
            let file = line.follow(upload, cancel).await?;
            let letter = Letter { ttl_s, ..client.letter(&line.conv, KIND, &file.body()) };
            let accepted = client.send_letter(letter).await;
            Ok(TransferResult::Sent(
                Box::new(file),
                accepted.map_err(|fault: Fault| fault.to_string())?,
            ))
        });
        shown
    }

    /// Downloads the file of a message.
    pub(super) fn save_file(
        &mut self,
        command: &str,
        client: &Client,
        moments: &mpsc::Sender<Moment>,
    ) -> Result<Vec<String>, String> {
        let (file, to) = self.conversation.find(command)?;
        let (file, name) = (file.clone(), file.attachment.file_name());
        let to = if to.is_empty() { PathBuf::from(".") } else { typed(to) };
        let (place, out) = Place::reserve(&to, &name).map_err(|error| explained(&to, &error))?;
        let (line, shown) = self.line_for(&name, "receiving", moments);
        let download = client.media().download_sized(&file, SAVED_MAX, out);
        self.transfer(line.clone(), async move |cancel: watch::Receiver<()>| {
            line.follow(download, cancel).await?;
            let path = place.keep().map_err(|error| explained(&to, &error))?;
            Ok(TransferResult::Stored(path))
        });
        Ok(shown)
    }

    fn line_for(
        &mut self,
        name: &str,
        action: &str,
        moments: &mpsc::Sender<Moment>,
    ) -> (Line, Vec<String>) {
        let name = one_line(name);
        let shown = self.conversation.note(format!("{action} {name}"));
        let line = Line {
            conv: self.conversation.conv.clone(),
            item: self.conversation.items.len() - 1,
            name,
            interval_ms: if self.arguments.plain { PRINT_AGAIN_MS } else { SHOW_AGAIN_MS },
            moments: moments.clone(),
        };
        (line, vec![shown])
    }

    fn transfer<F>(&mut self, line: Line, work: impl FnOnce(watch::Receiver<()>) -> F)
    where
        F: Future<Output = Result<TransferResult, String>> + Send + 'static,
    {
        self.asking += 1;
        let work = work(self.transfers.cancel.subscribe());
        self.transfers.tasks.spawn(async move {
            let result = work.await.map_err(|why| format!("{}: {why}", line.name));
            let ended = TransferEnd { conv: line.conv, item: line.item, result };
            let _ = line.moments.send(Moment::Done(Outcome::Transferred(ended))).await;
        });
    }

    /// Replaces the notice of a transfer. Returns its line for pipe mode.
    pub(super) fn progressed(&mut self, conv: &str, item: usize, text: String) -> Option<String> {
        let line = format!("* {text}");
        self.of(conv).items[item] = Item::Note(text);
        (conv == self.conversation.conv).then_some(line)
    }

    /// Handles the end of a transfer. Returns the lines to print, or the reason of a failure.
    pub(super) fn transferred(&mut self, ended: TransferEnd) -> Result<Vec<String>, String> {
        let TransferEnd { conv, item, result } = ended;
        let line = match result {
            Err(why) => {
                self.of(&conv).items[item] = Item::Note("transfer failed".to_owned());
                return Err(why);
            }
            Ok(TransferResult::Sent(file, accepted)) => {
                let conversation = self.of(&conv);
                let body = conversation.share(item, label(&file.attachment), *file);
                let line = format!("✓ {} {body}", accepted.seq);
                let (fate, at) = (Fate::Sent(accepted.seq), accepted.at);
                conversation.items[item] = Item::Mine { body, fate, at };
                conversation.learn(accepted.mid, item);
                line
            }
            Ok(TransferResult::Stored(path)) => {
                let text = format!("stored: {}", one_line(&path.display().to_string()));
                self.of(&conv).items[item] = Item::Note(text.clone());
                format!("* {text}")
            }
        };
        Ok(self.line(&conv, line).into_iter().collect())
    }
}

impl Line {
    /// Reports the progress of a transfer until its end.
    async fn follow<T>(
        &self,
        mut transfer: Transfer<T>,
        mut cancel: watch::Receiver<()>,
    ) -> Result<T, String> {
        let mut next = crate::clock::wall_ms() + self.interval_ms;
        loop {
            let status = tokio::select! {
                status = transfer.progress() => status,
                _ = cancel.changed() => {
                    transfer.cancel().await;
                    return Err(MediaError::Cancelled.to_string());
                }
            };
            let Some(status) = status else { break };
            let now = crate::clock::wall_ms();
            if now >= next {
                next = now + self.interval_ms;
                let (conv, text) = (self.conv.clone(), self.progress(status));
                let _ = self.moments.send(Moment::Moved(conv, self.item, text)).await;
            }
        }
        transfer.finish().await.map_err(|error| error.to_string())
    }

    fn progress(&self, Status { phase, done, total }: Status) -> String {
        let percent = done * 100 / total.max(1);
        let phase = if phase == Phase::Preparing { "preparing, " } else { "" };
        format!("{}: {phase}{percent} % of {}", self.name, length(total))
    }
}

fn explained(path: &Path, error: &io::Error) -> String {
    let path = one_line(&path.display().to_string());
    if error.kind() == io::ErrorKind::AlreadyExists {
        return format!("{path} exists already: choose another name");
    }
    format!("cannot store {path}: {error}")
}

fn is_sticker(body: &str) -> bool {
    serde_json::from_str(body).is_ok_and(|file: serde_json::Value| file["sticker"] == true)
}

fn label(file: &Attachment) -> &'static str {
    match file.media_type.split('/').next() {
        Some("image") => "photo",
        Some("video") => "video",
        Some("audio") if file.wave.is_some() => "voice message",
        Some("audio") => "audio",
        _ => "file",
    }
}

/// Returns one line about a file, with the number for `/save`.
fn described(label: &str, number: usize, file: &Attachment) -> String {
    let caption = file.text.as_deref().map(|text| format!(": {}", clean(text)));
    let (name, size) = (file.file_name(), length(file.size));
    let packed = if file.pack.is_some() { " compressed" } else { "" };
    format!("[{label} {number}] {name}, {size}{packed}{}", caption.unwrap_or_default())
}

/// Returns a number of bytes for people.
fn length(bytes: u64) -> String {
    let tenths = |unit: u64| format!("{}.{}", bytes / unit, bytes % unit * 10 / unit);
    match bytes {
        0..1_000 => format!("{bytes} bytes"),
        1_000..1_000_000 => format!("{} kB", bytes / 1_000),
        1_000_000..1_000_000_000 => format!("{} MB", tenths(1_000_000)),
        _ => format!("{} GB", tenths(1_000_000_000)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pins_stickers_and_cards_are_readable() {
        let sticker = serde_json::json!({
            "id": "a".repeat(32), "key": "A".repeat(43), "sha256": "0".repeat(64),
            "size": 9, "type": "image/webp", "name": "rook.webp", "sticker": true,
        });
        let place = "📍 https://www.openstreetmap.org/?mlat=48.85840&mlon=2.29450&zoom=16 (±12 m)";
        for (kind, body, text) in [
            (".pin", "📌", "[pinned a message]"),
            (".pin", "", "[unpinned a message]"),
            (KIND, sticker.to_string().as_str(), "[sticker 1] rook.webp, 9 bytes"),
            ("text", place, place),
            ("text", "👤 Ann Lee (@ann)", "👤 Ann Lee (@ann)"),
        ] {
            assert_eq!(Conversation::new("u:bob").text_of(kind, body), text);
        }
    }
}
