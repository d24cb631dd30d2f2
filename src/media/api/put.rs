//! Upload by `PUT`: a whole file in a single request, for scripts and bots.

use std::sync::Arc;

use actors::files::Plan;
use axum::Json;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{Request, StatusCode};
use serde::Serialize;
use utoipa::ToSchema;

use super::headers::{self, Metadata};
use super::tus::discard;
use crate::api::{Code, Problem};
use crate::media::Media;
use crate::media::replication::error::blocked;
use crate::media::replication::lookup::Search;

/// Stored file.
#[derive(Serialize, ToSchema)]
pub(crate) struct StoredFile {
    /// Id of the file.
    id: String,
    /// Size of the file, in bytes.
    size: u64,
    /// Expiry date of the file, in milliseconds since the Unix epoch.
    until_ms: u64,
}

/// Uploads a whole file in one request.
///
/// The path ends with the file's SHA-256 in hexadecimal. The status is 201, or 200 if the file was
/// already stored. Send `Upload-Metadata: sealed` with an encrypted file.
#[utoipa::path(
    put,
    path = "/v1/media/{id}",
    operation_id = "upload_file",
    tag = "files",
    params(("id" = String, Path, description = "SHA-256 of the file.", example = "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08")),
    request_body(content_type = "application/octet-stream", description = "The file.", content = Vec<u8>),
    responses(
        (status = 201, description = "The file is stored.", body = StoredFile),
        (status = 200, description = "The file was already stored.", body = StoredFile),
    ),
    extensions(("x-codes" = json!(["411 bad_request", "conflict", "unavailable"]))),
)]
pub(crate) async fn put(
    State(media): State<Arc<Media>>,
    Path(hash): Path<String>,
    request: Request<Body>,
) -> Result<(StatusCode, Json<StoredFile>), Problem> {
    let (head, body) = request.into_parts();
    let user = media.api.user(&head.headers).await?;
    let sha256 = headers::hex_hash(&hash).ok_or_else(|| {
        let detail = "the path must end with the SHA-256 of the file in 64 hexadecimal digits";
        Problem::new(Code::BadRequest, detail)
    })?;
    let length = headers::content_length(&head.headers).ok_or_else(|| {
        let detail = "send the header `Content-Length`; `curl -T FILE` does";
        Problem::new(Code::BadRequest, detail).status(StatusCode::LENGTH_REQUIRED)
    })?;
    let Metadata { sealed, .. } = Metadata::of(&head.headers)?;
    let before = media.search(&media.key.id(&sha256)).await;
    if matches!(before, Search::Blocked) {
        discard(body);
        return Err(blocked());
    }
    let plan = Plan { length, sha256: Some(sha256), sealed };
    let upload = match media.start(&user, plan).await {
        Ok(upload) => upload,
        Err(problem) => {
            discard(body);
            return Err(problem);
        }
    };
    let progress = media.take(&user, upload, None, body).await?;
    let done = progress.done.ok_or_else(|| {
        let detail = "the upload ended early; send the file again";
        Problem::new(Code::BadRequest, detail)
    })?;
    let status = match before {
        Search::Found(_) => StatusCode::OK,
        _ => StatusCode::CREATED,
    };
    let file = StoredFile { id: done.id.to_string(), size: done.size, until_ms: done.until.0 };
    Ok((status, Json(file)))
}
