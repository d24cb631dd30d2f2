//! Contacts: their expected keys, and the encrypted conversations, as records in the backup.
//! A new device gets the same records of contacts from the other devices of its user.
//!
//! The newest record counts. So a device writes one only if the backup lacks it, or if its own value
//! has changed since the last comparison.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::Batch;
use crate::chain::Chain;
use crate::rules::earlier_messages::AnswerMessage;
use crate::rules::outbound::digest;
use crate::rules::{Rules, Trust};

/// Time after its request for all messages in which a device takes the contacts of other devices.
const NEW_FOR: Duration = Duration::from_secs(30 * 24 * 60 * 60);

/// Result of the last comparison of a contact with the backup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::rules) struct Comparison {
    /// Time of the newest known record, in Unix milliseconds.
    at: u64,
    /// Value on this device at the last write.
    own: Option<Summary>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Summary {
    /// Hash of the newest entry.
    newest: String,
    verified: bool,
    new_keys: bool,
}

#[derive(Default, Serialize, Deserialize)]
struct Record {
    contact: String,
    chain: Vec<String>,
    #[serde(default)]
    compared: bool,
    #[serde(default, rename = "isNew", skip_serializing_if = "std::ops::Not::not")]
    is_new: bool,
    #[serde(default, rename = "isFork", skip_serializing_if = "std::ops::Not::not")]
    is_fork: bool,
    #[serde(default, rename = "withheldUpTo", skip_serializing_if = "Option::is_none")]
    withheld_up_to: Option<String>,
    #[serde(default)]
    at: u64,
    /// Fields of other clients.
    #[serde(flatten)]
    other: Map<String, Value>,
}

impl Record {
    fn trust(&self) -> Trust {
        Trust {
            entries: self.chain.clone(),
            verified: self.compared,
            new_keys: self.is_new,
            withheld_up_to: self.withheld_up_to.clone(),
            earlier: BTreeSet::new(),
            is_fork: self.is_fork,
        }
    }
}

impl Trust {
    fn summary(&self) -> Summary {
        let newest = digest(self.entries.last().map_or("", String::as_str));
        // A verified contact still has the expected chain, so each reader finds the new keys itself.
        Summary { newest, verified: self.verified, new_keys: self.new_keys && !self.verified }
    }
}

impl Rules {
    /// Takes the newest record of each contact and conversation in the backup. Returns the contacts
    /// whose keys turn out to be new. Without `is_trusted`, these contacts are ignored for good.
    pub fn learn_records(&mut self, records: &[Value], is_trusted: bool) -> Vec<String> {
        let encrypted = records.iter().filter(|record| record["encrypted"] == true);
        self.encrypted.extend(encrypted.filter_map(|it| it["talk"].as_str()).map(str::to_owned));
        let mut changed = Vec::new();
        for (user, record) in contacts_of(records) {
            let known = self.backup.contacts.entry(user.clone()).or_default();
            let (is_newer, own) = (record.at > known.at, known.own.clone());
            known.at = known.at.max(record.at);
            let is_valid = || Chain::verify(&user, &record.chain).is_ok();
            if !(is_trusted && is_newer && user != self.user && is_valid()) {
                continue;
            }
            let had_new_keys = self.trust.get(&user).is_some_and(|trust| trust.new_keys);
            self.merge_contact(&record, own.as_ref());
            if !had_new_keys && self.trust.get(&user).is_some_and(|trust| trust.new_keys) {
                changed.push(user);
            }
        }
        changed
    }

    /// Returns the entries of an answer that give a new device the keys of all contacts.
    pub(in crate::rules) fn contact_entries(&self) -> Vec<AnswerMessage> {
        let entry = |(user, trust): (&String, &Trust)| {
            let record = json!(Record {
                contact: user.clone(),
                chain: trust.entries.clone(),
                compared: trust.verified,
                is_new: trust.summary().new_keys,
                is_fork: trust.is_fork,
                withheld_up_to: trust.withheld_up_to.clone(),
                ..Record::default()
            });
            let mid = format!("~contact {user} {}", &digest(&record.to_string())[..16]);
            let extra = Some(json!({"contact": record}));
            AnswerMessage { mid, kind: ".extra".to_owned(), extra, ..AnswerMessage::default() }
        };
        self.shared_contacts().map(entry).collect()
    }

