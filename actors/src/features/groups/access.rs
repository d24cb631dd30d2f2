//! Group access: members who can post or call, and the link by which users can join.
//!
//! The group stores only a hash of the link's secret. A new link replaces the previous one.

use serde::{Deserialize, Serialize};

use super::Group;
use super::link_terms::LinkTerms;
use crate::ids::UserId;
use crate::message::Refusal;
use crate::message::group::{Access, LinkHash, MEMBERS_MAX, News, Posters};
use crate::tracked_queue::TrackedQueue;

/// Maximum number of removed users that a group remembers.
pub(super) const REMOVED_MAX: usize = MEMBERS_MAX;

/// Rules of access to a group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessRules {
    /// Members who can post.
    pub(super) posters: Posters,
    pub(super) link: Option<LinkHash>,
    /// Users whom an admin has removed since the link was created, the newest last. The link does
    /// not let them in again.
    pub(super) removed: TrackedQueue<UserId>,
    /// Members who can set timers, pin messages and start calls. Old heads lack it.
    #[serde(skip)]
    pub(super) control: Posters,
    /// Terms of the link. Old heads lack them.
    #[serde(skip)]
    pub(super) terms: Option<LinkTerms>,
}

impl AccessRules {
    /// Returns the fields that the encoding leaves out, if one of them is set.
    pub(crate) fn control_parts(&self) -> Option<impl Serialize> {
        (self.control != Posters::All || self.terms.is_some())
            .then_some((self.control, &self.terms))
    }

    /// Records that users were removed by an admin.
    pub(super) fn removed(&mut self, users: &[UserId]) {
        if self.link.is_some() {
            users.iter().for_each(|user| self.removed.push_back(user.clone()));
            self.removed.keep_newest(REMOVED_MAX);
        }
    }

    /// Records that a user has become a member.
    pub(super) fn added(&mut self, user: &UserId) {
        self.removed.retain(|removed| removed != user);
    }
}

impl Group {
    /// Returns the rules of access, to store them.
    #[must_use]
    pub(crate) const fn access_rules(&self) -> &AccessRules {
        &self.access
    }

    /// Returns the access to the group as its members see it.
    #[must_use]
    pub const fn access(&self) -> Access {
        let (posters, has_link) = (self.access.posters, self.access.link.is_some());
        Access { posters, has_link, is_encrypted: self.is_encrypted }
    }

    /// Returns whether a member can send messages that are not silent.
    pub(super) fn may_post(&self, user: &UserId) -> bool {
        let is_admin = || self.members.get(user).is_some_and(|member| member.admin);
        self.access.posters == Posters::All || is_admin()
    }

    /// Returns whether a member can start calls, and so make devices ring.
    pub(crate) fn may_call(&self, user: &UserId) -> bool {
        self.may_post(user) && (self.access.control == Posters::All || self.is_admin(user))
    }

    /// Replaces the link, or ends it. Only for admins. A repeated request changes nothing.
    pub(crate) fn set_link(&mut self, by: &UserId, link: Option<LinkHash>) -> Result<(), Refusal> {
        let member = self.members.get(by).ok_or(Refusal::NotAMember)?;
        if !member.admin {
            return Err(Refusal::NotAnAdmin);
        }
        if self.access.link != link {
            self.end_link();
            self.access.link = link;
        }
        Ok(())
    }

    /// Ends the link, for an operator.
    pub fn end_link(&mut self) {
        (self.access.link, self.access.removed) = (None, TrackedQueue::NEW);
        self.access.terms = None;
    }

    /// Returns the title, if users can join by this link. A link ends with the last member.
    #[must_use]
    pub(crate) fn title_by_link(&self, link: LinkHash) -> Option<&str> {
        (self.access.link == Some(link) && !self.members.is_empty()).then_some(&*self.title)
    }

    /// Checks a request to join by the link, and returns the resulting change. Empty for members.
    pub(super) fn joining(
        &self,
        by: &UserId,
        link: LinkHash,
    ) -> Result<Vec<(UserId, News)>, Refusal> {
        self.title_by_link(link).ok_or(Refusal::NotFound)?;
        if !self.has(by) && self.access.removed.contains(by) {
            return Err(Refusal::Removed);
        }
        self.entering(by)
    }

    /// Returns the changes that add a user without an admin. The only person becomes an admin.
    pub(super) fn entering(&self, by: &UserId) -> Result<Vec<(UserId, News)>, Refusal> {
        if self.has(by) {
            return Ok(Vec::new());
        }
        if self.members.len() >= MEMBERS_MAX {
            return Err(Refusal::GroupFull);
        }
        let news = News::Added { title: self.title.clone(), users: vec![by.clone()] };
        let role =
            self.people().next().is_none().then(|| News::Role { user: by.clone(), admin: true });
        Ok([news].into_iter().chain(role).map(|news| (by.clone(), news)).collect())
    }
}
