//! Socket: WebSocket client of the cluster tests, independent of the project's client library.
//!
//! A socket answers the node's pings while the test awaits something else, unless it is
//! [passive](Socket::passive).

use std::collections::{BTreeMap, VecDeque};
use std::sync::LazyLock;
use std::time::Duration;

use futures_util::stream::SplitSink;
use futures_util::{SinkExt, StreamExt};
use serde_json::{Value, json};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::Instant;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::http::HeaderValue;
use tokio_tungstenite::tungstenite::{Error, Message};
use tokio_tungstenite::{WebSocketStream, client_async};

use super::frame_reader::FrameReader;
use super::schema_check::ApiDocument;
use crate::deadline::PATIENCE;

/// Names of the subprotocols.
pub const JSON: &str = "rookery.v1.json";
pub const MSGPACK: &str = "rookery.v1.msgpack";

/// Name and version in the first frame of a node.
const SERVER: &str = concat!("rookery/", env!("CARGO_PKG_VERSION"));

/// Maximum refusals of one message as overload. The load limit's own tests allow 8 attempts.
const REFUSALS_MAX: usize = 8;
/// Time for which a node admits each burst: `BURST` of its load limit, less a margin.
const BURST: Duration = Duration::from_millis(900);

/// Reason why no more frames arrive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Over {
    /// The node closed the socket with this code.
    Closed(u16),
    /// The connection broke.
    Broken(String),
    /// No frame arrived before the timeout.
    Silent,
}

/// Result of [`Socket::send_all`].
#[derive(Debug)]
pub struct Batch {
    /// Content of the `ok` reply to each message.
    pub stored: Vec<Value>,
    /// Time of each refusal as overload. Each one has caused a retry.
    pub retries: Vec<Instant>,
}

impl Batch {
    /// Returns the number of retries of batches that have met an idle node at `began`. Panics at a
    /// refusal that came too early for a slow machine to be its cause.
    #[track_caller]
    pub fn retries_of_burst(batches: &[Self], began: Instant) -> usize {
        let retries = || batches.iter().flat_map(|batch| &batch.retries);
        let early = retries().filter(|at| **at < began + BURST).count();
        assert_eq!(early, 0, "an idle node has refused messages of a burst");
        retries().count()
    }
}

/// Client end of a WebSocket.
pub struct Socket {
    /// Reason text of the close frame, once that has arrived.
    pub close_reason: String,
    writer: SplitSink<WebSocketStream<TcpStream>, Message>,
    reader: FrameReader,
    msgpack: bool,
    requests: u64,
    /// Operation of each unanswered request, by id.
    asked: BTreeMap<String, String>,
    replies: BTreeMap<String, Value>,
    events: VecDeque<Value>,
    /// Whether the node has the version of this source tree, so that its document applies.
    is_documented: bool,
}

/// Returns the WebSocket URL of a node.
pub fn ws(url: &str) -> String {
    format!("{}/v1/socket", url.replacen("http", "ws", 1))
}

/// Returns host and port of a node's URL.
fn address(url: &str) -> &str {
    url.strip_prefix("http://").expect("an HTTP URL")
}

impl Socket {
    /// Connects without reading a frame. Returns the HTTP status of a refusal, or 0 without an HTTP
    /// response.
    pub async fn open(url: &str, subprotocol: Option<&str>) -> Result<Self, u16> {
        let connect = async {
            let stream = TcpStream::connect(address(url)).await.map_err(|_| 0_u16)?;
            let (writer, frames) = Self::upgrade(stream, url, subprotocol).await?.split();
            Ok(Self::new(writer, FrameReader::background(frames), subprotocol))
        };
        tokio::time::timeout(PATIENCE, connect).await.unwrap_or(Err(0))
    }

    /// Connects as a client that reads frames and answers pings only while the test waits for a frame
    /// of this socket. The receive buffer is small, so that the kernel stores few unread bytes.
    pub async fn passive(url: &str) -> Self {
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_recv_buffer_size(4 << 10).unwrap();
        let stream = socket.connect(address(url).parse().unwrap()).await.unwrap();
        let stream = Self::upgrade(stream, url, None).await.expect("the node accepts the socket");
        let (writer, frames) = stream.split();
        Self::new(writer, FrameReader::OnDemand(frames), None)
    }

