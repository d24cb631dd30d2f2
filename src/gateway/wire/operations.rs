//! Operations: the table of all requests, from which come their decoding and their AsyncAPI
//! description.
//!
//! A new request needs a row in [`OPS`], and its types in the file of its subject.

use std::sync::LazyLock;

use actors::ids::Number;
use actors::message::group::Call;
use serde_json::{Value, json};
use utoipa::ToSchema;

use super::Error;
use super::delivery::{AckRequest, PingRequest, PullRequest};
use super::devices::{DevicesResponse, RemoveDeviceRequest, SubscribeRequest, SubscribeResponse};
use super::events::EmptyResponse;
use super::field::{Field, Incoming, incoming};
use super::group_replies::{
    CreateGroupResponse, GroupDetails, GroupLinkResponse, GroupReceiptsResponse, GroupsResponse,
};
use super::group_requests::{
    self, CreateGroupRequest, GroupLinkRequest, GroupMembersRequest, GroupReceiptsRequest,
    GroupReference, GroupRequest, JoinGroupRequest, SetMemberRoleRequest, UpdateGroupRequest,
};
use super::login::{AuthResponse, Login};
use super::messages::{
    self, EraseMessageRequest, MarkReadRequest, SendMessageRequest, SendMessageResponse,
};
use super::people::{
    self, BlockedUsersResponse, PeopleRequest, ProfileRequest, ProfileResponse, SettingsRequest,
    SettingsResponse, UserReference,
};
use super::presence::{
    AttentionRequest, PresenceRequest, PresenceResponse, TypingRequest, UserListRequest,
    WatchRequest,
};
use super::request::Request;
use super::shape::{Shape, shape};
use super::signal::{ConfirmSignalRequest, SignalRequest, SignalResponse};
use crate::protocol::codes::Code::{
    self, Blocked, Conflict, Forbidden, Gone, MailboxFull, NotFound, TooLarge, Unauthenticated,
    Unavailable,
};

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
    /// Decodes the field `d`.
    pub(super) decode: Box<Decoder>,
}

type Decoder = dyn Fn(Field<'_>) -> Result<Request, Error> + Send + Sync;

incoming! {
    /// Empty object: the request has no parameters.
    pub(super) struct EmptyRequest {}
}

/// Returns the row of a request with the content `D` and the reply `A`. `into` turns the content
/// into the command for the connection.
fn op<D: Incoming + ToSchema + 'static, A: ToSchema>(
    name: &'static str,
    text: &'static str,
    errors: &'static [Code],
    example: fn() -> Value,
    into: fn(D) -> Result<Request, Error>,
) -> Op {
    op_with_decoder::<D, A>(name, text, errors, example, move |d| into(D::read(d)?))
}

