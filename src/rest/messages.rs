//! Messages: sending a message over HTTP.
//!
//! `protocol::draft` validates the message, as for the WebSocket request `send`.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use actors::clock;
use actors::ids::{Cid, Conversation, DeviceId, UserId};
use actors::message::{self, Accepted, Refusal};
use axum::Json;
use axum::body::Body;
use axum::extract::State;
use axum::http::{Request, StatusCode};
use axum::response::{IntoResponse, Response};
use rand::Rng;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use super::Rest;
use super::authentication::Authenticated;
use crate::api::{Code, Problem, input};
use crate::fair_admission::{Cost, Ticket};
use crate::protocol::draft::{Draft, DraftFields, Fault, FieldValue, InvalidField};
use crate::protocol::schemas::{self, Conv, Mid};
use crate::traffic_metrics;

/// Device name of messages sent over HTTP.
const DEVICE: &str = "http";

/// Message to send.
#[derive(Deserialize, ToSchema)]
struct SendMessageRequest<'a> {
    /// Recipient: `u:<user>` or `g:<group>`.
    #[serde(borrow)]
    #[schema(value_type = Conv)]
    to: Option<&'a RawValue>,
    /// Idempotency key. Without it and without an `Idempotency-Key` header, the server chooses one,
    /// and a retry sends a duplicate.
    #[serde(borrow)]
    #[schema(value_type = Option<schemas::Cid>)]
    cid: Option<&'a RawValue>,
    /// Type of the body. Default: `text`.
    #[serde(borrow)]
    #[schema(value_type = Option<schemas::Kind>)]
    kind: Option<&'a RawValue>,
    /// Content of the message.
    #[serde(borrow)]
    #[schema(value_type = schemas::MessageBody)]
    body: Option<&'a RawValue>,
    /// Id of the message being replied to.
    #[serde(borrow)]
    #[schema(value_type = Option<Mid>)]
    reply_to: Option<&'a RawValue>,
    /// Client metadata, delivered unchanged: a JSON object of at most 1 KiB and 16 levels, without
    /// duplicate keys.
    #[serde(borrow)]
    #[schema(value_type = Option<Object>)]
    client: Option<&'a RawValue>,
    /// Time after which the message disappears for everyone, in seconds.
    #[serde(borrow)]
    #[schema(value_type = Option<u32>, minimum = 5, maximum = 2_592_000)]
    ttl_s: Option<&'a RawValue>,
    /// Whether offline devices get a push notification immediately.
    #[serde(borrow)]
    #[schema(value_type = Option<bool>)]
    urgent: Option<&'a RawValue>,
}

/// Stored message.
#[derive(Serialize, ToSchema)]
struct SendMessageResponse {
    /// Id that the server assigned to the message.
    #[schema(value_type = Mid)]
    mid: String,
    /// Id of the request, or the one that the server has chosen.
    #[schema(value_type = schemas::Cid)]
    cid: String,
    /// Sequence number among the caller's messages to this user, or in the group.
    seq: u64,
    /// Time at which the server accepted the message, in milliseconds since the Unix epoch.
    at: u64,
    /// Whether the `cid` was already stored. The other fields then have their original values.
    dup: bool,
}

/// Sends a message to a user or a group.
///
/// Responds once a majority of replicas has the message on disk. For 30 days, a retry with the same
/// `cid` on any node returns the original response and sends nothing.
///
/// Fails with 409 `conflict` if the `cid` was used with another `to`, `kind` or `body`. Fails with
/// 403 `blocked` if the recipient has blocked the caller, and with 507 `mailbox_full` if the
/// recipient's mailbox is full.
#[utoipa::path(
    post,
    path = "/v1/messages",
    operation_id = "send_message",
    tag = "messages",
    params((
        "Idempotency-Key" = Option<schemas::Cid>, Header,
        description = "Replaces the field `cid` of the body. If the request has both, their values must be equal.",
    )),
    request_body(content = SendMessageRequest, examples(
        ("to a user" = (value = json!({"to": "u:bob", "cid": "m-1", "kind": "text", "body": "hi"}))),
        ("retry" = (value = json!({"to": "u:bob", "cid": "m-1", "kind": "text", "body": "hi"}))),
        ("shortest" = (value = json!({"to": "u:bob", "body": "disk full"}))),
        ("with all fields" = (value = json!({
            "to": "u:bob", "cid": "m-2", "kind": "text", "body": "hi again",
            "reply_to": "01ARZ3NDEKTSV4RRFFQ69G5FAV", "client": {"draft": 7},
        }))),
        ("to a group" = (value = json!({
            "to": "g:XEQFQBPNY8S2KN2NMB33Y7", "cid": "m-3", "kind": "text", "body": "hi all",
        }))),
    )),
    responses(
        (status = 201, description = "The message is stored.", body = SendMessageResponse),
        (
            status = 200,
            description = "An earlier request with the same `cid` had stored the message. Nothing is sent again.",
            body = SendMessageResponse,
        ),
    ),
    extensions(("x-codes" = json!(["not_found", "forbidden", "blocked", "conflict", "mailbox_full"]))),
)]
pub(super) async fn send(
    State(rest): State<Arc<Rest>>,
    Authenticated(from): Authenticated,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let begun = clock::monotonic();
    let answer = answer(&rest, from, request).await;
    traffic_metrics::answered(answer.as_ref().err().map(Problem::code), begun.elapsed());
    answer
}

