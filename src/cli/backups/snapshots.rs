//! Snapshots: finds and describes archives and backups, for the commands that write or read them.

use std::path::{Path, PathBuf};

use actors::archive::{self, ArchiveError, Contents, Snapshot};
use actors::ids::Timestamp;
use serde_json::{Value, json};

use crate::cli::Failure;
use crate::cli::output::{Date, plural};

impl From<ArchiveError> for Failure {
    fn from(error: ArchiveError) -> Self {
        Self::with_code(rookery::node::archive_exit_code(&error), error.to_string())
    }
}

impl Date {
    /// Returns the name of a backup: this second, or the one after the newest backup's name. So the
    /// newest backup is the last one, also after a night with a wrong clock.
    pub(crate) fn name_after(self, backups: &[PathBuf]) -> String {
        let newest = backups.last().and_then(|dir| Self::of_name(dir.file_name()?.to_str()?));
        let date = Self(self.0.max(Timestamp(newest.map_or(0, |date| date.0.0 + 1_000))));
        date.to_string().replace(':', "").replace(" UTC", "Z").replace(' ', "T")
    }

    fn of_name(name: &str) -> Option<Self> {
        let two = |at: usize| name.get(at..at + 2)?.parse::<u8>().ok();
        let (year, month) = (name.get(..4)?.parse().ok()?, two(5)?.try_into().ok()?);
        let day = time::Date::from_calendar_date(year, month, two(8)?).ok()?;
        let at = day.with_hms(two(11)?, two(13)?, two(15)?).ok()?.assume_utc();
        Some(Self(Timestamp(u64::try_from(at.unix_timestamp()).ok()? * 1_000)))
    }
}

/// Returns the archive or the backups in a directory, oldest first. Fails if there is none.
pub(crate) fn all_in(dir: &Path) -> Result<Vec<PathBuf>, Failure> {
    let all = archive::backups_in(dir)?;
    if all.is_empty() { Err(ArchiveError::NothingSaved(dir.to_owned()).into()) } else { Ok(all) }
}

/// Returns the first of some lost values, each on an indented line.
pub(crate) fn lost_lines(lost: &[String]) -> String {
    const NAMED_MAX: usize = 20;
    let more = (lost.len() > NAMED_MAX).then(|| format!("and {} more", lost.len() - NAMED_MAX));
    lost.iter().take(NAMED_MAX).chain(&more).flat_map(|line| ["\n  ", line]).collect()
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
        "complete": contents.is_complete(),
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
    fn a_new_backup_is_the_last_one_whatever_the_clock_says() {
        let (dir, date) = (tempfile::tempdir().unwrap(), Date(Timestamp(1_772_848_799_900)));
        assert_eq!(date.to_string(), "2026-03-07 01:59:59 UTC");
        for date in [date, date, Date(Timestamp(0))] {
            let name = date.name_after(&archive::backups_in(dir.path()).unwrap());
            std::fs::create_dir_all(dir.path().join(name).join("shard-0")).unwrap();
        }
        let names = ["2026-03-07T015959Z", "2026-03-07T020000Z", "2026-03-07T020001Z"];
        assert_eq!(all_in(dir.path()).unwrap(), names.map(|name| dir.path().join(name)));
    }
}
