//! Table of contents: the description of an archive or a backup. It is written last.
//!
//! ```text
//! format = 2
//! cluster = <name>
//! shards = <number>
//! incarnation = <number>
//! kind = archive | backup
//! time = <milliseconds since 1970>
//! files = <count> <bytes> <complete: 0 or 1> <checksum of the list>
//! config = <checksum>                                                  optional
//! shard = <n> <index> <term> <mailboxes> <complete> <checksum> [<checksum of the log>]
//! crc = <8 hexadecimal digits over all lines before>
//! ```
//! Format 1 has no `kind`, `time`, `files`, `config` and logs. All checksums are CRC-32.
//! Format 3 has the same lines, and keeps older programs from restoring `lost_values`.

use std::fmt::Write as _;
use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};

use super::file_pool::{FileList, FilePool};
use super::{ArchiveError, create_file, damaged, failed, flush_directory, open_part};
use crate::codec;
use crate::ids::{Incarnation, ShardId, Timestamp};
use crate::store::LogStart;

/// Name of the file with the description.
pub(super) const CONTENTS: &str = "archive";
/// Name of the saved configuration.
const CONFIG: &str = "cluster.toml";
/// Newest version of the format. Only a snapshot with lost values needs it.
const FORMAT: u32 = 3;

/// Archive or single backup: its directory and its description.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Snapshot {
    /// The directory.
    pub dir: PathBuf,
    /// The description.
    pub contents: Contents,
}

/// Description of an archive or a backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Contents {
    /// Name of the cluster.
    pub cluster: String,
    /// Number of shards of the cluster.
    pub shards: u16,
    /// Highest incarnation of a node. Restored nodes have the next one.
    pub incarnation: Incarnation,
    /// Archive or backup.
    pub kind: Kind,
    /// Time at which the saving began. `None` in format 1.
    pub time: Option<Timestamp>,
    /// Totals of the files. `None` in format 1.
    pub files: Option<SavedFiles>,
    /// Checksum of the configuration, if it was saved.
    pub config: Option<u32>,
    /// All shards, in the order of their numbers.
    pub saved: Vec<SavedShard>,
}

/// Source of a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Data directories of a stopped cluster. The files are in the archive's directory.
    Archive,
    /// A running cluster. The files are in the directory above.
    Backup,
}

/// Saved shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SavedShard {
    /// The shard.
    pub shard: ShardId,
    /// Last log entry that its keys and values include.
    pub at: LogStart,
    /// Number of mailboxes, also of groups.
    pub mailboxes: usize,
    /// Whether all confirmed messages are there.
    pub is_complete: bool,
    /// Checksum of its keys and values.
    pub checksum: u32,
    /// Checksum of its later log entries, if it has a log.
    pub log: Option<u32>,
}

/// Totals of the saved files.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SavedFiles {
    /// Number of files, without blocked ones.
    pub count: u64,
    /// Size of the files, in bytes.
    pub bytes: u64,
    /// Whether all files of the cluster are there.
    pub is_complete: bool,
    /// Checksum of the list.
    pub checksum: u32,
}

impl Snapshot {
    /// Reads the description in a directory.
    pub fn open(dir: &Path) -> Result<Self, ArchiveError> {
        let file = dir.join(CONTENTS);
        let text = String::from_utf8(read(&file)?).map_err(|_| damaged(&file, "no text"))?;
        let body = codec::text_body(&text).ok_or_else(|| damaged(&file, "no checksum"))?;
        if codec::seal_text(body) != text {
            return Err(damaged(&file, "checksum mismatch"));
        }
        let format = body.lines().next().and_then(|line| line.strip_prefix("format = "));
        if format.and_then(|format| format.parse().ok()) > Some(FORMAT) {
            return Err(ArchiveError::Newer(dir.to_owned()));
        }
        let contents = Contents::parse(body).ok_or_else(|| damaged(&file, "unknown format"))?;
        Ok(Self { dir: dir.to_owned(), contents })
    }

    /// Writes the description durably. All parts must be on disk.
    pub fn finish(&self) -> Result<(), ArchiveError> {
        flush_directory(&self.dir)?;
        let body = self.contents.text();
        write(&self.dir.join(CONTENTS), codec::seal_text(&body).as_bytes())?;
        flush_directory(&self.dir)
    }

    /// Adds the text of the configuration.
    pub fn save_config(&mut self, text: &[u8]) -> Result<(), ArchiveError> {
        self.contents.config = Some(crc32fast::hash(text));
        write(&self.dir.join(CONFIG), text)
    }

