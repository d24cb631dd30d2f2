//! Message frames: send, read and erase messages, and the events about them.

use actors::ids::{Cid, Conversation, DeviceId, Kind, MessageId, Seq, Timestamp, UserId};
use actors::message::Content;
use serde_json::Value;
use utoipa::ToSchema;

use super::Error;
use super::encode::{Json, outgoing};
use super::field::{self, Field, incoming, missing, too_large, wrong};
use crate::protocol::draft::{Draft, DraftFields, Fault, InvalidField};
use crate::protocol::expired::ExpiredRange;
use crate::protocol::schemas::{self, Conv, Device, MessageBody, Mid, User};
use crate::protocol::strict_json;

/// Maximum size of a message body, in bytes.
const BODY_BYTES_MAX: usize = 32 * 1024;

/// Message to send.
#[expect(dead_code, reason = "`read_draft` reads these fields by the rules that HTTP shares")]
#[derive(ToSchema)]
pub(super) struct SendMessageRequest {
    /// Recipient: `u:<user>` or `g:<group>`.
    to: Conv,
    /// Idempotency key, unique among the user's messages.
    cid: schemas::Cid,
    /// `cid` of the previous unanswered message in this conversation. Unless that message is in
    /// flight or was stored on this connection, the request fails with a retryable error.
    after: Option<schemas::Cid>,
    /// Type of the body. Default: `text`.
    kind: Option<schemas::Kind>,
    /// Content of the message.
    body: MessageBody,
    /// Id of the message being replied to.
    reply_to: Option<Mid>,
    /// Client metadata, delivered unchanged: a JSON object of at most 1 KiB and 16 levels, without
    /// duplicate keys.
    #[schema(value_type = Option<Object>)]
    client: Option<Value>,
    /// Lifetime of a disappearing message, in seconds after `at`.
    #[schema(minimum = 5, maximum = 2_592_000)]
    ttl_s: Option<u32>,
    /// Whether offline devices get a push notification immediately, even if they just had one.
    urgent: Option<bool>,
}

/// Reads a [`SendMessageRequest`], with its predecessor. Unlike other requests, it must not repeat
/// a field.
pub(super) fn read_draft(d: Field<'_>) -> Result<(Draft, Option<Box<str>>), Error> {
    let names = ["to", "cid", "after", "kind", "body", "reply_to", "client", "ttl_s", "urgent"];
    let found = d.value()?.scan(&names).ok_or_else(|| d.must_be("an object"))?;
    if let Some(index) = found.repeated {
        return Err(wrong(names[index], "sent only once"));
    }
    let [to, cid, after, kind, body, reply_to, client, ttl_s, urgent] =
        found.values.map(|value| value.filter(|value| !value.is_null()));
    let fields = DraftFields { to, kind, body, reply_to, client, ttl_s, urgent };
    let draft = fields.validate(field::cid(Field::new("cid", cid)), BODY_BYTES_MAX)?;
    // Any string is valid, so that one malformed `cid` does not fail the next message for good.
    let after = field::optional(|it| it.string().map(Box::from))(Field::new("after", after))?;
    if after.as_deref() == Some(draft.cid.as_str()) {
        return Err(wrong("after", "the `cid` of an earlier message"));
    }
    Ok((draft, after))
}

impl From<InvalidField> for Error {
    fn from(InvalidField { field, fault }: InvalidField) -> Self {
        match fault {
            Fault::Missing => missing(field),
            Fault::MustBe(shape) => wrong(field, &shape),
            Fault::NoConversation(bad) => wrong(field, bad.shape),
            Fault::NoObject => {
                wrong(field, "an object with strings as keys and with values that JSON has")
            }
            Fault::NoFlag => wrong(field, "true or false"),
            Fault::TooLarge(max) => too_large(field, max, "bytes"),
        }
    }
}

