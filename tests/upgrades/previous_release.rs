//! Previous release: upgrades from the running program that `.ci/previous` names.

use testkit::client::files::{serves_files, uploads};
use testkit::cluster::Cluster;
use testkit::cluster::commands::done;
use testkit::cluster::offline_fixture::Chat;
use testkit::cluster::versions::{Release, replace, start_all};

use crate::ROOKERY;
use crate::procedures::{self, NO_NOTICE};

#[tokio::test]
async fn nodes_are_upgraded_in_turn_and_together() {
    let Some(release) = Release::previous() else { return };
    procedures::upgrade_in_turn_and_together(&release).await;
}

#[tokio::test]
async fn an_archive_gets_another_number_of_shards() {
    let Some(release) = Release::previous() else { return };
    procedures::restore_to_more_shards(&release).await;
}

#[tokio::test]
async fn users_of_an_issuer_keep_their_mailbox() {
    let Some(release) = Release::previous() else { return };
    procedures::upgrade_with_an_issuer(&release).await;
}

#[tokio::test]
async fn files_and_backups_from_before_and_during_an_upgrade_are_whole() {
    let Some(release) = Release::previous() else { return };
    let cluster = Cluster::prepared(ROOKERY, 3, NO_NOTICE);
    start_all(&cluster, || release.command()).await;
    let ann = cluster.user("ann").await;
    let files = uploads(&cluster, &ann, &[100, 200, 300]).await;
    let mut chat = Chat::start(cluster).await;
    let (before, during) = (ROOKERY.scratch(), ROOKERY.scratch());

    let mut backup = release.command();
    backup.arg("backup").arg("--to").arg(before.path());
    let output = backup.arg("--config").arg(chat.cluster.config_file()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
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
