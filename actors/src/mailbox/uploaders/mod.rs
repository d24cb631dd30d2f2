//! Uploader table: the uploaders of the files with one placement prefix.
//!
//! Each table has a mailbox of its own (`UserId::of_files`), so that those of users stay small.
//! Beyond a limit, an uploader counts as unknown, and the file stays until it expires.
//! The mailbox `UserId::of_file_usage` has a table without files, with the `usage` of one account.

#[cfg(test)]
mod tests;
mod usage;

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use usage::FileUsage;

use super::lazy_box::Empty;
use super::rules::Mailbox;
use crate::ids::{Timestamp, UserId};
use crate::message::Refusal;
use crate::message::uploaders::{Call, Charge, DELETION_LASTS, FileKey, Request, Uploaders};

/// Maximum number of files in a table. There are 1,024 tables.
const FILES_MAX: usize = 8_192;
/// Maximum number of files of one user in a table.
const FILES_OF_USER_MAX: usize = 256;
/// Maximum number of known uploaders of a file.
const USERS_MAX: usize = 8;
/// Time after an upload without a record in which others may wrongly report its file as new.
const UNRECORDED_LASTS: Duration = Duration::from_secs(3_600);
/// Step of the records' expiry dates, in milliseconds: a day. Fewer dates need fewer commands.
const DATE_STEP: u64 = 86_400_000;

/// Part of a mailbox. Since level 3.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct UploaderTable {
    files: BTreeMap<FileKey, Uploaders>,
    /// End of `UNRECORDED_LASTS`, by the last byte of the file's id. The short key bounds the size.
    unrecorded: BTreeMap<u8, Timestamp>,
    usage: FileUsage,
}

impl Empty for UploaderTable {
    const EMPTY: &'static Self =
        &Self { files: BTreeMap::new(), unrecorded: BTreeMap::new(), usage: FileUsage::NEW };

    fn is_unused(&self) -> bool {
        self == Self::EMPTY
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
            let FileKey([.., last_byte]) = file;
            if has_room && self.files.len() < FILES_MAX {
                let is_new = *is_new && !self.unrecorded.contains_key(&last_byte);
                let new = Uploaders { has_unknown: !is_new, size: *size, ..Uploaders::default() };
                self.files.entry(file).or_insert(new);
            } else if !self.files.contains_key(&file) {
                self.unrecorded.insert(last_byte, now.after(UNRECORDED_LASTS));
            }
        }
        let Some(record) = self.files.get_mut(&file) else { return Ok(()) };
        match call {
            Call::Add { user, until, in_bucket, .. } => {
                let attempt = record.deleting_since.or(record.repeated_at.filter(|_| in_bucket));
                if attempt.is_some_and(|since| now < since.after(DELETION_LASTS)) {
                    return Err(Refusal::Conflict);
                }
                finish_deletion(record);
                add_user(record, user, has_room);
                extend(record, until.max(record.deleted_upto.after(Duration::from_millis(1))));
            }
            Call::Keep(until) if !record.is_deleted() => extend(record, until),
            Call::Release { user, until } if record.is_only(&user) => {
                extend(record, until);
                record.repeated_at = record.deleting_since.map(|_| now);
                (record.deleted_upto, record.deleting_since) = (record.until, Some(now));
            }
            Call::Release { user, .. } => record.users.retain(|other| *other != user),
            Call::Deleted(upto) if upto == record.deleted_upto => finish_deletion(record),
            Call::Keep(_) | Call::Deleted(_) => {}
        }
        Ok(())
    }

    pub(super) fn charge(&mut self, charge: &Charge) -> Result<(), Refusal> {
        Ok(self.usage.apply(charge)?)
    }

    /// Removes the records of expired files.
    pub(super) fn expire(&mut self, now: Timestamp) {
        self.files.retain(|_, record| record.until > now);
        self.unrecorded.retain(|_, end| *end > now);
        self.usage.expire(now);
    }

    /// Returns the time at which the first record ends.
    pub(super) fn due(&self) -> Option<Timestamp> {
        let ends = self.files.values().map(|record| record.until);
        ends.chain(self.unrecorded.values().copied()).chain(self.usage.ends()).min()
    }

    /// Returns the approximate memory size in bytes.
    pub(super) fn weight(&self) -> usize {
        const RECORD: usize = 192;
        const ROW: usize = 40;
        self.files.len() * RECORD + (self.unrecorded.len() + self.usage.ends().count()) * ROW
    }

    fn files_of(&self, user: &UserId) -> impl Iterator<Item = (&FileKey, &Uploaders)> {
        self.files.iter().filter(move |(_, record)| record.users.contains(user))
    }
}

impl Mailbox {
    /// Returns the result of a charge that needs no command.
    #[must_use]
    pub fn result_of_charge(&self, charge: &Charge) -> Option<Result<(), Refusal>> {
        Some(self.uploaders.usage.result_without_change(charge)?.map_err(Refusal::Limit))
    }

    /// Returns the records that a request is about.
    #[must_use]
    pub fn uploaders(&self, request: &Request) -> Vec<(FileKey, Uploaders)> {
        let copy = |(file, record): (&FileKey, &Uploaders)| (*file, record.clone());
        match request {
            Request::Charge(_) => Vec::new(),
            Request::User(user) => self.uploaders.files_of(user).map(copy).collect(),
            Request::File(file) | Request::Change(file, _) => {
                self.uploaders.files.get_key_value(file).into_iter().map(copy).collect()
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
    record.until = record.until.max(end_of_day(until));
}

fn end_of_day(time: Timestamp) -> Timestamp {
    time.0.checked_next_multiple_of(DATE_STEP).map_or(time, Timestamp)
}

fn finish_deletion(record: &mut Uploaders) {
    if record.deleting_since.take().is_some() {
        record.users = Vec::new();
    }
}
