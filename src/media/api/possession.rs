//! Proof of possession: gives the id of a stored file only to clients that have the file.
//!
//! The upload of a stored file begins near its end. The client sends the last bytes, and the node
//! compares them with the stored ones. The hash alone gives no id.

use actors::files::{Plan, Stored};
use actors::ids::{Timestamp, UserId};
use actors::message::uploaders::ChargeKind;
use axum::body::Body;
use futures_util::future::join_all;
use http_body_util::{BodyExt, Limited};
use tokio::time::timeout;

use crate::api::{Code, Problem};
use crate::media::Media;
use crate::media::replication::backend::{Store, Writer};
use crate::media::replication::download::Download;
use crate::media::replication::error::{StoreError, blocked};
use crate::media::replication::lookup::{FileLocation, Search};
use crate::media::replication::upload::{CompletedUpload, IDLE, OngoingUpload};

/// Length of the proof. Shorter files are sent whole.
const PROOF: u64 = 64 << 10;

impl Media {
    /// Returns the stored file that an upload repeats, if its last bytes are a proof. Those of an
    /// unencrypted file could be guessed.
    pub(in crate::media) async fn repeated(
        &self,
        plan: &Plan,
    ) -> Result<Option<FileLocation>, Problem> {
        let Some(sha256) = plan.sha256 else { return Ok(None) };
        match self.search(&self.key.id(&sha256)).await {
            Search::Found(found) => {
                let is_proof = found.stored.sealed && found.stored.size == plan.length;
                Ok(Some(found).filter(|_| is_proof && plan.length > 0))
            }
            Search::Blocked => Err(blocked()),
            // Without an answer, the file is uploaded again.
            Search::Missing | Search::Unknown => Ok(None),
        }
    }

    /// Compares the last bytes of a file, and completes the upload if they are right.
    pub(in crate::media) async fn prove(
        &self,
        user: &UserId,
        upload: OngoingUpload,
        found: &FileLocation,
        body: Body,
    ) -> Result<CompletedUpload, Problem> {
        let from = proof_begins(upload.plan.length);
        let length = usize::try_from(upload.plan.length - from).unwrap_or_default();
        let incomplete = || {
            let detail = format!("send the last {length} bytes of the file in one request");
            Problem::new(Code::BadRequest, detail)
        };
        let given = timeout(IDLE, Limited::new(body, length).collect()).await;
        let given = given.ok().and_then(Result::ok).ok_or_else(incomplete)?.to_bytes();
        if given.len() != length {
            return Err(incomplete());
        }
        let mut download = Download::new(found, from..upload.plan.length);
        let mut rest = given.as_ref();
        while let Some(stored) = download.next().await? {
            let Some(after) = rest.strip_prefix(stored.as_ref()) else {
                self.cancel(user, &upload.name).await;
                let detail = "the content does not match the stored file with this hash";
                return Err(Problem::new(Code::Forbidden, detail));
            };
            rest = after;
        }
        metrics::counter!("rookery_media_saved_bytes_total").increment(from);
        self.extend_within_quota(user, &found.stored, Box::pin(self.grant(user, upload, found)))
            .await
    }

    /// Completes the upload of a stored file: extends its expiry date, and copies it to storage nodes
    /// that lack it.
    async fn grant(
        &self,
        user: &UserId,
        upload: OngoingUpload,
        found: &FileLocation,
    ) -> Result<CompletedUpload, Problem> {
        let claim = self.record_uploader(user, &found.id, found.stored.size).await?;
        self.charge(ChargeKind::Store, user, &upload.name, found.stored.size).await?;
        let until = claim.until;
        let kept = join_all(upload.stores.iter().map(|store| store.keep(&found.id, until))).await;
        let mut latest = until;
        for (kept, store) in kept.into_iter().zip(&upload.stores) {
            let stored = match kept {
                Err(StoreError::Missing) => self.copy_file(&upload, found, store, until).await?,
                kept => kept?,
            };
            latest = latest.max(stored.until);
        }
        self.confirm_uploader(&found.id, claim).await?;
        self.discard(&upload.name).await;
        let done = CompletedUpload { id: found.id, size: upload.plan.length, until: latest };
        self.finished.remember(upload.name, done);
        Ok(done)
    }

    /// Copies a stored file to a storage node that lacks it.
    async fn copy_file(
        &self,
        OngoingUpload { name, plan, .. }: &OngoingUpload,
        found: &FileLocation,
        store: &Store,
        until: Timestamp,
    ) -> Result<Stored, StoreError> {
        // The node may have received all bytes, but failed before it stored the file.
        if let Ok(stored) = store.finish(name, &found.id, until).await {
            return Ok(stored);
        }
        tracing::info!(file = %found.id, to = %store, "copying a file");
        store.discard(name).await?;
        store.begin(name, plan).await?;
        let mut download = Download::new(found, 0..plan.length);
        let writer = Writer::new(std::slice::from_ref(store), name, 0);
        while let Some(piece) = download.next().await? {
            if !writer.write(&piece).await {
                break;
            }
        }
        writer.close().await?;
        store.finish(name, &found.id, until).await
    }
}

/// Returns the offset at which the upload of a stored file begins.
pub(crate) const fn proof_begins(length: u64) -> u64 {
    length.saturating_sub(PROOF)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_files_are_sent_whole() {
        assert_eq!(proof_begins(1), 0);
        assert_eq!(proof_begins(PROOF), 0);
        assert_eq!(proof_begins(PROOF + 1), 1);
    }
}
