//! Releases: the data directories, archives and backups of each release open whole.
//!
//! The program of the release has written its folder `release_COMMIT`. `Recorded` has the table of the
//! releases, and their content.

use std::fs;

use actors::level::NEWEST;
use testkit::client::files::{file_services_answer, upload};
use testkit::client::issuer::Issuer;
use testkit::client::traffic::Traffic;
use testkit::cluster::Cluster;
use testkit::cluster::commands::done;
use testkit::cluster::config_edit::edited;
use testkit::cluster::disks::copy_directory;
use testkit::cluster::versions::recorded::{
    RELEASES, Recorded, assert_bob_has_all_messages, photo,
};
use testkit::cluster::versions::{rises, start_all, stop_all};

use super::ROOKERY;
use super::recording::record;

/// Level of the first release with files and archives. Its archives have no files.
const ARCHIVE_LEVEL: u8 = 2;
/// Level of the first release with backups.
const BACKUP_LEVEL: u8 = 3;

#[tokio::test]
async fn all_nodes_of_each_release_are_upgraded_together() {
    for release in RELEASES {
        println!("{release:?}");
        let issuer = Issuer::new(ROOKERY);
        let cluster = release.cluster(ROOKERY, &issuer.settings);
        for name in cluster.names() {
            copy_directory(&release.path(&name), &cluster.data(&name)).unwrap();
        }
        start_all(&cluster, || ROOKERY.rising_after(500)).await;
        let (traffic, ()) = tokio::join!(used(&cluster), issuer.assert_note_is_kept(&cluster));
        rises(&cluster, NEWEST).await;
        traffic.goes_on(20).await;
        traffic.kill9_all(&cluster).await;
        for name in cluster.names() {
            // The first release refuses each other format than 3, and leaves the data as it is.
            let identity = fs::read_to_string(cluster.data(&name).join("node.id")).unwrap();
            assert!(identity.starts_with("format = 4\n"), "{identity}");
        }
        cluster.start_all();
        cluster.ready().await;
        traffic.finish().await;
        release.assert_whole(&cluster).await;
        if release.level >= ARCHIVE_LEVEL {
            assert_photo_outlasts_another_uploader(release, &cluster).await;
        }
    }
}

/// Reads the recorded messages, and starts new ones.
async fn used(cluster: &Cluster) -> Traffic {
    assert_bob_has_all_messages(cluster, "phone").await;
    let (ann, dan) = (cluster.user("ann").await, cluster.user("dan").await);
    let traffic = Traffic::start(&ann, &cluster.urls(), &dan, &cluster.urls());
    traffic.goes_on(20).await;
    traffic
}

/// A file of version 0.2.0 has no owner, and must not become the property of its next uploader.
async fn assert_photo_outlasts_another_uploader(release: &Recorded, cluster: &Cluster) {
    let eve = cluster.user("eve").await;
    file_services_answer(cluster, &eve).await;
    upload(&cluster.media_url("a"), &eve, &photo()).await;
    let report = done(cluster, &["user", "delete", &eve.name, "--files", "--yes"]).await;
    assert_eq!(report["files"]["shared"], 1, "{report}");
    release.assert_photo_is_served(cluster).await;
}

#[tokio::test]
async fn an_archive_of_each_release_is_restored_to_another_number_of_shards() {
    for release in RELEASES.iter().filter(|release| release.level >= ARCHIVE_LEVEL) {
        let cluster = Cluster::prepared(ROOKERY, 1, "");
        let folders = ["a", "b", "c"].map(|name| release.path(name).join("media"));
        for media in folders.iter().filter(|it| release.level == ARCHIVE_LEVEL && it.exists()) {
            copy_directory(media, &cluster.data("a").join("media")).unwrap();
        }
        assert_restored(release, "archive", &cluster).await;
    }
}

#[tokio::test]
async fn a_backup_of_each_release_is_restored_to_another_number_of_shards() {
    for release in RELEASES.iter().filter(|release| release.level >= BACKUP_LEVEL) {
        assert_restored(release, "backups", &Cluster::prepared(ROOKERY, 1, "")).await;
    }
}

async fn assert_restored(release: &Recorded, part: &str, cluster: &Cluster) {
    println!("{release:?}");
    fs::write(cluster.config_file(), edited(cluster, "cluster.shards = 5")).unwrap();
    done(cluster, &["restore", "--keep-epochs", release.path(part).to_str().unwrap()]).await;
    start_all(cluster, || ROOKERY.rising_after(0)).await;
    rises(cluster, NEWEST).await;
    release.assert_whole(cluster).await;
}

/// Records the release whose program `ROOKERY_PREVIOUS` names.
#[tokio::test]
#[ignore = "writes to the source tree"]
async fn record_a_release() {
    let ((program, release), issuer) = (Recorded::of_previous(), Issuer::new(ROOKERY));
    assert!(!release.path("a").exists(), "{release:?} is recorded");
    let cluster = release.cluster(ROOKERY, &issuer.settings);
    start_all(&cluster, || program.command()).await;
    issuer.write_note(&cluster).await;
    release.fill(&program, &cluster).await;
    if release.level >= BACKUP_LEVEL {
        // A backup contains the configuration, and that of the issuer names a path of this machine.
        let text = fs::read_to_string(cluster.config_file()).unwrap();
        let mut config: toml::Table = text.parse().unwrap();
        config["auth"].as_table_mut().unwrap().remove("issuer");
        fs::write(cluster.config_file(), config.to_string()).unwrap();
        program.run(&cluster, &["backup", "--to", release.path("backups").to_str().unwrap()]);
    }
    stop_all(&cluster).await;
    for name in cluster.names() {
        record(&cluster.data(&name), &release.path(&name));
    }
    if release.level >= ARCHIVE_LEVEL {
        program.archive(&cluster, &release.path("archive"));
    }
}
