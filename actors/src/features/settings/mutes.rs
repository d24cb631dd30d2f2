//! Mutes: conversations about which the owner's browsers get no notifications.
//!
//! A browser must show each notification that it gets, so only the sender can leave one out.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::features::Features;
use crate::ids::{Conversation, GroupId, Timestamp};
use crate::message::Limit;
use crate::message::people::MUTES_MAX;

/// End of the mute of each muted conversation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Mutes(BTreeMap<Conversation, Timestamp>);

impl Mutes {
    pub(super) const NONE: Self = Self(BTreeMap::new());

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the mutes after these changes.
    pub(super) fn with(mut self, changes: Vec<(Conversation, Timestamp)>) -> Result<Self, Limit> {
        self.0.extend(changes);
        self.0.retain(|_, until| until.0 > 0);
        if self.0.len() > MUTES_MAX { Err(Limit::Mutes) } else { Ok(self) }
    }

    /// Returns the approximate memory size in bytes.
    pub(super) fn weight(&self) -> usize {
        self.0.len() * 2 * size_of::<(Conversation, Timestamp)>()
    }
}

/// Groups whose mute lets mentions and replies through, each with the end of that mute.
///
/// Released clients know no exception. It stays if they repeat the mute, and does not hold if they
/// set another end, as they do for an archived conversation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MentionExceptions(BTreeMap<GroupId, Timestamp>);

impl MentionExceptions {
    pub(super) const NONE: Self = Self(BTreeMap::new());

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Gives the exception to those of the mutes that are of `groups`, and takes it from the others.
    pub(super) fn set(&mut self, mutes: &[(Conversation, Timestamp)], groups: &[GroupId]) {
        for (group, until) in exceptions(mutes, groups) {
            match until {
                Some(until) => self.0.insert(group.clone(), until),
                None => self.0.remove(group),
            };
        }
    }

    /// Returns whether `set` would change nothing.
    pub(super) fn are(&self, mutes: &[(Conversation, Timestamp)], groups: &[GroupId]) -> bool {
        exceptions(mutes, groups).all(|(group, until)| self.0.get(group).copied() == until)
    }

    /// Removes the exceptions of the groups that are not muted.
    pub(super) fn keep_those_of(&mut self, mutes: &Mutes) {
        self.0.retain(|group, _| mutes.0.contains_key(&Conversation::Group(group.clone())));
    }

    /// Returns the approximate memory size in bytes.
    pub(super) fn weight(&self) -> usize {
        self.0.len() * 2 * size_of::<(GroupId, Timestamp)>()
    }
}

/// Returns the groups among some mutes. Those with an exception have the end of their mute.
fn exceptions<'a>(
    mutes: &'a [(Conversation, Timestamp)],
    groups: &[GroupId],
) -> impl Iterator<Item = (&'a GroupId, Option<Timestamp>)> {
    mutes.iter().filter_map(move |(conv, until)| match conv {
        Conversation::Group(group) => Some((group, groups.contains(group).then_some(*until))),
        Conversation::User(_) => None,
    })
}

impl Features {
    /// Returns whether the mutes have these ends.
    pub(super) fn has_mutes(&self, mutes: &[(Conversation, Timestamp)]) -> bool {
        mutes.iter().all(|(conv, end)| self.muted_until(conv) == *end)
    }

    /// Returns the end of each mute, and whether mentions and replies pass it.
    pub(super) fn all_mutes(&self) -> Vec<(Conversation, Timestamp, bool)> {
        let has_exception = |conv: &Conversation| match conv {
            Conversation::Group(group) => self.mentions_excepted_until(group) > Timestamp(0),
            Conversation::User(_) => false,
        };
        let mutes = self.settings.mutes.0.iter();
        mutes.map(|(conv, until)| (conv.clone(), *until, has_exception(conv))).collect()
    }

    /// Returns the end of a group's mute, if mentions and replies pass it. Otherwise 0.
    pub(crate) fn mentions_excepted_until(&self, group: &GroupId) -> Timestamp {
        let until = self.settings.mention_exceptions.0.get(group).copied();
        let is_present =
            |until: &_| self.muted_until(&Conversation::Group(group.clone())) == *until;
        until.filter(is_present).unwrap_or(Timestamp(0))
    }

    /// Returns the end of a conversation's mute, or 0.
    pub(crate) fn muted_until(&self, conv: &Conversation) -> Timestamp {
        self.settings.mutes.0.get(conv).copied().unwrap_or(Timestamp(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{Epoch, Kind, MessageId, UserId};
    use crate::level::NEWEST;
    use crate::mailbox::checkpoint::{self, CheckpointIndex, Loader};
    use crate::mailbox::rules::Mailbox;
    use crate::message::Refusal;
    use crate::message::people::Call;

    fn conv(number: usize) -> Conversation {
        Conversation::User(UserId::parse(&format!("user{number}")).unwrap())
    }

    #[test]
    fn mutes_have_a_limit_survive_a_checkpoint_and_end_with_the_account() {
        let mut mailbox = Mailbox::new(UserId::parse("ann").unwrap(), Epoch(1));
        let mut mute = |changes| mailbox.change_settings(Call::Mute(changes), &mut Vec::new());
        mute((1..=MUTES_MAX).map(|number| (conv(number), Timestamp(5))).collect()).unwrap();
        assert_eq!(mute(vec![(conv(0), Timestamp(7))]), Err(Refusal::Limit(Limit::Mutes)));
        mute(vec![(conv(0), Timestamp(9)), (conv(1), Timestamp(0))]).unwrap();
        let club = GroupId::parse("club").unwrap();
        let mutes =
            vec![(conv(3), Timestamp(0)), (Conversation::Group(club.clone()), Timestamp(8))];
        let call = Call::MuteExceptMentions { mutes, groups: vec![club.clone()] };
        mailbox.change_settings(call, &mut Vec::new()).unwrap();
        mailbox.features.record_own_message(MessageId(7), &Kind::parse("text").unwrap(), NEWEST);

        let changes = checkpoint::save(&mut mailbox, &mut CheckpointIndex::default(), NEWEST);
        let chunks: Vec<_> = changes.puts.iter().map(|(_, value)| value.clone()).collect();
        let loader = Loader::new(mailbox.features.owner.clone(), &chunks).unwrap();
        let runs = loader.keys().iter().map(|_| Vec::new()).collect::<Vec<_>>();
        let (mut restored, _) = loader.finish(&runs).unwrap();
        assert_eq!([0, 1, 2].map(|number| restored.muted_until(&conv(number)).0), [9, 0, 5]);
        assert_eq!(restored.mentions_excepted_until(&club), Timestamp(8));
        assert!(restored.has_lately_written(MessageId(7)));
        restored.erase(NEWEST, &mut Vec::new());
        assert!(!restored.excepts_any_mentions() && !restored.has_lately_written(MessageId(7)));
        assert_eq!(restored.muted_until(&conv(0)), Timestamp(0));
    }
}
