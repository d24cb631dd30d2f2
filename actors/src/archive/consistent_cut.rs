//! Consistent cut: a log position for each shard, at which all shards agree about their envelopes.
//!
//! For each sender A and receiver B, the cut keeps
//!
//! ```text
//! envelopes deleted by A  ≤  applied by B  ≤  sent by A
//! ```
//! Without the left half, a restore would lose envelopes. Without the right half, B would take the
//! next envelopes of A for repetitions. The running cluster keeps both halves at every moment. So
//! traces that all include one moment have a cut.
//!
//! Source: Chandy and Lamport, "Distributed Snapshots". The search is rollback propagation.

use crate::packet::backup::Trace;

/// Returns the latest consistent index of each shard. `traces` are in the order of the shards.
/// Returns `None` if they do not reach back far enough. A trace without marks restricts no other.
#[must_use]
pub fn consistent_cut(mut traces: Vec<Trace>) -> Option<Vec<u64>> {
    let shards = traces.len();
    if traces.iter().any(|trace| ![0, shards].contains(&trace.marks.len())) {
        return None;
    }
    let mut has_moved = true;
    while std::mem::take(&mut has_moved) {
        for (sender, receiver) in (0..shards).flat_map(|a| (0..shards).map(move |b| (a, b))) {
            while let Some(ahead) = shard_ahead(&traces, sender, receiver) {
                has_moved = traces[ahead].go_back().then_some(true)?;
            }
        }
    }
    Some(traces.iter().map(|trace| trace.index).collect())
}

/// Returns the one of two shards that knows of a step which the other one has not taken yet.
fn shard_ahead(traces: &[Trace], sender: usize, receiver: usize) -> Option<usize> {
    let (queue, applied) =
        (traces[sender].marks.get(receiver)?, traces[receiver].marks.get(sender)?.received);
    if applied >= queue.end {
        Some(receiver)
    } else {
        (queue.first > applied + 1).then_some(sender)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::{prop, prop_assert, prop_assert_eq, proptest};

    use super::*;
    use crate::packet::backup::Mark;

    const SHARDS: usize = 4;
    const UNUSED: Mark = Mark { received: 0, first: 1, end: 1 };

    /// Returns the marks of all shards after each action. An action sends, applies or deletes the
    /// envelopes of one pair.
    fn moments(actions: &[(u8, usize, usize)]) -> Vec<Vec<Vec<Mark>>> {
        let mut all = vec![vec![UNUSED; SHARDS]; SHARDS];
        let mut moments = vec![all.clone()];
        for &(action, a, b) in actions {
            match action {
                0 => all[a][b].end += 1,
                1 => all[b][a].received = all[a][b].end - 1,
                _ => all[a][b].first = all[b][a].received + 1,
            }
            moments.push(all.clone());
        }
        moments
    }

    /// Returns the trace of a shard between two moments. The index is the number of the moment.
    fn trace(moments: &[Vec<Vec<Mark>>], shard: usize, from: usize, to: usize) -> Trace {
        let marks = moments[from][shard].clone();
        let mut trace = Trace { index: from as u64, marks, earlier: Vec::new() };
        (from + 1..=to).for_each(|at| trace.advance(at as u64, moments[at][shard].clone()));
        trace
    }

    #[test]
    fn traces_without_a_common_moment_have_no_cut() {
        let moments = moments(&[(0, 0, 1), (1, 0, 1), (2, 0, 1)]);
        let cut = |at: [usize; SHARDS]| {
            consistent_cut((0..SHARDS).map(|n| trace(&moments, n, at[n], at[n])).collect())
        };
        assert_eq!(cut([1, 2, 0, 0]), Some(vec![1, 2, 0, 0]));
        assert_eq!(cut([0, 2, 0, 0]), None, "applied, but not sent");
        assert_eq!(cut([3, 1, 0, 0]), None, "deleted, but not applied");
    }

    proptest! {
        #[test]
        fn traces_with_a_common_moment_have_a_cut_that_is_not_before_it(
            actions in prop::collection::vec((0..3_u8, 0..SHARDS, 0..SHARDS), 400),
            spans in prop::collection::vec((0..=100_usize, 100..=400_usize), SHARDS),
        ) {
            let moments = moments(&actions);
            let traces = spans.iter().enumerate().map(|(n, span)| trace(&moments, n, span.0, span.1));
            let cut = consistent_cut(traces.collect()).unwrap();
            prop_assert_eq!(cut.len(), SHARDS);
            let marks = |shard: usize| &moments[usize::try_from(cut[shard]).unwrap()][shard];
            for (a, b) in (0..SHARDS).flat_map(|a| (0..SHARDS).map(move |b| (a, b))) {
                prop_assert!(cut[a] >= 100);
                let (queue, applied) = (marks(a)[b], marks(b)[a].received);
                prop_assert!((queue.first - 1..queue.end).contains(&applied), "{} to {}", a, b);
            }
        }
    }
}
