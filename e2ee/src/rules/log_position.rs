//! Log position: notices events that the nodes have deleted before this device got them.
//!
//! Invitations can be among them. The nodes keep copies of these for as long as a message needs them.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Incoming, KEPT, Rules};
use crate::body::Body;
use crate::mls::CLOCK_TOLERANCE;
use crate::streams::{GroupName, can_send_in};

/// Precision of [`LogPosition::read_at`], which saves a write at most connections.
const READ_PRECISION: Duration = Duration::from_secs(60 * 60);
/// Time after an absence in which a message can need an invitation from it: the life of a key
/// generation, and a day.
const NEEDED_FOR: Duration = Duration::from_secs(8 * 24 * 60 * 60);
/// Number of remembered searches. Any sender can invent groups.
const SEARCHED_MAX: usize = 256;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct LogPosition {
    /// Epoch of the log. Missing before the first connection.
    pub(super) epoch: Option<String>,
    /// Number of the newest message that this device has got, or of a later event.
    pub(super) n: u64,
    /// Time at which this device has last read the log to its end.
    pub(super) read_at: Duration,
    /// Time at which delivery has last skipped events.
    pub(super) skipped_at: Option<Duration>,
    /// Time up to which erasures can have left the log before this device got them.
    pub(super) lost_at: Option<Duration>,
    /// Position before skipped events that the application does not know of.
    pub(super) gap_after: Option<u64>,
    /// Times of the searches among the kept invitations, by MLS group.
    pub(super) searched: BTreeMap<String, Duration>,
}

impl Rules {
    /// Takes the position `n` after which delivery starts. Call it for each connection.
    ///
    /// A device that logs in without a position gets no reason `trimmed`, so the numbers decide.
    pub fn delivery_starts(&mut self, epoch: &str, n: u64, now: Duration) {
        // A renewed log keeps its numbers, and can have dropped events that this device has never seen.
        if self.log.epoch.as_deref().is_some_and(|old| old != epoch) && n > self.log.n {
            self.missed_events();
        }
        let log = &mut self.log;
        if log.epoch.as_deref() != Some(epoch) {
            if log.epoch.is_some() {
                self.roles.restored_at = now;
            }
            self.roles.forget();
            (log.epoch, log.n, log.gap_after) = (Some(epoch.to_owned()), 0, None);
        } else if n > log.n {
            log.gap_after.get_or_insert(log.n);
            self.roles.doubt();
        }
        if n > log.n {
            (log.n, log.skipped_at) = (n, Some(now));
            self.note_gap();
        }
    }

    /// Records the number of an event. Call it at least for each message, and for `caught_up`.
    pub fn delivered(&mut self, n: u64) {
        self.log.n = self.log.n.max(n);
    }

    /// Returns the position after which events can be missing, for `GET /v1/trimmed`.
    #[must_use]
    pub const fn gap_after(&self) -> Option<u64> {
        self.log.gap_after
    }

    /// Records that the application knows the messages that are missing after [`Rules::gap_after`].
    pub const fn gap_reported(&mut self) {
        self.log.gap_after = None;
    }

    /// Records that the nodes have deleted skipped events. Erasures can be among them, so this device
    /// hands out no earlier message anymore.
    pub fn events_lost(&mut self) {
        self.log.lost_at = self.log.lost_at.max(self.log.skipped_at);
        self.earlier.own_device_arrived();
        self.roles.forget();
    }

    /// Returns whether events can wait on the nodes, such as the erasure of a requested message.
    pub(super) const fn is_behind(&self) -> bool {
        self.log.epoch.is_some() && self.live_since.is_none()
    }

    /// Returns the MLS group of a message if its invitation can be among the deleted events.
    ///
    /// Before the message, [open](Rules::open) the kept invitations of its conversation with that
    /// [`Rules::group_of_invitation`], the oldest first. Then call [`Rules::searched_invitations`].
    #[must_use]
    pub fn lacks_invitation(&self, incoming: &Incoming<'_>) -> Option<String> {
        self.log.skipped_at.filter(|skipped| incoming.at < *skipped + NEEDED_FOR)?;
        let body = Body::parse(incoming.body).filter(|_| !incoming.body.contains(' '))?;
        let group = body.group()?;
        let is_its_group = can_send_in(incoming.conv, incoming.from, &self.user)
            && self.can_be_in(incoming, GroupName::parse(&group)?.stream);
        // A new device has no package that an older invitation can name.
        let can_be_invited =
            self.packages.values().any(|keys| keys.made_at <= incoming.at + CLOCK_TOLERANCE);
        let is_known = self.groups.contains_key(&group) || self.log.searched.contains_key(&group);
        (is_its_group && can_be_invited && !is_known).then_some(group)
    }

    /// Returns the MLS group to which a body claims to invite.
    #[must_use]
    pub fn group_of_invitation(body: &str) -> Option<String> {
        Body::parse(body).filter(|_| body.contains(' '))?.group()
    }

    /// Records the end of the search for the invitation to an MLS group.
    pub fn searched_invitations(&mut self, group: &str, now: Duration) {
        let searched = &mut self.log.searched;
        searched.insert(group.to_owned(), now);
        if searched.len() > SEARCHED_MAX {
            let oldest = searched.iter().min_by_key(|(_, at)| **at).map(|(id, _)| id.clone());
            searched.retain(|id, _| Some(id) != oldest.as_ref());
        }
    }

    /// Returns the time up to which this device has got all events.
    pub(super) fn read_until(&self, now: Duration) -> Duration {
        if self.live_since.is_some() { now } else { self.log.read_at.min(now) }
    }

    pub(super) fn delete_old_searches(&mut self, now: Duration) {
        let read_until = self.read_until(now);
        self.log.skipped_at.take_if(|at| read_until.saturating_sub(*at) > KEPT);
        self.log.searched.retain(|_, at| now.saturating_sub(*at) <= KEPT);
    }
}

impl LogPosition {
    pub(super) fn caught_up(&mut self, now: Duration) {
        if now.abs_diff(self.read_at) >= READ_PRECISION {
            self.read_at = now;
        }
    }
}
