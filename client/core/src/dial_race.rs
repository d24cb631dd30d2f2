//! Dial race: tries nodes one after the other, without waiting for the timeout of a silent one.
//!
//! Source: RFC 8305, "Happy Eyeballs".

use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt};

use super::dial::{Dial, DialError, Socket};

/// Time that the first attempt has for itself. It doubles for each further one.
const HEAD_START: Duration = Duration::from_secs(1);

/// Running race. Dropping it ends all attempts.
pub(super) type Race = BoxFuture<'static, Result<Winner, DialError>>;

/// Reaction to the failure of all attempts so far.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AfterFailure {
    /// End the race, because the caller has a backoff.
    GiveUp,
    /// Try the next node at once.
    GoOn,
}

/// First socket that has opened.
pub(super) struct Winner {
    pub(super) socket: Socket,
    pub(super) url: String,
    pub(super) token: String,
    /// Addresses that were tried earlier, and have not answered.
    pub(super) silent: Vec<String>,
}

/// Starts a race. It fails with the error of `first`.
pub(super) fn start(first: Dial, others: Vec<String>, after: AfterFailure) -> Race {
    Box::pin(async move {
        let attempt = |url: String| {
            let dial = Dial { url: url.clone(), ..first.clone() };
            async move { (url, dial.open().await) }
        };
        let (mut running, mut tried) = (FuturesUnordered::new(), vec![first.url.clone()]);
        running.push(attempt(first.url.clone()));
        let (mut others, mut head_start, mut error) = (others.into_iter(), HEAD_START, None);
        loop {
            match tokio::time::timeout(head_start, running.next()).await {
                Ok(Some((url, Ok((socket, token))))) => {
                    let silent = tried.into_iter().take_while(|other| *other != url).collect();
                    return Ok(Winner { socket, url, token, silent });
                }
                Ok(Some((url, Err(failed)))) => {
                    tried.retain(|other| *other != url);
                    let is_last = after == AfterFailure::GiveUp || others.len() == 0;
                    let failed = error.take().filter(|_| url != first.url).unwrap_or(failed);
                    if running.is_empty() && is_last {
                        return Err(failed);
                    }
                    error = Some(failed);
                }
                Ok(None) | Err(_) => head_start = head_start.saturating_mul(2),
            }
            if let Some(url) = others.next() {
                tried.push(url.clone());
                running.push(attempt(url));
            }
        }
    })
}
