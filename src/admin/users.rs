//! Users: the calls of operators about accounts.

use actors::directory::{Change, MailAddress, Search, Searcher, Words};
use actors::ids::{DeviceId, UserId};
use actors::message::Refusal;
use actors::message::access::Revocation;
use actors::message::sign_in::{Call, PASSKEY_MARK};
use actors::message::standing::undo_ends;
use actors::packet::{
    ChangeEntry, ChangePassword, ChangeSignIn, GetAccess, GetPassword, ListDevices, RemoveDevice,
    Revoke,
};
use axum::Json;
use axum::body::Body;
use axum::extract::{Path, Query, State};
use axum::http::{Request, StatusCode};
use futures_util::stream::{self, StreamExt, TryStreamExt};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use super::usage;
use crate::api::input::named;
use crate::api::password_field::new_password;
use crate::api::problem::of_user;
use crate::api::{Api, Code, Problem, SharedApi, input};
use crate::auth::is_mark;

/// Maximum number of users in one page of the list, and the default.
pub(super) const PAGE_MAX: usize = 500;
/// Number of mailboxes of a page that are asked at the same time.
const ASKED_AT_ONCE: usize = 16;

/// Page of the list of accounts, in alphabetical order.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct AccountList {
    /// The accounts.
    pub users: Vec<Account>,
    /// Value of `after` for the next page. Omitted on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// Account, as operators see it.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Account {
    /// Name of the user.
    pub user: String,
    /// Display name. Omitted if the user has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Mail address. Omitted if the user has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mail: Option<String>,
    /// Whether the account can be used.
    pub state: AccountState,
    /// Login method of the user.
    pub login: LoginBy,
    /// Owner and access of a bot. Omitted for a person.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bot: Option<AccountBot>,
    /// Devices of the user.
    pub devices: Vec<AccountDevice>,
    /// Total size of the user's files, in bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file_bytes: Option<u64>,
    /// User whose invitation has created the account. Empty for an operator, omitted if unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub invited_by: Option<String>,
    /// Whether an operator has revoked the permission to invite. Omitted for `false`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_not_invite: bool,
    /// Time at which a closed account is erased, unless its user logs in before. In milliseconds
    /// since the Unix epoch. Omitted for other accounts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub erased_at: Option<u64>,
    /// Whether an operator has also locked a closed account, so that its user cannot bring it back.
    /// Omitted for `false`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub also_locked: bool,
}

/// Part of an account that only bots have.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct AccountBot {
    /// Person who is responsible for the bot.
    pub owner: String,
    /// `write` if the bot only writes in groups, `read` if it reads everything.
    pub access: String,
    /// Whether the bot has a key from a link.
    pub joined: bool,
    /// Whether the bot is locked because its owner is locked or closed.
    pub owner_locked: bool,
}

/// Device of an account.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct AccountDevice {
    /// Name of the device.
    pub device: String,
    /// Display name of the device. Omitted if it has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
    /// Time of its last activity, in milliseconds since the Unix epoch.
    pub last_seen_ms: u64,
    /// Whether a socket of the device is open.
    pub connected: bool,
}

/// State of an account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum AccountState {
    /// The user can log in.
    Active,
    /// An operator has locked the account, or it is closed until `erased_at`.
    Locked,
    /// The account is deleted. Its name stays reserved.
    Deleted,
}

/// Login method of a user.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum LoginBy {
    /// With a password.
    Password,
    /// With passkeys only.
    Passkey,
    /// At the token issuer of the cluster.
    Issuer,
    /// With a token of `rookery token`, or as a bot.
    Token,
}

/// Query parameters of the list.
#[derive(Deserialize)]
pub(super) struct Page {
    q: Option<String>,
    after: Option<String>,
    limit: Option<usize>,
}

/// Name and password of a new account.
#[derive(Deserialize, ToSchema)]
struct NewAccount<'a> {
    /// Name of the user.
    #[serde(borrow)]
    #[schema(value_type = String)]
    user: Option<&'a RawValue>,
    /// Password: at least 8 characters, at most 256 bytes.
    #[serde(borrow)]
    #[schema(value_type = String)]
    password: Option<&'a RawValue>,
}

/// New password of a user.
#[derive(Deserialize, ToSchema)]
struct NewPassword<'a> {
    /// Whether the passkeys stay. The default is `false`.
    #[serde(borrow)]
    #[schema(value_type = Option<bool>)]
    keep_passkeys: Option<&'a RawValue>,
    /// Password: at least 8 characters, at most 256 bytes.
    #[serde(borrow)]
    #[schema(value_type = String)]
    password: Option<&'a RawValue>,
}

