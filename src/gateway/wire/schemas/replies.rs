//! Reply schemas: content of the field `ok` in the frames that answer a request.

#![expect(dead_code, reason = "the types are only used for their schemas")]

use utoipa::ToSchema;

use super::events::UserPresence;
use crate::protocol::schemas::{
    AddedBy, Device, DeviceLabel, Epoch, Group, Mid, Posters, Role, SeenBy, User,
};

/// Empty object: the request succeeded and has no further result.
#[derive(ToSchema)]
pub(super) struct EmptyResponse {}

/// Identity of the client, and position at which delivery starts.
#[derive(ToSchema)]
pub(super) struct AuthResponse {
    /// Name of the user, from the access token.
    pub(super) user: User,
    /// Name of the client's device, from the request.
    pub(super) device: Device,
    /// Epoch of the user's log. Send the value in `resume` at the next login.
    pub(super) epoch: Epoch,
    /// Number of the entry after which delivery starts.
    pub(super) n: u64,
    /// Number of the newest entry in the user's log. The event `caught_up` follows after this entry.
    pub(super) head: u64,
    /// Whether delivery continues at the position in `resume`.
    pub(super) resumed: bool,
    /// Maximum time between two frames of the client, in milliseconds. The server closes the
    /// connection after three times this time without a frame.
    pub(super) heartbeat_ms: u64,
    /// Reason why the log lacks entries that the client has not received. Missing if the log has
    /// all of them.
    #[schema(nullable = false)]
    pub(super) reason: Option<ResetReason>,
}

/// Reason why delivery does not continue at the requested position.
///
/// `unknown_epoch`: the position belongs to another epoch of the log. `trimmed`: the server has
/// deleted entries after the position.
#[derive(ToSchema)]
#[schema(rename_all = "snake_case")]
pub(super) enum ResetReason {
    /// The position belongs to another epoch of the log.
    UnknownEpoch,
    /// The server has deleted entries after the position.
    Trimmed,
}

/// Receivers of a signal.
#[derive(ToSchema)]
pub(super) struct SignalResponse {
    /// Number of devices that received the signal, without those of users whose online status is
    /// hidden from the caller.
    pub(super) told: u32,
}

/// Stored message.
#[derive(ToSchema)]
pub(super) struct SendMessageResponse {
    /// Id that the server gave to the message.
    pub(super) mid: Mid,
    /// Number of the message: in the order of messages from the caller to this user, or in the
    /// order of the group.
    pub(super) seq: u64,
    /// Time at which the server accepted the message, in milliseconds since the Unix epoch.
    pub(super) at: u64,
    /// `true` if an earlier request with the same `cid` had stored the message. All other fields
    /// then repeat its reply.
    pub(super) dup: bool,
}

/// Devices of the caller.
#[derive(ToSchema)]
pub(super) struct DevicesResponse {
    /// All devices of the caller, at most 8.
    pub(super) devices: Vec<DeviceStatus>,
}

/// Device with its last activity and its position in the user's log.
#[derive(ToSchema)]
pub(super) struct DeviceStatus {
    /// Name of the device.
    pub(super) device: Device,
    /// Name of the device for people. Missing if no login has given one.
    #[schema(nullable = false)]
    pub(super) label: Option<DeviceLabel>,
    /// Time of the device's last activity, in milliseconds since the Unix epoch.
    pub(super) last_seen_ms: u64,
    /// Number of the newest log entry that the device has acknowledged.
    pub(super) acked_n: u64,
    /// Whether the device has an open connection.
    pub(super) connected: bool,
    /// Whether this is the device of this connection.
    pub(super) current: bool,
}

/// Key of the server for push subscriptions.
#[derive(ToSchema)]
pub(super) struct SubscribeResponse {
    /// Public key in base64url, for `applicationServerKey` of `PushManager.subscribe`. Missing if the
    /// server sends no notifications to browsers.
    #[schema(nullable = false)]
    pub(super) key: Option<String>,
}

/// Id of the created group.
#[derive(ToSchema)]
pub(super) struct CreateGroupResponse {
    /// Id of the group. `g:` and this id together name the group's conversation.
    pub(super) group: Group,
}

