//! Uploader table tests: a deletion begins only for the one certain uploader of a file.

use super::*;
use crate::level::NEWEST;

const FILE: FileKey = FileKey([1; 20]);
const NOW: Timestamp = Timestamp(1_000);
const UNTIL: Timestamp = Timestamp(DATE_STEP);

fn add(name: &str, is_new: bool) -> Call {
    Call::Add { user: UserId::parse(name).unwrap(), size: 1, until: UNTIL, is_new, in_bucket: true }
}

fn table(calls: impl IntoIterator<Item = Call>) -> UploaderTable {
    let mut table = UploaderTable::default();
    calls.into_iter().try_for_each(|call| table.change(FILE, call, NOW)).unwrap();
    table
}

/// Releases the file, and returns whether its deletion has begun.
fn deletes(table: &mut UploaderTable, name: &str) -> bool {
    let call = Call::Release { user: UserId::parse(name).unwrap(), until: UNTIL };
    table.change(FILE, call, NOW).unwrap();
    table.files[&FILE].is_deleted()
}

fn at(time: Timestamp) -> Now {
    Now { level: NEWEST, wall: time, cautious: time, policy: Policy::default(), large: 2 }
}

#[test]
fn a_file_is_deleted_with_its_last_uploader() {
    let mut table = table([add("ann", true), add("bob", false), add("bob", false)]);
    let deleted = ["eve", "ann", "ann", "bob"].map(|name| deletes(&mut table, name));
    assert_eq!(deleted, [false, false, false, true]);
}

#[test]
fn a_file_with_an_unknown_uploader_stays() {
    assert!(!deletes(&mut table([add("ann", false), add("ann", true)]), "ann"));
    let names: Vec<String> = (0..=USERS_MAX).map(|number| format!("u{number}")).collect();
    let mut table = table(names.iter().map(|name| add(name, true)));
    assert!(!names.iter().any(|name| deletes(&mut table, name)));
}

/// Returns a table after too many uploads of eve.
fn filled_by_eve() -> UploaderTable {
    let mut table = UploaderTable::default();
    for number in 0..2 * FILES_OF_USER_MAX {
        let mut file = FileKey([0; 20]);
        file.0[..size_of::<usize>()].copy_from_slice(&number.to_le_bytes());
        table.change(file, add("eve", true), NOW).unwrap();
    }
    table
}

#[test]
fn an_upload_without_a_record_protects_its_file_from_a_simultaneous_one() {
    let mut table = filled_by_eve();
    table.change(FILE, add("eve", true), NOW).unwrap();
    table.change(FILE, add("ann", true), NOW).unwrap();
    assert!(!deletes(&mut table, "ann"));
    table.expire(at(table.due(Policy::default()).unwrap()));
    assert!(table.unrecorded.is_empty());
}

#[test]
fn an_upload_to_a_bucket_waits_for_the_slower_of_two_deletions() {
    for (attempts, at_once) in [(1, Ok(())), (2, Err(Refusal::Conflict))] {
        let mut table = table([add("ann", true)]);
        assert!((0..attempts).all(|_| deletes(&mut table, "ann")));
        table.change(FILE, Call::Deleted(UNTIL), NOW).unwrap();
        assert_eq!(table.change(FILE, add("bob", true), NOW), at_once);
        table.change(FILE, add("bob", true), NOW.after(DELETION_LASTS)).unwrap();
    }
}

#[test]
fn one_user_cannot_fill_the_table() {
    let mut table = filled_by_eve();
    table.change(FILE, add("ann", true), NOW).unwrap();
    assert_eq!(table.files.len(), FILES_OF_USER_MAX + 1);
    table.change(FILE, add("eve", false), NOW).unwrap();
    assert!(!deletes(&mut table, "ann"), "eve has uploaded the file, too");
}

#[test]
fn an_upload_waits_for_a_deletion_and_outlives_its_repetition() {
    let mut table = table([add("ann", true)]);
    assert!(deletes(&mut table, "ann"));
    assert_eq!(table.change(FILE, add("bob", false), NOW), Err(Refusal::Conflict));
    table.change(FILE, add("bob", false), NOW.after(DELETION_LASTS)).unwrap();
    table.change(FILE, Call::Deleted(UNTIL), NOW).unwrap();
    assert!(!deletes(&mut table, "ann"));
    assert!(table.files[&FILE].until > table.files[&FILE].deleted_upto);
    assert!(deletes(&mut table, "bob"));
}

#[test]
fn a_record_lasts_as_long_as_its_file() {
    let mut table = table([add("ann", true), Call::Keep(Timestamp(DATE_STEP + 1))]);
    table.expire(at(Timestamp(DATE_STEP + 1)));
    let due = table.due(Policy::default()).unwrap();
    table.expire(at(due));
    assert!(table.is_unused());
}
