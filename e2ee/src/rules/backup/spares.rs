//! Spares: adds spare keys to the user's device chain, and approves this device with one.

use crate::chain::{Chain, Change, Entry, is_spare};
use crate::rules::{ApproveError, Rules};
use crate::spare::{CodeError, RecoveryCode, Spare};

/// Maximum number of active devices in a chain, without spare keys.
const DEVICES_MAX: usize = 8;

/// Use or change of a spare key. Show it, because it can be the work of a thief.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SpareChange {
    /// The spare key with this name was added.
    Added(String),
    /// The spare key with this name was removed.
    Removed(String),
    /// A spare key has approved the device with this name.
    Used(String),
    /// A node reports that the device with this name has signed in with a spare key.
    SignedIn(String),
}

impl Rules {
    /// Returns the names of the user's active spare keys.
    #[must_use]
    pub fn spare_names(&self) -> Vec<String> {
        let spares = self.own_chain().into_iter().flat_map(Chain::spares);
        spares.map(|listed| listed.device.clone()).collect()
    }

    /// Returns the active spare keys with a known record.
    #[must_use]
    pub fn spares(&self) -> Vec<Spare> {
        let check = |record: &String| Spare::check(record, &self.user, self.own_chain()?);
        self.backup.records.values().filter_map(check).collect()
    }

    /// Takes the records of `GET /v1/spares`. Ignores forged ones, and keeps those that a node lacks.
    pub fn learn_spares(&mut self, records: &[String]) {
        let Some(chain) = self.own_chain() else { return };
        let all = records.iter().chain(self.backup.records.values());
        let valid = all.filter_map(|record| Spare::check(record, &self.user, chain));
        self.backup.records = valid.map(|spare| (spare.name, spare.record)).collect();
        self.backup.uses.retain(|name, _| self.backup.records.contains_key(name));
    }

    /// Takes `used_at` and `used_by` of a spare key from `GET /v1/spares`.
    pub fn learn_sign_in(&mut self, name: &str, at: Option<u64>, device: Option<&str>) {
        let known = self.backup.uses.entry(name.to_owned()).or_insert((at, None));
        if at > known.0 {
            *known = (at, device.filter(|device| *device != self.device).map(str::to_owned));
        }
    }

    /// Returns the entry and the record that add a code, for `POST /v1/devices`. `None` if the chain
    /// has the code.
    ///
    /// # Errors
    /// This device is not active.
    pub fn add_spare(&self, code: &RecoveryCode) -> Result<Option<(String, String)>, ApproveError> {
        let (chain, spare) = (self.active_chain()?, code.secret(&self.user));
        if chain.key(&spare.name) == Some(&spare.sign.public()) {
            return Ok(None);
        }
        let change = Change::Add(spare.name.clone(), spare.sign.public());
        let entry = chain.next(&self.user, &change, &spare.name, &spare.sign);
        let entry = Chain::countersign(&entry, &self.device, &self.key);
        Ok(entry.map(|entry| (entry, spare.record(&self.user))))
    }

    /// Returns the next entry by which a code approves this device. `None` if the device is active.
    ///
    /// An entry before the approval removes an earlier device of the same name. In a full chain, it
    /// removes the oldest device, if possible one that is not `signed_in`.
    ///
    /// # Errors
    /// The chain lacks the code. A node cannot invent a chain with it, because the signature of a
    /// spare key covers all earlier entries.
    pub fn recover(
        &self,
        code: &RecoveryCode,
        signed_in: &[String],
    ) -> Result<Option<String>, CodeError> {
        if self.active_chain().is_ok() {
            return Ok(None);
        }
        let spare = code.secret(&self.user);
        let has_code = |chain: &&Chain| chain.key(&spare.name) == Some(&spare.sign.public());
        let chain = self.own_chain().filter(has_code).ok_or(CodeError::Unknown)?;
        let devices = self.active_devices(&self.user);
        let oldest = devices.iter().min_by_key(|device| signed_in.contains(device));
        let same = devices.iter().find(|device| **device == self.device);
        if let Some(device) = same.or(oldest.filter(|_| devices.len() >= DEVICES_MAX)) {
            let change = Change::Remove(device.clone());
            return Ok(Some(chain.next(&self.user, &change, &spare.name, &spare.sign)));
        }
        let change = Change::Add(self.device.clone(), self.key.public());
        let entry = chain.next(&self.user, &change, &self.device, &self.key);
        Ok(Chain::countersign(&entry, &spare.name, &spare.sign))
    }

    /// Returns the uses and changes of spare keys by other devices, since the last call or the
    /// approval of this device.
    pub fn take_spare_changes(&mut self) -> Vec<SpareChange> {
        let Some(chain) = self.own_chain() else { return Vec::new() };
        let entries = chain.entries().iter().filter_map(|entry| Entry::parse(entry));
        let entries: Vec<Entry> = entries.collect();
        let own = Change::Add(self.device.clone(), self.key.public());
        let approved = entries.iter().find(|entry| entry.change == own).map(|entry| entry.n);
        let told = self.backup.told.as_ref().and_then(|hash| chain.length_at(hash));
        let Some(known) = told.max(approved) else { return Vec::new() };
        self.backup.told = Some(chain.newest_hash());
        let change = |entry: &Entry| match &entry.change {
            _ if entry.approver() == self.device => None,
            Change::Add(name, _) if is_spare(name) => Some(SpareChange::Added(name.clone())),
            Change::Add(name, _) => {
                is_spare(entry.approver()).then(|| SpareChange::Used(name.clone()))
            }
            Change::Remove(name) => is_spare(name).then(|| SpareChange::Removed(name.clone())),
        };
        let signed_in = self.backup.uses.values_mut().filter_map(|(_, device)| device.take());
        let changes = entries.iter().skip(known).filter_map(change);
        signed_in.map(SpareChange::SignedIn).chain(changes).collect()
    }

    pub(in crate::rules) fn own_chain(&self) -> Option<&Chain> {
        self.chain(&self.user)?.chain.as_ref().ok()
    }
}
