//! Expiry: finds the mailboxes that need work because time has passed, in the schedule.

use super::State;
use crate::codec::BadBytes;
use crate::ids::UserId;
use crate::mailbox::change::Change;
use crate::mailbox::checkpoint::Pair;
use crate::mailbox::devices::last_seen::Terms;

impl State {
    /// Adds the schedule of its checkpoint to a restored state.
    pub fn restore_schedule(&mut self, segments: &[Pair]) -> Result<(), BadBytes> {
        self.schedule.restore(segments)?;
        self.schedule.forget_old(self.head.clock.wall);
        Ok(())
    }

    /// Returns at most `most` users whose mailboxes need `Change::Expire`: they have something to
    /// expire, or an attachment of an outdated term. A few mailboxes whose due time is unknown are
    /// included.
    pub fn due(&mut self, most: usize) -> Vec<UserId> {
        const UNKNOWN_MAX: usize = 16;
        self.refresh_changed();
        let clock = self.head.clock.cautious();
        let mut due: Vec<_> = self.schedule.expiries.up_to(clock).take(most).cloned().collect();
        if let Some(term) = self.head.terms.outdated() {
            due.extend(self.schedule.terms.up_to(term).take(most).cloned());
        }
        due.extend(self.schedule.unknown().take(UNKNOWN_MAX).cloned());
        due.truncate(most);
        due
    }

    /// Returns the users after `after` who may have recent unacknowledged messages, in order.
    /// Changes since `refresh_changed` can be missing.
    pub(crate) fn unacknowledged_after(
        &self,
        after: Option<&UserId>,
    ) -> impl Iterator<Item = &UserId> {
        let first = self.schedule.next_unacknowledged(after);
        std::iter::successors(first, |user| self.schedule.next_unacknowledged(Some(user)))
    }

    /// The times of the terms in which devices have attached.
    #[must_use]
    pub const fn terms(&self) -> &Terms {
        &self.head.terms
    }

    /// Applies the part of a change that needs the terms.
    pub(super) fn apply_terms(&mut self, user: &UserId, change: &Change) {
        let (now, term) = (self.now(), self.applied_term);
        match change {
            Change::Attach(device) => {
                self.head.terms.add(term, now.wall);
                if let Some(mailbox) = self.touch(user) {
                    mailbox.attach(device, term, now);
                }
            }
            // These changes remove devices that were not seen for a long time.
            Change::Expire | Change::LogIn { .. } => {
                let terms = self.head.terms.clone();
                if let Some(mailbox) = self.touch(user) {
                    mailbox.update_seen(&terms, Some(term));
                }
            }
            _ => {}
        }
    }
}
