//! Lock: lets one command at a time write to a bucket, also one without conditional writes.
//!
//! A command writes an object of its own, and then lists all such objects. Of two commands, at least
//! one sees the other, and gives way. The holder renews its object. Only the clock of the bucket
//! decides whether one is stale. The holder stops writing so much earlier that no request of it can
//! still be on its way.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::Poll;
use std::time::{Duration, Instant};

use actors::clock;
use actors::ids::Timestamp;
use rand::Rng as _;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::objects::Objects;
use super::retry::ATTEMPT_WITHIN;
use super::{is_own_name, random_name};
use crate::cli::{Failure, Outcome};

pub(super) const FOLDER: &str = "locks";
const RENEW_EVERY: Duration = Duration::from_secs(10);
/// Time after the start of a renewal in which the holder may begin requests.
const VALID_FOR: Duration = Duration::from_secs(60);
/// Age from which other commands delete a lock.
const STALE_AFTER: Duration =
    Duration::from_secs(VALID_FOR.as_secs() + ATTEMPT_WITHIN.as_secs() + 20);
/// Time for a renewal, and for the deletion of a lock that would become stale anyway.
const CHANGE_WITHIN: Duration = Duration::from_secs(15);
/// Number of attempts. Two commands can give way to each other.
const ATTEMPTS: usize = 3;

/// Held lock, with the only way to change the bucket.
pub(super) struct Lock {
    objects: Objects,
    name: String,
    renewed: Arc<Mutex<Moment>>,
    renewal: JoinHandle<()>,
}

/// Moment by both clocks: the monotonic one stands still while the machine sleeps.
#[derive(Clone, Copy)]
struct Moment(Instant, Timestamp);

impl Moment {
    fn now() -> Self {
        Self(clock::monotonic(), clock::wall())
    }

    fn is_recent(self) -> bool {
        clock::monotonic() < self.0 + VALID_FOR && clock::wall().since(self.1) < VALID_FOR
    }
}

impl Lock {
    /// Takes the lock. Returns `None` if another command has it.
    pub(super) async fn take(objects: &Objects) -> Result<Option<Self>, Failure> {
        for _ in 0..ATTEMPTS {
            let own = random_name();
            let name = format!("{FOLDER}/{own}");
            let began = create(objects, &name).await?;
            let renewed = Arc::new(Mutex::new(began));
            let renewal = tokio::spawn(renew(objects.clone(), name.clone(), Arc::clone(&renewed)));
            let lock = Self { objects: objects.clone(), name, renewed, renewal };
            let is_alone = lock.is_alone(&own).await;
            if matches!(is_alone, Ok(true)) {
                return Ok(Some(lock));
            }
            lock.release().await;
            is_alone?;
            let pause = Duration::from_millis(rand::rng().random_range(100..700));
            sleep(pause).await;
        }
        Ok(None)
    }

    async fn is_alone(&self, own: &str) -> Result<bool, Failure> {
        let mut all = self.objects.list(FOLDER).await?;
        let unlisted = || {
            Failure::new(format!(
                "{} does not list a new object at once; use another service",
                self.objects.url
            ))
        };
        let now = all.remove(own).ok_or_else(unlisted)?.last_modified;
        for (name, other) in all.into_iter().filter(|(name, _)| is_own_name(name)) {
            if !(now - other.last_modified).to_std().is_ok_and(|age| age > STALE_AFTER) {
                return Ok(false);
            }
            let _stays_stale =
                timeout(CHANGE_WITHIN, self.delete(&format!("{FOLDER}/{name}"))).await;
        }
        Ok(true)
    }

    pub(super) async fn put(&self, name: &str, bytes: Vec<u8>) -> Outcome {
        self.while_valid(self.objects.put(name, bytes)).await
    }

    /// Encrypts a piece, and stores it.
    pub(super) async fn put_piece(&self, name: &str, content: &[u8]) -> Outcome {
        self.put(name, self.objects.cipher.seal(name, content)).await
    }

    pub(super) async fn delete(&self, name: &str) -> Outcome {
        self.while_valid(self.objects.delete(name)).await
    }

    /// Returns whether the bucket has taken no renewal for so long that another command may have written.
    pub(super) fn has_lapsed(&self) -> bool {
        !self.renewed.lock().unwrap_or_else(PoisonError::into_inner).is_recent()
    }

    pub(super) async fn release(self) {
        let url = self.objects.url.clone();
        if !matches!(timeout(CHANGE_WITHIN, self.release_patiently()).await, Ok(Ok(()))) {
            eprintln!("warning: {url} stays locked for {} s", STALE_AFTER.as_secs());
        }
    }

    /// Waits until the bucket has deleted the lock.
    pub(super) async fn release_patiently(mut self) -> Outcome {
        self.renewal.abort();
        let _aborted = (&mut self.renewal).await;
        self.objects.delete(&self.name).await
    }

    /// Runs a request. Checks the lock before each of its steps, and so before each repetition.
    async fn while_valid(&self, request: impl Future<Output = Outcome>) -> Outcome {
        let mut request = pin!(request);
        poll_fn(|context| match self.has_lapsed() {
            false => request.as_mut().poll(context),
            true => Poll::Ready(Err(Failure::new(format!(
                "the lock of {} was not renewed in time; repeat the backup",
                self.objects.url
            )))),
        })
        .await
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        self.renewal.abort();
    }
}

/// Writes a lock, and returns a moment before that.
async fn write(objects: &Objects, name: &str) -> Result<Moment, Failure> {
    let began = Moment::now();
    objects.put(name, b"lock".to_vec()).await.map(|()| began)
}

/// Writes a new lock. After a long wait, it writes the lock again.
async fn create(objects: &Objects, name: &str) -> Result<Moment, Failure> {
    let began = write(objects, name).await?;
    if clock::monotonic() < began.0 + RENEW_EVERY { Ok(began) } else { write(objects, name).await }
}

/// Renews a lock until it has once been invalid: another command may have had it since.
async fn renew(objects: Objects, name: String, renewed: Arc<Mutex<Moment>>) {
    let last = || renewed.lock().unwrap_or_else(PoisonError::into_inner);
    loop {
        sleep(RENEW_EVERY).await;
        if !last().is_recent() {
            return;
        }
        if let Ok(Ok(began)) = timeout(CHANGE_WITHIN, write(&objects, &name)).await
            && last().is_recent()
        {
            *last() = began;
        }
    }
}
