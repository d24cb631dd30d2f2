//! Accounts: typed requests to mailboxes, and the workflows that span several shards. Knows no HTTP.
//!
//! Owns      the cache of revoked tokens.
//! Promises  each workflow can fail at any step. A repetition completes it, and does no step twice.
//! Fails by  passing on the refusal of a shard.
//!
//! | workflow | module |
//! |---|---|
//! | create an account, with or without an invitation | `registration` |
//! | count the uses of an invitation, and join its groups | `invitation_use` |
//! | create a bot, and let it join | `bots` |
//! | offboard a user, or erase an account | `departure` |
//! | close an account, or end a theft | `standing` |
//! | delete the files of an account | `files` |

mod backend;
mod bots;
mod departure;
mod dormant_devices;
pub(crate) mod files;
mod group_link;
mod invitation_use;
mod registration;
mod standing;
#[cfg(test)]
pub(crate) mod tests;

use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use actors::directory;
use actors::ids::{MessageId, UserId};
use actors::message::history::HistoryFilter;
use actors::message::{Entry, Refusal};
use actors::packet::{Address, Answer, GetEntry, Question, ReadHistory, Subject, Wire};

use crate::auth::{AccessCache, Mailboxes};
pub use backend::{Backend, Pending};
pub(crate) use bots::FoundBot;
pub use departure::{LeftGroup, Offboarded};
pub(crate) use invitation_use::FoundInvitation;
pub(crate) use registration::NotRegistered;
pub(crate) use standing::{device_of, known_device};

/// Maximum number of searches for one message. Each search reads some thousand entries of the log.
const SEARCHES_MAX: usize = 16;

/// Number of groups, files or tables that one workflow works on at the same time.
const AT_ONCE: u16 = 16;

/// Accounts of the cluster.
pub(crate) struct Accounts {
    pub(crate) backend: Arc<dyn Backend>,
    /// Time for one request to a shard leader.
    pub(crate) timeout: Duration,
    pub(crate) access: AccessCache,
    /// Media service of this node, if it runs.
    pub(crate) file_storage: OnceLock<Weak<dyn files::FileStorage>>,
}

impl Accounts {
    pub(crate) fn new(backend: Arc<dyn Backend>, timeout: Duration) -> Self {
        Self { backend, timeout, access: AccessCache::default(), file_storage: OnceLock::new() }
    }

    /// Sends a request to the leader of its mailbox, and returns the reply.
    pub(crate) async fn ask<R: Wire<Owner: Address>>(
        &self,
        to: &Subject<R>,
        request: R,
    ) -> Result<R::Reply, Refusal> {
        <dyn Mailboxes>::request(self, to, request).await
    }

    /// Like `ask`, but `None` if the mailbox does not exist.
    pub(crate) async fn find<R: Wire<Owner: Address>>(
        &self,
        to: &Subject<R>,
        request: R,
    ) -> Result<Option<R::Reply>, Refusal> {
        match self.ask(to, request).await {
            Err(Refusal::NotFound) => Ok(None),
            reply => reply.map(Some),
        }
    }

    /// Like `ask`, for a request that revokes tokens. This node then refuses them at once.
    pub(crate) async fn revoke<R: Wire<Owner: Address<Subject = UserId>>>(
        &self,
        user: &UserId,
        request: R,
    ) -> Result<R::Reply, Refusal> {
        let reply = self.ask(user, request).await;
        self.access.forget(user);
        reply
    }

    /// Returns the directory entry of a user. `None` without a mailbox.
    pub(crate) async fn entry(&self, user: &UserId) -> Result<Option<directory::Entry>, Refusal> {
        Ok(self.find(user, GetEntry).await?.map(|entry| *entry))
    }

    /// Finds a message in the log of a user.
    pub(crate) async fn message(
        &self,
        user: &UserId,
        mid: MessageId,
    ) -> Result<Option<Entry>, Refusal> {
        let mut wanted = HistoryFilter { mid: Some(mid), limit: 1, ..HistoryFilter::default() };
        // One search reads a limited part of the log. In a long log, several are needed.
        for _ in 0..SEARCHES_MAX {
            let request = ReadHistory { wanted: Box::new(wanted.clone()) };
            let page = self.find(user, request).await?.unwrap_or_default();
            if page.searched.is_none() {
                return Ok(page.entries.into_iter().next());
            }
            wanted.after = page.searched;
        }
        Ok(None)
    }
}

impl Mailboxes for Accounts {
    fn ask<'a>(
        &'a self,
        user: &'a UserId,
        question: Question,
    ) -> Pending<'a, Result<Answer, Refusal>> {
        self.backend.ask(user, question, self.timeout)
    }
}
