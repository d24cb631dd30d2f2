//! WebSocket handshake: upgrades an HTTP request to a WebSocket, or refuses it.

use std::future::poll_fn;
use std::net::IpAddr;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use actors::session::Work;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::header::{
    CONNECTION, CONTENT_TYPE, RETRY_AFTER, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY,
    SEC_WEBSOCKET_PROTOCOL, SEC_WEBSOCKET_VERSION, UPGRADE,
};
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use axum::middleware::Next;
use axum::response::Response;
use hyper_util::rt::TokioIo;
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;

use super::wire::Code;
use super::work_queue::Place;
use super::{ConnectionRefused, Format, GatewayEnv, serve, thread_affinity};
use crate::audit;

/// Length of a `Sec-WebSocket-Key`: 16 bytes in base64.
const KEY_CHARACTERS: usize = 24;
/// Maximum wait of a handshake for its turn. The Rust client gives up after 5 s.
const TURN_WITHIN: Duration = Duration::from_secs(4);

/// Request extension: the handshake has waited in vain, and must be refused.
#[derive(Clone)]
struct MissedTurn;

/// Middleware that lets a handshake wait behind the logins of the sockets that the node has.
///
/// A prompt refusal would cost as much as the handshake, and the client would soon repeat it.
pub(crate) async fn await_turn(
    State(env): State<Arc<GatewayEnv>>,
    mut request: Request,
    next: Next,
) -> Response {
    if request.uri().path() == "/v1/socket" {
        let mut place = None;
        let turn = poll_fn(|context| {
            let new = || Place::new(&env.registry.work_queue, context.waker().clone());
            match place.get_or_insert_with(new).request(Work::Handshake, env.now().running) {
                true => Poll::Ready(()),
                false => Poll::Pending,
            }
        });
        if timeout(TURN_WITHIN, turn).await.is_err() {
            request.extensions_mut().insert(MissedTurn);
        }
    }
    next.run(request).await
}

/// Answers `GET /v1/socket`: with status 101 and a task for the WebSocket, or with an error. `from`
/// is the address of the client.
pub fn upgrade(env: &Arc<GatewayEnv>, from: Option<IpAddr>, mut request: Request) -> Response {
    let (format, accept) = match check(request.method(), request.headers()) {
        Ok(checked) => checked,
        Err(refused) => return refused.response(),
    };
    if request.extensions().get::<MissedTurn>().is_some() {
        return busy(ConnectionRefused::TooFast(TURN_WITHIN), env.limits.retry_after);
    }
    let slot = match env.registry.take_slot(&env.limits, from, env.now().running) {
        Ok(slot) => slot,
        Err(refused) => return busy(refused, env.limits.retry_after),
    };
    let upgraded = hyper::upgrade::on(&mut request);
    let task_env = Arc::clone(env);
    // The task of the handshake ends and releases its memory. A smaller task serves the WebSocket.
    tokio::spawn(async move {
        match upgraded.await {
            Ok(upgraded) => thread_affinity::spawn(&task_env.workers, |report| {
                let (io, env) = (TokioIo::new(upgraded), Arc::clone(&task_env));
                audit::of_client(from, serve(io, format, env, slot, report))
            }),
            Err(error) => tracing::debug!(%error, "WebSocket upgrade failed"),
        }
    });
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
    let headers = response.headers_mut();
    headers.insert(CONNECTION, HeaderValue::from_static("upgrade"));
    headers.insert(UPGRADE, HeaderValue::from_static("websocket"));
    headers.insert(SEC_WEBSOCKET_ACCEPT, accept);
    // Without an offer, the answer must not name a subprotocol (RFC 6455, section 4.2.2).
    if request.headers().contains_key(SEC_WEBSOCKET_PROTOCOL) {
        headers.insert(SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static(format.protocol()));
    }
    response
}

/// Reason why a request is no valid handshake.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum NotUpgraded {
    #[error(
        "this path serves only WebSockets; send `Connection: upgrade` and `Upgrade: websocket`"
    )]
    NotAsked,
    #[error("Sec-WebSocket-Version must be 13")]
    Version,
    #[error("Sec-WebSocket-Key must be 16 bytes in base64")]
    Key,
    #[error("unknown Sec-WebSocket-Protocol; offer rookery.v1.json or rookery.v1.msgpack")]
    Protocol,
}

