//! Piggybacked commands: progress that waits for the shard's next entry, instead of causing one.
//!
//! A message needs four entries: itself, the sender's copy, the acknowledgement and the receipt. No
//! client waits for the removal of its envelopes from the outbox, or for the sender's cursor.
//!
//! These commands precede all others of their entry. So the entry that erases a message also removes
//! its acknowledged envelopes. The end of a leadership loses the commands: the next leader sends the
//! envelopes again, and sessions repeat their cursors when they attach.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Origin, Replica};
use crate::ids::{DeviceId, Number, ShardId, UserId};
use crate::mailbox::change::Change;
use crate::shard::command::Urgency;
use crate::shard::state::Command;

/// Time after which the commands get an entry of their own.
pub(super) const WAIT_MAX: Duration = Duration::from_secs(3);
/// Number of cursors that get an entry of their own at once.
pub(super) const CURSORS_MAX: usize = 128;
/// Outbox size from which the commands wait only for the next tick, in bytes.
const OUTBOX_BYTES_MAX: usize = 1024 * 1024;

/// Commands for the next entry. Of each subject only the highest number stays.
#[derive(Default)]
pub(super) struct Piggyback {
    /// Newest applied envelope of each receiving shard.
    taken: BTreeMap<ShardId, u64>,
    /// Newest acknowledged log entry of each device.
    cursors: BTreeMap<(UserId, DeviceId), Number>,
    /// Time of the first tick with waiting commands.
    since: Option<Duration>,
}

impl Piggyback {
    fn is_empty(&self) -> bool {
        self.taken.is_empty() && self.cursors.is_empty()
    }

    fn into_commands(self) -> impl Iterator<Item = Command> {
        let taken = self.taken.into_iter().map(|(by, upto)| Command::Taken { by, upto });
        let cursor =
            |((user, device), n)| Command::Mailbox(user, Change::Acknowledge { device, n });
        taken.chain(self.cursors.into_iter().map(cursor))
    }
}

impl Replica {
    /// Removes the envelopes that another shard has applied from the outbox, with the next entry.
    pub(crate) fn piggyback_taken(&mut self, by: ShardId, upto: u64) {
        let known = self.piggyback.taken.entry(by).or_default();
        *known = upto.max(*known);
    }

    /// Moves the cursor of a device with the next entry.
    pub(crate) fn piggyback_cursor(&mut self, user: UserId, device: DeviceId, n: Number) {
        let known = self.piggyback.cursors.entry((user, device)).or_default();
        *known = n.max(*known);
        if self.piggyback.cursors.len() >= CURSORS_MAX {
            self.propose_piggybacked();
        }
    }

    /// Whether a cursor of this user waits for the next entry.
    #[must_use]
    pub(crate) fn has_piggybacked_cursor(&self, user: &UserId) -> bool {
        self.piggyback.cursors.keys().any(|(owner, _)| owner == user)
    }

    /// Proposes the piggybacked commands if they have waited long enough.
    pub(crate) fn tick_piggyback(&mut self, now: Duration) {
        if self.piggyback.is_empty() {
            return;
        }
        let since = *self.piggyback.since.get_or_insert(now);
        if now >= since + WAIT_MAX || self.state.outbox().weight() >= OUTBOX_BYTES_MAX {
            self.propose_piggybacked();
        }
    }

    /// Adds the piggybacked commands to the next batch, which can still be deferred.
    pub(crate) fn propose_piggybacked(&mut self) {
        if !self.piggyback.is_empty() {
            let commands = std::mem::take(&mut self.piggyback).into_commands();
            self.urgency = self.urgency.max(Urgency::Background);
            self.pending.splice(0..0, commands.map(|command| (command, Origin::Shard)));
        }
    }
}
