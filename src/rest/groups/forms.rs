//! Group schemas: request and answer bodies of the group calls.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use crate::protocol::expired::ExpiredRange;
use crate::protocol::schemas::{self, Group, Posters, Role, User};
use crate::rest::invitations::{InvitedGroup, Inviter};

/// Title, members and `cid` of a new group.
#[derive(Deserialize, ToSchema)]
pub(super) struct CreateGroupRequest<'a> {
    /// Title of the group.
    #[serde(borrow)]
    #[schema(value_type = schemas::Title)]
    pub(super) title: Option<&'a RawValue>,
    /// Initial members besides the caller. A group has at most 1,024 members.
    #[serde(borrow)]
    #[schema(value_type = Option<Vec<User>>, max_items = 1024)]
    pub(super) members: Option<&'a RawValue>,
    /// Idempotency key. Required unless the request has an `Idempotency-Key` header.
    #[serde(borrow)]
    #[schema(value_type = Option<schemas::Cid>)]
    pub(super) cid: Option<&'a RawValue>,
}

/// New values for a group. At least one field is required; missing fields keep their value.
#[derive(Deserialize, ToSchema)]
#[schema(min_properties = 1)]
pub(super) struct UpdateGroupRequest<'a> {
    /// New title of the group.
    #[serde(borrow)]
    #[schema(value_type = Option<schemas::Title>)]
    pub(super) title: Option<&'a RawValue>,
    /// New icon, such as a picture's URL: at most 1,024 bytes. An empty string removes it.
    #[serde(borrow)]
    #[schema(value_type = Option<String>, max_length = 1024)]
    pub(super) icon: Option<&'a RawValue>,
    /// New status text: at most 1,024 bytes. An empty string removes it.
    #[serde(borrow)]
    #[schema(value_type = Option<String>, max_length = 1024)]
    pub(super) status: Option<&'a RawValue>,
    /// Members who can post: `all` or `admins`.
    #[serde(borrow)]
    #[schema(value_type = Option<Posters>)]
    pub(super) post: Option<&'a RawValue>,
    /// Members who can set timers, pin messages and start calls: `all` or `admins`.
    #[serde(borrow)]
    #[schema(value_type = Option<Posters>)]
    pub(super) control: Option<&'a RawValue>,
}

/// Validity of a new link.
#[derive(Deserialize, ToSchema)]
pub(super) struct CreateGroupLinkRequest<'a> {
    /// Number of days for which the link works, 1 to 90. Such a link also creates accounts, if the
    /// caller may invite. Without this field, the link never expires and admits only existing
    /// accounts.
    #[serde(borrow)]
    #[schema(value_type = Option<u16>, minimum = 1, maximum = 90)]
    pub(super) days: Option<&'a RawValue>,
}

/// Secret of a group's link.
#[derive(Deserialize, ToSchema)]
pub(super) struct JoinGroupRequest<'a> {
    /// Secret of the link.
    #[serde(borrow)]
    #[schema(value_type = String)]
    pub(super) secret: Option<&'a RawValue>,
}

/// Users to add to a group.
#[derive(Deserialize, ToSchema)]
pub(super) struct AddMembersRequest<'a> {
    /// Names of the users, 1 to 1,024.
    #[serde(borrow)]
    #[schema(value_type = Vec<User>, min_items = 1, max_items = 1024)]
    pub(super) users: Option<&'a RawValue>,
}

/// New role of a group member.
#[derive(Deserialize, ToSchema)]
pub(super) struct SetMemberRoleRequest<'a> {
    /// New role: `admin` or `member`.
    #[serde(borrow)]
    #[schema(value_type = Role)]
    pub(super) role: Option<&'a RawValue>,
}

/// Id of the created or joined group.
#[derive(Serialize, ToSchema)]
pub(super) struct CreateGroupResponse {
    /// Id of the group. Its conversation is `g:<group>`.
    #[schema(value_type = Group)]
    pub(super) group: String,
}

/// Link by which users can join a group.
#[derive(Serialize, ToSchema)]
pub(super) struct GroupLinkResponse {
    /// Secret of the link. Everyone who knows it can join.
    pub(super) secret: Box<str>,
    /// Address with the secret, to share with other people. Missing if the operator has configured
    /// no address for links.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub(super) url: Option<Box<str>>,
}

/// Groups of the caller.
#[derive(Serialize, ToSchema)]
pub(super) struct GroupsResponse {
    /// All groups that the caller is a member of.
    pub(super) groups: Vec<GroupSummary>,
}

