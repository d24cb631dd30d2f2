//! Group fetch: reads the messages of large groups, of which members store only references.
//!
//! This header describes the whole feature *large groups*.
//!
//! # One body, many references
//!
//! In a small group, each member's mailbox stores a copy of every message. The mailboxes of 100
//! members are spread over about 50 of 64 shards. With copies, each message would be replicated and
//! written about 50 times, on three nodes each. So from `mailbox::rules::LARGE_GROUP` members on,
//! the message is stored in the group's own log, and members get a reference
//! (`EntryKind::Referred` or `ReferredSilent`). Clients never see a reference.
//!
//! Measured on two cores with 100 members: 270,000 deliveries per second instead of 118,000. With
//! all members offline: 4,200 messages per second instead of 1,300. The price: if no replica of the
//! group's shard is reachable, members must wait for its messages.
//!
//! Members still get copies in these cases:
//!
//! - The entry is a change of the group.
//! - The message is urgent or an invitation. Ringing and keeping need the content.
//! - The retention time of the history is zero.
//!
//! # The way of a message
//!
//! 1. `shard::leader::group_turns` holds the message back while too many bytes are on their
//!    way to the members' shards.
//! 2. `mailbox::groups` appends it to the group's log, and chooses between copies and references.
//!    `group` lists the members by shard.
//! 3. `shard::envelopes` puts one envelope for each of these shards into the outbox. Only the
//!    sender's shard gets the whole message, because the sender keeps a copy. `packet::envelope`
//!    merges consecutive references into one envelope.
//! 4. The group's leader sends the message itself once to each node that leads shards of members
//!    (`Output::Show`, `Packet::GroupMessages`). `router::group_message_cache` caches it there.
//! 5. Each member's mailbox logs the reference. `mailbox::log` stores consecutive references as one
//!    entry.
//! 6. The member's leader replaces the reference by the cached message, and connected devices get
//!    it at once.
//!
//! # Messages that are not cached
//!
//! Pages of the log (`shard::leader::log_pages`) and answers about the history
//! (`shard::leader::history`) pass through `ShardLeader::resolve`. If the cache lacks a message,
//! the page or answer waits in `pending_readers`, which requests each missing range once.
//! `shard::worker::group_fetch` routes the request (`packet::group_messages`) to a replica of the
//! group's shard, and `server` answers it there.
//!
//! Any replica that has applied a message can return it. Messages change only by being erased, and
//! the member's own mailbox knows the erased ones, too (`mailbox::erasure`). The nearest replica is
//! asked first, then the leader. Only the leader can say that a message was deleted.
//!
//! Unanswered requests are repeated. Each reply serves every reader that waits for one of its
//! messages, even if it arrives late or answers another request. A page waits as long as its
//! session is attached. An overdue chat list lacks the missing messages, and other overdue
//! questions are refused.
//!
//! # Retention
//!
//! The group's log must be kept as long as a mailbox may refer to it. `mailbox::expiry` computes
//! that time. A reference may wait in a mailbox, then belong to the history, and then wait for a
//! device that was added late.

mod pending_readers;
mod server;

use std::time::Duration;

pub(super) use pending_readers::PendingReaders;
use pending_readers::{PendingReader, ReaderId};
pub(super) use server::FetchServer;

use super::log_pages::{attachment_lost, page_output};
use super::search::Search;
use super::{Output, PageRequest, ShardLeader};
use crate::ids::{Conversation, GroupId, MessageId, NodeId, Number, Seq, SessionId, UserId};
use crate::mailbox::log::page;
use crate::message::{Entry, EntryKind, Refusal};
use crate::packet::{Fetch, FetchReply};
use crate::router::group_message_cache::{is_reference, missing_ranges};
use crate::shard::replica::Replica;

/// Maximum wait of a chat list for the last messages of large groups. Then the list is returned
/// without the missing ones.
const LIST_WITHIN: Duration = Duration::from_secs(2);
/// Maximum wait of other questions. Then they are refused as `Unavailable`, and the client may
/// repeat them.
const SEARCH_WITHIN: Duration = Duration::from_secs(5);

