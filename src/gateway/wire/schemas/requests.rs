//! Request schemas: content of the field `d` in the frames that a client sends.

#![expect(dead_code, reason = "the types are only used for their schemas")]

use serde_json::Value;
use utoipa::ToSchema;

use crate::protocol::schemas::{
    AddedBy, Cid, Conv, Device, Group, Kind, MessageBody, Mid, Posters, Role, SeenBy, Title, User,
};

/// Empty object: the request has no parameters.
#[derive(ToSchema)]
pub(super) struct EmptyRequest {}

/// Access token, device name and position of a client that logs in.
#[derive(ToSchema)]
pub(super) struct AuthRequest {
    /// Access token from `/v1/register`, `/v1/login` or the operator's external issuer.
    pub(super) token: String,
    /// Name of the client's device. Each device of a user needs its own name.
    pub(super) device: Device,
    /// Position up to which the client has stored the log. Without a position, delivery continues
    /// after the last entry that this device has acknowledged.
    pub(super) resume: Option<LogPosition>,
    /// Maximum time between two frames of the client, in milliseconds. Replaces the value from the
    /// event `hello`.
    #[schema(minimum = 1_000, maximum = 300_000)]
    pub(super) heartbeat_ms: Option<u64>,
}

/// Position in the user's log.
#[derive(ToSchema)]
pub(super) struct LogPosition {
    /// Number of the newest entry that the client has stored. Acknowledges all entries up to and
    /// including this number.
    pub(super) n: u64,
    /// Epoch of the log that `n` belongs to, from the reply to `auth`. An unknown epoch starts
    /// delivery again with the oldest stored entry.
    pub(super) epoch: String,
}

/// Message to send.
#[derive(ToSchema)]
pub(super) struct SendMessageRequest {
    /// Recipient: `u:<user>` for a user, `g:<group>` for a group.
    pub(super) to: Conv,
    /// Id that makes a retry safe. Each message of a user needs its own id.
    pub(super) cid: Cid,
    /// Type of the body, such as `text`, which is the default.
    pub(super) kind: Option<Kind>,
    /// Content of the message.
    pub(super) body: MessageBody,
    /// Id of the message that this message replies to.
    pub(super) reply_to: Option<Mid>,
    /// Additional data of the client, which the server delivers unchanged: a JSON object of at most
    /// 1 KiB and 16 levels, without repeated keys.
    #[schema(value_type = Option<Object>)]
    pub(super) client: Option<Value>,
    /// Time after which the message disappears for everyone, in seconds.
    #[schema(minimum = 5, maximum = 2_592_000)]
    pub(super) ttl_s: Option<u32>,
    /// Whether sleeping devices of the recipient get a push notification at once.
    pub(super) urgent: Option<bool>,
}

/// Signal to send.
#[derive(ToSchema)]
pub(super) struct SignalRequest {
    /// Recipient: `u:<user>` for a user, `g:<group>` for the other members of a group.
    pub(super) to: Conv,
    /// Content, which the server does not interpret: at most 16 KiB.
    #[schema(max_length = 16384)]
    pub(super) body: String,
    /// Whether sleeping devices get a push notification at once.
    pub(super) urgent: Option<bool>,
}

/// Message to erase for everyone.
#[derive(ToSchema)]
pub(super) struct EraseMessageRequest {
    /// Conversation that the message belongs to.
    pub(super) conv: Conv,
    /// Id of the message.
    pub(super) mid: Mid,
}

/// Position up to which the client has stored the log.
#[derive(ToSchema)]
pub(super) struct AckRequest {
    /// Number of the newest entry that the client has stored.
    pub(super) n: u64,
}

/// Optional acknowledgement.
#[derive(ToSchema)]
pub(super) struct PingRequest {
    /// Number of the newest entry that the client has stored. Has the same effect as `ack`.
    pub(super) n: Option<u64>,
}

/// Range of log entries to send again.
#[derive(ToSchema)]
pub(super) struct PullRequest {
    /// Number of the entry before the first requested entry; 0 for the start of the log.
    pub(super) after: u64,
    /// Maximum number of entries, 1 to 256. Default: 256.
    #[schema(minimum = 1, maximum = 256)]
    pub(super) limit: Option<u16>,
}

/// Position up to which the user has read a conversation.
#[derive(ToSchema)]
pub(super) struct MarkReadRequest {
    /// Conversation that the user has read.
    pub(super) conv: Conv,
    /// `seq` of the newest message that the user has read.
    pub(super) seq: u64,
}

/// Device to remove.
#[derive(ToSchema)]
pub(super) struct RemoveDeviceRequest {
    /// Name of the device.
    pub(super) device: Device,
}

