//! Bots: the calls with which owners and operators create and manage the accounts of programs.
//!
//! `actors/src/features/bots/` has the rules, and `src/accounts/bots.rs` the steps of a creation.

mod forms;
mod login;

use std::sync::Arc;

use actors::ids::{GroupId, UserId};
use actors::message::Refusal;
use actors::message::bots::{Bot, BotAccess, Call, FirstGroups, Link};
use actors::message::people::Profile;
use actors::packet::InspectGroup;
use axum::Json;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{Request, StatusCode};
use serde::Deserialize;
use serde_json::value::RawValue;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::accounts::registration;
use super::authentication::Caller;
use super::links::{self, NewLink};
use super::{Rest, invitations, people};
use crate::accounts::FoundBot;
use crate::api::{Code, Problem, input, peer_of};
use crate::audit;
use crate::auth::{VerifiedToken, access_of};
use crate::config::Inviters;
use crate::http::limited_address;
use crate::protocol::schemas::User;
use forms::{BotLinkRequest, BotList, CreateBotRequest, NewBotLink};

pub(super) use forms::{BotProfile, BotSummary};
pub(super) use login::check_device;

/// Default lifetime of a link, in days.
const DAYS: u16 = 7;

type Created = (StatusCode, Json<NewBotLink>);

/// Field that an operator adds to the settings of a new bot.
#[derive(Deserialize)]
struct Owner<'a> {
    #[serde(borrow)]
    owner: Option<&'a RawValue>,
}

/// Returns the routes for clients, with their OpenAPI descriptions.
pub(super) fn calls() -> OpenApiRouter<Arc<Rest>> {
    OpenApiRouter::new()
        .routes(routes!(create, list))
        .routes(routes!(link))
        .routes(routes!(delete))
        .routes(routes!(login::join))
        .routes(routes!(login::login))
        .routes(routes!(login::set_commands))
}

/// Returns the routes for operators, with their OpenAPI descriptions.
pub(super) fn operator_calls() -> OpenApiRouter<Arc<Rest>> {
    OpenApiRouter::new().routes(routes!(create_for_operator)).routes(routes!(link_for_operator))
}

impl Rest {
    /// Returns whether users can create bots.
    pub(super) fn has_bots(&self) -> bool {
        self.own_tokens && (self.open_registration || self.inviters == Inviters::Users)
    }

    fn issues_tokens(&self) -> Result<(), Problem> {
        let detail = "bots need the cluster's own tokens (`auth.own_tokens`); ask the operator";
        if self.own_tokens { Ok(()) } else { Err(Problem::new(Code::Forbidden, detail)) }
    }
}

/// Creates a bot owned by the caller, and its join link.
///
/// The bot is locked and deleted with its owner. A retry after a lost response gets 409 `conflict`:
/// create a new link instead.
///
/// Fails with 403 `forbidden` if the caller may not invite and registration is disabled, or if the
/// caller is a bot or not an admin of all the groups. Fails with 413 `too_large` if the caller has
/// 20 bots.
#[utoipa::path(
    post,
    path = "/v1/bots",
    operation_id = "create_bot",
    tag = "bots",
    request_body(
        content = CreateBotRequest,
        example = json!({"user": "cron", "name": "Backups", "groups": ["XEQFQBPNY8S2KN2NMB33Y7"]}),
    ),
    responses((status = 201, description = "The account exists, and the link is valid.", body = NewBotLink)),
    extensions(("x-codes" = json!(["forbidden", "not_found", "conflict", "too_large"]))),
)]
async fn create(State(rest): State<Arc<Rest>>, request: Request<Body>) -> Result<Created, Problem> {
    let caller = rest.caller(request.headers()).await?;
    rest.issues_tokens()?;
    if !rest.has_bots() {
        let detail =
            "only operators can add bots on this cluster (`auth.invite`); ask the operator";
        return Err(Problem::new(Code::Forbidden, detail));
    }
    rest.rate_limits.bot(&caller.user)?;
    rest.rate_limits.invited(peer_of(&request).map(limited_address))?;
    let (bytes, _permit) = rest.body_of(&caller, request).await?;
    let created = create_for(&rest, &caller.user, &caller.user, &bytes).await?;
    check_again(&rest, &caller).await.map(|()| created)
}

