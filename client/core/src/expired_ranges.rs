//! Expired ranges: own messages that a recipient never got, although the watermarks pass them.
//!
//! Promises  that a range is known before the event with the watermarks that pass it.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::Deserialize;

/// Maximum number of ranges in a conversation. Beyond it, the oldest two are merged.
const RANGES_MAX: usize = 64;

/// Inclusive range of `seq`, as the protocol has it.
#[derive(Debug, Clone, Copy, Deserialize)]
pub(super) struct Range {
    from: u64,
    to: u64,
}

impl Range {
    pub(super) const fn inclusive(self) -> RangeInclusive<u64> {
        self.from..=self.to
    }
}

type Ranges = BTreeMap<String, Vec<RangeInclusive<u64>>>;

/// Union of the known ranges, by conversation. Clones share it.
#[derive(Debug, Clone, Default)]
pub(super) struct ExpiredRanges(Arc<Mutex<Ranges>>);

impl ExpiredRanges {
    pub(super) fn of(&self, conv: &str) -> Vec<RangeInclusive<u64>> {
        self.lock().get(conv).cloned().unwrap_or_default()
    }

    pub(super) fn add(&self, conv: &str, added: &[RangeInclusive<u64>]) {
        if added.is_empty() {
            return;
        }
        let mut all = self.lock();
        let ranges = all.entry(conv.to_owned()).or_default();
        ranges.extend(added.iter().filter(|it| !it.is_empty()).cloned());
        ranges.sort_by_key(|range| *range.start());
        ranges.dedup_by(|next, range| {
            let touches = *next.start() <= range.end().saturating_add(1);
            if touches {
                *range = *range.start()..=*range.end().max(next.end());
            }
            touches
        });
        let excess = ranges.len().saturating_sub(RANGES_MAX);
        if excess > 0 {
            ranges[excess] = *ranges[0].start()..=*ranges[excess].end();
            ranges.drain(..excess);
        }
    }

    /// Forgets all ranges, because a new log gives their numbers to other messages.
    pub(super) fn clear(&self) {
        self.lock().clear();
    }

    fn lock(&self) -> MutexGuard<'_, Ranges> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ranges_of_receipts_are_united() {
        let ranges = ExpiredRanges::default();
        ranges.add("g:G", &[9..=9, 3..=5]);
        ranges.add("g:G", &[4..=7]);
        assert_eq!(ranges.of("g:G"), [3..=7, 9..=9]);
    }

    #[test]
    fn the_limit_widens_the_oldest_range() {
        let ranges = ExpiredRanges::default();
        let added: Vec<_> = (0..66).map(|n| 2 * n..=2 * n).collect();
        ranges.add("g:G", &added);
        assert_eq!(ranges.of("g:G").len(), RANGES_MAX);
        assert_eq!(ranges.of("g:G")[..2], [0..=4, 6..=6]);
    }
}
