//! Readers: devices for which the messages of a conversation are encrypted.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::groups::user_of;
use super::{
    CHAIN_FRESH, GroupSize, LoadedChain, NO_CHAIN_FRESH, Need, Refusal, Rules, SizeLimits, name_of,
};
use crate::keys::PublicKey;
use crate::mls::Members;

/// Result of [`Rules::readers`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Readers {
    /// New messages are encrypted for these devices.
    Devices {
        /// Public keys by `USER/DEVICE`.
        devices: BTreeMap<String, PublicKey>,
        /// Members of the group that cannot read the messages, because their keys are missing or
        /// invalid. Invalid key packages show only after [`Rules::seal`] has asked for them.
        without: Vec<String>,
    },
    /// New messages are not encrypted.
    Unencrypted(Unencrypted),
    /// Load this data, and call again.
    Needs(Vec<Need>),
}

/// Reason why a conversation is not encrypted.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Unencrypted {
    /// The user has no device with keys.
    #[error("not encrypted: {0} uses no app that encrypts")]
    NoKeys(String),
    /// The group is [`GroupSize::TooLarge`], or [`GroupSize::Large`] without an admin's choice.
    #[error(
        "not encrypted: a group with more than {} devices needs an admin's choice, and can have \
         at most {}",
        SizeLimits::DEFAULT.usual,
        SizeLimits::DEFAULT.large
    )]
    TooManyDevices,
}

impl Rules {
    /// Returns the devices that can read new messages of a conversation, or the reason why the
    /// messages are not encrypted.
    ///
    /// # Errors
    /// Messages must not be sent. The text is for the user.
    pub fn readers(
        &self,
        conv: &str,
        members: &[String],
        now: Duration,
    ) -> Result<Readers, Refusal> {
        let users = self.participants(conv, members);
        let needs = self.stale_chains(&users, now);
        if !needs.is_empty() {
            return Ok(Readers::Needs(needs));
        }
        let all = users.len();
        let users = if conv.starts_with("g:") { self.without_writers(&users) } else { users };
        let has_writer = users.len() < all;
        let (devices, without) = self.devices(&users)?;
        let has_others = devices.keys().any(|name| user_of(name) != self.user);
        self.refuse_invalid_chains(&users, has_others)?;
        let was_encrypted = self.was_encrypted(conv);
        // A new member without keys must not end the encryption of a group for the others.
        let is_for_some = conv.starts_with("g:")
            && (has_writer || (has_others && (was_encrypted || self.never_clear_text)))
            && !without.contains(&self.user);
        let size_max = if was_encrypted { GroupSize::Large } else { GroupSize::Usual };
        let size = self.size_limits.size_of(users.len(), devices.len());
        let reason = match without.first() {
            _ if size > size_max => Some(Unencrypted::TooManyDevices),
            Some(user) if !is_for_some => Some(Unencrypted::NoKeys(user.clone())),
            _ => None,
        };
        match reason {
            Some(reason) if was_encrypted => Err(Refusal::Downgrade(reason)),
            Some(reason) if self.never_clear_text => Err(Refusal::ClearText(reason)),
            Some(reason) => Ok(Readers::Unencrypted(reason)),
            None if self.has_new_own_keys()
                || devices.get(&self.identity_name()) != Some(&self.key.public()) =>
            {
                Err(Refusal::NotApproved)
            }
            None => Ok(Readers::Devices { without: self.left_out(conv, users, &devices), devices }),
        }
    }

    /// Returns the size of a group of this user and these members.
    ///
    /// # Errors
    /// Load this data, and call again.
    pub fn group_size(&self, members: &[String], now: Duration) -> Result<GroupSize, Vec<Need>> {
        let users = self.participants("g:", members);
        let needs = self.stale_chains(&users, now);
        if !needs.is_empty() {
            return Err(needs);
        }
        let chains = users.iter().filter_map(|user| self.chain(user)?.chain.as_ref().ok());
        Ok(self.size_limits.size_of(users.len(), chains.map(|it| it.active().count()).sum()))
    }

    /// Refuses an invalid chain of this user. An invalid or ended one of another user costs only that
    /// user, unless no other reader is left. It never leads to clear text.
    fn refuse_invalid_chains(&self, users: &[String], has_others: bool) -> Result<(), Refusal> {
        for user in users.iter().filter(|user| !has_others || **user == self.user) {
            if let Some(LoadedChain { chain: Err(error), .. }) = self.chain(user) {
                return Err(Refusal::InvalidChain(user.clone(), error.clone()));
            }
            if self.has_only_ended_chain(user) {
                return Err(Refusal::Downgrade(Unencrypted::NoKeys(user.clone())));
            }
        }
        Ok(())
    }

    /// Returns whether the nodes serve no chain of a user, and have named the known one as ended.
    #[must_use]
    pub fn has_only_ended_chain(&self, user: &str) -> bool {
        self.chain(user).is_some_and(|loaded| loaded.served == 0) && self.has_ended(user)
    }

    /// Returns the users without a device that can read new messages of a group.
    fn left_out(&self, conv: &str, mut users: Vec<String>, devices: &Members) -> Vec<String> {
        let group = self.newest_group(&self.own_stream(conv)).map(|(_, group)| group);
        let can_read = |name: &&String| {
            group
                .is_none_or(|it| it.members.contains_key(*name) || !it.left_out.contains_key(*name))
        };
        let readers: BTreeSet<_> =
            devices.keys().filter(can_read).map(|name| user_of(name)).collect();
        users.retain(|user| !readers.contains(user.as_str()));
        users
    }

    /// Returns the users who can read a message, without duplicates. A node can name a removed one.
    fn participants(&self, conv: &str, members: &[String]) -> Vec<String> {
        let mut users = match conv.strip_prefix("u:") {
            Some(peer) => vec![peer.to_owned()],
            None => members.to_vec(),
        };
        users.retain(|user| *user != self.user && !self.is_removed(conv, user));
        users.sort();
        users.dedup();
        users.push(self.user.clone());
        users
    }

    fn stale_chains(&self, users: &[String], now: Duration) -> Vec<Need> {
        let is_fresh = |loaded: &LoadedChain| {
            let has_devices =
                loaded.chain.as_ref().is_ok_and(|chain| chain.active().next().is_some());
            let fresh = if has_devices { CHAIN_FRESH } else { NO_CHAIN_FRESH };
            // A clock that was set back must not keep a chain from being loaded again.
            now.abs_diff(loaded.at) < fresh
        };
        let stale = users.iter().filter(|user| !self.chain(user).is_some_and(is_fresh));
        stale.map(|user| Need::Chain(user.clone())).collect()
    }

    /// Returns the active devices of the users, and the users without any. Skips invalid chains.
    fn devices(&self, users: &[String]) -> Result<(Members, Vec<String>), Refusal> {
        let mut devices = Members::new();
        let mut without = Vec::new();
        for user in users {
            let Some(LoadedChain { chain: Ok(chain), .. }) = self.chain(user) else { continue };
            if self.trust.get(user).is_some_and(|trust| trust.verified && trust.new_keys) {
                return Err(Refusal::NewKeys(user.clone()));
            }
            let active = chain.active();
            devices.extend(active.map(|one| (name_of(user, &one.device), one.key.clone())));
            // A user with only spare keys gets no clear text, and asks for the messages later.
            if chain.approvers().next().is_none() && !self.has_only_ended_chain(user) {
                without.push(user.clone());
            }
        }
        Ok((devices, without))
    }
}
