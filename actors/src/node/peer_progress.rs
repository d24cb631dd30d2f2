//! Progress records of the other nodes: written to the data directory at most once a minute.

use std::path::Path;
use std::time::Duration;

use tokio::task::JoinHandle;

use crate::facts::Records;
use crate::router::Router;
use crate::store::{ProgressStore, StoreError};

/// Time after a write before the next one.
const WRITE_EVERY: Duration = Duration::from_secs(60);
/// Time between two searches for changes.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Writer of the records.
pub(super) struct Progress {
    router: Router,
    store: ProgressStore,
    task: JoinHandle<()>,
}

impl Progress {
    /// Returns the records in the data directory, and starts to write newer ones.
    pub(super) fn start(router: &Router, data: &Path) -> Result<(Self, Records), StoreError> {
        let store = ProgressStore::of(data);
        let records = store.read()?;
        let (to, from) = (store.clone(), router.clone());
        let task = tokio::spawn(async move {
            loop {
                let written = write(&from, &to).await;
                tokio::time::sleep(if written { WRITE_EVERY } else { LOOK_EVERY }).await;
            }
        });
        Ok((Self { router: router.clone(), store, task }, records))
    }

    /// Writes the last changes.
    pub(super) async fn stop(self) {
        self.task.abort();
        write(&self.router, &self.store).await;
    }
}

/// Writes the records if they have changed. Returns whether they have.
async fn write(router: &Router, store: &ProgressStore) -> bool {
    let Some(records) = router.changed_records() else { return false };
    let store = store.clone();
    let written = tokio::task::spawn_blocking(move || store.keep(&records)).await;
    if let Ok(Err(error)) = written {
        tracing::error!(%error, "cannot write the progress of the other nodes");
    }
    true
}
