//! Greedy account: sends costly requests as fast as the nodes answer, and ignores their refusals.

use std::cell::Cell;
use std::convert::Infallible;
use std::time::Duration;

use futures_util::future::select_all;
use serde_json::{Value, json};

use super::socket::{Over, Socket};

const SOCKETS_PER_NODE: usize = 2;
/// Number of unanswered requests on each socket.
const WINDOW: usize = 64;
const BODY_BYTES: usize = 32_000;
const RECONNECT_AFTER: Duration = Duration::from_millis(100);

/// Account that takes as much as it can get.
pub struct GreedyAccount<'a> {
    pub user: &'a str,
    pub token: &'a str,
    /// Existing user who gets its messages, groups and signals.
    pub victim: &'a str,
}

/// Numbers of the requests of a greedy account.
#[derive(Debug, Default)]
pub struct Tally {
    sent: Cell<u64>,
    pub accepted: Cell<u64>,
    pub refused: Cell<u64>,
}

impl GreedyAccount<'_> {
    /// Floods all nodes until `work` ends.
    pub async fn beside<T>(&self, urls: &[String], work: impl Future<Output = T>) -> (T, Tally) {
        let tally = Tally::default();
        let sockets = urls.iter().cycle().take(urls.len() * SOCKETS_PER_NODE).enumerate();
        let floods = sockets.map(|(device, url)| Box::pin(self.flood(url, device, &tally)));
        let result = tokio::select! {
            result = work => result,
            (never, ..) = select_all(floods) => match never {},
        };
        (result, tally)
    }

    async fn flood(&self, url: &str, device: usize, tally: &Tally) -> Infallible {
        loop {
            if let Ok(socket) = Socket::open(url, None).await {
                // A node may close the socket of such an account.
                let _ = self.flood_socket(socket, device, tally).await;
            }
            tokio::time::sleep(RECONNECT_AFTER).await;
        }
    }

    async fn flood_socket(
        &self,
        mut socket: Socket,
        device: usize,
        tally: &Tally,
    ) -> Result<Infallible, Over> {
        socket.ask("auth", json!({"token": self.token, "device": format!("d{device}")})).await?;
        next_reply(&mut socket).await?;
        let mut unanswered = 0;
        loop {
            while unanswered < WINDOW {
                let (op, d) = self.request(tally.sent.replace(tally.sent.get() + 1));
                socket.ask(op, d).await?;
                unanswered += 1;
            }
            let is_accepted = next_reply(&mut socket).await?.get("ok").is_some();
            let count = if is_accepted { &tally.accepted } else { &tally.refused };
            count.set(count.get() + 1);
            unanswered -= 1;
        }
    }

    fn request(&self, number: u64) -> (&'static str, Value) {
        let cid = format!("greedy-{number}");
        let silent = |user: &str, bytes: usize| {
            let (to, body) = (format!("u:{user}"), "x".repeat(bytes));
            ("send", json!({"to": to, "cid": cid, "kind": ".greedy", "body": body}))
        };
        match number % 5 {
            0 => silent(self.user, BODY_BYTES),
            1 => silent(self.victim, BODY_BYTES),
            2 => silent(self.victim, 1),
            3 => ("group.create", json!({"title": "More", "members": [self.victim], "cid": cid})),
            _ => ("signal", json!({"to": format!("u:{}", self.victim), "body": "ring"})),
        }
    }
}

/// Returns the next reply. Acknowledges the events before it, so that the own mailbox has room.
async fn next_reply(socket: &mut Socket) -> Result<Value, Over> {
    loop {
        let events = std::iter::from_fn(|| socket.take_event());
        if let Some(n) = events.filter_map(|event| event["n"].as_u64()).max() {
            socket.frame(&json!({"op": "ack", "d": {"n": n}})).await?;
        }
        match socket.take_reply() {
            Some((id, reply)) if !id.is_empty() => return Ok(reply),
            _ => socket.read().await?,
        }
    }
}
