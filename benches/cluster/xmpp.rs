//! XMPP client: pairs of users exchange messages through another server, with the same counts as
//! the load example.
//!
//! The client supports only the necessary parts: XMPP over WebSocket (RFC 7395), SASL PLAIN (RFC
//! 6120 §6), resource binding, and receipts (XEP-0184). A message counts when its receipt has
//! arrived, because the server itself sends no check mark.

mod room;

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io::Write as _;
use std::rc::Rc;
use std::time::{Duration, Instant};

use actors::clock;
use anyhow::Context;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures_util::{FutureExt, SinkExt, StreamExt};
use hdrhistogram::Histogram;
use tokio::net::TcpStream;
use tokio::task::{JoinSet, LocalSet};
use tokio::time::error::Elapsed;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::http::{HeaderValue, header};
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tokio_tungstenite::{WebSocketStream, client_async_with_config};

use crate::load::{Load, WARMUP};

/// Maximum wait for receipts after the measurement.
const GRACE: Duration = Duration::from_secs(5);
/// Maximum time for a login.
const PATIENCE: Duration = Duration::from_secs(10);
const OPEN: &str =
    "<open xmlns='urn:ietf:params:xml:ns:xmpp-framing' to='localhost' version='1.0'/>";

type Socket = WebSocketStream<TcpStream>;

/// Counters over all pairs.
struct Counts {
    measuring: Cell<bool>,
    receipts: Cell<u64>,
    sent: Cell<u64>,
    delivered: Cell<u64>,
    /// Times from the due time to the delivery, in microseconds.
    latency: RefCell<Histogram<u64>>,
}

/// Runs the measurement, and prints the counts like the load example.
pub(crate) fn run(port: u16, load: Load, seconds: f64) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let report = match load.group {
        Some(members) => runtime.block_on(room::measure(port, load, members, seconds))?,
        None => LocalSet::new().block_on(&runtime, measure(port, load, seconds))?,
    };
    writeln!(std::io::stdout(), "{report}")?;
    Ok(())
}

async fn measure(port: u16, load: Load, seconds: f64) -> anyhow::Result<serde_json::Value> {
    let Load { pairs, outstanding, .. } = load;
    let counts = Rc::new(Counts {
        measuring: Cell::new(false),
        receipts: Cell::new(0),
        sent: Cell::new(0),
        delivered: Cell::new(0),
        latency: RefCell::new(Histogram::new_with_max(60_000_000, 3)?),
    });
    let mut receiving = JoinSet::new();
    let (mut senders, mut receivers) = (Vec::new(), Vec::new());
    for pair in 0..pairs {
        receivers.push(enter(port, &format!("r{pair}")).await?);
        senders.push(enter(port, &format!("s{pair}")).await?);
    }
    let opened = clock::monotonic();
    for (pair, socket) in receivers.into_iter().enumerate() {
        let due = move |id| load.due(opened, pair, id).filter(|due| *due >= opened + WARMUP);
        receiving.spawn_local(receive(socket, Rc::clone(&counts), due));
    }
    let until = opened + WARMUP + Duration::from_secs_f64(seconds);
    let mut sending = JoinSet::new();
    for (pair, socket) in senders.into_iter().enumerate() {
        let sender = Sender {
            socket,
            to: format!("r{pair}@localhost"),
            load,
            next: 0,
            waiting: VecDeque::new(),
            until,
            counts: Rc::clone(&counts),
        };
        sending.spawn_local(sender.run(move |id| load.due(opened, pair, id)));
    }
    tokio::time::sleep(WARMUP).await;
    counts.measuring.set(true);
    eprintln!("mark measuring");
    let begin = clock::monotonic();
    tokio::time::sleep_until(until.into()).await;
    let (receipts, lasted) = (counts.receipts.get(), begin.elapsed().as_secs_f64());
    counts.measuring.set(false);
    eprintln!("mark measured");
    while let Some(ended) = sending.join_next().await {
        ended??;
    }
    let latency = counts.latency.borrow();
    let ms = |quantile| latency.value_at_quantile(quantile) as f64 / 1_000.0;
    Ok(serde_json::json!({
        "pairs": pairs, "outstanding": outstanding, "seconds": lasted, "ok": true,
        "sent": counts.sent.get(), "delivered": counts.delivered.get(),
        "receipts_per_s": receipts as f64 / lasted,
        "send_to_delivered_ms": {"p50": ms(0.5), "p99": ms(0.99)},
    }))
}

/// Logs in. The server sometimes leaves one of many new connections without an answer.
async fn enter(port: u16, user: &str) -> anyhow::Result<Socket> {
    match log_in(port, user).await {
        Err(error) if error.is::<Elapsed>() => log_in(port, user).await,
        entered => entered,
    }
}

