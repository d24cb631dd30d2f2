//! Limits: simultaneous transfers of the node, and uploads of each user.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use actors::clock;
use actors::ids::UserId;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::config;
use crate::rest::{Code, Problem};

/// Time after which the uploads of a user are forgotten.
const DAY: Duration = Duration::from_secs(86_400);
/// Number of known users at which those without recent uploads are removed.
const KNOWN_MAX: usize = 10_000;

/// Limits of one node.
pub(crate) struct Limits {
    transfers: Arc<Semaphore>,
    transfers_max: usize,
    users: Mutex<HashMap<UserId, Usage>>,
    uploads_max: u32,
    bytes_per_day: u64,
}

/// Uploads of one user.
struct Usage {
    /// Number of uploads in progress.
    uploads: u32,
    /// Uploaded bytes. Decreases continuously, by the daily limit in a day.
    bytes: u64,
    /// Time of the last decrease.
    at: Instant,
}

/// Permission for one transfer, until it is dropped.
pub(crate) struct Transfer {
    _slot: OwnedSemaphorePermit,
}

/// Permission for one upload, until it is dropped.
pub(crate) struct Upload {
    limits: Arc<Limits>,
    user: UserId,
    _transfer: Transfer,
}

impl Limits {
    /// Takes the limits from the configuration.
    pub(crate) fn new(settings: &config::Media) -> Arc<Self> {
        Arc::new(Self {
            transfers: Arc::new(Semaphore::new(settings.transfers_max as usize)),
            transfers_max: settings.transfers_max as usize,
            users: Mutex::default(),
            uploads_max: settings.uploads_per_user,
            bytes_per_day: settings.user_bytes_per_day,
        })
    }

    /// Returns whether any transfer is in progress.
    pub(crate) fn has_transfers(&self) -> bool {
        self.transfers.available_permits() < self.transfers_max
    }

    /// Begins a transfer.
    pub(crate) fn transfer(&self) -> Result<Transfer, Problem> {
        let slot = self.transfers.clone().try_acquire_owned().map_err(|_| {
            let detail = "the node has its maximum number of transfers; try again in a second";
            Problem::new(Code::Unavailable, detail).after(Duration::from_secs(1))
        })?;
        metrics::gauge!("rookery_media_transfers").increment(1.0);
        Ok(Transfer { _slot: slot })
    }

    /// Begins an upload of up to `bytes` bytes.
    pub(crate) fn upload(self: &Arc<Self>, user: &UserId, bytes: u64) -> Result<Upload, Problem> {
        let transfer = self.transfer()?;
        let now = clock::monotonic();
        let mut users = self.users();
        if users.len() >= KNOWN_MAX {
            users.retain(|_, usage| {
                usage.uploads > 0 || now.saturating_duration_since(usage.at) < DAY
            });
        }
        let usage =
            users.entry(user.clone()).or_insert_with(|| Usage { uploads: 0, bytes: 0, at: now });
        usage.decrease(now, self.bytes_per_day);
        if usage.uploads >= self.uploads_max {
            let detail = "too many simultaneous uploads of this user; wait until one has ended";
            return Err(Problem::new(Code::RateLimited, detail).after(Duration::from_secs(1)));
        }
        let excess = usage.bytes.saturating_add(bytes).saturating_sub(self.bytes_per_day);
        if excess > 0 {
            let detail = "this user has uploaded the maximum size per day; try again later";
            let wait = self.time_for(excess);
            return Err(Problem::new(Code::RateLimited, detail).after(wait));
        }
        usage.uploads += 1;
        Ok(Upload { limits: Arc::clone(self), user: user.clone(), _transfer: transfer })
    }

    /// Returns the time in which this many uploaded bytes are forgotten.
    fn time_for(&self, bytes: u64) -> Duration {
        let seconds =
            u128::from(bytes) * u128::from(DAY.as_secs()) / u128::from(self.bytes_per_day);
        Duration::from_secs(
            u64::try_from(seconds).unwrap_or(u64::MAX).saturating_add(1).min(DAY.as_secs()),
        )
    }

    fn users(&self) -> MutexGuard<'_, HashMap<UserId, Usage>> {
        self.users.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Transfer {
    fn drop(&mut self) {
        metrics::gauge!("rookery_media_transfers").decrement(1.0);
    }
}

impl Usage {
    fn decrease(&mut self, now: Instant, bytes_per_day: u64) {
        let passed = now.saturating_duration_since(self.at).as_millis();
        let forgotten = passed * u128::from(bytes_per_day) / DAY.as_millis();
        // Shorter times would be rounded down to nothing.
        if forgotten > 0 {
            self.bytes = self.bytes.saturating_sub(u64::try_from(forgotten).unwrap_or(u64::MAX));
            self.at = now;
        }
    }
}

impl Upload {
    /// Counts received bytes.
    pub(crate) fn count(&self, bytes: u64) {
        if let Some(usage) = self.limits.users().get_mut(&self.user) {
            usage.bytes = usage.bytes.saturating_add(bytes);
        }
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        if let Some(usage) = self.limits.users().get_mut(&self.user) {
            usage.uploads = usage.uploads.saturating_sub(1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limits() -> Arc<Limits> {
        Limits::new(&config::Media {
            uploads_per_user: 2,
            transfers_max: 3,
            user_bytes_per_day: 1_000,
            ..config::Media::default()
        })
    }

    fn user(name: &str) -> UserId {
        UserId::parse(name).unwrap()
    }

    #[test]
    fn uploads_of_one_user_and_of_all_are_limited() {
        let (limits, alice, bob) = (limits(), user("alice"), user("bob"));
        let first = limits.upload(&alice, 1).unwrap();
        let _second = limits.upload(&alice, 1).unwrap();
        assert!(limits.upload(&alice, 1).is_err(), "a third upload of alice");
        let _other = limits.upload(&bob, 1).unwrap();
        assert!(limits.upload(&bob, 1).is_err(), "a fourth transfer");
        drop(first);
        limits.upload(&alice, 1).unwrap();
    }

    #[test]
    fn the_bytes_of_a_day_are_limited_and_return() {
        let (limits, alice) = (limits(), user("alice"));
        limits.upload(&alice, 1_000).unwrap().count(900);
        assert!(limits.upload(&alice, 101).is_err());
        limits.upload(&alice, 100).unwrap();
        let mut usage = Usage { uploads: 0, bytes: 900, at: clock::monotonic() };
        usage.decrease(usage.at + DAY / 2, 1_000);
        assert_eq!(usage.bytes, 400);
        assert!(limits.upload(&user("bob"), 1_001).is_err(), "larger than the limit of a day");
    }
}
