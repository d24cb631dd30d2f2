//! Rest: HTTP API for clients, with its OpenAPI document and the WebSocket upgrade.
//!
//! Owns      the rate limiters for logins, messages and all requests. Their state ends with the
//!           process.
//! Promises  every refusal is a problem document (RFC 9457) with the protocol's error code and the
//!           request id. Every request ends within its timeout. Shared caches store no private
//!           answer. The OpenAPI document has every call.
//! Never     serves operator endpoints to clients: `admin` serves them on its own listener. Reads a request body without a size limit.
//! Fails by  answering `unavailable` while a shard has no majority. Clients repeat with the same
//!           `cid`.

mod account_data;
mod accounts;
mod audit_events;
mod authentication;
mod contacts;
mod departure;
mod devices;
mod directory;
mod documents;
mod etag;
mod explain;
mod fuzzing;
mod groups;
mod health;
mod history;
mod input;
mod invitations;
mod keys;
mod links;
mod messages;
mod middleware;
mod moderation;
mod one_message;
mod operators;
mod passkeys;
mod people;
mod presence;
mod previews;
mod problem;
mod push;
mod rate_limits;
mod request_shares;
mod sign_in;
#[cfg(test)]
mod tests;
mod turn;

use std::collections::BTreeMap;
use std::future::Future;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use actors::directory::{Matches, Search};
use actors::ids::{Conversation, MessageId, Timestamp, UserId};
use actors::message::moderation::OwnerKind;
use actors::message::people::ProfileSummary;
use actors::message::{self, Accepted, Refusal};
use actors::packet::{Answer, Question};
use actors::router::{Addition, NotAdded, ProfilePurpose, UserPage};
use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::http::{HeaderName, Request, StatusCode};
use axum::middleware::{from_fn, from_fn_with_state};
use axum::response::Response;
use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::auth::passkeys::RelyingParty;
use crate::auth::{AccessCache, Passwords, Tokens};
use crate::config::{Config, Inviters, origin_of};
use crate::protocol::group_links::GroupLinks;
use crate::push::WebPush;
use documents::Documents;
use rate_limits::RateLimits;
use request_shares::RequestShares;

pub use crate::http::{
    ConnectionLimit, ConnectionPermit, ListenerStage as Listening, Peer, ServerSettings,
    TrustedProxies, bind, bind_for_files, serve,
};
pub use departure::files::{FileState, UserFile, UserFiles};
pub use departure::{LeftGroup, Offboarded};
pub use documents::openapi;
pub use explain::{Explanation, Reached, SenderKnows};
pub use health::{Ready, while_starting};
pub use invitations::{InvitationList, InvitationState, InvitationSummary, InvitedGroup};
pub use links::NewLink;
pub use moderation::{
    GroupDetails, GroupMember, GroupOverview, ListPage, ReportDetails, ReportSummary,
    ReportedMessage,
};
pub use operators::{Account, AccountDevice, AccountList, AccountState, LoginBy};
pub use problem::{Code, Problem};

pub(crate) use accounts::registration::RegistrationStep;
pub(crate) use audit_events::audited;
pub(crate) use departure::files::FileStorage;
pub(crate) use documents::openapi_with;
pub(crate) use fuzzing::fuzz;
pub(crate) use health::routes as health_routes;
pub(crate) use input::bearer;
pub(crate) use keys::recovery::{BACKUP_LINES_MAX, BackupFiles, CheckedFiles};
pub(crate) use operators::routes as operator_routes;
pub(crate) use request_shares::within_shares;

/// Returns the present client URLs of all nodes.
pub type NodeUrls = Arc<dyn Fn() -> Vec<String> + Send + Sync>;

/// Detail of the problem for a path without a route.
const UNKNOWN_PATH: &str = "no resource has this path; check the URL";