    /// Returns the text of the configuration, if it was saved.
    pub fn config(&self) -> Result<Option<Vec<u8>>, ArchiveError> {
        let (Some(checksum), file) = (self.contents.config, self.dir.join(CONFIG)) else {
            return Ok(None);
        };
        let text = read(&file)?;
        match crc32fast::hash(&text) == checksum {
            true => Ok(Some(text)),
            false => Err(damaged(&file, "checksum mismatch")),
        }
    }

    /// Returns the pool with the content of the files.
    #[must_use]
    pub fn pool(&self) -> FilePool {
        match self.contents.kind {
            Kind::Archive => FilePool::within(&self.dir),
            Kind::Backup => {
                let full = self.dir.canonicalize().unwrap_or_else(|_| self.dir.clone());
                FilePool::within(full.parent().unwrap_or(&full))
            }
        }
    }

    /// Opens the list of the files.
    pub fn file_list(&self) -> Result<FileList, ArchiveError> {
        FileList::open(&self.dir, self.contents.files)
    }
}

impl Contents {
    /// Returns the number of mailboxes, also of groups.
    #[must_use]
    pub fn mailboxes(&self) -> usize {
        self.saved.iter().map(|shard| shard.mailboxes).sum()
    }

    /// Returns whether the cluster has lost most of its data between this snapshot and a later one.
    #[must_use]
    pub fn is_much_larger_than(&self, later: &Self) -> bool {
        self.mailboxes() > 2 * later.mailboxes()
    }

    /// Returns the shards of which confirmed messages may be missing.
    pub fn incomplete_shards(&self) -> impl Iterator<Item = ShardId> {
        self.saved.iter().filter(|saved| !saved.is_complete).map(|saved| saved.shard)
    }

    /// Returns whether all files of the cluster are there.
    #[must_use]
    pub fn has_all_files(&self) -> bool {
        self.files.is_some_and(|files| files.is_complete)
    }

    /// Returns whether damage has kept values from being saved.
    #[must_use]
    pub fn has_lost_values(&self) -> bool {
        self.saved.iter().any(SavedShard::has_lost_values)
    }

    /// Returns whether all confirmed messages and all files are there.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.has_all_files() && self.incomplete_shards().next().is_none()
    }

    /// Returns a number that differs between all snapshots.
    pub(super) fn id(&self) -> u128 {
        xxhash_rust::xxh3::xxh3_128(self.text().as_bytes())
    }

    fn text(&self) -> String {
        let Self { cluster, shards, incarnation, kind, time, files, config, saved } = self;
        let kind = match kind {
            Kind::Archive => "archive",
            Kind::Backup => "backup",
        };
        let format = if self.has_lost_values() { FORMAT } else { 2 };
        let mut text = format!(
            "format = {format}\ncluster = {cluster}\nshards = {shards}\n\
             incarnation = {incarnation}\nkind = {kind}\n"
        );
        let mut line = |name: &str, numbers: Vec<u64>| {
            let numbers: Vec<String> = numbers.iter().map(ToString::to_string).collect();
            // Writing to a string never fails.
            let _ = writeln!(text, "{name} = {}", numbers.join(" "));
        };
        if let Some(time) = time {
            line("time", vec![time.0]);
        }
        if let Some(SavedFiles { count, bytes, is_complete, checksum }) = *files {
            line("files", vec![count, bytes, is_complete.into(), checksum.into()]);
        }
        if let Some(checksum) = *config {
            line("config", vec![checksum.into()]);
        }
        for SavedShard { shard, at, mailboxes, is_complete, checksum, log } in saved.iter().copied()
        {
            let numbers = [shard.0.into(), at.index, at.term, mailboxes as u64, is_complete.into()];
            let checksums = std::iter::once(checksum).chain(log).map(u64::from);
            line("shard", numbers.into_iter().chain(checksums).collect());
        }
        text
    }

    fn parse(body: &str) -> Option<Self> {
        let mut lines = body.lines().skip(1).map(|line| line.split_once(" = "));
        let mut next = |wanted: &str| {
            let (name, value) = lines.next()??;
            (name == wanted).then_some(value)
        };
        let mut contents = Self {
            cluster: next("cluster")?.to_owned(),
            shards: next("shards")?.parse().ok()?,
            incarnation: Incarnation(next("incarnation")?.parse().ok()?),
            kind: Kind::Archive,
            time: None,
            files: None,
            config: None,
            saved: Vec::new(),
        };
        for line in lines {
            match line? {
                ("kind", "archive") => {}
                ("kind", "backup") => contents.kind = Kind::Backup,
                (name, numbers) => {
                    let numbers = numbers.split(' ').map(|number| number.parse().ok());
                    contents.take(name, &numbers.collect::<Option<Vec<u64>>>()?)?;
                }
            }
        }
        let numbers = contents.saved.iter().map(|saved| saved.shard.0);
        numbers.eq(0..contents.shards).then_some(contents)
    }

    /// Takes a line with numbers. Returns `None` if the line is unknown.
    fn take(&mut self, name: &str, numbers: &[u64]) -> Option<()> {
        let crc = |number: u64| u32::try_from(number).ok();
        match (name, numbers) {
            ("time", &[time]) => self.time = Some(Timestamp(time)),
            ("files", &[count, bytes, is_complete, checksum]) => {
                let (is_complete, checksum) = (is_complete == 1, crc(checksum)?);
                self.files = Some(SavedFiles { count, bytes, is_complete, checksum });
            }
            ("config", &[checksum]) => self.config = Some(crc(checksum)?),
            ("shard", &[shard, index, term, mailboxes, is_complete, checksum, ref log @ ..]) => {
                self.saved.push(SavedShard {
                    shard: ShardId(u16::try_from(shard).ok()?),
                    at: LogStart { index, term },
                    mailboxes: usize::try_from(mailboxes).ok()?,
                    is_complete: is_complete == 1,
                    checksum: crc(checksum)?,
                    log: log.first().copied().and_then(crc),
                });
            }
            _ => return None,
        }
        Some(())
    }
}

