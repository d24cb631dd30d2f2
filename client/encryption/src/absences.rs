//! Absences: records when this device is connected, and loads the members of its groups after a
//! long time without a connection.

use std::sync::Weak;
use std::sync::atomic::Ordering;
use std::time::Duration;

use rookery_client_core::protocol::Fault;

use super::EncryptionState;
use crate::clock;

/// Time between two records of a lasting connection, and pause after a failure.
const PAUSE: Duration = Duration::from_secs(60 * 60);

/// Records the connection until the application drops the encryption.
pub(super) async fn record(shared: Weak<EncryptionState>) {
    loop {
        tokio::time::sleep(PAUSE).await;
        let Some(strong) = shared.upgrade() else { return };
        if strong.is_connected.load(Ordering::Relaxed) {
            strong.record_contact();
        }
    }
}

/// Loads members until the application drops the encryption. The check of the readers runs apart
/// from this task, because a node can refuse to answer.
pub(super) async fn list(shared: Weak<EncryptionState>) {
    while let Some(strong) = shared.upgrade() {
        if let Err(fault) = strong.list_groups().await {
            tracing::debug!(%fault, "members not loaded after an absence: another attempt follows");
        }
        let work = strong.returned.clone();
        drop(strong);
        let _ = tokio::time::timeout(PAUSE, work.notified()).await;
    }
}

impl EncryptionState {
    /// Follows the start or the end of a connection.
    pub(super) fn set_connected(&self, is_connected: bool) {
        if self.is_connected.swap(is_connected, Ordering::Relaxed) || is_connected {
            self.record_contact();
        }
    }

    fn record_contact(&self) {
        self.record(|rules| rules.connected_at(clock::since_epoch()));
    }

    async fn list_groups(&self) -> Result<(), Fault> {
        loop {
            let Some(conv) = self.lock().rules().group_after_absence() else { return Ok(()) };
            let users = match self.members_of(&conv).await {
                // The nodes describe a group only to its members.
                Err(fault) if matches!(fault.code.as_str(), "not_found" | "forbidden") => {
                    Vec::new()
                }
                answer => answer?,
            };
            self.change(|rules| rules.learn_members_after_absence(&conv, &users))?;
            self.regrouped.notify_one();
        }
    }
}
