//! Power cut: confirmed writes survive a sudden loss of power.
//!
//! A child process writes to a file system of its own (`device`). After the power cut, the test opens
//! the store from the data that had reached the device.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::time::Duration;

use actors::ids::{Incarnation, NodeId, ShardId};
use actors::store::{
    Checkpoint, DiskTrust, Durability, ExpectedIdentity, Incarnations, LogStart, Record, Recovery,
    Replicas, Store, StoreError, StoreOptions, Wholeness, install_real_fsync,
};
use raft::eraftpb::{Entry, HardState};

use crate::device::{DIR, Device, MODE, child, lines};

const SHARDS: u16 = 4;
const KEYS: u8 = 40;
const CHECKPOINTS: u64 = 30;

/// Writes of the child process, and the omitted protection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mode {
    /// Journal and checkpoints, as in production.
    Proven,
    /// Only the journal, without flushes.
    JournalInMemory,
    /// Only checkpoints, after one journal record per shard.
    Checkpoints,
    /// Same as `Checkpoints`, but sled's flush does not reach the disk.
    CheckpointsUnflushed,
}

/// Last index of each shard that the store has confirmed to the child process.
#[derive(Debug, Default)]
struct ConfirmedIndexes {
    journal: BTreeMap<ShardId, u64>,
    checkpoints: BTreeMap<ShardId, u64>,
}

#[test]
fn confirmed_writes_survive_a_power_cut() {
    let Some(Aftermath { answered, recovery, store, _disk }) = cut(Mode::Proven) else { return };
    assert_eq!(answered.journal.len(), usize::from(SHARDS), "{answered:?}");
    assert!(!recovery.checkpoints_lost);
    for (shard, index) in &answered.journal {
        let found = &recovery.shards[shard];
        let log = found.journal.as_ref().unwrap();
        let last = log.start.index + log.entries.len() as u64;
        assert!(last >= *index, "shard {shard}: confirmed {index}, but the log ends at {last}");
        assert!(log.entries.iter().all(|found| *found == entry(found.index)));
        assert_eq!(found.state, Wholeness::Whole, "shard {shard}");
    }
    check_images(&answered, &recovery, &store);
}

#[test]
fn confirmed_checkpoints_survive_a_power_cut() {
    let Some(Aftermath { answered, recovery, store, _disk }) = cut(Mode::Checkpoints) else {
        return;
    };
    check_images(&answered, &recovery, &store);
}

#[test]
fn the_power_cut_test_detects_an_unflushed_journal() {
    let Some(after) = cut(Mode::JournalInMemory) else { return };
    let Aftermath { answered, recovery, .. } = &after;
    let lost = answered.journal.iter().any(|(shard, index)| {
        let log = recovery.shards.get(shard).and_then(|found| found.journal.as_ref());
        log.is_none_or(|log| log.start.index + (log.entries.len() as u64) < *index)
    });
    assert!(lost, "the journal was not flushed, but no entry is lost: {answered:?}");
}

#[test]
fn the_power_cut_test_detects_unflushed_checkpoints() {
    let Some(after) = cut(Mode::CheckpointsUnflushed) else { return };
    let Aftermath { answered, recovery, .. } = &after;
    let lost = answered.checkpoints.iter().any(|(shard, index)| {
        let image = recovery.shards.get(shard).and_then(|found| found.image.as_ref());
        image.is_none_or(|image| image.at.index < *index)
    });
    assert!(lost, "sled was not flushed, but no checkpoint is lost: {answered:?}");
}

#[test]
fn opening_a_store_without_real_fsync_is_refused() {
    if std::env::var_os(DIR).is_some_and(|dir| dir == "refuse") {
        let dir = tempfile::tempdir().unwrap();
        let options = StoreOptions::new(Arc::new(|error| panic!("{error}")));
        let opened = Store::open(dir.path(), &wanted(), options);
        assert!(matches!(opened.err(), Some(StoreError::FlushNotReal)));
        return;
    }
    // The store is opened in a separate process, because an installed fsync filter cannot be
    // removed.
    let _processes = crate::process_lock::shared();
    let ended =
        child("power_cut::opening_a_store_without_real_fsync_is_refused", Path::new("refuse"), "");
    let output = ended.wait_with_output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
}

