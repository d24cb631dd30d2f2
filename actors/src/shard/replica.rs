//! Replica: one member of a shard's Raft group, without disk, socket or clock.
//!
//! Owns      the Raft node, its log in memory, and the shard's state.
//! Promises  the outcome of a command is reported only after its committed entry is applied.
//!           Messages that promise durability leave only after `persisted`.
//! Never     waits. Pending writes, messages and reads are in `Outputs`, and the host reports when
//!           they are done.
//! Fails by  panicking when an invariant of Raft is violated. The host rebuilds the replica from
//!           journal and checkpoint.
//!
//! Source: Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm". The library
//! is raft-rs. The calls below follow the order that its asynchronous `Ready` requires.

mod back_pressure;
mod batch;
mod catch_up;
mod empty_state;
mod forced_transfer;
pub mod members;
mod outputs;
mod pace;
mod piggyback;
mod proposals;
pub(crate) mod raft_input;
mod read_ahead;
#[cfg(test)]
mod tests;

pub(crate) use catch_up::Lag;
pub use outputs::{Outputs, Write};
pub use pace::Pace;
use piggyback::Piggyback;
pub use proposals::Origin;
use proposals::Proposals;
use read_ahead::{ReadAhead, request_reads};

use std::collections::VecDeque;
use std::time::Duration;

use raft::eraftpb::{ConfState, Entry, EntryType, HardState, Message, MessageType};
use raft::{RawNode, StateRole};

use super::command::Urgency;
use super::raft_log::{LogPosition, RaftLog};
use super::state::{Batch, Command, State};
use crate::codec::BadBytes;
use crate::ids::{NodeId, ReplicaId, ShardId, Timestamp};
use crate::level::UnknownLevel;
use crate::mutant::{self, Mutant};

/// Approximate limit for the entries in one Raft message, in bytes.
const MESSAGE_BYTES_MAX: u64 = 96 * 1024;
/// Limit for entries that are proposed but not committed, in bytes.
const UNCOMMITTED_BYTES_MAX: u64 = 16 * 1024 * 1024;
/// Maximum size of the entries that stay in the log after a checkpoint because another replica
/// lacks them, in bytes. A replica that lacks more receives them from the journal.
const TAIL_BYTES: usize = 1024 * 1024;
/// Size of the entries that always stay, in bytes. After a failure, another replica can lack the
/// newest entries of this one.
const SHORT_TAIL_BYTES: usize = 128 * 1024;
/// Maximum size of the entries that stay for a backup, in bytes. A slower backup reads the shard
/// again.
const BACKUP_TAIL_BYTES: usize = 16 * 1024 * 1024;

/// The state of a replica in its Raft group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Role {
    /// The current term.
    pub term: u64,
    /// Whether this replica answers requests: it has taken over, and the shard is not below the floor.
    pub serves: bool,
    /// Whether this replica leads and has applied all entries of earlier terms.
    pub has_taken_over: bool,
    /// Whether this replica leads.
    pub leads: bool,
    /// The node of the current leader, if known.
    pub leader: Option<NodeId>,
}

/// One member of a shard's Raft group.
pub struct Replica {
    raft: RawNode<RaftLog>,
    pace: Pace,
    /// Term and role for which the election timeout was drawn, and the number of draws so far.
    drawn: ((u64, StateRole), u64),
    /// Node whose link was lost last, and the remaining ticks in which that can start an election.
    lost_link: Option<(NodeId, usize)>,
    state: State,
    pending: Vec<(Command, Origin)>,
    /// Whether the pending commands are proposed at the next step. Otherwise they are deferred
    /// until more commands share their entry.
    released: bool,
    /// Highest urgency of the pending commands.
    urgency: Urgency,
    piggyback: Piggyback,
    proposals: Proposals,
    committed: VecDeque<Entry>,
    /// Index of the entry that is being applied. Stays set after a panic.
    applying: Option<u64>,
    read_ahead: ReadAhead,
    /// Steps that are not durable yet: the ticket of a write, and the last step that becomes
    /// durable with it.
    writing: VecDeque<(u64, u64)>,
    /// Messages that may leave only when their step is durable, by step.
    held: VecDeque<(u64, Vec<Message>)>,
    /// The newest confirmation of entries that waits until more of them are applied.
    delayed: Option<Message>,
    installing: bool,
    /// Set when the data of a received checkpoint is on disk: the write that completes the
    /// installation, and the checkpoint's last index.
    installed: Option<(u64, u64)>,
    role: Role,
    kept: HardState,
    /// Whether the state is lost. Until another checkpoint arrives, this replica votes, but applies
    /// no entries and serves no requests.
    lacks_state: bool,
    /// Whether this replica has never had a state. Until the first checkpoint arrives, it does not
    /// vote either.
    is_blank: bool,
    /// Whether this replica has no state and is no member, as far as it knows. It then accepts no
    /// entries before a checkpoint, so that no leader gives it a vote too early.
    is_dormant: bool,
    /// Monotonic time at the last call of `advance`.
    now: Duration,
    /// Monotonic time up to which batches have counted the elapsed time.
    counted: Option<Duration>,
    /// The ticket of the newest write in `Outputs`.
    ticket: u64,
    /// Index after which a backup needs the log.
    needed_after: Option<u64>,
}

