//! Presence frames: requests, replies and events about online status and typing.

use actors::ids::{Conversation, UserId};
use actors::packet::Presence;

use super::Error;
use super::encode::{Nullable, outgoing};
use super::field::{self, Field, incoming, optional};
use crate::protocol::schemas::{Conv, User};

/// Maximum number of users in one request.
const NAMED_MAX: usize = 100;

/// Request about online status, attention or typing.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum PresenceRequest {
    /// `watch`, and whether it asks for profile tags.
    Watch(Vec<UserId>, bool),
    /// `unwatch`
    Unwatch(Vec<UserId>),
    /// `typing`
    Typing(TypingRequest),
    /// `attention`
    Attention(bool),
    /// `signal.confirm`, with the id of the signal.
    ConfirmRing(u64),
}

incoming! {
    /// Users whose online status is requested.
    pub(super) struct WatchRequest {
        /// Names of the users, at most 100.
        #[schema(max_items = 100)]
        pub users: Vec<UserId> as Vec<User> = read_users,
        /// Whether this connection also gets `profile` events for the users that it watches from
        /// now on.
        pub profiles: Option<bool> = optional(field::flag),
    }

    /// Attention of the client.
    pub(super) struct AttentionRequest {
        /// Whether the user is actively using the client.
        pub attended: bool = field::flag,
    }

    /// Users whose online status is no longer needed.
    pub(super) struct UserListRequest {
        /// Names of the users, at most 100.
        #[schema(max_items = 100)]
        pub users: Vec<UserId> as Vec<User> = read_users,
    }

    /// Typing status of the user in a conversation.
    pub(crate) struct TypingRequest {
        /// Recipient: `u:<user>` or `g:<group>`.
        pub to: Conversation as Conv = field::conversation,
        /// `true` while the user is typing, `false` after that.
        pub on: bool = field::flag,
    }
}

fn read_users(field: Field<'_>) -> Result<Vec<UserId>, Error> {
    field.users(NAMED_MAX, || field.must_be("a list of at most 100 user names"))
}

outgoing! {
    /// Online status of the requested users.
    pub(super) struct PresenceResponse<'a> {
        /// Status of each user, in the order of the request.
        presence: Vec<UserPresence<'a>>,
    }

    /// Online status of a user, as the caller may see it.
    pub(super) struct UserPresence<'a> {
        /// Name of the user.
        user: &'a UserId as User,
        /// Whether the user has a connected, attended device.
        online: bool,
        /// Time at which the user was last online, in milliseconds since the Unix epoch, accurate
        /// to 30 seconds or a longer `heartbeat_ms`. `null` if hidden from the caller, or if the
        /// cluster knows no device.
        #[schema(required = true)]
        last_seen_ms: Nullable<u64> as Option<u64>,
    }

    /// Version of a watched user's profile.
    pub(super) struct ProfileVersion<'a> {
        /// Name of the user.
        pub user: &'a UserId as User,
        /// Opaque text that changes with the profile, as the caller may see it.
        pub tag: &'a str,
    }

    /// Typing status of another user in a conversation.
    pub(crate) struct TypingStatus {
        /// Conversation: `u:<from>` or `g:<group>`.
        pub conv: Conversation as Conv,
        /// User who is typing.
        pub from: UserId as User,
        /// `true` while the user is typing, `false` after that.
        pub on: bool,
    }
}

impl<'a> PresenceResponse<'a> {
    pub(super) fn new(rows: &'a [(UserId, Presence)]) -> Self {
        Self { presence: rows.iter().map(|(user, seen)| UserPresence::new(user, *seen)).collect() }
    }
}

impl<'a> UserPresence<'a> {
    pub(super) fn new(user: &'a UserId, Presence { online, last_seen }: Presence) -> Self {
        Self { user, online, last_seen_ms: Nullable(last_seen.map(|at| at.0)) }
    }
}
