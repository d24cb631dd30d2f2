//! Pages: the web chat, the JavaScript client library and the operator's page, as a browser loads
//! them.
//!
//! Owns      the files of `web/` and their headers.
//! Promises  a browser asks again only for changed files, and the pages load nothing from other
//!           hosts.
//! Never     reads a cookie, or a file outside the folders of the pages.

mod escaped_links;
mod files;
mod policy;
mod source;

use std::path::{self, PathBuf};
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::header::{
    ACCEPT_ENCODING, ACCESS_CONTROL_ALLOW_ORIGIN, CACHE_CONTROL, CONTENT_ENCODING,
    CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG, IF_NONE_MATCH, REFERRER_POLICY, VARY,
    X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use axum::response::{Html, IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use serde::Serialize;

use files::{File, Files};
use source::Source;

/// Response header that allows a script to control pages outside its own folder.
const SERVICE_WORKER_ALLOWED: HeaderName = HeaderName::from_static("service-worker-allowed");

/// Values of `Cache-Control`. `no-transform` asks proxies to leave the scripts of a page alone.
const IMMUTABLE: &str = "public, max-age=31536000, immutable";
const REVALIDATED: &str = "no-cache, no-transform";

/// Folder of the modules that other pages can import. These import assets.
const PARTS: &str = "chat/parts/";

/// Page in the place of a missing chat.
const MISSING_PAGE: &str = include_str!("missing.html");

/// Account that the sign-in page offers to each visitor.
#[derive(Debug, Clone, Serialize)]
pub struct DemoAccount {
    /// User name.
    pub user: String,
    /// Display name.
    pub name: String,
    /// Password, visible to all visitors.
    pub password: String,
}

/// Returns addresses that can change while the node runs.
pub type Addresses = Arc<dyn Fn() -> Vec<String> + Send + Sync>;

/// Settings of the pages.
#[derive(Clone, Default)]
pub struct Settings {
    /// Directory with the folders `chat` and `client`. Default: the files in the program.
    pub files: Option<PathBuf>,
    /// Addresses of all nodes and of their files. The chat may connect to them.
    pub nodes: Option<Addresses>,
    /// Origin at which other sites find the picture for the preview of an invitation.
    pub origin: String,
    /// Accounts that the sign-in page offers.
    pub demo: Vec<DemoAccount>,
}

struct Pages {
    files: Arc<Files>,
    nodes: Option<Addresses>,
    demo: Vec<DemoAccount>,
}

/// Returns a warning if a node with this `http.chat_files` has no web chat, or another one.
pub fn warning(files: Option<&path::Path>) -> Option<String> {
    warning_of(&Source::new(files.map(PathBuf::from)))
}

fn warning_of(source: &Source) -> Option<String> {
    if let Some(why) = source.why_no_chat() {
        return Some(format!("the web chat is missing. {why}"));
    }
    let unbuilt = "`http.chat_files` has the sources of the web chat, but no bundle. Nodes serve \
                   the chat of the program until you run `npm ci && npm run watch` there.";
    source.is_unbuilt().then(|| unbuilt.to_owned())
}

/// Routes of the chat (`/`, `/chat/`) and of the library (`/client/`).
pub fn router(settings: Settings) -> Router {
    let files = Files::new(Source::new(settings.files), settings.origin);
    chat_router(Pages { files, nodes: settings.nodes, demo: settings.demo })
}

fn chat_router(pages: Pages) -> Router {
    Router::new()
        .route("/", get(to_chat))
        .route("/chat", get(to_chat))
        .route("/chat/", get(start))
        .route("/chat/demo.json", get(demo))
        .route("/chat/share", post(share))
        .route("/chat/{*path}", get(chat))
        .route("/%23{*link}", get(escaped_link))
        .route("/client/{*path}", get(client))
        .with_state(Arc::new(pages))
}

/// Routes of the operator's page (`/`, `/operator/`), for the admin listener. `files` replaces the
/// files in the program, if the directory has this page.
pub(crate) fn operator_router(files: Option<PathBuf>) -> Router {
    let files = files.filter(|files| files.join("operator").is_dir());
    let files = Files::new(Source::new(files), String::new());
    let pages = Pages { files, nodes: None, demo: Vec::new() };
    Router::new()
        .route("/", get(operator_start))
        .route("/operator/{*path}", get(operator))
        .with_state(Arc::new(pages))
}

async fn operator_start(State(pages): State<Arc<Pages>>, headers: HeaderMap) -> Response {
    pages.serve("operator/index.html", &headers).await
}

async fn operator(
    State(pages): State<Arc<Pages>>,
    Path(path): Path<String>,
    headers: HeaderMap,
) -> Response {
    pages.serve(&format!("operator/{path}"), &headers).await
}

async fn to_chat(State(pages): State<Arc<Pages>>) -> Response {
    pages.missing_page().unwrap_or_else(|| Redirect::temporary("/chat/").into_response())
}

async fn start(State(pages): State<Arc<Pages>>, headers: HeaderMap) -> Response {
    match pages.missing_page() {
        Some(page) => page,
        None => pages.serve(source::PAGE, &headers).await,
    }
}

async fn chat(
    State(pages): State<Arc<Pages>>,
    Path(path): Path<String>,
    headers: HeaderMap,
) -> Response {
    if let Some(link) = path.strip_prefix('#') {
        return escaped_links::redirect(link);
    }
    let path = format!("chat/{path}");
    let response = pages.serve(&path, &headers).await;
    let is_part = path.starts_with(PARTS) || path.starts_with(files::ASSETS);
    if is_part { for_all_origins(response) } else { response }
}

async fn escaped_link(Path(link): Path<String>) -> Response {
    escaped_links::redirect(&link)
}

/// Leaves unread what another app has shared. Only a browser that has lost its service worker sends
/// it. The page installs the worker again, and asks the user to repeat the step.
async fn share() -> Redirect {
    Redirect::to("/chat/#share/lost")
}

/// Serves a file of the library, also to pages of other origins.
async fn client(
    State(pages): State<Arc<Pages>>,
    Path(path): Path<String>,
    headers: HeaderMap,
) -> Response {
    for_all_origins(pages.serve(&format!("client/{path}"), &headers).await)
}

/// Lets pages of other origins import a public file. One value for all keeps caches from varying.
fn for_all_origins(mut response: Response) -> Response {
    response.headers_mut().insert(ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    response
}

/// Lists the demonstration accounts. Without any, an empty list keeps the browser's console free of
/// errors.
async fn demo(State(pages): State<Arc<Pages>>) -> Response {
    let no_store = [(CACHE_CONTROL, "no-store")];
    (no_store, axum::Json(serde_json::json!({ "accounts": pages.demo }))).into_response()
}

impl Pages {
    /// Returns the explanation for visitors if there is no web chat.
    fn missing_page(&self) -> Option<Response> {
        let page = MISSING_PAGE.replace("{remedy}", &self.files.source.why_no_chat()?);
        let headers = [
            (CACHE_CONTROL, HeaderValue::from_static("no-store")),
            (CONTENT_SECURITY_POLICY, policy::of(&[])),
        ];
        Some((StatusCode::SERVICE_UNAVAILABLE, headers, Html(page)).into_response())
    }

    async fn serve(&self, path: &str, asked: &HeaderMap) -> Response {
        let Some(file) = self.files.get(path).await else {
            // During an upgrade, the next node can have the file.
            let no_store = [(CACHE_CONTROL, "no-store")];
            return (StatusCode::NOT_FOUND, no_store, "file not found").into_response();
        };
        let mut response = answer(&file, asked);
        let headers = response.headers_mut();
        // An asset never changes. For other files, the browser asks each time whether they have.
        let is_asset = path.starts_with(files::ASSETS);
        let caching = if is_asset { IMMUTABLE } else { REVALIDATED };
        headers.insert(CACHE_CONTROL, HeaderValue::from_static(caching));
        headers.insert(VARY, HeaderValue::from_static("accept-encoding"));
        headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
        headers.insert(REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
        let nodes = self.nodes.as_ref().map(|nodes| nodes()).unwrap_or_default();
        headers.insert(CONTENT_SECURITY_POLICY, policy::of(&nodes));
        if path == files::SERVICE_WORKER {
            headers.insert(SERVICE_WORKER_ALLOWED, HeaderValue::from_static("/"));
            headers.insert(CONTENT_SECURITY_POLICY, policy::of_service_worker());
        }
        response
    }
}

/// Answers with the file, or with 304 if the browser has it.
fn answer(file: &File, asked: &HeaderMap) -> Response {
    let tag = HeaderValue::from_str(&file.tag).ok();
    let listed = |header: &HeaderValue, item: &str| {
        header.to_str().is_ok_and(|text| text.split(',').any(|one| one.trim().starts_with(item)))
    };
    let is_known = asked.get_all(IF_NONE_MATCH).iter().any(|asked| listed(asked, &file.tag));
    let takes_gzip = asked.get_all(ACCEPT_ENCODING).iter().any(|asked| listed(asked, "gzip"));
    let mut response = match &file.gzipped {
        _ if is_known => StatusCode::NOT_MODIFIED.into_response(),
        Some(gzipped) if takes_gzip => {
            let mut response = Response::new(Body::from(gzipped.clone()));
            response.headers_mut().insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
            response
        }
        _ => Response::new(Body::from(file.bytes.clone())),
    };
    if !is_known {
        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(file.kind));
    }
    response.headers_mut().extend(tag.map(|tag| (ETAG, tag)));
    response
}

#[cfg(test)]
mod tests;
