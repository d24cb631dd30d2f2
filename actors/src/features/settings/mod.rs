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

pub mod model;
mod mutes;
pub mod privacy;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::change::Change;
use super::{Applied, Events, Feature, Features, Now};
use crate::directory::AccountSummary;
use crate::features::request::{propose, propose_then, reply, requests};
use crate::ids::{Conversation, GroupId, Timestamp, UserId};
use crate::lazy_box::Empty;
use crate::message::people::{
    AccountPart, Audience, BLOCKED_MAX, Call, Permitted, Profile, ProfileSummary, Settings,
    VisibleProfile,
};
use crate::message::{EntryKind, Refusal};
use crate::migration;
use privacy::Options;

pub(crate) use mutes::{MentionExceptions, Mutes};

requests! {
    /// Lists the blocked users, in alphabetical order.
    ListBlocked {} -> Vec<UserId>, to User, |view| reply(view.account()?.blocked());

    /// Refuses the messages of `user`, and hides presence and profile from them.
    Block { user: UserId } -> (), to User, |_| propose(Change::People(Call::Block(user)));

    /// Ends a block.
    Unblock { user: UserId } -> (), to User,
        |_| propose(Change::People(Call::Unblock(user)));

    /// Gets the privacy settings.
    GetSettings {} -> (Settings, Options), to User,
        |view| reply(view.account()?.privacy());

    /// Chooses the audience of the presence. Replies with all privacy settings.
    SetLastSeen { users: Permitted } -> (Settings, Options), to User,
        |_| propose_then(Change::People(Call::LastSeen(users)), |view| Ok(view.any()?.privacy()));

    /// Changes the given privacy settings. Replies with all of them.
    SetPrivacy { update: privacy::Update } -> (Settings, Options), to User,
        |_| propose_then(Change::People(Call::Privacy(update)), |view| Ok(view.any()?.privacy()));

    /// Gets the profile, as the user `by` may see it.
    GetProfile { by: UserId } -> Box<Profile>, to User,
        |view| reply(view.account()?.profile_for(&by).into());

    /// Changes the given fields of the profile. Replies with all of them.
    SetProfile { profile: Profile } -> Box<Profile>, to User, |_| {
        let change = Change::People(Call::Describe(profile));
        propose_then(change, |view| Ok(view.any()?.settings.profile.clone().into()))
    };

    /// Stops Web Push about conversations until these times. The time 0 ends a mute.
    Mute { mutes: Vec<(Conversation, Timestamp)> } -> (), to User, |view| {
        // Pages repeat their mutes at each start.
        match view.features.is_some_and(|all| all.has_mutes(&mutes)) {
            true => reply(()),
            false => propose(Change::People(Call::Mute(mutes))),
        }
    };

    /// Like `Mute`. Mentions and replies pass the mutes of `groups`, but not the other given ones.
    MuteExceptMentions { mutes: Vec<(Conversation, Timestamp)>, groups: Vec<GroupId> } -> (),
        to User, |view| {
        let has = |all: &Features| {
            all.has_mutes(&mutes) && all.settings.mention_exceptions.are(&mutes, &groups)
        };
        match view.features.is_some_and(has) {
            true => reply(()),
            false => propose(Change::People(Call::MuteExceptMentions { mutes, groups })),
        }
    };

    /// Lists the end of each mute, and whether mentions and replies pass it.
    ListMutes {} -> Vec<(Conversation, Timestamp, bool)>, to User, |view| reply(view.account()?.all_mutes());

    /// Checks whether the user `by` can add the owner to a group.
    MayAdd { by: UserId } -> (), to User;
}

/// Settings of a mailbox owner. Most owners never change them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct UserSettings {
    pub(crate) blocked: BTreeSet<UserId>,
    pub(super) last_seen: Permitted,
    profile: Profile,
    /// Stored separately from the other fields.
    #[serde(skip)]
    pub(crate) options: Options,
    /// Stored separately, too.
    #[serde(skip)]
    pub(crate) mutes: Mutes,
    /// Stored separately, too.
    #[serde(skip)]
    pub(crate) mention_exceptions: MentionExceptions,
}

