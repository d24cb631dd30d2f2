//! Checkpoint loader: restores a mailbox from its stored runs.

use std::collections::VecDeque;

use super::head_chunks::HeadChunks;
use super::list_reader::ListReader;
use super::rows::{COUNTER_END, List, ListHead, ListRuns, RunList, Runs};
use super::{
    CheckpointIndex, ErasurePart, Groups, Head, Index, Tail, group_lists, migration, paged_lists,
    run_key, sectioned_head,
};
use crate::codec::BadBytes;
use crate::directory::AccountSummary;
use crate::features::Features;
use crate::features::contacts::Peers;
use crate::ids::{Number, UserId};
use crate::lazy_box::LazyBox;
use crate::level::{self, Payload};
use crate::mailbox::backlog_size::BacklogSize;
use crate::mailbox::cids::Cids;
use crate::mailbox::conversation_index::ConversationIndex;
use crate::mailbox::dedup_ledger::Ledger;
use crate::mailbox::erasure::ErasedIds;
use crate::mailbox::groups::Memberships;
use crate::mailbox::log::Log;
use crate::mailbox::rules::Mailbox;
use crate::mailbox::shares::{Shares, UsageHistory, WaitingMessages};
use crate::mailbox::time_index::TimeIndex;
use crate::message::Entry;
use crate::message::people::VisibleProfile;

/// A head with all its trailing parts.
pub(super) struct FullHead {
    pub(super) level: u8,
    pub(super) head: Head,
    pub(super) tail: Tail,
    pub(super) groups: Groups,
    /// `None` in the formats that have no conversation index.
    pub(super) index: Option<Index>,
    pub(super) erased: ErasurePart,
    /// `None` in the formats whose lists are part of the head.
    pub(super) lists: Option<Vec<ListHead>>,
    /// All features except the contacts.
    pub(super) features: Features,
}

/// Decodes a head of any known level.
pub(super) fn read_head(owner: UserId, bytes: &[u8]) -> Result<FullHead, BadBytes> {
    let Payload { level, bytes } = level::read(bytes)?;
    match migration::has_sections(level) {
        true => sectioned_head::read(owner, level, bytes),
        false => migration::read_head(owner, level, bytes),
    }
}

/// Returns whether all counters of a head are below a safe limit, so that counting on cannot
/// overflow.
fn is_sound(FullHead { head, tail, groups, index, erased, .. }: &FullHead) -> bool {
    let firsts = [head.first_row, tail.first_cid, erased.first];
    let numbers = [head.low.0, head.head.0].into_iter().chain(firsts);
    let log = head.sealed.iter().flat_map(|run| [run.first.0, run.last.0]);
    numbers.chain(log).all(|number| number < COUNTER_END)
        && groups.memberships.is_sound(COUNTER_END)
        && groups.group.as_ref().is_none_or(|group| group.is_sound(COUNTER_END))
        && index.as_ref().is_none_or(|index| index.conversations.is_sound(COUNTER_END))
}

/// Returns the runs that a head names.
fn list_runs(whole: &FullHead) -> Result<ListRuns, BadBytes> {
    let FullHead { head, tail, index, erased, lists, .. } = whole;
    let mut stored = ListRuns::default();
    let log = RunList { open: head.open_log.map(|n| n.0), ..RunList::default() };
    stored.set(List::Log, log.runs()?);
    stored.set(List::Ledger, head.rows.runs()?);
    stored.set(List::Cids, tail.cids.runs()?);
    stored.set(List::Erasures, erased.rows.runs()?);
    if let Some(index) = index {
        stored.set(List::Conversations, index.rows.runs()?);
    }
    for head in lists.iter().flatten() {
        stored.set(head.list, head.runs()?);
    }
    Ok(stored)
}

/// Fills the fields of a head that are stored as lists.
fn read_queues(whole: &mut FullHead, reader: &ListReader<'_>) -> Result<(), BadBytes> {
    let FullHead { level, head, tail, groups, index, features, .. } = &mut *whole;
    head.sealed = reader.queue(List::LogRuns)?;
    head.peers = Peers::restore(reader.queue(List::Peers)?);
    head.arrived = TimeIndex(reader.queue(List::Arrived)?);
    head.settled = TimeIndex(reader.queue(List::Settled)?);
    tail.backlog = BacklogSize::restore(reader.queue(List::Backlog)?);
    if let Some(Index { conversations, .. }) = index {
        conversations.names = reader.queue(List::Names)?;
        conversations.times = reader.queue(List::Times)?;
    }
    if let Some(gaps) = features.gaps.used() {
        gaps.trimmed = reader.queue(List::Trimmed)?;
    }
    if migration::has_sections(*level) {
        groups.memberships = Memberships::read(reader)?;
        groups.group.iter_mut().try_for_each(|group| group_lists::read(group, reader))?;
    }
    if is_sound(whole) { Ok(()) } else { Err(BadBytes::Malformed) }
}

fn read_shares(reader: &ListReader<'_>) -> Result<Shares, BadBytes> {
    Ok(Shares {
        waiting: WaitingMessages::restore(reader.queue(List::Waiting)?),
        usage: UsageHistory(reader.queue(List::Usage)?),
        additions: reader.queue(List::Additions)?,
    })
}

/// Returns whether the entries have no gaps and end at `head`. An empty list is valid.
fn ends_at(entries: &VecDeque<Entry>, head: Number) -> bool {
    let follows = |entry: &Entry, next: &Entry| entry.last().0.checked_add(1) == Some(next.n.0);
    entries.iter().is_sorted_by(|entry, next| follows(entry, next))
        && entries.back().is_none_or(|newest| newest.last() == head)
}

