//! Operators: calls about accounts for the admin API, which checks the token of the operator.

mod audit_log;

use std::sync::Arc;

use actors::directory::{Change, MailAddress, Search, Searcher, Words};
use actors::ids::{DeviceId, UserId};
use actors::message::Refusal;
use actors::message::access::Revocation;
use actors::message::sign_in::{Call, PASSKEY_MARK};
use actors::packet::{Answer, Question};
use axum::body::Body;
use axum::extract::{Path, Query, State};
use axum::http::{Request, StatusCode};
use axum::routing::{MethodRouter, delete, get, post, put};
use axum::{Json, Router};
use futures_util::stream::{self, StreamExt, TryStreamExt};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::people::of_user;
use super::problem::{Code, Problem};
use super::{
    Rest, account_data, accounts, departure, directory, explain, input, invitations, moderation,
    sign_in,
};
use crate::audit;
use crate::auth::is_mark;

/// Maximum number of users in one page of the list, and the default.
const PAGE_MAX: usize = 500;
/// Number of mailboxes of a page that are asked at the same time.
const ASKED_AT_ONCE: usize = 16;

/// Page of the list of accounts, in alphabetical order.
#[derive(Debug, Serialize, Deserialize)]
pub struct AccountList {
    /// The accounts.
    pub users: Vec<Account>,
    /// Value of `after` for the next page. Omitted on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// Account, as operators see it.
#[derive(Debug, Serialize, Deserialize)]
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
    /// Way in which the user logs in.
    pub login: LoginBy,
    /// Devices of the user.
    pub devices: Vec<AccountDevice>,
}

/// Device of an account.
#[derive(Debug, Serialize, Deserialize)]
pub struct AccountDevice {
    /// Name of the device.
    pub device: String,
    /// Name of the device for people. Omitted if it has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<String>,
    /// Time of its last activity, in milliseconds since the Unix epoch.
    pub last_seen_ms: u64,
    /// Whether a socket of the device is open.
    pub connected: bool,
}

/// State of an account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AccountState {
    /// The user can log in.
    Active,
    /// An operator has locked the account.
    Locked,
    /// The account is deleted. Its name stays reserved.
    Deleted,
}

/// Way in which a user logs in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LoginBy {
    /// With a password.
    Password,
    /// With passkeys only.
    Passkey,
    /// At the token issuer of the cluster.
    Issuer,
    /// With a token of `rookery token`.
    Token,
}

/// Query parameters of the list.
#[derive(Deserialize)]
struct Page {
    q: Option<String>,
    after: Option<String>,
    limit: Option<usize>,
}

/// Name and password of a new account.
#[derive(Deserialize)]
struct NewAccount<'a> {
    #[serde(borrow)]
    user: Option<&'a RawValue>,
    #[serde(borrow)]
    password: Option<&'a RawValue>,
}

/// New password of a user.
#[derive(Deserialize)]
struct NewPassword<'a> {
    #[serde(borrow)]
    keep_passkeys: Option<&'a RawValue>,
    #[serde(borrow)]
    password: Option<&'a RawValue>,
}

/// New mail address of a user. An empty text removes the address.
#[derive(Deserialize)]
struct NewMail<'a> {
    #[serde(borrow)]
    mail: Option<&'a RawValue>,
}

/// Returns the routes. They check no token, and record nothing: the caller adds both.
pub(crate) fn routes(rest: Arc<Rest>) -> Router {
    Router::new()
        .route("/admin/audit", get(audit_log::list))
        .route("/admin/users", get(list).post(add))
        .route("/admin/users/{user}", get(show).delete(erase))
        .route("/admin/users/{user}/password", put(password))
        .route(
            "/admin/users/{user}/reset",
            post(accounts::reset::create).delete(accounts::reset::end),
        )
        .merge(invitations::operator_routes())
        .merge(moderation::operator_routes())
        .route("/admin/users/{user}/lock", revoking(Revocation::Lock))
        .route("/admin/users/{user}/unlock", revoking(Revocation::Unlock))
        .route("/admin/users/{user}/logout", revoking(Revocation::All { except: None }))
        .merge(departure::routes())
        .route("/admin/users/{user}/mail", put(mail))
        .route("/admin/users/{user}/devices/{device}", delete(remove_device))
        .route("/admin/users/{user}/messages/{mid}", get(explain::explain))
        .with_state(rest)
}

