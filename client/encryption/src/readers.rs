//! Readers: compares the devices in each new MLS group with the members that events have named.

use std::sync::Weak;
use std::time::Duration;

use rookery_client_core::protocol::{Fault, conversation_id};
use rookery_e2ee::{ReaderCheck, ReaderWarning, Rules};

use super::{Encryption, EncryptionState};

/// Pause after a failure, and without work. Events end it earlier.
const PAUSE: Duration = Duration::from_secs(60);

/// Checks readers until the application drops the encryption.
pub(super) async fn keep(shared: Weak<EncryptionState>) {
    while let Some(strong) = shared.upgrade() {
        let pause = strong.check_readers().await.unwrap_or_else(|fault| {
            tracing::debug!(%fault, "readers not checked: another attempt follows");
            PAUSE
        });
        let work = strong.regrouped.clone();
        drop(strong);
        let _ = tokio::time::timeout(pause, work.notified()).await;
    }
}

impl EncryptionState {
    /// Returns the time until the next check.
    async fn check_readers(&self) -> Result<Duration, Fault> {
        while self.lock().rules().has_unchecked_readers() {
            let step = self.change(|rules| rules.check_readers(self.now()))?;
            self.warned.notify_one();
            match step {
                ReaderCheck::Wait(due) => {
                    return Ok(due.map_or(PAUSE, |due| due.saturating_sub(self.now()).min(PAUSE)));
                }
                ReaderCheck::Needs(needs) => self.supply(needs).await?,
                ReaderCheck::Members(conv) => {
                    // The nodes describe a group only to its members.
                    let users = self.members_of(&conv).await.unwrap_or_default();
                    self.change(|rules| rules.learn_members(&conv, &users))?;
                }
            }
        }
        Ok(PAUSE)
    }
}

impl Encryption {
    /// Waits for a reader of a conversation whom no event has added, or whose key is not in a device
    /// chain. Show it in that conversation. The newest 64 warnings wait on disk for this call.
    ///
    /// The future does not keep the encryption alive. `None` after its end.
    pub fn next_warning(&self) -> impl Future<Output = Option<ReaderWarning>> + use<> {
        let (shared, warned) = (std::sync::Arc::downgrade(&self.0), self.0.warned.clone());
        async move {
            loop {
                let taken = shared.upgrade()?.change(Rules::take_warning);
                if let Ok(Some(warning)) = taken {
                    return Some(warning);
                }
                let _ = tokio::time::timeout(PAUSE, warned.notified()).await;
            }
        }
    }

    /// Ends the encryption for members of a group. Call it after their removal has succeeded, because
    /// a node can withhold the event, and sends none for a reader who is no member.
    ///
    /// # Errors
    /// The keys cannot be stored.
    pub fn removed_members(&self, conv: &str, users: &[String]) -> Result<(), Fault> {
        let (conv, now) = (conversation_id(conv), self.0.now());
        self.0.change(|rules| users.iter().for_each(|user| rules.removed_here(&conv, user, now)))
    }

    /// Returns the users who have the present keys of a group. Add them to its list of members,
    /// because a node can hide a reader there.
    #[must_use]
    pub fn readers(&self, conv: &str) -> Vec<String> {
        self.0.lock().rules().present_readers(&conversation_id(conv))
    }
}
