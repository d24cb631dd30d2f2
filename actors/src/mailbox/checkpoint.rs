//! Mailbox checkpoint format: a small head, and lists whose rows are stored in runs.
//!
//! ```text
//! m <user> 00 h <chunk u16 BE>         the head and its trailing parts, in chunks of at most 15 KiB
//! m <user> 00 <list> <first u64 BE>    run of a list (`rows::List`), starting at row `first`
//!
//! a list, oldest row first:   sealed runs of about 16 KiB | open runs | newest rows, in the head
//! ```
//! The head begins with its level (see `crate::level`), and has sections (`sectioned_head`). Runs have
//! no level: their rows never change their form.
//!
//! Each checkpoint writes the changed chunks of the head. Open runs are merged as the list grows
//! (`list_writer`). Sealed runs are only deleted as a whole. A sealed run of log entries changes
//! when messages in it are erased (`erasure::purge`).
//!
//! All data that grows with messages, groups or members is in lists. A mailbox of an old level gets
//! this form with its next checkpoint (`migration`).

mod erasure_part;
mod fuzz_target;
mod group_lists;
mod head_chunks;
mod list_reader;
mod list_writer;
mod loader;
mod mailbox_copy;
mod migration;
mod paged_lists;
mod rows;
mod run_copy;
mod salvage;
mod sectioned_head;

use std::collections::{BTreeMap, BTreeSet};

use erasure_part::ErasurePart;
pub(crate) use fuzz_target::{fuzz, seeds};
use head_chunks::HeadChunks;
pub(super) use list_reader::ListReader;
pub(super) use list_writer::ListWriter;
pub use list_writer::set_run_rows;
pub(crate) use loader::account_summary;
pub use loader::{Loader, profile};
pub(crate) use mailbox_copy::{MailboxCopy, key_prefix};
pub use paged_lists::RowRun;
pub(super) use rows::List;
use rows::{ListRuns, RunList, Runs};
pub(crate) use run_copy::{RowSource, RunCopy, RunKey};
pub(crate) use salvage::{Values, salvage};
use serde::{Deserialize, Serialize};

use super::backlog_size::BacklogSize;
use super::conversation_index;
use super::groups::Memberships;
use super::log::SealedRun;
use super::rules::Mailbox;
use super::shares::Shares;
use super::time_index::TimeIndex;
use crate::codec::{self, BadBytes};
use crate::features::contacts::Peers;
use crate::features::devices::Devices;
use crate::features::groups::{AccessRules, Group};
use crate::features::password::Password;
use crate::ids::{Epoch, Number, Seq, Timestamp, UserId};
use crate::lazy_box::Empty as _;
use crate::level::FLOOR;
use crate::message::access::Access;
use crate::message::{Entry, privacy};
use crate::tracked_queue::TrackedQueue;

/// A key and its value.
pub type Pair = (Vec<u8>, Vec<u8>);

/// Writes and deletions of one mailbox's checkpoint.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Changes {
    /// Keys to write, with their values.
    pub puts: Vec<Pair>,
    /// Keys to remove.
    pub deletes: Vec<Vec<u8>>,
}

/// Index of the mailbox data in this replica's checkpoints.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CheckpointIndex {
    head: HeadChunks,
    lists: ListRuns,
}

impl CheckpointIndex {
    /// Returns the number of chunks of the head, or 0 before the first checkpoint.
    #[must_use]
    pub const fn chunks(&self) -> u16 {
        self.head.count()
    }

    /// Makes the next checkpoint write the head and all runs whose rows are in memory again. Returns
    /// the keys of these runs, which that checkpoint must delete.
    pub(crate) fn forget_loaded(&mut self, owner: &UserId) -> Vec<Vec<u8>> {
        self.head.forget_content();
        let lists: BTreeSet<List> = self.lists.all().map(|(list, _)| list).collect();
        let mut keys = Vec::new();
        for list in lists {
            let mut runs = self.lists.take(list);
            if matches!(list, List::Ledger | List::Cids) {
                let sealed = std::mem::take(&mut runs.sealed);
                self.lists.set(list, Runs { sealed, open: Vec::new() });
            }
            keys.extend(runs.firsts().map(|first| run_key(owner, list, first)));
        }
        keys
    }
}

