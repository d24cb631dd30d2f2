//! Promise: the nodes keep the files of a user's backup while no device is online.

use std::fs;

use actors::files::{FileId, Stored};
use hyper::Method;
use rookery::media::Listing;
use testkit::client::backup_owner::{Owner, SPARE, proof, recover};
use testkit::client::files::{File, copies};
use testkit::client::files::{serves_files, uploads};
use testkit::client::web;
use testkit::client::web::{ok, refused};
use testkit::cluster::Cluster;
use testkit::cluster::commands::done;
use testkit::cluster::config_edit::edited;
use testkit::deadline::eventually;

use super::bucket::Storage;
use crate::ROOKERY;

const DAY_MS: u64 = 86_400_000;

/// Cluster whose clock advances by days.
struct Scene {
    cluster: Cluster,
    /// Whether the days count as running time, in which files expire.
    counts_days: bool,
}

impl Scene {
    fn new(nodes: u16, settings: &str) -> Self {
        let scene =
            Self { cluster: Cluster::prepared(ROOKERY, nodes, settings), counts_days: true };
        scene.edit("cluster.shards = 4");
        scene
    }

    fn edit(&self, setting: &str) {
        fs::write(self.cluster.config_file(), edited(&self.cluster, setting)).unwrap();
    }

    async fn start(&self, nodes: &[&str], day: u64) {
        let clock = self.cluster.config_file().with_file_name("clock");
        fs::write(&clock, (day * DAY_MS).to_string()).unwrap();
        for node in nodes {
            let mut command = ROOKERY.command();
            command.env("ROOKERY_CLOCK_OFFSET_FILE", &clock).env("ROOKERY_FILES_REPAIR_MS", "200");
            command.envs(self.counts_days.then_some(("ROOKERY_FILES_EXPIRE_BY_CLOCK", "1")));
            self.cluster.start_node_by(command, node);
        }
        self.cluster.ready().await;
    }

    /// Restarts the only node. Its mailboxes are then only on the disk.
    async fn restart(&self, day: u64) {
        self.cluster.terminate("a").await;
        self.start(&["a"], day).await;
    }

    /// Writes a backup with a segment, another user's photo, and a photo that is gone.
    async fn back_up(&self) -> (Owner, Vec<(String, File)>) {
        let cluster = &self.cluster;
        let ann = Owner::new(cluster.url("a"), cluster.user("ann").await).await;
        let mut files = uploads(cluster, &ann.user, &[100]).await;
        files.extend(uploads(cluster, &cluster.user("bob").await, &[200]).await);
        let photos =
            ann.list(&format!("media {} 200\nmedia {} 1\n", files[1].0, "a".repeat(32))).await;
        ok(ann.write(1, &format!("file {} 100\nlist {photos}\n", files[0].0)).await);
        (ann, files)
    }

    /// Returns the day on which a file expires.
    async fn last_day(&self, id: &str) -> Option<u64> {
        let (id, admin) = (id.parse::<FileId>().unwrap(), self.cluster.admin_url("a"));
        let url = format!("{admin}/admin/backup/directories/{}", id.prefix());
        let answer = web::call(Method::GET, &url, Some(&self.cluster.admin_token()), None).await;
        let listing: Listing<(FileId, Stored)> = serde_json::from_value(answer.ok()?.body).ok()?;
        let (_, stored) = listing.items.into_iter().find(|(other, _)| *other == id)?;
        Some(stored.until.0.saturating_sub(actors::clock::wall().0).div_ceil(DAY_MS))
    }

    /// Waits for the first renewal since the start of the nodes, and checks its result.
    async fn renews(&self, files: &[(String, File)], day: u64) {
        eventually(&format!("a node should renew the backup on day {day}"), || async {
            let mut metrics = String::new();
            for node in self.cluster.names() {
                let answer = web::get(&format!("{}/metrics", self.cluster.admin_url(&node))).await;
                metrics.extend(answer.map(|answer| answer.text));
            }
            metrics
                .contains("rookery_user_backup_renewals_total{result=\"complete\"}")
                .then_some(())
        })
        .await;
        for (id, _) in files {
            assert_eq!(
                eventually("the file should be listed", || self.last_day(id)).await,
                day + 61
            );
        }
    }
}

