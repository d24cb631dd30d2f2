//! Chat history: answers questions about chats and messages, reading from disk where needed.
//!
//! The set of entries is chosen at one moment, and the answer contains the newest entry number of
//! that moment. Entries change only by losing their content when they are erased, so some of them can
//! be read a little later.

use std::collections::BTreeMap;
use std::time::Duration;

use super::erase_message::ToErase;
use super::group_fetch::Lacking;
use super::{Output, RunPurpose, ShardLeader};
use crate::ids::{Epoch, Number, Timestamp, UserId};
use crate::mailbox::log::{ReadResult, SealedRun};
use crate::mailbox::rules::Mailbox;
use crate::message::history::{ConversationSummary, HistoryFilter, LIMIT_MAX};
use crate::message::{Entry, Refusal};
use crate::packet::{Answer, Question, Requester, ShardEvent};
use crate::shard::replica::Replica;

/// Maximum number of questions waiting for the disk, and of questions waiting for messages of large
/// groups.
pub(super) const WAITING_MAX: usize = 256;
/// Maximum number of rounds of one search. Each round reads further candidates if too few matched.
const ROUNDS_MAX: u32 = 32;
/// Maximum number of rounds of a search for a message that an admin erases. The log of a group has no
/// index of times, and the message can be old.
const ADMIN_ROUNDS_MAX: u32 = 256;
/// Maximum difference between the clocks that set the times of two entries of a group.
const CLOCKS_APART: Duration = Duration::from_secs(600);
/// Approximate maximum size of the messages in one answer, in bytes.
const BYTES_MAX: usize = 1024 * 1024;

/// Kind of question, and the results so far.
enum Asked {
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
        erases: Option<ToErase>,
    },
}

/// Pending question.
pub(super) struct Search {
    asker: Requester,
    user: UserId,
    head: Number,
    asked: Asked,
    /// Numbers of the entries being fetched, in search order.
    wanted: Vec<Number>,
    fetched: BTreeMap<Number, Entry>,
    /// Number of runs still being read from disk.
    reading: usize,
}

/// Questions waiting for the disk, by ticket.
#[derive(Default)]
pub(super) struct Searches {
    waiting: BTreeMap<u64, Search>,
    tickets: u64,
}

impl ShardLeader {
    /// Starts to answer a question about chats or messages.
    pub(super) fn search(
        &mut self,
        replica: &Replica,
        user: UserId,
        asker: Requester,
        question: Question,
        out: &mut Vec<Output>,
    ) {
        let Some(mailbox) = replica.state().mailbox(&user) else {
            return refuse(asker, Refusal::NotFound, out);
        };
        let asked = match question {
            Question::Conversations { before, limit } => {
                let limit = usize::from(limit.clamp(1, LIMIT_MAX));
                let mut conversations = mailbox.conversations(before, limit + 1);
                let more = conversations.len() > limit;
                conversations.truncate(limit);
                let more = conversations
                    .last()
                    .filter(|_| more)
                    .map(|(conversation, _)| conversation.newest);
                Asked::Conversations { conversations, epoch: mailbox.epoch(), more }
            }
            Question::History(wanted) => messages(*wanted, mailbox, None),
            Question::GroupLog { by, mut wanted } => {
                let joined = mailbox.group().ok_or(Refusal::NotFound);
                let joined = joined
                    .and_then(|group| group.joined().get(&by).copied().ok_or(Refusal::NotAMember));
                match joined {
                    Ok(joined) => wanted.floor = Number(joined.0),
                    Err(refusal) => return refuse(asker, refusal, out),
                }
                messages(*wanted, mailbox, None)
            }
            _ => return,
        };
        self.begin(replica, (user, mailbox), asked, asker, out);
    }

    /// Searches for a message that a user erases.
    pub(super) fn search_to_erase(
        &mut self,
        replica: &Replica,
        (owner, mailbox): (UserId, &Mailbox),
        asker: Requester,
        erases: ToErase,
        out: &mut Vec<Output>,
    ) {
        let wanted = HistoryFilter { mid: Some(erases.mid), limit: 1, ..HistoryFilter::default() };
        let asked = messages(wanted, mailbox, Some(erases));
        self.begin(replica, (owner, mailbox), asked, asker, out);
    }

