//! Worker runtime: the event loop of one shard worker, with a rate limit for its wake-ups.
//!
//! A single worker passes its messages between tasks of one thread. With several workers, most
//! messages cross threads. Each would wake a thread for a few microseconds of work, and batches
//! would stay small. So a worker that often runs out of work pauses before it looks for more, like
//! interrupt moderation in a network card. Neither an idle nor a saturated worker pauses.

use std::io;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::runtime::{Builder, Runtime};

use crate::clock;
use crate::rate_limit::charge;

/// Minimum mean time between the wake-ups of one of several workers, and so its longest pause.
const WAKE_EVERY: Duration = Duration::from_micros(500);
/// Number of wake-ups above that rate which cause no pause. Enough for a few messages.
const BURST: u32 = 32;

/// Builds the runtime for one of a node's `workers`.
pub(super) fn build(workers: usize) -> io::Result<Runtime> {
    let mut builder = Builder::new_current_thread();
    if workers > 1 {
        let (started, free_at) = (clock::monotonic(), Mutex::new(Duration::ZERO));
        builder.on_thread_park(move || {
            let now = clock::monotonic().saturating_duration_since(started);
            let mut free_at = free_at.lock().unwrap_or_else(PoisonError::into_inner);
            let (next, pause) = charge(*free_at, now, WAKE_EVERY, WAKE_EVERY * BURST);
            *free_at = next;
            clock::pause(pause);
        });
    }
    builder.enable_all().build()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wake_ups_of_one_of_several_workers_are_limited() {
        let (started, runtime) = (clock::monotonic(), build(4).unwrap());
        runtime.block_on(async {
            for _ in 0..10 * BURST {
                tokio::task::spawn_blocking(|| ()).await.unwrap();
            }
        });
        let periods = (clock::monotonic() - started).as_nanos() / WAKE_EVERY.as_nanos();
        let wake_ups = runtime.metrics().worker_park_count(0);
        assert!(u128::from(wake_ups) <= periods + u128::from(BURST), "{wake_ups} in {periods}");
    }
}
