//! Verification of files: makes all nodes read their files at once, and shows their progress.

use std::sync::Arc;

use axum::extract::State;
use axum::http::Method;
use axum::routing::get;
use axum::{Json, Router};
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::media::replication::peer_client::Peer;
use crate::media::{Media, NodeVerification, VerificationState};

/// Progress of the verification of the files.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct FileVerification {
    /// Nodes that have an address for files.
    pub nodes: Vec<NodeVerification>,
    /// Whether a bucket stores the new files. Files in a bucket are not read.
    pub in_bucket: bool,
    /// Number of files without any copy. `None` while a node is reading, or without a full count.
    pub lost: Option<u64>,
    /// Number of files with too few copies. `None` whenever `lost` is.
    pub short: Option<u64>,
}

/// Returns the calls about the verification. They check no token: the caller adds this.
pub(crate) fn routes(media: Arc<Media>) -> Router {
    Router::new().route("/admin/media/verify", get(show).post(begin)).with_state(media)
}

/// Starts a full-speed verification of the files on all nodes.
#[utoipa::path(
    post,
    path = "/admin/media/verify",
    operation_id = "verify_files",
    tag = "files",
    responses((status = 200, description = "The nodes that have begun are `reading`.", body = FileVerification)),
)]
async fn begin(State(media): State<Arc<Media>>) -> Json<FileVerification> {
    media.verifier.begin();
    Json(ask_all(&media, Method::POST).await)
}

/// Returns the progress of the verification of the files.
#[utoipa::path(
    get,
    path = "/admin/media/verify",
    operation_id = "show_file_verification",
    tag = "files",
    responses((status = 200, description = "The progress.", body = FileVerification)),
)]
async fn show(State(media): State<Arc<Media>>) -> Json<FileVerification> {
    let mut view = ask_all(&media, Method::GET).await;
    if view.nodes.iter().all(|node| node.state != VerificationState::Reading) {
        let counted = media.count(&mut *media.counter.census.lock().await).await;
        // The regular count logs a failure.
        if let Some(counted) = counted.ok().filter(|counted| counted.is_complete) {
            view.lost = Some(counted.lost());
            view.short = Some(counted.count.tally.short_of(media.copies()));
        }
    }
    Json(view)
}

async fn ask_all(media: &Media, method: Method) -> FileVerification {
    let peers = media.peers.all();
    let others = peers.values().filter(|peer| !media.peers.is_lost(peer.id));
    let mut nodes = join_all(others.map(|peer| ask(peer, method.clone()))).await;
    nodes.push(NodeVerification { name: media.name.clone(), ..media.verifier.progress() });
    nodes.sort_unstable_by(|one, other| one.name.cmp(&other.name));
    FileVerification { nodes, in_bucket: media.bucket.is_some(), lost: None, short: None }
}

async fn ask(peer: &Peer, method: Method) -> NodeVerification {
    let progress = peer.verification(method).await.unwrap_or_else(|error| NodeVerification {
        state: VerificationState::Silent,
        error: Some(error.to_string()),
        ..Default::default()
    });
    NodeVerification { name: peer.name.clone(), ..progress }
}
