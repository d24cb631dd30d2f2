//! Shard state machine: applies commands to the mailboxes and returns outcomes and effects.
//!
//! It is deterministic: the same commands in the same order produce the same state on every
//! replica. Time, ids and random numbers enter only as parts of commands.

mod directory;
mod expiry;
mod fuzzing;
mod kept_invitations;
mod memory;
mod probes;
mod purge;
mod queries;
mod redistribution;
mod rewrite;
mod row_runs;
mod schedule;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use hashbrown::HashMap;

pub use super::command::{Batch, Command, ShardEffect};
use super::expiry_clock::ExpiryClock;
use super::head::Head;
use super::outbox::Outbox;
use crate::codec::{self, BadBytes};
use crate::directory::Index;
use crate::ids::{Epoch, Number, ShardId, Timestamp, UserId};
use crate::level;
use crate::mailbox::change::{Change, Outcome};
use crate::mailbox::checkpoint::{self, Changes, CheckpointIndex};
use crate::mailbox::rules::{Effect, LARGE_GROUP, Mailbox, Now, Policy};
use crate::map::ClusterMap;
use crate::message::group::Call;
use crate::message::{Refusal, keys, provisional};
use crate::migration;
use crate::mutant::{Mutant, is_planted};
pub(crate) use fuzzing::{fuzz, seeds};
use memory::{Loaded, Usage};
use probes::Probes;
pub(crate) use probes::{Probe, Sample};
pub(crate) use redistribution::Redistribution;
pub(crate) use schedule::PUSH_LOOK_BACK;
pub use schedule::SCHEDULE_PREFIX;
use schedule::Schedule;

/// Size of the outbox, in bytes, from which a shard refuses to change the members of a group. One
/// such change can add a megabyte, and each checkpoint contains the whole outbox.
const OUTBOX_FULL_BYTES: usize = 32 * 1024 * 1024;

/// A mailbox in memory. One that is only on disk is called cold.
struct WarmMailbox {
    mailbox: Mailbox,
    stored: CheckpointIndex,
    usage: Usage,
    /// Whether `touch` has added the mailbox to `State::dirty`. Saves a search for each command.
    is_dirty: bool,
}

/// The replicated state of one shard.
pub struct State {
    shard: ShardId,
    pub(super) shards: u16,
    pub(super) head: Head,
    /// All mailboxes. A cold one has the number of chunks of its head on disk, a warm one 0.
    slots: BTreeMap<UserId, u16>,
    /// Only for searches: its order differs between replicas.
    warm: HashMap<UserId, Box<WarmMailbox>>,
    dirty: BTreeSet<UserId>,
    /// Keys that the next checkpoint deletes, unless it writes them again.
    obsolete: Vec<Vec<u8>>,
    directory: Index,
    /// Users without an entry in the directory. Their mailboxes are only on disk.
    unindexed: BTreeSet<UserId>,
    schedule: Schedule,
    loaded: Loaded,
    probes: Probes,
    /// The index of the newest entry applied.
    applied: u64,
    applied_term: u64,
    /// Number of members from which a group counts as large. Must be the same on all nodes.
    large: usize,
    /// Empty list for the effects of the next change, which saves its allocation.
    pub(super) spare_effects: Vec<Effect>,
}

impl State {
    /// Returns the initial state of a shard, before any entry is applied.
    #[must_use]
    pub fn new(shard: ShardId, shards: u16) -> Self {
        Self {
            shard,
            shards,
            head: Head::default(),
            slots: BTreeMap::new(),
            warm: HashMap::new(),
            dirty: BTreeSet::new(),
            obsolete: Vec::new(),
            directory: Index::default(),
            unindexed: BTreeSet::new(),
            schedule: Schedule::default(),
            loaded: Loaded::default(),
            probes: Probes::default(),
            applied: 0,
            applied_term: 0,
            large: LARGE_GROUP,
            spare_effects: Vec::new(),
        }
    }

    /// Returns a state that can serve, without an entry for the rise.
    #[cfg(test)]
    pub(crate) fn at_floor(shard: ShardId, shards: u16) -> Self {
        let mut state = Self::new(shard, shards);
        state.rise_to_floor();
        state
    }

    /// Changes the number of members from which a group counts as large.
    pub const fn set_large(&mut self, members: usize) {
        self.large = members;
    }

    /// Restores the state from a checkpoint: the head, and for each mailbox the number of chunks of
    /// its own head. The mailboxes stay on disk.
    pub fn restore(
        shard: ShardId,
        shards: u16,
        at: (u64, u64),
        head: &[u8],
        mailboxes: BTreeMap<UserId, u16>,
    ) -> Result<Self, BadBytes> {
        let head = Head::decode(head)?;
        let schedule = Schedule::of_unknown(mailboxes.keys());
        let (slots, (applied, applied_term)) = (mailboxes, at);
        Ok(Self { head, slots, schedule, applied, applied_term, ..Self::new(shard, shards) })
    }

