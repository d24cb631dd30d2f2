//! Store: the records of the names, in the registers of the cluster.
//!
//! ```text
//! key:    acme/1 NAME DIRECTORY
//! value:  `Record` as JSON
//! ```
//! The key has the version of the format and the authority. So nodes that differ in one of them,
//! as during a rolling restart, do not replace each other's certificates.

use std::time::Duration;

use actors::message::Refusal;
use actors::register::Write;
use actors::router::Router;

use super::rules::Record;

/// Timeout of a read or a write: enough for the election of a leader.
const WITHIN: Duration = Duration::from_secs(10);

/// Records of one authority.
pub(super) struct Store {
    pub(super) router: Router,
    directory: String,
}

impl Store {
    pub(super) fn new(router: Router, directory: &str) -> Self {
        Self { router, directory: directory.to_owned() }
    }

    /// Returns a record with its version.
    pub(super) async fn read(&self, name: &str) -> Result<(u64, Record), Refusal> {
        let register = self.router.register(&self.key(name), WITHIN).await?;
        let record = serde_json::from_slice(&register.value);
        // A register is empty before its first write. The error could quote a key.
        if record.is_err() && !register.value.is_empty() {
            tracing::warn!(name, "unreadable certificate record ignored");
        }
        Ok((register.version, record.unwrap_or_default()))
    }

    /// Replaces the version `expected` of a record. Fails with `Conflict` if it has another one.
    pub(super) async fn write(
        &self,
        name: &str,
        expected: u64,
        record: &Record,
    ) -> Result<(), Refusal> {
        let value = serde_json::to_vec(record).expect("a record has only texts and numbers");
        self.router.set_register(Write { key: self.key(name), expected, value }, WITHIN).await
    }

    /// Changes a record. Fails with `Conflict` unless this node has its claim.
    pub(super) async fn change_claimed(
        &self,
        name: &str,
        change: impl FnOnce(&mut Record),
    ) -> Result<(), Refusal> {
        let (version, mut record) = self.read(name).await?;
        if record.claim.as_ref().is_none_or(|claim| claim.node != self.router.me()) {
            return Err(Refusal::Conflict);
        }
        change(&mut record);
        self.write(name, version, &record).await
    }

    fn key(&self, name: &str) -> String {
        format!("acme/1 {name} {}", self.directory)
    }
}
