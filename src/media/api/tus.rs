//! tus 1.0: resumable uploads, with the extensions *creation*, *creation-with-upload* and
//! *termination*.

use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use actors::files::{Plan, UploadName};
use actors::ids::UserId;
use actors::message::uploaders::ChargeKind;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::header::{CONTENT_LENGTH, LOCATION};
use axum::http::{HeaderMap, HeaderValue, Method, Request, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use http_body_util::BodyExt;
use rand::Rng;

use super::headers::{self, Metadata};
use super::possession::proof_begins;
use crate::api::{Code, Problem};
use crate::media::Media;
use crate::media::policy::limits::Transfer;
use crate::media::policy::quota::End;
use crate::media::replication::upload::{CompletedUpload, OngoingUpload};

/// Bytes of a refused body that are read and discarded. Most clients read an answer only after they
/// have sent the body.
const DISCARDED_MAX: usize = 4 << 20;
/// Time for which a refused body is read.
const DISCARDED_WITHIN: Duration = Duration::from_secs(2);

/// Progress of an upload after a request.
pub(crate) struct Progress {
    offset: u64,
    length: u64,
    pub(crate) done: Option<CompletedUpload>,
}

impl Progress {
    fn done(done: CompletedUpload) -> Self {
        Self { offset: done.size, length: done.size, done: Some(done) }
    }

    fn add_to(&self, headers: &mut HeaderMap) {
        headers.insert(headers::UPLOAD_OFFSET, self.offset.into());
        if let Some(done) = self.done {
            if let Ok(id) = HeaderValue::from_str(&done.id.to_string()) {
                headers.insert(headers::MEDIA_ID, id);
            }
            headers.insert(headers::MEDIA_UNTIL, done.until.0.into());
        }
    }
}

/// Middleware: adds the version of the protocol to all answers about uploads.
pub(crate) async fn add_version(
    State(media): State<Arc<Media>>,
    request: Request<Body>,
    next: Next,
) -> Response {
    if !request.uri().path().starts_with("/v1/uploads") {
        return next.run(request).await;
    }
    let is_question = request.method() == Method::OPTIONS;
    let mut response = next.run(request).await;
    let is_refused = response.status() == StatusCode::PRECONDITION_FAILED;
    let all = response.headers_mut();
    all.insert(headers::TUS_RESUMABLE, HeaderValue::from_static(headers::VERSION));
    if is_question || is_refused {
        all.insert(headers::TUS_VERSION, HeaderValue::from_static(headers::VERSION));
        all.insert(headers::TUS_EXTENSION, HeaderValue::from_static(headers::EXTENSIONS));
        all.insert(headers::TUS_MAX_SIZE, media.settings.size_max.into());
    }
    response
}

/// `OPTIONS /v1/uploads`: the middleware adds the headers.
pub(crate) async fn options() -> StatusCode {
    StatusCode::NO_CONTENT
}

/// Starts an upload (tus 1.0, extension *creation*).
///
/// `Upload-Metadata` takes `sha256` in Base64, and `sealed` for an encrypted file. If such a file
/// is already stored, only its last 64 KiB must be sent, as proof of possession. A retry returns
/// the same upload. The body may contain the first bytes (*creation-with-upload*).
#[utoipa::path(
    post,
    path = "/v1/uploads",
    operation_id = "create_upload",
    tag = "files",
    params(
        ("Upload-Length" = u64, Header, description = "Size of the file, in bytes."),
        ("Upload-Metadata" = Option<String>, Header,
         description = "`sha256` with the hash in Base64, and `sealed` for an encrypted file. Other keys are ignored."),
    ),
    responses((
        status = 201,
        description = "The upload continues at `Upload-Offset`.",
        headers(
            ("Location" = String, description = "Path of the upload, the same on all nodes."),
            ("Upload-Offset" = u64, description = "Number of bytes that all storage nodes have."),
        ),
    )),
    extensions(("x-codes" = json!(["too_large", "412 bad_request", "unavailable"]))),
)]
pub(crate) async fn create(
    State(media): State<Arc<Media>>,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let (head, body) = request.into_parts();
    headers::check_version(&head.headers)?;
    let user = media.api.user(&head.headers).await?;
    let length = headers::bytes(&head.headers, &headers::UPLOAD_LENGTH, "Upload-Length")?;
    let length = length.ok_or_else(|| Problem::field("Upload-Length", "is missing"))?;
    let Metadata { sha256, sealed } = Metadata::of(&head.headers)?;
    let upload = match media.start(&user, Plan { length, sha256, sealed }).await {
        Ok(upload) => upload,
        Err(problem) => {
            discard(body);
            return Err(problem);
        }
    };
    let name = upload.name.clone();
    let progress = if headers::has_upload_type(&head.headers) {
        media.take(&user, upload, Some(0), body).await?
    } else {
        media.progress(&user, upload).await?
    };
    let mut response = StatusCode::CREATED.into_response();
    let all = response.headers_mut();
    if let Ok(location) = HeaderValue::from_str(&format!("/v1/uploads/{name}")) {
        all.insert(LOCATION, location);
    }
    progress.add_to(all);
    Ok(response)
}

