//! Backend: the cluster, as the HTTP services reach it.

use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use actors::directory::{Matches, Search};
use actors::ids::{Conversation, MessageId, Timestamp, UserId};
use actors::message::moderation::OwnerKind;
use actors::message::people::ProfileSummary;
use actors::message::{self, Accepted, Refusal};
use actors::packet::{Answer, Question};
use actors::router::{Addition, NotAdded, ProfilePurpose, UserPage};

/// Boxed future of an answer.
pub type Pending<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Requests to shard leaders, whichever node they are on.
pub trait Backend: Send + Sync {
    /// Sends an encoded request to the leader of the user's shard. Repeats until an answer arrives,
    /// and fails with [`Refusal::Unavailable`] after `within`.
    fn ask<'a>(
        &'a self,
        user: &'a UserId,
        question: Question,
        within: Duration,
    ) -> Pending<'a, Result<Answer, Refusal>>;

    /// Returns the time of the cluster clock.
    fn now(&self) -> Timestamp;

    /// Checks the new members of a group. Returns the command to send to the group.
    fn admit(
        &self,
        addition: Addition,
        within: Duration,
    ) -> Pending<'_, Result<Addition, NotAdded>>;

    /// Returns one of these users that has no mailbox; `None` if all have.
    fn unknown_of(
        &self,
        users: Vec<UserId>,
        within: Duration,
    ) -> Pending<'_, Result<Option<UserId>, Refusal>>;

    /// Returns one page of all users, after `after`.
    fn users_after(
        &self,
        after: Option<UserId>,
        limit: usize,
        within: Duration,
    ) -> Pending<'_, Result<UserPage, Refusal>>;

    /// Returns one page of all groups, or of all mailboxes with reports.
    fn owners_after(
        &self,
        kind: OwnerKind,
        after: Option<UserId>,
        limit: usize,
        within: Duration,
    ) -> Pending<'_, Result<UserPage, Refusal>>;

    /// Returns one page of a search in the directory.
    fn search_directory(
        &self,
        search: Search,
        within: Duration,
    ) -> Pending<'_, Result<Matches, Refusal>>;

    /// Returns the profile summaries of these users as `by` may see them. Users whose leader does
    /// not answer in time are missing.
    fn profiles<'a>(
        &'a self,
        users: Vec<UserId>,
        by: &'a UserId,
        what: ProfilePurpose,
    ) -> Pending<'a, BTreeMap<UserId, ProfileSummary>>;

    /// Erases a message for everyone, at the request of a user. Repeats and fails like `ask`.
    fn erase<'a>(
        &'a self,
        by: &'a UserId,
        conv: &'a Conversation,
        mid: MessageId,
        within: Duration,
    ) -> Pending<'a, Result<(), Refusal>>;

    /// Sends one message outside any session stream. Repeats and fails like `ask`.
    fn send_once(
        &self,
        send: message::Send,
        within: Duration,
    ) -> Pending<'_, Result<Accepted, Refusal>>;
}