    fn begin(
        &mut self,
        replica: &Replica,
        (user, mailbox): (UserId, &Mailbox),
        asked: Asked,
        asker: Requester,
        out: &mut Vec<Output>,
    ) {
        let head = mailbox.log().head();
        let (wanted, fetched) = (Vec::new(), BTreeMap::new());
        let search = Search { asker, user, head, asked, wanted, fetched, reading: 0 };
        self.go_on(replica, search, out);
    }

    /// Adds the entries of a run that was read from disk. The question continues after its last
    /// run.
    pub(super) fn searched(
        &mut self,
        replica: &Replica,
        ticket: u64,
        entries: &[Entry],
        out: &mut Vec<Output>,
    ) {
        let Some(mut search) = self.searches.waiting.remove(&ticket) else { return };
        let low = replica.state().mailbox(&search.user).map_or(Number(0), |m| m.log().low());
        let wanted = search.wanted.iter().filter(|n| **n > low);
        search.fetched.extend(wanted.filter_map(|n| Some((*n, single(entries, *n)?))));
        search.reading -= 1;
        if search.reading > 0 {
            self.searches.waiting.insert(ticket, search);
        } else {
            self.complete_search(replica, search, out);
        }
    }

    /// Drops a question because a run of the log cannot be read from disk.
    pub(super) fn search_lost(&mut self, ticket: u64) {
        self.searches.waiting.remove(&ticket);
    }

    /// Replaces references to messages of large groups, after all entries were read.
    fn complete_search(&mut self, replica: &Replica, mut search: Search, out: &mut Vec<Output>) {
        let fetched = std::mem::take(&mut search.fetched).into_values().collect();
        self.complete(replica, Lacking::Search(Box::new(search)), fetched, out);
    }

    /// Continues a question with complete entries: answers it, or reads further candidates.
    pub(super) fn found(
        &mut self,
        replica: &Replica,
        mut search: Search,
        entries: Vec<Entry>,
        out: &mut Vec<Output>,
    ) {
        search.fetched = entries.into_iter().map(|entry| (entry.n, entry)).collect();
        match search.take_in() {
            true => search.answer(out),
            false => self.go_on(replica, search, out),
        }
    }

    /// Chooses the next entries and reads them from memory and disk.
    fn go_on(&mut self, replica: &Replica, mut search: Search, out: &mut Vec<Output>) {
        let Some(mailbox) = replica.state().mailbox(&search.user) else {
            return refuse(search.asker, Refusal::Unavailable, out);
        };
        search.choose(mailbox);
        let runs = search.fetch(mailbox);
        if runs.is_empty() {
            return self.complete_search(replica, search, out);
        }
        if self.searches.waiting.len() >= WAITING_MAX {
            return refuse(search.asker, Refusal::Overloaded, out);
        }
        self.searches.tickets += 1;
        let ticket = self.searches.tickets;
        search.reading = runs.len();
        for run in runs {
            out.push(Output::LoadRun(search.user.clone(), run, RunPurpose::Search(ticket)));
        }
        self.searches.waiting.insert(ticket, search);
    }
}

impl Search {
    pub(super) const fn user(&self) -> &UserId {
        &self.user
    }

    pub(super) const fn asker(&self) -> Requester {
        self.asker
    }

    /// Returns whether the question asks for the chat list. The list is useful without the last
    /// messages.
    pub(super) const fn is_list(&self) -> bool {
        matches!(self.asked, Asked::Conversations { .. })
    }

    /// Chooses the numbers of the next entries to fetch.
    fn choose(&mut self, mailbox: &Mailbox) {
        self.fetched.clear();
        self.wanted = match &self.asked {
            Asked::Conversations { conversations, .. } => {
                conversations.iter().filter_map(|(_, last)| *last).collect()
            }
            Asked::Messages { wanted, searched, found, .. } => {
                let lacking = usize::from(wanted.limit) + 1 - found.len();
                let most = Mailbox::worth(wanted, lacking);
                mailbox.candidates(wanted, *searched, most)
            }
        };
    }

