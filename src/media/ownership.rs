//! Ownership: records the uploaders of each file, and deletes the files of a deleted account.
//!
//! Promises  a file is deleted with an account only if no other account can have uploaded it. A
//!           deletion is reported as finished only when no node and no bucket has a copy.
//! Fails by  keeping the file until it expires.
//!
//! 1. **Upload.** After the check of the content, and before the file is stored, a shard records the
//!    uploader (`actors/src/mailbox/uploaders`). Uploaders are thus replicated and saved like
//!    messages, wherever the file is. A file that exists without a record has an unknown uploader.
//! 2. **Release.** The same shard decides whether the account is the only uploader, and marks the
//!    deletion as begun (`rest::departure::files`). A repeated command finds this mark.
//! 3. **Deletion.** Each node replaces its copy by a tombstone, which the repair brings to absent
//!    nodes. A tombstone covers the expiry dates up to its own. A new upload gets a later date.

use std::time::Duration;

use actors::files::{FileId, FilesError, Stored};
use actors::ids::{Timestamp, UserId};
use actors::message::Refusal;
use actors::message::uploaders::Call;
use futures_util::future::join_all;

use super::Media;
use super::replication::backend::Store;
use super::replication::error::StoreError;
use crate::rest::{Code, FileStorage, Pending, Problem};

/// Smallest difference between two expiry dates.
const LATER: Duration = Duration::from_millis(1);

impl Media {
    /// Records a user who has proven to have a file. Returns the expiry date for the upload.
    pub(super) async fn record_uploader(
        &self,
        user: &UserId,
        id: &FileId,
        size: u64,
    ) -> Result<Timestamp, Problem> {
        let (present, is_certain) = self.survey(id).await;
        let (until, is_new) = match present {
            Some(stored) if stored.is_tombstone() => {
                (self.until().max(stored.until.after(LATER)), is_certain)
            }
            _ => (self.until(), is_certain && present.is_none()),
        };
        let call = Call::Add { user: user.clone(), size, until, is_new };
        let detail = match self.rest.change_uploaders(id, call).await {
            Ok(None) => return Ok(until),
            Ok(Some(record)) => return Ok(until.max(record.deleted_upto.after(LATER))),
            Err(Refusal::Conflict) => {
                "an earlier upload of this file is being deleted; try again later"
            }
            Err(_) => "no majority of the nodes answers; ask for the offset, and continue",
        };
        Err(Problem::new(Code::Unavailable, detail).after(Duration::from_secs(1)))
    }

    /// Keeps the record of a file until its new expiry date. Refuses a deleted file.
    pub(super) async fn keep_uploaders(
        &self,
        id: &FileId,
        until: Timestamp,
    ) -> Result<(), Problem> {
        let mut record = self.rest.uploaders(id).await?;
        if record.as_ref().is_some_and(|record| record.until < until) {
            record = self.rest.change_uploaders(id, Call::Keep(until)).await?;
        }
        match record {
            Some(record) if record.is_deleted() => Err(StoreError::Missing.into()),
            _ => Ok(()),
        }
    }

    /// Replaces the copy of this node by a tombstone.
    pub(super) async fn delete_here(&self, id: &FileId, upto: Timestamp) -> Result<(), FilesError> {
        self.edge.remove(id).await;
        self.disk.delete(id, upto).await
    }

    /// Returns the description of a file from all stores, and whether enough of them have answered.
    pub(super) async fn survey(&self, id: &FileId) -> (Option<Stored>, bool) {
        self.refresh().await;
        let mut stores = self.others(id.prefix());
        stores.extend(self.bucket().into_iter().chain([self.here()]));
        let answers = join_all(stores.iter().map(|store| store.stored(id))).await;
        let (mut found, mut silent) = (Vec::new(), 0);
        for (answer, store) in answers.into_iter().zip(&stores) {
            match (answer, store) {
                (Ok(stored), _) => found.extend(stored),
                (Err(_), Store::Bucket(_)) => silent += self.copies(),
                (Err(_), _) => silent += 1,
            }
        }
        if silent > 0 {
            // A silent node can have the last copy.
            match self.disk.known(id.prefix()).await {
                Ok(all) => found.extend(all.iter().find(|it| it.0 == *id).map(|it| it.1.stored)),
                Err(_) => silent += self.copies(),
            }
        }
        (found.into_iter().reduce(Stored::merged), silent < self.copies())
    }

    async fn delete_everywhere(&self, id: &FileId, upto: Timestamp) -> Result<(), StoreError> {
        self.refresh().await;
        self.edge.remove(id).await;
        let mut stores = self.others(id.prefix());
        stores.retain(|store| !store.node().is_some_and(|node| self.peers.is_lost(node)));
        stores.extend(self.bucket().into_iter().chain([self.here()]));
        join_all(stores.iter().map(|store| store.delete(id, upto))).await.into_iter().collect()
    }
}

impl FileStorage for Media {
    fn expiry_date(&self) -> Timestamp {
        self.until()
    }

    fn delete(&self, id: FileId, upto: Timestamp) -> Pending<'_, Result<(), String>> {
        Box::pin(
            async move { self.delete_everywhere(&id, upto).await.map_err(|why| why.to_string()) },
        )
    }
}