    /// The index and term of the newest entry applied.
    #[must_use]
    pub const fn applied(&self) -> (u64, u64) {
        (self.applied, self.applied_term)
    }

    /// Records an entry without commands as applied.
    pub const fn skip(&mut self, index: u64, term: u64) {
        self.applied = index;
        self.applied_term = term;
    }

    /// Returns the mailboxes that must be loaded before this batch can be applied, with the number
    /// of chunks of each head.
    #[must_use]
    pub fn missing(&self, batch: &Batch) -> Vec<(UserId, u16)> {
        let mut missing = BTreeMap::new();
        batch.for_each_owner(|user| {
            if let Some(chunks) = self.cold(user) {
                missing.insert(user.clone(), chunks);
            }
        });
        missing.into_iter().collect()
    }

    /// Puts a loaded mailbox into memory.
    pub fn warm(&mut self, user: UserId, mailbox: Mailbox, stored: CheckpointIndex) {
        if self.cold(&user).is_some() {
            self.insert(&user, mailbox, stored);
            self.sample(&user);
        }
    }

    /// Returns the number of chunks of the mailbox head, if the mailbox is only on disk.
    #[must_use]
    pub fn cold(&self, user: &UserId) -> Option<u16> {
        if self.warm.contains_key(user) { None } else { self.slots.get(user).copied() }
    }

    /// Returns a mailbox, if it is in memory.
    #[must_use]
    pub fn mailbox(&self, user: &UserId) -> Option<&Mailbox> {
        self.warm.get(user).map(|warm| &warm.mailbox)
    }

    /// Returns a mailbox with the index of its runs, if it is in memory.
    pub(super) fn stored_mailbox(&self, user: &UserId) -> Option<(&Mailbox, &CheckpointIndex)> {
        self.warm.get(user).map(|warm| (&warm.mailbox, &warm.stored))
    }

    /// Whether the user has a mailbox, in memory or on disk.
    #[must_use]
    pub fn knows(&self, user: &UserId) -> bool {
        self.warm.contains_key(user) || self.slots.contains_key(user)
    }

    /// All users with a mailbox, in order.
    pub fn users(&self) -> impl ExactSizeIterator<Item = &UserId> {
        self.slots.keys()
    }

    /// Users after `after`, in order.
    pub fn users_after(&self, after: Option<&UserId>) -> impl Iterator<Item = &UserId> {
        let start = after.map_or(Bound::Unbounded, Bound::Excluded);
        self.slots.range::<UserId, _>((start, Bound::Unbounded)).map(|(user, _)| user)
    }

    /// The level of the shard.
    #[must_use]
    pub const fn level(&self) -> u8 {
        self.head.level
    }

    /// Whether the shard must rise before it serves or is stored (see `crate::migration`).
    #[must_use]
    pub const fn is_below_floor(&self) -> bool {
        self.head.level < level::FLOOR
    }

    /// Raises the shard to the floor outside of a log. All replicas must do so at the same index.
    pub(crate) fn rise_to_floor(&mut self) {
        self.head.rise(level::FLOOR);
    }

    /// Whether the shard has never applied a command.
    #[must_use]
    pub fn is_new(&self) -> bool {
        self.head.clock.wall == Timestamp(0)
    }

    /// Applies one batch. Its mailboxes and rows must be in memory (`missing`, `missing_runs`).
    pub fn apply(
        &mut self,
        index: u64,
        term: u64,
        batch: Batch,
        happened: &mut Vec<ShardEffect>,
    ) -> Vec<Outcome> {
        // Invariant: entries are applied once each, in the order of the log.
        debug_assert_eq!(index, self.applied + 1);
        self.skip(index, term);
        self.head.clock = self.clock_after(&batch);
        self.head.terms.advance(term, self.head.clock.wall);
        batch.commands.into_iter().map(|command| self.execute(command, happened)).collect()
    }

    /// Returns the level whose rules apply to the next command.
    fn rules(&self) -> u8 {
        if is_planted(Mutant::RulesOfProgram) { level::newest() } else { self.head.level }
    }

    fn clock_after(&self, batch: &Batch) -> ExpiryClock {
        let Head { mut clock, policy, .. } = self.head;
        if migration::counts_elapsed_time(self.rules()) {
            clock.advance(batch.wall, batch.elapsed, policy.longest());
        } else {
            clock.advance_by_steps(batch.wall);
        }
        clock
    }

    /// The clocks and settings with which commands are applied.
    #[must_use]
    pub fn now(&self) -> Now {
        let Head { clock, policy, .. } = &self.head;
        let (wall, cautious) = (clock.wall, clock.cautious());
        Now { level: self.rules(), wall, cautious, policy: *policy, large: self.large }
    }