#[tokio::test]
async fn a_backup_outlasts_200_days_without_a_client_and_a_late_restore() {
    let scene = Scene::new(1, "");
    scene.start(&["a"], 0).await;
    let (mut ann, files) = scene.back_up().await;
    let unlisted = uploads(&scene.cluster, &ann.user, &[300]).await.remove(0).0;
    let (backup, early) =
        (ann.get("/v1/backup").await, proof(&ann.url, &ann.user.name, SPARE).await);
    scene.edit("backup.enabled = false");
    for day in [50, 100, 150, 200] {
        scene.restart(day).await;
        scene.renews(&files, day).await;
    }
    let has_expired = || async { copies(&scene.cluster, &unlisted).is_empty().then_some(()) };
    eventually("a file outside the backup should expire", has_expired).await;
    refused(recover(&ann.url, &early).await, "403 challenge expired");
    ok(ann.recover().await);
    serves_files(&scene.cluster, &ann.user, &files).await;
    refused(ann.put("").await, "403  disabled");

    let dir = ROOKERY.scratch();
    let to = dir.path().to_str().unwrap();
    done(&scene.cluster, &["backup", "--to", to]).await;
    let next = Scene { counts_days: false, ..Scene::new(1, "") };
    next.edit("cluster.shards = 8");
    done(&next.cluster, &["restore", to]).await;
    next.start(&["a"], 400).await;
    next.renews(&files, 400).await;
    ann.url = next.cluster.url("a");
    ok(ann.recover().await);
    assert_eq!(ann.get("/v1/backup").await, backup);
    serves_files(&next.cluster, &ann.user, &files).await;
}

#[tokio::test]
async fn a_newly_listed_file_is_kept_at_once_and_outlasts_its_replaced_head() {
    let scene = Scene::new(1, "");
    scene.start(&["a"], 0).await;
    let mut ann = Owner::new(scene.cluster.url("a"), scene.cluster.user("ann").await).await;
    let files = uploads(&scene.cluster, &ann.user, &[100, 200]).await;
    let (photo, larger) = (&files[0].0, &files[1].0);
    scene.restart(60).await;
    ok(ann.recover().await);
    ok(ann.write(1, &format!("media {photo} 100\nmedia {larger} 1\n")).await);
    ok(ann.write(2, &format!("media {larger} 1\n")).await);
    let is_kept = || async { scene.last_day(photo).await.filter(|day| *day == 121) };
    eventually("the photo should get a later date", is_kept).await;
    assert_eq!(scene.last_day(larger).await, Some(61));
}

#[tokio::test]
async fn two_nodes_of_three_keep_a_backup() {
    let scene = Scene::new(3, "");
    scene.start(&["a", "b", "c"], 0).await;
    let (mut ann, files) = scene.back_up().await;
    scene.cluster.kill9_all();
    let has_copy = copies(&scene.cluster, &files[0].0)
        .iter()
        .any(|it| it.starts_with(scene.cluster.data("b")));
    scene.start(&["a", if has_copy { "c" } else { "b" }], 50).await;
    scene.renews(&files, 50).await;
    ok(ann.recover().await);
    serves_files(&scene.cluster, &ann.user, &files).await;
}

#[tokio::test]
async fn a_bucket_keeps_a_backup() {
    let Some(storage) = Storage::start().await else { return };
    let scene = Scene::new(1, &storage.settings(false));
    scene.start(&["a"], 0).await;
    let (_, files) = scene.back_up().await;
    scene.restart(50).await;
    scene.renews(&files, 50).await;
}