impl NotUpgraded {
    fn response(self) -> Response {
        let status = match self {
            Self::NotAsked | Self::Version => StatusCode::UPGRADE_REQUIRED,
            Self::Key | Self::Protocol => StatusCode::BAD_REQUEST,
        };
        let mut response = problem(status, Code::BadRequest, &self.to_string(), None);
        let headers = response.headers_mut();
        if status == StatusCode::UPGRADE_REQUIRED {
            headers.insert(UPGRADE, HeaderValue::from_static("websocket"));
            headers.insert(SEC_WEBSOCKET_VERSION, HeaderValue::from_static("13"));
        }
        response
    }
}

/// Checks a handshake (RFC 6455, section 4.2.1), and selects the frame format.
pub(super) fn check(
    method: &Method,
    headers: &HeaderMap,
) -> Result<(Format, HeaderValue), NotUpgraded> {
    let asked = method == Method::GET
        && words(headers, &CONNECTION).any(|word| word.eq_ignore_ascii_case("upgrade"))
        && words(headers, &UPGRADE).any(|word| word.eq_ignore_ascii_case("websocket"));
    if !asked {
        return Err(NotUpgraded::NotAsked);
    }
    if headers.get(SEC_WEBSOCKET_VERSION).is_none_or(|version| version != "13") {
        return Err(NotUpgraded::Version);
    }
    let key = headers.get(SEC_WEBSOCKET_KEY).map(HeaderValue::as_bytes).ok_or(NotUpgraded::Key)?;
    if key.len() != KEY_CHARACTERS || !key.ends_with(b"==") {
        return Err(NotUpgraded::Key);
    }
    let accept = HeaderValue::try_from(derive_accept_key(key)).map_err(|_| NotUpgraded::Key)?;
    let format = choose(words(headers, &SEC_WEBSOCKET_PROTOCOL)).ok_or(NotUpgraded::Protocol)?;
    Ok((format, accept))
}

/// Selects the first known subprotocol of a client's offer; JSON without an offer.
fn choose<'a>(offered: impl IntoIterator<Item = &'a str>) -> Option<Format> {
    let mut none = true;
    for protocol in offered {
        none = false;
        if let Some(format) = Format::of(protocol) {
            return Some(format);
        }
    }
    none.then_some(Format::Json)
}

/// Returns the words of a comma-separated header, which may occur several times.
fn words<'h>(headers: &'h HeaderMap, name: &HeaderName) -> impl Iterator<Item = &'h str> {
    headers
        .get_all(name)
        .into_iter()
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(','))
        .map(str::trim)
        .filter(|word| !word.is_empty())
}

fn busy(refused: ConnectionRefused, retry_after: Duration) -> Response {
    metrics::counter!("rookery_sockets_refused_total", "why" => refused.label()).increment(1);
    let wait = match refused {
        ConnectionRefused::TooFast(wait) => wait,
        ConnectionRefused::Full | ConnectionRefused::Unauthenticated => retry_after,
    };
    let status = StatusCode::SERVICE_UNAVAILABLE;
    let mut response = problem(status, Code::Unavailable, &refused.to_string(), Some(wait));
    // `Retry-After` is rounded up to whole seconds: an earlier attempt would be refused again.
    let seconds = u64::try_from(wait.as_millis().div_ceil(1_000).max(1)).unwrap_or(u64::MAX);
    response.headers_mut().insert(RETRY_AFTER, HeaderValue::from(seconds));
    response
}

/// Returns a problem document (RFC 9457) with an error code of the protocol.
fn problem(status: StatusCode, code: Code, detail: &str, wait: Option<Duration>) -> Response {
    let title = status.canonical_reason().unwrap_or_default();
    let wait = wait.map(|wait| format!(r#","retry_after_ms":{}"#, wait.as_millis()));
    let body = format!(
        r#"{{"type":"about:blank","title":"{title}","status":{},"detail":"{detail}","code":"{}","retry":{}{}}}"#,
        status.as_u16(),
        code.as_str(),
        code.retry(),
        wait.unwrap_or_default(),
    );
    let mut response = Response::new(Body::from(body));
    *response.status_mut() = status;
    let value = HeaderValue::from_static("application/problem+json");
    response.headers_mut().insert(CONTENT_TYPE, value);
    response
}
