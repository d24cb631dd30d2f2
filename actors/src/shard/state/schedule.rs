//! Schedule: the times at which each mailbox needs work, known without loading the mailbox.
//!
//! Owns      a row for each mailbox. Each replica derives the rows from its own mailboxes.
//! Promises  a checkpoint has the rows that belong to its mailboxes. No time is too late.
//! Never     decides the result of a command. An early time costs only a needless load.
//! Fails by  having no row, as for a mailbox of an old level. Leaders load such mailboxes.
//!
//! ```text
//! key     s <number of the segment u32 BE, from 0 without gaps>
//! value   header (see `level`) | users with their rows
//! ```
//! A checkpoint appends the changed rows as a segment. The last row of a user counts. When there
//! are too many rows or segments, a checkpoint replaces them all.

mod priority_map;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::codec::{self, BadBytes};
use crate::ids::{Timestamp, UserId, millis};
use crate::level;
use crate::mailbox::checkpoint::{Changes, Pair};
use crate::mailbox::rules::{Mailbox, Now, Policy};
use crate::migration;
use priority_map::PriorityMap;

/// First byte of the keys of the schedule's segments.
pub const SCHEDULE_PREFIX: u8 = b's';
/// Maximum age of messages that a new leader checks for push notifications. Those for older
/// messages were sent before.
pub(crate) const PUSH_LOOK_BACK: Duration = Duration::from_secs(3_600);
/// Maximum number of rows in a segment: about 13 KiB.
const SEGMENT_ROWS_MAX: usize = 512;
/// Minimum number of rows that a segment counts as, because each key costs memory and a read.
const SEGMENT_ROWS_MIN: usize = 32;
/// Approximate size in memory of a user with one value, in bytes.
const VALUE_BYTES: usize = 44;

/// Stored times of one mailbox. See the fields of `Schedule`.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
struct Row {
    expiry: Option<Timestamp>,
    end: Option<Timestamp>,
    unacknowledged: Option<Timestamp>,
    term: Option<u64>,
    needs_purge: bool,
    renewal: Option<Timestamp>,
}

/// Rows of one shard, by column.
#[derive(Debug, Default)]
pub(super) struct Schedule {
    /// Time from which `Change::Expire` has work.
    pub(super) expiries: PriorityMap<Timestamp>,
    /// Time at which the first message disappears.
    pub(super) ends: PriorityMap<Timestamp>,
    /// Time from which a node has work: to renew the files of a backup, or to erase an account.
    pub(super) renewals: PriorityMap<Timestamp>,
    /// Term of the oldest attachment.
    pub(super) terms: PriorityMap<u64>,
    /// Mailboxes with erased messages in runs on disk.
    pub(super) to_purge: BTreeSet<UserId>,
    /// Time of the newest entry, if it is recent and a device lacks a message.
    unacknowledged: PriorityMap<Timestamp>,
    /// Mailboxes without a row.
    unknown: BTreeSet<UserId>,
    /// Rows for the next checkpoint.
    changed: BTreeSet<UserId>,
    /// Whether the next checkpoint must write all rows.
    is_outdated: bool,
    /// Number of segments on disk.
    segments: u32,
    /// Number of rows that the segments on disk count as.
    stored_rows: usize,
}

