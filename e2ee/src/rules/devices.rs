//! Devices: chains, trust in them, and the approval of new devices.

use std::sync::Arc;
use std::time::Duration;

use super::ended_chains::chain_id;
use super::{LoadedChain, Need, Rules, Trust};
use crate::chain::{Chain, ChainError, Change, Entry, is_spare};
use crate::digits;
use crate::keys::DeviceKey;

/// Comparison of a device chain with the expected one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Keys {
    /// The user has no keys.
    None,
    /// The chain is the first one of this user, or continues the expected one.
    Expected,
    /// The chain does not continue the expected one. Warn the user of this device.
    New,
}

/// State of this device in the user's chain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Approval {
    /// The chain is unknown. Load it first.
    Unknown,
    /// The user has no device and no spare key. [`Rules::begin_chain`] makes this one the first.
    First,
    /// The device can send and read encrypted messages.
    Active,
    /// Another device or a spare key must approve this one. `digits` identify its key.
    Waiting {
        /// 24 digits in six blocks.
        digits: String,
    },
}

/// Reason why a device cannot be approved or removed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ApproveError {
    /// The digits belong to another key.
    #[error("these digits are not the ones that {0} shows: compare them again")]
    Digits(String),
    /// The chain has grown since the request was created.
    #[error("{0} must be online for its approval: open the chat there, and try again")]
    Outdated(String),
    /// Another key is active under this name. Remove that device first.
    #[error("another device with the name {0} is active: remove it first")]
    NameInUse(String),
    /// The device does not wait for approval.
    #[error("{0} does not wait for approval")]
    NoRequest(String),
    /// This device is not active itself.
    #[error("this device is not approved yet: approve it on another device first")]
    NotActive,
    /// The device is not in the chain.
    #[error("no active device has the name {0}")]
    Unknown(String),
}

/// Keys of a contact, for the user to compare.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Contact {
    /// 60 digits in blocks of five. Both users see the same ones.
    pub number: String,
    /// Whether the users have compared the number.
    pub verified: bool,
    /// Whether the keys have changed unexpectedly, and the user has not agreed.
    pub new_keys: bool,
    /// Names of the active devices.
    pub devices: Vec<String>,
}

impl Trust {
    /// Expects this chain from now on.
    fn follow(&mut self, entries: Vec<String>) {
        if !entries.starts_with(&self.entries) && !self.entries.starts_with(&entries) {
            self.earlier.insert(chain_id(&self.entries));
            self.is_fork = self.earlier.contains(&chain_id(&entries));
        }
        self.entries = entries;
    }
}

impl Rules {
    /// Takes the device chain that a node has sent. An empty list means that the user has no keys.
    ///
    /// A chain that lacks known entries changes nothing: removed devices stay removed.
    ///
    /// # Errors
    /// The chain is invalid. Nothing is sent to this user until a node sends a valid one.
    pub fn learn_chain(
        &mut self,
        user: &str,
        entries: &[String],
        now: Duration,
    ) -> Result<Keys, ChainError> {
        let entries = if user == self.user {
            self.remember_own_chain();
            self.own_served(entries)
        } else {
            entries
        };
        let before = self.known_chain(user).to_vec();
        let mut chain = Chain::verify_beyond(user, entries, &before);
        let mut keys = if entries.is_empty() { Keys::None } else { Keys::Expected };
        if entries.is_empty() && self.has_ended(user) {
            // The ended chain stays the expected one, so that another chain shows as new keys.
            self.chains.insert(user.to_owned(), LoadedChain { chain, served: 0, at: now });
            return Ok(keys);
        }
        if let (Ok(valid), Some(trust)) = (&chain, self.trust.get_mut(user)) {
            if trust.entries.starts_with(valid.entries()) {
                chain = Chain::verify_beyond(user, &trust.entries, &trust.entries);
                keys = Keys::Expected;
            } else if !valid.entries().starts_with(&trust.entries) {
                keys = Keys::New;
            }
            // A verified contact keeps the expected chain until the user agrees with another one.
            if keys == Keys::Expected || !trust.verified {
                trust.follow(chain.as_ref().map_or(Vec::new(), |chain| chain.entries().to_vec()));
            }
            // A program must not act on a message that other keys have sent in between.
            let stays = !trust.verified || self.is_unattended;
            trust.new_keys = keys == Keys::New || (trust.new_keys && stays);
        } else if keys == Keys::Expected && chain.is_ok() {
            let trust = Trust { entries: entries.to_vec(), ..Trust::default() };
            self.trust.insert(user.to_owned(), trust);
        }
        let result = chain.as_ref().map(|_| keys).map_err(Clone::clone);
        self.chains.insert(user.to_owned(), LoadedChain { chain, served: entries.len(), at: now });
        self.exclude_if_writer(user);
        if user == self.user {
            self.renew_removed_key();
            self.judge_own_chain(now);
        } else if result.is_ok() {
            self.note_ends(user, &before, entries, now);
        }
        if entries != before {
            self.note_removals(user, &before, now);
            self.note_restart(user, &before, now);
        }
        result
    }