#[derive(Serialize, Deserialize)]
struct Head {
    epoch: Epoch,
    password: Password,
    devices: Devices,
    peers: Peers,
    delivered: Number,
    settled: TimeIndex,
    arrived: TimeIndex,
    low: Number,
    head: Number,
    newest_at: Timestamp,
    sealed: TrackedQueue<SealedRun>,
    open_log: Option<Number>,
    first_row: u64,
    rows: RunList,
}

impl Head {
    fn empty(epoch: Epoch) -> Self {
        Self {
            epoch,
            password: Password::default(),
            devices: Devices::default(),
            peers: Peers::default(),
            delivered: Number(0),
            settled: TimeIndex::default(),
            arrived: TimeIndex::default(),
            low: Number(0),
            head: Number(0),
            newest_at: Timestamp(0),
            sealed: TrackedQueue::NEW,
            open_log: None,
            first_row: 0,
            rows: RunList::default(),
        }
    }
}

/// Second part of a head: size of the undelivered entries, and the runs of the owner's own message
/// ids with the absolute number of the first id.
#[derive(Default, Serialize, Deserialize)]
struct Tail {
    backlog: BacklogSize,
    first_cid: u64,
    cids: RunList,
}

/// Third part of a head: the owner's memberships, and the group itself if the owner is a group.
#[derive(Default, Serialize, Deserialize)]
struct Groups {
    memberships: Memberships,
    group: Option<Box<Group>>,
}

/// Fourth part of a head: the conversations, the runs of their index rows, the entry at which each
/// member joined a group, and whether the account was erased.
#[derive(Default, Serialize, Deserialize)]
struct Index {
    conversations: conversation_index::Head,
    rows: RunList,
    joined: BTreeMap<UserId, Seq>,
    erased: bool,
}

/// Fifth part of a head: the newest message of a group to which members' mailboxes only refer.
#[derive(Default, Serialize, Deserialize)]
struct ReferencePart {
    upto: Seq,
}

/// First byte of all mailbox keys.
pub const PREFIX: u8 = b'm';

fn key(user: &UserId, part: u8) -> Vec<u8> {
    let mut key = Vec::with_capacity(user.as_str().len() + 11);
    key.push(PREFIX);
    key.extend(user.as_str().as_bytes());
    key.extend([0, part]);
    key
}

fn chunk_key(user: &UserId, chunk: u16) -> Vec<u8> {
    let mut key = key(user, b'h');
    key.extend(chunk.to_be_bytes());
    key
}

fn run_key(user: &UserId, list: List, first: u64) -> Vec<u8> {
    let mut key = key(user, list as u8);
    key.extend(first.to_be_bytes());
    key
}

/// Returns the key of a run of log entries.
#[must_use]
pub(crate) fn log_key(user: &UserId, run: SealedRun) -> Vec<u8> {
    run_key(user, List::Log, run.first.0)
}

/// Returns the mailbox owner if this is the key of a head, otherwise `None`.
#[must_use]
pub fn head_of(key: &[u8]) -> Option<UserId> {
    let rest = key.strip_prefix(&[PREFIX])?;
    let end = rest.iter().position(|b| *b == 0)?;
    if rest.get(end + 1) != Some(&b'h') {
        return None;
    }
    std::str::from_utf8(&rest[..end]).ok().and_then(|name| UserId::parse_owner(name).ok())
}

/// Returns the owner of any key of a mailbox.
pub(crate) fn owner_of(key: &[u8]) -> Option<UserId> {
    let name = key.strip_prefix(&[PREFIX])?.split(|byte| *byte == 0).next()?;
    UserId::parse_owner(std::str::from_utf8(name).ok()?).ok()
}

