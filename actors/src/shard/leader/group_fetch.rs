//! Fetching group messages: reads messages of large groups from the group's shard.
//!
//! A mailbox stores only references to messages of large groups. Pages and answers for clients need
//! the messages themselves.
//!
//! Any replica that has applied a message can return it, because messages change only by being
//! erased, and the member's own mailbox knows the erased ones, too. The nearest replica is asked
//! first, then the leader. Only the leader can say that a message was deleted.
//!
//! Unanswered requests are repeated. Each reply serves every reader that waits for one of its
//! messages, even if it arrives late or answers another request.

mod pending_readers;
mod server;

use std::time::Duration;

use pending_readers::{Waiters, Waiting, Whom};
use server::Serving;

use super::history::{Search, WAITING_MAX, refuse};
use super::log_pages::paged;
use super::{Output, PageRequest, ShardLeader};
use crate::ids::{Conversation, GroupId, MessageId, Number, Seq, SessionId, UserId};
use crate::mailbox::log::page;
use crate::message::{Entry, EntryKind, Refusal};
use crate::packet::{DetachReason, FetchReply, Requester, ShardEvent};
use crate::router::group_messages::{is_reference, wanted};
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
pub(super) enum Lacking {
    /// Page for a session, with the number of the log's newest entry.
    Page(UserId, PageRequest, Number),
    /// Question about chats or their messages.
    Search(Box<Search>),
}

