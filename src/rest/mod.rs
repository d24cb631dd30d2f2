//! Rest: HTTP API for clients, with its OpenAPI document and the WebSocket upgrade.
//!
//! Owns      the exports in progress. `api` has the limits, and `accounts` the workflows.
//! Promises  every request ends within its timeout. The OpenAPI document has every call.
//! Never     serves operator endpoints to clients: `admin` serves them on its own listener.
//! Fails by  answering `unavailable` while a shard has no majority. Clients repeat with the same
//!           `cid`.

mod account_data;
mod accounts;
mod authentication;
mod bots;
mod contacts;
mod devices;
mod directory;
mod documents;
mod fuzzing;
mod groups;
mod history;
mod invitations;
mod keys;
mod links;
mod messages;
mod one_message;
mod passkeys;
mod people;
mod presence;
mod previews;
mod push;
mod reports;
mod sign_in;
#[cfg(test)]
mod tests;
mod turn;

use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::State;
use axum::http::Request;
use axum::response::Response;
use bytes::Bytes;
use utoipa::OpenApi;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::api::{Api, SharedApi, finish, health, in_common, with_cors};
use crate::auth::Tokens;
use crate::auth::passkeys::RelyingParty;
use crate::config::{Config, Inviters, host_of_url};
use crate::protocol::group_links::GroupLinks;
use crate::push::WebPush;
use documents::Documents;

pub use crate::accounts::files::{FileState, UserFile, UserFiles};
pub use crate::accounts::{Backend, LeftGroup, Offboarded, Pending};
pub use crate::admin::explain::{Explanation, Reached, SenderKnows};
pub use crate::admin::groups::{GroupDetails, GroupMember, GroupOverview};
pub use crate::admin::users::{
    Account, AccountBot, AccountDevice, AccountList, AccountState, LoginBy,
};
pub use crate::api::health::Ready;
pub(crate) use crate::api::health::while_starting;
pub use crate::api::{Code, ListPage};
pub(crate) use crate::api::{NodeUrls, peer_of};
pub use crate::http::{
    ConnectionLimit, ListenerStage as Listening, ServerSettings, TrustedProxies, bind, serve,
};
pub use invitations::{InvitationList, InvitationState, InvitationSummary, InvitedGroup};
pub use links::NewLink;
pub use reports::forms::{ReportDetails, ReportSummary, ReportedMessage};

pub(crate) use documents::{completed, openapi_with};
pub(crate) use fuzzing::fuzz;

/// Upgrades `GET /v1/socket` to a WebSocket. The request carries [`Peer`] and [`ConnectionPermit`] as
/// extensions.
pub type Upgrade = Arc<dyn Fn(Request<Body>) -> Response + Send + Sync>;

/// State that the handlers share.
pub struct Rest {
    api: Api,
    open_registration: bool,
    directory: bool,
    all_known: bool,
    inviters: Inviters,
    /// Name of the operator for users.
    operator: Option<String>,
    /// Time within which authors can erase a message for everyone.
    erase_within: Duration,
    /// Whether the cluster accepts the tokens that it issues at a login.
    own_tokens: bool,
    passkeys: Option<RelyingParty>,
    /// Parties for the hosts of `http.former_urls`.
    former_passkeys: Vec<RelyingParty>,
    /// URL at which people open the pages of this node.
    chat_url: String,
    token_life: Duration,
    session: Duration,
    message_body_max: usize,
    copies: account_data::Copies,
    links: GroupLinks,
    recovery: keys::recovery::Recovery,
    turn: Option<turn::Turn>,
    web_push: Option<Arc<WebPush>>,
    previews: Option<previews::Previews>,
}

impl Deref for Rest {
    type Target = Api;

    fn deref(&self) -> &Api {
        &self.api
    }
}

impl Rest {
    /// Takes the limits from the configuration.
    #[must_use]
    pub fn new(config: &Config, backend: Arc<dyn Backend>, tokens: Arc<Tokens>) -> Self {
        let limits = &config.limits;
        let auth = &config.auth;
        let former_hosts = config.http.former_urls.iter().map(|url| host_of_url(url));
        let session = if auth.session.is_zero() { Duration::MAX } else { auth.session };
        Self {
            api: Api::new(config, backend, tokens),
            open_registration: auth.open_registration,
            directory: auth.directory,
            all_known: auth.all_known,
            inviters: auth.invite,
            operator: config.operator_name().map(str::to_owned),
            erase_within: config.mailbox.erase_within,
            own_tokens: auth.own_tokens,
            passkeys: RelyingParty::of(auth),
            former_passkeys: former_hosts.map(|host| RelyingParty::at(host, auth)).collect(),
            chat_url: String::new(),
            token_life: auth.token_life.min(session),
            session: auth.session,
            message_body_max: limits.body_bytes_max as usize,
            copies: account_data::Copies::default(),
            links: GroupLinks::new(config.http.group_link_url.as_deref()),
            recovery: keys::recovery::Recovery::new(config),
            turn: turn::Turn::new(config, None),
            web_push: None,
            previews: previews::Previews::of(config),
        }
    }

