//! Lines: summaries of the JSON lines in a segment, and the erasures among them.

use std::collections::{BTreeMap, BTreeSet};

use rookery_client_core::media::{KIND, stored_size};
use serde_json::Value;

/// Summary of a line, without the text of a message.
#[derive(Debug, Clone)]
pub(super) struct Entry {
    /// Equal for lines about the same thing. The id, for a message.
    pub(super) key: String,
    pub(super) role: Role,
    pub(super) conv: String,
    pub(super) from: String,
    pub(super) at: u64,
    /// Id and stored length of the message's file.
    pub(super) file: Option<(String, u64)>,
    n: u64,
    epoch: String,
    /// Whether `n` is from a log before `epoch`.
    is_restored: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Role {
    Message,
    /// Silent message about the one with this id.
    About(String),
    /// Contact or setting. A later line with the same key replaces it.
    Record,
    /// Erasure, audience, or a line that only other clients understand. It always stays.
    Other,
}

/// Messages that are erased for everyone, or that the user has deleted.
#[derive(Debug, Default)]
pub(super) struct Erasures {
    ids: BTreeSet<String>,
    /// Ends of the deleted parts of each conversation.
    cuts: BTreeMap<String, BTreeSet<Cut>>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Cut {
    epoch: String,
    n: u64,
    at: u64,
}

/// Returns the value of a line. A line that is no JSON becomes a string.
pub(super) fn parse(line: &str) -> Value {
    serde_json::from_str(line).unwrap_or_else(|_| line.into())
}

impl Entry {
    pub(super) fn of(line: &Value) -> Self {
        let text = |name: &str| line[name].as_str().unwrap_or_default().to_owned();
        let number = |name: &str| line[name].as_u64().unwrap_or_default();
        let key_by = |name: &str| Some(format!("{name} {}", line[name].as_str()?));
        let target = line["reply_to"].as_str().filter(|_| text("kind").starts_with('.'));
        let (key, role) = if line["mid"].is_string() {
            (text("mid"), target.map_or(Role::Message, |mid| Role::About(mid.to_owned())))
        } else if let Some(key) = ["contact", "talk", "setting"].into_iter().find_map(key_by) {
            (key, Role::Record)
        } else {
            let key = ["erased", "audience"].into_iter().find_map(key_by);
            (key.unwrap_or_else(|| line.to_string()), Role::Other)
        };
        Self {
            key,
            role,
            conv: text("conv"),
            from: text("from"),
            at: number("at"),
            file: file_of(line),
            n: number("n"),
            epoch: text("epoch"),
            is_restored: number("restores") > 0,
        }
    }

    /// Returns the id of the message that the line is, or is about.
    pub(super) fn subject(&self) -> Option<&String> {
        match &self.role {
            Role::Message => Some(&self.key),
            Role::About(target) => Some(target),
            Role::Record | Role::Other => None,
        }
    }
}

impl Erasures {
    /// Takes a line, if it is an erasure or a deletion.
    pub(super) fn learn(&mut self, line: &Value) {
        let deleted = &line["deleted"];
        if let Some(mid) = line["erased"].as_str().or(deleted["mid"].as_str()) {
            self.ids.insert(mid.to_owned());
        } else if let Some(conv) = deleted["conv"].as_str()
            && let Some((n, at)) = deleted["n"].as_u64().zip(deleted["at"].as_u64())
        {
            let epoch = deleted["epoch"].as_str().unwrap_or_default().to_owned();
            self.cuts.entry(conv.to_owned()).or_default().insert(Cut { epoch, n, at });
        }
    }

    pub(super) fn cover(&self, entry: &Entry) -> bool {
        let Some(subject) = entry.subject() else { return false };
        let mut cuts = self.cuts.get(&entry.conv).into_iter().flatten();
        self.ids.contains(subject)
            || self.ids.contains(&entry.key)
            || cuts.any(|cut| cut.covers(entry))
    }
}

impl Cut {
    fn covers(&self, entry: &Entry) -> bool {
        // An epoch begins with its time. A restored log gives lost numbers to later messages.
        let is_same_log = entry.epoch == self.epoch && !entry.is_restored;
        let is_earlier_log = entry.epoch <= self.epoch && !is_same_log;
        (is_earlier_log || entry.n <= self.n) && (is_same_log || entry.at <= self.at)
    }
}

/// Reads only id and size, so that files stay whose other fields this client does not support.
fn file_of(line: &Value) -> Option<(String, u64)> {
    // An edit can name another file.
    let body = line["body"].as_str().filter(|_| line["kind"] == KIND || line["kind"] == ".edit")?;
    let file = parse(body);
    let id = file["id"].as_str().filter(|id| rookery_client_core::media::is_file_id(id))?;
    Some((id.to_owned(), stored_size(file["size"].as_u64()?)))
}