/// Returns the keys of a head that consists of `chunks` chunks.
#[must_use]
pub fn head_keys(user: &UserId, chunks: u16) -> Vec<Vec<u8>> {
    (0..chunks).map(|chunk| chunk_key(user, chunk)).collect()
}

/// Decodes a run of log entries.
pub fn entries(bytes: &[u8]) -> Result<Vec<Entry>, BadBytes> {
    codec::decode_all(bytes)
}

/// Returns the changes that a checkpoint must write for this mailbox, in the format of a level,
/// or of the floor if that is higher. `stored` and the log then record these runs as written.
pub fn save(mailbox: &mut Mailbox, stored: &mut CheckpointIndex, level: u8) -> Changes {
    let owner = mailbox.features.owner.clone();
    let mut writer = ListWriter::new(&owner, &mut stored.lists);
    let Mailbox { log, ledger, cids, conversations, erasures, .. } = &mut *mailbox;
    writer.log(log);
    writer.rows(List::Ledger, ledger.first(), |start| ledger.from(start));
    writer.rows(List::Cids, cids.first(), |start| cids.from(start));
    writer.rows(List::Conversations, conversations.first(), |start| conversations.rows_from(start));
    writer.rows(List::Erasures, erasures.first(), |start| erasures.from(start));
    save_queues(mailbox, &mut writer);
    save_shares(mailbox, &mut writer);
    paged_lists::save_summaries(mailbox, &mut writer);
    let mut unused = TrackedQueue::NEW;
    let trimmed = mailbox.features.gaps.used().map_or(&mut unused, |gaps| &mut gaps.trimmed);
    writer.queue(List::Trimmed, trimmed);
    mailbox.memberships.save(&mut writer, mailbox.log.head());
    mailbox.group.iter_mut().for_each(|group| group_lists::save(group, &mut writer));
    let (lists, mut changes) = writer.finish();
    sectioned_head::save(mailbox, stored, &lists, level.max(FLOOR), &mut changes);
    changes
}

fn save_queues(mailbox: &mut Mailbox, writer: &mut ListWriter<'_>) {
    writer.queue(List::LogRuns, &mut mailbox.log.sealed);
    let (changed, counters) = mailbox.features.peers.changes();
    writer.queue_as(List::Peers, changed, |user| {
        (user.clone(), counters[user], counters[user].standing)
    });
    let mut unused = conversation_index::Head::default();
    let index = mailbox.conversations.used().map_or(&mut unused, |index| index.head_mut());
    writer.queue(List::Names, &mut index.names);
    writer.queue(List::Times, &mut index.times);
    writer.queue(List::Arrived, &mut mailbox.arrived.0);
    writer.queue(List::Settled, &mut mailbox.settled.0);
    writer.queue(List::Backlog, &mut mailbox.backlog.steps);
}

fn save_shares(mailbox: &mut Mailbox, writer: &mut ListWriter<'_>) {
    let mut unused = Shares::default();
    let shares = mailbox.shares.used().unwrap_or(&mut unused);
    writer.queue(List::Waiting, &mut shares.waiting.steps);
    writer.queue(List::Usage, &mut shares.usage.0);
    writer.queue(List::Additions, &mut shares.additions);
}

/// Returns a value that is encoded like `Groups`.
const fn groups(mailbox: &Mailbox) -> (&Memberships, &Option<Box<Group>>) {
    (&mailbox.memberships, &mailbox.group)
}

fn referred(mailbox: &Mailbox) -> ReferencePart {
    ReferencePart { upto: mailbox.group.as_ref().map_or(Seq(0), |group| group.referred()) }
}

fn group_access(mailbox: &Mailbox) -> AccessRules {
    let access = mailbox.group.as_ref().map(|group| group.access_rules().clone());
    access.unwrap_or_default()
}

