//! Probes: hashes of a few mailboxes at one log position, which replicas compare.
//!
//! A probe is the context of a log entry without commands. It changes no state, so releases that do
//! not know it skip the entry. It never waits for the disk either: a mailbox cannot change while it
//! is only on disk, so its hash is taken when it is loaded.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::State;
use crate::codec;
use crate::ids::UserId;
use crate::mailbox::checkpoint::digest_without_paged_rows;

/// Maximum number of unfinished probes of one mailbox. Only a damaged one collects many.
const WAITING_MAX: usize = 8;

/// Request for the hashes of some mailboxes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Probe {
    pub(crate) id: u64,
    pub(crate) owners: Vec<UserId>,
}

/// Hash of one mailbox for a probe.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Sample {
    pub(crate) probe: u64,
    /// Index of the entry with the probe.
    pub(crate) index: u64,
    pub(crate) owner: UserId,
    /// `None` if the replica has no such mailbox.
    pub(crate) hash: Option<u64>,
}

#[derive(Default)]
pub(super) struct Probes {
    /// Id and index of the probes of each mailbox that is only on disk.
    waiting: BTreeMap<UserId, Vec<(u64, u64)>>,
    samples: Vec<Sample>,
}

impl State {
    /// Starts the probe in the context of the entry that was just applied, if it has one.
    pub(in crate::shard) fn probe(&mut self, context: &[u8]) {
        let Ok(Probe { id, owners }) = codec::decode(context) else { return };
        for owner in owners {
            let waiting = self.probes.waiting.entry(owner.clone()).or_default();
            if waiting.len() < WAITING_MAX {
                waiting.push((id, self.applied));
            }
            if self.cold(&owner).is_none() {
                self.sample(&owner);
            }
        }
    }

    /// Removes and returns the finished samples. Also returns the mailboxes to load for the others.
    pub(in crate::shard) fn take_samples(&mut self) -> (Vec<Sample>, Vec<UserId>) {
        (std::mem::take(&mut self.probes.samples), self.probes.waiting.keys().cloned().collect())
    }

    /// Finishes the probes of a mailbox that is in memory, or does not exist.
    pub(super) fn sample(&mut self, owner: &UserId) {
        let Some(waiting) = self.probes.waiting.remove(owner) else { return };
        let hash = self.mailbox(owner).map(digest_without_paged_rows);
        let sample = |(probe, index)| Sample { probe, index, owner: owner.clone(), hash };
        self.probes.samples.extend(waiting.into_iter().map(sample));
    }
}
