//! Relay for calls: short-lived credentials for the relay of a node or another TURN server.

use std::sync::Arc;
use std::time::Duration;

use actors::clock;
use actors::ids::UserId;
use axum::Json;
use axum::extract::State;
use axum::http::header::CACHE_CONTROL;
use axum::response::{IntoResponse, Response};
use serde::Serialize;
use utoipa::ToSchema;

use super::Rest;
use super::authentication::Caller;
use crate::api::{Code, Problem};
use crate::config::{self, Config};
use crate::relay::Credentials;

/// Secret and addresses of the relay.
pub(super) struct Turn {
    urls: Vec<String>,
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
    pub fn with_relay(self, config: &Config, own: &config::Node) -> Self {
        Self { turn: Turn::new(config, Some(own)), ..self }
    }
}

impl Turn {
    /// Returns the relay for the clients of a node; `None` if the cluster has none.
    pub(super) fn new(config: &Config, own: Option<&config::Node>) -> Option<Self> {
        let (urls, ttl) = (config.turn_urls(own), config.turn.clone().unwrap_or_default().ttl);
        (!urls.is_empty()).then(|| Self { urls, key: Credentials::new(&config.turn_secret()), ttl })
    }

    /// Returns credentials for a user, which the relay checks with the shared secret.
    fn credentials(&self, user: &UserId, now_s: u64) -> TurnResponse {
        let ttl_s = self.ttl.as_secs();
        let username = format!("{}:{user}", now_s + ttl_s);
        let credential = self.key.password(&username);
        TurnResponse { urls: self.urls.clone(), username, credential, ttl_s }
    }
}

/// Get credentials for calls.
///
/// Devices that cannot connect directly use the operator's TURN server as a relay. Request new
/// credentials for each call. Without a TURN server, the answer is `not_found`.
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
    Caller(user, _slot): Caller,
) -> Result<Response, Problem> {
    let without =
        "this cluster has no relay for calls; the operator can set `turn_listen` or `[turn]`";
    let turn = rest.turn.as_ref().ok_or_else(|| Problem::new(Code::NotFound, without))?;
    let credentials = turn.credentials(&user, clock::wall().0 / 1_000);
    Ok(([(CACHE_CONTROL, "no-store")], Json(credentials)).into_response())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_those_that_a_relay_expects() {
        let key = Credentials::new(&serde_json::from_str("\"north\"").unwrap());
        let turn = Turn { urls: Vec::new(), key, ttl: Duration::from_secs(600) };
        let given = turn.credentials(&UserId::parse("bob").unwrap(), 1_700_000_000);
        // printf 1700000600:bob | openssl dgst -sha1 -hmac north -binary | base64
        assert_eq!(
            (&*given.username, &*given.credential),
            ("1700000600:bob", "J8IP49Hz7aUcAstwXwJXfukSnsw=")
        );
        assert_eq!(given.ttl_s, 600);
    }
}
