//! Search: one question about chats or messages, with the entries that it has found so far.
//!
//! The set of entries is chosen at one moment, and the answer contains the newest entry number of
//! that moment. Entries change only by losing their content when they are erased, so some of them
//! can be read a little later.

use std::collections::BTreeMap;
use std::time::Duration;

use super::erase_message::ErasureRequest;
use super::{Output, RunPurpose};
use crate::ids::{Epoch, Number, Timestamp, UserId};
use crate::mailbox::log::{ReadResult, SealedRun};
use crate::mailbox::rules::Mailbox;
use crate::message::history::{ConversationSummary, HistoryFilter, LIMIT_MAX};
use crate::message::{Entry, Refusal};
use crate::packet::{Answer, ListConversations, ReadGroupLog, ReadHistory, Requester};
use crate::shard::state::State;

/// Maximum number of questions waiting for the disk, and of questions waiting for messages of large
/// groups.
const WAITING_MAX: usize = 256;
/// Part of `WAITING_MAX` that the questions of one account may take.
pub(super) const WAITING_PER_USER: usize = WAITING_MAX / 2;
/// Maximum number of rounds of one search. Each round reads further candidates if too few matched.
const ROUNDS_MAX: u32 = 32;
/// Maximum number of rounds of a search for a message that an admin erases. The log of a group has
/// no index of times, and the message can be old.
const ADMIN_ROUNDS_MAX: u32 = 256;
/// Maximum difference between the clocks that set the times of two entries of a group.
const CLOCKS_APART: Duration = Duration::from_secs(600);
/// Approximate maximum size of the messages in one answer, in bytes.
const BYTES_MAX: usize = 1024 * 1024;

/// Request that a search answers.
pub(super) enum SearchRequest {
    Conversations(ListConversations),
    History(ReadHistory),
    GroupLog(ReadGroupLog),
}

/// Kind of question, and the results so far.
enum Query {
    Conversations {
        conversations: Vec<(ConversationSummary, Option<Number>)>,
        epoch: Epoch,
        more: Option<Number>,
    },
    Messages {
        wanted: Box<HistoryFilter>,
        rounds: u32,
        searched: Option<Number>,
        found: Vec<Entry>,
        /// Request to erase the message that the search finds.
        erasure: Option<ErasureRequest>,
    },
}

/// Question that is answered in rounds. Each round reads some entries of the log.
pub(super) struct Search {
    requester: Requester,
    user: UserId,
    /// Account that asks: the owner of the mailbox, or a member of the group.
    by: UserId,
    head: Number,
    query: Query,
    /// Numbers of the entries being fetched, in search order.
    candidates: Vec<Number>,
    fetched: BTreeMap<Number, Entry>,
    /// Number of runs still being read from disk.
    runs_left: usize,
}

/// Searches that wait for runs from disk, by ticket.
#[derive(Default)]
pub(super) struct SearchQueue {
    by_ticket: BTreeMap<u64, Search>,
    last_ticket: u64,
}

/// Returns whether a search may wait beside these others.
pub(super) fn has_room<'a>(
    waiting: impl Iterator<Item = &'a Search> + Clone,
    new: &Search,
) -> bool {
    let own = waiting.clone().filter(|other| other.by == new.by);
    waiting.count() < WAITING_MAX && own.count() < WAITING_PER_USER
}

impl SearchQueue {
    /// Adds a search and requests its runs. Refuses it if the queue or the account's share is full.
    pub(super) fn push(&mut self, mut search: Search, runs: Vec<SealedRun>, out: &mut Vec<Output>) {
        if !has_room(self.by_ticket.values(), &search) {
            return out.push(Output::refusal(search.requester, Refusal::Overloaded));
        }
        self.last_ticket += 1;
        search.runs_left = runs.len();
        for run in runs {
            out.push(Output::LoadRun(
                search.user.clone(),
                run,
                RunPurpose::Search(self.last_ticket),
            ));
        }
        self.by_ticket.insert(self.last_ticket, search);
    }

    /// Passes a run to its search. Removes and returns the search if this was its last run.
    pub(super) fn run_loaded(
        &mut self,
        state: &State,
        ticket: u64,
        run: &[Entry],
    ) -> Option<Search> {
        let search = self.by_ticket.get_mut(&ticket)?;
        let low = state.mailbox(&search.user).map_or(Number(0), |mailbox| mailbox.log().low());
        let stored = search.candidates.iter().filter(|n| **n > low);
        search.fetched.extend(stored.filter_map(|n| Some((*n, single(run, *n)?))));
        search.runs_left -= 1;
        if search.runs_left > 0 {
            return None;
        }
        self.by_ticket.remove(&ticket)
    }

