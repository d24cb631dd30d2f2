//! Deadline: the one time limit of all tests, and waits for conditions.

use std::time::Duration;

pub use testbase::PATIENCE;
use tokio::time::Instant;

/// Range of the pause after each probe. It grows with the wait, because a probe can start a process.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_millis(250);

/// Waits until `condition` returns `Some`. Panics with `what` after the timeout.
pub async fn eventually<T, F>(what: &str, condition: impl FnMut() -> F) -> T
where
    F: Future<Output = Option<T>>,
{
    probe(what, condition, |waited| (waited / 8).clamp(PAUSE_MIN, PAUSE_MAX)).await
}

/// Like [`eventually`], but repeats `condition` at once, for example to reach a rate limit.
pub async fn without_pause<T, F>(what: &str, condition: impl FnMut() -> F) -> T
where
    F: Future<Output = Option<T>>,
{
    probe(what, condition, |_| Duration::ZERO).await
}

async fn probe<T, F>(
    what: &str,
    mut condition: impl FnMut() -> F,
    pause: fn(Duration) -> Duration,
) -> T
where
    F: Future<Output = Option<T>>,
{
    let start = Instant::now();
    let poll = async {
        loop {
            if let Some(found) = condition().await {
                return found;
            }
            tokio::time::sleep(pause(start.elapsed())).await;
        }
    };
    let found = tokio::time::timeout(PATIENCE, poll).await;
    found.unwrap_or_else(|_| panic!("timeout after {} s: {what}", PATIENCE.as_secs()))
}
