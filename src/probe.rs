//! Probe: the two requests by which `rookery probe` tries the way from a user to a node.
//!
//! Promises  neither needs an account, and neither stores anything.
//! Never     tells strangers the address of a machine that hides behind a proxy.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::State;
use axum::http::Request;
use axum::routing::{get, patch};
use axum::{Json, Router};
use http_body_util::BodyExt as _;
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::api::{Code, Problem, peer_of};
use crate::config::{Config, Node};

/// Path of the description, at the address for clients.
pub const PATH: &str = "/nodes/probe";
/// Path that counts the bytes of a `PATCH` request. The rules of a proxy for uploads apply to it.
pub const UPLOAD_PATH: &str = "/v1/uploads/probe";
/// Size of the largest request in which clients upload a part of a file, in bytes.
pub const UPLOAD_BYTES: usize = 8 << 20;
/// Time for that upload: enough at 1 Mbit/s.
pub const UPLOAD_WITHIN: Duration = Duration::from_secs(90);
/// Maximum number of simultaneous uploads of probes.
const UPLOADS_MAX: usize = 4;

/// Settings of a node that clients depend on.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Description {
    /// Value of `url`.
    pub url: String,
    /// Address for files. `None` if the node runs without them.
    pub media_url: Option<String>,
    /// Whether the node serves the web chat.
    pub has_chat: bool,
    /// Addresses of the relay for calls. `None` if they are withheld.
    pub relay: Option<Vec<String>>,
    /// Address that the limits of the node apply to this request.
    pub client: Option<IpAddr>,
}

/// Returns the route of the description.
pub(crate) fn routes(config: &Config, own: &Node) -> Router {
    let is_hidden =
        config.is_behind_proxy() && config.nodes.iter().any(|node| node.turn_address.is_some());
    let description = Description {
        url: own.url.clone(),
        media_url: own.media.as_ref().map(|media| media.url.clone()),
        has_chat: config.http.chat,
        relay: (!is_hidden).then(|| config.turn_urls(Some(own))),
        client: None,
    };
    let describe = async |State(description): State<Description>, request: Request<Body>| {
        let client = peer_of(&request).map(|at| at.ip().to_canonical());
        Json(Description { client, ..description })
    };
    Router::new().route(PATH, get(describe)).with_state(description)
}

/// Returns the route of the upload, for the file service.
pub(crate) fn upload_routes() -> Router {
    let slots = Arc::new(Semaphore::new(UPLOADS_MAX));
    Router::new().route(UPLOAD_PATH, patch(count)).with_state(slots)
}

/// Reads a body, and answers with its size.
async fn count(
    State(slots): State<Arc<Semaphore>>,
    mut body: Body,
) -> Result<Json<usize>, Problem> {
    let busy = |_| {
        Problem::new(Code::Unavailable, "other probes are running; try again").after(UPLOAD_WITHIN)
    };
    let _slot = slots.try_acquire().map_err(busy)?;
    let read = async {
        let mut bytes = 0;
        while bytes <= UPLOAD_BYTES
            && let Some(Ok(frame)) = body.frame().await
        {
            bytes += frame.data_ref().map_or(0, bytes::Bytes::len);
        }
        bytes
    };
    match timeout(UPLOAD_WITHIN, read).await {
        Ok(bytes @ ..=UPLOAD_BYTES) => Ok(Json(bytes)),
        Ok(_) => {
            Err(Problem::new(Code::TooLarge, format!("a probe has at most {UPLOAD_BYTES} bytes")))
        }
        Err(_) => Err(Problem::new(Code::BadRequest, "the upload of the probe is too slow")),
    }
}
