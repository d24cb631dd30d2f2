//! Snapshots: finds and describes archives and backups, for the commands that write or read them.

use std::fmt;
use std::path::{Path, PathBuf};

use actors::archive::{self, ArchiveError, Contents, Snapshot};
use actors::ids::Timestamp;
use serde_json::{Value, json};
use time::OffsetDateTime;

use super::Failure;
use super::check::plural;

/// Moment of a snapshot, shown in UTC.
#[derive(Clone, Copy)]
pub(crate) struct Date(pub(crate) Timestamp);

impl From<ArchiveError> for Failure {
    fn from(error: ArchiveError) -> Self {
        Self::with_code(rookery::node::archive_exit_code(&error), error.to_string())
    }
}

impl Date {
    /// Returns a name for a backup in `dir`: this second, or the next one that no backup has.
    pub(crate) fn free_name(mut self, dir: &Path) -> String {
        loop {
            let name = self.to_string().replace(':', "").replace(" UTC", "Z").replace(' ', "T");
            if !dir.join(&name).exists() {
                return name;
            }
            self.0.0 += 1_000;
        }
    }
}

impl fmt::Display for Date {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = i64::try_from(self.0.0 / 1_000).unwrap_or_default();
        let at = OffsetDateTime::from_unix_timestamp(seconds).unwrap_or(OffsetDateTime::UNIX_EPOCH);
        let (year, month, day) = (at.year(), u8::from(at.month()), at.day());
        let (hour, minute, second) = at.to_hms();
        write!(f, "{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02} UTC")
    }
}

/// Returns the archive or the backups in a directory, oldest first. Fails if there is none.
pub(crate) fn all_in(dir: &Path) -> Result<Vec<PathBuf>, Failure> {
    let all = archive::backups_in(dir)?;
    if all.is_empty() { Err(ArchiveError::NothingSaved(dir.to_owned()).into()) } else { Ok(all) }
}

/// Returns whether a snapshot has all confirmed messages and all files.
pub(crate) fn is_complete(contents: &Contents) -> bool {
    contents.has_all_files() && contents.incomplete_shards().next().is_none()
}

/// Returns a description such as `cluster nest of 2026-03-07 02:00:00 UTC with 31 mailboxes and 2 files (1 MiB)`.
pub(crate) fn summary(contents: &Contents) -> String {
    let time = contents.time.map(|time| format!(" of {}", Date(time))).unwrap_or_default();
    let mailboxes = match contents.mailboxes() {
        1 => "1 mailbox".to_owned(),
        count => format!("{count} mailboxes"),
    };
    let files = contents.files.map(|files| {
        let count = plural(usize::try_from(files.count).unwrap_or(usize::MAX), "file");
        format!(" and {count} ({} MiB)", files.bytes.div_ceil(1 << 20))
    });
    format!("cluster {}{time} with {mailboxes}{}", contents.cluster, files.unwrap_or_default())
}

/// Returns the fields that all commands print about a snapshot.
pub(crate) fn json(Snapshot { dir, contents }: &Snapshot) -> Value {
    let files = contents.files.unwrap_or_default();
    let incomplete: Vec<String> = contents.incomplete_shards().map(|it| it.to_string()).collect();
    json!({
        "path": dir.to_string_lossy(),
        "cluster": contents.cluster,
        "time_ms": contents.time,
        "complete": is_complete(contents),
        "mailboxes": contents.mailboxes(),
        "incomplete_shards": incomplete,
        "files": files.count,
        "file_bytes": files.bytes,
        "config": contents.config.is_some(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_backups_in_one_second_get_names_that_the_catalog_finds_in_order() {
        let (dir, date) = (tempfile::tempdir().unwrap(), Date(Timestamp(1_772_848_799_900)));
        assert_eq!(date.to_string(), "2026-03-07 01:59:59 UTC");
        for _ in 0..2 {
            std::fs::create_dir(dir.path().join(date.free_name(dir.path()))).unwrap();
        }
        let names = ["2026-03-07T015959Z", "2026-03-07T020000Z"];
        assert_eq!(all_in(dir.path()).unwrap(), names.map(|name| dir.path().join(name)));
    }
}