/// Entry point of the child process: writes until it is killed. Does nothing in other test runs.
#[test]
fn child_process_writes_until_killed() {
    let (Some(dir), Ok(mode)) = (std::env::var_os(DIR), std::env::var(MODE)) else { return };
    let mode = match mode.as_str() {
        "Proven" => Mode::Proven,
        "JournalInMemory" => Mode::JournalInMemory,
        "Checkpoints" => Mode::Checkpoints,
        "CheckpointsUnflushed" => Mode::CheckpointsUnflushed,
        other => panic!("unknown mode: {other}"),
    };
    let mut options = StoreOptions::new(Arc::new(|error| panic!("{error}")));
    if mode == Mode::CheckpointsUnflushed {
        options.disk = DiskTrust::Unsafe;
    } else {
        install_real_fsync().unwrap();
    }
    if mode == Mode::JournalInMemory {
        // The journal has one large file, because each new file flushes the previous one.
        options.journal.durability = Durability::Memory;
    } else {
        // The journal files are small, so that the power cut also tests rotation and purging.
        (options.journal.file_bytes, options.journal.journal_bytes) = (64 << 10, 128 << 10);
        options.journal.purge_every = Duration::from_millis(20);
        options.checkpoints.value_file_bytes = 256 << 10;
    }
    let (store, _) = Store::open(Path::new(&dir), &wanted(), options).unwrap();
    // Without an incarnation, the next start would set the data aside.
    let incarnation = Some(Incarnation::FIRST);
    store
        .incarnation_store
        .keep(&Incarnations { incarnation, ..store.incarnations.clone() })
        .unwrap();
    let (_never, for_ever) = channel::<()>();
    for index in 1.. {
        if mode == Mode::CheckpointsUnflushed && index > CHECKPOINTS {
            // Later checkpoints would overwrite space that the file already has on disk. Such data
            // can survive without a real flush.
            let _ = for_ever.recv();
        }
        let to_journal = matches!(mode, Mode::Proven | Mode::JournalInMemory) || index == 1;
        if to_journal {
            journal_all(&store, index);
        }
        if mode != Mode::JournalInMemory && (index % 20 == 0 || !to_journal) {
            checkpoint_all(&store, index, mode);
        }
        if mode == Mode::Proven && index % 20 == 0 {
            compact_all(&store, index);
        }
    }
}

fn journal_all(store: &Store, index: u64) {
    let shards = (0..SHARDS).map(ShardId);
    let records = shards.map(|shard| Record {
        shard,
        ticket: index,
        entries: vec![entry(index)],
        hard_state: Some(HardState { term: 1, vote: 1, ..HardState::default() }),
        ..Record::default()
    });
    let (sender, receiver) = channel();
    store.journal.write(records.collect(), Arc::new(move |all| sender.send(all).unwrap()));
    for (shard, index) in receiver.recv().unwrap() {
        answer("J", shard, index);
    }
}

fn checkpoint_all(store: &Store, index: u64, mode: Mode) {
    let mark = index.to_be_bytes();
    // The last four values are long, so the store writes them to the value log. The value log is
    // always flushed. `CheckpointsUnflushed` therefore writes only short values.
    let long = KEYS - if mode == Mode::CheckpointsUnflushed { 0 } else { 4 };
    let size = |key| if key < long { 20 + usize::from(key) } else { 2_100 };
    let puts: Vec<_> = (0..KEYS).map(|key| (vec![key], mark.repeat(size(key)))).collect();
    let shards = (0..SHARDS).map(ShardId);
    let checkpoints = shards.map(|shard| Checkpoint {
        shard,
        at: LogStart { index, term: 1 },
        replicas: Replicas { voters: vec![1], learners: Vec::new() },
        head: mark.to_vec(),
        puts: puts.clone(),
        deletes: Vec::new(),
    });
    let (sender, receiver) = channel();
    store.checkpoints.write(checkpoints.collect(), Box::new(move |all| sender.send(all).unwrap()));
    for (shard, index) in receiver.recv().unwrap() {
        answer("C", shard, index);
    }
}

