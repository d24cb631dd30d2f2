//! History: conversation list and stored messages, read in pages.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use actors::ids::{Conversation, Epoch, Number, Timestamp, UserId};
use actors::message::gaps::{SeqRanges, Trimmed, TrimmedConversation};
use actors::message::history::{
    ConversationPage, ConversationSummary, HistoryFilter, HistoryPage, LIMIT_MAX,
};
use actors::message::people::ProfileSummary;
use actors::message::{Entry, EntryKind, Refusal};
use actors::packet::{
    GetExpired, GetMark, ListConversations, ListForks, ListTrimmed, ListTrimmedChanges,
    ReadGroupLog, ReadHistory, ReadInvitations,
};
use actors::router::ProfilePurpose;
use axum::Json;
use axum::extract::{Path, Query, State};
use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::{IntoParams, ToSchema};

use super::Rest;
use super::authentication::Caller;
use crate::api::{Code, Problem, input};
use crate::protocol::expired::{self, ExpiredRange};
use crate::protocol::schemas::{self, Conv, Device, Group, Mid, User};
use crate::protocol::{names, strict_json};

/// Default number of conversations or messages in one answer.
const LIMIT_USUAL: u16 = 50;
/// Maximum value of the parameter `offset`.
const OFFSET_MAX: u32 = 1_000_000;
/// Largest integer that all JSON parsers read exactly: 2^53 - 1.
const END: u64 = u64::MAX >> 11;

/// Query parameters of the conversation list.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct PageQuery {
    /// Page size, 1 to 200.
    #[param(value_type = u16, required = false, minimum = 1, maximum = 200, default = 50)]
    limit: Option<String>,
    /// `cursor` from the previous response, for older conversations.
    #[param(value_type = String, required = false)]
    cursor: Option<String>,
}

/// Query parameters of a page of messages.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct Part {
    /// Page size, 1 to 200.
    #[param(value_type = u16, required = false, minimum = 1, maximum = 200, default = 50)]
    limit: Option<String>,
    /// Selects the newest messages before this number.
    #[param(value_type = u64, required = false, maximum = 9_007_199_254_740_991_u64)]
    before: Option<String>,
    /// Selects the oldest messages after this number. Without it, the page has the newest matches.
    #[param(value_type = u64, required = false, maximum = 9_007_199_254_740_991_u64)]
    after: Option<String>,
    /// Number of newest matches to skip. Not with `after`.
    #[param(value_type = u32, required = false, maximum = 1_000_000)]
    offset: Option<String>,
    /// Earliest accepted time, in milliseconds since the Unix epoch.
    #[param(value_type = u64, required = false, maximum = 9_007_199_254_740_991_u64)]
    since_ms: Option<String>,
}

/// Query parameter of the message search.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct Writer {
    /// Only messages from this user.
    #[param(value_type = User, required = false)]
    from: Option<String>,
}

/// Query parameters of a page of invitations.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct InvitationsQuery {
    /// Page size, 1 to 200.
    #[param(value_type = u16, required = false, minimum = 1, maximum = 200, default = 50)]
    limit: Option<String>,
    /// `next` from the previous response, for older invitations.
    #[param(value_type = u64, required = false, maximum = 9_007_199_254_740_991_u64)]
    before: Option<String>,
}

/// Query parameter of the list of dropped messages.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct TrimmedQuery {
    /// Only conversations with a dropped entry after this log position.
    #[param(value_type = u64, required = false, maximum = 9_007_199_254_740_991_u64, default = 0)]
    after: Option<String>,
}

