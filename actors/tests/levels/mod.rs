//! Frozen levels: the rules and formats of each released level never change.
//!
//! The samples of a level are written once, at its release. Each later program must read them. An
//! unreleased level is recorded anew in each run. This command writes its samples to files, and adds
//! its variants to `encodings.txt`:
//!
//! ```text
//! ROOKERY_RECORD=1 cargo test --workspace --test actors levels
//! ```

mod absences;
mod accounts;
mod clubs;
mod encodings;
mod recording;
mod variants;

use std::collections::BTreeMap;

use actors::codec;
use actors::directory;
use actors::fuzzing;
use actors::ids::{ShardId, UserId};
use actors::level::{self, FLOOR, NEWEST, READABLE};
use actors::mailbox::checkpoint::{self, CheckpointIndex, Loader};
use actors::mailbox::rules::Mailbox;
use actors::packet::Packet;
use actors::shard::replica::members;
use actors::shard::state::{Batch, SCHEDULE_PREFIX, State};

/// Number of shards in the recorded logs.
const SHARDS: u16 = 2;
/// Number of members from which a group is large in the recorded logs.
const LARGE: usize = 4;
/// Number of entries between two recorded digests of the state.
const DIGEST_EVERY: usize = 50;
/// Number of entries in each log.
const ENTRIES: usize = 400;

/// Recorded log of a shard: entries, and digests of the state.
type Log = (Vec<Vec<u8>>, Vec<u64>);
type Disk = BTreeMap<Vec<u8>, Vec<u8>>;

/// Logs and samples of each released level, from level 1 on.
const RELEASED: [(&[u8], &str); 6] = [
    (include_bytes!("level-1.log"), include_str!("level-1.txt")),
    (include_bytes!("level-2.log"), include_str!("level-2.txt")),
    (include_bytes!("level-3.log"), include_str!("level-3.txt")),
    (include_bytes!("level-4.log"), include_str!("level-4.txt")),
    (include_bytes!("level-5.log"), include_str!("level-5.txt")),
    (include_bytes!("level-6.log"), include_str!("level-6.txt")),
];

/// Sum of the digests of the mailboxes in the samples, for each level below the floor.
const MIGRATED: [u64; 5] = [
    17_509_522_912_282_986_150,
    12_910_994_816_398_682_113,
    4_700_189_093_985_911_290,
    1_497_346_314_884_878_876,
    9_335_227_808_629_018_795,
];

/// Returns each level with its logs and samples: those of the releases, and the newest one.
fn levels() -> Vec<(u8, Vec<Log>, String)> {
    let released = (1..).zip(RELEASED);
    let read = |(level, (log, samples)): (u8, (&[u8], &str))| {
        (level, codec::decode_whole(log).unwrap(), samples.to_owned())
    };
    let mut levels: Vec<_> = released.map(read).collect();
    let unreleased = (1..=NEWEST).skip(RELEASED.len());
    let record = |level| (level, recording::logs(level, ENTRIES), recording::samples(level));
    levels.extend(unreleased.map(record));
    levels
}

fn new_state(shard: u16) -> State {
    let mut state = State::new(ShardId(shard), SHARDS);
    state.set_large(LARGE);
    state
}

fn apply(state: &mut State, entry: &[u8]) {
    let batch = Batch::decode(entry).unwrap();
    state.apply(state.applied().0 + 1, 1, batch, &mut Vec::new());
    state.check();
}

#[test]
fn a_recorded_log_leads_to_the_same_state() {
    for (level, logs, samples) in levels() {
        if usize::from(level) > RELEASED.len() && std::env::var_os("ROOKERY_RECORD").is_some() {
            let file = format!("{}/tests/levels/level-{level}", env!("CARGO_MANIFEST_DIR"));
            std::fs::write(format!("{file}.log"), codec::encode(&logs)).unwrap();
            std::fs::write(format!("{file}.txt"), samples).unwrap();
        }
        for (shard, (entries, digests)) in (0..).zip(logs) {
            let mut state = new_state(shard);
            let mut found = Vec::new();
            for (entry, count) in entries.iter().zip(1..) {
                apply(&mut state, entry);
                if usize::is_multiple_of(count, DIGEST_EVERY) {
                    found.push(state.digest());
                }
            }
            assert_eq!((state.level(), found), (level, digests), "shard {shard}");
        }
    }
}