impl Replica {
    /// Builds a replica from its log and state.
    #[must_use]
    pub fn new(me: ReplicaId, log: RaftLog, state: State, pace: Pace) -> Self {
        let (applied, _) = state.applied();
        let config = raft::Config {
            id: me.0,
            election_tick: pace.election_ticks,
            heartbeat_tick: pace.heartbeat_ticks,
            applied,
            max_size_per_msg: MESSAGE_BYTES_MAX,
            max_inflight_msgs: 128,
            check_quorum: true,
            pre_vote: true,
            max_uncommitted_size: UNCOMMITTED_BYTES_MAX,
            max_committed_size_per_ready: 4 * 1024 * 1024,
            // Followers learn the commit index with the next entry or heartbeat. They answer no
            // clients, so this saves a message and its reply for each commit and follower.
            skip_bcast_commit: true,
            ..raft::Config::default()
        };
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let raft = RawNode::new(&config, log, &logger).expect("the Raft configuration is valid");
        let kept = raft.raft.hard_state();
        let role = Role {
            term: kept.term,
            serves: false,
            has_taken_over: false,
            leads: false,
            leader: None,
        };
        Self {
            raft,
            pace,
            drawn: ((0, StateRole::PreCandidate), 0),
            lost_link: None,
            state,
            pending: Vec::new(),
            released: false,
            urgency: Urgency::Relaxed,
            piggyback: Piggyback::default(),
            proposals: Proposals::default(),
            committed: VecDeque::new(),
            applying: None,
            read_ahead: ReadAhead::default(),
            writing: VecDeque::new(),
            held: VecDeque::new(),
            delayed: None,
            installing: false,
            installed: None,
            role,
            kept,
            lacks_state: false,
            is_blank: false,
            is_dormant: false,
            now: Duration::ZERO,
            counted: None,
            ticket: 0,
            needed_after: None,
        }
    }

    /// The shard's id.
    #[must_use]
    pub const fn shard(&self) -> ShardId {
        self.state.shard()
    }

    /// The replicated state, as far as it is applied here.
    #[must_use]
    pub const fn state(&self) -> &State {
        &self.state
    }

    /// Mutable access for checkpoints and evictions, which do not change the replicated state.
    pub const fn state_mut(&mut self) -> &mut State {
        &mut self.state
    }

    /// This replica's role in its group.
    #[must_use]
    pub const fn role(&self) -> Role {
        self.role
    }

    /// The index of the newest entry in the log.
    #[must_use]
    pub fn last_index(&self) -> u64 {
        self.raft.raft.raft_log.last_index()
    }

    /// The index of the newest entry that is known to be committed.
    #[must_use]
    pub fn committed(&self) -> u64 {
        self.raft.raft.raft_log.committed
    }

    /// Whether `advance` has work: messages, writes, reads, entries to apply, or proposals.
    #[must_use]
    pub(crate) fn has_steps(&self) -> bool {
        self.raft.has_ready()
            || self.log().retained.is_wanted()
            || self.has_pending() && !self.has_deferred()
    }

    /// Proposes pending commands and takes all steps that do not depend on the host. `now` is
    /// monotonic time, `wall` the wall clock.
    pub fn advance(&mut self, now: Duration, wall: Timestamp, out: &mut Outputs) {
        self.now = now;
        self.counted = self.counted.or(Some(now));
        self.propose_pending(wall, out);
        loop {
            self.apply(out);
            self.applying = None;
            self.note_role(out);
            if self.installing || !self.raft.has_ready() {
                break;
            }
            self.take_ready(out);
        }
        self.send_delayed(out);
    }

