//! Push: muted conversations, the reports of service workers, and test notifications.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actors::ids::{Conversation, DeviceId, Epoch, GroupId, Number, Timestamp};
use actors::packet::{ListMutes, Mute, MuteExceptMentions, ReportLook};
use axum::Json;
use axum::body::Body;
use axum::extract::State;
use axum::http::{Request, StatusCode};
use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use super::authentication::{Authenticated, Caller};
use super::{Rest, people};
use crate::api::{Code, Problem, input};
use crate::protocol::{names, schemas};
use crate::push::{TestResult, WebPush};

/// Maximum number of conversations in one request.
const CHANGES_MAX: usize = 100;

/// Changes of muted conversations.
#[derive(Deserialize, ToSchema)]
struct UpdateMutesRequest<'a> {
    /// End of the mute for each of 1 to 100 conversations, in milliseconds since the Unix epoch.
    /// The time 0 removes a mute.
    #[serde(borrow)]
    #[schema(value_type = Object)]
    until: Option<&'a RawValue>,
    /// Groups among `until` whose mute lets mentions and replies through. Without this list, a mute
    /// with an unchanged end keeps that exception, and any other has none.
    #[serde(borrow)]
    #[schema(value_type = Option<Vec<String>>)]
    except_mentions: Option<&'a RawValue>,
}

/// Muted conversations of the caller.
#[derive(Serialize, ToSchema)]
pub(super) struct MutesResponse {
    /// End of the mute for each conversation, in milliseconds since the Unix epoch. It can have
    /// passed.
    #[schema(value_type = Object)]
    until: BTreeMap<String, u64>,
    /// Groups among `until` whose mute lets mentions and replies through.
    except_mentions: Vec<String>,
}

/// Report of a service worker.
#[derive(Deserialize, ToSchema)]
struct ReportLookRequest<'a> {
    /// Device whose subscription has had the push.
    #[serde(borrow)]
    #[schema(value_type = schemas::Device)]
    device: Option<&'a RawValue>,
    /// Newest entry of the caller's log that the browser has examined, such as `n` of the list of
    /// conversations. The browser gets no more pushes for the messages up to it.
    #[serde(borrow)]
    #[schema(value_type = Option<u64>)]
    n: Option<&'a RawValue>,
    /// Epoch of the log that `n` belongs to. Required with `n`.
    #[serde(borrow)]
    #[schema(value_type = Option<schemas::Epoch>)]
    epoch: Option<&'a RawValue>,
}

/// Browser that gets a test notification.
#[derive(Deserialize, ToSchema)]
struct PushTestRequest<'a> {
    /// JSON text of the browser's `PushSubscription`.
    #[serde(borrow)]
    #[schema(value_type = String)]
    subscription: Option<&'a RawValue>,
}

/// Result of a test notification.
#[derive(Serialize, ToSchema)]
pub(super) struct PushTestResponse {
    /// Answer of the browser's push service.
    result: TestResult,
}

impl Rest {
    /// Sends test notifications with this sender.
    pub(crate) fn with_web_push(self, web_push: Option<Arc<WebPush>>) -> Self {
        Self { web_push, ..self }
    }
}

/// Lists the caller's muted conversations.
#[utoipa::path(
    get,
    path = "/v1/push/mutes",
    operation_id = "list_mutes",
    tag = "push",
    responses((status = 200, description = "All mutes of the caller.", body = MutesResponse)),
)]
pub(super) async fn mutes(
    State(rest): State<Arc<Rest>>,
    Caller(user, _slot): Caller,
) -> Result<Json<MutesResponse>, Problem> {
    let all = rest.accounts.find(&user, ListMutes).await?.unwrap_or_default();
    let until = all.iter().map(|(conv, until, _)| (conv.to_string(), until.0)).collect();
    let excepted = all.iter().filter(|(_, _, has_exception)| *has_exception);
    let except_mentions = excepted.map(|(conv, ..)| conv.to_string()).collect();
    Ok(Json(MutesResponse { until, except_mentions }))
}

