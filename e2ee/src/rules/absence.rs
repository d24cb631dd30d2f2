//! Absence: this device's own evidence that it was away for long enough to miss additions to groups.
//!
//! A node can claim a gap and any time. So all times here are those of the device's own clock.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Rules;

/// Shortest time without a connection that counts as an absence. The members of the groups must be
/// known within the same time after the return.
const ABSENCE_MIN: Duration = Duration::from_secs(7 * 24 * 60 * 60);
/// Precision of [`Absence::contact_at`], which saves most writes.
const CONTACT_PRECISION: Duration = Duration::from_secs(60 * 60);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Absence {
    /// Time at which this device was last connected.
    contact_at: Option<Duration>,
    /// End of the last absence.
    returned_at: Duration,
    /// Whether this device has yet to learn if it has missed events in that absence.
    pub(super) awaits_gap: bool,
    /// Groups whose members this device has not loaded since it has missed events in that absence.
    pub(super) unlisted: BTreeSet<String>,
}

impl Rules {
    /// Records that this device has a connection. Call it before [`Rules::delivery_starts`], and at
    /// least once a day while the connection lasts.
    ///
    /// `own_time` must come from the clock of this device, without any correction by a node.
    pub fn connected_at(&mut self, own_time: Duration) {
        let absence = &mut self.watch.absence;
        if absence.contact_at.is_some_and(|at| own_time.saturating_sub(at) >= ABSENCE_MIN) {
            (absence.returned_at, absence.awaits_gap) = (own_time, true);
        } else if own_time.abs_diff(absence.returned_at) >= ABSENCE_MIN {
            absence.awaits_gap = false;
            absence.unlisted.clear();
        }
        if absence.contact_at.is_none_or(|at| own_time.abs_diff(at) >= CONTACT_PRECISION) {
            absence.contact_at = Some(own_time);
        }
    }

    /// Returns a group that can have got members during an absence of this device. Load its
    /// members, and pass them to [`Rules::learn_members_after_absence`].
    #[must_use]
    pub fn group_after_absence(&self) -> Option<String> {
        self.watch.absence.unlisted.first().cloned()
    }

    /// Takes the members of a [`Rules::group_after_absence`]. A later warning about one of them
    /// has [`while_away`](super::ReaderWarning::while_away).
    pub fn learn_members_after_absence(&mut self, conv: &str, users: &[String]) {
        if self.watch.absence.unlisted.remove(conv) {
            self.watch.joined_while_away(conv, users);
        }
    }

    /// Follows a delivery that has skipped events.
    pub(super) fn note_gap(&mut self) {
        if std::mem::take(&mut self.watch.absence.awaits_gap) {
            self.watch.absence.unlisted = self.watch.known_groups().cloned().collect();
        }
    }
}
