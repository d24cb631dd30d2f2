//! Backups: reads and writes backups and archives, in directories and in buckets.

pub(crate) mod audit_logs;
pub(crate) mod bucket;
pub(crate) mod file_copy;
pub(crate) mod locations;
mod parallel;
pub(crate) mod place;
pub(crate) mod restore;
pub(crate) mod room;
pub(crate) mod schedule;
mod scratch;
pub(crate) mod snapshots;
pub(crate) mod source;
