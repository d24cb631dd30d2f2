//! Dial: gets a token if necessary, and opens a WebSocket to one node.

use std::time::Duration;

use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::http::{HeaderValue, Response, header};
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::tungstenite::{Error, Message as Packet, handshake::client::Request};
use tokio_tungstenite::{WebSocketStream, client_async_with_config};

use super::events::Why;
use super::frames::Format;
use super::http::{self, Failed};
use super::protocol::Fault;
use super::stream::{self, Stream};

/// Timeout for the TCP connection and the WebSocket handshake.
const DIAL_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum size of a frame from a node, in bytes. A longer frame ends the connection, so this is far
/// above the longest list that a node sends.
const FRAME_MAX: usize = 64 * 1024 * 1024;
/// Size of the read buffer in bytes. Small, because one process may have many connections.
const READ_BUFFER: usize = 2 * 1024;
/// Size of the write buffer in bytes.
const WRITE_BUFFER: usize = 8 * 1024;

/// Open WebSocket.
pub(super) type Socket = WebSocketStream<Stream>;

/// Proof of the user's identity.
#[derive(Clone)]
pub enum Credential {
    /// Access token. The application must renew it.
    Token(String),
    /// Password. The client gets its tokens itself.
    Password {
        /// Password of the user.
        password: String,
        /// Whether to register an unknown user.
        register: bool,
    },
}

impl std::fmt::Debug for Credential {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Token(_) => "Token(…)",
            Self::Password { .. } => "Password(…)",
        })
    }
}

/// Parameters of a connection attempt.
#[derive(Debug, Clone)]
pub(super) struct Dial {
    pub(super) url: String,
    pub(super) user: String,
    pub(super) device: String,
    pub(super) label: Option<String>,
    pub(super) credential: Credential,
    /// Token of an earlier login. `None` to get a new one.
    pub(super) token: Option<String>,
    pub(super) format: Format,
}

/// Failed connection attempt, with the minimum wait before the next one.
#[derive(Debug)]
pub(super) struct DialError {
    pub(super) why: Why,
    pub(super) not_before: Duration,
}

impl Dial {
    /// Opens a WebSocket. Also returns the token for `auth`.
    pub(super) async fn open(self) -> Result<(Socket, String), DialError> {
        let host = http::host_of(&self.url).ok_or_else(|| invalid_address(&self.url))?;
        let token = match (&self.token, &self.credential) {
            (Some(token), _) | (None, Credential::Token(token)) => token.clone(),
            (None, Credential::Password { password, register }) => {
                self.log_in(password, *register).await?
            }
        };
        let socket = match tokio::time::timeout(DIAL_TIMEOUT, self.connect(host)).await {
            Ok(socket) => socket?,
            Err(_) => return Err(unreachable(&self.url, "no reply within 5 s")),
        };
        Ok((socket, token))
    }

    async fn log_in(&self, password: &str, register: bool) -> Result<String, DialError> {
        let (url, user, device) = (&self.url, &self.user, &self.device);
        let label = self.label.as_deref();
        let refused = match http::login_on(url, user, password, device, label).await {
            Ok(pass) => return Ok(pass.token),
            Err(Failed::Refused(fault)) => fault,
            Err(failed) => return Err(self.failed(failed)),
        };
        let unknown = matches!(refused.code.as_str(), "unauthenticated" | "not_found");
        if !(register && unknown) {
            return Err(login_refused(refused));
        }
        match http::register_on(url, user, password, device, label).await {
            Ok(pass) => Ok(pass.token),
            // The user exists, so the password was wrong.
            Err(Failed::Refused(fault)) if fault.code == "conflict" => Err(login_refused(refused)),
            Err(Failed::Refused(fault)) => Err(login_refused(fault)),
            Err(failed) => Err(self.failed(failed)),
        }
    }