incoming! {
    /// Position up to which the user has read a conversation.
    pub(crate) struct MarkReadRequest {
        /// Conversation that the user has read.
        pub conv: Conversation as Conv = field::conversation,
        /// `seq` of the newest message read, which covers all earlier ones. In a direct
        /// conversation, use the `seq` of the *other* user's message.
        pub seq: u64 = field::whole,
    }

    /// Message to erase for everyone.
    pub(crate) struct EraseMessageRequest {
        /// Conversation of the message.
        pub conv: Conversation as Conv = field::conversation,
        /// Id of the message.
        pub mid: MessageId as Mid = read_mid,
    }
}

fn read_mid(field: Field<'_>) -> Result<MessageId, Error> {
    field.parse(MessageId::parse)
}

outgoing! {
    /// Stored message.
    pub(super) struct SendMessageResponse {
        /// Id that the server assigned to the message.
        pub mid: MessageId as Mid,
        /// Sequence number among the caller's messages to this user, or in the group.
        pub seq: u64,
        /// Time at which the server accepted the message, in milliseconds since the Unix epoch.
        pub at: u64,
        /// Whether the `cid` was already stored. The other fields then have their original values.
        pub dup: bool,
    }

    /// Message that the user has received.
    pub(super) struct Message<'a> {
        /// Id of the message.
        mid: MessageId as Mid,
        /// Conversation of the message.
        conv: &'a Conversation as Conv,
        /// User who sent the message.
        from: &'a UserId as User,
        /// Sending device, or `http` for messages sent over HTTP.
        device: &'a DeviceId as Device,
        /// Sequence number among the sender's messages to this user, or in the group.
        seq: u64,
        /// Time at which the server accepted the message, in milliseconds since the Unix epoch.
        at: u64,
        /// Type of the body, such as `text`. Missing if erased.
        #[schema(nullable = false)]
        kind: Option<&'a Kind> as Option<schemas::Kind>,
        /// Content of the message. Missing if erased.
        #[schema(nullable = false)]
        body: Option<&'a str> as Option<MessageBody>,
        /// Id of the message being replied to, if any.
        #[schema(nullable = false)]
        reply_to: Option<MessageId> as Option<Mid>,
        /// Metadata from the sender's client, if any.
        #[schema(required = false)]
        client: Option<Json<'a>> as Object,
        /// Lifetime of a disappearing message, in seconds after `at`.
        #[schema(nullable = false)]
        ttl_s: Option<u32>,
        /// Present as `true` if the message was erased or has disappeared.
        #[schema(nullable = false)]
        erased: Option<bool>,
    }

    /// Message that the user has sent from any device. The sending connection gets no `kind`,
    /// `body`, `reply_to` and `client`.
    pub(super) struct SentMessage<'a> {
        /// Id of the message.
        mid: MessageId as Mid,
        /// Conversation of the message.
        conv: &'a Conversation as Conv,
        /// Sequence number among the user's messages to the recipient, or in the group.
        seq: u64,
        /// Time at which the server accepted the message, in milliseconds since the Unix epoch.
        at: u64,
        /// Idempotency key that the sending client chose.
        cid: &'a Cid as schemas::Cid,
        /// Sending device, or `http` for messages sent over HTTP.
        device: &'a DeviceId as Device,
        /// Type of the body, such as `text`. Missing on the sending connection.
        #[schema(nullable = false)]
        kind: Option<&'a Kind> as Option<schemas::Kind>,
        /// Content of the message. Missing on the sending connection.
        #[schema(nullable = false)]
        body: Option<&'a str> as Option<MessageBody>,
        /// Id of the message being replied to, if any. Missing on the sending connection.
        #[schema(nullable = false)]
        reply_to: Option<MessageId> as Option<Mid>,
        /// Client metadata, if any. Missing on the sending connection.
        #[schema(required = false)]
        client: Option<Json<'a>> as Object,
        /// Lifetime of a disappearing message, in seconds after `at`. Missing on the sending
        /// connection.
        #[schema(nullable = false)]
        ttl_s: Option<u32>,
        /// Present as `true` if the message was erased or has disappeared.
        #[schema(nullable = false)]
        erased: Option<bool>,
    }

    /// Delivery and read position of the user's messages in a conversation.
    pub(super) struct Receipt<'a> {
        /// Conversation of the receipt.
        pub conv: &'a Conversation as Conv,
        /// User who received or read the messages. Missing in a group.
        #[schema(nullable = false)]
        pub by: Option<&'a UserId> as Option<User>,
        /// `seq` up to which the user's messages have reached the recipient, or all other members
        /// of a group.
        pub delivered: u64,
        /// `seq` up to which the recipient, or all other members of a group, have read the user's
        /// messages.
        pub read: u64,
        /// Ranges of the user's messages that expired before a recipient received them, if any.
        #[schema(nullable = false)]
        pub expired: Option<Vec<ExpiredRange>>,
        /// Time of the change, in milliseconds since the Unix epoch.
        pub at: u64,
    }

    /// Conversation that another device of the user has read.
    pub(super) struct ReadPosition<'a> {
        /// Conversation that the user has read.
        pub conv: &'a Conversation as Conv,
        /// Newest message read. Covers all earlier ones.
        pub seq: u64,
    }

    /// Message that was deleted before delivery.
    pub(super) struct ExpiredMessage<'a> {
        /// Conversation of the message.
        pub conv: &'a Conversation as Conv,
        /// Id of the message. All zeros for a received group message that the cluster has lost.
        pub mid: MessageId as Mid,
        /// Sequence number among the user's messages to the recipient, or in the group.
        pub seq: u64,
    }

    /// Message that was erased for everyone.
    pub(super) struct ErasedMessage<'a> {
        /// Conversation of the message.
        pub conv: &'a Conversation as Conv,
        /// Id of the message.
        pub mid: MessageId as Mid,
        /// Sequence number among the sender's messages to the recipient, or in the group.
        pub seq: u64,
    }
}

