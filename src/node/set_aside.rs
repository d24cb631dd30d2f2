//! Set-aside data: tells all nodes about the damaged data that this node keeps on its disk.

use std::path::PathBuf;
use std::time::Duration;

use actors::clock;
use actors::router::Router;
use actors::store::data_set_aside;

/// Time between two measurements.
const EVERY: Duration = Duration::from_secs(2);

/// Reports the data until the operator has deleted it. Only a start sets more data aside.
pub(super) async fn report(data: PathBuf, router: Router) {
    let data = std::path::absolute(&data).unwrap_or(data);
    loop {
        let dir = data.clone();
        if let Ok(Ok(found)) = tokio::task::spawn_blocking(move || data_set_aside(&dir)).await {
            let parts = found.iter().flat_map(|aside| &aside.parts);
            let paths = parts.map(|part| data.join(part).display().to_string()).collect();
            router.report_set_aside(paths, found.iter().map(|aside| aside.bytes).sum());
            if found.is_empty() {
                return;
            }
        }
        tokio::time::sleep(clock::until_multiple(EVERY)).await;
    }
}
