//! Memory budget of a worker: divides the bytes above the limit among its shards.

/// Memory limit for the mailboxes and the run cache of one worker.
#[derive(Debug)]
pub(in crate::shard::worker) struct MemoryBudget {
    bytes_max: usize,
    excess_per_shard: usize,
}

impl MemoryBudget {
    pub(in crate::shard::worker) const fn new(bytes_max: usize) -> Self {
        Self { bytes_max, excess_per_shard: 0 }
    }

    /// Begins a round of checkpoints with the sizes of all shards and of the cache, in bytes.
    pub(super) fn begin_round(
        &mut self,
        shards: impl Iterator<Item = usize> + Clone,
        cache: usize,
    ) {
        let total = shards.clone().sum::<usize>() + cache;
        let occupied = shards.filter(|bytes| *bytes > 0).count();
        self.excess_per_shard = total.saturating_sub(self.bytes_max).div_ceil(occupied.max(1));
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
    fn only_shards_with_data_share_the_excess() {
        let mut budget = MemoryBudget::new(100);
        budget.begin_round([60, 0, 50].into_iter(), 11);
        assert_eq!(budget.excess_per_shard(), 11);
        budget.begin_round([40, 0, 40].into_iter(), 11);
        assert_eq!(budget.excess_per_shard(), 0);
    }
}