/// Replica to which a request goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Source {
    /// Replica on this node, if there is one.
    Nearest,
    /// Leader of the group's shard.
    Leader,
}

/// Reader that needs group messages.
pub(super) enum Reader {
    /// Page for a session, with the number of the log's newest entry.
    Page(UserId, PageRequest, Number),
    /// Question about chats or their messages.
    Search(Box<Search>),
}

impl Reader {
    const fn id(&self) -> ReaderId {
        match self {
            Self::Page(_, read, _) => ReaderId::Page(read.session, read.pull),
            Self::Search(search) => ReaderId::Question(search.requester()),
        }
    }

    /// Returns the owner of the log.
    const fn user(&self) -> &UserId {
        match self {
            Self::Page(user, ..) => user,
            Self::Search(search) => search.user(),
        }
    }

    /// Returns the maximum wait. Pages have none: they wait as long as their session is attached.
    fn wait_max(&self) -> Option<Duration> {
        match self {
            Self::Page(..) => None,
            Self::Search(search) if search.is_list() => Some(LIST_WITHIN),
            Self::Search(_) => Some(SEARCH_WITHIN),
        }
    }

    /// Truncates a page to its size limits, even before its messages are fetched: a reference never
    /// weighs more than its message.
    fn truncate(&self, entries: &mut Vec<Entry>) {
        if let Self::Page(_, read, _) = self {
            let (count, bytes) = (usize::from(read.count), read.bytes as usize);
            *entries = page(entries.iter(), read.after, count, bytes);
        }
    }

    /// Returns the refusal because too many readers wait. The session attaches again later; a
    /// question may be repeated.
    fn overloaded(&self) -> Output {
        match self {
            Self::Page(_, read, _) => attachment_lost(*read),
            Self::Search(search) => Output::refusal(search.requester(), Refusal::Overloaded),
        }
    }
}

/// The side of a group's shard.
impl ShardLeader {
    /// Handles a request for group messages from the leader of a member's shard. Any replica of the
    /// group's shard can answer.
    pub fn fetch(&mut self, replica: &Replica, node: NodeId, fetch: Fetch, out: &mut Vec<Output>) {
        self.fetch_server.serve(replica, node, fetch, out);
    }

    /// Answers the requests that waited for a group's mailbox, after it was loaded into memory.
    pub(crate) fn fetch_warmed(
        &mut self,
        replica: &Replica,
        group: &UserId,
        out: &mut Vec<Output>,
    ) {
        self.fetch_server.mailbox_loaded(replica, group, out);
    }

    /// Drops the requests for a group that cannot be read from disk. The requesters try another
    /// replica.
    pub(crate) fn fetch_lost(&mut self, group: &UserId) {
        self.fetch_server.mailbox_lost(group);
    }
}

/// The side of a member's shard.
impl ShardLeader {
    /// Handles a reply from a replica of a group's shard.
    pub fn fetched(&mut self, replica: &Replica, fetched: FetchReply, out: &mut Vec<Output>) {
        self.group_messages.put(&fetched.messages);
        let FetchReply { ticket, group, messages, gone, .. } = fetched;
        if !replica.role().serves {
            return;
        }
        for id in self.readers.concerned(&group, span(&messages), gone) {
            let Some(mut pending) = self.readers.take(id) else { continue };
            // Received messages are filled in before `gone` is applied: the replica may have read
            // them just before it deleted them.
            self.group_messages.fill(&mut pending.entries);
            give_up(&mut pending.entries, &group, gone);
            pending.reader.truncate(&mut pending.entries);
            if pending.entries.iter().any(is_reference) {
                pending.ranges = missing_ranges(&pending.entries);
                self.readers.put(id, pending);
            } else {
                self.deliver(replica, pending.reader, pending.entries, out);
            }
        }
        self.readers.fetch_missing(replica.shard(), &group, out);
        self.readers.fetch_from_leader(replica.shard(), &group, ticket, out);
    }

