//! Last-seen times: accurate to 30 seconds, without a write for an idle device.
//!
//! A mailbox stores when a device attaches and when it detaches, and nothing between. An attached
//! device has the Raft term of its attachment, and counts as seen at the newest entry of that term.
//! So a device whose leader has failed keeps about the time of the failure.
//!
//! | part | file in `shard/` |
//! |---|---|
//! | proposes attachments and their ends | `worker/presence/attachments.rs` |
//! | keeps the time of an idle shard recent | `leader/expiry.rs` |
//! | updates mailboxes before their term is forgotten | `state/expiry.rs` |
//!

use std::collections::VecDeque;
use std::num::NonZeroU64;

use serde::{Deserialize, Serialize};

use super::{Device, Devices};
use crate::codec;
use crate::features::{Features, Now, Part};
use crate::ids::{DeviceId, Timestamp};

/// Maximum number of terms that a shard remembers.
const TERMS_MAX: usize = 24;
/// Number of recent terms. Mailboxes with an older one get an update, while its time is still known.
const TERMS_RECENT: usize = 8;

/// Terms in which devices have attached, oldest first, each with the time of its newest entry.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Terms(VecDeque<(u64, Timestamp)>);

impl Terms {
    /// Adds the term of an attachment, unless it is known.
    pub fn add(&mut self, term: u64, wall: Timestamp) {
        if self.0.back().is_none_or(|(newest, _)| *newest < term) {
            self.0.push_back((term, wall));
        }
        if self.0.len() > TERMS_MAX {
            self.0.pop_front();
        }
    }

    /// Records the time of an entry.
    pub fn advance(&mut self, term: u64, wall: Timestamp) {
        if let Some((_, time)) = self.0.back_mut().filter(|(newest, _)| *newest == term) {
            *time = wall;
        }
    }

    /// Returns the newest term that should be in no mailbox any more.
    #[must_use]
    pub fn outdated(&self) -> Option<u64> {
        self.0.iter().nth_back(TERMS_RECENT).map(|(term, _)| *term)
    }

    /// Returns the last-seen time of a device. A forgotten term has the time of the next known one,
    /// so that no device expires early.
    #[must_use]
    pub fn seen(&self, device: &Device) -> Timestamp {
        let known = device.term.and_then(|own| self.0.iter().find(|(term, _)| *term >= own.get()));
        known.map_or(device.seen, |(_, time)| *time)
    }
}

/// Stored part with the attachments.
pub(in crate::features) const PART: Part = Part {
    is_used: |all| all.oldest_term().is_some(),
    save: |all, bytes| codec::append(bytes, &all.devices.attachments()),
    load: |all, bytes| {
        let terms: Vec<Option<NonZeroU64>> = codec::take_or_default(bytes)?;
        all.devices.0.iter_mut().zip(terms).for_each(|(device, term)| device.term = term);
        Ok(())
    },
};

impl Devices {
    /// Returns the term of each device. Empty if no device is attached.
    pub(crate) fn attachments(&self) -> Vec<Option<NonZeroU64>> {
        let terms = self.0.iter().map(|device| device.term);
        if terms.clone().any(|term| term.is_some()) { terms.collect() } else { Vec::new() }
    }
}

impl Features {
    /// Records that a device is attached to the leader of this term.
    pub(crate) fn attach(&mut self, device: &DeviceId, term: u64, now: Now) {
        if let Some(device) = self.devices.touch(device, now) {
            device.term = NonZeroU64::new(term);
        }
    }

    /// Ends the attachment of a device, whose last sign of life was at `seen`.
    pub(crate) fn detach(&mut self, device: &DeviceId, seen: Timestamp, now: Now) {
        if let Some(device) = self.devices.0.iter_mut().find(|known| known.id == *device) {
            (device.seen, device.term) = (device.seen.max(seen).min(now.wall), None);
        }
    }

    /// Copies the times of their terms into the devices. Ends all attachments but those of `current`.
    pub(crate) fn update_seen(&mut self, terms: &Terms, current: Option<u64>) {
        for device in &mut self.devices.0 {
            device.seen = terms.seen(device);
            device.term = device.term.filter(|term| Some(term.get()) == current);
        }
    }

    /// Returns the term of the oldest attachment.
    pub(crate) fn oldest_term(&self) -> Option<u64> {
        self.devices.iter().filter_map(|device| device.term).min().map(NonZeroU64::get)
    }

    /// Returns the time of the last activity of any device, or `None` without devices.
    pub(crate) fn last_seen(&self, terms: &Terms) -> Option<Timestamp> {
        self.devices.iter().map(|device| terms.seen(device)).max()
    }
}
