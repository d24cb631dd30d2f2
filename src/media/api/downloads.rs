//! Downloads: serves stored files, extends their expiry dates, and signs links to them.

use std::str::FromStr;
use std::sync::Arc;

use actors::clock;
use actors::files::FileId;
use actors::ids::Timestamp;
use actors::message::uploaders::ChargeKind;
use axum::Json;
use axum::body::Body;
use axum::extract::{Path, Query, State};
use axum::http::header::{
    ACCEPT_RANGES, ACCESS_CONTROL_ALLOW_ORIGIN, CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_LENGTH,
    CONTENT_RANGE, CONTENT_SECURITY_POLICY, CONTENT_TYPE, LOCATION, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, Request, StatusCode};
use axum::response::{IntoResponse, Response};
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::headers::{self, Part};
use crate::api::{Code, Problem, peer_of};
use crate::http::remote_address;
use crate::media::Media;
use crate::media::policy::limits::{Holder, Transfer};
use crate::media::replication::backend::Store;
use crate::media::replication::download::Download;
use crate::media::replication::error::StoreError;
use crate::media::replication::lookup::FileLocation;
use crate::media::replication::signature;

/// Headers of all answers with the content of a file. No browser treats the content as a page.
const SAFE: [(HeaderName, HeaderValue); 5] = [
    (CONTENT_TYPE, HeaderValue::from_static("application/octet-stream")),
    (X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
    (CONTENT_DISPOSITION, HeaderValue::from_static("attachment")),
    (CONTENT_SECURITY_POLICY, HeaderValue::from_static("default-src 'none'")),
    (ACCEPT_RANGES, HeaderValue::from_static("bytes")),
];

/// Query of a signed link.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct Link {
    /// Expiry of a signed link, in milliseconds since the Unix epoch.
    until: Option<u64>,
    /// Signature of a signed link, which replaces the token.
    sig: Option<String>,
    /// Whether the node may redirect to a CDN or bucket. Default: `true`.
    redirect: Option<bool>,
}

/// Parses the id in the path of a request.
fn id_of(id: &str) -> Result<FileId, Problem> {
    FileId::from_str(id).map_err(|_| not_found())
}

fn not_found() -> Problem {
    Problem::new(
        Code::NotFound,
        "no file has this id; files are deleted when they expire, or with their uploader",
    )
}

