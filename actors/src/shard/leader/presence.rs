//! Presence privacy: limits online status and last-seen time to permitted users.

use std::time::Duration;

use super::ConnectedDevice;
use crate::ids::{DeviceId, Timestamp, UserId, millis};
use crate::mailbox::devices::last_seen::Terms;
use crate::mailbox::rules::Mailbox;
use crate::packet::Presence;
use crate::user::attention::Attention;

/// Returns the presence of a mailbox's owner as shown to user `by`. If `by` may not see the owner,
/// the result is the same as for a user who was never online. The permission is checked for every
/// reply and event.
#[must_use]
pub(crate) fn presence_of(owner: &Mailbox, terms: &Terms, by: &UserId, online: bool) -> Presence {
    if owner.shows_itself_to(by) {
        Presence { online, last_seen: owner.last_seen(terms) }
    } else {
        Presence::default()
    }
}

/// Returns the last-seen time of a user with connected devices. A device that is left alone counts
/// as seen when its attention ended, although its socket stays open.
pub(in crate::shard) fn last_attended(
    owner: &Mailbox,
    terms: &Terms,
    connected: &[ConnectedDevice],
    wall: Timestamp,
) -> Option<Timestamp> {
    let seen = |id: &DeviceId| match connected.iter().find(|(device, _)| device == id) {
        // Whole seconds keep the time equal in repeated reports.
        Some((_, Attention::Unattended(time))) => {
            Some(Timestamp(wall.0.saturating_sub(millis(*time)) / 1_000 * 1_000))
        }
        _ => owner.device(id).map(|device| terms.seen(device)),
    };
    owner.devices().iter().filter_map(|it| seen(&it.device)).max()
}

/// Returns whether a user was probably online a moment ago, judged by the last recorded client
/// activity.
#[must_use]
pub(crate) fn was_there_lately(owner: &Mailbox, terms: &Terms, wall: Timestamp) -> bool {
    /// Maximum age of the last activity. Activity is recorded every 30 s and committed a little
    /// later. A time far in the future comes from a clock that was ahead.
    const SIGNS: Duration = Duration::from_secs(45);
    owner.last_seen(terms).is_some_and(|seen| wall.distance(seen) < SIGNS)
}
