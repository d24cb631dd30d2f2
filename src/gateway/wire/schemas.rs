//! AsyncAPI schemas: all requests, replies and events of the WebSocket protocol.
//!
//! Owns      the tables `OPS` and `EVENTS`. The types below `schemas/` only carry a schema.
//! Promises  schemas and frames agree: the tests check each frame that a node sends.
//! Never     encodes or decodes a frame. `events`, `group`, `people`, `presence` and `request` do.
//! Fails by  nothing.
//!
//! A new request needs a row in `OPS`, and types in `requests` and `replies`. A new event needs a
//! row in `EVENTS`, and a type in `events`.

mod events;
mod replies;
mod requests;

use serde_json::{Value, json};
use utoipa::ToSchema;
use utoipa::openapi::RefOr;
use utoipa::openapi::schema::Schema;

use crate::protocol::codes::Code::{
    self, Blocked, Conflict, Forbidden, Gone, MailboxFull, NotFound, TooLarge, Unauthenticated,
    Unavailable,
};
use events::{
    AccountChange, CatchUpPosition, ClusterNodes, ConnectionLimits, DeviceSignal, ErasedMessage,
    ExpiredMessage, GroupChange, Message, NoContent, PongStatus, ReadPosition, Receipt,
    SentMessage, ShutdownNotice, TypingStatus, UserPresence,
};
use replies::{
    AuthResponse, BlockedUsersResponse, CreateGroupResponse, DevicesResponse, EmptyResponse,
    GroupDetails, GroupLinkResponse, GroupReceiptsResponse, GroupsResponse, PresenceResponse,
    ProfileResponse, SendMessageResponse, SettingsResponse, SignalResponse, SubscribeResponse,
};
use requests::{
    AckRequest, AuthRequest, CreateGroupRequest, EmptyRequest, EraseMessageRequest,
    GroupLinkRequest, GroupMembersRequest, GroupReceiptsRequest, GroupReference, JoinGroupRequest,
    MarkReadRequest, PingRequest, ProfileRequest, PullRequest, RemoveDeviceRequest,
    SendMessageRequest, SetMemberRoleRequest, SettingsRequest, SignalRequest, SubscribeRequest,
    TypingRequest, UpdateGroupRequest, UserListRequest, UserReference,
};

/// Schema of a type, for the AsyncAPI document.
#[derive(Clone, Copy)]
pub(crate) struct Shape {
    /// Returns the name of the schema.
    pub name: fn() -> String,
    /// Adds the schema, and all schemas that it refers to, to a list.
    pub collect: fn(&mut Vec<(String, RefOr<Schema>)>),
}

/// Request that a client can send.
pub(crate) struct Op {
    /// Field `op` of the frame.
    pub name: &'static str,
    /// Description in Markdown. The first paragraph is the summary.
    pub text: &'static str,
    /// Possible error codes besides those of every request.
    pub errors: &'static [Code],
    /// Schema of the field `d` of the request.
    pub d: Shape,
    /// Schema of the field `ok` of the reply.
    pub ok: Shape,
    /// Returns an example of the field `d`.
    pub example: fn() -> Value,
}

/// Event that a node sends without a request.
pub(crate) struct Event {
    /// Field `ev` of the frame.
    pub name: &'static str,
    /// Description in Markdown. The first paragraph is the summary.
    pub text: &'static str,
    /// Whether the frame has a number `n`.
    pub numbered: bool,
    /// Schema of the field `d`.
    pub d: Shape,
}

const fn shape<T: ToSchema>() -> Shape {
    Shape {
        name: || T::name().into_owned(),
        collect: |all| {
            all.push((T::name().into_owned(), T::schema()));
            T::schemas(all);
        },
    }
}

const fn op<D: ToSchema, A: ToSchema>(
    name: &'static str,
    text: &'static str,
    errors: &'static [Code],
    example: fn() -> Value,
) -> Op {
    Op { name, text, errors, d: shape::<D>(), ok: shape::<A>(), example }
}

const fn event<D: ToSchema>(name: &'static str, text: &'static str) -> Event {
    Event { name, text, numbered: false, d: shape::<D>() }
}

const fn numbered<D: ToSchema>(name: &'static str, text: &'static str) -> Event {
    Event { name, text, numbered: true, d: shape::<D>() }
}

