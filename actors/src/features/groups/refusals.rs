//! Refusals: the newest messages that a group has refused. Such a message stays refused after its
//! sender gets access. Otherwise a retry could overtake the sender's later messages.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::tracked_queue::TrackedQueue;

/// Maximum number of refused messages that a group remembers. More than a session can have in
/// flight.
const REFUSED_MAX: usize = 512;

/// Hashes of the messages refused because their sender was not a member, and inverted hashes of
/// those refused because only admins can post. The newest is last, but old heads and
/// digests have it first.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Refusals(pub(super) TrackedQueue<u128>);

impl Refusals {
    pub(super) fn contains(&self, hash: u128) -> bool {
        self.0.contains(&hash)
    }

    pub(super) fn add(&mut self, hash: u128) {
        self.0.push_back(hash);
        self.0.keep_newest(REFUSED_MAX);
    }
}

impl Serialize for Refusals {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.0.iter().rev())
    }
}

impl<'de> Deserialize<'de> for Refusals {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self(Vec::deserialize(deserializer)?.into_iter().rev().collect()))
    }
}