/// New mail address of a user. An empty text removes the address.
#[derive(Deserialize, ToSchema)]
struct NewMail<'a> {
    /// Mail address.
    #[serde(borrow)]
    #[schema(value_type = String)]
    mail: Option<&'a RawValue>,
}

/// Lists or searches the accounts.
#[utoipa::path(
    get,
    path = "/admin/users",
    operation_id = "list_users",
    tag = "accounts",
    params(
        ("q" = Option<String>, Query, description = "Words of a name or a mail address."),
        ("after" = Option<String>, Query, description = "Value of `next` from the previous page."),
        ("limit" = Option<usize>, Query, description = "Page size, 1 to 500."),
    ),
    responses((status = 200, description = "One page.", body = AccountList)),
)]
pub(super) async fn list(
    State(api): State<SharedApi>,
    Query(Page { q, after, limit }): Query<Page>,
) -> Result<Json<AccountList>, Problem> {
    let after = after.map(|after| input::name("after", UserId::parse(&after))).transpose()?;
    let limit = limit.unwrap_or(PAGE_MAX).clamp(1, PAGE_MAX);
    let words = input::name("q", Words::parse(&q.unwrap_or_default()))?;
    let (users, next) = if words.is_empty() {
        // This list needs no directory, so it also works during an upgrade.
        let page = api.accounts.backend.users_after(after, limit, api.accounts.timeout).await?;
        let next = page.users.last().filter(|_| page.more).cloned();
        (page.users, next)
    } else {
        let search = Search { words, by: Searcher::Operator, after, limit };
        let found = api.accounts.backend.search_directory(search, api.accounts.timeout).await?;
        (found.people.into_iter().map(|person| person.user).collect(), found.next)
    };
    let next = next.as_ref().map(UserId::to_string);
    let accounts = stream::iter(users).map(|user| account(&api, user));
    let users = accounts.buffered(ASKED_AT_ONCE).try_collect().await?;
    Ok(Json(AccountList { users, next }))
}

/// Creates an account with a password.
#[utoipa::path(
    post,
    path = "/admin/users",
    operation_id = "add_user",
    tag = "accounts",
    request_body = NewAccount,
    responses((status = 201, description = "The account is created.")),
    extensions(("x-codes" = json!(["conflict"]))),
)]
pub(super) async fn add(
    State(api): State<SharedApi>,
    request: Request<Body>,
) -> Result<StatusCode, Problem> {
    api.takes_passwords()?;
    let (bytes, _permit) = api.body(request).await?;
    let NewAccount { user, password } = input::object(&bytes)?;
    let user = named(&input::text("user", user)?)?;
    if api.tokens.reserves(&user) || matches!(user.as_str(), "." | "..") {
        return Err(Problem::field("user", "is a reserved name; choose another"));
    }
    let password = new_password(password)?;
    let hash = api.passwords.hash(password).await?;
    match api.accounts.create_with_password(&user, hash).await {
        Err(Refusal::Taken) => {
            let access = api.accounts.ask(&user, GetAccess).await;
            let detail = match access {
                Err(Refusal::Gone) => {
                    format!(
                        "the user {user} was deleted, and the name stays reserved; choose another"
                    )
                }
                _ => format!("the user {user} exists; choose another name or set a new password"),
            };
            Err(Problem::new(Code::Conflict, detail).of("user"))
        }
        created => Ok(created.map(|()| StatusCode::CREATED)?),
    }
}

/// Returns one account.
#[utoipa::path(
    get,
    path = "/admin/users/{user}",
    operation_id = "show_user",
    tag = "accounts",
    params(("user" = String, Path, description = "Name of the user.")),
    responses((status = 200, description = "The account.", body = Account)),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn show(
    State(api): State<SharedApi>,
    Path(user): Path<String>,
) -> Result<Json<Account>, Problem> {
    Ok(Json(account(&api, named(&user)?).await?))
}

