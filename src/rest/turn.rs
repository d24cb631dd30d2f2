//! Relay for calls: short-lived credentials for the relay of a node or another TURN server.

use std::sync::Arc;
use std::time::Duration;

use actors::clock;
use actors::ids::UserId;
use axum::Json;
use axum::extract::State;
use axum::http::HeaderMap;
use axum::http::header::CACHE_CONTROL;
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use utoipa::ToSchema;

use super::Rest;
use super::authentication::Caller;
use crate::api::{Code, Problem, input};
use crate::config::{self, Config, host_of_url, port_of_url};
use crate::relay::Credentials;

/// Secret and addresses of the relay.
pub(super) struct Turn {
    urls: Vec<String>,
    /// URLs of this node at which the relay takes TLS, with `url` first. Empty if it takes none.
    encrypted: Vec<String>,
    key: Credentials,
    ttl: Duration,
}

/// Credentials for the relay.
#[derive(Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(super) struct TurnResponse {
    /// Addresses of the relay, for `RTCPeerConnection`.
    #[schema(example = json!(["turn:turn.example.org:3478?transport=udp"]))]
    urls: Vec<String>,
    /// User name for the relay.
    username: String,
    /// Password for the relay.
    credential: String,
    /// Time for which the credentials are valid, in seconds.
    ttl_s: u64,
}

impl Rest {
    /// Sends clients to the relay of this node, if it has one.
    #[must_use]
    pub(crate) fn with_relay(self, config: &Config, own: &config::Node) -> Self {
        Self { turn: Turn::new(config, Some(own)), ..self }
    }
}

impl Turn {
    /// Returns the relay for the clients of a node; `None` if the cluster has none.
    pub(super) fn new(config: &Config, own: Option<&config::Node>) -> Option<Self> {
        let (urls, ttl) = (config.turn_urls(own), config.turn.clone().unwrap_or_default().ttl);
        let is_own = config.turn.as_ref().is_none_or(|turn| turn.urls.is_empty());
        let encrypts = !config.is_behind_proxy();
        let own = own.filter(|own| is_own && encrypts && own.turn_listen.is_some());
        let encrypted =
            own.into_iter().flat_map(|own| std::iter::once(&own.url).chain(&own.node_url));
        let encrypted = encrypted.cloned().collect();
        (!urls.is_empty()).then(|| Self {
            urls,
            encrypted,
            key: Credentials::new(&config.turn_secret()),
            ttl,
        })
    }

    /// Returns the address for networks that permit only the port of the chat.
    fn encrypted_url(&self, headers: &HeaderMap) -> Option<String> {
        let first = self.encrypted.first()?;
        let url = input::reached_url(headers, &self.encrypted).unwrap_or(first);
        Some(format!("turns:{}:{}?transport=tcp", host_of_url(url), port_of_url(url)))
    }

    /// Returns credentials for a user, which the relay checks with the shared secret.
    fn credentials(&self, user: &UserId, now_s: u64) -> TurnResponse {
        let ttl_s = self.ttl.as_secs();
        let username = format!("{}:{user}", now_s + ttl_s);
        let credential = self.key.password(&username);
        TurnResponse { urls: self.urls.clone(), username, credential, ttl_s }
    }
}

/// Returns credentials for the call relay.
///
/// Request new credentials for each call.
///
/// Fails with `not_found` if the operator runs no TURN server.
#[utoipa::path(
    get,
    path = "/v1/turn",
    operation_id = "get_turn",
    tag = "calls",
    responses((status = 200, description = "Credentials for the relay.", body = TurnResponse)),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn get(
    State(rest): State<Arc<Rest>>,
    headers: HeaderMap,
    Caller(user, _slot): Caller,
) -> Result<Response, Problem> {
    let without =
        "this cluster has no relay for calls; the operator can set `turn_listen` or `[turn]`";
    let turn = rest.turn.as_ref().ok_or_else(|| Problem::new(Code::NotFound, without))?;
    let mut credentials = turn.credentials(&user, clock::wall().0 / 1_000);
    credentials.urls.extend(turn.encrypted_url(&headers));
    Ok(([(CACHE_CONTROL, "no-store")], Json(credentials)).into_response())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_those_that_a_relay_expects() {
        let key = Credentials::new(&serde_json::from_str("\"north\"").unwrap());
        let turn =
            Turn { urls: Vec::new(), encrypted: Vec::new(), key, ttl: Duration::from_secs(600) };
        let given = turn.credentials(&UserId::parse("bob").unwrap(), 1_700_000_000);
        // printf 1700000600:bob | openssl dgst -sha1 -hmac north -binary | base64
        assert_eq!(
            (&*given.username, &*given.credential),
            ("1700000600:bob", "J8IP49Hz7aUcAstwXwJXfukSnsw=")
        );
        assert_eq!(given.ttl_s, 600);
    }
}
