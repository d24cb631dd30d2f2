//! Hot shard: detects one shard that is written far more often than any other.
//!
//! Such writes usually come from a sender who waits for each answer, as in a lively group or an
//! import. A pause gathers nothing more from that sender, and only slows it down.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::ids::ShardId;

/// Time over which writes are counted.
const WINDOW: Duration = Duration::from_millis(100);
/// Minimum number of writes of a hot shard in one window.
const WRITES_MIN: u32 = 16;
/// Minimum ratio between the writes of a hot shard and those of any other one.
const RATIO_MIN: u32 = 2;

/// Recent writes, by shard.
#[derive(Debug, Default)]
pub(crate) struct HotShard {
    writes: BTreeMap<ShardId, u32>,
    window_end: Duration,
    /// Hot shard of the previous window.
    found: Option<ShardId>,
}

impl HotShard {
    /// Counts a write of each of these shards.
    pub(crate) fn record(&mut self, shards: impl Iterator<Item = ShardId>, now: Duration) {
        if now >= self.window_end {
            self.found = self.busiest().filter(|_| now < self.window_end + WINDOW);
            self.writes.clear();
            self.window_end = now + WINDOW;
        }
        shards.for_each(|shard| *self.writes.entry(shard).or_default() += 1);
    }

    /// Returns the hot shard, if there is one.
    pub(crate) const fn get(&self) -> Option<ShardId> {
        self.found
    }

    fn busiest(&self) -> Option<ShardId> {
        let (shard, most) = self.writes.iter().max_by_key(|(_, count)| **count)?;
        let mut others = self.writes.iter().filter(|(other, _)| *other != shard);
        (*most >= WRITES_MIN && others.all(|(_, count)| count * RATIO_MIN <= *most))
            .then_some(*shard)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the hot shard after a second in which each shard is written at its interval.
    fn after_writes(hot: &mut HotShard, from_ms: u64, every_ms: &[u64]) -> Option<ShardId> {
        for ms in from_ms..from_ms + 1_000 {
            let due = (0..).zip(every_ms).filter(|(_, every)| ms.is_multiple_of(**every));
            hot.record(due.map(|(shard, _)| ShardId(shard)), Duration::from_millis(ms));
        }
        hot.get()
    }

    #[test]
    fn a_shard_is_hot_only_while_it_is_busy_and_far_ahead_of_all_others() {
        let mut hot = HotShard::default();
        assert_eq!(after_writes(&mut hot, 0, &[8, 3, 8]), Some(ShardId(1)));
        assert_eq!(after_writes(&mut hot, 1_000, &[2, 3, 8]), None, "the load is spread");
        assert_eq!(after_writes(&mut hot, 2_000, &[10]), None, "the load is light");
        assert_eq!(after_writes(&mut hot, 3_000, &[1]), Some(ShardId(0)));
        hot.record(std::iter::empty(), Duration::from_secs(9));
        assert_eq!(hot.get(), None, "the load has ended");
    }
}