/// Returns a file, or a part of it.
///
/// Supports a single `Range`, `If-Range` and `If-None-Match`. The `ETag` is the id, and the content
/// never changes.
#[utoipa::path(
    get,
    path = "/v1/media/{id}",
    operation_id = "get_file",
    tag = "files",
    params(("id" = String, Path, description = "Id of the file.", example = "ijvfpj3lcda6mi7akdila4lzkozijcil"), Link),
    responses(
        (status = 200, description = "The file.", body = Vec<u8>, content_type = "application/octet-stream"),
        (status = 206, description = "The requested part.", body = Vec<u8>, content_type = "application/octet-stream"),
        (status = 302, description = "The content delivery network or the bucket of the operator has the file."),
        (status = 304, description = "The client already has the file."),
    ),
    extensions(("x-codes" = json!(["not_found", "416 bad_request", "unavailable"]))),
)]
pub(crate) async fn get(
    State(media): State<Arc<Media>>,
    Path(id): Path<String>,
    Query(link): Query<Link>,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let (id, wanted) = (id_of(&id)?, request.headers());
    let holder = match (link.until, &link.sig) {
        (Some(until), Some(signature)) => {
            if !signature::is_link(&media.key, &id, Timestamp(until), signature, (media.clock)()) {
                let detail = "this link is invalid or has ended; request a new one";
                return Err(Problem::new(Code::Forbidden, detail));
            }
            peer_of(&request).and_then(remote_address).map_or(Holder::Link(id), Holder::Address)
        }
        _ => Holder::User(media.api.user(wanted).await?),
    };
    let is_public = !matches!(holder, Holder::User(_));
    // The scan reads the file, too.
    let permit = media.limits.download(holder)?;
    let found = media.find(&id).await?.ok_or_else(not_found)?;
    // Nodes cannot verify the uploader's claim that a file is encrypted.
    if is_public || media.settings.scan_sealed || !found.stored.sealed {
        media.scan(&found).await?;
    }
    if request.method() == Method::GET && media.popularity.request(&id, clock::monotonic()) {
        metrics::counter!("rookery_media_hot_total").increment(1);
        // The network itself requests signed links.
        if let Some(cdn) = media.settings.cdn_url.as_ref()
            && !is_public
            && link.redirect != Some(false)
        {
            let (path, _) = signature::link(&media.key, &id, (media.clock)());
            let to = format!("{}{path}", cdn.trim_end_matches('/'));
            return Ok((StatusCode::FOUND, [(LOCATION, to)]).into_response());
        }
        media.cache(&found);
    }
    if request.method() == Method::GET
        && link.redirect != Some(false)
        && let Some(address) = media.direct(&found, is_public).await?
    {
        let headers = [(LOCATION, address), (CACHE_CONTROL, "no-store".to_owned())];
        return Ok((StatusCode::FOUND, headers).into_response());
    }
    let tag = headers::tag(&id);
    let mut response = if headers::is_known(wanted, &tag) {
        StatusCode::NOT_MODIFIED.into_response()
    } else {
        let part = Part::of(wanted, found.stored.size, &tag);
        content(permit, &found, part, request.method() == Method::HEAD).await?
    };
    let all = response.headers_mut();
    headers::add_tag(all, &tag);
    // The id names the content, so it never changes.
    let cached = if is_public {
        all.insert(ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
        "public, max-age=31536000, immutable"
    } else {
        "private, max-age=31536000, immutable"
    };
    all.insert(CACHE_CONTROL, HeaderValue::from_static(cached));
    Ok(response)
}

/// Returns the answer with a part of a file.
async fn content(
    permit: Transfer,
    found: &FileLocation,
    part: Part,
    only_head: bool,
) -> Result<Response, Problem> {
    let size = found.stored.size;
    let (status, bytes) = match part {
        Part::Whole => (StatusCode::OK, 0..size),
        Part::Range { from, to } => (StatusCode::PARTIAL_CONTENT, from..to),
        Part::Outside => {
            let detail = format!("the range begins after the end of the file: it has {size} bytes");
            let problem = Problem::new(Code::BadRequest, detail);
            let problem = problem.status(StatusCode::RANGE_NOT_SATISFIABLE);
            let range = [(CONTENT_RANGE, format!("bytes */{size}"))];
            return Ok((range, problem).into_response());
        }
    };
    let length = bytes.end - bytes.start;
    let range = format!("bytes {}-{}/{size}", bytes.start, bytes.end.saturating_sub(1));
    let body = if only_head {
        Body::empty()
    } else {
        let mut download = Download::new(found, bytes);
        // An error after the head could only end the connection.
        let first = download.next().await?;
        download.into_body(first, Some(permit))
    };
    let mut response = (status, SAFE, [(CONTENT_LENGTH, length.to_string())], body).into_response();
    if let (StatusCode::PARTIAL_CONTENT, Ok(range)) = (status, HeaderValue::from_str(&range)) {
        response.headers_mut().insert(CONTENT_RANGE, range);
    }
    Ok(response)
}

impl Media {
    /// Returns the address at which a client can fetch a file from the bucket itself. Content delivery
    /// networks, which use signed links, follow no redirects.
    async fn direct(
        &self,
        found: &FileLocation,
        is_public: bool,
    ) -> Result<Option<String>, StoreError> {
        let settings = self.settings.bucket.as_ref().filter(|bucket| bucket.direct);
        let is_for_network = is_public && self.settings.cdn_url.is_some();
        match found.stores.first() {
            Some(Store::Bucket(bucket)) if settings.is_some() && !is_for_network => {
                bucket.address(&found.id).await.map(Some)
            }
            _ => Ok(None),
        }
    }
}

/// Condition for keeping a file.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct KeepCondition {
    /// Expected stored size, in bytes. A larger file is refused, and uses none of the caller's
    /// quota.
    size_max: Option<u64>,
}

