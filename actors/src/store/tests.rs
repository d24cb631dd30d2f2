//! Store tests: recovery after restarts, and handling of damaged files.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, channel};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use raft::eraftpb::{Entry, HardState};

use super::*;
use crate::ids::NodeId;

mod checkpoints;
mod directory;
mod failures;
mod incarnations;
mod journal;
mod journal_damage;
mod journal_retention;
mod key_list;
mod lasting_errors;
mod permissions;
mod set_aside_data;

const WAIT: Duration = Duration::from_secs(120);

fn no_failure() -> Fatal {
    Arc::new(|error| panic!("the store failed: {error}"))
}

/// Returns a callback that passes failures to the test.
fn kept_failure() -> (Fatal, Receiver<StoreError>) {
    let (sender, receiver) = channel();
    (Arc::new(move |error| drop(sender.send(error))), receiver)
}

/// Returns settings with small files, so that a few records fill several.
fn small(fatal: Fatal) -> JournalOptions {
    let options = JournalOptions::new(fatal);
    let (file_bytes, journal_bytes, purge_every) = (4096, 8192, Duration::ZERO);
    JournalOptions { file_bytes, journal_bytes, purge_every, ..options }
}

fn journal(dir: &Path) -> (Journal, BTreeMap<ShardId, Recovered>) {
    Journal::open(dir, small(no_failure())).unwrap()
}

fn write(journal: &Journal, records: Vec<Record>) -> Vec<(ShardId, u64)> {
    let (sender, receiver) = channel();
    let count = records.len();
    journal.write(records, Arc::new(move |tickets| sender.send(tickets).unwrap()));
    let tickets = receiver.recv_timeout(WAIT).unwrap();
    assert_eq!(tickets.len(), count);
    tickets
}

fn entry(index: u64, term: u64) -> Entry {
    let data = vec![index as u8; 20 + index as usize % 100].into();
    Entry { index, term, data, ..Entry::default() }
}

fn appended(shard: u16, ticket: u64, indexes: std::ops::RangeInclusive<u64>) -> Record {
    let entries = indexes.map(|index| entry(index, 1)).collect();
    Record { shard: ShardId(shard), ticket, entries, ..Record::default() }
}

fn voted(term: u64, vote: u64, commit: u64) -> HardState {
    HardState { term, vote, commit, ..HardState::default() }
}

fn wanted() -> ExpectedIdentity {
    ExpectedIdentity {
        cluster: "chat".to_owned(),
        node: "north".to_owned(),
        node_id: NodeId(1),
        shards: 8,
        members: ["north", "south", "west"].map(str::to_owned).to_vec(),
    }
}

fn options() -> StoreOptions {
    let mut options = StoreOptions { disk: DiskTrust::Unsafe, ..StoreOptions::new(no_failure()) };
    options.checkpoints.flush_every = Duration::ZERO;
    options
}

/// Returns settings for a cluster that can refill this node.
fn forgiving() -> StoreOptions {
    StoreOptions { lost_journal: LostJournal::NewIncarnation, ..options() }
}

/// Opens a directory of a cluster that can refill this node.
fn open(dir: &Path) -> (Store, Recovery) {
    Store::open(dir, &wanted(), forgiving()).unwrap()
}

/// Returns the names of all files and directories below a directory.
fn tree(dir: &Path) -> Vec<PathBuf> {
    let (mut found, mut folders) = (Vec::new(), vec![dir.to_owned()]);
    while let Some(folder) = folders.pop() {
        for path in files(&folder, "") {
            folders.extend(path.is_dir().then(|| path.clone()));
            found.push(path);
        }
    }
    found.sort();
    found
}

/// Opens a directory, and gives it an incarnation if it has none.
fn store(dir: &Path) -> (Store, Recovery) {
    let (store, recovery) = Store::open(dir, &wanted(), options()).unwrap();
    if store.incarnations.incarnation.is_none() {
        let incarnation = Some(crate::ids::Incarnation::FIRST);
        store
            .incarnation_store
            .keep(&Incarnations { incarnation, ..store.incarnations.clone() })
            .unwrap();
    }
    (store, recovery)
}

fn at(index: u64) -> LogStart {
    LogStart { index, term: 1 }
}

fn checkpoint(shard: u16, index: u64, puts: &[(&str, &str)], deletes: &[&str]) -> Checkpoint {
    let bytes = |text: &str| text.as_bytes().to_vec();
    Checkpoint {
        shard: ShardId(shard),
        at: at(index),
        replicas: Replicas { voters: vec![1, 2, 3], learners: Vec::new() },
        head: format!("head {index}").into_bytes(),
        puts: puts.iter().map(|(key, value)| (bytes(key), bytes(value))).collect(),
        deletes: deletes.iter().map(|key| bytes(key)).collect(),
    }
}

fn stored(checkpoints: &Checkpoints, what: Vec<Checkpoint>) -> Vec<(ShardId, u64)> {
    let (sender, receiver) = channel();
    checkpoints.write(what, Box::new(move |shards| sender.send(shards).unwrap()));
    receiver.recv_timeout(WAIT).unwrap()
}

/// Sends a request with a callback, and waits for the answer.
fn asked<T: Send + 'static>(ask: impl FnOnce(Reply<T>)) -> Result<T, StoreError> {
    let (sender, receiver) = channel();
    ask(Box::new(move |answer| sender.send(answer).unwrap()));
    receiver.recv_timeout(WAIT).unwrap()
}

fn files(dir: &Path, suffix: &str) -> Vec<PathBuf> {
    let items = std::fs::read_dir(dir).unwrap().map(|item| item.unwrap().path());
    let mut files: Vec<PathBuf> =
        items.filter(|path| path.to_string_lossy().ends_with(suffix)).collect();
    files.sort();
    files
}

/// A running store can delete a file after it was listed.
fn bytes_in(dir: &Path) -> u64 {
    let size = |file: &PathBuf| match file.metadata() {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => 0,
        metadata => metadata.unwrap().len(),
    };
    files(dir, "").iter().map(size).sum()
}

fn flip(file: &Path, at: usize) {
    let mut bytes = std::fs::read(file).unwrap();
    bytes[at] ^= 0x10;
    std::fs::write(file, bytes).unwrap();
}