/// Message that the caller has sent or received.
#[derive(Serialize, ToSchema)]
pub(super) struct Message<'a> {
    /// Number of the message in the caller's log, which counts the entries of all conversations.
    /// Missing in pages of a group's own order, and of invitations.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    n: Option<u64>,
    /// Id of the message.
    #[schema(value_type = Mid)]
    mid: String,
    /// Conversation of the message.
    #[schema(value_type = Conv)]
    conv: String,
    /// User who sent the message.
    #[schema(value_type = User)]
    from: &'a str,
    /// Sending device, or `http` for messages sent over HTTP.
    #[schema(value_type = Device)]
    device: &'a str,
    /// Sequence number among the sender's messages to the recipient, or in the group.
    seq: u64,
    /// Time at which the server accepted the message, in milliseconds since the Unix epoch.
    at: u64,
    /// Id that the caller gave to the message. Missing in messages of other users.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = schemas::Cid, required = false)]
    cid: Option<&'a str>,
    /// Type of the body, such as `text`. Missing if erased.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = schemas::Kind, required = false)]
    kind: Option<&'a str>,
    /// Content of the message. Missing if erased.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = schemas::MessageBody, required = false)]
    body: Option<&'a str>,
    /// Id of the message being replied to, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Mid, required = false)]
    reply_to: Option<String>,
    /// Metadata from the sender's client, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Object, required = false)]
    client: Option<Cow<'a, RawValue>>,
    /// Lifetime of a disappearing message, in seconds after `at`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    ttl_s: Option<u32>,
    /// Present as `true` if the message was erased or has disappeared.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    erased: Option<bool>,
}

/// Returns a log entry as a message; `None` if the entry is no message.
pub(super) fn exported<'a>(entry: &'a Entry, user: &'a UserId) -> Option<Message<'a>> {
    message(entry, user, LogNumbers::Yes)
}

/// Conversation of the caller with a user or a group.
#[derive(Serialize, ToSchema)]
#[schema(as = Conversation)]
struct Chat<'a> {
    /// Id of the conversation.
    #[schema(value_type = Conv)]
    conv: String,
    /// Newest message that is not silent. `null` if there is none, or if its lookup in a large
    /// group timed out.
    #[schema(required = true)]
    last: Option<Message<'a>>,
    /// Number of unread messages from other users, excluding silent ones.
    unread: u64,
    /// `seq` up to which the caller's messages have reached the recipient, or all other members.
    delivered: u64,
    /// `seq` up to which the recipient, or all other members, have read the caller's messages.
    read: u64,
    /// Ranges of the caller's messages that expired before a recipient received them, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    expired: Option<Vec<ExpiredRange>>,
    /// Highest `seq` that the caller has received. In a group, all messages and changes count.
    received: u64,
    /// Highest `seq` that the caller has read. In a group, all messages and changes count.
    read_up_to: u64,
    /// Title of the group. Missing in direct conversations.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    title: Option<&'a str>,
    /// The other user's display name. Missing in groups, if unset, or if the profile lookup timed
    /// out.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    name: Option<&'a str>,
    /// The other user's avatar. Missing in the same cases as `name`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    avatar: Option<&'a str>,
}

/// Page of the caller's conversations.
#[derive(Serialize, ToSchema)]
struct ConversationsResponse<'a> {
    /// Conversations, most recently active first.
    conversations: Vec<Chat<'a>>,
    /// Number of the newest entry in the caller's log at the time of the response.
    n: u64,
    /// Epoch of the caller's log. A new device can log in with `n` and `epoch` as `resume`, and read
    /// older messages on demand. Missing if the caller has no mailbox yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = schemas::Epoch, required = false)]
    epoch: Option<String>,
    /// Mark of the entry `n`, for `resume`. Only on the first page, and missing if it is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    mark: Option<u32>,
    /// Value for the parameter `cursor` of the next request, which returns older conversations.
    /// Missing on the last page.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    cursor: Option<String>,
}

/// Page of messages.
#[derive(Serialize, ToSchema)]
struct MessagesResponse<'a> {
    /// Messages, oldest first. May be empty although `more` is `true`.
    messages: Vec<Message<'a>>,
    /// Whether there may be more messages: newer ones if the request had `after`, otherwise older
    /// ones.
    more: bool,
    /// Value for the next request: as `after` if this request had `after`, otherwise as `before`.
    /// Present if `more` is `true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    next: Option<u64>,
    /// Number of the newest entry in the caller's log at the time of the response. In pages of a
    /// group's own order: the newest `seq` of the group.
    n: u64,
    /// Number of the conversation's newest message that the caller's log has dropped, without silent
    /// ones. Only in pages of one conversation, if `more` is `false` or the request had `after`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    trimmed: Option<u64>,
}

