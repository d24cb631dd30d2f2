//! Traffic: a conversation between two users during failures, and a check of all messages.
//!
//! The sender keeps up to [`WINDOW`] messages without a reply. After a reconnect, the sender
//! repeats them on the next node, oldest first and with the same `cid`. The listener resumes after
//! the last stored entry.
//!
//! The sender fills its window only while a test waits for messages or injects a fault, and for
//! [`BUSY_AFTER`] after that. Otherwise it sends a message each [`PAUSE`], which leaves the processors
//! to other tests.
//!
//! The check requires that each accepted message arrived once, in order, and with the sequence
//! number of the `ok` reply.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::{Value, json};
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::socket::{Over, Socket};
use crate::cluster::{Cluster, User};
use crate::deadline::{PATIENCE, eventually};

const WINDOW: usize = 8;
/// Time between two messages of a quiet sender, and minimum wait after a refusal.
const PAUSE: Duration = Duration::from_millis(50);
/// Time for which the sender stays busy after a wait or a fault.
const BUSY_AFTER: Duration = Duration::from_millis(200);
/// Time without a frame after which the sender changes its node.
const SILENCE_MAX: Duration = Duration::from_secs(8);

/// Progress of both users.
#[derive(Default)]
struct Progress {
    stop: AtomicBool,
    all_sent: AtomicBool,
    accepted: AtomicU64,
    heard: AtomicU64,
    /// Requests on the sender's socket that have no reply yet.
    in_flight: AtomicUsize,
    /// Time until which the sender fills its window.
    busy_until: Mutex<Option<Instant>>,
    /// Errors of all temporary refusals.
    refusals: Mutex<Vec<Value>>,
}

impl Progress {
    fn keep_busy(&self, time: Duration) {
        *self.busy_until.lock().unwrap() = Some(Instant::now() + time);
    }

    fn is_busy(&self) -> bool {
        self.busy_until.lock().unwrap().is_some_and(|until| Instant::now() < until)
    }
}

/// Results of the sender.
#[derive(Default)]
struct Sent {
    /// Sequence number of each accepted message.
    accepted: BTreeMap<u64, u64>,
    /// Messages that were refused at least once.
    refused: BTreeSet<u64>,
    /// Time from the first attempt to the `ok` reply, for each message.
    waited: Vec<Duration>,
}

/// Conversation that continues until [`Traffic::finish`].
pub struct Traffic {
    progress: Arc<Progress>,
    sender: JoinHandle<Sent>,
    listener: JoinHandle<BTreeMap<u64, u64>>,
}

impl Traffic {
    /// Starts to send from `from` to `to`. Each user tries the given nodes in order, again and
    /// again.
    pub fn start(from: &User, from_via: &[String], to: &User, to_via: &[String]) -> Self {
        let progress = Arc::new(Progress::default());
        let sender = Sender {
            user: from.clone(),
            to: to.conv(),
            roads: Roads::new(from_via),
            progress: progress.clone(),
            unanswered: VecDeque::new(),
            next: 1,
            next_due: Instant::now(),
            sent: Sent::default(),
        };
        let listener = Listener {
            user: to.clone(),
            from: from.name.clone(),
            roads: Roads::new(to_via),
            progress: progress.clone(),
            resume: None,
            heard: BTreeMap::new(),
        };
        Self {
            progress,
            sender: tokio::spawn(sender.run()),
            listener: tokio::spawn(listener.run()),
        }
    }

    /// Returns the number of accepted messages.
    pub fn accepted(&self) -> u64 {
        self.progress.accepted.load(Ordering::SeqCst)
    }

    /// Returns the errors of all temporary refusals so far.
    pub fn refusals(&self) -> Vec<Value> {
        self.progress.refusals.lock().unwrap().clone()
    }

    /// Waits until `more` further messages have been accepted and received.
    pub async fn goes_on(&self, more: u64) {
        let goal = self.accepted() + more;
        let is_reached = || self.accepted().min(self.progress.heard.load(Ordering::SeqCst)) >= goal;
        self.busy_until(&format!("traffic should reach {goal} messages"), is_reached).await;
    }

