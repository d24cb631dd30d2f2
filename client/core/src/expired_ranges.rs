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
    pub(super) from: u64,
    pub(super) to: u64,
}

type Ranges = BTreeMap<String, Vec<RangeInclusive<u64>>>;

/// Union of the known ranges, by conversation. Clones share it.
#[derive(Debug, Clone, Default)]
pub(super) struct ExpiredRanges(Arc<Mutex<Ranges>>);

impl ExpiredRanges {
    pub(super) fn of(&self, conv: &str) -> Vec<RangeInclusive<u64>> {
        self.lock().get(conv).cloned().unwrap_or_default()
    }

    pub(super) fn add(&self, conv: &str, added: &[Range]) {
        if added.is_empty() {
            return;
        }
        let mut all = self.lock();
        let ranges = all.entry(conv.to_owned()).or_default();
        ranges.extend(added.iter().map(|it| it.from..=it.to).filter(|it| !it.is_empty()));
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
    use crate::frames::{Format, expired_in};

    #[test]
    fn the_ranges_of_receipts_are_united() {
        let ranges = ExpiredRanges::default();
        for expired in [r#"[{"from":9,"to":9},{"from":3,"to":5}]"#, r#"[{"from":4,"to":7}]"#] {
            let frame = format!(r#"{{"n":1,"ev":"receipt","d":{{"expired":{expired}}}}}"#);
            ranges.add("g:G", &expired_in(frame.as_bytes(), Format::Json));
        }
        assert_eq!(ranges.of("g:G"), [3..=7, 9..=9]);
    }

    #[test]
    fn the_limit_widens_the_oldest_range() {
        let ranges = ExpiredRanges::default();
        let added: Vec<Range> = (0..66).map(|n| Range { from: 2 * n, to: 2 * n }).collect();
        ranges.add("g:G", &added);
        assert_eq!(ranges.of("g:G").len(), RANGES_MAX);
        assert_eq!(ranges.of("g:G")[..2], [0..=4, 6..=6]);
    }
}
