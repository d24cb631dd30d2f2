//! Mailbox fetch: replaces an unreadable mailbox by the copy of another replica.
//!
//! Promises  both replicas hold the mailbox at the same log index. A mailbox that is only on disk
//!           cannot change, so the damaged one is the same at each index from its last checkpoint to
//!           the applied entry. A peer answers only if its own checkpoint has the mailbox at one of
//!           these indexes. The peer's checkpoints pause until its last page is read.
//! Never     mixes pages of two peers or checkpoints, or writes an incomplete mailbox.
//! Fails by  getting no answer. The replica then asks for its next damaged mailbox.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{peers, send};
use crate::ids::{NodeId, ShardId, UserId};
use crate::mailbox::checkpoint::{Changes, MailboxCopy, key_prefix, owner_of};
use crate::mutant::{Mutant, is_planted};
use crate::shard::worker::transfer::note::{Note, can_be_kept};
use crate::shard::worker::{HostedShard, Msg, StateVersion, Storage, WorkerCore};
use crate::store::{Chunk, Last, Pairs, Reply, ShardDamage, StoreError};

/// Approximate size of one page, in bytes.
const PAGE_BYTES: usize = 128 * 1024;
/// Time without a page after which either side gives a fetch up.
const PATIENCE: Duration = Duration::from_secs(3);
/// Time before the next fetch if a copy was unusable. Each fetch pauses a peer's checkpoints.
const RETRY_AFTER: Duration = Duration::from_secs(10);

/// Fetches of one replica, in both directions.
#[derive(Default)]
pub(in crate::shard::worker) struct MailboxFetches {
    own: Option<Fetch>,
    /// Owner of the last fetch, so that all damaged mailboxes get a turn.
    last: Option<UserId>,
    /// Time before which no fetch begins.
    retry_at: Duration,
    /// Number of the checkpoint that peers are reading, and the time until which it stays.
    pin: Option<(u64, Duration)>,
}

/// Request for a page of a mailbox.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct PageWanted {
    owner: UserId,
    /// Log indexes at which the damaged mailbox is the same.
    indexes: RangeInclusive<u64>,
    /// Number of the peer's checkpoint, and the last received key. `None` for the first page.
    after: Option<(u64, Vec<u8>)>,
}

/// Answer to a request.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::shard::worker) struct Page {
    wanted: PageWanted,
    /// Number of the sender's checkpoint.
    pin: u64,
    pairs: Pairs,
    is_last: bool,
}

/// Result of a disk read for a fetch.
#[derive(Debug)]
pub enum MailboxRead {
    /// Values for the request of a peer, from the checkpoint with this number.
    Page(NodeId, PageWanted, u64, Result<Chunk, StoreError>),
    /// All keys of a damaged mailbox on this node.
    Keys(UserId, Result<Vec<Vec<u8>>, StoreError>),
}

struct Fetch {
    wanted: PageWanted,
    stage: Stage,
}

enum Stage {
    /// Pages arrive from the first peer that has answered, which must continue before the time.
    Receiving(Option<(NodeId, Duration)>, MailboxCopy),
    /// The copy is complete, and the keys that it replaces are being read.
    Listing(MailboxCopy),
    /// The next checkpoint gets these changes. The new head has this number of chunks.
    Ready(Changes, u16),
    /// The running checkpoint has the copy.
    Writing(u16),
}

impl MailboxFetches {
    /// Returns whether the shard must begin no checkpoint.
    pub(in crate::shard::worker) const fn pin_checkpoint(&self) -> bool {
        self.pin.is_some()
    }

    /// Returns whether a mailbox must not be loaded, because its keys are about to change.
    pub(in crate::shard::worker) fn replaces(&self, owner: &UserId) -> bool {
        self.own.as_ref().is_some_and(|Fetch { wanted, stage }| {
            wanted.owner == *owner && matches!(stage, Stage::Ready(..) | Stage::Writing(_))
        })
    }

    /// Gives up the fetch of a mailbox that was readable after all, and can change again.
    pub(in crate::shard::worker) fn loaded(&mut self, owner: &UserId) {
        self.own.take_if(|fetch| fetch.wanted.owner == *owner);
    }

    /// Returns the changes for a checkpoint that begins.
    pub(in crate::shard::worker) fn take_changes(&mut self) -> Changes {
        let Some(Fetch { stage, .. }) = &mut self.own else { return Changes::default() };
        let Stage::Ready(changes, chunks) = stage else { return Changes::default() };
        let changes = std::mem::take(changes);
        *stage = Stage::Writing(*chunks);
        changes
    }

    /// Returns the mailbox that a stored checkpoint has replaced, with the chunks of its head.
    pub(in crate::shard::worker) fn take_written(&mut self) -> Option<(UserId, u16)> {
        let Some(Fetch { stage: Stage::Writing(chunks), .. }) = self.own else { return None };
        self.own.take().map(|fetch| (fetch.wanted.owner, chunks))
    }

