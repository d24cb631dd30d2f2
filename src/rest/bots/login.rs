//! Bot login: the calls of a bot itself. A link sets its key, and the key gives access tokens.

use std::sync::Arc;

use actors::ids::{DeviceId, UserId};
use actors::message::Refusal;
use actors::message::bots::{BotAccess, Call};
use actors::message::sign_in::Refused;
use axum::Json;
use axum::body::Body;
use axum::extract::State;
use axum::http::{Request, StatusCode};

use super::forms::{
    BotJoinRequest, BotLoginRequest, BotTokenResponse, SetCommandsRequest, key_hash,
};
use crate::accounts::FoundBot;
use crate::api::{Code, Problem, input};
use crate::audit;
use crate::auth::NewLogin;
use crate::rest::authentication::Authenticated;
use crate::rest::links::{self, LinkKey};
use crate::rest::{Rest, accounts};

/// Redeems a bot's link: stores the bot's key, and logs the bot in.
///
/// Revokes the bot's previous key, tokens and devices. The bot joins the groups chosen at its
/// creation. A retry with the same key succeeds.
///
/// Fails with 404 `not_found` for an unknown or replaced link, and with 410 `gone` if it is `used`
/// or `expired`, as given in `reason`. Fails with 403 `forbidden` while the bot or its owner is
/// locked.
#[utoipa::path(
    post,
    path = "/v1/bot/join",
    operation_id = "join_as_bot",
    tag = "bots",
    request_body(content = BotJoinRequest, example = json!({
        "secret": "cron.5M3Q9ZK2V7T0C4W8XJ6RAB1DNE",
        "key": "0kq3TzVb7uXw1yAe5RcN9hLm2PdS8fGj", "device": "writer-5d41402abc4b2a76b9719d91",
    })),
    responses((status = 200, description = "A new access token of the bot.", body = BotTokenResponse)),
    security(()),
    extensions(("x-codes" = json!(["not_found", "gone", "forbidden"]))),
)]
pub(super) async fn join(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<Json<BotTokenResponse>, Problem> {
    let (bytes, _permit) = rest.body(request).await?;
    let form: BotJoinRequest<'_> = input::object(&bytes)?;
    let (secret, key) = (input::text("secret", form.secret)?, key_hash(form.key)?);
    let device = input::name("device", DeviceId::parse(&input::text("device", form.device)?))?;
    let refused = links::refused("secret");
    let LinkKey { owner: user, hash } = LinkKey::parse(&secret).map_err(refused)?;
    let unknown = || refused(Refused::UnknownLink.into());
    let has_link = |found: &FoundBot| found.bot.link.is_some_and(|link| link.hash == hash);
    let found = rest.accounts.find_bot(&user).await?.filter(has_link).ok_or_else(unknown)?;
    audit::about(&user);
    admit(&rest, &found, &device).await?;
    rest.accounts.change_bots(&user, Call::Join { link: hash, key }).await.map_err(refused)?;
    // Key and revocations are of one moment, so the token of a replaced key is revoked.
    let found = rest.accounts.find_bot(&user).await?.filter(|found| found.bot.key == Some(key));
    let found = found.ok_or_else(unknown)?;
    rest.accounts.finish_join(&user, &found.bot).await?;
    log_in(&rest, found, device).await
}

/// Logs a bot in with its key.
///
/// Fails with 401 `unauthenticated` for an unknown bot or a wrong key, and with 403 `forbidden`
/// while the bot or its owner is locked. Earlier tokens stay valid.
#[utoipa::path(
    post,
    path = "/v1/bot/login",
    operation_id = "login_as_bot",
    tag = "bots",
    request_body(content = BotLoginRequest, example = json!({
        "user": "cron",
        "key": "0kq3TzVb7uXw1yAe5RcN9hLm2PdS8fGj", "device": "writer-5d41402abc4b2a76b9719d91",
    })),
    responses((status = 200, description = "A new access token of the bot.", body = BotTokenResponse)),
    security(()),
    extensions(("x-codes" = json!(["unauthenticated", "forbidden", "gone"]))),
)]
pub(super) async fn login(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<Json<BotTokenResponse>, Problem> {
    let (bytes, _permit) = rest.body(request).await?;
    let form: BotLoginRequest<'_> = input::object(&bytes)?;
    let (user, key) = (input::named(&input::text("user", form.user)?)?, key_hash(form.key)?);
    let device = input::name("device", DeviceId::parse(&input::text("device", form.device)?))?;
    let found = rest.accounts.find_bot(&user).await?.filter(|found| found.bot.key == Some(key));
    let found = found.ok_or_else(|| {
        let detail = "wrong name or key of a bot; join again with a new link from its owner";
        Problem::new(Code::Unauthenticated, detail).because("unknown")
    })?;
    admit(&rest, &found, &device).await?;
    log_in(&rest, found, device).await
}

/// Replaces the commands in a bot's profile. Only for bots.
///
/// Shares the rate limit of the privacy settings.
#[utoipa::path(
    put,
    path = "/v1/bot/commands",
    operation_id = "set_bot_commands",
    tag = "bots",
    request_body(content = SetCommandsRequest, example = json!({
        "commands": [{"command": "status", "description": "Show the free disk space"}],
    })),
    responses((status = 204, description = "The profile has these commands.")),
)]
pub(super) async fn set_commands(
    State(rest): State<Arc<Rest>>,
    Authenticated(user): Authenticated,
    request: Request<Body>,
) -> Result<StatusCode, Problem> {
    let (bytes, _permit) = rest.body(request).await?;
    let commands = input::object::<SetCommandsRequest<'_>>(&bytes)?.commands()?;
    let detail = "only bots have commands; use the token of a bot";
    let found = rest.accounts.find_bot(&user).await?;
    // Programs repeat their commands at each start.
    if found.ok_or_else(|| Problem::new(Code::Forbidden, detail))?.bot.commands != commands {
        rest.rate_limits.setting(&user)?;
        rest.accounts.change_bots(&user, Call::SetCommands(commands)).await?;
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Refuses a device whose name contradicts the access of a bot. Clients decide by that name.
pub(in crate::rest) fn check_device(
    field: &'static str,
    access: BotAccess,
    device: &DeviceId,
) -> Result<(), Problem> {
    if access.fits(device) {
        return Ok(());
    }
    let (prefix, access) = (access.device_prefix(), access.as_str());
    let must = format!(
        "must name a device of `{prefix}` and 24 lower-case hexadecimal digits, because this bot \
         has the access `{access}`"
    );
    Err(Problem::field(field, &must))
}

/// Checks that a bot with the right link or key can log in.
async fn admit(rest: &Rest, found: &FoundBot, device: &DeviceId) -> Result<(), Problem> {
    let FoundBot { user, bot, .. } = found;
    rest.rate_limits.request(user)?;
    rest.issues_tokens()?;
    check_device("device", bot.access, device)?;
    if bot.is_locked {
        return Err(Refusal::Locked.into());
    }
    // The envelope of a lock can be on its way, or have come before the account.
    if bot.is_owner_shut || !rest.accounts.is_active(&bot.owner).await? {
        return Err(owner_is_locked(&bot.owner));
    }
    Ok(())
}

fn owner_is_locked(owner: &UserId) -> Problem {
    let detail =
        format!("the account {owner}, which owns this bot, is locked or closed; ask the operator");
    Problem::new(Code::Forbidden, detail)
}

async fn log_in(
    rest: &Rest,
    found: FoundBot,
    device: DeviceId,
) -> Result<Json<BotTokenResponse>, Problem> {
    let login =
        NewLogin { revocations: found.revocations, device: Some(device), ..NewLogin::default() };
    let token = accounts::first_token(rest, &found.user, login).await?;
    Ok(Json(BotTokenResponse { bot: found.into(), token }))
}