    /// Takes the contacts in an answer of another device of the user, if this device is new.
    pub(in crate::rules) fn take_contacts<'a>(
        &mut self,
        extras: impl Iterator<Item = &'a Value>,
        now: Duration,
    ) {
        if self.earlier.asked_all.is_none_or(|asked| now > asked + NEW_FOR) {
            return;
        }
        let records: Vec<Value> = extras.map(|extra| extra["contact"].clone()).collect();
        for (user, record) in contacts_of(&records) {
            if user != self.user && Chain::verify(&user, &record.chain).is_ok() {
                self.merge_contact(&record, None);
            }
        }
    }

    pub(super) fn has_unsaved_contacts(&self) -> bool {
        self.shared_contacts().any(|(user, trust)| self.is_changed(user, trust))
    }

    pub(super) fn add_records(&self, batch: &mut Batch, records: &[Value], now: u64) {
        let mut saved = contacts_of(records);
        for (user, trust) in self.shared_contacts() {
            let (own, mut record) = (trust.summary(), saved.remove(user).unwrap_or_default());
            let differs = self.is_changed(user, trust) && record.trust().summary() != own;
            if differs || record.chain.is_empty() {
                record.other.retain(|name, _| own.new_keys || name != "isHeld");
                record = Record {
                    contact: user.clone(),
                    chain: trust.entries.clone(),
                    compared: own.verified,
                    is_new: own.new_keys,
                    is_fork: trust.is_fork,
                    at: now.max(record.at.saturating_add(1)),
                    ..record
                };
                batch.lines.push(json!(record));
            }
            batch.contacts.insert(user.clone(), Comparison { at: record.at, own: Some(own) });
        }
        let saved: BTreeSet<&str> = records.iter().filter_map(|it| it["talk"].as_str()).collect();
        let missing = self.encrypted.iter().filter(|conv| !saved.contains(conv.as_str()));
        // A browser's record has more fields, and must win.
        batch.lines.extend(missing.map(|conv| json!({"talk": conv, "encrypted": true, "at": 1})));
    }

    fn is_changed(&self, user: &str, trust: &Trust) -> bool {
        self.backup.contacts.get(user).is_none_or(|known| known.own != Some(trust.summary()))
    }

    fn merge_contact(&mut self, record: &Record, before: Option<&Summary>) {
        let user = &record.contact;
        // The own chain is loaded before each head, and at least once an hour.
        let now = self.chain(&self.user).map_or(Duration::ZERO, |loaded| loaded.at);
        let (known, leaving) = (self.known_chain(user).to_vec(), self.leaving.clone());
        let own = self.trust.entry(user.clone()).or_insert_with(|| record.trust());
        let withheld = own.withheld_up_to.clone().max(record.withheld_up_to.clone());
        let (earlier, was_fork) = (own.earlier.clone(), own.is_fork);
        if before.is_none() && !own.verified && !own.new_keys {
            // This device has believed the nodes at first use. The backup knows the earlier keys.
            let served = std::mem::replace(own, record.trust()).entries;
            // Invariant: this chain was verified before.
            let _ = self.learn_chain(user, &served, now);
        } else if own.entries.starts_with(&record.chain) || record.chain.starts_with(&own.entries) {
            let is_own_choice = own.verified != before.is_some_and(|before| before.verified);
            if !is_own_choice {
                own.verified = record.compared;
            }
            if record.chain.len() > own.entries.len() {
                own.entries.clone_from(&record.chain);
            }
        }
        if let Some(own) = self.trust.get_mut(user) {
            own.withheld_up_to = withheld;
            own.earlier.extend(earlier);
            own.is_fork |= (was_fork && known.first() == own.entries.first())
                || (record.is_fork && record.chain.first() == own.entries.first());
        }
        self.leaving = leaving;
        self.note_removals(user, &known, now);
        self.chains.remove(user);
    }
}

fn contacts_of(records: &[Value]) -> BTreeMap<String, Record> {
    let contacts = records.iter().filter_map(|record| Record::deserialize(record).ok());
    contacts.filter(|it| !it.chain.is_empty()).map(|it| (it.contact.clone(), it)).collect()
}
