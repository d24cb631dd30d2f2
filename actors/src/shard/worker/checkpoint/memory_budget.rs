//! Memory budget of a worker: divides the bytes above the limit among its shards.

/// Number of rounds in a row far above the limit that cause a warning: a minute by default.
const WARN_AFTER: u64 = 12;
/// Number of rounds between two warnings: an hour by default.
const WARN_EVERY: u64 = 720;

/// Memory limit for the mailboxes and the run cache of one worker.
#[derive(Debug)]
pub(in crate::shard::worker) struct MemoryBudget {
    bytes_max: usize,
    excess_per_shard: usize,
    /// Number of rounds in a row that began more than a quarter above the limit.
    rounds_above: u64,
}

impl MemoryBudget {
    pub(in crate::shard::worker) const fn new(bytes_max: usize) -> Self {
        Self { bytes_max, excess_per_shard: 0, rounds_above: 0 }
    }

    /// Begins a round of checkpoints with the sizes of all shards and of the cache, in bytes.
    /// Returns the excess if a warning is due, because eviction does not remove it.
    pub(super) fn begin_round(
        &mut self,
        shards: impl Iterator<Item = usize> + Clone,
        cache: usize,
    ) -> Option<usize> {
        let total = shards.clone().sum::<usize>() + cache;
        let occupied = shards.filter(|bytes| *bytes > 0).count();
        let excess = total.saturating_sub(self.bytes_max);
        self.excess_per_shard = excess.div_ceil(occupied.max(1));
        self.rounds_above = if excess > self.bytes_max / 4 { self.rounds_above + 1 } else { 0 };
        (self.rounds_above % WARN_EVERY == WARN_AFTER).then_some(excess)
    }

    /// Returns the number of bytes that each shard should evict in the current round.
    pub(super) const fn excess_per_shard(&self) -> usize {
        self.excess_per_shard
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lasting_excess_causes_a_warning() {
        let mut budget = MemoryBudget::new(100);
        let mut warnings = |bytes, rounds| {
            (0..rounds).filter_map(|_| budget.begin_round([bytes].into_iter(), 0)).count()
        };
        assert_eq!([warnings(300, 11), warnings(125, 99), warnings(300, 11)], [0; 3]);
        assert_eq!([warnings(126, 1), warnings(126, 719), warnings(126, 1)], [1, 0, 1]);
    }

    #[test]
    fn only_shards_with_data_share_the_excess() {
        let mut budget = MemoryBudget::new(100);
        budget.begin_round([60, 0, 50].into_iter(), 11);
        assert_eq!(budget.excess_per_shard(), 11);
        budget.begin_round([40, 0, 40].into_iter(), 11);
        assert_eq!(budget.excess_per_shard(), 0);
    }
}
