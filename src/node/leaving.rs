//! Leaving: empties this node after an operator has removed it from the cluster map.

use std::sync::Arc;
use std::time::Duration;

use actors::router::Router;
use tokio::time::sleep;

use super::draining::Draining;
use crate::admin::Drain;
use crate::media::Media;

/// Time between two looks at the map and at the node.
const POLL: Duration = Duration::from_secs(1);

/// Drains the node as soon as it leaves, and reports when its clients and files are gone. The shard
/// workers move the shards. Never returns.
pub(super) async fn watch(router: Router, draining: Arc<Draining>, media: Option<Arc<Media>>) {
    while router.map().stays(router.me()) {
        sleep(POLL).await;
    }
    tracing::info!("node leaves the cluster: moving its clients, shards and files");
    loop {
        // Also after an operator has ended the drain.
        Arc::clone(&draining).begin();
        sleep(POLL).await;
        let has_files = media.as_ref().is_some_and(|media| media.has_files());
        router.set_empty(draining.is_over() && !has_files);
    }
}