    fn execute(&mut self, command: Command, happened: &mut Vec<ShardEffect>) -> Outcome {
        match command {
            Command::Mailbox(user, change) => match self.change(user, change, happened) {
                Ok(outcome) => outcome,
                Err(refusal) => Outcome::Refused(refusal),
            },
            Command::Receive { from, first, envelopes } => {
                for envelope in self.head.applied.admit(from, first, envelopes) {
                    self.receive(envelope, happened);
                }
                happened.push(ShardEffect::Received(from, self.head.applied.applied(from)));
                Outcome::Done
            }
            Command::Taken { by, upto } => {
                self.head.outbox.taken(by, upto);
                Outcome::Done
            }
            Command::Policy(policy) => {
                self.schedule.change_policy(self.head.policy, policy);
                self.head.policy = policy;
                Outcome::Done
            }
            Command::Level { level, .. } => {
                self.head.rise(level);
                Outcome::Done
            }
            Command::SetRegister(write) => match self.head.registers.set(*write) {
                true => Outcome::Done,
                false => Outcome::Refused(Refusal::Conflict),
            },
            Command::Map(map) => match self.head.change_map(*map) {
                true => Outcome::Done,
                false => Outcome::Refused(Refusal::Conflict),
            },
        }
    }

    pub(super) fn touch(&mut self, user: &UserId) -> Option<&mut Mailbox> {
        let Some(warm) = self.warm.get_mut(user) else {
            // Invariant: the caller has loaded all mailboxes that the batch names.
            assert!(!self.slots.contains_key(user), "changed a mailbox that is not in memory");
            return None;
        };
        self.loaded.touch(user, &mut warm.usage);
        if !std::mem::replace(&mut warm.is_dirty, true) {
            self.dirty.insert(user.clone());
        }
        Some(&mut warm.mailbox)
    }

    pub(super) fn create(&mut self, user: &UserId, epoch: Epoch) {
        self.schedule.add(user);
        self.insert(user, Mailbox::new(user.clone(), epoch), CheckpointIndex::default());
        self.date_account(user);
    }

    fn change(
        &mut self,
        user: UserId,
        change: Change,
        happened: &mut Vec<ShardEffect>,
    ) -> Result<Outcome, Refusal> {
        let now = self.now();
        if let Change::Group { call, .. } = &change
            && migration::limits_outbox(now.level)
            && call.names_users()
            && self.head.outbox.weight() >= OUTBOX_FULL_BYTES
        {
            return Err(Refusal::Overloaded);
        }
        if let Some(epoch) = new_mailbox(&change, self.knows(&user), now.wall)? {
            self.create(&user, epoch);
        }
        self.apply_terms(&user, &change);
        let (shards, mut effects) = (self.shards, std::mem::take(&mut self.spare_effects));
        let mailbox = self.touch(&user).ok_or(Refusal::NotFound)?;
        let passes = change.is_progress() || matches!(change, Change::Erase);
        if mailbox.is_erased() && !passes {
            return Err(Refusal::Gone);
        }
        if let Change::Directory(change) = change {
            self.directory.change(&user, change);
            return Ok(Outcome::Done);
        }
        let is_traffic = change.is_progress() || matches!(change, Change::Append { .. });
        let is_erasure = matches!(change, Change::Erase);
        let outcome = mailbox.apply(change, shards, now, &mut effects)?;
        if is_erasure {
            self.erase_kept(&user);
        }
        if !is_traffic {
            self.index_mailbox(&user);
        }
        self.spread(&user, effects, happened);
        Ok(outcome)
    }

    /// The queues of envelopes to other shards.
    #[must_use]
    pub const fn outbox(&self) -> &Outbox {
        &self.head.outbox
    }

    /// Returns the number of the last envelope applied from another shard.
    #[must_use]
    pub fn received(&self, from: ShardId) -> u64 {
        self.head.applied.applied(from)
    }

    /// Adapts the numbers of envelopes to another shard that knows more or less of them, because
    /// data was lost. `received` is the last envelope that the other shard has applied from this
    /// one, and `first` the oldest one that it still has for this one.
    pub(crate) fn mend(&mut self, other: ShardId, received: u64, first: u64) {
        self.head.outbox.continue_after(other, received);
        self.head.applied.skip_to(other, first.saturating_sub(1));
    }

    /// The newest cluster map in this shard.
    #[must_use]
    pub const fn map(&self) -> Option<&Arc<ClusterMap>> {
        self.head.map.as_ref()
    }

    /// Removes the cluster map. A restored cluster has the nodes of its configuration.
    pub(crate) fn forget_map(&mut self) {
        self.head.map = None;
    }

