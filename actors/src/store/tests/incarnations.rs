//! Incarnation tests: ids of data directories, and recovery from a lost journal.

use super::*;
use crate::ids::Incarnation;

/// Returns a directory with this incarnation and some data.
pub(super) fn grown(incarnation: u32) -> (tempfile::TempDir, Incarnations) {
    let dir = tempfile::tempdir().unwrap();
    let (store, _) = open(dir.path());
    let incarnations =
        Incarnations { incarnation: Some(Incarnation(incarnation)), ..store.incarnations.clone() };
    store.incarnation_store.keep(&incarnations).unwrap();
    write(&store.journal, vec![appended(1, 1, 1..=2)]);
    write(&store.journal, vec![appended(1, 2, 3..=3)]);
    stored(&store.checkpoints, vec![checkpoint(1, 2, &[("a", "b")], &[])]);
    store.close();
    (dir, incarnations)
}

/// Opens a directory that has lost its data, and checks that it starts as a new replica.
pub(super) fn begins_anew(dir: &Path, before: &Incarnations) -> Incarnations {
    let (store, recovery) = open(dir);
    assert_eq!(recovery.shards, BTreeMap::new());
    let incarnations = store.incarnations.clone();
    assert_eq!(incarnations.incarnation, None, "the node must not choose an incarnation alone");
    assert_ne!(incarnations.directory, before.directory);
    let over = KnownDirectory {
        incarnation: before.incarnation.unwrap(),
        directory: Some(before.directory),
    };
    assert_eq!(
        incarnations.known[&NodeId(1)],
        over,
        "the record must contain the ended incarnation"
    );
    store.close();
    incarnations
}

#[test]
fn a_new_directory_has_no_incarnation() {
    let dir = tempfile::tempdir().unwrap();
    let (store, _) = open(dir.path());
    let incarnations = store.incarnations.clone();
    assert_eq!(incarnations, Incarnations::new(store.identity.store_id));
    store.close();
    drop(store);
    assert_eq!(
        open(dir.path()).0.incarnations,
        incarnations,
        "a restart must not change the record"
    );
}

#[test]
fn a_record_without_the_first_number_of_replicas_is_read() {
    let (dir, incarnations) = grown(3);
    let Incarnations { directory, incarnation, known, .. } = incarnations.clone();
    let bytes = crate::codec::seal(1, &(directory, incarnation, known));
    std::fs::write(dir.path().join("births"), bytes).unwrap();
    assert_eq!(open(dir.path()).0.incarnations, incarnations);
}

#[test]
fn the_incarnation_record_survives_a_restart() {
    let (dir, incarnations) = grown(3);
    let (store, recovery) = open(dir.path());
    assert_eq!(store.incarnations, incarnations);
    assert_eq!(recovery.shards[&ShardId(1)].journal.as_ref().unwrap().entries.len(), 3);
}

#[test]
fn a_format_1_directory_gets_the_first_incarnation() {
    let (dir, _) = grown(1);
    let identity = Identity::read(dir.path()).unwrap().unwrap();
    Identity { format: 1, ..identity.clone() }.write(dir.path()).unwrap();
    std::fs::remove_file(dir.path().join("births")).unwrap();
    std::fs::remove_file(dir.path().join("journal/birth")).unwrap();
    for _ in 0..2 {
        let (store, recovery) = open(dir.path());
        assert_eq!(store.incarnations.directory, identity.store_id);
        assert_eq!(store.incarnations.incarnation, Some(Incarnation::FIRST));
        let unknown = KnownDirectory { incarnation: Incarnation::FIRST, directory: None };
        let others = [(NodeId(2), unknown), (NodeId(3), unknown)];
        assert_eq!(store.incarnations.known, BTreeMap::from(others));
        assert_eq!(recovery.shards.len(), 1);
        store.close();
    }
}

#[test]
fn a_directory_of_an_older_program_is_closed_to_it_from_now_on() {
    let (dir, incarnations) = grown(1);
    let identity = Identity::read(dir.path()).unwrap().unwrap();
    Identity { format: 2, ..identity.clone() }.write(dir.path()).unwrap();
    let (store, recovery) = open(dir.path());
    assert_eq!((store.incarnations.clone(), recovery.shards.len()), (incarnations, 1));
    assert_eq!(Identity::read(dir.path()).unwrap().unwrap(), identity);
}

