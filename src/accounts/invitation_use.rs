//! Uses of an invitation: repeatable steps across the shards of inviter, newcomer and groups.
//!
//! 1. The inviter's mailbox reserves a use for a name, with a deadline.
//! 2. The newcomer's shard creates the account, only before that deadline.
//! 3. Inviter and newcomer become contacts, and the groups add the newcomer.
//! 4. The inviter's mailbox marks the use as complete.
//!
//! The link of a group can stand in for an invitation. Its group then counts the use, and nobody
//! becomes a contact.
//!
//! Promises  an invitation creates at most as many accounts as it has uses.
//! Fails by  leaving a use reserved. A repeated request continues it. A request that finds no free
//!           use completes the reservations with an account, and releases the overdue others.

use std::time::Duration;

use actors::ids::{GroupId, Timestamp, UserId};
use actors::message::group::LinkHash;
use actors::message::invitation::{Call, Invitation, Stage, Use};
use actors::message::sign_in::{Account, Credential, Refused};
use actors::message::{Refusal, group, sign_in, standing};
use actors::packet::{
    AcceptContact, ChangeGroup, ChangeSignIn, FindInvitation, GetCredentials, GetGroup, GroupClaim,
    Question, ReserveForGroup,
};
use futures_util::future::BoxFuture;

use super::Accounts;
use super::registration::{CREATE_WITHIN, new_registration};
use crate::{audit, auth};

/// Time between the deadline of a reservation and its release. It covers differences of clocks.
pub(super) const RELEASE_AFTER: Duration = Duration::from_secs(60);
/// Maximum number of reservations that one request examines.
const SETTLED_MAX: usize = 8;

/// Invitation for which a request has the secret, as it was at the beginning of the request.
pub(crate) struct FoundInvitation<'a> {
    accounts: &'a Accounts,
    pub(crate) owner: UserId,
    pub(crate) invitation: Invitation,
    /// Group whose link this is. The invitation then only describes that link, and has no uses.
    link_of: Option<GroupId>,
}

impl<'a> FoundInvitation<'a> {
    /// Finds the invitation with the hash of a secret. It may be used up or expired.
    pub(crate) async fn find(
        accounts: &'a Accounts,
        owner: UserId,
        hash: LinkHash,
    ) -> Result<Self, Refusal> {
        let invitation = accounts.ask(&owner, FindInvitation { hash }).await?;
        audit::about_invitation(invitation.id());
        Ok(Self { accounts, owner, invitation, link_of: None })
    }

    /// Finds the link of a group, if it creates accounts. It may have expired.
    pub(crate) async fn of_group_link(
        accounts: &'a Accounts,
        group: GroupId,
        hash: LinkHash,
    ) -> Result<Self, Refusal> {
        let (title, link) = accounts.find_group_link(&group, hash).await?;
        let inviter = accounts.link_inviter(&link).await?.zip(link.expires_at);
        let (owner, expires_at) = inviter.ok_or(Refused::UnknownLink)?;
        let invitation = Invitation {
            hash,
            note: None,
            groups: vec![(group.clone(), title)],
            uses_max: 1,
            uses: Vec::new(),
            created_at: accounts.backend.now(),
            expires_at,
            is_revoked: false,
        };
        audit::about_invitation(invitation.id());
        Ok(Self { accounts, owner, invitation, link_of: Some(group) })
    }

