//! Stored form of the memberships: three lists.
//!
//! ```text
//! Memberships   group | short id, title and role, or nothing after leaving   the last row is valid
//! Marks         short id | marks | oldest undelivered pair                   the last row is valid
//! Undelivered   short id | log number | sequence number                      numbered like the log
//! ```
//! A short id is a small number that stands for a membership in this replica's rows.
//!
//! Rows of `Undelivered` never change. A reader ignores those up to the oldest undelivered pair.
//! A pair that a later one has replaced lies in step between its neighbours, so `Membership::wait`
//! drops it again. The result equals the list in memory.

use std::collections::BTreeMap;
use std::mem::replace;

use serde::{Deserialize, Serialize};

use super::{Membership, Memberships};
use crate::codec::BadBytes;
use crate::features::groups::Watermarks;
use crate::ids::{GroupId, Number, Seq};
use crate::lazy_box::Empty;
use crate::mailbox::checkpoint::{List, ListReader, ListWriter};
use crate::mutant::{Mutant, is_planted};
use crate::tracked_map::ChangedKeys;
use crate::tracked_queue::TrackedQueue;

/// Short id of a membership, from 1. It is 0 until a checkpoint assigns one. Comparison ignores it,
/// because it differs between replicas.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct ShortId(u32);

/// Groups of the stored rows.
#[derive(Debug, Clone, Default)]
pub(super) struct ChangedGroups {
    /// Rows of `List::Memberships`.
    pub(super) described: ChangedKeys<GroupId>,
    /// Rows of `List::Marks`.
    pub(super) moved: ChangedKeys<GroupId>,
}

#[derive(Serialize, Deserialize)]
struct Description {
    short_id: u32,
    title: Box<str>,
    admin: bool,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
struct MarksRow {
    short_id: u32,
    received: Seq,
    had: Watermarks,
    sent: Watermarks,
    oldest: Option<(Number, Seq)>,
}

type UndeliveredRow = (u32, Number, Seq);

impl Memberships {
    /// Writes the changes since the last checkpoint. `head` is the newest entry of the log.
    pub(in crate::mailbox) fn save(&mut self, writer: &mut ListWriter<'_>, head: Number) {
        self.assign_short_ids();
        let (all, mut unused) = (&self.all, ChangedGroups::default());
        let changed = if all.is_empty() { &mut unused } else { &mut *self.changed };
        writer.queue_as(List::Memberships, changed.described.rows(all), |group| {
            (group.clone(), all.get(group).map(Membership::description))
        });
        writer.queue_as(List::Marks, changed.moved.rows(all), |group| {
            all.get(group).map(Membership::marks_row)
        });
        let oldest = all.values().filter_map(|known| known.waiting.front()).map(|(n, _)| *n).min();
        let first = oldest.unwrap_or(head.next()).0;
        writer.spans(List::Undelivered, first, |start| undelivered_from(all, start));
    }

    /// Restores the memberships from their lists.
    pub(in crate::mailbox) fn read(reader: &ListReader<'_>) -> Result<Self, BadBytes> {
        let mut all = BTreeMap::new();
        let described = reader.queue(List::Memberships)?.map(|(group, row): (GroupId, _)| {
            match row {
                Some(Description { short_id, title, admin }) => {
                    let new = Membership {
                        short_id: ShortId(short_id),
                        title,
                        admin,
                        ..Default::default()
                    };
                    all.insert(group.clone(), new)
                }
                None => all.remove(&group),
            };
            group
        });
        if all.is_empty() {
            return Ok(Self::default());
        }
        let mut by_id: BTreeMap<_, _> = all.iter_mut().map(|it| (it.1.short_id.0, it)).collect();
        let moved = read_marks(reader.queue(List::Marks)?, &mut by_id);
        for (short_id, n, seq) in reader.all::<UndeliveredRow>(List::Undelivered)? {
            let Some((_, known)) = by_id.get_mut(&short_id) else { continue };
            if known.waiting.front().is_some_and(|(oldest, _)| *oldest < n) {
                known.wait(n, seq, 1);
            }
        }
        let changed = ChangedGroups { described: described.into(), moved: moved.into() };
        Ok(Self { all, changed: changed.into() })
    }

    fn assign_short_ids(&mut self) {
        let mut highest = self.all.values().map(|known| known.short_id.0).max().unwrap_or(0);
        for known in self.all.values_mut().filter(|known| known.short_id.0 == 0) {
            highest = highest.saturating_add(1);
            known.short_id = ShortId(highest);
        }
    }
}

impl Membership {
    fn description(&self) -> Description {
        Description { short_id: self.short_id.0, title: self.title.clone(), admin: self.admin }
    }

    fn marks_row(&self) -> MarksRow {
        let Self { short_id, received, had, sent, .. } = *self;
        MarksRow {
            short_id: short_id.0,
            received,
            had,
            sent,
            oldest: self.waiting.front().copied(),
        }
    }
}

impl PartialEq for ShortId {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for ShortId {}

impl ChangedGroups {
    /// Returns the approximate memory size in bytes.
    pub(super) fn weight(&self) -> usize {
        self.described.weight() + self.moved.weight()
    }
}

impl Empty for ChangedGroups {
    const EMPTY: &'static Self = &Self { described: ChangedKeys::NEW, moved: ChangedKeys::NEW };

    fn is_unused(&self) -> bool {
        self.weight() == 0
    }
}

/// Applies the rows of marks, and returns the group of each row.
fn read_marks(
    rows: TrackedQueue<Option<MarksRow>>,
    by_id: &mut BTreeMap<u32, (&GroupId, &mut Membership)>,
) -> TrackedQueue<GroupId> {
    // The row of an ended membership must keep its place. Any group can stand for it, because a row
    // that is written again gets the present values.
    let Some(any) = by_id.values().next().map(|(group, _)| *group) else {
        return TrackedQueue::NEW;
    };
    rows.map(|row| {
        let Some((row, (group, known))) =
            row.and_then(|it| Some((it, by_id.get_mut(&it.short_id)?)))
        else {
            return any.clone();
        };
        (known.received, known.had, known.sent) = (row.received, row.had, row.sent);
        known.waiting = row.oldest.into_iter().collect();
        group.clone()
    })
}

/// Returns the rows from log entry `start` on, each with the count of log numbers that it covers.
fn undelivered_from(
    all: &BTreeMap<GroupId, Membership>,
    start: u64,
) -> impl Iterator<Item = (u64, UndeliveredRow)> + use<> {
    let mut rows: Vec<UndeliveredRow> = Vec::new();
    for Membership { short_id, waiting, .. } in all.values() {
        // The oldest pair is in the row of the marks.
        let skipped = if is_planted(Mutant::SkipsUndelivered) { 2 } else { 1 };
        let new = waiting.iter().skip(skipped).rev().take_while(|(n, _)| n.0 >= start);
        rows.extend(new.map(|(n, seq)| (short_id.0, *n, *seq)));
    }
    rows.sort_unstable_by_key(|(_, n, _)| *n);
    let mut end = start;
    rows.into_iter().map(move |row| (row.1.0 + 1 - replace(&mut end, row.1.0 + 1), row))
}
