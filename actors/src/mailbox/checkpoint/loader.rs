//! Checkpoint loader: restores a mailbox from its stored runs, including formats of older versions.

use std::collections::{BTreeMap, VecDeque};

use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::{
    CheckpointIndex, ErasurePart, Groups, Head, Index, ReferencePart, RowRuns, RunList, Tail,
    entries, run_key,
};
use crate::codec::{self, BadBytes};
use crate::directory::AccountSummary;
use crate::group::AccessRules;
use crate::ids::{Number, Seq, UserId};
use crate::level::{self, Payload};
use crate::mailbox::cids::{self, Cids};
use crate::mailbox::conversation_index::ConversationIndex;
use crate::mailbox::dedup_ledger::{Ledger, Row};
use crate::mailbox::erasure::ErasedIds;
use crate::mailbox::key_directory::KeyDirectory;
use crate::mailbox::log::Log;
use crate::mailbox::push_subscriptions::Subscriptions;
use crate::mailbox::rules::Mailbox;
use crate::mailbox::sign_in::SignIn;
use crate::mailbox::user_settings::UserSettings;
use crate::message::Entry;
use crate::message::access::Access;
use crate::message::people::VisibleProfile;

/// A head with all its trailing parts.
pub(super) struct FullHead {
    pub(super) head: Head,
    pub(super) tail: Tail,
    pub(super) groups: Groups,
    /// `None` in the formats that have no conversation index.
    index: Option<Index>,
    referred: ReferencePart,
    settings: UserSettings,
    newer: Level2Parts,
    optional: OptionalParts,
}

/// Parts that heads have since level 2.
#[derive(Default, Deserialize)]
struct Level2Parts {
    access: Access,
    group_access: AccessRules,
    erased: ErasurePart,
}

/// Parts at the end of a head that most mailboxes lack.
#[derive(Default)]
struct OptionalParts {
    subscriptions: Subscriptions,
    keys: KeyDirectory,
    sign_in: SignIn,
}

impl OptionalParts {
    fn read(mut bytes: &[u8]) -> Result<Self, BadBytes> {
        let subscriptions = take_optional(&mut bytes)?;
        let mut keys: KeyDirectory = take_optional(&mut bytes)?;
        keys.long = take_optional(&mut bytes)?;
        let sign_in = if bytes.is_empty() { SignIn::default() } else { codec::decode(bytes)? };
        Ok(Self { subscriptions, keys, sign_in })
    }
}

/// Decodes the next part of a head. Returns an empty part at the end of the head.
fn take_optional<T: DeserializeOwned + Default>(bytes: &mut &[u8]) -> Result<T, BadBytes> {
    if bytes.is_empty() {
        return Ok(T::default());
    }
    let (part, rest) = codec::decode_start(bytes)?;
    *bytes = rest;
    Ok(part)
}

/// Decodes a head with its trailing parts. A head without a level can be in one of several formats.
///
/// The older of these formats lack one or more of the last parts. In order of age, the newest
/// first, these are: settings, referred messages, conversation index, groups, the owner's own
/// message ids, and the size of undelivered entries. Missing parts are empty. Undelivered entries
/// from before the last change then count as 0 bytes, but their number is still limited.
pub(super) fn read_head(bytes: &[u8]) -> Result<FullHead, BadBytes> {
    let Payload { level, bytes } = level::read(bytes)?;
    if level >= 2 {
        let (parts, rest) = codec::decode_start(bytes)?;
        let (head, tail, groups, index, referred, settings, newer) = parts;
        let optional = OptionalParts::read(rest)?;
        let index = Some(index);
        return Ok(FullHead { head, tail, groups, index, referred, settings, newer, optional });
    }
    let (newer, optional) = (Level2Parts::default(), OptionalParts::default());
    if let Ok((head, tail, groups, index, referred, settings)) = codec::decode(bytes) {
        let index = Some(index);
        return Ok(FullHead { head, tail, groups, index, referred, settings, newer, optional });
    }
    let settings = UserSettings::default();
    if let Ok((head, tail, groups, index, referred)) = codec::decode(bytes) {
        let index = Some(index);
        return Ok(FullHead { head, tail, groups, index, referred, settings, newer, optional });
    }
    let referred = ReferencePart::default();
    if let Ok((head, tail, groups, index)) = codec::decode(bytes) {
        let index = Some(index);
        return Ok(FullHead { head, tail, groups, index, referred, settings, newer, optional });
    }
    let with_backlog = |(head, backlog)| (head, Tail { backlog, ..Tail::default() });
    let (head, tail, groups) = codec::decode(bytes).or_else(|_| {
        let older = codec::decode(bytes)
            .or_else(|_| codec::decode(bytes).map(with_backlog))
            .or_else(|_| codec::decode(bytes).map(|head| (head, Tail::default())));
        older.map(|(head, tail)| (head, tail, Groups::default()))
    })?;
    Ok(FullHead { head, tail, groups, index: None, referred, settings, newer, optional })
}

