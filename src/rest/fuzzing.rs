//! Fuzzing: entry point to the parsers of the HTTP API.

use actors::ids::UserId;
use axum::http::header::AUTHORIZATION;
use axum::http::{HeaderMap, HeaderValue};
use axum::response::IntoResponse;

use super::{accounts, messages, people};
use crate::api::{input, middleware};
use crate::auth::Tokens;

/// Fuzz target: parses bytes as the body of each request and as each request header. Returns
/// whether any parser accepted them.
pub(crate) fn fuzz(bytes: &[u8]) -> bool {
    let Ok(from) = UserId::parse("bob") else { return false };
    let mut headers = HeaderMap::new();
    headers.extend(HeaderValue::from_bytes(bytes).map(|value| (AUTHORIZATION, value)));
    let tokens = Tokens::new("0123456789abcdef0123456789abcdef", "chat");
    let token = input::bearer(&headers).is_ok_and(|token| tokens.verify(token).is_ok());
    headers.extend(HeaderValue::from_bytes(bytes).map(|value| (input::IDEMPOTENCY_KEY, value)));
    headers.extend(HeaderValue::from_bytes(bytes).map(|value| (middleware::REQUEST_ID, value)));
    let named = middleware::request_id(&headers).as_bytes() == bytes;
    let login = accounts::login_of(bytes).map(|_| ()).map_err(IntoResponse::into_response);
    let change = accounts::change_of(bytes).map(|_| ()).map_err(IntoResponse::into_response);
    let key = input::idempotency_key(&headers).ok().flatten();
    let profile = people::profile_in(bytes).map_err(IntoResponse::into_response);
    let settings = people::settings_in(bytes).map_err(IntoResponse::into_response);
    let send = messages::compose(bytes.len(), from, key, bytes);
    let send = send.map_err(IntoResponse::into_response);
    let known = login.is_ok() || change.is_ok() || send.is_ok();
    token || named || known || profile.is_ok() || settings.is_ok()
}
