//! Invitation forms: bodies of the requests and answers.

use actors::ids::{GroupId, Timestamp, UserId};
use actors::message::group::LinkHash;
use actors::message::invitation::Invitation;
use actors::message::sign_in::Refused;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use crate::api::{Problem, input};
use crate::protocol::schemas::{Group, User};
use crate::rest::links::{self, NewLink};

/// Maximum number of groups of an invitation. A registration joins them one after the other.
const GROUPS_MAX: usize = 8;
/// Maximum number of uses of a user's invitation.
const USES_OF_USER_MAX: u16 = 100;
/// Maximum number of uses of an operator's invitation: nearly a full group.
const USES_OF_OPERATOR_MAX: u16 = 1_000;
/// Default lifetime of an invitation, in days.
const DAYS: u16 = 7;
/// Maximum length of a note, in bytes.
const NOTE_BYTES_MAX: usize = 256;

/// Settings of a new invitation.
#[derive(Deserialize, ToSchema)]
pub(super) struct CreateInvitationRequest<'a> {
    /// Groups that invited people join, at most 8. The caller must be an admin of each.
    #[serde(borrow)]
    #[schema(value_type = Option<Vec<Group>>)]
    pub(super) groups: Option<&'a RawValue>,
    /// Number of people who can use the invitation, 1 to 100. The default is 1.
    #[serde(borrow)]
    #[schema(value_type = Option<u16>, minimum = 1, maximum = 100)]
    uses: Option<&'a RawValue>,
    /// Lifetime in days, 1 to 90. The default is 7.
    #[serde(borrow)]
    #[schema(value_type = Option<u16>, minimum = 1, maximum = 90)]
    days: Option<&'a RawValue>,
    /// Reminder for the caller's list, at most 256 bytes. Invited people do not see it.
    #[serde(borrow)]
    #[schema(value_type = Option<String>, max_length = 256)]
    note: Option<&'a RawValue>,
}

/// Invitations that are open or have closed recently, without revoked ones.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct InvitationList {
    /// The invitations, oldest first.
    pub invitations: Vec<InvitationSummary>,
    /// Value of `after` for the next page of an operator's list. Missing on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub next: Option<String>,
}

/// Invitation, as the inviter sees it.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct InvitationSummary {
    /// Id of the invitation. The id is no secret.
    pub id: String,
    /// User who has created the invitation. Only in an operator's list of all invitations.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub by: Option<String>,
    /// Reminder of the inviter. Missing if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub note: Option<String>,
    /// Groups that invited people join.
    pub groups: Vec<InvitedGroup>,
    /// Number of people who can use the invitation in all.
    pub uses: u16,
    /// Users who have used the invitation.
    #[schema(value_type = Vec<User>)]
    pub used_by: Vec<String>,
    /// Time of creation, in milliseconds since the Unix epoch.
    pub created_at: u64,
    /// Expiry of the invitation, in milliseconds since the Unix epoch.
    pub expires_at: u64,
    /// Whether the invitation can be used.
    pub state: InvitationState,
}

/// State of an invitation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum InvitationState {
    /// The invitation can be used.
    Open,
    /// No use is left.
    Used,
    /// The invitation has expired.
    Expired,
}

/// Group to which a link leads.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct InvitedGroup {
    /// Id of the group.
    #[schema(value_type = Group)]
    pub group: String,
    /// Title of the group.
    pub title: String,
}

/// New invitation with its link.
#[derive(Serialize, ToSchema)]
pub(in crate::rest) struct NewInvitation {
    #[serde(flatten)]
    pub(super) summary: InvitationSummary,
    #[serde(flatten)]
    pub(super) link: NewLink,
}

/// Invitation, as invited people see it.
#[derive(Serialize, ToSchema)]
pub(in crate::rest) struct InvitationPreview {
    /// Id of the invitation.
    pub(super) id: String,
    /// User who invites, or `null` for an operator.
    #[schema(required = true)]
    pub(super) by: Option<Inviter>,
    /// Groups that invited people join.
    pub(super) groups: Vec<InvitedGroup>,
    /// Number of people who can use the invitation in all.
    pub(super) uses: u16,
    /// Expiry of the invitation, in milliseconds since the Unix epoch.
    pub(super) expires_at: u64,
}

/// User who has created an invitation.
#[derive(Serialize, ToSchema)]
pub(in crate::rest) struct Inviter {
    /// Name of the user.
    #[schema(value_type = User)]
    pub(super) user: String,
    /// Display name. Missing if the user has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub(super) name: Option<String>,
}

impl CreateInvitationRequest<'_> {
    /// Returns the requested invitation, without its groups.
    pub(super) fn invitation(
        &self,
        owner: &UserId,
        hash: LinkHash,
        now: Timestamp,
    ) -> Result<Invitation, Problem> {
        let note = input::optional_text("note", self.note)?.unwrap_or_default();
        let note = note.trim();
        if note.len() > NOTE_BYTES_MAX || note.contains(char::is_control) {
            let must = format!("must be one line of at most {NOTE_BYTES_MAX} bytes");
            return Err(Problem::field("note", &must));
        }
        let uses_max = if owner.is_user() { USES_OF_USER_MAX } else { USES_OF_OPERATOR_MAX };
        Ok(Invitation {
            hash,
            note: (!note.is_empty()).then(|| note.into()),
            groups: Vec::new(),
            uses_max: input::optional_count("uses", self.uses, uses_max)?.unwrap_or(1),
            uses: Vec::new(),
            created_at: now,
            expires_at: links::expiry(self.days, DAYS, now)?,
            is_revoked: false,
        })
    }
}

impl InvitationSummary {
    pub(super) fn of(invitation: &Invitation, now: Timestamp) -> Self {
        Self {
            id: invitation.id().to_string(),
            by: None,
            note: invitation.note.as_deref().map(String::from),
            groups: InvitedGroup::list(&invitation.groups),
            uses: invitation.uses_max,
            used_by: invitation.used_by().map(UserId::to_string).collect(),
            created_at: invitation.created_at.0,
            expires_at: invitation.expires_at.0,
            state: match invitation.check(now) {
                Ok(()) => InvitationState::Open,
                Err(Refused::UsedLink) => InvitationState::Used,
                Err(_) => InvitationState::Expired,
            },
        }
    }
}

impl InvitedGroup {
    pub(super) fn list(groups: &[(GroupId, Box<str>)]) -> Vec<Self> {
        let groups = groups.iter();
        groups.map(|(id, title)| Self { group: id.to_string(), title: title.to_string() }).collect()
    }
}

/// Parses the field `groups`: ids from a user, titles from an operator.
pub(super) fn groups(field: Option<&RawValue>) -> Result<Vec<String>, Problem> {
    let groups = serde_json::from_str::<Vec<String>>(field.map_or("[]", RawValue::get));
    groups.ok().filter(|groups| groups.len() <= GROUPS_MAX).ok_or_else(|| {
        Problem::field("groups", &format!("must be an array of at most {GROUPS_MAX} strings"))
    })
}
