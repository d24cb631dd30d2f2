//! Backup: keeps the user's messages on the nodes, encrypted for the spare keys.
//!
//! Promises  to read all segments before it writes, and to upload all files before their head. A
//!           message stays in the file of keys until a stored head has it.
//! Never     replaces a head that it cannot read, unless the user asks for that.
//! Fails by  a [`BackupStatus::problem`], and tries again after five minutes.
//!
//! | module | job |
//! |---|---|
//! | `recovery` | recovery codes, and their use on a new device |
//! | `sync` | one comparison of this device with the backup |
//! | `archive`, `writer` | read and write the files of a head |
//! | `layout`, `lines` | formats of these files |
//! | `files` | their storage |

mod archive;
mod files;
mod layout;
mod lines;
mod recovery;
mod sync;
#[cfg(test)]
mod tests;
mod writer;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use rookery_client_core::protocol::Fault;
use rookery_e2ee::{BackupError, SavedMessage};
use sync::{Goal, SyncState};
use tokio::sync::{Mutex, Notify, watch};
use tokio::time::{MissedTickBehavior, interval, sleep};

use super::{Approval, Encryption, EncryptionState};

pub(super) use recovery::HINT;
pub use recovery::log_in_by_code;

/// Time between two writes, if this device has anything new.
const WRITE_EVERY: Duration = Duration::from_secs(5 * 60);
/// Shortest pause between two comparisons in the background. Each unreadable message asks for one.
const PAUSE: Duration = Duration::from_secs(2);
/// Time between checks for the event of an own message.
const EVENT_POLL: Duration = Duration::from_millis(20);

/// State of the user's backup, as this device has last seen it.
#[derive(Debug, Clone, Default, PartialEq)]
#[non_exhaustive]
pub struct BackupStatus {
    /// Time of the last write by any device, in Unix milliseconds.
    pub at: Option<u64>,
    /// Size with all files, in bytes.
    pub bytes: u64,
    /// Limit of the size.
    pub bytes_max: u64,
    /// Number of messages in each conversation.
    pub messages: BTreeMap<String, usize>,
    /// Number of photos and other files beyond the limit, at the last write of this device.
    pub files_left_out: usize,
    /// Number of unreadable segments.
    pub damaged_parts: usize,
    /// Whether the nodes have served an older backup than before, since the start of the client.
    pub was_older: bool,
    /// Error of the last attempt. Its text is for the user.
    pub problem: Option<Fault>,
}

#[derive(Default)]
pub(super) struct Backup {
    /// Tells the background task to look at the backup.
    pub(super) work: Arc<Notify>,
    sync_state: Mutex<SyncState>,
    status: watch::Sender<BackupStatus>,
}

/// Keeps the backup up to date until the application drops the encryption.
pub(super) async fn keep(shared: Weak<EncryptionState>, work: Arc<Notify>) {
    let mut due = interval(WRITE_EVERY);
    due.set_missed_tick_behavior(MissedTickBehavior::Delay);
    // The first write follows the first registration.
    work.notified().await;
    loop {
        let goal = tokio::select! {
            _ = due.tick() => Goal::Save,
            () = work.notified() => Goal::Check,
        };
        let Some(strong) = shared.upgrade() else { return };
        if strong.needs_sync(goal) {
            // The status has the error.
            let _ = strong.sync(goal).await;
        } else {
            // The last spare key may be gone.
            strong.backup.status.send_modify(|_| ());
        }
        drop(strong);
        sleep(PAUSE).await;
    }
}

impl EncryptionState {
    /// Writes the backup, if the user has one. Only the status reports a failure.
    pub(super) async fn try_back_up(&self) {
        if self.needs_sync(Goal::Check) {
            let _ = self.sync(Goal::Save).await;
        }
    }

    fn needs_sync(&self, goal: Goal) -> bool {
        let BackupStatus { at, problem, .. } = self.backup.status.borrow().clone();
        let store = self.lock();
        let rules = store.rules();
        let is_possible = rules.approval() == Approval::Active && !rules.spare_names().is_empty();
        is_possible
            && (goal == Goal::Check || at.is_none() || problem.is_some() || rules.has_unsaved())
    }
}

impl Encryption {
    /// Writes the backup now. Call it before the program ends, and go on reading events meanwhile.
    ///
    /// # Errors
    /// `backup_no_spare`, `backup_locked`, `backup_damaged`, `backup_foreign`, `backup_off` or
    /// `backup_unreachable` with a text for the user, or the error of the node.
    pub async fn back_up(&self) -> Result<BackupStatus, Fault> {
        while self.0.lock().rules().awaits_sent_event(self.0.now()) {
            sleep(EVENT_POLL).await;
        }
        self.0.sync(Goal::Save).await
    }

    /// Like [`Encryption::back_up`], but gives up a locked, damaged or foreign backup. Warn the user
    /// first: messages that only this backup has are lost.
    ///
    /// # Errors
    /// Those of [`Encryption::back_up`].
    pub async fn replace_backup(&self) -> Result<BackupStatus, Fault> {
        self.0.sync(Goal::Replace).await
    }

    /// Returns the state of the backup. After each change, call [`Encryption::take_spare_changes`].
    #[must_use]
    pub fn backup_status(&self) -> watch::Receiver<BackupStatus> {
        self.0.backup.status.subscribe()
    }

    /// Returns the newest `limit` messages of a conversation from the backup, or those `before` an
    /// id. They come oldest first, together with their edits and reactions.
    ///
    /// # Errors
    /// Those of [`Encryption::back_up`].
    pub async fn history(
        &self,
        conv: &str,
        before: Option<&str>,
        limit: usize,
    ) -> Result<Vec<SavedMessage>, Fault> {
        let mut sync_state = self.0.backup.sync_state.lock().await;
        let archive = sync_state.read(&self.0).await?;
        let mut ids = archive.message_ids();
        ids.retain(|mid, of| *of == conv && before.is_none_or(|before| mid.as_str() < before));
        let ids: BTreeSet<String> = ids.into_keys().rev().take(limit).cloned().collect();
        let messages = archive.messages(&self.0.backup_files(), &ids).await;
        self.0.publish(&mut sync_state);
        messages
    }
}

fn fault_of(error: BackupError) -> Fault {
    let code = match error {
        BackupError::NoSpare => "backup_no_spare",
        BackupError::Locked => "backup_locked",
        BackupError::Foreign => "backup_foreign",
        BackupError::Damaged => "backup_damaged",
        _ => "encryption",
    };
    Fault::here(code, &error.to_string(), false)
}
