//! Single-node cluster: message expiry, idle users, entries of a message, and a failed shard worker.
//!
//! The node runs in this process, with the same actors as in production.

use std::net::TcpListener;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use actors::clock::{self, Clock};
use actors::cluster::Timing;
use actors::facts::Facts;
use actors::ids::{
    Cid, Conversation, DeviceId, Kind, NodeId, Number, SessionId, ShardId, Timestamp, UserId,
};
use actors::inbox::{Inbox, inbox};
use actors::level::{KnownLevels, NEWEST};
use actors::mailbox::rules::{LARGE_GROUP, Policy};
use actors::map::Contact;
use actors::message::{Accepted, Content, Entry, EntryKind, Extra, Refusal, Send};
use actors::node::{Health, Node, Options};
use actors::packet::{
    Answer, LeaderRequest, Packet, PresenceRequest, Question, ShardEvent, ShardRequest, Start,
};
use actors::router::Inbound;
use actors::shard::leader::Quota;
use actors::shard::replica::Pace;
use actors::shard::wire;
use actors::shard::worker::{Settings, ShardStatus};
use actors::store::{DiskTrust, Durability, StoreError, StoreOptions};
use actors::user::rules::Limits;
use raft::eraftpb::{Message, MessageType};
use testbase::PATIENCE;

const HOUR: Duration = Duration::from_secs(3_600);

async fn start(data: &tempfile::TempDir, clock: Arc<dyn Clock>) -> Node {
    start_with(data, clock, |_| ()).await
}

async fn start_with(
    data: &tempfile::TempDir,
    clock: Arc<dyn Clock>,
    adjust: fn(&mut Settings),
) -> Node {
    let fatal = |error: StoreError| panic!("disk failure: {error}");
    let mut store = StoreOptions::new(Arc::new(fatal));
    store.journal.durability = Durability::Memory;
    store.disk = DiskTrust::Unsafe;
    let mut settings = Settings {
        pace: Pace::default(),
        tick: Duration::from_millis(20),
        quota: Quota::default(),
        policy: Policy::default(),
        large_group: LARGE_GROUP,
        limits: Limits::default(),
        checkpoint_every: Duration::from_secs(5),
        memory_budget: 64 << 20,
        clock,
        levels: KnownLevels::new(NEWEST, []),
        push: None,
    };
    adjust(&mut settings);
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let options = Options {
        cluster: "alone".into(),
        me: NodeId(1),
        members: vec![Contact { name: "a".into(), dial: address, ..Contact::default() }],
        joins: false,
        peers: Vec::new(),
        cookie: "secret".into(),
        encrypts: true,
        listener,
        data: data.path().into(),
        shards: 1,
        replicas: 1,
        workers: 1,
        settings,
        facts: Facts::default(),
        store,
        timing: Timing::default(),
    };
    Node::start(options).await.unwrap()
}

fn user(name: &str) -> UserId {
    UserId::parse(name).unwrap()
}

async fn register(node: &Node, name: &str) {
    let question = Question::Register("hash".into());
    // A retry can find the account that the first attempt created.
    let answer = node.router().ask(&user(name), question, PATIENCE).await;
    assert!(matches!(answer, Ok(Answer::Done) | Err(Refusal::Taken)), "{answer:?}");
}

async fn send(node: &Node, from: &str, to: &str, cid: &str) -> Accepted {
    let kind = Kind::parse("text").unwrap();
    let content = Content { kind, body: "hi".into(), reply_to: None, extra: Extra::None };
    let send = Send {
        from: user(from),
        device: DeviceId::parse("phone").unwrap(),
        to: Conversation::User(user(to)),
        cid: Cid::parse(cid).unwrap(),
        content: Arc::new(content),
    };
    node.router().send_once(send, PATIENCE).await.unwrap()
}

/// Session attached to its user's mailbox.
struct Socket<'a> {
    node: &'a Node,
    user: UserId,
    id: SessionId,
    inbox: Inbox<Box<Inbound>>,
}