/// Returns the offset at which an upload resumes (tus 1.0).
#[utoipa::path(
    head,
    path = "/v1/uploads/{upload}",
    operation_id = "get_upload_offset",
    tag = "files",
    params(("upload" = String, Path, description = "Name of the upload.", example = "mdmcm4zlkpogiumd7d5hjp5wsqxcbhtxxb65d3dpft")),
    responses((
        status = 200,
        description = "Offset of the upload.",
        headers(
            ("Upload-Offset" = u64, description = "Number of bytes that all storage nodes have."),
            ("Upload-Length" = u64, description = "Size of the file, in bytes."),
            ("Media-Id" = String, description = "Id of the file, if the upload is complete."),
            ("Media-Until" = u64, description = "Expiry date of the file, in milliseconds since the Unix epoch."),
        ),
    )),
    extensions(("x-codes" = json!(["not_found", "412 bad_request", "unavailable"]))),
)]
pub(crate) async fn head(
    State(media): State<Arc<Media>>,
    Path(name): Path<String>,
    all: HeaderMap,
) -> Result<Response, Problem> {
    headers::check_version(&all)?;
    let user = media.api.user(&all).await?;
    let name = media.own(&user, &name)?;
    let progress = match media.finished.get(&name) {
        Some(done) => Progress::done(done),
        None => {
            let upload = media.resume(name).await?.ok_or_else(not_found)?;
            media.progress(&user, upload).await?
        }
    };
    let mut response = StatusCode::OK.into_response();
    let all = response.headers_mut();
    all.insert(headers::UPLOAD_LENGTH, progress.length.into());
    all.insert(CONTENT_LENGTH, 0.into());
    progress.add_to(all);
    Ok(response)
}

