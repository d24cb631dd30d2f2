//! Logs: events in each user's log as received by the devices, and the progress of each device.

use std::collections::BTreeMap;

use super::sent_message_index::MessagePosition;

/// Entry number `n` of a user's log, with the time at which a device received it.
#[derive(Clone, Copy)]
pub(super) struct Place {
    pub(super) user: usize,
    pub(super) n: u64,
    pub(super) at: u64,
}

/// Event with numbers and hashes instead of texts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Seen {
    Message {
        from: usize,
        position: MessagePosition,
        cid: u64,
        body: u64,
    },
    /// Message to a group.
    Post {
        group: usize,
        from: usize,
        position: MessagePosition,
        cid: u64,
        body: u64,
    },
    /// Change of a group, with the hash of its content.
    Change {
        group: usize,
        seq: u64,
        change: u64,
    },
    Sent {
        to: usize,
        position: MessagePosition,
        cid: u64,
    },
    Receipt {
        to: usize,
        delivered: u64,
        read: u64,
    },
    /// Event that only takes a number.
    Other,
    Expired {
        to: usize,
        position: MessagePosition,
    },
}

/// Entry of a log.
pub(super) struct Entry {
    /// Time of the first reception by any device.
    pub(super) at: u64,
    pub(super) seen: Seen,
}

/// Log of one user, combined from all devices.
#[derive(Default)]
pub(super) struct Log {
    epoch: Option<String>,
    pub(super) devices: BTreeMap<String, Device>,
    pub(super) entries: BTreeMap<u64, Entry>,
}

/// Progress of one device.
#[derive(Default)]
pub(super) struct Device {
    /// Whether the run lists the device. A listed device must receive all entries.
    pub(super) listed: bool,
    attached: bool,
    /// Number of the last received entry, or of the last entry before the current socket.
    last: u64,
    /// Highest entry number so far.
    highest: u64,
    pub(super) seen: Ranges,
    /// Acknowledged entry numbers with their times, both ascending.
    acks: Vec<(u64, u64)>,
}

/// Result of recording an event.
pub(super) struct Took {
    /// Whether the device receives this entry for the first time.
    pub(super) fresh: bool,
    /// Whether the device had already passed this number.
    pub(super) repeated: bool,
    /// Last entry before a gap, if there is a gap.
    pub(super) gap_after: Option<u64>,
    /// Whether a different event has the same number.
    pub(super) disagrees: bool,
}

impl Log {
    pub(super) fn device(&mut self, name: &str) -> &mut Device {
        self.devices.entry(name.to_owned()).or_default()
    }

    /// Records a socket that resumes after `n`. Returns whether the log restarted, and the device's
    /// last entry if the socket skips others.
    pub(super) fn attach(&mut self, device: &str, epoch: &str, n: u64) -> (bool, Option<u64>) {
        let restarted = self.epoch.as_deref().is_some_and(|known| known != epoch);
        if restarted || self.epoch.is_none() {
            self.epoch = Some(epoch.to_owned());
        }
        let device = self.device(device);
        let had = device.highest;
        let gap = device.attached && !restarted && n > had;
        (device.attached, device.last) = (true, n);
        device.highest = n.max(had);
        (restarted, gap.then_some(had))
    }

    /// Records an event on a device.
    pub(super) fn take(&mut self, device: &str, n: u64, at: u64, seen: Seen) -> Took {
        let device = self.device(device);
        let repeated = n <= device.highest;
        let gap = !repeated && n > device.last.saturating_add(1);
        let gap_after = gap.then_some(device.last);
        device.last = n.max(device.last);
        device.highest = n.max(device.highest);
        let fresh = device.seen.insert(n);
        let disagrees = self.entries.entry(n).or_insert(Entry { at, seen }).seen != seen;
        Took { fresh, repeated, gap_after, disagrees }
    }
}

impl Device {
    pub(super) fn ack(&mut self, n: u64, at: u64) {
        if self.acks.last().is_none_or(|(last, _)| n > *last) {
            self.acks.push((n, at));
        }
    }

    /// Returns the time at which the device acknowledged `n`, if the device has received `n`.
    pub(super) fn acked_at(&self, n: u64) -> Option<u64> {
        let first = self.acks.partition_point(|(acked, _)| *acked < n);
        self.acks.get(first).filter(|_| self.seen.contains(n)).map(|(_, at)| *at)
    }
}

/// Set of mostly consecutive numbers: first and last number of each range.
#[derive(Default)]
pub(super) struct Ranges(BTreeMap<u64, u64>);

impl Ranges {
    pub(super) fn contains(&self, n: u64) -> bool {
        self.0.range(..=n).next_back().is_some_and(|(_, last)| n <= *last)
    }

    /// Adds a number. Returns whether the number is new.
    pub(super) fn insert(&mut self, n: u64) -> bool {
        if self.contains(n) {
            return false;
        }
        let next = n.checked_add(1).and_then(|next| self.0.remove(&next));
        let last = next.unwrap_or(n);
        match self.0.range_mut(..n).next_back() {
            Some((_, before)) if *before + 1 == n => *before = last,
            _ => {
                self.0.insert(n, last);
            }
        }
        true
    }

    /// Returns the missing ranges between 1 and the highest number.
    pub(super) fn holes(&self) -> impl Iterator<Item = (u64, u64)> {
        let before = std::iter::once(0).chain(self.0.values().copied());
        let between = before.zip(self.0.keys());
        let between =
            between.map(|(before, first)| (before.saturating_add(1), first.saturating_sub(1)));
        between.filter(|(first, last)| first <= last)
    }
}