fn op_with_decoder<D: ToSchema, A: ToSchema>(
    name: &'static str,
    text: &'static str,
    errors: &'static [Code],
    example: fn() -> Value,
    decode: impl Fn(Field<'_>) -> Result<Request, Error> + Send + Sync + 'static,
) -> Op {
    Op { name, text, errors, d: shape::<D>(), ok: shape::<A>(), example, decode: Box::new(decode) }
}

/// Error codes that every request can get. `Unauthenticated` only before `auth`.
pub(crate) const COMMON_ERRORS: [Code; 3] =
    [Code::BadRequest, Code::RateLimited, Code::Unauthenticated];

/// All requests. The frequent ones stand first, because the decoder searches from the start.
///
/// `tests/cluster/connections/api_documents.rs` sends the examples as user `alice`, who has a
/// second device `tablet` and one message from `bob`. The user `carol` exists, too.
pub(crate) static OPS: LazyLock<Vec<Op>> = LazyLock::new(|| {
    vec![
        op::<Login, AuthResponse>(
            "auth",
            "Authenticates the connection. Every client sends this request first.\n\n\
         After the reply, the server sends the log entries that the client lacks, and then the \
         event `caught_up`. A refused login closes the connection. On an authenticated \
         connection, this request with a newer token of the same user and device keeps the \
         connection open until that token expires. A user can have 8 devices and a limited \
         number of connections; additional ones fail with `forbidden`. An additional device \
         replaces one that was inactive for 7 days. After the refusal of a device, the \
         connection stays open for a second. During that time, the client can send \
         `device.list` and `device.remove`, and then `auth` again.",
            &[Unauthenticated, Forbidden, Gone, Unavailable],
            || json!({"token": "eyJhbGciOi…", "device": "phone"}),
            |d| Ok(Request::Auth(Box::new(d))),
        ),
        op_with_decoder::<SendMessageRequest, SendMessageResponse>(
            "send",
            "Sends a message to a user or a group.\n\n\
         The reply arrives after a majority of replicas has the message on disk. If no reply \
         arrives, retry with the same `cid`: within 30 days, a retry returns the first reply \
         and sends nothing. The same `cid` with another `to`, `kind` or `body` fails with \
         `conflict`.\n\n\
         After an error with `retry: true`, the server also refuses later messages to the same \
         conversation. Resend the refused messages in order, after `retry_after_ms`. With \
         `after`, this order holds however long the client takes.",
            &[NotFound, Forbidden, Blocked, Conflict, MailboxFull, TooLarge, Gone, Unavailable],
            || json!({"to": "u:bob", "cid": "s-1", "kind": "text", "body": "hi", "client": {"draft": 7}}),
            |d| messages::read_draft(d).map(|(draft, after)| Request::Send(Box::new(draft), after)),
        ),
        op::<AckRequest, EmptyResponse>(
            "ack",
            "Acknowledges all log entries up to and including `n`.\n\n\
         Acknowledge an entry after the client has stored it. The server resends \
         unacknowledged entries at the next login. A lower `n` than before has no effect. An \
         `n` that the server has not sent yet fails with `bad_request`. Clients usually omit \
         the `id` and get no reply.",
            &[],
            || json!({"n": 1}),
            |d| Ok(Request::Ack(Number(d.n))),
        ),
        op::<PingRequest, EmptyResponse>(
            "ping",
            "Keeps the connection open. The server also sends the event `pong`.\n\n\
         Send this request if the client has sent no other frame for `heartbeat_ms` (see the reply to `auth`). \
         The server sends a WebSocket ping to silent clients; its pong keeps the connection open, too. \
         With `n`, the request also acknowledges log entries, like `ack`.",
            &[],
            || json!({"n": 1}),
            |d| Ok(Request::Ping(d.n.map(Number))),
        ),
        op::<PullRequest, EmptyResponse>(
            "pull",
            "Requests log entries again. The server sends the entries as events, and then the reply.\n\n\
         Use this request if a gap between the numbers `n` of received events lasts for half a second.",
            &[Unavailable],
            || json!({"after": 0, "limit": 10}),
            |d| Ok(Request::Pull(d)),
        ),
        op::<MarkReadRequest, EmptyResponse>(
            "read",
            "Marks the messages of a conversation as read, up to and including `seq`.\n\n\
         The senders get the event `receipt`. \
         A lower `seq` than before has no effect. A `seq` above the newest message stands for the newest message.",
            &[],
            || json!({"conv": "u:bob", "seq": 1}),
            |d| Ok(Request::Read(d)),
        ),
        op::<EraseMessageRequest, EmptyResponse>(
            "erase",
            "Erases a message for everyone.\n\n\
         All copies lose `kind`, `body`, `reply_to` and `client`, and have `erased` instead. \
         Connected devices get the event `erased`. Authors can erase a message for a limited \
         time, 48 hours by default, and admins all messages of their group; other requests \
         fail with `forbidden`. Idempotent.",
            &[NotFound, Forbidden, Gone, Unavailable],
            || json!({"conv": "u:bob", "mid": "01ARZ3NDEKTSV4RRFFQ69G5FAV"}),
            |d| Ok(Request::Erase(d)),
        ),
        op::<EmptyRequest, DevicesResponse>(
            "device.list",
            "Lists the caller's devices.",
            &[Gone, Unavailable],
            || json!({}),
            |_| Ok(Request::Devices),
        ),
        op::<RemoveDeviceRequest, EmptyResponse>(
            "device.remove",
            "Removes a device of the caller, and closes its connection with code 4304.\n\n\
         This also revokes the access tokens that only this device uses. \
         The device can connect again after a new login. \
         An unknown device fails with `not_found`.",
            &[NotFound, Gone, Unavailable],
            || json!({"device": "tablet"}),
            |d| Ok(Request::RemoveDevice(d.device)),
        ),
        op::<SubscribeRequest, SubscribeResponse>(
            "device.push",
            "Stores the push subscription of this device, a browser, and returns the server's \
         key for subscriptions.\n\n\
         The browser then gets a notification for new messages while no page is open. First \
         request the key without `subscription`. The subscription ends with the login of the \
         device, and when the push service no longer accepts it. A push service that the \
         operator does not permit fails with `bad_request`.",
            &[Forbidden, TooLarge, Gone, Unavailable],
            || json!({"subscription": ""}),
            |d| Ok(Request::Subscribe(d.subscription)),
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
            |d| Ok(GroupRequest::Create(d).into()),
        ),
        op::<GroupReference, GroupDetails>(
            "group.info",
            "Returns a group and its members. Only for members.",
            &[NotFound, Forbidden, Unavailable],
            || json!({"group": "XEQFQBPNY8S2KN2NMB33Y7"}),
            |d| Ok(GroupRequest::Info(d.group).into()),
        ),
        op::<EmptyRequest, GroupsResponse>(
            "group.list",
            "Lists the groups that the caller is a member of.\n\n\
         A change of a group appears here a moment after the reply to the request that made the change.",
            &[Gone, Unavailable],
            || json!({}),
            |_| Ok(GroupRequest::List.into()),
        ),
        op::<UpdateGroupRequest, EmptyResponse>(
            "group.update",
            "Changes the title, icon or status text of a group, or the members who can post. \
         Only for admins.\n\n\
         Missing fields keep their value. Idempotent.",
            &[NotFound, Forbidden, TooLarge, Unavailable],
            || json!({"group": "XEQFQBPNY8S2KN2NMB33Y7", "title": "Holidays!", "status": "packing"}),
            group_requests::update,
        ),
        op::<GroupLinkRequest, GroupLinkResponse>(
            "group.link",
            "Creates a link by which users can join a group, or revokes it. Only for admins.\n\n\
         A new link revokes the previous one. Everyone who knows the secret can join, without \
         an admin. The server stores only a hash: no request returns the secret again.",
            &[NotFound, Forbidden, Unavailable],
            || json!({"group": "XEQFQBPNY8S2KN2NMB33Y7", "on": true}),
            group_requests::link,
        ),
        op::<JoinGroupRequest, CreateGroupResponse>(
            "group.join",
            "Joins a group by the secret of its link.\n\n\
         Members get the same reply, and nothing changes. A secret that is unknown, replaced \
         or revoked fails with `not_found`. A user whom an admin has removed since the link \
         was created fails with `forbidden`. A full group fails with `too_large`.",
            &[NotFound, Forbidden, TooLarge, Unavailable],
            || json!({"secret": "XEQFQBPNY8S2KN2NMB33Y75M3Q9ZK2V7T0C4W8XJ6RAB1DNE"}),
            group_requests::join,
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
            |d| Ok(GroupRequest::Call(d.group, Call::Add(d.users)).into()),
        ),
        op::<SetMemberRoleRequest, EmptyResponse>(
            "group.role",
            "Sets the role of a group member. Only for admins.\n\n\
         A user who is not a member fails with `not_found`. \
         A group needs an admin: removing the role from the last admin fails with `conflict`.",
            &[NotFound, Forbidden, Conflict, TooLarge, Unavailable],
            || json!({"group": "XEQFQBPNY8S2KN2NMB33Y7", "user": "bob", "role": "admin"}),
            group_requests::role,
        ),
        op::<GroupMembersRequest, EmptyResponse>(
            "group.remove",
            "Removes users from a group. Only for admins; any member may remove themselves.\n\n\
         Removing a user who is not a member has no effect. If no admin remains, the \
         longest-standing member becomes admin.",
            &[NotFound, Forbidden, TooLarge, Unavailable],
            || json!({"group": "XEQFQBPNY8S2KN2NMB33Y7", "users": ["carol"]}),
            |d| Ok(GroupRequest::Call(d.group, Call::Remove(d.users)).into()),
        ),
        op::<GroupReceiptsRequest, GroupReceiptsResponse>(
            "receipts",
            "Returns the delivery and read positions of all members of a group. Only for members.\n\n\
         The positions of a new member start at the `seq` of the event that added the member. \
         They do not mean that the member has read earlier messages.",
            &[NotFound, Forbidden, Unavailable],
            || json!({"conv": "g:XEQFQBPNY8S2KN2NMB33Y7"}),
            group_requests::receipts,
        ),
        op::<GroupReference, EmptyResponse>(
            "group.leave",
            "Removes the caller from a group.\n\n\
         If no admin remains, the longest-standing member becomes admin. A retry fails with \
         `forbidden`, because the caller is not a member any more.",
            &[NotFound, Forbidden, Unavailable],
            || json!({"group": "XEQFQBPNY8S2KN2NMB33Y7"}),
            |d| Ok(GroupRequest::Call(d.group, Call::Leave).into()),
        ),
        op::<WatchRequest, PresenceResponse>(
            "watch",
            "Subscribes to the online status of users, and returns their current status.\n\n\
         The server reports changes by the event `presence` for 10 minutes. Send the request \
         again to renew the subscription, and after each login. If one of the users does not \
         exist, the request fails with `not_found` and subscribes to no user. A connection can \
         watch 1,000 users (`too_large`), and 10,000 connections can watch one user \
         (`rate_limited`).",
            &[NotFound, TooLarge, Unavailable],
            || json!({"users": ["bob", "carol"]}),
            |d| {
                Ok(Request::Presence(PresenceRequest::Watch(
                    d.users,
                    d.profiles.unwrap_or_default(),
                )))
            },
        ),
        op::<UserListRequest, EmptyResponse>(
            "unwatch",
            "Ends subscriptions to the online status of users.\n\n\
         Users without a subscription are ignored.",
            &[],
            || json!({"users": ["bob"]}),
            |d| Ok(Request::Presence(PresenceRequest::Unwatch(d.users))),
        ),
        op::<AttentionRequest, EmptyResponse>(
            "attention",
            "Reports whether the user is actively using the client.\n\n\
         An unattended client does not show its user as online, and does not delay push \
         notifications to other devices. The report `true` expires after `attention_ms` from \
         the reply to `auth`, so renew it in time. A client that sends no reports counts as \
         attended while it is connected.",
            &[],
            || json!({"attended": true}),
            |d| Ok(Request::Presence(PresenceRequest::Attention(d.attended))),
        ),
        op::<TypingRequest, EmptyResponse>(
            "typing",
            "Reports that the user is typing, or has stopped.\n\n\
         Connected recipients get the event `typing`; the server stores nothing. Repeat the \
         request every few seconds while the user types. Limited to a burst of 10, then 2 per \
         second (`rate_limited`). The request also succeeds if the recipient does not exist.",
            &[],
            || json!({"to": "u:bob", "on": true}),
            |d| Ok(Request::Presence(PresenceRequest::Typing(d))),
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
            |d| Ok(PeopleRequest::Block(d.user).into()),
        ),
        op::<SignalRequest, SignalResponse>(
            "signal",
            "Sends a short message to the connected devices of a user, or of the other members \
         of a group.\n\n\
         Use signals to set up calls, and for live features. The server never stores them. The \
         sending device does not receive its own signal. Each connection is limited to a burst \
         of 200, then 50 per second (`rate_limited`). A signal to a group counts as 50.",
            &[NotFound, Forbidden, Blocked, TooLarge, Gone, Unavailable],
            || json!({"to": "u:bob", "body": "offer"}),
            |d| Ok(Request::Signal(d)),
        ),
        op::<ConfirmSignalRequest, EmptyResponse>(
            "signal.confirm",
            "Confirms that the client has received an urgent signal.\n\n\
         A client that reports its attention gets a push notification for each urgent signal that it has not confirmed within two seconds. \
         A late or unknown id is ignored.",
            &[],
            || json!({"ring": "5f0c9a3e71b2d864"}),
            |d| Ok(Request::Presence(PresenceRequest::ConfirmRing(d.ring))),
        ),
        op::<UserReference, EmptyResponse>(
            "unblock",
            "Unblocks a user.\n\n\
         The server does not deliver messages that it refused in the meantime. \
         Unblocking a user who is not blocked has no effect.",
            &[Gone, Unavailable],
            || json!({"user": "carol"}),
            |d| Ok(PeopleRequest::Unblock(d.user).into()),
        ),
        op::<EmptyRequest, BlockedUsersResponse>(
            "blocked",
            "Lists the users blocked by the caller.",
            &[Gone, Unavailable],
            || json!({}),
            |_| Ok(PeopleRequest::Blocked.into()),
        ),
        op::<SettingsRequest, SettingsResponse>(
            "settings",
            "Returns the caller's privacy settings, and changes the fields that the request \
         has.\n\n\
         Limited to a burst of 10 changes, then 1 per second (`rate_limited`).",
            &[Gone, Unavailable],
            || json!({"last_seen": "everyone"}),
            people::settings,
        ),
        op::<ProfileRequest, ProfileResponse>(
            "profile",
            "Returns the caller's profile, and changes the fields that the request has.\n\n\
         An empty string removes a value. \
         Other users may see the previous display name for half a minute.",
            &[TooLarge, Gone, Unavailable],
            || json!({"name": "Alice", "about": "at sea"}),
            people::profile,
        ),
    ]
});