/// Error codes that every request can get. `Unauthenticated` only before `auth`.
pub(crate) const COMMON_ERRORS: [Code; 3] =
    [Code::BadRequest, Code::RateLimited, Code::Unauthenticated];

/// All requests. `tests/cluster/connections/api_documents.rs` sends the examples as user `alice`, who has a second
/// device `tablet` and one message from `bob`. The user `carol` exists, too.
pub(crate) const OPS: &[Op] = &[
    op::<AuthRequest, AuthResponse>(
        "auth",
        "Authenticates the connection. Every client sends this request first.\n\n\
         After the reply, the server sends the log entries that the client lacks, and then the event `caught_up`. \
         A refused login closes the connection. \
         On an authenticated connection, this request with a newer token of the same user and device extends the \
         life of the connection to the end of that token. \
         A user can have 8 devices and a limited number of connections; further ones fail with `forbidden`. \
         A further device replaces one that was silent for 7 days. \
         After the refusal of a device, the connection stays open for a second. \
         In this time, the client can send `device.list` and `device.remove`, and then `auth` again.",
        &[Unauthenticated, Forbidden, Gone, Unavailable],
        || json!({"token": "eyJhbGciOi…", "device": "phone"}),
    ),
    op::<SendMessageRequest, SendMessageResponse>(
        "send",
        "Sends a message to a user or a group.\n\n\
         The reply arrives after a majority of replicas has the message on disk. \
         Without a reply, send the request again with the same `cid`: within 30 days, a retry returns the first reply \
         and sends nothing. \
         The same `cid` with another `to`, `kind` or `body` fails with `conflict`.\n\n\
         After an error with `retry: true`, the server also refuses later messages to the same conversation. \
         Send the refused messages again in their order, after `retry_after_ms`.",
        &[NotFound, Forbidden, Blocked, Conflict, MailboxFull, TooLarge, Gone, Unavailable],
        || json!({"to": "u:bob", "cid": "s-1", "kind": "text", "body": "hi", "client": {"draft": 7}}),
    ),
    op::<AckRequest, EmptyResponse>(
        "ack",
        "Acknowledges all log entries up to and including `n`.\n\n\
         Acknowledge an entry after the client has stored it. \
         The server sends entries without acknowledgement again at the next login. \
         A lower `n` than before has no effect. An `n` that the server has not sent yet fails with `bad_request`. \
         Clients usually omit the `id` and get no reply.",
        &[],
        || json!({"n": 1}),
    ),
    op::<PingRequest, EmptyResponse>(
        "ping",
        "Keeps the connection open. The server also sends the event `pong`.\n\n\
         Send this request if the client has sent no other frame for `heartbeat_ms` (see the reply to `auth`). \
         The server sends a WebSocket ping to silent clients; its pong keeps the connection open, too. \
         With `n`, the request also acknowledges log entries, like `ack`.",
        &[],
        || json!({"n": 1}),
    ),
    op::<PullRequest, EmptyResponse>(
        "pull",
        "Requests log entries again. The server sends the entries as events, and then the reply.\n\n\
         Use this request if a gap between the numbers `n` of received events lasts for half a second.",
        &[Unavailable],
        || json!({"after": 0, "limit": 10}),
    ),
    op::<MarkReadRequest, EmptyResponse>(
        "read",
        "Marks the messages of a conversation as read, up to and including `seq`.\n\n\
         The senders get the event `receipt`. \
         A lower `seq` than before has no effect. A `seq` above the newest message stands for the newest message.",
        &[],
        || json!({"conv": "u:bob", "seq": 1}),
    ),
    op::<EraseMessageRequest, EmptyResponse>(
        "erase",
        "Erases a message for everyone.\n\n\
         All copies lose `kind`, `body`, `reply_to` and `client`, and have `erased` instead. \
         Connected devices get the event `erased`. \
         Authors can erase a message for a limited time, 48 hours by default, and admins all messages of their \
         group; other requests fail with `forbidden`. \
         A repeated request has no effect.",
        &[NotFound, Forbidden, Gone, Unavailable],
        || json!({"conv": "u:bob", "mid": "01ARZ3NDEKTSV4RRFFQ69G5FAV"}),
    ),
    op::<EmptyRequest, DevicesResponse>(
        "device.list",
        "Lists the caller's devices.",
        &[Gone, Unavailable],
        || json!({}),
    ),
    op::<RemoveDeviceRequest, EmptyResponse>(
        "device.remove",
        "Removes a device of the caller, and closes its connection with code 4304.\n\n\
         This also revokes the access tokens that only this device uses. \
         The device can connect again after a new login. \
         An unknown device fails with `not_found`.",
        &[NotFound, Gone, Unavailable],
        || json!({"device": "tablet"}),
    ),
    op::<SubscribeRequest, SubscribeResponse>(
        "device.push",
        "Stores the push subscription of this device, a browser, and returns the server's key for subscriptions.\n\n\
         The browser then gets a notification for new messages while no page is open. \
         First request the key without `subscription`. \
         The subscription ends with the login of the device, and when the push service does not know it any more. \
         A push service that the operator does not permit fails with `bad_request`.",
        &[Forbidden, TooLarge, Gone, Unavailable],
        || json!({"subscription": ""}),
    ),
    op::<CreateGroupRequest, CreateGroupResponse>(
        "group.create",
        "Creates a group. The caller becomes its admin.\n\n\
         A retry with the same `cid`, title and members returns the same group. \
         The same `cid` with another title or other members fails with `conflict`. \
         An unknown member fails with `not_found`, and no group is created. \
         A member whom the caller may not add fails with `blocked` or `forbidden`. \
         All members get the event `group`.",
        &[NotFound, Forbidden, Blocked, Conflict, TooLarge, Gone, Unavailable],
        || json!({"title": "Holidays", "members": ["bob"], "cid": "holidays"}),
    ),
    op::<GroupReference, GroupDetails>(
        "group.info",
        "Returns a group and its members. Only for members.",
        &[NotFound, Forbidden, Unavailable],
        || json!({"group": "XEQFQBPNY8S2KN2NMB33Y7"}),
    ),
    op::<EmptyRequest, GroupsResponse>(
        "group.list",
        "Lists the groups that the caller is a member of.\n\n\
         A change of a group appears here a moment after the reply to the request that made the change.",
        &[Gone, Unavailable],
        || json!({}),
    ),
    op::<UpdateGroupRequest, EmptyResponse>(
        "group.update",
        "Changes the title, icon or status text of a group, or the members who can post. Only for admins.\n\n\
         Missing fields keep their value. A repeated request changes nothing.",
        &[NotFound, Forbidden, TooLarge, Unavailable],
        || json!({"group": "XEQFQBPNY8S2KN2NMB33Y7", "title": "Holidays!", "status": "packing"}),
    ),
    op::<GroupLinkRequest, GroupLinkResponse>(
        "group.link",
        "Creates a link by which users can join a group, or ends it. Only for admins.\n\n\
         A new link ends the previous one. \
         Everyone who knows the secret can join, without an admin. \
         The server stores only a hash: no request returns the secret again.",
        &[NotFound, Forbidden, Unavailable],
        || json!({"group": "XEQFQBPNY8S2KN2NMB33Y7", "on": true}),
    ),
    op::<JoinGroupRequest, CreateGroupResponse>(
        "group.join",
        "Joins a group by the secret of its link.\n\n\
         Members get the same reply, and nothing changes. \
         A secret that is unknown, replaced or ended fails with `not_found`. \
         A user whom an admin has removed since the link was created fails with `forbidden`. \
         A full group fails with `too_large`.",
        &[NotFound, Forbidden, TooLarge, Unavailable],
        || json!({"secret": "XEQFQBPNY8S2KN2NMB33Y75M3Q9ZK2V7T0C4W8XJ6RAB1DNE"}),
    ),
    op::<GroupMembersRequest, EmptyResponse>(
        "group.add",
        "Adds users to a group. Only for admins.\n\n\
         Adding a member again has no effect. \
         If one of the users does not exist, the request fails with `not_found` and adds no user. \
         A user whom the caller may not add fails with `blocked` or `forbidden`. \
         A group has at most 1,024 members (`too_large`).",
        &[NotFound, Forbidden, Blocked, TooLarge, Gone, Unavailable],
        || json!({"group": "XEQFQBPNY8S2KN2NMB33Y7", "users": ["carol"]}),
    ),
    op::<SetMemberRoleRequest, EmptyResponse>(
        "group.role",
        "Sets the role of a group member. Only for admins.\n\n\
         A user who is not a member fails with `not_found`. \
         A group needs an admin: removing the role from the last admin fails with `conflict`.",
        &[NotFound, Forbidden, Conflict, TooLarge, Unavailable],
        || json!({"group": "XEQFQBPNY8S2KN2NMB33Y7", "user": "bob", "role": "admin"}),
    ),
    op::<GroupMembersRequest, EmptyResponse>(
        "group.remove",
        "Removes users from a group. Only for admins; every member may remove itself.\n\n\
         Removing a user who is not a member has no effect. \
         If no admin remains, the longest-standing member becomes admin.",
        &[NotFound, Forbidden, TooLarge, Unavailable],
        || json!({"group": "XEQFQBPNY8S2KN2NMB33Y7", "users": ["carol"]}),
    ),
    op::<GroupReceiptsRequest, GroupReceiptsResponse>(
        "receipts",
        "Returns the delivery and read positions of all members of a group. Only for members.\n\n\
         The positions of a new member start at the `seq` of the event that added the member. \
         They do not mean that the member has read earlier messages.",
        &[NotFound, Forbidden, Unavailable],
        || json!({"conv": "g:XEQFQBPNY8S2KN2NMB33Y7"}),
    ),
    op::<GroupReference, EmptyResponse>(
        "group.leave",
        "Removes the caller from a group.\n\n\
         If no admin remains, the longest-standing member becomes admin. \
         A repeated request fails with `forbidden`, because the caller is not a member any more.",
        &[NotFound, Forbidden, Unavailable],
        || json!({"group": "XEQFQBPNY8S2KN2NMB33Y7"}),
    ),
    op::<UserListRequest, PresenceResponse>(
        "watch",
        "Subscribes to the online status of users, and returns their current status.\n\n\
         The server reports changes by the event `presence` for 10 minutes. \
         Repeat the request to renew the subscription, also after a new login. \
         If one of the users does not exist, the request fails with `not_found` and subscribes to no user. \
         A connection can watch 1,000 users (`too_large`), and 10,000 connections can watch one user (`rate_limited`).",
        &[NotFound, TooLarge, Unavailable],
        || json!({"users": ["bob", "carol"]}),
    ),
    op::<UserListRequest, EmptyResponse>(
        "unwatch",
        "Ends subscriptions to the online status of users.\n\n\
         Users without a subscription are ignored.",
        &[],
        || json!({"users": ["bob"]}),
    ),
    op::<TypingRequest, EmptyResponse>(
        "typing",
        "Reports that the user types a message, or has stopped.\n\n\
         Connected recipients get the event `typing`; the server stores nothing. \
         Repeat the request every few seconds while the user types. \
         Ten requests are possible at once, then two per second (`rate_limited`). \
         The request also succeeds if the recipient does not exist.",
        &[],
        || json!({"to": "u:bob", "on": true}),
    ),
    op::<UserReference, EmptyResponse>(
        "block",
        "Blocks a user.\n\n\
         One-to-one messages of a blocked user to the caller fail with `blocked`, and the blocked user sees the \
         caller as offline. The blocked user cannot add the caller to groups. \
         Messages in common groups still arrive, but cause no notification. \
         Blocking a user again has no effect. A user can block 1,000 others (`too_large`).",
        &[NotFound, TooLarge, Gone, Unavailable],
        || json!({"user": "carol"}),
    ),
    op::<SignalRequest, SignalResponse>(
        "signal",
        "Sends a short message to the connected devices of a user, or of the other members of a group.\n\n\
         Use signals to set up calls, and for live features. The server never stores them. \
         The sending device does not receive its own signal. \
         A connection can send 200 signals at once, then 50 per second (`rate_limited`); one to a group counts as 50.",
        &[NotFound, Forbidden, Blocked, TooLarge, Gone, Unavailable],
        || json!({"to": "u:bob", "body": "offer"}),
    ),
    op::<UserReference, EmptyResponse>(
        "unblock",
        "Unblocks a user.\n\n\
         The server does not deliver messages that it refused in the meantime. \
         Unblocking a user who is not blocked has no effect.",
        &[Gone, Unavailable],
        || json!({"user": "carol"}),
    ),
    op::<EmptyRequest, BlockedUsersResponse>(
        "blocked",
        "Lists the users blocked by the caller.",
        &[Gone, Unavailable],
        || json!({}),
    ),
    op::<SettingsRequest, SettingsResponse>(
        "settings",
        "Returns the caller's privacy settings, and changes the fields that the request has.\n\n\
         Ten changes are possible at once, then one per second (`rate_limited`).",
        &[Gone, Unavailable],
        || json!({"last_seen": "everyone"}),
    ),
    op::<ProfileRequest, ProfileResponse>(
        "profile",
        "Returns the caller's profile, and changes the fields that the request has.\n\n\
         An empty string removes a value. \
         Other users may see the previous display name for half a minute.",
        &[TooLarge, Gone, Unavailable],
        || json!({"name": "Alice", "about": "at sea"}),
    ),
];

