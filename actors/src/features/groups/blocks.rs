//! Blocks in a group: the users from whom each member's progress is hidden.
//!
//! Each receipt of a member carries that member's block list. So the group has the list that
//! belongs to the progress, and blocking needs no envelope to each group.

use std::collections::BTreeMap;

use super::Group;
use crate::ids::UserId;
use crate::message::privacy::BlockList;

/// Block lists of the members who have one. Since level 3.
pub type Blocks = BTreeMap<UserId, BlockList>;

impl Group {
    /// Returns the block lists, to store them.
    #[must_use]
    pub const fn blocks(&self) -> &Blocks {
        &self.blocks
    }

    /// Restores the block lists from a checkpoint.
    pub fn restore_blocks(&mut self, blocks: Blocks) {
        self.blocks = blocks;
    }

    /// Replaces the block list of a member.
    pub fn set_block_list(&mut self, member: &UserId, list: Option<BlockList>) {
        match list.filter(|_| self.has(member)) {
            Some(list) => self.blocks.insert(member.clone(), list),
            None => self.blocks.remove(member),
        };
    }

    /// Returns whether any member has blocked a user.
    pub(super) fn is_blocked(&self, user: &UserId) -> bool {
        self.blocks.values().any(|list| list.contains(user))
    }
}