/// Mutes or unmutes conversations for all the caller's browsers.
///
/// Calls from a muted person still ring, and the operator's own push service is always notified. An
/// expired mute counts against the limit until it is removed.
#[utoipa::path(
    patch,
    path = "/v1/push/mutes",
    operation_id = "update_mutes",
    tag = "push",
    request_body(content = UpdateMutesRequest, example = json!({"until": {"u:bob": 1_900_000_000_000_u64, "u:carol": 0}})),
    responses((status = 204, description = "The changes are stored.")),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn mute(
    State(rest): State<Arc<Rest>>,
    Authenticated(user): Authenticated,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let (bytes, _permit) = rest.body(request).await?;
    let UpdateMutesRequest { until, except_mentions } = input::object(&bytes)?;
    let must = "must be an object with 1 to 100 conversations and their times in milliseconds";
    let mutes: Vec<_> = until
        .and_then(|raw| serde_json::from_str::<BTreeMap<String, u64>>(raw.get()).ok())
        .filter(|changes| (1..=CHANGES_MAX).contains(&changes.len()))
        .ok_or_else(|| Problem::field("until", must))?
        .into_iter()
        .map(|(conv, ms)| Ok((input::name("until", names::conversation(&conv))?, Timestamp(ms))))
        .collect::<Result<_, Problem>>()?;
    let groups = except_mentions.map(|list| groups_among(list, &mutes)).transpose()?;
    rest.rate_limits.mute(&user)?;
    if let Some(groups) = groups {
        rest.accounts.ask(&user, MuteExceptMentions { mutes, groups }).await?;
        return Ok(StatusCode::NO_CONTENT.into_response());
    }
    people::change(&rest, &user, Mute { mutes }).await
}

/// Reads `except_mentions`.
fn groups_among(
    list: &RawValue,
    mutes: &[(Conversation, Timestamp)],
) -> Result<Vec<GroupId>, Problem> {
    let group = |name: &String| match names::conversation(name).ok()? {
        conv if mutes.iter().all(|(muted, _)| *muted != conv) => None,
        Conversation::Group(group) => Some(group),
        Conversation::User(_) => None,
    };
    let names = serde_json::from_str::<BTreeSet<String>>(list.get()).ok();
    names.and_then(|names| names.iter().map(group).collect()).ok_or_else(|| {
        Problem::field("except_mentions", "must be a list of groups that are in `until`")
    })
}

/// Reports that a browser has announced all unread conversations after a push.
///
/// A browser that has reported once and then stops gets fewer pushes about busy groups. The report
/// is not a receipt, and does not affect presence. Ignored without a push subscription, or until a
/// cluster upgrade is complete.
#[utoipa::path(
    post,
    path = "/v1/push/looks",
    operation_id = "report_look",
    tag = "push",
    request_body(content = ReportLookRequest, example = json!({"device": "phone"})),
    responses((status = 204, description = "The node has accepted the report.")),
)]
pub(super) async fn look(
    State(rest): State<Arc<Rest>>,
    Authenticated(user): Authenticated,
    request: Request<Body>,
) -> Result<StatusCode, Problem> {
    let (bytes, _permit) = rest.body(request).await?;
    let ReportLookRequest { device, n, epoch } = input::object(&bytes)?;
    let device = input::name("device", DeviceId::parse(&input::text("device", device)?))?;
    let upto = n.map(|n| position(n, epoch)).transpose()?;
    rest.accounts.find(&user, ReportLook { device, upto }).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Reads `n` and `epoch` of a report.
fn position(n: &RawValue, epoch: Option<&RawValue>) -> Result<(Epoch, Number), Problem> {
    let n = serde_json::from_str(n.get())
        .map_err(|_| Problem::field("n", "must be a whole number that is not negative"))?;
    let epoch = input::name("epoch", Epoch::parse(&input::text("epoch", epoch)?))?;
    Ok((epoch, Number(n)))
}

/// Sends a test notification to a browser.
///
/// The browser gets `{"user":…,"kind":"test"}`.
///
/// Fails with `not_found` if Web Push is disabled.
#[utoipa::path(
    post,
    path = "/v1/push/test",
    operation_id = "test_push",
    tag = "push",
    request_body(content = PushTestRequest, example = json!({"subscription": "{\"endpoint\":\"…\",\"keys\":{}}"})),
    responses((status = 200, description = "The node has tried to send the notification.", body = PushTestResponse)),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn test(
    State(rest): State<Arc<Rest>>,
    Authenticated(user): Authenticated,
    request: Request<Body>,
) -> Result<Json<PushTestResponse>, Problem> {
    let (bytes, _permit) = rest.body(request).await?;
    let PushTestRequest { subscription } = input::object(&bytes)?;
    let subscription = input::text("subscription", subscription)?;
    let off = "this server sends no notifications to browsers; the operator can set `push.web`";
    let web_push = rest.web_push.as_ref().ok_or_else(|| Problem::new(Code::NotFound, off))?;
    rest.rate_limits.push_test(&user)?;
    let result = web_push.test(&user, &subscription).await;
    let result = result.map_err(|bad| Problem::field("subscription", &bad.to_string()))?;
    Ok(Json(PushTestResponse { result }))
}
