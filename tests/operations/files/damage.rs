//! Promise: `rookery verify` reads all files, and succeeds only when their damage is repaired.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use testkit::client::files::{MIB, copies, serves_files, uploads};
use testkit::cluster::Cluster;
use testkit::cluster::commands::{answers, done, run};
use testkit::cluster::config_edit::edited;

use crate::ROOKERY;

pub(super) fn prepared(nodes: u16) -> Cluster {
    let cluster = Cluster::prepared(ROOKERY, nodes, "");
    fs::write(cluster.config_file(), edited(&cluster, "cluster.shards = 4")).unwrap();
    cluster
}

/// Changes the last byte of a file.
pub(super) fn flip(file: &Path) {
    let mut bytes = fs::read(file).unwrap();
    *bytes.last_mut().unwrap() ^= 4;
    fs::write(file, bytes).unwrap();
}

#[tokio::test]
async fn verify_repairs_a_flipped_bit_and_a_bad_sector_from_the_other_copy() {
    let cluster = prepared(3);
    let disks: Vec<_> = cluster.names().iter().map(|node| cluster.faulty_disk(node)).collect();
    cluster.start_all();
    cluster.ready().await;
    let ann = cluster.user("ann").await;
    let files = uploads(&cluster, &ann, &[MIB + 1, 2_000, 300]).await;
    answers(&cluster, "status", 0, "3 files").await;
    flip(&copies(&cluster, &files[0].0)[0]);
    let unreadable = &copies(&cluster, &files[1].0)[1];
    let inode = fs::metadata(unreadable).unwrap().ino();
    for disk in &disks {
        disk.spoil(unreadable, 0);
    }

    let report = done(&cluster, &["verify"]).await;
    let nodes = report["files"]["nodes"].as_array().unwrap();
    let sum = |field: &str| nodes.iter().map(|node| node[field].as_u64().unwrap()).sum::<u64>();
    assert_eq!((sum("found"), sum("unreadable")), (2, 0), "{report}");
    for (id, file) in &files {
        let contents = copies(&cluster, id).into_iter().map(|copy| fs::read(copy).unwrap());
        assert_eq!(contents.filter(|content| *content == file.bytes).count(), 2);
    }
    assert_ne!(fs::metadata(unreadable).unwrap().ino(), inode);
    serves_files(&cluster, &ann, &files).await;

    cluster.kill9("c");
    let (code, report, text) = run(&cluster, &["verify"]).await;
    let state = report["files"]["nodes"][2]["state"].as_str();
    assert_eq!((code, state), (Some(1), Some("silent")), "{text}");
}

#[tokio::test]
async fn verify_fails_for_as_long_as_the_only_copy_of_a_file_is_damaged() {
    let cluster = prepared(1);
    cluster.start_all();
    cluster.ready().await;
    let files = uploads(&cluster, &cluster.user("ann").await, &[100, 200]).await;
    answers(&cluster, "status", 0, "2 files").await;
    answers(&cluster, "verify", 0, "no damage\n  read: accounts and messages, 2 intact files")
        .await;
    flip(&copies(&cluster, &files[0].0)[0]);
    for verdict in ["node a: damaged", "files are lost"] {
        let (code, text) = cluster.run(&["verify"]);
        let says = [verdict, "1 intact file", "1 file lost", "rookery files lost --from"];
        assert!(code == Some(1) && says.iter().all(|part| text.contains(part)), "{text}");
        cluster.kill9_all();
        cluster.start_all();
        cluster.ready().await;
    }
}
