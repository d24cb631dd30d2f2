//! Backup requests: steps in which a backup reads one shard from its leader.
//!
//! The order is `Begin`, `Part` until the last one, `Log` and `Marks` as often as needed, and
//! `End`. Each step can be repeated.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::codec::{self, BadBytes};
use crate::ids::ShardId;

/// Version of an encoded [`Reply`].
const VERSION: u8 = 1;

/// Step of one backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// Random number that distinguishes backups which run at the same time.
    pub backup: u64,
    /// The step.
    pub step: Step,
}

/// Step in the reading of a shard.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Step {
    /// Keeps the newest checkpoint unchanged until the first `Log`.
    Begin,
    /// Reads the next keys and values of that checkpoint.
    Part {
        /// Checkpoint of the reply to `Begin`.
        of: PinnedCheckpoint,
        /// Last key of the part before.
        after: Option<Bytes>,
    },
    /// Reads applied log entries. The leader keeps the entries after `after` for this backup.
    Log {
        /// Index of the last entry that the backup has.
        after: u64,
        /// Index of the last wanted entry.
        upto: u64,
    },
    /// Reads the changes of the marks since the previous `Marks`.
    Marks,
    /// Frees everything that the leader keeps for this backup.
    End,
    /// Like `Part`, but an unreadable value is empty. Since 0.6.0.
    Salvage {
        /// Checkpoint of the reply to `Begin`.
        of: PinnedCheckpoint,
        /// Last key of the part before.
        after: Option<Bytes>,
    },
}

/// Checkpoint that a leader keeps unchanged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PinnedCheckpoint {
    /// Term of the leader. Replicas divide the same state into different keys.
    pub leadership: u64,
    /// Index of the last entry in the checkpoint. 0 if the shard has no checkpoint yet.
    pub index: u64,
    /// Term of that entry.
    pub term: u64,
}

/// Reply to a step.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// The checkpoint stays unchanged.
    Begun {
        /// The checkpoint.
        pinned: PinnedCheckpoint,
        /// Head of the shard's state.
        head: Bytes,
        /// Number of mailboxes, also of groups.
        mailboxes: usize,
    },
    /// Keys and values of the checkpoint.
    Part {
        /// Keys with their values, in the order of the keys.
        pairs: Vec<(Bytes, Bytes)>,
        /// Whether this part is the last one.
        is_last: bool,
    },
    /// Log entries.
    Log {
        /// Entries without gaps.
        entries: Vec<LogEntry>,
        /// Index of the newest applied entry.
        applied: u64,
    },
    /// Marks with their recent changes.
    Marks(Trace),
    /// The leader keeps nothing for this backup.
    Ended,
    /// The step must be repeated soon.
    Later,
    /// This leader lacks the checkpoint or the entries. The shard must be read again from `Begin`.
    Gone,
    /// The leader's disk has failed, with the error.
    Failed(String),
}

/// Applied entry of a shard's log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogEntry {
    /// Index of the entry.
    pub index: u64,
    /// Term of the entry.
    pub term: u64,
    /// Encoded batch. Empty if the entry concerns only Raft.
    pub batch: Bytes,
}

/// Progress of the envelopes between a shard and another one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    /// Last envelope that the shard has applied from the other one.
    pub received: u64,
    /// Oldest envelope that the shard still has for the other one.
    pub first: u64,
    /// Number after its newest envelope for the other one.
    pub end: u64,
}

/// Marks of a shard at one log position, and the way back to earlier positions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trace {
    /// Index of the last applied entry.
    pub index: u64,
    /// Mark for each shard, in the order of their numbers. Empty if damage has stopped the shard.
    pub marks: Vec<Mark>,
    /// Earlier positions, oldest first. Each has the marks that differ from the next position.
    pub earlier: Vec<(u64, Vec<(ShardId, Mark)>)>,
}

impl Trace {
    /// Moves to a later position. Remembers the present one if the marks differ.
    pub fn advance(&mut self, index: u64, marks: Vec<Mark>) {
        let before = (0..).map(ShardId).zip(self.marks.iter().copied());
        let changed: Vec<(ShardId, Mark)> =
            before.zip(&marks).filter(|((_, old), new)| old != *new).map(|(old, _)| old).collect();
        if !changed.is_empty() {
            self.earlier.push((self.index, changed));
        }
        (self.index, self.marks) = (index, marks);
    }

    /// Moves to the position before the last change. Returns whether there is one.
    pub fn go_back(&mut self) -> bool {
        let Some((index, changed)) = self.earlier.pop() else { return false };
        self.index = index;
        for (other, mark) in changed {
            if let Some(present) = self.marks.get_mut(usize::from(other.0)) {
                *present = mark;
            }
        }
        true
    }
}

impl Reply {
    /// Encodes the reply with version and checksum, for the admin API.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        codec::seal(VERSION, self)
    }

    /// Decodes the result of [`Reply::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, BadBytes> {
        codec::open(VERSION, bytes)
    }
}
