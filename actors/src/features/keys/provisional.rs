//! Provisional keys: the chains and spare keys that an older token has stored or replaced.
//!
//! Such a token may be stolen. So its spare keys give no fresh login, and a spare key of the chain
//! that it has replaced can bring that chain back.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::KeyDirectory;
use crate::features::Now;
use crate::features::request::{reply, requests};
use crate::ids::{DeviceId, Timestamp, UserId};
use crate::message::Refusal;
use crate::message::access::Access;
use crate::message::keys;
use crate::message::recovery::{self, Spare, is_spare};
use crate::message::standing::undo_ends;

/// Maximum number of former chains. A full list takes no further one, so a thief cannot displace
/// the owner's.
const FORMER_MAX: usize = 4;

requests! {
    /// Gets the present chain, its marks and the former chains, all of one moment.
    GetProvisional {} -> Box<(recovery::Present, Provisional)>, to Keys, |view| {
        let keys = super::recovery::directory(view);
        reply((keys.present(), keys.provisional.clone()).into())
    };

    /// Changes the marks or the former chains.
    ChangeProvisional { call: Box<Call> } -> (), to Keys,
        |view| super::change(keys::Call::Provisional(call), view);
}

/// Part of a key directory.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Provisional {
    /// Marks of the present chain.
    pub marks: Marks,
    /// Chains that can come back, the oldest first.
    pub former: Vec<FormerChain>,
}

/// Origins of a chain and its spare keys.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Marks {
    /// Device of the older token that has begun the chain.
    begun_on: Option<DeviceId>,
    /// Spare keys that an older token has added, each with the device that has last stored it.
    added: BTreeMap<DeviceId, DeviceId>,
    /// Spare keys from before the end of a theft. They never log in again.
    barred: BTreeSet<DeviceId>,
}

/// Chain that an older token has replaced.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerChain {
    /// Entries, oldest first.
    pub entries: Vec<Box<str>>,
    /// Active spare keys that have a record.
    pub spares: Vec<(DeviceId, Spare)>,
    /// Marks of the chain.
    pub marks: Marks,
    /// Time of the replacement.
    at: Timestamp,
}

/// Change of a key directory. Each can be repeated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Call {
    /// Begin a chain with this entry, by an older token of this device.
    Begin(Box<str>, DeviceId),
    /// Apply a `recovery::Call::Spare`, by an older token of this device.
    Spare(recovery::Call, DeviceId),
    /// Bring back the former chain with this spare key.
    Undo {
        /// Name of the spare key.
        name: DeviceId,
        /// Hash of the former chain's newest entry.
        chain: Box<str>,
    },
    /// Bar all present spare keys from logins, and forget the former chains.
    EndTheft,
}

impl Call {
    /// Returns the approximate size in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        match self {
            Self::Begin(entry, _) => entry.len(),
            Self::Spare(call, _) => call.weight(),
            Self::Undo { .. } | Self::EndTheft => 0,
        }
    }
}

impl Marks {
    /// Returns whether an older token has added a spare key.
    #[must_use]
    pub fn is_provisional(&self, name: &DeviceId) -> bool {
        self.added.contains_key(name)
    }

    /// Returns whether an older token has begun the chain.
    #[must_use]
    pub const fn has_provisional_chain(&self) -> bool {
        self.begun_on.is_some()
    }

    /// Returns whether the end of a theft, or the removal of a device, keeps a key from logins.
    #[must_use]
    pub fn excludes(&self, name: &DeviceId, spare: &Spare, access: &Access) -> bool {
        let is_removed = |device| access.has_removed_since(device, spare.revocations);
        let mut devices = self.begun_on.iter().chain(self.added.get(name));
        self.barred.contains(name) || self.begun_on.is_some() && devices.any(is_removed)
    }

    pub(super) fn remove_spare(&mut self, name: &DeviceId) {
        self.added.remove(name);
        self.barred.remove(name);
    }
}