    /// Returns the verified entries that this device expects of a user's chain.
    #[must_use]
    pub fn known_chain(&self, user: &str) -> &[String] {
        self.trust.get(user).map_or(&[], |trust| &trust.entries)
    }

    /// Returns the served entries that belong to the user's present chain.
    ///
    /// A restored cluster can serve the chain from before the user began anew. An active device then
    /// appends the present chain again. If the cluster has no chain that the present one can follow,
    /// the device forgets the present one, and begins another: once for each restore.
    fn own_served<'a>(&mut self, served: &'a [String]) -> &'a [String] {
        let Some(Trust { entries: known, .. }) = self.trust.get(&self.user) else { return served };
        if served.first() == known.first() {
            return served;
        }
        let has_device = |chain: Chain| chain.key(&self.device) == Some(&self.key.public());
        if self.has_new_own_keys() || !Chain::verify(&self.user, known).is_ok_and(has_device) {
            return served;
        }
        if Chain::verify(&self.user, served).is_ok_and(|chain| chain.precedes(known)) {
            return &[];
        }
        if served.is_empty() && std::mem::take(&mut self.own.may_begin) {
            self.trust.remove(&self.user);
        }
        served
    }

    /// Creates new keys if another device has removed this one. A chain accepts each key only once.
    fn renew_removed_key(&mut self) {
        let Some(LoadedChain { chain: Ok(chain), .. }) = self.chains.get(&self.user) else {
            return;
        };
        let key = self.key.public();
        if chain.key(&self.device) != Some(&key) && chain.has_had(&key) {
            self.renew_key();
        }
    }

    pub(super) fn renew_key(&mut self) {
        self.key = Arc::new(DeviceKey::generate());
        self.packages.clear();
        self.upload = None;
    }

    /// Returns entries of the user's own chain that the node has lost, for `POST /v1/devices`.
    #[must_use]
    pub fn lost_entries(&self) -> Vec<String> {
        match self.chain(&self.user) {
            Some(LoadedChain { chain: Ok(chain), served, .. }) => {
                chain.entries().iter().skip(*served).cloned().collect()
            }
            _ => Vec::new(),
        }
    }

    /// Returns the state of this device in the user's chain.
    #[must_use]
    pub fn approval(&self) -> Approval {
        let Some(LoadedChain { chain: Ok(chain), .. }) = self.chain(&self.user) else {
            return Approval::Unknown;
        };
        if chain.key(&self.device) == Some(&self.key.public()) && !self.has_new_own_keys() {
            return Approval::Active;
        }
        if chain.approvers().next().is_none() {
            return Approval::First;
        }
        let digits = digits::approval(&self.user, &self.device, &self.key.public());
        Approval::Waiting { digits }
    }

    /// Returns the first entry of a new chain with this device, for `POST /v1/devices`.
    ///
    /// All other devices of the user lose access to new messages, and all contacts are warned.
    /// `None` if the current chain is unknown.
    #[must_use]
    pub fn begin_chain(&self) -> Option<String> {
        let chain = self.chain(&self.user)?.chain.as_ref().ok()?;
        Some(chain.begin(&self.user, &self.device, &self.key))
    }

    /// Returns the text by which this device asks the user's other devices for approval.
    ///
    /// Send it to the user, with kind `.device`. `None` if the current chain is unknown, or if another
    /// device has begun anew: it could approve this one by itself, and read along. The user must
    /// accept its keys first ([`Rules::accept_keys`]).
    #[must_use]
    pub fn request_approval(&self) -> Option<String> {
        if self.has_new_own_keys() {
            return None;
        }
        let chain = self.chain(&self.user)?.chain.as_ref().ok()?;
        let change = Change::Add(self.device.clone(), self.key.public());
        Some(chain.next(&self.user, &change, &self.device, &self.key))
    }

    /// Takes the request of another device of the user. Returns its name, if the request is valid and
    /// new, and the device is not active.
    pub fn learn_request(&mut self, request: &str) -> Option<String> {
        let entry = Entry::parse(request)?;
        let Change::Add(device, key) = &entry.change else { return None };
        let is_other = *device != self.device && !is_spare(device);
        if entry.user != self.user || !is_other || !entry.is_signed(0, device, key) {
            return None;
        }
        let before = self.requests.insert(device.clone(), request.to_owned());
        let is_new = before.as_deref() != Some(request);
        (is_new && self.requesting_devices().contains(device)).then(|| device.clone())
    }

    /// Returns the names of the devices that wait for approval.
    #[must_use]
    pub fn requesting_devices(&self) -> Vec<String> {
        let Some(LoadedChain { chain: Ok(chain), .. }) = self.chain(&self.user) else {
            return Vec::new();
        };
        let is_new = |request: &str| match Entry::parse(request).map(|entry| entry.change) {
            Some(Change::Add(_, key)) => !chain.has_had(&key),
            _ => false,
        };
        let new = self.requests.iter().filter(|(_, request)| is_new(request));
        new.map(|(device, _)| device.clone()).collect()
    }

    /// Signs the request of a new device, if the user has typed its digits. Returns the entry for
    /// `POST /v1/devices`.
    ///
    /// # Errors
    /// The digits are wrong, or the request is missing or outdated.
    pub fn approve(&self, device: &str, typed: &str) -> Result<String, ApproveError> {
        let chain = self.active_chain()?;
        let missing = || ApproveError::NoRequest(device.to_owned());
        let request = self.requests.get(device).ok_or_else(missing)?;
        let entry = Entry::parse(request).ok_or_else(missing)?;
        let Change::Add(_, key) = &entry.change else { return Err(missing()) };
        if !digits::same(typed, &digits::approval(&self.user, device, key)) {
            return Err(ApproveError::Digits(device.to_owned()));
        }
        if chain.key(device).is_some_and(|active| active != key) {
            return Err(ApproveError::NameInUse(device.to_owned()));
        }
        let signed = Chain::countersign(request, &self.device, &self.key);
        let signed = signed.ok_or_else(missing)?;
        let outdated = |_| ApproveError::Outdated(device.to_owned());
        chain.extended(&self.user, &signed).map_err(outdated)?;
        Ok(signed)
    }

    /// Returns the entry that removes a device of the user, for `POST /v1/devices`.
    ///
    /// # Errors
    /// The device is unknown, or this one is not active.
    pub fn remove_device(&self, device: &str) -> Result<String, ApproveError> {
        let chain = self.active_chain()?;
        if chain.key(device).is_none() {
            return Err(ApproveError::Unknown(device.to_owned()));
        }
        let change = Change::Remove(device.to_owned());
        Ok(chain.next(&self.user, &change, &self.device, &self.key))
    }

    pub(super) fn active_chain(&self) -> Result<&Chain, ApproveError> {
        match self.chain(&self.user) {
            Some(LoadedChain { chain: Ok(chain), .. }) if self.approval() == Approval::Active => {
                Ok(chain)
            }
            _ => Err(ApproveError::NotActive),
        }
    }

    /// Returns the active devices of a user, as far as the chain is known.
    #[must_use]
    pub fn active_devices(&self, user: &str) -> Vec<String> {
        match self.chain(user) {
            Some(LoadedChain { chain: Ok(chain), .. }) => {
                chain.active().map(|listed| listed.device.clone()).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Returns the keys of a contact. `None` if the user has none.
    ///
    /// # Errors
    /// The device chains that must be loaded first.
    pub fn contact(&self, user: &str) -> Result<Option<Contact>, Vec<Need>> {
        let needs: Vec<Need> = [user, self.user.as_str()]
            .into_iter()
            .filter(|user| self.chain(user).is_none())
            .map(|user| Need::Chain(user.to_owned()))
            .collect();
        if !needs.is_empty() {
            return Err(needs);
        }
        let valid = |user: &str| self.chain(user).and_then(|loaded| loaded.chain.as_ref().ok());
        let (Some(theirs), Some(mine)) = (valid(user), valid(&self.user)) else {
            return Ok(None);
        };
        let (Some(their_first), Some(my_first)) = (theirs.first(), mine.first()) else {
            return Ok(None);
        };
        let trust = self.trust.get(user);
        Ok(Some(Contact {
            number: digits::safety_number((user, their_first), (&self.user, my_first)),
            verified: trust.is_some_and(|trust| trust.verified && !trust.new_keys),
            new_keys: trust.is_some_and(|trust| trust.new_keys),
            devices: theirs.active().map(|listed| listed.device.clone()).collect(),
        }))
    }

    /// Accepts the keys that a node has sent for a contact. `compared` tells whether the users have
    /// compared their safety number. Returns false if the user has no valid keys.
    pub fn accept_keys(&mut self, user: &str, compared: bool) -> bool {
        let chain = self.chain(user).and_then(|loaded| loaded.chain.as_ref().ok());
        let Some(chain) = chain.filter(|chain| chain.first().is_some()) else { return false };
        let entries = chain.entries().to_vec();
        let trust = self.trust.entry(user.to_owned()).or_default();
        trust.follow(entries);
        (trust.verified, trust.new_keys) = (compared, false);
        self.answer_soon(user);
        true
    }
}
