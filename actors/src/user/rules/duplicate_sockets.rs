//! Duplicate sockets: decides which of two sockets of one device stays open.

use super::Attachment;
use crate::packet::Start;

/// Returns whether the attached session stays when another session of its device attaches.
///
/// Of two sessions of one gateway process, the one with the higher count stays. Between gateways,
/// the session whose socket was opened later should stay, but their clocks may differ. The
/// attached session therefore stays only if its time is later and one of these holds:
///
/// - The times differ by 2 s to 15 s. A smaller difference may be a clock error. A larger one must
///   be, because no client logs in that late.
/// - The new session only continues after a failover.
///
/// In all other cases the new session stays, so that a dead socket can always be replaced.
pub(super) fn stays(attached: &Attachment, new: &Attachment, start: Start) -> bool {
    /// Range of differences between two authentication times, in ms, in which the later socket
    /// stays open. Above the normal error of clocks, and below the longest wait of a session for
    /// its leader.
    const DECIDED_MS: std::ops::Range<u64> = 2_001..15_000;
    let boot = |a: &Attachment| (a.session.node, a.session.boot);
    if boot(attached) == boot(new) {
        return attached.session.count > new.session.count;
    }
    let goes_on = matches!(start, Start::Continue(_));
    let decided = DECIDED_MS.contains(&attached.since.0.abs_diff(new.since.0));
    (decided || goes_on) && (attached.since, attached.session) > (new.since, new.session)
}