fn read(file: &Path) -> Result<Vec<u8>, ArchiveError> {
    let mut bytes = Vec::new();
    open_part(file)?.read_to_end(&mut bytes).map_err(failed(file))?;
    Ok(bytes)
}

fn write(file: &Path, bytes: &[u8]) -> Result<(), ArchiveError> {
    let mut out = create_file(file)?;
    out.write_all(bytes).and_then(|()| out.sync_all()).map_err(failed(file))
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// Returns the description of a backup with one shard and no files.
    pub(in crate::archive) fn sample() -> Contents {
        let (shard, at) = (ShardId(0), LogStart { index: 9, term: 2 });
        let saved =
            SavedShard { shard, at, mailboxes: 3, is_complete: true, checksum: 7, log: Some(8) };
        Contents {
            cluster: "nest".to_owned(),
            shards: 1,
            incarnation: Incarnation(4),
            kind: Kind::Backup,
            time: Some(Timestamp(5)),
            files: None,
            config: None,
            saved: vec![saved],
        }
    }

    #[test]
    fn the_contents_are_read_as_they_were_written_and_each_changed_bit_is_found() {
        let dir = tempfile::tempdir().unwrap();
        let files = Some(SavedFiles { count: 1, bytes: 2, is_complete: true, checksum: 3 });
        let mut snapshot =
            Snapshot { dir: dir.path().to_owned(), contents: Contents { files, ..sample() } };
        snapshot.save_config(b"[cluster]").unwrap();
        snapshot.finish().unwrap();
        assert_eq!(Snapshot::open(dir.path()).unwrap(), snapshot);
        assert_eq!(snapshot.config().unwrap().unwrap(), b"[cluster]");
        let file = dir.path().join(CONTENTS);
        let whole = std::fs::read(&file).unwrap();
        for bit in 0..whole.len() * 8 {
            let mut changed = whole.clone();
            changed[bit / 8] ^= 1 << (bit % 8);
            std::fs::write(&file, changed).unwrap();
            let opened = Snapshot::open(dir.path());
            assert!(matches!(opened, Err(ArchiveError::Damaged { .. })), "bit {bit}: {opened:?}");
        }
    }

    #[test]
    fn format_1_is_read_and_a_later_format_is_named() {
        let dir = tempfile::tempdir().unwrap();
        let open = |format: u32| {
            let body = format!(
                "format = {format}\ncluster = nest\nshards = 1\nincarnation = 4\nshard = 0 9 2 3 1 7\n"
            );
            let text = format!("{body}crc = {:08x}\n", crc32fast::hash(body.as_bytes()));
            std::fs::write(dir.path().join(CONTENTS), text).unwrap();
            Snapshot::open(dir.path())
        };
        let saved = vec![SavedShard { log: None, ..sample().saved[0] }];
        let first = Contents { kind: Kind::Archive, time: None, saved, ..sample() };
        assert_eq!(open(1).unwrap().contents, first);
        assert!(matches!(open(FORMAT + 1), Err(ArchiveError::Newer(_))));
    }
}
