//! Registration: creates an account. With an invitation, the steps of `invitation_use` surround that.

use std::time::Duration;

use actors::ids::UserId;
use actors::message::Refusal;
use actors::message::invitation::Stage;
use actors::message::people::Profile;
use actors::message::sign_in::{Account, Attempt, Call, Credential, Registration};
use actors::packet::{ChangeSignIn, CreateAccount, GetCredentials, GetPassword, SetProfile};
use rand::Rng;

use super::{Accounts, FoundInvitation};
use crate::audit;

/// Time from the reservation of a use to the latest creation of its account.
pub(super) const CREATE_WITHIN: Duration = Duration::from_secs(60);

/// Reason why an account was not created.
#[derive(Debug)]
pub(crate) enum NotRegistered {
    /// Refusal of the mailbox with the invitation.
    Invitation(Refusal),
    /// Refusal of the mailbox with the requested name.
    Name(Refusal),
}

impl Accounts {
    /// Creates an account with a password hash.
    pub(crate) async fn create_with_password(
        &self,
        user: &UserId,
        hash: Box<str>,
    ) -> Result<(), Refusal> {
        audit::about(user);
        match self.ask(user, CreateAccount { password: hash.clone() }).await {
            // `ask` repeats a request whose reply was lost. The account then has this very hash.
            Err(Refusal::Taken) if self.ask(user, GetPassword).await? == Some(hash) => Ok(()),
            created => created,
        }
    }

    /// Returns the account that an earlier registration with this invitation has created. `None` if the
    /// name is free and the invitation is open.
    pub(crate) async fn registered(
        &self,
        user: &UserId,
        found: &FoundInvitation<'_>,
    ) -> Result<Option<Box<Account>>, NotRegistered> {
        match self.find(user, GetCredentials).await {
            Ok(Some(account)) if found.has_created(&account) => Ok(Some(account)),
            other => {
                found.check().map_err(NotRegistered::Invitation)?;
                let other = other.map_err(NotRegistered::Name)?;
                other.map_or(Ok(None), |_| Err(NotRegistered::Name(Refusal::Taken)))
            }
        }
    }

    /// Reserves a use of the invitation, and creates the account. `finish_registration` must follow.
    pub(crate) async fn create(
        &self,
        user: &UserId,
        credential: Credential,
        found: Option<&FoundInvitation<'_>>,
    ) -> Result<(), NotRegistered> {
        let until = match found {
            Some(found) => found.reserve(user).await.map_err(NotRegistered::Invitation)?,
            None => self.backend.now().after(CREATE_WITHIN),
        };
        let registration = new_registration(found);
        let call = Box::new(Call::Register { credential, registration, until });
        let created = self.ask(user, ChangeSignIn { call }).await;
        // The node repeats a request whose reply was lost.
        if created == Err(Refusal::Taken) {
            let account = self.ask(user, GetCredentials).await.map_err(NotRegistered::Name)?;
            if account.registration == Some(registration) {
                return Ok(());
            }
        }
        created.map_err(NotRegistered::Name)
    }

    /// Sets the display name and joins the groups, once: an admin may have removed the user since.
    pub(crate) async fn finish_registration(
        &self,
        user: &UserId,
        profile: Profile,
        found: Option<&FoundInvitation<'_>>,
    ) -> Result<(), Refusal> {
        if found.is_some_and(|found| found.invitation.stage_of(user) == Some(Stage::Complete)) {
            return Ok(());
        }
        if !profile.is_empty() {
            self.ask(user, SetProfile { profile }).await?;
        }
        let Some(found) = found else { return Ok(()) };
        found.record_inviter(user).await?;
        found.complete(user).await
    }
}

/// Returns the record by which a new account names its request and its invitation.
pub(super) fn new_registration(found: Option<&FoundInvitation<'_>>) -> Registration {
    let invitation = found.map(|found| found.invitation.id());
    Registration { attempt: Attempt(rand::rng().random()), invitation }
}
