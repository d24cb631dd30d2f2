//! Settings: the account, and the progress of its device with the cluster.

use rookery_client::Timers;
use serde::{Deserialize, Serialize};

use super::{Stored, Table, Tables};
use crate::account::Account;
use crate::system;

const ACCOUNT: Table<Account> = Table::named("account");
const SALT: Table<String> = Table::named("salt");
const PROGRESS: Table<Progress> = Table::named("progress");

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Progress {
    pub(crate) stage: Stage,
    pub(crate) token: Option<String>,
    /// Addresses that nodes have named.
    pub(crate) nodes: Vec<String>,
    pub(crate) timers: Timers,
    /// Time up to which messages are ignored, in Unix milliseconds. They are older than the device, or
    /// than the oldest record, so a command among them may have been carried out.
    pub(crate) ignored_until: u64,
}

/// Step of `join`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Stage {
    /// The device reads the events from before its time.
    #[default]
    Backlog,
    /// The device publishes its keys, and compares those of the owner.
    Keys,
    Ready,
}

impl Tables {
    pub(crate) fn account(&self) -> Stored<Option<Account>> {
        self.get(&ACCOUNT, "")
    }

    pub(crate) fn set_account(&self, account: &Account) -> Stored<()> {
        self.put(&ACCOUNT, "", account)
    }

    /// Returns the random text of this folder.
    pub(crate) fn salt(&self) -> Stored<String> {
        let salt = self.get(&SALT, "")?.unwrap_or_else(system::random);
        self.put(&SALT, "", &salt).map(|()| salt)
    }

    pub(crate) fn progress(&self) -> Stored<Progress> {
        Ok(self.get(&PROGRESS, "")?.unwrap_or_default())
    }

    pub(crate) fn change_progress(&self, change: impl FnOnce(&mut Progress)) -> Stored<()> {
        let mut progress = self.progress()?;
        change(&mut progress);
        self.put(&PROGRESS, "", &progress)
    }
}