    /// Takes the entries that are in memory, and returns the runs on disk that contain the others.
    fn fetch(&mut self, mailbox: &Mailbox) -> Vec<SealedRun> {
        let mut runs: Vec<SealedRun> = Vec::new();
        for n in &self.wanted {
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
        let Asked::Messages { wanted, rounds, searched, found, erases } = &mut self.asked else {
            return true;
        };
        *rounds += 1;
        // The times of a user's log can decrease after a clock was set right. Its index of times has
        // limited the search already.
        let is_group = self.user.group().is_some();
        for n in &self.wanted {
            *searched = Some(*n);
            let Some(entry) = self.fetched.remove(n) else { continue };
            let is_older = |since: Timestamp| entry.at.after(CLOCKS_APART) < since;
            if is_group && !wanted.forward() && wanted.since.is_some_and(is_older) {
                // All remaining entries are older, too.
                self.wanted.clear();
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
        let is_admin = erases.as_ref().is_some_and(|erases| erases.is_admin);
        let most = if is_admin { ADMIN_ROUNDS_MAX } else { ROUNDS_MAX };
        self.wanted.is_empty() || found_it || *rounds >= most
    }

    fn answer(mut self, out: &mut Vec<Output>) {
        let head = self.head;
        let answer = match self.asked {
            Asked::Conversations { conversations, epoch, more } => {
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
            Asked::Messages { erases: Some(erases), found, .. } => {
                return ShardLeader::found_to_erase(
                    self.user,
                    self.asker,
                    &erases,
                    found.first(),
                    out,
                );
            }
            Asked::Messages { wanted, rounds, searched, mut found, .. } => {
                let limit = usize::from(wanted.limit);
                let mut bytes = 0;
                let fits = |entry: &Entry| {
                    bytes += entry.weight();
                    bytes <= BYTES_MAX
                };
                let count = found.iter().map(fits).take_while(|fits| *fits).count();
                let most = limit.min(count.max(1));
                let more = found.len() > most;
                let broken_off = rounds >= ROUNDS_MAX && !self.wanted.is_empty();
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
        let Requester { session, request } = self.asker;
        out.push(Output::Tell(session, ShardEvent::Answer { request, answer: Ok(answer) }));
    }
}

/// Returns entry `n` of a run as a single entry, also if a combined entry contains it.
fn single(run: &[Entry], n: Number) -> Option<Entry> {
    let entry = run.get(run.partition_point(|entry| entry.last() < n))?;
    let from = Number(n.0.checked_sub(1)?);
    entry.clone().after(from)?.each().next().filter(|entry| entry.n == n)
}

fn messages(wanted: HistoryFilter, mailbox: &Mailbox, erases: Option<ToErase>) -> Asked {
    let mut wanted = Box::new(wanted.as_of(mailbox.log().head()));
    wanted.limit = wanted.limit.clamp(1, LIMIT_MAX);
    Asked::Messages { wanted, rounds: 0, searched: None, found: Vec::new(), erases }
}

pub(super) fn refuse(
    Requester { session, request }: Requester,
    refusal: Refusal,
    out: &mut Vec<Output>,
) {
    out.push(Output::Tell(session, ShardEvent::Answer { request, answer: Err(refusal) }));
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::ids::{BootId, DeviceId, GroupId, Kind, MessageId, NodeId, Seq, SessionId};
    use crate::message::{Content, EntryKind, Extra};

    /// Returns a search in the log of bob that will examine these entries next.
    fn search(wanted: HistoryFilter, rounds: u32, next: &[u64]) -> Search {
        let session = SessionId { node: NodeId(1), boot: BootId(1), count: 1 };
        let asked = Asked::Messages {
            wanted: Box::new(wanted),
            rounds,
            searched: Some(Number(7)),
            found: Vec::new(),
            erases: None,
        };
        Search {
            asker: Requester { session, request: 1 },
            user: UserId::parse("bob").unwrap(),
            head: Number(9_000),
            asked,
            wanted: next.iter().copied().map(Number).collect(),
            fetched: BTreeMap::new(),
            reading: 0,
        }
    }

    fn told(rounds: u32, wanted: &[u64]) -> Answer {
        let from = Some(UserId::parse("ann").unwrap());
        let search =
            search(HistoryFilter { from, limit: 10, ..HistoryFilter::default() }, rounds, wanted);
        let mut out = Vec::new();
        search.answer(&mut out);
        match out.pop() {
            Some(Output::Tell(_, ShardEvent::Answer { answer: Ok(answer), .. })) => answer,
            _ => panic!("expected one answer"),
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
        let Asked::Messages { found, .. } = &search.asked else { panic!("a search for messages") };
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