impl Empty for UserSettings {
    const EMPTY: &'static Self = &Self {
        blocked: BTreeSet::new(),
        last_seen: Permitted::Everyone,
        profile: Profile { name: None, about: None, avatar: None },
        options: Options { group_add: Permitted::Everyone, hides_reading: false },
        mutes: Mutes::NONE,
        mention_exceptions: MentionExceptions::NONE,
    };

    fn is_unused(&self) -> bool {
        self == Self::EMPTY
    }
}

impl UserSettings {
    fn change(
        &mut self,
        call: Call,
        owner: &UserId,
        events: &mut dyn Events,
    ) -> Result<(), Refusal> {
        match call {
            Call::Block(user) if user == *owner => return Err(Refusal::Oneself),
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
                events.visibility(Some(user));
                events.changed(AccountPart::Blocked);
            }
            Call::Unblock(user) => {
                if self.blocked.remove(&user) {
                    events.visibility(Some(user));
                    events.changed(AccountPart::Blocked);
                }
            }
            Call::LastSeen(last_seen) => {
                let new = privacy::Update { last_seen: Some(last_seen), ..Default::default() };
                self.update(new, events);
            }
            Call::Privacy(new) => self.update(new, events),
            Call::Mute(changes) => self.mute(changes)?,
            Call::MuteExceptMentions { mutes, groups } => {
                self.mention_exceptions.set(&mutes, &groups);
                self.mute(mutes)?;
            }
            Call::Describe(profile) => {
                let before = self.profile.clone();
                self.profile.update(profile);
                if self.profile != before {
                    events.changed(AccountPart::Profile);
                }
            }
        }
        Ok(())
    }

    fn mute(&mut self, changes: Vec<(Conversation, Timestamp)>) -> Result<(), Refusal> {
        self.mutes = std::mem::take(&mut self.mutes).with(changes)?;
        self.mention_exceptions.keep_those_of(&self.mutes);
        Ok(())
    }

    fn update(&mut self, new: privacy::Update, events: &mut dyn Events) {
        let last_seen = new.last_seen.unwrap_or(self.last_seen);
        let options = Options {
            group_add: new.group_add.unwrap_or(self.options.group_add),
            hides_reading: new.read_receipts.map_or(self.options.hides_reading, |on| !on),
        };
        if last_seen != self.last_seen {
            events.visibility(None);
        }
        if (last_seen, options) != (self.last_seen, self.options) {
            events.changed(AccountPart::Settings);
        }
        (self.last_seen, self.options) = (last_seen, options);
    }
}

impl Features {
    /// Changes the owner's settings or contacts. Repeating a change has no effect.
    pub(crate) fn change_settings(&mut self, call: Call, events: &mut dyn Events) -> Applied {
        if let Call::Accept(user) = &call {
            return self.accept(user, events);
        }
        // The change works on a copy, so that unchanged or default settings take no memory.
        let mut settings = UserSettings::clone(&self.settings);
        settings.change(call, &self.owner, events)?;
        self.settings = settings.into();
        Ok(())
    }

    /// Returns the part of the account that the directory copies.
    pub(crate) fn account_summary(&self, is_erased: bool) -> AccountSummary {
        let (name, is_locked) = (self.settings.profile.name.clone(), self.is_shut());
        AccountSummary { name, is_locked, is_erased }
    }

    /// Returns the owner's profile as `user` may see it. A blocked user sees only the name.
    pub(crate) fn profile_for(&self, user: &UserId) -> Profile {
        let profile = &self.settings.profile;
        match self.blocks(user) {
            true => Profile { name: profile.name.clone(), ..Profile::default() },
            false => profile.clone(),
        }
    }

    /// Returns a hash of the profile that a user may see.
    pub(crate) fn profile_tag(&self, user: &UserId) -> u32 {
        let mut bytes = Vec::new();
        crate::codec::append(&mut bytes, &self.profile_for(user));
        crc32fast::hash(&bytes)
    }

    /// Returns all privacy settings.
    pub(crate) fn privacy(&self) -> (Settings, Options) {
        (self.settings(), self.settings.options)
    }

