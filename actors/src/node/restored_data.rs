//! Restored data: completes a restore at the first start of its node.
//!
//! The nodes of a restored cluster agree on one random seed. A node asks the others until one of them
//! runs with the same archive or backup. The first node of the configuration draws the seed if no
//! node answers. `archive/restore_state.rs` gives the reason.

use std::collections::BTreeSet;

use tokio::time::sleep;

use super::data_dir::{self, ANSWER_WITHIN, DataDir, LOG_EVERY, LOOK_UP_EVERY};
use super::{Options, StartError};
use crate::archive::{ArchiveError, RestoreState, RestoredCluster};
use crate::cluster::Lookup;
use crate::codec;
use crate::ids::NodeId;
use crate::map::remote_lookup::{self, Origin};
use crate::shard::worker::Disks;
use crate::store::{self, StoreId};

/// Opens the data directory, and refuses an unfinished restore. Also returns the restore from which
/// the data comes.
pub(super) async fn open(options: &Options) -> Result<(DataDir, Option<Origin>), StartError> {
    let data = &options.data;
    let mut written = match RestoreState::read(data)? {
        None => return Ok((data_dir::locate(options).await?, None)),
        Some(RestoreState::Started(origin)) => {
            return Ok((data_dir::locate(options).await?, Some(origin)));
        }
        Some(RestoreState::Reserved | RestoreState::Unfinished) => {
            return Err(ArchiveError::Unfinished(data.clone()).into());
        }
        Some(RestoreState::Written(written)) => written,
    };
    let lock = store::lock(data)?;
    let seed = match written.seed {
        Some(seed) => seed,
        None => agree(options, &written).await?,
    };
    written.seed = Some(seed);
    RestoreState::Written(written.clone()).write(data)?;
    written.adopt(data, seed)?;
    drop(lock);
    let located = data_dir::locate(options).await?;
    written.renew(&Disks::of(&located.store), options.shards, seed)?;
    let origin = Origin { snapshot: written.snapshot, seed };
    RestoreState::Started(origin).write(data)?;
    tracing::info!("restore completed");
    Ok((located, Some(origin)))
}

/// Returns the seed of the restored cluster. Waits for the first node, if necessary.
async fn agree(options: &Options, written: &RestoredCluster) -> Result<u128, StartError> {
    let own = options.contact();
    let others = options.members.iter().filter(|member| member.name != own.name);
    let addresses: BTreeSet<String> = others.map(|member| member.dial.clone()).collect();
    let lookup = Lookup::new(&options.cookie)?;
    let request = codec::seal(remote_lookup::ORIGIN, &());
    let (mut round, mut was_silent) = (0, true);
    loop {
        let answers: Vec<Option<Origin>> =
            data_dir::ask_for(&lookup, &addresses, remote_lookup::ORIGIN, &request, ANSWER_WITHIN)
                .await;
        if let Some(same) = answers.iter().flatten().find(|it| it.snapshot == written.snapshot) {
            return Ok(same.seed);
        }
        if answers.is_empty() && written.node == NodeId(1) {
            return Ok(StoreId::draw().0);
        }
        if std::mem::replace(&mut was_silent, answers.is_empty()) != answers.is_empty() {
            round = 0;
        }
        match (round % LOG_EVERY, answers.is_empty()) {
            (0, true) => tracing::warn!(
                "waiting for the first node of the restored cluster: restore and start node {}",
                options.members[0].name
            ),
            (0, false) => tracing::warn!(
                "another node runs with another backup or with older data: restore the same backup on \
                 all nodes. If the running nodes have the right data, start this one with an empty \
                 directory"
            ),
            _ => {}
        }
        round += 1;
        sleep(LOOK_UP_EVERY).await;
    }
}
