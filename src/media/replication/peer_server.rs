//! Peer server: gives the other nodes access to the files on this node's disk.
//!
//! Each request is signed with a key derived from the cluster's cookie. A refusal has status 409 and
//! a [`StoreError`] as JSON.

use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use actors::files::repair::Summary;
use actors::files::{Entries, FileId, FilesError, Plan, Progress, Stored, UploadName};
use actors::ids::{BadName, Timestamp};
use axum::body::Body;
use axum::extract::{DefaultBodyLimit, Path, Query, State};
use axum::http::header::CONTENT_LENGTH;
use axum::http::{Request, StatusCode};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use bytes::Bytes;
use http_body_util::BodyExt;
use serde::Deserialize;

use super::backend::{PIECE, Store, Writer};
use super::download::Download;
use super::error::StoreError;
use super::peer_client::{Finish, NodeStatus, SIGNATURE};
use super::signature::{self, SignedParts};
use crate::api::{Code, Problem};
use crate::media::api::{audit_logs, export};
use crate::media::{Media, NodeVerification};

/// Time in which the next bytes of an upload must arrive. Longer than the same time for clients, so
/// that a slow client does not end the request between the nodes first.
const IDLE: Duration = Duration::from_secs(60);
/// Maximum size of a JSON body, in bytes.
const JSON_MAX: usize = 64 << 10;

type Answer<T> = Result<Json<T>, PeerRefusal>;

/// Refusal of a request between nodes.
struct PeerRefusal(StoreError);

impl IntoResponse for PeerRefusal {
    fn into_response(self) -> Response {
        (StatusCode::CONFLICT, Json(self.0)).into_response()
    }
}

impl From<FilesError> for PeerRefusal {
    fn from(error: FilesError) -> Self {
        Self(error.into())
    }
}

impl From<BadName> for PeerRefusal {
    fn from(bad: BadName) -> Self {
        Self(StoreError::Wrong(format!("invalid {}: must be {}", bad.what, bad.shape)))
    }
}

/// Routes for the other nodes.
pub(crate) fn routes(media: &Arc<Media>) -> Router {
    Router::new()
        .route("/nodes/status", get(status))
        .route("/nodes/uploads/{name}", get(progress).put(begin).patch(append).delete(discard))
        .route("/nodes/uploads/{name}/bytes", get(received))
        .route("/nodes/uploads/{name}/hash", get(hash))
        .route("/nodes/uploads/{name}/finish", post(finish))
        .route("/nodes/files/{id}", get(stored).delete(delete))
        .route("/nodes/files/{id}/bytes", get(read))
        .route("/nodes/files/{id}/keep", post(keep))
        .route("/nodes/files/{id}/block", post(block))
        .route("/nodes/files/{id}/remember", post(remember))
        .route("/nodes/catalogue/{directory}", get(catalogue))
        .route("/nodes/summary", get(summary))
        .route("/nodes/verification", get(verification).post(verify))
        .route("/nodes/audit/bytes", get(audit_log))
        .route("/nodes/directories/{directory}", get(list))
        .layer(DefaultBodyLimit::max(JSON_MAX))
        .route_layer(from_fn_with_state(Arc::clone(media), only_nodes))
        .with_state(Arc::clone(media))
}

/// Refuses requests that no node of this cluster has signed for this one.
async fn only_nodes(
    State(media): State<Arc<Media>>,
    request: Request<Body>,
    next: Next,
) -> Response {
    let target = request.uri().path_and_query().map_or("", |target| target.as_str());
    let signed = SignedParts { method: request.method().as_str(), target, to: &media.name };
    let header = request.headers().get(SIGNATURE).and_then(|value| value.to_str().ok());
    let now = (media.clock)();
    if !header.is_some_and(|header| signature::is_signed(&media.key, signed, header, now)) {
        let detail = "only nodes of this cluster may send this request";
        return Problem::new(Code::Forbidden, detail).into_response();
    }
    next.run(request).await
}

async fn audit_log(
    State(media): State<Arc<Media>>,
    Query(export::Offset { from }): Query<export::Offset>,
) -> Result<Vec<u8>, PeerRefusal> {
    audit_logs::sealed(&media, from).await.map_err(PeerRefusal)
}

async fn status(State(media): State<Arc<Media>>) -> Json<NodeStatus> {
    Json(media.status())
}

async fn verify(State(media): State<Arc<Media>>) -> Json<NodeVerification> {
    media.verifier.begin();
    Json(media.verifier.progress())
}

async fn verification(State(media): State<Arc<Media>>) -> Json<NodeVerification> {
    Json(media.verifier.progress())
}

async fn progress(
    State(media): State<Arc<Media>>,
    Path(name): Path<String>,
) -> Answer<Option<Progress>> {
    Ok(Json(media.disk.progress(&UploadName::from_str(&name)?).await?))
}

