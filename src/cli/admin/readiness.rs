//! Readiness: waits for a node that starts.

use std::path::Path;
use std::time::Duration;

use rookery::config::Node;
use tokio::time::{sleep, timeout};

use super::{AdminClient, AdminOptions, http};
use crate::cli::{Failure, Outcome};

/// Time for the start of the node.
const DEADLINE: Duration = Duration::from_secs(120);
/// Time in which a running node answers.
pub(crate) const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// Time between two questions to the node.
pub(crate) const PAUSE: Duration = Duration::from_millis(200);

/// Returns whether the node passes a health check, such as `/readyz`.
pub(crate) async fn passes(node: &Node, check: &str) -> bool {
    http::get(&node.admin_url(), check, ANSWER_WITHIN)
        .await
        .is_ok_and(|(status, _)| status.is_success())
}

/// Waits until the node of a configuration file passes a health check.
pub(crate) async fn wait_for(
    check: &str,
    config: &Path,
    node: &Node,
) -> Result<AdminClient, Failure> {
    wait_until(node, async || passes(node, check).await).await?;
    AdminClient::connect(&AdminOptions::of_file(config)).await
}

/// Waits until a condition holds that needs the start of the node.
pub(crate) async fn wait_until(node: &Node, holds: impl AsyncFn() -> bool) -> Outcome {
    let wait = async {
        while !holds().await {
            sleep(PAUSE).await;
        }
    };
    timeout(DEADLINE, wait).await.map_err(|_| {
        Failure::new(format!(
            "the node is not ready\n  to do: read its log, for the service with `journalctl -u \
             rookery@{}`, and repeat the command",
            node.name
        ))
    })
}