/// Reads a mailbox from a checkpoint.
fn read(disk: &Disk, user: &UserId, chunks: u16) -> (Mailbox, CheckpointIndex) {
    let values = |keys: Vec<Vec<u8>>| keys.iter().map(|key| disk[key].clone()).collect::<Vec<_>>();
    let opening = Loader::new(user.clone(), &values(checkpoint::head_keys(user, chunks))).unwrap();
    let runs = values(opening.keys());
    opening.finish(&runs).unwrap()
}

/// Writes a checkpoint and restores the state from it, as a restart does.
fn restart(state: &mut State, disk: &mut Disk) -> State {
    let (head, changes, _) = state.checkpoint();
    changes.deletes.iter().for_each(|key| drop(disk.remove(key)));
    disk.extend(changes.puts);
    let (shard, mailboxes) = (state.shard(), mailboxes(disk));
    let mut restored = State::restore(shard, SHARDS, state.applied(), &head, mailboxes).unwrap();
    restored.restore_directory(&with_prefix(disk, directory::KEY_PREFIX)).unwrap();
    restored.restore_schedule(&with_prefix(disk, SCHEDULE_PREFIX)).unwrap();
    restored.set_large(LARGE);
    restored
}

/// Returns the owner of each mailbox, with the number of chunks of its head.
fn mailboxes(disk: &Disk) -> BTreeMap<UserId, u16> {
    let mut mailboxes = BTreeMap::new();
    for user in disk.keys().filter_map(|key| checkpoint::head_of(key)) {
        *mailboxes.entry(user).or_default() += 1;
    }
    mailboxes
}

fn with_prefix(disk: &Disk, prefix: u8) -> Vec<checkpoint::Pair> {
    let pairs = disk.iter().filter(|(key, _)| key[0] == prefix);
    pairs.map(|(key, value)| (key.clone(), value.clone())).collect()
}

/// Reads the directory of accounts, and returns all its blocks as a checkpoint writes them.
fn rewritten_directory(disk: &Disk) -> Disk {
    let mut index = directory::Index::restore(&with_prefix(disk, directory::KEY_PREFIX)).unwrap();
    let entries: Vec<directory::Entry> = index.entries().cloned().collect();
    for entry in entries {
        index.change(&entry.user, directory::Change::Listed(entry.is_listed));
    }
    index.save().into_iter().collect()
}

fn warm(state: &mut State, disk: &Disk, users: Vec<(UserId, u16)>) {
    for (user, chunks) in users {
        let (mailbox, stored) = read(disk, &user, chunks);
        state.warm(user, mailbox, stored);
    }
}

/// Applies an entry after reading the mailboxes that it needs.
fn apply_to_cold(state: &mut State, disk: &Disk, entry: &[u8]) {
    let missing = state.missing(&Batch::decode(entry).unwrap());
    warm(state, disk, missing);
    apply(state, entry);
}

