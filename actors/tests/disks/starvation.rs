//! Starvation: a start with too few threads, open files or disk space moves and loses no data.
//!
//! A child process lowers its limits and opens the store. The limit of threads does not apply to
//! root, so that child has another user. The tests of threads and disk space need root. Without it,
//! they print the reason and pass.

use std::collections::BTreeMap;
use std::os::unix::fs::chown;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::mpsc::channel;

use actors::ids::{Incarnation, NodeId, ShardId};
use actors::store::{
    Checkpoint, DiskTrust, ExpectedIdentity, Incarnations, LogStart, LostJournal, Record, Recovery,
    Replicas, Store, StoreError, StoreOptions, Wholeness, data_set_aside,
};
use raft::eraftpb::Entry;
use rustix::process::{Resource, Rlimit, geteuid, setrlimit};

use crate::process_lock::alone;

const DIR: &str = "ROOKERY_STARVED_DIR";
const FILES: &str = "ROOKERY_STARVED_FILES";
const THREADS: &str = "ROOKERY_STARVED_THREADS";

/// User without other processes.
const USER: u32 = 54_321;
const SHARD: ShardId = ShardId(1);
const ENTRIES: u64 = 50;

fn open(dir: &Path) -> Result<(Store, Recovery), StoreError> {
    let mut options = StoreOptions::new(Arc::new(|_| ()));
    options.disk = DiskTrust::Unsafe;
    options.lost_journal = LostJournal::NewIncarnation;
    let members = ["north", "south", "west"].map(str::to_owned).to_vec();
    let (cluster, node) = ("starved".to_owned(), "north".to_owned());
    Store::open(
        dir,
        &ExpectedIdentity { cluster, node, node_id: NodeId(1), shards: 2, members },
        options,
    )
}

/// Fills a new directory with entries and a checkpoint.
fn fill(dir: &Path) {
    let (store, _) = open(dir).unwrap();
    let incarnation = Some(Incarnation::FIRST);
    let record = Incarnations { incarnation, ..store.incarnations.clone() };
    store.incarnation_store.keep(&record).unwrap();
    let entry = |index| Entry { index, term: 1, data: vec![7; 500].into(), ..Entry::default() };
    let entries = (1..=ENTRIES).map(entry).collect();
    let (sender, receiver) = channel();
    let journaled = sender.clone();
    let records = vec![Record { shard: SHARD, entries, ..Record::default() }];
    store.journal.write(records, Arc::new(move |_| journaled.send(()).unwrap()));
    let checkpoint = Checkpoint {
        shard: SHARD,
        at: LogStart { index: ENTRIES, term: 1 },
        replicas: Replicas { voters: vec![1, 2, 3], learners: Vec::new() },
        puts: (0..40_u8).map(|key| (vec![key], vec![key; 20_000])).collect(),
        ..Checkpoint::default()
    };
    store.checkpoints.write(vec![checkpoint], Box::new(move |_| sender.send(()).unwrap()));
    (0..2).for_each(|_| receiver.recv().unwrap());
    store.close();
}

/// Opens a directory without limits, and checks that all data is there.
fn is_whole(dir: &Path) {
    let (store, recovery) = open(dir).unwrap();
    assert_eq!(store.incarnations.incarnation, Some(Incarnation::FIRST));
    assert!(!recovery.checkpoints_lost);
    let shard = &recovery.shards[&SHARD];
    assert_eq!(shard.journal.as_ref().unwrap().entries.len() as u64, ENTRIES);
    assert_eq!((shard.image.as_ref().unwrap().at.index, shard.state), (ENTRIES, Wholeness::Whole));
    let values = store.checkpoints.scan(SHARD, b"").unwrap();
    assert_eq!(values.len(), 40);
    assert!(values.iter().all(|(key, value)| *value == vec![key[0]; 20_000]));
    store.close();
}

/// Entry point of the child process. Does nothing in other test runs.
#[test]
fn starved_child() {
    let Some(dir) = std::env::var_os(DIR) else { return };
    for (name, resource) in [(FILES, Resource::Nofile), (THREADS, Resource::Nproc)] {
        if let Ok(limit) = std::env::var(name) {
            let limit = Some(limit.parse().unwrap());
            setrlimit(resource, Rlimit { current: limit, maximum: limit }).unwrap();
        }
    }
    match open(Path::new(&dir)) {
        Ok((store, _)) => {
            store.close();
            println!("\nopened");
        }
        Err(error) => println!("\nrefused {error:?}"),
    }
}

