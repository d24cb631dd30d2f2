//! Test kit: a cluster with a greedy account and two ordinary users, under caps on memory and time.

use std::cell::Cell;
use std::time::Duration;

use testkit::client::socket::Socket;
use testkit::client::web;
use testkit::cluster::{Cluster, User, unique};

use crate::ROOKERY;

/// Maximum duration of the greedy account's work.
const TIME_MAX: Duration = Duration::from_secs(60);
/// Maximum growth of a node's resident memory during that work, in bytes.
const GROWTH_MAX: u64 = 512 << 20;
/// Interval between the messages of the ordinary users.
const PACE: Duration = Duration::from_millis(100);

/// A cluster with its accounts. `ann` and `bob` are contacts, and `greedy` is a stranger to both.
pub(super) struct Scene {
    pub(super) cluster: Cluster,
    pub(super) greedy: User,
    pub(super) ann: User,
    pub(super) bob: User,
}

impl Scene {
    /// Starts a cluster with these settings.
    pub(super) async fn start(nodes: u16, settings: &str) -> Self {
        Self::on(Cluster::with(ROOKERY, nodes, settings).await).await
    }

    /// Creates the accounts on a running cluster.
    pub(super) async fn on(cluster: Cluster) -> Self {
        let (greedy, ann, bob) =
            tokio::join!(cluster.user("greedy"), cluster.user("ann"), cluster.user("bob"));
        let scene = Self { cluster, greedy, ann, bob };
        scene.beside_ordinary_users(async {}).await;
        scene
    }

    /// Runs the greedy account's work. `ann` and `bob` chat meanwhile, and once more afterwards.
    /// Panics if either gets a refusal, or if the work exceeds a cap.
    pub(super) async fn beside_ordinary_users<T>(&self, work: impl Future<Output = T>) -> T {
        let url = self.cluster.first_url();
        let mut ann = Socket::login(&url, &self.ann.token, "ordinary").await;
        let mut bob = Socket::login(&url, &self.bob.token, "ordinary").await;
        let (memory_max, is_done) = (self.memory() + GROWTH_MAX, Cell::new(false));
        let greedy = async {
            let result = tokio::time::timeout(TIME_MAX, Box::pin(work)).await;
            is_done.set(true);
            result.expect("the greedy account should get its refusal in time")
        };
        let ordinary = async {
            let (mut pace, mut is_last) = (tokio::time::interval(PACE), false);
            while !is_last {
                pace.tick().await;
                is_last = is_done.get();
                deliver(&mut ann, &self.bob, &mut bob).await;
                deliver(&mut bob, &self.ann, &mut ann).await;
                let memory = self.memory();
                assert!(memory <= memory_max, "a node uses {} MiB", memory >> 20);
            }
        };
        let (result, ()) = tokio::join!(greedy, ordinary);
        ann.leave().await;
        bob.leave().await;
        result
    }

    /// Returns the number of requests that all nodes have refused because of a limit.
    pub(super) async fn refusals(&self, limit: &str) -> u64 {
        let (label, mut sum) = (format!("limit=\"{limit}\""), 0);
        for node in self.cluster.names() {
            let url = format!("{}/metrics", self.cluster.admin_url(&node));
            let text = web::get(&url).await.unwrap().text;
            let mut lines = text.lines().filter(|line| line.contains(&label));
            if let Some(line) = lines.find(|it| it.starts_with("rookery_limit_refusals_total")) {
                sum += line.rsplit(' ').next().unwrap().parse::<u64>().unwrap();
            }
        }
        sum
    }

    /// Returns the resident memory of the largest node, in bytes.
    fn memory(&self) -> u64 {
        self.cluster.names().iter().map(|node| self.cluster.memory(node)).max().unwrap()
    }
}

/// Sends a message, and acknowledges all events of the recipient up to it.
async fn deliver(sender: &mut Socket, to: &User, recipient: &mut Socket) {
    let text = unique("hello");
    sender.send(&to.conv(), &text, &text).await;
    loop {
        let event = recipient.next_event().await;
        if let Some(n) = event["n"].as_u64() {
            recipient.ack(n).await;
        }
        if event["d"]["body"] == *text {
            return;
        }
    }
}
