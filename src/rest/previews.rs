//! Link previews: returns title, description and picture of a web page to the sender of a link.

use std::sync::Arc;
use std::time::Duration;

use actors::ids::UserId;
use axum::body::Body;
use axum::extract::State;
use axum::http::Request;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use serde_json::value::RawValue;
use tokio::sync::Semaphore;
use utoipa::ToSchema;

use super::Rest;
use super::authentication::Authenticated;
use crate::api::{Code, Problem, input};
use crate::config::Config;
use crate::previews::{Fetcher, Internet, LinkPreview, NoPreview};
use crate::shares::{Shares, hold_until_sent};

/// Maximum number of previews that a node works on. Each takes up to 8 MiB of memory.
const PARALLEL_MAX: usize = 16;
/// Part of `PARALLEL_MAX` for one user.
const PARALLEL_PER_USER: usize = 2;

/// Fetcher of a node, with its limits.
pub(super) struct Previews {
    fetcher: Fetcher<Internet>,
    places: Arc<Semaphore>,
    shares: Arc<Shares<UserId>>,
}

/// Link for which the caller wants a preview.
#[derive(Deserialize, ToSchema)]
struct LinkPreviewRequest<'a> {
    /// Address with `https` and a host name, without a port or user name. At most 2048 bytes.
    #[serde(borrow)]
    #[schema(value_type = String)]
    url: Option<&'a RawValue>,
}

impl Previews {
    /// Returns `None` if previews are off, or impossible on this machine.
    pub(super) fn of(config: &Config) -> Option<Self> {
        let warn = |error: &std::io::Error| {
            tracing::warn!(%error, "no link previews");
        };
        let fetcher = config.http.previews.then(Fetcher::new)?.inspect_err(warn).ok()?;
        let places = Arc::new(Semaphore::new(PARALLEL_MAX));
        Some(Self { fetcher, places, shares: Shares::new(PARALLEL_PER_USER) })
    }

    /// Counts a preview as running until the result is dropped.
    pub(super) fn admit(&self, user: UserId) -> Result<impl Send + use<>, Problem> {
        self.shares.take(user).zip(self.places.clone().try_acquire_owned().ok()).ok_or_else(|| {
            let detail = "too many link previews at the same time; try again in a second";
            Problem::new(Code::RateLimited, detail).after(Duration::from_secs(1)).limit("previews")
        })
    }
}

/// Fetches the preview of a web page.
///
/// The node neither stores nor logs the URL.
///
/// Fails with `not_found` if the page is not public, has no title or takes more than 5 seconds, and
/// on a server without `http.previews`.
#[utoipa::path(
    post,
    path = "/v1/previews",
    operation_id = "create_link_preview",
    tag = "messages",
    request_body(content = LinkPreviewRequest, example = json!({"url": "https://news.example/rooks"})),
    responses((status = 200, description = "The preview.", body = LinkPreview)),
    extensions(("x-codes" = json!(["not_found"]))),
)]
pub(super) async fn create(
    State(rest): State<Arc<Rest>>,
    Authenticated(user): Authenticated,
    request: Request<Body>,
) -> Result<Response, Problem> {
    let (bytes, _permit) = rest.body(request).await?;
    let LinkPreviewRequest { url } = input::object(&bytes)?;
    let url = input::text("url", url)?;
    let off = "this server fetches no link previews; the operator can set `http.previews`";
    let previews = rest.previews.as_ref().ok_or_else(|| Problem::new(Code::NotFound, off))?;
    rest.rate_limits.preview(&user)?;
    let place = previews.admit(user)?;
    let preview = previews.fetcher.preview(&url).await.map_err(|why| match why {
        NoPreview::Address => Problem::field("url", &why.to_string()),
        _ => Problem::new(Code::NotFound, why.to_string()),
    })?;
    let json = serde_json::to_vec(&preview).map_err(|_| Problem::internal())?;
    let headers = [(CONTENT_TYPE, "application/json"), (CACHE_CONTROL, "no-store")];
    Ok((headers, hold_until_sent(json.into(), place)).into_response())
}