impl Schedule {
    /// Creates the schedule of mailboxes without rows.
    pub(super) fn of_unknown<'a>(users: impl Iterator<Item = &'a UserId>) -> Self {
        Self { unknown: users.cloned().collect(), ..Self::default() }
    }

    /// Gives the unknown mailboxes their rows, from all segments in the order of their keys.
    pub(super) fn restore(&mut self, segments: &[Pair]) -> Result<(), BadBytes> {
        let mut all: Vec<(UserId, Row)> = Vec::new();
        for (stored_key, value) in segments {
            let rows: Vec<(UserId, Row)> = codec::decode(level::read(value)?.bytes)?;
            if *stored_key != self.add_segment(rows.len()) {
                return Err(BadBytes::Malformed);
            }
            all.extend(rows);
        }
        // The stable sort keeps the newest row of each user in front.
        all.reverse();
        all.sort_by(|(one, _), (other, _)| one.cmp(other));
        all.dedup_by(|(one, _), (other, _)| one == other);
        let mut rows: BTreeMap<UserId, Row> = all.into_iter().collect();
        if rows.keys().eq(&self.unknown) {
            self.unknown.clear();
        } else {
            rows.retain(|user, _| self.unknown.remove(user));
        }
        self.expiries = column(&rows, |row| row.expiry);
        self.ends = column(&rows, |row| row.end);
        self.unacknowledged = column(&rows, |row| row.unacknowledged);
        self.renewals = column(&rows, |row| row.renewal);
        self.terms = column(&rows, |row| row.term);
        self.to_purge =
            rows.into_iter().filter(|(_, row)| row.needs_purge).map(|(user, _)| user).collect();
        Ok(())
    }

    /// Adds a new mailbox. `update` must follow before the next `save`.
    pub(super) fn add(&mut self, user: &UserId) {
        self.changed.insert(user.clone());
    }

    /// Derives the row of a mailbox.
    pub(super) fn update(&mut self, user: &UserId, mailbox: &Mailbox, now: Now) {
        let newest = mailbox.log().newest_at();
        let is_unacknowledged =
            now.wall.since(newest) < PUSH_LOOK_BACK && mailbox.may_be_unacknowledged();
        let changes = [
            self.unknown.remove(user),
            self.expiries.set(user, mailbox.due(now.policy)),
            self.ends.set(user, mailbox.next_end()),
            self.unacknowledged.set(user, is_unacknowledged.then_some(newest)),
            self.renewals.set(user, mailbox.node_work_due()),
            self.terms.set(user, mailbox.oldest_term()),
            match mailbox.run_to_purge(None) {
                Some(_) => self.to_purge.insert(user.clone()),
                None => self.to_purge.remove(user),
            },
        ];
        if changes.contains(&true) {
            self.changed.insert(user.clone());
        }
    }

    /// Sets the time at which the first message of a mailbox disappears.
    pub(super) fn set_end(&mut self, user: &UserId, end: Option<Timestamp>) {
        if self.ends.set(user, end) {
            self.changed.insert(user.clone());
        }
    }

    /// Makes all expiries earlier by the most that shorter retention times can cause.
    pub(super) fn change_policy(&mut self, old: Policy, new: Policy) {
        let (expiry, history) = (old.expiry.min(new.expiry), old.history.min(new.history));
        let step = millis(old.longest().saturating_sub(Policy { expiry, history }.longest()));
        if step > 0 && self.expiries.len() > 0 {
            // One more millisecond covers the rounding.
            self.expiries.map(|due| Timestamp(due.0.saturating_sub(step).saturating_sub(1)));
            self.is_outdated = true;
        }
    }

    /// Returns the mailboxes without a row.
    pub(super) fn unknown(&self) -> impl Iterator<Item = &UserId> {
        self.unknown.iter()
    }

    /// Returns whether a mailbox may have data that will expire.
    pub(super) fn may_expire(&self, user: &UserId) -> bool {
        self.expiries.get(user).is_some() || self.unknown.contains(user)
    }

    /// Returns the next mailbox that may have recent unacknowledged messages.
    pub(super) fn next_unacknowledged(&self, after: Option<&UserId>) -> Option<&UserId> {
        let start = after.map_or(Bound::Unbounded, Bound::Excluded);
        let unknown = self.unknown.range::<UserId, _>((start, Bound::Unbounded)).next();
        unknown.into_iter().chain(self.unacknowledged.first_from(start)).min()
    }

    /// Forgets unacknowledged messages that are too old for a notification.
    pub(super) fn forget_old(&mut self, wall: Timestamp) {
        let old = Timestamp(wall.0.saturating_sub(millis(PUSH_LOOK_BACK)));
        loop {
            let Some(user) = self.unacknowledged.up_to(old).next().cloned() else { return };
            self.unacknowledged.set(&user, None);
        }
    }

    /// Makes the next checkpoint write all rows.
    pub(super) const fn mark_all(&mut self) {
        self.is_outdated = true;
    }

    /// Returns whether a checkpoint of this level has rows to write.
    pub(super) fn is_dirty(&self, level: u8) -> bool {
        migration::has_schedule(level) && (self.is_outdated || !self.changed.is_empty())
    }

    /// Adds the changed rows to a checkpoint. `users` are the owners of all mailboxes.
    pub(super) fn save<'a>(
        &mut self,
        users: impl ExactSizeIterator<Item = &'a UserId>,
        level: u8,
        changes: &mut Changes,
    ) {
        if !self.is_dirty(level) {
            self.is_outdated |= !std::mem::take(&mut self.changed).is_empty();
            return;
        }
        let (changed, before) = (std::mem::take(&mut self.changed), self.segments);
        let mut written: Vec<&UserId> = changed.iter().collect();
        let is_wasteful = self.stored_rows + written.len() > 2 * users.len();
        if std::mem::take(&mut self.is_outdated) || is_wasteful {
            (self.segments, self.stored_rows) = (0, 0);
            let known: Vec<&'a UserId> = users.filter(|it| !self.unknown.contains(it)).collect();
            written = known;
        }
        for users in written.chunks(SEGMENT_ROWS_MAX) {
            let rows: Vec<_> = users.iter().map(|user| (user, self.row(user))).collect();
            changes.puts.push((
                self.add_segment(rows.len()),
                level::encode(migration::BLOCKS_LEVEL, &rows),
            ));
        }
        changes.deletes.extend((self.segments..before).map(key));
    }

    /// Returns the approximate size in memory, in bytes.
    pub(super) fn weight(&self) -> usize {
        let times = self.expiries.len() + self.ends.len() + self.unacknowledged.len();
        (times + self.renewals.len() + self.terms.len() + self.unknown.len()) * VALUE_BYTES
    }

    fn row(&self, user: &UserId) -> Row {
        Row {
            expiry: self.expiries.get(user),
            end: self.ends.get(user),
            unacknowledged: self.unacknowledged.get(user),
            term: self.terms.get(user),
            needs_purge: self.to_purge.contains(user),
            renewal: self.renewals.get(user),
        }
    }

    /// Counts a segment, and returns its key.
    fn add_segment(&mut self, rows: usize) -> Vec<u8> {
        self.stored_rows += rows.max(SEGMENT_ROWS_MIN);
        self.segments += 1;
        key(self.segments - 1)
    }
}

fn key(segment: u32) -> Vec<u8> {
    [&[SCHEDULE_PREFIX][..], &segment.to_be_bytes()].concat()
}

fn column<T>(rows: &BTreeMap<UserId, Row>, of: fn(&Row) -> Option<T>) -> PriorityMap<T> {
    rows.iter().filter_map(|(user, row)| of(row).map(|value| (user.clone(), value))).collect()
}
