//! Own chain: decides whether this device follows a chain that does not continue the expected one.
//!
//! Its key in that chain proves nothing: a node can replay old entries and requests for approval.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Rules;
use super::chain_start::ChainStart;
use super::outbound::digest;
use crate::chain::{Change, Entry};

/// Memory of the own user's chains, whatever the nodes serve.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct OwnChains {
    /// Last chain that this device has followed.
    expected: Vec<String>,
    /// Hashes of the first entries of the chains that it has begun.
    begun: BTreeSet<String>,
    /// Whether this device has seen a restore of the cluster.
    #[serde(default)]
    pub(super) was_restored: bool,
    /// Whether it has begun no chain since the last one.
    #[serde(default)]
    pub(super) may_begin: bool,
    /// Start of the newest chain whose time this device knows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) start: Option<ChainStart>,
}

impl Rules {
    /// Returns whether the user has yet to agree with the served own chain.
    pub(super) fn has_new_own_keys(&self) -> bool {
        self.trust.get(&self.user).is_some_and(|trust| trust.new_keys)
    }

    pub(super) fn adds_this_device(&self, entry: &str) -> bool {
        let own = Change::Add(self.device.clone(), self.key.public());
        Entry::parse(entry).is_some_and(|entry| entry.change == own)
    }

    /// Notes the followed chain, before a served one takes its place.
    pub(super) fn remember_own_chain(&mut self) {
        let Some(trust) = self.trust.get(&self.user).filter(|it| !it.new_keys) else { return };
        let begun = trust.entries.first().filter(|first| self.adds_this_device(first));
        self.own.begun.extend(begun.map(String::as_str).map(digest));
        self.own.expected.clone_from(&trust.entries);
    }

    /// Follows a chain that this device has just begun, or a branch with all known removals, as a
    /// restore can cause it. Leaves any other replacement to the user.
    pub(super) fn judge_own_chain(&mut self, now: Duration) {
        let Some(chain) = self.own_chain() else { return };
        let Some(first) = chain.first() else { return };
        let (entries, expected) = (chain.entries().to_vec(), &self.own.expected);
        let is_begun = self.adds_this_device(first) && !self.own.begun.contains(&digest(first));
        let is_branch = entries.first() == expected.first()
            && expected.iter().all(|entry| !entry.contains("\nremove ") || entries.contains(entry));
        let has_device = chain.key(&self.device) == Some(&self.key.public());
        if has_device && is_begun {
            self.own.start = entries.first().map(|first| ChainStart::new(first, now));
        }
        let Some(trust) = self.trust.get_mut(&self.user) else { return };
        if has_device && (is_begun || is_branch) {
            (trust.entries, trust.new_keys) = (entries, false);
        } else if !entries.starts_with(expected) {
            trust.new_keys = true;
        }
        self.remember_own_chain();
    }
}