async fn answer(rest: &Rest, from: UserId, request: Request<Body>) -> Result<Response, Problem> {
    rest.rate_limits.message(&from)?;
    let key = input::idempotency_key(request.headers())?;
    let (bytes, _permit) = rest.body(request).await?;
    rest.rate_limits.message_bytes(&from, bytes.len())?;
    let send = compose(rest.message_body_max, from, key, &bytes)?;
    let (to, cid) = (send.to.clone(), send.cid.to_string());
    let _ticket = admitted(rest, &send).await?;
    let sent = rest.accounts.backend.send_once(send, rest.accounts.timeout).await;
    let Accepted { mid, seq, at, dup } = sent.map_err(|refusal| match (refusal, &to) {
        (Refusal::NotFound, Conversation::User(user)) => {
            Problem::new(Code::NotFound, format!("no such user: {user}")).of("to")
        }
        (Refusal::NotFound, Conversation::Group(group)) => {
            Problem::new(Code::NotFound, format!("no such group: {group}")).of("to")
        }
        _ => refusal.into(),
    })?;
    let status = if dup { StatusCode::OK } else { StatusCode::CREATED };
    let stored = SendMessageResponse { mid: mid.to_string(), cid, seq: seq.0, at: at.0, dup };
    Ok((status, Json(stored)).into_response())
}

/// Waits until a message fits into the window of its sender.
async fn admitted(rest: &Rest, send: &message::Send) -> Result<Ticket, Problem> {
    const WAIT_MAX: Duration = Duration::from_secs(5);
    let (window, cost) =
        (rest.admission.window(&send.from), Cost::of_message(&send.to, &send.content));
    tokio::time::timeout(WAIT_MAX, window.wait(cost)).await.map_err(|_| {
        let detail = "too many messages of this user wait for a reply; send fewer at the same time";
        Problem::new(Code::RateLimited, detail)
            .after(Duration::from_secs(1))
            .limit("unanswered_messages")
    })
}

/// Parses a request body into a message. `key` is the value of the `Idempotency-Key` header.
pub(super) fn compose(
    body_max: usize,
    from: UserId,
    key: Option<Cid>,
    bytes: &[u8],
) -> Result<message::Send, Problem> {
    // serde refuses a field that appears twice.
    let SendMessageRequest { to, cid, kind, body, reply_to, client, ttl_s, urgent } =
        input::object(bytes)?;
    let fields = DraftFields { to, kind, body, reply_to, client, ttl_s, urgent };
    let cid = input::optional_cid(cid, key).map(|cid| cid.unwrap_or_else(random_cid));
    let Draft { to, cid, content } = fields.validate(cid, body_max)?;
    let device = input::name("device", DeviceId::parse(DEVICE))?;
    Ok(message::Send { from, device, to, cid, content })
}

fn random_cid() -> Cid {
    let digits = format!("{:032x}", rand::rng().random::<u128>());
    Cid::parse(&digits).expect("digits are a valid cid")
}

impl<'a> FieldValue<'a> for &'a RawValue {
    fn text(self) -> Option<Cow<'a, str>> {
        serde_json::from_str(self.get()).ok().map(Cow::Owned)
    }

    fn number(self) -> Option<u64> {
        self.get().parse().ok()
    }

    fn flag(self) -> Option<bool> {
        self.get().parse().ok()
    }

    fn object(self) -> Option<Cow<'a, str>> {
        self.get().starts_with('{').then_some(Cow::Borrowed(self.get()))
    }
}

impl From<InvalidField> for Problem {
    fn from(InvalidField { field, fault }: InvalidField) -> Self {
        match fault {
            Fault::Missing => Self::field(field, "is missing"),
            Fault::MustBe(shape) => Self::field(field, &format!("must be {shape}")),
            // The parser's own error describes only the name after the colon.
            Fault::NoConversation(_) => Self::field(field, "must be u:<user> or g:<group>"),
            Fault::NoObject => Self::field(field, "must be a JSON object"),
            Fault::NoFlag => Self::field(field, "must be `true` or `false`"),
            Fault::TooLarge(max) => {
                let detail = format!("`{field}` is too long: at most {max} bytes are allowed");
                Self::new(Code::TooLarge, detail).of(field)
            }
        }
    }
}
