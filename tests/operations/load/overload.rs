//! Overload: a node refuses messages over its limit, and retries are accepted once and in order.
//!
//! Users who send one message at a time are not affected.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde_json::{Value, json};
use testkit::capacity::{self, Load};
use testkit::client::socket::Socket;
use testkit::client::web;
use testkit::cluster::{Cluster, User};
use testkit::deadline::{PATIENCE, eventually};
use tokio::time::{Instant, sleep_until, timeout};

use crate::ROOKERY;

/// Maximum number of messages in flight on the node. Users with many messages share seven eighths
/// of it.
const PLACES: usize = 64;
/// Number of users who send many messages at once, and messages per user.
const SENDERS: usize = 4;
const EACH: u64 = 150;
/// Number of users who send one message at a time. One eighth of the limit is enough for them and
/// the senders.
const BYSTANDERS: usize = 4;

/// User who sends many messages to one recipient, and repeats refused ones after their delay.
struct Sender {
    socket: Socket,
    to: User,
    /// Messages without a reply, by request id.
    asked: BTreeMap<String, u64>,
    /// Refused messages, with the time of the next attempt.
    again: BTreeMap<u64, Instant>,
    seqs: BTreeMap<u64, u64>,
    refused: usize,
}

impl Sender {
    async fn new(cluster: &Cluster) -> Self {
        let (from, to) = (cluster.user("sender").await, cluster.user("reader").await);
        let socket = Socket::login(&cluster.first_url(), &from.token, "phone").await;
        let (asked, again, seqs) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        Self { socket, to, asked, again, seqs, refused: 0 }
    }

    async fn ask(&mut self, number: u64) {
        let d = message(&self.to, number);
        let id = self.socket.ask("send", d).await.expect("the socket stays");
        self.asked.insert(id, number);
    }

    /// Sends and repeats messages until all are accepted.
    async fn finish(&mut self) {
        while self.seqs.len() < usize::try_from(EACH).unwrap() {
            let now = Instant::now();
            // Repeats the oldest message first, like a client. Later messages wait until it is due.
            while let Some(entry) = self.again.first_entry().filter(|entry| *entry.get() <= now) {
                let (number, _) = entry.remove_entry();
                self.ask(number).await;
            }
            let due = self.again.first_key_value().map(|(_, due)| *due);
            tokio::select! {
                read = self.socket.read() => read.expect("the socket stays"),
                () = sleep_until(due.unwrap_or(now + PATIENCE)), if due.is_some() => {}
            }
            while let Some((id, reply)) = self.socket.take_reply() {
                let number = self.asked.remove(&id).expect("each request is answered once");
                match reply["ok"]["seq"].as_u64() {
                    Some(seq) => drop(self.seqs.insert(number, seq)),
                    None => self.put_off(number, &reply["err"]),
                }
            }
        }
    }

    fn put_off(&mut self, number: u64, err: &Value) {
        assert_eq!((&err["code"], &err["retry"]), (&json!("rate_limited"), &json!(true)), "{err}");
        let wait = err["retry_after_ms"].as_u64().expect("a retry delay");
        assert!((1..=10_000).contains(&wait), "{err}");
        self.again.insert(number, Instant::now() + Duration::from_millis(wait));
        self.refused += 1;
    }

    /// Returns the texts of all messages that the recipient has received.
    async fn arrived(&self, cluster: &Cluster) -> Vec<Value> {
        let mut socket = Socket::login(&cluster.first_url(), &self.to.token, "laptop").await;
        let (mut bodies, mut n) = (Vec::new(), 0);
        while bodies.len() < usize::try_from(EACH).unwrap() {
            let event = socket.event("message").await;
            bodies.push(event["d"]["body"].clone());
            n += 1;
            socket.ack(n).await;
        }
        bodies
    }
}

fn message(to: &User, number: u64) -> Value {
    let body = number.to_string();
    json!({"to": to.conv(), "cid": format!("m{number}"), "kind": "text", "body": body})
}

/// Returns a metric of the first node.
async fn metric(cluster: &Cluster, name: &str) -> Option<f64> {
    let admin = cluster.admin_url(&cluster.names()[0]);
    let page = web::get(&format!("{admin}/metrics")).await.ok()?.text;
    testkit::cluster::probe::metric(&page, name)
}

