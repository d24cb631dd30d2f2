//! Deferred proposals: shards with commands that wait to share a log entry with later ones.

use std::collections::BTreeSet;
use std::time::Duration;

use super::pacer::Pacer;
use crate::ids::ShardId;
use crate::shard::command::Urgency;

/// Rate limit for progress in groups, which many members report for each message. The receipts
/// for one message need up to six permits, so the burst serves several messages without delay.
const RELAXED_RATE: Pacer = Pacer::new(Duration::from_millis(250), 24);
/// Rate limit for other commands whose outcome no client waits for. On a busy worker they share an
/// entry with the next urgent command, or are proposed after this time.
const BACKGROUND_RATE: Pacer = Pacer::new(Duration::from_millis(40), 3);
/// Rate limit for commands whose effects clients wait for, such as group messages.
const URGENT_RATE: Pacer = Pacer::new(Duration::from_millis(8), 8);

/// Shards with deferred commands, and the rate limits for proposing those.
#[derive(Debug)]
pub(super) struct DeferredProposals {
    shards: BTreeSet<ShardId>,
    /// Highest urgency for which a timer is running.
    timed: Option<Urgency>,
    /// End of the newest timer for relaxed commands. It also serves after other releases.
    relaxed_due: Duration,
    relaxed: Pacer,
    background: Pacer,
    urgent: Pacer,
}

impl Default for DeferredProposals {
    fn default() -> Self {
        Self {
            shards: BTreeSet::new(),
            timed: None,
            relaxed_due: Duration::ZERO,
            relaxed: RELAXED_RATE,
            background: BACKGROUND_RATE,
            urgent: URGENT_RATE,
        }
    }
}

impl DeferredProposals {
    /// Adds a shard. Returns the time until `release`, or `None` if a running timer serves.
    pub(super) fn add(
        &mut self,
        shard: ShardId,
        urgency: Urgency,
        now: Duration,
    ) -> Option<Duration> {
        self.shards.insert(shard);
        if self.timed >= Some(urgency) || urgency == Urgency::Relaxed && now < self.relaxed_due {
            return None;
        }
        self.timed = Some(urgency);
        Some(match urgency {
            Urgency::Urgent => self.urgent.next(now),
            Urgency::Background => self.background.next(now),
            Urgency::Relaxed => {
                self.relaxed_due = now + self.relaxed.next(now);
                self.relaxed_due - now
            }
        })
    }

    /// Removes and returns all shards, so that they propose their commands.
    pub(super) fn release(&mut self) -> BTreeSet<ShardId> {
        self.timed = None;
        std::mem::take(&mut self.shards)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_command_of_a_higher_urgency_starts_a_timer() {
        let (mut deferred, now) = (DeferredProposals::default(), Duration::from_secs(1));
        for _ in 0..2 {
            for urgency in [Urgency::Relaxed, Urgency::Background, Urgency::Urgent] {
                assert_eq!(deferred.add(ShardId(1), urgency, now), Some(Duration::ZERO));
                assert_eq!(deferred.add(ShardId(2), urgency, now), None);
                assert_eq!(deferred.add(ShardId(3), Urgency::Relaxed, now), None);
            }
            assert_eq!(deferred.release(), BTreeSet::from([1, 2, 3].map(ShardId)));
        }
    }

    #[test]
    fn relaxed_commands_wait_at_most_one_period_however_often_others_are_released() {
        let (mut deferred, mut timer) = (DeferredProposals::default(), Duration::ZERO);
        for now in (1_000..9_000).step_by(10).map(Duration::from_millis) {
            timer =
                deferred.add(ShardId(1), Urgency::Relaxed, now).map_or(timer, |wait| now + wait);
            assert!((now..=now + Duration::from_millis(250)).contains(&timer), "{now:?}");
            deferred.release();
        }
    }
}