    /// Drops a search, because one of its runs cannot be read.
    pub(super) fn run_lost(&mut self, ticket: u64) {
        self.by_ticket.remove(&ticket);
    }
}

impl Search {
    /// Creates the search for a request to the mailbox of `user`, or returns its refusal.
    pub(super) fn for_request(
        user: UserId,
        requester: Requester,
        request: SearchRequest,
        mailbox: &Mailbox,
    ) -> Result<Self, Refusal> {
        let by = match &request {
            SearchRequest::GroupLog(request) => request.by.clone(),
            SearchRequest::Conversations(_) | SearchRequest::History(_) => user.clone(),
        };
        let query = match request {
            SearchRequest::Conversations(ListConversations { before, limit }) => {
                let limit = usize::from(limit.clamp(1, LIMIT_MAX));
                let mut conversations = mailbox.conversations(before, limit + 1);
                let more = conversations.len() > limit;
                conversations.truncate(limit);
                let more = conversations
                    .last()
                    .filter(|_| more)
                    .map(|(conversation, _)| conversation.newest);
                Query::Conversations { conversations, epoch: mailbox.epoch(), more }
            }
            SearchRequest::History(ReadHistory { wanted }) => messages(*wanted, mailbox, None),
            SearchRequest::GroupLog(ReadGroupLog { by, mut wanted }) => {
                let group = mailbox.group().ok_or(Refusal::NotFound)?;
                let joined = group.joined().get(&by).copied().ok_or(Refusal::NotAMember)?;
                if group.is_writer(&by) {
                    return Err(Refusal::OnlyWrites);
                }
                wanted.floor = Number(joined.0);
                messages(*wanted, mailbox, None)
            }
        };
        Ok(Self::new(user, by, requester, mailbox, query))
    }

    /// Creates the search for a message that a user erases.
    pub(super) fn for_erasure(
        owner: UserId,
        requester: Requester,
        mailbox: &Mailbox,
        erasure: ErasureRequest,
    ) -> Self {
        let wanted = HistoryFilter { mid: Some(erasure.mid), limit: 1, ..HistoryFilter::default() };
        let by = erasure.by.clone();
        Self::new(owner, by, requester, mailbox, messages(wanted, mailbox, Some(erasure)))
    }

    fn new(
        user: UserId,
        by: UserId,
        requester: Requester,
        mailbox: &Mailbox,
        query: Query,
    ) -> Self {
        let head = mailbox.log().head();
        let (candidates, fetched) = (Vec::new(), BTreeMap::new());
        Self { requester, user, by, head, query, candidates, fetched, runs_left: 0 }
    }

    pub(super) const fn user(&self) -> &UserId {
        &self.user
    }

    pub(super) const fn requester(&self) -> Requester {
        self.requester
    }

    /// Returns whether the question asks for the chat list. The list is useful without the last
    /// messages.
    pub(super) const fn is_list(&self) -> bool {
        matches!(self.query, Query::Conversations { .. })
    }

    /// Chooses the entries of the next round, and takes those in memory. Returns the runs on disk
    /// that contain the others.
    pub(super) fn start_round(&mut self, mailbox: &Mailbox) -> Vec<SealedRun> {
        self.choose(mailbox);
        self.fetch(mailbox)
    }

    /// Removes and returns the entries of this round. They can contain references to messages of
    /// large groups.
    pub(super) fn take_entries(&mut self) -> Vec<Entry> {
        std::mem::take(&mut self.fetched).into_values().collect()
    }

    /// Ends a round with its complete entries. Answers the question, or returns the search if it
    /// needs another round.
    pub(super) fn end_round(mut self, entries: Vec<Entry>, out: &mut Vec<Output>) -> Option<Self> {
        self.fetched = entries.into_iter().map(|entry| (entry.n, entry)).collect();
        if !self.take_in() {
            return Some(self);
        }
        out.push(self.answer());
        None
    }

