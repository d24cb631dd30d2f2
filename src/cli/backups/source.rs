//! Backup source: the directory or bucket from which backups are checked or restored.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use actors::archive::{self, ArchiveError, Snapshot};
use actors::files::{DIRECTORIES, FileId, Stored};
use rookery::admin::BackupBucket;

use super::bucket::{Bucket, access};
use super::locations::Locations;
use super::place::Place;
use super::{audit_logs, parallel, snapshots};
use crate::cli::output::progress;
use crate::cli::{Failure, Outcome};

/// Backups, one backup, or an archive. Nothing is written there.
pub(crate) struct Source {
    /// Directory of each backup, the oldest first.
    pub(crate) all: Vec<PathBuf>,
    bucket: Option<(Bucket, BackupBucket)>,
}

impl Source {
    /// Finds the backups at a place. Fails if there is none. `known` can have the secrets of a bucket.
    pub(crate) async fn open(
        argument: &Path,
        known: Option<&BackupBucket>,
    ) -> Result<Self, Failure> {
        let address = match Place::of(argument)? {
            Place::Directory(dir) => {
                require_content(&dir)?;
                return Ok(Self { all: snapshots::all_in(&dir)?, bucket: None });
            }
            Place::Bucket(address) => address,
        };
        let (path, query) = address.split_at(address.find('?').unwrap_or(address.len()));
        let one = path
            .trim_end_matches('/')
            .rsplit_once('/')
            .filter(|(_, name)| archive::is_backup_name(name));
        let (folder, name) = one.unwrap_or((path, ""));
        let access = access::resolve(&format!("{folder}{query}"), known, None)?;
        let bucket = Bucket::open(&access).await?;
        let dir = bucket.dir().join(name);
        let mut source = Self { all: Vec::new(), bucket: Some((bucket, access)) };
        source.all = snapshots::all_in(&dir).map_err(|failure| source.explained(failure))?;
        Ok(source)
    }

    /// Returns the access to the bucket, if this is one.
    pub(crate) fn access(&self) -> Option<&BackupBucket> {
        self.bucket.as_ref().map(|(_, access)| access)
    }

    /// Returns a failure with the names that the operator knows.
    pub(crate) fn explained(&self, failure: Failure) -> Failure {
        let Some((bucket, _)) = &self.bucket else { return failure };
        Failure { message: bucket.shown(&failure.message), ..failure }
    }

    /// Returns a backup with the name that the operator knows.
    pub(crate) fn shown(&self, snapshot: &Snapshot) -> Snapshot {
        let Some((bucket, _)) = &self.bucket else { return snapshot.clone() };
        Snapshot { dir: bucket.shown(&snapshot.dir.to_string_lossy()).into(), ..snapshot.clone() }
    }

    /// Opens one backup, with all parts but the files.
    pub(crate) async fn fetch(&self, dir: &Path) -> Result<Snapshot, Failure> {
        if let Some((bucket, _)) = &self.bucket {
            bucket.fetch(dir).await?;
        }
        Ok(Snapshot::open(dir)?)
    }

    /// Frees the space of the downloaded shards of a backup.
    pub(crate) fn release_shards(&self, dir: &Path) {
        let entries =
            self.bucket.iter().flat_map(|_| fs::read_dir(dir).into_iter().flatten().flatten());
        for entry in
            entries.filter(|it| archive::INDEX_PARTS.iter().all(|part| it.file_name() != *part))
        {
            self.release(&entry.path());
        }
    }

    /// Opens the newest backup. Refuses that of a cluster which had lost its data.
    pub(crate) async fn newest(&self) -> Result<Snapshot, Failure> {
        let mut all = self.all.iter().rev();
        let newest = self.fetch(all.next().map_or(Path::new(""), PathBuf::as_path)).await?;
        // Damage in an earlier backup does not matter.
        let mut earlier = all.filter_map(|dir| Snapshot::open(dir).ok());
        match earlier.find(|it| it.contents.is_much_larger_than(&newest.contents)) {
            None => Ok(newest),
            Some(larger) => Err(Failure::configuration(format!(
                "the newest backup has far fewer accounts than an earlier one; name one of these folders\n  \
                 {}: {}\n  {}: {}",
                larger.dir.display(),
                snapshots::summary(&larger.contents),
                newest.dir.display(),
                snapshots::summary(&newest.contents),
            ))),
        }
    }

    /// Checks a whole backup for a restore. With `without_files`, only the parts that a node needs.
    pub(crate) async fn verify(&self, snapshot: &Snapshot, without_files: bool) -> Outcome {
        archive::verify_for_restore(snapshot, &mut progress::line("checking", "shards"))?;
        if !without_files {
            audit_logs::verify(&snapshot.dir)?;
            Locations::read(&snapshot.dir)?;
            self.verify_files(std::slice::from_ref(snapshot)).await?;
        }
        Ok(())
    }

    /// Checks the files of some backups. Reads each file once.
    pub(crate) async fn verify_files(&self, all: &[Snapshot]) -> Outcome {
        let mut show = progress::line(
            "checking",
            if self.bucket.is_some() { "folders of files" } else { "files" },
        );
        let Some((bucket, _)) = &self.bucket else {
            return Ok(archive::verify_files(all, &mut show)?);
        };
        let mut lists = all.iter().map(Snapshot::file_list).collect::<Result<Vec<_>, _>>()?;
        let folders = (0..DIRECTORIES).map(|prefix| {
            let mut files = BTreeMap::new();
            for list in &mut lists {
                files.extend(
                    list.directory(prefix)?.into_iter().filter(|(_, stored)| !stored.blocked),
                );
            }
            show(u64::from(prefix) + 1, DIRECTORIES.into());
            Ok(files.into_iter().collect())
        });
        let check = async |(id, stored): (FileId, Stored)| {
            let damage = || ArchiveError::DamagedContent(bucket.dir().join(id.to_string())).into();
            bucket.has_undamaged(&id, &stored).await?.then_some(()).ok_or_else(damage)
        };
        parallel::in_groups(folders, check).await
    }

    /// Makes the content of a file readable at its path in the pool, until `release`.
    pub(crate) async fn provide(&self, id: &FileId, stored: &Stored, path: &Path) -> Outcome {
        match &self.bucket {
            Some((bucket, _)) if !stored.blocked => bucket.fetch_file(id, stored, path).await,
            _ => Ok(()),
        }
    }

    /// Frees the space of a downloaded file.
    pub(crate) fn release(&self, path: &Path) {
        if self.bucket.is_some() {
            let _goes_with_the_mirror = fs::remove_file(path);
        }
    }
}

/// Refuses a directory that is missing or empty, as it is while its disk is not mounted.
fn require_content(dir: &Path) -> Outcome {
    let state = match fs::read_dir(dir).map(|mut entries| entries.next()) {
        Err(error) if error.kind() == ErrorKind::NotFound => "does not exist",
        Ok(None) => "is empty",
        _ => return Ok(()),
    };
    Err(Failure::configuration(format!(
        "{} has no finished backup or archive: the directory {state}\n  to do: if the backups are on \
         another disk, mount it. `lsblk -f` lists the disks and their mount points. Otherwise, correct \
         the path",
        dir.display()
    )))
}
