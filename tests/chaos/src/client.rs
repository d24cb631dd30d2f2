//! Test client: one device of one user, independent of the project's client library.
//!
//! Sends messages to friends and groups without waiting for each reply. After a reconnect, repeats
//! unanswered messages with the same `cid`, oldest first. Resumes after the last stored event and
//! records everything in the history.

mod flood;
mod groups;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use futures_util::{SinkExt, StreamExt};
use serde_json::{Value, json};
use testbase::rng::SimRng;
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::{WebSocketStream, client_async};

use crate::history::{Event, Occurrence};
use crate::recorder::Recorder;
use flood::SendQueue;
pub(crate) use flood::{BODY_BYTES as FLOOD_BODY_BYTES, Traffic};
pub(crate) use groups::{Groups, NewGroup};

/// Maximum number of unanswered messages of a device.
const WINDOW: usize = 16;
/// Timeout for connecting and authenticating, and for writing a frame.
const PATIENCE: Duration = Duration::from_secs(5);
const HEARTBEAT: Duration = Duration::from_secs(5);
/// Time without any frame after which the client closes the socket. The node answers a heartbeat
/// every 5 s.
const SILENCE: Duration = Duration::from_secs(12);
/// Minimum time without new events or replies before a device counts as finished.
const QUIET: Duration = Duration::from_secs(2);
/// Time without a reply after which the client reconnects and repeats the message.
const ANSWER: Duration = Duration::from_secs(8);
/// Close code of a socket whose token has expired.
const TOKEN_EXPIRED: u16 = 4101;
/// Maximum number of members of a small group.
pub(crate) const USUAL_GROUP: usize = 12;
/// Average maximum of recipients per group message. Messages to larger groups are proportionally
/// rarer.
const REACHED_AT_ONCE: usize = 24;
/// Maximum number of returning users that connect at the same time.
const AWAY_AT_ONCE: usize = 64;

/// Phase of a run, followed by all devices.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Phase {
    /// Connect, but send nothing.
    Gather,
    /// Create groups. Temporary users disconnect.
    Form,
    /// Send messages to friends and groups.
    Talk,
    /// Send no new messages. Temporary users connect again.
    Finish,
    /// Disconnect.
    Over,
}

/// State shared by all devices.
#[derive(Clone)]
pub(crate) struct DevicesState {
    pub(crate) recorder: Recorder,
    pub(crate) phase: watch::Receiver<Phase>,
    /// Counter of the forced disconnects of all devices.
    pub(crate) storm: watch::Receiver<u64>,
    pub(crate) traffic: watch::Receiver<Traffic>,
    pub(crate) tally: Arc<Tally>,
    /// Name and address of each node.
    pub(crate) nodes: Arc<Vec<(String, String)>>,
    /// Indexes in `nodes` of the current members of the cluster.
    pub(crate) members: watch::Receiver<Vec<usize>>,
    /// Limit for returning users that connect at the same time.
    pub(crate) reconnect_limit: Arc<Semaphore>,
}

impl DevicesState {
    /// Creates the limit for returning users.
    pub(crate) fn reconnect_limit() -> Arc<Semaphore> {
        Arc::new(Semaphore::new(AWAY_AT_ONCE))
    }

    /// Returns the member that a device tries after this node.
    fn member_after(&self, node: usize) -> usize {
        let members = self.members.borrow();
        let next = members.iter().position(|member| *member == node).map_or(0, |at| at + 1);
        members[next % members.len()]
    }
}

/// Progress of all devices together.
#[derive(Default)]
pub(crate) struct Tally {
    pub(crate) acknowledged: AtomicU64,
    /// Number of received numbered events.
    pub(crate) heard: AtomicU64,
}

/// Configuration of a device.
pub(crate) struct Person {
    pub(crate) user: String,
    pub(crate) device: String,
    pub(crate) token: String,
    pub(crate) friends: Vec<String>,
    /// Groups that this device creates.
    pub(crate) new_groups: Vec<NewGroup>,
    /// Whether the user is temporary: connected only at the beginning and at the end.
    pub(crate) away: bool,
    /// Whether the device sends during an overload.
    pub(crate) floods: bool,
    /// Average time between two messages of this device.
    pub(crate) pause: Duration,
    /// Whether the device has all events and all replies.
    pub(crate) done: Arc<AtomicBool>,
}