    /// Converts the error of an HTTP call. The message names the address only once.
    fn failed(&self, failed: Failed) -> DialError {
        match failed {
            Failed::Unreachable { why, .. } => unreachable(&self.url, &why),
            other => unreachable(&self.url, &other.to_string()),
        }
    }

    async fn connect(&self, host: &str) -> Result<Socket, DialError> {
        let failed = |e: &dyn std::fmt::Display| unreachable(&self.url, &e.to_string());
        let stream = stream::connect(&self.url).await.map_err(|e| failed(&e))?;
        let request = self.upgrade(host).map_err(|e| failed(&e))?;
        let config = WebSocketConfig::default()
            .read_buffer_size(READ_BUFFER)
            .write_buffer_size(WRITE_BUFFER)
            .max_message_size(Some(FRAME_MAX))
            .max_frame_size(Some(FRAME_MAX));
        match client_async_with_config(request, stream, Some(config)).await {
            Ok((socket, _)) => Ok(socket),
            Err(Error::Http(response)) => Err(rejected(&self.url, &response)),
            Err(e) => Err(failed(&e)),
        }
    }

    fn upgrade(&self, host: &str) -> Result<Request, Error> {
        let mut request = format!("ws://{host}/v1/socket").into_client_request()?;
        let protocol = HeaderValue::from_static(self.format.subprotocol());
        request.headers_mut().insert(header::SEC_WEBSOCKET_PROTOCOL, protocol);
        let agent = HeaderValue::from_static(http::USER_AGENT);
        request.headers_mut().insert(header::USER_AGENT, agent);
        Ok(request)
    }
}

/// Returns a final error: a wrong address stays wrong.
fn invalid_address(url: &str) -> DialError {
    let failed = Failed::Address(url.to_owned());
    login_refused(Fault::here("bad_request", &failed.to_string(), false))
}

fn login_refused(fault: Fault) -> DialError {
    let not_before = Duration::from_millis(fault.retry_after_ms.unwrap_or(0));
    DialError { why: Why::Refused(fault), not_before }
}

fn unreachable(url: &str, why: &str) -> DialError {
    DialError { why: Why::Unreachable(format!("{url}: {why}")), not_before: Duration::ZERO }
}

/// Returns the error for a refused handshake, with the wait that the node demands.
fn rejected(url: &str, response: &Response<Option<Vec<u8>>>) -> DialError {
    let seconds = response.headers().get(header::RETRY_AFTER);
    let seconds = seconds.and_then(|value| value.to_str().ok()?.parse().ok()).unwrap_or(0);
    let why = format!("refused with HTTP status {}", response.status());
    DialError { not_before: Duration::from_secs(seconds), ..unreachable(url, &why) }
}

/// Converts a frame to a WebSocket message: text for JSON, binary for MessagePack.
pub(super) fn packet(frame: Vec<u8>, format: Format) -> Packet {
    let text = match format {
        Format::Json => String::from_utf8(frame).map_err(std::string::FromUtf8Error::into_bytes),
        Format::Msgpack => Err(frame),
    };
    match text {
        Ok(text) => Packet::Text(text.into()),
        Err(bytes) => Packet::Binary(bytes.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const URL: &str = "http://127.0.0.1:1";

    fn dial() -> Dial {
        Dial {
            url: URL.to_owned(),
            user: "ann".to_owned(),
            device: "phone".to_owned(),
            label: None,
            credential: Credential::Token(String::new()),
            token: None,
            format: Format::Json,
        }
    }

    #[test]
    fn an_unreachable_address_is_named_once() {
        let failed = Failed::Unreachable { url: URL.to_owned(), why: "refused".to_owned() };
        assert_eq!(dial().failed(failed).why.to_string(), "http://127.0.0.1:1: refused");
    }

    #[test]
    fn the_handshake_names_the_client() {
        let request = dial().upgrade("127.0.0.1:1").unwrap();
        assert_eq!(request.headers()[header::USER_AGENT], http::USER_AGENT);
    }
}
