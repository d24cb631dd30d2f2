//! Conversation index: maps each log entry to its conversation, to list chats and page through
//! them.
//!
//! The index holds one number per entry, in the order of the log. All queries scan these numbers.
//! For a log of 100,000 entries they take 400 KB, and no further data needs to be kept consistent.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::ids::{Conversation, MessageId, Number, Timestamp, millis};
use crate::lazy_box::Empty;
use crate::message::gaps::{DroppedEntry, Loss};
use crate::message::{Entry, EntryKind};
use crate::migration;
use crate::tracked_queue::TrackedQueue;

/// Number of entries between two recorded arrival times.
const TIMED_EVERY: u64 = 64;
/// Row of an entry that belongs to no conversation.
const NONE: u32 = 0;
/// Bit of a row that marks a silent message.
const SILENT: u32 = 1 << 31;
/// Role bits of an erasure that leaves a gap when the log drops it. It has no other role in its
/// conversation.
const ERASURE: u32 = 3;

/// Role of an entry in its conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    /// Message of another user.
    Theirs,
    /// Message of the owner.
    Own,
    /// Change of a group.
    Change,
}

/// Conversation of each log entry.
#[derive(Debug, Clone, Default)]
pub(crate) struct ConversationIndex {
    head: Head,
    ids: BTreeMap<Conversation, u32>,
    /// Conversation id and role of each entry, beginning with entry `first()`. See `read` for the
    /// encoding.
    rows: VecDeque<u32>,
}

/// The index without its rows.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Head {
    /// Newest entry without a row. All entries before it have no row either.
    gone: Number,
    /// Conversations, ordered by their ids. The first id is 1.
    pub(super) names: TrackedQueue<Conversation>,
    /// Arrival times of some of the entries, in the order of the log. Between two of them, the
    /// times never decrease.
    pub(super) times: TrackedQueue<(Timestamp, Number)>,
}

/// A conversation in the chat list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ChatListRow<'a> {
    /// The conversation.
    pub conv: &'a Conversation,
    /// Newest entry, except for silent messages. The list is sorted by it.
    pub newest: Number,
    /// Newest message that is not silent.
    pub last: Option<Number>,
}

impl Empty for ConversationIndex {
    const EMPTY: &'static Self = &Self {
        head: Head { gone: Number(0), names: TrackedQueue::NEW, times: TrackedQueue::NEW },
        ids: BTreeMap::new(),
        rows: VecDeque::new(),
    };

    fn is_unused(&self) -> bool {
        self.head == Self::EMPTY.head && self.rows.is_empty()
    }
}

impl PartialEq for ConversationIndex {
    /// Compares only the entries that both sides have indexed. The index of a replica that was
    /// restored from an older checkpoint format begins later.
    fn eq(&self, other: &Self) -> bool {
        let from = self.head.gone.max(other.head.gone);
        let noted = |conversations: &Self| {
            let rows = conversations.back(None, from, Number(u64::MAX), None);
            rows.map(|(n, part)| (n, part, conversations.conv_of(n).cloned())).collect::<Vec<_>>()
        };
        noted(self) == noted(other)
    }
}

impl Eq for ConversationIndex {}

impl ConversationIndex {
    pub(super) fn restore(head: Head, rows: VecDeque<u32>) -> Self {
        let ids = (1..).zip(head.names.iter()).map(|(id, conv)| (conv.clone(), id)).collect();
        Self { head, ids, rows }
    }

    /// Creates an empty index for a log that already has entries up to `head`.
    pub(super) fn from(head: Number) -> Self {
        Self { head: Head { gone: head, ..Head::default() }, ..Self::default() }
    }

    pub(super) const fn head(&self) -> &Head {
        &self.head
    }

    pub(super) const fn head_mut(&mut self) -> &mut Head {
        &mut self.head
    }

    /// Returns the number of the first indexed entry.
    pub(super) const fn first(&self) -> u64 {
        self.head.first()
    }

    /// Returns the rows from entry `start` on.
    pub(super) fn rows_from(&self, start: u64) -> impl Iterator<Item = &u32> {
        let skip = usize::try_from(start.saturating_sub(self.first())).unwrap_or(usize::MAX);
        self.rows.range(skip.min(self.rows.len())..)
    }

