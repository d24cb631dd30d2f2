//! Audit logs: gives those of all nodes to `rookery backup`.
//!
//! Requests for files between nodes are not encrypted, so each node seals the pieces of its log.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Path, Query, State};
use axum::routing::get;

use super::export::Offset;
use crate::api::{Code, Problem};
use crate::audit;
use crate::media::Media;
use crate::media::replication::error::StoreError;

/// Maximum size of a sealed piece, in bytes.
const SEALED_MAX: usize = 2 << 20;

/// Returns the call of a backup. It checks no token: the caller adds this.
pub(crate) fn routes(media: Arc<Media>) -> Router {
    Router::new().route("/admin/backup/audit/{node}", get(piece)).with_state(media)
}

/// Returns up to 1 MiB of the audit log of a node. Empty at its end.
#[utoipa::path(
    get,
    path = "/admin/backup/audit/{node}",
    operation_id = "read_audit_log",
    tag = "backup",
    params(
        ("node" = String, Path, description = "Name of the node."),
        ("from" = u64, Query, description = "Offset of the first byte."),
    ),
    responses((
        status = 200,
        description = "The bytes.",
        body = Vec<u8>,
        content_type = "application/octet-stream",
    )),
    extensions(("x-codes" = json!(["not_found"]))),
)]
async fn piece(
    State(media): State<Arc<Media>>,
    Path(node): Path<String>,
    Query(Offset { from }): Query<Offset>,
) -> Result<Vec<u8>, Problem> {
    let id = media.peers.find(&node);
    if id == Some(media.me) {
        return Ok(read(from).await?);
    }
    let unknown = || Problem::new(Code::NotFound, "no node with files has this name").of("node");
    let peer = id.and_then(|id| media.peers.get(id)).ok_or_else(unknown)?;
    let sealed = peer.read("audit", from, SEALED_MAX).await?;
    let opened = media.audit_cipher.open(&format!("{} {from}", peer.id), &sealed);
    Ok(opened.ok_or_else(|| StoreError::Node(format!("node {node}: damaged audit log")))?)
}

/// Returns a piece of this node's log for another node.
pub(in crate::media) async fn sealed(media: &Media, from: u64) -> Result<Vec<u8>, StoreError> {
    Ok(media.audit_cipher.seal(&format!("{} {from}", media.me), &read(from).await?))
}

async fn read(from: u64) -> Result<Vec<u8>, StoreError> {
    let read = async { tokio::task::spawn_blocking(move || audit::read_bytes(from)).await? };
    read.await.map_err(|error: std::io::Error| StoreError::Node(format!("audit log: {error}")))
}
