//! Journal retention: compacted entries stay readable, but never longer than their file.

use super::*;

fn read(journal: &Journal, shard: u16, indexes: std::ops::Range<u64>) -> Vec<Entry> {
    let (sender, receiver) = channel();
    let reply = Box::new(move |entries| sender.send(entries).unwrap());
    journal.read(ShardId(shard), indexes, 1_000, reply);
    receiver.recv_timeout(WAIT).unwrap()
}

/// Returns a record with two entries: a text that is compacted at once, and the start of the log.
fn erased(shard: u16, round: u64) -> Record {
    let mut record = appended(shard, 0, 2 * round + 1..=2 * round + 2);
    record.entries[0].data = format!("erased text {round};").into_bytes().into();
    Record { compact: Some(at(2 * round + 2)), retains: true, ..record }
}

fn contains(dir: &Path, suffix: &str, text: &str) -> bool {
    let mut contents = files(dir, suffix).into_iter().map(|file| std::fs::read(file).unwrap());
    contents.any(|bytes| String::from_utf8_lossy(&bytes).contains(text))
}

#[test]
fn retained_entries_are_read_in_pages_but_not_at_a_start() {
    let dir = tempfile::tempdir().unwrap();
    let (journal, _) = journal(dir.path());
    let record =
        |shard, retains| Record { compact: Some(at(38)), retains, ..appended(shard, 1, 1..=40) };
    write(&journal, vec![record(1, true), record(2, false)]);
    assert_eq!(read(&journal, 1, 1..3), [entry(1, 1), entry(2, 1)]);
    assert!((10..38).contains(&read(&journal, 1, 1..39).len()));
    assert_eq!(read(&journal, 2, 1..3), []);
    journal.close();
    assert_eq!(super::journal(dir.path()).1[&ShardId(1)].entries, [entry(39, 1), entry(40, 1)]);
}

#[test]
fn retained_entries_leave_the_disk_with_their_file() {
    const ROUNDS: u64 = 1_500;
    let dir = tempfile::tempdir().unwrap();
    let options = JournalOptions {
        durability: Durability::Memory,
        file_bytes: 16 << 10,
        journal_bytes: 64 << 10,
        ..small(no_failure())
    };
    let (journal, _) = Journal::open(dir.path(), options.clone()).unwrap();
    let members = Some(ConfState::from((vec![1, 2, 3], Vec::new())));
    let (conf_state, first_members) = (members.clone(), members.clone());
    write(&journal, vec![Record { conf_state, first_members, ..Record::default() }]);
    for round in 0..ROUNDS {
        // Shard 0 is busy, shard 1 is used rarely, and shard 2 falls silent.
        let mut records = vec![erased(0, round)];
        records.extend((round % 40 == 0).then(|| erased(1, round / 40)));
        records.extend((round < 100).then(|| erased(2, round)));
        write(&journal, records);
        let began = crate::clock::monotonic();
        while files(dir.path(), ".raftlog").len() > 4 {
            assert!(began.elapsed() < WAIT, "retained entries keep a file in use");
            std::thread::yield_now();
        }
        // 150 rounds fill about two files.
        if let Some(old) = round.checked_sub(150).filter(|old| *old > 100) {
            assert_eq!(read(&journal, 0, 2 * old + 1..2 * old + 3), erased(0, old).entries);
        }
    }
    assert_eq!(read(&journal, 0, 1..3), []);
    journal.close();
    assert!(contains(dir.path(), ".raftlog", &format!("erased text {};", ROUNDS - 1)));
    assert!(!contains(dir.path(), ".raftlog", "erased text 0;"));
    assert!(!contains(dir.path(), ".rewrite", "erased text"), "a purge has copied retained text");
    let log = &Journal::open(dir.path(), options).unwrap().1[&ShardId(0)];
    assert_eq!(log.start, at(2 * ROUNDS));
    assert_eq!((&log.conf_state, &log.first_members), (&members, &members));
}
