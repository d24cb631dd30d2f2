//! Offline fixture: cluster with stored messages whose recipient is offline.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use rand::distr::{Alphanumeric, SampleString};
use serde_json::json;

use crate::client::socket::Socket;
use crate::cluster::{Cluster, User};

/// Cluster with the messages of one conversation.
pub struct Chat {
    pub cluster: Cluster,
    from: User,
    to: User,
    bodies: Vec<String>,
}

impl Chat {
    /// Stores some messages in a running cluster.
    pub async fn start(cluster: Cluster) -> Self {
        let (from, to) = (cluster.user("alice").await, cluster.user("bob").await);
        let mut chat = Self { cluster, from, to, bodies: Vec::new() };
        chat.store(20, 10).await;
        chat
    }

    /// Continues with another cluster that has the same data.
    pub fn moved_to(self, cluster: Cluster) -> Self {
        Self { cluster, ..self }
    }

    /// Stores messages with random texts.
    pub async fn store(&mut self, count: usize, length: usize) {
        let mut socket = Socket::login(&self.cluster.first_url(), &self.from.token, "phone").await;
        for _ in 0..count {
            let body = Alphanumeric.sample_string(&mut rand::rng(), length);
            socket.send(&self.to.conv(), &format!("c{}", self.bodies.len()), &body).await;
            self.bodies.push(body);
        }
        socket.leave().await;
    }

    /// Checks that all nodes become ready and that the recipient gets all messages in order.
    pub async fn serves_all(&self) {
        self.cluster.ready().await;
        let mut socket = Socket::login(&self.cluster.first_url(), &self.to.token, "phone").await;
        for (n, body) in (1..).zip(&self.bodies) {
            let message = socket.event("message").await;
            assert_eq!((&message["n"], &message["d"]["body"]), (&json!(n), &json!(body)));
        }
        socket.leave().await;
    }

    /// Starts all nodes normally, checks all messages, stores another one and kills the nodes.
    pub async fn recovers(&mut self) {
        self.cluster.start_all();
        self.serves_all().await;
        self.store(1, 10).await;
        self.cluster.kill9_all();
    }
}

/// Checks that a data directory contains all parts, and nothing that the node has set aside.
pub fn assert_nothing_moved(data: &Path, what: &str) {
    const OWN: [&str; 10] = [
        "LOCK", "ballast", "births", "damage", "journal", "media", "node.id", "progress", "scrub",
        "state",
    ];
    let names = fs::read_dir(data).unwrap().map(|item| item.unwrap().file_name());
    let names: BTreeSet<String> = names.map(|name| name.to_string_lossy().into_owned()).collect();
    // A node can be killed while it replaces a part.
    let is_own = |name: &str| OWN.contains(&name.trim_end_matches(".new"));
    let others: Vec<&String> = names.iter().filter(|name| !is_own(name)).collect();
    assert!(others.is_empty(), "{what}: {others:?}");
    assert!(["journal", "node.id", "state"].iter().all(|name| names.contains(*name)), "{names:?}");
}