/// New expiry date of a file.
#[derive(Serialize, ToSchema)]
#[schema(as = Kept)]
pub(crate) struct ExpiryResponse {
    /// Expiry date of the file, in milliseconds since the Unix epoch.
    until_ms: u64,
}

/// Restarts the retention period of a file.
///
/// Call this before forwarding a file.
#[utoipa::path(
    post,
    path = "/v1/media/{id}/keep",
    operation_id = "keep_file",
    tag = "files",
    params(("id" = String, Path, description = "Id of the file.", example = "ijvfpj3lcda6mi7akdila4lzkozijcil"), KeepCondition),
    responses((status = 200, description = "New expiry date.", body = ExpiryResponse)),
    extensions(("x-codes" = json!(["not_found", "too_large", "unavailable"]))),
)]
pub(crate) async fn keep(
    State(media): State<Arc<Media>>,
    Path(id): Path<String>,
    Query(KeepCondition { size_max }): Query<KeepCondition>,
    headers: HeaderMap,
) -> Result<Json<ExpiryResponse>, Problem> {
    let user = media.api.user(&headers).await?;
    let id = id_of(&id)?;
    let found = media.find(&id).await?.ok_or_else(not_found)?;
    if size_max.is_some_and(|max| found.stored.size > max) {
        let detail = "the stored file is larger than `size_max`; ask its sender for the file again";
        return Err(Problem::new(Code::TooLarge, detail));
    }
    let until = media.until();
    let extend = async {
        let name = media.key.upload(&user, &found.stored.sha256, found.stored.size);
        media.charge(ChargeKind::Keep, &user, &name, found.stored.size).await?;
        media.keep_uploaders(&id, until).await?;
        let kept = join_all(found.stores.iter().map(|store| store.keep(&id, until))).await;
        // Nodes that did not answer learn the later date from the others.
        let latest = kept.into_iter().flatten().map(|stored| stored.until).max();
        latest.ok_or_else(|| Problem::from(StoreError::Node("file not kept".to_owned())))
    };
    let latest = media.extend_within_quota(&user, &found.stored, extend).await?;
    Ok(Json(ExpiryResponse { until_ms: latest.0 }))
}

/// Link to a file that needs no token.
#[derive(Serialize, ToSchema)]
pub(crate) struct SignedLink {
    /// Address of the file.
    url: String,
    /// Expiry of the link, in milliseconds since the Unix epoch.
    until_ms: u64,
}

/// Returns a signed link to a file, which works without a token for 6 to 12 hours.
///
/// The link is the same for all clients for six hours, so that caches can share it.
#[utoipa::path(
    post,
    path = "/v1/media/{id}/link",
    operation_id = "link_file",
    tag = "files",
    params(("id" = String, Path, description = "Id of the file.", example = "ijvfpj3lcda6mi7akdila4lzkozijcil")),
    responses((status = 200, description = "The link and its expiry.", body = SignedLink)),
    extensions(("x-codes" = json!(["not_found", "unavailable"]))),
)]
pub(crate) async fn link(
    State(media): State<Arc<Media>>,
    Path(id): Path<String>,
    headers: HeaderMap,
) -> Result<Json<SignedLink>, Problem> {
    media.api.user(&headers).await?;
    let id = id_of(&id)?;
    media.find(&id).await?.ok_or_else(not_found)?;
    let (path, until) = signature::link(&media.key, &id, (media.clock)());
    Ok(Json(SignedLink { url: media.information.address(&path), until_ms: until.0 }))
}
