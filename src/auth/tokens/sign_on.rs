//! Single sign-on: turns a login at the identity provider into a token of the cluster.
//!
//! A browser stores its device id with the data of each user, so it must learn the user before it
//! can name the device. The provider's code therefore yields a ticket, and the ticket yields the
//! token. Each has its own claim `iss`, so that no node takes it for a login with a password.

use std::time::Duration;

use actors::directory::{Change, MailAddress};
use actors::ids::{Timestamp, UserId};
use actors::message::Refusal;
use actors::message::access::{Grant, LoginId};
use rand::Rng;

use super::{FRESH, IssuedToken, NewLogin, SigningFailed, TokenSource, Tokens, VerifiedToken};
use crate::audit;
use crate::auth::admission::{Invitation, NotSettled};
use crate::auth::claims::{Claims, TICKET};
use crate::auth::identities::describe;
use crate::auth::issuer::Issuer;
use crate::auth::issuer_names::Identity;
use crate::auth::provider::{Authorization, AuthorizationCode, Provider, SignOnRefused};
use crate::auth::refusals::Cause;
use crate::auth::{Mailboxes, access_of};

/// Time in which a client must trade its ticket. It covers retries during a failover.
const TICKET_LIFE: Duration = Duration::from_secs(120);

/// Single sign-on of a cluster that has a provider.
pub(crate) struct SignOn<'a> {
    tokens: &'a Tokens,
    issuer: &'a Issuer,
    provider: &'a Provider,
}

/// Login that the provider has confirmed.
#[derive(Debug)]
pub(crate) struct ConfirmedLogin {
    /// Owner of the account.
    pub user: UserId,
    revocations: u32,
    /// Time at which the provider has last checked the person, if it tells that.
    login_at: Option<Timestamp>,
}

impl<'a> SignOn<'a> {
    /// Fails with `Disabled` if the cluster has no provider.
    pub(crate) fn of(tokens: &'a Tokens) -> Result<Self, SignOnRefused> {
        let issuer = tokens.issuer.as_ref().ok_or(SignOnRefused::Disabled)?;
        let provider = issuer.provider.as_ref().ok_or(SignOnRefused::Disabled)?;
        Ok(Self { tokens, issuer, provider })
    }

    /// Returns the provider's name for people.
    #[must_use]
    pub(crate) fn label(&self) -> &'a str {
        self.issuer.settings.label()
    }

    /// Begins a login that returns to `redirect_uri`.
    pub(crate) async fn start(&self, redirect_uri: &str) -> Result<Authorization, SignOnRefused> {
        self.provider.start(redirect_uri).await.inspect_err(|refused| self.log(refused))
    }

    /// Uses the provider's code up. Creates the account at the first login, if the user is admitted.
    pub(crate) async fn confirm(
        &self,
        code: &AuthorizationCode,
        invitation: Option<&dyn Invitation>,
        mailboxes: &dyn Mailboxes,
    ) -> Result<ConfirmedLogin, SignOnRefused> {
        let identity = self.provider.identify(code, self.issuer, || (self.tokens.clock)()).await;
        let (identity, outage) = identity.inspect_err(|refused| self.log(refused))?;
        let admit = self.issuer.settings.admit.as_ref();
        let invitation = invitation.filter(|_| admit.is_some_and(|admit| admit.invited));
        let user = match self.tokens.identities.settle(&identity, invitation, mailboxes).await {
            Ok(user) => user,
            Err(NotSettled::Mailbox(refusal)) => return Err(refusal.into()),
            Err(NotSettled::Stranger) => {
                // The missing claims may admit the user.
                if let Some(outage) = outage {
                    self.log(&outage);
                    return Err(outage);
                }
                self.log_stranger(&identity);
                return Err(SignOnRefused::Stranger);
            }
        };
        audit::about(&user);
        let access = access_of(&user, mailboxes).await?;
        if access.is_locked() {
            return Err(Refusal::Locked.into());
        }
        // An interrupted login, or a token without a name, can have created the account.
        describe(&user, &identity, mailboxes).await;
        if let Some(Ok(mail)) = identity.mail.as_deref().map(MailAddress::parse) {
            // The address only helps operators to find the account. The next login sets it again.
            let _set_later = mailboxes.ask(&user, Change::Mail(Some(mail)).into()).await;
        }
        Ok(ConfirmedLogin { user, revocations: access.revocations(), login_at: identity.login_at })
    }

    /// Issues the ticket of a login.
    pub(crate) fn ticket(&self, confirmed: &ConfirmedLogin) -> Result<IssuedToken, SigningFailed> {
        let now = (self.tokens.clock)();
        let (login, revocations) = (LoginId(rand::rng().random()), Some(confirmed.revocations));
        let grant = Grant { login, revocations, since: now, ..Grant::default() };
        let (iss, end) = (format!("{}{TICKET}", self.tokens.name), now.after(TICKET_LIFE));
        let claims = Claims::new(&confirmed.user, &iss, now, end, TokenSource::SignOn, &grant);
        let fresh_until = confirmed.login_at.unwrap_or(now).after(FRESH);
        self.tokens.encode(&claims.fresh_until(fresh_until), grant)
    }

    /// Binds the login of a ticket to a device. Once the mailbox has recorded that device, no other
    /// one can use the ticket. Concurrent uses share one login, and are revoked together.
    /// [`Tokens::first_token`] issues the token for the result.
    pub(crate) async fn redeem(
        &self,
        ticket: &str,
        login: NewLogin,
        mailboxes: &dyn Mailboxes,
    ) -> Result<VerifiedToken, SignOnRefused> {
        let (iss, now) = (format!("{}{TICKET}", self.tokens.name), (self.tokens.clock)());
        let verified = self.tokens.verify_own(ticket, None, &iss, now);
        let mut verified = verified.map_err(|_| SignOnRefused::Ticket)?;
        audit::about(&verified.user);
        let grant = &mut verified.grant;
        (grant.device, grant.label) = (login.device, login.label);
        let access = access_of(&verified.user, mailboxes).await?;
        access.check(grant, None)?;
        if access.device_of(grant.login).is_some_and(|first| Some(first) != grant.device.as_ref()) {
            return Err(SignOnRefused::Ticket);
        }
        Ok(verified)
    }

    fn log_stranger(&self, identity: &Identity) {
        if self.tokens.refusals.has_room((self.tokens.clock)()) {
            let cause = Cause::Stranger(identity.mismatch.clone().unwrap_or_default());
            tracing::info!(%cause, "single sign-on refused");
        }
    }

    fn log(&self, refused: &SignOnRefused) {
        if !self.tokens.refusals.has_room((self.tokens.clock)()) {
            return;
        }
        match refused {
            SignOnRefused::Provider(cause) | SignOnRefused::Settings(cause) => {
                tracing::warn!(%cause, "single sign-on failed");
            }
            SignOnRefused::Code(cause) => tracing::info!(%cause, "single sign-on refused"),
            _ => tracing::info!(cause = %refused, "single sign-on refused"),
        }
    }
}
