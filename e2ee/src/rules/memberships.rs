//! Memberships: the users who have left a group, or have lately joined it, in the order of the log.
//!
//! A message is encrypted for the members that its sender knows. The cluster delivers it to the
//! members at the time of its arrival. A user who has joined in between cannot decrypt it, but has a
//! right to its content. A user whose last event is a removal gets no keys, whatever the nodes list.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{KEPT, Kept, Rules};

/// Time for which other devices can encrypt for a member after its removal.
const REMOVAL_LAG: Duration = Duration::from_secs(10 * 60);
/// Number of additions that make a burst.
const BURST_JOINS: usize = 3;
/// Time in which they happen.
const BURST_WITHIN: Duration = Duration::from_secs(5 * 60);

/// Last change of a user's membership in a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Membership {
    is_member: bool,
    at: Duration,
    /// Time at which this device has got the event. Older versions have not stored it.
    #[serde(default)]
    seen: Option<Duration>,
    /// Whether this device may have missed a later event.
    #[serde(default)]
    is_outdated: bool,
    /// Whether the cluster was restored since, so that it can list the user again.
    #[serde(default)]
    is_restored: bool,
}

impl Membership {
    const fn new(is_member: bool, at: Duration, seen: Duration) -> Self {
        Self { is_member, at, seen: Some(seen), is_outdated: false, is_restored: false }
    }
}

impl Rules {
    /// Records that users have joined a group. Call it for the event `group`, in the order of the
    /// log.
    pub fn joined(&mut self, conv: &str, users: &[String], now: Duration) {
        let users = self.unchanged_since(conv, users, now);
        self.change_memberships(conv, &users, &Membership::new(true, now, now));
        self.watch.added(conv, &users);
        self.renew_for_addition(conv, &users, now);
    }

    /// Returns whether users keep joining a group, so that a new generation would soon lack the next
    /// one.
    pub(super) fn has_join_burst(&self, conv: &str, now: Duration) -> bool {
        let prefix = key(conv, "");
        let members = self.memberships.iter().filter(|(key, _)| key.starts_with(&prefix));
        let joins = members.filter(|(_, last)| last.is_member).map(|(_, last)| last.at);
        let recent: BTreeSet<_> = joins.filter(|at| now.abs_diff(*at) < BURST_WITHIN).collect();
        recent.len() >= BURST_JOINS
    }

    /// Records that users have left a group, or were removed. Call it like [`Rules::joined`].
    pub fn left(&mut self, conv: &str, users: &[String], now: Duration) {
        self.left_at(conv, users, now, now);
    }

    /// Like [`Rules::left`], for an event with the time `at` that arrives later.
    pub fn left_at(&mut self, conv: &str, users: &[String], at: Duration, now: Duration) {
        let users = &self.unchanged_since(conv, users, at);
        self.watch.removed(conv, users);
        if users.contains(&self.user) {
            // This device gets no changes while its user is not a member.
            let prefix = key(conv, "");
            self.memberships.retain(|key, _| !key.starts_with(&prefix));
            self.watch.left(conv);
            self.earlier.ask_directly(conv);
        }
        self.change_memberships(conv, users, &Membership::new(false, at, now));
    }

    /// Records a removal that the nodes have confirmed to this device. They can withhold its event.
    pub fn removed_here(&mut self, conv: &str, user: &str, now: Duration) {
        // Each later event must replace this record, whatever the clocks say.
        let at = self.memberships.get(&key(conv, user)).map_or(Duration::ZERO, |last| last.at);
        if !self.is_removed(conv, user) {
            self.left_at(conv, &[user.to_owned()], at, now);
        }
    }

    /// Records that the nodes have deleted events before this device got them. A removed member can
    /// be back, so only a warning names it.
    pub fn missed_events(&mut self) {
        self.memberships.values_mut().for_each(|last| last.is_outdated = true);
        self.roles.forget();
    }

    pub(super) fn note_restore(&mut self) {
        self.memberships.values_mut().for_each(|last| last.is_restored = true);
    }

