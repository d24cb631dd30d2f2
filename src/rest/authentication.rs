//! Authentication: bearer tokens of requests, as axum extractors.

use std::sync::Arc;

use actors::ids::UserId;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use tokio::sync::OwnedSemaphorePermit;

use super::Rest;
use crate::api::Problem;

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
