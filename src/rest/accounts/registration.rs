//! Registration: creates an account with a password or a passkey, with or without an invitation.

use std::net::IpAddr;
use std::sync::Arc;

use actors::ids::UserId;
use actors::message::Refusal;
use actors::message::sign_in::{Account, Credential, Refused};
use actors::packet::GetCredentials;
use axum::body::Body;
use axum::extract::State;
use axum::http::{Request, StatusCode};
use axum::response::Response;

use super::credential::NewCredential;
use super::forms::{NewAccount, RegisterRequest, registration_of};
use super::{Origin, TokenResponse, judge, log_in};
use crate::accounts::{FoundInvitation, NotRegistered};
use crate::api::{Code, Problem};
use crate::audit;
use crate::auth::passkeys::Purpose;
use crate::rest::{Rest, invitations, links, passkeys};

/// Creates an account and logs the new user in.
///
/// If the response is lost, a retry gets 409 `conflict`, or with a passkey 403 and the `reason`
/// `used`: log in instead. With an invitation and a password, a retry is safe.
///
/// Fails with 409 `conflict` if the user name is taken, and with 403 `forbidden` if registration is
/// disabled and the request has no invitation. With an invitation, the user also joins its groups.
#[utoipa::path(
    post,
    path = "/v1/register",
    operation_id = "register",
    tag = "accounts",
    request_body(
        content = RegisterRequest,
        example = json!({
            "user": "alice", "password": "correct horse battery",
            "device": "laptop", "label": "Firefox on Linux",
        }),
    ),
    responses((
        status = 201,
        description = "The account is created. The response has its first access token.",
        body = TokenResponse,
    )),
    security(()),
    extensions(("x-codes" = json!(["conflict", "forbidden", "not_found", "gone"]))),
)]
pub(in crate::rest) async fn register(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let origin = Origin { token: None, ..rest.origin_of(&request) };
    let (bytes, _permit) = rest.body(request).await?;
    let (new, secret) = registration_of(&bytes)?;
    match permission(&rest, &new.user, secret.as_deref(), origin.address).await? {
        Some(found) => register_invited(&rest, new, &found, &origin).await,
        None => {
            rest.rate_limits.registration(origin.address)?;
            register_openly(&rest, new).await
        }
    }
}

/// Checks that a user can register, before an authenticator creates a passkey for the name.
pub(in crate::rest) async fn check(
    rest: &Rest,
    user: &UserId,
    secret: Option<&str>,
    from: Option<IpAddr>,
) -> Result<(), Problem> {
    match permission(rest, user, secret, from).await? {
        Some(found) => found.check().map_err(NotRegistered::Invitation)?,
        None => rest.rate_limits.name_check(from)?,
    }
    match rest.accounts.ask(user, GetCredentials).await {
        Err(Refusal::NotFound) => Ok(()),
        other => Err(of_name(other.err().unwrap_or(Refusal::Taken))),
    }
}

/// Checks the form of a name and the right to register. Returns the invitation, if there is one.
async fn permission<'a>(
    rest: &'a Rest,
    user: &UserId,
    secret: Option<&str>,
    from: Option<IpAddr>,
) -> Result<Option<FoundInvitation<'a>>, Problem> {
    audit::about(user);
    if secret.is_none() && !rest.open_registration {
        let detail = "registration is disabled on this cluster (`auth.open_registration`); ask the \
                      operator for an account or an invitation";
        return Err(Problem::new(Code::Forbidden, detail));
    }
    check_name(rest, user)?;
    let Some(secret) = secret else { return Ok(None) };
    rest.rate_limits.may_guess(from)?;
    invitations::find_for_registration(rest, secret).await.map(Some)
}

