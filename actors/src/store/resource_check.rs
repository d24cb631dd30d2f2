//! Resource check: proves before a start that threads, open files and memory suffice.
//!
//! Why: raft-engine panics if it cannot start a thread, and sled waits for its threads forever. sled
//! also takes a file that it cannot open for the end of its data, and overwrites the rest.

use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::RwLock;
use std::thread;
use std::time::Duration;

use memmap2::MmapMut;

use super::StoreError;
use super::error;
use crate::clock;

/// Number of threads. The store needs 14, with those of raft-engine and sled, photos and files need
/// 12, and the node needs some more.
const THREADS: usize = 31;
/// Number of open files. The store needs about 20, and the node needs more at once.
const FILES: usize = 48;
/// Size of the memory, in bytes. The buffers of sled and raft-engine need half of it.
const MEMORY_BYTES: usize = 64 << 20;
/// Maximum wait until the system has counted down the threads of the check.
const COUNTED_WITHIN: Duration = Duration::from_millis(20);

/// Takes all resources that a start needs at the same time, and returns them. An error names the
/// missing one. `dir` is the data directory.
pub fn check_resources(dir: &Path) -> Result<(), StoreError> {
    // An allocator would fill the memory with zeros when sled gets it, and so occupy it.
    let _memory = MmapMut::map_anon(MEMORY_BYTES).map_err(error::io("reserve memory for", dir))?;
    let files: io::Result<Vec<File>> = (0..FILES).map(|_| File::open("/")).collect();
    files.map_err(error::io("open enough files for", dir))?;
    start_threads().map_err(error::io("start enough threads for", dir))
}

/// Starts all threads, and ends them only after the last one runs.
fn start_threads() -> io::Result<()> {
    let before = threads();
    let gate = RwLock::new(());
    let started = thread::scope(|scope| {
        let closed = gate.write();
        let wait = || drop(gate.read());
        let threads: Vec<_> =
            (0..THREADS).map(|_| thread::Builder::new().spawn_scoped(scope, wait)).collect();
        drop(closed);
        let ended = threads.into_iter().map(|thread| thread.map(|thread| drop(thread.join())));
        ended.fold(Ok(()), io::Result::and)
    });
    // A joined thread still counts for a moment. The next one could then be refused.
    let began = clock::monotonic();
    while threads() > before && began.elapsed() < COUNTED_WITHIN {
        thread::yield_now();
    }
    started
}

/// Returns the number of threads of this process.
fn threads() -> usize {
    std::fs::read_dir("/proc/self/task").map_or(0, Iterator::count)
}

/// Returns whether sled has started a thread. Without one, it never opens a database.
pub(super) fn sled_has_threads() -> bool {
    let Ok(tasks) = std::fs::read_dir("/proc/self/task") else { return true };
    let names = tasks.flatten().map(|task| std::fs::read_to_string(task.path().join("comm")));
    names.flatten().any(|name| name.starts_with("sled-io"))
}
