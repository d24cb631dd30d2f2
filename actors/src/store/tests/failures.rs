//! Failure tests: errors of the operating system end the start, and at first are no damage.

use std::io::ErrorKind;
use std::os::unix::fs::symlink;

use rustix::io::Errno;

use super::incarnations::grown;
use super::*;

/// Path at which every read fails with EIO.
pub(super) const UNREADABLE: &str = "/proc/self/mem";

#[test]
fn an_error_names_its_cause_and_ends_the_start_with_exit_code_1() {
    type Matches = fn(&StoreError) -> bool;
    let causes: [(&[Errno], Matches, &str); 6] = [
        (&[Errno::NOSPC, Errno::DQUOT], |e| matches!(e, StoreError::DiskFull(_)), "quota"),
        (
            &[Errno::MFILE, Errno::NFILE],
            |e| matches!(e, StoreError::TooManyFiles(_)),
            "LimitNOFILE",
        ),
        (&[Errno::AGAIN], |e| matches!(e, StoreError::TooManyThreads(_)), "TasksMax"),
        (&[Errno::NOMEM], |e| matches!(e, StoreError::OutOfMemory(_)), "memory"),
        (
            &[Errno::ACCESS, Errno::PERM, Errno::ROFS],
            |e| matches!(e, StoreError::NoAccess(_)),
            "mounted for writing",
        ),
        (&[Errno::IO], |e| matches!(e, StoreError::Io(_)), "check the disk"),
    ];
    let dir = Path::new("/data/a");
    for (numbers, is_cause, remedy) in causes {
        for number in numbers {
            let plain = error::io("read", dir)((*number).into());
            let of_sled = error::from_sled(dir, sled::Error::Io((*number).into()));
            for error in [plain, of_sled] {
                let text = error.to_string();
                assert!(is_cause(&error), "{number}: {text}");
                assert!(text.contains(remedy) && text.contains("/data/a"), "{text}");
                assert!(!error.refuses_data() && !error.is_lost_journal(), "{text}");
            }
        }
    }
}

#[test]
fn the_end_of_a_file_inside_a_record_is_damage() {
    let end = sled::Error::Io(ErrorKind::UnexpectedEof.into());
    let error = error::from_sled(Path::new("state/1"), end);
    assert!(matches!(error, StoreError::Checkpoints { .. }), "{error}");
}

/// Adds a file that cannot be read, and checks that the start fails and only records it. The
/// next start without the file must find all data.
fn is_not_damage(unreadable: &str) {
    let (dir, incarnations) = grown(1);
    let file = dir.path().join(unreadable);
    symlink(UNREADABLE, &file).unwrap();
    let (mut before, record) = (tree(dir.path()), dir.path().join(read_errors::FILE));
    before.push(record.clone());
    before.sort();
    let error = Store::open(dir.path(), &wanted(), forgiving()).err().unwrap();
    assert!(matches!(error, StoreError::Io(_)), "{error}");
    assert!(error.to_string().contains(unreadable), "{error}");
    assert_eq!(tree(dir.path()), before);
    std::fs::remove_file(&file).unwrap();
    let (store, recovery) = open(dir.path());
    assert_eq!(store.incarnations, incarnations);
    assert_eq!(recovery.shards[&ShardId(1)].journal.as_ref().unwrap().entries.len(), 3);
    assert_eq!(recovery.shards[&ShardId(1)].image.as_ref().unwrap().at, at(2));
    assert!(!record.exists());
}

#[test]
fn an_unreadable_journal_file_is_not_damage() {
    is_not_damage("journal/0000000000000002.raftlog");
}

#[test]
fn an_unreadable_snapshot_of_sled_is_not_damage() {
    is_not_damage("state/1/snap.7FFFFFFFFFFFFFF0");
}

#[test]
fn an_unreadable_blob_of_sled_is_not_damage() {
    is_not_damage("state/1/blobs/9000000000000000000");
}

#[test]
fn unreadable_settings_of_sled_are_not_damage() {
    let (dir, _) = grown(1);
    let (conf, kept) = (dir.path().join("state/1/conf"), dir.path().join("conf"));
    std::fs::rename(&conf, &kept).unwrap();
    symlink(UNREADABLE, &conf).unwrap();
    let error = Store::open(dir.path(), &wanted(), forgiving()).err().unwrap();
    assert!(matches!(error, StoreError::Io(_)), "{error}");
    std::fs::remove_file(&conf).unwrap();
    std::fs::rename(&kept, &conf).unwrap();
    assert!(!open(dir.path()).1.checkpoints_lost);
}

#[test]
fn an_unreadable_incarnation_record_is_not_damage() {
    for name in ["births", "node.id", "journal/birth"] {
        let (dir, incarnations) = grown(1);
        let (file, kept) = (dir.path().join(name), dir.path().join("kept"));
        std::fs::rename(&file, &kept).unwrap();
        symlink(UNREADABLE, &file).unwrap();
        let error = Store::open(dir.path(), &wanted(), forgiving()).err().unwrap();
        assert!(matches!(error, StoreError::Io(_)), "{name}: {error}");
        std::fs::remove_file(&file).unwrap();
        std::fs::rename(&kept, &file).unwrap();
        assert_eq!(open(dir.path()).0.incarnations, incarnations);
    }
}

#[test]
fn a_full_disk_while_a_new_directory_is_written_is_not_final() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("births.new");
    symlink("/dev/full", &file).unwrap();
    let error = Store::open(dir.path(), &wanted(), forgiving()).err().unwrap();
    assert!(matches!(error, StoreError::DiskFull(_)), "{error}");
    std::fs::remove_file(&file).unwrap();
    open(dir.path());
}

/// A full disk or a kill can leave a new journal file without its head. raft-engine then writes
/// another format into it.
#[test]
fn a_journal_file_without_a_head_never_becomes_damage() {
    for head in [&b""[..], b"RAFT-LOG", &[0; 4_000]] {
        let dir = tempfile::tempdir().unwrap();
        // Without a purge, all files stay.
        let options = || JournalOptions { journal_bytes: 1 << 30, ..small(no_failure()) };
        let journal = || Journal::open(dir.path(), options()).unwrap();
        let (first, _) = journal();
        write(&first, vec![appended(1, 1, 1..=1)]);
        first.close();
        std::fs::write(dir.path().join("0000000000000002.raftlog"), head).unwrap();
        let mut last = 1;
        // Several files follow, so the second one is no longer the newest.
        for _ in 0..2 {
            let (journal, found) = journal();
            assert_eq!(found[&ShardId(1)].entries.len() as u64, last);
            for index in last + 1..=last + 100 {
                write(&journal, vec![appended(1, index, index..=index)]);
            }
            last += 100;
            journal.close();
        }
        assert!(files(dir.path(), ".raftlog").len() > 3);
        assert_eq!(journal().1[&ShardId(1)].entries.len() as u64, last);
    }
}