    /// Lets the chat pages of these nodes call this one.
    #[must_use]
    pub(crate) fn with_nodes(mut self, nodes: Option<NodeUrls>) -> Self {
        self.api.nodes = nodes;
        self
    }

    /// Lets new links lead to the pages at this URL.
    pub(crate) fn with_chat_url(self, chat_url: String) -> Self {
        Self { chat_url, ..self }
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
    let api: SharedApi = rest.clone();
    let (documents, _) = documents::routes().split_for_parts();
    let documents =
        in_common(documents, &api).with_state(Documents::new(&services.openapi, &sockets.document));
    let (calls, _) = calls().split_for_parts();
    let (socket, _) = self::sockets().split_for_parts();
    let routes = in_common(calls, &api)
        .with_state(Arc::clone(&rest))
        .merge(documents)
        // The gateway limits upgrade requests itself.
        .merge(socket.with_state(sockets.upgrade))
        .merge(services.routes)
        .merge(health::routes(ready));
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
        .merge(bots::calls())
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
        .routes(routes!(accounts::theft::end))
        .routes(routes!(devices::log_out))
        .routes(routes!(devices::log_out_others))
        .routes(routes!(devices::list, keys::append))
        .routes(routes!(devices::remove))
        .routes(routes!(messages::send, history::search))
        .routes(routes!(one_message::one, one_message::erase))
        .routes(routes!(history::conversations))
        .routes(routes!(history::page))
        .routes(routes!(history::invitations))
        .routes(routes!(history::trimmed))
        .routes(routes!(groups::create, groups::list))
        .routes(routes!(groups::info, groups::update))
        .routes(routes!(groups::leave))
        .routes(routes!(groups::links::join))
        .routes(routes!(groups::links::preview))
        .routes(routes!(groups::invitations::list))
        .routes(routes!(groups::invitations::revoke))
        .routes(routes!(groups::links::create, groups::links::end))
        .routes(routes!(groups::add))
        .routes(routes!(groups::set_role, groups::remove))
        .routes(routes!(history::group_log))
        .routes(routes!(groups::receipts))
        .routes(routes!(account_data::erase))
        .routes(routes!(account_data::export))
        .routes(routes!(presence::get))
        .merge(people::calls())
        .routes(routes!(contacts::strangers))
        .routes(routes!(contacts::add))
        .routes(routes!(contacts::introduction))
        .routes(routes!(directory::search))
        .routes(routes!(reports::create))
        .routes(routes!(directory::setting, directory::set))
        .routes(routes!(keys::chain))
        .routes(routes!(keys::replace, keys::left))
        .routes(routes!(keys::take))
        .routes(routes!(keys::formats::outdated))
        .routes(routes!(keys::batch::chains))
        .routes(routes!(keys::batch::keys))
        .merge(keys::recovery::calls())
        .routes(routes!(turn::get))
        .routes(routes!(push::mutes, push::mute))
        .routes(routes!(push::look))
        .routes(routes!(push::test))
        .routes(routes!(previews::create))
}

/// Returns the routes of [`operator_calls`]. They check no token, and record nothing: the caller adds both.
pub(crate) fn operator_routes(rest: Arc<Rest>) -> Router {
    // An alert sees the first report only if the counter has begun at 0.
    metrics::counter!("rookery_reports_total").increment(0);
    operator_calls().split_for_parts().0.with_state(rest)
}

/// Returns the calls of operators that share their forms with the calls of clients.
pub(crate) fn operator_calls() -> OpenApiRouter<Arc<Rest>> {
    #[derive(OpenApi)]
    #[openapi(components(schemas(account_data::Line<'_>)))]
    struct Schemas;

    OpenApiRouter::with_openapi(Schemas::openapi())
        .routes(routes!(account_data::export_for_operator))
        .routes(routes!(accounts::reset::create, accounts::reset::end))
        .routes(routes!(invitations::operator::list, invitations::operator::create))
        .routes(routes!(invitations::operator::revoke))
        .routes(routes!(invitations::operator::permit, invitations::operator::forbid))
        .routes(routes!(accounts::theft::end_for_operator))
        .merge(bots::operator_calls())
        .routes(routes!(reports::list))
        .routes(routes!(reports::show, reports::close))
}

/// Route of the WebSocket upgrade, with its OpenAPI description.
fn sockets() -> OpenApiRouter<Upgrade> {
    OpenApiRouter::new().routes(routes!(socket))
}

/// Opens a WebSocket connection.
///
/// The subprotocol is `rookery.v1.json` (default) or `rookery.v1.msgpack`. The client's first frame
/// authenticates the connection.
///
/// Fails with 426 without the upgrade headers. `/v1/asyncapi.json` describes all frames, and
/// `/v1/docs/protocol` explains them.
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
