//! Start progress: logs how far a slow start is.

use std::any::Any;
use std::convert::Infallible;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread::Builder;
use std::time::Duration;

use super::StoreError;
use super::error::io;
use super::size::size;
use crate::clock;

/// Time between two reports.
const EVERY: Duration = Duration::from_secs(5);

/// Bytes that were read since the start of a step.
#[derive(Debug, Default)]
pub(super) struct BytesRead(AtomicU64);

impl BytesRead {
    pub(super) fn add(&self, bytes: u64) {
        self.0.fetch_add(bytes, Ordering::Relaxed);
    }
}

/// Panic of the work.
pub(super) type Panic = Box<dyn Any + Send>;

/// Runs `work` on a thread of its own, without a time limit. Logs its progress every few seconds.
/// `name` names the thread, and `dir` is the directory that the work reads.
///
/// # Errors
/// The outer error means that the thread did not start, or that `is_stuck` returned an error. The
/// inner one is the panic of the work.
pub(super) fn reported<T: Send + 'static>(
    name: &'static str,
    dir: &Path,
    is_stuck: impl Fn() -> Result<(), StoreError>,
    work: impl FnOnce(&BytesRead) -> T + Send + 'static,
) -> Result<Result<T, Panic>, StoreError> {
    reported_every(EVERY, name, dir, is_stuck, work)
}

fn reported_every<T: Send + 'static>(
    every: Duration,
    name: &'static str,
    dir: &Path,
    is_stuck: impl Fn() -> Result<(), StoreError>,
    work: impl FnOnce(&BytesRead) -> T + Send + 'static,
) -> Result<Result<T, Panic>, StoreError> {
    let (running, ended) = channel::<Infallible>();
    let (bytes_read, began) = (Arc::new(BytesRead::default()), clock::monotonic());
    let seen = Arc::clone(&bytes_read);
    let body = move || {
        let _until_the_end = running;
        work(&bytes_read)
    };
    let thread =
        Builder::new().name(name.to_owned()).spawn(body).map_err(io("start a thread for", dir))?;
    while ended.recv_timeout(every) == Err(RecvTimeoutError::Timeout) {
        is_stuck()?;
        tracing::info!(
            dir = %dir.display(),
            seconds = began.elapsed().as_secs(),
            directory_mib = size(dir).map_or(0, |size| size.bytes) >> 20,
            read_mib = seen.0.load(Ordering::Relaxed) >> 20,
            "still opening this directory: a slow disk needs time, and there is no limit"
        );
    }
    Ok(thread.join())
}

/// Returns the message of a panic.
pub(super) fn panic_text(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
    text.or_else(|| panic.downcast_ref::<String>().cloned())
        .unwrap_or_else(|| "unknown panic".to_owned())
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    const SOON: Duration = Duration::from_millis(5);

    #[test]
    fn a_slow_step_is_never_given_up() {
        let (dir, reports) = (tempfile::tempdir().unwrap(), Cell::new(0));
        let (report, reported) = channel();
        let count = || {
            reports.set(reports.get() + 1);
            report.send(()).unwrap();
            Ok(())
        };
        let work = move |_: &BytesRead| (0..20).for_each(|_| reported.recv().unwrap());
        reported_every(SOON, "slow", dir.path(), count, work).unwrap().unwrap();
        assert!(reports.get() >= 20);
    }

    #[test]
    fn a_panic_of_the_work_is_returned() {
        let dir = tempfile::tempdir().unwrap();
        let work = |_: &BytesRead| -> u8 { panic!("a contradiction") };
        let panic = reported_every(SOON, "panics", dir.path(), || Ok(()), work).unwrap();
        assert_eq!(panic_text(panic.err().unwrap().as_ref()), "a contradiction");
    }
}
