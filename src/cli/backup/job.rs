//! Job: writes one backup to a directory or to a bucket, and deletes old ones.

use std::path::Path;

use actors::archive::{self, ArchiveError, BackupDirectory, Contents, Kind, PruneReport, Snapshot};
use rookery::admin::{BackupBucket, BackupView};
use rookery::config::Config;

use super::cluster::Cluster;
use super::report::Saved;
use super::shards;
use crate::cli::backups::audit_logs;
use crate::cli::backups::bucket::{LockedBucket, Purpose};
use crate::cli::backups::file_copy::{self, CopyReport, FileStore, LocalPool};
use crate::cli::backups::locations::Locations;
use crate::cli::backups::room::Room;
use crate::cli::output::{Date, progress};
use crate::cli::signals::StopSignals;
use crate::cli::{Failure, cannot};

/// Number of times that a backup begins again, after an outage of the bucket has ended its lock.
const RESTARTS_MAX: usize = 3;

/// Settings and source of one backup.
pub(super) struct Job<'a> {
    pub(super) cluster: &'a mut Cluster,
    /// Configuration that the command has found. It can be that of another cluster.
    pub(super) config: Option<Config>,
    pub(super) keep: Option<u16>,
    pub(super) verifies: bool,
}

/// Runs a step until a signal ends the command.
async fn until<T>(
    stop: &mut StopSignals,
    step: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    tokio::select! {
        result = step => result,
        () = stop.received() => Err(Failure::new("the backup was interrupted; repeat it")),
    }
}