/// Waits for a receipt in which `read` covers `seq`, and returns its entry number.
async fn read_up_to(socket: &mut Socket, seq: u64) -> u64 {
    loop {
        let receipt = socket.event("receipt").await;
        if receipt["d"]["read"].as_u64() >= Some(seq) {
            return receipt["n"].as_u64().expect("a number");
        }
    }
}

/// User who sends one message after another and is never refused.
struct Bystander {
    from: User,
    to: User,
    socket: Socket,
    friend: Socket,
    said: u64,
}

impl Bystander {
    async fn new(cluster: &Cluster) -> Self {
        let (from, to) = (cluster.user("lone").await, cluster.user("friend").await);
        let socket = Socket::login(&cluster.first_url(), &from.token, "phone").await;
        let friend = Socket::login(&cluster.first_url(), &to.token, "phone").await;
        Self { from, to, socket, friend, said: 0 }
    }

    async fn say(&mut self) -> String {
        self.said += 1;
        self.socket.ask("send", message(&self.to, self.said)).await.expect("the socket stays")
    }

    /// Waits until the message is accepted, received and read, and until the receipt arrives.
    async fn heard(&mut self, id: &str) {
        let seq = self.said;
        let ok = self.socket.reply(id).await.expect("a single message is not refused");
        assert_eq!(ok["seq"], seq);
        self.friend.event("message").await;
        let read = json!({"conv": self.from.conv(), "seq": seq});
        self.friend.request("read", read).await.expect("`read` is not refused");
        self.friend.request("ping", json!({"n": seq})).await.expect("`ping` is not refused");
        let pull = json!({"after": 0, "limit": 1});
        self.friend.request("pull", pull).await.expect("`pull` is not refused");
        let n = read_up_to(&mut self.socket, seq).await;
        self.socket.ack(n).await;
    }

    /// Sends messages until the other users have finished.
    async fn go_on(&mut self, first: &str, done: &AtomicBool) {
        self.heard(first).await;
        while !done.load(Ordering::SeqCst) {
            let id = self.say().await;
            self.heard(&id).await;
        }
    }
}

#[tokio::test]
async fn refused_messages_are_retried_without_affecting_other_users() {
    let _share = capacity::reserve(Load::Heavy);
    let settings = format!("[limits]\nsends_in_flight_max = {PLACES}");
    let cluster = Cluster::with(ROOKERY, 1, &settings).await;
    let node = cluster.names()[0].clone();
    let mut senders = Vec::new();
    for _ in 0..SENDERS {
        senders.push(Sender::new(&cluster).await);
    }
    let mut bystanders = Vec::new();
    for _ in 0..BYSTANDERS {
        bystanders.push(Bystander::new(&cluster).await);
    }
    // All messages wait at the suspended node.
    cluster.stop(&node);
    for sender in &mut senders {
        for number in 1..=EACH {
            sender.ask(number).await;
        }
    }
    let mut first = Vec::new();
    for bystander in &mut bystanders {
        first.push(bystander.say().await);
    }
    cluster.cont(&node);
    let done = AtomicBool::new(false);
    let finish = async {
        futures_util::future::join_all(senders.iter_mut().map(Sender::finish)).await;
        done.store(true, Ordering::SeqCst);
    };
    let others = bystanders.iter_mut().zip(&first).map(|(one, first)| one.go_on(first, &done));
    let all = async { tokio::join!(finish, futures_util::future::join_all(others)) };
    timeout(PATIENCE, all).await.expect("all messages should be accepted");
    for sender in &senders {
        assert!(sender.refused > 0, "the limit was never reached");
        assert!(sender.seqs.iter().all(|(number, seq)| number == seq), "{:?}", sender.seqs);
        let bodies: Vec<Value> = (1..=EACH).map(|number| json!(number.to_string())).collect();
        assert_eq!(sender.arrived(&cluster).await, bodies);
    }
    let refused: usize = senders.iter().map(|sender| sender.refused).sum();
    let turned_away = metric(&cluster, "rookery_sends_turned_away_total").await.unwrap();
    // Messages behind a refused one are refused, too, but the metric does not count them.
    assert!(turned_away >= 1.0 && turned_away <= refused as f64, "{turned_away} of {refused}");
    for gauge in ["rookery_sends_in_flight", "rookery_sends_without_place"] {
        let what = format!("{gauge} should be 0 again");
        let none = || async { metric(&cluster, gauge).await.filter(|now| *now < 0.5) };
        eventually(&what, none).await;
    }
}
