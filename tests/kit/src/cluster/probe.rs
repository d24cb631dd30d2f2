//! Probe: a short request to a node that may be down.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Empty};
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;

/// Time after which a node counts as not answering. Callers ask again.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the body of a successful GET request.
pub async fn get(address: SocketAddr, path: &str) -> Option<Bytes> {
    let exchange = async {
        let uri = format!("http://{address}{path}").parse().ok()?;
        let client = Client::builder(TokioExecutor::new()).build_http::<Empty<Bytes>>();
        let response = client.get(uri).await.ok()?;
        let is_success = response.status().is_success();
        let body = response.into_body().collect().await.ok()?.to_bytes();
        is_success.then_some(body)
    };
    tokio::time::timeout(TIMEOUT, exchange).await.ok()?
}

/// Returns the value of a metric, from the text format of Prometheus. `name` includes any labels.
pub fn metric(metrics: &str, name: &str) -> Option<f64> {
    metrics.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))?.parse().ok()
}