impl Job<'_> {
    /// Writes a backup to a directory. Returns `None` if another one is running there.
    pub(super) async fn save_in_directory(
        &mut self,
        to: &Path,
        stop: &mut StopSignals,
    ) -> Result<Option<Saved>, Failure> {
        let contents = until(stop, self.begin()).await?;
        let backups = match BackupDirectory::open(to, &contents.cluster) {
            Err(ArchiveError::Busy(_)) => return Ok(None),
            opened => opened?,
        };
        let mut snapshot = Snapshot { dir: backups.unfinished(), contents };
        let room = Room::for_backups(to, self.config.as_ref());
        let pool = LocalPool { pool: snapshot.pool(), room: Some(room.clone()) };
        let steps = async {
            let shards = backups.newest()?.map_or(0, |earlier| bytes_in(&earlier.dir));
            room.require(shards + file_copy::lacking_bytes(self.cluster, &pool.pool).await?)?;
            self.write(&backups, to, &room, &pool, &mut snapshot).await
        };
        let copied = until(stop, steps).await.inspect_err(|_| {
            if let Err(error) = backups.abandon() {
                eprintln!("warning: the failed backup is not removed: {error}");
            }
        })?;
        let pruned = self.prune(&backups, &snapshot)?;
        Ok(Some(Saved {
            lost: snapshot.lost_values()?,
            snapshot,
            copied,
            pruned,
            cleanup_error: None,
        }))
    }

    /// Writes a backup to a bucket. Returns `None` if another one is running there.
    pub(super) async fn save_in_bucket(
        &mut self,
        access: &BackupBucket,
        purpose: Purpose,
        stop: &mut StopSignals,
    ) -> Result<Option<Saved>, Failure> {
        let mut restarts = 0..RESTARTS_MAX;
        loop {
            let Some(mut locked) = until(stop, LockedBucket::open(access, purpose)).await? else {
                return Ok(None);
            };
            let uploaded = until(stop, async { Ok(self.upload(&mut locked).await) }).await;
            if matches!(uploaded, Ok(Err(_))) && locked.has_lapsed() && restarts.next().is_some() {
                eprintln!(
                    "the lock of {} has lapsed; the backup begins again with its saved files",
                    access.url
                );
                until(stop, locked.release_patiently()).await?;
                continue;
            }
            let shown = |it: Failure| Failure { message: locked.bucket.shown(&it.message), ..it };
            let saved = uploaded.flatten().map_err(shown);
            locked.release().await;
            return saved.map(Some);
        }
    }

    async fn upload(&mut self, locked: &mut LockedBucket) -> Result<Saved, Failure> {
        let (contents, mirror) = (self.begin().await?, locked.bucket.dir().to_owned());
        let backups = BackupDirectory::open(&mirror, &contents.cluster)?;
        let mut snapshot = Snapshot { dir: backups.unfinished(), contents };
        let room = Room::for_scratch(&mirror, self.config.as_ref());
        let copied = self.write(&backups, &mirror, &room, &locked.pool(), &mut snapshot).await?;
        let lost = snapshot.lost_values()?;
        locked.publish(&snapshot.dir, self.verifies).await?;
        let mut pruned = self.prune(&backups, &snapshot)?;
        let swept = if snapshot.contents.is_complete() { locked.sweep().await } else { Ok(()) };
        let cleanup_error = swept.err().map(|failure| locked.bucket.shown(&failure.message));
        if let Some(error) = &cleanup_error {
            eprintln!("warning: old backups can stay until the next one: {error}");
            pruned.deleted.clear();
        }
        // An outage of the bucket needs no operator.
        let cleanup_error = cleanup_error.filter(|_| !locked.has_lapsed());
        let damaged = match &mut pruned.damage {
            Some(ArchiveError::Damaged { file, .. }) => Some(file),
            _ => None,
        };
        let paths = pruned.deleted.iter_mut().chain(&mut pruned.larger).chain(damaged);
        for path in paths.chain([&mut snapshot.dir]) {
            *path = locked.bucket.shown(&path.to_string_lossy()).into();
        }
        Ok(Saved { snapshot, lost, copied, pruned, cleanup_error })
    }

    /// Returns the description of a backup without data.
    async fn begin(&mut self) -> Result<Contents, Failure> {
        let BackupView { cluster, shards, incarnation, time, .. } = self.cluster.begin().await?;
        self.config.take_if(|config| config.cluster.name != cluster);
        let (kind, time, files, config) = (Kind::Backup, Some(time), None, None);
        Ok(Contents { cluster, shards, incarnation, kind, time, files, config, saved: Vec::new() })
    }

    /// Writes all parts and files, and gives the backup its name in the directory `to`.
    async fn write(
        &mut self,
        backups: &BackupDirectory,
        to: &Path,
        room: &Room,
        pool: &impl FileStore,
        snapshot: &mut Snapshot,
    ) -> Result<CopyReport, Failure> {
        let Contents { shards, time, .. } = snapshot.contents;
        let time = Date(time.unwrap_or_default());
        snapshot.contents.saved = shards::copy(self.cluster, &snapshot.dir, shards, room).await?;
        if let Some(file) = self.config.as_ref().and_then(|config| config.file.as_deref()) {
            snapshot.save_config(&std::fs::read(file).map_err(cannot("read", file))?)?;
        }
        if let Some(locations) = self.config.as_ref().and_then(Locations::of) {
            locations.save(&snapshot.dir)?;
        }
        audit_logs::save(self.cluster.node(), &snapshot.dir, room).await?;
        let copied =
            file_copy::copy(self.cluster, pool, snapshot, backups.newest()?, self.verifies).await?;
        if self.verifies {
            archive::verify_parts(snapshot, &mut progress::line("checking", "shards"))?;
            audit_logs::verify(&snapshot.dir)?;
            Locations::read(&snapshot.dir)?;
        }
        backups.publish(snapshot, &time.name_after(&archive::backups_in(to)?))?;
        Ok(copied)
    }

    fn prune(&self, backups: &BackupDirectory, new: &Snapshot) -> Result<PruneReport, Failure> {
        let keep = self.keep.filter(|_| new.contents.is_complete());
        Ok(keep.map(|keep| backups.prune(keep.into(), new)).transpose()?.unwrap_or_default())
    }
}

/// Returns the size of the files directly in a directory, in bytes.
fn bytes_in(dir: &Path) -> u64 {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    entries.filter_map(|entry| Some(entry.metadata().ok()?.len())).sum()
}
