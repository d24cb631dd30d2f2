//! Privacy tests: other users of the machine cannot read the files of a node.

use std::os::unix::fs::PermissionsExt as _;

use super::*;

fn allow(path: &Path, mode: u32) {
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode)).unwrap();
}

fn mode(path: &Path) -> u32 {
    path.metadata().unwrap().permissions().mode() & 0o777
}

fn check(dir: &Path) {
    for path in tree(dir) {
        let expected = if path.is_dir() { 0o700 } else { 0o600 };
        assert_eq!(mode(&path), expected, "{}", path.display());
    }
}

fn fill(dir: &Path) {
    let (store, _) = store(dir);
    write(&store.journal, vec![appended(1, 1, 1..=3)]);
    let long = "x".repeat(20_000);
    stored(&store.checkpoints, vec![checkpoint(1, 3, &[("a", "b"), ("long", &long)], &[])]);
    ProgressStore::of(dir).keep(&crate::facts::Records::default()).unwrap();
    store.close();
}

#[test]
fn the_files_of_a_node_are_private() {
    // New files are private, whatever the umask. Each test of this process sets it to the same.
    let parent = tempfile::tempdir().unwrap();
    let dir = parent.path().join("data");
    rustix::process::umask(rustix::fs::Mode::empty());
    fill(&dir);
    assert_eq!(mode(&dir), 0o700);
    check(&dir);
    // The permissions of existing files are corrected.
    let own = tree(&dir);
    assert!(own.len() > 10, "{own:?}");
    own.iter().for_each(|path| allow(path, if path.is_dir() { 0o755 } else { 0o644 }));
    allow(&dir, 0o755);
    let others = dir.join("notes.txt");
    std::fs::write(&others, b"").unwrap();
    allow(&others, 0o644);
    store(&dir).0.close();
    assert_eq!((mode(&dir), mode(&others)), (0o700, 0o644));
    std::fs::remove_file(&others).unwrap();
    check(&dir);
}

#[test]
fn the_permissions_of_a_foreign_directory_do_not_change() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path());
    let identity = dir.path().join("node.id");
    allow(&identity, 0o644);
    let foreign = ExpectedIdentity { node: "south".to_owned(), ..wanted() };
    assert!(Store::open(dir.path(), &foreign, options()).is_err());
    assert_eq!(mode(&identity), 0o644);
}