/// All events.
pub(crate) const EVENTS: &[Event] = &[
    event::<ConnectionLimits>(
        "hello",
        "Greets the client with the limits of the connection. First frame of every connection.",
    ),
    event::<CatchUpPosition>(
        "caught_up",
        "Reports that the client has received all entries that were waiting at login.",
    ),
    event::<PongStatus>("pong", "Answers the request `ping`."),
    event::<UserPresence>(
        "presence",
        "Reports a change in the online status of a watched user.\n\n\
         The request `watch` subscribes to these events.",
    ),
    event::<TypingStatus>(
        "typing",
        "Reports that another user types a message, or has stopped.\n\n\
         Without a new event for 10 seconds, assume that the user has stopped.",
    ),
    event::<DeviceSignal>(
        "signal",
        "Delivers a signal of another user or of another device of the user.\n\n\
         Signals are not stored: a device without a connection gets none.",
    ),
    event::<AccountChange>(
        "changed",
        "Reports that a device of the user has changed the account.\n\n\
         Request the named part again.",
    ),
    event::<ClusterNodes>(
        "nodes",
        "Reports that nodes were added to the cluster or removed from it.\n\n\
         Store the addresses for later connections.",
    ),
    event::<ShutdownNotice>(
        "goaway",
        "Announces that the node shuts down, or cannot serve its clients well.\n\n\
         Reconnect after `wait_ms`, preferably to `url`. \
         The server then closes the connection with code 4001.",
    ),
    numbered::<Message>("message", "Delivers a message to the user."),
    numbered::<SentMessage>(
        "sent",
        "Reports a message that the user has sent from any device.\n\n\
         The user's other devices learn the content from this event.",
    ),
    numbered::<Receipt>(
        "receipt",
        "Reports how far the user's messages in a conversation are delivered and read.\n\n\
         Positions never decrease. One event can combine several changes.",
    ),
    numbered::<ReadPosition>(
        "read",
        "Reports that another device of the user has read a conversation.",
    ),
    numbered::<NoContent>(
        "none",
        "Takes the place of an event that is not for this device, so that the numbers have no gap.",
    ),
    numbered::<GroupChange>(
        "group",
        "Reports a change of a group to its members, in the same order as the messages of the group.\n\n\
         For a new member, the first event is the one that added the member. \
         A member who leaves or is removed gets that event last.",
    ),
    numbered::<ErasedMessage>(
        "erased",
        "Reports that a message was erased for everyone, or has disappeared.\n\n\
         Delete the stored content of the message.",
    ),
    numbered::<ExpiredMessage>(
        "expired",
        "Reports that a message of the user was deleted before delivery.\n\n\
         The server deletes a message that no device of the recipient has received within the storage time, by \
         default 30 days.",
    ),
];

/// Error of a refused request.
#[expect(dead_code, reason = "the type is only used for its schema")]
#[derive(ToSchema)]
pub(crate) struct RequestError {
    /// Machine-readable reason.
    code: Code,
    /// Explanation for developers. With the code `bad_request`, the text begins with the name of the
    /// wrong field.
    message: String,
    /// Whether the same request can succeed later.
    retry: bool,
    /// Time to wait before a retry, in milliseconds. Missing if no time is known.
    #[schema(nullable = false)]
    retry_after_ms: Option<u64>,
    /// Name of the limit that was reached, such as `stored_bytes`. Missing in other errors.
    #[schema(nullable = false)]
    limit: Option<String>,
}

/// Schema of the field `err` of a reply.
pub(crate) const REFUSED: Shape = shape::<RequestError>();
