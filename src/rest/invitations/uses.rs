//! Uses of an invitation: repeatable steps across the shards of inviter, newcomer and groups.
//!
//! 1. The inviter's mailbox reserves a use for a name, with a deadline.
//! 2. The newcomer's shard creates the account, only before that deadline.
//! 3. Inviter and newcomer become contacts, and the groups add the newcomer.
//! 4. The inviter's mailbox marks the use as complete.
//!
//! Promises  an invitation creates at most as many accounts as it has uses.
//! Fails by  leaving a use reserved. A repeated request continues it. A request that finds no free
//!           use completes the reservations with an account, and releases the overdue others.

use std::time::Duration;

use actors::ids::{Timestamp, UserId};
use actors::message::invitation::{Call, Invitation, Stage, Use};
use actors::message::sign_in::{Account, Query, Refused};
use actors::message::{Refusal, group, people};
use actors::packet::{Answer, Question};

use super::change;
use crate::audit;
use crate::config::Inviters;
use crate::rest::links::{self, LinkKey};
use crate::rest::problem::Problem;
use crate::rest::{Rest, sign_in};

/// Time between the deadline of a reservation and its release. It covers differences of clocks.
const RELEASE_AFTER: Duration = Duration::from_secs(60);
/// Maximum number of reservations that one request examines.
const SETTLED_MAX: usize = 8;

/// Invitation for which a request has the secret, as it was at the beginning of the request.
pub(in crate::rest) struct FoundInvitation<'a> {
    rest: &'a Rest,
    /// Field of the request with the secret.
    field: &'static str,
    pub(in crate::rest) owner: UserId,
    pub(in crate::rest) invitation: Invitation,
}

impl<'a> FoundInvitation<'a> {
    /// Finds the invitation of a secret. It may be used up or expired.
    pub(in crate::rest) async fn find(
        rest: &'a Rest,
        field: &'static str,
        secret: &str,
    ) -> Result<Self, Problem> {
        let refused = links::refused(field);
        let LinkKey { owner, hash } = LinkKey::parse(secret).map_err(refused)?;
        if owner.is_user() && rest.inviters != Inviters::Users {
            return Err(refused(Refused::UnknownLink.into()));
        }
        let answer = sign_in::query(rest, &owner, Query::Invitation(hash)).await;
        let Answer::Invitations(mut found) = answer.map_err(refused)? else {
            return Err(Problem::internal());
        };
        let invitation = found.pop().ok_or_else(Problem::internal)?;
        audit::about_invitation(invitation.id());
        Ok(Self { rest, field, owner, invitation })
    }

    /// Checks that the invitation is open.
    pub(in crate::rest) fn check(&self) -> Result<(), Problem> {
        let checked = self.invitation.check(self.rest.backend.now());
        checked.map_err(|refused| Problem::from(refused).of(self.field))
    }

    /// Returns whether this invitation has created an account.
    pub(in crate::rest) fn has_created(&self, account: &Account) -> bool {
        account.registration.and_then(|made| made.invitation) == Some(self.invitation.id())
    }

    /// Takes a use for a user, or keeps the one that the user has.
    pub(in crate::rest) async fn take(&self, user: &UserId, stage: Stage) -> Result<(), Problem> {
        let mut taken = self.advance(user, stage).await;
        if taken == Err(Refused::ReservedLink.into()) {
            for (user, until) in self.reservations() {
                self.settle(user, until).await?;
            }
            taken = self.advance(user, stage).await;
        }
        taken.map_err(links::refused(self.field))
    }

    /// Adds a user with an account and a use to contacts and groups, and completes the use.
    pub(in crate::rest) async fn complete(&self, user: &UserId) -> Result<(), Refusal> {
        let invited_at = self.invitation.created_at;
        if self.owner.is_user() {
            for (owner, other) in [(user, &self.owner), (&self.owner, user)] {
                let question = Question::People(people::Call::Accept(other.clone()));
                skip_if_final(self.rest.backend.ask(owner, question, self.rest.timeout).await)?;
            }
        }
        for (group, title) in &self.invitation.groups {
            let (by, call) = match self.owner.is_user() {
                true => (self.owner.clone(), group::Call::Admit { user: user.clone(), invited_at }),
                false => (user.clone(), group::Call::Enter { title: title.clone(), invited_at }),
            };
            let question = Question::Group { by, call: Box::new(call) };
            let group = UserId::of_group(group);
            skip_if_final(self.rest.backend.ask(&group, question, self.rest.timeout).await)?;
        }
        skip_if_final(self.advance(user, Stage::Complete).await)
    }

    async fn advance(&self, user: &UserId, stage: Stage) -> Result<(), Refusal> {
        let call = Call::Advance(self.invitation.id(), Use { user: user.clone(), stage });
        change(self.rest, &self.owner, call).await
    }

    /// Returns the oldest reservations with their deadlines.
    fn reservations(&self) -> Vec<(&UserId, Timestamp)> {
        let reserved = self.invitation.uses.iter().filter_map(|one| match one.stage {
            Stage::Reserved(until) => Some((&one.user, until)),
            Stage::Accepted | Stage::Complete => None,
        });
        reserved.take(SETTLED_MAX).collect()
    }

    /// Completes a reservation that has created its account, or releases one that never can.
    async fn settle(&self, user: &UserId, until: Timestamp) -> Result<(), Refusal> {
        let rest = self.rest;
        let is_overdue = rest.backend.now() >= until.after(RELEASE_AFTER);
        let is_void = match sign_in::account(rest, user).await {
            Ok(account) if self.has_created(&account) => return self.complete(user).await,
            Ok(_) => true,
            Err(Refusal::Gone) => return self.advance(user, Stage::Complete).await,
            // A former leader may lack the account. `unknown_of` asks a majority.
            Err(Refusal::NotFound) if is_overdue => {
                rest.backend.unknown_of(vec![user.clone()], rest.timeout).await?.is_some()
            }
            Err(Refusal::NotFound) => false,
            Err(refusal) => return Err(refusal),
        };
        if is_void {
            let held = Use { user: user.clone(), stage: Stage::Reserved(until) };
            change(rest, &self.owner, Call::Release(self.invitation.id(), held)).await?;
        }
        Ok(())
    }
}

/// Skips a step that no repetition can mend: a group is full, or the inviter has lost a right. The
/// account exists by then, so its user must get a token.
fn skip_if_final<T>(step: Result<T, Refusal>) -> Result<(), Refusal> {
    match step {
        Err(refusal) if refusal.retry() => return Err(refusal),
        Err(refusal) => tracing::info!(%refusal, "step of an invitation skipped"),
        Ok(_) => {}
    }
    Ok(())
}