impl<'a> Socket<'a> {
    fn attach(node: &'a Node, name: &str) -> Self {
        let (sender, inbox) = inbox();
        let id = node.router().open_session(sender);
        let socket = Self { node, user: user(name), id, inbox };
        socket.ask(ShardRequest::Attach {
            generation: 1,
            device: DeviceId::parse("phone").unwrap(),
            start: Start::Device,
            acked: Number(0),
            since: Timestamp(id.count),
            grant: Box::default(),
        });
        socket
    }

    fn ask(&self, ask: ShardRequest) {
        let to =
            LeaderRequest { shard: ShardId(0), user: self.user.clone(), session: self.id, ask };
        self.node.router().ask_leader(to).unwrap();
    }

    /// Returns the entries that waited for this session, up to `CaughtUp`.
    async fn backlog(&mut self) -> Vec<Entry> {
        let mut all = Vec::new();
        loop {
            match self.told().await {
                ShardEvent::Attached { position, .. } => assert!(position.is_ok(), "{position:?}"),
                ShardEvent::Entries { entries, .. } => all.extend(entries),
                ShardEvent::CaughtUp { .. } => return all,
                other => panic!("unexpected event: {other:?}"),
            }
        }
    }

    async fn entry(&mut self) -> Entry {
        match self.told().await {
            ShardEvent::Entries { entries, .. } if entries.len() == 1 => entries[0].clone(),
            other => panic!("expected one entry, got {other:?}"),
        }
    }

    async fn told(&mut self) -> ShardEvent {
        loop {
            let inbound = tokio::time::timeout(PATIENCE, self.inbox.recv()).await;
            match *inbound.expect("an event arrives within the timeout").unwrap() {
                // These events matter only to sessions that send messages.
                Inbound::Tell(ShardEvent::Used { .. } | ShardEvent::OtherSessions { .. }) => {}
                Inbound::Tell(tell) => return tell,
                Inbound::LeaderChanged(_)
                | Inbound::Looked { .. }
                | Inbound::Admitted { .. }
                | Inbound::Named { .. }
                | Inbound::Erased { .. }
                | Inbound::Signalled { .. }
                | Inbound::Nodes(_)
                | Inbound::MajorityLost
                | Inbound::Drain { .. } => {}
            }
        }
    }
}

/// Clocks of a node. Time can pass in a moment, and the wall clock can be wrong.
#[derive(Default)]
struct Clocks {
    passed_hours: AtomicU64,
    passed_seconds: AtomicU64,
    ahead_hours: AtomicU64,
}

impl Clocks {
    fn passed(&self) -> Duration {
        hours(&self.passed_hours) + Duration::from_secs(self.passed_seconds.load(Ordering::Relaxed))
    }

    fn pass(&self, days: u64) {
        self.passed_hours.fetch_add(days * 24, Ordering::Relaxed);
    }
}

fn hours(number: &AtomicU64) -> Duration {
    HOUR * u32::try_from(number.load(Ordering::Relaxed)).unwrap()
}

impl Clock for Clocks {
    fn monotonic(&self) -> Instant {
        clock::monotonic() + self.passed()
    }

    fn wall(&self) -> Timestamp {
        clock::wall().after(self.passed() + hours(&self.ahead_hours))
    }
}

