//! Disk watch: measures the free space of the data directory, for [`actors::disk_space`].

use std::path::Path;
use std::time::Duration;

use actors::clock;
use actors::disk_space::DiskSpace;
use actors::router::Router;

use crate::config::Storage;

/// Time between two measurements. Messages must not fill the reserve in this time.
const EVERY: Duration = Duration::from_millis(200);

/// Measures at once, and returns the task that repeats the measurement.
pub(super) fn start(
    storage: &Storage,
    data: &Path,
    router: &Router,
) -> impl Future<Output = ()> + use<> {
    let (reserve, data, router) = (storage.reserve(data), data.to_owned(), router.clone());
    let mut space = measure(DiskSpace::Enough, reserve, &data, &router);
    async move {
        loop {
            tokio::time::sleep(clock::until_multiple(EVERY)).await;
            space = measure(space, reserve, &data, &router);
        }
    }
}

fn measure(before: DiskSpace, reserve: u64, data: &Path, router: &Router) -> DiskSpace {
    let free = actors::store::free_bytes(data);
    let space = free.map_or(before, |free| before.after(free, reserve));
    metrics::gauge!("rookery_disk_full").set(f64::from(space != DiskSpace::Enough));
    if space == before {
        return space;
    }
    router.set_disk_space(space);
    if space == DiskSpace::Enough {
        tracing::info!("disk has space for messages again");
    } else if before == DiskSpace::Enough {
        let free_min_mib = reserve >> 20;
        tracing::warn!(
            free_min_mib,
            "disk almost full: shards of this node accept no new messages"
        );
    }
    space
}
