//! Lasting read errors: the second start treats an unreadable file like one with a wrong checksum.

use std::os::unix::fs::symlink;

use super::failures::UNREADABLE;
use super::incarnations::{begins_anew, grown};
use super::*;

/// Returns a directory with data, whose first start has failed at an unreadable file.
fn failed_once(name: &str) -> (tempfile::TempDir, Incarnations) {
    let (dir, incarnations) = grown(1);
    let file = dir.path().join(name);
    let _may_be_new = std::fs::remove_file(&file);
    symlink(UNREADABLE, &file).unwrap();
    let error = start(dir.path(), forgiving()).unwrap_err();
    assert!(matches!(error, StoreError::Io(_)), "{name}: {error}");
    assert_eq!(data_set_aside(dir.path()).unwrap(), []);
    (dir, incarnations)
}

fn start(dir: &Path, options: StoreOptions) -> Result<Recovery, StoreError> {
    read_place(dir)?;
    Store::open(dir, &wanted(), options).map(|(_, recovery)| recovery)
}

#[test]
fn an_unreadable_journal_is_set_aside() {
    for name in ["journal/0000000000000001.raftlog", "journal/birth"] {
        let (dir, incarnations) = failed_once(name);
        begins_anew(dir.path(), &incarnations);
        assert!(dir.path().join(name.replace("journal", "journal.damaged-1")).is_symlink());
        assert!(!dir.path().join(read_errors::FILE).exists(), "the new journal is no suspect");
    }
}

#[test]
fn an_unreadable_database_is_set_aside_without_the_journal() {
    for name in ["state/1/conf", "state/1/snap.7FFFFFFFFFFFFFF0"] {
        let (dir, incarnations) = failed_once(name);
        let (store, recovery) = open(dir.path());
        assert!(recovery.checkpoints_lost, "{name}");
        assert_eq!(store.incarnations, incarnations);
    }
}

#[test]
fn without_other_replicas_unreadable_data_is_refused_and_stays() {
    for name in ["journal/0000000000000001.raftlog", "state/1/conf"] {
        let (dir, _) = failed_once(name);
        let before = tree(dir.path());
        let error = start(dir.path(), options()).unwrap_err();
        assert!(error.refuses_data() && error.to_string().contains("restore a backup"), "{error}");
        assert_eq!(tree(dir.path()), before);
    }
}

#[test]
fn an_unreadable_identity_names_its_remedy() {
    for name in ["node.id", "births", "map"] {
        let (dir, _) = failed_once(name);
        let error = start(dir.path(), forgiving()).unwrap_err();
        assert!(matches!(error, StoreError::IdentityDamaged { .. }), "{name}: {error}");
    }
}

#[test]
fn an_unreadable_record_of_damage_is_ignored() {
    let (dir, _) = failed_once("damage");
    assert!(start(dir.path(), forgiving()).unwrap().shards[&ShardId(1)].image.is_some());
}

#[test]
fn a_read_error_on_a_disk_that_cannot_be_written_is_no_damage() {
    let (dir, _) = failed_once("journal/0000000000000001.raftlog");
    std::fs::create_dir(dir.path().join("read-errors.new")).unwrap();
    let error = start(dir.path(), forgiving()).unwrap_err();
    assert!(matches!(error, StoreError::Io(_)), "{error}");
    assert_eq!(data_set_aside(dir.path()).unwrap(), []);
}

#[test]
fn a_link_to_a_journal_that_is_not_mounted_is_no_damage() {
    let (dir, incarnations) = grown(1);
    let [journal, away, mount] = ["journal", "away", "mount"].map(|name| dir.path().join(name));
    std::fs::rename(&journal, &away).unwrap();
    symlink(&mount, &journal).unwrap();
    for _ in 0..2 {
        assert!(!start(dir.path(), forgiving()).unwrap_err().refuses_data());
    }
    std::fs::rename(&away, &mount).unwrap();
    assert_eq!(open(dir.path()).0.incarnations, incarnations);
}

#[test]
fn a_running_node_gives_up_its_database_only_for_a_lasting_error() {
    let (dir, _) = grown(1);
    let (store, _) = open(dir.path());
    let (checkpoints, began) = (&store.checkpoints, crate::clock::monotonic());
    let wait_until = |condition: &dyn Fn() -> bool| {
        while !condition() {
            assert!(began.elapsed() < WAIT);
            crate::clock::pause(Duration::from_millis(1));
        }
    };
    assert!(!checkpoints.raw_fail_read().proves_damage());
    wait_until(&|| !dir.path().join(read_errors::FILE).exists());
    assert_eq!(checkpoints.damage().read().database, Database::Whole);

    symlink(UNREADABLE, dir.path().join("state/1/blobs/1")).unwrap();
    assert!(!checkpoints.raw_fail_read().proves_damage());
    wait_until(&|| checkpoints.damage().read().database == Database::Damaged);
    assert!(checkpoints.raw_fail_read().proves_damage());
}
