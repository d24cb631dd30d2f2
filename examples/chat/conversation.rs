//! Conversation: messages with a user or a group, and their delivery state.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use rookery_client::said::conversation_id;
use rookery_client::{Accepted, Change, Fault, Marks, News, Posters, Role};
use rookery_client_encryption::Next;

use super::deleted_messages::Place;
use super::files::MessageFile;
use super::one_line;

/// Maximum number of lines kept for scrolling back.
const LINES_MAX: usize = 5_000;
/// Time after which a typing notice expires, in milliseconds.
const TYPING_MS: u64 = 10_000;

/// Delivery state of a message that this user sent.
#[derive(Clone, PartialEq, Eq)]
pub(super) enum Fate {
    Waiting,
    Sent(u64),
    Refused(String),
}

/// Entry of the conversation.
pub(super) enum Item {
    Mine { body: String, fate: Fate, at: u64 },
    Theirs { from: String, body: String, seq: u64, at: u64 },
    Note(String),
}

/// Conversation with a user or a group.
pub(super) struct Conversation {
    /// Conversation id: `u:<user>` or `g:<group>`.
    pub(super) conv: String,
    /// Title of the group, if known.
    pub(super) title: Option<String>,
    pub(super) items: Vec<Item>,
    pub(super) marks: Marks,
    /// Ranges of `seq` that a recipient never got, although `marks` pass them.
    pub(super) expired: Vec<RangeInclusive<u64>>,
    /// Protection of the next message, if known.
    pub(super) next: Option<Next>,
    pub(super) online: Option<bool>,
    pub(super) last_seen: Option<u64>,
    /// User who is typing, and the time of the notice in Unix milliseconds.
    pub(super) typing: Option<(String, u64)>,
    pub(super) read: u64,
    /// Number of lines scrolled back.
    pub(super) back: usize,
    pub(super) unanswered: usize,
    /// Reason why the cluster does not accept messages at the moment.
    pub(super) delayed: Option<Fault>,
    /// Lines that arrived while another conversation was open.
    pub(super) missed: Vec<String>,
    /// Index in `items` of each message, by its id.
    pub(super) mids: BTreeMap<String, usize>,
    /// Place in the log of each message, by its id.
    pub(super) places: BTreeMap<String, Place>,
    /// Ids of the messages that the user has deleted for themselves.
    pub(super) deleted: BTreeSet<String>,
    /// Time and `seq` of each change of the group that was shown.
    pub(super) changes: BTreeSet<(u64, u64)>,
    /// Whether the cluster has a new log, which repeats messages of `items`.
    pub(super) is_restored: bool,
    /// Id of the oldest message of the last `/history`, if the backup has more.
    pub(super) oldest_saved: Option<String>,
    /// Files of the messages, in their order.
    pub(super) files: Vec<MessageFile>,
}

/// Returns the id of the conversation with a user or a group. The prefixes `u:` and `g:` are
/// optional.
pub(super) fn conversation_of(name: &str) -> String {
    let id = conversation_id(name);
    if id.contains(':') { id } else { format!("u:{id}") }
}

/// Returns the end of a line about check marks, which names the expired messages.
pub(super) fn exceptions(expired: &[RangeInclusive<u64>]) -> String {
    let named = expired.iter().map(|range| match (range.start(), range.end()) {
        (from, to) if from == to => from.to_string(),
        (from, to) => format!("{from} to {to}"),
    });
    let named = named.collect::<Vec<_>>().join(", ");
    if named.is_empty() { named } else { format!(" (expired: {named})") }
}

impl Conversation {
    pub(super) fn new(conv: &str) -> Self {
        Self {
            conv: conv.to_owned(),
            title: None,
            items: Vec::new(),
            marks: Marks::default(),
            expired: Vec::new(),
            next: None,
            online: None,
            last_seen: None,
            typing: None,
            read: 0,
            back: 0,
            unanswered: 0,
            delayed: None,
            missed: Vec::new(),
            mids: BTreeMap::new(),
            places: BTreeMap::new(),
            deleted: BTreeSet::new(),
            changes: BTreeSet::new(),
            is_restored: false,
            oldest_saved: None,
            files: Vec::new(),
        }
    }

    /// Returns the group id, if this is a group.
    pub(super) fn group(&self) -> Option<&str> {
        self.conv.strip_prefix("g:")
    }

    /// Returns the name of the other user, if this is not a group.
    pub(super) fn peer(&self) -> Option<&str> {
        self.conv.strip_prefix("u:")
    }

    /// Returns the name to display.
    pub(super) fn name(&self) -> &str {
        self.title.as_deref().or(self.peer()).unwrap_or(&self.conv)
    }

    pub(super) fn say(&mut self, item: Item) -> usize {
        if self.items.len() >= LINES_MAX {
            // Replies refer to entries by index. So the text of the oldest entry is deleted, but
            // not the entry.
            let oldest = self.items.len() - LINES_MAX;
            self.items[oldest] = Item::Note(String::new());
        }
        self.items.push(item);
        if self.back > 0 {
            self.back += 1;
        }
        self.items.len() - 1
    }

