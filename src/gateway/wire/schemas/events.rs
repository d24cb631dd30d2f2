//! Event schemas: content of the field `d` in the frames that a node sends without a request.

#![expect(dead_code, reason = "the types are only used for their schemas")]

use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

use crate::protocol::schemas::{Cid, Conv, Device, Kind, MessageBody, Mid, Posters, Role, User};

/// Online status of a user, as the caller may see it.
#[derive(ToSchema)]
pub(super) struct UserPresence {
    /// Name of the user.
    pub(super) user: User,
    /// Whether a device of the user is connected.
    pub(super) online: bool,
    /// Time at which a device of the user was last connected, in milliseconds since the Unix epoch,
    /// exact to 30 seconds. `null` if the time is unknown or hidden from the caller.
    #[schema(required = true)]
    pub(super) last_seen_ms: Option<u64>,
}

/// Server version, and limits of the connection.
#[derive(ToSchema)]
pub(super) struct ConnectionLimits {
    /// Name and version of the server software.
    pub(super) server: String,
    /// Name of the node that serves this connection.
    pub(super) node: String,
    /// Version of the WebSocket protocol: 1.
    pub(super) protocol: u64,
    /// Maximum time between two frames of the client, in milliseconds, unless `auth` requests
    /// another one. The server closes the connection after three times this time without a frame.
    pub(super) heartbeat_ms: u64,
    /// Time in which the client must authenticate, in milliseconds.
    pub(super) auth_deadline_ms: u64,
    /// Maximum size of a frame that the client sends, in bytes.
    pub(super) frame_bytes_max: u64,
    /// Maximum number of numbered events without acknowledgement. The server sends no further ones
    /// until the client sends `ack`.
    pub(super) window: u64,
    /// Current time of the node, in milliseconds since the Unix epoch.
    pub(super) server_time_ms: u64,
    /// Addresses of the nodes that are up, for later connections. The first one is the node that
    /// serves this connection.
    pub(super) nodes: Vec<String>,
}

/// End of the entries that were waiting when the client logged in.
#[derive(ToSchema)]
pub(super) struct CatchUpPosition {
    /// Number of the newest entry that the client has received.
    pub(super) n: u64,
}

/// Time of the node, and newest entry of the user's log.
#[derive(ToSchema)]
pub(super) struct PongStatus {
    /// Current time of the node, in milliseconds since the Unix epoch.
    pub(super) server_time_ms: u64,
    /// Number of the newest entry in the user's log.
    pub(super) head: u64,
}

/// Part of the user's account that has changed.
#[derive(ToSchema)]
pub(super) struct AccountChange {
    /// The part to request again.
    pub(super) what: AccountPart,
}

/// Part of an account of which clients keep a copy.
#[derive(ToSchema)]
#[schema(rename_all = "snake_case")]
pub(super) enum AccountPart {
    /// Request `profile`.
    Profile,
    /// Request `settings`.
    Settings,
    /// Request `blocked`.
    Blocked,
    /// Request `device.list`.
    Devices,
    /// Call `GET /v1/strangers`.
    Contacts,
}

/// Conversation that another device of the user has read.
#[derive(ToSchema)]
pub(super) struct ReadPosition {
    /// The conversation.
    pub(super) conv: Conv,
    /// Newest message read. Covers all earlier ones.
    pub(super) seq: u64,
}

/// No content.
#[derive(ToSchema)]
pub(super) struct NoContent {}

/// Typing status of another user in a conversation.
#[derive(ToSchema)]
pub(super) struct TypingStatus {
    /// Conversation in which the user types.
    pub(super) conv: Conv,
    /// Name of the user who types.
    pub(super) from: User,
    /// `true` while the user types, `false` when the user has stopped.
    pub(super) on: bool,
}

/// Nodes of the cluster.
#[derive(ToSchema)]
pub(super) struct ClusterNodes {
    /// Addresses of all nodes, also of those that are down at present.
    pub(super) urls: Vec<String>,
}

