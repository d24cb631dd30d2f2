//! Procedures: the steps of an upgrade from the previous release.

use std::fs;
use std::process::Command;

use actors::level::NEWEST;
use testkit::client::files::{serves_files, uploads};
use testkit::client::issuer::Issuer;
use testkit::client::traffic::Traffic;
use testkit::cluster::Cluster;
use testkit::cluster::commands::done;
use testkit::cluster::config_edit::edited;
use testkit::cluster::offline_fixture::Chat;
use testkit::cluster::versions::{Release, replace, rises, start_all, stop_all};

use crate::ROOKERY;

/// Setting for quick stops: no load balancer needs time to notice them.
pub(crate) const NO_NOTICE: &str = "[process]\ndrain_notice_s = 0";

/// Starts three nodes by this program, and lets one user write to another all the time.
pub(crate) async fn in_use(program: impl Fn() -> Command) -> (Cluster, Traffic) {
    let cluster = Cluster::prepared(ROOKERY, 3, NO_NOTICE);
    start_all(&cluster, program).await;
    let (alice, bob) = (cluster.user("alice").await, cluster.user("bob").await);
    let traffic = Traffic::start(&alice, &cluster.urls(), &bob, &cluster.urls());
    (cluster, traffic)
}

/// Upgrades all nodes in turn, returns to the release in the same way, and upgrades them together.
pub(crate) async fn upgrade_in_turn_and_together(release: &Release) {
    let (cluster, traffic) = in_use(|| release.command()).await;
    traffic.goes_on(200).await;
    // The way back stays open, because the level rises only after ten minutes.
    for is_upgrade in [true, false] {
        for name in cluster.names() {
            let program = if is_upgrade { ROOKERY.command() } else { release.command() };
            traffic.amid(replace(&cluster, &name, program)).await;
            traffic.goes_on(20).await;
        }
    }
    traffic.amid(stop_all(&cluster)).await;
    start_all(&cluster, || ROOKERY.rising_after(500)).await;
    rises(&cluster, NEWEST).await;
    traffic.goes_on(100).await;
    traffic.finish().await;
}

/// Restores an archive of the release to another number of shards.
pub(crate) async fn restore_to_more_shards(release: &Release) {
    let with_shards = |shards: u16| {
        let cluster = Cluster::prepared(ROOKERY, 1, "");
        let text = edited(&cluster, &format!("cluster.shards = {shards}"));
        fs::write(cluster.config_file(), text).unwrap();
        cluster
    };
    let (old, new, saved) = (with_shards(4), with_shards(16), ROOKERY.scratch());
    start_all(&old, || release.command()).await;
    let chat = Chat::start(old).await;
    chat.cluster.kill9_all();
    release.archive(&chat.cluster, saved.path());
    done(&new, &["restore", "--keep-epochs", saved.path().to_str().unwrap()]).await;
    start_all(&new, || ROOKERY.rising_after(0)).await;
    rises(&new, NEWEST).await;
    let mut chat = chat.moved_to(new);
    chat.store(5, 10).await;
    chat.serves_all().await;
}

/// Upgrades a node whose user has a token of an external issuer.
pub(crate) async fn upgrade_with_an_issuer(release: &Release) {
    let issuer = Issuer::new(ROOKERY);
    let cluster = Cluster::prepared(ROOKERY, 1, &issuer.settings);
    start_all(&cluster, || release.command()).await;
    issuer.write_note(&cluster).await;
    stop_all(&cluster).await;
    start_all(&cluster, || ROOKERY.rising_after(500)).await;
    issuer.assert_note_is_kept(&cluster).await;
}

/// Restores a backup of the release, and one of a cluster with both versions.
pub(crate) async fn back_up_before_and_during_an_upgrade(release: &Release) {
    let cluster = Cluster::prepared(ROOKERY, 3, NO_NOTICE);
    start_all(&cluster, || release.command()).await;
    let ann = cluster.user("ann").await;
    let files = uploads(&cluster, &ann, &[100, 200, 300]).await;
    let mut chat = Chat::start(cluster).await;
    let (before, during) = (ROOKERY.scratch(), ROOKERY.scratch());

    release.run(&chat.cluster, &["backup", "--to", before.path().to_str().unwrap()]);
    replace(&chat.cluster, "a", ROOKERY.command()).await;
    serves_files(&chat.cluster, &ann, &files).await;
    done(&chat.cluster, &["backup", "--to", during.path().to_str().unwrap()]).await;

    for saved in [before, during] {
        let next = Cluster::prepared(ROOKERY, 1, "");
        done(&next, &["restore", saved.path().to_str().unwrap()]).await;
        next.start_all();
        chat = chat.moved_to(next);
        chat.serves_all().await;
        serves_files(&chat.cluster, &ann, &files).await;
    }
}
