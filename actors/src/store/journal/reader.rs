//! Journal reader: thread that reads retained entries for replicas that have fallen behind.

use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::JoinHandle;

use raft::eraftpb::Entry;

use super::writer::region;
use super::{Engine, Entries, EntriesRead, StoreError};
use crate::disk_waits::{self, Operation};
use crate::ids::ShardId;
use crate::store::error::io;
use crate::store::start_progress::panic_text;

/// Request for entries. Each shard has at most one at a time.
pub(super) struct Read {
    pub(super) shard: ShardId,
    pub(super) indexes: Range<u64>,
    pub(super) bytes_max: usize,
    pub(super) reply: EntriesRead,
}

/// Handle to the thread. Dropping it waits for the thread's end.
pub(super) struct Reader(Option<(Sender<Read>, JoinHandle<()>)>);

impl Reader {
    pub(super) fn start(dir: &Path, engine: Arc<Engine>) -> Result<Self, StoreError> {
        let (reads, reads_in) = channel();
        let thread = std::thread::Builder::new()
            .name("journal-reads".to_owned())
            .spawn(move || serve(&engine, &reads_in))
            .map_err(io("start a thread for", dir))?;
        Ok(Self(Some((reads, thread))))
    }

    pub(super) fn submit(&self, read: Read) {
        if let Some((reads, _)) = &self.0 {
            let _ = reads.send(read);
        }
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        let Some((reads, thread)) = self.0.take() else { return };
        drop(reads);
        // A callback can drop the last handle. A thread cannot join itself.
        if thread.thread().id() != std::thread::current().id() {
            let _ = thread.join();
        }
    }
}

fn serve(engine: &Engine, reads: &Receiver<Read>) {
    for read in reads {
        let entries = fetch(engine, &read).unwrap_or_else(|why| {
            tracing::warn!(shard = %read.shard, why, "cannot read old entries of the journal");
            Vec::new()
        });
        (read.reply)(entries);
    }
}

fn fetch(engine: &Engine, read: &Read) -> Result<Vec<Entry>, String> {
    use raft_engine::Error::{EntryCompacted, EntryNotFound};
    let (region, Range { start, end }) = (region(read.shard), read.indexes.clone());
    let mut entries = Vec::new();
    let fetch = AssertUnwindSafe(|| {
        engine.fetch_entries_to::<Entries>(region, start, end, Some(read.bytes_max), &mut entries)
    });
    let fetched = disk_waits::during(Operation::Read, || catch_unwind(fetch));
    match fetched.map_err(|panic| panic_text(panic.as_ref()))? {
        Ok(_) => Ok(entries),
        Err(EntryCompacted | EntryNotFound) => Ok(Vec::new()),
        Err(error) => Err(error.to_string()),
    }
}
