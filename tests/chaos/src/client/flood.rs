//! Flood: the large messages and the stalling send queue of a device during an overload.

use std::collections::VecDeque;
use std::hash::{DefaultHasher, Hasher};
use std::time::Duration;

use serde_json::Value;
use testbase::rng::SimRng;
use tokio::time::Instant;

/// Size of a body. Bodies of this size make up most of the journal.
pub(crate) const BODY_BYTES: usize = 6_000;
/// Maximum number of unanswered messages of a device.
pub(super) const WINDOW: usize = 80;
/// Minimum time between two new messages of a device.
pub(super) const PAUSE: Duration = Duration::from_millis(80);
/// Average number of new messages between two stalls of the send queue.
const STALL_EVERY: usize = 30;
/// Maximum duration of a stall, in milliseconds.
const STALL_MAX_MS: u64 = 8_000;

/// New messages of all devices.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Traffic {
    /// Short messages and group changes at the rate of the run.
    Usual,
    /// Only retries.
    Paused,
    /// Only the large messages of the flooding devices.
    Flood,
}

/// `send` frames on their way to the socket. Pongs and acknowledgements overtake a stalled queue,
/// so a node cannot tell from a pong that it has all earlier messages.
#[derive(Default)]
pub(super) struct SendQueue {
    frames: VecDeque<Value>,
    stalled_until: Option<Instant>,
}

impl SendQueue {
    pub(super) fn stall_sometimes(&mut self, rng: &mut SimRng) {
        if self.stalled_until.is_none() && rng.below(STALL_EVERY) == 0 {
            let stall = Duration::from_millis(rng.between(1, STALL_MAX_MS));
            self.stalled_until = Some(Instant::now() + stall);
        }
    }

    pub(super) fn push(&mut self, frame: Value) {
        self.frames.push_back(frame);
    }

    pub(super) fn pop(&mut self) -> Option<Value> {
        self.stalled_until.take_if(|until| *until <= Instant::now());
        if self.stalled_until.is_some() { None } else { self.frames.pop_front() }
    }
}

/// Returns random characters, so that compression cannot hide a second copy of a body.
pub(super) fn filling(rng: &mut SimRng) -> String {
    // Each byte is one of the 32 characters from `^` to `}`, which need no escape in JSON.
    let (mask, first) = (u64::from_le_bytes([31; 8]), u64::from_le_bytes([b'^'; 8]));
    let words = (0..BODY_BYTES / 8).map(|_| ((rng.next() & mask) + first).to_le_bytes());
    String::from_utf8(words.collect::<Vec<_>>().into_flattened()).expect("ASCII characters")
}

/// Returns a body for the history. A hash replaces the filling of a large one.
pub(super) fn recorded(body: &str) -> String {
    match body.split_once(' ') {
        Some((cid, filling)) if filling.len() >= BODY_BYTES => {
            let mut hasher = DefaultHasher::new();
            hasher.write(filling.as_bytes());
            format!("{cid} {:x}", hasher.finish())
        }
        _ => body.to_owned(),
    }
}
