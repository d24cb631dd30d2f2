//! Directory index: the entries of one shard, in blocks of neighbouring user names.
//!
//! A checkpoint writes only the changed blocks, and a message changes none. A search looks for its
//! words in the folded text of a whole block first, which excludes most blocks in one pass.
//!
//! ```text
//! key     a <first user name of the block's range, empty for the first block>
//! value   header (see `level`) | entries, in the order of their user names
//! ```
//! The name of an erased account stays reserved. So blocks split, but never end.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Included, Unbounded};
use std::sync::OnceLock;

use super::words::fold;
use super::{AccountSummary, Change, Entry, MailAddress, Matches, Person, Search, Searcher};
use crate::codec::{self, BadBytes};
use crate::ids::UserId;
use crate::level;
use crate::migration;

/// First byte of the keys of all blocks.
pub const KEY_PREFIX: u8 = b'a';
/// Maximum number of entries in a block: about 2 KiB, and 29 KiB with the longest texts.
const BLOCK_ENTRIES_MAX: usize = 64;
/// Maximum number of blocks that one request examines, because its shard worker does nothing else
/// meanwhile.
const SEARCHED_BLOCKS_MAX: usize = 64;
/// Approximate size of an entry in memory with its texts, in bytes.
const ENTRY_BYTES: usize = 160;

/// Entries of one shard.
#[derive(Debug, Default)]
pub struct Index {
    /// Blocks by the start of their range. No block is empty.
    blocks: BTreeMap<String, Block>,
    /// Blocks that the next checkpoint must write.
    changed: BTreeSet<String>,
    count: usize,
}

#[derive(Debug, Default)]
struct Block {
    entries: Vec<Entry>,
    /// Folded text that users search, with one line for each entry. Built at its first use.
    for_users: OnceLock<Box<str>>,
    /// Folded text that operators search.
    for_operators: OnceLock<Box<str>>,
}

impl Index {
    /// Restores the index from the keys and values of its blocks.
    pub fn restore(pairs: &[(Vec<u8>, Vec<u8>)]) -> Result<Self, BadBytes> {
        let mut index = Self::default();
        for (key, value) in pairs {
            let start = key.strip_prefix(&[KEY_PREFIX]).and_then(|it| str::from_utf8(it).ok());
            let start = start.ok_or(BadBytes::Malformed)?;
            let entries: Vec<Entry> = codec::decode(level::read(value)?.bytes)?;
            if entries.first().is_none_or(|first| first.user.as_str() < start) {
                return Err(BadBytes::Malformed);
            }
            index.count += entries.len();
            index.blocks.insert(start.to_owned(), Block::new(entries));
        }
        let is_sorted = index.entries().is_sorted_by(|one, next| one.user < next.user);
        if is_sorted { Ok(index) } else { Err(BadBytes::Malformed) }
    }