    /// Adds a notice. Returns its line for pipe mode.
    pub(super) fn note(&mut self, text: String) -> String {
        let line = format!("* {text}");
        self.say(Item::Note(text));
        line
    }

    pub(super) fn miss(&mut self, line: String) {
        if self.missed.len() < LINES_MAX {
            self.missed.push(line);
        }
    }

    pub(super) fn answered(&mut self, index: usize, result: Result<Accepted, Fault>) {
        self.unanswered = self.unanswered.saturating_sub(1);
        if result.is_ok() || self.unanswered == 0 {
            self.delayed = None;
        }
        let Some(Item::Mine { fate, .. }) = self.items.get_mut(index) else {
            return;
        };
        *fate = match result {
            Ok(accepted) => {
                self.mids.insert(accepted.mid, index);
                Fate::Sent(accepted.seq)
            }
            Err(fault) => Fate::Refused(fault.to_string()),
        };
    }

    pub(super) fn ticked(&mut self, marks: Marks) -> Option<String> {
        let old = std::mem::replace(&mut self.marks, marks);
        let except = exceptions(&self.expired);
        let all = if self.group().is_some() { " by all" } else { "" };
        if marks.read > old.read {
            return Some(format!("✓✓ read{all} up to {}{except}", marks.read));
        }
        let all = if self.group().is_some() { " to all" } else { "" };
        let delivered = marks.delivered > old.delivered;
        delivered.then(|| format!("✓✓ delivered{all} up to {}{except}", marks.delivered))
    }

    /// Returns whether a recipient never got an own message.
    pub(super) fn has_expired(&self, seq: u64) -> bool {
        self.expired.iter().any(|range| range.contains(&seq))
    }

    /// Applies a change of the group. Returns a line about it.
    pub(super) fn changed(&mut self, change: &Change) -> Option<String> {
        let Change { by, news, .. } = change;
        let text = match news {
            News::Created { title, users } => {
                self.title = Some(one_line(title));
                let others: Vec<&str> =
                    users.iter().filter(|user| *user != by).map(String::as_str).collect();
                let with = if others.is_empty() {
                    "no other members".to_owned()
                } else {
                    others.join(", ")
                };
                format!("{by} created “{}” with {with}", self.name())
            }
            News::Updated { title, icon, status, post } => {
                let mut parts = Vec::new();
                if let Some(title) = title {
                    self.title = Some(one_line(title));
                    parts.push(format!("the title to “{}”", self.name()));
                }
                if let Some(status) = status {
                    parts.push(format!("the status to “{}”", one_line(status)));
                }
                if icon.is_some() {
                    parts.push("the icon".to_owned());
                }
                if let Some(post) = post {
                    let posters = if *post == Posters::All { "all members" } else { "admins" };
                    parts.push(format!("the permission to post to {posters}"));
                }
                format!("{by} changed {}", parts.join(" and "))
            }
            News::Added { title, users } => {
                self.title = Some(one_line(title));
                if users.contains(by) {
                    return Some(self.note(format!("{by} joined by the link")));
                }
                format!("{by} added {}", users.join(", "))
            }
            News::Removed { users } => format!("{by} removed {}", users.join(", ")),
            News::Left => format!("{by} left"),
            News::Role { user, role: Role::Admin } if user == by => {
                format!("{user} became an admin")
            }
            News::Role { user, role: Role::Admin } => format!("{by} made {user} an admin"),
            News::Role { user, role: Role::Member } => format!("{user} is no longer an admin"),
            News::Other => return None,
        };
        Some(self.note(text))
    }

    /// Returns a line about a change of the group's link, or of its setting `control`.
    pub(super) fn access_changed(&mut self, change: &serde_json::Value) -> Option<String> {
        let step = match (change["link"].as_bool(), change["control"].as_str()) {
            (Some(true), _) => "turned on the link",
            (Some(false), _) => "turned off the link",
            (None, Some("admins")) => "allowed only admins to call, pin and set timers",
            (None, Some("all")) => "allowed everyone to call, pin and set timers",
            _ => return None,
        };
        Some(self.note(format!("{} {step}", change["by"].as_str()?)))
    }

    pub(super) fn seen(&mut self, online: bool, last_seen_ms: Option<u64>) {
        self.online = Some(online);
        if !online {
            self.typing = None;
        }
        // A user who hides the last-seen time has `None`.
        self.last_seen = last_seen_ms.map(|ms| ms.max(self.last_seen.unwrap_or(0)));
    }

    pub(super) fn types(&mut self, who: String, on: bool, now: u64) {
        self.typing = on.then_some((who, now));
    }

    /// Returns the user who is typing, if the notice has not expired.
    pub(super) fn typing_at(&self, now: u64) -> Option<&str> {
        let (who, since) = self.typing.as_ref()?;
        (now < since + TYPING_MS).then_some(who)
    }

    pub(super) fn newest_theirs(&self) -> u64 {
        let mut seqs = self.items.iter().rev().filter_map(|item| match item {
            Item::Theirs { seq, .. } => Some(*seq),
            Item::Mine { .. } | Item::Note(_) => None,
        });
        seqs.next().unwrap_or(0)
    }
}