fn compact_all(store: &Store, index: u64) {
    let compact = Some(LogStart { index, term: 1 });
    let shards = (0..SHARDS).map(ShardId);
    let records = shards.map(|shard| Record { shard, compact, ..Record::default() });
    store.journal.write(records.collect(), Arc::new(|_| ()));
}

#[expect(clippy::print_stdout, reason = "the parent process reads the output")]
fn answer(what: &str, shard: ShardId, index: u64) {
    println!("\n{what} {shard} {index}");
}

/// Checks that each checkpoint is at least as new as the confirmed one, and that all its values
/// have the same index.
fn check_images(answered: &ConfirmedIndexes, recovery: &Recovery, store: &Store) {
    assert_eq!(answered.checkpoints.len(), usize::from(SHARDS), "{answered:?}");
    for (shard, index) in &answered.checkpoints {
        let image = recovery.shards[shard].image.clone().unwrap();
        assert!(image.at.index >= *index, "shard {shard}: confirmed {index}, found {:?}", image.at);
        let mark = image.at.index.to_be_bytes();
        assert_eq!(image.head, mark);
        let pairs = store.checkpoints.scan(*shard, b"").unwrap();
        assert_eq!(pairs.len(), usize::from(KEYS));
        let whole = |value: &[u8]| value.chunks(mark.len()).all(|part| part == mark);
        assert!(pairs.iter().all(|(_, value)| whole(value)), "shard {shard}: mixed checkpoint");
    }
}

fn entry(index: u64) -> Entry {
    let data = vec![index as u8; 100 + (index % 400) as usize].into();
    Entry { index, term: 1, data, ..Entry::default() }
}

fn wanted() -> ExpectedIdentity {
    ExpectedIdentity {
        cluster: "cut".to_owned(),
        node: "north".to_owned(),
        node_id: NodeId(1),
        shards: SHARDS,
        members: vec!["north".to_owned()],
    }
}

/// Writes confirmed before the power cut, and the data found after it. Dropping it closes the store
/// before it unmounts the file system.
struct Aftermath {
    answered: ConfirmedIndexes,
    recovery: Recovery,
    store: Store,
    _disk: Device,
}

/// Lets a child process write, simulates the power cut, and opens the remaining data. Returns
/// `None` if this machine cannot mount the file system.
fn cut(mode: Mode) -> Option<Aftermath> {
    let disk = Device::new()?;
    let mut child =
        child("power_cut::child_process_writes_until_killed", &disk.mount, &format!("{mode:?}"));
    let output = lines(&mut child);
    let mut answered = ConfirmedIndexes::default();
    while !answered.enough(mode) {
        let line = output.recv_timeout(testbase::PATIENCE).expect("the child process writes");
        answered.take(&line);
    }
    let disk = disk.cut(child);
    // Lines that the child process printed before the stop also count as confirmed.
    output.iter().for_each(|line| answered.take(&line));
    let fatal = Arc::new(|error| panic!("{error}"));
    let options = StoreOptions { disk: DiskTrust::Unsafe, ..StoreOptions::new(fatal) };
    let (store, recovery) = Store::open(&disk.mount, &wanted(), options).unwrap();
    Some(Aftermath { answered, recovery, store, _disk: disk })
}

impl ConfirmedIndexes {
    fn take(&mut self, line: &str) {
        let words: Vec<&str> = line.split(' ').collect();
        let [what @ ("J" | "C"), shard, index] = words[..] else { return };
        let (Ok(shard), Ok(index)) = (shard.parse(), index.parse()) else { return };
        let known = if what == "J" { &mut self.journal } else { &mut self.checkpoints };
        known.insert(ShardId(shard), index);
    }

    fn enough(&self, mode: Mode) -> bool {
        let (known, least) = match mode {
            Mode::Proven => (&self.checkpoints, 600),
            Mode::JournalInMemory => (&self.journal, 600),
            Mode::Checkpoints | Mode::CheckpointsUnflushed => (&self.checkpoints, CHECKPOINTS),
        };
        known.values().filter(|index| **index >= least).count() == usize::from(SHARDS)
    }
}
