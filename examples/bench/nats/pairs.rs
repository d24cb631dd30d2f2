//! Pairs on NATS: the work of the load example, with one stream and a durable consumer for each user.
//!
//! The confirmation of the stream is the check mark. A receiver acknowledges as rarely as the client
//! of this project, and then stores one receipt for all messages so far. All users share a stream,
//! so that their messages can share a flush. Senders store no copies of their messages.

use std::net::SocketAddr;
use std::ops::Range;
use std::time::{Duration, Instant};

use actors::clock;
use anyhow::Context;
use futures_util::{StreamExt, TryStreamExt, stream};
use hdrhistogram::Histogram;
use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::timeout_at;

use super::Positions;
use super::client::{Client, Message};
use crate::load::{ACK_WAIT, Load};

/// Number of pairs whose consumers are created at the same time.
const AT_ONCE: usize = 50;
/// Duration of sending before the measurement, as in the load example.
const WARMUP: Duration = Duration::from_secs(1);
/// Maximum wait for receipts after the measurement, as in the load example.
const GRACE: Duration = Duration::from_secs(15);

/// User of a pair. Each body begins with a number: that of the message, or of the newest received
/// one.
struct User {
    client: Client,
    /// Subject of the other user's mailbox.
    peer: String,
    /// Number of check marks.
    confirmed: usize,
    /// Number of deliveries.
    deliveries: usize,
    /// Number in the newest delivery.
    newest: usize,
    /// Due time and subject of the next acknowledgement.
    ack: Option<(Instant, String)>,
}

/// Returns the receipts per second, and p50 and p99 of the delivery time at a fixed rate in ms.
pub(super) async fn measure(
    servers: &[SocketAddr],
    positions: Positions,
    load: Load,
    seconds: f64,
) -> anyhow::Result<[f64; 3]> {
    let stream =
        json!({"name": "chat", "subjects": ["mailbox.*"], "storage": "file", "num_replicas": 3});
    Client::request(servers[0], "STREAM.CREATE.chat", &stream).await?;
    let pairs = (0..load.pairs).map(async |pair| {
        let (sender, receiver) = (2 * pair, 2 * pair + 1);
        let user = |user, peer| User::new(servers, positions, user, peer);
        tokio::try_join!(user(sender, receiver), user(receiver, sender))
    });
    let pairs: Vec<_> = stream::iter(pairs).buffered(AT_ONCE).try_collect().await?;
    let opened = clock::monotonic();
    let begin = opened + WARMUP;
    let end = begin + Duration::from_secs_f64(seconds);
    let mut tasks = JoinSet::new();
    for (pair, (sender, receiver)) in pairs.into_iter().enumerate() {
        let due = move |number| load.due(opened, pair, number).filter(|due| *due < end);
        tasks.spawn(timeout_at((end + GRACE).into(), async move {
            let mut times = Vec::new();
            let arrived = |number| {
                times.extend(due(number).filter(|due| *due >= begin).map(|due| due.elapsed()));
            };
            let receipts = tokio::select! {
                receipts = sender.send(load, begin..end, due) => receipts,
                Err(error) = receiver.receive(arrived) => Err(error),
            };
            receipts.map(|receipts| (receipts, times))
        }));
    }
    let (mut receipts, mut latency) = (0, Histogram::<u64>::new(3)?);
    while let Some(ended) = tasks.join_next().await {
        let (count, times) = ended?.context("receipts are missing")??;
        receipts += count;
        for time in times {
            latency.record(u64::try_from(time.as_micros())?)?;
        }
    }
    let ms = |quantile| latency.value_at_quantile(quantile) as f64 / 1e3;
    Ok([receipts as f64 / seconds, ms(0.5), ms(0.99)])
}

impl User {
    /// Creates the user's consumer, and connects.
    async fn new(
        servers: &[SocketAddr],
        positions: Positions,
        user: usize,
        peer: usize,
    ) -> anyhow::Result<Self> {
        let (server, name) = (servers[user % servers.len()], format!("u{user}"));
        let replicas = if positions == Positions::Volatile { 1 } else { 3 };
        let consumer = json!({"stream_name": "chat", "config": {
            "durable_name": name, "ack_policy": "all",
            "mem_storage": true, "num_replicas": replicas,
            "filter_subject": format!("mailbox.{name}"),
            "deliver_subject": format!("deliver.{name}"),
        }});
        Client::request(server, &format!("CONSUMER.DURABLE.CREATE.chat.{name}"), &consumer).await?;
        let (client, peer) = (Client::connect(server, &name).await?, format!("mailbox.u{peer}"));
        Ok(Self { client, peer, confirmed: 0, deliveries: 0, newest: 0, ack: None })
    }

    /// Sends messages, and waits for all receipts. Returns the number sent during `measured`.
    async fn send(
        mut self,
        load: Load,
        measured: Range<Instant>,
        due: impl Fn(usize) -> Option<Instant>,
    ) -> anyhow::Result<usize> {
        let (mut sent, mut count) = (0, 0);
        loop {
            let now = clock::monotonic();
            let is_looping = load.rate.is_none() && now < measured.end;
            while due(sent + 1).is_some_and(|due| due <= now)
                || (is_looping && sent < self.confirmed + load.outstanding)
            {
                sent += 1;
                count += usize::from(measured.contains(&now));
                self.client.publish(&self.peer, sent, &load.body(sent));
            }
            let (before, next) = (self.newest, due(sent + 1));
            if next.is_none() && !is_looping && before == sent {
                return Ok(count);
            }
            self.exchange(next).await?;
            self.acknowledge();
            anyhow::ensure!((before..=sent).contains(&self.newest), "a receipt is out of order");
        }
    }

    /// Answers messages with receipts, and reports each number. Ends only with an error.
    async fn receive(mut self, mut arrived: impl FnMut(usize)) -> anyhow::Result<()> {
        loop {
            let before = self.deliveries;
            self.exchange(None).await?;
            (before + 1..=self.deliveries).for_each(&mut arrived);
            anyhow::ensure!(self.newest == self.deliveries, "a message is missing or repeated");
            if self.acknowledge() {
                self.client.publish(&self.peer, self.newest, &self.newest.to_string());
            }
        }
    }

    /// Writes the queued commands, and waits for input, for `wake` or for a due acknowledgement.
    async fn exchange(&mut self, wake: Option<Instant>) -> anyhow::Result<()> {
        self.client.flush().await?;
        match self.ack.iter().map(|(due, _)| *due).chain(wake).min() {
            Some(due) => timeout_at(due.into(), self.client.read()).await.unwrap_or(Ok(()))?,
            None => self.client.read().await?,
        }
        while let Some(message) = self.client.take()? {
            let Message::Delivery { body, ack } = message else {
                self.confirmed += 1;
                continue;
            };
            self.deliveries += 1;
            self.newest = body.split(':').next().unwrap_or_default().parse()?;
            let due = self.ack.take().map_or_else(|| clock::monotonic() + ACK_WAIT, |(due, _)| due);
            self.ack = Some((due, ack));
        }
        Ok(())
    }

    /// Queues the acknowledgement if it is due. Returns whether it was.
    fn acknowledge(&mut self) -> bool {
        let due = self.ack.take_if(|(due, _)| *due <= clock::monotonic());
        due.map(|(_, subject)| self.client.acknowledge(&subject)).is_some()
    }
}
