//! Authentication: bearer tokens of requests, as axum extractors.

use std::sync::Arc;

use actors::ids::UserId;
use actors::message::Refusal;
use actors::packet::{Answer, Question};
use axum::extract::FromRequestParts;
use axum::http::HeaderMap;
use axum::http::request::Parts;
use tokio::sync::OwnedSemaphorePermit;

use super::problem::Problem;
use super::{Pending, Rest, input};
use crate::audit;
use crate::auth::{Mailboxes, VerifiedToken};

/// Authenticated user of a request with a body. The handler takes the request slot with
/// `Rest::body`.
pub(super) struct Authenticated(pub(super) UserId);

/// Authenticated user of a request without a body, and the request slot that the handler holds
/// until it returns.
pub(super) struct Caller(pub(super) UserId, pub(super) OwnedSemaphorePermit);

impl FromRequestParts<Arc<Rest>> for Authenticated {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, rest: &Arc<Rest>) -> Result<Self, Problem> {
        Ok(Self(rest.caller(&parts.headers).await?.user))
    }
}

impl FromRequestParts<Arc<Rest>> for Caller {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, rest: &Arc<Rest>) -> Result<Self, Problem> {
        let slot = rest.take_permit()?;
        Ok(Self(rest.caller(&parts.headers).await?.user, slot))
    }
}

/// Access to the shard leaders within the timeout of a request.
pub(super) struct TimedBackend<'a>(pub(super) &'a Rest);

impl Mailboxes for TimedBackend<'_> {
    fn ask<'a>(
        &'a self,
        user: &'a UserId,
        question: Question,
    ) -> Pending<'a, Result<Answer, Refusal>> {
        self.0.backend.ask(user, question, self.0.timeout)
    }
}

impl Rest {
    /// Returns the user of a request to another service of this node.
    pub(crate) async fn user(&self, headers: &HeaderMap) -> Result<UserId, Problem> {
        Ok(self.caller(headers).await?.user)
    }

    /// Verifies the bearer token, applies the user's rate limit, and refuses a revoked token. Creates
    /// the mailbox of a user of the operator's issuer at the first request: such users never
    /// register, and without a mailbox no answer would reach them.
    pub(super) async fn caller(&self, headers: &HeaderMap) -> Result<VerifiedToken, Problem> {
        let verified = self.tokens.admit(input::bearer(headers)?, &TimedBackend(self)).await?;
        audit::about(&verified.user);
        self.rate_limits.request(&verified.user)?;
        self.shares.count_for(&verified.user)?;
        if let Err(refusal) = self.access.check(&verified, &TimedBackend(self)).await {
            if matches!(refusal, Refusal::Revoked | Refusal::Locked | Refusal::OtherDevice) {
                self.tokens.log_refusal(refusal);
            }
            return Err(refusal.into());
        }
        Ok(verified)
    }
}
