//! Scene: a cluster with each kind of stored value, and the damage to it.

use std::fs;

use futures_util::future::join_all;
use hyper::Method;
use serde_json::json;
use testkit::client::key_directory::call;
use testkit::client::socket::Socket;
use testkit::client::web::{self, ok};
use testkit::cluster::bit_rot::{Records, Rot, flip_last_batch};
use testkit::cluster::commands::run;
use testkit::cluster::config_edit::edited;
use testkit::cluster::probe::metric;
use testkit::cluster::{Cluster, User, unique};
use testkit::deadline::eventually;

use crate::ROOKERY;

/// More than a sealed run of the ledger.
pub(super) const MESSAGES: u64 = 260;
/// Text in the profile of bob.
pub(super) const ABOUT: &str = "about-bob";
const SETTINGS: &str = "cluster.shards = 1\nlimits.window = 512\nprocess.drain_timeout_s = 0\n\
                        raft.election_ticks = 15";
/// A stop skips its checkpoint while a periodic one is being written, which can lack the newest
/// entries. The next start would apply those again, and need their mailboxes.
const CHECKPOINTS_ONLY_AT_STOP: &str = "storage.checkpoint_seconds = 3600";

#[derive(Debug, Clone, Copy)]
pub(super) enum Damage {
    /// A bit in the sealed run with this message.
    SealedRun(u64),
    /// A bit in the newest message, without which the mailbox cannot be loaded.
    OpenRun,
    /// A bit in the first sealed run of the ledger.
    Ledger,
    /// A bit in an open run of the sender's `cid`s.
    Cids,
    /// A bit in the head of the mailbox.
    Head,
    /// A bit in the directory of the shard.
    Directory,
    /// A bit in the schedule of the shard, before a start that reads it.
    Schedule,
    /// A bit in the last batch of the journal, which usually has a confirmed entry.
    LastBatch,
    /// Any place in a file whose path has this text.
    File(Rot, &'static str),
}

/// Cluster of one shard, whose checkpoints have unacknowledged messages for bob.
pub(super) struct Scene {
    pub(super) cluster: Cluster,
    alice: User,
    pub(super) bob: User,
    pub(super) carol: User,
}

pub(super) fn body(n: u64) -> String {
    format!("<{n}>{}", "x".repeat(600))
}

pub(super) fn prepared(nodes: u16) -> Cluster {
    let cluster = Cluster::prepared(ROOKERY, nodes, "");
    fs::write(cluster.config_file(), edited(&cluster, SETTINGS)).unwrap();
    cluster
}

impl Scene {
    pub(super) async fn start(nodes: u16) -> Self {
        let cluster = prepared(nodes);
        let with_periodic_checkpoints = fs::read(cluster.config_file()).unwrap();
        fs::write(cluster.config_file(), edited(&cluster, CHECKPOINTS_ONLY_AT_STOP)).unwrap();
        cluster.start_all();
        cluster.ready().await;
        let (bob, carol) = (cluster.user("bob").await, cluster.user("carol").await);
        let alice = cluster.user("alice").await;
        // Only long values are in the value log.
        join_all((0..20).map(async |_| {
            let user = cluster.user_without_account(&"u".repeat(56));
            Socket::login(&cluster.first_url(), &user.token, "phone").await.leave().await;
        }))
        .await;
        let profile = json!({"about": ABOUT, "avatar": "a".repeat(600)});
        ok(call(&cluster.first_url(), Method::PATCH, "/v1/profile", &bob, Some(profile)).await);
        let send =
            |n| json!({"to": bob.conv(), "cid": unique("c"), "kind": "text", "body": body(n)});
        let mut socket = Socket::login(&cluster.first_url(), &alice.token, "phone").await;
        socket.send_all((1..=MESSAGES).map(send), 32).await;
        socket.leave().await;
        cluster.settled().await;
        if nodes > 1 {
            // Repairs must also work beside periodic checkpoints.
            fs::write(cluster.config_file(), with_periodic_checkpoints).unwrap();
        }
        // A stop writes a checkpoint, and empties the memory.
        for node in cluster.names() {
            cluster.terminate(&node).await;
            cluster.start_node(&node);
            cluster.ready().await;
        }
        Self { cluster, alice, bob, carol }
    }

