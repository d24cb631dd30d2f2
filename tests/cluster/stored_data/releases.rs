//! Releases: the archives and backups of each release open whole.
//!
//! The program of the release has written its folder `release_COMMIT`. `Recorded` has the table of the
//! releases, and their content. `tests/upgrades/recorded_nodes.rs` opens their data directories.

use std::fs;

use actors::level::NEWEST;
use testkit::client::issuer::Issuer;
use testkit::cluster::Cluster;
use testkit::cluster::commands::done;
use testkit::cluster::config_edit::edited;
use testkit::cluster::disks::copy_directory;
use testkit::cluster::versions::recorded::{ARCHIVE_LEVEL, RELEASES, Recorded};
use testkit::cluster::versions::{rises, start_all, stop_all};

use super::ROOKERY;
use super::recording::record;

/// Level of the first release with backups.
const BACKUP_LEVEL: u8 = 3;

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
