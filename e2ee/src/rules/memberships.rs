//! Memberships: the users who have lately joined or left a group, in the order of the log.
//!
//! A message is encrypted for the members that its sender knows. The cluster delivers it to the
//! members at the time of its arrival. A user who has joined in between cannot decrypt it, but has a
//! right to its content.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{KEPT, Kept, Rules};

/// Last change of a user's membership in a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Membership {
    is_member: bool,
    at: Duration,
}

impl Rules {
    /// Records that users have joined a group. Call it for the event `group`, in the order of the
    /// log.
    pub fn joined(&mut self, conv: &str, users: &[String], now: Duration) {
        self.change_memberships(conv, users, &Membership { is_member: true, at: now });
        // A returning user can be in the present MLS group, and have missed its invitation.
        let stream = self.own_stream(conv);
        for group in self.groups.values_mut().filter(|group| group.stream == stream) {
            group.made_at = Duration::ZERO;
        }
    }

    /// Records that users have left a group, or were removed. Call it like [`Rules::joined`].
    pub fn left(&mut self, conv: &str, users: &[String], now: Duration) {
        self.change_memberships(conv, users, &Membership { is_member: false, at: now });
    }

    /// Records the place of an own message among the changes of its group. Users who have joined
    /// before may ask for the message. Call it for the event `sent`, after [`Rules::accepted`] or
    /// [`Rules::open`].
    ///
    /// Only the first place counts: a node could otherwise repeat old messages after it has added a
    /// member.
    pub fn placed(&mut self, conv: &str, mid: &str) {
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
        }
        self.messages.insert(digest, Arc::new(kept));
    }

    /// Returns whether a message to a group cannot reach a user, because that user or this one has
    /// left.
    pub(super) fn is_apart(&self, conv: &str, user: &str) -> bool {
        let membership = |user: &str| self.memberships.get(&key(conv, user));
        [user, &self.user].into_iter().filter_map(membership).any(|last| !last.is_member)
    }

    pub(super) fn delete_old_memberships(&mut self, now: Duration) {
        self.memberships.retain(|_, last| now.saturating_sub(last.at) <= KEPT);
    }

    fn change_memberships(&mut self, conv: &str, users: &[String], change: &Membership) {
        if users.contains(&self.user) {
            // This device gets no changes while its user is not a member.
            let prefix = key(conv, "");
            self.memberships.retain(|key, _| !key.starts_with(&prefix));
        }
        self.memberships.extend(users.iter().map(|user| (key(conv, user), change.clone())));
    }
}

fn key(conv: &str, user: &str) -> String {
    format!("{conv} {user}")
}
