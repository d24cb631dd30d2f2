//! Recorded nodes: the data directories of each release open whole, and rise to the newest level.

use std::fs;

use actors::level::NEWEST;
use testkit::client::files::{file_services_answer, upload};
use testkit::client::issuer::Issuer;
use testkit::client::traffic::Traffic;
use testkit::cluster::Cluster;
use testkit::cluster::commands::done;
use testkit::cluster::disks::copy_directory;
use testkit::cluster::versions::recorded::{
    ARCHIVE_LEVEL, RELEASES, Recorded, assert_bob_has_all_messages, photo,
};
use testkit::cluster::versions::{rises, start_all};

// Recorded data has the default number of shards.
testkit::program_under_test!(ProductDefaults);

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
