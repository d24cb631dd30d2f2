//! Former members: users whose copies of the group's messages an erasure must still reach.

use std::collections::BTreeMap;

use super::{Group, Roster};
use crate::ids::{Seq, UserId};
use crate::message::group::News;

/// Maximum number of former members that a group remembers.
const FORMER_MAX: usize = 1_024;

/// Former members, with the entries with which they joined and left.
pub type FormerMembers = BTreeMap<UserId, (Seq, Seq)>;

impl Group {
    /// Returns the members who were in the group before entry `seq`.
    pub(crate) fn roster_at(&mut self, seq: Seq) -> Roster {
        let all = self.roster();
        if self.joined.values().all(|joined| *joined < seq) {
            return all;
        }
        let was_there = |user: &&UserId| self.joined.get(*user).is_some_and(|from| *from < seq);
        let lists = all.iter().map(|(shard, members)| {
            let members: Vec<UserId> = members.iter().filter(was_there).cloned().collect();
            (*shard, members.into())
        });
        lists.filter(|(_, members): &(_, std::sync::Arc<[UserId]>)| !members.is_empty()).collect()
    }

    /// Returns the former members who left after entry `seq`, whenever they had joined.
    pub(crate) fn left_after(&self, seq: Seq) -> impl Iterator<Item = &UserId> {
        self.former.iter().filter(move |(_, (_, to))| seq < *to).map(|(user, _)| user)
    }

    /// Returns whether a present or former member was in the group at entry `seq`.
    pub(crate) fn had_member_at(&self, user: &UserId, seq: Seq) -> bool {
        self.joined.get(user).is_some_and(|from| *from < seq)
            || self.former.get(user).is_some_and(|(from, to)| *from < seq && seq < *to)
    }

    /// Records the members that leave with entry `seq`. `low` is the newest dropped entry of the
    /// group's log.
    pub(crate) fn remember_leaving(&mut self, by: &UserId, news: &News, seq: Seq, low: Seq) {
        let gone = match news {
            News::Removed(users) => users.as_slice(),
            News::Left => std::slice::from_ref(by),
            _ => return,
        };
        for user in gone {
            let from = self.joined.get(user).copied().unwrap_or_default();
            // The user may have copies from an earlier stay.
            let from = self.former.get(user).map_or(from, |(first, _)| from.min(*first));
            self.former.insert(user.clone(), (from, seq));
        }
        self.former.retain(|_, (_, to)| *to > low);
        while self.former.len() > FORMER_MAX {
            let first = self.former.iter().min_by_key(|(_, (_, to))| *to);
            let Some(user) = first.map(|(user, _)| user.clone()) else { return };
            self.former.remove(&user);
        }
        self.bots.retain(|bot, _| self.members.contains_key(bot) || self.former.contains_key(bot));
    }

    /// Returns the former members.
    #[must_use]
    pub const fn former(&self) -> &FormerMembers {
        self.former.entries()
    }

    /// Restores the former members from a checkpoint.
    pub(crate) fn restore_former(&mut self, former: FormerMembers) {
        self.former = former.into();
    }
}
