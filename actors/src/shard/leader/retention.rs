//! Retention times: the values that a shard leader may apply.
//!
//! A shorter time deletes messages on all replicas, for good. So a wrong value on one node must
//! never shorten a time, whether that node leads the shard or not. While the nodes differ, or one
//! is unreachable, the longest known time applies.

use std::time::Duration;

use crate::mailbox::rules::Policy;

/// Returns the retention times to propose. `present` are the replicated ones and `own` those of
/// this node. `others` has those of each other node, `None` if it is unreachable.
#[must_use]
pub fn next(present: Policy, own: Policy, others: &[Option<Policy>]) -> Policy {
    let time = |of: fn(&Policy) -> Duration| {
        let agreed = others.iter().all(|other| other.as_ref().map(of) == Some(of(&own)));
        if agreed {
            return of(&own);
        }
        let known = others.iter().flatten().chain([&present, &own]);
        known.map(of).max().unwrap_or_default()
    };
    Policy { expiry: time(|policy| policy.expiry), history: time(|policy| policy.history) }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn policy(expiry: u64, history: u64) -> Policy {
        const DAY: u64 = 86_400;
        let days = |days: u64| Duration::from_secs(days * DAY);
        Policy { expiry: days(expiry), history: days(history) }
    }

    #[test]
    fn a_single_node_decides_alone() {
        assert_eq!(next(policy(30, 30), policy(7, 0), &[]), policy(7, 0));
    }

    #[test]
    fn a_shorter_time_needs_all_nodes() {
        let (present, short) = (policy(30, 30), policy(7, 0));
        let same = Some(short);
        assert_eq!(next(present, short, &[same, same]), short);
        assert_eq!(next(present, short, &[same, None]), present, "one node is unreachable");
        assert_eq!(next(present, short, &[same, Some(present)]), present, "one node differs");
    }

    #[test]
    fn each_time_is_decided_separately() {
        let (present, own) = (policy(30, 30), policy(7, 0));
        assert_eq!(next(present, own, &[Some(policy(7, 30))]), policy(7, 30));
        assert_eq!(next(present, own, &[Some(policy(60, 0))]), policy(60, 0));
    }

    #[test]
    fn a_longer_time_of_any_node_applies_at_once() {
        let (present, long) = (policy(30, 30), policy(365, 90));
        assert_eq!(next(present, long, &[None, None]), long);
        assert_eq!(next(present, present, &[Some(long), None]), long);
    }

    proptest! {
        #[test]
        fn one_wrong_file_deletes_nothing(
            right in (1_u64..99, 0_u64..99),
            wrong in (1_u64..99, 0_u64..99),
            steps in prop::collection::vec((0_usize..3, any::<[bool; 3]>()), 1..40),
        ) {
            let right = policy(right.0, right.1);
            let files = [right, right, policy(wrong.0, wrong.1)];
            let mut present = right;
            for (leader, up) in steps {
                let others = (0..3).filter(|node| *node != leader);
                let others: Vec<_> = others.map(|node| up[node].then_some(files[node])).collect();
                present = next(present, files[leader], &others);
                prop_assert!(present.expiry >= right.expiry && present.history >= right.history);
            }
        }
    }
}