    /// Adds the next log entry. The entry before it arrived at `before`.
    pub(super) fn push(&mut self, entry: &Entry, before: Timestamp, is_silent: bool) {
        let (n, last, at, what) = (entry.n, entry.last(), entry.at, &entry.what);
        let (conv, part) = match what {
            EntryKind::Message { from, .. } => {
                (Some(Conversation::User(from.clone())), Part::Theirs)
            }
            EntryKind::GroupMessage { group, .. }
            | EntryKind::Referred { group, .. }
            | EntryKind::ReferredSilent { group, .. } => {
                (Some(Conversation::Group(group.clone())), Part::Theirs)
            }
            EntryKind::Sent { conv, .. } => (Some(conv.clone()), Part::Own),
            EntryKind::Group { group, .. } => {
                (Some(Conversation::Group(group.clone())), Part::Change)
            }
            EntryKind::Receipt { .. }
            | EntryKind::ReceiptWithExpired { .. }
            | EntryKind::Expired { .. }
            | EntryKind::Read { .. }
            | EntryKind::Erased { .. }
            | EntryKind::ErasedSilent { .. } => (None, Part::Change),
        };
        let silent = if is_silent { SILENT } else { 0 };
        let row = conv.map_or(NONE, |conv| silent | self.id(conv) << 2 | part as u32);
        self.rows.extend((n.0..=last.0).map(|_| row));
        let timed = self.head.times.back().map(|(_, timed)| *timed);
        if at < before && timed.is_some() {
            // A clock that was ahead was set right.
            self.head.times.push_back((before, Number(n.0 - 1)));
            self.head.times.push_back((at, n));
        } else if timed.is_none_or(|timed| n.0 >= timed.0 + TIMED_EVERY) {
            self.head.times.push_back((at, n));
        }
    }

    /// Marks the newest entry as an erasure that leaves a gap in `conv` when the log drops it.
    pub(super) fn mark_erasure(&mut self, conv: Conversation) {
        let marked = self.id(conv) << 2 | ERASURE;
        if let Some(row) = self.rows.back_mut() {
            *row = marked;
        }
    }

    /// Returns whether an entry is a silent message. False for an entry without a row.
    pub(super) fn is_silent(&self, n: Number) -> bool {
        self.row(n).is_some_and(|row| row & SILENT != 0)
    }

    fn row(&self, n: Number) -> Option<u32> {
        let at = usize::try_from(n.0.checked_sub(self.first())?).ok()?;
        self.rows.get(at).copied()
    }

    fn id(&mut self, conv: Conversation) -> u32 {
        if let Some(id) = self.ids.get(&conv) {
            return *id;
        }
        self.head.names.push_back(conv.clone());
        let id = u32::try_from(self.head.names.len()).unwrap_or(!SILENT >> 2);
        self.ids.insert(conv, id);
        id
    }

    /// Returns the newest message of each conversation among the entries up to `last`, and its
    /// newest change, in ascending order. Ignores silent messages.
    pub(super) fn newest_up_to(
        &self,
        last: Number,
        mirror: Option<&Conversation>,
        level: u8,
    ) -> Vec<(Conversation, DroppedEntry)> {
        let (mirror, mut by_id) = (self.mirror(mirror), BTreeMap::new());
        for (n, row) in (self.first()..=last.0).zip(&self.rows) {
            if let Some((id, loss)) = loss_of(*row, mirror)
                && (loss == Loss::Message || migration::records_dropped_changes(level))
            {
                by_id.insert((id, loss), DroppedEntry::new(Number(n), loss));
            }
        }
        let name = |id: u32| self.head.names.get((id as usize).checked_sub(1)?).cloned();
        let mut newest: Vec<_> =
            by_id.into_iter().filter_map(|((id, _), entry)| Some((name(id)?, entry))).collect();
        newest.sort_unstable_by_key(|(_, entry)| entry.n());
        newest
    }

    /// Removes the rows of all entries up to `n`.
    pub(super) fn drop_to(&mut self, n: Number) {
        let gone = n.0.saturating_sub(self.head.gone.0);
        let gone = usize::try_from(gone).unwrap_or(usize::MAX).min(self.rows.len());
        self.rows.drain(..gone);
        self.head.gone = Number(self.head.gone.0 + gone as u64);
        while self.head.times.front().is_some_and(|(_, timed)| *timed <= n) {
            self.head.times.pop_front();
        }
        if self.rows.is_empty() {
            self.rows.shrink_to(4);
        }
    }

    /// Deletes the names of all conversations, for an erased account. The log must be empty.
    pub(super) fn forget_names(&mut self) {
        debug_assert!(self.rows.is_empty(), "the log must be empty");
        self.head.names = TrackedQueue::NEW;
        self.ids.clear();
    }