#[test]
fn a_lost_list_of_incarnations_is_refused_whatever_byte_it_is() {
    let (dir, _) = grown(1);
    let file = dir.path().join("births");
    let good = std::fs::read(&file).unwrap();
    for at in 0..good.len() {
        flip(&file, at);
        let error = Store::open(dir.path(), &wanted(), forgiving()).err().unwrap();
        let known = matches!(error, StoreError::IdentityDamaged { .. } | StoreError::Newer { .. });
        assert!(known, "byte {at}: {error}");
        std::fs::write(&file, &good).unwrap();
    }
    std::fs::remove_file(&file).unwrap();
    let error = Store::open(dir.path(), &wanted(), forgiving()).err().unwrap();
    assert!(matches!(error, StoreError::IdentityDamaged { .. }), "{error}");
}

#[test]
fn a_damaged_journal_is_set_aside_and_another_incarnation_begins() {
    let (dir, incarnations) = grown(1);
    let log = files(&dir.path().join("journal"), ".raftlog").remove(0);
    // This byte is in the first of several batches, so it cannot belong to an incomplete last one.
    flip(&log, 100);
    let damaged = std::fs::read(&log).unwrap();
    let again = begins_anew(dir.path(), &incarnations);
    let aside = dir.path().join("journal.damaged-1").join(log.file_name().unwrap());
    assert_eq!(std::fs::read(aside).unwrap(), damaged, "the damaged file must be kept");
    assert!(dir.path().join("state.damaged-1").is_dir());
    assert_eq!(open(dir.path()).0.incarnations, again);
}

#[test]
fn a_journal_that_was_emptied_is_not_a_new_one() {
    let (dir, incarnations) = grown(1);
    for gone in ["journal", "state"] {
        std::fs::remove_dir_all(dir.path().join(gone)).unwrap();
        std::fs::create_dir(dir.path().join(gone)).unwrap();
    }
    begins_anew(dir.path(), &incarnations);
}

#[test]
fn a_journal_of_another_incarnation_is_not_taken() {
    let ((dir, incarnations), (other, _)) = (grown(1), grown(1));
    std::fs::remove_dir_all(dir.path().join("journal")).unwrap();
    std::fs::rename(other.path().join("journal"), dir.path().join("journal")).unwrap();
    begins_anew(dir.path(), &incarnations);
}

#[test]
fn a_crash_while_setting_data_aside_is_completed() {
    let (dir, incarnations) = grown(2);
    // Simulates a crash right after the new id was made durable.
    let mut again = incarnations.clone();
    again.begin_next(NodeId(1));
    IncarnationStore::of(dir.path()).keep(&again).unwrap();
    assert_eq!(begins_anew(dir.path(), &incarnations), again);
    assert!(dir.path().join("journal.damaged-1").is_dir());
}

#[test]
fn a_lost_journal_without_other_replicas_is_refused() {
    let (dir, incarnations) = grown(1);
    std::fs::remove_dir_all(dir.path().join("journal")).unwrap();
    let error = Store::open(dir.path(), &wanted(), options()).err().unwrap();
    assert!(matches!(error, StoreError::JournalMissing { .. }), "{error}");
    assert!(dir.path().join("state").is_dir());
    begins_anew(dir.path(), &incarnations);
}

#[test]
fn data_of_a_cluster_that_began_with_one_replica_is_never_set_aside() {
    let (dir, incarnations) = grown(1);
    let store = IncarnationStore::of(dir.path());
    store.keep(&Incarnations { first_replicas: Some(1), ..incarnations.clone() }).unwrap();
    std::fs::remove_dir_all(dir.path().join("journal")).unwrap();
    let error = Store::open(dir.path(), &wanted(), forgiving()).err().unwrap();
    assert!(matches!(error, StoreError::JournalMissing { .. }), "{error}");
    assert!(dir.path().join("state").is_dir());
    store.keep(&Incarnations { first_replicas: Some(3), ..incarnations.clone() }).unwrap();
    begins_anew(dir.path(), &incarnations);
}