/// Page of kept invitations to MLS groups.
#[derive(Serialize, ToSchema)]
struct KeptInvitationsResponse<'a> {
    /// Invitations, oldest first.
    messages: Vec<Message<'a>>,
    /// Whether there may be older invitations.
    more: bool,
    /// Value for the parameter `before` of the next request. Present if `more` is `true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    next: Option<u64>,
}

/// Conversations whose messages the caller's log has dropped.
#[derive(Serialize, ToSchema)]
struct TrimmedResponse {
    /// Epoch of the caller's log. Missing if the caller has no mailbox yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = schemas::Epoch, required = false)]
    epoch: Option<String>,
    /// Number of the newest entry that the log has dropped, or 0.
    n: u64,
    /// Number after which the list is complete. Up to this number, any conversation may have lost
    /// messages.
    since: u64,
    /// Conversations with dropped messages, in ascending order of `n`.
    conversations: Vec<TrimmedChat>,
    /// Conversations with dropped erasures or group changes, in ascending order of `n`. Missing if
    /// there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    changes: Option<Vec<TrimmedChat>>,
    /// Earlier epochs of the log, oldest first. Missing if the mailbox has recorded none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    forks: Vec<Fork>,
}

/// Earlier epoch of the caller's log, which a renewal or a restore has ended.
#[derive(Serialize, ToSchema)]
struct Fork {
    /// The earlier epoch.
    #[schema(value_type = schemas::Epoch)]
    epoch: String,
    /// Number up to which the entries of that epoch are those of the current one.
    n: u64,
}

/// Conversation with messages or changes that the caller's log has dropped.
#[derive(Serialize, ToSchema)]
#[schema(as = TrimmedConversation)]
struct TrimmedChat {
    /// Id of the conversation.
    #[schema(value_type = Conv)]
    conv: String,
    /// Number of the newest such entry in the caller's log. Silent messages do not count.
    n: u64,
    /// Title of the group. Missing in conversations with a user, and in former groups.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    title: Option<String>,
}

/// Lists the caller's conversations, most recently active first.
///
/// Omits conversations that have only silent messages.
#[utoipa::path(
    get,
    path = "/v1/conversations",
    operation_id = "list_conversations",
    tag = "messages",
    params(PageQuery),
    responses((status = 200, description = "A page of conversations.", body = ConversationsResponse)),
)]
pub(super) async fn conversations(
    State(rest): State<Arc<Rest>>,
    Query(asked): Query<PageQuery>,
    Caller(user, _slot): Caller,
) -> Result<Response, Problem> {
    let before = number("cursor", asked.cursor.as_deref(), END)?.map(Number);
    let limit = limit(asked.limit.as_deref())?;
    let question = ListConversations { before, limit };
    let (conversations, epoch, head, more) = match rest.accounts.find(&user, question).await? {
        Some(ConversationPage { conversations, epoch, head, more }) => {
            (conversations, Some(epoch.to_string()), head, more)
        }
        _ => (Vec::new(), None, Number(0), None),
    };
    let others =
        conversations.iter().filter_map(|conversation| other(conversation).cloned()).collect();
    let profiles = rest.accounts.backend.profiles(others, &user, ProfilePurpose::Chats).await;
    // Ranges only grow, so those of a later moment cover the positions of the list.
    let mut expired = expired_in(&rest, &user, &conversations).await?.into_iter();
    let chat = |summary| chat(summary, &expired.next().unwrap_or_default(), &user, &profiles);
    let conversations = conversations.iter().map(chat).collect();
    let cursor = more.map(|Number(n)| n.to_string());
    let mark = match before {
        None if head > Number(0) => or_empty(rest.accounts.ask(&user, GetMark { n: head }).await)?,
        _ => None,
    };
    let (n, mark) = (head.0, mark.map(|mark| mark.0));
    Ok(Json(ConversationsResponse { conversations, n, epoch, mark, cursor }).into_response())
}

