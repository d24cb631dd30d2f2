//! Release 0.5.0: upgrades from its running program. `.ci/nightly upgrades` runs them.

use testkit::cluster::versions::Release;

use crate::procedures;

#[tokio::test]
async fn nodes_are_upgraded_in_turn_and_together() {
    let Some(release) = Release::v0_5() else { return };
    procedures::upgrade_in_turn_and_together(&release).await;
}

#[tokio::test]
async fn an_archive_gets_another_number_of_shards() {
    let Some(release) = Release::v0_5() else { return };
    procedures::restore_to_more_shards(&release).await;
}

#[tokio::test]
async fn users_of_an_issuer_keep_their_mailbox() {
    let Some(release) = Release::v0_5() else { return };
    procedures::upgrade_with_an_issuer(&release).await;
}

#[tokio::test]
async fn files_and_backups_from_before_and_during_an_upgrade_are_whole() {
    let Some(release) = Release::v0_5() else { return };
    procedures::back_up_before_and_during_an_upgrade(&release).await;
}