struct OpenSend {
    to: String,
    body: String,
    tries: u32,
    sent_at: Instant,
    refused: bool,
}

struct Device {
    person: Person,
    shared: DevicesState,
    rng: SimRng,
    node: usize,
    last: u64,
    epoch: Option<String>,
    head: u64,
    acked: u64,
    /// Newest received message: conversation and sequence number.
    unread: Option<(String, u64)>,
    groups: Groups,
    count: u64,
    /// Unanswered messages by number, in the order of sending.
    unanswered: BTreeMap<u64, OpenSend>,
    /// Time of the next attempt for each conversation with a refused message.
    held: BTreeMap<String, Instant>,
    queue: SendQueue,
    heard_at: Instant,
    news_at: Instant,
    next_at: Instant,
}

/// Runs the device until the last phase.
pub(crate) async fn live(person: Person, shared: DevicesState, seed: u64) {
    let now = Instant::now();
    let mut rng = SimRng::new(seed);
    let node = rng.below(shared.members.borrow().len());
    let leaves = person.device == "phone";
    let groups = Groups::new(&person.user, &person.new_groups, leaves, &mut rng);
    let mut device = Device {
        person,
        shared,
        rng,
        node,
        last: 0,
        epoch: None,
        head: 0,
        acked: 0,
        unread: None,
        groups,
        count: 0,
        unanswered: BTreeMap::new(),
        held: BTreeMap::new(),
        queue: SendQueue::default(),
        heard_at: now,
        news_at: now,
        next_at: now,
    };
    while device.phase() != Phase::Over {
        if device.is_away() {
            device.stay_away().await;
            continue;
        }
        if let Some(socket) = device.connect().await {
            let code = device.serve(socket).await;
            assert_ne!(code, Some(TOKEN_EXPIRED), "{} ended a valid session", device.via());
            let (user, device_name) = device.name();
            device.shared.recorder.write(Occurrence::Closed { user, device: device_name, code });
            device.person.done.store(false, Ordering::SeqCst);
        }
        device.node = device.shared.member_after(device.node);
        let pause = Duration::from_millis(device.rng.between(50, 500));
        tokio::time::sleep(pause).await;
    }
}

type Socket = WebSocketStream<TcpStream>;

impl Device {
    fn phase(&self) -> Phase {
        *self.shared.phase.borrow()
    }

    fn traffic(&self) -> Traffic {
        *self.shared.traffic.borrow()
    }

    fn is_away(&self) -> bool {
        self.person.away && matches!(self.phase(), Phase::Form | Phase::Talk)
    }