/// Group with the caller's role.
#[derive(Serialize, ToSchema)]
pub(super) struct GroupSummary {
    /// Id of the group.
    #[schema(value_type = Group)]
    pub(super) group: String,
    /// Title of the group.
    pub(super) title: Box<str>,
    /// Role of the caller in the group.
    #[schema(value_type = Role)]
    pub(super) role: &'static str,
}

/// Member of a group.
#[derive(Serialize, ToSchema)]
pub(super) struct GroupMember {
    /// User name of the member.
    #[schema(value_type = User)]
    pub(super) user: String,
    /// Role of the member in the group.
    #[schema(value_type = Role)]
    pub(super) role: &'static str,
    /// Display name of the member. Missing if unset, or if the profile lookup timed out.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = String, required = false)]
    pub(super) name: Option<Arc<str>>,
}

/// Group with its members.
#[derive(Serialize, ToSchema)]
pub(super) struct GroupDetails {
    /// Id of the group.
    #[schema(value_type = Group)]
    pub(super) group: String,
    /// Title of the group.
    pub(super) title: Box<str>,
    /// Icon of the group, such as a picture's URL, if set.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub(super) icon: Option<Box<str>>,
    /// Status text of the group, if set.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub(super) status: Option<Box<str>>,
    /// Members who can post.
    #[schema(value_type = Posters)]
    pub(super) post: &'static str,
    /// Present as `admins` if only admins can set timers, pin messages and start calls. Implied by
    /// `"post":"admins"`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Posters, required = false)]
    pub(super) control: Option<&'static str>,
    /// Whether users can join by a link.
    pub(super) link: bool,
    /// `true` if the group has had an end-to-end encrypted message. Missing otherwise.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub(super) encrypted: Option<bool>,
    /// Members of the group, longest-standing member first.
    pub(super) members: Vec<GroupMember>,
    /// Creation time of the group, in milliseconds since the Unix epoch.
    pub(super) created_at: u64,
    /// Number of members.
    pub(super) count: usize,
}

/// Delivery and read positions of all members of a group.
#[derive(Serialize, ToSchema)]
pub(super) struct GroupReceiptsResponse {
    /// One entry for each member.
    pub(super) receipts: Vec<MemberReceipt>,
}

/// Delivery and read position of a group member.
#[derive(Serialize, ToSchema)]
pub(super) struct MemberReceipt {
    /// User name of the member.
    #[schema(value_type = User)]
    pub(super) user: String,
    /// `seq` up to which all messages have reached a device of the member.
    pub(super) delivered: u64,
    /// `seq` up to which the member has read all messages.
    pub(super) read: u64,
    /// Ranges of messages that expired before the member received them, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub(super) expired: Option<Vec<ExpiredRange>>,
    /// `seq` of the event that added the member. Missing until a cluster upgrade is complete.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub(super) since: Option<u64>,
}

/// Empty object: the call succeeded and has no further result.
#[derive(Serialize, ToSchema)]
pub(super) struct EmptyResponse {}

/// State of a group's link.
#[derive(Default, Serialize, ToSchema)]
pub(super) struct GroupLinkState {
    /// Admin who has created the link. Missing if the link never expires.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub(super) by: Option<Inviter>,
    /// Expiry of the link, in milliseconds since the Unix epoch. Missing if the link has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub(super) expires_at: Option<u64>,
    /// `true` if the secret also works as the `invitation` of a registration. Missing otherwise.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub(super) creates_accounts: Option<bool>,
}

/// Group to which a link leads.
#[derive(Serialize, ToSchema)]
pub(in crate::rest) struct GroupLinkPreview {
    #[serde(flatten)]
    pub(super) group: InvitedGroup,
    #[serde(flatten)]
    pub(super) link: GroupLinkState,
}

/// All ways by which people can join a group without an admin.
#[derive(Serialize, ToSchema)]
pub(in crate::rest) struct GroupLinksResponse {
    /// Link of the group. Missing if it is off or has expired.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub(super) link: Option<GroupLinkState>,
    /// Open invitations of the group's admins that lead into the group.
    pub(super) invitations: Vec<GroupInvitation>,
}

/// Open invitation that leads into a group.
#[derive(Serialize, ToSchema)]
pub(super) struct GroupInvitation {
    /// Id of the invitation.
    pub(super) id: String,
    /// Admin who has created the invitation.
    #[schema(value_type = User)]
    pub(super) by: String,
    /// Number of remaining uses. Users who have redeemed the invitation can rejoin with it.
    pub(super) uses_left: usize,
    /// Expiry of the invitation, in milliseconds since the Unix epoch.
    pub(super) expires_at: u64,
}