pub(super) fn named(user: &str) -> Result<UserId, Problem> {
    let user = input::name("user", UserId::parse(user))?;
    audit::about(&user);
    Ok(user)
}

/// `GET /admin/users?q=&after=&limit=`
async fn list(
    State(rest): State<Arc<Rest>>,
    Query(Page { q, after, limit }): Query<Page>,
) -> Result<Json<AccountList>, Problem> {
    let after = after.map(|after| input::name("after", UserId::parse(&after))).transpose()?;
    let limit = limit.unwrap_or(PAGE_MAX).clamp(1, PAGE_MAX);
    let words = input::name("q", Words::parse(&q.unwrap_or_default()))?;
    let (users, next) = if words.is_empty() {
        // This list needs no directory, so it also works during an upgrade.
        let page = rest.backend.users_after(after, limit, rest.timeout).await?;
        let next = page.users.last().filter(|_| page.more).cloned();
        (page.users, next)
    } else {
        let search = Search { words, by: Searcher::Operator, after, limit };
        let found = rest.backend.search_directory(search, rest.timeout).await?;
        (found.people.into_iter().map(|person| person.user).collect(), found.next)
    };
    let next = next.as_ref().map(UserId::to_string);
    let accounts = stream::iter(users).map(|user| account(&rest, user));
    let users = accounts.buffered(ASKED_AT_ONCE).try_collect().await?;
    Ok(Json(AccountList { users, next }))
}

