//! Takedown: operators remove a file for ever.

use std::str::FromStr;
use std::sync::Arc;

use actors::files::{FileId, FilesError, Stored};
use axum::Router;
use axum::extract::{Path, Query, State};
use axum::http::StatusCode;
use axum::routing::put;
use futures_util::future::join_all;
use serde::Deserialize;

use crate::api::{Code, Problem};
use crate::media::Media;
use crate::media::replication::error::StoreError;

/// Query parameters of a block.
#[derive(Deserialize)]
struct Reach {
    /// Whether the request fails while a node may have a copy.
    #[serde(default)]
    everywhere: bool,
}

/// Returns the call that blocks a file.
pub(crate) fn routes(media: Arc<Media>) -> Router {
    Router::new().route("/admin/media/{id}/blocked", put(block)).with_state(media)
}

/// Deletes a file, and refuses its id from then on.
#[utoipa::path(
    put,
    path = "/admin/media/{id}/blocked",
    operation_id = "block_file",
    tag = "files",
    params(
        ("id" = String, Path, description = "Id of the file."),
        ("everywhere" = Option<bool>, Query, description = "Respond with 503 while a node may have a copy."),
    ),
    responses((status = 204, description = "The file is blocked.")),
)]
async fn block(
    State(media): State<Arc<Media>>,
    Path(id): Path<String>,
    Query(Reach { everywhere }): Query<Reach>,
) -> Result<StatusCode, Problem> {
    let id = FileId::from_str(&id).map_err(|_| {
        let detail = "invalid file id: it has 32 of a-z 2-7, as in the address of the file";
        Problem::new(Code::BadRequest, detail)
    })?;
    if let Some(error) = media.block(&id).await?.filter(|_| everywhere) {
        let detail = format!(
            "the file is blocked, but a copy can remain ({error}); repeat when all nodes are up"
        );
        return Err(Problem::new(Code::Unavailable, detail));
    }
    Ok(StatusCode::NO_CONTENT)
}

impl Media {
    /// Deletes a file on all nodes, and refuses it from then on. Returns the error of a node that
    /// has not confirmed this.
    pub(in crate::media) async fn block(
        &self,
        id: &FileId,
    ) -> Result<Option<StoreError>, StoreError> {
        if let Some(bucket) = self.bucket() {
            bucket.block(id).await?;
        }
        self.block_here(id).await?;
        let others = self.others(id.prefix());
        let blocked = join_all(others.iter().map(|store| store.block(id))).await;
        let mut unconfirmed = None;
        for (blocked, store) in blocked.into_iter().zip(&others) {
            if let Err(error) = blocked
                && !store.node().is_some_and(|node| self.peers.is_lost(node))
            {
                // The comparison of the nodes blocks the file there later.
                tracing::warn!(file = %id, at = %store, %error, "file not blocked on a node yet");
                unconfirmed = Some(error);
            }
        }
        Ok(unconfirmed)
    }

    /// Deletes a file on this node, and refuses it from then on.
    pub(in crate::media) async fn block_here(&self, id: &FileId) -> Result<(), FilesError> {
        self.edge.remove(id).await;
        self.disk.block(id).await?;
        // The catalogue outlives the loss of the directory `media`, and then keeps the file away.
        if let Err(error) = self.disk.remember(id, Stored::BLOCKED).await {
            // The next census finds the block.
            tracing::debug!(file = %id, %error, "block not added to the catalogue");
        }
        Ok(())
    }
}
