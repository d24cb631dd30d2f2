//! Inventory: lists the files of a bucket, for backups.

use std::collections::BTreeSet;
use std::future::ready;

use actors::files::{FileId, Stored, directory_name};
use futures_util::TryStreamExt as _;
use object_store::ObjectMeta;

use super::{Bucket, StoreError};

/// Number of records that are read at the same time.
const READ_AT_ONCE: usize = 16;

impl Bucket {
    /// Returns the placement prefixes that have files.
    pub(in crate::media) async fn directories(&self) -> Result<BTreeSet<u16>, StoreError> {
        let records = self.backend.list(Some(&self.path("records")));
        let prefixes = records.try_filter_map(|record| ready(Ok(id_of(&record))));
        Ok(prefixes.map_ok(|id| id.prefix()).try_collect().await?)
    }

    /// Returns the files with this placement prefix, also the blocked ones.
    pub(in crate::media) async fn list(
        &self,
        prefix: u16,
    ) -> Result<Vec<(FileId, Stored)>, StoreError> {
        // Buckets list their objects in the order of the names.
        let start = self.path(&format!("records/{}", directory_name(prefix)));
        let records = self.backend.list_with_offset(Some(&self.path("records")), &start);
        let ids = records.try_filter_map(|record| ready(Ok(id_of(&record))));
        let ids = ids.try_take_while(|id| ready(Ok(id.prefix() == prefix))).err_into();
        let read = |id: FileId| async move { Ok(self.stored(&id).await?.map(|it| (id, it))) };
        let files = ids.map_ok(read).try_buffered(READ_AT_ONCE);
        files.try_filter_map(|file| ready(Ok(file))).try_collect().await
    }
}

fn id_of(record: &ObjectMeta) -> Option<FileId> {
    record.location.filename()?.parse().ok()
}
