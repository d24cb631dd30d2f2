//! Upload quota rules: open uploads and daily bytes of each user.

use std::collections::BTreeMap;
use std::time::Duration;

use actors::files::UploadName;
use actors::ids::UserId;

/// Period of the byte limit, and lifetime of an upload without progress.
pub(super) const DAY: Duration = Duration::from_secs(86_400);
/// Time between two searches for users without recent uploads.
const SWEEP_EVERY: Duration = Duration::from_secs(3_600);
/// Minimum size at which a file counts, in bytes, so that the quota also limits their number.
pub(super) const FILE_COST_MIN: u64 = 16 << 10;

/// Returns the total up to which an account can begin an upload, if the disks have this room.
///
/// The limit falls as the disks fill, so it reaches the largest accounts first. However many they
/// are, room remains for the others. The first file of an account is left to the disks.
///
/// Source: Choudhury and Hahne, "Dynamic Queue Length Thresholds for Shared-Memory Packet
/// Switches".
pub(super) fn share_of_room(room: u64, upload: u64) -> u64 {
    room.saturating_mul(3).max(upload)
}

/// Uploads of all users through one node.
pub(super) struct Rules {
    open_max: usize,
    bytes_per_day: u64,
    users: BTreeMap<UserId, Usage>,
    swept: Duration,
}

/// Reason to refuse an upload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Refusal {
    TooManyOpen,
    /// The bytes fit after this time.
    DailyBytes(Duration),
}

/// End of an upload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    Completed,
    Cancelled,
    /// The stores have refused the start. An upload that they had before stays open.
    NotBegun,
}

#[derive(Default)]
struct Usage {
    /// Reserved and received bytes. Decreases continuously, by the daily limit in a day.
    bytes: u64,
    /// Time of the last decrease.
    at: Duration,
    open: BTreeMap<UploadName, OpenUpload>,
}

#[derive(Clone, Copy, Default)]
struct OpenUpload {
    /// Bytes that were added to the user's usage, at least `received`.
    charged: u64,
    received: u64,
    /// Time of the last request.
    used: Duration,
    /// Last time at which the stores were asked for the upload. `None` until they have it.
    checked: Option<Duration>,
}

impl Rules {
    pub(super) fn new(open_max: usize, bytes_per_day: u64) -> Self {
        Self { open_max, bytes_per_day, users: BTreeMap::new(), swept: Duration::ZERO }
    }

    /// Counts an upload as open, and reserves its missing bytes unless they are reserved already.
    pub(super) fn reserve(
        &mut self,
        user: &UserId,
        name: &UploadName,
        missing: u64,
        now: Duration,
    ) -> Result<(), Refusal> {
        self.sweep(now);
        let usage = self.users.entry(user.clone()).or_default();
        usage.advance(now, self.bytes_per_day);
        let known = usage.open.get(name).copied();
        if known.is_none() && usage.open.len() >= self.open_max {
            return Err(Refusal::TooManyOpen);
        }
        let upload = known.unwrap_or_default();
        let charged = (upload.received + missing).max(FILE_COST_MIN).max(upload.charged);
        usage.charge(charged - upload.charged, self.bytes_per_day)?;
        usage.open.insert(name.clone(), OpenUpload { charged, used: now, ..upload });
        Ok(())
    }

    /// Charges for keeping a file longer: its size for a whole `retention`. Returns the cost.
    pub(super) fn extend(
        &mut self,
        user: &UserId,
        size: u64,
        added: Duration,
        retention: Duration,
        now: Duration,
    ) -> Result<u64, Refusal> {
        self.sweep(now);
        // A file above a lowered limit can still be kept.
        let size = size.max(FILE_COST_MIN).min(self.bytes_per_day);
        let cost = (u128::from(size) * added.as_millis()).div_ceil(retention.as_millis());
        let cost = u64::try_from(cost).unwrap_or(size).min(size);
        let usage = self.users.entry(user.clone()).or_default();
        usage.advance(now, self.bytes_per_day);
        usage.charge(cost, self.bytes_per_day).map(|()| cost)
    }

    /// Returns the cost of a failed extension to the user.
    pub(super) fn refund(&mut self, user: &UserId, cost: u64) {
        if let Some(usage) = self.users.get_mut(user) {
            usage.bytes = usage.bytes.saturating_sub(cost);
        }
    }

    /// Records that the stores have an upload, and counts further received bytes.
    pub(super) fn receive(&mut self, user: &UserId, name: &UploadName, bytes: u64, now: Duration) {
        let Some(usage) = self.users.get_mut(user) else { return };
        let Some(upload) = usage.open.get_mut(name) else {
            usage.bytes += bytes;
            return;
        };
        let received = upload.received + bytes;
        let charged = upload.charged.max(received);
        usage.bytes += charged - upload.charged;
        *upload = OpenUpload { charged, received, used: now, checked: Some(now) };
    }

    /// Ends an upload, and returns its unused bytes to the user.
    pub(super) fn end(&mut self, user: &UserId, name: &UploadName, end: End) {
        let Some(usage) = self.users.get_mut(user) else { return };
        let Some(upload) = usage.open.get(name) else { return };
        let cost = match end {
            End::NotBegun if upload.checked.is_some() => return,
            End::NotBegun | End::Cancelled => upload.received,
            End::Completed => upload.received.max(FILE_COST_MIN),
        };
        usage.bytes = usage.bytes.saturating_sub(upload.charged - cost);
        usage.open.remove(name);
    }

