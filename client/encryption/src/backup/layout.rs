//! Layout: root, index and segments of a backup, and the lists of the files that the nodes keep.
//!
//! Each `other` has the fields of other clients, which stay as they are.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use rookery_client_core::media::PackedText;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::lines::Entry;

/// Upper bound of the bytes that a file adds to lists and index.
pub(super) const LISTED_BYTES: u64 = 512;

/// Segment or index.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Part {
    pub(super) id: String,
    #[serde(flatten)]
    pub(super) text: PackedText,
    /// Id of the list of the files that this one needs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) list: Option<String>,
    /// Size of these files with their list, in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) kept: Option<u64>,
    #[serde(flatten)]
    pub(super) other: Map<String, Value>,
}

/// Encrypted content of a head. Segments are always newest first.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Root {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) index: Option<Part>,
    #[serde(default)]
    pub(super) recent: Vec<Part>,
    #[serde(flatten)]
    pub(super) other: Map<String, Value>,
}

/// Older segments, and those that a browser has set aside as unreadable.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Index {
    pub(super) segments: Vec<Part>,
    #[serde(default)]
    pub(super) damaged: Vec<Part>,
    #[serde(flatten)]
    pub(super) other: Map<String, Value>,
}

/// Limits of a user's backup, or their unused part.
#[derive(Debug, Clone, Copy, Default, Deserialize)]
pub(super) struct Limits {
    pub(super) bytes_max: u64,
    pub(super) files_max: u64,
}

/// List for the nodes.
#[derive(Debug, Default)]
pub(super) struct List {
    pub(super) text: String,
    /// Size of the listed files with the list, in bytes.
    pub(super) kept: u64,
}

/// Files of messages that the nodes keep.
#[derive(Debug, Default)]
pub(super) struct Selection {
    /// Lists by the id of their segment.
    pub(super) lists: BTreeMap<String, List>,
    pub(super) left_out: usize,
}

impl List {
    /// Returns the list of parts that must exist, and of their lists.
    pub(super) fn of<'a>(parts: impl IntoIterator<Item = &'a Part>) -> Self {
        let mut list = Self::default();
        for part in parts {
            let size = part.text.stored_size();
            list.add(&format!("file {} {size}\n", part.id), size);
            if let Some(id) = &part.list {
                list.add(&format!("list {id}\n"), part.kept.unwrap_or(0));
            }
        }
        list
    }

    /// Adds a file that can be gone.
    pub(super) fn add_optional(&mut self, id: &str, size: u64) {
        self.add(&format!("media {id} {size}\n"), size);
    }

    fn add(&mut self, line: &str, size: u64) {
        self.text.push_str(line);
        self.kept = self.kept.saturating_add(size).saturating_add(line.len() as u64);
    }
}

/// Selects the files that fit, from entries with the id of their segment.
///
/// The senders share the space equally (max-min fairness). The newest files of a sender come first,
/// and one that needs over a quarter of the space comes last. People to whom the user has never
/// written get only the remaining space.
pub(super) fn select(entries: &[(&str, &Entry)], user: &str, limits: Limits) -> Selection {
    let own = entries.iter().filter(|(_, entry)| entry.from == user);
    let answered: BTreeSet<&String> = own.map(|(_, entry)| &entry.conv).collect();
    let files = entries.iter().filter_map(|(id, entry)| Some((id, entry, entry.file.as_ref()?)));
    let mut files: Vec<_> = files.collect();
    files.sort_by_key(|(_, entry, (_, size))| (*size > limits.bytes_max / 4, Reverse(entry.at)));
    let mut senders: BTreeMap<&str, Share<'_>> = BTreeMap::new();
    let ranked = files.into_iter().map(|(segment, entry, file)| {
        let share = senders.entry(&entry.from).or_default().add(file, limits);
        let is_stranger = entry.conv.starts_with("u:") && !answered.contains(&entry.conv);
        ((is_stranger, share), segment, file)
    });
    let mut ranked: Vec<_> = ranked.collect();
    ranked.sort_by_key(|(rank, ..)| *rank);
    let (mut selection, mut seen, mut free) = (Selection::default(), BTreeSet::new(), limits);
    // A forwarded file counts once.
    for (_, segment, (id, size)) in ranked.into_iter().filter(|(.., file)| seen.insert(*file)) {
        let needed = size.saturating_add(LISTED_BYTES);
        if free.files_max == 0 || needed > free.bytes_max {
            selection.left_out += 1;
            continue;
        }
        free.files_max -= 1;
        free.bytes_max -= needed;
        selection.lists.entry((*segment).to_owned()).or_default().add_optional(id, *size);
    }
    selection
}

/// Files of one sender, with their size in bytes.
#[derive(Default)]
struct Share<'a> {
    files: BTreeSet<&'a (String, u64)>,
    bytes: u64,
}

impl<'a> Share<'a> {
    /// Returns the larger part of a limit that the files need, times the product of both limits.
    fn add(&mut self, file: &'a (String, u64), limits: Limits) -> u128 {
        if self.files.insert(file) {
            self.bytes = self.bytes.saturating_add(file.1).saturating_add(LISTED_BYTES);
        }
        let by_bytes = u128::from(self.bytes) * u128::from(limits.files_max);
        by_bytes.max(self.files.len() as u128 * u128::from(limits.bytes_max))
    }
}