/// Sends bytes of an upload (tus 1.0).
///
/// An interrupted upload resumes on any node, after the bytes that all its storage nodes have on
/// disk. The body may also be `application/octet-stream`.
#[utoipa::path(
    patch,
    path = "/v1/uploads/{upload}",
    operation_id = "continue_upload",
    tag = "files",
    params(
        ("upload" = String, Path, description = "Name of the upload.", example = "mdmcm4zlkpogiumd7d5hjp5wsqxcbhtxxb65d3dpft"),
        ("Upload-Offset" = u64, Header, description = "Position of the first byte of the body."),
    ),
    request_body(
        description = "Bytes of the file.",
        content((Vec<u8> = "application/offset+octet-stream"), (Vec<u8> = "application/octet-stream")),
    ),
    responses((
        status = 204,
        description = "The bytes are stored.",
        headers(
            ("Upload-Offset" = u64, description = "Number of bytes that all storage nodes have."),
            ("Media-Id" = String, description = "Id of the file, if the upload is complete."),
            ("Media-Until" = u64, description = "Expiry date of the file, in milliseconds since the Unix epoch."),
        ),
    )),
    extensions(("x-codes" = json!(["not_found", "conflict", "412 bad_request", "415 bad_request", "unavailable"]))),
)]
pub(crate) async fn patch(
    State(media): State<Arc<Media>>,
    Path(name): Path<String>,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let (head, body) = request.into_parts();
    headers::check_version(&head.headers)?;
    // Some generators of clients know only the general media type.
    let is_general = headers::has_type(&head.headers, "application/octet-stream");
    if !is_general && !headers::has_upload_type(&head.headers) {
        let detail = "send the header `Content-Type: application/offset+octet-stream`";
        let problem = Problem::new(Code::BadRequest, detail);
        return Err(problem.status(StatusCode::UNSUPPORTED_MEDIA_TYPE));
    }
    let offset = headers::bytes(&head.headers, &headers::UPLOAD_OFFSET, "Upload-Offset")?;
    let offset = offset.ok_or_else(|| Problem::field("Upload-Offset", "is missing"))?;
    let user = media.api.user(&head.headers).await?;
    let name = media.own(&user, &name)?;
    let progress = match media.finished.get(&name) {
        Some(done) if done.size == offset => Progress::done(done),
        Some(_) => return Err(conflict()),
        None => {
            let upload = media.resume(name).await?.ok_or_else(not_found)?;
            media.take(&user, upload, Some(offset), body).await?
        }
    };
    let mut response = StatusCode::NO_CONTENT.into_response();
    progress.add_to(response.headers_mut());
    Ok(response)
}

/// Cancels an upload (tus 1.0, extension *termination*). A stored file remains.
#[utoipa::path(
    delete,
    path = "/v1/uploads/{upload}",
    operation_id = "cancel_upload",
    tag = "files",
    params(("upload" = String, Path, description = "Name of the upload.", example = "mdmcm4zlkpogiumd7d5hjp5wsqxcbhtxxb65d3dpft")),
    responses((status = 204, description = "The upload is deleted, or did not exist.")),
    extensions(("x-codes" = json!(["not_found", "412 bad_request"]))),
)]
pub(crate) async fn delete(
    State(media): State<Arc<Media>>,
    Path(name): Path<String>,
    all: HeaderMap,
) -> Result<StatusCode, Problem> {
    headers::check_version(&all)?;
    let user = media.api.user(&all).await?;
    let name = media.own(&user, &name)?;
    media.finished.forget(&name);
    media.cancel(&user, &name).await;
    Ok(StatusCode::NO_CONTENT)
}

/// `POST /v1/uploads/{upload}` with `X-HTTP-Method-Override`, for clients that cannot send `PATCH`.
pub(crate) async fn other_method(
    media: State<Arc<Media>>,
    name: Path<String>,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let method = request.headers().get(headers::METHOD_OVERRIDE).map(HeaderValue::as_bytes);
    match method {
        Some(b"PATCH") => patch(media, name, request).await,
        Some(b"HEAD") => head(media, name, request.into_parts().0.headers).await,
        Some(b"DELETE") => {
            let deleted = delete(media, name, request.into_parts().0.headers).await;
            deleted.map(IntoResponse::into_response)
        }
        _ => {
            let detail = "send `PATCH`, `HEAD` or `DELETE`, or name one of them in the header \
                          `X-HTTP-Method-Override`";
            let problem = Problem::new(Code::BadRequest, detail);
            Err(problem.status(StatusCode::METHOD_NOT_ALLOWED))
        }
    }
}

fn not_found() -> Problem {
    Problem::new(Code::NotFound, "no such upload, or it had no progress for a day; start it again")
}

fn conflict() -> Problem {
    let detail = "the upload continues at another offset; request it with `HEAD`";
    Problem::new(Code::Conflict, detail)
}

