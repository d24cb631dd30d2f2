//! Backup files: the work that the calls about backups leave to the media service.

use actors::files::FileId;
use actors::ids::Timestamp;

use super::Problem;
use crate::accounts::Pending;

/// Maximum number of lines in all lists of a head.
pub(crate) const BACKUP_LINES_MAX: usize = 65_536;

/// Files of backups. The media service implements this.
pub(crate) trait BackupFiles: Send + Sync {
    /// Reads the lists of a new head, and looks for the files that the previous head lacks.
    fn check(
        &self,
        list: FileId,
        previous: Option<FileId>,
    ) -> Pending<'_, Result<CheckedFiles, Problem>>;

    /// Gives files later expiry dates. Returns whether all were done within a request's time.
    fn extend(&self, files: Vec<(FileId, u64)>) -> Pending<'_, bool>;
}

/// Files of a new head.
pub(crate) struct CheckedFiles {
    /// Size of all listed files, in bytes.
    pub(crate) bytes: u64,
    /// Files that are gone, or larger than listed.
    pub(crate) missing: Vec<FileId>,
    /// Newly listed files that may expire too early, with their sizes.
    pub(crate) to_extend: Vec<(FileId, u64)>,
    /// Time at which the newly listed files need a renewal, once those are extended.
    pub(crate) renew_at: Timestamp,
}