#[tokio::test]
async fn a_message_not_fetched_for_thirty_days_expires_and_its_sender_is_notified() {
    let (data, clocks) = (tempfile::tempdir().unwrap(), Arc::new(Clocks::default()));
    let node = start(&data, Arc::<Clocks>::clone(&clocks)).await;
    for name in ["alice", "bob", "carol", "dave"] {
        register(&node, name).await;
    }
    let mut alice = Socket::attach(&node, "alice");
    assert_eq!(alice.backlog().await, []);
    let accepted = send(&node, "alice", "bob", "c-1").await;
    let sent = alice.entry().await;
    assert!(matches!(&sent.what, EntryKind::Sent { mid, .. } if *mid == accepted.mid), "{sent:?}");
    clocks.pass(20);
    // A device that was silent for 30 days is removed. So alice must be active in between. After
    // each jump of the clock she needs a new session, because the node ends a silent one.
    let mut alice = Socket::attach(&node, "alice");
    let mut with_body = sent.clone();
    if let EntryKind::Sent { content, .. } = &mut with_body.what {
        Arc::make_mut(content).body = "hi".into();
    }
    assert_eq!(alice.backlog().await, [with_body]);
    alice.ask(ShardRequest::Acknowledge { generation: 1, n: sent.n });
    loop {
        let devices = node.router().ask(&user("alice"), Question::Devices, PATIENCE).await;
        let Ok(Answer::Devices(devices)) = devices else { panic!("{devices:?}") };
        if devices[0].last_seen.distance(clocks.wall()) < HOUR {
            break;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    clocks.pass(11);
    send(&node, "dave", "carol", "c-2").await;
    let mut alice = Socket::attach(&node, "alice");
    let waiting = alice.backlog().await.into_iter().find(|entry| entry.n > sent.n);
    let expired = match waiting {
        Some(entry) => entry,
        None => alice.entry().await,
    };
    let conv = Conversation::User(user("bob"));
    let (mid, seq) = (accepted.mid, accepted.seq);
    assert_eq!(expired.what, EntryKind::Expired { conv, mid, seq });
    let mut bob = Socket::attach(&node, "bob");
    assert_eq!(bob.backlog().await, [], "an expired message must not be delivered");
    let mut carol = Socket::attach(&node, "carol");
    assert!(matches!(carol.told().await, ShardEvent::Attached { .. }));
    assert!(
        matches!(carol.told().await, ShardEvent::Entries { .. }),
        "the message to carol expired"
    );
    node.stop().await;
}

#[tokio::test]
async fn a_clock_that_is_a_month_ahead_expires_nothing_and_can_be_set_right() {
    let (data, clocks) = (tempfile::tempdir().unwrap(), Arc::new(Clocks::default()));
    let node = start(&data, Arc::<Clocks>::clone(&clocks)).await;
    for name in ["alice", "bob", "carol", "dave"] {
        register(&node, name).await;
    }
    send(&node, "alice", "bob", "c-1").await;
    clocks.ahead_hours.store(31 * 24, Ordering::Relaxed);
    for count in 0..31 * 24 {
        send(&node, "dave", "carol", &format!("c-{count}")).await;
    }
    clocks.ahead_hours.store(0, Ordering::Relaxed);
    let accepted = send(&node, "alice", "bob", "c-2").await;
    assert!(accepted.at.distance(clock::wall()) < HOUR / 60, "the time is wrong");
    let mut bob = Socket::attach(&node, "bob");
    assert_eq!(bob.backlog().await.len(), 2, "a message expired");
    node.stop().await;
}

/// Lets seconds pass, with signs of life of the sockets, until the shard has the wanted status.
async fn idle_until(
    sockets: &[Socket<'_>],
    clocks: &Clocks,
    is_wanted: impl Fn(&ShardStatus) -> bool,
) -> ShardStatus {
    let deadline = clock::monotonic() + PATIENCE;
    loop {
        sockets.iter().for_each(|socket| socket.ask(ShardRequest::Alive));
        let status = sockets[0].node.workers().status().await.remove(0);
        if is_wanted(&status) {
            return status;
        }
        assert!(clock::monotonic() < deadline, "{status:?}");
        clocks.passed_seconds.fetch_add(1, Ordering::Relaxed);
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test]
async fn idle_users_need_no_entries_and_no_loaded_mailboxes_and_stay_reachable() {
    const USERS: usize = 20;
    let (data, clocks) = (tempfile::tempdir().unwrap(), Arc::new(Clocks::default()));
    let without_memory = |settings: &mut Settings| {
        (settings.memory_budget, settings.checkpoint_every) = (0, settings.tick);
    };
    let node = start_with(&data, Arc::<Clocks>::clone(&clocks), without_memory).await;
    register(&node, "alice").await;
    let mut sockets: Vec<_> =
        (0..USERS).map(|at| Socket::attach(&node, &format!("u{at}"))).collect();
    for socket in &mut sockets {
        assert_eq!(socket.backlog().await, []);
    }
    let is_unloaded = |status: &ShardStatus| status.state_bytes <= (USERS + 1) * 300;
    let settled = clocks.wall().after(Duration::from_secs(15));
    let before =
        idle_until(&sockets, &clocks, |it| it.expiry_clock > settled && is_unloaded(it)).await;

    let (began, end) = (clocks.wall(), clocks.wall().after(Duration::from_secs(60)));
    let after = idle_until(&sockets, &clocks, |status| {
        assert!(is_unloaded(status), "{status:?}");
        status.expiry_clock > end
    })
    .await;
    let entries = after.applied - before.applied;
    assert!(entries <= clocks.wall().since(began).as_secs() / 10 + 2, "{entries} entries");

    let devices = node.router().ask(&user("u0"), Question::Devices, PATIENCE).await;
    assert!(matches!(&devices, Ok(Answer::Devices(all)) if all[0].last_seen > end), "{devices:?}");
    let typing = PresenceRequest::TypingTo { to: user("u2"), on: true };
    sockets[1].ask(ShardRequest::PresenceRequest(typing));
    assert!(matches!(sockets[2].told().await, ShardEvent::Typing { on: true, .. }));
    let accepted = send(&node, "alice", "u3", "c-1").await;
    assert_eq!(sockets[3].entry().await.what.mid(), Some(accepted.mid));
    node.stop().await;
}

/// Clocks whose monotonic time can stop, so that no timer causes an entry.
#[derive(Default)]
struct Stoppable(OnceLock<Instant>);

impl Clock for Stoppable {
    fn monotonic(&self) -> Instant {
        self.0.get().copied().unwrap_or_else(clock::monotonic)
    }

    fn wall(&self) -> Timestamp {
        clock::wall()
    }
}

/// Acknowledges the next entry, and waits until the leader has the acknowledgement.
async fn acknowledge_next(socket: &mut Socket<'_>) -> Number {
    let n = socket.entry().await.n;
    socket.ask(ShardRequest::Acknowledge { generation: 1, n });
    socket.ask(ShardRequest::Pull { generation: 1, after: n, limit: 1 });
    assert!(matches!(socket.told().await, ShardEvent::Pulled { .. }));
    n
}

#[tokio::test]
async fn a_message_takes_four_entries_and_the_list_of_devices_has_the_senders_cursor() {
    let (data, clocks) = (tempfile::tempdir().unwrap(), Arc::new(Stoppable::default()));
    let node = start(&data, Arc::<Stoppable>::clone(&clocks)).await;
    register(&node, "alice").await;
    let (mut alice, mut bob) = (Socket::attach(&node, "alice"), Socket::attach(&node, "bob"));
    assert_eq!((alice.backlog().await, bob.backlog().await), (vec![], vec![]));
    let (mut last, mut receipt) = (Vec::new(), Number(0));
    // The first messages overlap with the entries of the start.
    for cid in ["c-1", "c-2", "c-3"] {
        send(&node, "alice", "bob", cid).await;
        clocks.0.get_or_init(clock::monotonic);
        acknowledge_next(&mut alice).await;
        acknowledge_next(&mut bob).await;
        receipt = acknowledge_next(&mut alice).await;
        last.push(node.workers().status().await[0].last);
    }
    assert_eq!(last[2] - last[1], 4);
    let devices = node.router().ask(&user("alice"), Question::Devices, PATIENCE).await;
    let Ok(Answer::Devices(devices)) = devices else { panic!("{devices:?}") };
    assert_eq!(devices[0].acked, receipt);
    node.stop().await;
}

#[tokio::test]
async fn a_node_reports_failed_health_when_a_shard_worker_fails() {
    let data = tempfile::tempdir().unwrap();
    let node = start(&data, clock::system()).await;
    register(&node, "alice").await;
    let mut health = node.health();
    assert_eq!(*health.borrow(), Health::Well);
    // Raft panics at a commit index beyond the end of its log.
    let mut message =
        Message { from: 1, to: 1, term: 1_000, commit: 1_000_000, ..Message::default() };
    message.set_msg_type(MessageType::MsgHeartbeat);
    let packet = Packet::Raft(ShardId(0), wire::encode(&message));
    node.router().workers()[0].packets(NodeId(1), vec![packet]);
    let failed = health.wait_for(|health| *health == Health::Failed);
    assert!(tokio::time::timeout(PATIENCE, failed).await.unwrap().is_ok());
    node.stop().await;
}
