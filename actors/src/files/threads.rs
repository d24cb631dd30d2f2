//! Threads of the disk storage. They have a lower priority than those of the chat.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::thread::Builder;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::timeout;

use super::FilesError;
use super::error::io;
use super::id::UploadName;
use super::uploads::Uploads;

/// Threads for uploads. Each upload has one of them, so its bytes stay in order.
const WRITERS: usize = 4;
/// Threads for downloads.
const READERS: usize = 3;
/// Threads for flushes of 8 MiB. More flushes at the same time would delay those of the journal.
const FLUSHERS: usize = 2;
/// Nice value of all threads: about a tenth of the processor time of a normal thread, if both want
/// it.
const NICE: i32 = 10;
/// Time after which a caller gives up, if the disk is known to hang.
const PATIENCE: Duration = Duration::from_millis(500);

/// Returns whether the disk hangs, while those of other nodes work.
pub type IsHung = Arc<dyn Fn() -> bool + Send + Sync>;

pub(super) type Job<T> = Box<dyn FnOnce(&mut T) + Send>;

/// Uploads of one thread.
pub(super) struct Areas {
    /// Uploads of files that this node stores.
    pub(super) own: Uploads,
    /// Uploads of cached files.
    pub(super) cached: Uploads,
}

/// Queues of all threads. The threads end when this value is dropped.
pub(super) struct Threads {
    writers: Vec<Sender<Job<Areas>>>,
    readers: Sender<Job<()>>,
    /// Thread for long work, such as the check of all files.
    background: Sender<Job<()>>,
    pub(super) is_hung: OnceLock<IsHung>,
}

impl Threads {
    /// Starts the threads. `uploads` returns the uploads of one thread.
    pub(super) fn start(
        media: &Path,
        areas: impl Fn(&Sender<Job<()>>) -> Areas,
    ) -> Result<Self, FilesError> {
        let start = || -> std::io::Result<Self> {
            let flushers = spawn("files-flush", FLUSHERS, || ())?;
            let mut writers = Vec::new();
            for _ in 0..WRITERS {
                writers.push(spawn("files-write", 1, || areas(&flushers))?);
            }
            let readers = spawn("files-read", READERS, || ())?;
            let background = spawn("files-check", 1, || ())?;
            Ok(Self { writers, readers, background, is_hung: OnceLock::new() })
        };
        start().map_err(io("start the threads for", media))
    }

    /// Runs work on the thread of an upload, in the order of the calls.
    pub(super) fn write<T: Send + 'static, W>(
        &self,
        name: &UploadName,
        work: W,
    ) -> impl Future<Output = Result<T, FilesError>> + Send + use<T, W>
    where
        W: FnOnce(&mut Areas) -> Result<T, FilesError> + Send + 'static,
    {
        let hash = xxhash_rust::xxh3::xxh3_64(name.as_str().as_bytes());
        self.run(&self.writers[(hash % WRITERS as u64) as usize], work)
    }

    /// Runs short work.
    pub(super) async fn read<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, FilesError> + Send + 'static,
    ) -> Result<T, FilesError> {
        self.run(&self.readers, |(): &mut ()| work()).await
    }

    /// Runs work that can take minutes.
    pub(super) async fn check<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, FilesError> + Send + 'static,
    ) -> Result<T, FilesError> {
        self.run(&self.background, |(): &mut ()| work()).await
    }

    /// Adds work to a queue at once. The returned future only waits for the result.
    fn run<S, T: Send + 'static, W>(
        &self,
        queue: &Sender<Job<S>>,
        work: W,
    ) -> impl Future<Output = Result<T, FilesError>> + Send + use<S, T, W>
    where
        W: FnOnce(&mut S) -> Result<T, FilesError> + Send + 'static,
    {
        let (reply, result) = oneshot::channel();
        // Without a thread, the closure and its sender are dropped, and the future reports it.
        let _ = queue.send(Box::new(move |state| drop(reply.send(work(state)))));
        wait_for(result, self.is_hung.get().cloned())
    }
}

async fn wait_for<T>(
    mut result: oneshot::Receiver<Result<T, FilesError>>,
    is_hung: Option<IsHung>,
) -> Result<T, FilesError> {
    let Some(is_hung) = is_hung else { return result.await.unwrap_or(Err(FilesError::Stopped)) };
    loop {
        match timeout(PATIENCE, &mut result).await {
            Ok(result) => return result.unwrap_or(Err(FilesError::Stopped)),
            Err(_) if is_hung() => return Err(FilesError::Hung),
            Err(_) => {}
        }
    }
}

/// Starts `count` threads that share a queue.
fn spawn<S: Send + 'static>(
    name: &str,
    count: usize,
    state: impl Fn() -> S,
) -> std::io::Result<Sender<Job<S>>> {
    let (queue, jobs) = channel();
    let jobs = Arc::new(Mutex::new(jobs));
    for _ in 0..count {
        let (jobs, mut state) = (Arc::clone(&jobs), state());
        Builder::new().name(name.to_owned()).spawn(move || {
            lower_priority();
            while let Some(job) = next(&jobs) {
                // The caller of a failed job gets an error, and the others need this thread.
                let _ = catch_unwind(AssertUnwindSafe(|| job(&mut state)));
            }
        })?;
    }
    Ok(queue)
}

fn next<S>(jobs: &Mutex<Receiver<Job<S>>>) -> Option<Job<S>> {
    jobs.lock().unwrap_or_else(PoisonError::into_inner).recv().ok()
}

/// Lowers the priority of the calling thread. Only Linux gives each thread its own.
fn lower_priority() {
    if cfg!(target_os = "linux")
        && let Err(error) = rustix::process::nice(NICE)
    {
        tracing::debug!(%error, "priority of a storage thread not lowered");
    }
}
