//! API: the parts that the HTTP services share: `rest`, `media` and `admin`.
//!
//! Owns      the rate limiters for logins, messages and all requests. Their state ends with the
//!           process.
//! Promises  every refusal is a problem document (RFC 9457) with the protocol's error code and the
//!           request id. Shared caches store no private answer.
//! Never     reads a request body without a size limit.

mod audit_events;
mod backup_files;
mod etag;
pub(crate) mod health;
pub(crate) mod input;
mod list_page;
pub(crate) mod middleware;
pub(crate) mod password_field;
mod password_queue;
pub(crate) mod problem;
pub(crate) mod rate_limits;
mod request_shares;

use std::net::SocketAddr;
use std::ops::Deref;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use actors::ids::UserId;
use actors::message::Refusal;
use axum::Router;
use axum::body::Body;
use axum::http::{HeaderMap, HeaderName, Request, StatusCode};
use axum::middleware::{from_fn, from_fn_with_state};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::accounts::{Accounts, Backend};
use crate::audit;
use crate::auth::{Tokens, VerifiedToken};
use crate::config::{Config, origin_of};
use crate::fair_admission::FairAdmission;
use crate::http::Peer;
use password_queue::PasswordQueue;
use rate_limits::RateLimits;
use request_shares::RequestShares;

pub(crate) use audit_events::audited;
pub(crate) use backup_files::{BACKUP_LINES_MAX, BackupFiles, CheckedFiles};
pub use list_page::ListPage;
pub(crate) use list_page::{ASKED_AT_ONCE, Position};
pub use problem::Code;
pub(crate) use problem::Problem;
pub(crate) use request_shares::within_shares;

/// Returns the present client URLs of all nodes.
pub(crate) type NodeUrls = Arc<dyn Fn() -> Vec<String> + Send + Sync>;

/// Detail of the problem for a path without a route.
pub(crate) const UNKNOWN_PATH: &str = "no resource has this path; check the URL";

/// Service that contains an [`Api`].
pub(crate) type SharedApi = Arc<dyn Deref<Target = Api> + Send + Sync>;

/// Accounts, authentication and limits of a node's HTTP services.
pub struct Api {
    pub(crate) accounts: Accounts,
    pub(crate) tokens: Arc<Tokens>,
    pub(crate) passwords: PasswordQueue,
    pub(crate) rate_limits: RateLimits,
    pub(crate) admission: Arc<FairAdmission>,
    /// Whether users can log in with a password.
    pub(crate) login: bool,
    pub(crate) cors_origins: Vec<String>,
    /// Nodes whose chat pages may call this one, besides those of the configuration.
    pub(crate) nodes: Option<NodeUrls>,
    pub(crate) body_max: usize,
    pub(crate) permits: Arc<Semaphore>,
    shares: RequestShares,
    /// Media service of this node, if it runs.
    pub(crate) backup_files: OnceLock<Weak<dyn BackupFiles>>,
}

impl Api {
    pub(crate) fn new(config: &Config, backend: Arc<dyn Backend>, tokens: Arc<Tokens>) -> Self {
        let (limits, auth) = (&config.limits, &config.auth);
        let mut cors_origins = config.http.origins(&config.nodes);
        let chats = config.nodes.iter().filter(|_| config.http.chat);
        cors_origins.extend(chats.map(|node| origin_of(&auth.page_url(node))));
        let requests_max = limits.http_requests_in_flight_max as usize;
        Self {
            accounts: Accounts::new(backend, limits.http_timeout),
            tokens,
            passwords: PasswordQueue::new(config.logins_parallel(), requests_max),
            rate_limits: RateLimits::new(limits),
            login: auth.login,
            cors_origins,
            nodes: None,
            body_max: limits.frame_bytes_max as usize,
            permits: Arc::new(Semaphore::new(requests_max)),
            shares: RequestShares::new(requests_max),
            backup_files: OnceLock::new(),
            admission: Arc::default(),
        }
    }