    /// Returns open uploads that may have ended through another node. Each gets its turn.
    pub(super) fn next_checks(
        &mut self,
        user: &UserId,
        count: usize,
        now: Duration,
    ) -> Vec<UploadName> {
        let open = self.users.get_mut(user).into_iter().flat_map(|usage| &mut usage.open);
        let mut begun: Vec<_> = open.filter(|(_, upload)| upload.checked.is_some()).collect();
        begun.sort_by_key(|(_, upload)| upload.checked);
        begun.truncate(count);
        begun.iter_mut().for_each(|(_, upload)| upload.checked = Some(now));
        begun.into_iter().map(|(name, _)| name.clone()).collect()
    }

    fn sweep(&mut self, now: Duration) {
        if now >= self.swept + SWEEP_EVERY {
            self.swept = now;
            self.users.values_mut().for_each(|usage| usage.advance(now, self.bytes_per_day));
            self.users.retain(|_, usage| usage.bytes > 0 || !usage.open.is_empty());
        }
    }
}

impl Usage {
    fn charge(&mut self, cost: u64, bytes_per_day: u64) -> Result<(), Refusal> {
        let bytes = self.bytes + cost;
        if cost > 0 && bytes > bytes_per_day {
            let days = (bytes - bytes_per_day) as f64 / bytes_per_day as f64;
            return Err(Refusal::DailyBytes(DAY.mul_f64(days.min(1.0))));
        }
        self.bytes = bytes;
        Ok(())
    }

    /// Forgets old bytes and abandoned uploads.
    fn advance(&mut self, now: Duration, bytes_per_day: u64) {
        self.open.retain(|_, upload| now < upload.used + DAY);
        let passed = now.saturating_sub(self.at).as_millis();
        let forgotten = passed * u128::from(bytes_per_day) / DAY.as_millis();
        // Shorter times would be rounded down to nothing.
        if forgotten > 0 {
            self.bytes = self.bytes.saturating_sub(u64::try_from(forgotten).unwrap_or(u64::MAX));
            self.at = now;
        }
    }
}

#[cfg(test)]
mod tests {
    use actors::files::MediaKey;

    use super::*;

    const MIB: u64 = 1 << 20;
    const START: Duration = Duration::ZERO;

    fn setup() -> (Rules, UserId, [UploadName; 3]) {
        let ann = UserId::parse("ann").unwrap();
        let names = [1, 2, 3].map(|byte| MediaKey::of("cookie").upload(&ann, &[byte; 32], 1));
        (Rules::new(2, 4 * MIB), ann, names)
    }

    #[test]
    fn a_length_is_reserved_once_and_only_its_unused_part_returns() {
        let (mut rules, ann, [first, second, _]) = setup();
        rules.reserve(&ann, &first, 4 * MIB, START).unwrap();
        assert_eq!(rules.reserve(&ann, &second, MIB, START), Err(Refusal::DailyBytes(DAY / 4)));
        rules.receive(&ann, &first, 2 * MIB, START);
        rules.reserve(&ann, &first, 2 * MIB, START).unwrap();
        rules.end(&ann, &first, End::Cancelled);
        let whole = rules.reserve(&ann, &second, 4 * MIB, START);
        assert_eq!(whole, Err(Refusal::DailyBytes(DAY / 2)));
        rules.reserve(&ann, &second, 4 * MIB, DAY / 2).unwrap();
    }

    #[test]
    fn open_uploads_are_limited_checked_in_turn_and_forgotten_after_a_day() {
        let (mut rules, ann, [first, second, third]) = setup();
        for name in [&first, &second] {
            rules.reserve(&ann, name, 1, START).unwrap();
            assert!(!rules.next_checks(&ann, 9, START).contains(name), "the stores lack it yet");
            rules.receive(&ann, name, 0, START);
        }
        rules.end(&ann, &first, End::NotBegun);
        assert_eq!(rules.reserve(&ann, &third, 1, START), Err(Refusal::TooManyOpen));
        assert_ne!(rules.next_checks(&ann, 1, DAY / 2), rules.next_checks(&ann, 1, DAY / 2));
        rules.reserve(&UserId::parse("bob").unwrap(), &third, 1, DAY).unwrap();
        assert!(!rules.users.contains_key(&ann));
    }

    #[test]
    fn keeping_a_file_costs_the_added_part_of_its_retention() {
        let (mut rules, ann, [name, ..]) = setup();
        let mut keep =
            |mib: u64, days: u32| rules.extend(&ann, mib * MIB, DAY * days, DAY * 60, START);
        assert_eq!([keep(2, 30), keep(3, 60), keep(3, 0)], [Ok(MIB), Ok(3 * MIB), Ok(0)]);
        assert_eq!(keep(100, 60), Err(Refusal::DailyBytes(DAY)));
        assert!(rules.reserve(&ann, &name, MIB, START).is_err());
        rules.refund(&ann, MIB);
        rules.reserve(&ann, &name, MIB, START).unwrap();
    }

    #[test]
    fn the_number_of_empty_files_is_limited() {
        let (mut rules, ann, [name, ..]) = setup();
        for _ in 0..4 * MIB / FILE_COST_MIN {
            rules.reserve(&ann, &name, 0, START).unwrap();
            rules.end(&ann, &name, End::Completed);
        }
        assert!(rules.reserve(&ann, &name, 0, START).is_err());
    }
}