    /// Drops the pending pages of an attachment that has ended, for whatever reason.
    pub fn ended(&mut self, session: SessionId, generation: u32) {
        self.readers.detach(session, generation);
    }

    /// Replaces references in a page or answer by the group messages, at once or after fetching
    /// them.
    pub(super) fn resolve(
        &mut self,
        replica: &Replica,
        reader: Reader,
        mut entries: Vec<Entry>,
        out: &mut Vec<Output>,
    ) {
        self.group_messages.fill(&mut entries);
        reader.truncate(&mut entries);
        if !entries.iter().any(is_reference) {
            return self.deliver(replica, reader, entries, out);
        }
        let id = reader.id();
        if matches!(id, ReaderId::Question(_)) && self.readers.contains(id) {
            // The question is a repetition of one that still waits, and is answered once.
            return;
        }
        if self.readers.has_newer(&reader) {
            // The disk has answered after the end of this attachment.
            return;
        }
        if !self.readers.has_room(&reader, entries.len()) {
            return out.push(reader.overloaded());
        }
        let ranges = missing_ranges(&entries);
        let groups: Vec<GroupId> = ranges.iter().map(|(group, ..)| group.clone()).collect();
        self.readers.put(id, PendingReader { reader, entries, ranges, since: None });
        for group in groups {
            self.readers.fetch_missing(replica.shard(), &group, out);
        }
    }

    /// Repeats unanswered requests. Overdue lists and pages are answered with the messages
    /// available, other overdue questions are refused.
    pub(super) fn retry_fetches(
        &mut self,
        replica: &Replica,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        self.readers.retry(replica.shard(), now, out);
        for id in self.readers.overdue(now) {
            let Some(PendingReader { reader, mut entries, .. }) = self.readers.take(id) else {
                continue;
            };
            match reader {
                Reader::Search(search) if !search.is_list() => {
                    out.push(Output::refusal(search.requester(), Refusal::Unavailable));
                }
                reader => {
                    entries.retain(|entry| !is_reference(entry));
                    self.deliver(replica, reader, entries, out);
                }
            }
        }
    }

    /// Passes entries without references to their reader.
    fn deliver(
        &mut self,
        replica: &Replica,
        reader: Reader,
        mut entries: Vec<Entry>,
        out: &mut Vec<Output>,
    ) {
        if let Some(mailbox) = replica.state().mailbox(reader.user()) {
            mailbox.hide_erased(&mut entries);
        }
        match reader {
            Reader::Page(user, read, head) => out.push(page_output(&user, read, entries, head)),
            Reader::Search(search) => {
                if let Some(search) = search.end_round(entries, out) {
                    self.start_round(replica, search, out);
                }
            }
        }
    }
}

/// Returns the first and the last sequence number of these messages.
fn span(messages: &[Entry]) -> Option<(Seq, Seq)> {
    let seqs = messages.iter().filter_map(|entry| match entry.what {
        EntryKind::GroupMessage { seq, .. } => Some(seq),
        _ => None,
    });
    let first = seqs.clone().min()?;
    Some((first, seqs.max()?))
}

/// Replaces references to the group's messages up to `gone`, which are deleted, by
/// `EntryKind::Expired`.
fn give_up(entries: &mut [Entry], group: &GroupId, gone: Seq) {
    for entry in entries {
        if let Some((of, seq, _)) = entry.what.reference()
            && of == group
            && seq <= gone
        {
            // A group's log is kept longer than references to it. If that ever fails, readers must
            // not wait forever.
            tracing::error!(%group, seq = seq.0, "group message deleted before a member received it");
            let conv = Conversation::Group(of.clone());
            entry.what = EntryKind::Expired { conv, mid: MessageId(0), seq };
        }
    }
}

#[cfg(test)]
mod tests;
