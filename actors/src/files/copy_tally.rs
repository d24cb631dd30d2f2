//! Copy tally: numbers of files by the nodes that have a copy.

use std::collections::BTreeMap;

use crate::ids::NodeId;

/// Number of files for each set of nodes with a copy. The empty set has the files without a copy.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Tally(BTreeMap<Vec<NodeId>, u64>);

impl Tally {
    /// Counts files that have a copy on these nodes, given in rising order.
    pub fn add(&mut self, holders: Vec<NodeId>, files: u64) {
        *self.0.entry(holders).or_default() += files;
    }

    /// Counts the files of another tally, too.
    pub fn extend(&mut self, other: &Self) {
        other.0.iter().for_each(|(holders, files)| self.add(holders.clone(), *files));
    }

    /// Returns the number of files for whose nodes a condition holds.
    #[must_use]
    pub fn files(&self, condition: impl Fn(&[NodeId]) -> bool) -> u64 {
        self.0.iter().filter(|(holders, _)| condition(holders)).map(|(_, files)| files).sum()
    }

    /// Returns the number of files that have a copy, but fewer than `copies`.
    #[must_use]
    pub fn short_of(&self, copies: usize) -> u64 {
        self.files(|holders| (1..copies).contains(&holders.len()))
    }

    /// Returns the lowest number of copies among the files that have one.
    #[must_use]
    pub fn fewest_copies(&self) -> Option<usize> {
        self.0.keys().map(Vec::len).filter(|copies| *copies > 0).min()
    }
}
