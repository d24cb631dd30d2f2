//! Device: the WebSocket client of one user, which carries out one command at a time.
//!
//! The client library downloads every event, and repairs gaps without a report. This client can
//! skip events, and fails at a gap or a lost connection.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use actors::clock;
use anyhow::Context;
use futures_util::{SinkExt, StreamExt};
use serde_json::{Value, json};
use tokio::net::TcpStream;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender};
use tokio::time::{sleep, timeout_at};
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::{MaybeTlsStream, WebSocketStream, connect_async_with_config};

use crate::crowd::user_id;
use crate::load::ACK_WAIT;
use crate::nodes::token;

/// Time between two pings of the node. It exceeds the time for which a node is suspended.
const HEARTBEAT_MS: u64 = 120_000;
/// Wait before the retry of a refused request, unless the refusal names one.
const RETRY_MS: u64 = 300;

type Socket = WebSocketStream<MaybeTlsStream<TcpStream>>;

/// Treatment of numbered events.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Events {
    /// Report and acknowledge each event.
    Receive,
    /// Acknowledge nothing, so that the node stops sending events.
    Ignore,
}

pub(super) enum Command {
    /// Connects, unless the device is connected.
    Come,
    /// Acknowledges the whole log without downloading it.
    Skip,
    /// Marks the received messages as read.
    Read,
    /// Connects if necessary, and retries a request until it succeeds.
    Request(&'static str, Value),
    Leave,
}

pub(super) enum Report {
    /// End of a command, with the result if it was a request.
    Done(Value),
    /// Numbered event of a user.
    Event(usize, Value),
    Failed(anyhow::Error),
}

pub(super) struct Device {
    user: usize,
    url: String,
    events: Events,
    reporter: UnboundedSender<Report>,
    socket: Option<Socket>,
    /// Epoch of the user's log, known after the first login.
    epoch: Option<Value>,
    /// Number of the newest received or skipped event.
    n: u64,
    ack_due: Option<Instant>,
    /// Highest unread `seq`, by conversation.
    unread: BTreeMap<String, u64>,
}

impl Device {
    pub(super) fn new(
        user: usize,
        url: String,
        events: Events,
        reporter: UnboundedSender<Report>,
    ) -> Self {
        let unread = BTreeMap::new();
        Self { user, url, events, reporter, socket: None, epoch: None, n: 0, ack_due: None, unread }
    }

    /// Runs until the commands end, or until the first error, which it reports.
    pub(super) async fn run(mut self, commands: UnboundedReceiver<Command>) {
        if let Err(error) = self.serve(commands).await {
            self.report(Report::Failed(error.context(user_id(self.user).to_string())));
        }
    }

    async fn serve(&mut self, mut commands: UnboundedReceiver<Command>) -> anyhow::Result<()> {
        loop {
            let is_connected = self.socket.is_some();
            let command = tokio::select! {
                command = commands.recv() => command,
                reply = self.reply(), if is_connected => anyhow::bail!("stray reply: {}", reply?),
            };
            let Some(command) = command else { return Ok(()) };
            let result = self.perform(command).await?;
            self.report(Report::Done(result));
        }
    }

    async fn perform(&mut self, command: Command) -> anyhow::Result<Value> {
        match command {
            Command::Come => self.come().await?,
            Command::Skip => self.skip().await?,
            Command::Read => self.read().await?,
            Command::Request(op, d) => {
                self.come().await?;
                return self.request(op, &d).await;
            }
            Command::Leave => self.leave().await?,
        }
        Ok(Value::Null)
    }

    async fn come(&mut self) -> anyhow::Result<()> {
        if self.socket.is_none() {
            let head = self.log_in().await?;
            while self.events == Events::Receive && self.n < head {
                self.receive().await?;
            }
        }
        Ok(())
    }

    /// Learns the newest entry from one login, and resumes there with a second one.
    async fn skip(&mut self) -> anyhow::Result<()> {
        self.leave().await?;
        self.n = self.log_in().await?;
        self.leave().await?;
        self.log_in().await.map(drop)
    }

    async fn read(&mut self) -> anyhow::Result<()> {
        self.come().await?;
        for (conv, seq) in std::mem::take(&mut self.unread) {
            self.request("read", &json!({"conv": conv, "seq": seq})).await?;
        }
        Ok(())
    }

    async fn leave(&mut self) -> anyhow::Result<()> {
        self.acknowledge().await?;
        if let Some(mut socket) = self.socket.take() {
            socket.close(None).await?;
            // Unread input would reset the connection, and the node could lose the last frames.
            while let Some(Ok(_)) = socket.next().await {}
        }
        Ok(())
    }

