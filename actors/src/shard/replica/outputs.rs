//! Replica outputs: writes, messages and reads that the host must carry out for a replica.

use raft::eraftpb::{ConfState, Entry, HardState, Message, Snapshot};

use super::Origin;
use crate::ids::UserId;
use crate::level::UnknownLevel;
use crate::mailbox::change::Outcome;
use crate::mailbox::checkpoint::RowRun;
use crate::shard::raft_log::LogPosition;
use crate::shard::state::ShardEffect;

/// A write to the journal, confirmed by `persisted(ticket)`.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Write {
    /// The ticket to pass to `persisted`.
    pub ticket: u64,
    /// Term, vote and commit index, if they must be written.
    pub hard_state: Option<HardState>,
    /// Log entries. They replace all entries with the same or a higher index.
    pub entries: Vec<Entry>,
    /// The new start of the log, after a received checkpoint has replaced it.
    pub reset: Option<LogPosition>,
    /// The group's new members, if they changed.
    pub conf_state: Option<ConfState>,
}

/// Work for the host, collected by `Replica::advance`.
#[derive(Debug, Default)]
pub struct Outputs {
    /// Messages to other replicas.
    pub messages: Vec<Message>,
    /// Writes to the journal, in this order.
    pub writes: Vec<Write>,
    /// Outcomes of commands proposed here.
    pub outcomes: Vec<(Origin, Outcome)>,
    /// Effects of applied commands, in order. Every replica reports them.
    pub happened: Vec<ShardEffect>,
    /// Proposers of commands whose outcome this replica will never learn, because it has lost
    /// leadership.
    pub lost: Vec<Origin>,
    /// Mailboxes to load from disk before more entries can be applied, with the number of chunks of
    /// each head.
    pub missing: Vec<(UserId, u16)>,
    /// Runs of mailboxes in memory to read before more entries can be applied.
    pub missing_runs: Vec<(UserId, Vec<RowRun>)>,
    /// A checkpoint to install. The host stores its data and then calls `installed`.
    pub install: Option<Snapshot>,
    /// Whether the role, the term or the known leader changed.
    pub role_changed: bool,
    /// Level of the next entry, if this program does not know it. The node must stop.
    pub unknown_level: Option<UnknownLevel>,
}

impl Outputs {
    /// Whether there is nothing to do.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.messages.is_empty()
            && self.writes.is_empty()
            && self.outcomes.is_empty()
            && self.happened.is_empty()
            && self.lost.is_empty()
            && self.missing.is_empty()
            && self.missing_runs.is_empty()
            && self.install.is_none()
            && !self.role_changed
            && self.unknown_level.is_none()
    }
}

impl Write {
    pub(super) fn is_empty(&self) -> bool {
        *self == Self { ticket: self.ticket, ..Self::default() }
    }
}
