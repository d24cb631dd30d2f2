//! Migration: converts the tables of versions 1 and 2, in which a `file_id` is the id of a message.
//!
//! Promises  that each id keeps the content that its message has at the conversion.

use std::collections::BTreeMap;

use super::content::{File, Place};
use super::records::{Action, Record, State};
use super::{Stored, Tables};

/// Number of records that are read at once.
const PAGE: usize = 1_000;

/// Messages of people, by the id under which the cluster stores their file. `None` for an upload of the bot.
type Sources = BTreeMap<String, Option<u64>>;

impl Tables {
    /// Gives each file of a record its entry in the table of files.
    pub(super) fn migrate_files(&self) -> Stored<()> {
        let mut sources = Sources::new();
        // An edit can have given an older message of the bot the file of a later one.
        self.for_each_record(|record| {
            let file = record.content.file.as_ref().filter(|_| record.state == State::Received);
            if let Some(id) = file.and_then(stored_id) {
                sources.entry(id.clone()).or_insert(Some(message_of(&record)));
            }
            Ok(())
        })?;
        self.for_each_record(|record| self.migrate_file(record, &mut sources))
    }

    fn for_each_record(&self, mut visit: impl FnMut(Record) -> Stored<()>) -> Stored<()> {
        let mut from = 0;
        loop {
            let page = self.records_from(from, PAGE)?;
            let Some(last) = page.last() else { return Ok(()) };
            from = last.id + 1;
            page.into_iter().try_for_each(&mut visit)?;
        }
    }

    fn migrate_file(&self, mut record: Record, sources: &mut Sources) -> Stored<()> {
        let Some(mut file) = record.content.file.take() else { return Ok(()) };
        (file.id, file.source) = (record.id, self.source_of(&record, &file, sources)?);
        let is_gone = match file.source {
            Some(id) => !self.record(id)?.is_some_and(|it| it.is_message()),
            None => false,
        };
        if !is_gone && record.action != Action::Alert {
            self.keep_file(&file, record.id)?;
        }
        record.content.file = Some(file);
        self.save(&record)
    }

    /// Returns the id of the message with which a file must end.
    fn source_of(&self, of: &Record, file: &File, sources: &mut Sources) -> Stored<Option<u64>> {
        if of.state == State::Received {
            return Ok(Some(message_of(of)));
        }
        let stored = stored_id(file);
        // This id is invalid already, and the file can be one of a person.
        if of.state != State::Queued && self.message(of.id)?.is_none() {
            return Ok(Some(of.id));
        }
        if let Some(source) = stored.and_then(|id| sources.get(id)) {
            return Ok(*source);
        }
        // An erased message has lost its file, but a copy still names the message.
        let original = of.content.marks.source.map_or(Ok(None), |id| self.record(id))?;
        let erased = original.filter(|it| it.state == State::Received && !it.is_message());
        let source = erased.map(|it| it.id);
        sources.extend(stored.map(|id| (id.clone(), source)));
        Ok(source)
    }
}

/// Returns the id under which the cluster stores a file.
fn stored_id(file: &File) -> Option<&String> {
    match &file.place {
        Place::Cluster(stored) => Some(&stored.attachment.id),
        Place::Spool(_) => None,
    }
}

/// Returns the id of the message that a record is, or edits.
const fn message_of(record: &Record) -> u64 {
    if let Action::Edit { target } = record.action { target } else { record.id }
}
