//! Registers: reads and writes the values that all nodes share.

use std::time::Duration;

use super::Router;
use crate::message::Refusal;
use crate::packet::{GetRegister, SetRegister};
use crate::register::{Register, SHARD, Write};

impl Router {
    /// Reads a register. Just after a change of the shard's leader, the content can be outdated.
    pub async fn register(&self, key: &str, within: Duration) -> Result<Register, Refusal> {
        self.request_shard(SHARD, GetRegister { key: key.into() }, within).await
    }

    /// Writes a register. Fails with `Conflict` if it has another version than the expected one,
    /// and with `MailboxFull` above `register::BYTES_MAX`.
    pub async fn set_register(&self, write: Write, within: Duration) -> Result<(), Refusal> {
        self.request_shard(SHARD, SetRegister { write: Box::new(write) }, within).await
    }
}