    fn take_ready(&mut self, out: &mut Outputs) {
        let mut ready = self.raft.ready();
        out.messages.extend(ready.take_messages());
        self.ticket = ready.number();
        let mut write = Write { ticket: self.ticket, ..Write::default() };
        if let Some(hard_state) = ready.hs() {
            self.raft.mut_store().set_hard_state(hard_state.clone());
            // A change of the commit index alone needs no write, because the next leader determines
            // it again.
            if (hard_state.term, hard_state.vote) != (self.kept.term, self.kept.vote) {
                write.hard_state = Some(hard_state.clone());
            }
            self.kept = hard_state.clone();
        }
        if !ready.snapshot().is_empty() {
            let snapshot = ready.snapshot().clone();
            let metadata = snapshot.get_metadata();
            let position = LogPosition { index: metadata.index, term: metadata.term };
            let conf_state = metadata.get_conf_state().clone();
            self.raft.mut_store().reset(position, conf_state.clone());
            (write.reset, write.conf_state) = (Some(position), Some(conf_state));
            write.hard_state = Some(self.kept.clone());
            self.installing = true;
            self.committed.clear();
            out.install = Some(snapshot);
        }
        let entries = ready.take_entries();
        self.raft.mut_store().append(&entries);
        if !entries.is_empty() && write.hard_state.is_none() {
            write.hard_state = Some(self.kept.clone());
        }
        write.entries = entries;
        // If this replica has stepped down in the meantime, it must not send a checkpoint.
        let mut held = ready.take_persisted_messages();
        held.retain(|message| !carries_image(message));
        if !held.is_empty() {
            self.held.push_back((write.ticket, held));
        }
        self.committed.extend(ready.take_committed_entries());
        self.raft.advance_append_async(ready);
        if !write.is_empty() {
            self.writing.push_back((write.ticket, write.ticket));
            out.writes.push(write);
        } else if let Some((_, upto)) = self.writing.back_mut() {
            *upto = write.ticket;
        } else {
            self.durable(write.ticket, out);
        }
    }

    /// Reports that the write with this ticket, and all earlier ones, are on disk.
    pub(crate) fn persisted(&mut self, ticket: u64, out: &mut Outputs) {
        let mut upto = None;
        while let Some((_, last)) = self.writing.pop_front_if(|(written, _)| *written <= ticket) {
            upto = Some(last);
        }
        if let Some(upto) = upto {
            self.durable(upto, out);
        }
    }

    /// Confirms all steps up to this number as durable, and releases their messages.
    fn durable(&mut self, number: u64, out: &mut Outputs) {
        self.raft.on_persist_ready(number);
        while let Some((_, held)) = self.held.pop_front_if(|(held, _)| *held <= number) {
            held.into_iter().for_each(|message| self.send_or_delay(message, out));
        }
        // The library accepts an entry as applied only after it is in the log on disk. So the
        // installation ends here, and not when the state is in memory.
        if let Some((_, index)) = self.installed.take_if(|(with, _)| *with <= number) {
            self.installing = false;
            (self.lacks_state, self.is_blank, self.is_dormant) = (false, false, false);
            self.raft.advance_apply_to(index);
        }
    }

    /// Takes over the state of the checkpoint requested by `Outputs::install`, after its data is on
    /// disk. The host may now carry out the writes held back for it. The installation is complete
    /// when they are on disk.
    pub fn installed(&mut self, state: State) {
        // Invariant: the installed state is the checkpoint that Raft accepted.
        assert_eq!(state.applied().0, self.raft.store().first() - 1, "wrong checkpoint");
        self.installed = Some((self.ticket, state.applied().0));
        self.state = state;
    }

    /// Whether writes must wait until the data of a received checkpoint is on disk.
    #[must_use]
    pub(crate) const fn awaits_image(&self) -> bool {
        self.installing && self.installed.is_none()
    }

    /// Whether a received checkpoint is being installed.
    #[must_use]
    pub const fn is_installing(&self) -> bool {
        self.installing
    }

    /// Returns the index of the entry at which `advance` has panicked.
    pub(crate) const fn applying(&self) -> Option<u64> {
        self.applying
    }

