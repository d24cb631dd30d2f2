//! Cluster view: the request for the status, which often needs no token.

use std::time::Duration;

use bytes::Bytes;
use hyper::{Method, StatusCode};
use rookery::admin::ClusterView;

use super::http::{self, NodeRequest};

/// Requests the status of the cluster from one node.
pub(crate) async fn ask(
    url: &str,
    token: Option<&str>,
    within: Duration,
) -> Result<(Bytes, ClusterView), String> {
    let call = NodeRequest { method: Method::GET, path: "/admin/cluster", token, body: None };
    let (status, body) = http::send(url, call, within).await.map_err(|error| error.to_string())?;
    if status == StatusCode::UNAUTHORIZED {
        return Err("the node needs its admin token; add --config cluster.toml".to_owned());
    }
    if !status.is_success() {
        return Err(format!("HTTP status {status}; use the `admin_listen` address of the node"));
    }
    match serde_json::from_slice(&body) {
        Ok(view) => Ok((body, view)),
        Err(error) => Err(format!("the response is not from a rookery node: {error}")),
    }
}