    fn new(
        writer: SplitSink<WebSocketStream<TcpStream>, Message>,
        reader: FrameReader,
        subprotocol: Option<&str>,
    ) -> Self {
        Self {
            close_reason: String::new(),
            writer,
            reader,
            msgpack: subprotocol == Some(MSGPACK),
            requests: 0,
            asked: BTreeMap::new(),
            replies: BTreeMap::new(),
            events: VecDeque::new(),
            is_documented: true,
        }
    }

    async fn upgrade(
        stream: TcpStream,
        url: &str,
        subprotocol: Option<&str>,
    ) -> Result<WebSocketStream<TcpStream>, u16> {
        let mut request = ws(url).into_client_request().unwrap();
        if let Some(offered) = subprotocol {
            let offered = HeaderValue::from_str(offered).unwrap();
            request.headers_mut().insert("sec-websocket-protocol", offered);
        }
        stream.set_nodelay(true).unwrap();
        match client_async(request, stream).await {
            Ok((stream, response)) => {
                let chosen = response.headers().get("sec-websocket-protocol");
                assert_eq!(chosen.map(HeaderValue::as_bytes), subprotocol.map(str::as_bytes));
                Ok(stream)
            }
            Err(Error::Http(response)) => Err(response.status().as_u16()),
            Err(_) => Err(0),
        }
    }

    /// Connects and reads `hello`.
    pub async fn connect(url: &str) -> Self {
        let mut socket = Self::open(url, None).await.expect("the node accepts the socket");
        socket.expect_hello().await;
        socket
    }

    /// Connects and authenticates. Delivery continues after the last entry that the device
    /// acknowledged.
    pub async fn login(url: &str, token: &str, device: &str) -> Self {
        let mut socket = Self::connect(url).await;
        socket.auth(token, device, None).await;
        socket
    }

    /// Reads `hello` and returns its content.
    pub async fn expect_hello(&mut self) -> Value {
        let hello = self.next_event().await;
        assert_eq!(hello["ev"], "hello", "{hello}");
        hello["d"].clone()
    }

    /// Authenticates and returns the content of the `ok` reply.
    pub async fn auth(&mut self, token: &str, device: &str, resume: Option<Value>) -> Value {
        let mut d = json!({"token": token, "device": device});
        if let Some(resume) = resume {
            d["resume"] = resume;
        }
        self.request("auth", d).await.expect("authentication succeeds")
    }

    /// Sends a WebSocket message unchanged.
    pub async fn write(&mut self, message: Message) -> Result<(), Over> {
        self.writer.send(message).await.map_err(|error| Over::Broken(error.to_string()))
    }

    /// Sends a frame.
    pub async fn frame(&mut self, frame: &Value) -> Result<(), Over> {
        if let (Some(id), Some(op)) = (frame["id"].as_str(), frame["op"].as_str()) {
            self.asked.insert(id.to_owned(), op.to_owned());
        }
        let message = match self.msgpack {
            true => Message::Binary(rmp_serde::to_vec_named(frame).unwrap().into()),
            false => Message::text(frame.to_string()),
        };
        self.write(message).await
    }

    /// Sends a request without an `id`.
    pub async fn tell(&mut self, op: &str, d: Value) {
        self.frame(&json!({"op": op, "d": d})).await.expect("the socket is open");
    }

    /// Acknowledges all entries up to `n`.
    pub async fn ack(&mut self, n: u64) {
        self.tell("ack", json!({"n": n})).await;
    }

    /// Sends a request and returns its id.
    pub async fn ask(&mut self, op: &str, d: Value) -> Result<String, Over> {
        self.requests += 1;
        let id = format!("r{}", self.requests);
        self.frame(&json!({"id": id, "op": op, "d": d})).await?;
        Ok(id)
    }

