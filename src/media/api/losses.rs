//! Losses: operators list the files without any copy, and accept their loss.

use std::collections::BTreeMap;
use std::str::FromStr;
use std::sync::Arc;

use actors::files::FileId;
use axum::extract::{Query, State};
use axum::http::Method;
use axum::routing::get;
use axum::{Json, Router};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::api::{Code, Problem};
use crate::media::Media;
use crate::media::replication::error::StoreError;

/// Maximum number of files in an answer. Keeps the answer below 1 MiB.
const LISTED_MAX: usize = 10_000;

/// Response to `GET /admin/media/lost` and `DELETE /admin/media/lost`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LostFiles {
    /// Number of files without any copy.
    pub count: u64,
    /// First 10,000 of these files, in the order of their ids.
    pub files: Vec<LostFile>,
}

/// File without any copy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LostFile {
    /// Id of the file.
    pub id: String,
    /// Size of the file, in bytes.
    pub size: u64,
    /// Expiry date of the file, in milliseconds since the Unix epoch.
    pub until_ms: u64,
}

/// Query parameters of the list.
#[derive(Default, Deserialize)]
struct Selection {
    after: Option<String>,
    #[serde(default)]
    forgotten: bool,
}

/// Returns the calls about lost files. They check no token: the caller adds this.
pub(crate) fn routes(media: Arc<Media>) -> Router {
    Router::new().route("/admin/media/lost", get(list).delete(forget)).with_state(media)
}

/// Lists the lost files.
#[utoipa::path(
    get,
    path = "/admin/media/lost",
    operation_id = "list_lost_files",
    tag = "files",
    params(
        ("after" = Option<String>, Query, description = "Last id of the previous page."),
        ("forgotten" = Option<bool>, Query, description = "Include the files whose loss was accepted."),
    ),
    responses((status = 200, description = "The lost files.", body = LostFiles)),
)]
async fn list(
    State(media): State<Arc<Media>>,
    Query(selection): Query<Selection>,
) -> Result<Json<LostFiles>, Problem> {
    lost(&media, Method::GET, selection).await
}

/// Lists the lost files, and excludes them from later counts.
#[utoipa::path(
    delete,
    path = "/admin/media/lost",
    operation_id = "forget_lost_files",
    tag = "files",
    responses((status = 200, description = "The lost files.", body = LostFiles)),
)]
async fn forget(State(media): State<Arc<Media>>) -> Result<Json<LostFiles>, Problem> {
    lost(&media, Method::DELETE, Selection::default()).await
}

async fn lost(
    media: &Arc<Media>,
    method: Method,
    selection: Selection,
) -> Result<Json<LostFiles>, Problem> {
    let after = selection.after.as_deref().map(FileId::from_str).transpose()?;
    let mut census = media.counter.census.lock().await;
    let counted = media.count(&mut census).await.map_err(|error| {
        Problem::new(Code::Unavailable, format!("the files were not counted: {error}; try again"))
    })?;
    if !counted.is_complete {
        let detail = "a node that may have files does not answer; start or remove it first";
        return Err(Problem::new(Code::Unavailable, detail));
    }
    let forgotten = census.forgotten().filter(|_| selection.forgotten);
    let all: BTreeMap<_, _> = census.without_copy().chain(forgotten).copied().collect();
    let page = all.iter().filter(|(id, _)| Some(**id) > after);
    let files = page.take(LISTED_MAX).map(|(id, stored)| LostFile {
        id: id.to_string(),
        size: stored.size,
        until_ms: stored.until.0,
    });
    let lost = LostFiles { count: all.len() as u64, files: files.collect() };
    if method == Method::DELETE {
        census.forget().await.map_err(StoreError::from)?;
        // After a failure, the next regular count shows the change.
        let _shown_later = media.count(&mut census).await;
    }
    Ok(Json(lost))
}