/// Reads the messages of one conversation, in pages.
///
/// `before` and `after` are positions `n` in the caller's log. An unknown conversation has no
/// messages.
#[utoipa::path(
    get,
    path = "/v1/conversations/{conv}/messages",
    operation_id = "list_conversation_messages",
    tag = "messages",
    params(("conv" = Conv, Path, description = "Id of the conversation.", example = "u:bob"), Part),
    responses((status = 200, description = "A page of messages.", body = MessagesResponse)),
)]
pub(super) async fn page(
    State(rest): State<Arc<Rest>>,
    Path(conv): Path<String>,
    Query(part): Query<Part>,
    Caller(user, _slot): Caller,
) -> Result<Response, Problem> {
    let conv = Some(conversation(&conv)?);
    let wanted = HistoryFilter { conv: conv.clone(), ..wanted(&part)? };
    let (direction, question) = (Direction::of(&wanted), ReadHistory { wanted: Box::new(wanted) });
    let page = rest.accounts.find(&user, question).await?.unwrap_or_default();
    let mut response = messages_of(&page, &user, direction, LogNumbers::Yes);
    // This question comes second, so that it covers the messages dropped during the search.
    if direction == Direction::Newer || !response.more {
        let found = rest.accounts.ask(&user, ListTrimmed { after: Number(0), conv }).await;
        response.trimmed = or_empty(found)?.conversations.first().map(|trimmed| trimmed.n.0);
    }
    Ok(Json(response).into_response())
}

/// Lists the retained MLS invitations of one conversation, newest page first.
///
/// An invitation is a `.mls` message without `ttl_s` whose body contains a space. `before` and
/// `next` are not log positions. The list is empty until the cluster supports retention.
#[utoipa::path(
    get,
    path = "/v1/conversations/{conv}/invitations",
    operation_id = "list_kept_invitations",
    tag = "keys",
    params(
        ("conv" = Conv, Path, description = "Id of the conversation.", example = "u:bob"),
        InvitationsQuery,
    ),
    responses((status = 200, description = "A page of invitations.", body = KeptInvitationsResponse)),
)]
pub(super) async fn invitations(
    State(rest): State<Arc<Rest>>,
    Path(conv): Path<String>,
    Query(asked): Query<InvitationsQuery>,
    Caller(user, _slot): Caller,
) -> Result<Response, Problem> {
    let wanted = Box::new(HistoryFilter {
        conv: Some(conversation(&conv)?),
        before: number("before", asked.before.as_deref(), END)?.map(Number),
        limit: limit(asked.limit.as_deref())?,
        ..HistoryFilter::default()
    });
    let page = or_empty(rest.accounts.ask(&user, ReadInvitations { wanted }).await)?;
    let MessagesResponse { mut messages, more, next, .. } =
        messages_of(&page, &user, Direction::Older, LogNumbers::No);
    messages.retain(|message| message.erased.is_none());
    Ok(Json(KeptInvitationsResponse { messages, more, next }).into_response())
}

/// Lists the conversations whose messages the caller's log has dropped.
///
/// Silent messages do not count. Erasures and group changes are listed separately.
#[utoipa::path(
    get,
    path = "/v1/trimmed",
    operation_id = "list_trimmed_conversations",
    tag = "messages",
    params(TrimmedQuery),
    responses((status = 200, description = "The conversations.", body = TrimmedResponse)),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn trimmed(
    State(rest): State<Arc<Rest>>,
    Query(TrimmedQuery { after }): Query<TrimmedQuery>,
    Caller(user, _slot): Caller,
) -> Result<Response, Problem> {
    let after = Number(number("after", after.as_deref(), END)?.unwrap_or(0));
    let (found, changes, forks) = tokio::join!(
        rest.accounts.find(&user, ListTrimmed { after, conv: None }),
        rest.accounts.ask(&user, ListTrimmedChanges { after }),
        rest.accounts.ask(&user, ListForks {}),
    );
    let found = found?;
    let (changes, forks) = (or_empty(changes)?, or_empty(forks)?);
    let fork = |(epoch, n): (Epoch, Number)| Fork { epoch: epoch.to_string(), n: n.0 };
    let forks = forks.into_iter().map(fork).collect();
    let epoch = found.as_ref().map(|found| found.epoch.to_string());
    let Trimmed { low, since, conversations, .. } = *found.unwrap_or_default();
    let chat = |TrimmedConversation { conv, n, title }| TrimmedChat {
        conv: conv.to_string(),
        n: n.0,
        title: title.map(Into::into),
    };
    let conversations = conversations.into_iter().map(chat).collect();
    let changes: Vec<_> = changes.conversations.into_iter().map(chat).collect();
    let changes = (!changes.is_empty()).then_some(changes);
    let response =
        TrimmedResponse { epoch, n: low.0, since: since.0, conversations, changes, forks };
    Ok(Json(response).into_response())
}