    /// Returns the user of a request to another service of this node.
    pub(crate) async fn user(&self, headers: &HeaderMap) -> Result<UserId, Problem> {
        Ok(self.caller(headers).await?.user)
    }

    /// Verifies the bearer token, applies the user's rate limit, and refuses a revoked token. Creates
    /// the mailbox of a user of the operator's issuer at the first request: such users never
    /// register, and without a mailbox no answer would reach them.
    pub(crate) async fn caller(&self, headers: &HeaderMap) -> Result<VerifiedToken, Problem> {
        let verified = self.tokens.admit(input::bearer(headers)?, &self.accounts).await?;
        audit::about(&verified.user);
        self.rate_limits.request(&verified.user)?;
        self.shares.count_for(&verified.user)?;
        if let Err(refusal) = self.accounts.access.check(&verified, &self.accounts).await {
            if matches!(refusal, Refusal::Revoked | Refusal::Locked | Refusal::OtherDevice) {
                self.tokens.log_refusal(refusal);
            }
            return Err(refusal.into());
        }
        Ok(verified)
    }

    pub(crate) fn takes_passwords(&self) -> Result<(), Problem> {
        let detail =
            "passwords are disabled on this cluster (`auth.login`); get a token from its operator";
        if self.login { Ok(()) } else { Err(Problem::new(Code::Forbidden, detail)) }
    }

    /// Reads a JSON body within its size limit, then takes a request slot. The slot is taken last,
    /// so that clients that send slowly, even without a token, do not occupy the slots of others.
    pub(crate) async fn body(
        &self,
        request: Request<Body>,
    ) -> Result<(Vec<u8>, OwnedSemaphorePermit), Problem> {
        let bytes = input::json(request, self.body_max).await?;
        Ok((bytes, self.take_permit()?))
    }

    /// Takes a request slot until the permit is dropped. Handlers that read a body call `body`
    /// instead.
    pub(crate) fn take_permit(&self) -> Result<OwnedSemaphorePermit, Problem> {
        self.permits.clone().try_acquire_owned().map_err(|_| {
            let detail = "the node handles its maximum number of requests; try again in a second";
            Problem::new(Code::Unavailable, detail).after(Duration::from_secs(1))
        })
    }
}

/// Adds the layers that all client calls share: the limits of addresses and accounts, and `ETag`.
pub(crate) fn in_common<S: Clone + Send + Sync + 'static>(
    routes: Router<S>,
    api: &SharedApi,
) -> Router<S> {
    routes
        .route_layer(from_fn_with_state(Arc::clone(api), rate_limits::slow_guesses))
        .route_layer(from_fn(audit_events::audited))
        .route_layer(from_fn(etag::etag))
        .route_layer(from_fn_with_state(Arc::clone(api), within_shares))
        .route_layer(from_fn_with_state(Arc::clone(api), rate_limits::slow))
}

/// Allows web pages of the configured origins to call these routes with additional headers.
pub(crate) fn with_cors(
    routes: Router,
    api: &Api,
    allowed: &[HeaderName],
    exposed: &[HeaderName],
) -> Router {
    match middleware::cors(&api.cors_origins, api.nodes.as_ref(), allowed, exposed) {
        Some(cors) => routes.layer(cors),
        None => routes,
    }
}

/// Adds problem documents for unknown paths and methods, request metrics, and request ids.
pub(crate) fn finish(routes: Router) -> Router {
    routes
        .fallback(async || Problem::new(Code::NotFound, UNKNOWN_PATH))
        .method_not_allowed_fallback(async || {
            let detail =
                "this path does not support this method; the `Allow` header lists the methods";
            let problem = Problem::new(Code::BadRequest, detail);
            problem.status(StatusCode::METHOD_NOT_ALLOWED)
        })
        .layer(from_fn(middleware::count))
        .layer(from_fn(middleware::request_context))
}

/// Address of the client, for the rate limiters.
#[must_use]
pub(crate) fn peer_of(request: &Request<Body>) -> Option<SocketAddr> {
    request.extensions().get::<Peer>().map(|peer| peer.0)
}
