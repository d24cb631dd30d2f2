//! `rookery archive`: saves a stopped cluster from the data directories of its nodes.

use std::collections::BTreeMap;
use std::path::PathBuf;

use actors::archive::{self, Loss, OfflineArchive};
use actors::files::{BLOCK_BYTES, DIRECTORIES, Disk, DiskOptions, FileId, FilesError, Stored};
use actors::ids::ShardId;
use actors::store::{DiskTrust, install_real_fsync};
use bytes::Bytes;
use clap::Args;
use rookery::media::Listing;

use super::backups::file_copy::{self, FileSource, LocalPool};
use super::backups::place::Place;
use super::backups::snapshots;
use super::output::{plural, progress};
use super::{Failure, Outcome, say};

/// Arguments of `rookery archive`.
#[derive(Args)]
pub(crate) struct Options {
    /// Data directory of a stopped node. Repeat it for all nodes.
    #[arg(long, required = true)]
    data: Vec<PathBuf>,
    /// New directory for the archive.
    #[arg(long)]
    to: PathBuf,
    /// Save what is left, even if the newest confirmed messages may be missing, or if stored data is
    /// damaged. The data directories keep the damaged bytes.
    #[arg(long)]
    incomplete: bool,
    /// Like --incomplete, and even if some shards are in none of the directories. Their accounts
    /// and groups are then lost, and anybody can register the names.
    #[arg(long)]
    without_shards: bool,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

/// Files in the data directories of stopped nodes.
struct Disks {
    disks: Vec<Disk>,
    has_all_nodes: bool,
}

/// Saves a stopped cluster.
pub(crate) async fn run(options: Options) -> Outcome {
    let Options { data, to, incomplete, without_shards, json } = options;
    if let Place::Bucket(_) = Place::of(&to)? {
        return Err(Failure::configuration(
            "an archive needs a directory; for a bucket, use `rookery backup`",
        ));
    }
    let disk = match install_real_fsync() {
        Ok(()) => DiskTrust::Proven,
        Err(error) => {
            eprintln!("warning: wait before you turn the machine off: {error}");
            DiskTrust::Unsafe
        }
    };
    let accepted = match (without_shards, incomplete) {
        (true, _) => Loss::Shards,
        (false, true) => Loss::Messages,
        (false, false) => Loss::Nothing,
    };
    let (read, written) = (progress::line("reading", "shards"), progress::line("saving", "shards"));
    let OfflineArchive { mut snapshot, absent, has_all_nodes } =
        archive::save(&data, &to, accepted, disk, &mut { read }, &mut { written })?;
    let disks = data.iter().map(|data| Disk::open(data, DiskOptions::default()));
    let mut disks = Disks { disks: disks.collect::<Result<_, _>>()?, has_all_nodes };
    let pool = LocalPool { pool: snapshot.pool(), room: None };
    let copied = file_copy::copy(&mut disks, &pool, &mut snapshot, None, false).await?;
    snapshot.finish()?;
    let names = |shards: &[ShardId]| shards.iter().map(ToString::to_string).collect::<Vec<_>>();
    let lost = snapshot.lost_values()?;
    if json {
        let mut report = snapshots::json(&snapshot);
        report["absent_shards"] = names(&absent).into();
        report["lost_values"] = lost.into();
        say(report);
        return Ok(());
    }
    say(format_args!("saved {} to {}", snapshots::summary(&snapshot.contents), to.display()));
    if !has_all_nodes {
        say("files of the other nodes are missing, unless a given directory has a copy");
    }
    if !copied.missing.is_empty() {
        say(format_args!("no given directory has {}", plural(copied.missing.len(), "known file")));
    }
    let lacking: Vec<ShardId> = snapshot.contents.incomplete_shards().collect();
    if !lacking.is_empty() {
        let shards = names(&lacking).join(" ");
        say(format_args!("confirmed messages may be missing in the shards {shards}"));
    }
    if !lost.is_empty() {
        say(format_args!("damaged and not saved:{}", snapshots::lost_lines(&lost)));
    }
    if !absent.is_empty() {
        let shards = names(&absent).join(" ");
        say(format_args!("all accounts and groups of the shards {shards} are missing"));
    }
    Ok(())
}

impl From<FilesError> for Failure {
    fn from(error: FilesError) -> Self {
        Self::new(error.to_string())
    }
}

impl FileSource for Disks {
    async fn directories(&mut self) -> Result<Listing<u16>, Failure> {
        Ok(Listing { items: (0..DIRECTORIES).collect(), is_complete: self.has_all_nodes })
    }

    async fn list(&mut self, prefix: u16) -> Result<Listing<(FileId, Stored)>, Failure> {
        let mut files = BTreeMap::new();
        for disk in &self.disks {
            Stored::merge_into(&mut files, disk.expected(prefix).await?);
        }
        Ok(Listing { items: files.into_iter().collect(), is_complete: self.has_all_nodes })
    }

    async fn read(&mut self, id: &FileId, from: u64) -> Result<Option<Bytes>, Failure> {
        for disk in &self.disks {
            // Another directory may have a good copy. A file without one is reported as missing.
            if let Ok(bytes) = disk.read(id, from, BLOCK_BYTES).await {
                return Ok(Some(bytes));
            }
        }
        Ok(None)
    }
}
