//! Invitations of one user, or of all operators. This list alone counts the uses of each.

use serde::{Deserialize, Serialize};

use crate::ids::{Timestamp, UserId};
use crate::message::invitation::{Call, Invitation, InvitationId, Stage, Use};
use crate::message::sign_in::Refused;

/// Maximum number of open invitations of a user.
const OPEN_OF_USER_MAX: usize = 10;
/// Maximum number of open invitations of the operators.
const OPEN_OF_OPERATORS_MAX: usize = 200;
/// Maximum number of permitted uses of all stored invitations. Each use stores a name.
const USES_MAX: usize = 10_000;

/// Invitations, the oldest first. Closed ones stay while there is room, so that a refusal can name
/// its reason.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Invitations(Vec<Invitation>);

impl Invitations {
    pub(super) const fn new() -> Self {
        Self(Vec::new())
    }

    pub(super) fn listed(&self) -> impl Iterator<Item = &Invitation> {
        self.0.iter().filter(|one| !one.is_revoked)
    }

    pub(super) fn apply(
        &mut self,
        call: Call,
        owner: &UserId,
        now: Timestamp,
    ) -> Result<(), Refused> {
        match call {
            Call::Create(new) if owner.is_user() => self.create(new, OPEN_OF_USER_MAX, now)?,
            Call::Create(new) => self.create(new, OPEN_OF_OPERATORS_MAX, now)?,
            Call::Revoke(id) => self.find(id)?.is_revoked = true,
            Call::Advance(id, next) => advance(self.find(id)?, next, now)?,
            Call::Release(id, held) => self.find(id)?.uses.retain(|one| *one != held),
        }
        Ok(())
    }

    pub(super) fn weight(&self) -> usize {
        self.0.iter().map(Invitation::weight).sum()
    }

    fn find(&mut self, id: InvitationId) -> Result<&mut Invitation, Refused> {
        self.0.iter_mut().find(|one| one.id() == id).ok_or(Refused::UnknownLink)
    }

    fn create(&mut self, new: Invitation, open_max: usize, now: Timestamp) -> Result<(), Refused> {
        if self.0.iter().any(|one| one.hash == new.hash) {
            return Ok(());
        }
        let open = self.0.iter().filter(|one| one.check(now).is_ok());
        if !fits(open.chain([&new]), open_max) {
            return Err(Refused::TooManyInvitations);
        }
        self.0.push(new);
        while !fits(self.0.iter(), 2 * open_max)
            && let Some(closed) = self.0.iter().position(|one| one.check(now).is_err())
        {
            self.0.remove(closed);
        }
        Ok(())
    }
}

fn fits<'a>(invitations: impl Iterator<Item = &'a Invitation> + Clone, max: usize) -> bool {
    let uses: usize = invitations.clone().map(|one| usize::from(one.uses_max)).sum();
    invitations.count() <= max && uses <= USES_MAX
}

fn advance(invitation: &mut Invitation, next: Use, now: Timestamp) -> Result<(), Refused> {
    let is_reserved = |one: &Use| matches!(one.stage, Stage::Reserved(_));
    let held = invitation.uses.iter().position(|one| one.user == next.user);
    // A user with an account and a use can finish after the invitation has closed.
    if held.is_none() || is_reserved(&next) {
        invitation.check(now)?;
    }
    let uses = &mut invitation.uses;
    match held {
        Some(at) => uses[at].stage = uses[at].stage.max(next.stage),
        None if uses.len() < invitation.uses_max.into() => uses.push(next),
        None if uses.iter().any(is_reserved) => return Err(Refused::ReservedLink),
        None => return Err(Refused::UsedLink),
    }
    Ok(())
}
