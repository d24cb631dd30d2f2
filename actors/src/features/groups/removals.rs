//! Removals: the times at which members were removed. An earlier invitation does not admit them.

use std::collections::VecDeque;

use super::Group;
use super::access::REMOVED_MAX;
use crate::ids::{Timestamp, UserId};
use crate::message::Refusal;
use crate::message::group::News;

/// Removed users with the time of their removal, the newest last.
pub(crate) type Removals = VecDeque<(UserId, Timestamp)>;

impl Group {
    /// Returns the removals, to store them.
    #[must_use]
    pub(crate) const fn removals(&self) -> &Removals {
        self.removals.items()
    }

    /// Restores the removals from a checkpoint.
    pub(crate) fn restore_removals(&mut self, removals: Removals) {
        self.removals = removals.into_iter().collect();
    }

    /// Records the members that a change removes, and forgets the users that it adds.
    pub(crate) fn update_removals(&mut self, news: &News, at: Timestamp) {
        match news {
            News::Removed(users) => self.record_removals(users, at),
            News::Added { users, .. } => self.removals.retain(|(user, _)| !users.contains(user)),
            _ => {}
        }
    }

    /// Closes the present link and invitations to a member whom an operator removes.
    pub(crate) fn record_expulsion(&mut self, user: &UserId, at: Timestamp) {
        if self.has(user) {
            self.access.removed(std::slice::from_ref(user));
            self.record_removals(std::slice::from_ref(user), at);
        }
    }

    /// Refuses a user who was removed after the creation of an invitation.
    pub(super) fn check_invited(
        &self,
        user: &UserId,
        invited_at: Timestamp,
    ) -> Result<(), Refusal> {
        let is_removed = self.removals.iter().any(|(one, at)| one == user && *at >= invited_at);
        if is_removed { Err(Refusal::Removed) } else { Ok(()) }
    }

    fn record_removals(&mut self, users: &[UserId], at: Timestamp) {
        users.iter().for_each(|user| self.removals.push_back((user.clone(), at)));
        self.removals.keep_newest(REMOVED_MAX);
    }
}