/// Announcement that the node ends its connections.
#[derive(ToSchema)]
pub(super) struct ShutdownNotice {
    /// Reason of the announcement. Always `drain`.
    pub(super) reason: String,
    /// Time to wait before the client reconnects, in milliseconds.
    pub(super) wait_ms: u64,
    /// Address of another node that accepts connections. Missing if none is known.
    #[schema(nullable = false)]
    pub(super) url: Option<String>,
}

/// Message that the user has received.
#[derive(ToSchema)]
pub(super) struct Message {
    /// Id of the message.
    pub(super) mid: Mid,
    /// Conversation that the message belongs to.
    pub(super) conv: Conv,
    /// User who sent the message.
    pub(super) from: User,
    /// Device that sent the message. `http` for messages sent over HTTP.
    pub(super) device: Device,
    /// Number of the message: in the order of messages from its sender to this user, or in the
    /// order of the group.
    pub(super) seq: u64,
    /// Time at which the server accepted the message, in milliseconds since the Unix epoch.
    pub(super) at: u64,
    /// Type of the body, such as `text`. Missing if the message is erased.
    #[schema(nullable = false)]
    pub(super) kind: Option<Kind>,
    /// Content of the message. Missing if the message is erased.
    #[schema(nullable = false)]
    pub(super) body: Option<MessageBody>,
    /// Id of the message that this message replies to. Missing if the message is no reply.
    #[schema(nullable = false)]
    pub(super) reply_to: Option<Mid>,
    /// Additional data of the sender's client. Missing if the sender added none.
    #[schema(value_type = Object, required = false)]
    pub(super) client: Option<Value>,
    /// Time after `at` at which the message disappears, in seconds. Missing if it does not.
    #[schema(nullable = false)]
    pub(super) ttl_s: Option<u32>,
    /// `true` if the message was erased, or has disappeared. Missing otherwise.
    #[schema(nullable = false)]
    pub(super) erased: Option<bool>,
}

/// Message that the user has sent from any device. The sending connection gets no `kind`, `body`,
/// `reply_to` and `client`.
#[derive(ToSchema)]
pub(super) struct SentMessage {
    /// Id of the message.
    pub(super) mid: Mid,
    /// Conversation that the message belongs to.
    pub(super) conv: Conv,
    /// Number of the message: in the order of messages from this user to the recipient, or in the
    /// order of the group.
    pub(super) seq: u64,
    /// Time at which the server accepted the message, in milliseconds since the Unix epoch.
    pub(super) at: u64,
    /// Id that the sending client gave to the message.
    pub(super) cid: Cid,
    /// Device that sent the message. `http` for messages sent over HTTP.
    pub(super) device: Device,
    /// Type of the body, such as `text`. Missing on the sending connection.
    #[schema(nullable = false)]
    pub(super) kind: Option<Kind>,
    /// Content of the message. Missing on the sending connection.
    #[schema(nullable = false)]
    pub(super) body: Option<MessageBody>,
    /// Id of the message that this message replies to. Missing on the sending connection, and if the
    /// message is no reply.
    #[schema(nullable = false)]
    pub(super) reply_to: Option<Mid>,
    /// Additional data of the sending client. Missing on the sending connection, and if the client
    /// added none.
    #[schema(value_type = Object, required = false)]
    pub(super) client: Option<Value>,
    /// Time after `at` at which the message disappears, in seconds. Missing on the sending device,
    /// and if the message does not disappear.
    #[schema(nullable = false)]
    pub(super) ttl_s: Option<u32>,
    /// `true` if the message was erased, or has disappeared. Missing otherwise.
    #[schema(nullable = false)]
    pub(super) erased: Option<bool>,
}

/// Delivery and read position of the user's messages in a conversation.
#[derive(ToSchema)]
pub(super) struct Receipt {
    /// Conversation that the positions belong to.
    pub(super) conv: Conv,
    /// User who received or read the messages. Missing in a group, where the positions cover all
    /// other members.
    #[schema(nullable = false)]
    pub(super) by: Option<User>,
    /// Highest `seq` such that the user's messages up to and including it are delivered. In a
    /// group: to all other members.
    pub(super) delivered: u64,
    /// Highest `seq` such that the user's messages up to and including it are read. In a group: by
    /// all other members.
    pub(super) read: u64,
    /// Time of the change, in milliseconds since the Unix epoch.
    pub(super) at: u64,
}