impl Provisional {
    pub(super) const fn new() -> Self {
        let marks = Marks { begun_on: None, added: BTreeMap::new(), barred: BTreeSet::new() };
        Self { marks, former: Vec::new() }
    }

    pub(super) fn due(&self) -> Option<Timestamp> {
        self.former.iter().map(|chain| undo_ends(chain.at)).min()
    }

    pub(super) fn expire(&mut self, now: Now) {
        self.former.retain(|chain| now.cautious < undo_ends(chain.at));
    }

    /// Returns the approximate memory size in bytes.
    pub(super) fn weight(&self) -> usize {
        let entries = self.former.iter().flat_map(|chain| &chain.entries);
        let spares = self.former.iter().flat_map(|chain| &chain.spares);
        entries.chain(spares.map(|(_, spare)| &spare.record)).map(|text| text.len()).sum()
    }
}

impl KeyDirectory {
    pub(super) fn change_provisional(
        &mut self,
        user: &UserId,
        call: Call,
        now: Now,
    ) -> Result<(), Refusal> {
        match call {
            Call::Begin(entry, _) if self.chain.last() == Some(&entry) => {}
            Call::Begin(entry, device) => self.begin(user, entry, device, now)?,
            Call::Spare(call, device) => {
                let recovery::Call::Spare { name, entry, .. } = &call else { return Ok(()) };
                let is_marked = entry.is_some() || self.provisional.marks.is_provisional(name);
                let mark = is_marked.then(|| (name.clone(), device));
                self.change_recovery(user, call, now)?;
                self.provisional.marks.added.extend(mark);
            }
            Call::Undo { name, chain } => self.undo(user, &name, &chain, now)?,
            Call::EndTheft => {
                let spares = self.devices(user).into_iter().filter(|name| is_spare(name.as_str()));
                self.provisional.marks.barred = spares.collect();
                self.provisional.former.clear();
            }
        }
        Ok(())
    }

    fn begin(
        &mut self,
        user: &UserId,
        entry: Box<str>,
        device: DeviceId,
        now: Now,
    ) -> Result<(), Refusal> {
        let recovery::Present { chain: entries, mut spares, .. } = self.present();
        let Provisional { marks, mut former } = self.provisional.clone();
        // The chain of a barred key has the devices of the thief, so it must not come back.
        spares.retain(|(name, _)| !marks.barred.contains(name));
        self.append(user, entry, now)?;
        if !spares.is_empty() && former.len() < FORMER_MAX {
            former.push(FormerChain { entries, spares, marks, at: now.wall });
        }
        let marks = Marks { begun_on: Some(device), ..Marks::default() };
        self.provisional = Provisional { marks, former };
        Ok(())
    }

    /// The chains after the restored one end for good. Their backups stay among the replaced ones.
    fn undo(
        &mut self,
        user: &UserId,
        name: &DeviceId,
        hash: &str,
        now: Now,
    ) -> Result<(), Refusal> {
        let has_entry = |entries: &[Box<str>]| entries.iter().any(|it| keys::hash(it) == hash);
        let is_meant = |chain: &FormerChain| {
            let has_key = chain.spares.iter().any(|(known, _)| known == name);
            has_key && has_entry(&chain.entries) && now.wall < undo_ends(chain.at)
        };
        let Some(at) = self.provisional.former.iter().position(is_meant) else {
            return if has_entry(&self.chain) { Ok(()) } else { Err(Refusal::NotFound) };
        };
        let FormerChain { entries, spares, marks, .. } = self.provisional.former.remove(at);
        self.provisional.former.truncate(at);
        self.provisional.marks = marks;
        self.ended.remove(&entries);
        self.end_chain(now);
        self.recovery.replace_chain(user, std::mem::replace(&mut self.chain, entries), now);
        self.recovery.spares.extend(spares);
        self.packages.clear();
        Ok(())
    }
}
