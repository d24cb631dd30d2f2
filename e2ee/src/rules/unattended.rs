//! Unattended devices: limits for a program that can send and get any number of messages.
//!
//! Each change copies and compares the state, so its size must not grow with the traffic.

use std::collections::BTreeMap;

use super::Rules;

/// Number of recent messages that the device can open again, or hand out to others.
const RECENT_MAX: usize = 500;

impl Rules {
    /// Deletes the records of the oldest messages beyond the limit, and all lines for a backup.
    pub(crate) fn trim(&mut self) {
        while self.messages.len() > RECENT_MAX {
            // A message without an answer of the cluster must be repeated with the same bytes.
            let stored = self.messages.iter().filter(|(_, kept)| kept.sent.is_none());
            let oldest = stored.min_by_key(|(_, kept)| &kept.mid).map(|(key, _)| key.clone());
            let Some(oldest) = oldest else { break };
            self.messages.remove(&oldest);
        }
        let earlier = &mut self.earlier;
        keep_last(&mut earlier.missing);
        keep_last(&mut earlier.contents);
        keep_last(&mut earlier.files);
        keep_last(&mut earlier.erased);
        keep_last(&mut earlier.requests);
        keep_last(&mut earlier.answered);
        self.backup.unsaved.clear();
    }
}

fn keep_last<T>(records: &mut BTreeMap<String, T>) {
    while records.len() > RECENT_MAX {
        records.pop_first();
    }
}