    /// Waits for the reply to a request. Returns `err` of the reply as an error. Events stay in the
    /// queue.
    pub async fn reply(&mut self, id: &str) -> Result<Value, Value> {
        loop {
            if let Some(reply) = self.replies.remove(id) {
                return match reply.get("ok") {
                    Some(ok) => Ok(ok.clone()),
                    None => Err(reply["err"].clone()),
                };
            }
            self.read().await.unwrap_or_else(|over| panic!("no reply to {id}: {over:?}"));
        }
    }

    /// Sends a request and waits for its reply.
    pub async fn request(&mut self, op: &str, d: Value) -> Result<Value, Value> {
        let id = self.ask(op, d).await.expect("the socket is open");
        self.reply(&id).await
    }

    /// Sends a text message and returns the content of the `ok` reply.
    pub async fn send(&mut self, to: &str, cid: &str, body: &str) -> Value {
        let d = json!({"to": to, "cid": cid, "kind": "text", "body": body});
        self.request("send", d).await.unwrap_or_else(|err| panic!("{cid} was refused: {err}"))
    }

    /// Sends the messages of one conversation with up to `window` in flight. Resends those that a
    /// slow machine refuses as overload, up to `REFUSALS_MAX` times each. Panics at other refusals.
    pub async fn send_all(
        &mut self,
        messages: impl IntoIterator<Item = Value>,
        window: usize,
    ) -> Batch {
        let messages: Vec<Value> = messages.into_iter().collect();
        let (mut stored, mut asked) = (Vec::new(), VecDeque::new());
        let (mut retries, mut refusals) = (Vec::new(), vec![0; messages.len()]);
        loop {
            for at in stored.len() + asked.len()..messages.len().min(stored.len() + window) {
                let mut d = messages[at].clone();
                if !asked.is_empty() {
                    d["after"] = messages[at - 1]["cid"].clone();
                }
                asked.push_back(self.ask("send", d).await.expect("the socket is open"));
            }
            let Some(oldest) = asked.pop_front() else { return Batch { stored, retries } };
            match self.reply(&oldest).await {
                Ok(ok) => stored.push(ok),
                Err(err) => {
                    assert!(err["message"].to_string().contains("node overloaded"), "{err}");
                    retries.push(Instant::now());
                    refusals[stored.len()] += 1;
                    assert!(refusals[stored.len()] <= REFUSALS_MAX, "too many refusals: {err}");
                    for id in asked.drain(..) {
                        self.reply(&id).await.expect_err("its predecessor was refused");
                    }
                    let wait = err["retry_after_ms"].as_u64().expect("a retry time");
                    tokio::time::sleep(Duration::from_millis(wait)).await;
                }
            }
        }
    }

    /// Sends a request that the node must refuse. Returns the error code.
    pub async fn refused(&mut self, op: &str, d: Value) -> String {
        let err = self.request(op, d).await.expect_err("this should be refused");
        assert!(err["message"].is_string() && err["retry"].is_boolean(), "{err}");
        err["code"].as_str().expect("a code").to_owned()
    }

    /// Returns the next event, or the reason why no event arrived.
    pub async fn try_event(&mut self, within: Duration) -> Result<Value, Over> {
        let next = async {
            loop {
                if let Some(event) = self.events.pop_front() {
                    return Ok(event);
                }
                self.read().await?;
            }
        };
        tokio::time::timeout(within, next).await.unwrap_or(Err(Over::Silent))
    }

    /// Returns the next event. Panics if no event arrives.
    pub async fn next_event(&mut self) -> Value {
        self.try_event(PATIENCE).await.unwrap_or_else(|over| panic!("no event: {over:?}"))
    }

    /// Returns the next event with this name and skips others.
    pub async fn event(&mut self, ev: &str) -> Value {
        loop {
            let event = self.next_event().await;
            if event["ev"] == ev {
                return event;
            }
        }
    }

    /// Returns the next message in a conversation and skips all other events.
    pub async fn event_about(&mut self, conv: &str) -> Value {
        loop {
            let event = self.next_event().await;
            if event["ev"] == "message" && event["d"]["conv"] == conv {
                return event;
            }
        }
    }

