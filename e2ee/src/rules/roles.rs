//! Roles: the admins and former members of each group, as of a position in the log.
//!
//! A message is judged once, when it arrives, so a later change of a role changes no verdict.
//! Unknown roles permit everything.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::kinds::{Kind, SILENT, Senders};
use super::{Rules, SavedMessage};

/// Number of former members, and of refused messages, that a group remembers.
const LIST_MAX: usize = 256;

/// Change of a group that decides who may send what.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub enum RoleChange<'a> {
    /// This user has created the group.
    Created(&'a str),
    /// Only admins can post.
    AdminsPost,
    /// All members can post.
    AllPost,
    /// Only admins can set timers and pin messages.
    AdminsControl,
    /// All who can post can set timers and pin messages.
    AllControl,
    /// This member has become an admin.
    Promoted(&'a str),
    /// This user has become a plain member.
    Demoted(&'a str),
    /// These users have joined.
    Added(&'a [String]),
    /// These users have left, or were removed.
    Removed(&'a [String]),
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct AllRoles {
    /// By conversation.
    pub(super) groups: BTreeMap<String, Roles>,
    /// Time of the last restore of the cluster, which can have brought a removed user back.
    pub(super) restored_at: Duration,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Roles {
    /// Position from which on the roles hold.
    n: u64,
    /// Missing while the roles are unknown.
    admins: Option<BTreeSet<String>>,
    only_admins_post: bool,
    /// Missing in the state of version 0.6.0, which has ignored that setting.
    only_admins_control: Option<bool>,
    /// Whether delivery has skipped events, which can have changed the roles.
    is_doubted: bool,
    /// Users whose last event is a removal, the newest last.
    former: Vec<String>,
    /// Ids of refused messages, the newest last. Unacknowledged events arrive again.
    refused: Vec<String>,
}

impl Roles {
    fn forget(&mut self) {
        *self = Self { refused: std::mem::take(&mut self.refused), ..Self::default() };
    }

    fn set_admin(&mut self, user: &str, is_admin: bool) {
        if let Some(admins) = &mut self.admins {
            admins.retain(|admin| admin != user);
            admins.extend(is_admin.then(|| user.to_owned()));
        }
    }

    fn rights(&self, user: &str) -> Rights {
        let is_restricted = self.only_admins_post || self.only_admins_control == Some(true);
        match &self.admins {
            Some(admins) if !admins.contains(user) && is_restricted => Rights::Reader,
            Some(admins) if !admins.contains(user) => Rights::Poster,
            _ => Rights::Admin,
        }
    }
}

/// Standing of a group's member when a message arrived.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Rights {
    /// Also stands for an unknown role, and for a direct conversation.
    #[default]
    Admin,
    Poster,
    /// Member who can set no timer and pin nothing.
    Reader,
}

impl Rights {
    pub(super) fn permit(self, kind: Kind) -> bool {
        match kind.senders {
            // Nodes judge visible kinds, and never by outdated roles.
            _ if kind.outer != SILENT => true,
            Senders::Members | Senders::Posters => true,
            Senders::Controllers => self != Self::Reader,
            Senders::Admins | Senders::Oneself => self == Self::Admin,
        }
    }
}

impl AllRoles {
    /// Records that this device has missed events.
    pub(super) fn forget(&mut self) {
        self.groups.values_mut().for_each(Roles::forget);
    }

    /// Records that this device can have missed events. No text may be lost to a missed addition.
    pub(super) fn doubt(&mut self) {
        for roles in self.groups.values_mut() {
            roles.former.clear();
            roles.is_doubted = true;
        }
    }

    pub(super) fn rights(&self, conv: &str, user: &str) -> Rights {
        self.groups.get(conv).map(|roles| roles.rights(user)).unwrap_or_default()
    }
}

impl Rules {
    /// Takes the change in the event `group` with the number `n` and the time `at`.
    pub fn follow_roles(&mut self, conv: &str, change: RoleChange<'_>, n: u64, at: Duration) {
        let is_restored = at < self.roles.restored_at;
        let roles = self.roles.groups.entry(conv.to_owned()).or_default();
        if n <= roles.n {
            return;
        }
        match change {
            RoleChange::Created(by) => {
                roles.forget();
                roles.admins = Some([by.to_owned()].into());
                roles.only_admins_control = Some(false);
            }
            RoleChange::AdminsPost => roles.only_admins_post = true,
            RoleChange::AllPost => roles.only_admins_post = false,
            RoleChange::AdminsControl => roles.only_admins_control = Some(true),
            RoleChange::AllControl => roles.only_admins_control = Some(false),
            RoleChange::Promoted(user) => roles.set_admin(user, true),
            RoleChange::Demoted(user) => roles.set_admin(user, false),
            // A user gets no changes while outside the group.
            RoleChange::Added(users) | RoleChange::Removed(users) if users.contains(&self.user) => {
                roles.forget();
            }
            RoleChange::Added(users) => roles.former.retain(|user| !users.contains(user)),
            RoleChange::Removed(users) => {
                for user in users {
                    roles.set_admin(user, false);
                    if !is_restored {
                        remember(&mut roles.former, user);
                    }
                }
            }
        }
        roles.n = n;
    }

    /// Returns whether [`Rules::learn_roles`] is due for a conversation. The nodes describe the
    /// present, so it is never due while events wait.
    #[must_use]
    pub fn lacks_roles(&self, conv: &str) -> bool {
        let is_known = |roles: &Roles| {
            roles.admins.is_some() && roles.only_admins_control.is_some() && !roles.is_doubted
        };
        conv.starts_with("g:")
            && self.live_since.is_some()
            && !self.roles.groups.get(conv).is_some_and(is_known)
    }

    /// Takes the admins of a group, and whether only they can post, as the nodes describe it.
    pub fn learn_roles(&mut self, conv: &str, admins: Vec<String>, only_admins_post: bool) {
        self.learn_permissions(conv, admins, [only_admins_post, false]);
    }

    /// Like [`Rules::learn_roles`]. Takes whether the settings `post` and `control` are `admins`.
    pub fn learn_permissions(
        &mut self,
        conv: &str,
        admins: Vec<String>,
        [post, control]: [bool; 2],
    ) {
        if self.lacks_roles(conv) {
            let roles = self.roles.groups.entry(conv.to_owned()).or_default();
            roles.n = roles.n.max(self.log.n);
            roles.admins = Some(admins.into_iter().collect());
            (roles.only_admins_post, roles.only_admins_control) = (post, Some(control));
            roles.is_doubted = false;
        }
    }

    /// Returns whether the sender of a message may send a kind. Otherwise call [`Rules::refuse`].
    ///
    /// Ask with the outer kind before [`Rules::open`], and with the decrypted one afterwards.
    #[must_use]
    pub fn admits(
        &self,
        SavedMessage { conv, from, mid, n, .. }: &SavedMessage,
        kind: &str,
    ) -> bool {
        self.roles.groups.get(conv).is_none_or(|roles| {
            let is_member = !roles.former.contains(from);
            let is_permitted = is_member && roles.rights(from).permit(Kind::of(kind));
            !roles.refused.contains(mid) && (*n <= roles.n || is_permitted)
        })
    }

    /// Records that a message does not count, and deletes its content.
    pub fn refuse(&mut self, SavedMessage { conv, mid, n, .. }: &SavedMessage, now: Duration) {
        remember(&mut self.roles.groups.entry(conv.clone()).or_default().refused, mid);
        self.delivered(*n);
        self.forget(mid, now);
    }

    /// Returns whether clear text of a kind is invalid.
    #[must_use]
    pub fn is_encrypted_only(kind: &str) -> bool {
        Kind::of(kind).is_encrypted_only
    }
}

fn remember(list: &mut Vec<String>, item: &str) {
    list.retain(|other| other != item);
    list.push(item.to_owned());
    list.drain(..list.len().saturating_sub(LIST_MAX));
}