/// Returns whether all counters of a head are below a safe limit, so that counting on cannot
/// overflow.
fn is_sound(FullHead { head, tail, groups, index, referred, newer, .. }: &FullHead) -> bool {
    let erased = &newer.erased;
    const END: u64 = 1 << 60;
    let firsts = [head.first_row, tail.first_cid, erased.first];
    let numbers = [head.low.0, head.head.0, referred.upto.0].into_iter().chain(firsts);
    let rows =
        [&head.rows, &tail.cids, &erased.rows].into_iter().chain(index.as_ref().map(|i| &i.rows));
    let lasts = rows.clone().flat_map(|kept| kept.sealed.iter().map(|(_, last)| *last));
    let firsts = rows.flat_map(RunList::firsts);
    let log = head.sealed.iter().flat_map(|run| [run.first.0, run.last.0]);
    numbers.chain(lasts).chain(firsts).chain(log).all(|number| number < END)
        && groups.memberships.is_sound(END)
        && groups.group.as_ref().is_none_or(|group| group.is_sound(END))
        && index.as_ref().is_none_or(|index| index.conversations.is_sound(END))
}

/// Decodes the rows of all runs, without the rows before `first`, which had been removed before.
fn read_rows<T: DeserializeOwned>(
    kept: &RunList,
    first: u64,
    runs: &[Vec<u8>],
) -> Result<VecDeque<T>, BadBytes> {
    let mut rows = VecDeque::new();
    for bytes in runs {
        rows.extend(codec::decode_all::<T>(bytes)?);
    }
    let gone = first.saturating_sub(kept.firsts().next().unwrap_or(first));
    let gone = usize::try_from(gone).unwrap_or(usize::MAX).min(rows.len());
    rows.drain(..gone);
    Ok(rows)
}

/// Returns whether the entries have no gaps and end at `head`. An empty list is valid.
fn ends_at(entries: &VecDeque<Entry>, head: Number) -> bool {
    let follows = |entry: &Entry, next: &Entry| entry.last().0.checked_add(1) == Some(next.n.0);
    entries.iter().is_sorted_by(|entry, next| follows(entry, next))
        && entries.back().is_none_or(|newest| newest.last() == head)
}

/// Reads only the owner's profile summary from a head, as shown in the lists of `user`.
pub fn profile(chunks: &[Vec<u8>], user: &UserId) -> Result<VisibleProfile, BadBytes> {
    let whole = match chunks {
        [one] => read_head(one)?,
        many => read_head(&many.concat())?,
    };
    Ok(whole.settings.summary_for(user))
}

/// Reads only the part of a head that the directory copies.
pub fn account_summary(head: &[u8]) -> Result<AccountSummary, BadBytes> {
    let FullHead { settings, newer, index, .. } = read_head(head)?;
    Ok(settings.account_summary(&newer.access, index.is_some_and(|index| index.erased)))
}

/// A partly read mailbox: its head is decoded, and names the remaining keys to read.
pub struct Loader {
    owner: UserId,
    whole: FullHead,
    chunks: u16,
}

impl Loader {
    /// Decodes a head from its chunks.
    pub fn new(owner: UserId, chunks: &[Vec<u8>]) -> Result<Self, BadBytes> {
        let bytes = chunks.concat();
        let whole = read_head(&bytes)?;
        if !is_sound(&whole) {
            return Err(BadBytes::Malformed);
        }
        let chunks = u16::try_from(chunks.len()).unwrap_or(u16::MAX);
        Ok(Self { owner, whole, chunks })
    }

