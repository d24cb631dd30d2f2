//! Authentication: bearer tokens of requests as axum extractors, and the rule for older tokens.

use std::sync::Arc;

use actors::ids::UserId;
use actors::message::Refusal;
use axum::body::Body;
use axum::extract::FromRequestParts;
use axum::http::Request;
use axum::http::request::Parts;
use tokio::sync::OwnedSemaphorePermit;

use super::Rest;
use crate::api::Problem;
use crate::auth::VerifiedToken;

/// Authenticated user of a request with a body. The handler takes the request slot with
/// `Rest::body`.
pub(super) struct Authenticated(pub(super) UserId);

/// Authenticated user of a request without a body, and the request slot that the handler holds
/// until it returns.
pub(super) struct Caller(pub(super) UserId, pub(super) OwnedSemaphorePermit);

/// Like [`Caller`], for a handler that needs the login or the age of the token.
pub(super) struct CallerToken(pub(super) VerifiedToken, pub(super) OwnedSemaphorePermit);

impl FromRequestParts<Arc<Rest>> for Authenticated {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, rest: &Arc<Rest>) -> Result<Self, Problem> {
        Ok(Self(rest.caller(&parts.headers).await?.user))
    }
}

impl FromRequestParts<Arc<Rest>> for Caller {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, rest: &Arc<Rest>) -> Result<Self, Problem> {
        let CallerToken(token, slot) = CallerToken::from_request_parts(parts, rest).await?;
        Ok(Self(token.user, slot))
    }
}

impl FromRequestParts<Arc<Rest>> for CallerToken {
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, rest: &Arc<Rest>) -> Result<Self, Problem> {
        let slot = rest.take_permit()?;
        Ok(Self(rest.caller(&parts.headers).await?, slot))
    }
}

impl Rest {
    /// Reads the body of a request that opens a lasting way in. A thief can hold the body back until
    /// the token is revoked, so the token is checked again.
    pub(super) async fn body_of(
        &self,
        caller: &VerifiedToken,
        request: Request<Body>,
    ) -> Result<(Vec<u8>, OwnedSemaphorePermit), Problem> {
        let body = self.body(request).await?;
        self.accounts.access.check(caller, &self.accounts).await?;
        Ok(body)
    }

    /// Runs the form of a step that the owner can undo, unless the caller's login is fresh. Returns
    /// `None` if the final form must run instead.
    pub(super) async fn if_older<T>(
        &self,
        caller: &VerifiedToken,
        step: impl Future<Output = Result<T, Refusal>>,
    ) -> Result<Option<T>, Refusal> {
        if self.tokens.is_fresh(caller) {
            return Ok(None);
        }
        step.await.map(Some)
    }
}
