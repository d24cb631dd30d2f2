//! Ended chains: device chains of other users that a new chain, or the deletion of the account, has
//! ended.
//!
//! Promises  that their keys count like removed ones, from the time at which this device has first
//!           seen the end. They never count again afterwards.
//! Never     gives these keys a message.
//!
//! [`Rules::leaving`] has that time for each key, and under two further names for each chain: the
//! nodes can serve more entries of the chain, or its predecessor, before the log is read.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::removed_devices::{leaving_name, removed_keys};
use super::{Kept, Rules, Trust};
use crate::chain::{Chain, Change, Entry, hash};
use crate::keys::PublicKey;

/// Number of ended chains that are kept of each user, and that are read of an answer.
const ENDED_MAX: usize = 16;
/// Number of hexadecimal digits in the id of a chain.
const ID_DIGITS: usize = 32;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct EndedChain {
    entries: Vec<String>,
    /// Whether this device has expected the chain, and has reported its successor as new keys.
    was_replaced: bool,
    /// Whether this device has got the chain only after the deletion of its account.
    #[serde(default)]
    is_first_contact: bool,
}

impl Rules {
    /// Returns whether an empty chain of this user can mean that a known one has ended. Then load the
    /// ended chains, too: a restored cluster can also lack a chain, but does not name it as ended.
    #[must_use]
    pub fn can_end(&self, user: &str) -> bool {
        user != self.user && !self.known_chain(user).is_empty() && !self.has_ended(user)
    }

    /// Takes the answer of `GET /v1/users/{user}/devices?ended=true`. Pass its `entries` to
    /// [`Rules::learn_chain`] first. Load it after [`Unreadable::WrongSender`](super::Unreadable),
    /// and open the message again.
    ///
    /// An ended chain counts if it continues a known one, or if a known one names it as its
    /// predecessor. Of a user without any chain, the newest ended one is the first contact.
    pub fn learn_ended_chains(&mut self, user: &str, ended: &[Vec<String>], now: Duration) {
        let served = self.chain(user).filter(|loaded| loaded.chain.is_ok());
        let Some(served) = served.map(|loaded| loaded.served).filter(|_| user != self.user) else {
            return;
        };
        let is_valid =
            |entries: &&Vec<String>| !entries.is_empty() && Chain::verify(user, entries).is_ok();
        let ended: Vec<_> = ended.iter().rev().take(ENDED_MAX).filter(is_valid).collect();
        let known = self.known_chain(user).to_vec();
        let is_last =
            |entries: &&&Vec<String>| known.is_empty() || entries.first() == known.first();
        if let Some(last) =
            ended.iter().find(is_last).filter(|_| served == 0 && !self.has_ended(user))
        {
            let last = if last.starts_with(&known) { last.to_vec() } else { known.clone() };
            self.end_chain(user, &last, &known, Some(now));
            if known.is_empty() {
                self.leaving.insert(start_of(&last), now);
                self.ended
                    .get_mut(user)
                    .into_iter()
                    .flatten()
                    .for_each(|it| it.is_first_contact = true);
            }
            // Its removals stay if a node serves the chain again.
            self.trust.entry(user.to_owned()).or_default().entries = last;
            // Invariant: an empty chain is valid.
            let _ = self.learn_chain(user, &[], now);
        }
        // A predecessor can name its own one.
        while ended.iter().any(|entries| self.adopt_chain(user, entries)) {}
    }

    /// Returns whether the sender of a decrypted message has used the keys of an ended chain. A
    /// compared safety number says nothing about such a message.
    #[must_use]
    pub fn has_former_keys(&self, mid: &str) -> bool {
        let is_it =
            |kept: &Kept| kept.mid.as_deref() == Some(mid) && kept.unknown.has_former_keys();
        self.messages.values().any(|kept| is_it(kept))
            || self.earlier.contents.get(mid).is_some_and(|it| it.unknown.has_former_keys())
    }

    /// Returns whether the expected chain of a user has ended.
    pub(super) fn has_ended(&self, user: &str) -> bool {
        let known = self.known_chain(user);
        !known.is_empty() && self.ended_of(user).any(|it| it.entries.starts_with(known))
    }

    /// Returns the contacts for other devices. These would take the ended chain of a stranger for a
    /// present one.
    pub(super) fn shared_contacts(&self) -> impl Iterator<Item = (&String, &Trust)> {
        self.trust.iter().filter(|(user, trust)| {
            let is_stranger =
                |it: &EndedChain| it.is_first_contact && it.entries.starts_with(&trust.entries);
            **user != self.user && !self.ended_of(user).any(is_stranger)
        })
    }

    /// Returns whether this device has reported the successor of a chain as new keys.
    pub(super) fn has_replaced(&self, user: &str, name: &str) -> bool {
        self.ended_of(user).any(|it| it.was_replaced && is_named(&it.entries, name))
    }

    /// Returns whether a user has started over without a report of new keys on this device.
    pub(super) fn has_unseen_restart(&self, user: &str) -> bool {
        predecessor_of(self.known_chain(user)).is_some()
            && !self.ended_of(user).any(|it| it.was_replaced)
    }

    /// Returns the ended chain that has added a key.
    pub(super) fn ended_chain_with(
        &self,
        user: &str,
        device: &str,
        key: &PublicKey,
    ) -> Option<&[String]> {
        let addition = Change::Add(device.to_owned(), key.clone());
        let adds = |entry: &String| Entry::parse(entry).is_some_and(|it| it.change == addition);
        let mut chains = self.ended_of(user).map(|it| it.entries.as_slice());
        chains.find(|entries| entries.iter().any(adds))
    }