    /// Checks that the invitation is open.
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        Ok(self.invitation.check(self.accounts.backend.now())?)
    }

    /// Lets an existing account join the groups. Returns those that have the user as a member.
    pub(crate) async fn accept(&self, user: &UserId) -> Result<Vec<(GroupId, Box<str>)>, Refusal> {
        let joined = self.groups_with(user).await?;
        let has_all = joined.len() == self.invitation.groups.len();
        let has_expired = self.accounts.backend.now() >= self.invitation.expires_at;
        match self.invitation.stage_of(user) {
            Some(Stage::Complete) if has_all || has_expired => return Ok(joined),
            Some(Stage::Complete) => self.enter_again(user).await?,
            None if self.check().map(|()| has_all)? => return Ok(joined),
            _ if self.link_of.is_some() => self.complete(user).await?,
            _ => {
                self.take(user, Stage::Accepted).await?;
                self.complete(user).await?;
            }
        }
        self.groups_with(user).await
    }

    /// Lets a user return who has left. This user pays for it, because it can be repeated without end.
    async fn enter_again(&self, user: &UserId) -> Result<(), Refusal> {
        let Invitation { groups, created_at, hash, .. } = &self.invitation;
        for (group, title) in groups {
            if self.owner.is_user() && !self.is_admin_in(group).await? {
                continue;
            }
            let claim = GroupClaim::new(group, &group::Call::Join(*hash)).into();
            self.accounts.ask(user, ReserveForGroup { claim }).await?;
            let call = group::Call::Enter { title: title.clone(), invited_at: *created_at };
            let enter = ChangeGroup { by: user.clone(), call: call.into() };
            skip_if_final(self.accounts.ask(group, enter).await)?;
        }
        Ok(())
    }

    async fn is_admin_in(&self, group: &GroupId) -> Result<bool, Refusal> {
        match self.accounts.ask(group, GetGroup { by: self.owner.clone() }).await {
            Err(Refusal::NotFound | Refusal::NotAMember) => Ok(false),
            found => Ok(found?.1.members.contains(&(self.owner.clone(), true))),
        }
    }

    /// Returns whether a user has a use, or an account that this link has created.
    pub(crate) async fn is_used_by(&self, user: &UserId) -> bool {
        match self.link_of {
            Some(_) => {
                let account = self.accounts.ask(user, GetCredentials).await;
                account.is_ok_and(|account| self.has_created(&account))
            }
            None => self.invitation.stage_of(user).is_some(),
        }
    }

    /// Records the inviter in an account that this invitation has created.
    pub(crate) async fn record_inviter(&self, user: &UserId) -> Result<(), Refusal> {
        let call = standing::Call::Inviter(self.owner.clone());
        self.accounts.change_standing(user, call).await
    }

    /// Returns whether this invitation has created an account.
    pub(super) fn has_created(&self, account: &Account) -> bool {
        account.registration.and_then(|made| made.invitation) == Some(self.invitation.id())
    }

    /// Reserves a use for a name. Returns the deadline for the creation of its account.
    pub(super) async fn reserve(&self, user: &UserId) -> Result<Timestamp, Refusal> {
        self.check()?;
        let until = self.accounts.backend.now().after(CREATE_WITHIN);
        match &self.link_of {
            Some(group) => self.ask_group(group, user, group::Call::AdmitAccount).await?,
            None => self.take(user, Stage::Reserved(until)).await?,
        }
        Ok(until)
    }

    /// Sends a command about the link to its group.
    async fn ask_group(
        &self,
        group: &GroupId,
        user: &UserId,
        call: fn(LinkHash) -> group::Call,
    ) -> Result<(), Refusal> {
        let call = call(self.invitation.hash).into();
        self.accounts.ask(group, ChangeGroup { by: user.clone(), call }).await
    }

    /// Takes a use for a user, or keeps the one that the user has.
    async fn take(&self, user: &UserId, stage: Stage) -> Result<(), Refusal> {
        let mut taken = self.advance(user, stage).await;
        if taken == Err(Refused::ReservedLink.into()) {
            for (user, until) in self.reservations() {
                self.settle(user, until).await?;
            }
            taken = self.advance(user, stage).await;
        }
        taken
    }

    /// Adds a user with an account and a use to contacts and groups, and completes the use.
    pub(super) async fn complete(&self, user: &UserId) -> Result<(), Refusal> {
        if let Some(group) = &self.link_of {
            return skip_if_final(self.ask_group(group, user, group::Call::Join).await);
        }
        if self.owner.is_user() {
            for (owner, other) in [(user, &self.owner), (&self.owner, user)] {
                skip_if_final(
                    self.accounts.ask(owner, AcceptContact { user: other.clone() }).await,
                )?;
            }
        }
        let Invitation { groups, created_at, .. } = &self.invitation;
        self.accounts.enter_groups(user, &self.owner, groups, *created_at).await?;
        skip_if_final(self.advance(user, Stage::Complete).await)
    }

    async fn advance(&self, user: &UserId, stage: Stage) -> Result<(), Refusal> {
        let call = Call::Advance(self.invitation.id(), Use { user: user.clone(), stage });
        self.change(call).await
    }

    async fn change(&self, call: Call) -> Result<(), Refusal> {
        self.accounts
            .ask(&self.owner, ChangeSignIn { call: sign_in::Call::Invitation(call).into() })
            .await
    }

    /// Returns the groups of the invitation that have a user as a member.
    async fn groups_with(&self, user: &UserId) -> Result<Vec<(GroupId, Box<str>)>, Refusal> {
        let mut joined = Vec::new();
        for (group, _) in &self.invitation.groups {
            match self.accounts.ask(group, GetGroup { by: user.clone() }).await {
                Err(Refusal::NotFound | Refusal::NotAMember) => {}
                found => joined.push((group.clone(), found?.1.title)),
            }
        }
        Ok(joined)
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
        let Accounts { backend, timeout, .. } = self.accounts;
        let is_overdue = backend.now() >= until.after(RELEASE_AFTER);
        let is_void = match self.accounts.ask(user, GetCredentials).await {
            Ok(account) if self.has_created(&account) => {
                skip_if_final(self.record_inviter(user).await)?;
                return self.complete(user).await;
            }
            Ok(_) => true,
            Err(Refusal::Gone) => return self.advance(user, Stage::Complete).await,
            // A former leader may lack the account. `unknown_of` asks a majority.
            Err(Refusal::NotFound) if is_overdue => {
                backend.unknown_of(vec![user.clone()], *timeout).await?.is_some()
            }
            Err(Refusal::NotFound) => false,
            Err(refusal) => return Err(refusal),
        };
        if is_void {
            let held = Use { user: user.clone(), stage: Stage::Reserved(until) };
            self.change(Call::Release(self.invitation.id(), held)).await?;
        }
        Ok(())
    }
}

