//! Push: muted conversations, and test notifications for browsers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use actors::ids::{Conversation, GroupId, Timestamp};
use actors::message::Refusal;
use actors::packet::{Mute, MuteExceptMentions};
use axum::Json;
use axum::body::Body;
use axum::extract::State;
use axum::http::{Request, StatusCode};
use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use super::authentication::Authenticated;
use super::{Rest, people};
use crate::api::{Code, Problem, input};
use crate::protocol::names;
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

/// Stops or resumes the notifications of all the caller's browsers about conversations.
///
/// Other conversations stay as they are. Calls of a muted person still ring. The operator's own push
/// service is notified in any case. An ended mute counts for the limit until it is removed.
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
        match rest.accounts.ask(&user, MuteExceptMentions { mutes: mutes.clone(), groups }).await {
            Ok(()) => return Ok(StatusCode::NO_CONTENT.into_response()),
            // Until the level rises, the mute holds without its exception.
            Err(Refusal::Upgrading) => {}
            Err(refusal) => return Err(refusal.into()),
        }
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

/// Sends a test notification to a browser.
///
/// The browser gets `{"user":…,"kind":"test"}`. Without Web Push, the answer is `not_found`.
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
