//! Recovery: takes the content of a lost file from an operator, who reads it from a backup.
//!
//! The request brings only bytes. Hash, size and expiry date come from the catalogue, so an old
//! backup can neither change a file nor bring back one that is deleted, expired or blocked.

use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use actors::files::{CatalogueEntry, FileId, Plan, Stored};
use actors::ids::{Timestamp, UserId};
use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::{Path, Query, State};
use axum::http::StatusCode;
use axum::routing::put;
use futures_util::future::{join_all, try_join_all};

use super::export::Offset;
use crate::api::{Code, Problem};
use crate::media::Media;
use crate::media::replication::backend::Writer;
use crate::media::replication::error::{StoreError, blocked};

/// Maximum size of the body of `PUT /admin/media/{id}/content`, in bytes.
pub const RECOVERY_PIECE_MAX: usize = 8 << 20;

/// Returns the call that brings a file back. It checks no token: the caller adds this.
pub(crate) fn routes(media: Arc<Media>) -> Router {
    Router::new().route("/admin/media/{id}/content", put(piece)).with_state(media)
}

/// Uploads up to 8 MiB of a lost file, and stores the file after its last byte.
///
/// The content must match the hash in the catalogue. A deleted, expired or blocked file is `gone`.
#[utoipa::path(
    put,
    path = "/admin/media/{id}/content",
    operation_id = "restore_file",
    tag = "files",
    params(
        ("id" = String, Path, description = "Id of the file."),
        ("from" = u64, Query, description = "Offset of the first byte."),
    ),
    request_body(content_type = "application/octet-stream", description = "The bytes.", content = Vec<u8>),
    responses(
        (status = 201, description = "The file is stored on all of its storage nodes."),
        (status = 204, description = "The bytes are stored, and more must follow."),
    ),
    extensions(("x-codes" = json!(["conflict", "gone", "too_large"]))),
)]
async fn piece(
    State(media): State<Arc<Media>>,
    Path(id): Path<String>,
    Query(Offset { from }): Query<Offset>,
    body: Body,
) -> Result<StatusCode, Problem> {
    let bytes = to_bytes(body, RECOVERY_PIECE_MAX).await.map_err(|_| {
        Problem::new(Code::TooLarge, "the body is incomplete, or has more than 8 MiB")
    })?;
    let id = FileId::from_str(&id)?;
    let stored = wanted(&media, &id).await?;
    // The census does not count the files of a bucket, so a lost file returns to the disks.
    let stores = media.storage_nodes(id.prefix()).await?;
    // No account has this name, so no client can reach the upload.
    let name = media.key.upload(&UserId::of_files(id.prefix()), &stored.sha256, stored.size);
    if from == 0 {
        try_join_all(stores.iter().map(|store| store.discard(&name))).await?;
    }
    let plan = Plan { length: stored.size, sha256: Some(stored.sha256), sealed: stored.sealed };
    let upload = media.begin(name, plan, stores).await?;
    let writer = Writer::new(&upload.stores, &upload.name, from);
    let is_written = writer.write(&bytes).await;
    let flushed = writer.close().await?;
    if !is_written {
        return Err(StoreError::Node("a storage node accepts no bytes".to_owned()).into());
    }
    if flushed < stored.size {
        return Ok(StatusCode::NO_CONTENT);
    }
    let finished = upload.stores.iter().map(|store| store.finish(&upload.name, &id, stored.until));
    join_all(finished).await.into_iter().try_for_each(|finished| finished.map(drop))?;
    media.announce(id, stored);
    tracing::info!(file = %id, "lost file restored");
    Ok(StatusCode::CREATED)
}

/// Returns the description that a file gets. Refuses a file that must stay away.
async fn wanted(media: &Media, id: &FileId) -> Result<Stored, Problem> {
    let known = media.disk.known(id.prefix()).await.map_err(StoreError::from)?;
    let (_, CatalogueEntry { stored, is_forgotten }) =
        known.into_iter().find(|(known, _)| known == id).ok_or_else(gone)?;
    check_alive(&stored, Timestamp(media.expiry_clock.load(Ordering::Relaxed)))?;
    // The tombstones can be lost together with the file. The shards still know of the deletion.
    if let Some(record) = media.api.accounts.uploaders(id).await?.filter(|it| it.is_deleted()) {
        let tombstone = Stored::tombstone(record.deleted_upto);
        media.disk.remember(id, tombstone).await.map_err(StoreError::from)?;
        return Err(gone());
    }
    if !is_forgotten {
        return Ok(stored);
    }
    // A later date ends the acceptance of the loss, so that the status reports a second one.
    let until = stored.until.after(Duration::from_millis(1));
    media.keep_uploaders(id, until).await?;
    Ok(Stored { until, ..stored })
}

/// Refuses a file that the catalogue lists as blocked, deleted or expired.
fn check_alive(stored: &Stored, now: Timestamp) -> Result<(), Problem> {
    if stored.is_block() {
        return Err(blocked());
    }
    if stored.is_tombstone() || stored.until < now { Err(gone()) } else { Ok(()) }
}

fn gone() -> Problem {
    Problem::new(Code::Gone, "this file is deleted, expired or unknown")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_blocked_deleted_or_expired_file_is_refused() {
        let (until, later) = (Timestamp(5_000), Timestamp(5_001));
        let file = Stored { size: 1, sha256: [1; 32], sealed: true, until, blocked: false };
        assert!(check_alive(&file, until).is_ok());
        assert!(check_alive(&file, later).is_err());
        assert!(check_alive(&Stored::tombstone(later), until).is_err());
        assert!(check_alive(&Stored::BLOCKED, Timestamp(0)).is_err());
    }
}
