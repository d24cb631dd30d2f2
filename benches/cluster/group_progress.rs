//! Group progress: the closed loop of one sender in a group on another server.
//!
//! Member 0 is the sender. A message is in flight until the sender has received its own copy. That
//! copy can be far ahead of the others, so a message counts when the last member has it.

use std::ops::Range;
use std::time::{Duration, Instant};

use actors::clock;
use anyhow::Context;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use hdrhistogram::Histogram;

use crate::load::{GRACE, Load, WARMUP};

/// Sent messages, and the progress of all members.
pub(crate) struct GroupProgress {
    load: Load,
    measured: Range<Instant>,
    /// Send time of each message, and the number of members who lack it.
    messages: Vec<(Instant, usize)>,
    /// Number of messages that each member has received.
    positions: Vec<usize>,
    /// Times from sending to the last member, in microseconds.
    latency: Histogram<u64>,
}

impl GroupProgress {
    /// Starts the warm-up.
    pub(crate) fn new(load: Load, members: usize, seconds: f64) -> anyhow::Result<Self> {
        let begin = clock::monotonic() + WARMUP;
        Ok(Self {
            load,
            measured: begin..begin + Duration::from_secs_f64(seconds),
            messages: Vec::new(),
            positions: vec![0; members],
            latency: Histogram::new(3)?,
        })
    }

    /// Returns the number and the body of a message that this member must send now.
    pub(crate) fn next_message(&mut self, member: usize) -> Option<(usize, String)> {
        let (now, number) = (clock::monotonic(), self.messages.len() + 1);
        let has_room = number <= self.positions[0] + self.load.outstanding;
        (member == 0 && has_room && now < self.measured.end).then(|| {
            self.messages.push((now, self.positions.len()));
            (number, self.load.body(number))
        })
    }

    /// Records a delivery. Fails unless the message is the member's next one.
    pub(crate) fn record(&mut self, member: usize, number: usize) -> anyhow::Result<()> {
        let expected = self.positions[member] + 1;
        anyhow::ensure!(number == expected, "received message {number} instead of {expected}");
        self.positions[member] = number;
        let (sent, lacking) = self.messages.get_mut(number - 1).context("unknown message")?;
        *lacking -= 1;
        if *lacking == 0 && self.measured.contains(&clock::monotonic()) {
            self.latency.record(u64::try_from(sent.elapsed().as_micros())?)?;
        }
        Ok(())
    }

    /// Returns whether the sending has ended, and all members have all messages.
    pub(crate) fn is_complete(&self) -> bool {
        self.messages.last().is_some_and(|(_, lacking)| *lacking == 0)
            && clock::monotonic() >= self.measured.end
    }

    /// Returns the messages per second, and p50 and p99 of the time to the last member in ms.
    pub(crate) fn results(&self) -> [f64; 3] {
        let seconds = (self.measured.end - self.measured.start).as_secs_f64();
        let ms = |quantile| self.latency.value_at_quantile(quantile) as f64 / 1e3;
        [self.latency.len() as f64 / seconds, ms(0.5), ms(0.99)]
    }
}

/// Runs the members until one of them fails, or has received the last delivery of the group.
pub(crate) async fn run_members(
    members: impl Iterator<Item = impl Future<Output = anyhow::Result<()>>>,
    seconds: f64,
) -> anyhow::Result<()> {
    let mut members: FuturesUnordered<_> = members.collect();
    let limit = WARMUP + Duration::from_secs_f64(seconds) + GRACE;
    let first = tokio::time::timeout(limit, members.next()).await;
    first.ok().flatten().context("deliveries are missing")?
}