impl Accounts {
    /// Adds a user to the groups to which another user or the operators have invited it.
    pub(super) async fn enter_groups(
        &self,
        user: &UserId,
        inviter: &UserId,
        groups: &[(GroupId, Box<str>)],
        invited_at: Timestamp,
    ) -> Result<(), Refusal> {
        for (group, title) in groups {
            let (by, call) = match inviter.is_user() {
                true => (inviter.clone(), group::Call::Admit { user: user.clone(), invited_at }),
                false => (user.clone(), group::Call::Enter { title: title.clone(), invited_at }),
            };
            skip_if_final(self.ask(group, ChangeGroup { by, call: Box::new(call) }).await)?;
        }
        Ok(())
    }
}

/// Skips a step that no repetition can mend: a group is full, or the inviter has lost a right. The
/// account exists by then, so its user must get a token.
pub(super) fn skip_if_final<T>(step: Result<T, Refusal>) -> Result<(), Refusal> {
    match step {
        Err(refusal) if refusal.retry() => return Err(refusal),
        Err(refusal) => tracing::info!(%refusal, "step of an invitation skipped"),
        Ok(_) => {}
    }
    Ok(())
}

impl auth::Invitation for FoundInvitation<'_> {
    fn take_use<'a>(&'a self, name: &'a UserId) -> BoxFuture<'a, Result<(), Refusal>> {
        Box::pin(async move {
            match self.link_of {
                // A group would count each repetition, so it learns only of the creation.
                Some(_) => self.check(),
                None => self.reserve(name).await.map(drop),
            }
        })
    }

    /// The account names this invitation, so `settle` keeps its use. `accept` completes the use.
    fn creation<'a>(
        &'a self,
        name: &'a UserId,
        mark: Box<str>,
    ) -> BoxFuture<'a, Result<Question, Refusal>> {
        Box::pin(async move {
            let (credential, until) = (Credential::Password(mark), self.reserve(name).await?);
            let registration = new_registration(Some(self));
            let call = Box::new(sign_in::Call::Register { credential, registration, until });
            Ok(ChangeSignIn { call }.into())
        })
    }
}
