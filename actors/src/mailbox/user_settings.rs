//! User settings: the owner's block list, profile and presence visibility.
//!
//! The leader of the owner's shard enforces blocking and visibility, based on replicated state. A
//! user who hides their presence cannot see the presence of others. The leader of *that* user's
//! shard enforces this rule: it tells the user's sessions (`session`), and HTTP requests ask it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::lazy_box::Empty;
use super::rules::{Effect, Mailbox};
use crate::directory::AccountSummary;
use crate::ids::{Conversation, Seq, UserId};
use crate::message::Refusal;
use crate::message::access::Access;
use crate::message::people::{
    AccountPart, Audience, BLOCKED_MAX, Call, LastSeen, Profile, ProfileSummary, Settings,
    VisibleProfile,
};
use crate::packet::Signal;

/// Settings of a mailbox owner. Most owners never change them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct UserSettings {
    blocked: BTreeSet<UserId>,
    last_seen: LastSeen,
    profile: Profile,
}

impl Empty for UserSettings {
    const EMPTY: &'static Self = &Self {
        blocked: BTreeSet::new(),
        last_seen: LastSeen::Everyone,
        profile: Profile { name: None, about: None, avatar: None },
    };

    fn is_unused(&self) -> bool {
        self == Self::EMPTY
    }
}

impl UserSettings {
    fn apply(
        &mut self,
        call: Call,
        owner: &UserId,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        match call {
            Call::Block(user) if user == *owner => return Err(Refusal::Oneself),
            Call::Block(user) => {
                if self.blocked.contains(&user) {
                    return Ok(());
                }
                if self.blocked.len() >= BLOCKED_MAX {
                    return Err(Refusal::TooManyBlocked);
                }
                self.blocked.insert(user.clone());
                effects.push(Effect::Visibility(Some(user)));
                effects.push(Effect::Changed(AccountPart::Blocked));
            }
            Call::Unblock(user) => {
                if self.blocked.remove(&user) {
                    effects.push(Effect::Visibility(Some(user)));
                    effects.push(Effect::Changed(AccountPart::Blocked));
                }
            }
            Call::LastSeen(last_seen) => {
                if self.last_seen != last_seen {
                    self.last_seen = last_seen;
                    effects.push(Effect::Visibility(None));
                    effects.push(Effect::Changed(AccountPart::Settings));
                }
            }
            Call::Describe(profile) => {
                let before = self.profile.clone();
                self.profile.update(profile);
                if self.profile != before {
                    effects.push(Effect::Changed(AccountPart::Profile));
                }
            }
        }
        Ok(())
    }

    /// Returns the owner's profile as `user` may see it. A blocked user sees only the name.
    fn profile_for(&self, user: &UserId) -> Profile {
        if self.blocked.contains(user) {
            return Profile { name: self.profile.name.clone(), ..Profile::default() };
        }
        self.profile.clone()
    }

    /// Returns the owner's profile summary for the chat and member lists of `user`.
    pub(super) fn summary_for(&self, user: &UserId) -> VisibleProfile {
        let Profile { name, avatar, .. } = &self.profile;
        let to = match self.blocked.is_empty() || avatar.is_none() {
            true => Audience::All,
            false => Audience::Asker,
        };
        let avatar = avatar.as_deref().filter(|_| !self.blocked.contains(user));
        let profile = ProfileSummary {
            name: name.as_deref().map(Into::into),
            avatar: avatar.map(Into::into),
        };
        VisibleProfile { profile, to }
    }

    /// Returns the part of the account that the directory copies.
    pub(super) fn account_summary(&self, access: &Access, is_erased: bool) -> AccountSummary {
        AccountSummary { name: self.profile.name.clone(), is_locked: access.is_locked(), is_erased }
    }

    pub(super) fn weight(&self) -> usize {
        const NAME: usize = 48;
        size_of::<Self>() + self.blocked.len() * NAME + self.profile.weight()
    }
}

impl Mailbox {
    /// Changes the owner's settings. Repeating a change has no effect.
    pub fn change_settings(
        &mut self,
        call: Call,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        // The change works on a copy, so that unchanged or default settings take no memory.
        let mut settings = UserSettings::clone(&self.user_settings);
        settings.apply(call, &self.owner, effects)?;
        self.user_settings = settings.into();
        Ok(())
    }

    /// Returns whether the owner has blocked a user.
    #[must_use]
    pub fn blocks(&self, user: &UserId) -> bool {
        self.user_settings.blocked.contains(user)
    }

    /// Returns whether the owner's devices may receive a signal. In groups, blocking has no effect.
    pub fn admit_signal(&self, signal: &Signal) -> Result<(), Refusal> {
        let is_personal = matches!(signal.conv, Conversation::User(_));
        if self.is_erased() {
            return Err(Refusal::Gone);
        }
        if is_personal && self.blocks(&signal.from) { Err(Refusal::Blocked) } else { Ok(()) }
    }

    /// Returns the blocked users, in alphabetical order.
    #[must_use]
    pub fn blocked(&self) -> Vec<UserId> {
        self.user_settings.blocked.iter().cloned().collect()
    }

    /// Returns the part of the account that the directory copies.
    #[must_use]
    pub fn account_summary(&self) -> AccountSummary {
        self.user_settings.account_summary(self.access(), self.erased)
    }

    /// Returns the owner's privacy settings.
    #[must_use]
    pub fn settings(&self) -> Settings {
        Settings { last_seen: self.user_settings.last_seen }
    }

    /// Returns whether the owner hides their presence from all users. Such an owner cannot see the
    /// presence of others either.
    #[must_use]
    pub fn hides(&self) -> bool {
        self.user_settings.last_seen == LastSeen::Nobody
    }

    /// Returns whether a user is the owner, or the owner has written to that user.
    #[must_use]
    pub fn is_contact(&self, user: &UserId) -> bool {
        *user == self.owner || self.peer(user).sent > Seq(0)
    }

    /// Returns whether a user may see the owner's presence and last-seen time.
    #[must_use]
    pub fn shows_itself_to(&self, user: &UserId) -> bool {
        let shown = match self.user_settings.last_seen {
            LastSeen::Everyone => true,
            LastSeen::Contacts => self.is_contact(user),
            LastSeen::Nobody => false,
        };
        *user == self.owner || shown && !self.blocks(user)
    }

    /// Handles the owner's first message to a user: the user becomes a contact, and may thereby see
    /// the owner's presence.
    pub(super) fn first_wrote_to(&self, user: &UserId, effects: &mut Vec<Effect>) {
        if self.user_settings.last_seen == LastSeen::Contacts {
            effects.push(Effect::Visibility(Some(user.clone())));
        }
    }

    /// Returns the owner's profile as `user` may see it. A blocked user sees only the name.
    #[must_use]
    pub fn profile_for(&self, user: &UserId) -> Profile {
        self.user_settings.profile_for(user)
    }

    /// Returns the owner's profile summary for the lists of `user`. Empty for an erased account.
    #[must_use]
    pub fn summary_for(&self, user: &UserId) -> VisibleProfile {
        self.user_settings.summary_for(user)
    }
}

#[cfg(test)]
mod tests;