impl Media {
    /// Returns the name of an upload if it belongs to this user.
    fn own(&self, user: &UserId, name: &str) -> Result<UploadName, Problem> {
        let name = UploadName::from_str(name).map_err(|_| not_found())?;
        if self.key.is_owner(user, &name) { Ok(name) } else { Err(not_found()) }
    }

    /// Starts an upload.
    pub(in crate::media) async fn start(
        &self,
        user: &UserId,
        plan: Plan,
    ) -> Result<OngoingUpload, Problem> {
        if plan.length > self.settings.size_max {
            let max = self.settings.size_max;
            let detail = format!("the file is too large: at most {max} bytes are allowed");
            return Err(Problem::new(Code::TooLarge, detail));
        }
        let name = match &plan.sha256 {
            Some(sha256) => self.key.upload(user, sha256, plan.length),
            None => self.key.upload_without_hash(user, rand::rng().random()),
        };
        self.finished.forget(&name);
        self.begin_within_quota(user, name, plan).await
    }

    /// Returns the progress of an upload. Completes the upload if all bytes are there.
    async fn progress(
        self: &Arc<Self>,
        user: &UserId,
        upload: OngoingUpload,
    ) -> Result<Progress, Problem> {
        let length = upload.plan.length;
        if upload.offset == length {
            let name = upload.name.clone();
            let done = self.complete(user, upload).await?;
            self.quota.end(user, &name, End::Completed);
            return Ok(Progress::done(done));
        }
        let offset = match self.repeated(&upload.plan).await? {
            Some(_) => proof_begins(length),
            None => upload.offset,
        };
        Ok(Progress { offset, length, done: None })
    }

    /// Takes a place for a request with bytes of an upload, and reserves the missing bytes.
    async fn admit(
        &self,
        user: &UserId,
        OngoingUpload { name, plan, .. }: &OngoingUpload,
        missing: u64,
    ) -> Result<Transfer, Problem> {
        let transfer = self.limits.upload(user)?;
        self.reserve(user, name, missing).await?;
        self.quota.receive(user, name, 0);
        self.charge(ChargeKind::Reserve, user, name, plan.length).await?;
        Ok(transfer)
    }

    /// Receives bytes of an upload. Without an offset, the body is the whole file.
    pub(in crate::media) async fn take(
        self: &Arc<Self>,
        user: &UserId,
        upload: OngoingUpload,
        offset: Option<u64>,
        body: Body,
    ) -> Result<Progress, Problem> {
        let length = upload.plan.length;
        let found = match offset {
            Some(_) => self.repeated(&upload.plan).await?,
            None => None,
        };
        let expected = if found.is_some() { proof_begins(length) } else { upload.offset };
        let from = offset.unwrap_or_default();
        let permit = if offset.is_some_and(|offset| offset != expected) {
            Err(conflict())
        } else {
            self.admit(user, &upload, length.saturating_sub(from)).await
        };
        let _permit = match permit {
            Ok(permit) => permit,
            Err(problem) => {
                discard(body);
                return Err(problem);
            }
        };
        let name = upload.name.clone();
        let completed = |done| {
            self.quota.end(user, &name, End::Completed);
            Progress::done(done)
        };
        if let Some(found) = found {
            return self.prove(user, upload, &found, body).await.map(completed);
        }
        let count = |bytes| self.quota.receive(user, &upload.name, bytes);
        let offset = self.receive(&upload, from, body, count).await?;
        if offset < length {
            return Ok(Progress { offset, length, done: None });
        }
        self.complete(user, OngoingUpload { offset, ..upload }).await.map(completed)
    }
}

/// Reads a refused body for a short time, so that the client can read the answer.
pub(crate) fn discard(mut body: Body) {
    tokio::spawn(tokio::time::timeout(DISCARDED_WITHIN, async move {
        let mut discarded = 0;
        while let Some(Ok(frame)) = body.frame().await {
            discarded += frame.data_ref().map_or(0, bytes::Bytes::len);
            if discarded > DISCARDED_MAX {
                break;
            }
        }
    }));
}
