//! Handle: `Client`, the interface for applications, and its background task.

use std::collections::BTreeMap;
use std::future::Future;
use std::ops::RangeInclusive;
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};

use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::{mpsc, oneshot};

use super::connection::{Connection, Happened};
use super::events::Event;
use super::expired_ranges::ExpiredRanges;
use super::http::Failed;
use super::media::{self, Attachment};
use super::nodes::SilentNodes;
use super::options::Options;
use super::protocol::{Accepted, Device, Fault, Letter, Presence, Resume};

/// Maximum number of commands that wait for the background task. The outbox has its own limit.
const COMMANDS_MAX: usize = 4_096;
/// Maximum number of events that wait for the application. Later events are not acknowledged yet.
const EVENTS_MAX: usize = 256;

/// Command from a [`Client`] to its background task.
enum Command {
    Send { letter: Letter, reply: oneshot::Sender<Result<Accepted, Fault>> },
    Request { op: String, d: Value, reply: oneshot::Sender<Result<Value, Fault>> },
    RequestWithRetries { op: String, d: Value, reply: oneshot::Sender<Result<Value, Fault>> },
    Notify { op: String, d: Value },
    Read { conv: String, seq: u64 },
    Ack { n: u64 },
    Position { reply: oneshot::Sender<Option<Resume>> },
    Access { reply: oneshot::Sender<(Vec<String>, Option<String>)> },
    RenewToken { token: String },
    Reconnect,
    Disconnect,
    Close,
}

/// Handle of a running client. Clones share the client.
///
/// The client stops after [`Client::close`], or when its last handle is dropped.
#[derive(Clone, Debug)]
pub struct Client {
    commands: mpsc::Sender<Command>,
    cids: Arc<CidGenerator>,
    silent: SilentNodes,
    expired: ExpiredRanges,
    gate: Arc<Mutex<Option<Arc<dyn Gate>>>>,
}

/// Receiver of all messages of a client, in the order of their calls. The encryption is one.
#[doc(hidden)]
pub trait Gate: std::fmt::Debug + Send + Sync {
    /// Takes a message, and sends it with [`Client::send_past_gate`] or refuses it.
    fn pass(&self, letter: Letter, reply: oneshot::Sender<Result<Accepted, Fault>>);
}

/// Future with the result of a sent message. The client sends the message even if this is dropped.
#[derive(Debug)]
pub struct SendTicket {
    cid: String,
    reply: oneshot::Receiver<Result<Accepted, Fault>>,
}

impl SendTicket {
    /// Returns the id of the message, which is the same for all retries.
    #[must_use]
    pub fn cid(&self) -> &str {
        &self.cid
    }
}

impl Future for SendTicket {
    type Output = Result<Accepted, Fault>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let reply = Pin::new(&mut self.reply).poll(cx);
        reply.map(|reply| reply.unwrap_or_else(|_| Err(stopped())))
    }
}

impl Client {
    /// Starts a client. It connects, and reconnects after each lost connection.
    ///
    /// The application must read the returned events. The client acknowledges only events that the
    /// application has read.
    #[must_use]
    pub fn connect(options: Options) -> (Self, mpsc::Receiver<Event>) {
        let connection = Connection::new(options);
        let (commands, queue) = mpsc::channel(COMMANDS_MAX);
        let (events, for_application) = mpsc::channel(EVENTS_MAX);
        let (silent, expired) = (connection.nodes.silent.clone(), connection.expired.clone());
        tokio::spawn(run(connection, queue, events));
        let (cids, gate) = Default::default();
        (Self { commands, cids, silent, expired, gate }, for_application)
    }

    /// Like [`Client::connect`], with `start` as [`Options::resume`] and a further [`Options::keeper`].
    #[must_use]
    pub fn resume(
        options: Options,
        start: Option<Resume>,
        keeper: impl Fn(&Resume) + Send + Sync + 'static,
    ) -> (Self, mpsc::Receiver<Event>) {
        let (resume, first) = (start.or(options.resume), options.keeper);
        let both = move |position: &Resume| {
            if let Some(first) = &first {
                first(position);
            }
            keeper(position);
        };
        Self::connect(Options { resume, keeper: Some(Arc::new(both)), ..options })
    }

    /// Sends a text message to `u:<user>` or `g:<group>`.
    #[must_use]
    pub fn send(&self, to: &str, body: &str) -> SendTicket {
        self.send_letter(Letter::text(to, self.cids.next(), body))
    }

    /// Sends a text message that disappears for everyone after `ttl_s` seconds: 5 to 2,592,000.
    #[must_use]
    pub fn send_disappearing(&self, to: &str, body: &str, ttl_s: u32) -> SendTicket {
        let letter = Letter::text(to, self.cids.next(), body);
        self.send_letter(Letter { ttl_s: Some(ttl_s), ..letter })
    }

