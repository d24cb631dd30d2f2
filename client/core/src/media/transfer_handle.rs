//! Transfer handle: handle of an upload or download that runs in the background.

use std::future::Future;
use std::sync::Arc;

use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::MediaError;

/// Part of a transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    /// The file is compressed, encrypted and hashed on this device.
    Preparing,
    /// The encrypted file moves to or from a node.
    Moving,
}

/// Progress of a transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Status {
    /// Part of the transfer. Each has its own `done` and `total`.
    pub phase: Phase,
    /// Finished bytes. Can decrease after a lost connection.
    pub done: u64,
    /// Number of all bytes.
    pub total: u64,
}

/// Running upload or download. Dropping it cancels the transfer.
#[derive(Debug)]
#[must_use = "dropping a transfer cancels it"]
pub struct Transfer<T> {
    status: watch::Receiver<Status>,
    task: JoinHandle<Result<T, MediaError>>,
}

impl<T> Transfer<T> {
    /// Waits for progress. `None` after the end of the transfer.
    pub async fn progress(&mut self) -> Option<Status> {
        self.status.changed().await.ok()?;
        Some(*self.status.borrow_and_update())
    }

    /// Waits for the end of the transfer. Returns its result.
    ///
    /// # Errors
    /// [`MediaError`] lists the errors.
    pub async fn finish(self) -> Result<T, MediaError> {
        // Dropping the receiver would cancel the transfer.
        let Self { status: _status, task } = self;
        task.await.unwrap_or(Err(MediaError::Cancelled))
    }

    /// Stops the transfer, and waits until a node has deleted an incomplete upload.
    pub async fn cancel(self) {
        drop(self.status);
        let _ = self.task.await;
    }
}

/// Reports progress to a [`Transfer`], and notices its cancellation.
#[derive(Debug, Clone)]
pub(super) struct Reporter(Arc<watch::Sender<Status>>);

impl Reporter {
    pub(super) fn report(&self, phase: Phase, done: u64, total: u64) {
        self.0.send_replace(Status { phase, done, total });
    }

    /// Waits until the application has cancelled the transfer.
    pub(super) async fn cancelled(&self) {
        self.0.closed().await;
    }

    pub(super) fn is_cancelled(&self) -> bool {
        self.0.is_closed()
    }
}

/// Runs a transfer in the background. `work` must notice its cancellation.
pub(super) fn start<T, F>(work: impl FnOnce(Reporter) -> F) -> Transfer<T>
where
    T: Send + 'static,
    F: Future<Output = Result<T, MediaError>> + Send + 'static,
{
    let (reporter, status) = watch::channel(Status { phase: Phase::Preparing, done: 0, total: 0 });
    let task = tokio::spawn(work(Reporter(Arc::new(reporter))));
    Transfer { status, task }
}