/// Reads only the owner's profile summary from a head, as shown in the lists of `user`.
pub fn profile(chunks: &[Vec<u8>], user: &UserId) -> Result<VisibleProfile, BadBytes> {
    // The summary does not depend on the owner.
    let whole = match chunks {
        [one] => read_head(user.clone(), one)?,
        many => read_head(user.clone(), &many.concat())?,
    };
    Ok(whole.features.summary_for(user))
}

/// Reads only the part of a head that the directory copies.
pub(crate) fn account_summary(head: &[u8]) -> Result<AccountSummary, BadBytes> {
    // The summary does not depend on the owner.
    let FullHead { features, index, .. } = read_head(UserId::of_operators(), head)?;
    Ok(features.account_summary(index.is_some_and(|index| index.erased)))
}

/// A partly read mailbox: its head is decoded, and names the remaining keys to read.
pub struct Loader {
    whole: FullHead,
    stored: CheckpointIndex,
    is_partial: bool,
}

impl Loader {
    /// Decodes a head from its chunks.
    pub fn new(owner: UserId, chunks: &[Vec<u8>]) -> Result<Self, BadBytes> {
        let bytes = chunks.concat();
        let whole = read_head(owner, &bytes)?;
        if !is_sound(&whole) {
            return Err(BadBytes::Malformed);
        }
        let stored = CheckpointIndex { head: HeadChunks::of(chunks), lists: list_runs(&whole)? };
        Ok(Self { whole, stored, is_partial: false })
    }

    /// Leaves the sealed runs of the ledger and of the `cid`s on disk (see `paged_queue`). Has no
    /// effect on old data that has no summaries of them.
    #[must_use]
    pub(crate) fn partial(self) -> Self {
        Self { is_partial: self.whole.lists.is_some(), ..self }
    }

    /// Returns the keys to read next: the runs that do not stay on disk. Sealed runs of log entries
    /// always stay.
    #[must_use]
    pub fn keys(&self) -> Vec<Vec<u8>> {
        self.runs().map(|(list, first)| run_key(&self.whole.features.owner, list, first)).collect()
    }

    pub(super) fn stored_runs(&self, list: List) -> &Runs {
        self.stored.lists.get(list)
    }

    /// Leaves even the partly removed run of the ledger or of the `cid`s on disk. The caller must
    /// remove all its rows.
    pub(super) fn leave_on_disk(&mut self, list: List) {
        let Some(&(first, _)) = self.stored.lists.get(list).sealed.front() else { return };
        match list {
            List::Ledger => self.whole.head.first_row = first,
            _ => self.whole.tail.first_cid = first,
        }
    }

    fn runs(&self) -> impl Iterator<Item = (List, u64)> {
        self.stored.lists.all().filter(|(list, run)| !self.stays_on_disk(*list, *run))
    }

    fn stays_on_disk(&self, list: List, run: u64) -> bool {
        let first = match list {
            List::Ledger if self.is_partial => self.whole.head.first_row,
            List::Cids if self.is_partial => self.whole.tail.first_cid,
            _ => return false,
        };
        // A partly removed run is read, because its summary lacks the time of the oldest row.
        (first..self.stored.lists.get(list).sealed_end()).contains(&run)
    }

    /// Restores the mailbox from the values of `keys()`.
    pub fn finish(mut self, values: &[Vec<u8>]) -> Result<(Mailbox, CheckpointIndex), BadBytes> {
        if values.len() != self.runs().count() {
            return Err(BadBytes::Malformed);
        }
        let values = self.runs().zip(values).collect();
        let lists = self.whole.lists.take();
        let heads = lists.as_deref().unwrap_or_default();
        let reader = ListReader { stored: &self.stored.lists, heads, values };
        if lists.is_some() {
            read_queues(&mut self.whole, &reader)?;
        }
        Ok((self.whole.into_mailbox(&reader)?, self.stored))
    }
}

impl FullHead {
    fn into_mailbox(self, reader: &ListReader<'_>) -> Result<Mailbox, BadBytes> {
        let Self { head: h, tail, groups, index, erased: removed, features, .. } = self;
        let (conversations, erased) = match index {
            None => (ConversationIndex::from(h.head), false),
            Some(Index { conversations, erased, .. }) => {
                let rows = reader.rows(List::Conversations, conversations.first())?;
                (ConversationIndex::restore(conversations, rows), erased)
            }
        };
        let rows = paged_lists::read(reader, List::Ledger, List::LedgerSummaries, h.first_row)?;
        let cids = paged_lists::read(reader, List::Cids, List::CidSummaries, tail.first_cid)?;
        let removals = reader.rows(List::Erasures, removed.first)?;
        let entries = reader.all::<Entry>(List::Log)?.into_iter();
        let warm = entries.filter_map(|entry| entry.after(h.low)).collect();
        if !ends_at(&warm, h.head) {
            return Err(BadBytes::Malformed);
        }
        let log = Log::restore(h.low, h.head, h.newest_at, h.sealed, warm, removed.to_purge);
        Ok(Mailbox {
            epoch: h.epoch,
            delivered: h.delivered,
            backlog: tail.backlog,
            shares: read_shares(reader)?.into(),
            settled: h.settled,
            arrived: h.arrived,
            log,
            ledger: Ledger { rows: LazyBox::from(rows) },
            cids: Cids { rows: LazyBox::from(cids) },
            memberships: groups.memberships,
            group: groups.group,
            conversations: conversations.into(),
            erasures: ErasedIds::restore(removed.first, removals),
            erased,
            features: Features { peers: h.peers, ..features },
        })
    }
}
