//! Mutes: conversations about which the owner's browsers get no notifications. Since level 3.
//!
//! A browser must show each notification that it gets, so only the sender can leave one out.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::features::Features;
use crate::ids::{Conversation, Timestamp};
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

impl Features {
    /// Returns the end of a conversation's mute, or 0.
    pub(crate) fn muted_until(&self, conv: &Conversation) -> Timestamp {
        self.settings.mutes.0.get(conv).copied().unwrap_or(Timestamp(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{Epoch, UserId};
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
        assert_eq!(Call::Mute(Vec::new()).level(), 3);

        let changes = checkpoint::save(&mut mailbox, &mut CheckpointIndex::default(), NEWEST);
        let chunks: Vec<_> = changes.puts.iter().map(|(_, value)| value.clone()).collect();
        let loader = Loader::new(mailbox.features.owner.clone(), &chunks).unwrap();
        let runs = loader.keys().iter().map(|_| Vec::new()).collect::<Vec<_>>();
        let (mut restored, _) = loader.finish(&runs).unwrap();
        assert_eq!([0, 1, 2].map(|number| restored.muted_until(&conv(number)).0), [9, 0, 5]);
        restored.erase(NEWEST, &mut Vec::new());
        assert_eq!(restored.muted_until(&conv(0)), Timestamp(0));
    }
}