    /// Returns all entries, in the order of their user names.
    pub fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.blocks.values().flat_map(|block| &block.entries)
    }

    /// Returns the entry of a user.
    #[must_use]
    pub fn get(&self, user: &UserId) -> Option<&Entry> {
        let entries = &self.blocks.get(self.start_of(user))?.entries;
        entries.get(position(entries, user).ok()?)
    }

    /// Adds an account, or updates the copies from its mailbox. An erasure deletes the other data.
    pub fn update(&mut self, user: &UserId, summary: AccountSummary) {
        let entry = match self.get(user) {
            Some(old) if old.summary == summary => return,
            Some(old) if !summary.is_erased => Entry { summary, ..old.clone() },
            _ => {
                Entry { user: user.clone(), summary, is_listed: true, mail: None, created_at: None }
            }
        };
        self.put(entry);
    }

    /// Changes the entry of a user, if it exists.
    pub fn change(&mut self, user: &UserId, change: Change) {
        let Some(old) = self.get(user).cloned() else { return };
        self.put(match change {
            Change::Listed(is_listed) => Entry { is_listed, ..old },
            Change::Mail(mail) => Entry { mail, ..old },
        });
    }

    /// Returns the next matches. The page can be short or empty although more follow.
    #[must_use]
    pub fn search(&self, search: &Search) -> Matches {
        let start = search.after.as_ref().map_or("", |after| self.start_of(after));
        let mut blocks = self.blocks.range::<str, _>((Included(start), Unbounded));
        let (mut people, mut examined) = (Vec::<Person>::new(), None);
        for (_, block) in blocks.by_ref().take(SEARCHED_BLOCKS_MAX) {
            for Entry { user, summary, .. } in block.matches(search) {
                if people.len() >= search.limit {
                    return Matches { next: people.last().map(|last| last.user.clone()), people };
                }
                people.push(Person { user: user.clone(), name: summary.name.clone() });
            }
            examined = block.entries.last();
        }
        Matches { people, next: blocks.next().and(examined).map(|last| last.user.clone()) }
    }

    /// Returns whether a block has changed since the last `save`.
    #[must_use]
    pub(crate) fn is_dirty(&self) -> bool {
        !self.changed.is_empty()
    }

    /// Makes the next checkpoint write all blocks.
    pub(crate) fn mark_all(&mut self) {
        self.changed.extend(self.blocks.keys().cloned());
    }

    /// Returns the keys and values of the changed blocks, for a checkpoint.
    pub fn save(&mut self) -> Vec<(Vec<u8>, Vec<u8>)> {
        let changed = std::mem::take(&mut self.changed);
        let pair = |start: String| {
            let key = [&[KEY_PREFIX], start.as_bytes()].concat();
            (key, level::encode(migration::BLOCKS_LEVEL, &self.blocks[&start].entries))
        };
        changed.into_iter().map(pair).collect()
    }

    /// Returns the approximate size in memory, in bytes.
    #[must_use]
    pub const fn weight(&self) -> usize {
        self.count * ENTRY_BYTES
    }

    /// Returns the start of the range that contains a user name.
    fn start_of(&self, user: &UserId) -> &str {
        let mut before = self.blocks.range::<str, _>((Unbounded, Included(user.as_str())));
        before.next_back().map_or("", |(start, _)| start.as_str())
    }

    /// Adds or replaces a whole entry.
    pub(crate) fn put(&mut self, entry: Entry) {
        let start = self.start_of(&entry.user).to_owned();
        let mut entries = self.blocks.remove(&start).unwrap_or_default().entries;
        match position(&entries, &entry.user) {
            Ok(at) => entries[at] = entry,
            Err(at) => {
                entries.insert(at, entry);
                self.count += 1;
            }
        }
        if entries.len() > BLOCK_ENTRIES_MAX {
            let upper = entries.split_off(entries.len() / 2);
            entries.shrink_to_fit();
            self.put_block(upper[0].user.to_string(), upper);
        }
        self.put_block(start, entries);
    }

    fn put_block(&mut self, start: String, entries: Vec<Entry>) {
        self.changed.insert(start.clone());
        self.blocks.insert(start, Block::new(entries));
    }
}

impl Block {
    fn new(entries: Vec<Entry>) -> Self {
        Self { entries, ..Self::default() }
    }

    fn matches<'a>(&'a self, search: &'a Search) -> impl Iterator<Item = &'a Entry> {
        let Search { words, by, after, .. } = search;
        let text: &str = match by {
            Searcher::User(_) => self.for_users.get_or_init(|| self.text(by)),
            Searcher::Operator => self.for_operators.get_or_init(|| self.text(by)),
        };
        let lines = if words.are_in(text) { text } else { "" }.lines();
        let found = lines.zip(&self.entries).filter(|(line, _)| !line.is_empty());
        found
            .filter_map(move |(line, entry)| words.are_in(line).then_some(entry))
            .filter(move |entry| Some(&entry.user) > after.as_ref())
            .filter(move |entry| !matches!(by, Searcher::User(user) if *user == entry.user))
    }

    /// Returns the folded text for one kind of searcher. Hidden entries have empty lines.
    fn text(&self, by: &Searcher) -> Box<str> {
        let mut text = String::new();
        for Entry { user, summary, is_listed, mail, .. } in &self.entries {
            let (user, name) = (Some(user.as_str()), summary.name.as_deref());
            let is_public = *is_listed && !summary.is_locked && !summary.is_erased;
            let fields = match by {
                Searcher::Operator => [user, name, mail.as_ref().map(MailAddress::as_str)],
                Searcher::User(_) if is_public => [user, name, None],
                Searcher::User(_) => [None; 3],
            };
            for field in fields.into_iter().flatten() {
                fold(field, &mut text);
                text.push(' ');
            }
            text.push('\n');
        }
        text.into()
    }
}

fn position(entries: &[Entry], user: &UserId) -> Result<usize, usize> {
    entries.binary_search_by(|entry| entry.user.cmp(user))
}
