//! Owners: root creates no files that the user of a node could not read.

use std::os::unix::fs::chown;

use actors::archive::{ArchiveError, BackupDirectory, check_owner};
use rustix::process::geteuid;

#[test]
fn root_writes_nothing_for_other_users() {
    let dir = tempfile::tempdir().unwrap();
    check_owner(dir.path()).unwrap();
    if !geteuid().is_root() {
        testbase::skip("only root can give a directory to another user");
        return;
    }
    chown(dir.path(), Some(12_345), None).unwrap();
    assert!(matches!(BackupDirectory::open(dir.path(), "nest"), Err(ArchiveError::Owner(_))));
    for dir in [dir.path(), &dir.path().join("new/data")] {
        assert!(matches!(check_owner(dir), Err(ArchiveError::Owner(_))), "{dir:?}");
    }
}
