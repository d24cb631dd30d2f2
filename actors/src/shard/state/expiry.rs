//! Expiry: finds the mailboxes that have something to expire.

use std::ops::Bound;

use super::{ColdMailbox, Slot, State};
use crate::ids::UserId;

impl State {
    /// Returns at most `most` users after `after` whose mailboxes have something to expire. A few
    /// mailboxes whose due time is unknown are included. The second value is the last user
    /// examined, or `None` at the end.
    #[must_use]
    pub fn due(&self, after: Option<&UserId>, most: usize) -> (Vec<UserId>, Option<UserId>) {
        const UNKNOWN_MAX: usize = 4;
        let (policy, clock) = (self.head.policy, self.head.clock.cautious());
        let start = after.map_or(Bound::Unbounded, Bound::Excluded);
        let (mut due, mut unknown) = (Vec::new(), 0);
        for (user, slot) in self.slots.range::<UserId, _>((start, Bound::Unbounded)) {
            let at = match slot {
                Slot::Warm(warm) => warm.mailbox.due(policy),
                Slot::Cold(ColdMailbox { due: Some(due), .. }) => *due,
                Slot::Cold(ColdMailbox { due: None, .. }) => {
                    unknown += 1;
                    Some(clock)
                }
            };
            if at.is_some_and(|at| at <= clock) {
                due.push(user.clone());
            }
            if due.len() >= most || unknown >= UNKNOWN_MAX {
                return (due, Some(user.clone()));
            }
        }
        (due, None)
    }
}