/// Group with its members.
#[derive(ToSchema)]
pub(super) struct GroupDetails {
    /// Id of the group.
    pub(super) group: Group,
    /// Title of the group.
    pub(super) title: String,
    /// Icon of the group, for example the address of a picture. Missing if the group has none.
    #[schema(nullable = false)]
    pub(super) icon: Option<String>,
    /// Status text of the group. Missing if the group has none.
    #[schema(nullable = false)]
    pub(super) status: Option<String>,
    /// Members who can post.
    pub(super) post: Posters,
    /// Whether users can join by a link.
    pub(super) link: bool,
    /// `true` if the group has had an end-to-end encrypted message. Missing otherwise.
    #[schema(nullable = false)]
    pub(super) encrypted: Option<bool>,
    /// Members of the group, longest-standing member first.
    pub(super) members: Vec<GroupMember>,
    /// Creation time of the group, in milliseconds since the Unix epoch.
    pub(super) created_at: u64,
    /// Number of members.
    pub(super) count: u64,
}

/// Member of a group.
#[derive(ToSchema)]
pub(super) struct GroupMember {
    /// User name of the member.
    pub(super) user: User,
    /// Role of the member in the group.
    pub(super) role: Role,
    /// Display name from the member's profile. Missing if the member has none, or if the profile
    /// could not be read in time.
    #[schema(nullable = false)]
    pub(super) name: Option<String>,
}

/// Link by which users can join a group. Empty after the end of a link.
#[derive(ToSchema)]
pub(super) struct GroupLinkResponse {
    /// Secret of the link. Everyone who knows it can join.
    #[schema(nullable = false)]
    pub(super) secret: Option<String>,
    /// Address with the secret, to share with other people. Missing if the operator has configured
    /// no address for links.
    #[schema(nullable = false)]
    pub(super) url: Option<String>,
}

/// Groups of the caller.
#[derive(ToSchema)]
pub(super) struct GroupsResponse {
    /// All groups that the caller is a member of.
    pub(super) groups: Vec<GroupSummary>,
}

/// Group with the caller's role.
#[derive(ToSchema)]
pub(super) struct GroupSummary {
    /// Id of the group.
    pub(super) group: Group,
    /// Title of the group.
    pub(super) title: String,
    /// Role of the caller in the group.
    pub(super) role: Role,
}

/// Delivery and read positions of all members of a group.
#[derive(ToSchema)]
pub(super) struct GroupReceiptsResponse {
    /// One entry for each member.
    pub(super) receipts: Vec<MemberReceipt>,
}

/// Delivery and read position of a group member.
#[derive(ToSchema)]
pub(super) struct MemberReceipt {
    /// User name of the member.
    pub(super) user: User,
    /// Highest `seq` such that all messages up to and including it have reached a device of the
    /// member.
    pub(super) delivered: u64,
    /// Highest `seq` such that the member has read all messages up to and including it.
    pub(super) read: u64,
}

/// Users blocked by the caller.
#[derive(ToSchema)]
pub(super) struct BlockedUsersResponse {
    /// Names of the blocked users, in alphabetical order.
    pub(super) users: Vec<User>,
}

/// Privacy settings of the caller.
#[derive(ToSchema)]
pub(super) struct SettingsResponse {
    /// Users who can see the caller's online status and last-seen time.
    pub(super) last_seen: SeenBy,
    /// Users who can add the caller to groups. Missing for `everyone`.
    #[schema(nullable = false)]
    pub(super) group_add: Option<AddedBy>,
    /// Whether other users learn that the caller has read their messages. Missing for `true`.
    #[schema(nullable = false)]
    pub(super) read_receipts: Option<bool>,
}

/// Profile of the caller.
#[derive(ToSchema)]
pub(super) struct ProfileResponse {
    /// Display name. Missing if the caller has none.
    #[schema(nullable = false)]
    pub(super) name: Option<String>,
    /// Description. Missing if the caller has none.
    #[schema(nullable = false)]
    pub(super) about: Option<String>,
    /// Avatar, for example the address of a picture. Missing if the caller has none.
    #[schema(nullable = false)]
    pub(super) avatar: Option<String>,
}

/// Online status of the requested users.
#[derive(ToSchema)]
pub(super) struct PresenceResponse {
    /// Status of each user, in the order of the request.
    pub(super) presence: Vec<UserPresence>,
}