/// Reads the messages of all conversations of the caller, in pages.
///
/// A page can be short or empty: continue with `next` while `more` is `true`.
#[utoipa::path(
    get,
    path = "/v1/messages",
    operation_id = "list_messages",
    tag = "messages",
    params(Writer, Part),
    responses((status = 200, description = "A page of messages.", body = MessagesResponse)),
)]
pub(super) async fn search(
    State(rest): State<Arc<Rest>>,
    Query(Writer { from }): Query<Writer>,
    Query(part): Query<Part>,
    Caller(user, _slot): Caller,
) -> Result<Response, Problem> {
    let from = from.map(|from| input::name("from", UserId::parse(&from)));
    let wanted = HistoryFilter { from: from.transpose()?, ..wanted(&part)? };
    let (direction, question) = (Direction::of(&wanted), ReadHistory { wanted: Box::new(wanted) });
    let page = rest.accounts.find(&user, question).await?.unwrap_or_default();
    Ok(Json(messages_of(&page, &user, direction, LogNumbers::Yes)).into_response())
}

/// Reads the messages of a group in the group's own order, in pages. Only for members.
///
/// Members see the messages sent since they joined. `before`, `after`, `next` and `n` are the
/// group's `seq` numbers, and the messages have no `n`.
#[utoipa::path(
    get,
    path = "/v1/groups/{group}/messages",
    operation_id = "list_group_messages",
    tag = "groups",
    params(("group" = Group, Path, description = "Id of the group.", example = "XEQFQBPNY8S2KN2NMB33Y7"), Part),
    responses((status = 200, description = "A page of messages.", body = MessagesResponse)),
    extensions(("x-codes" = json!(["not_found", "forbidden"]))),
)]
pub(super) async fn group_log(
    State(rest): State<Arc<Rest>>,
    Path(group): Path<String>,
    Query(part): Query<Part>,
    Caller(by, _slot): Caller,
) -> Result<Response, Problem> {
    let group = input::name("group", names::group(&group))?;
    let wanted = Box::new(wanted(&part)?);
    let direction = Direction::of(&wanted);

    let question = ReadGroupLog { by: by.clone(), wanted };
    let Some(answer) = rest.accounts.find(&group, question).await? else {
        return Err(Problem::new(Code::NotFound, format!("no such group: {group}")).of("group"));
    };
    Ok(Json(messages_of(&answer, &by, direction, LogNumbers::No)).into_response())
}

/// Whether messages in an answer have their number `n` of the user's log.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LogNumbers {
    Yes,
    No,
}

/// Direction in which the next page continues.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Direction {
    Newer,
    Older,
}

impl Direction {
    fn of(wanted: &HistoryFilter) -> Self {
        if wanted.forward() { Self::Newer } else { Self::Older }
    }
}

/// Returns the answer for a page of messages.
fn messages_of<'a>(
    page: &'a HistoryPage,
    user: &'a UserId,
    direction: Direction,
    numbered: LogNumbers,
) -> MessagesResponse<'a> {
    let next = page.next(matches!(direction, Direction::Newer)).map(|n| n.0);
    let HistoryPage { entries, head, .. } = page;
    let messages = entries.iter().filter_map(|entry| message(entry, user, numbered)).collect();
    MessagesResponse { messages, more: next.is_some(), next, n: head.0, trimmed: None }
}

/// Returns the expired ranges of each conversation.
async fn expired_in(
    rest: &Rest,
    user: &UserId,
    conversations: &[ConversationSummary],
) -> Result<Vec<SeqRanges>, Refusal> {
    if conversations.is_empty() {
        return Ok(Vec::new());
    }
    let convs = conversations.iter().map(|summary| summary.conv.clone()).collect();
    or_empty(rest.accounts.ask(user, GetExpired { convs }).await)
}

/// Returns an empty reply for a missing mailbox.
fn or_empty<T: Default>(reply: Result<T, Refusal>) -> Result<T, Refusal> {
    match reply {
        Err(Refusal::NotFound) => Ok(T::default()),
        reply => reply,
    }
}

