//! Shard copies: reads the checkpoint of each shard, and follows all logs up to a consistent cut.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use actors::archive::{SavedShard, ShardCopy, consistent_cut};
use actors::clock;
use actors::ids::ShardId;
use actors::packet::backup::{Reply, Step};

use super::cluster::Cluster;
use crate::cli::Failure;
use crate::cli::admin::other_version;
use crate::cli::backups::room::Room;
use crate::cli::output::progress;

/// Time between two reads of all logs. The leaders keep the entries in memory meanwhile.
const FOLLOW_EVERY: Duration = Duration::from_secs(2);
/// Number of times that each shard is read, on average, before the backup gives up.
const READS_MAX: u32 = 8;
/// Maximum number of searches for a cut. The second one succeeds unless a leader changes.
const SEARCHES_MAX: u32 = 100;
/// Pause after a search without a result.
const SEARCH_AGAIN: Duration = Duration::from_millis(50);

/// Copies of the shards that are read so far.
struct Copies<'a> {
    cluster: &'a mut Cluster,
    dir: &'a Path,
    room: &'a Room,
    /// Shards whose checkpoint is complete, and whose log has no gap.
    whole: BTreeMap<ShardId, ShardCopy>,
    followed: Instant,
}

/// Writes the files of all shards to `dir`, and waits until they are on disk.
pub(super) async fn copy(
    cluster: &mut Cluster,
    dir: &Path,
    shards: u16,
    room: &Room,
) -> Result<Vec<SavedShard>, Failure> {
    let mut copies =
        Copies { cluster, dir, room, whole: BTreeMap::new(), followed: clock::monotonic() };
    let (mut show, mut reads, mut searches) = (progress::line("saving", "shards"), 0, 0);
    loop {
        if reads > READS_MAX * u32::from(shards) || searches > SEARCHES_MAX {
            return Err(Failure::new(
                "the shards change their leaders too often, or disagree about their messages; run \
                 `rookery status`, and repeat the backup when it ends with 0",
            ));
        }
        if let Some(shard) = (0..shards).map(ShardId).find(|it| !copies.whole.contains_key(it)) {
            reads += 1;
            copies.read_checkpoint(shard).await?;
            show(copies.whole.len() as u64, shards.into());
        } else if copies.end_at_cut().await? {
            break;
        } else {
            searches += 1;
            tokio::time::sleep(SEARCH_AGAIN).await;
        }
    }
    let mut saved = Vec::new();
    for shard in copies.shards() {
        // The other leaders forget the backup by themselves.
        if copies.cluster.step(shard, Step::End).await.is_err() {
            break;
        }
    }
    for copy in copies.whole.into_values() {
        saved.push(copy.finish()?);
    }
    Ok(saved)
}

impl Copies<'_> {
    fn shards(&self) -> Vec<ShardId> {
        self.whole.keys().copied().collect()
    }

    /// Reads the checkpoint of a shard. Without effect if its leader changes meanwhile.
    async fn read_checkpoint(&mut self, shard: ShardId) -> Result<(), Failure> {
        let Reply::Begun { pinned, head, mailboxes } =
            self.cluster.step(shard, Step::Begin).await?
        else {
            return Err(unexpected());
        };
        let mut copy = ShardCopy::begin(self.dir, shard, pinned, &head, mailboxes)?;
        let (mut after, mut is_read, mut salvages) = (None, pinned.index == 0, false);
        while !is_read {
            let step = match salvages {
                true => Step::Salvage { of: pinned, after: after.clone() },
                false => Step::Part { of: pinned, after: after.clone() },
            };
            let (pairs, is_last) = match self.cluster.step(shard, step).await? {
                Reply::Part { pairs, is_last } => (pairs, is_last),
                Reply::Failed(_) => {
                    salvages = true;
                    continue;
                }
                Reply::Gone => return Ok(()),
                _ => return Err(unexpected()),
            };
            self.room.require(0)?;
            if salvages {
                copy.add_salvaged(&pairs)?
            } else {
                copy.add_pairs(&pairs)?
            }
            (after, is_read) = (pairs.last().map(|(key, _)| key.clone()), is_last);
            self.follow_all_if_due().await?;
        }
        self.whole.insert(shard, copy);
        self.follow(shard, u64::MAX).await
    }

    async fn follow_all_if_due(&mut self) -> Result<(), Failure> {
        if clock::monotonic() < self.followed + FOLLOW_EVERY {
            return Ok(());
        }
        for shard in self.shards() {
            self.follow(shard, u64::MAX).await?;
        }
        self.followed = clock::monotonic();
        Ok(())
    }

    /// Reads the log of a shard up to an index, but not beyond its present end. Forgets the copy if
    /// a new leader lacks the next entry.
    async fn follow(&mut self, shard: ShardId, mut upto: u64) -> Result<(), Failure> {
        while let Some(copy) = self.whole.get_mut(&shard) {
            let after = copy.end();
            match self.cluster.step(shard, Step::Log { after, upto }).await? {
                Reply::Log { entries, applied } => {
                    self.room.require(0)?;
                    copy.add_entries(&entries)?;
                    upto = upto.min(applied);
                    if copy.end() >= upto || copy.end() == after {
                        break;
                    }
                }
                Reply::Gone => drop(self.whole.remove(&shard)),
                _ => return Err(unexpected()),
            }
        }
        Ok(())
    }

    /// Searches a cut among the positions since the last search, and reads all logs up to it. Returns
    /// whether all copies end there.
    async fn end_at_cut(&mut self) -> Result<bool, Failure> {
        let (shards, mut traces) = (self.shards(), Vec::new());
        for shard in &shards {
            let Reply::Marks(trace) = self.cluster.step(*shard, Step::Marks).await? else {
                return Err(unexpected());
            };
            // Only the restore of an incomplete shard can do without a cut.
            if trace.marks.is_empty() && self.whole[shard].is_complete() {
                self.whole.remove(shard);
                return Ok(false);
            }
            traces.push(trace);
        }
        let Some(cut) = consistent_cut(traces) else { return Ok(false) };
        for (shard, index) in shards.iter().zip(&cut) {
            self.follow(*shard, *index).await?;
        }
        Ok(self.whole.values().map(ShardCopy::end).eq(cut))
    }
}

fn unexpected() -> Failure {
    other_version("unexpected reply of a shard")
}