async fn account(api: &Api, user: UserId) -> Result<Account, Problem> {
    let not_found = |refusal| of_user(refusal, &user);
    let login = match api.accounts.ask(&user, GetPassword).await.map_err(not_found)? {
        Some(mark) if is_mark(&mark) => LoginBy::Issuer,
        Some(mark) if *mark == *PASSKEY_MARK => LoginBy::Passkey,
        Some(_) => LoginBy::Password,
        None => LoginBy::Token,
    };
    let bot = api.accounts.bot(&user).await?.map(|bot| AccountBot {
        owner: bot.owner.to_string(),
        access: bot.access.as_str().to_owned(),
        joined: bot.key.is_some(),
        owner_locked: bot.is_owner_shut,
    });
    let standing = api.accounts.standing(&user).await?;
    let access = api.accounts.ask(&user, GetAccess).await;
    let is_locked = access.as_ref().is_ok_and(|access| access.is_locked());
    let state = match access {
        Ok(_) if is_locked || standing.closure.is_some() => AccountState::Locked,
        Ok(_) => AccountState::Active,
        Err(Refusal::Gone) => AccountState::Deleted,
        Err(refusal) => return Err(not_found(refusal)),
    };
    let devices = match api.accounts.ask(&user, ListDevices).await {
        Err(Refusal::Gone) => Vec::new(),
        devices => {
            let active = devices.map_err(not_found)?;
            [active, api.accounts.dormant_devices(&user).await.map_err(not_found)?].concat()
        }
    };
    let devices = devices.into_iter().map(|device| AccountDevice {
        device: device.device.to_string(),
        label: device.label.map(String::from),
        last_seen_ms: device.last_seen.0,
        connected: device.connected,
    });
    let entry = api.accounts.entry(&user).await?;
    let (name, mail) = entry.map(|entry| (entry.summary.name, entry.mail)).unwrap_or_default();
    let (name, mail) = (name.map(String::from), mail.map(|mail| mail.as_str().to_owned()));
    let (devices, file_bytes) =
        (devices.collect(), Some(usage::file_bytes(&api.accounts, &user).await?));
    let name_of = |by: UserId| if by.is_user() { by.to_string() } else { String::new() };
    Ok(Account {
        user: user.to_string(),
        name,
        mail,
        state,
        login: if bot.is_some() { LoginBy::Token } else { login },
        bot,
        devices,
        file_bytes,
        invited_by: standing.inviter.map(name_of),
        may_not_invite: standing.may_not_invite,
        also_locked: is_locked && standing.closure.is_some(),
        erased_at: standing.closure.map(|closure| undo_ends(closure.at).0),
    })
}

/// Sets the password, and revokes all tokens.
///
/// Also removes the passkeys, unless `keep_passkeys` is `true`.
#[utoipa::path(
    put,
    path = "/admin/users/{user}/password",
    operation_id = "set_password",
    tag = "accounts",
    params(("user" = String, Path, description = "Name of the user.")),
    request_body = NewPassword,
    responses((status = 204, description = "The password is set.")),
    extensions(("x-codes" = json!(["not_found", "gone", "conflict"]))),
)]
pub(super) async fn password(
    State(api): State<SharedApi>,
    Path(user): Path<String>,
    request: Request<Body>,
) -> Result<StatusCode, Problem> {
    api.takes_passwords()?;
    let user = named(&user)?;
    let (bytes, _permit) = api.body(request).await?;
    let NewPassword { password, keep_passkeys } = input::object(&bytes)?;
    let keeps_passkeys = input::optional_flag("keep_passkeys", keep_passkeys)? == Some(true);
    let password = new_password(password)?;
    let old = api.accounts.ask(&user, GetPassword).await;
    let old = old.map_err(|refusal| of_user(refusal, &user))?.unwrap_or_default();
    if is_mark(&old) {
        let detail = "this user logs in at the token issuer of the cluster and has no password";
        return Err(Problem::new(Code::Forbidden, detail));
    }
    let new = api.passwords.hash(password).await?;
    let revocation = Some(Revocation::All { except: None });
    api.accounts.ask(&user, ChangePassword { old, new, revocation }).await?;
    if !keeps_passkeys {
        api.accounts.ask(&user, ChangeSignIn { call: Box::new(Call::RemoveAllPasskeys) }).await?;
    }
    api.accounts.access.forget(&user);
    Ok(StatusCode::NO_CONTENT)
}

/// Sets the mail address. An empty text removes the address.
#[utoipa::path(
    put,
    path = "/admin/users/{user}/mail",
    operation_id = "set_mail",
    tag = "accounts",
    params(("user" = String, Path, description = "Name of the user.")),
    request_body = NewMail,
    responses((status = 204, description = "The address is changed.")),
    extensions(("x-codes" = json!(["not_found", "gone"]))),
)]
pub(super) async fn mail(
    State(api): State<SharedApi>,
    Path(user): Path<String>,
    request: Request<Body>,
) -> Result<StatusCode, Problem> {
    let user = named(&user)?;
    let (bytes, _permit) = api.body(request).await?;
    let NewMail { mail } = input::object(&bytes)?;
    let mail = match input::text("mail", mail)?.trim() {
        "" => None,
        text => Some(input::name("mail", MailAddress::parse(text))?),
    };
    let changed = api.accounts.ask(&user, ChangeEntry { change: Change::Mail(mail) }).await;
    changed.map_err(|refusal| of_user(refusal, &user))?;
    Ok(StatusCode::NO_CONTENT)
}