/// Lists the caller's bots, oldest first.
#[utoipa::path(
    get,
    path = "/v1/bots",
    operation_id = "list_bots",
    tag = "bots",
    responses((status = 200, description = "The bots.", body = BotList)),
)]
async fn list(
    State(rest): State<Arc<Rest>>,
    Caller(owner, _slot): Caller,
) -> Result<Json<BotList>, Problem> {
    let bots = rest.accounts.bots_of(&owner).await?.into_iter().map(BotSummary::from);
    Ok(Json(BotList { bots: bots.collect() }))
}

/// Creates a new link for a bot of the caller, and revokes the previous one.
///
/// The bot's current key stays valid until the link is redeemed.
#[utoipa::path(
    post,
    path = "/v1/bots/{user}/link",
    operation_id = "create_bot_link",
    tag = "bots",
    params(("user" = User, Path, description = "Name of the bot.", example = "cron")),
    request_body(content = Option<BotLinkRequest>, example = json!({"days": 1})),
    responses((status = 201, description = "The link is valid.", body = NewBotLink)),
    extensions(("x-codes" = json!(["not_found"]))),
)]
async fn link(
    State(rest): State<Arc<Rest>>,
    Path(user): Path<String>,
    request: Request<Body>,
) -> Result<Created, Problem> {
    let caller = rest.caller(request.headers()).await?;
    let bytes = input::optional_json(request, rest.body_max).await?;
    let _permit = rest.take_permit()?;
    check_again(&rest, &caller).await?;
    let found = find(&rest, &user, Some(&caller.user)).await?;
    let created = replace_link(&rest, found, &bytes).await?;
    check_again(&rest, &caller).await.map(|()| created)
}

/// Deletes a bot of the caller. This cannot be undone, and the name stays reserved.
#[utoipa::path(
    delete,
    path = "/v1/bots/{user}",
    operation_id = "delete_bot",
    tag = "bots",
    params(("user" = User, Path, description = "Name of the bot.", example = "cron")),
    responses((status = 204, description = "The account of the bot is deleted.")),
    extensions(("x-codes" = json!(["not_found"]))),
)]
async fn delete(
    State(rest): State<Arc<Rest>>,
    Path(user): Path<String>,
    Caller(owner, _slot): Caller,
) -> Result<StatusCode, Problem> {
    let found = find(&rest, &user, Some(&owner)).await?;
    rest.accounts.erase_bot(&found.user).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Creates a bot and its join link.
///
/// Takes `owner`, and the fields of `POST /v1/bots`. `groups` has the titles of groups that
/// invitations of operators have created.
#[utoipa::path(
    post,
    path = "/admin/bots",
    operation_id = "add_bot",
    tag = "accounts",
    request_body(content = Object, example = json!({"user": "cron", "owner": "alice", "groups": ["Family"]})),
    responses((status = 201, description = "The account exists, and the link is valid.", body = NewBotLink)),
    extensions(("x-codes" = json!(["not_found", "gone", "conflict", "too_large"]))),
)]
async fn create_for_operator(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<Created, Problem> {
    rest.issues_tokens()?;
    let (bytes, _permit) = rest.body(request).await?;
    let Owner { owner } = input::object(&bytes)?;
    let owner = input::name("owner", UserId::parse(&input::text("owner", owner)?))?;
    audit::about(&owner);
    create_for(&rest, &UserId::of_operators(), &owner, &bytes).await
}

/// Creates a new link for a bot, and revokes the previous one.
#[utoipa::path(
    post,
    path = "/admin/bots/{user}/link",
    operation_id = "create_bot_link",
    tag = "accounts",
    params(("user" = String, Path, description = "Name of the bot.")),
    request_body = Option<BotLinkRequest>,
    responses((status = 201, description = "The link is valid.", body = NewBotLink)),
    extensions(("x-codes" = json!(["not_found"]))),
)]
async fn link_for_operator(
    State(rest): State<Arc<Rest>>,
    Path(user): Path<String>,
    request: Request<Body>,
) -> Result<Created, Problem> {
    let bytes = input::optional_json(request, rest.body_max).await?;
    let found = find(&rest, &user, None).await?;
    audit::about(&found.bot.owner);
    replace_link(&rest, found, &bytes).await
}

