//! Bots in a group: members that count for no receipt.
//!
//! The mailbox of a bot reports itself when it learns of its addition, so commands to a group name
//! all members alike.

use std::collections::BTreeMap;

use super::Group;
use crate::ids::UserId;
use crate::message::bots::BotAccess;
use crate::migration;

/// Bots among the members and the former members.
pub(crate) type GroupBots = BTreeMap<UserId, BotAccess>;

impl Group {
    /// Returns the bots, to store them.
    #[must_use]
    pub(crate) const fn bots(&self) -> &GroupBots {
        &self.bots
    }

    /// Restores the bots from a checkpoint.
    pub(crate) fn restore_bots(&mut self, bots: GroupBots) {
        self.bots = bots;
    }

    /// Records that a member is a bot. Its report can arrive after it has left.
    pub(crate) fn mark_bot(&mut self, user: &UserId, access: BotAccess, level: u8) {
        if let Some(member) = self.members.get(user) {
            self.index.leave(user, member.at);
            self.bots.insert(user.clone(), access);
        } else if migration::erases_for_later_members(level) && self.former.contains_key(user) {
            self.bots.insert(user.clone(), access);
        }
    }

    /// Returns whether a present or former member is a bot that only writes.
    #[must_use]
    pub(crate) fn is_writer(&self, user: &UserId) -> bool {
        self.bots.get(user) == Some(&BotAccess::Write)
    }

    pub(super) fn is_bot(&self, user: &UserId) -> bool {
        self.bots.contains_key(user)
    }
}