    /// Returns all numbered events before `caught_up`.
    pub async fn backlog(&mut self) -> Vec<Value> {
        let mut backlog = Vec::new();
        loop {
            let event = self.next_event().await;
            if event["ev"] == "caught_up" {
                return backlog;
            }
            assert!(event["n"].is_u64(), "{event}");
            backlog.push(event);
        }
    }

    /// Waits for a receipt in which `mark` (`delivered` or `read`) covers `seq`, and returns its
    /// content.
    pub async fn receipt(&mut self, mark: &str, seq: u64) -> Value {
        loop {
            let receipt = self.event("receipt").await;
            if receipt["d"][mark].as_u64().is_some_and(|covered| covered >= seq) {
                return receipt["d"].clone();
            }
        }
    }

    /// Waits until the node closes the socket, and returns the close code.
    pub async fn expect_close(&mut self) -> u16 {
        loop {
            match self.read().await {
                Ok(()) => {}
                Err(Over::Closed(code)) => return code,
                Err(over) => panic!("expected a close frame, got {over:?}"),
            }
        }
    }

    /// Closes the socket normally.
    pub async fn leave(mut self) {
        let _ = self.writer.send(Message::Close(None)).await;
    }

    /// Returns a reply that has already been read, if any.
    pub fn take_reply(&mut self) -> Option<(String, Value)> {
        self.replies.pop_first()
    }

    /// Returns an event that has already been read, if any.
    pub fn take_event(&mut self) -> Option<Value> {
        self.events.pop_front()
    }

    /// Returns the error reply to a request without an `id`.
    pub async fn stray_error(&mut self) -> Value {
        self.reply("").await.expect_err("only errors have no id")
    }

    /// Reads one frame and puts it into the queue of replies or events.
    pub async fn read(&mut self) -> Result<(), Over> {
        let next = tokio::time::timeout(PATIENCE, self.reader.next()).await;
        let frame: Value = match next {
            Err(_) => return Err(Over::Silent),
            Ok(None) => return Err(Over::Broken("end of stream".to_owned())),
            Ok(Some(Err(error))) => return Err(Over::Broken(error.to_string())),
            Ok(Some(Ok(Message::Close(frame)))) => {
                self.close_reason = frame.iter().map(|frame| frame.reason.as_str()).collect();
                return Err(Over::Closed(frame.map_or(1005, |frame| frame.code.into())));
            }
            Ok(Some(Ok(Message::Text(text)))) => {
                assert!(!self.msgpack, "text frame on a msgpack socket: {text}");
                serde_json::from_str(&text).expect("JSON")
            }
            Ok(Some(Ok(Message::Binary(bytes)))) => {
                assert!(self.msgpack, "binary frame on a JSON socket");
                rmp_serde::from_slice(&bytes).expect("msgpack")
            }
            Ok(Some(Ok(_))) => return Ok(()),
        };
        self.sort(frame);
        Ok(())
    }

    /// Puts a frame into its queue. Checks the frame against the AsyncAPI document first, in all
    /// tests.
    fn sort(&mut self, frame: Value) {
        static API: LazyLock<ApiDocument> =
            LazyLock::new(|| ApiDocument::new(rookery::gateway::asyncapi()));
        if frame["ev"] == "hello" {
            self.is_documented = frame["d"]["server"] == SERVER;
        }
        let op = frame["re"].as_str().and_then(|id| self.asked.remove(id));
        if self.is_documented {
            API.wrong_with_frame(&frame, op.as_deref()).unwrap_or_else(|wrong| panic!("{wrong}"));
        }
        if frame.get("ev").is_some() {
            self.events.push_back(frame);
            return;
        }
        let id = frame.get("re").expect("a reply or an event").as_str().unwrap_or_default();
        assert!(frame.get("ok").is_some() != frame.get("err").is_some(), "{frame}");
        let twice = self.replies.insert(id.to_owned(), frame.clone());
        assert!(twice.is_none() || id.is_empty(), "two replies to one request: {frame}");
    }
}
