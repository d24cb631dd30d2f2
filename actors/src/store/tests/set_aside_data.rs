//! Tests of set-aside data: it can be put back, and no step loses any.

use super::incarnations::{begins_anew, grown};
use super::*;
use crate::ids::Incarnation;

fn names(dir: &Path) -> Vec<Vec<String>> {
    data_set_aside(dir).unwrap().into_iter().map(|aside| aside.parts).collect()
}

fn is_whole(dir: &Path, before: &Incarnations) {
    let (store, recovery) = open(dir);
    assert_eq!(store.incarnations, *before);
    let shard = &recovery.shards[&ShardId(1)];
    assert_eq!(shard.journal.as_ref().unwrap().entries.len(), 3);
    assert_eq!((shard.image.as_ref().unwrap().at, shard.state), (at(2), Wholeness::Whole));
    store.close();
}

/// Returns a directory with damaged checkpoints, and the damaged file. sled writes it at the second
/// start.
fn with_damaged_checkpoints() -> (tempfile::TempDir, Incarnations, PathBuf) {
    let (dir, incarnations) = grown(1);
    open(dir.path()).0.close();
    let files = files(&dir.path().join("state/1"), "").into_iter();
    let snapshot = files.filter(|file| file.to_string_lossy().contains("/snap.")).max().unwrap();
    flip(&snapshot, 2);
    (dir, incarnations, snapshot)
}

/// Returns a directory whose journal was set aside, although only one byte was wrong for a while.
fn set_aside() -> (tempfile::TempDir, Incarnations) {
    let (dir, incarnations) = grown(1);
    let log = "0000000000000001.raftlog";
    flip(&dir.path().join("journal").join(log), 100);
    begins_anew(dir.path(), &incarnations);
    flip(&dir.path().join("journal.damaged-1").join(log), 100);
    (dir, incarnations)
}

#[test]
fn a_journal_and_its_checkpoints_are_put_back_together() {
    let (dir, incarnations) = set_aside();
    let found = data_set_aside(dir.path()).unwrap();
    assert_eq!(names(dir.path()), [["journal.damaged-1", "state.damaged-1"]]);
    assert!(found[0].bytes > 0 && found[0].written.elapsed().unwrap() < WAIT, "{found:?}");
    let restored = restore_data(dir.path(), None).unwrap();
    assert_eq!(restored.data, found[0]);
    assert_eq!(names(dir.path()), [["journal.damaged-2", "state.damaged-2"]]);
    is_whole(dir.path(), &incarnations);
}

#[test]
fn a_start_after_an_interrupted_restore_loses_nothing() {
    let (dir, incarnations) = set_aside();
    let before = data_set_aside(dir.path()).unwrap();
    // Simulates a crash after the first step, which changes only the incarnation record.
    let restored = Incarnations { known: BTreeMap::new(), ..incarnations.clone() };
    IncarnationStore::of(dir.path()).keep(&restored).unwrap();
    begins_anew(dir.path(), &incarnations);
    assert!(names(dir.path()).contains(&before[0].parts));
    // The data that was in use meanwhile has no incarnation, and is not the one to restore.
    assert_eq!(restore_data(dir.path(), None).unwrap().data, before[0]);
    is_whole(dir.path(), &incarnations);
}

#[test]
fn checkpoints_alone_are_put_back() {
    let (dir, incarnations, snapshot) = with_damaged_checkpoints();
    assert!(open(dir.path()).1.checkpoints_lost);
    let aside = dir.path().join("state.damaged-1");
    flip(&aside.join(snapshot.file_name().unwrap()), 2);
    assert_eq!(names(dir.path()), [["state.damaged-1"]]);
    restore_data(dir.path(), None).unwrap();
    is_whole(dir.path(), &incarnations);
    // The same command exchanges the checkpoints again.
    assert_eq!(names(dir.path()), [["state.damaged-2"]]);
    restore_data(dir.path(), None).unwrap();
    assert_eq!(names(dir.path()), [["state.damaged-3"]]);
    assert_eq!(open(dir.path()).1.shards[&ShardId(1)].image, None);
}

#[test]
fn data_that_the_cluster_has_replaced_is_not_put_back() {
    let (dir, _) = set_aside();
    let store = IncarnationStore::of(dir.path());
    let incarnation = Some(Incarnation(2));
    store.keep(&Incarnations { incarnation, ..open(dir.path()).0.incarnations.clone() }).unwrap();
    let before = tree(dir.path());
    let error = restore_data(dir.path(), None).unwrap_err();
    assert!(matches!(error, StoreError::Outdated { .. }), "{error}");
    assert_eq!(tree(dir.path()), before);
}

#[test]
fn checkpoints_from_before_a_replaced_journal_are_not_put_back() {
    let (dir, ..) = with_damaged_checkpoints();
    let (store, _) = open(dir.path());
    let incarnations = store.incarnations.clone();
    store.close();
    drop(store);
    std::fs::remove_dir_all(dir.path().join("journal")).unwrap();
    begins_anew(dir.path(), &incarnations);
    let (store, _) = open(dir.path());
    let granted = Incarnations { incarnation: Some(Incarnation(2)), ..store.incarnations.clone() };
    store.incarnation_store.keep(&granted).unwrap();
    store.close();
    drop(store);
    let journal = dir.path().join("journal.damaged-9");
    std::fs::create_dir(&journal).unwrap();
    assert!(names(dir.path()).len() > 1);
    let error = restore_data(dir.path(), None).unwrap_err();
    assert!(matches!(error, StoreError::Outdated { .. }), "{error}");
}

#[test]
fn a_running_node_keeps_its_data() {
    let (dir, _) = set_aside();
    let (_store, _) = open(dir.path());
    let error = restore_data(dir.path(), None).unwrap_err();
    assert!(matches!(error, StoreError::Locked { .. }), "{error}");
    assert_eq!(names(dir.path()).len(), 1);
}

#[test]
fn without_set_aside_data_nothing_changes() {
    let (dir, incarnations) = grown(1);
    for name in [None, Some("journal.damaged-7")] {
        let error = restore_data(dir.path(), name).unwrap_err();
        assert!(matches!(error, StoreError::NothingAside { .. }), "{error}");
    }
    is_whole(dir.path(), &incarnations);
}

#[test]
fn data_that_version_0_1_0_set_aside_is_recognised() {
    let dir = tempfile::tempdir().unwrap();
    for name in ["state.damaged-1", "journal.damaged-1", "state.damaged-2/3", "state.damaged-4/5"] {
        std::fs::create_dir_all(dir.path().join(name)).unwrap();
    }
    // The first one is a database. The others are whole directories.
    std::fs::write(dir.path().join("state.damaged-1/db"), b"").unwrap();
    let mut found = names(dir.path());
    found.sort();
    let journal = vec!["journal.damaged-1".to_owned(), "state.damaged-2".to_owned()];
    assert_eq!(found, [journal, vec!["state.damaged-1".into()], vec!["state.damaged-4".into()]]);
}