/// Revokes all tokens, and refuses new logins.
#[utoipa::path(
    post,
    path = "/admin/users/{user}/lock",
    operation_id = "lock_user",
    tag = "accounts",
    params(("user" = String, Path, description = "Name of the user.")),
    responses((status = 204, description = "The account is locked.")),
    extensions(("x-codes" = json!(["not_found", "gone"]))),
)]
pub(super) async fn lock(
    State(api): State<SharedApi>,
    Path(user): Path<String>,
) -> Result<StatusCode, Problem> {
    revoke(&api, &user, Revocation::Lock).await
}

/// Unlocks an account.
#[utoipa::path(
    post,
    path = "/admin/users/{user}/unlock",
    operation_id = "unlock_user",
    tag = "accounts",
    params(("user" = String, Path, description = "Name of the user.")),
    responses((status = 204, description = "The account is not locked.")),
    extensions(("x-codes" = json!(["not_found", "gone"]))),
)]
pub(super) async fn unlock(
    State(api): State<SharedApi>,
    Path(user): Path<String>,
) -> Result<StatusCode, Problem> {
    revoke(&api, &user, Revocation::Unlock).await
}

/// Revokes all tokens.
#[utoipa::path(
    post,
    path = "/admin/users/{user}/logout",
    operation_id = "log_out_user",
    tag = "accounts",
    params(("user" = String, Path, description = "Name of the user.")),
    responses((status = 204, description = "The tokens are revoked.")),
    extensions(("x-codes" = json!(["not_found", "gone"]))),
)]
pub(super) async fn log_out(
    State(api): State<SharedApi>,
    Path(user): Path<String>,
) -> Result<StatusCode, Problem> {
    revoke(&api, &user, Revocation::All { except: None }).await
}

async fn revoke(api: &Api, user: &str, revocation: Revocation) -> Result<StatusCode, Problem> {
    let user = named(user)?;
    match api.accounts.revoke(&user, Revoke { revocation }).await {
        Ok(()) => Ok(StatusCode::NO_CONTENT),
        Err(Refusal::Unavailable) => {
            let detail = "the shard of this user has no leader; see `rookery status` and try again";
            Err(Problem::new(Code::Unavailable, detail))
        }
        Err(refusal) => Err(of_user(refusal, &user)),
    }
}

/// Deletes an account and its profile picture. This cannot be undone.
#[utoipa::path(
    delete,
    path = "/admin/users/{user}",
    operation_id = "delete_user",
    tag = "accounts",
    params(("user" = String, Path, description = "Name of the user.")),
    responses((status = 204, description = "The account is deleted.")),
    extensions(("x-codes" = json!(["not_found", "gone"]))),
)]
pub(super) async fn erase(
    State(api): State<SharedApi>,
    Path(user): Path<String>,
) -> Result<StatusCode, Problem> {
    let user = named(&user)?;
    api.accounts.erase(&user).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Removes a device, and revokes its tokens. The device keeps its data.
#[utoipa::path(
    delete,
    path = "/admin/users/{user}/devices/{device}",
    operation_id = "remove_device",
    tag = "accounts",
    params(
        ("user" = String, Path, description = "Name of the user."),
        ("device" = String, Path, description = "Name of the device."),
    ),
    responses((status = 204, description = "The device is removed.")),
    extensions(("x-codes" = json!(["not_found", "gone"]))),
)]
pub(super) async fn remove_device(
    State(api): State<SharedApi>,
    Path((user, device)): Path<(String, String)>,
) -> Result<StatusCode, Problem> {
    let user = named(&user)?;
    let device = input::name("device", DeviceId::parse(&device))?;
    let question = RemoveDevice { device, by: None };
    let removed = api.accounts.revoke(&user, question).await;
    match removed {
        Ok(_) => Ok(StatusCode::NO_CONTENT),
        Err(Refusal::NotFound | Refusal::AlreadyRemoved) => {
            let detail = format!("the user {user} has no such device, or does not exist");
            Err(Problem::new(Code::NotFound, detail).of("device"))
        }
        Err(refusal) => Err(refusal.into()),
    }
}