    /// Returns the keys to read next: runs of ledger rows, then of the owner's message ids, then of
    /// the conversation index, then of erased messages, and last the open run of log entries.
    #[must_use]
    pub fn keys(&self) -> Vec<Vec<u8>> {
        let FullHead { head, tail, index, newer, .. } = &self.whole;
        let erased = &newer.erased;
        let rows = head.rows.firsts().map(|first| run_key(&self.owner, b'd', first));
        let cids = tail.cids.firsts().map(|first| run_key(&self.owner, b'c', first));
        let conversations = index.iter().flat_map(|index| index.rows.firsts());
        let conversations = conversations.map(|first| run_key(&self.owner, b't', first));
        let erased = erased.rows.firsts().map(|first| run_key(&self.owner, b'e', first));
        let log = head.open_log.map(|n| run_key(&self.owner, b'l', n.0));
        rows.chain(cids).chain(conversations).chain(erased).chain(log).collect()
    }

    /// Restores the mailbox from the values of `keys()`.
    pub fn finish(self, values: &[Vec<u8>]) -> Result<(Mailbox, CheckpointIndex), BadBytes> {
        let FullHead { head: h, tail, mut groups, index, referred, settings, newer, optional } =
            self.whole;
        let Level2Parts { access, group_access, erased: removed } = newer;
        let split =
            |values, count| <[_]>::split_at_checked(values, count).ok_or(BadBytes::Malformed);
        let (rows, values) = split(values, h.rows.firsts().count())?;
        let (cids, values) = split(values, tail.cids.firsts().count())?;
        let runs = index.as_ref().map_or(0, |index| index.rows.firsts().count());
        let (noted, values) = split(values, runs)?;
        let (removals, log) = split(values, removed.rows.firsts().count())?;
        let (conversations, kept, joined, erased) = match index {
            None => (ConversationIndex::from(h.head), RunList::default(), BTreeMap::new(), false),
            Some(Index { conversations, rows, joined, erased }) => {
                let noted = read_rows(&rows, conversations.first(), noted)?;
                (ConversationIndex::restore(conversations, noted), rows, joined, erased)
            }
        };
        if let Some(group) = &mut groups.group {
            group.restore(&joined, referred.upto, group_access, Seq(h.head.0));
            group.restore_former(removed.former);
        }
        let rows: VecDeque<Row> = read_rows(&h.rows, h.first_row, rows)?;
        let cids: VecDeque<cids::Row> = read_rows(&tail.cids, tail.first_cid, cids)?;
        let removals = read_rows(&removed.rows, removed.first, removals)?;
        let mut warm: VecDeque<Entry> = VecDeque::new();
        for bytes in log {
            warm.extend(entries(bytes)?.into_iter().filter_map(|entry| entry.after(h.low)));
        }
        if !ends_at(&warm, h.head) {
            return Err(BadBytes::Malformed);
        }
        let (rows_kept, cids_kept) = (h.rows, tail.cids);
        let rows_of = RowRuns {
            ledger: rows_kept,
            cids: cids_kept,
            conversations: kept,
            erasures: removed.rows,
        };
        let stored =
            CheckpointIndex { chunks: self.chunks, open_log: h.open_log, rows_of: rows_of.into() };
        let log = Log::restore(h.low, h.head, h.newest_at, h.sealed, warm, removed.to_purge);
        let mailbox = Mailbox {
            owner: self.owner,
            epoch: h.epoch,
            password: h.password,
            devices: h.devices,
            peers: h.peers,
            delivered: h.delivered,
            backlog: tail.backlog,
            settled: h.settled,
            arrived: h.arrived,
            log,
            ledger: Ledger::restore(h.first_row, rows),
            cids: Cids::restore(tail.first_cid, cids),
            memberships: groups.memberships,
            group: groups.group,
            conversations: conversations.into(),
            erasures: ErasedIds::restore(removed.first, removals),
            erased,
            user_settings: settings.into(),
            access: access.into(),
            subscriptions: optional.subscriptions,
            keys: optional.keys.into(),
            sign_in: optional.sign_in.into(),
        };
        Ok((mailbox, stored))
    }
}
