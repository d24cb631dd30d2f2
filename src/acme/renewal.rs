//! Renewal: follows the record of one name, and carries out the steps of the rules.

use std::io::ErrorKind;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use actors::ids::Timestamp;
use actors::message::Refusal;
use rustls::ServerConfig;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::Status;
use super::authority::{Authority, Failed};
use super::cache::Cache;
use super::certificate::Certificate;
use super::challenge::Responder;
use super::rules::{self, Cause, Claim, Issued, Record, Step, Trigger};
use super::store::Store;

/// Longest time between two reads of the record.
const READ_EVERY: Duration = Duration::from_secs(10);
/// The same during the order of another node, and while the cluster refuses a request.
const READ_SOON: Duration = Duration::from_millis(500);

/// Certificate for one name.
pub(super) struct Renewal {
    name: String,
    cache: Cache,
    retry: Notify,
    responder: Responder,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    certificate: Option<Certificate>,
    /// Whether the cache has `certificate`.
    is_cached: bool,
    /// Whether the name does not lead to this node, so that an order would fail.
    is_suspended: bool,
    next_order: Option<Timestamp>,
    error: Option<String>,
    cause: Cause,
}

impl Renewal {
    /// Begins with the cached certificate, if there is one.
    pub(super) fn open(name: String, data: &Path) -> Self {
        let cache = Cache::new(data, &name);
        let cached = match cache.read() {
            Ok(pem) => Certificate::parse(&name, pem).map(Some).map_err(|error| error.to_string()),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error.to_string()),
        };
        let certificate = cached.unwrap_or_else(|error| {
            tracing::warn!(name, error, "cached certificate ignored");
            None
        });
        let state = State { is_cached: certificate.is_some(), certificate, ..State::default() };
        Self {
            name,
            cache,
            retry: Notify::new(),
            responder: Responder::default(),
            state: Mutex::new(state),
        }
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    /// Returns the settings for a new connection. `None` before the first certificate.
    pub(super) fn server(&self) -> Option<Arc<ServerConfig>> {
        self.state().certificate.as_ref().map(|certificate| Arc::clone(&certificate.server))
    }

    /// Returns the settings for a connection of the authority.
    pub(super) async fn challenge(&self, store: &Store) -> Option<Arc<ServerConfig>> {
        self.responder.answer(store, &self.name).await
    }

    pub(super) fn status(&self) -> Status {
        let state = self.state();
        Status {
            name: self.name.clone(),
            end: state.certificate.as_ref().map(|certificate| certificate.end),
            start: state.certificate.as_ref().map(|certificate| certificate.start),
            next_order: state.next_order,
            cause: state.cause,
            error: state.error.clone(),
        }
    }

    pub(super) fn is_suspended(&self) -> bool {
        self.state().is_suspended
    }

    /// Suspends the orders, or resumes them without the pause after a failure.
    pub(super) fn set_suspended(&self, is_suspended: bool) {
        if std::mem::replace(&mut self.state().is_suspended, is_suspended) && !is_suspended {
            self.retry_now();
        }
    }

    pub(super) fn retry_now(&self) {
        self.retry.notify_one();
    }

    /// Keeps the certificate current. Never returns.
    pub(super) async fn run(&self, store: &Store, authority: &Authority) {
        let mut trigger = Trigger::Timer;
        loop {
            let pause = self.step(store, authority, trigger).await.unwrap_or_else(|refusal| {
                self.note_refusal(store, refusal);
                READ_SOON
            });
            if timeout(pause, self.retry.notified()).await.is_ok() {
                trigger = Trigger::Operator(store.router.agreed());
            }
        }
    }