/// Connects, authenticates, binds a resource, and sends the first presence.
async fn log_in(port: u16, user: &str) -> anyhow::Result<Socket> {
    let entering = async {
        let stream = TcpStream::connect(("127.0.0.1", port)).await?;
        stream.set_nodelay(true)?;
        let mut request = format!("ws://127.0.0.1:{port}/ws").into_client_request()?;
        let protocol = HeaderValue::from_static("xmpp");
        request.headers_mut().insert(header::SEC_WEBSOCKET_PROTOCOL, protocol);
        // The buffers have the same sizes as in the client library of this project.
        let config =
            WebSocketConfig::default().read_buffer_size(2 * 1_024).write_buffer_size(8 * 1_024);
        let (mut socket, _) = client_async_with_config(request, stream, Some(config)).await?;
        let plain = STANDARD.encode(format!("\0{user}\0bench"));
        let auth = format!(
            "<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>{plain}</auth>"
        );
        let bind = "<iq xmlns='jabber:client' type='set' id='bind'>\
                    <bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>b</resource></bind></iq>";
        let presence = "<presence xmlns='jabber:client'/>";
        for (said, wanted) in [
            (OPEN, "features"),
            (&auth, "<success"),
            (OPEN, "features"),
            (bind, "type='result'"),
            (presence, "<presence"),
        ] {
            socket.send(Message::text(said)).await?;
            hear(&mut socket, wanted).await?;
        }
        anyhow::Ok(socket)
    };
    let entered = tokio::time::timeout(PATIENCE, entering).await;
    entered.context("the server does not answer")?.with_context(|| format!("{user} cannot log in"))
}

async fn hear(socket: &mut Socket, wanted: &str) -> anyhow::Result<()> {
    while let Some(frame) = socket.next().await {
        let text = frame?.into_text()?;
        if text.replace('"', "'").contains(wanted) {
            return Ok(());
        }
        anyhow::ensure!(!text.contains("<failure"), "refused: {text}");
    }
    anyhow::bail!("the server closed the connection before {wanted}")
}

/// Returns the value of an XML attribute.
fn attribute<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let behind = &text[text.find(name)? + name.len()..];
    let quote = behind.chars().next().filter(|quote| matches!(quote, '\'' | '"'))?;
    behind[1..].split(quote).next()
}

/// Answers each message with its receipt. `due` gives the due time of a measured message.
async fn receive(
    mut socket: Socket,
    counts: Rc<Counts>,
    due: impl Fn(usize) -> Option<Instant>,
) -> anyhow::Result<()> {
    while let Some(mut frame) = socket.next().await {
        loop {
            let text = frame?.into_text()?;
            if let Some(receipt) = receipt(&text) {
                counts.delivered.set(counts.delivered.get() + 1);
                if let Some(due) = attribute(&text, " id=").and_then(|id| due(id.parse().ok()?)) {
                    let took = u64::try_from(due.elapsed().as_micros())?;
                    counts.latency.borrow_mut().saturating_record(took);
                }
                socket.feed(Message::text(receipt)).await?;
            }
            // All available messages share one flush.
            match socket.next().now_or_never() {
                Some(Some(next)) => frame = next,
                _ => break,
            }
        }
        socket.flush().await?;
    }
    Ok(())
}

fn receipt(text: &str) -> Option<String> {
    if !(text.starts_with("<message") && text.contains("<request")) {
        return None;
    }
    let (from, id) = (attribute(text, " from=")?, attribute(text, " id=")?);
    Some(format!(
        "<message xmlns='jabber:client' to='{from}' id='r{id}' type='chat'>\
         <received xmlns='urn:xmpp:receipts' id='{id}'/></message>"
    ))
}

/// Sending user of a pair.
struct Sender {
    socket: Socket,
    to: String,
    load: Load,
    next: usize,
    waiting: VecDeque<usize>,
    until: Instant,
    counts: Rc<Counts>,
}

impl Sender {
    async fn run(mut self, due: impl Fn(usize) -> Option<Instant>) -> anyhow::Result<()> {
        let outstanding = if self.load.rate.is_some() { 0 } else { self.load.outstanding };
        for _ in 0..outstanding {
            self.send().await?;
        }
        self.socket.flush().await?;
        let grace = self.until + GRACE;
        loop {
            let due = due(self.next + 1).filter(|due| *due < self.until);
            if due.is_none() && self.waiting.is_empty() {
                return Ok(());
            }
            let next =
                tokio::time::timeout_at(due.unwrap_or(grace).into(), self.socket.next()).await;
            if next.is_err() && due.is_some() {
                self.send().await?;
                self.socket.flush().await?;
                continue;
            }
            let next = next.context("receipts are missing")?;
            let mut frame = next.context("the server closed the connection")?;
            loop {
                let text = frame?.into_text()?;
                self.heard(&text).await?;
                match self.socket.next().now_or_never() {
                    Some(Some(next)) => frame = next,
                    _ => break,
                }
            }
            self.socket.flush().await?;
        }
    }

    async fn send(&mut self) -> anyhow::Result<()> {
        self.next += 1;
        let (to, id, body) = (&self.to, self.next, self.load.body(0));
        let message = format!(
            "<message xmlns='jabber:client' to='{to}' id='{id}' type='chat'><body>{body}</body>\
             <request xmlns='urn:xmpp:receipts'/></message>"
        );
        self.waiting.push_back(id);
        self.counts.sent.set(self.counts.sent.get() + 1);
        self.socket.feed(Message::text(message)).await?;
        Ok(())
    }

    async fn heard(&mut self, text: &str) -> anyhow::Result<()> {
        let Some(at) = text.find("<received") else {
            anyhow::ensure!(!text.contains("type='error'"), "refused: {text}");
            return Ok(());
        };
        let id: usize = attribute(&text[at..], " id=").and_then(|id| id.parse().ok()).unwrap_or(0);
        let Some(sent) = self.waiting.pop_front() else { return Ok(()) };
        anyhow::ensure!(sent == id, "received the receipt of message {id} instead of {sent}");
        if self.counts.measuring.get() {
            self.counts.receipts.set(self.counts.receipts.get() + 1);
        }
        if self.load.rate.is_none() && clock::monotonic() < self.until {
            self.send().await?;
        }
        Ok(())
    }
}
