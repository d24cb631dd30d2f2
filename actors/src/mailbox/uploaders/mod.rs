//! Uploader table: the uploaders of the files with one placement prefix.
//!
//! Each table has a mailbox of its own (`UserId::of_files`), so that those of users stay small.
//! Beyond a limit, an uploader counts as unknown, and the file stays until it expires.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::lazy_box::Empty;
use super::rules::Mailbox;
use crate::ids::{Timestamp, UserId};
use crate::message::Refusal;
use crate::message::uploaders::{Call, FileKey, Request, Uploaders};

/// Maximum number of files in a table. There are 1,024 tables.
const FILES_MAX: usize = 8_192;
/// Maximum number of files of one user in a table.
const FILES_OF_USER_MAX: usize = 256;
/// Maximum number of known uploaders of a file.
const USERS_MAX: usize = 8;
/// Time for which an unfinished deletion delays uploads of the file. A bucket cannot compare and
/// delete in one step.
const DELETION_LASTS: Duration = Duration::from_secs(600);
/// Step of the records' expiry dates, in milliseconds: a day. Fewer dates need fewer commands.
const DATE_STEP: u64 = 86_400_000;

/// Part of a mailbox. Since level 3.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct UploaderTable(BTreeMap<FileKey, Uploaders>);

impl Empty for UploaderTable {
    const EMPTY: &'static Self = &Self(BTreeMap::new());

    fn is_unused(&self) -> bool {
        self.0.is_empty()
    }
}

impl UploaderTable {
    pub(super) fn apply(
        &mut self,
        file: FileKey,
        call: Call,
        now: Timestamp,
    ) -> Result<(), Refusal> {
        let mut has_room = false;
        if let Call::Add { user, size, is_new, .. } = &call {
            has_room = self.files_of(user).count() < FILES_OF_USER_MAX;
            if has_room && self.0.len() < FILES_MAX {
                let new = Uploaders { has_unknown: !is_new, size: *size, ..Uploaders::default() };
                self.0.entry(file).or_insert(new);
            }
        }
        let Some(record) = self.0.get_mut(&file) else { return Ok(()) };
        match call {
            Call::Add { user, until, .. } => {
                if record.deleting_since.is_some_and(|since| now < since.after(DELETION_LASTS)) {
                    return Err(Refusal::Conflict);
                }
                finish_deletion(record);
                add_user(record, user, has_room);
                extend(record, until.max(record.deleted_upto.after(Duration::from_millis(1))));
            }
            Call::Keep(until) if !record.is_deleted() => extend(record, until),
            Call::Release { user, until } if record.is_only(&user) => {
                extend(record, until);
                (record.deleted_upto, record.deleting_since) = (record.until, Some(now));
            }
            Call::Release { user, .. } => record.users.retain(|other| *other != user),
            Call::Deleted(upto) if upto == record.deleted_upto => finish_deletion(record),
            Call::Keep(_) | Call::Deleted(_) => {}
        }
        Ok(())
    }

    /// Removes the records of expired files.
    pub(super) fn expire(&mut self, now: Timestamp) {
        self.0.retain(|_, record| record.until > now);
    }

    /// Returns the time at which the first record ends.
    pub(super) fn due(&self) -> Option<Timestamp> {
        self.0.values().map(|record| record.until).min()
    }

    /// Returns the approximate memory size in bytes.
    pub(super) fn weight(&self) -> usize {
        const RECORD: usize = 192;
        self.0.len() * RECORD
    }

    fn files_of(&self, user: &UserId) -> impl Iterator<Item = (&FileKey, &Uploaders)> {
        self.0.iter().filter(move |(_, record)| record.users.contains(user))
    }
}

impl Mailbox {
    /// Returns the records that a request is about.
    #[must_use]
    pub fn uploaders(&self, request: &Request) -> Vec<(FileKey, Uploaders)> {
        let copy = |(file, record): (&FileKey, &Uploaders)| (*file, record.clone());
        match request {
            Request::User(user) => self.uploaders.files_of(user).map(copy).collect(),
            Request::File(file) | Request::Change(file, _) => {
                self.uploaders.0.get_key_value(file).into_iter().map(copy).collect()
            }
        }
    }
}

fn add_user(record: &mut Uploaders, user: UserId, has_room: bool) {
    if record.users.contains(&user) {
        return;
    }
    if has_room && record.users.len() < USERS_MAX {
        record.users.push(user);
    } else {
        record.has_unknown = true;
    }
}

fn extend(record: &mut Uploaders, until: Timestamp) {
    let rounded = until.0.checked_next_multiple_of(DATE_STEP).map_or(until, Timestamp);
    record.until = record.until.max(rounded);
}

fn finish_deletion(record: &mut Uploaders) {
    if record.deleting_since.take().is_some() {
        record.users = Vec::new();
    }
}