/// Returns the first part of a head with its lists, but without the runs of this replica.
fn digested_head(mailbox: &Mailbox) -> Head {
    Head {
        password: mailbox.features.password.clone(),
        devices: mailbox.features.devices.clone(),
        peers: mailbox.features.peers.clone(),
        delivered: mailbox.delivered,
        settled: mailbox.settled.clone(),
        arrived: mailbox.arrived.clone(),
        low: mailbox.log.low(),
        head: mailbox.log.head(),
        newest_at: mailbox.log.newest_at(),
        first_row: mailbox.ledger.first(),
        ..Head::empty(mailbox.epoch)
    }
}

/// Returns a hash of the state on which replicas must agree (XXH3, 64 bit). Comparable only
/// between mailboxes that have no `runs_on_disk`.
///
/// The size of the undelivered entries and the conversation index are left out. A replica that was
/// restored from an older checkpoint format starts counting them later than the others. The outcome
/// of a command does not depend on them.
#[must_use]
pub fn digest(mailbox: &Mailbox) -> u64 {
    digest_with(mailbox, |bytes| {
        mailbox.ledger.from(0).for_each(|row| codec::append(bytes, row));
        mailbox.cids.from(0).for_each(|row| codec::append(bytes, row));
    })
}

/// Like `digest`, but comparable between all mailboxes. Covers only the numbers of the rows that
/// can be on disk.
pub(crate) fn digest_without_paged_rows(mailbox: &Mailbox) -> u64 {
    let Mailbox { ledger, cids, .. } = mailbox;
    let numbers = [ledger.rows.recent().end(), cids.first(), cids.rows.recent().end()];
    digest_with(mailbox, |bytes| codec::append(bytes, &numbers))
}

fn digest_with(mailbox: &Mailbox, paged_rows: impl FnOnce(&mut Vec<u8>)) -> u64 {
    let mut bytes = codec::encode(&digested_head(mailbox));
    codec::append(&mut bytes, &groups(mailbox));
    codec::append(&mut bytes, &referred(mailbox));
    codec::append(&mut bytes, &*mailbox.features.settings);
    // Unused parts are left out, so that the states of older levels keep their hash.
    if *mailbox.access() != Access::new() {
        codec::append(&mut bytes, mailbox.access());
    }
    if !mailbox.shares.is_unused() {
        codec::append(&mut bytes, &*mailbox.shares);
    }
    if mailbox.features.settings.options != privacy::Options::default() {
        codec::append(&mut bytes, &mailbox.features.settings.options);
    }
    if !mailbox.features.settings.mutes.is_empty() {
        codec::append(&mut bytes, &mailbox.features.settings.mutes);
    }
    mailbox.features.peers.standings().for_each(|row| codec::append(&mut bytes, &row));
    let group_access = group_access(mailbox);
    if group_access != AccessRules::default() {
        codec::append(&mut bytes, &group_access);
        group_access.control_parts().iter().for_each(|parts| codec::append(&mut bytes, parts));
    }
    mailbox.features.digest(&mut bytes);
    mailbox.features.devices.attachments().iter().for_each(|term| codec::append(&mut bytes, term));
    paged_rows(&mut bytes);
    mailbox.erasures.from(0).for_each(|row| codec::append(&mut bytes, row));
    let former = mailbox.group.iter().flat_map(|group| group.former());
    former.for_each(|former| codec::append(&mut bytes, &former));
    let removals = mailbox.group.iter().flat_map(|group| group.removals());
    removals.for_each(|removal| codec::append(&mut bytes, removal));
    let blocks = mailbox.group.iter().flat_map(|group| group.blocks());
    blocks.for_each(|list| codec::append(&mut bytes, &list));
    let bots = mailbox.group.iter().flat_map(|group| group.bots());
    bots.for_each(|bot| codec::append(&mut bytes, &bot));
    let senders = mailbox.group.iter().flat_map(|group| group.blocked_senders().iter());
    senders.for_each(|sender| codec::append(&mut bytes, &sender));
    mailbox.features.gaps.trimmed.iter().for_each(|row| codec::append(&mut bytes, row));
    if let Some(expired) = mailbox.group().map(Group::expired).filter(|it| !it.is_empty()) {
        codec::append(&mut bytes, expired);
    }
    xxhash_rust::xxh3::xxh3_64(&bytes)
}

