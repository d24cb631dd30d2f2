//! Encrypted client: one device of one user, built on the client library with its encryption.
//!
//! Records the same history as `client`, with decrypted texts. An event with an unreadable text, and
//! all events after it, are recorded when another device has handed out the text. So a message that
//! stays unreadable is missing at the end.
//!
//! Phones exist from the beginning. Tablets join during the run. Guests join, too, and are removed
//! later.

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::path::PathBuf;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rookery::client::{
    Accepted, Acks, Change, Client, Credential, Event, Fault, Letter, News, Observer, Options, Seen,
};
use rookery_client_encryption::{Approval, Encryption, Notice, Protection};
use serde_json::{Value, json};
use testbase::rng::SimRng;
use tokio::sync::mpsc::Receiver;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::client::{DevicesState, Groups, Person, Phase};
use crate::history::{self, Occurrence};
use crate::recorder::Recorder;

/// Device that joins during the run, and is removed later.
pub(crate) const GUEST: &str = "guest";
/// Maximum number of unanswered messages of a device.
const WINDOW: usize = 16;
/// Interval of heartbeats. Their answers tell a device about missing events.
const HEARTBEAT: Duration = Duration::from_secs(5);
/// Minimum time without new events or replies before a device counts as finished.
const QUIET: Duration = Duration::from_secs(8);
/// Time in which a new device must show its digits.
const DIGITS_TIMEOUT: Duration = Duration::from_secs(120);

/// Knowledge that all devices share.
pub(crate) struct Book {
    /// Folder for the keys of all devices.
    pub(crate) keys: PathBuf,
    /// Duration of the fault injection.
    pub(crate) lasts: Duration,
    recorder: Recorder,
    /// Ids of messages about keys, by their encrypted content.
    silent: Mutex<HashMap<String, String>>,
    /// Digits of new devices, by `USER/DEVICE`.
    digits: Mutex<HashMap<String, String>>,
    /// Removed devices, as `USER/DEVICE`.
    removed: Mutex<HashSet<String>>,
    /// Missing conditions of the unfinished devices, by `USER/DEVICE`, and of unfinished requests.
    waiting: Mutex<BTreeMap<String, String>>,
}

impl Book {
    pub(crate) fn new(keys: PathBuf, lasts: Duration, recorder: Recorder) -> Arc<Self> {
        let (silent, digits, removed, waiting) = Default::default();
        Arc::new(Self { keys, lasts, recorder, silent, digits, removed, waiting })
    }

    /// Returns the missing conditions of the unfinished devices.
    pub(crate) fn waiting(&self) -> String {
        let waiting = locked(&self.waiting);
        let unfinished = waiting.iter().filter(|(_, what)| !what.is_empty());
        let lines = unfinished.map(|(name, what)| format!("{name} waits for {what}"));
        lines.collect::<Vec<_>>().join("; ")
    }