    /// Ends the waits for pages and requests that have not come.
    pub(super) fn expire(&mut self, now: Duration) {
        self.pin.take_if(|(_, until)| *until <= now);
        self.own.take_if(
            |fetch| matches!(fetch.stage, Stage::Receiving(Some((_, until)), _) if until <= now),
        );
    }

    /// Returns the size of a complete copy whose checkpoint is not prepared yet.
    fn listed_bytes(&self) -> Option<u64> {
        let Some(Fetch { stage: Stage::Listing(copy), .. }) = &self.own else { return None };
        Some(copy.bytes())
    }

    /// Returns whether a peer has answered, and its copy is not on disk yet.
    fn is_busy(&self) -> bool {
        self.own.as_ref().is_some_and(|fetch| !matches!(fetch.stage, Stage::Receiving(None, _)))
    }
}

impl WorkerCore {
    /// Asks all peers for the next damaged mailbox that is only on disk.
    pub(super) fn fetch_mailbox(&mut self, shard: ShardId, damage: &ShardDamage) {
        let (now, image) = (self.now(), self.storage.image(shard));
        let Some(HostedShard { replica, repairs, .. }) = self.shards.get_mut(&shard) else {
            return;
        };
        let (fetches, state) = (&mut repairs.mailboxes, replica.state());
        let cold = || damage.mailboxes.iter().filter(|owner| state.cold(owner).is_some());
        let next = cold().find(|owner| Some(*owner) > fetches.last.as_ref()).or(cold().next());
        let is_due = !fetches.is_busy() && now >= fetches.retry_at;
        let Some((owner, image)) = next.zip(image).filter(|_| is_due) else { return };
        let indexes = image.at.index..=state.applied().0;
        let wanted = PageWanted { owner: owner.clone(), indexes, after: None };
        let note = Note::MailboxWanted(wanted.clone());
        peers(&self.router, replica).for_each(|to| send(&self.router, to, shard, &note));
        // A slow answer still counts while the replica asks for the same mailbox.
        if fetches.own.as_ref().is_none_or(|fetch| fetch.wanted.owner != *owner) {
            let stage = Stage::Receiving(None, MailboxCopy::default());
            (fetches.own, fetches.last) = (Some(Fetch { wanted, stage }), Some(owner.clone()));
        }
    }

    /// Reads a page for a peer, if the checkpoint has the mailbox at a wanted index.
    pub(in crate::shard::worker) fn mailbox_wanted(
        &mut self,
        from: NodeId,
        shard: ShardId,
        wanted: PageWanted,
    ) {
        let is_usable = !self.is_damaged(shard, &wanted.owner);
        let (until, number) = (self.now() + PATIENCE, self.host.random() as u64);
        let Some(hosted) = self.shards.get_mut(&shard).filter(|it| it.has_state() && is_usable)
        else {
            return;
        };
        let Some(image) = self.storage.image(shard) else { return };
        let HostedShard { replica, repairs, checkpoints, .. } = hosted;
        let fetches = &mut repairs.mailboxes;
        let after = match &wanted.after {
            Some((pin, key)) if fetches.pin.is_some_and(|(own, _)| own == *pin) => key.clone(),
            Some(_) => return,
            None if checkpoints.is_running() || replica.state().is_below_floor() => return,
            None if is_planted(Mutant::MixesIndexes) => key_prefix(&wanted.owner),
            None if image.at.index > *wanted.indexes.end() => return,
            None if replica.leaves(&wanted.owner, image.at.index + 1..=*wanted.indexes.start()) => {
                key_prefix(&wanted.owner)
            }
            None => {
                if replica.state().applied().0 > image.at.index {
                    checkpoints.force();
                }
                return;
            }
        };
        let (pin, _) = *fetches.pin.insert((fetches.pin.map_or(number, |(pin, _)| pin), until));
        let (worker, version) = (Arc::clone(&self.host), hosted.version());
        let reply = move |chunk| {
            let read = MailboxRead::Page(from, wanted, pin, chunk);
            worker.send(Msg::MailboxRead(version, Box::new(read)));
        };
        // The page can reach into a damaged neighbour of the mailbox.
        self.storage.salvage(shard, Some(after), PAGE_BYTES, Box::new(reply));
    }

    /// Adds the page of a peer to the copy, and asks for the next one.
    pub(in crate::shard::worker) fn page_arrived(
        &mut self,
        from: NodeId,
        shard: ShardId,
        Page { wanted: asked, pin, pairs, is_last }: Page,
    ) {
        let now = self.now();
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        let version = hosted.version();
        let Some(Fetch { wanted, stage }) = &mut hosted.repairs.mailboxes.own else { return };
        let Stage::Receiving(source, copy) = stage else { return };
        let is_next = (&asked.owner, &asked.after) == (&wanted.owner, &wanted.after)
            && asked.indexes.start() >= wanted.indexes.start()
            && source.is_none_or(|(node, _)| node == from);
        if !is_next || !can_be_kept(&pairs, None) {
            return;
        }
        *source = Some((from, now + PATIENCE));
        copy.add(pairs);
        hosted.repairs.helpless_since = None;
        if is_last {
            *stage = Stage::Listing(std::mem::take(copy));
            let (worker, owner) = (Arc::clone(&self.host), wanted.owner.clone());
            let prefix = key_prefix(&owner);
            let done = move |keys| {
                worker.send(Msg::MailboxRead(version, Box::new(MailboxRead::Keys(owner, keys))));
            };
            return list_keys(Arc::clone(&self.storage), shard, prefix, Vec::new(), Box::new(done));
        }
        wanted.after = copy.last_key().map(|key| (pin, key.to_vec()));
        send(&self.router, from, shard, &Note::MailboxWanted(wanted.clone()));
    }