    /// Injects a fault while messages are in flight. The sender is busy until the fault has ended.
    pub async fn amid<T>(&self, fault: impl Future<Output = T>) -> T {
        let is_in_flight = || self.progress.in_flight.load(Ordering::SeqCst) > 1;
        self.busy_until("messages should be in flight at the fault", is_in_flight).await;
        self.progress.keep_busy(PATIENCE);
        let result = fault.await;
        self.progress.keep_busy(BUSY_AFTER);
        result
    }

    /// Kills a node while messages are in flight.
    pub async fn kill9(&self, cluster: &Cluster, name: &str) {
        self.amid(async { cluster.kill9(name) }).await;
    }

    /// Kills all nodes while messages are in flight.
    pub async fn kill9_all(&self, cluster: &Cluster) {
        self.amid(async { cluster.kill9_all() }).await;
    }

    async fn busy_until(&self, what: &str, condition: impl Fn() -> bool) {
        self.progress.keep_busy(PATIENCE);
        eventually(what, || async {
            let has_ended = self.sender.is_finished() || self.listener.is_finished();
            assert!(!has_ended, "the sender or the listener has ended");
            condition().then_some(())
        })
        .await;
        self.progress.keep_busy(BUSY_AFTER);
    }

    /// Stops sending, waits until all messages have arrived, and checks them. Returns the number of
    /// messages.
    pub async fn finish(self) -> usize {
        self.finish_timed().await.len()
    }

    /// Does the same as [`Traffic::finish`]. Returns the latency of each message.
    pub async fn finish_timed(self) -> Vec<Duration> {
        self.progress.stop.store(true, Ordering::SeqCst);
        let sent = tokio::time::timeout(PATIENCE, self.sender).await;
        let sent = sent.expect("the retries of the sender should end");
        let sent = sent.expect("the sender found no error");
        self.progress.all_sent.store(true, Ordering::SeqCst);
        let received = tokio::time::timeout(PATIENCE, self.listener).await;
        let received = received
            .unwrap_or_else(|_| {
                panic!("some of {} accepted messages never arrived", sent.accepted.len())
            })
            .expect("the listener found no error");
        judge(&sent, &received);
        sent.waited
    }
}

fn judge(sent: &Sent, heard: &BTreeMap<u64, u64>) {
    let expected: BTreeMap<u64, u64> =
        sent.accepted.iter().map(|(number, seq)| (*seq, *number)).collect();
    assert_eq!(expected.len(), sent.accepted.len(), "two messages have the same sequence number");
    let differ = expected.iter().zip(heard).find(|(expected, heard)| expected != heard);
    assert_eq!(
        (heard.len(), differ),
        (expected.len(), None),
        "messages are lost, unexpected or renumbered"
    );
    for (i, seq) in (1..).zip(heard.keys()) {
        assert_eq!(i, *seq, "the sequence has a gap");
    }
    // Refused messages are repeated after later ones. All others keep their order.
    let kept = sent.accepted.iter().filter(|(number, _)| !sent.refused.contains(number));
    let seqs: Vec<u64> = kept.map(|(_, seq)| *seq).collect();
    assert!(seqs.is_sorted(), "a later message overtook an earlier one");
}

/// Nodes that a client tries in turn.
struct Roads {
    urls: Vec<String>,
    next: usize,
}

impl Roads {
    fn new(urls: &[String]) -> Self {
        Self { urls: urls.to_vec(), next: 0 }
    }

    /// Connects to the next node that accepts the user.
    async fn take(&mut self, user: &User, resume: Option<&Value>) -> (Socket, Value) {
        let mut pause = tokio::time::interval(Duration::from_millis(100));
        loop {
            pause.tick().await;
            let url = &self.urls[self.next % self.urls.len()];
            self.next += 1;
            let attempt = enter(url, user, resume);
            // A suspended node accepts connections, but sends nothing.
            if let Ok(Ok(entered)) = tokio::time::timeout(Duration::from_secs(4), attempt).await {
                return entered;
            }
        }
    }
}

