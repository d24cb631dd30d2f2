//! Export: gives the files of the whole cluster to `rookery backup`, through the admin API.

use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use actors::files::{DIRECTORIES, FileId, Stored};
use actors::ids::Timestamp;
use axum::extract::{Path, Query, State};
use axum::routing::get;
use axum::{Json, Router};
use bytes::Bytes;
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};

use crate::api::{Code, Problem};
use crate::media::Media;
use crate::media::replication::backend::PIECE;
use crate::media::replication::download::Download;
use crate::media::replication::error::StoreError;
use crate::media::replication::peer_client::Peer;

/// List that the answering nodes have made together.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listing<T> {
    /// Items in rising order.
    pub items: Vec<T>,
    /// Whether so few nodes are silent that each new file has a copy on another one.
    pub is_complete: bool,
}

/// Position in a file.
#[derive(Deserialize)]
pub(in crate::media) struct Offset {
    pub(in crate::media) from: u64,
}

/// Returns the calls of a backup. They check no token: the caller adds this.
pub(crate) fn routes(media: Arc<Media>) -> Router {
    Router::new()
        .route("/admin/backup/directories", get(directories))
        .route("/admin/backup/directories/{directory}", get(files))
        .route("/admin/backup/files/{id}", get(piece))
        .with_state(media)
}

/// Lists the placement prefixes that have files.
#[utoipa::path(
    get,
    path = "/admin/backup/directories",
    operation_id = "list_directories",
    tag = "backup",
    responses((status = 200, description = "The prefixes.", body = Object)),
)]
async fn directories(State(media): State<Arc<Media>>) -> Result<Json<Listing<u16>>, Problem> {
    let (mut summaries, is_complete) =
        media.ask_peers(|peer| async move { peer.summary().await }).await;
    summaries.push(media.disk.summary().await.map_err(StoreError::from)?);
    let mut used = BTreeSet::new();
    for digests in summaries.iter().flat_map(|summary| [&summary.digests, &summary.catalogue]) {
        let prefixes = (0..DIRECTORIES).zip(digests).filter(|(_, digest)| **digest != 0);
        used.extend(prefixes.map(|(prefix, _)| prefix));
    }
    if let Some(bucket) = &media.bucket {
        used.extend(bucket.directories().await?);
    }
    Ok(Json(Listing { items: used.into_iter().collect(), is_complete }))
}

/// Lists the files of a prefix, including blocked ones and those without a reachable copy.
#[utoipa::path(
    get,
    path = "/admin/backup/directories/{directory}",
    operation_id = "list_directory",
    tag = "backup",
    params(("directory" = u16, Path, description = "Placement prefix.")),
    responses((status = 200, description = "The files.", body = Object)),
)]
async fn files(
    State(media): State<Arc<Media>>,
    Path(prefix): Path<u16>,
) -> Result<Json<Listing<(FileId, Stored)>>, Problem> {
    if prefix >= DIRECTORIES {
        return Err(Problem::new(Code::BadRequest, "no directory of files has this number"));
    }
    let (mut lists, is_complete) =
        media.ask_peers(|peer| async move { peer.list(prefix).await }).await;
    lists.push(media.disk.expected(prefix).await.map_err(StoreError::from)?);
    if let Some(bucket) = &media.bucket {
        lists.push(bucket.list(prefix).await?);
    }
    let mut files = BTreeMap::new();
    lists.into_iter().for_each(|list| Stored::merge_into(&mut files, list));
    let now = Timestamp(media.expiry_clock.load(Ordering::Relaxed));
    files.retain(|_, stored| stored.is_block() || stored.until >= now);
    Ok(Json(Listing { items: files.into_iter().collect(), is_complete }))
}

/// Returns up to 1 MiB of a file.
#[utoipa::path(
    get,
    path = "/admin/backup/files/{id}",
    operation_id = "read_file",
    tag = "backup",
    params(
        ("id" = String, Path, description = "Id of the file."),
        ("from" = u64, Query, description = "Offset of the first byte."),
    ),
    responses((
        status = 200,
        description = "The bytes.",
        body = Vec<u8>, content_type = "application/octet-stream",
    )),
    extensions(("x-codes" = json!(["not_found", "gone"]))),
)]
async fn piece(
    State(media): State<Arc<Media>>,
    Path(id): Path<String>,
    Query(Offset { from }): Query<Offset>,
) -> Result<Bytes, Problem> {
    let id = FileId::from_str(&id)?;
    let found = media.find(&id).await?.ok_or(StoreError::Missing)?;
    let part = from..found.stored.size.min(from.saturating_add(PIECE as u64));
    let (mut download, mut bytes) = (Download::new(&found, part), Vec::new());
    while let Some(piece) = download.next().await? {
        bytes.extend_from_slice(&piece);
    }
    Ok(bytes.into())
}

impl Media {
    /// Returns the answers of the other nodes, and whether each new file is on an answering node.
    async fn ask_peers<T, A>(&self, ask: impl Fn(Arc<Peer>) -> A) -> (Vec<T>, bool)
    where
        A: Future<Output = Result<T, StoreError>>,
    {
        let peers = self.peers.all();
        join_all(peers.values().map(|peer| peer.refresh())).await;
        let running = peers.values().filter(|peer| !peer.is_silent()).cloned();
        let answers: Vec<T> = join_all(running.map(ask)).await.into_iter().flatten().collect();
        let is_complete = peers.len() - answers.len() < self.copies();
        (answers, is_complete)
    }
}