    /// Compares a valid served chain of another user with the one that was expected before.
    pub(super) fn note_ends(
        &mut self,
        user: &str,
        before: &[String],
        served: &[String],
        now: Duration,
    ) {
        if served.is_empty() {
            return;
        }
        let is_replaced = !served.starts_with(before) && !before.starts_with(served);
        if is_replaced && !self.ended_of(user).any(|it| it.entries.starts_with(before)) {
            self.end_chain(user, before, before, Some(now));
        }
        let is_seen = self.ended_of(user).any(|it| it.entries.first() == served.first());
        let is_first = !is_seen && before.first() != self.known_chain(user).first();
        if is_first && predecessor_of(served).is_some() {
            self.leaving.entry(start_of(served)).or_insert(now);
        }
        let known = self.known_chain(user).to_vec();
        let Some(ended) = self.ended.get_mut(user) else { return };
        for chain in ended.iter_mut().filter(|it| is_replaced && it.entries.starts_with(before)) {
            chain.was_replaced = true;
        }
        // The user can undo the start of a new chain, and the deletion of the account.
        let is_back = |it: &EndedChain| {
            served.starts_with(&it.entries) || (!is_replaced && it.entries.starts_with(&known))
        };
        for back in ended.extract_if(.., |it| is_back(it)) {
            let active = active_keys(&back.entries).map(|key| leaving_name(user, &key));
            let names: BTreeSet<String> = active.chain([end_of(&back.entries)]).collect();
            self.leaving.retain(|name, _| !names.contains(name));
        }
    }

    /// Stores an ended chain if it continues a stored one, or precedes a known one. Returns whether
    /// it is new.
    fn adopt_chain(&mut self, user: &str, entries: &[String]) -> bool {
        let stored = self.ended_of(user).find(|it| it.entries.first() == entries.first());
        if let Some(stored) = stored.map(|it| it.entries.clone()) {
            let is_longer = entries.len() > stored.len() && entries.starts_with(&stored);
            if is_longer {
                self.end_chain(user, entries, &[], self.leaving.get(&end_of(entries)).copied());
            }
            return is_longer;
        }
        let known = self.known_chain(user);
        if known.first() == entries.first() || self.ended_of(user).count() >= ENDED_MAX {
            return false;
        }
        let last = entries.last().map(|entry| hash(entry));
        let chains: Vec<&[String]> = self.ended_of(user).map(|it| it.entries.as_slice()).collect();
        let next = chains.into_iter().chain([known]).find(|chain| predecessor_of(chain) == last);
        let Some(start) = next.map(start_of) else { return false };
        let seen = self.leaving.get(&start).copied();
        self.end_chain(user, entries, &[], seen);
        self.leaving.extend(seen.map(|seen| (start_of(entries), seen)));
        true
    }

    /// Stores an ended chain, whose entries `before` were the present chain until now. Without the
    /// time `seen`, the cut-off has passed. Other known keys keep their own cut-off.
    fn end_chain(
        &mut self,
        user: &str,
        entries: &[String],
        before: &[String],
        seen: Option<Duration>,
    ) {
        if let Some(seen) = seen {
            let chains = self.ended_of(user).map(|it| it.entries.as_slice());
            let known: BTreeSet<String> =
                chains.chain([self.known_chain(user), before]).flat_map(added_keys).collect();
            let keys =
                added_keys(entries).filter(|key| !known.contains(key)).chain(active_keys(before));
            for key in keys.map(|key| leaving_name(user, &key)).chain([end_of(entries)]) {
                self.leaving.entry(key).or_insert(seen);
            }
        }
        let ended = self.ended.entry(user.to_owned()).or_default();
        match ended.iter_mut().find(|it| entries.starts_with(&it.entries)) {
            Some(stored) => stored.entries = entries.to_vec(),
            None => ended.push(EndedChain { entries: entries.to_vec(), ..EndedChain::default() }),
        }
        ended.drain(..ended.len().saturating_sub(ENDED_MAX));
    }

    fn ended_of(&self, user: &str) -> impl Iterator<Item = &EndedChain> {
        self.ended.get(user).into_iter().flatten()
    }
}

/// Returns the id of a chain: the beginning of the hash of its first entry. Empty without a chain.
pub(super) fn chain_id(entries: &[String]) -> String {
    entries.first().map(|first| hash(first)[..ID_DIGITS].to_owned()).unwrap_or_default()
}

/// Returns whether a text is the id of a chain, or one of its keys.
pub(super) fn is_named(entries: &[String], name: &str) -> bool {
    !entries.is_empty() && (chain_id(entries) == name || has_key(entries, name))
}

pub(super) fn has_key(entries: &[String], key: &str) -> bool {
    let addition = format!(" ed25519:{key}\n");
    entries.iter().any(|entry| entry.contains(&addition))
}

/// Returns the hash of the last entry of the chain that this one has replaced.
fn predecessor_of(entries: &[String]) -> Option<String> {
    let before = Entry::parse(entries.first()?)?.before;
    before.bytes().any(|digit| digit != b'0').then_some(before)
}

fn added_keys(entries: &[String]) -> impl Iterator<Item = String> {
    entries.iter().filter_map(|entry| match Entry::parse(entry)?.change {
        Change::Add(_, key) => Some(key.to_string()),
        Change::Remove(_) => None,
    })
}

fn active_keys(entries: &[String]) -> impl Iterator<Item = String> {
    let removed = removed_keys(entries);
    added_keys(entries).filter(move |key| !removed.contains(key))
}

/// Returns the name of the time at which this device has first seen a chain.
fn start_of(entries: &[String]) -> String {
    format!("start {}", chain_id(entries))
}

/// Returns the name of the time at which this device has first seen the end of a chain.
fn end_of(entries: &[String]) -> String {
    format!("end {}", chain_id(entries))
}