    /// Returns the entries of one conversation, or of all, newest first. Both limits, `after` and
    /// `before`, are exclusive. `mirror` is the owner's conversation with themselves.
    pub(crate) fn back(
        &self,
        conv: Option<&Conversation>,
        after: Number,
        before: Number,
        mirror: Option<&Conversation>,
    ) -> impl DoubleEndedIterator<Item = (Number, Part)> {
        let id = conv.map(|conv| self.ids.get(conv).copied());
        let mirror = self.mirror(mirror);
        let first = self.first();
        let clamp = |n: u64| {
            usize::try_from(n.saturating_sub(first)).unwrap_or(usize::MAX).min(self.rows.len())
        };
        let (from, to) = (clamp(after.0 + 1), clamp(before.0));
        let rows = self.rows.range(from.min(to)..to).enumerate().rev();
        rows.filter_map(move |(at, row)| {
            let (of, part) = read_once(*row, mirror)?;
            let wanted = id.is_none_or(|id| id == Some(of));
            wanted.then_some((Number(first + (from + at) as u64), part))
        })
    }

    /// Returns the id of the owner's conversation with themselves. Each message there is in the log
    /// twice, as sent and as received. Only the sent copy counts as a message.
    fn mirror(&self, conv: Option<&Conversation>) -> Option<u32> {
        self.ids.get(conv?).copied()
    }

    /// Returns the conversation of an entry.
    fn conv_of(&self, n: Number) -> Option<&Conversation> {
        let (id, _) = read(self.row(n)?)?;
        self.head.names.get(id as usize - 1)
    }

    /// Returns at most `most` conversations whose newest entry is before `before`, newest first.
    /// Ignores silent messages.
    #[must_use]
    pub(crate) fn list(
        &self,
        before: Number,
        most: usize,
        mirror: Option<&Conversation>,
    ) -> Vec<ChatListRow<'_>> {
        let mirror = self.mirror(mirror);
        // State of each conversation: not seen yet, outside this part of the list, or its index in
        // the list.
        let mut seen: Vec<Option<Option<usize>>> = vec![None; self.head.names.len()];
        let mut list: Vec<ChatListRow<'_>> = Vec::new();
        let mut lacking = 0;
        for (at, row) in self.rows.iter().enumerate().rev() {
            let Some((id, part)) = audible(*row, mirror) else { continue };
            let n = Number(self.first() + at as u64);
            let message = (part != Part::Change).then_some(n);
            let Some(place) = seen.get_mut(id as usize - 1) else { continue };
            match place {
                None if n >= before => *place = Some(None),
                None if list.len() < most => {
                    *place = Some(Some(list.len()));
                    lacking += usize::from(message.is_none());
                    let conv = &self.head.names[id as usize - 1];
                    list.push(ChatListRow { conv, newest: n, last: message });
                }
                Some(Some(at)) if message.is_some() && list[*at].last.is_none() => {
                    list[*at].last = message;
                    lacking -= 1;
                }
                _ => {}
            }
            if list.len() == most && lacking == 0 {
                break;
            }
        }
        list
    }

    /// Returns the conversations that contain messages of other users after `after`, up to and
    /// including `last`. Each has the numbers of the first and the newest such message. Ignores
    /// silent messages.
    #[must_use]
    pub(crate) fn theirs(
        &self,
        after: Number,
        last: Number,
        mirror: Option<&Conversation>,
    ) -> BTreeMap<&Conversation, (Number, Number)> {
        let (first, mirror) = (self.first(), self.mirror(mirror));
        let clamp = |n: u64| {
            usize::try_from(n.saturating_sub(first)).unwrap_or(usize::MAX).min(self.rows.len())
        };
        let (from, to) = (clamp(after.0 + 1), clamp(last.0 + 1));
        let mut found: BTreeMap<&Conversation, (Number, Number)> = BTreeMap::new();
        for (at, row) in self.rows.range(from.min(to)..to).enumerate() {
            let Some((id, Part::Theirs)) = audible(*row, mirror) else { continue };
            let n = Number(first + (from + at) as u64);
            found.entry(&self.head.names[id as usize - 1]).or_insert((n, n)).1 = n;
        }
        found
    }

    /// Counts messages of other users in several conversations, in one scan, without silent ones.
    /// Each conversation comes with a limit. In a group, only that many of its newest entries are
    /// examined. In a conversation of two users, only that many messages of the other user.
    #[must_use]
    pub(crate) fn theirs_among(&self, convs: &[(&Conversation, u64)]) -> Vec<u64> {
        // Remaining limit of each conversation, and the index of its result.
        let mut left: Vec<(u64, usize)> = vec![(0, 0); self.head.names.len()];
        let mut open = 0;
        for (place, (conv, count)) in convs.iter().enumerate() {
            if let Some(id) = self.ids.get(*conv)
                && *count > 0
            {
                left[*id as usize - 1] = (*count, place);
                open += 1;
            }
        }
        let mut found = vec![0; convs.len()];
        for row in self.rows.iter().rev() {
            if open == 0 {
                break;
            }
            let Some((id, part)) = read(*row) else { continue };
            let Some((left, place)) = left.get_mut(id as usize - 1) else { continue };
            let theirs = part == Part::Theirs;
            if *left == 0 || !theirs && matches!(convs[*place].0, Conversation::User(_)) {
                continue;
            }
            *left -= 1;
            open -= usize::from(*left == 0);
            found[*place] += u64::from(theirs && row & SILENT == 0);
        }
        found
    }

    /// Returns an entry that arrived before `moment`, as did all entries before it. Returns 0 if
    /// none is known.
    #[must_use]
    pub(crate) fn before(&self, moment: Timestamp) -> Number {
        let earlier = self.head.times.iter().take_while(|(at, _)| *at < moment);
        earlier.last().map_or(Number(0), |(_, n)| *n)
    }

    /// Returns an entry that arrived after `moment`, as did all entries after it. Returns the
    /// largest number if none is known.
    #[must_use]
    pub(crate) fn after(&self, moment: Timestamp) -> Number {
        let later = self.head.times.iter().rev().take_while(|(at, _)| *at > moment);
        later.last().map_or(Number(u64::MAX), |(_, n)| *n)
    }

    /// Returns two entries between which a message must be, if it arrived at most `margin` before
    /// or after the time in its id.
    pub(super) fn around(&self, mid: MessageId, margin: Duration) -> (Number, Number) {
        let accepted = u64::try_from(mid.0 >> 80).unwrap_or(u64::MAX);
        let earliest = Timestamp(accepted.saturating_sub(millis(margin)));
        (self.before(earliest), self.after(Timestamp(accepted).after(margin)))
    }

    /// Returns the approximate memory size in bytes.
    #[must_use]
    pub(crate) fn weight(&self) -> usize {
        const NAME: usize = 144;
        const TIME: usize = size_of::<(Timestamp, Number)>();
        let head = self.head.names.len() * NAME + self.head.times.len() * TIME;
        self.rows.len() * size_of::<u32>() + head
    }

    /// Panics if an invariant is broken. `low` and `head` are those of the log.
    pub(super) fn check(&self, low: Number, head: Number) {
        assert!(self.head.gone >= low, "no rows for dropped entries");
        assert_eq!(
            self.head.gone.0 + self.rows.len() as u64,
            head.0.max(self.head.gone.0),
            "one row for each entry"
        );
        assert_eq!(self.ids.len(), self.head.names.len(), "one id for each conversation");
        assert!(self.head.times.iter().is_sorted_by_key(|(_, n)| n), "times in order of the log");
    }
}