    /// Sends a message of any type with a `cid` that the application chooses.
    #[must_use]
    pub fn send_with(&self, to: &str, cid: &str, kind: &str, body: &str) -> SendTicket {
        let kind = kind.to_owned();
        self.send_letter(Letter { kind, ..Letter::text(to, cid.to_owned(), body) })
    }

    /// Sends a file that [`Media::upload`](crate::media::Media::upload) has uploaded.
    #[must_use]
    pub fn send_attachment(&self, to: &str, file: &Attachment) -> SendTicket {
        self.send_with(to, &self.cids.next(), media::KIND, &file.body())
    }

    /// Sends a file that [`Media::upload_sized`](crate::media::Media::upload_sized) has uploaded.
    #[must_use]
    pub fn send_sized_attachment(&self, to: &str, file: &media::SizedAttachment) -> SendTicket {
        self.send_with(to, &self.cids.next(), media::KIND, &file.body())
    }

    /// Sends a message with all its fields. After the start of an `Encryption`, this and all other
    /// methods for messages encrypt.
    #[must_use]
    pub fn send_letter(&self, letter: Letter) -> SendTicket {
        let gate = self.gate().clone();
        let Some(gate) = gate else { return self.send_past_gate(letter) };
        let (sender, reply) = oneshot::channel();
        let cid = letter.cid.clone();
        gate.pass(letter, sender);
        SendTicket { cid, reply }
    }

    /// Returns the place of the gate.
    #[doc(hidden)]
    pub fn gate(&self) -> MutexGuard<'_, Option<Arc<dyn Gate>>> {
        self.gate.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sends a message as it is.
    #[doc(hidden)]
    #[must_use]
    pub fn send_past_gate(&self, letter: Letter) -> SendTicket {
        let (sender, reply) = oneshot::channel();
        let cid = letter.cid.clone();
        self.command(Command::Send { letter, reply: sender });
        SendTicket { cid, reply }
    }

    /// Reports that the user has read a conversation up to `seq`, if necessary after reconnecting.
    pub fn read(&self, conv: &str, seq: u64) {
        self.command(Command::Read { conv: conv.to_owned(), seq });
    }

    /// Returns the ranges of `seq` that a recipient never got, by the events since the client's start.
    ///
    /// Show own messages in them as only sent, although [`Event::Ticks`] passes them.
    #[must_use]
    pub fn expired(&self, conv: &str) -> Vec<RangeInclusive<u64>> {
        self.expired.of(conv)
    }

    /// Acknowledges that the application has stored all events up to `n`.
    ///
    /// Only needed with [`Acks::Manual`](crate::Acks::Manual).
    pub fn ack(&self, n: u64) {
        self.command(Command::Ack { n });
    }

    /// Tells the other users of a conversation that the user is typing or has stopped. May be lost.
    pub fn typing(&self, to: &str, on: bool) {
        self.command(Command::Notify { op: "typing".to_owned(), d: json!({"to": to, "on": on}) });
    }

    /// Returns the presence of up to 100 users, and reports its changes for 10 minutes.
    ///
    /// The changes arrive as [`Event::Presence`].
    ///
    /// # Errors
    /// The error of the node, or `unavailable` if the connection was lost.
    pub async fn watch(&self, users: &[&str]) -> Result<Vec<Presence>, Fault> {
        #[derive(Deserialize)]
        struct WatchReply {
            presence: Vec<Presence>,
        }
        let watched: WatchReply = self.ask_as("watch", json!({"users": users})).await?;
        Ok(watched.presence)
    }

    /// Ends the reports about the presence of these users.
    ///
    /// # Errors
    /// The error of the node, or `unavailable` if the connection was lost.
    pub async fn unwatch(&self, users: &[&str]) -> Result<(), Fault> {
        self.ask("unwatch", json!({"users": users})).await.map(drop)
    }

    /// Sends a short text to the connected devices of a user, or of the other members of a group. The
    /// cluster does not store it. Returns the number of devices that received it.
    ///
    /// The devices get it as [`Event::Signal`] with the `ev` `signal`. With `urgent`, devices without a
    /// connection get a push notification.
    ///
    /// # Errors
    /// The error of the node, or `unavailable` if the connection was lost.
    pub async fn signal(&self, to: &str, body: &str, urgent: bool) -> Result<u32, Fault> {
        #[derive(Deserialize)]
        struct Told {
            told: u32,
        }
        let d = json!({"to": to, "body": body, "urgent": urgent});
        Ok(self.ask_as::<Told>("signal", d).await?.told)
    }

