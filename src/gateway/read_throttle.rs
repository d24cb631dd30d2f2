//! Read throttle: reads a socket more slowly while its account exceeds a rate or its pace.
//!
//! A refusal would cost processor time, too. A pause only lets TCP hold the client back.

use std::pin::Pin;
use std::time::Duration;

use tokio::time::{Sleep, sleep};

/// Traffic that is charged to the account at once, so that few frames need the common lock.
const BATCH: Traffic = Traffic { weight: 160, bytes: 16 << 10 };

/// Received frames.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Traffic {
    /// Number, in tenths of a frame.
    pub(super) weight: u32,
    pub(super) bytes: u32,
}

/// Throttle of one socket.
pub(super) struct ReadThrottle {
    uncharged: Traffic,
    pause: Option<Pin<Box<Sleep>>>,
}

impl ReadThrottle {
    /// The login costs a whole batch, so that a reconnect avoids no pause.
    pub(super) const fn new() -> Self {
        Self { uncharged: BATCH, pause: None }
    }

    /// Counts a frame. `charge` returns the pause that the account has earned.
    pub(super) fn count(&mut self, frame: Traffic, charge: impl FnOnce(Traffic) -> Duration) {
        self.uncharged.weight += frame.weight;
        self.uncharged.bytes += frame.bytes;
        if self.uncharged.weight >= BATCH.weight || self.uncharged.bytes >= BATCH.bytes {
            let wait = charge(std::mem::take(&mut self.uncharged));
            self.pause_for(wait);
        }
    }

    /// Pauses for at least this time.
    pub(super) fn pause_for(&mut self, wait: Duration) {
        if !wait.is_zero() {
            metrics::counter!("rookery_socket_pauses_total").increment(1);
            let both = self.pause.take().into_iter().chain([Box::pin(sleep(wait))]);
            self.pause = both.max_by_key(|pause| pause.deadline());
        }
    }

    /// Reads after the present pause. A cancelled call keeps the rest of the pause.
    pub(super) async fn after_pause<T>(&mut self, read: impl Future<Output = T>) -> T {
        if let Some(pause) = &mut self.pause {
            pause.await;
            self.pause = None;
        }
        read.await
    }

    pub(super) const fn is_paused(&self) -> bool {
        self.pause.is_some()
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn nothing_is_read_during_a_pause() {
        let mut throttle = ReadThrottle::new();
        throttle.count(Traffic::default(), |_| Duration::from_millis(1));
        assert!(throttle.is_paused(), "the login is charged");
        throttle.after_pause(async {}).await;
        throttle.count(Traffic { weight: 10, bytes: 100 }, |_| panic!("less than a batch"));
        assert!(!throttle.is_paused());
        throttle.count(BATCH, |_| Duration::from_secs(3_600));
        assert_eq!(throttle.after_pause(async {}).now_or_never(), None);
        assert!(throttle.is_paused());
    }
}