/// Message that was deleted before delivery.
#[derive(ToSchema)]
pub(super) struct ExpiredMessage {
    /// Conversation that the message belongs to.
    pub(super) conv: Conv,
    /// Id of the message. Only zeros for a received group message that the cluster has lost.
    pub(super) mid: Mid,
    /// Number of the message: in the order of messages from this user to the recipient, or in the
    /// order of the group.
    pub(super) seq: u64,
}

/// Signal of a device.
#[derive(ToSchema)]
pub(super) struct DeviceSignal {
    /// Conversation that the signal belongs to.
    pub(super) conv: Conv,
    /// User who has sent the signal.
    pub(super) from: User,
    /// Device that has sent the signal.
    pub(super) device: Device,
    /// Content.
    #[schema(max_length = 16384)]
    pub(super) body: String,
}

/// Message that was erased for everyone.
#[derive(ToSchema)]
pub(super) struct ErasedMessage {
    /// Conversation that the message belongs to.
    pub(super) conv: Conv,
    /// Id of the message.
    pub(super) mid: Mid,
    /// Number of the message: in the order of messages from its sender to its recipient, or in the
    /// order of the group.
    pub(super) seq: u64,
}

/// Declares `GroupChange`. Every variant begins with the same four fields.
macro_rules! group_changes {
    ($($(#[$attribute:meta])* $change:ident { $($fields:tt)* })*) => {
        /// Change of a group. The field `change` names the kind of change.
        #[derive(Serialize, ToSchema)]
        #[serde(tag = "change", rename_all = "snake_case")]
        pub(super) enum GroupChange {$(
            $(#[$attribute])*
            $change {
                /// Conversation of the group.
                #[schema(value_type = Conv)]
                conv: String,
                /// Number of the change in the order of the group, which also counts messages.
                seq: u64,
                /// Time of the change, in milliseconds since the Unix epoch.
                at: u64,
                /// Member who made the change.
                #[schema(value_type = User)]
                by: String,
                $($fields)*
            },
        )*}
    };
}

group_changes! {
    /// Creation of the group.
    #[schema(title = "GroupCreated")]
    Created {
        /// Title of the group.
        title: String,
        /// Names of all members.
        #[schema(value_type = Vec<User>)]
        users: Vec<String>,
    }
    /// New title, icon, status text or permission to post. Values that the admin did not set are missing.
    #[schema(title = "GroupUpdated")]
    Updated {
        /// New title of the group.
        #[schema(nullable = false)]
        title: Option<String>,
        /// New icon of the group. Empty if the icon was removed.
        #[schema(nullable = false)]
        icon: Option<String>,
        /// New status text of the group. Empty if the status text was removed.
        #[schema(nullable = false)]
        status: Option<String>,
        /// Members who can post.
        #[schema(nullable = false, value_type = Option<Posters>)]
        post: Option<String>,
    }
    /// New members. A user who joined by the group's link is `by` and the only one of `users`.
    #[schema(title = "GroupMembersAdded")]
    Added {
        /// Title of the group.
        title: String,
        /// Names of the new members.
        #[schema(value_type = Vec<User>)]
        users: Vec<String>,
    }
    /// Removal of members by an admin.
    #[schema(title = "GroupMembersRemoved")]
    Removed {
        /// Names of the removed members.
        #[schema(value_type = Vec<User>)]
        users: Vec<String>,
    }
    /// Departure of the member `by`.
    #[schema(title = "GroupMemberLeft")]
    Left {}
    /// New role of a member. If a group loses its last admin, another member becomes admin; `by` then
    /// names that member.
    #[schema(title = "GroupRoleChanged")]
    Role {
        /// User name of the member.
        #[schema(value_type = User)]
        user: String,
        /// New role of the member.
        #[schema(value_type = Role)]
        role: String,
    }
}
