//! Promise: `rookery files lost --from` brings lost files back, but no deleted or blocked ones.

use std::collections::BTreeSet;
use std::fs;

use bytes::Bytes;
use hyper::Method;
use serde_json::Value;
use testkit::client::files::{MIB, ask, copies, download, serves_files, uploads};
use testkit::cluster::commands::{answers, done, run};
use testkit::cluster::{Cluster, User};

use super::damage::{flip, prepared};
use crate::ROOKERY;

async fn restart_without_files(cluster: &Cluster) {
    cluster.kill9_all();
    for node in cluster.names() {
        fs::remove_dir_all(cluster.data(&node).join("media")).unwrap();
    }
    cluster.start_all();
    cluster.ready().await;
    answers(cluster, "status", 1, "no copy on any node").await;
}

fn ids(list: &Value) -> BTreeSet<&str> {
    list.as_array().unwrap().iter().map(|id| id.as_str().unwrap()).collect()
}

#[tokio::test]
async fn lost_files_return_from_a_backup_except_deleted_and_blocked_ones() {
    let (cluster, dir) = (prepared(3), ROOKERY.scratch());
    let backups = dir.path().to_str().unwrap();
    cluster.start_all();
    cluster.ready().await;
    let (ann, bob) = (cluster.user("ann").await, cluster.user("bob").await);
    let kept = uploads(&cluster, &ann, &[8 * MIB + 1, 100]).await;
    let blocked = uploads(&cluster, &ann, &[200]).await.remove(0);
    let deleted = uploads(&cluster, &bob, &[300]).await.remove(0);
    done(&cluster, &["backup", "--to", backups]).await;
    done(&cluster, &["files", "block", &blocked.0, "--yes"]).await;
    done(&cluster, &["user", "delete", &bob.name, "--files", "--yes"]).await;
    restart_without_files(&cluster).await;

    let report = done(&cluster, &["files", "lost", "--from", backups]).await;
    assert_eq!(ids(&report["restored"]), kept.iter().map(|(id, _)| id.as_str()).collect());
    assert!(kept.iter().all(|(id, _)| copies(&cluster, id).len() == 2));
    serves_files(&cluster, &ann, &kept).await;
    answers(&cluster, "status", 0, "2 files").await;

    let operator = User { name: String::new(), token: cluster.admin_token() };
    let put = async |user: &User, id: &str, bytes: &Bytes| {
        let url = format!("{}/admin/media/{id}/content?from=0", cluster.admin_url("b"));
        ask(Method::PUT, &url, user, &[], bytes.clone()).await.status
    };
    for (id, file) in [&blocked, &deleted] {
        assert_eq!(put(&operator, id, &file.bytes).await, 410);
        assert!(copies(&cluster, id).is_empty());
        assert_ne!(download(&cluster.media_url("a"), &ann, id).await.status, 200);
    }
    assert_eq!(put(&operator, &"a".repeat(32), &Bytes::new()).await, 410);
    assert_eq!(put(&ann, &kept[1].0, &kept[1].1.bytes).await, 401);
}

#[tokio::test]
async fn older_backups_and_forgotten_files_count_and_a_damaged_copy_stays_out() {
    let (cluster, dir) = (prepared(1), ROOKERY.scratch());
    let backups = dir.path().to_str().unwrap();
    cluster.start_all();
    cluster.ready().await;
    let ann = cluster.user("ann").await;
    let files = uploads(&cluster, &ann, &[100, 200]).await;
    let (intact, rotten) = (files[0].0.as_str(), files[1].0.as_str());
    done(&cluster, &["backup", "--to", backups]).await;
    answers(&cluster, "status", 0, "2 files").await;
    restart_without_files(&cluster).await;
    // The newest backup lists neither file.
    done(&cluster, &["backup", "--to", backups]).await;
    let in_backup = dir.path().join("files").join(&rotten[..2]).join(rotten);
    flip(&in_backup);

    let (code, report, text) = run(&cluster, &["files", "lost", "--from", backups]).await;
    let result = (code, ids(&report["restored"]), ids(&report["damaged"]));
    assert_eq!(result, (Some(1), [intact].into(), [rotten].into()), "{text}");
    assert!(copies(&cluster, rotten).is_empty());

    done(&cluster, &["files", "lost", "--forget"]).await;
    flip(&in_backup);
    let report = done(&cluster, &["files", "lost", "--from", backups]).await;
    assert_eq!(ids(&report["restored"]), [rotten].into());
    serves_files(&cluster, &ann, &files).await;
    answers(&cluster, "status", 0, "2 files").await;

    restart_without_files(&cluster).await;
    answers(&cluster, "status", 1, "2 files have no copy on any node").await;
}
