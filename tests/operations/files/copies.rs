//! Promise: `rookery status` reports files with too few copies or none, and `--safe-to-stop` keeps
//! the last copy of a file running.

use std::fs;

use testkit::client::files::{File, copies, upload};
use testkit::cluster::Cluster;
use testkit::cluster::commands::answers;
use testkit::cluster::config_edit::{FULL_DISK, edited};

use crate::ROOKERY;

#[tokio::test]
async fn the_status_follows_a_file_from_two_copies_to_none() {
    let cluster = Cluster::prepared(ROOKERY, 3, "");
    fs::write(cluster.config_file(), edited(&cluster, "cluster.shards = 4")).unwrap();
    cluster.start_all();
    cluster.ready().await;
    let id = upload(&cluster.media_url("a"), &cluster.user("ann").await, &File::new(1_000)).await;
    answers(&cluster, "status", 0, "1 file, 1 on 2 nodes").await;
    let has_copy =
        |node: &String| copies(&cluster, &id).iter().any(|it| it.starts_with(cluster.data(node)));
    let holders: Vec<String> = cluster.names().into_iter().filter(has_copy).collect();
    let restart_without_files = async |node: &str| {
        cluster.kill9_all();
        fs::remove_dir_all(cluster.data(node).join("media")).unwrap();
        cluster.start_all();
        cluster.ready().await;
        let (code, text) = cluster.run(&["status"]);
        assert_eq!(code, Some(1), "{text}");
    };

    fs::write(cluster.config_file(), edited(&cluster, FULL_DISK)).unwrap();
    restart_without_files(&holders[0]).await;
    answers(&cluster, "status", 1, "1 file has a single copy").await;
    answers(&cluster, &format!("status --safe-to-stop {}", holders[0]), 0, "can stop").await;
    for command in ["status --safe-to-stop", "drain"] {
        let words = format!("{command} {}", holders[1]);
        answers(&cluster, &words, 1, "1 file has no copy on another running node").await;
    }

    restart_without_files(&holders[1]).await;
    answers(&cluster, "status", 1, "1 file has no copy on any node").await;
    answers(&cluster, "status", 1, "`rookery files lost --from BACKUP`").await;
    answers(&cluster, "files lost", 0, &id).await;
    answers(&cluster, "files lost --forget", 0, "forgotten").await;
    answers(&cluster, &format!("status --url {}", cluster.admin_url("c")), 0, "").await;
}
