//! HTTP: calls for registration, login, devices and single messages.
//!
//! Each call opens its own connection, because calls are rare.

use std::net::Ipv6Addr;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::{Method, Request, Response, header};
use hyper_util::rt::TokioIo;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::protocol::{Device, Fault, Letter};
use super::stream;
use super::verdict::{Verdict, judge};

/// Value of the header `User-Agent`. Some proxies refuse requests without one.
pub(super) const USER_AGENT: &str = concat!("rookery-client/", env!("CARGO_PKG_VERSION"));
/// Timeout of a call.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum size of a response, in bytes.
const ANSWER_MAX: usize = 4 * 1024 * 1024;

/// Error of a call.
#[derive(Debug, thiserror::Error)]
pub enum Failed {
    /// The address is not `http://host:port` or `https://host:port`.
    #[error(
        "{0:?} is not the address of a node; write http://host:port, such as http://127.0.0.1:8080"
    )]
    Address(String),
    /// The node cannot be reached, the connection broke, or a proxy answered in the node's place.
    /// Another node may work.
    #[error("cannot reach {url}: {why}")]
    Unreachable {
        /// Address of the node.
        url: String,
        /// Cause.
        why: String,
    },
    /// The node refused the call, or the request is too large for a proxy.
    #[error("{0}")]
    Refused(Fault),
}

/// Access token of a user.
#[derive(Debug, Clone, Deserialize)]
pub struct Pass {
    /// Name of the user.
    pub user: String,
    /// Token for `auth` and for HTTP calls.
    pub token: String,
}

/// Result of a message sent over HTTP.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Receipted {
    /// Id that the cluster gave to the message.
    pub mid: String,
    /// Number of the message. Each group, and each direction between two users, counts separately.
    pub seq: u64,
    /// Time of acceptance, in milliseconds since the Unix epoch.
    pub at: u64,
    /// Whether an earlier request with the same `cid` had stored the message.
    #[serde(default)]
    pub dup: bool,
}

/// Registers a user, if the node allows registration.
///
/// # Errors
/// `conflict` if the name is taken. [`Failed`] lists the other errors.
pub async fn register(url: &str, user: &str, password: &str) -> Result<Pass, Failed> {
    let body = json!({"user": user, "password": password});
    call(url, Method::POST, "/v1/register", None, Some(&body)).await
}

/// Gets a token for a registered user.
///
/// # Errors
/// `unauthenticated` if the password is wrong. [`Failed`] lists the other errors.
pub async fn login(url: &str, user: &str, password: &str) -> Result<Pass, Failed> {
    let body = json!({"user": user, "password": password});
    call(url, Method::POST, "/v1/login", None, Some(&body)).await
}

/// Registers a user like [`register`]. Only the given device can use the token.
///
/// `label` is the name of the device for people, such as "Firefox on Linux".
///
/// # Errors
/// `conflict` if the name is taken. [`Failed`] lists the other errors.
pub async fn register_on(
    url: &str,
    user: &str,
    password: &str,
    device: &str,
    label: Option<&str>,
) -> Result<Pass, Failed> {
    let body = json!({"user": user, "password": password, "device": device, "label": label});
    call(url, Method::POST, "/v1/register", None, Some(&body)).await
}

/// Gets a token that only the given device can use. It ends when the user removes the device.
///
/// `label` is the name of the device for people, such as "Firefox on Linux".
///
/// # Errors
/// `unauthenticated` if the password is wrong. [`Failed`] lists the other errors.
pub async fn login_on(
    url: &str,
    user: &str,
    password: &str,
    device: &str,
    label: Option<&str>,
) -> Result<Pass, Failed> {
    let body = json!({"user": user, "password": password, "device": device, "label": label});
    call(url, Method::POST, "/v1/login", None, Some(&body)).await
}

/// Revokes a token with all tokens of the same login, or all tokens of the user.
///
/// # Errors
/// `unauthenticated` if the token was revoked before. [`Failed`] lists the other errors.
pub async fn logout(url: &str, token: &str, everywhere: bool) -> Result<(), Failed> {
    let body = json!({"everywhere": everywhere});
    call(url, Method::POST, "/v1/logout", Some(token), Some(&body)).await
}

/// Revokes all tokens of the user, except those of this login. The devices keep their messages.
///
/// # Errors
/// `not_found` from a node that is too old for this call. [`Failed`] lists the other errors.
pub async fn logout_others(url: &str, token: &str) -> Result<(), Failed> {
    call(url, Method::POST, "/v1/logout/others", Some(token), None).await
}

/// Returns the user's devices. Works without a free place for another device.
///
/// # Errors
/// [`Failed`] lists the errors.
pub async fn devices(url: &str, token: &str) -> Result<Vec<Device>, Failed> {
    #[derive(Deserialize)]
    struct Devices {
        devices: Vec<Device>,
    }
    let devices: Devices = call(url, Method::GET, "/v1/devices", Some(token), None).await?;
    Ok(devices.devices)
}

/// Removes a device of the user, and revokes its tokens.
///
/// # Errors
/// `not_found` for an unknown device. [`Failed`] lists the other errors.
pub async fn remove_device(url: &str, token: &str, device: &str) -> Result<(), Failed> {
    call(url, Method::DELETE, &format!("/v1/devices/{device}"), Some(token), None).await
}

