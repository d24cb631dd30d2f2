//! Chat history: answers questions about chats and messages, reading from disk where needed.
//!
//! A `Search` runs in rounds. Each round chooses entries and reads them from memory and disk. It
//! then replaces references to messages of large groups (`group_fetch`), and filters the entries.

use super::group_fetch::Reader;
use super::search::{Search, SearchRequest};
use super::{Output, ShardLeader};
use crate::ids::UserId;
use crate::message::Refusal;
use crate::packet::Requester;
use crate::shard::replica::Replica;

impl ShardLeader {
    /// Starts to answer a question about chats or messages.
    pub(super) fn search(
        &mut self,
        replica: &Replica,
        user: UserId,
        requester: Requester,
        request: SearchRequest,
        out: &mut Vec<Output>,
    ) {
        let mailbox = replica.state().mailbox(&user).ok_or(Refusal::NotFound);
        match mailbox.and_then(|mailbox| Search::for_request(user, requester, request, mailbox)) {
            Ok(search) => self.start_round(replica, search, out),
            Err(refusal) => out.push(Output::refusal(requester, refusal)),
        }
    }

    /// Chooses the next entries of a search, and reads them from memory and disk.
    pub(super) fn start_round(
        &mut self,
        replica: &Replica,
        mut search: Search,
        out: &mut Vec<Output>,
    ) {
        let Some(mailbox) = replica.state().mailbox(search.user()) else {
            return out.push(Output::refusal(search.requester(), Refusal::Unavailable));
        };
        let runs = search.start_round(mailbox);
        if runs.is_empty() {
            self.resolve_round(replica, search, out);
        } else {
            self.searches.push(search, runs, out);
        }
    }

    /// Replaces the references to group messages, after all entries of a round were read.
    pub(super) fn resolve_round(
        &mut self,
        replica: &Replica,
        mut search: Search,
        out: &mut Vec<Output>,
    ) {
        let entries = search.take_entries();
        self.resolve(replica, Reader::Search(Box::new(search)), entries, out);
    }
}