    /// Chooses the numbers of the next entries to fetch.
    fn choose(&mut self, mailbox: &Mailbox) {
        self.fetched.clear();
        self.candidates = match &self.query {
            Query::Conversations { conversations, .. } => {
                conversations.iter().filter_map(|(_, last)| *last).collect()
            }
            Query::Messages { wanted, searched, found, .. } => {
                let lacking = usize::from(wanted.limit) + 1 - found.len();
                let most = Mailbox::worth(wanted, lacking);
                mailbox.candidates(wanted, *searched, most)
            }
        };
    }

    /// Takes the entries that are in memory, and returns the runs on disk that contain the others.
    fn fetch(&mut self, mailbox: &Mailbox) -> Vec<SealedRun> {
        let mut runs: Vec<SealedRun> = Vec::new();
        for n in &self.candidates {
            if runs.iter().rev().any(|run| run.first <= *n && *n <= run.last) {
                continue;
            }
            match mailbox.log().read(Number(n.0 - 1), 1, 0) {
                ReadResult::Entries(entries) => {
                    let entry = entries.into_iter().find(|entry| entry.n == *n);
                    self.fetched.extend(entry.map(|entry| (entry.n, entry)));
                }
                ReadResult::OnDisk(run) => runs.push(run),
            }
        }
        runs
    }

    /// Filters the fetched entries into the result. Returns whether the search is complete.
    fn take_in(&mut self) -> bool {
        let Query::Messages { wanted, rounds, searched, found, erasure } = &mut self.query else {
            return true;
        };
        *rounds += 1;
        // The times of a user's log can decrease after a clock was set right. Its index of times
        // has limited the search already.
        let is_group = self.user.group().is_some();
        for n in &self.candidates {
            *searched = Some(*n);
            let Some(entry) = self.fetched.remove(n) else { continue };
            let is_older = |since: Timestamp| entry.at.after(CLOCKS_APART) < since;
            if is_group && !wanted.forward() && wanted.since.is_some_and(is_older) {
                // All remaining entries are older, too.
                self.candidates.clear();
                return true;
            }
            if wanted.takes(&entry, &self.user) {
                found.push(entry);
            }
            if found.len() > usize::from(wanted.limit) {
                return true;
            }
        }
        let found_it = wanted.mid.is_some() && !found.is_empty();
        let is_admin = erasure.as_ref().is_some_and(|erasure| erasure.is_admin);
        let most = if is_admin { ADMIN_ROUNDS_MAX } else { ROUNDS_MAX };
        self.candidates.is_empty() || found_it || *rounds >= most
    }

    fn answer(mut self) -> Output {
        let head = self.head;
        let answer = match self.query {
            Query::Conversations { conversations, epoch, more } => {
                let conversation = |(conversation, last): (ConversationSummary, Option<Number>)| {
                    let last = last.and_then(|n| self.fetched.remove(&n));
                    ConversationSummary { last, ..conversation }
                };
                Answer::Conversations {
                    conversations: conversations.into_iter().map(conversation).collect(),
                    epoch,
                    head,
                    more,
                }
            }
            Query::Messages { erasure: Some(erasure), found, .. } => {
                return match erasure.judge(&self.user, found.first()) {
                    Ok(change) => Output::Erase(self.user, self.requester, Box::new(change)),
                    Err(refusal) => Output::refusal(self.requester, refusal),
                };
            }
            Query::Messages { wanted, rounds, searched, mut found, .. } => {
                let limit = usize::from(wanted.limit);
                let mut bytes = 0;
                let fits = |entry: &Entry| {
                    bytes += entry.weight();
                    bytes <= BYTES_MAX
                };
                let count = found.iter().map(fits).take_while(|fits| *fits).count();
                let most = limit.min(count.max(1));
                let more = found.len() > most;
                let broken_off = rounds >= ROUNDS_MAX && !self.candidates.is_empty();
                found.truncate(most);
                if !wanted.forward() {
                    found.reverse();
                }
                match searched.filter(|_| broken_off && !more) {
                    Some(upto) => Answer::Searched { entries: found, head, upto },
                    None => Answer::History { entries: found, head, more },
                }
            }
        };
        Output::answer(self.requester, Ok(answer))
    }
}

/// Returns entry `n` of a run as a single entry, also if a combined entry contains it.
fn single(run: &[Entry], n: Number) -> Option<Entry> {
    let entry = run.get(run.partition_point(|entry| entry.last() < n))?;
    let from = Number(n.0.checked_sub(1)?);
    entry.clone().after(from)?.each().next().filter(|entry| entry.n == n)
}