    pub(super) async fn damage(&self, node: &str, damage: Damage, seed: u64) {
        let data = self.cluster.data(node);
        let first_run = |of: &User, list| format!("m{}\0{list}{}", of.name, "\0".repeat(8));
        match damage {
            Damage::SealedRun(n) => Records::With(&format!("<{n}>x")).flip(&data),
            Damage::OpenRun => Records::With(&format!("<{MESSAGES}>x")).flip(&data),
            Damage::Ledger => Records::Under(&first_run(&self.bob, 'd')).flip(&data),
            Damage::Cids => Records::Under(&first_run(&self.alice, 'c')).flip(&data),
            Damage::Head => Records::With(ABOUT).flip(&data),
            Damage::Directory => Records::Under("a").flip(&data),
            Damage::Schedule => {
                self.cluster.terminate(node).await;
                Records::Under("s").flip(&data);
                self.cluster.start_node(node);
            }
            Damage::LastBatch => {
                self.serves_carol().await;
                self.cluster.ready().await;
                self.cluster.kill9(node);
                flip_last_batch(&data);
                self.cluster.start_node(node);
            }
            Damage::File(rot, part) => {
                self.cluster.terminate(node).await;
                let place = rot.strike(&data, part, seed);
                eprintln!("seed {seed}: {rot:?} at {:?}", place.expect("the node has such a file"));
                self.cluster.start_node(node);
            }
        }
    }

    /// Waits until no damage is left. Like a service manager, restarts a node that asks for it, once.
    pub(super) async fn heals(&self, node: &str) {
        let (cluster, restarts) = (&self.cluster, std::cell::Cell::new(0));
        eventually("the cluster should repair itself", || async {
            if let Some(ended) = cluster.ready_or_ended(node).await {
                assert!(
                    ended.code() == Some(1) && restarts.replace(1) == 0,
                    "{}",
                    cluster.log(node)
                );
                cluster.start_node(node);
            }
            let is_good = async |command| run(cluster, &[command]).await.0 == Some(0);
            (is_good("verify").await && is_good("status").await).then_some(())
        })
        .await;
        assert_eq!(self.logged(node, "panicked"), 0, "{}", cluster.log(node));
    }

    pub(super) async fn delivers_all(&self, node: &str) {
        let mut socket = Socket::login(&self.cluster.url(node), &self.bob.token, "phone").await;
        for n in 1..=MESSAGES {
            assert_eq!(socket.event("message").await["d"]["body"], body(n));
        }
        socket.leave().await;
    }

    pub(super) async fn serves_carol(&self) {
        let mut socket = Socket::login(&self.cluster.first_url(), &self.carol.token, "phone").await;
        socket.send(&self.carol.conv(), &unique("c"), "the shard continues").await;
        socket.leave().await;
    }

    /// Unlike `verify`, waits for no repair.
    pub(super) async fn request_scrub(&self) {
        let url = format!("{}/admin/verify", self.cluster.admin_url("a"));
        ok(web::call(Method::POST, &url, Some(&self.cluster.admin_token()), None).await.unwrap());
    }

    pub(super) async fn counts(&self, node: &str, name: &str, count: f64) {
        let url = format!("{}/metrics", self.cluster.admin_url(node));
        eventually(&format!("{name} should be {count}"), || async {
            (metric(&web::get(&url).await.ok()?.text, name) == Some(count)).then_some(())
        })
        .await;
    }

    /// Returns the leader, followed by the other nodes.
    pub(super) async fn nodes(&self) -> Vec<String> {
        let leader = self.cluster.preferred_leader_of(&self.bob.name, "a").await;
        [vec![leader.clone()], self.cluster.others(&leader)].concat()
    }

    pub(super) fn logged(&self, node: &str, text: &str) -> usize {
        self.cluster.log(node).matches(text).count()
    }
}