    /// Erases a message for everyone. Only its author can do that, for a limited time, and admins of
    /// the group.
    ///
    /// # Errors
    /// The error of the node, or `unavailable` if no node answered within a minute.
    pub async fn erase(&self, conv: &str, mid: &str) -> Result<(), Fault> {
        self.ask_with_retries("erase", json!({"conv": conv, "mid": mid})).await.map(drop)
    }

    /// Returns the user's devices.
    ///
    /// # Errors
    /// The error of the node, or `unavailable` if the connection was lost.
    pub async fn devices(&self) -> Result<Vec<Device>, Fault> {
        #[derive(Deserialize)]
        struct Devices {
            devices: Vec<Device>,
        }
        let devices: Devices = self.ask_as("device.list", json!({})).await?;
        Ok(devices.devices)
    }

    /// Removes a device of the user. The node closes its connection and revokes its tokens.
    ///
    /// # Errors
    /// The error of the node, or `unavailable` if the connection was lost.
    pub async fn remove_device(&self, device: &str) -> Result<(), Fault> {
        self.ask("device.remove", json!({"device": device})).await.map(drop)
    }

    /// Sends any request of the protocol, as soon as the client is connected. Returns its `ok`.
    ///
    /// The client does not repeat the request, and does not encrypt it.
    ///
    /// # Errors
    /// The error of the node, or `unavailable` if the connection was lost.
    pub async fn ask(&self, op: &str, d: Value) -> Result<Value, Fault> {
        let (sender, reply) = oneshot::channel();
        self.command(Command::Request { op: op.to_owned(), d, reply: sender });
        reply.await.unwrap_or_else(|_| Err(stopped()))
    }

    async fn ask_as<T: serde::de::DeserializeOwned>(&self, op: &str, d: Value) -> Result<T, Fault> {
        parse(self.ask(op, d).await?)
    }

    /// Sends a request that is safe to repeat. Returns its `ok`.
    ///
    /// The client repeats the request for one minute: after a lost connection, and after a
    /// temporary refusal.
    pub(super) async fn ask_with_retries(&self, op: &str, d: Value) -> Result<Value, Fault> {
        let (sender, reply) = oneshot::channel();
        self.command(Command::RequestWithRetries { op: op.to_owned(), d, reply: sender });
        reply.await.unwrap_or_else(|_| Err(stopped()))
    }

    /// Returns the position at which a later client can resume. `None` before the first login.
    pub async fn position(&self) -> Option<Resume> {
        let (sender, reply) = oneshot::channel();
        self.command(Command::Position { reply: sender });
        reply.await.ok().flatten()
    }

    /// Returns the known addresses of nodes, the connected one first. Empty after the client has
    /// stopped.
    ///
    /// Store them for [`Options::urls`] of the next start, after each [`Event::Connected`] and each
    /// [`Event::Signal`] with the `ev` `nodes`.
    pub async fn nodes(&self) -> Vec<String> {
        let (sender, reply) = oneshot::channel();
        self.command(Command::Access { reply: sender });
        reply.await.map(|(urls, _)| urls).unwrap_or_default()
    }

    /// Runs an HTTP request to a node, and fails as soon as the client has left that node for its
    /// silence.
    #[doc(hidden)]
    pub async fn unless_silent<T>(
        &self,
        url: &str,
        request: impl Future<Output = T>,
    ) -> Result<T, Failed> {
        tokio::select! {
            biased;
            () = self.silent.wait_for(url) => {
                Err(Failed::Unreachable { url: url.to_owned(), why: "no reply".to_owned() })
            }
            answer = request => Ok(answer),
        }
    }

    /// Returns the addresses of nodes, the connected one first, and the access token.
    #[doc(hidden)]
    pub async fn access(&self) -> Result<(Vec<String>, String), Fault> {
        let (sender, reply) = oneshot::channel();
        self.command(Command::Access { reply: sender });
        let (urls, token) = reply.await.map_err(|_| stopped())?;
        let token = token.ok_or_else(|| Fault::here("unavailable", "not connected yet", true))?;
        Ok((urls, token))
    }

    /// Uses a newer access token of the same user. The node then keeps the connection open until this
    /// token expires.
    ///
    /// Only needed with [`Credential::Token`](crate::Credential::Token). A refused token is reported as
    /// [`Event::Fault`].
    pub fn renew_token(&self, token: &str) {
        self.command(Command::RenewToken { token: token.to_owned() });
    }

    /// Connects without a further pause, or checks the open connection.
    ///
    /// Call it when the device is online again or wakes up, or when the user opens the application.
    pub fn reconnect(&self) {
        self.command(Command::Reconnect);
    }

    /// Breaks the connection like a network failure, for tests. The client reconnects.
    pub fn cut(&self) {
        self.command(Command::Disconnect);
    }