/// Removes log entries from memory that are also on disk. The checkpoint that contains them must be
/// durable.
pub(crate) fn evict(mailbox: &mut Mailbox, sealed_to: Number) {
    mailbox.log.evict(sealed_to);
}

/// Returns the newest log entry in a sealed run, or 0.
#[must_use]
pub(crate) fn sealed_to(mailbox: &Mailbox) -> Number {
    mailbox.log.sealed.back().map_or(Number(0), |run| run.last)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::loader::{FullHead, read_head};
    use super::*;

    /// Returns a valid head.
    fn head() -> (Head, Tail, Groups) {
        let (_, bytes) = seeds().into_iter().find(|(key, _)| head_of(key).is_some()).unwrap();
        let FullHead { head, tail, groups, .. } =
            read_head(UserId::of_operators(), &bytes).unwrap();
        (head, tail, groups)
    }

    #[test]
    fn a_head_with_impossible_numbers_is_refused() {
        let last = u64::MAX;
        let changes: [fn(&mut Head, &mut Tail, u64); 8] = [
            |head, _, last| head.low = Number(last),
            |head, _, last| head.head = Number(last),
            |head, _, last| head.first_row = last,
            |_, tail, last| tail.first_cid = last,
            |head, _, last| head.rows.sealed = [(1, last)].into(),
            |_, tail, last| tail.cids.sealed = [(last, 1)].into(),
            |_, tail, last| tail.cids.open = Some(last),
            |head, _, last| {
                head.sealed =
                    [SealedRun { first: Number(1), last: Number(last) }].into_iter().collect()
            },
        ];
        for (at, change) in changes.into_iter().enumerate() {
            let (mut head, mut tail, groups) = head();
            change(&mut head, &mut tail, last);
            let bytes = codec::encode(&(head, tail, groups));
            let _any = fuzz(&bytes);
            let loader = Loader::new(UserId::parse("bob").unwrap(), &[bytes]);
            assert!(loader.is_err(), "change {at}");
        }
    }

    #[test]
    fn a_run_of_entries_with_a_gap_is_refused() {
        let owner = UserId::parse("bob").unwrap();
        let disk: BTreeMap<Vec<u8>, Vec<u8>> = seeds().into_iter().collect();
        let read = |without: &[usize]| {
            let loader = Loader::new(owner.clone(), &[disk[&chunk_key(&owner, 0)].clone()]);
            let loader = loader.unwrap();
            let mut values: Vec<_> = loader.keys().iter().map(|key| disk[key].clone()).collect();
            let log = run_key(&owner, List::Log, 1);
            let run = &mut values[loader.keys().iter().position(|key| *key == log).unwrap()];
            let all = entries(run).unwrap().into_iter().enumerate();
            run.clear();
            let kept = all.filter(|(at, _)| !without.contains(at));
            kept.for_each(|(_, entry)| codec::append(run, &entry));
            loader.finish(&values).is_ok()
        };
        assert!(read(&[]));
        assert!(read(&[0]), "earlier entries may be in another run");
        assert!(!read(&[3]) && !read(&[8]), "no entry may be missing in the middle or at the end");
    }

    proptest! {
        #[test]
        fn no_bytes_make_a_mailbox_panic(
            seed in prop::sample::select(seeds()),
            hits in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..6),
            cut in any::<prop::sample::Index>(),
        ) {
            let (_, mut bytes) = seed;
            hits.iter().for_each(|(at, value)| *at.get_mut(&mut bytes) ^= value);
            let _any = fuzz(&bytes);
            let _cut = fuzz(&bytes[..cut.index(bytes.len())]);
        }
    }
}
