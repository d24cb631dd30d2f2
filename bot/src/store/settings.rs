//! Settings: the account, the choices of owner and program, and the progress of its device with the cluster.

use rookery_client::Timers;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Stored, Table, Tables};
use crate::account::Account;
use crate::system;

const ACCOUNT: Table<Account> = Table::named("account");
const SALT: Table<String> = Table::named("salt");
const PROGRESS: Table<Progress> = Table::named("progress");
const CHOICES: Table<bool> = Table::named("choices");
/// Values that the program has set for the profile, and can ask for again.
const PROFILE: Table<Value> = Table::named("profile");

/// Habit of Telegram that version 0.4.0 did not have. At first, it is on only for a newer bot.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Choice {
    MediaUpdates,
    UpdateExpiry,
}

impl Choice {
    const fn key(self) -> &'static str {
        match self {
            Self::MediaUpdates => "media updates",
            Self::UpdateExpiry => "update expiry",
        }
    }
}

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

    pub(crate) fn is_on(&self, choice: Choice) -> Stored<bool> {
        let is_new = self.account()?.is_some_and(|account| account.id_key.is_some());
        Ok(self.get(&CHOICES, choice.key())?.unwrap_or(is_new))
    }

    /// Stores the choice of the owner, if there is one.
    pub(crate) fn choose(&self, choice: Choice, is_on: Option<bool>) -> Stored<()> {
        is_on.map_or(Ok(()), |is_on| self.put(&CHOICES, choice.key(), &is_on))
    }

    pub(crate) fn profile_value(&self, key: &str) -> Stored<Option<Value>> {
        self.get(&PROFILE, key)
    }

    pub(crate) fn set_profile_value(&self, key: &str, value: &Value) -> Stored<()> {
        self.put(&PROFILE, key, value)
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
