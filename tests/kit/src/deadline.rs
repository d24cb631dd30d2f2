//! Deadline: the one time limit of all tests, and waits for conditions.

use std::time::Duration;

pub use testbase::PATIENCE;

/// Waits until `condition` returns `Some`. Panics with `what` after the timeout.
pub async fn eventually<T, F>(what: &str, mut condition: impl FnMut() -> F) -> T
where
    F: Future<Output = Option<T>>,
{
    let poll = async {
        let mut pause = tokio::time::interval(Duration::from_millis(20));
        loop {
            pause.tick().await;
            if let Some(found) = condition().await {
                return found;
            }
        }
    };
    let found = tokio::time::timeout(PATIENCE, poll).await;
    found.unwrap_or_else(|_| panic!("timeout after {} s: {what}", PATIENCE.as_secs()))
}