    pub(in crate::shard::worker) fn mailbox_read(&mut self, of: StateVersion, read: MailboxRead) {
        if self.shards.get(&of.shard).is_none_or(|it| it.version() != of || !it.has_state()) {
            return;
        }
        match read {
            MailboxRead::Page(to, wanted, pin, Ok(chunk)) => {
                self.send_page(to, of.shard, wanted, pin, chunk);
            }
            MailboxRead::Page(.., Err(_)) => {}
            MailboxRead::Keys(owner, keys) => self.finish_fetch(of.shard, &owner, keys.ok()),
        }
    }

    fn send_page(
        &mut self,
        to: NodeId,
        shard: ShardId,
        wanted: PageWanted,
        pin: u64,
        chunk: Chunk,
    ) {
        let is_damaged = self.is_damaged(shard, &wanted.owner);
        let Some(hosted) = self.shards.get_mut(&shard) else { return };
        let own = &mut hosted.repairs.mailboxes.pin;
        if own.is_none_or(|(own, _)| own != pin) {
            return;
        }
        let (pairs, is_last) = within(&key_prefix(&wanted.owner), chunk);
        // An unreadable value is empty, and a full record of damage does not name it.
        let is_readable = !is_damaged && pairs.iter().all(|(_, value)| !value.is_empty());
        if is_last || !is_readable {
            *own = None;
        }
        if is_readable {
            send(&self.router, to, shard, &Note::Mailbox(Page { wanted, pin, pairs, is_last }));
        }
    }

    /// Prepares the checkpoint that replaces the old keys of a mailbox by its copy.
    fn finish_fetch(&mut self, shard: ShardId, owner: &UserId, old: Option<Vec<Vec<u8>>>) {
        let retry_at = self.now() + RETRY_AFTER;
        let listed = self.shards.get(&shard).and_then(|it| it.repairs.mailboxes.listed_bytes());
        let has_room = listed.is_some_and(|bytes| self.fits(shard, bytes));
        let Some(HostedShard { repairs, checkpoints, .. }) = self.shards.get_mut(&shard) else {
            return;
        };
        let fetches = &mut repairs.mailboxes;
        let is_listed =
            |it: &mut Fetch| it.wanted.owner == *owner && matches!(it.stage, Stage::Listing(_));
        let Some(Fetch { wanted, stage: Stage::Listing(copy) }) = fetches.own.take_if(is_listed)
        else {
            return;
        };
        let old = old.filter(|_| has_room);
        let Some((changes, chunks)) = old.and_then(|old| copy.replace(owner, old)) else {
            tracing::warn!(%shard, user = %owner, has_room, "cannot use the fetched copy of a mailbox");
            fetches.retry_at = retry_at;
            return;
        };
        fetches.own = Some(Fetch { wanted, stage: Stage::Ready(changes, chunks) });
        checkpoints.force();
        self.reads.discard_running(owner);
    }

    /// Returns whether the record of damage names any part of a mailbox.
    fn is_damaged(&self, shard: ShardId, owner: &UserId) -> bool {
        self.damage.read().shards.get(&shard).is_some_and(|damage| {
            damage.mailboxes.contains(owner)
                || damage.values.iter().any(|key| owner_of(key).as_ref() == Some(owner))
        })
    }
}

/// Returns the pairs at the start of a chunk that have a prefix, and whether no more can follow.
fn within(prefix: &[u8], Chunk { mut pairs, last, .. }: Chunk) -> (Pairs, bool) {
    let count = pairs.iter().take_while(|(key, _)| key.starts_with(prefix)).count();
    let is_last = last == Last::Yes || count < pairs.len();
    pairs.truncate(count);
    (pairs, is_last)
}

/// Reads the keys with a prefix that follow `keys`, including those of unreadable values.
fn list_keys(
    storage: Arc<dyn Storage>,
    shard: ShardId,
    prefix: Vec<u8>,
    mut keys: Vec<Vec<u8>>,
    done: Reply<Vec<Vec<u8>>>,
) {
    let (after, next) = (keys.last().unwrap_or(&prefix).clone(), Arc::clone(&storage));
    let reply = move |chunk: Result<Chunk, StoreError>| match chunk {
        Ok(chunk) => {
            let (pairs, is_last) = within(&prefix, chunk);
            keys.extend(pairs.into_iter().map(|(key, _)| key));
            if is_last { done(Ok(keys)) } else { list_keys(next, shard, prefix, keys, done) }
        }
        Err(error) => done(Err(error)),
    };
    storage.salvage(shard, Some(after), PAGE_BYTES, Box::new(reply));
}
