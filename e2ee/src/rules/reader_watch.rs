//! Reader watch: compares the members of each MLS group with the events of its conversation, and
//! with the device chains.
//!
//! Nodes name the members of a group, and the inviting device can have got other keys than this one.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::absence::Absence;
use super::groups::user_of;
use super::{KEPT, Need, Rules};
use crate::chain::{Change, Entry};
use crate::keys::PublicKey;
use crate::mls::Members;

/// Time in which the event about a new member arrives.
const EVENT_WAIT: Duration = Duration::from_secs(2);
/// The same until an own invitation has its place in the log, and until the members are loaded after
/// an absence.
const PLACE_WAIT: Duration = Duration::from_secs(60);
/// The same while the log is not read to its end. A node can withhold that end.
const BACKLOG_WAIT: Duration = Duration::from_secs(10 * 60);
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
    /// Whether the users in `unannounced` have joined while this device was away: it had no
    /// connection for at least a week, has missed events, and found them among the members on its
    /// return.
    #[serde(default)]
    pub while_away: bool,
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
    pub(super) absence: Absence,
    pub(super) warnings: Vec<ReaderWarning>,
    /// Time of the first comparison since the start of the program.
    #[serde(skip)]
    pub(super) started: Option<Duration>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct KnownReaders {
    /// First members of a group, and those whom events have added. Missing until the first are known.
    announced: Option<BTreeSet<String>>,
    /// Users that had a warning, and such keys as `USER/KEY`.
    reported: BTreeSet<String>,
    /// Members at the end of the last absence whom no event had added.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    joined_away: BTreeSet<String>,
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

impl ReaderWarning {
    fn empty(conv: &str) -> Self {
        let (unannounced, with_other_keys) = (Vec::new(), Vec::new());
        Self { conv: conv.to_owned(), unannounced, with_other_keys, while_away: false }
    }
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
        let Some(KnownReaders { announced, reported, joined_away }) = self.known.get_mut(conv)
        else {
            return;
        };
        for known in announced.iter_mut().chain([reported, joined_away]) {
            known.retain(|user| !users.contains(user));
        }
    }

    /// Returns the groups whose first members this device knows.
    pub(super) fn known_groups(&self) -> impl Iterator<Item = &String> {
        self.known.iter().filter(|(_, known)| known.announced.is_some()).map(|(conv, _)| conv)
    }

    /// Takes the members of a group at the end of an absence.
    pub(super) fn joined_while_away(&mut self, conv: &str, members: &[String]) {
        if let Some(KnownReaders { announced: Some(announced), joined_away, .. }) =
            self.known.get_mut(conv)
        {
            *joined_away = members.iter().filter(|it| !announced.contains(*it)).cloned().collect();
        }
    }

    /// Forgets a group whose events this device no longer gets.
    pub(super) fn left(&mut self, conv: &str) {
        self.known.remove(conv);
        self.unchecked.retain(|_, unchecked| unchecked.conv != conv);
    }

    /// Takes users, each with the name or key of its finding. Returns those that had no warning.
    fn unreported(&mut self, conv: &str, mut found: Vec<(String, String)>) -> Vec<String> {
        found.retain(|(_, finding)| {
            self.known.entry(conv.to_owned()).or_default().reported.insert(finding.clone())
        });
        found.dedup_by(|a, b| a.0 == b.0);
        found.into_iter().map(|(user, _)| user).collect()
    }

    /// Warns of users whom no event has added. Users who have joined during an absence get a
    /// separate warning.
    fn warn_of_users(&mut self, conv: &str, users: Vec<String>) {
        let joined = self.known.get(conv).map(|known| &known.joined_away);
        let (away, others): (Vec<_>, Vec<_>) =
            users.into_iter().partition(|user| joined.is_some_and(|it| it.contains(user)));
        for (unannounced, while_away) in [(away, true), (others, false)] {
            self.warn(ReaderWarning { unannounced, while_away, ..ReaderWarning::empty(conv) });
        }
    }

    fn warn(&mut self, warning: ReaderWarning) {
        if !warning.unannounced.is_empty() || !warning.with_other_keys.is_empty() {
            self.warnings.push(warning);
            self.warnings.drain(..self.warnings.len().saturating_sub(WARNINGS_MAX));
        }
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
        let (started, live_since) = (*self.watch.started.get_or_insert(now), self.live_since);
        let unlisted = self.watch.absence.unlisted.clone();
        let due_at = |it: &Unchecked| match live_since {
            Some(since) => {
                let awaits_more = it.awaits_place || unlisted.contains(&it.conv);
                it.seen.max(since) + if awaits_more { PLACE_WAIT } else { EVENT_WAIT }
            }
            None => it.seen.max(started) + BACKLOG_WAIT,
        };
        let mut due = self.watch.unchecked.clone();
        due.retain(|_, it| due_at(it) <= now);
        // Users come first, because a node can refuse the chains that the keys need.
        let users = due.iter().try_for_each(|(id, unchecked)| self.check_users(id, unchecked));
        let keys = users.and_then(|()| {
            due.iter().try_for_each(|(id, unchecked)| {
                self.check_keys(id, unchecked).map(|()| drop(self.watch.unchecked.remove(id)))
            })
        });
        keys.err().unwrap_or(ReaderCheck::Wait(self.watch.unchecked.values().map(due_at).min()))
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

    /// Returns the users who have the present keys of a group, and those who had a warning, unless an
    /// event has removed them since.
    #[must_use]
    pub fn present_readers(&self, conv: &str) -> Vec<String> {
        let present = self.groups.values().filter(|group| group.replaced_at.is_none());
        let present = present.filter(|group| group.stream.split('>').next() == Some(conv));
        let users = present.flat_map(|group| group.members.keys()).map(|name| user_of(name));
        let users = users.filter(|user| self.may_be_back(conv, user) || !self.has_left(conv, user));
        let reported = self.watch.known.get(conv).into_iter().flat_map(|known| &known.reported);
        let reported = reported.map(String::as_str).filter(|finding| !finding.contains('/'));
        users.chain(reported).map(str::to_owned).collect::<BTreeSet<_>>().into_iter().collect()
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

    fn check_users(&mut self, id: &str, unchecked: &Unchecked) -> Result<(), ReaderCheck> {
        let Some(group) = self.groups.get(id) else { return Ok(()) };
        let conv = unchecked.conv.as_str();
        let announced = self.watch.known.get(conv).and_then(|known| known.announced.as_ref());
        let peer = conv.strip_prefix("u:");
        if peer.is_none() && announced.is_none() {
            return Err(ReaderCheck::Members(conv.to_owned()));
        }
        let writer = group.stream.strip_prefix(conv).and_then(|rest| rest.strip_prefix('>'));
        let is_explained = |user: &str| {
            [Some(self.user.as_str()), peer, writer].contains(&Some(user))
                || announced.is_some_and(|announced| announced.contains(user))
                || self.may_be_back(conv, user)
                || self.has_left_since(conv, user, unchecked.at, unchecked.seen)
        };
        let users = group.members.keys().map(|name| user_of(name));
        let found = users.filter(|user| !is_explained(user));
        let unannounced =
            self.watch.unreported(conv, found.map(|it| (it.to_owned(), it.to_owned())).collect());
        self.watch.warn_of_users(conv, unannounced);
        Ok(())
    }

    fn check_keys(&mut self, id: &str, unchecked: &Unchecked) -> Result<(), ReaderCheck> {
        let Some(group) = self.groups.get(id) else { return Ok(()) };
        let leaves = self.foreign_leaves(&group.members, unchecked)?;
        let leaves = leaves
            .into_iter()
            .map(|(user, key)| (user.to_owned(), format!("{user}/{key}")))
            .collect();
        let with_other_keys = self.watch.unreported(&unchecked.conv, leaves);
        self.watch.warn(ReaderWarning { with_other_keys, ..ReaderWarning::empty(&unchecked.conv) });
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
            !is_restarted && !is_deleted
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
