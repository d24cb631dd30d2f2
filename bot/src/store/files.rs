//! Files: the content that each `file_id` names.
//!
//! Promises  that an id never names another content. A file of a person ends with that person's
//!           message. An upload of the bot lasts as long as the newest record that has sent it.
//!
//! The id of a file is that of the record which has brought it.

use serde::{Deserialize, Serialize};

use super::content::{File, Place};
use super::records::{Action, Record, State, number};
use super::{Stored, Table, Tables};

const FILES: Table<Entry> = Table::named("files");
/// Ids of holders and of their files, in this order.
const HOLDERS: Table<(u64, u64)> = Table::named("file holders");

#[derive(Serialize, Deserialize)]
struct Entry {
    file: File,
    /// Id of the record with which the entry is deleted.
    holder: u64,
}

impl Tables {
    /// Returns a file, unless it is from a person whose message is gone.
    pub(crate) fn file(&self, id: u64) -> Stored<Option<File>> {
        let Some(Entry { file, .. }) = self.get(&FILES, &number(id))? else { return Ok(None) };
        Ok(self.is_available(&file)?.then_some(file))
    }

    /// Returns whether a file is the bot's own, or its person's message still exists.
    pub(crate) fn is_available(&self, file: &File) -> Stored<bool> {
        file.source.map_or(Ok(true), |id| Ok(self.message(id)?.is_some()))
    }

    /// Stores the place of a record's file after its upload.
    pub(crate) fn file_uploaded(&self, record: &Record) -> Stored<()> {
        let file = record.content.file.as_ref().filter(|_| record.action != Action::Alert);
        file.map_or(Ok(()), |file| self.keep_file(file, record.id))
    }

    /// Gives the file of a new record an id, if it has none, and stores it under that id.
    pub(super) fn add_file(&self, record: &mut Record) -> Stored<()> {
        let Some(file) = &mut record.content.file else { return Ok(()) };
        if file.id == 0 {
            file.id = record.id;
            file.source = (record.state == State::Received).then_some(match record.action {
                Action::Edit { target } => target,
                _ => record.id,
            });
        }
        if record.action == Action::Alert { Ok(()) } else { self.keep_file(file, record.id) }
    }

    /// Deletes the entry of a file that leaves the spool without an upload.
    pub(super) fn drop_spooled_file(&self, record: &Record) -> Stored<()> {
        let file = record.content.file.as_ref().filter(|_| record.spooled().is_some());
        let Some(file) = file else { return Ok(()) };
        match self.get(&FILES, &number(file.id))? {
            Some(entry) if entry.file.place == file.place => self.remove_file(&entry),
            _ => Ok(()),
        }
    }

    /// Deletes the files that a record holds.
    pub(super) fn drop_files(&self, holder: u64) -> Stored<()> {
        let from = place_of(holder, 0);
        while let Some((_, id)) = self.list(&HOLDERS, &from, 1)?.pop().filter(|it| it.0 == holder) {
            self.remove(&HOLDERS, &place_of(holder, id))?;
            self.remove(&FILES, &number(id))?;
        }
        Ok(())
    }

    /// `user` is the id of a record with this file.
    pub(super) fn keep_file(&self, file: &File, user: u64) -> Stored<()> {
        let mut entry = Entry { file: file.clone(), holder: file.source.unwrap_or(user) };
        if let Some(old) = self.get(&FILES, &number(file.id))? {
            self.remove_file(&old)?;
            entry = Entry { holder: old.holder.max(entry.holder), ..old };
            if let (Place::Spool(_), Place::Cluster(_)) = (&entry.file.place, &file.place) {
                entry.file.place = file.place.clone();
            }
        }
        self.put(&HOLDERS, &place_of(entry.holder, file.id), &(entry.holder, file.id))?;
        self.put(&FILES, &number(file.id), &entry)
    }

    fn remove_file(&self, Entry { file, holder }: &Entry) -> Stored<()> {
        self.remove(&HOLDERS, &place_of(*holder, file.id))?;
        self.remove(&FILES, &number(file.id))
    }
}

fn place_of(holder: u64, file: u64) -> String {
    format!("{} {}", number(holder), number(file))
}
