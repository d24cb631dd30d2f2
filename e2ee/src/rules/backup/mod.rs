//! Backup: the part of the user's backup that needs keys, or must survive a restart.
//!
//! Promises  to sign no head that an active spare key cannot open, or that a removed device can.
//! Never     looks into the files of the backup. The application reads and writes them.
//!
//! | module | job |
//! |---|---|
//! | `spares` | spare keys in the user's device chain |
//! | `heads` | opens and signs heads, and shares the backup key |
//! | `unsaved` | messages and erasures that wait for the next head |
//! | `contacts` | keys of contacts as lines of the backup |

mod contacts;
mod heads;
mod spares;
mod unsaved;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::backup_head::BackupKey;

pub use heads::{BACKUP, OpenBackup};
pub use spares::SpareChange;
pub(super) use unsaved::millis;
pub use unsaved::{Batch, SavedMessage};

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Backup {
    /// Records of the active spare keys, by name.
    pub(super) records: BTreeMap<String, String>,
    /// Hash of the newest chain entry that `take_spare_changes` has reported.
    pub(super) told: Option<String>,
    /// Time of the last sign-in with each spare key, and its device until that is reported.
    pub(super) uses: BTreeMap<String, (Option<u64>, Option<String>)>,
    /// Backup keys, newest first.
    pub(super) keys: Vec<BackupKey>,
    /// Whether another device waits for the backup key.
    pub(super) is_asked: bool,
    /// Last head that this device has opened.
    pub(super) seen: Option<heads::SeenHead>,
    /// Roots of other heads, which can have lines that the present one lacks.
    pub(super) rescued: Vec<Value>,
    /// Hash of a head whose signer was active when a code opened it. The recovery can remove the
    /// signer.
    pub(super) trusted: Option<String>,
    /// Removed devices whose heads no longer count, by key, with the number of the head at that time.
    pub(super) ended: BTreeMap<String, u64>,
    /// Hash of the last head that has counted. It stays valid after the end of its signer.
    pub(super) taken: Option<String>,
    /// Keys of the devices that were known as removed before the present request for the head.
    #[serde(skip)]
    pub(super) removed: BTreeSet<String>,
    /// Results of the last comparison with the backup, by contact.
    pub(super) contacts: BTreeMap<String, contacts::Comparison>,
    /// Lines that wait. The key of a message is its id, or `cid CID` before it has one.
    pub(super) unsaved: BTreeMap<String, Arc<unsaved::Unsaved>>,
}
