//! Policy: the Content Security Policy of the pages.

use axum::http::{HeaderValue, Uri};

/// Rules for everything but connections.
const FIXED: &str = "default-src 'none'; script-src 'self'; style-src 'self'; \
     img-src 'self' data: blob:; media-src 'self' blob:; manifest-src 'self'; worker-src 'self'; \
     base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
     require-trusted-types-for 'script'; trusted-types worker rookery; connect-src 'self'";

/// Returns the policy for pages that connect to these nodes, by HTTP and WebSocket.
pub(super) fn of(nodes: &[String]) -> HeaderValue {
    let mut policy = FIXED.to_owned();
    for node in nodes {
        let Ok(uri) = node.parse::<Uri>() else { continue };
        let (Some(scheme), Some(authority)) = (uri.scheme_str(), uri.authority()) else { continue };
        let socket = if scheme == "https" { "wss" } else { "ws" };
        policy.push_str(&format!(" {scheme}://{authority} {socket}://{authority}"));
    }
    HeaderValue::from_str(&policy).unwrap_or(HeaderValue::from_static(FIXED))
}

/// Returns the policy of the service worker. A browser keeps it until the script changes, so it
/// cannot name the nodes: later ones would be missing. The worker shows content of users only
/// in notifications.
pub(super) const fn of_service_worker() -> HeaderValue {
    HeaderValue::from_static(
        "default-src 'none'; img-src 'self' data:; connect-src 'self' https: http: wss: ws:",
    )
}
