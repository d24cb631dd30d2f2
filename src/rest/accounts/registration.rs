//! Registration: creates an account with a password or a passkey, with or without an invitation.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use actors::ids::UserId;
use actors::message::Refusal;
use actors::message::invitation::Stage;
use actors::message::people::{self, Profile};
use actors::message::sign_in::{Account, Attempt, Call, Credential, Refused, Registration};
use actors::packet::Question;
use axum::body::Body;
use axum::extract::State;
use axum::http::{Request, StatusCode};
use axum::response::Response;
use rand::Rng;

use super::credential::NewCredential;
use super::forms::{NewAccount, RegisterRequest, registration_of};
use super::{Origin, TokenResponse, judge, log_in};
use crate::audit;
use crate::auth::passkeys::Purpose;
use crate::rest::invitations::uses::FoundInvitation;
use crate::rest::problem::{Code, Problem};
use crate::rest::{Rest, passkeys, sign_in};

/// Time from the reservation of a use to the latest creation of its account.
const CREATE_WITHIN: Duration = Duration::from_secs(60);

/// Step of a registration after which a test can end the process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RegistrationStep {
    Reserved,
    Created,
}

/// Creates an account and logs the new user in.
///
/// Fails with 409 `conflict` if the user name is taken, and with 403 `forbidden` if the cluster has
/// registration disabled and the request has no invitation. If the answer was lost, a repeated
/// request gets 409: log in instead.
///
/// With an invitation, the user also joins its groups, and the request can be repeated. Any repetition
/// with a passkey gets 403 with the `reason` `used` if the account exists: log in with the passkey.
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
        description = "The account is created. The answer has its first access token.",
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
        Some(found) => found.check()?,
        None => rest.rate_limits.name_check(from)?,
    }
    match sign_in::account(rest, user).await {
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
    if matches!(user.as_str(), "." | "..") {
        // Browsers and proxies remove such parts from paths.
        return Err(Problem::field("user", "must not be `.` or `..`"));
    }
    if rest.tokens.reserves(user) {
        let must = "must not end with `-` and 16 letters or digits, like a name from `auth.issuer`";
        return Err(Problem::field("user", must));
    }
    let Some(secret) = secret else { return Ok(None) };
    rest.rate_limits.may_guess(from)?;
    FoundInvitation::find(rest, "invitation", secret).await.map(Some)
}

async fn register_openly(rest: &Rest, new: NewAccount) -> Result<Response, Problem> {
    let NewAccount { user, credential, profile, login } = new;
    match credential {
        // Shards of all levels know this way.
        NewCredential::Password(password) => {
            // With neither way to log in, a registration still gives its one token.
            if rest.passkeys.is_some() {
                rest.takes_passwords()?;
            }
            let hash = rest.passwords.hash(password).await?;
            super::create(rest, &user, hash).await.map_err(of_name)?;
        }
        passkey => {
            let passkey = passkey.prepare(rest, Purpose::Register(&user), &login).await?;
            if let Credential::Passkey(new) = &passkey
                && let Ok(account) = sign_in::account(rest, &user).await
                && account.passkeys.iter().any(|known| known.id == new.id)
            {
                return Err(Refused::UsedChallenge.into());
            }
            create(rest, &user, passkey, None).await?;
        }
    }
    describe(rest, &user, profile).await?;
    log_in(rest, &user, login, StatusCode::CREATED).await
}

async fn register_invited(
    rest: &Rest,
    new: NewAccount,
    found: &FoundInvitation<'_>,
    origin: &Origin,
) -> Result<Response, Problem> {
    match sign_in::account(rest, &new.user).await {
        Ok(account) if found.has_created(&account) => {
            return resume(rest, new, &account, found, origin).await;
        }
        Err(Refusal::NotFound) => found.check()?,
        other => return found.check().and(Err(of_name(other.err().unwrap_or(Refusal::Taken)))),
    }
    if found.owner.is_user() {
        rest.rate_limits.invited(origin.address)?;
    }
    let NewAccount { user, credential, profile, login } = new;
    let credential = credential.prepare(rest, Purpose::Register(&user), &login).await?;
    create(rest, &user, credential, Some(found)).await?;
    finish(rest, &user, profile, found).await?;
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
        return found.check().and(Err(of_name(Refusal::Taken)));
    }
    if account.is_locked {
        return Err(Refusal::Locked.into());
    }
    finish(rest, &user, profile, found).await?;
    if !has_password {
        // An attestation has no signature, so it does not prove the possession of the passkey.
        return Err(Refused::UsedChallenge.into());
    }
    login.revocations = account.revocations;
    log_in(rest, &user, login, StatusCode::CREATED).await
}

/// Reserves a use of the invitation, and creates the account.
async fn create(
    rest: &Rest,
    user: &UserId,
    credential: Credential,
    found: Option<&FoundInvitation<'_>>,
) -> Result<(), Problem> {
    let until = rest.backend.now().after(CREATE_WITHIN);
    if let Some(found) = found {
        found.take(user, Stage::Reserved(until)).await?;
        reached(rest, RegistrationStep::Reserved);
    }
    let invitation = found.map(|found| found.invitation.id());
    let registration = Registration { attempt: Attempt(rand::rng().random()), invitation };
    match sign_in::change(rest, user, Call::Register { credential, registration, until }).await {
        // The node repeats a question whose answer was lost.
        Err(Refusal::Taken)
            if sign_in::account(rest, user).await.map_err(of_name)?.registration
                == Some(registration) => {}
        created => created.map_err(of_name)?,
    }
    reached(rest, RegistrationStep::Created);
    Ok(())
}

/// Sets the display name and joins the groups, once: an admin may have removed the user since.
async fn finish(
    rest: &Rest,
    user: &UserId,
    profile: Profile,
    found: &FoundInvitation<'_>,
) -> Result<(), Refusal> {
    if found.invitation.stage_of(user) == Some(Stage::Complete) {
        return Ok(());
    }
    describe(rest, user, profile).await?;
    found.complete(user).await
}

async fn describe(rest: &Rest, user: &UserId, profile: Profile) -> Result<(), Refusal> {
    if profile.is_empty() {
        return Ok(());
    }
    let question = Question::People(people::Call::Describe(profile));
    rest.backend.ask(user, question, rest.timeout).await.map(drop)
}

/// Converts a refusal of the mailbox with the requested name.
fn of_name(refusal: Refusal) -> Problem {
    match refusal {
        Refusal::Taken | Refusal::Gone => Problem::from(Refusal::Taken).of("user"),
        refusal => refusal.into(),
    }
}

fn reached(rest: &Rest, step: RegistrationStep) {
    if rest.abort_after == Some(step) {
        std::process::abort();
    }
}