fn child(dir: &Path, name: &str, limit: u64) -> Command {
    // Another user can start this link even if the folders above the program are private.
    let mut command = Command::new("/proc/self/exe");
    command
        .args(["starvation::starved_child", "--exact", "--nocapture", "--test-threads=1"])
        .env(DIR, dir)
        .env(name, limit.to_string());
    command
}

/// Opens a directory with each limit. The first starts must fail with this kind of error, and the
/// last one must succeed.
fn sweep(limits: &[u64], kind: &str, child: impl Fn(&Path, u64) -> Command) {
    let _alone = alone();
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path());
    let mut refused = BTreeMap::new();
    for limit in limits {
        give_away(dir.path());
        let output = child(dir.path(), *limit).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        let is_refused = text.contains(&format!("refused {kind}("));
        assert!(is_refused || text.contains("opened"), "limit {limit}: {output:?}");
        assert_eq!(data_set_aside(dir.path()).unwrap(), [], "limit {limit}");
        refused.insert(*limit, is_refused);
    }
    assert!(refused[&limits[0]] && !refused[&limits[limits.len() - 1]], "{refused:?}");
    is_whole(dir.path());
}

/// Gives all files to the other user, if the test can do so.
fn give_away(path: &Path) {
    if !geteuid().is_root() {
        return;
    }
    chown(path, Some(USER), Some(USER)).unwrap();
    if path.is_dir() {
        std::fs::read_dir(path).unwrap().for_each(|item| give_away(&item.unwrap().path()));
    }
}

#[test]
fn a_start_with_few_open_files_moves_no_data() {
    let limits: Vec<u64> = (10..=100).step_by(6).collect();
    sweep(&limits, "TooManyFiles", |dir, limit| child(dir, FILES, limit));
}

#[test]
fn a_start_with_few_threads_moves_no_data() {
    if !geteuid().is_root() {
        testbase::skip("only root can start a process of a user without other processes");
        return;
    }
    let child = |dir: &Path, limit| {
        let mut child = child(dir, THREADS, limit);
        child.uid(USER).gid(USER);
        child
    };
    let started = {
        let _alone = alone();
        child(Path::new("/"), 100).env_remove(DIR).output()
    };
    if let Err(error) = started {
        testbase::skip(&format!("another user cannot run this program: {error}"));
        return;
    }
    let limits: Vec<u64> = (2..=40).step_by(3).chain([60]).collect();
    sweep(&limits, "TooManyThreads", child);
}

/// File system of a fixed size. Dropping it unmounts it.
struct Disk(tempfile::TempDir);

impl Drop for Disk {
    fn drop(&mut self) {
        let _mounted = Command::new("umount").arg("-l").arg(self.0.path()).status();
    }
}

#[test]
fn a_start_on_a_full_disk_moves_no_data() {
    let _alone = alone();
    let disk = Disk(tempfile::tempdir().unwrap());
    let mount = ["-t", "tmpfs", "-o", "size=64m", "tmpfs"];
    let mounted = Command::new("mount").args(mount).arg(disk.0.path()).output();
    if !mounted.as_ref().is_ok_and(|output| output.status.success()) {
        testbase::skip(&format!("cannot mount a file system; run as root: {mounted:?}"));
        return;
    }
    let (data, ballast) = (disk.0.path().join("data"), disk.0.path().join("ballast"));
    fill(&data);
    let mut full = 0;
    for free in [0, 4 << 10, 16 << 10, 64 << 10, 256 << 10, 1 << 20, 4 << 20, 16 << 20_u64] {
        // Writes until the disk is full, then frees some space.
        let written = std::fs::write(&ballast, vec![1; 64 << 20]);
        assert!(written.is_err(), "the disk is too large for the ballast");
        let file = std::fs::File::options().write(true).open(&ballast).unwrap();
        file.set_len(file.metadata().unwrap().len().saturating_sub(free)).unwrap();
        match open(&data) {
            Ok((store, _)) => store.close(),
            Err(StoreError::DiskFull(_)) => full += 1,
            Err(error) => panic!("{free} bytes free: {error:?}"),
        }
        assert_eq!(data_set_aside(&data).unwrap(), [], "{free} bytes free");
    }
    assert!(full > 0, "the disk was never full");
    std::fs::remove_file(&ballast).unwrap();
    is_whole(&data);
}