/// Boxed future of an answer.
pub type Pending<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Requests to shard leaders, whichever node they are on.
pub trait Backend: Send + Sync {
    /// Sends a question to the leader of the user's shard. Repeats until an answer arrives; fails
    /// with [`Refusal::Unavailable`] after `within`.
    fn ask<'a>(
        &'a self,
        user: &'a UserId,
        question: Question,
        within: Duration,
    ) -> Pending<'a, Result<Answer, Refusal>>;

    /// Returns the time of the cluster clock.
    fn now(&self) -> Timestamp;

    /// Checks the new members of a group. Returns the command to send to the group.
    fn admit(
        &self,
        addition: Addition,
        within: Duration,
    ) -> Pending<'_, Result<Addition, NotAdded>>;

    /// Returns one of these users that has no mailbox; `None` if all have.
    fn unknown_of(
        &self,
        users: Vec<UserId>,
        within: Duration,
    ) -> Pending<'_, Result<Option<UserId>, Refusal>>;

    /// Returns one page of all users, after `after`.
    fn users_after(
        &self,
        after: Option<UserId>,
        limit: usize,
        within: Duration,
    ) -> Pending<'_, Result<UserPage, Refusal>>;

    /// Returns one page of all groups, or of all mailboxes with reports.
    fn owners_after(
        &self,
        kind: OwnerKind,
        after: Option<UserId>,
        limit: usize,
        within: Duration,
    ) -> Pending<'_, Result<UserPage, Refusal>>;

    /// Returns one page of a search in the directory.
    fn search_directory(
        &self,
        search: Search,
        within: Duration,
    ) -> Pending<'_, Result<Matches, Refusal>>;

    /// Returns the profile summaries of these users as `by` may see them. Users whose leader does
    /// not answer in time are missing.
    fn profiles<'a>(
        &'a self,
        users: Vec<UserId>,
        by: &'a UserId,
        what: ProfilePurpose,
    ) -> Pending<'a, BTreeMap<UserId, ProfileSummary>>;

    /// Erases a message for everyone, at the request of a user. Repeats and fails like `ask`.
    fn erase<'a>(
        &'a self,
        by: &'a UserId,
        conv: &'a Conversation,
        mid: MessageId,
        within: Duration,
    ) -> Pending<'a, Result<(), Refusal>>;

    /// Sends one message outside any session stream. Repeats and fails like `ask`.
    fn send_once(
        &self,
        send: message::Send,
        within: Duration,
    ) -> Pending<'_, Result<Accepted, Refusal>>;
}

/// Upgrades `GET /v1/socket` to a WebSocket. The request carries [`Peer`] and [`ConnectionPermit`] as
/// extensions.
pub type Upgrade = Arc<dyn Fn(Request<Body>) -> Response + Send + Sync>;

/// State that the handlers share.
pub struct Rest {
    backend: Arc<dyn Backend>,
    tokens: Arc<Tokens>,
    access: AccessCache,
    passwords: Passwords,
    rate_limits: RateLimits,
    open_registration: bool,
    login: bool,
    directory: bool,
    all_known: bool,
    inviters: Inviters,
    passkeys: Option<RelyingParty>,
    /// URL at which people open the pages of this node.
    chat_url: String,
    /// Fault for tests.
    abort_after: Option<RegistrationStep>,
    token_life: Duration,
    session: Duration,
    cors_origins: Vec<String>,
    /// Nodes whose chat pages may call this one, besides those of the configuration.
    nodes: Option<NodeUrls>,
    timeout: Duration,
    body_max: usize,
    message_body_max: usize,
    permits: Arc<Semaphore>,
    shares: RequestShares,
    copies: account_data::Copies,
    /// Media service of this node, if it runs.
    file_storage: OnceLock<Weak<dyn FileStorage>>,
    links: GroupLinks,
    recovery: keys::recovery::Recovery,
    turn: Option<turn::Turn>,
    web_push: Option<Arc<WebPush>>,
    previews: Option<previews::Previews>,
}

