//! Quota: limits for the requests of clients to a shard leader.

mod reservations;
#[cfg(test)]
mod tests;

use std::time::Duration;

use reservations::Allowance;
pub(super) use reservations::Reservations;

use super::ShardLeader;
use crate::ids::{Conversation, UserId};
use crate::mailbox::rules::Mailbox;
use crate::mailbox::shares::{Room, Size};
use crate::message::{Limit, Refusal, Send};
use crate::packet::{GroupClaim, GroupClaimKind, Requester};
use crate::shard::state::State;

/// Limits for the requests of clients.
#[derive(Debug, Clone, Copy)]
pub struct Quota {
    /// Maximum number of undelivered direct messages in a mailbox.
    pub entries_max: u64,
    /// Maximum size of these messages, in bytes.
    pub bytes_max: u64,
    /// Maximum size of all copies of an account's messages and group changes, in bytes.
    pub stored_max: u64,
    /// Maximum number of groups that an account has lately created or joined. Others can add it to
    /// as many.
    pub groups_max: u64,
    /// Maximum bytes in the outbox for one other shard. Above this limit, senders from that shard
    /// are refused.
    pub outbox_bytes_max: usize,
    /// Time within which authors can erase a message for everyone.
    pub erase_within: Duration,
}

impl Default for Quota {
    fn default() -> Self {
        Self {
            entries_max: 20_000,
            bytes_max: 64 << 20,
            stored_max: 2 << 30,
            groups_max: 2_000,
            outbox_bytes_max: 8 * 1024 * 1024,
            erase_within: Duration::from_secs(48 * 3_600),
        }
    }
}

impl Quota {
    /// Returns the room for a new message, or `None` if no share limits it.
    pub(super) fn room(&self, mailbox: &Mailbox, send: &Send) -> Option<Room> {
        let max = Size { messages: self.entries_max, bytes: self.bytes_max };
        let is_direct = matches!(send.to, Conversation::User(_));
        is_direct.then(|| mailbox.room_for(&send.from, max))
    }
}

impl ShardLeader {
    /// Returns the storage of an account, to reserve a part of it.
    pub(super) fn allowance(&mut self, state: &State, user: &UserId) -> Allowance<'_> {
        let counted = state.mailbox(user).map(|mailbox| mailbox.usage(state.now()));
        self.reservations.allowance(user, counted.unwrap_or_default(), self.quota)
    }

    /// Reserves storage for a user's command to a group. A repeated creation needs none.
    pub(super) fn reserve(
        &mut self,
        state: &State,
        user: &UserId,
        requester: Requester,
        claim: &GroupClaim,
    ) -> Result<(), Refusal> {
        let is_repeated = claim.kind == GroupClaimKind::Create
            && state.mailbox(user).is_some_and(|mailbox| mailbox.is_member_of(&claim.group));
        if !is_repeated && claim.kind != GroupClaimKind::Free {
            if self.shortage.is_critical() {
                return Err(Limit::DiskSpaceForChanges.into());
            }
            self.allowance(state, user).group(claim, requester)?;
        }
        Ok(())
    }
}
