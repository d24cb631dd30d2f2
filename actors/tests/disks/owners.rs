//! Owners: root creates no files that the user of a node could not read.

use std::os::unix::fs::chown;

use actors::archive::{ArchiveError, BackupDirectory};
use rustix::process::geteuid;

#[test]
fn root_writes_nothing_for_other_users() {
    let (own, foreign) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    BackupDirectory::open(own.path(), "nest").unwrap();
    if !geteuid().is_root() {
        testbase::skip("only root can give a directory to another user");
        return;
    }
    chown(foreign.path(), Some(12_345), None).unwrap();
    for dir in [foreign.path(), &foreign.path().join("new/data")] {
        let opened = BackupDirectory::open(dir, "nest");
        assert!(matches!(opened, Err(ArchiveError::Owner(_))), "{dir:?}");
    }
}