    /// Waits for the next phase. The device counts as finished meanwhile.
    async fn stay_away(&mut self) {
        self.person.done.store(true, Ordering::SeqCst);
        if self.shared.phase.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    fn name(&self) -> (String, String) {
        (self.person.user.clone(), self.person.device.clone())
    }

    fn via(&self) -> String {
        self.shared.nodes[self.node].0.clone()
    }

    /// Connects, authenticates and repeats the unanswered messages.
    async fn connect(&mut self) -> Option<Socket> {
        let mut socket = {
            let limit = Arc::clone(&self.shared.reconnect_limit);
            let _permit = if self.person.away { Some(limit.acquire().await.ok()?) } else { None };
            tokio::time::timeout(PATIENCE, self.greet()).await.ok()??
        };
        self.heard_at = Instant::now();
        self.held.clear();
        self.queue = SendQueue::default();
        self.groups.reconnected();
        let all: Vec<u64> = self.unanswered.keys().copied().collect();
        for number in all {
            self.send(&mut socket, number).await?;
        }
        Some(socket)
    }

    async fn greet(&mut self) -> Option<Socket> {
        let address = self.shared.nodes[self.node].1.clone();
        let stream = TcpStream::connect(&address).await.ok()?;
        stream.set_nodelay(true).ok()?;
        let (mut socket, _) =
            client_async(format!("ws://{address}/v1/socket"), stream).await.ok()?;
        let hello = frame(&mut socket).await.ok()?;
        assert_eq!(hello["ev"], "hello", "the first frame must be `hello`: {hello}");
        let mut d = json!({"token": self.person.token, "device": self.person.device});
        if let Some(epoch) = &self.epoch {
            d["resume"] = json!({"n": self.last, "epoch": epoch});
            // A resume acknowledges all entries up to `n`.
            let ((user, device), n) = (self.name(), self.last);
            self.shared.recorder.write(Occurrence::Acked { user, device, n });
        }
        write(&mut socket, &json!({"id": "auth", "op": "auth", "d": d})).await?;
        let ok = loop {
            let reply = frame(&mut socket).await.ok()?;
            if reply["re"] == "auth" {
                // The tokens stay valid until the end, also on a node with a wrong clock.
                let code = &reply["err"]["code"];
                assert_ne!(code, "unauthenticated", "{} refused a valid token", self.via());
                break reply.get("ok")?.clone();
            }
        };
        let (user, device) = self.name();
        let (n, epoch) = (ok["n"].as_u64()?, ok["epoch"].as_str()?.to_owned());
        let resumed = ok["resumed"].as_bool()? || self.epoch.is_none();
        self.head = ok["head"].as_u64()?;
        let via = self.via();
        self.shared.recorder.write(Occurrence::Attached {
            user,
            device,
            via,
            epoch: epoch.clone(),
            n,
            resumed,
        });
        // The node may resume before the last acknowledged entry. The device then acknowledges
        // these entries again.
        (self.last, self.acked, self.epoch) = (n, n, Some(epoch));
        Some(socket)
    }

    /// Sends and receives until the socket ends. Returns the close code.
    async fn serve(&mut self, mut socket: Socket) -> Option<u16> {
        let mut storm = self.shared.storm.clone();
        storm.mark_unchanged();
        let mut tick = tokio::time::interval(Duration::from_millis(20));
        tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let mut beat = Instant::now() + HEARTBEAT;
        loop {
            tokio::select! {
                next = frame(&mut socket) => match next {
                    Ok(frame) => self.hear(&frame),
                    Err(code) => return code,
                },
                _ = storm.changed() => return None,
                _ = tick.tick() => {
                    if self.phase() == Phase::Over || self.is_away() {
                        let _gone = socket.close(None).await;
                        return Some(1000);
                    }
                    if self.heard_at.elapsed() > SILENCE {
                        return None;
                    }
                    if Instant::now() >= beat {
                        beat = Instant::now() + HEARTBEAT;
                        write(&mut socket, &json!({"op": "ping", "d": {}})).await?;
                    }
                    self.turn(&mut socket).await?;
                }
            }
        }
    }

    /// Acknowledges new entries, repeats refused messages when their delay is over, and sends a new
    /// message.
    async fn turn(&mut self, socket: &mut Socket) -> Option<()> {
        if self.last > self.acked {
            let ((user, device), n) = (self.name(), self.last);
            self.shared.recorder.write(Occurrence::Acked { user, device, n });
            self.acked = n;
            write(socket, &json!({"op": "ack", "d": {"n": n}})).await?;
            if let Some((conv, seq)) = self.unread.take()
                && self.rng.below(4) == 0
            {
                let d = json!({"conv": conv, "seq": seq});
                let (user, device) = self.name();
                self.shared.recorder.write(Occurrence::Read { user, device, conv, seq });
                write(socket, &json!({"op": "read", "d": d})).await?;
            }
        }
        let now = Instant::now();
        let due: Vec<String> =
            self.held.iter().filter(|(_, at)| **at <= now).map(|(to, _)| to.clone()).collect();
        for to in due {
            self.held.remove(&to);
            let again = self.unanswered.iter().filter(|(_, u)| u.refused && u.to == to);
            for number in again.map(|(number, _)| *number).collect::<VecDeque<_>>() {
                self.send(socket, number).await?;
            }
        }
        self.write_due(socket).await?;
        match self.traffic() {
            Traffic::Usual => {}
            Traffic::Flood if self.person.floods && now >= self.next_at => {
                return self.flood(socket).await;
            }
            Traffic::Flood | Traffic::Paused => return Some(()),
        }
        // After a long wait for a reply, the device continues on another node.
        let forgotten = |u: &OpenSend| !u.refused && u.sent_at.elapsed() > ANSWER;
        if self.unanswered.values().any(forgotten) || self.groups.waits_longer_than(ANSWER) {
            return None;
        }
        let phase = self.phase();
        if let Some(request) = self.groups.request(phase, &mut self.rng) {
            write(socket, &request).await?;
        }
        if phase == Phase::Talk && now >= self.next_at {
            self.invoke(socket).await?;
        }
        let quiet = self.news_at.elapsed() > QUIET && self.last >= self.head;
        let answered = self.unanswered.is_empty();
        let idle = answered && (phase == Phase::Gather || self.groups.is_idle());
        self.person.done.store(quiet && idle, Ordering::SeqCst);
        Some(())
    }

    async fn invoke(&mut self, socket: &mut Socket) -> Option<()> {
        let pause = u64::try_from(self.person.pause.as_millis()).unwrap_or(1_000).max(1);
        self.next_at = Instant::now() + Duration::from_millis(self.rng.between(1, 2 * pause + 1));
        let to = self.whom();
        if self.unanswered.len() >= WINDOW || self.held.contains_key(&to) {
            return Some(());
        }
        let filling = "x".repeat(self.rng.below(200));
        self.begin(socket, to, &filling).await
    }

    /// Sends the next large message of an overload, always in the same conversation.
    async fn flood(&mut self, socket: &mut Socket) -> Option<()> {
        self.next_at = Instant::now() + flood::PAUSE;
        let to = self.person.friends[0].clone();
        if self.unanswered.len() >= flood::WINDOW || self.held.contains_key(&to) {
            return Some(());
        }
        self.queue.stall_sometimes(&mut self.rng);
        let filling = flood::filling(&mut self.rng);
        self.begin(socket, to, &filling).await
    }

    /// Records a new message, and makes its first attempt.
    async fn begin(&mut self, socket: &mut Socket, to: String, filling: &str) -> Option<()> {
        self.count += 1;
        let (user, device) = self.name();
        let cid = self.cid(self.count);
        let body = format!("{cid} {filling}");
        self.shared.recorder.write(Occurrence::Invoke {
            user,
            device,
            cid,
            to: to.clone(),
            body: flood::recorded(&body),
        });
        let unanswered = OpenSend { to, body, tries: 0, sent_at: Instant::now(), refused: false };
        self.unanswered.insert(self.count, unanswered);
        self.send(socket, self.count).await
    }

    /// Returns a random friend or group.
    fn whom(&mut self) -> String {
        let (friends, groups) = (&self.person.friends, self.groups.all());
        let at = self.rng.below(friends.len() + groups.len());
        let group = at.checked_sub(friends.len()).map(|at| groups[at]);
        if let Some((conv, size)) = group
            && self.rng.below(size.max(1)) < REACHED_AT_ONCE
        {
            return conv.to_owned();
        }
        friends[at % friends.len()].clone()
    }

    fn cid(&self, number: u64) -> String {
        format!("{}-{number}", self.person.device)
    }

    async fn send(&mut self, socket: &mut Socket, number: u64) -> Option<()> {
        let cid = self.cid(number);
        let to = &self.unanswered.get(&number)?.to;
        let previous = self.unanswered.range(..number).rfind(|(_, earlier)| earlier.to == *to);
        let after = previous.map(|(number, _)| self.cid(*number));
        let message = self.unanswered.get_mut(&number)?;
        message.tries += 1;
        (message.refused, message.sent_at) = (false, Instant::now());
        let mut d = json!({"to": message.to, "cid": cid, "kind": "text", "body": message.body});
        if let Some(after) = after {
            d["after"] = after.into();
        }
        let id = format!("{number}.{}", message.tries);
        self.queue.push(json!({"id": id, "op": "send", "d": d}));
        self.write_due(socket).await
    }

    async fn write_due(&mut self, socket: &mut Socket) -> Option<()> {
        while let Some(frame) = self.queue.pop() {
            write(socket, &frame).await?;
        }
        Some(())
    }

    fn hear(&mut self, frame: &Value) {
        self.heard_at = Instant::now();
        if let Some(n) = frame["n"].as_u64() {
            self.news_at = self.heard_at;
            self.head = self.head.max(n);
            self.shared.tally.heard.fetch_add(1, Ordering::Relaxed);
            let (user, device) = self.name();
            if let Some(event) = event(frame) {
                if let Event::Message { conv, from, seq, .. } = &event {
                    let conv = conv.clone().unwrap_or_else(|| format!("u:{from}"));
                    self.unread = Some((conv, *seq));
                }
                if n > self.last {
                    self.groups.heard(&event);
                }
                self.shared.recorder.write(Occurrence::Event { user, device, n, event });
            }
            self.last = self.last.max(n);
        } else if frame["ev"] == "pong" {
            self.head = self.head.max(frame["d"]["head"].as_u64().unwrap_or(0));
        } else if let Some(id) = frame["re"].as_str() {
            if self.groups.answered(id, frame) {
                if let Some(code) = frame["err"]["code"].as_str() {
                    self.shared.recorder.excuse(&format!("group change refused as {code}"));
                }
                self.news_at = self.heard_at;
                return;
            }
            let number = id.split('.').next().and_then(|number| number.parse().ok());
            if let Some(number) = number {
                self.answered(number, frame);
            }
        }
    }

    fn answered(&mut self, number: u64, frame: &Value) {
        let (user, cid, via) = (self.person.user.clone(), self.cid(number), self.via());
        let Some(message) = self.unanswered.get_mut(&number) else { return };
        self.news_at = Instant::now();
        if let Some(ok) = frame.get("ok") {
            let text = |name: &str| ok[name].as_str().unwrap_or_default().to_owned();
            let (mid, seq) = (text("mid"), ok["seq"].as_u64().unwrap_or(0));
            let (dup, tries) = (ok["dup"].as_bool().unwrap_or(false), message.tries);
            self.shared.recorder.write(Occurrence::Ok { user, cid, mid, seq, dup, tries, via });
            self.shared.tally.acknowledged.fetch_add(1, Ordering::Relaxed);
            self.unanswered.remove(&number);
            return;
        }
        let err = &frame["err"];
        if err["retry"] == true {
            let after = err["retry_after_ms"].as_u64().unwrap_or(300).clamp(20, 5_000);
            message.refused = true;
            self.shared.recorder.progress().follow_refusal(user, cid);
            self.shared.recorder.progress().refusals_for_space +=
                u64::from(err["limit"] == "disk_space");
            let at = Instant::now() + Duration::from_millis(after);
            self.held.insert(message.to.clone(), at);
            return;
        }
        let code = err["code"].as_str().unwrap_or("?").to_owned();
        self.shared.recorder.write(Occurrence::Refused { user, cid, code });
        self.unanswered.remove(&number);
    }
}

/// Converts a numbered event to the format of the history.
fn event(frame: &Value) -> Option<Event> {
    let d = &frame["d"];
    let text = |name: &str| d[name].as_str().unwrap_or_default().to_owned();
    let number = |name: &str| d[name].as_u64().unwrap_or(0);
    let (mid, seq, conv) = (text("mid"), number("seq"), text("conv"));
    Some(match frame["ev"].as_str()? {
        "message" => {
            let conv = Some(conv).filter(|conv| conv.starts_with("g:"));
            Event::Message {
                mid,
                conv,
                from: text("from"),
                seq,
                body: flood::recorded(&text("body")),
            }
        }
        "sent" => Event::Sent { mid, conv, seq, cid: text("cid") },
        "receipt" => Event::Receipt { conv, delivered: number("delivered"), read: number("read") },
        "expired" => Event::Expired { conv, mid, seq },
        "read" | "none" => Event::Other,
        "group" => change(conv, seq, d),
        _ => return None,
    })
}

/// Converts a group change. All other fields are kept as JSON.
fn change(conv: String, seq: u64, d: &Value) -> Event {
    let text = |name: &str| d[name].as_str().unwrap_or_default().to_owned();
    let users = d["users"].as_array().map_or(&[][..], Vec::as_slice);
    let users = users.iter().filter_map(Value::as_str).map(str::to_owned).collect();
    let mut says = d.as_object().cloned().unwrap_or_default();
    says.retain(|name, _| !["conv", "seq", "by", "change", "users"].contains(&name.as_str()));
    let says = Value::Object(says).to_string();
    Event::Group { conv, seq, by: text("by"), change: text("change"), users, says }
}

async fn write(socket: &mut Socket, frame: &Value) -> Option<()> {
    let sent = socket.send(Message::text(frame.to_string()));
    tokio::time::timeout(PATIENCE, sent).await.ok()?.ok()
}

/// Returns the next frame, or the close code if the peer sent one. Cancel-safe.
async fn frame(socket: &mut Socket) -> Result<Value, Option<u16>> {
    loop {
        match socket.next().await {
            Some(Ok(Message::Text(text))) => {
                return Ok(serde_json::from_str(&text).expect("frames are JSON"));
            }
            Some(Ok(Message::Close(close))) => return Err(close.map(|close| close.code.into())),
            Some(Ok(_)) => {}
            Some(Err(_)) | None => return Err(None),
        }
    }
}
