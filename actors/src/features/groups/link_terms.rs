//! Link terms: the end of a group's link, and the accounts that it may create.
//!
//! A link without terms has no end, and admits only existing accounts.

use serde::{Deserialize, Serialize};

use super::Group;
use crate::ids::{Timestamp, UserId};
use crate::message::Refusal;
use crate::message::group::{LinkHash, LinkState, MEMBERS_MAX};
use crate::message::sign_in::Refused;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LinkTerms {
    by: UserId,
    expires_at: Timestamp,
    /// Number of registrations that can still begin. A failed one counts, too.
    accounts_left: usize,
}

impl Group {
    /// Like `set_link`, for a link that ends, and that can create accounts for a full group. Users
    /// whom the replaced link has kept out stay out.
    pub(crate) fn open_link(
        &mut self,
        by: &UserId,
        hash: LinkHash,
        expires_at: Timestamp,
    ) -> Result<(), Refusal> {
        if !self.members.get(by).ok_or(Refusal::NotAMember)?.admin {
            return Err(Refusal::NotAnAdmin);
        }
        if self.access.link.replace(hash) != Some(hash) {
            let terms = LinkTerms { by: by.clone(), expires_at, accounts_left: MEMBERS_MAX };
            self.access.terms = Some(terms);
        }
        Ok(())
    }

    /// Returns the hash of the present link.
    pub(crate) const fn link(&self) -> Option<LinkHash> {
        self.access.link
    }

    /// Returns the state of the present link, which can have expired.
    pub(crate) fn link_state(&self) -> Option<LinkState> {
        let (hash, terms) = (self.access.link?, self.access.terms.as_ref());
        let invites = |terms: &LinkTerms| terms.accounts_left > 0 && self.is_admin(&terms.by);
        Some(LinkState {
            hash,
            by: terms.map(|terms| terms.by.clone()),
            expires_at: terms.map(|terms| terms.expires_at),
            creates_accounts: terms.is_some_and(invites),
        })
    }

    /// Refuses the present link after its end.
    pub(crate) fn check_link_end(&self, hash: LinkHash, now: Timestamp) -> Result<(), Refusal> {
        let state = self.link_state().filter(|state| state.hash == hash);
        match state.is_some_and(|state| state.has_expired(now)) {
            true => Err(Refused::ExpiredLink.into()),
            false => Ok(()),
        }
    }

    /// Counts a registration with the link.
    pub(crate) fn admit_account(&mut self, hash: LinkHash, now: Timestamp) -> Result<(), Refusal> {
        let state = self.link_state().filter(|state| state.hash == hash);
        if !state.ok_or(Refused::UnknownLink)?.creates_accounts {
            return Err(Refused::UsedLink.into());
        }
        self.check_link_end(hash, now)?;
        if self.members.len() >= MEMBERS_MAX {
            return Err(Refusal::GroupFull);
        }
        self.access.terms.iter_mut().for_each(|terms| terms.accounts_left -= 1);
        Ok(())
    }

    /// Lets the link create no further account. A restore can have brought back an ended link.
    pub(crate) fn end_registrations(&mut self) {
        self.access.terms.iter_mut().for_each(|terms| terms.accounts_left = 0);
    }
}
