//! Archive: the files of one head, with a summary of each segment in memory.
//!
//! Promises  that a damaged segment costs only its own lines.

use std::collections::{BTreeMap, BTreeSet};

use rookery_client_core::protocol::Fault;
use rookery_e2ee::{BackupError, SavedMessage};
use serde::Deserialize;
use serde_json::Value;

use super::fault_of;
use super::files::Files;
use super::layout::{Index, Part, Root};
use super::lines::{Entry, Erasures, Role, parse};

#[derive(Debug, Default)]
pub(super) struct Archive {
    pub(super) root: Root,
    pub(super) index: Index,
    /// Segments that only other heads have.
    pub(super) rescued: Vec<Part>,
    pub(super) erasures: Erasures,
    /// Readable segments by id. A file never changes, so each one is summarised once.
    pub(super) summaries: BTreeMap<String, Summary>,
}

#[derive(Debug, Default)]
pub(super) struct Summary {
    /// Length of the text, in bytes.
    pub(super) length: usize,
    entries: Vec<Entry>,
    records: Vec<Value>,
}

impl Archive {
    /// Reads the unknown files of a root.
    pub(super) async fn load(
        &mut self,
        files: &impl Files,
        root: Option<&Value>,
    ) -> Result<(), Fault> {
        let damaged = || fault_of(BackupError::Damaged);
        let root = root.map(Root::deserialize).transpose().map_err(|_| damaged())?;
        let root = root.unwrap_or_default();
        if root.index != self.root.index {
            self.index = load_index(files, &root).await?.ok_or_else(damaged)?;
        }
        self.root = root;
        let segments: Vec<Part> = self.segments().cloned().collect();
        let ids: BTreeSet<_> = segments.iter().chain(&self.rescued).map(|part| &part.id).collect();
        self.summaries.retain(|id, _| ids.contains(id));
        self.read(files, &segments).await
    }

    /// Reads the segments that only other roots have.
    pub(super) async fn rescue(
        &mut self,
        files: &impl Files,
        roots: &[Value],
    ) -> Result<(), Fault> {
        let mut ids: BTreeSet<String> = self.segments().map(|part| part.id.clone()).collect();
        let mut rescued = Vec::new();
        for text in roots {
            let Ok(root) = Root::deserialize(text) else { continue };
            let older = load_index(files, &root).await?.unwrap_or_default().segments;
            let all = root.recent.into_iter().chain(older);
            rescued.extend(all.filter(|part| ids.insert(part.id.clone())));
        }
        self.read(files, &rescued).await?;
        self.rescued = rescued;
        Ok(())
    }

    pub(super) fn segments(&self) -> impl Iterator<Item = &Part> {
        self.root.recent.iter().chain(&self.index.segments)
    }

    /// Returns the entries of a segment. A damaged one has none.
    pub(super) fn entries(&self, part: &Part) -> &[Entry] {
        self.summaries.get(&part.id).map_or(&[], |summary| &summary.entries)
    }

    /// Returns the number of damaged segments.
    pub(super) fn damaged(&self) -> usize {
        let unread = self.segments().filter(|part| !self.summaries.contains_key(&part.id));
        unread.count() + self.index.damaged.len()
    }

    /// Returns the newest record for each key.
    pub(super) fn records(&self) -> Vec<Value> {
        let summaries = self.segments().filter_map(|part| self.summaries.get(&part.id));
        let mut all: Vec<&Value> = summaries.flat_map(|summary| &summary.records).collect();
        all.sort_by_key(|record| record["at"].as_u64());
        let mut newest = BTreeMap::new();
        newest.extend(all.into_iter().map(|record| (Entry::of(record).key, record)));
        newest.into_values().cloned().collect()
    }

    /// Returns the conversation of each message by its id, without edits and reactions.
    pub(super) fn message_ids(&self) -> BTreeMap<&String, &String> {
        let all = self.segments().chain(&self.rescued).flat_map(|part| self.entries(part));
        let shown = all.filter(|entry| entry.role == Role::Message && !self.erasures.cover(entry));
        shown.map(|entry| (&entry.key, &entry.conv)).collect()
    }

    /// Returns these messages and the silent ones about them, oldest first.
    pub(super) async fn messages(
        &mut self,
        files: &impl Files,
        ids: &BTreeSet<String>,
    ) -> Result<Vec<SavedMessage>, Fault> {
        let is_wanted = |entry: &Entry| {
            entry.subject().is_some_and(|id| ids.contains(id)) && !self.erasures.cover(entry)
        };
        let (mut found, mut damaged) = (Vec::new(), Vec::new());
        for part in self.segments().chain(&self.rescued) {
            if self.entries(part).iter().any(is_wanted) {
                let text = files.get_text(part).await?;
                damaged.extend(text.is_none().then(|| part.id.clone()));
                let text = text.unwrap_or_default();
                let lines = text.lines().zip(self.entries(part)).filter(|(_, it)| is_wanted(it));
                found.extend(lines.filter_map(|(line, _)| serde_json::from_str(line).ok()));
            }
        }
        self.summaries.retain(|id, _| !damaged.contains(id));
        found.sort_by_cached_key(|it: &SavedMessage| (it.mid.clone(), it.is_unencrypted()));
        found.dedup_by(|a, b| a.mid == b.mid);
        Ok(found)
    }

    pub(super) fn summarise(&mut self, part: &Part, text: &str) {
        let mut summary = Summary { length: text.len(), ..Summary::default() };
        for line in text.lines().map(parse) {
            let entry = Entry::of(&line);
            self.erasures.learn(&line);
            summary.records.extend((entry.role == Role::Record).then_some(line));
            summary.entries.push(entry);
        }
        self.summaries.insert(part.id.clone(), summary);
    }

    async fn read(&mut self, files: &impl Files, segments: &[Part]) -> Result<(), Fault> {
        for part in segments {
            if !self.summaries.contains_key(&part.id)
                && let Some(text) = files.get_text(part).await?
            {
                self.summarise(part, &text);
            }
        }
        Ok(())
    }
}

/// Returns the index of a root. `None` if it is damaged.
async fn load_index(files: &impl Files, root: &Root) -> Result<Option<Index>, Fault> {
    let Some(part) = &root.index else { return Ok(Some(Index::default())) };
    Ok(files.get_text(part).await?.and_then(|text| serde_json::from_str(&text).ok()))
}
