//! The index saves the reads of the records, and never hides a change of them.

use std::fs;
use std::time::{Duration, SystemTime};

use super::super::fault_injection::Faults;
use super::super::local_copies::Copies;
use super::super::record::{self, Record};
use super::*;

/// Directory `media` with files in its first directory, as a program without indexes writes them.
struct Media(tempfile::TempDir);

fn id(number: u64) -> FileId {
    format!("aa{}", &key().id(&sha256(&number.to_le_bytes())).to_string()[2..]).parse().unwrap()
}

impl Media {
    fn with(files: u64) -> Self {
        let media = Self(tempfile::tempdir().unwrap());
        for dir in ["files/aa", "index", "damaged"] {
            fs::create_dir_all(media.0.path().join(dir)).unwrap();
        }
        (0..files).for_each(|number| media.put(number, Timestamp(number)));
        let past = SystemTime::UNIX_EPOCH + Duration::from_secs(1_000);
        fs::File::open(media.0.path().join("files/aa")).unwrap().set_modified(past).unwrap();
        media
    }

    fn put(&self, number: u64, until: Timestamp) {
        let path = self.0.path().join("files/aa").join(id(number).to_string());
        let stored = Stored { until, blocked: false, ..Stored::BLOCKED };
        fs::write(&path, "").unwrap();
        record::write(&path.with_extension("new"), &Record { stored, blocks: Vec::new() }).unwrap();
        fs::rename(path.with_extension("new"), path.with_extension("is")).unwrap();
    }

    fn start(&self) -> Copies {
        let copies = Copies::new(self.0.path(), Faults::default());
        copies.digests().unwrap();
        copies
    }

    fn index(&self) -> std::path::PathBuf {
        self.0.path().join("index/aa")
    }
}

fn dates(copies: &Copies) -> Vec<u64> {
    let mut dates: Vec<u64> = copies.list(0).unwrap().iter().map(|(_, it)| it.until.0).collect();
    dates.sort_unstable();
    dates
}

/// Returns the number of system calls with which `work` reads.
#[cfg(target_os = "linux")]
fn reads(work: impl FnOnce()) -> u64 {
    let so_far = || -> u64 {
        let text = fs::read_to_string("/proc/thread-self/io").unwrap();
        text.lines().find_map(|line| line.strip_prefix("syscr: ")).unwrap().parse().unwrap()
    };
    let before = so_far();
    work();
    so_far() - before
}

#[cfg(target_os = "linux")]
#[test]
fn a_start_and_an_expired_file_take_few_reads() {
    for files in [30, 300] {
        let media = Media::with(files);
        assert!(reads(|| drop(media.start())) >= files, "the first start reads all records");
        assert!(reads(|| assert_eq!(media.start().totals().files, files)) <= 20);
        let copies = media.start();
        // The calls of two rounds of the repair.
        let expiry = reads(|| {
            assert_eq!(dates(&copies)[0], 0);
            assert!(copies.delete_if(&id(0), |_| true).unwrap());
            copies.digests().unwrap();
            assert_eq!(dates(&copies)[0], 1);
        });
        assert!(expiry <= 20, "{expiry} reads among {files} files");
        assert_eq!(copies.earliest(0), Some(Timestamp(1)));
    }
}

#[test]
fn changes_by_another_program_are_found() {
    for is_running in [false, true] {
        let media = Media::with(3);
        let running = Some(media.start()).filter(|_| is_running);
        media.put(1, Timestamp(7));
        let copies = running.unwrap_or_else(|| media.start());
        copies.keep(&id(2), Timestamp(8)).unwrap();
        assert_eq!(dates(&copies), [0, 7, 8]);
    }
}

#[test]
fn an_index_that_is_cut_anywhere_changes_no_result() {
    let media = Media::with(3);
    let copies = media.start();
    copies.keep(&id(1), Timestamp(7)).unwrap();
    copies.delete_if(&id(0), |_| true).unwrap();
    let whole = fs::read(media.index()).unwrap();
    for length in 0..whole.len() {
        for copies in [&copies, &Copies::new(media.0.path(), Faults::default())] {
            fs::write(media.index(), &whole[..length]).unwrap();
            assert_eq!(dates(copies), [2, 7], "{length} bytes");
        }
    }
}

#[test]
fn the_regular_check_removes_a_damaged_record_from_the_index() {
    let media = Media::with(3);
    let copies = media.start();
    fs::write(copies.path(&id(1)).with_extension("is"), [0; 20]).unwrap();
    assert_eq!(copies.list_checked(0).unwrap().len(), 2);
    assert_eq!(dates(&copies), [0, 2]);
}

#[test]
fn outdated_lines_are_dropped() {
    let media = Media::with(100);
    let copies = media.start();
    for number in 1..100 {
        copies.delete_if(&id(number), |_| true).unwrap();
    }
    assert_eq!(dates(&copies), [0]);
    assert!(fs::metadata(media.index()).unwrap().len() < 100);
}