/// Push subscription of the client's browser.
#[derive(ToSchema)]
pub(super) struct SubscribeRequest {
    /// JSON text of the browser's `PushSubscription`: at most 2 KiB. An empty string ends the
    /// subscription. Without this field, the request changes nothing.
    #[schema(max_length = 2048)]
    pub(super) subscription: Option<String>,
}

/// Title, members and `cid` of a new group.
#[derive(ToSchema)]
pub(super) struct CreateGroupRequest {
    /// Title of the group.
    pub(super) title: Title,
    /// Initial members besides the caller, who always becomes a member. A group has at most 1,024
    /// members.
    #[schema(max_items = 1024)]
    pub(super) members: Option<Vec<User>>,
    /// Id that makes a retry safe. Each group of a user needs its own id.
    pub(super) cid: Cid,
}

/// Group that the request is about.
#[derive(ToSchema)]
pub(super) struct GroupReference {
    /// Id of the group.
    pub(super) group: Group,
}

/// New values for a group. At least one of `title`, `icon`, `status` and `post` is required; missing
/// fields keep their value.
#[derive(ToSchema)]
pub(super) struct UpdateGroupRequest {
    /// Id of the group.
    pub(super) group: Group,
    /// New title of the group.
    pub(super) title: Option<Title>,
    /// New icon, for example the address of a picture: at most 1,024 bytes. An empty string removes
    /// the icon.
    #[schema(max_length = 1024)]
    pub(super) icon: Option<String>,
    /// New status text: at most 1,024 bytes. An empty string removes the status text.
    #[schema(max_length = 1024)]
    pub(super) status: Option<String>,
    /// Members who can post.
    pub(super) post: Option<Posters>,
}

/// Group whose link is created or ended.
#[derive(ToSchema)]
pub(super) struct GroupLinkRequest {
    /// Id of the group.
    pub(super) group: Group,
    /// `true` to create a link, `false` to end it.
    pub(super) on: bool,
}

/// Secret of a group's link.
#[derive(ToSchema)]
pub(super) struct JoinGroupRequest {
    /// Secret of the link.
    pub(super) secret: String,
}

/// Users to add to a group, or to remove from a group.
#[derive(ToSchema)]
pub(super) struct GroupMembersRequest {
    /// Id of the group.
    pub(super) group: Group,
    /// Names of the users, 1 to 1,024.
    #[schema(min_items = 1, max_items = 1024)]
    pub(super) users: Vec<User>,
}

/// New role of a group member.
#[derive(ToSchema)]
pub(super) struct SetMemberRoleRequest {
    /// Id of the group.
    pub(super) group: Group,
    /// User name of the member.
    pub(super) user: User,
    /// New role: `admin` or `member`.
    pub(super) role: Role,
}

/// Group whose delivery and read positions are requested.
#[derive(ToSchema)]
pub(super) struct GroupReceiptsRequest {
    /// Conversation of the group: `g:<group>`.
    pub(super) conv: Conv,
    /// Number of a message. Has no effect: the reply always has the positions of all members.
    pub(super) seq: Option<u64>,
}

/// Users whose online status is requested, or no longer needed.
#[derive(ToSchema)]
pub(super) struct UserListRequest {
    /// Names of the users, at most 100.
    #[schema(max_items = 100)]
    pub(super) users: Vec<User>,
}

/// User that the request is about.
#[derive(ToSchema)]
pub(super) struct UserReference {
    /// Name of the user.
    pub(super) user: User,
}

/// New privacy settings. An empty object changes nothing.
#[derive(ToSchema)]
pub(super) struct SettingsRequest {
    /// Users who can see the caller's online status and last-seen time.
    pub(super) last_seen: Option<SeenBy>,
    /// Users who can add the caller to groups.
    pub(super) group_add: Option<AddedBy>,
    /// Whether other users learn that the caller has read their messages.
    pub(super) read_receipts: Option<bool>,
}

/// New profile values. Missing fields keep their value; an empty object changes nothing.
#[derive(ToSchema)]
pub(super) struct ProfileRequest {
    /// Display name: at most 128 bytes, not blank. An empty string removes the display name.
    #[schema(max_length = 128)]
    pub(super) name: Option<String>,
    /// Description: at most 512 bytes. An empty string removes the description.
    #[schema(max_length = 512)]
    pub(super) about: Option<String>,
    /// Avatar, for example the address of a picture: at most 1 KiB. The server does not interpret
    /// the value. An empty string removes the avatar.
    #[schema(max_length = 1024)]
    pub(super) avatar: Option<String>,
}

/// Typing status of the user in a conversation.
#[derive(ToSchema)]
pub(super) struct TypingRequest {
    /// Recipient: `u:<user>` for a user, `g:<group>` for a group.
    pub(super) to: Conv,
    /// `true` while the user types, `false` when the user has stopped.
    pub(super) on: bool,
}