    /// Leaves out the users with a later event. A restored log repeats old ones.
    fn unchanged_since(&self, conv: &str, users: &[String], at: Duration) -> Vec<String> {
        let is_new =
            |user: &&String| self.memberships.get(&key(conv, user)).is_none_or(|it| it.at <= at);
        users.iter().filter(is_new).cloned().collect()
    }

    /// Records the place of an own message among the changes of its group. Users who have joined
    /// before may ask for the message. Call it for the event `sent`, after [`Rules::accepted`] or
    /// [`Rules::open`].
    ///
    /// Only the first place counts: a node could otherwise repeat old messages after it has added a
    /// member.
    pub fn placed(&mut self, conv: &str, mid: &str) {
        self.watch.placed(conv);
        self.release_answers(mid);
        let is_it = |kept: &Kept| kept.stream == conv && kept.mid.as_deref() == Some(mid);
        let Some((digest, kept)) =
            self.messages.iter().find(|(_, kept)| kept.awaits_place && is_it(kept))
        else {
            return;
        };
        let Some(known) = kept.members.as_ref().and_then(|key| self.members.get(key)) else {
            return;
        };
        let prefix = key(conv, "");
        let members = self.memberships.iter().filter(|(_, membership)| membership.is_member);
        let joined = members.filter_map(|(key, _)| key.strip_prefix(&prefix));
        let all: BTreeSet<&str> = known.iter().map(String::as_str).chain(joined).collect();
        let all: Vec<String> = all.into_iter().map(str::to_owned).collect();
        let has_grown = all.len() > known.len();
        let (digest, mut kept) = (digest.clone(), Kept::clone(kept));
        kept.awaits_place = false;
        if has_grown {
            kept.members = self.keep_members(conv, &all);
            let all = kept.members.as_ref().and_then(|key| self.members.get(key)).cloned();
            kept.audience = kept.audience.and_then(|it| self.widen_audience(&it, &all?));
        }
        self.messages.insert(digest, Arc::new(kept));
    }

    /// Returns whether a message to a group cannot reach a user, because that user or this one has
    /// left.
    pub(super) fn is_apart(&self, conv: &str, user: &str) -> bool {
        self.has_left(conv, user) || self.has_left(conv, &self.user)
    }

    /// Returns whether the last known event of a user in a group is a removal.
    pub(super) fn has_left(&self, conv: &str, user: &str) -> bool {
        self.memberships.get(&key(conv, user)).is_some_and(|last| !last.is_member)
    }

    /// The same for another user, if this device has missed no event since.
    pub(super) fn is_removed(&self, conv: &str, user: &str) -> bool {
        let is_sure = |it: &Membership| !it.is_member && it.seen.is_some() && !it.is_outdated;
        user != self.user && self.memberships.get(&key(conv, user)).is_some_and(is_sure)
    }

    /// Returns whether a restore can have brought a removed user back.
    pub(super) fn may_be_back(&self, conv: &str, user: &str) -> bool {
        self.memberships
            .get(&key(conv, user))
            .is_some_and(|last| !last.is_member && last.is_restored)
    }

    /// Returns whether a removal can have been unknown to the creator of an MLS group. `at` is the time
    /// of the group by the nodes, and `seen` that of its arrival here.
    pub(super) fn has_left_since(
        &self,
        conv: &str,
        user: &str,
        at: Duration,
        seen: Duration,
    ) -> bool {
        self.memberships.get(&key(conv, user)).is_some_and(|last| {
            // After missed events, this device itself encrypts for the user.
            let lag = if last.is_outdated { Duration::ZERO } else { REMOVAL_LAG };
            !last.is_member && at < last.at + lag && last.seen.is_none_or(|it| seen < it + lag)
        })
    }

    pub(super) fn delete_old_memberships(&mut self, now: Duration) {
        self.memberships.retain(|_, last| !last.is_member || now.saturating_sub(last.at) <= KEPT);
    }

    fn change_memberships(&mut self, conv: &str, users: &[String], change: &Membership) {
        self.memberships.extend(users.iter().map(|user| (key(conv, user), change.clone())));
    }
}

fn key(conv: &str, user: &str) -> String {
    format!("{conv} {user}")
}