fn messages(wanted: HistoryFilter, mailbox: &Mailbox, erasure: Option<ErasureRequest>) -> Query {
    let mut wanted = Box::new(wanted.up_to(mailbox.log().head()));
    wanted.limit = wanted.limit.clamp(1, LIMIT_MAX);
    Query::Messages { wanted, rounds: 0, searched: None, found: Vec::new(), erasure }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::ids::{BootId, DeviceId, GroupId, Kind, MessageId, NodeId, Seq, SessionId};
    use crate::message::{Content, EntryKind, Extra};
    use crate::packet::ShardEvent;

    /// Returns a search in the log of bob that will examine these entries next.
    fn search(wanted: HistoryFilter, rounds: u32, next: &[u64]) -> Search {
        let session = SessionId { node: NodeId(1), boot: BootId(1), count: 1 };
        let query = Query::Messages {
            wanted: Box::new(wanted),
            rounds,
            searched: Some(Number(7)),
            found: Vec::new(),
            erasure: None,
        };
        Search {
            requester: Requester { session, request: 1 },
            user: UserId::parse("bob").unwrap(),
            by: UserId::parse("bob").unwrap(),
            head: Number(9_000),
            query,
            candidates: next.iter().copied().map(Number).collect(),
            fetched: BTreeMap::new(),
            runs_left: 0,
        }
    }

    fn told(rounds: u32, wanted: &[u64]) -> Answer {
        let from = Some(UserId::parse("ann").unwrap());
        let search =
            search(HistoryFilter { from, limit: 10, ..HistoryFilter::default() }, rounds, wanted);
        match search.answer() {
            Output::Tell(_, ShardEvent::Answer { answer: Ok(answer), .. }) => answer,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn an_unfinished_search_names_its_last_entry() {
        let (entries, head) = (Vec::new(), Number(9_000));
        let broken = Answer::Searched { entries: entries.clone(), head, upto: Number(7) };
        assert_eq!(told(ROUNDS_MAX, &[8, 7]), broken);
        let whole = Answer::History { entries, head, more: false };
        assert_eq!(told(ROUNDS_MAX, &[]), whole, "the search has examined all entries");
        assert_eq!(told(1, &[8, 7]), whole);
    }

    #[test]
    fn a_search_by_time_does_not_end_at_an_entry_from_a_late_clock() {
        let message = |n: u64, at: u64| {
            let kind = Kind::parse("text").unwrap();
            let content = Content { kind, body: "".into(), reply_to: None, extra: Extra::None };
            let what = EntryKind::Message {
                mid: MessageId(n.into()),
                from: UserId::parse("ann").unwrap(),
                device: DeviceId::parse("phone").unwrap(),
                seq: Seq(n),
                content: Arc::new(content),
            };
            (Number(n), Entry { n: Number(n), at: Timestamp(at), what })
        };
        let since = Some(Timestamp(5_000_000));
        let wanted = HistoryFilter { since, limit: 10, ..HistoryFilter::default() };
        let mut search = search(wanted, 0, &[3, 2, 1]);
        search.fetched =
            [message(1, 5_000_001), message(2, 1_000_000), message(3, 9_000_000)].into();
        search.take_in();
        let Query::Messages { found, .. } = &search.query else { panic!("a search for messages") };
        assert_eq!(found.iter().map(|entry| entry.n.0).collect::<Vec<_>>(), [3, 1]);
    }

    fn posts(n: u64, seq: u64, count: u32) -> Entry {
        let group = GroupId::parse("01J00000000000000000000000").unwrap();
        let what = EntryKind::Referred { group, seq: Seq(seq), count };
        Entry { n: Number(n), at: Timestamp(7), what }
    }

    #[test]
    fn a_combined_entry_yields_single_entries() {
        let run = [posts(3, 10, 1), posts(4, 11, 3), posts(7, 20, 1)];
        assert_eq!(single(&run, Number(3)), Some(posts(3, 10, 1)));
        assert_eq!(single(&run, Number(5)), Some(posts(5, 12, 1)));
        assert_eq!(single(&run, Number(7)), Some(posts(7, 20, 1)));
        for outside in [0, 2, 8] {
            assert_eq!(single(&run, Number(outside)), None, "{outside}");
        }
    }
}
