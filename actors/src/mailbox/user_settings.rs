//! User settings: the owner's block list, profile and privacy settings.
//!
//! The leader of the owner's shard enforces blocking and visibility, based on replicated state. A
//! user who hides their presence cannot see the presence of others. The leader of *that* user's
//! shard enforces this rule: it tells the user's sessions (`session`), and HTTP requests ask it.
//!
//! # The paths of a block
//!
//! | path | place |
//! |---|---|
//! | direct messages, stories | `Mailbox::append` |
//! | signals, calls | `Mailbox::admit_signal` |
//! | new members of groups | `Mailbox::admit_adding`, `router::new_members` |
//! | messages in common groups | `Mailbox::mutes`, `shard::leader::push` |
//! | presence, typing | `shard::worker::presence` |
//! | receipts | `mailbox::receipts`, `group::blocks` |

mod mutes;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::lazy_box::Empty;
use super::rules::{Effect, Mailbox};
use crate::directory::AccountSummary;
use crate::ids::UserId;
use crate::message::access::Access;
use crate::message::people::{
    AccountPart, Audience, BLOCKED_MAX, Call, Permitted, Profile, ProfileSummary, Settings,
    VisibleProfile,
};
use crate::message::privacy::{self, Options};
use crate::message::{EntryKind, Refusal};
use crate::packet::{Answer, Signal};

pub(super) use mutes::Mutes;

/// Settings of a mailbox owner. Most owners never change them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct UserSettings {
    pub(super) blocked: BTreeSet<UserId>,
    last_seen: Permitted,
    profile: Profile,
    /// Stored separately from the other fields.
    #[serde(skip)]
    pub(super) options: Options,
    /// Stored separately, too.
    #[serde(skip)]
    pub(super) mutes: Mutes,
}

impl Empty for UserSettings {
    const EMPTY: &'static Self = &Self {
        blocked: BTreeSet::new(),
        last_seen: Permitted::Everyone,
        profile: Profile { name: None, about: None, avatar: None },
        options: Options { group_add: Permitted::Everyone, hides_reading: false },
        mutes: Mutes::NONE,
    };

    fn is_unused(&self) -> bool {
        self == Self::EMPTY
    }
}

impl UserSettings {
    /// Completes decoded settings with the separately stored parts.
    pub(super) fn with_parts(self, options: Options, mutes: Mutes) -> Self {
        Self { options, mutes, ..self }
    }

