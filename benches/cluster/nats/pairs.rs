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
use tokio::task::JoinSet;
use tokio::time::timeout_at;

use super::Positions;
use super::user::User;
use crate::load::{GRACE, Load, WARMUP};

/// Number of pairs whose consumers are created at the same time.
const AT_ONCE: usize = 50;

/// User of a pair. Each body begins with a number: that of the message, or of the newest received
/// one.
struct Partner {
    user: User,
    /// Subject of the other user's mailbox.
    peer: String,
}

/// Returns the receipts per second, and p50 and p99 of the delivery time at a fixed rate in ms.
pub(super) async fn measure(
    servers: &[SocketAddr],
    positions: Positions,
    load: Load,
    seconds: f64,
) -> anyhow::Result<[f64; 3]> {
    let pairs = (0..load.pairs).map(async |pair| {
        let (sender, receiver) = (2 * pair, 2 * pair + 1);
        let user = |user, peer| Partner::new(servers, positions, user, peer);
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

impl Partner {
    /// Creates the user's consumer, and connects.
    async fn new(
        servers: &[SocketAddr],
        positions: Positions,
        user: usize,
        peer: usize,
    ) -> anyhow::Result<Self> {
        let user = User::new(servers, positions, user, &format!("mailbox.u{user}")).await?;
        Ok(Self { user, peer: format!("mailbox.u{peer}") })
    }

    /// Sends messages, and waits for all receipts. Returns the number sent during `measured`.
    async fn send(
        mut self,
        load: Load,
        measured: Range<Instant>,
        due: impl Fn(usize) -> Option<Instant>,
    ) -> anyhow::Result<usize> {
        let (mut sent, mut receipted, mut count) = (0, 0, 0);
        loop {
            let now = clock::monotonic();
            let is_looping = load.rate.is_none() && now < measured.end;
            while due(sent + 1).is_some_and(|due| due <= now)
                || (is_looping && sent < self.user.confirmed + load.outstanding)
            {
                sent += 1;
                count += usize::from(measured.contains(&now));
                self.user.client.publish(&self.peer, sent, &load.body(sent));
            }
            let next = due(sent + 1);
            if next.is_none() && !is_looping && receipted == sent {
                return Ok(count);
            }
            for number in self.user.exchange(next).await? {
                anyhow::ensure!((receipted..=sent).contains(&number), "a receipt is out of order");
                receipted = number;
            }
            self.user.acknowledge();
        }
    }

    /// Answers messages with receipts, and reports each number. Ends only with an error.
    async fn receive(mut self, mut arrived: impl FnMut(usize)) -> anyhow::Result<()> {
        let mut newest = 0;
        loop {
            for number in self.user.exchange(None).await? {
                newest += 1;
                anyhow::ensure!(number == newest, "a message is missing or repeated");
                arrived(number);
            }
            if self.user.acknowledge() {
                self.user.client.publish(&self.peer, newest, &newest.to_string());
            }
        }
    }
}