/// Connects and authenticates, or returns the reason of the failure.
pub async fn enter(
    url: &str,
    user: &User,
    resume: Option<&Value>,
) -> Result<(Socket, Value), Over> {
    let refused = |status: u16| Over::Broken(format!("HTTP {status}"));
    let mut socket = Socket::open(url, None).await.map_err(refused)?;
    let mut d = json!({"token": user.token, "device": "traffic"});
    if let Some(resume) = resume {
        d["resume"] = resume.clone();
    }
    let id = socket.ask("auth", d).await?;
    loop {
        match socket.take_reply() {
            Some((re, reply)) if re == id && reply.get("ok").is_some() => {
                return Ok((socket, reply["ok"].clone()));
            }
            Some((_, reply)) => return Err(Over::Broken(reply.to_string())),
            None => socket.read().await?,
        }
    }
}

struct OpenSend {
    number: u64,
    /// Id of the request on the current socket.
    request: Option<String>,
    first_sent: Instant,
    /// Earliest time of the next request.
    due: Instant,
}

struct Sender {
    user: User,
    to: String,
    roads: Roads,
    progress: Arc<Progress>,
    /// Messages without a reply, oldest first.
    unanswered: VecDeque<OpenSend>,
    next: u64,
    /// Time of the next message of a quiet sender.
    next_due: Instant,
    sent: Sent,
}

impl Sender {
    async fn run(mut self) -> Sent {
        loop {
            let (mut socket, _) = self.roads.take(&self.user, None).await;
            self.unanswered.iter_mut().for_each(|message| message.request = None);
            let ended = self.talk(&mut socket).await;
            self.progress.in_flight.store(0, Ordering::SeqCst);
            match ended {
                Ok(()) => {
                    socket.leave().await;
                    return self.sent;
                }
                Err(over) => println!("sender: {over:?} after {}", self.sent.accepted.len()),
            }
        }
    }

    async fn talk(&mut self, socket: &mut Socket) -> Result<(), Over> {
        let mut last_frame = Instant::now();
        loop {
            if !self.progress.stop.load(Ordering::SeqCst) {
                self.add_messages();
            } else if self.unanswered.is_empty() {
                return Ok(());
            }
            self.send_due(socket).await?;
            match tokio::time::timeout(PAUSE / 2, socket.read()).await {
                Ok(read) => read?,
                Err(_) if last_frame.elapsed() > SILENCE_MAX => return Err(Over::Silent),
                Err(_) => continue,
            }
            last_frame = Instant::now();
            self.acknowledge_own(socket).await?;
            while let Some((request, reply)) = socket.take_reply() {
                self.answered(&request, &reply);
            }
        }
    }

    fn add_messages(&mut self) {
        let (now, is_busy) = (Instant::now(), self.progress.is_busy());
        while self.unanswered.len() < WINDOW && (is_busy || now >= self.next_due) {
            let number = self.next;
            self.unanswered.push_back(OpenSend {
                number,
                request: None,
                first_sent: now,
                due: now,
            });
            (self.next, self.next_due) = (number + 1, now + PAUSE);
        }
    }

    /// Sends the due messages that have no request on this socket, oldest first.
    async fn send_due(&mut self, socket: &mut Socket) -> Result<(), Over> {
        let now = Instant::now();
        for OpenSend { number, request, due, .. } in &mut self.unanswered {
            if request.is_none() && *due <= now {
                let (cid, body) = (format!("t{number}"), number.to_string());
                let d = json!({"to": self.to, "cid": cid, "kind": "text", "body": body});
                *request = Some(socket.ask("send", d).await?);
            }
        }
        let requests = self.unanswered.iter().filter(|message| message.request.is_some());
        self.progress.in_flight.store(requests.count(), Ordering::SeqCst);
        Ok(())
    }

