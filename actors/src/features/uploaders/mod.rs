//! Uploader table: the uploaders of the files with one placement prefix.
//!
//! Each table has a mailbox of its own (`UserId::of_files`), so that those of users stay small.
//! Beyond a limit, an uploader counts as unknown, and the file stays until it expires.
//! The mailbox `UserId::of_file_usage` has a table without files, with the `usage` of one account.

pub mod model;
#[cfg(test)]
mod tests;
mod usage;

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::change::Change;
use super::{Applied, Events, Feature, Features, Now, Policy};
use crate::features::request::{propose, propose_then, reply, requests};
use crate::ids::{Timestamp, UserId};
use crate::lazy_box::Empty;
use crate::message::Refusal;
use crate::message::uploaders::{Call, Charge, DELETION_LASTS, FileKey, Request, Uploaders};
use usage::FileUsage;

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

requests! {
    /// Gets the record of a file, as a list of at most one.
    GetUploaders { file: FileKey } -> Vec<(FileKey, Uploaders)>, to Files,
        |view| reply(view.any()?.uploaders(&Request::File(file)));

    /// Lists the files of a user.
    ListUploads { user: UserId } -> Vec<(FileKey, Uploaders)>, to Files,
        |view| reply(view.any()?.uploaders(&Request::User(user)));

    /// Changes the record of a file. Replies like [`GetUploaders`].
    ChangeUploaders { file: FileKey, call: Box<Call> } -> Vec<(FileKey, Uploaders)>,
        to Files, |view| {
        let change = Change::Uploaders { file, call, epoch: view.epoch };
        propose_then(change, move |view| Ok(view.any()?.uploaders(&Request::File(file))))
    };

    /// Gets the total size of a user's files, in bytes.
    GetFileUsage {} -> u64, to FileUsage,
        |view| reply(view.any()?.uploaders.usage.total());

    /// Changes the total size of a user's files.
    ChargeFile { charge: Box<Charge> } -> (), to FileUsage, |view| {
        match view.features.and_then(|all| all.result_of_charge(&charge)) {
            Some(result) => reply(result?),
            None => propose(Change::FileCharge { charge, epoch: view.epoch }),
        }
    };
}

/// Part of a mailbox.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct UploaderTable {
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
    fn change(&mut self, file: FileKey, call: Call, now: Timestamp) -> Result<(), Refusal> {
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

    pub(crate) fn charge(&mut self, charge: &Charge) -> Result<(), Refusal> {
        Ok(self.usage.apply(charge)?)
    }

    fn files_of(&self, user: &UserId) -> impl Iterator<Item = (&FileKey, &Uploaders)> {
        self.files.iter().filter(move |(_, record)| record.users.contains(user))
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

impl Features {
    /// Returns the result of a charge that needs no command.
    pub(crate) fn result_of_charge(&self, charge: &Charge) -> Option<Result<(), Refusal>> {
        Some(self.uploaders.usage.result_without_change(charge)?.map_err(Refusal::Limit))
    }

    /// Returns the records that a request is about.
    pub(crate) fn uploaders(&self, request: &Request) -> Vec<(FileKey, Uploaders)> {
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

impl Feature for UploaderTable {
    type Call = (FileKey, Call);

    fn apply(
        all: &mut Features,
        (file, call): Self::Call,
        now: Now,
        _: &mut dyn Events,
    ) -> Applied {
        all.uploaders.change(file, call, now.wall)
    }

    fn weight(&self) -> usize {
        const RECORD: usize = 192;
        const ROW: usize = 40;
        self.files.len() * RECORD + (self.unrecorded.len() + self.usage.ends().count()) * ROW
    }

    fn due(&self, _: Policy) -> Option<Timestamp> {
        let ends = self.files.values().map(|record| record.until);
        ends.chain(self.unrecorded.values().copied()).chain(self.usage.ends()).min()
    }

    fn expire(&mut self, Now { cautious: now, .. }: Now) {
        self.files.retain(|_, record| record.until > now);
        self.unrecorded.retain(|_, end| *end > now);
        self.usage.expire(now);
    }

    /// Tables belong to no account.
    fn erase(&mut self, _: u8) {}
}
