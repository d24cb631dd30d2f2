//! Reader watch: compares the members of each MLS group with the events of its conversation, and
//! with the device chains.
//!
//! Nodes name the members of a group, and the inviting device can have got other keys than this one.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::groups::user_of;
use super::{KEPT, Need, Rules};
use crate::chain::{Change, Entry};
use crate::keys::PublicKey;
use crate::mls::Members;

/// Time in which the event about a new member arrives.
const EVENT_WAIT: Duration = Duration::from_secs(2);
/// The same until an own invitation has its place in the log.
const PLACE_WAIT: Duration = Duration::from_secs(60);
/// Time for which other devices can use a chain after its end.
const CHAIN_LAG: Duration = Duration::from_secs(60 * 60);
/// Number of warnings that wait for the application. The oldest one gives way.
const WARNINGS_MAX: usize = 64;

/// Readers of a conversation that the user must know of.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ReaderWarning {
    /// Conversation.
    pub conv: String,
    /// Users who can read it, although no event has added them.
    pub unannounced: Vec<String>,
    /// Users in whose name a key can read it that their device chain lacks.
    pub with_other_keys: Vec<String>,
}

/// Result of [`Rules::check_readers`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReaderCheck {
    /// Call again at this time, and after each event.
    Wait(Option<Duration>),
    /// Pass the members of this group to [`Rules::learn_members`], and call again.
    Members(String),
    /// Load this data, and call again.
    Needs(Vec<Need>),
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Watch {
    /// Known readers, by conversation.
    pub(super) known: BTreeMap<String, KnownReaders>,
    /// MLS groups that wait for the comparison, by id.
    pub(super) unchecked: BTreeMap<String, Unchecked>,
    /// Times at which this device has first seen chains that may follow another one, by user.
    pub(super) restarts: BTreeMap<String, Duration>,
    pub(super) warnings: Vec<ReaderWarning>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct KnownReaders {
    /// First members of a group, and those whom events have added. Missing until the first are known.
    announced: Option<BTreeSet<String>>,
    /// Users and keys that had a warning.
    reported: BTreeSet<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Unchecked {
    conv: String,
    /// Time of the invitation.
    at: Duration,
    /// Time at which this device has stored the group.
    seen: Duration,
    awaits_place: bool,
}

impl Watch {
    /// Plans the comparison of a group that another device has created.
    pub(super) fn joined(&mut self, id: &str, conv: &str, at: Duration, seen: Duration) {
        let unchecked = Unchecked { conv: conv.to_owned(), at, seen, awaits_place: false };
        self.unchecked.insert(id.to_owned(), unchecked);
    }

    /// Plans the comparison of a group of this device. The nodes can name a member before its event.
    pub(super) fn invited(&mut self, id: &str, conv: &str, now: Duration) {
        let unchecked = Unchecked { conv: conv.to_owned(), at: now, seen: now, awaits_place: true };
        self.unchecked.entry(id.to_owned()).or_insert(unchecked);
    }

    pub(super) fn placed(&mut self, conv: &str) {
        for unchecked in self.unchecked.values_mut().filter(|it| it.conv == conv) {
            unchecked.awaits_place = false;
        }
    }

    pub(super) fn added(&mut self, conv: &str, users: &[String]) {
        if let Some(announced) = self.known.get_mut(conv).and_then(|it| it.announced.as_mut()) {
            announced.extend(users.iter().cloned());
        }
    }

    pub(super) fn removed(&mut self, conv: &str, users: &[String]) {
        let Some(KnownReaders { announced, reported }) = self.known.get_mut(conv) else { return };
        for known in announced.iter_mut().chain([reported]) {
            known.retain(|user| !users.contains(user));
        }
    }

    /// Forgets a group whose events this device no longer gets.
    pub(super) fn left(&mut self, conv: &str) {
        self.known.remove(conv);
        self.unchecked.retain(|_, unchecked| unchecked.conv != conv);
    }

    pub(super) fn delete_old(&mut self, now: Duration) {
        self.restarts.retain(|_, seen| now.saturating_sub(*seen) <= KEPT);
        self.unchecked.retain(|_, it| now.saturating_sub(it.seen) <= KEPT);
    }
}

impl Rules {
    /// Takes the first known members of a group: those of the event `created`, or those that
    /// [`ReaderCheck::Members`] asks for. Later lists change nothing.
    pub fn learn_members(&mut self, conv: &str, users: &[String]) {
        let waiting = self.watch.unchecked.iter().filter(|(_, it)| it.conv == conv);
        let first = waiting.min_by_key(|(_, it)| it.seen).and_then(|(id, _)| self.groups.get(id));
        let readers = first.into_iter().flat_map(|group| group.members.keys());
        let all = users.iter().cloned().chain(readers.map(|name| user_of(name).to_owned()));
        let all = all.collect();
        self.watch.known.entry(conv.to_owned()).or_default().announced.get_or_insert(all);
    }

    /// Compares the new MLS groups, when their events have had time to arrive. The results are in
    /// [`Rules::take_warning`].
    pub fn check_readers(&mut self, now: Duration) -> ReaderCheck {
        let Some(live_since) = self.live_since else { return ReaderCheck::Wait(None) };
        let due_at = |it: &Unchecked| {
            it.seen.max(live_since) + if it.awaits_place { PLACE_WAIT } else { EVENT_WAIT }
        };
        let all = self.watch.unchecked.clone();
        for (id, unchecked) in all.iter().filter(|(_, it)| due_at(it) <= now) {
            if let Err(step) = self.check_group(id, unchecked) {
                return step;
            }
            self.watch.unchecked.remove(id);
        }
        ReaderCheck::Wait(self.watch.unchecked.values().map(due_at).min())
    }

    /// Returns whether [`Rules::check_readers`] has any work.
    #[must_use]
    pub fn has_unchecked_readers(&self) -> bool {
        !self.watch.unchecked.is_empty()
    }

    /// Returns the oldest warning of [`Rules::check_readers`], each one once.
    pub fn take_warning(&mut self) -> Option<ReaderWarning> {
        let warnings = &mut self.watch.warnings;
        (!warnings.is_empty()).then(|| warnings.remove(0))
    }

    /// Returns the users who have the present keys of a group, unless an event has removed them since.
    #[must_use]
    pub fn present_readers(&self, conv: &str) -> Vec<String> {
        let present = self.groups.values().filter(|group| group.replaced_at.is_none());
        let present = present.filter(|group| group.stream.split('>').next() == Some(conv));
        let users: BTreeSet<&str> =
            present.flat_map(|group| group.members.keys()).map(|name| user_of(name)).collect();
        let is_reported =
            |user: &str| self.watch.known.get(conv).is_some_and(|it| it.reported.contains(user));
        let stays = |user: &&str| is_reported(user) || !self.has_left(conv, user);
        users.into_iter().filter(stays).map(str::to_owned).collect()
    }

    /// Notes a chain that replaces the expected one, or that can follow one that others have used.
    pub(super) fn note_restart(&mut self, user: &str, before: &[String], now: Duration) {
        let served = self.chain(user).and_then(|loaded| loaded.chain.as_ref().ok()?.first());
        let Some(first) = served.filter(|first| before.first().is_none_or(|old| old != first))
        else {
            return;
        };
        let follows = Entry::parse(first).is_some_and(|it| it.before.bytes().any(|b| b != b'0'));
        if follows || !before.is_empty() || self.own.was_restored {
            self.watch.restarts.insert(user.to_owned(), now);
        }
    }

    fn check_group(&mut self, id: &str, unchecked: &Unchecked) -> Result<(), ReaderCheck> {
        let Some(group) = self.groups.get(id) else { return Ok(()) };
        let conv = unchecked.conv.as_str();
        let mut known = self.watch.known.get(conv).cloned().unwrap_or_default();
        let announced = match (conv.strip_prefix("u:"), &known.announced) {
            (Some(peer), _) => BTreeSet::from([peer.to_owned()]),
            (None, Some(announced)) => announced.clone(),
            (None, None) => return Err(ReaderCheck::Members(conv.to_owned())),
        };
        let writer = group.stream.strip_prefix(conv).and_then(|rest| rest.strip_prefix('>'));
        let is_explained = |user: &str| {
            user == self.user
                || writer == Some(user)
                || announced.contains(user)
                || self.has_left_since(conv, user, unchecked.at, unchecked.seen)
        };
        let mut with_other_keys = BTreeSet::new();
        for (user, key) in self.foreign_leaves(&group.members, unchecked)? {
            if known.reported.insert(key.to_string()) {
                with_other_keys.insert(user.to_owned());
            }
        }
        let users = group.members.keys().map(|name| user_of(name));
        let mut unannounced: Vec<String> =
            users.filter(|user| !is_explained(user)).map(str::to_owned).collect();
        unannounced.retain(|user| known.reported.insert(user.clone()));
        if unannounced.is_empty() && with_other_keys.is_empty() {
            return Ok(());
        }
        let (conv, with_other_keys) = (conv.to_owned(), with_other_keys.into_iter().collect());
        self.watch.known.insert(conv.clone(), known);
        let warnings = &mut self.watch.warnings;
        warnings.push(ReaderWarning { conv, unannounced, with_other_keys });
        warnings.drain(..warnings.len().saturating_sub(WARNINGS_MAX));
        Ok(())
    }

    /// Returns the users and keys of the leaves that are not in their chains, not even in reloaded ones.
    fn foreign_leaves<'a>(
        &self,
        members: &'a Members,
        Unchecked { conv, seen, .. }: &Unchecked,
    ) -> Result<Vec<(&'a str, &'a PublicKey)>, ReaderCheck> {
        let leaves = members.iter().filter(|(name, key)| !self.is_listed(name, key));
        let mut leaves: Vec<_> = leaves.map(|(name, key)| (user_of(name), key)).collect();
        let is_stale = |user: &&str| self.chain(user).is_none_or(|loaded| loaded.at < *seen);
        let stale: BTreeSet<&str> = leaves.iter().map(|(user, _)| *user).filter(is_stale).collect();
        if !stale.is_empty() {
            let needs = stale.into_iter().map(|user| Need::Chain(user.to_owned()));
            return Err(ReaderCheck::Needs(needs.collect()));
        }
        leaves.retain(|(user, _)| {
            let is_restarted =
                self.watch.restarts.get(*user).is_some_and(|at| *seen < *at + CHAIN_LAG);
            // The nodes have no chain of a deleted account.
            let is_deleted = self.known_chain(user).is_empty() && self.has_left(conv, user);
            // The user is told of an invalid chain in another way.
            let is_valid = self.chain(user).is_some_and(|loaded| loaded.chain.is_ok());
            is_valid && !is_restarted && !is_deleted
        });
        Ok(leaves)
    }

    /// Returns whether the loaded chain of a user, or else the expected one, has added a leaf.
    fn is_listed(&self, name: &str, key: &PublicKey) -> bool {
        let (user, device) = name.split_once('/').unwrap_or((name, ""));
        let loaded = self.chain(user).and_then(|loaded| loaded.chain.as_ref().ok());
        let addition = Change::Add(device.to_owned(), key.clone());
        let mut expected = self.known_chain(user).iter().filter_map(|entry| Entry::parse(entry));
        loaded.is_some_and(|chain| chain.had(device, key))
            || expected.any(|it| it.change == addition)
    }
}
