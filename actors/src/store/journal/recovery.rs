//! Journal recovery: opens raft-engine, and reads and checks the logs of all shards.

use std::collections::BTreeMap;
use std::num::NonZero;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use raft_engine::Config;

use super::preallocation::PreallocatedFiles;
use super::{Engine, Entries, LogStart, Recovered, StoreError};
use crate::codec;
use crate::ids::ShardId;
use crate::store::error::io;
use crate::store::start_progress::panic_text;

/// Key of the sealed `LogStart` of a region.
pub(super) const START: &[u8] = b"start";
/// Key of the `HardState` of a region.
pub(super) const HARD: &[u8] = b"hard";
/// Key of the `ConfState` of a region.
pub(super) const CONF: &[u8] = b"conf";
/// Key of the first `ConfState` of a region.
pub(super) const FIRST: &[u8] = b"first";
/// Version of the sealed `LogStart`.
pub(super) const START_VERSION: u8 = 1;

type OpenEngine = (Engine, BTreeMap<ShardId, Recovered>);

/// Opens the engine, and reads the logs and states of all shards.
pub(super) fn open(config: Config, dir: &Path) -> Result<OpenEngine, StoreError> {
    let files = Arc::new(PreallocatedFiles::default());
    let events = Arc::clone(&files.events);
    let failed = match catch_unwind(AssertUnwindSafe(|| attempt(config, files))) {
        Ok(Ok(opened)) => return Ok(opened),
        Ok(Err(failed)) => failed,
        Err(panic) => EngineFailure::Panic(panic_text(panic.as_ref())),
    };
    // A failed file operation explains every later error.
    Err(match events.failure() {
        Some(failure) => io("open the journal in", dir)(failure),
        None => failed.judged(dir, events.has_read()),
    })
}

fn attempt(config: Config, files: Arc<PreallocatedFiles>) -> Result<OpenEngine, EngineFailure> {
    let engine = Engine::open_with_file_system(config, files).map_err(EngineFailure::Open)?;
    let logs = read(&engine).map_err(EngineFailure::Read)?;
    Ok((engine, logs))
}

/// Failure of raft-engine while all file operations succeeded.
enum EngineFailure {
    Open(raft_engine::Error),
    Read(String),
    Panic(String),
}

impl EngineFailure {
    /// Separates damage from other failures. `scan` has found all checksums correct, but the records
    /// can still contradict each other, for example in a log with gaps.
    fn judged(self, dir: &Path, has_read: bool) -> StoreError {
        use raft_engine::Error::{Codec, Corruption, Io, Protobuf};
        match self {
            Self::Open(Io(error)) => io("open the journal in", dir)(error),
            Self::Open(error @ (Corruption(_) | Codec(_) | Protobuf(_))) => {
                damaged(dir, error.to_string())
            }
            Self::Open(error) => unexplained(dir, error.to_string()),
            Self::Read(why) => damaged(dir, why),
            // raft-engine panics on contradictions. Before it reads, it panics for other reasons,
            // such as a thread that did not start.
            Self::Panic(why) if has_read => damaged(dir, why),
            Self::Panic(why) => unexplained(dir, why),
        }
    }
}

/// Reads the logs and states of all shards. The error describes a contradiction.
///
/// One write contains entries of many shards, and raft-engine reads all of it again for each of
/// them. This takes most of the time to open, so all cores take part.
fn read(engine: &Engine) -> Result<BTreeMap<ShardId, Recovered>, String> {
    let regions = engine.raft_groups();
    let next = AtomicUsize::new(0);
    let take = || -> Result<Vec<_>, String> {
        let mut shards = Vec::new();
        while let Some(region) = regions.get(next.fetch_add(1, Ordering::Relaxed)) {
            shards.push(shard_log(engine, *region)?);
        }
        Ok(shards)
    };
    let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
    std::thread::scope(|scope| {
        // Without another thread, this one does all of the work.
        let others: Vec<_> = (1..cores.min(regions.len()))
            .map_while(|_| std::thread::Builder::new().spawn_scoped(scope, take).ok())
            .collect();
        let mut shards = BTreeMap::from_iter(take()?);
        for other in others {
            shards.extend(other.join().unwrap_or_else(|panic| resume_unwind(panic))?);
        }
        Ok(shards)
    })
}

fn shard_log(engine: &Engine, region: u64) -> Result<(ShardId, Recovered), String> {
    let shard = region.checked_sub(1).and_then(|shard| u16::try_from(shard).ok());
    let shard = shard.ok_or_else(|| format!("unexpected region {region}"))?;
    let recovered = region_log(engine, region).and_then(|recovered| {
        whole(&recovered)?;
        Ok(recovered)
    });
    Ok((ShardId(shard), recovered.map_err(|why| format!("shard {shard}: {why}"))?))
}

fn region_log(engine: &Engine, region: u64) -> Result<Recovered, String> {
    let text = |error: raft_engine::Error| error.to_string();
    let start = match engine.get(region, START) {
        Some(bytes) => codec::open(START_VERSION, &bytes).map_err(|error| error.to_string())?,
        None => LogStart::default(),
    };
    let mut recovered = Recovered {
        hard_state: engine.get_message(region, HARD).map_err(text)?.unwrap_or_default(),
        conf_state: engine.get_message(region, CONF).map_err(text)?,
        first_members: engine.get_message(region, FIRST).map_err(text)?,
        start,
        entries: Vec::new(),
    };
    if let (Some(first), Some(last)) = (engine.first_index(region), engine.last_index(region)) {
        // Entries up to the start are kept on purpose (see `writer`), and are not part of the log.
        let first = first.max(start.index + 1);
        let into = &mut recovered.entries;
        if first <= last {
            engine
                .fetch_entries_to::<Entries>(region, first, last + 1, None, into)
                .map_err(text)?;
        }
    }
    Ok(recovered)
}

/// Checks that a log continues from its start without gaps, and that its terms never decrease.
fn whole(recovered: &Recovered) -> Result<(), String> {
    let mut before = recovered.start;
    for entry in &recovered.entries {
        if entry.index != before.index + 1 || entry.term < before.term {
            return Err(format!(
                "entry {} of term {} follows entry {} of term {}",
                entry.index, entry.term, before.index, before.term
            ));
        }
        before = LogStart { index: entry.index, term: entry.term };
    }
    // A commit index is written with its entry or later.
    let commit = recovered.hard_state.commit;
    if commit > before.index {
        return Err(format!("the commit index is {commit}, but the log ends at {}", before.index));
    }
    Ok(())
}

fn damaged(dir: &Path, why: String) -> StoreError {
    StoreError::JournalDamaged { file: dir.to_owned(), at: 0, why }
}

pub(super) fn unexplained(dir: &Path, why: String) -> StoreError {
    StoreError::Unexplained { dir: dir.to_owned(), why }
}