    async fn acknowledge_own(&self, socket: &mut Socket) -> Result<(), Over> {
        let mut newest = None;
        while let Some(event) = socket.take_event() {
            newest = event["n"].as_u64().or(newest);
        }
        match newest {
            Some(n) => socket.frame(&json!({"op": "ack", "d": {"n": n}})).await,
            None => Ok(()),
        }
    }

    fn answered(&mut self, request: &str, reply: &Value) {
        let mut unanswered = self.unanswered.iter();
        let Some(at) = unanswered.position(|m| m.request.as_deref() == Some(request)) else {
            return;
        };
        let Some(ok) = reply.get("ok") else {
            assert_eq!(reply["err"]["retry"], true, "final refusal: {reply}");
            let wait = Duration::from_millis(reply["err"]["retry_after_ms"].as_u64().unwrap_or(0));
            self.progress.refusals.lock().unwrap().push(reply["err"].clone());
            self.unanswered[at].request = None;
            self.unanswered[at].due = Instant::now() + wait.max(PAUSE);
            self.sent.refused.insert(self.unanswered[at].number);
            return;
        };
        let OpenSend { number, first_sent, .. } =
            self.unanswered.remove(at).expect("the message exists");
        self.sent.waited.push(first_sent.elapsed());
        let seq = ok["seq"].as_u64().expect("a seq");
        self.sent.accepted.insert(number, seq);
        self.progress.accepted.fetch_add(1, Ordering::SeqCst);
    }
}

struct Listener {
    user: User,
    from: String,
    roads: Roads,
    progress: Arc<Progress>,
    /// Number and epoch of the last stored entry.
    resume: Option<(u64, Value)>,
    /// Text of each received message, by sequence number.
    heard: BTreeMap<u64, u64>,
}

impl Listener {
    async fn run(mut self) -> BTreeMap<u64, u64> {
        loop {
            match self.listen().await {
                Ok(()) => return self.heard,
                Err(over) => println!("listener: {over:?} after {}", self.heard.len()),
            }
        }
    }

    async fn listen(&mut self) -> Result<(), Over> {
        let resume = self.resume.as_ref().map(|(n, epoch)| json!({"n": n, "epoch": epoch}));
        let (mut socket, ok) = self.roads.take(&self.user, resume.as_ref()).await;
        let epoch = ok["epoch"].clone();
        if resume.is_some() {
            assert_eq!(ok["resumed"], true, "{ok}");
        }
        let mut last = self.resume.as_ref().map_or(0, |(n, _)| *n);
        loop {
            while let Some(event) = socket.take_event() {
                let Some(n) = event["n"].as_u64() else {
                    continue;
                };
                if n <= last {
                    continue;
                }
                assert_eq!(n, last + 1, "the log has a gap: {event}");
                last = n;
                self.hear(&event);
                self.resume = Some((last, epoch.clone()));
                socket.frame(&json!({"op": "ack", "d": {"n": n}})).await?;
            }
            if self.done() {
                return Ok(());
            }
            match tokio::time::timeout(Duration::from_millis(500), socket.read()).await {
                Ok(read) => read?,
                Err(_) => socket.frame(&json!({"op": "ping", "d": {}})).await?,
            }
        }
    }

    fn hear(&mut self, event: &Value) {
        let d = &event["d"];
        if event["ev"] != "message" || d["from"] != self.from.as_str() {
            return;
        }
        let body = d["body"].as_str().and_then(|body| body.parse().ok()).expect("a number");
        let twice = self.heard.insert(d["seq"].as_u64().expect("a seq"), body);
        assert_eq!(twice, None, "received twice: {event}");
        self.progress.heard.fetch_add(1, Ordering::SeqCst);
    }

    /// Returns whether the sender has ended and all accepted messages have arrived.
    fn done(&self) -> bool {
        self.progress.all_sent.load(Ordering::SeqCst)
            && self.heard.len() as u64 >= self.progress.accepted.load(Ordering::SeqCst)
    }
}