    /// Returns whether the owner has blocked a user.
    pub(crate) fn blocks(&self, user: &UserId) -> bool {
        self.settings.blocked.contains(user)
    }

    /// Returns whether a user may add the owner to a group. The owner of a bot needs no setting.
    pub(crate) fn admit_adding(&self, by: &UserId) -> Result<(), Refusal> {
        match self.settings.options.group_add {
            _ if self.blocks(by) => Err(Refusal::Blocked),
            _ if self.bot().is_some_and(|bot| bot.owner == *by) => Ok(()),
            Permitted::Everyone => Ok(()),
            Permitted::Contacts if self.is_contact(by) => Ok(()),
            Permitted::Contacts | Permitted::Nobody => Err(Refusal::NotAddable),
        }
    }

    /// Returns whether an entry is a message that must not draw the owner's attention.
    ///
    /// Group messages of blocked users count as silent. Devices still need them, because sequence
    /// numbers have no gaps, and because the messages can change the keys of the group.
    pub(crate) fn mutes(&self, what: &EntryKind, level: u8) -> bool {
        let is_blocked = matches!(what, EntryKind::GroupMessage { from, .. } if self.blocks(from));
        migration::mutes_silent_messages(level) && what.is_silent()
            || migration::mutes_blocked_users(level) && is_blocked
    }

    /// Returns whether the owner has blocked at least one user.
    pub(crate) fn blocks_anybody(&self) -> bool {
        !self.settings.blocked.is_empty()
    }

    /// Returns the blocked users, in alphabetical order.
    pub(crate) fn blocked(&self) -> Vec<UserId> {
        self.settings.blocked.iter().cloned().collect()
    }

    /// Returns the owner's privacy settings.
    pub(crate) fn settings(&self) -> Settings {
        Settings { last_seen: self.settings.last_seen }
    }

    /// Returns whether the owner hides their presence from all users. Such an owner cannot see the
    /// presence of others either.
    pub(crate) fn hides(&self) -> bool {
        self.settings.last_seen == Permitted::Nobody
    }

    /// Returns whether a user may see the owner's presence and last-seen time.
    pub(crate) fn shows_itself_to(&self, user: &UserId) -> bool {
        let shown = match self.settings.last_seen {
            Permitted::Everyone => true,
            Permitted::Contacts => self.is_contact(user),
            Permitted::Nobody => false,
        };
        *user == self.owner || shown && !self.blocks(user)
    }

    /// Returns whether the owner hides their presence at least from strangers.
    pub(crate) fn hides_from_strangers(&self) -> bool {
        self.settings.last_seen != Permitted::Everyone
    }

    /// Returns whether the delivery of a user's message must cause no receipt.
    pub(crate) fn hides_delivery(&self, from: &UserId, is_silent: bool) -> bool {
        !self.shows_itself_to(from) && (is_silent || !self.is_contact(from))
    }

    /// Returns the owner's profile summary for the chat and member lists of `user`.
    pub(crate) fn summary_for(&self, user: &UserId) -> VisibleProfile {
        let Profile { name, avatar, .. } = &self.settings.profile;
        let to = match self.settings.blocked.is_empty() || avatar.is_none() {
            true => Audience::All,
            false => Audience::Asker,
        };
        let avatar = avatar.as_deref().filter(|_| !self.settings.blocked.contains(user));
        let profile = ProfileSummary {
            name: name.as_deref().map(Into::into),
            avatar: avatar.map(Into::into),
        };
        VisibleProfile { profile, to }
    }
}

impl Feature for UserSettings {
    type Call = Call;

    fn apply(all: &mut Features, call: Self::Call, _: Now, events: &mut dyn Events) -> Applied {
        all.change_settings(call, events)
    }

    fn weight(&self) -> usize {
        const NAME: usize = 48;
        let mutes = self.mutes.weight() + self.mention_exceptions.weight();
        size_of::<Self>() + self.blocked.len() * NAME + self.profile.weight() + mutes
    }
}

#[cfg(test)]
mod tests;