    /// Repeats a request until it succeeds. Faults of the cluster can last longer than its own
    /// retries. Meanwhile, `step` is among the missing conditions, with its last error.
    async fn insist<T, F>(&self, step: String, request: impl Fn() -> F)
    where
        F: Future<Output = Result<T, Fault>>,
    {
        locked(&self.waiting).insert(step.clone(), "a reply".to_owned());
        while let Err(fault) = request().await {
            self.recorder.excuse(&format!("device change refused as {}", fault.code));
            // The answer to an earlier attempt can be lost.
            if fault.code == "not_found" {
                break;
            }
            assert!(fault.retry || fault.code == "encryption", "{step}: {fault}");
            locked(&self.waiting).insert(step.clone(), format!("another attempt after `{fault}`"));
            sleep(Duration::from_secs(1)).await;
        }
        locked(&self.waiting).remove(&step);
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Line that waits until it, or an earlier one, is complete.
struct Held {
    what: Occurrence,
    /// Id of the message whose text is missing.
    missing: Option<String>,
}

struct Device {
    person: Person,
    shared: DevicesState,
    book: Arc<Book>,
    rng: SimRng,
    client: Client,
    encryption: Encryption,
    groups: Groups,
    /// Texts of own messages by `cid`.
    texts: Arc<Mutex<HashMap<String, String>>>,
    held: VecDeque<Held>,
    /// Number of the last event.
    heard: u64,
    sending: JoinSet<(String, Result<Accepted, Fault>)>,
    asking: JoinSet<(String, Value)>,
    /// Approvals and removals of other devices.
    serving: JoinSet<()>,
    /// Other devices that have asked for approval.
    requested: HashSet<String>,
    is_connected: bool,
    is_approved: bool,
    count: u64,
    news_at: Instant,
    next_at: Instant,
}

/// Runs the device until the last phase, or until another device removes it.
pub(crate) async fn live(person: Person, shared: DevicesState, seed: u64, book: Arc<Book>) {
    let mut rng = SimRng::new(seed);
    if person.device != "phone" {
        rest(&person, &shared, Phase::Talk).await;
        let latest = u64::try_from(book.lasts.as_millis()).unwrap_or(u64::MAX) / 2;
        sleep(Duration::from_millis(rng.between(0, latest.max(1)))).await;
        person.done.store(false, Ordering::SeqCst);
    }
    let texts = Arc::default();
    let observer = observer(&person, &shared.recorder, &book, Arc::clone(&texts));
    let (client, mut events) = Client::connect(options(&person, &shared, observer, &mut rng));
    let path = book.keys.join(format!("{}.{}", person.user, person.device));
    let started = Encryption::start(&client, &path, &person.user, &person.device);
    let (encryption, mut notices) = started.expect("the keys can be stored");
    let (now, is_connected) = (Instant::now(), false);
    let mut device = Device {
        groups: Groups::new(&person.user, &person.new_groups, false, &mut rng),
        person,
        shared,
        book,
        rng,
        client,
        encryption,
        texts,
        held: VecDeque::new(),
        heard: 0,
        sending: JoinSet::new(),
        asking: JoinSet::new(),
        serving: JoinSet::new(),
        requested: HashSet::new(),
        is_connected,
        is_approved: false,
        count: 0,
        news_at: now,
        next_at: now,
    };
    device.run(&mut events, &mut notices).await;
    locked(&device.book.waiting).remove(&device.name());
    device.client.close();
    // A removed guest has nothing left to do.
    rest(&device.person, &device.shared, Phase::Over).await;
}

/// Waits for a phase. The device counts as finished meanwhile.
async fn rest(person: &Person, shared: &DevicesState, until: Phase) {
    while *shared.phase.borrow() < until {
        person.done.store(true, Ordering::SeqCst);
        sleep(Duration::from_millis(100)).await;
    }
}

fn options(
    person: &Person,
    shared: &DevicesState,
    observer: Observer,
    rng: &mut SimRng,
) -> Options {
    let mut urls: Vec<String> = shared
        .members
        .borrow()
        .iter()
        .map(|at| format!("http://{}", shared.nodes[*at].1))
        .collect();
    let first = rng.below(urls.len());
    urls.rotate_left(first);
    let token = Credential::Token(person.token.clone());
    let mut options = Options::new(&urls, &person.user, token);
    options.device.clone_from(&person.device);
    options.acks = Acks::Manual;
    options.heartbeat = Some(HEARTBEAT);
    options.observer = Some(observer);
    options
}

/// Records each message when it first leaves the device. Before, its place in the order is open.
fn observer(
    person: &Person,
    recorder: &Recorder,
    book: &Arc<Book>,
    texts: Arc<Mutex<HashMap<String, String>>>,
) -> Observer {
    let (user, device) = (person.user.clone(), person.device.clone());
    let (recorder, book) = (recorder.clone(), Arc::clone(book));
    let sent: Mutex<HashSet<String>> = Mutex::default();
    Arc::new(move |seen| {
        let Seen::Out(frame) = seen else { return };
        let frame: Value = serde_json::from_slice(frame).expect("frames are JSON");
        let text = |name: &str| frame["d"][name].as_str().unwrap_or_default().to_owned();
        let (to, cid) = (text("to"), text("cid"));
        if frame["op"] != "send" || to == format!("u:{user}") || !locked(&sent).insert(cid.clone())
        {
            return;
        }
        let body = locked(&texts).get(&cid).cloned().unwrap_or_else(|| {
            locked(&book.silent).insert(text("body"), cid.clone());
            cid.clone()
        });
        recorder.write(Occurrence::Invoke {
            user: user.clone(),
            device: device.clone(),
            cid,
            to,
            body,
        });
    })
}

impl Device {
    async fn run(&mut self, events: &mut Receiver<Event>, notices: &mut Receiver<Notice>) {
        let mut tick = tokio::time::interval(Duration::from_millis(20));
        tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        while self.phase() != Phase::Over && !self.is_removed() {
            tokio::select! {
                event = events.recv() => match event {
                    Some(event) => self.hear(event).await,
                    None => {
                        assert_eq!(self.person.device, GUEST, "{} has stopped", self.name());
                        return;
                    }
                },
                Some(notice) = notices.recv() => self.noticed(notice),
                Some(sent) = self.sending.join_next() => {
                    let (cid, result) = sent.expect("sending does not panic");
                    self.answered(cid, result);
                }
                Some(asked) = self.asking.join_next() => {
                    let (id, frame) = asked.expect("asking does not panic");
                    self.groups.answered(&id, &frame);
                    self.news_at = Instant::now();
                }
                Some(served) = self.serving.join_next() => {
                    served.expect("new devices are approved and removed");
                }
                _ = tick.tick() => self.turn(),
            }
        }
    }

    /// Returns whether the user has removed this device. With its token, it could come back as a new
    /// one that lacks earlier events.
    fn is_removed(&self) -> bool {
        locked(&self.book.removed).contains(&self.name())
    }

    fn phase(&self) -> Phase {
        *self.shared.phase.borrow()
    }

    fn name(&self) -> String {
        format!("{}/{}", self.person.user, self.person.device)
    }

    /// Decrypts, acknowledges and records an event.
    async fn hear(&mut self, event: Event) {
        self.news_at = Instant::now();
        let (user, device) = (self.person.user.clone(), self.person.device.clone());
        let raw = match &event {
            Event::Message { message, .. } => message.body.clone(),
            _ => String::new(),
        };
        let opened = self.encryption.open(event.clone()).await;
        if self.is_removed() {
            return;
        }
        let Some(n) = event.n() else {
            self.connection(event, user, device).await;
            return;
        };
        self.shared.tally.heard.fetch_add(1, Ordering::Relaxed);
        self.heard = n;
        let (event, missing) = self.recorded(event, opened, &raw);
        self.groups.heard(&event);
        let acked = Occurrence::Acked { user: user.clone(), device: device.clone(), n };
        self.held.push_back(Held { what: Occurrence::Event { user, device, n, event }, missing });
        self.record();
        // A removed guest never records its held events. A receipt for one would look premature.
        if self.person.device != GUEST || self.held.is_empty() {
            self.shared.recorder.write(acked);
            self.client.ack(n);
        }
    }

    async fn connection(&mut self, event: Event, user: String, device: String) {
        let what = match event {
            Event::Connected { node, n, resumed, .. } => {
                self.is_connected = true;
                self.groups.reconnected();
                let position = self.client.position().await.expect("the client is connected");
                // The client drops events that a node repeats after the last acknowledged one.
                let n = if resumed { n.max(self.heard) } else { n };
                Occurrence::Attached { user, device, via: node, epoch: position.epoch, n, resumed }
            }
            Event::Disconnected { .. } => {
                self.is_connected = false;
                Occurrence::Closed { user, device, code: None }
            }
            _ => return,
        };
        self.held.push_back(Held { what, missing: None });
        self.record();
    }

    /// Converts an event to the format of the history. Returns the id of a message without a text.
    fn recorded(
        &self,
        event: Event,
        opened: Option<(Event, Protection)>,
        raw: &str,
    ) -> (history::Event, Option<String>) {
        let own = format!("u:{}", self.person.user);
        let is_missing = |protection: &Protection| match protection {
            Protection::Encrypted => false,
            Protection::Unreadable(_) => true,
            Protection::None | Protection::Missing => panic!("{} got a plain text", self.name()),
        };
        match event {
            // Devices ask each other here.
            Event::Message { message, .. } if message.conv == own => (history::Event::Other, None),
            Event::Sent { sent, .. } if sent.conv == own => (history::Event::Other, None),
            Event::Message { message, .. } => {
                let (body, missing) = match opened {
                    Some((Event::Message { message, .. }, protection)) => {
                        let missing = is_missing(&protection).then(|| message.mid.clone());
                        (message.body, missing)
                    }
                    _ => (locked(&self.book.silent).get(raw).cloned().unwrap_or_default(), None),
                };
                let conv = Some(message.conv).filter(|conv| conv.starts_with("g:"));
                let (mid, from, seq) = (message.mid, message.from, message.seq);
                (history::Event::Message { mid, conv, from, seq, body }, missing)
            }
            Event::Sent { sent, .. } => {
                let is_missing = match opened {
                    Some((Event::Sent { sent, .. }, protection)) => {
                        sent.body.is_some() && is_missing(&protection)
                    }
                    _ => false,
                };
                let missing = is_missing.then(|| sent.mid.clone());
                let (mid, conv, seq, cid) = (sent.mid, sent.conv, sent.seq, sent.cid);
                (history::Event::Sent { mid, conv, seq, cid }, missing)
            }
            Event::Receipt { receipt, .. } if receipt.conv != own => {
                let (conv, delivered, read) = (receipt.conv, receipt.delivered, receipt.read);
                (history::Event::Receipt { conv, delivered, read }, None)
            }
            Event::Expired { expired, .. } => {
                let (conv, mid, seq) = (expired.conv, expired.mid, expired.seq);
                (history::Event::Expired { conv, mid, seq }, None)
            }
            Event::Group { change, .. } => (changed(change), None),
            _ => (history::Event::Other, None),
        }
    }

    /// Writes all lines before the first incomplete one.
    fn record(&mut self) {
        while let Some(Held { what, .. }) = self.held.pop_front_if(|held| held.missing.is_none()) {
            self.shared.recorder.write(what);
        }
    }

    fn noticed(&mut self, notice: Notice) {
        self.news_at = Instant::now();
        match notice {
            Notice::Device(Approval::Active) => self.is_approved = true,
            Notice::Device(Approval::Waiting { digits }) => {
                locked(&self.book.digits).insert(self.name(), digits);
            }
            Notice::Device(_) => {}
            Notice::Request(device) => self.approve(device),
            Notice::NewKeys(user) => panic!("{} got new keys of {user}", self.name()),
            Notice::Readable(messages) => {
                for message in messages {
                    let missing = |held: &&mut Held| held.missing.as_ref() == Some(&message.mid);
                    let Some(held) = self.held.iter_mut().find(missing) else { continue };
                    held.missing = None;
                    if let Occurrence::Event {
                        event: history::Event::Message { body, .. }, ..
                    } = &mut held.what
                    {
                        *body = message.body;
                    }
                }
                self.record();
            }
            Notice::Failed(reason) => panic!("{}: {reason}", self.name()),
        }
    }

    /// Approves a new device. Removes a guest after some time.
    fn approve(&mut self, device: String) {
        // A guest that sees its removal before its logout asks again, with new keys and digits.
        if !self.requested.insert(device.clone()) {
            return;
        }
        let (encryption, client) = (self.encryption.clone(), self.client.clone());
        let (book, name) = (Arc::clone(&self.book), format!("{}/{device}", self.person.user));
        let stays = book.lasts / 4;
        self.serving.spawn(async move {
            let until = Instant::now() + DIGITS_TIMEOUT;
            let digits = loop {
                if let Some(digits) = locked(&book.digits).get(&name).cloned() {
                    break digits;
                }
                assert!(Instant::now() < until, "{name} shows no digits");
                sleep(Duration::from_millis(100)).await;
            };
            book.insist(format!("the approval of {name}"), || encryption.approve(&device, &digits))
                .await;
            if device == GUEST {
                sleep(stays).await;
                book.insist(format!("the removal of {name}"), || encryption.remove_device(&device))
                    .await;
                locked(&book.removed).insert(name.clone());
                book.insist(format!("the logout of {name}"), || client.remove_device(&device))
                    .await;
            }
        });
    }

    /// Sends requests and messages that are due.
    fn turn(&mut self) {
        let phase = self.phase();
        // The members of groups stay the same, because the sender decides who can read a message.
        let form = if phase == Phase::Gather { phase } else { Phase::Form };
        if let Some(request) = self.groups.request(form, &mut self.rng) {
            let client = self.client.clone();
            self.asking.spawn(async move {
                let id = request["id"].as_str().unwrap_or_default().to_owned();
                let op = request["op"].as_str().unwrap_or_default();
                let frame = match client.ask(op, request["d"].clone()).await {
                    Ok(ok) => json!({"ok": ok}),
                    Err(fault) => json!({"err": {"code": fault.code, "retry": fault.retry}}),
                };
                (id, frame)
            });
        }
        let is_sender = self.person.device != GUEST && self.is_approved;
        if phase == Phase::Talk && is_sender && Instant::now() >= self.next_at {
            self.invoke();
        }
        let missing = self.held.front().and_then(|held| held.missing.as_ref());
        let is_gathering = phase == Phase::Gather;
        let waits = [
            (!self.is_connected, "a connection".to_owned()),
            (!self.is_approved, "its approval".to_owned()),
            (!self.serving.is_empty(), "changes of other devices".to_owned()),
            (self.news_at.elapsed() <= QUIET, "silence".to_owned()),
            (!is_gathering && !self.sending.is_empty(), "replies to messages".to_owned()),
            (!is_gathering && !self.groups.is_idle(), "replies about groups".to_owned()),
            (missing.is_some(), format!("the text of {missing:?}")),
        ];
        let waits = waits.into_iter().filter_map(|(is_so, what)| is_so.then_some(what));
        let waits = waits.collect::<Vec<_>>().join(", ");
        self.person.done.store(waits.is_empty(), Ordering::SeqCst);
        locked(&self.book.waiting).insert(self.name(), waits);
    }

    fn invoke(&mut self) {
        let pause = u64::try_from(self.person.pause.as_millis()).unwrap_or(1_000).max(1);
        self.next_at = Instant::now() + Duration::from_millis(self.rng.between(1, 2 * pause + 1));
        if self.sending.len() >= WINDOW {
            return;
        }
        let groups = self.groups.all();
        let convs = self.person.friends.iter().map(String::as_str);
        let convs: Vec<&str> = convs.chain(groups.iter().map(|(conv, _)| *conv)).collect();
        let to = convs[self.rng.below(convs.len())].to_owned();
        self.count += 1;
        let cid = format!("{}-{}", self.person.device, self.count);
        let body = format!("{cid} {}", "x".repeat(self.rng.below(200)));
        locked(&self.texts).insert(cid.clone(), body.clone());
        let encryption = self.encryption.clone();
        self.sending.spawn(async move {
            let result = encryption.send(Letter::text(&to, cid.clone(), &body)).await;
            (cid, result)
        });
    }

    fn answered(&mut self, cid: String, result: Result<Accepted, Fault>) {
        self.news_at = Instant::now();
        let user = self.person.user.clone();
        match result {
            Ok(Accepted { mid, seq, dup, .. }) => {
                let (tries, via) = (1, String::new());
                self.shared.recorder.write(Occurrence::Ok { user, cid, mid, seq, dup, tries, via });
                self.shared.tally.acknowledged.fetch_add(1, Ordering::Relaxed);
            }
            Err(fault) => panic!("{}: {cid} was not sent: {fault}", self.name()),
        }
    }
}

fn changed(change: Change) -> history::Event {
    let says = format!("{:?}", change.news);
    let (change_name, users) = match change.news {
        News::Created { users, .. } => ("created", users),
        News::Added { users, .. } => ("added", users),
        News::Removed { users } => ("removed", users),
        News::Left => ("left", Vec::new()),
        _ => ("updated", Vec::new()),
    };
    let (conv, seq, by, change) = (change.conv, change.seq, change.by, change_name.to_owned());
    history::Event::Group { conv, seq, by, change, users, says }
}
