//! Faulty node: a real node in this process, and a backend that loses one request or its reply.

use std::collections::{BTreeMap, BTreeSet};
use std::net::TcpListener;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock, Mutex};
use std::time::Duration;

use actors::clock;
use actors::cluster::Timing;
use actors::directory::{Matches, Search};
use actors::facts::Facts;
use actors::files::FileId;
use actors::ids::{Conversation, MessageId, NodeId, Timestamp, UserId};
use actors::level::{KnownLevels, NEWEST};
use actors::mailbox::rules::{LARGE_GROUP, Policy};
use actors::map::Contact;
use actors::message::moderation::OwnerKind;
use actors::message::people::ProfileSummary;
use actors::message::{self, Accepted, Refusal};
use actors::node::{Node, Options};
use actors::packet::{Answer, Question};
use actors::router::{Addition, NotAdded, ProfilePurpose, Router, UserPage};
use actors::shard::leader::Quota;
use actors::shard::replica::Pace;
use actors::shard::worker::Settings;
use actors::store::{DiskTrust, Durability, StoreError, StoreOptions};
use actors::user::rules::Limits;

use crate::accounts::files::FileStorage;
use crate::accounts::{Accounts, Backend, Pending};

const PATIENCE: Duration = Duration::from_secs(60);
pub(super) const DAY: Duration = Duration::from_secs(86_400);
pub(super) static DISK: LazyLock<Arc<Disk>> = LazyLock::new(Arc::default);

/// Runs a workflow once for each way in which one of its steps can fail, and repeats it then.
///
/// `prepare` gets a new tag for its names each time. Returns the number of steps.
pub(super) async fn fail_each_step<Case>(
    prepare: impl AsyncFn(&Accounts, &str) -> Case,
    workflow: impl AsyncFn(&Accounts, &Case) -> Result<(), Refusal>,
    check: impl AsyncFn(&Accounts, &Case),
) -> usize {
    let data = tempfile::tempdir().unwrap();
    let node = start(&data).await;
    let sound = accounts(Arc::new(node.router().clone()));
    let mut step = 0;
    loop {
        for is_applied in [false, true] {
            let tag = format!("{step}-{}", if is_applied { "reply" } else { "request" });
            println!("losing {tag}");
            let case = prepare(&sound, &tag).await;
            let router = node.router().clone();
            let backend = Arc::new(FaultyBackend { router, step, is_applied, asked: 0.into() });
            let result = workflow(&accounts(backend.clone()), &case).await;
            if backend.asked.load(Ordering::Relaxed) <= step {
                assert_eq!(result, Ok(()));
                check(&sound, &case).await;
                node.stop().await;
                return step;
            }
            assert_eq!(result, Err(Refusal::Unavailable), "a failed step must fail the workflow");
            assert_eq!(workflow(&sound, &case).await, Ok(()));
            check(&sound, &case).await;
        }
        step += 1;
    }
}

pub(super) async fn wait_until(condition: impl AsyncFn() -> bool) {
    let deadline = clock::monotonic() + PATIENCE;
    while !condition().await {
        assert!(clock::monotonic() < deadline, "the condition has not come true");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

fn accounts(backend: Arc<dyn Backend>) -> Accounts {
    let accounts = Accounts::new(backend, PATIENCE);
    accounts.file_storage.get_or_init(|| Arc::<Disk>::downgrade(&DISK));
    accounts
}

async fn start(data: &tempfile::TempDir) -> Node {
    let mut store = StoreOptions::new(Arc::new(|error: StoreError| panic!("{error}")));
    store.journal.durability = Durability::Memory;
    store.disk = DiskTrust::Unsafe;
    let settings = Settings {
        pace: Pace::default(),
        tick: Duration::from_millis(20),
        quota: Quota::default(),
        policy: Policy::default(),
        large_group: LARGE_GROUP,
        limits: Limits::default(),
        checkpoint_every: Duration::from_secs(5),
        memory_budget: 64 << 20,
        clock: clock::system(),
        levels: KnownLevels::new(NEWEST, []),
        push: None,
    };
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let dial = listener.local_addr().unwrap().to_string();
    let options = Options {
        cluster: "alone".into(),
        me: NodeId(1),
        members: vec![Contact { name: "a".into(), dial, ..Contact::default() }],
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

struct FaultyBackend {
    router: Router,
    /// Position of the request that fails.
    step: usize,
    /// Whether the leader gets that request, and only its reply is lost.
    is_applied: bool,
    asked: AtomicUsize,
}

impl Backend for FaultyBackend {
    fn ask<'a>(
        &'a self,
        user: &'a UserId,
        question: Question,
        within: Duration,
    ) -> Pending<'a, Result<Answer, Refusal>> {
        let fails = self.asked.fetch_add(1, Ordering::Relaxed) == self.step;
        Box::pin(async move {
            if !fails {
                return self.router.ask(user, question, within).await;
            }
            if self.is_applied {
                let _lost = self.router.ask(user, question, within).await;
            }
            Err(Refusal::Unavailable)
        })
    }

    fn now(&self) -> Timestamp {
        self.router.agreed()
    }

    fn unknown_of(
        &self,
        users: Vec<UserId>,
        within: Duration,
    ) -> Pending<'_, Result<Option<UserId>, Refusal>> {
        Box::pin(self.router.unknown_of(users, within))
    }

    fn admit(&self, _: Addition, _: Duration) -> Pending<'_, Result<Addition, NotAdded>> {
        unreachable!()
    }

    fn users_after(
        &self,
        _: Option<UserId>,
        _: usize,
        _: Duration,
    ) -> Pending<'_, Result<UserPage, Refusal>> {
        unreachable!()
    }

    fn owners_after(
        &self,
        _: OwnerKind,
        _: Option<UserId>,
        _: usize,
        _: Duration,
    ) -> Pending<'_, Result<UserPage, Refusal>> {
        unreachable!()
    }

    fn search_directory(&self, _: Search, _: Duration) -> Pending<'_, Result<Matches, Refusal>> {
        unreachable!()
    }

    fn profiles<'a>(
        &'a self,
        _: Vec<UserId>,
        _: &'a UserId,
        _: ProfilePurpose,
    ) -> Pending<'a, BTreeMap<UserId, ProfileSummary>> {
        unreachable!()
    }

    fn erase<'a>(
        &'a self,
        _: &'a UserId,
        _: &'a Conversation,
        _: MessageId,
        _: Duration,
    ) -> Pending<'a, Result<(), Refusal>> {
        unreachable!()
    }

    fn send_once(&self, _: message::Send, _: Duration) -> Pending<'_, Result<Accepted, Refusal>> {
        unreachable!()
    }
}

/// Files that have a copy.
#[derive(Default)]
pub(super) struct Disk(pub(super) Mutex<BTreeSet<FileId>>);

impl FileStorage for Disk {
    fn expiry_date(&self) -> Timestamp {
        actors::clock::wall().after(DAY)
    }

    fn is_blocked(&self, _: FileId) -> Pending<'_, bool> {
        Box::pin(async { false })
    }

    fn delete(&self, id: FileId, _: Timestamp) -> Pending<'_, Result<(), String>> {
        self.0.lock().unwrap().remove(&id);
        Box::pin(async { Ok(()) })
    }
}