    /// Connects and authenticates. Returns the number of the newest entry in the user's log.
    async fn log_in(&mut self) -> anyhow::Result<u64> {
        let config = WebSocketConfig::default().read_buffer_size(8 * 1_024);
        self.socket = Some(connect_async_with_config(&self.url, Some(config), true).await?.0);
        let auth = json!({
            "token": token(user_id(self.user).as_str())?,
            "device": "phone",
            "heartbeat_ms": HEARTBEAT_MS,
            "resume": self.epoch.as_ref().map(|epoch| json!({"n": self.n, "epoch": epoch})),
        });
        let mut login = self.request("auth", &auth).await?;
        anyhow::ensure!(login["reason"].is_null(), "the position is lost: {login}");
        self.epoch = Some(login["epoch"].take());
        self.n = integer(&login, "n")?;
        integer(&login, "head")
    }

    async fn request(&mut self, op: &str, d: &Value) -> anyhow::Result<Value> {
        loop {
            self.write(json!({"id": op, "op": op, "d": d})).await?;
            let mut reply = self.reply().await?;
            let Some(refusal) = reply.get("err") else { return Ok(reply["ok"].take()) };
            anyhow::ensure!(refusal["retry"] == true, "`{op}` was refused: {refusal}");
            let wait_ms = refusal["retry_after_ms"].as_u64().unwrap_or(RETRY_MS);
            sleep(Duration::from_millis(wait_ms)).await;
        }
    }

    /// Handles events until a reply arrives. Dropping the future loses nothing.
    async fn reply(&mut self) -> anyhow::Result<Value> {
        loop {
            if let Some(reply) = self.receive().await? {
                return Ok(reply);
            }
        }
    }

    /// Handles the next frame or the due acknowledgement. Returns the frame if it is a reply.
    async fn receive(&mut self) -> anyhow::Result<Option<Value>> {
        let next = self.socket.as_mut().context("not connected")?.next();
        let frame = match self.ack_due {
            Some(due) => timeout_at(due.into(), next).await,
            None => Ok(next.await),
        };
        let Ok(frame) = frame else { return self.acknowledge().await.map(|()| None) };
        let frame: Value = match frame.context("the connection ended")?? {
            Message::Text(text) => serde_json::from_str(&text)?,
            Message::Close(reason) => anyhow::bail!("the node closed the connection: {reason:?}"),
            _ => return Ok(None),
        };
        if frame.get("re").is_some() {
            return Ok(Some(frame));
        }
        if let (Some(n), Events::Receive) = (frame["n"].as_u64(), self.events) {
            self.accept(n, frame)?;
        }
        Ok(None)
    }

    fn accept(&mut self, n: u64, event: Value) -> anyhow::Result<()> {
        // The protocol allows a node to repeat an event until it is acknowledged.
        if n <= self.n {
            return Ok(());
        }
        anyhow::ensure!(n == self.n + 1, "received event {n} after event {}", self.n);
        self.n = n;
        self.ack_due.get_or_insert_with(|| clock::monotonic() + ACK_WAIT);
        let d = &event["d"];
        if event["ev"] == "message" && d["kind"].as_str().is_some_and(|it| !it.starts_with('.')) {
            self.unread.insert(text(d, "conv")?.to_owned(), integer(d, "seq")?);
        }
        self.report(Report::Event(self.user, event));
        Ok(())
    }

    async fn acknowledge(&mut self) -> anyhow::Result<()> {
        if self.ack_due.is_some() {
            self.write(json!({"op": "ack", "d": {"n": self.n}})).await?;
            self.ack_due = None;
        }
        Ok(())
    }

    async fn write(&mut self, frame: Value) -> anyhow::Result<()> {
        let socket = self.socket.as_mut().context("not connected")?;
        Ok(socket.send(Message::text(frame.to_string())).await?)
    }

    fn report(&self, report: Report) {
        let _measurement_has_ended = self.reporter.send(report);
    }
}

/// Returns a required integer field of a frame.
pub(super) fn integer(object: &Value, field: &str) -> anyhow::Result<u64> {
    object[field].as_u64().with_context(|| format!("`{field}` is missing in {object}"))
}

/// Returns a required text field of a frame.
pub(super) fn text<'a>(object: &'a Value, field: &str) -> anyhow::Result<&'a str> {
    object[field].as_str().with_context(|| format!("`{field}` is missing in {object}"))
}