    /// Acknowledges all events that the application has read, closes the connection, and stops.
    pub fn close(&self) {
        self.command(Command::Close);
    }

    /// Creates a message with a new id.
    #[must_use]
    pub fn letter(&self, to: &str, kind: &str, body: &str) -> Letter {
        Letter { kind: kind.to_owned(), ..Letter::text(to, self.next_cid(), body) }
    }

    /// Returns a new id for a message or a group.
    pub(super) fn next_cid(&self) -> String {
        self.cids.next()
    }

    /// Sends a command to the background task.
    ///
    /// If the queue is full, the command is dropped. Its caller gets the error `gone`.
    fn command(&self, command: Command) {
        if self.commands.try_send(command).is_err() {
            tracing::debug!("command dropped: the client has stopped or is overloaded");
        }
    }
}

/// Generator of message ids that are unique among all clients.
#[derive(Debug)]
struct CidGenerator {
    prefix: String,
    next: AtomicU64,
}

impl Default for CidGenerator {
    fn default() -> Self {
        let random: u64 = rand::Rng::random(&mut rand::rng());
        Self { prefix: format!("{random:016x}"), next: AtomicU64::new(1) }
    }
}

impl CidGenerator {
    fn next(&self) -> String {
        format!("{}-{}", self.prefix, self.next.fetch_add(1, Ordering::Relaxed))
    }
}

/// Parses the `ok` of a reply.
pub(super) fn parse<T: serde::de::DeserializeOwned>(ok: Value) -> Result<T, Fault> {
    serde_json::from_value(ok).map_err(|e| Fault::here("internal", &e.to_string(), false))
}

fn stopped() -> Fault {
    Fault::here("gone", "the client has stopped or is overloaded", false)
}

/// Callers that wait for replies, by the number of the message or the ticket of the request.
#[derive(Default)]
struct Callers {
    messages: BTreeMap<u64, oneshot::Sender<Result<Accepted, Fault>>>,
    requests: BTreeMap<u64, oneshot::Sender<Result<Value, Fault>>>,
}

async fn run(
    mut connection: Connection,
    mut commands: mpsc::Receiver<Command>,
    events: mpsc::Sender<Event>,
) {
    let mut callers = Callers::default();
    // Taking an event also acknowledges it. So the loop first reserves space for the event.
    let mut space = None;
    let (mut has_reader, mut has_handle) = (true, true);
    loop {
        tokio::select! {
            permit = events.reserve(), if space.is_none() && has_reader => match permit {
                Ok(permit) => space = Some(permit),
                // The application has dropped its receiver. Messages are still sent.
                Err(_) => has_reader = false,
            },
            happened = connection.step_if(space.is_some() || !has_reader) => match happened {
                Some(Happened::Event(event)) => {
                    if let Some(permit) = space.take() {
                        permit.send(event);
                    }
                }
                Some(Happened::Answered { number, result }) => {
                    let caller = callers.messages.remove(&number);
                    caller.map(|caller| caller.send(result));
                }
                Some(Happened::Replied { ticket, result }) => {
                    let caller = callers.requests.remove(&ticket);
                    caller.map(|caller| caller.send(result));
                }
                None => return,
            },
            command = commands.recv(), if has_handle => {
                has_handle = command.is_some();
                callers.execute(command.unwrap_or(Command::Close), &mut connection);
            }
        }
    }
}

impl Callers {
    fn execute(&mut self, command: Command, connection: &mut Connection) {
        match command {
            Command::Send { letter, reply } => match connection.send(letter) {
                Ok(number) => drop(self.messages.insert(number, reply)),
                Err(fault) => drop(reply.send(Err(fault))),
            },
            Command::Request { op, d, reply } => match connection.ask(&op, d) {
                Ok(ticket) => drop(self.requests.insert(ticket, reply)),
                Err(fault) => drop(reply.send(Err(fault))),
            },
            Command::RequestWithRetries { op, d, reply } => match connection.insist(&op, d) {
                Ok(ticket) => drop(self.requests.insert(ticket, reply)),
                Err(fault) => drop(reply.send(Err(fault))),
            },
            Command::Notify { op, d } => connection.tell(&op, d),
            Command::Read { conv, seq } => connection.read(&conv, seq),
            Command::Ack { n } => connection.ack(n),
            Command::Position { reply } => drop(reply.send(connection.position())),
            Command::Access { reply } => {
                drop(reply.send((connection.nodes.all(), connection.token.clone())));
            }
            Command::RenewToken { token } => connection.renew_token(&token),
            Command::Reconnect => connection.reconnect(),
            Command::Disconnect => connection.cut(),
            Command::Close => connection.shut(),
        }
    }
}