#[test]
fn a_replay_from_any_checkpoint_leads_to_the_same_state() {
    for (_, logs, _) in levels() {
        for (shard, (entries, digests)) in (0..).zip(logs) {
            for every in [7, 90, 399] {
                let (mut state, mut disk) = (new_state(shard), Disk::new());
                for part in entries.chunks(every) {
                    part.iter().for_each(|entry| apply_to_cold(&mut state, &disk, entry));
                    state = restart(&mut state, &mut disk);
                }
                let cold = state.users().filter_map(|user| Some((user.clone(), state.cold(user)?)));
                let cold = cold.collect();
                warm(&mut state, &disk, cold);
                assert_eq!(Some(&state.digest()), digests.last(), "shard {shard}, every {every}");
            }
        }
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn bytes(hex: &str) -> Vec<u8> {
    let digits = hex.as_bytes().chunks(2).map(|pair| std::str::from_utf8(pair).unwrap());
    digits.map(|pair| u8::from_str_radix(pair, 16).unwrap()).collect()
}

/// Removes the version of the writing program from the header of a value. A format that a level has
/// not changed can keep the header of an earlier one.
fn without_version(level: u8, mut bytes: Vec<u8>) -> Vec<u8> {
    if bytes.first().is_some_and(|first| (2..=level).contains(first)) {
        bytes[1..4].fill(0);
    }
    bytes
}

/// Encodes a batch as the release of a level did.
fn batch_as_at(level: u8, batch: &Batch) -> Vec<u8> {
    if level == READABLE {
        return codec::encode(&(batch.wall, &batch.commands));
    }
    let mut bytes = batch.encode(level);
    bytes[0] = level;
    bytes
}

/// Writes each mailbox over its old form, and reads it again. Returns the sum of their digests.
fn assert_mailboxes_migrate(mut disk: Disk) -> u64 {
    let (mut sum, mut fresh) = (0_u64, Disk::new());
    for (user, chunks) in mailboxes(&disk) {
        let (mut mailbox, mut stored) = read(&disk, &user, chunks);
        let mut copy = mailbox.clone();
        sum = sum.wrapping_add(checkpoint::digest(&mailbox));
        let changes = checkpoint::save(&mut mailbox, &mut stored, FLOOR);
        changes.deletes.iter().for_each(|key| drop(disk.remove(key).unwrap()));
        disk.extend(changes.puts);
        assert_eq!(level::read(&disk[&checkpoint::head_keys(&user, 1)[0]]).unwrap().level, FLOOR);
        assert_eq!(read(&disk, &user, stored.chunks()), (mailbox, stored), "{user}");
        fresh.extend(checkpoint::save(&mut copy, &mut CheckpointIndex::default(), FLOOR).puts);
    }
    let mut keys = disk.keys().filter(|key| key[0] == checkpoint::PREFIX);
    assert_eq!(keys.find(|key| !fresh.contains_key(*key)), None, "no stray key");
    sum
}

#[test]
fn stored_data_is_read_and_written_as_it_was() {
    let mut migrated = Vec::new();
    for (level, _, samples) in levels() {
        let mut disk = Disk::new();
        let mut key = None;
        for (line, sample) in samples.lines().enumerate() {
            let (kind, hex) = sample.split_once(' ').unwrap();
            let old = bytes(hex);
            let new = match kind {
                "batch" => batch_as_at(level, &Batch::decode(&old).unwrap()),
                "members" => codec::encode(&codec::decode::<members::Change>(&old).unwrap()),
                "packet" => codec::encode(&codec::decode::<Packet>(&old).unwrap()),
                "head" => {
                    let state = State::restore(ShardId(0), SHARDS, (1, 1), &old, BTreeMap::new());
                    state.unwrap().checkpoint().0
                }
                "key" => {
                    key = Some(old);
                    continue;
                }
                "value" => {
                    disk.insert(key.take().unwrap(), old);
                    continue;
                }
                _ => {
                    assert!(fuzzing::stored(&old), "level {level}, line {line}: {kind}");
                    continue;
                }
            };
            let (new, old) = (without_version(level, new), without_version(level, old));
            assert_eq!(new, old, "level {level}, line {line}: {kind}");
        }
        // The schedule must stay readable. Its bytes depend on the times of the checkpoints.
        new_state(0).restore_schedule(&with_prefix(&disk, SCHEDULE_PREFIX)).unwrap();
        disk.retain(|key, _| key[0] != SCHEDULE_PREFIX);
        assert!(disk.len() > 20);
        let mut written = rewritten_directory(&disk);
        if level < FLOOR {
            migrated.push(assert_mailboxes_migrate(disk.clone()));
            disk.retain(|key, _| key[0] != checkpoint::PREFIX);
        }
        for (user, chunks) in mailboxes(&disk) {
            let (mut mailbox, _) = read(&disk, &user, chunks);
            written.extend(
                checkpoint::save(&mut mailbox, &mut CheckpointIndex::default(), level).puts,
            );
        }
        let comparable = |disk: Disk| -> Disk {
            let has_level =
                |key: &[u8]| key[0] == directory::KEY_PREFIX || checkpoint::head_of(key).is_some();
            let values = disk.into_iter().map(|(key, value)| {
                let value = if has_level(&key) { without_version(level, value) } else { value };
                (key, value)
            });
            values.collect()
        };
        assert_eq!(comparable(written), comparable(disk), "level {level}");
    }
    assert_eq!(migrated, MIGRATED);
}