    /// The retention times.
    #[must_use]
    pub const fn policy(&self) -> Policy {
        self.head.policy
    }

    /// Whether a mailbox, the directory or the schedule has changed since the last checkpoint.
    #[must_use]
    pub(crate) fn is_dirty(&self) -> bool {
        !self.dirty.is_empty() || self.is_directory_dirty() || self.schedule.is_dirty(self.level())
    }

    /// Returns the data for a checkpoint at the applied index: the head, the changed keys, and the
    /// changed mailboxes with the last entry that is in a sealed run of their logs.
    pub fn checkpoint(&mut self) -> (Vec<u8>, Changes, Vec<(UserId, Number)>) {
        let mut all = Changes { puts: Vec::new(), deletes: std::mem::take(&mut self.obsolete) };
        let mut saved = Vec::new();
        for user in std::mem::take(&mut self.dirty) {
            let Some(warm) = self.warm.get_mut(&user) else {
                continue;
            };
            warm.is_dirty = false;
            let changes = checkpoint::save(&mut warm.mailbox, &mut warm.stored, self.head.level);
            all.puts.extend(changes.puts);
            all.deletes.extend(changes.deletes);
            saved.push((user, checkpoint::sealed_to(&warm.mailbox)));
        }
        if self.is_directory_dirty() {
            all.puts.extend(self.directory.save());
        }
        self.refresh_changed();
        self.schedule.forget_old(self.head.clock.wall);
        self.schedule.save(self.slots.keys(), self.head.level, &mut all);
        (self.head.encode(), all, saved)
    }

    /// Drops log entries in sealed runs from memory, after the checkpoint with these mailboxes has
    /// reached the disk.
    pub(crate) fn checkpointed(&mut self, saved: &[(UserId, Number)]) {
        for (user, sealed_to) in saved {
            if let Some(warm) = self.warm.get_mut(user) {
                checkpoint::evict(&mut warm.mailbox, *sealed_to);
            }
            self.refresh(user);
        }
    }

    /// Returns a hash of the replicated state. Comparable between replicas only while all mailboxes
    /// are in memory.
    #[must_use]
    pub fn digest(&self) -> u64 {
        let head = self.head.encode();
        // The header contains the version of the program, which can differ between replicas.
        let mut bytes = level::read(&head).map_or_else(|_| Vec::new(), |head| head.bytes.to_vec());
        for user in self.slots.keys() {
            codec::append(&mut bytes, user);
            if let Some(warm) = self.warm.get(user) {
                codec::append(&mut bytes, &checkpoint::digest(&warm.mailbox));
            }
        }
        let entries =
            self.directory.entries().filter(|it| it.has_own_data() || it.created_at.is_some());
        entries.for_each(|entry| codec::append(&mut bytes, entry));
        xxhash_rust::xxh3::xxh3_64(&bytes)
    }

    /// Panics if an invariant of the state is violated.
    pub fn check(&self) {
        let clock = &self.head.clock;
        assert!(clock.cautious() <= clock.wall, "the expiry clock is ahead");
        self.head.outbox.check();
        self.check_memory();
        for (user, warm) in &self.warm {
            warm.mailbox.check();
            self.check_entry(user);
        }
    }

    /// The shard's id.
    #[must_use]
    pub const fn shard(&self) -> ShardId {
        self.shard
    }
}

/// Returns the epoch of the mailbox that a change creates. Refuses an account that cannot be created.
fn new_mailbox(change: &Change, exists: bool, now: Timestamp) -> Result<Option<Epoch>, Refusal> {
    let (creates, epoch) = match change {
        Change::Register { .. } if exists => return Err(Refusal::Taken),
        Change::Register { epoch, .. }
        | Change::Connect { epoch, .. }
        | Change::LogIn { epoch, .. }
        | Change::Uploaders { epoch, .. }
        | Change::FileCharge { epoch, .. }
        | Change::Open { epoch }
        | Change::Report { epoch, .. }
        | Change::Keys {
            call:
                keys::Call::Append(_)
                | keys::Call::Replace { .. }
                | keys::Call::ReplaceWithLong { .. }
                | keys::Call::ReplaceWithFormat { .. },
            epoch,
        } => (true, epoch),
        Change::Keys { call: keys::Call::Provisional(call), epoch } => {
            (matches!(**call, provisional::Call::Begin(..)), epoch)
        }
        Change::Group { call, epoch, .. } => {
            (matches!(**call, Call::Create { .. } | Call::Enter { .. }), epoch)
        }
        Change::SignIn { call, epoch } => (call.creates_mailbox(exists, now)?, epoch),
        Change::Bots { call, epoch } => (call.creates_mailbox(exists, now)?, epoch),
        _ => return Ok(None),
    };
    Ok((creates && !exists).then_some(*epoch))
}
