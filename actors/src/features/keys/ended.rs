//! Ended chains: device chains that a new chain, an undo or the deletion of the account has ended.
//!
//! Recipients need them to check the senders of messages that still wait.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use super::KeyDirectory;
use crate::features::{Now, Policy};
use crate::ids::Timestamp;
use crate::message::keys::{ENTRIES_MAX, ENTRY_BYTES_MAX};
use crate::migration;

/// Maximum number of ended chains. The oldest one makes room, because clients follow the hashes
/// backwards from the present chain.
const CHAINS_MAX: usize = 64;
/// Maximum size of all entries in bytes. The largest chain fits.
const BYTES_MAX: usize = ENTRIES_MAX * ENTRY_BYTES_MAX;

/// Part of a key directory: the end and the entries of each chain, oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct EndedChains(VecDeque<(Timestamp, Vec<Box<str>>)>);

impl EndedChains {
    pub(super) const fn new() -> Self {
        Self(VecDeque::new())
    }

    /// Returns the entries of each chain.
    pub(crate) fn entries(&self) -> Vec<Vec<Box<str>>> {
        self.0.iter().map(|(_, entries)| entries.clone()).collect()
    }

    /// Removes a chain that has come back.
    pub(super) fn remove(&mut self, chain: &[Box<str>]) {
        self.0.retain(|(_, entries)| entries != chain);
    }

    pub(super) fn due(&self, policy: Policy) -> Option<Timestamp> {
        self.0.iter().map(|(at, _)| at.after(policy.history_of_keys())).min()
    }

    pub(super) fn expire(&mut self, now: Now) {
        self.0.retain(|(at, _)| !now.is_over(*at, now.policy.history_of_keys()));
    }

    /// Returns the size of all entries in bytes.
    pub(super) fn weight(&self) -> usize {
        self.0.iter().flat_map(|(_, entries)| entries).map(|entry| entry.len()).sum()
    }
}

impl KeyDirectory {
    /// Keeps a copy of the present chain, which the caller then replaces or deletes.
    pub(crate) fn end_chain(&mut self, now: Now) {
        if !migration::keeps_ended_chains(now.level) || self.chain.is_empty() {
            return;
        }
        let ended = &mut self.ended;
        ended.0.push_back((now.wall, self.chain.clone()));
        while ended.0.len() > CHAINS_MAX || ended.weight() > BYTES_MAX {
            ended.0.pop_front();
        }
    }
}
