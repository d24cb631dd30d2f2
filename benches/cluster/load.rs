//! Loads: the traffic of pairs of users or of one group, which all compared servers get alike.

use std::time::{Duration, Instant};

use rand::distr::{Alphanumeric, SampleString};

/// Duration of sending before the measurement, as in the load example.
pub(crate) const WARMUP: Duration = Duration::from_secs(1);
/// Maximum wait for late messages after the measurement, as in the load example.
pub(crate) const GRACE: Duration = Duration::from_secs(15);
/// Time for which an acknowledgement waits for further deliveries, as in `rookery_client`.
pub(crate) const ACK_WAIT: Duration = Duration::from_millis(20);

/// Senders who each write to one receiver or group, at fixed times or in a closed loop.
#[derive(Clone, Copy)]
pub(crate) struct Load {
    pub(crate) name: &'static str,
    pub(crate) pairs: usize,
    /// Number of members if one sender writes to a group, including the sender. `None` for pairs.
    pub(crate) group: Option<usize>,
    /// Number of unanswered messages of each sender, in a closed loop.
    pub(crate) outstanding: usize,
    body_bytes: usize,
    /// Messages per second of all senders together. `None` for a closed loop.
    pub(crate) rate: Option<u32>,
}

/// Kind of the compared loads.
#[derive(Clone, Copy, PartialEq, clap::ValueEnum)]
pub(crate) enum Chats {
    /// Throughput and latency of direct messages.
    Pairs,
    /// Throughput of one sender in groups of 10 and 100.
    Groups,
}

impl Load {
    /// Many people, each with one short encrypted text.
    pub(crate) const EVERYDAY: Self = Self {
        name: "the everyday load",
        pairs: 400,
        group: None,
        outstanding: 1,
        body_bytes: 572,
        rate: None,
    };
    /// Few programs, each with several clear texts.
    pub(crate) const BURSTS: Self = Self {
        name: "50 × 8",
        pairs: 50,
        group: None,
        outstanding: 8,
        body_bytes: 160,
        rate: None,
    };
    pub(crate) const ALL: [Self; 2] = [Self::EVERYDAY, Self::BURSTS];
    /// Loads for other servers. Only fixed rates give comparable latencies: in a closed loop, the
    /// wait is the number of unanswered messages divided by the throughput.
    pub(crate) const COMPARED: [Self; 6] = [
        Self::EVERYDAY,
        Self::BURSTS,
        Self { name: "100 msg/s", pairs: 50, rate: Some(100), ..Self::EVERYDAY },
        Self { name: "500 msg/s", pairs: 50, rate: Some(500), ..Self::EVERYDAY },
        Self { name: "a group of 10", pairs: 0, group: Some(10), outstanding: 8, ..Self::EVERYDAY },
        Self {
            name: "a group of 100",
            pairs: 0,
            group: Some(100),
            outstanding: 8,
            ..Self::EVERYDAY
        },
    ];

    pub(crate) fn chats(self) -> Chats {
        if self.group.is_some() { Chats::Groups } else { Chats::Pairs }
    }

    /// Returns the due time of a pair's message, counted from 1, or `None` in a closed loop. The
    /// pairs take turns, as in the load example.
    pub(crate) fn due(self, opened: Instant, pair: usize, number: usize) -> Option<Instant> {
        let earlier = number.checked_sub(1)? * self.pairs + pair;
        Some(opened + Duration::from_secs(earlier as u64) / self.rate?)
    }

    /// Returns the arguments of the load example.
    pub(crate) fn arguments(self, seconds: f64) -> String {
        let Self { pairs, outstanding, body_bytes, .. } = self;
        let rate = self.rate.map(|rate| format!(" --rate {rate}")).unwrap_or_default();
        let users = match self.group {
            Some(members) => format!("--group {members}"),
            None => format!("--pairs {pairs}"),
        };
        format!(
            "{users} --outstanding {outstanding} --body-bytes {body_bytes} --warmup 1 \
             --seconds {seconds}{rate}"
        )
    }

    /// Returns a body as in the load example: a number, a colon, and random letters.
    pub(crate) fn body(self, number: usize) -> String {
        let mut body = format!("{number}:");
        let padding = self.body_bytes - body.len();
        Alphanumeric.append_string(&mut rand::rng(), &mut body, padding);
        body
    }
}
