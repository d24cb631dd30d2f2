//! Readers: devices for which the messages of a conversation are encrypted.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{CHAIN_FRESH, LoadedChain, NO_CHAIN_FRESH, Need, Refusal, Rules, name_of};
use crate::keys::PublicKey;
use crate::mls::Members;

/// Maximum number of devices in an encrypted conversation.
const DEVICES_MAX: usize = 500;

/// Result of [`Rules::readers`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Readers {
    /// New messages are encrypted for these devices.
    Devices {
        /// Public keys by `USER/DEVICE`.
        devices: BTreeMap<String, PublicKey>,
        /// Members of the group that have no keys, and cannot read the messages.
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
    /// The conversation has too many devices.
    #[error("not encrypted: the group has more than {DEVICES_MAX} devices")]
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
        let (devices, without) = self.devices(&users)?;
        let was_encrypted = self.was_encrypted(conv);
        // A new member without keys must not end the encryption of a group for the others.
        let is_for_some = conv.starts_with("g:")
            && was_encrypted
            && !without.contains(&self.user)
            && without.len() + 1 < users.len();
        let reason = match without.first() {
            _ if devices.len() > DEVICES_MAX => Some(Unencrypted::TooManyDevices),
            Some(user) if !is_for_some => Some(Unencrypted::NoKeys(user.clone())),
            _ => None,
        };
        match reason {
            Some(reason) if was_encrypted => Err(Refusal::Downgrade(reason)),
            Some(reason) => Ok(Readers::Unencrypted(reason)),
            None if devices.get(&self.identity_name()) != Some(&self.key.public()) => {
                Err(Refusal::NotApproved)
            }
            None => Ok(Readers::Devices { devices, without }),
        }
    }

    /// Returns the users who can read a message, without duplicates.
    fn participants(&self, conv: &str, members: &[String]) -> Vec<String> {
        let mut users = match conv.strip_prefix("u:") {
            Some(peer) => vec![peer.to_owned()],
            None => members.to_vec(),
        };
        users.retain(|user| *user != self.user);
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

    /// Returns the active devices of the users, and the users without any.
    fn devices(&self, users: &[String]) -> Result<(Members, Vec<String>), Refusal> {
        let mut devices = Members::new();
        let mut without = Vec::new();
        for user in users {
            let chain = match self.chain(user).map(|loaded| &loaded.chain) {
                Some(Ok(chain)) => chain,
                Some(Err(error)) => return Err(Refusal::InvalidChain(user.clone(), error.clone())),
                None => continue,
            };
            if self.trust.get(user).is_some_and(|trust| trust.verified && trust.new_keys) {
                return Err(Refusal::NewKeys(user.clone()));
            }
            let before = devices.len();
            let active = chain.active();
            devices.extend(active.map(|one| (name_of(user, &one.device), one.key.clone())));
            if devices.len() == before {
                without.push(user.clone());
            }
        }
        Ok((devices, without))
    }
}