    fn apply(&mut self, out: &mut Outputs) {
        while let Some(entry) = self.committed.front() {
            if self.installing || self.lacks_state {
                return;
            }
            let position = LogPosition { index: entry.index, term: entry.term };
            self.applying = Some(entry.index);
            assert!(!mutant::is_poison(&entry.data), "planted poison entry");
            let own = self.proposals.take_batch(position);
            let is_own = own.is_some();
            let batch = match own.map_or_else(|| decode_batch(entry), |own| Ok(Some(own))) {
                Ok(Some(batch)) => batch,
                Ok(None) => {
                    let entry = self.committed.pop_front().expect("`front` returned this entry");
                    self.apply_other(&entry, out);
                    continue;
                }
                Err(unknown) => {
                    out.unknown_level = Some(unknown);
                    return;
                }
            };
            if request_reads(&self.state, &batch, out) > 0 {
                self.proposals.put_back(position, batch);
                self.read_ahead.request(&self.state, &self.committed, out);
                return;
            }
            self.committed.pop_front();
            if !is_own {
                self.counted = Some(self.now);
            }
            let outcomes =
                self.state.apply(position.index, position.term, batch, &mut out.happened);
            self.proposals.answer(position, outcomes, &mut out.outcomes, &mut out.lost);
            self.raft.advance_apply_to(position.index);
        }
    }

    fn note_role(&mut self, out: &mut Outputs) {
        let raft = &self.raft.raft;
        let leads = raft.state == StateRole::Leader;
        let leader = (raft.leader_id != 0).then(|| ReplicaId(raft.leader_id).node());
        let had_taken_over = self.role.has_taken_over && self.role.term == raft.term;
        let has_taken_over = leads
            && !self.installing
            && !self.lacks_state
            && (had_taken_over || raft.apply_to_current_term());
        let serves = has_taken_over
            && (!self.state.is_below_floor() || mutant::is_planted(Mutant::ServesBelowFloor));
        let stale = mutant::is_planted(Mutant::StaleLeaderServes) && self.role.serves;
        let role = Role { term: raft.term, serves: serves || stale, has_taken_over, leads, leader };
        if role == self.role {
            return;
        }
        if self.role.leads && (!leads || self.lacks_state) {
            out.lost.extend(self.proposals.give_up());
            out.lost.extend(self.pending.drain(..).map(|(_, origin)| origin));
        }
        self.piggyback = Piggyback::default();
        self.role = role;
        out.role_changed = true;
    }

    /// Reports a durable checkpoint at `position`, with the members at that position. It can be
    /// sent to other replicas, and the entries that it covers can be dropped. Returns the new start
    /// of the log, for the journal.
    pub(crate) fn checkpointed(
        &mut self,
        position: LogPosition,
        members: ConfState,
    ) -> LogPosition {
        // Only a leader knows the progress of the others.
        let progress = self.raft.raft.prs().iter().filter(|_| self.role.leads);
        let lowest = progress.map(|(_, progress)| progress.matched).min().unwrap_or(u64::MAX);
        let log = self.raft.mut_store();
        log.set_image(position, members);
        let tail_from = |bytes| log.tail_from(bytes, self.pace.tail_entries);
        let keep_from = tail_from(SHORT_TAIL_BYTES).min(tail_from(TAIL_BYTES).max(lowest));
        let needed = |after: u64| after.max(log.tail_from(BACKUP_TAIL_BYTES, u64::MAX));
        let keep_from = keep_from.min(self.needed_after.map_or(u64::MAX, needed));
        log.compact(position.index.min(keep_from))
    }

    /// Makes later checkpoints leave the entries after this index in the log, for a backup.
    pub(crate) const fn keep_log_after(&mut self, index: Option<u64>) {
        self.needed_after = index;
    }

    /// Whether another replica needs a newer checkpoint than the last one. Calling this clears the
    /// flag.
    #[must_use]
    pub(crate) fn wants_checkpoint(&self) -> bool {
        self.raft.store().take_wanted()
    }

    /// The log in memory.
    #[must_use]
    pub fn log(&self) -> &RaftLog {
        self.raft.store()
    }
}

/// Whether a message offers a checkpoint. The checkpoint's data must be sent before it.
#[must_use]
pub(crate) fn carries_image(message: &Message) -> bool {
    message.get_msg_type() == MessageType::MsgSnapshot
}

/// Decodes the commands of an entry. Returns `None` if the entry has none.
pub(crate) fn decode_batch(entry: &Entry) -> Result<Option<Batch>, UnknownLevel> {
    if entry.get_entry_type() != EntryType::EntryNormal || entry.data.is_empty() {
        return Ok(None);
    }
    match Batch::decode(&entry.data) {
        Ok(batch) => Ok(Some(batch)),
        Err(BadBytes::Newer(unknown)) => Err(unknown),
        // The replica must stop. Skipping the commands would make the replicas differ.
        Err(error) => panic!("committed entry {} is unreadable: {error}", entry.index),
    }
}
