//! Invitations: links that create accounts on a closed cluster and lead into groups.
//!
//! The inviter's mailbox stores the hash of each secret and counts its uses
//! (`actors/src/features/sign_in/`). The operators share a mailbox without an account.
//! `src/accounts/invitation_use.rs` has the steps of a use.

mod forms;
pub(super) mod operator;

use std::sync::Arc;

use actors::ids::{GroupId, UserId};
use actors::message::Refusal;
use actors::message::invitation::{Call, InvitationId};
use actors::message::sign_in::{self as model, Refused};
use actors::packet::{ChangeSignIn, GetGroup, GetProfile, ListInvitations};
use axum::Json;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{Request, StatusCode};
use serde_json::value::RawValue;
use ulid::Ulid;
use unicode_normalization::UnicodeNormalization;

use super::authentication::{Authenticated, Caller};
use super::links::{self, LinkKey, NewLink, SecretRequest};
use super::{Rest, groups};
use crate::accounts::FoundInvitation;
use crate::api::{Code, Problem, input};
use crate::audit;
use crate::config::Inviters;
use crate::protocol::{group_links, names};
use forms::{CreateInvitationRequest, InvitationPreview, NewInvitation};

pub(super) use forms::Inviter;
pub use forms::{InvitationList, InvitationState, InvitationSummary, InvitedGroup};

/// Length of the id of an operators' group. Users' groups have 22 characters, so no user can create
/// such a group in advance.
const GROUP_ID_CHARACTERS: usize = 21;

/// Creates an invitation link, with which people register and join groups.
///
/// Fails with 403 `forbidden` if the caller may not invite, or is not an admin of all the groups.
/// Fails with 413 `too_large` if the caller has 10 open invitations.
#[utoipa::path(
    post,
    path = "/v1/invitations",
    operation_id = "create_invitation",
    tag = "invitations",
    request_body(
        content = CreateInvitationRequest,
        example = json!({"groups": ["XEQFQBPNY8S2KN2NMB33Y7"], "uses": 5, "days": 7}),
    ),
    responses((status = 201, description = "The invitation is valid.", body = NewInvitation)),
    extensions(("x-codes" = json!(["forbidden", "not_found", "too_large"]))),
)]
pub(super) async fn create(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<(StatusCode, Json<NewInvitation>), Problem> {
    let caller = rest.caller(request.headers()).await?;
    if rest.inviters != Inviters::Users {
        let detail = "only operators can invite on this cluster (`auth.invite`); ask the operator";
        return Err(Problem::new(Code::Forbidden, detail));
    }
    let (bytes, _permit) = rest.body_of(&caller, request).await?;
    create_for(&rest, &caller.user, &bytes).await
}

/// Lists the caller's invitations, oldest first.
#[utoipa::path(
    get,
    path = "/v1/invitations",
    operation_id = "list_invitations",
    tag = "invitations",
    responses((status = 200, description = "The invitations.", body = InvitationList)),
)]
pub(super) async fn list(
    State(rest): State<Arc<Rest>>,
    Caller(by, _slot): Caller,
) -> Result<Json<InvitationList>, Problem> {
    list_for(&rest, &by).await
}

/// Revokes one of the caller's invitations. Accounts created with it remain.
#[utoipa::path(
    delete,
    path = "/v1/invitations/{id}",
    operation_id = "revoke_invitation",
    tag = "invitations",
    params(("id" = String, Path, description = "Id of the invitation.", example = "5d41402abc4b2a76")),
    responses((status = 204, description = "The invitation is revoked.")),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn revoke(
    State(rest): State<Arc<Rest>>,
    Path(id): Path<String>,
    Caller(by, _slot): Caller,
) -> Result<StatusCode, Problem> {
    revoke_for(&rest, &by, &id).await
}

