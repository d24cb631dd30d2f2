//! Cluster view: the request for the status, which often needs no token.

use std::time::Duration;

use bytes::Bytes;
use hyper::{Method, StatusCode};
use rookery::admin::ClusterView;

use super::http::{self, NodeRequest, RequestError};

/// Reason why a node gave no status.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ViewError {
    #[error(transparent)]
    Request(#[from] RequestError),
    #[error("the node needs its admin token; add --config cluster.toml")]
    Unauthorized,
    #[error("HTTP status {0}; use the `admin_listen` address of the node")]
    Status(StatusCode),
    #[error("the response is not from a rookery node: {0}")]
    Malformed(#[from] serde_json::Error),
}

/// Requests the status of the cluster from one node.
pub(crate) async fn ask(
    url: &str,
    token: Option<&str>,
    within: Duration,
) -> Result<(Bytes, ClusterView), ViewError> {
    let call = NodeRequest { method: Method::GET, path: "/admin/cluster", token, body: None };
    let (status, body) = http::send(url, call, within).await?;
    if status == StatusCode::UNAUTHORIZED {
        return Err(ViewError::Unauthorized);
    }
    if !status.is_success() {
        return Err(ViewError::Status(status));
    }
    let view = serde_json::from_slice(&body)?;
    Ok((body, view))
}
