//! Recording: the copy of a data directory in the source tree.

use std::fs;
use std::path::Path;

use testkit::cluster::disks::copy_directory;

/// Copies the data directory of a stopped node into the source tree.
pub(super) fn record(data: &Path, recorded: &Path) {
    copy_directory(data, recorded).unwrap();
    // The journal reserves space, which is all zeros.
    let journal = recorded.join("journal/0000000000000001.raftlog");
    let mut bytes = fs::read(&journal).unwrap();
    bytes.truncate(bytes.iter().rposition(|byte| *byte != 0).unwrap() + 1);
    fs::write(journal, bytes).unwrap();
    let unneeded = ["LOCK", "journal/LOCK", "ballast"].map(|name| recorded.join(name));
    unneeded.iter().filter(|file| file.exists()).for_each(|file| fs::remove_file(file).unwrap());
}
