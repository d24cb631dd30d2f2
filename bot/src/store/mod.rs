//! Store: the database of the bot, with tables of JSON values.
//!
//! Owns      the file, and its lock against other processes.
//! Promises  that a transaction is on disk, completely or not at all, when it returns.
//! Fails by  [`Refusal::Disk`], and [`Store::failure`] then ends the program.
//!
//! | module | job |
//! |---|---|
//! | `settings` | account, choices of the owner, and progress with the cluster |
//! | `chats` | groups and people |
//! | `ids` | numbers by which programs know them |
//! | `content` | text, file, poll and buttons of a message |
//! | `records` | messages in both directions, with the queue and the updates |
//! | `files` | content of each `file_id` |
//! | `expiries` | end of disappearing messages |
//! | `held` | messages that wait for their text, or for the owner |
//! | `migration` | conversion of older versions |

pub(crate) mod chats;
pub(crate) mod content;
mod expiries;
mod files;
pub(crate) mod held;
mod ids;
mod migration;
pub(crate) mod records;
pub(crate) mod settings;
#[cfg(test)]
pub(crate) mod tests;

use std::cell::Cell;
use std::marker::PhantomData;
use std::path::Path;

use redb::{Database, DatabaseError, ReadableTable, ReadableTableMetadata, TableDefinition};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::SetOnce;

use crate::refusal::Refusal;

/// Size of the database's cache, in bytes.
const CACHE: usize = 2 << 20;
/// Version of the tables. Those of versions 1 and 2 lack the files, and fields that have a default.
const FORMAT: u32 = 3;
const FORMATS: Table<u32> = Table::named("format");

pub(crate) type Stored<T> = Result<T, Refusal>;

pub(crate) struct Store {
    database: Database,
    failure: SetOnce<Refusal>,
}

/// Transaction. The modules of the store add the methods for their tables.
pub(crate) struct Tables {
    transaction: redb::WriteTransaction,
    is_changed: Cell<bool>,
}

/// Name of a table, with the type of its values.
struct Table<T>(TableDefinition<'static, &'static str, &'static [u8]>, PhantomData<T>);

impl Store {
    /// Opens or creates the database. `None` while another process has it.
    pub(crate) fn open(path: &Path) -> Stored<Option<Self>> {
        let database = match Database::builder().set_cache_size(CACHE).create(path) {
            Err(DatabaseError::DatabaseAlreadyOpen) => return Ok(None),
            opened => opened.map_err(disk)?,
        };
        let store = Self { database, failure: SetOnce::new() };
        store.with(|tables| match tables.get(&FORMATS, "")? {
            Some(FORMAT) => Ok(()),
            Some(..FORMAT) | None => {
                tables.migrate_files()?;
                tables.put(&FORMATS, "", &FORMAT)
            }
            Some(_) => Err(disk("a newer rookery-bot has written it, so install that version")),
        })?;
        Ok(Some(store))
    }

    /// Runs a transaction. A refusal undoes it.
    pub(crate) fn with<T>(&self, work: impl FnOnce(&Tables) -> Stored<T>) -> Stored<T> {
        let result = self.database.begin_write().map_err(disk).and_then(|transaction| {
            let tables = Tables { transaction, is_changed: Cell::new(false) };
            let result = work(&tables)?;
            if tables.is_changed.get() {
                tables.transaction.commit().map_err(disk)?;
            }
            Ok(result)
        });
        if let Err(error @ Refusal::Disk(_)) = &result {
            // The first failure is the cause.
            let _ = self.failure.set(error.clone());
        }
        result
    }

    /// Waits for an error of the disk. The database refuses all work until it is opened again.
    pub(crate) async fn failure(&self) -> Refusal {
        self.failure.wait().await.clone()
    }
}

impl<T> Table<T> {
    const fn named(name: &'static str) -> Self {
        Self(TableDefinition::new(name), PhantomData)
    }
}

impl Tables {
    fn get<T: DeserializeOwned>(&self, table: &Table<T>, key: &str) -> Stored<Option<T>> {
        let rows = self.transaction.open_table(table.0).map_err(disk)?;
        let value = rows.get(key).map_err(disk)?;
        value.map(|value| serde_json::from_slice(value.value()).map_err(disk)).transpose()
    }

    /// Stores a value. An equal one causes no write.
    fn put<T: Serialize>(&self, table: &Table<T>, key: &str, value: &T) -> Stored<()> {
        let bytes = serde_json::to_vec(value).map_err(disk)?;
        let mut rows = self.transaction.open_table(table.0).map_err(disk)?;
        let old = rows.insert(key, bytes.as_slice()).map_err(disk)?;
        self.is_changed.update(|was| was || old.is_none_or(|old| old.value() != bytes));
        Ok(())
    }

    fn remove<T>(&self, table: &Table<T>, key: &str) -> Stored<()> {
        let mut rows = self.transaction.open_table(table.0).map_err(disk)?;
        let old = rows.remove(key).map_err(disk)?;
        self.is_changed.update(|was| was || old.is_some());
        Ok(())
    }

    /// Returns up to `limit` values in the order of their keys, beginning at the key `from`.
    fn list<T: DeserializeOwned>(
        &self,
        table: &Table<T>,
        from: &str,
        limit: usize,
    ) -> Stored<Vec<T>> {
        let rows = self.transaction.open_table(table.0).map_err(disk)?;
        let range = rows.range(from..).map_err(disk)?.take(limit);
        range
            .map(|row| serde_json::from_slice(row.map_err(disk)?.1.value()).map_err(disk))
            .collect()
    }

    fn count<T>(&self, table: &Table<T>) -> Stored<u64> {
        self.transaction.open_table(table.0).map_err(disk)?.len().map_err(disk)
    }
}

fn disk(error: impl std::fmt::Display) -> Refusal {
    Refusal::Disk(error.to_string())
}
