//! JSON register: a value that all nodes share, in a register of shard 0.

use std::marker::PhantomData;
use std::time::Duration;

use actors::message::Refusal;
use actors::register::{self, Write};
use actors::router::Router;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::api::{Code, Problem};

/// Timeout of a read or a write: enough for the election of a leader.
const WITHIN: Duration = Duration::from_secs(10);
/// Maximum number of writes that lose against those of other nodes.
const ATTEMPTS_MAX: usize = 8;

/// Register with a value of type `T`. It has the default before the first write.
pub(super) struct JsonRegister<T> {
    cluster: Router,
    /// Name of the register, with the version of its format.
    key: &'static str,
    value: PhantomData<fn() -> T>,
}

impl<T: Default + Serialize + DeserializeOwned> JsonRegister<T> {
    pub(super) fn new(cluster: &Router, key: &'static str) -> Self {
        Self { cluster: cluster.clone(), key, value: PhantomData }
    }

    pub(super) async fn read(&self) -> Result<T, Problem> {
        Ok(self.with_version().await?.1)
    }

    /// Changes the value atomically. `change` can run several times. An unchanged value is not written.
    pub(super) async fn update<R>(
        &self,
        mut change: impl FnMut(&mut T) -> Result<R, Problem>,
    ) -> Result<R, Problem> {
        let encoded = |value: &T| serde_json::to_vec(value).map_err(|_| Problem::internal());
        for _ in 0..ATTEMPTS_MAX {
            let (expected, mut value) = self.with_version().await?;
            let (before, result) = (encoded(&value)?, change(&mut value)?);
            let write = Write { key: self.key.to_owned(), expected, value: encoded(&value)? };
            if write.value == before {
                return Ok(result);
            }
            match self.cluster.set_register(write, WITHIN).await {
                Err(Refusal::Conflict) => {}
                written => return written.map(|()| result).map_err(problem),
            }
        }
        Err(Refusal::Unavailable.into())
    }

    async fn with_version(&self) -> Result<(u64, T), Problem> {
        let register = self.cluster.register(self.key, WITHIN).await.map_err(problem)?;
        if register.value.is_empty() {
            return Ok((register.version, T::default()));
        }
        // The error of the parser could quote a secret.
        let value = serde_json::from_slice(&register.value).map_err(|_| Problem::internal())?;
        Ok((register.version, value))
    }
}

/// Returns whether this node leads the shard of the registers. It then does the jobs that need one node.
pub(super) fn leads_registers(cluster: &Router) -> bool {
    cluster.serving_leader(register::SHARD).is_some_and(|(_, node)| node == cluster.me())
}

/// Returns the id of the restore that has written this node's data. The registers come back with it.
pub(super) fn restore_id(cluster: &Router) -> Option<String> {
    cluster.origin().map(|origin| format!("{:x}", origin.seed))
}

fn problem(refusal: Refusal) -> Problem {
    let (code, detail) = match refusal {
        Refusal::MailboxFull => (Code::BadRequest, "the settings are too large; check the values"),
        _ => (Code::Unavailable, "shard 0 has no leader; see `rookery status`, and try again"),
    };
    Problem::new(code, detail)
}
