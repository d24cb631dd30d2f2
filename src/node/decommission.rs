//! Decommission: empties this node after an operator has removed it from the cluster map.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use actors::files;
use actors::router::Router;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use super::drain::NodeDrain;
use crate::admin::Drain;

/// Time between two looks at the map and at the node.
const POLL: Duration = Duration::from_secs(1);

/// Drains the node as soon as it leaves, and reports when its clients and files are gone. The shard
/// workers move the shards. Never returns.
pub(super) async fn watch(router: Router, draining: Arc<NodeDrain>, data: PathBuf) {
    let stays = || router.map().stays(router.me());
    loop {
        while stays() {
            sleep(POLL).await;
        }
        tracing::info!("node leaves the cluster: moving its clients, shards and files");
        while !stays() {
            // Also after an operator has ended the drain.
            Arc::clone(&draining).begin();
            let (version, data) = (router.map().version, data.clone());
            // The disk decides, because the media service may be off.
            let has_files = spawn_blocking(move || files::has_stored(&data)).await;
            let is_empty = draining.is_over() && matches!(has_files, Ok(Ok(false)));
            router.set_empty(is_empty.then_some(version));
            sleep(POLL).await;
        }
        tracing::info!("node stays in the cluster");
        let _stopping = draining.undo();
    }
}