impl Lacking {
    const fn whom(&self) -> Whom {
        match self {
            Self::Page(_, read, _) => Whom::Session(read.session, read.pull),
            Self::Search(search) => {
                let Requester { session, request } = search.asker();
                Whom::Asker(session, request)
            }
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
    fn within(&self) -> Option<Duration> {
        match self {
            Self::Page(..) => None,
            Self::Search(search) if search.is_list() => Some(LIST_WITHIN),
            Self::Search(_) => Some(SEARCH_WITHIN),
        }
    }
}

/// Group messages being fetched: for local members, and for leaders of other shards.
#[derive(Default)]
pub(super) struct Fetches {
    waiters: Waiters,
    serving: Serving,
}

impl Fetches {
    /// Drops the pending pages of a session's attachment that has ended.
    pub(super) fn detached(&mut self, session: SessionId, generation: u32) {
        for pull in [false, true] {
            let whom = Whom::Session(session, pull);
            if let Some(Waiting { lacking: Lacking::Page(_, read, _), .. }) = self.waiters.get(whom)
                && read.generation <= generation
            {
                drop(self.waiters.take(whom));
            }
        }
    }
}

impl ShardLeader {
    /// Replaces references in a page or answer by the group messages, at once or after fetching
    /// them.
    pub(super) fn complete(
        &mut self,
        replica: &Replica,
        lacking: Lacking,
        mut entries: Vec<Entry>,
        out: &mut Vec<Output>,
    ) {
        self.group_messages.fill(&mut entries);
        cut(&lacking, &mut entries);
        if !entries.iter().any(is_reference) {
            return self.completed(replica, lacking, entries, out);
        }
        let whom = lacking.whom();
        let waiters = &self.fetches.waiters;
        let asks = matches!(whom, Whom::Asker(..));
        if asks && waiters.waits(whom) {
            // The question is a repetition of one that still waits, and is answered once.
            return;
        }
        if asks && waiters.askers() >= WAITING_MAX || !waiters.has_room(entries.len()) {
            return refused(lacking, out);
        }
        self.wait(
            replica,
            whom,
            Waiting { lacking, entries, wanted: Vec::new(), since: None },
            out,
        );
    }

    /// Registers a reader for its missing messages and requests them.
    fn wait(&mut self, replica: &Replica, whom: Whom, mut waiting: Waiting, out: &mut Vec<Output>) {
        waiting.wanted = wanted(&waiting.entries);
        let groups: Vec<GroupId> = waiting.wanted.iter().map(|(group, ..)| group.clone()).collect();
        self.fetches.waiters.put(whom, waiting);
        for group in groups {
            self.ask_for(replica, &group, out);
        }
    }

    fn ask_for(&mut self, replica: &Replica, group: &GroupId, out: &mut Vec<Output>) {
        let mut ask = |fetch, source| out.push(Output::Fetch(fetch, source));
        self.fetches.waiters.ask(replica.shard(), group, &mut ask);
    }

    fn completed(
        &mut self,
        replica: &Replica,
        lacking: Lacking,
        mut entries: Vec<Entry>,
        out: &mut Vec<Output>,
    ) {
        if let Some(mailbox) = replica.state().mailbox(lacking.user()) {
            mailbox.hide_erased(&mut entries);
        }
        match lacking {
            Lacking::Page(user, read, head) => out.push(paged(&user, read, entries, head)),
            Lacking::Search(search) => self.found(replica, *search, entries, out),
        }
    }

    /// Handles a reply from a replica of a group's shard.
    pub fn fetched(&mut self, replica: &Replica, fetched: FetchReply, out: &mut Vec<Output>) {
        self.group_messages.put(&fetched.messages);
        let FetchReply { ticket, group, messages, gone, .. } = fetched;
        if !replica.role().serves {
            return;
        }
        for whom in self.fetches.waiters.concerned(&group, span(&messages), gone) {
            let Some(mut waiting) = self.fetches.waiters.take(whom) else { continue };
            // Received messages are filled in before `gone` is applied: the replica may have read
            // them just before it deleted them.
            self.group_messages.fill(&mut waiting.entries);
            give_up(&mut waiting.entries, &group, gone);
            cut(&waiting.lacking, &mut waiting.entries);
            if waiting.entries.iter().any(is_reference) {
                waiting.wanted = wanted(&waiting.entries);
                self.fetches.waiters.put(whom, waiting);
            } else {
                self.completed(replica, waiting.lacking, waiting.entries, out);
            }
        }
        self.ask_for(replica, &group, out);
        let mut ask = |fetch, source| out.push(Output::Fetch(fetch, source));
        self.fetches.waiters.ask_leader_instead(replica.shard(), (&group, ticket), &mut ask);
    }

    /// Drops the pending pages of an attachment that has ended, for whatever reason.
    pub fn ended(&mut self, session: SessionId, generation: u32) {
        self.fetches.detached(session, generation);
    }

    /// Repeats unanswered requests. Overdue lists and pages are answered with the messages
    /// available, other overdue questions are refused.
    pub(super) fn fetch_again(&mut self, replica: &Replica, now: Duration, out: &mut Vec<Output>) {
        let mut ask = |fetch, source| out.push(Output::Fetch(fetch, source));
        self.fetches.waiters.again(replica.shard(), now, &mut ask);
        for whom in self.fetches.waiters.overdue(now, Lacking::within) {
            let Some(Waiting { lacking, mut entries, .. }) = self.fetches.waiters.take(whom) else {
                continue;
            };
            match lacking {
                Lacking::Search(search) if !search.is_list() => {
                    refuse(search.asker(), Refusal::Unavailable, out);
                }
                lacking => {
                    entries.retain(|entry| !is_reference(entry));
                    self.completed(replica, lacking, entries, out);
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

/// Truncates a page to its size limits, even before its messages are fetched: a reference never
/// weighs more than its message.
fn cut(lacking: &Lacking, entries: &mut Vec<Entry>) {
    if let Lacking::Page(_, read, _) = lacking {
        let (count, bytes) = (usize::from(read.count), read.bytes as usize);
        *entries = page(entries.iter(), read.after, count, bytes);
    }
}

/// Replaces references to the group's messages up to `gone`, which are deleted, by `EntryKind::Expired`.
fn give_up(entries: &mut [Entry], group: &GroupId, gone: Seq) {
    for entry in entries {
        if let EntryKind::Referred { group: of, seq, .. } = &entry.what
            && of == group
            && *seq <= gone
        {
            // A group's log is kept longer than references to it. If that ever fails, readers must
            // not wait forever.
            tracing::error!(%group, seq = seq.0, "group message deleted before a member received it");
            let (conv, seq) = (Conversation::Group(of.clone()), *seq);
            entry.what = EntryKind::Expired { conv, mid: MessageId(0), seq };
        }
    }
}

/// Refuses a reader because too many wait. The session attaches again later; a question may be
/// repeated.
fn refused(lacking: Lacking, out: &mut Vec<Output>) {
    match lacking {
        Lacking::Page(_, PageRequest { session, generation, .. }, _) => {
            out.push(Output::Tell(
                session,
                ShardEvent::Closed { generation, why: DetachReason::Lost },
            ));
        }
        Lacking::Search(search) => refuse(search.asker(), Refusal::Overloaded, out),
    }
}

#[cfg(test)]
mod tests;
