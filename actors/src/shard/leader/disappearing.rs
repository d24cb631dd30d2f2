//! Disappearing messages: proposes their erasure when their time is over.
//!
//! Readers do not wait for it: `Router::without_ended` hides such messages at once.

use std::time::Duration;

use super::{Output, ShardLeader};
use crate::ids::{Timestamp, UserId};
use crate::mailbox::change::Change;
use crate::message::ErasureTarget;
use crate::shard::replica::{Origin, Replica};
use crate::shard::state::Command;

/// Interval between two searches for messages whose time is over.
const END_EVERY: Duration = Duration::from_millis(250);
/// Maximum number of messages in one command.
const AT_ONCE: usize = 256;

/// Timer of the search for messages whose time is over.
#[derive(Default)]
pub(super) struct DisappearanceTimer {
    due: Duration,
}

impl DisappearanceTimer {
    /// Proposes the erasure of the messages whose time is over, if a search is due.
    fn tick(
        &mut self,
        replica: &mut Replica,
        now: Duration,
        wall: Timestamp,
        out: &mut Vec<Output>,
    ) {
        if !replica.role().serves || now < self.due {
            return;
        }
        self.due = now + END_EVERY;
        for (user, ended) in replica.state_mut().ended(wall) {
            if let Some(chunks) = replica.state().cold(&user) {
                out.push(Output::Load(user, chunks));
            } else {
                ShardLeader::propose_ends(replica, &user, ended);
            }
        }
    }
}

impl ShardLeader {
    /// Proposes the erasure of the messages whose time is over. The worker calls it at each tick.
    pub(crate) fn end_messages(
        &mut self,
        replica: &mut Replica,
        now: Duration,
        wall: Timestamp,
        out: &mut Vec<Output>,
    ) {
        self.disappearance.tick(replica, now, wall, out);
    }

    /// Proposes the erasure of these messages. A lost proposal is repeated.
    pub(crate) fn propose_ends(replica: &mut Replica, user: &UserId, ended: Vec<ErasureTarget>) {
        for part in ended.chunks(AT_ONCE) {
            let command = Command::Mailbox(user.clone(), Change::EndMessages(part.to_vec()));
            let _again_next_time = replica.propose(command, Origin::Shard);
        }
    }
}
