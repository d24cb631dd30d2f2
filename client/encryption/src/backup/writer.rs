//! Writer: uploads the files for the next head.
//!
//! Promises  that a line leaves the backup only if it is erased, deleted, or a replaced record. All
//!           other lines are copied byte for byte. A damaged segment stays, with its photos.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::mem::take;

use rookery_client_core::protocol::Fault;
use serde_json::{Value, json};

use super::archive::Archive;
use super::files::Files;
use super::layout::{Index, LISTED_BYTES, Limits, List, Part, Root, Selection, select};
use super::lines::{Entry, Role, parse};

/// Length from which a segment is full, in bytes. An erasure uploads one segment again.
const SEGMENT_LENGTH: usize = 512 * 1024;
/// Number of segments that a head names itself, so that a small write needs no new index.
const RECENT_MAX: usize = 4;
/// Length from which a segment moves to the index, in bytes.
const RECENT_LENGTH: usize = 32 * 1024;
/// Number of small segments in the index that are merged.
const SMALL_MAX: usize = 16;

pub(super) struct Writer<'a, F> {
    files: &'a F,
    archive: &'a mut Archive,
    /// Time of the newest line for each key in the backup.
    known: BTreeMap<String, u64>,
    recent: Vec<Part>,
    older: Vec<Part>,
    /// Lines for the next segment.
    buffer: String,
    /// Uploaded segments without a place, newest first.
    filled: Vec<Part>,
}

/// Content of the next head.
pub(super) struct Written {
    pub(super) root: Value,
    pub(super) list: String,
    /// Number of files beyond the limit.
    pub(super) left_out: usize,
}

impl<'a, F: Files> Writer<'a, F> {
    pub(super) fn new(files: &'a F, archive: &'a mut Archive) -> Self {
        let mut known = BTreeMap::new();
        for entry in archive.segments().flat_map(|part| archive.entries(part)) {
            let at = known.entry(entry.key.clone()).or_default();
            *at = entry.at.max(*at);
        }
        let (recent, older) = (archive.root.recent.clone(), archive.index.segments.clone());
        Self { files, archive, known, recent, older, buffer: String::new(), filled: Vec::new() }
    }

    /// Adds the lines that the backup lacks, also those of rescued segments, and removes erased
    /// ones. Returns whether any segment has changed.
    pub(super) async fn add(&mut self, lines: &[Value]) -> Result<bool, Fault> {
        lines.iter().for_each(|line| self.archive.erasures.learn(line));
        for part in self.archive.rescued.clone() {
            self.rescue(&part).await?;
        }
        for line in lines {
            self.add_line(&line.to_string(), Entry::of(line)).await?;
        }
        let merged: Vec<Part> = self.recent.drain(..self.count_to_merge()).collect();
        let added = self.rewrite(merged).await?;
        self.recent = [added, self.purge(self.recent.clone()).await?].concat();
        self.older = self.purge(self.older.clone()).await?;
        Ok(!self.segments().eq(self.archive.segments()))
    }

    /// Uploads the changed lists and the index.
    pub(super) async fn finish(mut self, user: &str, limits: Limits) -> Result<Written, Fault> {
        self.move_to_index().await?;
        let Selection { mut lists, left_out } = self.select_files(user, limits);
        let Self { files, archive, mut recent, mut older, .. } = self;
        for part in recent.iter_mut().chain(&mut older) {
            let list = lists.remove(&part.id).unwrap_or_default();
            if archive.summaries.contains_key(&part.id) && list.kept != part.kept.unwrap_or(0) {
                attach(files, part, list).await?;
            }
        }
        let mut root = Root { recent, ..archive.root.clone() };
        // A list must not be empty, so a backup without lines has an index.
        if older != archive.index.segments || (root.recent.is_empty() && root.index.is_none()) {
            let index = Index { segments: older, ..archive.index.clone() };
            let mut list = List::of(&index.segments);
            for part in &index.damaged {
                list.add_optional(&part.id, part.text.stored_size());
            }
            let part = files.put_text(&json!(index).to_string()).await?;
            attach(files, root.index.insert(part), list).await?;
        }
        let list = List::of(root.recent.iter().chain(&root.index));
        Ok(Written { root: json!(root), list: files.put(list.text.into()).await?, left_out })
    }

    fn segments(&self) -> impl Iterator<Item = &Part> {
        self.recent.iter().chain(&self.older)
    }

    /// Returns the length of a segment. A damaged one counts as full, so that no merge takes it.
    fn length(&self, part: &Part) -> usize {
        self.archive.summaries.get(&part.id).map_or(SEGMENT_LENGTH, |summary| summary.length)
    }

    fn is_new(&self, entry: &Entry) -> bool {
        let is_later = |at: &u64| entry.role == Role::Record && entry.at > *at;
        self.known.get(&entry.key).is_none_or(is_later) && !self.archive.erasures.cover(entry)
    }

