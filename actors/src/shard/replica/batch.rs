//! Batches: collects commands, and proposes them together as one entry of the Raft log.

use std::collections::VecDeque;
use std::time::Duration;

use raft::StateRole;

use super::{Origin, Outputs, Replica};
use crate::codec;
use crate::ids::{Conversation, Timestamp, millis};
use crate::mailbox::change::Change;
use crate::packet::Envelope;
use crate::shard::command::Urgency;
use crate::shard::raft_log::LogPosition;
use crate::shard::state::Probe;
use crate::shard::state::{Batch, Command};

/// Approximate limit for the commands in one entry, in bytes. A Raft message with such an entry
/// fits well into one frame of a link.
const BATCH_BYTES: usize = 64 * 1024;
/// Maximum number of commands in one entry.
const BATCH_COMMANDS: usize = 512;
/// Maximum encoded size of a batch with several commands, in bytes. Far below the size of a packet
/// between nodes.
const ENCODED_BYTES_MAX: usize = 1024 * 1024;

impl Replica {
    /// Adds a command to the next batch. Fails unless this replica serves requests. The batch is
    /// proposed at the next step if a client waits for one of its commands, otherwise after
    /// `release`.
    pub(crate) fn propose(&mut self, command: Command, origin: Origin) -> Result<(), Origin> {
        if !self.role.serves || self.installing {
            return Err(origin);
        }
        self.released |= command.is_awaited();
        self.urgency = self.urgency.max(self.urgency_of(&command));
        self.pending.push((command, origin));
        Ok(())
    }

    /// Proposes a rise of the level at the next step. Unlike other commands, it needs only a leader
    /// that has taken over. Returns whether this replica is one.
    pub(crate) fn propose_level(&mut self, level: u8) -> bool {
        let may_propose = self.role.has_taken_over && !self.installing;
        if may_propose {
            self.pending.push((Command::level(level), Origin::Shard));
            self.released = true;
        }
        may_propose
    }

    /// Proposes a probe, if this replica leads.
    pub(crate) fn propose_probe(&mut self, probe: &Probe) {
        if self.role.serves && self.raft.raft.state == StateRole::Leader {
            let _left_to_the_next_scrub = self.raft.propose(codec::encode(probe), Vec::new());
        }
    }

    /// Whether commands wait to be proposed.
    #[must_use]
    pub(crate) const fn has_pending(&self) -> bool {
        !self.pending.is_empty()
    }

    /// Whether the pending commands are deferred so that they can share an entry. A separate entry
    /// for each would cost every replica a write.
    #[must_use]
    pub(crate) const fn has_deferred(&self) -> bool {
        !self.pending.is_empty() && !self.released
    }

    /// Returns the highest urgency of the pending commands.
    pub(crate) const fn urgency(&self) -> Urgency {
        self.urgency
    }

    /// Ends the deferral: all pending commands are proposed at the next step.
    pub const fn release(&mut self) {
        self.released = true;
    }

    /// Proposes the pending commands in order. Raft refuses proposals during a leadership transfer
    /// and while too much is uncommitted. Refused commands stay pending, together with all later
    /// ones, so that the order is kept.
    pub(super) fn propose_pending(&mut self, wall: Timestamp, out: &mut Outputs) {
        if self.has_deferred() {
            return;
        }
        if self.has_pending() {
            self.propose_piggybacked();
        }
        let level = self.state.level();
        let mut pending = VecDeque::from(std::mem::take(&mut self.pending));
        while !pending.is_empty() {
            let elapsed = self.elapsed();
            let batch = Batch { wall, elapsed, commands: Vec::new() };
            let (batch, origins, bytes) = fill(batch, level, &mut pending);
            // `role` may be outdated here, so this asks Raft itself. As a follower, Raft would
            // forward the proposal to the leader.
            if self.installing || self.raft.raft.state != StateRole::Leader {
                out.lost.extend(origins);
            } else if self.raft.propose(Vec::new(), bytes).is_ok() {
                self.counted = self.counted.map(|counted| counted + elapsed);
                let position = LogPosition { index: self.last_index(), term: self.raft.raft.term };
                self.proposals.push(position, batch, origins);
            } else {
                self.pending = batch.commands.into_iter().zip(origins).chain(pending).collect();
                return;
            }
        }
        (self.released, self.urgency) = (false, Urgency::Relaxed);
    }

    fn urgency_of(&self, command: &Command) -> Urgency {
        let is_relaxed = match command {
            _ if command.is_urgent() => return Urgency::Urgent,
            Command::Mailbox(user, Change::Acknowledge { n, .. }) => {
                self.state.mailbox(user).is_some_and(|mailbox| !mailbox.delivers_direct(*n))
            }
            Command::Mailbox(_, Change::Read { conv, .. } | Change::ReadOn { conv, .. }) => {
                matches!(conv, Conversation::Group(_))
            }
            Command::Mailbox(_, Change::Attach(_) | Change::Detach { .. }) => true,
            Command::Receive { envelopes, .. } => envelopes.iter().all(Envelope::is_group_receipt),
            _ => false,
        };
        if is_relaxed { Urgency::Relaxed } else { Urgency::Background }
    }

    /// Returns the time since the previous batch, in whole milliseconds. A new leader counts from
    /// the moment when it applied that batch.
    fn elapsed(&self) -> Duration {
        let elapsed = self.now.saturating_sub(self.counted.unwrap_or(self.now));
        Duration::from_millis(millis(elapsed))
    }
}

/// Moves commands from `pending` into the batch, up to the size limits. Also returns the proposers
/// and the encoded batch.
fn fill(
    mut batch: Batch,
    level: u8,
    pending: &mut VecDeque<(Command, Origin)>,
) -> (Batch, Vec<Origin>, Vec<u8>) {
    let count = pending.len().min(BATCH_COMMANDS);
    let (mut origins, mut weight) = (Vec::with_capacity(count), 0);
    batch.commands.reserve_exact(count);
    while weight < BATCH_BYTES && batch.commands.len() < BATCH_COMMANDS {
        let Some((command, origin)) = pending.pop_front() else { break };
        weight += command.weight();
        batch.commands.push(command);
        origins.push(origin);
    }
    let mut bytes = batch.encode(level);
    // `weight` is an estimate. An entry that is too large could not be sent or read again.
    while bytes.len() > ENCODED_BYTES_MAX && batch.commands.len() > 1 {
        let half = batch.commands.len() / 2;
        let rest = batch.commands.drain(half..).zip(origins.drain(half..));
        rest.rev().for_each(|one| pending.push_front(one));
        bytes = batch.encode(level);
    }
    (batch, origins, bytes)
}