impl Rest {
    /// Takes the limits from the configuration.
    #[must_use]
    pub fn new(config: &Config, backend: Arc<dyn Backend>, tokens: Arc<Tokens>) -> Self {
        let limits = &config.limits;
        let auth = &config.auth;
        let session = if auth.session.is_zero() { Duration::MAX } else { auth.session };
        let mut cors_origins = config.http.origins(&config.nodes);
        let chats = config.nodes.iter().filter(|_| config.http.chat);
        cors_origins.extend(chats.map(|node| origin_of(&auth.page_url(node))));
        Self {
            backend,
            tokens,
            access: AccessCache::default(),
            passwords: Passwords::new(config.logins_parallel()),
            rate_limits: RateLimits::new(limits),
            open_registration: auth.open_registration,
            login: auth.login,
            directory: auth.directory,
            all_known: auth.all_known,
            inviters: auth.invite,
            passkeys: RelyingParty::of(auth),
            chat_url: String::new(),
            abort_after: None,
            token_life: auth.token_life.min(session),
            session: auth.session,
            cors_origins,
            nodes: None,
            timeout: limits.http_timeout,
            body_max: limits.frame_bytes_max as usize,
            message_body_max: limits.body_bytes_max as usize,
            permits: Arc::new(Semaphore::new(limits.http_requests_in_flight_max as usize)),
            shares: RequestShares::new(limits.http_requests_in_flight_max as usize),
            copies: account_data::Copies::default(),
            file_storage: OnceLock::new(),
            links: GroupLinks::new(config.http.group_link_url.as_deref()),
            recovery: keys::recovery::Recovery::new(config),
            turn: turn::Turn::new(config, None),
            web_push: None,
            previews: previews::Previews::of(config),
        }
    }

    /// Lets the chat pages of these nodes call this one.
    #[must_use]
    pub fn with_nodes(self, nodes: Option<NodeUrls>) -> Self {
        Self { nodes, ..self }
    }

    /// Lets new links lead to the pages at this URL.
    pub(crate) fn with_chat_url(self, chat_url: String) -> Self {
        Self { chat_url, ..self }
    }

    /// For tests: ends the process after a step of a registration.
    pub(crate) fn with_abort_after(self, abort_after: Option<RegistrationStep>) -> Self {
        Self { abort_after, ..self }
    }

    /// Reads a JSON body within its size limit, then takes a request slot. The slot is taken last,
    /// so that clients that send slowly, even without a token, do not occupy the slots of others.
    async fn body(
        &self,
        request: Request<Body>,
    ) -> Result<(Vec<u8>, OwnedSemaphorePermit), Problem> {
        let bytes = input::json(request, self.body_max).await?;
        Ok((bytes, self.take_permit()?))
    }

    /// Takes a request slot until the permit is dropped. Handlers that read a body call `body`
    /// instead.
    fn take_permit(&self) -> Result<OwnedSemaphorePermit, Problem> {
        self.permits.clone().try_acquire_owned().map_err(|_| {
            let detail = "the node handles its maximum number of requests; try again in a second";
            Problem::new(Code::Unavailable, detail).after(Duration::from_secs(1))
        })
    }
}

/// WebSocket endpoint: upgrade handler and documentation.
pub struct Sockets {
    /// Handler of the upgrade request.
    pub upgrade: Upgrade,
    /// AsyncAPI document, as JSON.
    pub document: Bytes,
}

/// Other services on the client listener.
pub struct Services {
    /// Routes of the services.
    pub routes: Router,
    /// OpenAPI document of the whole API.
    pub openapi: serde_json::Value,
}

/// All routes of the client listener.
pub fn router(rest: Arc<Rest>, ready: Ready, sockets: Sockets, services: Services) -> Router {
    let (documents, _) = documents::routes().split_for_parts();
    let documents = in_common(documents, &rest)
        .with_state(Documents::new(&services.openapi, &sockets.document));
    let (calls, _) = calls().split_for_parts();
    let (socket, _) = self::sockets().split_for_parts();
    let routes = in_common(calls, &rest)
        .with_state(Arc::clone(&rest))
        .merge(documents)
        // The gateway limits upgrade requests itself.
        .merge(socket.with_state(sockets.upgrade))
        .merge(services.routes)
        .merge(health_routes(ready));
    with_cors(finish(routes), &rest, &[], &[])
}

