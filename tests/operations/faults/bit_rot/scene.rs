//! Scene: a cluster with each kind of stored value, and the damage to it.

use std::cell::Cell;
use std::fs;
use std::time::Duration;

use futures_util::future::join_all;
use hyper::Method;
use serde_json::json;
use testkit::client::key_directory::call;
use testkit::client::socket::Socket;
use testkit::client::web::{self, ok};
use testkit::cluster::bit_rot::{Records, Rot, flip_last_batch, random_place};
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
    /// A lasting read error at such a place.
    BadSector(&'static str),
    /// A read error at such a place during one start, which must read it.
    PassingError(&'static str),
    /// A flipped bit in the first of these files, and a bad sector in the second.
    FlipAndBadSector(&'static str, &'static str),
}

/// Cluster of one shard, whose checkpoints have unacknowledged messages for bob.
pub(super) struct Scene {
    pub(super) cluster: Cluster,
    alice: User,
    pub(super) bob: User,
    pub(super) carol: User,
    /// Number of exits that the last damage may still cause.
    exits: Cell<u32>,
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
        Self::of(prepared(nodes)).await
    }

    pub(super) async fn of(cluster: Cluster) -> Self {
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
        if cluster.names().len() > 1 {
            // Repairs must also work beside periodic checkpoints.
            fs::write(cluster.config_file(), with_periodic_checkpoints).unwrap();
        }
        // A stop writes a checkpoint, and empties the memory.
        for node in cluster.names() {
            cluster.terminate(&node).await;
            cluster.start_node(&node);
            cluster.ready().await;
        }
        Self { cluster, alice, bob, carol, exits: Cell::new(1) }
    }

    pub(super) async fn damage(&self, node: &str, damage: Damage, seed: u64) {
        let data = self.cluster.data(node);
        let first_run = |of: &User, list| format!("m{}\0{list}{}", of.name, "\0".repeat(8));
        self.exits.set(1);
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
                eprintln!("{rot:?} at {:?}", place.expect("the node has such a file"));
                self.cluster.start_node(node);
            }
            Damage::BadSector(part) => self.spoil(node, None, part, seed).await,
            Damage::FlipAndBadSector(flipped, part) => {
                self.spoil(node, Some(flipped), part, seed).await;
            }
            Damage::PassingError(part) => {
                self.spoil(node, None, part, seed).await;
                assert_eq!(self.cluster.exit(node).await.code(), Some(1));
                self.cluster.faulty_disk(node).end_read_errors();
                self.exits.set(0);
                self.cluster.start_node(node);
            }
        }
    }

    /// Restarts a node with a bad sector, and optionally with a flipped bit.
    async fn spoil(&self, node: &str, flipped: Option<&str>, part: &str, seed: u64) {
        let data = self.cluster.data(node);
        self.cluster.terminate(node).await;
        let flip = flipped.map(|part| Rot::FlippedBit.strike(&data, part, !seed).unwrap());
        let (path, at) = random_place(&data, part, seed).expect("the node has such a file");
        eprintln!("bad sector at {:?}, flipped bit at {flip:?}", (&path, at));
        self.cluster.faulty_disk(node).spoil(&path, at);
        // One start records the error. A page of sled then needs its usual restart.
        self.exits.set(1 + u32::from(part.starts_with("state")) + u32::from(flip.is_some()));
        self.cluster.start_node(node);
    }

    /// Like a service manager, restarts a node that has asked for it.
    fn restart(&self, node: &str, code: Option<i32>) {
        assert!(code == Some(1) && self.exits.get() > 0, "{code:?}: {}", self.cluster.log(node));
        self.exits.set(self.exits.get() - 1);
        self.cluster.start_node(node);
    }

    /// Waits until a node has opened its data. It need not become ready.
    pub(super) async fn runs(&self, node: &str) {
        while let Some(ended) = self.cluster.started_or_ended(node, Duration::ZERO).await {
            self.restart(node, ended.code());
        }
    }

    /// Runs the commands with which the status deletes data that was set aside. Returns their number.
    pub(super) async fn deletes_data_set_aside(&self) -> usize {
        let commands = async || -> Vec<String> {
            let text = run(&self.cluster, &["status"]).await.2;
            text.split('`').filter_map(|it| it.strip_prefix("sudo ")).map(str::to_owned).collect()
        };
        let count = || {
            let has_data = |node: &&String| {
                !actors::store::data_set_aside(&self.cluster.data(node)).unwrap().is_empty()
            };
            self.cluster.names().iter().filter(has_data).count()
        };
        let named = async |count: usize| {
            eventually(&format!("the status should name {count} deletions"), || async {
                Some(commands().await).filter(|all| all.len() == count)
            })
            .await
        };
        let all = named(count()).await;
        for command in &all {
            assert!(command.starts_with("rm -r '"), "{command}");
            let status = std::process::Command::new("sh").args(["-c", command]).status();
            assert!(status.unwrap().success(), "{command}");
        }
        assert_eq!(count(), 0);
        named(0).await;
        all.len()
    }

    /// Waits until no damage is left.
    pub(super) async fn heals(&self, node: &str) {
        let cluster = &self.cluster;
        eventually("the cluster should repair itself", || async {
            if let Some(ended) = cluster.ready_or_ended(node).await {
                self.restart(node, ended.code());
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
