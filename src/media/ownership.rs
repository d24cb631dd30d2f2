//! Ownership: records the uploaders of each file, and deletes the files of a deleted account.
//!
//! Promises  a file is deleted with an account only if no other account can have uploaded it. A
//!           deletion is reported as finished only when no node and no bucket has a copy.
//! Fails by  keeping the file until it expires.
//!
//! 1. **Upload.** After the check of the content, and before the file is stored, a shard records the
//!    uploader (`actors/src/features/uploaders`). Uploaders are thus replicated and saved like
//!    messages, wherever the file is. A file that exists without a record has an unknown uploader.
//! 2. **Release.** The same shard decides whether the account is the only uploader, and marks the
//!    deletion as begun (`accounts::files`). A repeated command finds this mark.
//! 3. **Deletion.** Each node replaces its copy by a tombstone, which the repair brings to absent
//!    nodes. A tombstone covers the expiry dates up to its own. A new upload gets a later date.

use std::time::Duration;

use actors::files::{FileId, FilesError, Stored};
use actors::ids::{Timestamp, UserId};
use actors::message::Refusal;
use actors::message::uploaders::{Call, DELETION_LASTS};
use futures_util::future::join_all;
use tokio::time::timeout;

use super::Media;
use super::replication::backend::Store;
use super::replication::error::StoreError;
use crate::accounts::Pending;
use crate::accounts::files::FileStorage;
use crate::api::{Code, Problem};

/// Smallest difference between two expiry dates.
const LATER: Duration = Duration::from_millis(1);

/// Result of recording an uploader.
pub(super) struct Claim {
    /// Expiry date for the upload.
    pub(super) until: Timestamp,
    /// Call that is due after the file is stored.
    repeat: Option<Call>,
}

impl Media {
    /// Records a user who has proven to have a file. `confirm_uploader` must follow.
    pub(super) async fn record_uploader(
        &self,
        user: &UserId,
        id: &FileId,
        size: u64,
    ) -> Result<Claim, Problem> {
        let (present, is_certain) = self.survey(id).await;
        let (until, is_new) = match present {
            Some(stored) if stored.is_tombstone() => {
                (self.until().max(stored.until.after(LATER)), is_certain)
            }
            _ => (self.until(), is_certain && present.is_none()),
        };
        let in_bucket = self.bucket.is_some();
        let add = |is_new| Call::Add { user: user.clone(), size, until, is_new, in_bucket };
        let record = self.api.accounts.change_uploaders(id, add(is_new)).await;
        Ok(match record.map_err(not_recorded)? {
            Some(record) => {
                Claim { until: until.max(record.deleted_upto.after(LATER)), repeat: None }
            }
            None => Claim { until, repeat: Some(add(false)) },
        })
    }

    /// Repeats a claim that has left no record, after the file is stored. Another uploader has then
    /// either found the file, or its table learns of this upload.
    pub(super) async fn confirm_uploader(&self, id: &FileId, claim: Claim) -> Result<(), Problem> {
        let Some(call) = claim.repeat else { return Ok(()) };
        match self.api.accounts.change_uploaders(id, call).await.map_err(not_recorded)? {
            Some(record) if record.deleted_upto >= claim.until => {
                Err(not_recorded(Refusal::Conflict))
            }
            _ => Ok(()),
        }
    }

    /// Keeps the record of a file until its new expiry date. Refuses a deleted file.
    pub(super) async fn keep_uploaders(
        &self,
        id: &FileId,
        until: Timestamp,
    ) -> Result<(), Problem> {
        let mut record = self.api.accounts.uploaders(id).await?;
        if record.as_ref().is_some_and(|record| record.until < until) {
            record = self.api.accounts.change_uploaders(id, Call::Keep(until)).await?;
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

    fn is_blocked(&self, id: FileId) -> Pending<'_, bool> {
        Box::pin(
            async move { matches!(self.disk.stored(&id).await, Ok(Some(it)) if it.is_block()) },
        )
    }

    fn delete(&self, id: FileId, upto: Timestamp) -> Pending<'_, Result<(), String>> {
        Box::pin(async move {
            // No request may reach the bucket after uploads of the file are accepted again.
            let deleted = timeout(DELETION_LASTS / 2, self.delete_everywhere(&id, upto)).await;
            deleted.map_err(|late| late.to_string())?.map_err(|why| why.to_string())
        })
    }
}

fn not_recorded(refusal: Refusal) -> Problem {
    let detail = match refusal {
        Refusal::Conflict => "an earlier upload of this file is being deleted; try again later",
        _ => "no majority of the nodes answers; ask for the offset, and continue",
    };
    Problem::new(Code::Unavailable, detail).after(Duration::from_secs(1))
}