fn conversation(text: &str) -> Result<Conversation, Problem> {
    names::conversation(text).map_err(|_| Problem::field("conv", "must be u:<user> or g:<group>"))
}

/// Returns the other user of a one-to-one conversation.
const fn other(conversation: &ConversationSummary) -> Option<&UserId> {
    match &conversation.conv {
        Conversation::User(user) => Some(user),
        Conversation::Group(_) => None,
    }
}

fn chat<'a>(
    conversation: &'a ConversationSummary,
    expired: &SeqRanges,
    user: &'a UserId,
    profiles: &'a BTreeMap<UserId, ProfileSummary>,
) -> Chat<'a> {
    let profile = other(conversation).and_then(|other| profiles.get(other));
    Chat {
        name: profile.and_then(|profile| profile.name.as_deref()),
        avatar: profile.and_then(|profile| profile.avatar.as_deref()),
        conv: conversation.conv.to_string(),
        last: conversation.last.as_ref().and_then(|entry| message(entry, user, LogNumbers::Yes)),
        unread: conversation.unread,
        delivered: conversation.sent_delivered.0,
        read: conversation.sent_read.0,
        expired: expired::field(expired),
        received: conversation.received.0,
        read_up_to: conversation.read.0,
        title: conversation.title.as_deref(),
    }
}

fn message<'a>(entry: &'a Entry, user: &'a UserId, numbered: LogNumbers) -> Option<Message<'a>> {
    let (mid, conv, from, device, seq, at, cid, content) = match &entry.what {
        EntryKind::Message { mid, from, device, seq, content } => {
            (mid, Conversation::User(from.clone()), from, device, seq, entry.at, None, content)
        }
        EntryKind::GroupMessage { group, mid, from, device, seq, at, content } => {
            (mid, Conversation::Group(group.clone()), from, device, seq, *at, None, content)
        }
        EntryKind::Sent { mid, conv, seq, at, cid, device, content } => {
            (mid, conv.clone(), user, device, seq, *at, Some(cid.as_str()), content)
        }
        _ => return None,
    };
    let is_there = !content.is_erased();
    let client = content.extra.client();
    Some(Message {
        n: (numbered == LogNumbers::Yes).then_some(entry.n.0),
        mid: mid.to_string(),
        conv: conv.to_string(),
        from: from.as_str(),
        device: device.as_str(),
        seq: seq.0,
        at: at.0,
        cid,
        kind: is_there.then(|| content.kind.as_str()),
        body: is_there.then_some(&*content.body),
        reply_to: content.reply_to.map(|mid| mid.to_string()),
        client: client.and_then(strict_json::mended_value),
        ttl_s: content.extra.ttl_s(),
        erased: (!is_there).then_some(true),
    })
}

fn wanted(part: &Part) -> Result<HistoryFilter, Problem> {
    let offset = number("offset", part.offset.as_deref(), u64::from(OFFSET_MAX))?.unwrap_or(0);
    Ok(HistoryFilter {
        after: number("after", part.after.as_deref(), END)?.map(Number),
        before: number("before", part.before.as_deref(), END)?.map(Number),
        offset: u32::try_from(offset).unwrap_or(OFFSET_MAX),
        since: number("since_ms", part.since_ms.as_deref(), END)?.map(Timestamp),
        limit: limit(part.limit.as_deref())?,
        ..HistoryFilter::default()
    })
}

/// Parses the parameter `limit` of a page.
pub(super) fn limit(given: Option<&str>) -> Result<u16, Problem> {
    let limit = number("limit", given, u64::from(LIMIT_MAX))?;
    match limit.map(u16::try_from) {
        None => Ok(LIMIT_USUAL),
        Some(Ok(limit)) if limit > 0 => Ok(limit),
        Some(_) => Err(Problem::field("limit", &format!("must be 1 to {LIMIT_MAX}"))),
    }
}

fn number(name: &'static str, given: Option<&str>, most: u64) -> Result<Option<u64>, Problem> {
    let wrong = || Problem::field(name, &format!("must be an integer from 0 to {most}"));
    let read = |text: &str| text.parse().ok().filter(|n| *n <= most).ok_or_else(wrong);
    given.map(read).transpose()
}