/// `POST /admin/users`
async fn add(State(rest): State<Arc<Rest>>, request: Request<Body>) -> Result<StatusCode, Problem> {
    rest.takes_passwords()?;
    let (bytes, _permit) = rest.body(request).await?;
    let NewAccount { user, password } = input::object(&bytes)?;
    let user = named(&input::text("user", user)?)?;
    if rest.tokens.reserves(&user) || matches!(user.as_str(), "." | "..") {
        return Err(Problem::field("user", "is a reserved name; choose another"));
    }
    let password = accounts::new_password(password)?;
    let hash = rest.passwords.hash(password).await?;
    match accounts::create(&rest, &user, hash).await {
        Err(Refusal::Taken) => {
            let access = rest.backend.ask(&user, Question::Access, rest.timeout).await;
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

/// `GET /admin/users/{user}`
async fn show(
    State(rest): State<Arc<Rest>>,
    Path(user): Path<String>,
) -> Result<Json<Account>, Problem> {
    Ok(Json(account(&rest, named(&user)?).await?))
}

async fn account(rest: &Rest, user: UserId) -> Result<Account, Problem> {
    let ask = async |question| rest.backend.ask(&user, question, rest.timeout).await;
    let not_found = |refusal| of_user(refusal, &user);
    let login = match accounts::stored_password(rest, &user).await.map_err(not_found)? {
        Some(mark) if is_mark(&mark) => LoginBy::Issuer,
        Some(mark) if *mark == *PASSKEY_MARK => LoginBy::Passkey,
        Some(_) => LoginBy::Password,
        None => LoginBy::Token,
    };
    let state = match ask(Question::Access).await {
        Ok(Answer::Access(access)) if access.is_locked() => AccountState::Locked,
        Ok(_) => AccountState::Active,
        Err(Refusal::Gone) => AccountState::Deleted,
        Err(refusal) => return Err(not_found(refusal)),
    };
    let devices = match ask(Question::Devices).await {
        Ok(Answer::Devices(devices)) => devices,
        Ok(_) | Err(Refusal::Gone) => Vec::new(),
        Err(refusal) => return Err(not_found(refusal)),
    };
    let devices = devices.into_iter().map(|device| AccountDevice {
        device: device.device.to_string(),
        label: device.label.map(String::from),
        last_seen_ms: device.last_seen.0,
        connected: device.connected,
    });
    let entry = directory::entry(rest, &user).await?;
    let (name, mail) = entry.map(|entry| (entry.summary.name, entry.mail)).unwrap_or_default();
    let (name, mail) = (name.map(String::from), mail.map(|mail| mail.as_str().to_owned()));
    Ok(Account { user: user.to_string(), name, mail, state, login, devices: devices.collect() })
}

/// `PUT /admin/users/{user}/password`
async fn password(
    State(rest): State<Arc<Rest>>,
    Path(user): Path<String>,
    request: Request<Body>,
) -> Result<StatusCode, Problem> {
    rest.takes_passwords()?;
    let user = named(&user)?;
    let (bytes, _permit) = rest.body(request).await?;
    let NewPassword { password, keep_passkeys } = input::object(&bytes)?;
    let keeps_passkeys = input::optional_flag("keep_passkeys", keep_passkeys)? == Some(true);
    let password = accounts::new_password(password)?;
    let old = accounts::stored_password(&rest, &user).await;
    let old = old.map_err(|refusal| of_user(refusal, &user))?.unwrap_or_default();
    if is_mark(&old) {
        let detail = "this user logs in at the token issuer of the cluster and has no password";
        return Err(Problem::new(Code::Forbidden, detail));
    }
    let new = rest.passwords.hash(password).await?;
    let revocation = Some(Revocation::All { except: None });
    rest.backend.ask(&user, Question::Password { old, new, revocation }, rest.timeout).await?;
    if !keeps_passkeys {
        match sign_in::change(&rest, &user, Call::RemoveAllPasskeys).await {
            // Older levels have no passkeys.
            Ok(()) | Err(Refusal::Upgrading) => {}
            Err(refusal) => return Err(refusal.into()),
        }
    }
    rest.access.forget(&user);
    Ok(StatusCode::NO_CONTENT)
}

/// `PUT /admin/users/{user}/mail`
async fn mail(
    State(rest): State<Arc<Rest>>,
    Path(user): Path<String>,
    request: Request<Body>,
) -> Result<StatusCode, Problem> {
    let user = named(&user)?;
    let (bytes, _permit) = rest.body(request).await?;
    let NewMail { mail } = input::object(&bytes)?;
    let mail = match input::text("mail", mail)?.trim() {
        "" => None,
        text => Some(input::name("mail", MailAddress::parse(text))?),
    };
    let changed = rest.backend.ask(&user, Change::Mail(mail).into(), rest.timeout).await;
    changed.map_err(|refusal| of_user(refusal, &user))?;
    Ok(StatusCode::NO_CONTENT)
}

/// `POST /admin/users/{user}/lock`, `…/unlock` and `…/logout`
fn revoking(revocation: Revocation) -> MethodRouter<Arc<Rest>> {
    post(async move |State(rest): State<Arc<Rest>>, Path(user): Path<String>| {
        let user = named(&user)?;
        let revoked = rest.backend.ask(&user, Question::Revoke(revocation), rest.timeout).await;
        rest.access.forget(&user);
        match revoked {
            Ok(_) => Ok(StatusCode::NO_CONTENT),
            Err(Refusal::Unavailable) => {
                let detail = "the shard of this user has no leader, or the cluster is still at level 1; \
                              see `rookery status` and try again";
                Err(Problem::new(Code::Unavailable, detail))
            }
            Err(refusal) => Err(of_user(refusal, &user)),
        }
    })
}

/// `DELETE /admin/users/{user}`
async fn erase(
    State(rest): State<Arc<Rest>>,
    Path(user): Path<String>,
) -> Result<StatusCode, Problem> {
    let user = named(&user)?;
    account_data::erase_account(&rest, &user).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// `DELETE /admin/users/{user}/devices/{device}`
async fn remove_device(
    State(rest): State<Arc<Rest>>,
    Path((user, device)): Path<(String, String)>,
) -> Result<StatusCode, Problem> {
    let user = named(&user)?;
    let device = input::name("device", DeviceId::parse(&device))?;
    let question = Question::RemoveDevice { device, by: None };
    let removed = rest.backend.ask(&user, question, rest.timeout).await;
    rest.access.forget(&user);
    match removed {
        Ok(_) => Ok(StatusCode::NO_CONTENT),
        Err(Refusal::NotFound | Refusal::AlreadyRemoved) => {
            let detail = format!("the user {user} has no such device, or does not exist");
            Err(Problem::new(Code::NotFound, detail).of("device"))
        }
        Err(refusal) => Err(refusal.into()),
    }
}