async fn begin(
    State(media): State<Arc<Media>>,
    Path(name): Path<String>,
    Json(plan): Json<Plan>,
) -> Answer<Progress> {
    Ok(Json(media.disk.begin(&UploadName::from_str(&name)?, plan).await?))
}

/// Position of the first byte in the body.
#[derive(Deserialize)]
struct BodyOffset {
    offset: u64,
}

async fn append(
    State(media): State<Arc<Media>>,
    Path(name): Path<String>,
    Query(BodyOffset { offset }): Query<BodyOffset>,
    body: Body,
) -> Answer<u64> {
    let name = UploadName::from_str(&name)?;
    let writer = Writer::new(&[Store::Here(media.me, media.disk.clone())], &name, offset);
    let mut body = body;
    // If the sender disappears, the received bytes are still flushed.
    while let Ok(Some(Ok(frame))) = tokio::time::timeout(IDLE, body.frame()).await {
        let Ok(bytes) = frame.into_data() else { continue };
        if !writer.write(&bytes).await {
            break;
        }
    }
    writer.close().await.map(Json).map_err(PeerRefusal)
}

async fn discard(State(media): State<Arc<Media>>, Path(name): Path<String>) -> Answer<()> {
    Ok(Json(media.disk.discard(&UploadName::from_str(&name)?).await?))
}

/// Part of an upload or a file.
#[derive(Deserialize)]
struct Span {
    from: u64,
    length: usize,
}

async fn received(
    State(media): State<Arc<Media>>,
    Path(name): Path<String>,
    Query(Span { from, length }): Query<Span>,
) -> Result<Bytes, PeerRefusal> {
    let name = UploadName::from_str(&name)?;
    Ok(media.disk.received(&name, from, length.min(PIECE)).await?)
}

async fn hash(State(media): State<Arc<Media>>, Path(name): Path<String>) -> Answer<[u8; 32]> {
    Ok(Json(media.disk.hash(&UploadName::from_str(&name)?).await?))
}

async fn finish(
    State(media): State<Arc<Media>>,
    Path(name): Path<String>,
    Json(Finish { id, until }): Json<Finish>,
) -> Answer<Stored> {
    let (name, id) = (UploadName::from_str(&name)?, FileId::from_str(&id)?);
    Ok(Json(media.disk.finish(&name, &id, until).await?))
}

async fn stored(State(media): State<Arc<Media>>, Path(id): Path<String>) -> Answer<Option<Stored>> {
    Ok(Json(media.disk.stored(&FileId::from_str(&id)?).await?))
}

async fn read(
    State(media): State<Arc<Media>>,
    Path(id): Path<String>,
    Query(Span { from, length }): Query<Span>,
) -> Result<Response, PeerRefusal> {
    let id = FileId::from_str(&id)?;
    let stored = media.disk.stored(&id).await?.ok_or(PeerRefusal(StoreError::Missing))?;
    if stored.blocked {
        return Err(PeerRefusal(StoreError::Blocked));
    }
    let part = from.min(stored.size)..from.saturating_add(length as u64).min(stored.size);
    let length = [(CONTENT_LENGTH, part.end - part.start)];
    let mut download = Download::from_stores(id, vec![media.here()], part);
    let first = download.next().await.map_err(PeerRefusal)?;
    Ok((length, download.into_body(first, None)).into_response())
}

/// New expiry date.
#[derive(Deserialize)]
struct NewExpiry {
    until: u64,
}

async fn keep(
    State(media): State<Arc<Media>>,
    Path(id): Path<String>,
    Query(NewExpiry { until }): Query<NewExpiry>,
) -> Answer<Stored> {
    Ok(Json(media.disk.keep(&FileId::from_str(&id)?, Timestamp(until)).await?))
}

async fn delete(
    State(media): State<Arc<Media>>,
    Path(id): Path<String>,
    Query(NewExpiry { until }): Query<NewExpiry>,
) -> Answer<()> {
    Ok(Json(media.delete_here(&FileId::from_str(&id)?, Timestamp(until)).await?))
}

async fn block(State(media): State<Arc<Media>>, Path(id): Path<String>) -> Answer<()> {
    Ok(Json(media.block_here(&FileId::from_str(&id)?).await?))
}

async fn remember(
    State(media): State<Arc<Media>>,
    Path(id): Path<String>,
    Json(stored): Json<Stored>,
) -> Answer<()> {
    Ok(Json(media.disk.remember(&FileId::from_str(&id)?, stored).await?))
}

async fn catalogue(State(media): State<Arc<Media>>, Path(directory): Path<u16>) -> Answer<Entries> {
    Ok(Json(media.disk.known(directory).await?))
}

async fn summary(State(media): State<Arc<Media>>) -> Answer<Summary> {
    Ok(Json(media.disk.summary().await?))
}

async fn list(
    State(media): State<Arc<Media>>,
    Path(directory): Path<u16>,
) -> Answer<Vec<(FileId, Stored)>> {
    Ok(Json(media.disk.list(directory).await?))
}