/// Creates a bot of `owner`. `by` is the owner, or stands for the operators.
async fn create_for(
    rest: &Rest,
    by: &UserId,
    owner: &UserId,
    bytes: &[u8],
) -> Result<Created, Problem> {
    let form: CreateBotRequest<'_> = input::object(bytes)?;
    let user = input::name("user", UserId::parse(&input::text("user", form.user)?))?;
    audit::about_bot(&user);
    registration::check_name(rest, &user)?;
    let name = input::optional_text("name", form.name)?.filter(|name| !name.is_empty());
    let Profile { name, .. } =
        people::checked(Profile { name: name.map(Box::from), ..Profile::default() })?;
    let access = form.access()?;
    let (shown, link) = new_link(rest, &user, access, form.days)?;
    let groups = invitations::groups_of(rest, by, form.groups).await?;
    if !by.is_user() {
        check_groups_exist(rest, &groups).await?;
    }
    let first = FirstGroups { by: by.clone(), at: rest.accounts.backend.now(), groups };
    let bot = Bot { groups: Some(first), ..Bot::new(owner.clone(), access, link) };
    let new = FoundBot { user, name, revocations: 0, bot };
    let needs_right = by.is_user() && !rest.open_registration;
    rest.accounts.create_bot(&new, needs_right).await.map_err(|refusal| match refusal {
        Refusal::Taken => Problem::from(refusal).of("user"),
        Refusal::NotFound => {
            Problem::new(Code::NotFound, format!("no such user: {owner}")).of("owner")
        }
        refusal => refusal.into(),
    })?;
    Ok(created(new, shown, link))
}

/// Refuses a title of an operator that would create a group with a bot as its only member.
async fn check_groups_exist(rest: &Rest, groups: &[(GroupId, Box<str>)]) -> Result<(), Problem> {
    for (group, title) in groups {
        let found = rest.accounts.find(group, InspectGroup).await?;
        if found.is_none_or(|(info, ..)| info.members.is_empty()) {
            let detail = format!(
                "nobody has joined a group `{title}` by `rookery invite --group`; the owner can add \
                 the bot to other groups in the web chat"
            );
            return Err(Problem::new(Code::NotFound, detail).of("groups"));
        }
    }
    Ok(())
}

/// Finds the bot of a path. The refusal does not tell whether another owner has it.
async fn find(rest: &Rest, user: &str, owner: Option<&UserId>) -> Result<FoundBot, Problem> {
    let user = input::name("user", UserId::parse(user))?;
    audit::about_bot(&user);
    let found = rest.accounts.find_bot(&user).await?;
    found
        .filter(|found| owner.is_none_or(|owner| found.bot.owner == *owner))
        .ok_or_else(|| Problem::new(Code::NotFound, format!("no such bot: {user}")).of("user"))
}

async fn replace_link(rest: &Rest, found: FoundBot, bytes: &[u8]) -> Result<Created, Problem> {
    let BotLinkRequest { days } = input::object(bytes)?;
    let (shown, link) = new_link(rest, &found.user, found.bot.access, days)?;
    rest.accounts.change_bots(&found.user, Call::SetLink(link)).await?;
    Ok(created(found, shown, link))
}

/// Returns a new link, and the part of it that the bot's mailbox stores.
fn new_link(
    rest: &Rest,
    user: &UserId,
    access: BotAccess,
    days: Option<&RawValue>,
) -> Result<(NewLink, Link), Problem> {
    let expires_at = links::expiry(days, DAYS, rest.accounts.backend.now())?;
    let (shown, hash) = NewLink::create(rest, "bot", user);
    Ok((shown.with_part(access.as_str()), Link { hash, expires_at, is_used: false }))
}

fn created(found: FoundBot, shown: NewLink, link: Link) -> Created {
    let answer = NewBotLink { bot: found.into(), link: shown, expires_at: link.expires_at.0 };
    (StatusCode::CREATED, Json(answer))
}

/// Refuses a token that was revoked during the request. The end of a theft ends only the links that
/// are stored by then, so the thief must not learn a later one.
async fn check_again(rest: &Rest, caller: &VerifiedToken) -> Result<(), Problem> {
    Ok(access_of(&caller.user, &rest.accounts).await?.check(&caller.grant, None)?)
}
