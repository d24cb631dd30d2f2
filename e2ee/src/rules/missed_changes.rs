//! Missed changes: one request for an unreadable silent message that can be a timer or a repeated edit.
//!
//! From outside, these look like the requests and answers of the encryption, which nobody sends again.
//!
//! Promises  that two devices which cannot read each other's requests stop asking.

use std::time::Duration;

use super::kinds::SILENT;
use super::{Approval, Incoming, Rules};

/// Kinds that are still of use when the answer arrives.
pub(super) const CHANGES: [&str; 2] = [".timer", ".edit"];

impl Rules {
    /// Asks once for an unreadable message of the kind `.mls` that [`Rules::ask_for_silent`] has
    /// left out. Asks for none that is newer than the arrival of the first one.
    pub fn ask_once(&mut self, incoming: &Incoming<'_>, now: Duration) {
        let is_later = self.earlier.first_unreadable.is_some_and(|first| incoming.at > first);
        // An invitation is for other devices.
        let is_content = incoming.kind == SILENT && !incoming.body.contains(' ');
        if is_later || !is_content || incoming.from == self.user || self.is_awaited(incoming.mid) {
            return;
        }
        // A device that waits for its approval sends no requests.
        if self.approval() == Approval::Active {
            self.earlier.first_unreadable.get_or_insert(now.max(incoming.at));
        }
        self.add_missing(incoming, None, now);
        if let Some(missing) = self.earlier.missing.get_mut(incoming.mid) {
            (missing.is_once, missing.stays) = (true, false);
        }
    }
}
