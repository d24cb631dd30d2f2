//! Explanation: the way of one message, for operators. Without its content.

use actors::ids::{Conversation, MessageId, Number, Seq, UserId};
use actors::message::history::{ConversationPage, ConversationSummary, LIMIT_MAX};
use actors::message::{Entry, EntryKind};
use actors::packet::{ListConversations, ListDevices};
use axum::Json;
use axum::extract::{Path, State};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::api::problem::of_user;
use crate::api::{Api, Code, Problem, SharedApi, input};
use crate::audit;

/// Maximum number of pages of the sender's conversations that are searched for the recipient.
const PAGES_MAX: usize = 5;

/// Delivery trace of a message, from the mailbox of one user.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Explanation {
    /// Conversation, from the point of view of the user.
    pub conv: String,
    /// Sender.
    pub from: String,
    /// Device that has sent the message.
    pub device: String,
    /// Time at which the cluster accepted the message, in milliseconds since the Unix epoch.
    pub at: u64,
    /// Number of the message in the conversation.
    pub seq: u64,
    /// Number of the message in the log of the user.
    pub n: u64,
    /// Devices of the user.
    pub devices: Vec<Reached>,
    /// Receipts that the sender has received. Omitted in groups, for the user's own messages, and
    /// if the conversation is far down in the sender's list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sender: Option<SenderKnows>,
}

/// Device of the user, and whether it has the message.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Reached {
    /// Name of the device.
    pub device: String,
    /// Whether the device has acknowledged the message. The sending device always has it.
    pub has_it: bool,
    /// Newest entry of the log that the device has acknowledged.
    pub acked: u64,
    /// Time of its last activity, in milliseconds since the Unix epoch.
    pub last_seen_ms: u64,
    /// Whether a socket of the device is open.
    pub connected: bool,
}

/// Receipts that the sender of a message has received.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct SenderKnows {
    /// Whether the log of the sender has the copy for the sender's other devices.
    pub copy: bool,
    /// Whether the sender was told that the message is delivered.
    pub delivered: bool,
    /// Whether the sender was told that the message is read.
    pub read: bool,
}

/// Traces the delivery of a message, without its content.
#[utoipa::path(
    get,
    path = "/admin/users/{user}/messages/{mid}",
    operation_id = "explain_message",
    tag = "accounts",
    params(
        ("user" = String, Path, description = "Name of the user."),
        ("mid" = String, Path, description = "Id of the message."),
    ),
    responses((status = 200, description = "The trace.", body = Explanation)),
    extensions(("x-codes" = json!(["not_found", "gone"]))),
)]
pub(super) async fn explain(
    State(api): State<SharedApi>,
    Path((user, mid)): Path<(String, String)>,
) -> Result<Json<Explanation>, Problem> {
    let user = input::name("user", UserId::parse(&user))?;
    audit::about(&user);
    let mid = input::name("mid", MessageId::parse(&mid))?;
    let devices = api.accounts.ask(&user, ListDevices).await;
    let devices = devices.map_err(|refusal| of_user(refusal, &user))?;
    let entry = api.accounts.message(&user, mid).await?;
    let (n, way) = entry
        .and_then(|entry| Some((entry.n, MessageOrigin::of(entry, &user)?)))
        .ok_or_else(|| {
            let detail = format!(
                "the log of {user} has no message {mid}: it belongs to other users, or has expired"
            );
            Problem::new(Code::NotFound, detail).of("mid")
        })?;
    let sender = match &way.conv {
        Conversation::User(peer) if way.from == *peer => {
            sender_knows(&api, &user, peer, mid, way.seq).await?
        }
        _ => None,
    };
    let reached = devices.into_iter().map(|device| Reached {
        has_it: device.acked >= n || (way.from == user && way.device == device.device.as_str()),
        device: device.device.to_string(),
        acked: device.acked.0,
        last_seen_ms: device.last_seen.0,
        connected: device.connected,
    });
    Ok(Json(Explanation {
        conv: way.conv.to_string(),
        from: way.from.to_string(),
        devices: reached.collect(),
        device: way.device,
        at: way.at,
        seq: way.seq.0,
        n: n.0,
        sender,
    }))
}

/// Origin and place of a message.
struct MessageOrigin {
    conv: Conversation,
    from: UserId,
    device: String,
    seq: Seq,
    at: u64,
}

impl MessageOrigin {
    /// Reads an entry in the log of `owner`. `None` if it is no message.
    fn of(entry: Entry, owner: &UserId) -> Option<Self> {
        let (conv, from, device, seq, at) = match entry.what {
            EntryKind::Message { from, device, seq, .. } => {
                (Conversation::User(from.clone()), from, device, seq, entry.at)
            }
            EntryKind::Sent { conv, device, seq, at, .. } => (conv, owner.clone(), device, seq, at),
            EntryKind::GroupMessage { group, from, device, seq, at, .. } => {
                (Conversation::Group(group), from, device, seq, at)
            }
            _ => return None,
        };
        Some(Self { conv, from, device: device.to_string(), seq, at: at.0 })
    }
}

/// Asks the mailbox of the sender what it knows about a message to `user`. `None` if the search for
/// their conversation takes too long.
async fn sender_knows(
    api: &Api,
    user: &UserId,
    sender: &UserId,
    mid: MessageId,
    seq: Seq,
) -> Result<Option<SenderKnows>, Problem> {
    let copy = api.accounts.message(sender, mid).await?.is_some();
    let with_user = Conversation::User(user.clone());
    let is_it = |summary: &&ConversationSummary| summary.conv == with_user;
    let mut before: Option<Number> = None;
    for _ in 0..PAGES_MAX {
        let question = ListConversations { before, limit: LIMIT_MAX };
        let ConversationPage { conversations, more, .. } =
            api.accounts.ask(sender, question).await?;
        if let Some(marks) = conversations.iter().find(is_it) {
            let (delivered, read) = (marks.sent_delivered >= seq, marks.sent_read >= seq);
            return Ok(Some(SenderKnows { copy, delivered, read }));
        }
        if more.is_none() {
            return Ok(Some(SenderKnows { copy, ..SenderKnows::default() }));
        }
        before = more;
    }
    Ok(None)
}