/// Routes of the client API, with their OpenAPI descriptions.
fn calls() -> OpenApiRouter<Arc<Rest>> {
    OpenApiRouter::new()
        .routes(routes!(sign_in::options))
        .routes(routes!(accounts::registration::register))
        .routes(routes!(accounts::reset::preview))
        .routes(routes!(accounts::reset::redeem))
        .routes(routes!(invitations::create, invitations::list))
        .routes(routes!(invitations::revoke))
        .routes(routes!(invitations::preview))
        .routes(routes!(invitations::accept))
        .routes(routes!(passkeys::challenge))
        .routes(routes!(passkeys::login))
        .routes(routes!(passkeys::add, passkeys::list))
        .routes(routes!(passkeys::remove))
        .routes(routes!(accounts::login))
        .routes(routes!(accounts::sign_on::start))
        .routes(routes!(accounts::sign_on::exchange))
        .routes(routes!(accounts::sign_on::redeem))
        .routes(routes!(accounts::renew))
        .routes(routes!(accounts::password))
        .routes(routes!(devices::log_out))
        .routes(routes!(devices::log_out_others))
        .routes(routes!(devices::list, keys::append))
        .routes(routes!(devices::remove))
        .routes(routes!(messages::send, history::search))
        .routes(routes!(one_message::one, one_message::erase))
        .routes(routes!(history::conversations))
        .routes(routes!(history::page))
        .routes(routes!(groups::create, groups::list))
        .routes(routes!(groups::info, groups::update))
        .routes(routes!(groups::leave))
        .routes(routes!(groups::links::join))
        .routes(routes!(groups::links::preview))
        .routes(routes!(groups::links::create, groups::links::end))
        .routes(routes!(groups::add))
        .routes(routes!(groups::set_role, groups::remove))
        .routes(routes!(history::group_log))
        .routes(routes!(groups::receipts))
        .routes(routes!(account_data::erase))
        .routes(routes!(account_data::export))
        .routes(routes!(presence::get))
        .routes(routes!(people::profile_of))
        .routes(routes!(people::profile, people::describe))
        .routes(routes!(people::settings, people::set))
        .routes(routes!(people::blocked))
        .routes(routes!(people::block, people::unblock))
        .routes(routes!(contacts::strangers))
        .routes(routes!(contacts::add))
        .routes(routes!(contacts::introduction))
        .routes(routes!(directory::search))
        .routes(routes!(moderation::reports::create))
        .routes(routes!(directory::setting, directory::set))
        .routes(routes!(keys::chain))
        .routes(routes!(keys::replace, keys::left))
        .routes(routes!(keys::take))
        .merge(keys::recovery::calls())
        .routes(routes!(turn::get))
        .routes(routes!(push::mute))
        .routes(routes!(push::test))
        .routes(routes!(previews::create))
}

/// Route of the WebSocket upgrade, with its OpenAPI description.
fn sockets() -> OpenApiRouter<Upgrade> {
    OpenApiRouter::new().routes(routes!(socket))
}

/// Opens a WebSocket connection.
///
/// Supported subprotocols are `rookery.v1.json` (the default) and `rookery.v1.msgpack`. The first
/// frame of the client authenticates the connection, so this request needs no token.
/// `/v1/asyncapi.json` describes all frames; `/v1/docs/protocol` explains them. A request without
/// the WebSocket upgrade headers is refused with 426.
#[utoipa::path(
    get,
    path = "/v1/socket",
    operation_id = "open_websocket",
    tag = "socket",
    responses((status = 101, description = "The connection is upgraded to a WebSocket.")),
    security(()),
    extensions(("x-codes" = json!(["bad_request", "426 bad_request", "unavailable"]))),
)]
async fn socket(State(upgrade): State<Upgrade>, request: Request<Body>) -> Response {
    upgrade(request)
}

/// Adds the layers that all client calls share: the limits of addresses and accounts, and `ETag`.
pub(crate) fn in_common<S: Clone + Send + Sync + 'static>(
    routes: Router<S>,
    rest: &Arc<Rest>,
) -> Router<S> {
    routes
        .route_layer(from_fn_with_state(Arc::clone(rest), rate_limits::slow_guesses))
        .route_layer(from_fn(audit_events::audited))
        .route_layer(from_fn(etag::etag))
        .route_layer(from_fn_with_state(Arc::clone(rest), within_shares))
        .route_layer(from_fn_with_state(Arc::clone(rest), rate_limits::slow))
}

/// Allows web pages of the configured origins to call these routes with additional headers.
pub(crate) fn with_cors(
    routes: Router,
    rest: &Rest,
    allowed: &[HeaderName],
    exposed: &[HeaderName],
) -> Router {
    match self::middleware::cors(&rest.cors_origins, rest.nodes.as_ref(), allowed, exposed) {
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
        .layer(from_fn(self::middleware::count))
        .layer(from_fn(self::middleware::request_context))
}

/// Address of the client, for the rate limiters.
#[must_use]
pub fn peer_of(request: &Request<Body>) -> Option<SocketAddr> {
    request.extensions().get::<Peer>().map(|peer| peer.0)
}
