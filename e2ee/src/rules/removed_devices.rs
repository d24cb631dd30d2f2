//! Removed devices: the end of the messages of a key that its chain has removed.
//!
//! Messages from before a removal can arrive after it. So the key counts until this device has seen
//! the removal, and has then read its log to the end.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Incoming, Rules};
use crate::chain::{Change, Entry};
use crate::keys::PublicKey;

/// Time for the messages that are on their way to a connected device.
const ON_THE_WAY: Duration = Duration::from_secs(5);
/// Time by which the clock of a node can be ahead of this device's reading.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(60);

impl Rules {
    /// Records that all waiting events have arrived. Call it for the event `caught_up`.
    pub fn caught_up(&mut self, now: Duration) {
        self.live_since = Some(now);
        self.log.caught_up(now);
        self.watch.absence.awaits_gap = false;
        self.leaving.clear();
    }

    /// Records that events can wait on the nodes. Call it when a connection begins or ends.
    pub const fn disconnected(&mut self) {
        self.live_since = None;
    }

    /// Notes the removals that the expected chain of a user has, and `before` lacks.
    pub(super) fn note_removals(&mut self, user: &str, before: &[String], now: Duration) {
        let (known, all) = (removed_keys(before), removed_keys(self.known_chain(user)));
        self.leaving.extend(all.difference(&known).map(|key| (leaving_name(user, key), now)));
    }

    /// Returns whether a message of a removed key can be from before the removal.
    pub(super) fn is_before_removal(&self, key: &PublicKey, incoming: &Incoming<'_>) -> bool {
        let key = key.to_string();
        let seen = self.leaving.get(&leaving_name(incoming.from, &key));
        // The records of older versions name no user.
        seen.or_else(|| self.leaving.get(&key)).is_some_and(|seen| {
            let is_late = self.live_since.is_some() && incoming.received > *seen + ON_THE_WAY;
            incoming.at < *seen + CLOCK_TOLERANCE && !is_late
        })
    }
}

/// Returns the name of a user's key in [`Rules::leaving`].
pub(super) fn leaving_name(user: &str, key: &str) -> String {
    format!("{user}/{key}")
}

/// Returns the keys that verified entries have removed.
pub(super) fn removed_keys(entries: &[String]) -> BTreeSet<String> {
    let (mut keys, mut removed) = (BTreeMap::new(), BTreeSet::new());
    for entry in entries.iter().filter_map(|entry| Entry::parse(entry)) {
        match entry.change {
            Change::Add(device, key) => drop(keys.insert(device, key.to_string())),
            Change::Remove(device) => removed.extend(keys.remove(&device)),
        }
    }
    removed
}
