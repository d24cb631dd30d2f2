//! Excuses: the cases in which the judge waives a check, and how often each occurred.

use std::fmt;

/// Reason for waiving a check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Excuse {
    /// A shard keeps its damage, because no current replica can read the data. Counts runs.
    ToleratedDamage,
    /// The cluster settles late, because shards were still moving. Counts runs.
    SlowMove,
    /// A refused message is written again. Counts writes.
    RefusedWrite,
    /// A refused message arrives after a later one. Counts deliveries.
    RefusedOrder,
    /// A group receipt ignores a member whose removal the others have not seen. Counts receipts.
    RemovedMember,
}

/// Names of the excuses, in the order of [`Excuse`].
const NAMES: [&str; 5] = [
    "runs with tolerated damage",
    "runs with a slow move of shards",
    "repeated writes of refused messages",
    "refused messages out of order",
    "receipts without a removed member",
];

/// Number of uses of each excuse.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Excuses([u64; NAMES.len()]);

impl Excuses {
    pub(crate) const fn record(&mut self, excuse: Excuse, uses: u64) {
        self.0[excuse as usize] += uses;
    }

    pub(crate) const fn uses(self, excuse: Excuse) -> u64 {
        self.0[excuse as usize]
    }

    pub(crate) fn add(&mut self, other: Self) {
        self.0.iter_mut().zip(other.0).for_each(|(sum, more)| *sum += more);
    }
}

impl fmt::Display for Excuses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let used = self.0.iter().zip(NAMES).filter(|(uses, _)| **uses > 0);
        let used: Vec<String> = used.map(|(uses, name)| format!("{name} {uses}")).collect();
        write!(f, "excused: {}", if used.is_empty() { "nothing".into() } else { used.join(", ") })
    }
}
