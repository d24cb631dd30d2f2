//! Escaped links: addresses of the chat whose `#` another app has turned into `%23`.

use axum::http::header::{CACHE_CONTROL, REFERRER_POLICY};
use axum::response::{IntoResponse, Redirect, Response};

/// Leads to the address with a `#`. The proof of an invitation, its third part, is left out: it
/// proves nothing once a node has seen it.
pub(super) fn redirect(link: &str) -> Response {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-:=/".contains(c);
    let plain = link.split(|c| !is_plain(c)).next().unwrap_or_default();
    let end = plain.match_indices(['/', '=']).nth(1).map_or(plain.len(), |(at, _)| at);
    let headers = [(CACHE_CONTROL, "no-store"), (REFERRER_POLICY, "no-referrer")];
    (headers, Redirect::to(&format!("/chat/#{}", &plain[..end]))).into_response()
}