/// Refuses a name that no new account can have.
pub(in crate::rest) fn check_name(rest: &Rest, user: &UserId) -> Result<(), Problem> {
    if matches!(user.as_str(), "." | "..") {
        // Browsers and proxies remove such parts from paths.
        return Err(Problem::field("user", "must not be `.` or `..`"));
    }
    if rest.tokens.reserves(user) {
        let must = "must not end with `-` and 16 letters or digits, like a name from `auth.issuer`";
        return Err(Problem::field("user", must));
    }
    Ok(())
}

async fn register_openly(rest: &Rest, new: NewAccount) -> Result<Response, Problem> {
    let NewAccount { user, credential, profile, login } = new;
    match credential {
        NewCredential::Password(password) => {
            // With neither way to log in, a registration still gives its one token.
            if rest.passkeys.is_some() {
                rest.takes_passwords()?;
            }
            let hash = rest.passwords.hash(password).await?;
            rest.accounts.create_with_password(&user, hash).await.map_err(of_name)?;
        }
        passkey => {
            let passkey = passkey.prepare(rest, Purpose::Register(&user), &login).await?;
            if let Credential::Passkey(new) = &passkey
                && let Ok(account) = rest.accounts.ask(&user, GetCredentials).await
                && account.passkeys.iter().any(|known| known.id == new.id)
            {
                return Err(Refused::UsedChallenge.into());
            }
            rest.accounts.create(&user, passkey, None).await?;
        }
    }
    rest.accounts.finish_registration(&user, profile, None).await?;
    log_in(rest, &user, login, StatusCode::CREATED).await
}

async fn register_invited(
    rest: &Rest,
    new: NewAccount,
    found: &FoundInvitation<'_>,
    origin: &Origin,
) -> Result<Response, Problem> {
    if let Some(account) = rest.accounts.registered(&new.user, found).await? {
        return resume(rest, new, &account, found, origin).await;
    }
    if found.owner.is_user() {
        rest.rate_limits.invited(origin.address)?;
    }
    let NewAccount { user, credential, profile, login } = new;
    let credential = credential.prepare(rest, Purpose::Register(&user), &login).await?;
    rest.accounts.create(&user, credential, Some(found)).await?;
    rest.accounts.finish_registration(&user, profile, Some(found)).await?;
    log_in(rest, &user, login, StatusCode::CREATED).await
}

/// Continues a registration whose account exists, if the request has the same credential.
async fn resume(
    rest: &Rest,
    NewAccount { user, credential, profile, mut login }: NewAccount,
    account: &Account,
    found: &FoundInvitation<'_>,
    origin: &Origin,
) -> Result<Response, Problem> {
    let has_password = matches!(credential, NewCredential::Password(_));
    let is_same = match credential {
        NewCredential::Password(password) => {
            rest.takes_passwords()?;
            judge(rest, &user, password, origin).await?.is_some()
        }
        NewCredential::Passkey(attestation) => {
            let (new, _) = passkeys::verify_new(rest, Purpose::Register(&user), attestation)?;
            account.passkeys.iter().any(|known| known.id == new.id)
        }
    };
    if !is_same {
        found.check().map_err(NotRegistered::Invitation)?;
        return Err(of_name(Refusal::Taken));
    }
    if account.is_locked {
        return Err(Refusal::Locked.into());
    }
    rest.accounts.finish_registration(&user, profile, Some(found)).await?;
    if !has_password {
        // An attestation has no signature, so it does not prove the possession of the passkey.
        return Err(Refused::UsedChallenge.into());
    }
    login.revocations = account.revocations;
    log_in(rest, &user, login, StatusCode::CREATED).await
}

/// Converts a refusal of the mailbox with the requested name.
fn of_name(refusal: Refusal) -> Problem {
    match refusal {
        Refusal::Taken | Refusal::Gone => Problem::from(Refusal::Taken).of("user"),
        refusal => refusal.into(),
    }
}

impl From<NotRegistered> for Problem {
    fn from(refused: NotRegistered) -> Self {
        match refused {
            NotRegistered::Invitation(refusal) => links::refused("invitation")(refusal),
            NotRegistered::Name(refusal) => of_name(refusal),
        }
    }
}
