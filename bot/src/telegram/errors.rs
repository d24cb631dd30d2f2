//! Errors: refusals in Telegram's form.

use hyper::StatusCode;
use serde_json::json;

use crate::exchange::{self, RETRY_AFTER_S, Response};
use crate::refusal::Refusal;

/// Texts that libraries compare as a whole. Cause and remedy behind one go into the field `hint`.
const EXACT: [&str; 7] = [
    "chat not found",
    "message is too long",
    "message can't be deleted",
    "message can't be pinned",
    "message to copy not found",
    "message to forward not found",
    "REACTION_INVALID",
];

pub(super) fn refused(refusal: &Refusal) -> Response {
    let text = refusal.to_string();
    let parts = text.split_once(": ").filter(|(head, _)| EXACT.contains(head));
    let (why, hint) = parts.map_or((&*text, None), |(why, hint)| (why, Some(hint)));
    // Most libraries do not show the hint.
    hint.inspect(|hint| tracing::info!(why, hint, "request refused"));
    error(refusal.status(), Some(why), hint)
}

pub(super) fn unauthorized() -> Response {
    let hint = "wrong token: `rookery-bot chats` prints the right one";
    tracing::info!(hint, "request refused");
    error(StatusCode::UNAUTHORIZED, None, Some(hint))
}

/// Returns the answer to a `getUpdates` that a newer one has replaced.
pub(super) fn replaced() -> Response {
    let why =
        "terminated by other getUpdates request; make sure that only one bot instance is running";
    error(StatusCode::CONFLICT, Some(why), None)
}

fn error(status: StatusCode, why: Option<&str>, hint: Option<&str>) -> Response {
    let reason = status.canonical_reason().unwrap_or_default();
    let description = why.map_or_else(|| reason.to_owned(), |why| format!("{reason}: {why}"));
    let mut body = json!({"ok": false, "error_code": status.as_u16(), "description": description});
    hint.inspect(|hint| body["hint"] = json!(hint));
    if status == StatusCode::TOO_MANY_REQUESTS {
        body["parameters"] = json!({"retry_after": RETRY_AFTER_S});
    }
    exchange::json(status, &body)
}