impl Head {
    /// Returns a copy without names and times.
    pub(super) fn without_lists(&self) -> Self {
        Self { gone: self.gone, ..Self::default() }
    }

    pub(super) const fn first(&self) -> u64 {
        self.gone.0 + 1
    }

    /// Returns whether all counters are below `end`. Otherwise the stored data is damaged.
    pub(super) fn is_sound(&self, end: u64) -> bool {
        self.gone.0 < end
    }
}

/// Decodes a row: the conversation's id, from 1, and the entry's role. `None` if the entry belongs
/// to no conversation, or is an erasure.
const fn read(row: u32) -> Option<(u32, Part)> {
    let part = match row & 3 {
        0 => Part::Theirs,
        1 => Part::Own,
        ERASURE => return None,
        _ => Part::Change,
    };
    match (row & !SILENT) >> 2 {
        0 => None,
        id => Some((id, part)),
    }
}

/// Returns the conversation in which an entry leaves a gap when the log drops it, and its kind.
fn loss_of(row: u32, mirror: Option<u32>) -> Option<(u32, Loss)> {
    if row & 3 == ERASURE {
        return Some((row >> 2, Loss::Change));
    }
    match audible(row, mirror)? {
        (id, Part::Theirs | Part::Own) => Some((id, Loss::Message)),
        (id, Part::Change) => (mirror != Some(id)).then_some((id, Loss::Change)),
    }
}

/// Decodes a row as `read_once` does. `None` also for silent messages.
fn audible(row: u32, mirror: Option<u32>) -> Option<(u32, Part)> {
    read_once(row, mirror).filter(|_| row & SILENT == 0)
}

/// Decodes a row as `read` does, except for the received copy of a message that the owner sent to
/// themselves. That copy counts as a change, not as a message.
fn read_once(row: u32, mirror: Option<u32>) -> Option<(u32, Part)> {
    match read(row)? {
        (id, Part::Theirs) if mirror == Some(id) => Some((id, Part::Change)),
        decoded => Some(decoded),
    }
}