    async fn rescue(&mut self, part: &Part) -> Result<(), Fault> {
        // A removed device can have written these keys.
        let is_safe = |entry: &Entry| !entry.key.starts_with("contact ");
        if !self.archive.entries(part).iter().any(|entry| is_safe(entry) && self.is_new(entry)) {
            return Ok(());
        }
        for line in self.files.get_text(part).await?.unwrap_or_default().lines() {
            let entry = Entry::of(&parse(line));
            if is_safe(&entry) {
                self.add_line(line, entry).await?;
            }
        }
        Ok(())
    }

    async fn add_line(&mut self, line: &str, entry: Entry) -> Result<(), Fault> {
        if !self.is_new(&entry) {
            return Ok(());
        }
        self.known.insert(entry.key, entry.at);
        self.append(line).await
    }

    /// Returns the number of recent segments to merge with the buffer: enough to make room, and then
    /// each one that is no longer than the newer text.
    fn count_to_merge(&self) -> usize {
        if self.buffer.is_empty() || self.recent.len() < RECENT_MAX {
            return 0;
        }
        let mut sum = self.buffer.len();
        for (count, part) in self.recent.iter().enumerate() {
            if self.recent.len() - count < RECENT_MAX && self.length(part) > sum {
                return count;
            }
            sum += self.length(part);
        }
        self.recent.len()
    }

    /// Rewrites the segments that have an erased line.
    async fn purge(&mut self, parts: Vec<Part>) -> Result<Vec<Part>, Fault> {
        let mut result = Vec::new();
        for part in parts {
            let is_due =
                self.archive.entries(&part).iter().any(|it| self.archive.erasures.cover(it));
            result.extend(if is_due { self.rewrite(vec![part]).await? } else { vec![part] });
        }
        Ok(result)
    }

    async fn move_to_index(&mut self) -> Result<(), Fault> {
        let has_long = self.recent.iter().any(|part| self.length(part) >= RECENT_LENGTH);
        if !has_long && self.recent.len() <= RECENT_MAX {
            return Ok(());
        }
        let (small, mut all): (Vec<Part>, Vec<Part>) =
            self.segments().cloned().partition(|part| self.length(part) < SEGMENT_LENGTH / 4);
        all.extend(if small.len() < SMALL_MAX { small } else { self.rewrite(small).await? });
        let newest = |part: &Part| self.archive.entries(part).iter().map(|entry| entry.at).max();
        all.sort_by_cached_key(|part| Reverse(newest(part)));
        (self.recent, self.older) = (Vec::new(), all);
        Ok(())
    }

    /// Uploads the buffer together with the valid lines of some segments.
    async fn rewrite(&mut self, parts: Vec<Part>) -> Result<Vec<Part>, Fault> {
        for part in parts {
            let Some(text) = self.files.get_text(&part).await? else {
                self.archive.summaries.remove(&part.id);
                self.filled.push(part);
                continue;
            };
            let valid: Vec<&str> = text.lines().filter(|line| self.stays(line)).collect();
            for line in valid {
                self.append(line).await?;
            }
        }
        self.flush().await?;
        Ok(take(&mut self.filled))
    }

    fn stays(&self, line: &str) -> bool {
        let entry = Entry::of(&parse(line));
        let is_replaced =
            entry.role == Role::Record && self.known.get(&entry.key) > Some(&entry.at);
        !is_replaced && !self.archive.erasures.cover(&entry)
    }

    async fn append(&mut self, line: &str) -> Result<(), Fault> {
        if self.buffer.len() + line.len() >= SEGMENT_LENGTH {
            self.flush().await?;
        }
        self.buffer.extend([line, "\n"]);
        Ok(())
    }

    async fn flush(&mut self) -> Result<(), Fault> {
        let text = take(&mut self.buffer);
        if !text.is_empty() {
            let part = self.files.put_text(&text).await?;
            self.archive.summarise(&part, &text);
            self.filled.insert(0, part);
        }
        Ok(())
    }

    /// Selects the files of messages that fit beside all texts.
    fn select_files(&self, user: &str, mut free: Limits) -> Selection {
        let mut reserve = |bytes: u64| {
            free.bytes_max = free.bytes_max.saturating_sub(bytes).saturating_sub(LISTED_BYTES);
            // A part has one line for itself, and one for its list.
            free.files_max = free.files_max.saturating_sub(2);
        };
        reserve(LISTED_BYTES);
        let mut entries = Vec::new();
        for part in self.segments().chain(&self.archive.index.damaged) {
            let fixed = part.kept.filter(|_| !self.archive.summaries.contains_key(&part.id));
            reserve(part.text.stored_size().saturating_add(fixed.unwrap_or(0)));
            entries.extend(self.archive.entries(part).iter().map(|entry| (&*part.id, entry)));
        }
        select(&entries, user, free)
    }
}

/// Uploads the list of a part.
async fn attach(files: &impl Files, part: &mut Part, list: List) -> Result<(), Fault> {
    (part.list, part.kept) = if list.text.is_empty() {
        (None, None)
    } else {
        (Some(files.put(list.text.into()).await?), Some(list.kept))
    };
    Ok(())
}