impl<'a> Message<'a> {
    pub(super) fn new(
        mid: MessageId,
        conv: &'a Conversation,
        from: &'a UserId,
        device: &'a DeviceId,
        Seq(seq): Seq,
        Timestamp(at): Timestamp,
        content: &'a Content,
    ) -> Self {
        let ContentFields { kind, body, reply_to, client, ttl_s, erased } = content.into();
        Self { mid, conv, from, device, seq, at, kind, body, reply_to, client, ttl_s, erased }
    }
}

impl<'a> SentMessage<'a> {
    pub(super) fn new(
        mid: MessageId,
        conv: &'a Conversation,
        Seq(seq): Seq,
        Timestamp(at): Timestamp,
        cid: &'a Cid,
        device: &'a DeviceId,
        content: Option<&'a Content>,
    ) -> Self {
        let ContentFields { kind, body, reply_to, client, ttl_s, erased } =
            content.map(Into::into).unwrap_or_default();
        Self { mid, conv, seq, at, cid, device, kind, body, reply_to, client, ttl_s, erased }
    }
}

/// Fields of a message that its sender chose.
#[derive(Default)]
struct ContentFields<'a> {
    kind: Option<&'a Kind>,
    body: Option<&'a str>,
    reply_to: Option<MessageId>,
    client: Option<Json<'a>>,
    ttl_s: Option<u32>,
    erased: Option<bool>,
}

impl<'a> From<&'a Content> for ContentFields<'a> {
    fn from(content: &'a Content) -> Self {
        if content.is_erased() {
            return Self { erased: Some(true), ..Self::default() };
        }
        Self {
            kind: Some(&content.kind),
            body: Some(&content.body),
            reply_to: content.reply_to,
            client: content.extra.client().map(|client| Json(strict_json::mended(client))),
            ttl_s: content.extra.ttl_s(),
            erased: None,
        }
    }
}