    fn apply(
        &mut self,
        call: Call,
        owner: &UserId,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        match call {
            Call::Block(user) | Call::Accept(user) if user == *owner => {
                return Err(Refusal::Oneself);
            }
            // The peer counters store the contacts.
            Call::Accept(_) => {}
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
                let new = privacy::Update { last_seen: Some(last_seen), ..Default::default() };
                self.update(new, effects);
            }
            Call::Privacy(new) => self.update(new, effects),
            Call::Mute(changes) => self.mutes = std::mem::take(&mut self.mutes).with(changes)?,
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

    fn update(&mut self, new: privacy::Update, effects: &mut Vec<Effect>) {
        let last_seen = new.last_seen.unwrap_or(self.last_seen);
        let options = Options {
            group_add: new.group_add.unwrap_or(self.options.group_add),
            hides_reading: new.read_receipts.map_or(self.options.hides_reading, |on| !on),
        };
        if last_seen != self.last_seen {
            effects.push(Effect::Visibility(None));
        }
        if (last_seen, options) != (self.last_seen, self.options) {
            effects.push(Effect::Changed(AccountPart::Settings));
        }
        (self.last_seen, self.options) = (last_seen, options);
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
        size_of::<Self>() + self.blocked.len() * NAME + self.profile.weight() + self.mutes.weight()
    }
}

impl Mailbox {
    /// Changes the owner's settings. Repeating a change has no effect.
    pub fn change_settings(
        &mut self,
        call: Call,
        effects: &mut Vec<Effect>,
    ) -> Result<(), Refusal> {
        if let Call::Accept(user) = &call
            && !self.is_contact(user)
        {
            self.peers.add_contact(user)?;
            self.first_wrote_to(user, effects);
            effects.push(Effect::Changed(AccountPart::Contacts));
        }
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

    /// Returns whether the owner's devices may receive a signal.
    pub fn admit_signal(&self, signal: &Signal) -> Result<(), Refusal> {
        if self.is_erased() {
            return Err(Refusal::Gone);
        }
        if self.blocks(&signal.from) { Err(Refusal::Blocked) } else { Ok(()) }
    }

    /// Returns whether a user may add the owner to a group.
    pub fn admit_adding(&self, by: &UserId) -> Result<(), Refusal> {
        match self.user_settings.options.group_add {
            _ if self.blocks(by) => Err(Refusal::Blocked),
            Permitted::Everyone => Ok(()),
            Permitted::Contacts if self.is_contact(by) => Ok(()),
            Permitted::Contacts | Permitted::Nobody => Err(Refusal::NotAddable),
        }
    }

    /// Returns whether an entry is a message that must not draw the owner's attention.
    ///
    /// Group messages of blocked users count as silent. Devices still need them, because sequence
    /// numbers have no gaps, and because the messages can change the keys of the group.
    pub(super) fn mutes(&self, what: &EntryKind, level: u8) -> bool {
        let is_blocked = matches!(what, EntryKind::GroupMessage { from, .. } if self.blocks(from));
        level >= 2 && what.is_silent() || level >= privacy::LEVEL && is_blocked
    }

    /// Returns whether the owner has blocked at least one user.
    #[must_use]
    pub fn blocks_anybody(&self) -> bool {
        !self.user_settings.blocked.is_empty()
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

    /// Returns all privacy settings, in the form of the oldest level that has one.
    #[must_use]
    pub fn answer_settings(&self) -> Answer {
        match self.user_settings.options {
            options if options == Options::default() => Answer::Settings(self.settings()),
            options => Answer::Privacy(self.settings(), options),
        }
    }

    /// Returns whether the owner hides their presence from all users. Such an owner cannot see the
    /// presence of others either.
    #[must_use]
    pub fn hides(&self) -> bool {
        self.user_settings.last_seen == Permitted::Nobody
    }

    /// Returns whether a user is the owner, or has got a direct message from the owner that was
    /// not silent, or was accepted.
    #[must_use]
    pub fn is_contact(&self, user: &UserId) -> bool {
        *user == self.owner || self.peer(user).is_contact()
    }

    /// Returns whether a user is a contact, or has exchanged messages with the owner below level 3.
    #[must_use]
    pub fn is_known(&self, user: &UserId) -> bool {
        *user == self.owner || self.peer(user).is_known()
    }

    /// Returns a page of the contacts after a name, in alphabetical order. Empty after the last one.
    #[must_use]
    pub fn contacts(&self, after: Option<&UserId>) -> Vec<UserId> {
        const PAGE: usize = 1_000;
        self.peers.contacts(after).filter(|user| **user != self.owner).take(PAGE).cloned().collect()
    }

    /// Returns whether a user may see the owner's presence and last-seen time.
    #[must_use]
    pub fn shows_itself_to(&self, user: &UserId) -> bool {
        let shown = match self.user_settings.last_seen {
            Permitted::Everyone => true,
            Permitted::Contacts => self.is_contact(user),
            Permitted::Nobody => false,
        };
        *user == self.owner || shown && !self.blocks(user)
    }

    /// Returns whether the owner hides their presence at least from strangers.
    pub(super) fn hides_from_strangers(&self) -> bool {
        self.user_settings.last_seen != Permitted::Everyone
    }

    /// Returns whether the delivery of a user's message must cause no receipt.
    pub(super) fn hides_delivery(&self, from: &UserId, is_silent: bool) -> bool {
        !self.shows_itself_to(from) && (is_silent || !self.is_contact(from))
    }

    /// Handles the owner's first message to a user: the user becomes a contact, and may thereby see
    /// the owner's presence.
    pub(super) fn first_wrote_to(&self, user: &UserId, effects: &mut Vec<Effect>) {
        if self.user_settings.last_seen == Permitted::Contacts {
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
