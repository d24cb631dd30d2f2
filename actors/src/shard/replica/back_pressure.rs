//! Back pressure: a follower takes entries no faster than it applies them.
//!
//! A returning follower receives entries at the speed of the link, but loads a mailbox for nearly
//! each. Without a limit they would fill its memory. Its leader would also take it for current, and
//! hand over a leadership that it cannot serve yet. Raft permits delayed and lost messages.

use raft::eraftpb::{Message, MessageType};

use super::{Outputs, Replica};

/// Number of committed but unapplied entries above which a follower delays its confirmations.
pub(super) const DELAYS_ABOVE: u64 = 256;
/// Number of such entries above which it drops further ones. A leader without confirmations still
/// sends a few messages a second.
pub(super) const DROPS_ABOVE: u64 = 4_096;
/// Number of steps with answers that wait for the disk, from which heartbeats get no answer. A hung
/// disk would otherwise collect one for each heartbeat.
pub(super) const HELD_MAX: usize = 64;

impl Replica {
    /// Whether a message has entries for which this follower has no room.
    pub(super) fn has_no_room_for(&self, message: &Message) -> bool {
        !message.entries.is_empty() && self.unapplied() > DROPS_ABOVE
    }

    /// Takes a heartbeat of the known leader without an answer, if too many answers wait for the
    /// disk. Returns whether it did.
    pub(super) fn absorbs_heartbeat(&mut self, message: &Message) -> bool {
        let raft = &mut self.raft.raft;
        let absorbs = self.held.len() >= HELD_MAX
            && message.get_msg_type() == MessageType::MsgHeartbeat
            && (message.from, message.term) == (raft.leader_id, raft.term);
        if absorbs {
            raft.election_elapsed = 0;
        }
        absorbs
    }

    /// Sends a message whose step is durable, unless it is a confirmation that must wait.
    pub(super) fn send_or_delay(&mut self, message: Message, out: &mut Outputs) {
        let confirms = message.get_msg_type() == MessageType::MsgAppendResponse && !message.reject;
        if confirms && self.unapplied() > DELAYS_ABOVE {
            let both = self.delayed.take().into_iter().chain([message]);
            self.delayed = both.max_by_key(|message| (message.term, message.index));
        } else {
            out.messages.push(message);
        }
    }

    /// Sends the delayed confirmation once enough entries are applied.
    pub(super) fn send_delayed(&mut self, out: &mut Outputs) {
        if self.delayed.is_some() && self.unapplied() <= DELAYS_ABOVE {
            out.messages.extend(self.delayed.take());
        }
    }

    fn unapplied(&self) -> u64 {
        // A replica without a state applies nothing, but a majority may need its log.
        if self.lacks_state || self.installing {
            return 0;
        }
        let log = &self.raft.raft.raft_log;
        log.committed.saturating_sub(log.applied)
    }
}