    /// Reads the record and acts on it. Returns the time until the next read.
    async fn step(
        &self,
        store: &Store,
        authority: &Authority,
        trigger: Trigger,
    ) -> Result<Duration, Refusal> {
        if self.is_suspended() {
            return Ok(READ_EVERY);
        }
        let (version, mut record) = store.read(&self.name).await?;
        let router = &store.router;
        let (me, now) = (router.me(), router.agreed());
        let used_until = self.status().end;
        if let Some(issued) = record.certificate.as_ref().filter(|it| it.replaces(used_until, now))
        {
            self.install(&issued.pem).await;
        }
        let step = record.step(now, trigger, |node| node != me && router.is_up(node));
        self.note_record(&record, step);
        match step {
            Step::WaitUntil(due) => return Ok(due.since(now).min(READ_EVERY)),
            Step::Follow => return Ok(READ_SOON),
            Step::Abandon(node) => {
                let reason =
                    format!("node {} has not completed its order", router.map().name(node));
                record.fail(now, Cause::Other, &reason, Duration::ZERO);
                store.write(&self.name, version, &record).await?;
                tracing::warn!(name = self.name, reason, "certificate order abandoned");
            }
            Step::Order => {
                record.claim = Some(Claim { node: me, since: now, challenge: None });
                store.write(&self.name, version, &record).await?;
                self.order(store, authority).await?;
            }
        }
        Ok(Duration::ZERO)
    }

    /// Orders a certificate, and records the result.
    async fn order(&self, store: &Store, authority: &Authority) -> Result<(), Refusal> {
        let name = self.name();
        tracing::info!(name, directory = authority.directory(), "certificate order begun");
        let result = authority.order(store, name).await;
        let now = store.router.agreed();
        match result {
            Ok(Certificate { pem, start, end, .. }) => {
                self.share(store, Issued { pem, start, end, received: now }).await
            }
            Err(Failed { error, cause, retry_after }) => {
                let reason = error.to_string();
                tracing::error!(name, reason, "certificate order failed");
                store
                    .change_claimed(name, |record| record.fail(now, cause, &reason, retry_after))
                    .await
            }
        }
    }

    /// Writes a new certificate into the record. Authorities issue few certificates for a name, so
    /// this waits for a majority without a limit, and needs no claim.
    async fn share(&self, store: &Store, issued: Issued) -> Result<(), Refusal> {
        loop {
            let write = async {
                let (version, mut record) = store.read(&self.name).await?;
                record.succeed(issued.clone());
                store.write(&self.name, version, &record).await
            };
            match write.await {
                Err(Refusal::Conflict | Refusal::Unavailable | Refusal::Overloaded) => {}
                ended => return ended,
            }
            self.install(&issued.pem).await;
            sleep(READ_SOON).await;
        }
    }

    /// Caches a certificate, and uses it for new connections.
    async fn install(&self, pem: &str) {
        let name = self.name();
        let is_new = self.state().certificate.as_ref().is_none_or(|used| used.pem != pem);
        if !is_new && self.state().is_cached {
            return;
        }
        let certificate = match Certificate::parse(name, pem.to_owned()) {
            Ok(certificate) => certificate,
            Err(error) => return tracing::error!(name, %error, "shared certificate ignored"),
        };
        let cached = self.cache.write(pem.to_owned()).await;
        if is_new {
            tracing::info!(name, "new connections use the new certificate");
            if let Err(error) = &cached {
                tracing::warn!(name, %error, "certificate not cached; trying again");
            }
        }
        let mut state = self.state();
        (state.certificate, state.is_cached) = (Some(certificate), cached.is_ok());
    }

    fn note_record(&self, record: &Record, step: Step) {
        let mut state = self.state();
        state.error = record.failure.as_ref().map(|failure| failure.reason.clone());
        state.cause = record.failure.as_ref().map(|failure| failure.cause).unwrap_or_default();
        state.next_order = if let Step::WaitUntil(due) = step { Some(due) } else { None };
    }

    /// Shows a refusal of the cluster in the status, if it delays an order.
    fn note_refusal(&self, store: &Store, refusal: Refusal) {
        // Another node has written first.
        if refusal == Refusal::Conflict {
            return;
        }
        let reason = "shard 0 is unavailable; start a majority of the nodes";
        let (now, mut state) = (store.router.agreed(), self.state());
        let is_due = |used: &Certificate| rules::renewal_time(used.start, used.end) <= now;
        if state.certificate.as_ref().is_none_or(is_due) && state.error.as_deref() != Some(reason) {
            tracing::warn!(name = self.name, reason, "certificate order delayed");
            (state.error, state.next_order) = (Some(reason.to_owned()), None);
            state.cause = Cause::Other;
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