/// Sends a message without a WebSocket. Repeating it with the same `cid` is safe.
///
/// # Errors
/// [`Failed`] lists the errors.
pub async fn send(url: &str, token: &str, letter: &Letter) -> Result<Receipted, Failed> {
    let body = json!(letter);
    call(url, Method::POST, "/v1/messages", Some(token), Some(&body)).await
}

/// Makes any call of the HTTP API.
///
/// # Errors
/// [`Failed`] lists the errors.
pub async fn call<T: DeserializeOwned>(
    url: &str,
    method: Method,
    path: &str,
    token: Option<&str>,
    body: Option<&Value>,
) -> Result<T, Failed> {
    let unreachable = |why: String| Failed::Unreachable { url: url.to_owned(), why };
    let host = host_of(url).ok_or_else(|| Failed::Address(url.to_owned()))?;
    let bytes = body.map(Value::to_string).unwrap_or_default();
    let mut request = Request::builder()
        .method(method)
        .uri(path)
        .header(header::HOST, host)
        .header(header::USER_AGENT, USER_AGENT)
        .header(header::CONTENT_TYPE, "application/json");
    if let Some(token) = token {
        request = request.header(header::AUTHORIZATION, format!("Bearer {token}"));
    }
    let request = request.body(Full::new(Bytes::from(bytes)));
    let request = request.map_err(|_| Failed::Address(url.to_owned()))?;
    let exchange = tokio::time::timeout(CALL_TIMEOUT, exchange(url, request)).await;
    let (head, bytes) = match exchange {
        Ok(Ok(answer)) => answer.into_parts(),
        Ok(Err(why)) => return Err(unreachable(why)),
        Err(_) => return Err(unreachable("no reply within 10 s".to_owned())),
    };
    match judge(head.status, &head.headers, &bytes) {
        Verdict::Accepted => {}
        Verdict::Refused(fault) => return Err(Failed::Refused(fault)),
        Verdict::Foreign(why) => return Err(unreachable(why)),
    }
    // An answer without content stands for `()`.
    let bytes = if bytes.is_empty() { Bytes::from_static(b"null") } else { bytes };
    serde_json::from_slice(&bytes).map_err(|e| unreachable(format!("unexpected reply: {e}")))
}

/// Checks the address of a node. Returns it unchanged.
///
/// # Errors
/// [`Failed::Address`], with an example of a valid address.
pub fn address(typed: &str) -> Result<String, Failed> {
    host_of(typed).map(|_| typed.to_owned()).ok_or_else(|| Failed::Address(typed.to_owned()))
}

/// Returns the `host:port` of an address. `None` if it is invalid.
///
/// The port is optional after `http://` and `https://`. Without them, it is required: a single word
/// could be anything.
#[must_use]
pub fn host_of(url: &str) -> Option<&str> {
    let (rest, port_needed) = match url.split_once("://") {
        Some(("http" | "https" | "ws" | "wss", rest)) => (rest, false),
        Some(_) => return None,
        None => (url, true),
    };
    let authority = rest.split('/').next()?;
    let (host, port) = match authority.rsplit_once(':') {
        Some((host, port)) if !authority.ends_with(']') => (host, Some(port)),
        _ => (authority, None),
    };
    let port_fits =
        port.map_or(!port_needed, |port| port.parse::<u16>().is_ok_and(|port| port > 0));
    let name = |b: u8| b.is_ascii_alphanumeric() || b"-._".contains(&b);
    let is_host = match host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
        Some(ip) => ip.parse::<Ipv6Addr>().is_ok(),
        None => !host.is_empty() && host.bytes().all(name),
    };
    (port_fits && is_host).then_some(authority)
}

async fn exchange(url: &str, request: Request<Full<Bytes>>) -> Result<Response<Bytes>, String> {
    let stream = stream::connect(url).await.map_err(|e| e.to_string())?;
    let handshake = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await;
    let (mut sender, connection) = handshake.map_err(|e| e.to_string())?;
    let driver = tokio::spawn(connection);
    let answer = async {
        let response = sender.send_request(request).await.map_err(|e| e.to_string())?;
        let (head, body) = response.into_parts();
        let body = Limited::new(body, ANSWER_MAX).collect().await;
        Ok(Response::from_parts(head, body.map_err(|e| e.to_string())?.to_bytes()))
    };
    let answer = answer.await;
    driver.abort();
    answer
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_valid_addresses_have_a_host() {
        assert_eq!(host_of("http://127.0.0.1:8080/"), Some("127.0.0.1:8080"));
        assert_eq!(host_of("localhost:81"), Some("localhost:81"));
        assert_eq!(host_of("https://chat.example"), Some("chat.example"));
        assert_eq!(host_of("ftp://chat.example"), None);
        assert_eq!(host_of("http://[::1]:8080"), Some("[::1]:8080"));
        assert_eq!(host_of("http://[::1]"), Some("[::1]"));
        for wrong in [
            "http://",
            "nonsense",
            "",
            "http://a b:1",
            "http://a:port",
            "http://a:0",
            "http://:80",
            "http://a:70000",
            "[::1",
            "http://[nonsense]:80",
        ] {
            assert_eq!(host_of(wrong), None, "{wrong}");
            let message = address(wrong).unwrap_err().to_string();
            assert!(message.starts_with(&format!("{wrong:?} is not")), "{message}");
            assert!(message.contains("such as http://127.0.0.1:8080"), "{message}");
        }
    }
}
