//! Disk watch: measures the free and the used space of the data directory, for
//! [`actors::disk_space`].

use std::path::{Path, PathBuf};
use std::time::Duration;

use actors::clock;
use actors::disk_space::DiskSpace;
use actors::router::Router;

use crate::config::Storage;

/// Time between two measurements. Messages must not fill the reserve in this time.
const EVERY: Duration = Duration::from_millis(200);
/// Time between two measurements of the checkpoints, which read the size of each file.
const CHECKPOINTS_EVERY: Duration = Duration::from_secs(5);

/// Measures at once, and returns the task that repeats the measurement.
pub(super) fn start(
    storage: &Storage,
    data: &Path,
    router: &Router,
) -> impl Future<Output = ()> + use<> {
    let (reserve, data, router) = (storage.reserve(data), data.to_owned(), router.clone());
    let mut space = measure(DiskSpace::Enough, reserve, &data, &router);
    let checkpoints = measure_checkpoints(data.clone(), router.clone());
    let free = async move {
        loop {
            tokio::time::sleep(clock::until_multiple(EVERY)).await;
            space = measure(space, reserve, &data, &router);
        }
    };
    async move {
        tokio::join!(checkpoints, free);
    }
}

/// Reports the size of the checkpoints, from which other nodes estimate the room for a transfer.
async fn measure_checkpoints(data: PathBuf, router: Router) {
    loop {
        let data = data.clone();
        let measured = tokio::task::spawn_blocking(move || actors::store::checkpoint_bytes(&data));
        if let Ok(Ok(bytes)) = measured.await {
            // Whole MiB keep the fact from changing with each checkpoint.
            router.set_checkpoint_bytes(bytes >> 20 << 20);
        }
        tokio::time::sleep(clock::until_multiple(CHECKPOINTS_EVERY)).await;
    }
}

fn measure(before: DiskSpace, reserve: u64, data: &Path, router: &Router) -> DiskSpace {
    let free = actors::store::free_bytes(data);
    let space = free.map_or(before, |free| before.after(free, reserve));
    if let Some(free) = free {
        router.set_free_bytes(free, reserve);
    }
    if space != before {
        router.set_disk_space(space);
    }
    if space == DiskSpace::Enough && before != DiskSpace::Enough {
        tracing::info!("disk has space for messages again");
    } else if space != DiskSpace::Enough && before == DiskSpace::Enough {
        let free_min_mib = reserve >> 20;
        tracing::warn!(free_min_mib, "disk almost full: this node stores no new messages");
    }
    let awaited = router.awaited_room(router.me());
    metrics::gauge!("rookery_disk_refusing_shards").set(router.shards_on_reserve() as f64);
    metrics::gauge!("rookery_disk_full").set(f64::from(space != DiskSpace::Enough));
    metrics::gauge!("rookery_disk_waiting_shards").set(awaited.len() as f64);
    metrics::gauge!("rookery_disk_waiting_bytes").set(awaited.values().sum::<u64>() as f64);
    space
}
