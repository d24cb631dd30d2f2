//! Deferred proposals: shards with commands that wait to share a log entry with later ones.

use std::collections::BTreeSet;
use std::time::Duration;

use super::pacer::Pacer;
use crate::ids::ShardId;

/// Rate limit for commands whose outcome no client waits for. On a busy worker they share an entry
/// with the next urgent command, or are proposed after this time.
const BACKGROUND_RATE: Pacer = Pacer::new(Duration::from_millis(40), 3);
/// Rate limit for commands whose effects clients wait for, such as group messages.
const URGENT_RATE: Pacer = Pacer::new(Duration::from_millis(8), 8);

/// Shards with deferred commands, and the rate limits for proposing those.
#[derive(Debug)]
pub(super) struct DeferredProposals {
    shards: BTreeSet<ShardId>,
    /// Whether the timer for urgent commands is running.
    has_urgent: bool,
    background: Pacer,
    urgent: Pacer,
}

impl Default for DeferredProposals {
    fn default() -> Self {
        let shards = BTreeSet::new();
        Self { shards, has_urgent: false, background: BACKGROUND_RATE, urgent: URGENT_RATE }
    }
}

impl DeferredProposals {
    /// Adds a shard. Returns the time until `release`, or `None` if a running timer serves.
    pub(super) fn add(
        &mut self,
        shard: ShardId,
        is_urgent: bool,
        now: Duration,
    ) -> Option<Duration> {
        let wait = if is_urgent && !self.has_urgent {
            self.has_urgent = true;
            Some(self.urgent.next(now))
        } else {
            self.shards.is_empty().then(|| self.background.next(now))
        };
        self.shards.insert(shard);
        wait
    }

    /// Removes and returns all shards, so that they propose their commands.
    pub(super) fn release(&mut self) -> BTreeSet<ShardId> {
        self.has_urgent = false;
        std::mem::take(&mut self.shards)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_command_and_the_first_urgent_one_start_a_timer() {
        let (mut deferred, now) = (DeferredProposals::default(), Duration::from_secs(1));
        for _ in 0..2 {
            assert!(deferred.add(ShardId(1), false, now).is_some());
            assert!(deferred.add(ShardId(2), false, now).is_none());
            assert!(deferred.add(ShardId(2), true, now).is_some());
            assert!(deferred.add(ShardId(3), true, now).is_none());
            assert_eq!(deferred.release(), BTreeSet::from([1, 2, 3].map(ShardId)));
        }
    }
}