/// Previews an invitation without redeeming it.
///
/// Fails with 404 `not_found` for an unknown or revoked link, and with 410 `gone` if it is `used`
/// or `expired`, as given in `reason`.
#[utoipa::path(
    post,
    path = "/v1/invitations/preview",
    operation_id = "preview_invitation",
    tag = "invitations",
    request_body(content = SecretRequest, example = json!({"secret": "alice.5M3Q9ZK2V7T0C4W8XJ6RAB1DNE"})),
    responses((status = 200, description = "The invitation is open.", body = InvitationPreview)),
    security(()),
    extensions(("x-codes" = json!(["not_found", "gone"]))),
)]
pub(super) async fn preview(
    State(rest): State<Arc<Rest>>,
    request: Request<Body>,
) -> Result<Json<InvitationPreview>, Problem> {
    let (bytes, _permit) = rest.body(request).await?;
    let found = find(&rest, "secret", &links::secret_in(&bytes)?).await?;
    found.check().map_err(links::refused("secret"))?;
    describe(&rest, &found, &found.invitation.groups).await
}

/// Joins the groups of an invitation with an existing account.
///
/// Consumes a use only if the caller is missing from one of the groups. A user who has left can
/// rejoin without another use, until the invitation expires. Also completes an interrupted
/// registration. Idempotent.
///
/// Fails like the preview.
#[utoipa::path(
    post,
    path = "/v1/invitations/accept",
    operation_id = "accept_invitation",
    tag = "invitations",
    request_body(content = SecretRequest, example = json!({"secret": "alice.5M3Q9ZK2V7T0C4W8XJ6RAB1DNE"})),
    responses((
        status = 200,
        description = "The invitation, with those of its groups that have the caller as a member.",
        body = InvitationPreview,
    )),
    extensions(("x-codes" = json!(["not_found", "gone", "conflict"]))),
)]
pub(super) async fn accept(
    State(rest): State<Arc<Rest>>,
    Authenticated(user): Authenticated,
    request: Request<Body>,
) -> Result<Json<InvitationPreview>, Problem> {
    let (bytes, _permit) = rest.body(request).await?;
    let found = find(&rest, "secret", &links::secret_in(&bytes)?).await?;
    let joined = found.accept(&user).await.map_err(links::refused("secret"))?;
    describe(&rest, &found, &joined).await
}

/// Finds the invitation of the secret in `field`. It may be used up or expired.
pub(super) async fn find<'a>(
    rest: &'a Rest,
    field: &'static str,
    secret: &str,
) -> Result<FoundInvitation<'a>, Problem> {
    let refused = links::refused(field);
    let LinkKey { owner, hash } = LinkKey::parse(secret).map_err(refused)?;
    if owner.is_user() && rest.inviters != Inviters::Users {
        return Err(refused(Refused::UnknownLink.into()));
    }
    FoundInvitation::find(&rest.accounts, owner, hash).await.map_err(refused)
}

/// Like `find`, for a registration. The link of a group can permit one, too.
pub(super) async fn find_for_registration<'a>(
    rest: &'a Rest,
    secret: &str,
) -> Result<FoundInvitation<'a>, Problem> {
    // The invitation of a user begins with the user's name and a dot, which looks like a group's id.
    let may_be_link = rest.inviters == Inviters::Users && !secret.contains('.');
    let link = group_links::read(secret.trim()).filter(|_| may_be_link);
    let Some((group, hash)) = link else { return find(rest, "invitation", secret).await };
    let found = FoundInvitation::of_group_link(&rest.accounts, group, hash).await;
    found.map_err(links::refused("invitation"))
}

async fn create_for(
    rest: &Rest,
    owner: &UserId,
    bytes: &[u8],
) -> Result<(StatusCode, Json<NewInvitation>), Problem> {
    let form: CreateInvitationRequest<'_> = input::object(bytes)?;
    let ((link, hash), now) = (NewLink::create(rest, "invite", owner), rest.accounts.backend.now());
    let mut invitation = form.invitation(owner, hash, now)?;
    invitation.groups = groups_of(rest, owner, form.groups).await?;
    audit::about_invitation(invitation.id());
    let summary = InvitationSummary::of(&invitation, now);
    change(rest, owner, Call::Create(invitation)).await?;
    Ok((StatusCode::CREATED, Json(NewInvitation { summary, link })))
}

