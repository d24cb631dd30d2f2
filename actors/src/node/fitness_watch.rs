//! Fitness watch: assesses the node at intervals, and probes a disk that has no work.

use std::fs::File;
use std::io;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use tokio::task::{JoinHandle, spawn_blocking};

use crate::clock;
use crate::disk_waits::{self, DiskWaits, Operation};
use crate::fitness::rules::{EVERY, SLOW};
use crate::router::Router;

/// Time without a flush after which the disk is probed. Such a probe writes nothing.
const PROBE_AFTER: Duration = Duration::from_secs(5);
/// The same while the disk of any node is slow. These probes write, to be comparable with flushes.
const COMPARE_AFTER: Duration = Duration::from_millis(500);
/// Age of an unfinished disk operation from which the log names it, even if no node is better.
pub const STALLED_AFTER: Duration = Duration::from_secs(10);

/// Never returns. `probed` is a file in the data directory, or `None` if the node does not flush.
pub(super) async fn run(router: Router, probed: Option<File>) {
    let probed = probed.map(Arc::new);
    let (mut probing, mut stalled) = (None::<JoinHandle<()>>, None);
    loop {
        tokio::time::sleep(clock::until_multiple(EVERY)).await;
        let disk = disk_waits::read();
        stalled = log_stall(&disk, stalled);
        router.assess_fitness(disk.clone());
        let is_in_doubt = router.fitness().values().any(|report| report.wait > SLOW);
        let is_due = disk.idle >= if is_in_doubt { COMPARE_AFTER } else { PROBE_AFTER };
        let is_busy = disk.unfinished.contains_key(&Operation::Flush)
            || probing.as_ref().is_some_and(|probe| !probe.is_finished());
        if let Some(file) = probed.clone().filter(|_| is_due && !is_busy) {
            probing = Some(spawn_blocking(move || {
                if let Err(error) =
                    disk_waits::during(Operation::Flush, || probe(&file, is_in_doubt))
                {
                    tracing::debug!(%error, "probe of the disk failed");
                }
            }));
        }
    }
}

/// Flushes a file. A new modification time makes the flush write, and needs no free space.
fn probe(file: &File, writes: bool) -> io::Result<()> {
    if writes {
        file.set_modified(UNIX_EPOCH + Duration::from_millis(clock::wall().0))?;
    }
    file.sync_all()
}

/// Logs the start and the end of a stall. Returns the operation that is stalled at present.
fn log_stall(disk: &DiskWaits, before: Option<Operation>) -> Option<Operation> {
    let stalled = Operation::ALL.into_iter().find(|operation| disk.of(*operation) >= STALLED_AFTER);
    match (before, stalled) {
        (None, Some(operation)) => {
            let (operation, seconds) = (operation.label(), STALLED_AFTER.as_secs());
            tracing::warn!(operation, seconds, "disk stalled: check the disk and the system log");
        }
        (Some(_), None) => tracing::info!("disk works again"),
        _ => {}
    }
    stalled
}
