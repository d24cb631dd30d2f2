//! Disk waits: the unfinished disk operations of this process, and the duration of its last flush.
//!
//! A thread that hangs in a system call cannot report it. So each thread registers its operation
//! first, and [`fitness`](crate::fitness) reads the ages. A process has one data directory, so the
//! register is global.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use crate::clock;

/// Kind of disk operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Operation {
    /// Write and flush of the journal, or a probe in its place.
    Flush,
    /// Read of a mailbox or of old log entries.
    Read,
    /// Write or flush of checkpoints.
    Checkpoint,
    /// Read, write or flush of a photo or another file.
    File,
}

impl Operation {
    /// All kinds.
    pub const ALL: [Self; 4] = [Self::Flush, Self::Read, Self::Checkpoint, Self::File];

    /// Returns the label for metrics.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::Flush => "flush",
            Self::Read => "read",
            Self::Checkpoint => "checkpoint",
            Self::File => "file",
        }
    }
}

/// State of a disk at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DiskWaits {
    /// Age of the oldest unfinished operation of each kind that has one.
    pub unfinished: BTreeMap<Operation, Duration>,
    /// Duration of the last finished flush.
    pub last_flush: Duration,
    /// Time since the end of that flush.
    pub idle: Duration,
}

impl DiskWaits {
    /// Returns the age of the oldest unfinished operation of a kind, or zero.
    #[must_use]
    pub fn of(&self, operation: Operation) -> Duration {
        self.unfinished.get(&operation).copied().unwrap_or_default()
    }
}

struct Register {
    unfinished: Vec<(Operation, Instant)>,
    /// Start and end of the last finished flush.
    last_flush: Option<(Instant, Instant)>,
}

static REGISTER: Mutex<Register> =
    Mutex::new(Register { unfinished: Vec::new(), last_flush: None });

/// Entry in the register. Removes itself, also after a panic.
struct Entry(Operation, Instant);

impl Drop for Entry {
    fn drop(&mut self) {
        let Self(operation, began) = *self;
        let mut register = register();
        if let Some(at) = register.unfinished.iter().position(|one| *one == (operation, began)) {
            register.unfinished.swap_remove(at);
        }
        if operation == Operation::Flush {
            register.last_flush = Some((began, clock::monotonic()));
        }
    }
}

/// Runs a disk operation, and registers it meanwhile. `work` must need little processor time.
pub(crate) fn during<T>(operation: Operation, work: impl FnOnce() -> T) -> T {
    let entry = Entry(operation, clock::monotonic());
    register().unfinished.push((entry.0, entry.1));
    work()
}

/// Returns the present state of the disk.
#[must_use]
pub fn read() -> DiskWaits {
    let (register, now) = (register(), clock::monotonic());
    let mut waits = DiskWaits { idle: Duration::MAX, ..DiskWaits::default() };
    for (operation, began) in &register.unfinished {
        let oldest = waits.unfinished.entry(*operation).or_default();
        *oldest = now.saturating_duration_since(*began).max(*oldest);
    }
    if let Some((began, ended)) = register.last_flush {
        waits.last_flush = ended.saturating_duration_since(began);
        waits.idle = now.saturating_duration_since(ended);
    }
    waits
}

fn register() -> MutexGuard<'static, Register> {
    REGISTER.lock().unwrap_or_else(PoisonError::into_inner)
}