/// Returns id and title of the groups in the field `groups`, to which `owner` may add newcomers.
pub(super) async fn groups_of(
    rest: &Rest,
    owner: &UserId,
    field: Option<&RawValue>,
) -> Result<Vec<(GroupId, Box<str>)>, Problem> {
    let mut found: Vec<(GroupId, Box<str>)> = Vec::new();
    for group in forms::groups(field)? {
        let group = match owner.is_user() {
            true => group_of_admin(rest, owner, &group).await?,
            false => group_of_operators(&group)?,
        };
        if found.iter().all(|(known, _)| *known != group.0) {
            if owner.is_user() {
                // The inviter pays for the additions, and a registration must not fail for that.
                let addition = actors::message::group::Call::Add(Vec::new());
                groups::reserve(rest, &group.0, owner, &addition).await?;
            }
            found.push(group);
        }
    }
    Ok(found)
}

async fn list_for(rest: &Rest, owner: &UserId) -> Result<Json<InvitationList>, Problem> {
    Ok(Json(InvitationList { invitations: summaries(rest, owner).await?, next: None }))
}

/// Returns the invitations in a mailbox.
pub(super) async fn summaries(
    rest: &Rest,
    owner: &UserId,
) -> Result<Vec<InvitationSummary>, Refusal> {
    let stored = rest.accounts.find(owner, ListInvitations).await?.unwrap_or_default();
    Ok(stored.iter().map(|one| InvitationSummary::of(one, rest.accounts.backend.now())).collect())
}

pub(super) async fn revoke_for(
    rest: &Rest,
    owner: &UserId,
    id: &str,
) -> Result<StatusCode, Problem> {
    let detail = "no such invitation; take its id from the list of invitations";
    let unknown = || Problem::new(Code::NotFound, detail).of("id");
    let id = InvitationId::parse(id).ok_or_else(unknown)?;
    audit::about_invitation(id);
    match change(rest, owner, Call::Revoke(id)).await {
        Ok(()) => Ok(StatusCode::NO_CONTENT),
        Err(Refusal::NotFound | Refusal::SignIn(Refused::UnknownLink)) => Err(unknown()),
        Err(refusal) => Err(refusal.into()),
    }
}

async fn change(rest: &Rest, owner: &UserId, call: Call) -> Result<(), Refusal> {
    rest.accounts.ask(owner, ChangeSignIn { call: Box::new(model::Call::Invitation(call)) }).await
}

async fn describe(
    rest: &Rest,
    found: &FoundInvitation<'_>,
    groups: &[(GroupId, Box<str>)],
) -> Result<Json<InvitationPreview>, Problem> {
    let by = if found.owner.is_user() { Some(inviter(rest, &found.owner).await?) } else { None };
    Ok(Json(InvitationPreview {
        id: found.invitation.id().to_string(),
        by,
        groups: InvitedGroup::list(groups),
        uses: found.invitation.uses_max,
        expires_at: found.invitation.expires_at.0,
    }))
}

pub(super) async fn inviter(rest: &Rest, user: &UserId) -> Result<Inviter, Refusal> {
    let profile = rest.accounts.ask(user, GetProfile { by: user.clone() }).await?;
    Ok(Inviter { user: user.to_string(), name: profile.name.map(String::from) })
}

/// Returns id and title of a group, if the user is one of its admins.
async fn group_of_admin(
    rest: &Rest,
    user: &UserId,
    group: &str,
) -> Result<(GroupId, Box<str>), Problem> {
    let group = input::name("groups", names::group(group))?;
    let refused = |refusal: Refusal| Problem::from(refusal).of("groups");
    let (_, info, _) =
        rest.accounts.ask(&group, GetGroup { by: user.clone() }).await.map_err(refused)?;
    if !info.members.contains(&(user.clone(), true)) {
        return Err(refused(Refusal::NotAnAdmin));
    }
    Ok((group, info.title))
}

/// Returns id and title of the operators' group with a title. Operators reach no other groups.
fn group_of_operators(title: &str) -> Result<(GroupId, Box<str>), Problem> {
    let title = groups::title(title.trim()).map_err(|problem| problem.of("groups"))?;
    let hash = group_links::hash(&title.to_lowercase().nfc().collect::<String>());
    let id = Ulid::from_bytes(std::array::from_fn(|at| hash.0[at])).to_string();
    Ok((GroupId::parse(&id[..GROUP_ID_CHARACTERS])?, title))
}
