//! Pending requests: keeps questions, pulls and read reports, to repeat them if they are lost.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use super::{Session, Stage};
use crate::ids::{Conversation, GroupId, Number, Seq, ShardId, UserId, shard_of};
use crate::message::{Entry, Refusal};
use crate::packet::{Answer, GroupClaim, LeaderRequest, Question, ShardRequest};
use crate::session::{Output, RequestRef};

/// Unanswered requests that may have to be repeated.
#[derive(Debug, Default)]
pub(super) struct PendingRequests {
    questions: BTreeMap<RequestRef, (Question, Duration)>,
    /// Questions to groups' mailboxes.
    group_questions: BTreeMap<RequestRef, GroupQuestion>,
    /// Requests for earlier entries. Only the first one has been sent; the others wait for their
    /// turn.
    pulls: VecDeque<Pull>,
    /// Newest message read, by conversation. Read reports have no reply, so each is kept for a
    /// while and repeated to a new leader.
    reads: BTreeMap<Conversation, (Seq, Duration)>,
}

/// Question to a group's mailbox, with the start of its wait.
#[derive(Debug)]
struct GroupQuestion {
    /// Owner of the mailbox that is asked.
    owner: UserId,
    question: Question,
    /// Group's mailbox and command, while `question` reserves storage at the user's own mailbox.
    next: Option<(UserId, Question)>,
    since: Duration,
    /// Time of the next repetition.
    again: Duration,
}

#[derive(Debug)]
struct Pull {
    request: RequestRef,
    after: Number,
    limit: u16,
    since: Duration,
    asked: Option<Duration>,
}

impl PendingRequests {
    /// Returns whether requests wait for an answer. Read reports have none.
    pub(super) fn asks(&self) -> bool {
        !(self.questions.is_empty() && self.group_questions.is_empty() && self.pulls.is_empty())
    }

    fn is_empty(&self) -> bool {
        !self.asks() && self.reads.is_empty()
    }
}

impl Session {
    /// Reports that the user has read a conversation up to and including `seq`.
    pub fn read(
        &mut self,
        conv: Conversation,
        seq: Seq,
        now: Duration,
        out: &mut Vec<Output>,
    ) -> Result<(), Refusal> {
        let max = self.limits.asks_max;
        let reads = &mut self.pending().reads;
        if reads.len() >= max && !reads.contains_key(&conv) {
            return Err(Refusal::Overloaded);
        }
        let read = reads.entry(conv.clone()).or_insert((seq, now));
        *read = (read.0.max(seq), now);
        if self.stage == Stage::Attached {
            self.ask(ShardRequest::Read { conv, seq }, out);
        }
        Ok(())
    }

    /// Requests earlier entries, from the one after `after` on. Answered by `Pulled`.
    pub fn pull(
        &mut self,
        request: RequestRef,
        after: Number,
        limit: u16,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        let max = self.limits.asks_max;
        let pulls = &mut self.pending().pulls;
        if pulls.len() >= max {
            out.push(Output::Pulled { request, result: Err(Refusal::Overloaded) });
            return;
        }
        pulls.push_back(Pull { request, after, limit, since: now, asked: None });
        self.ask_pull(now, out);
    }

    /// Sends a question to the user's own mailbox. Answered by `Answered`.
    pub fn question(
        &mut self,
        request: RequestRef,
        question: Question,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        let max = self.limits.asks_max;
        let questions = &mut self.pending().questions;
        if questions.len() >= max {
            out.push(Output::Answered { request, answer: Err(Refusal::Overloaded) });
            return;
        }
        questions.insert(request, (question.clone(), now));
        if matches!(self.stage, Stage::Attached | Stage::DeviceRefused) {
            self.ask(ShardRequest::Question { request: request.0, question }, out);
        }
    }

    /// Sends a question to a group's mailbox, and repeats it until it is answered by `Answered`.
    /// Every question of this kind can safely be repeated.
    pub fn question_group(
        &mut self,
        request: RequestRef,
        group: &GroupId,
        question: Question,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        let (max, again) = (self.limits.asks_max, now + self.limits.answer);
        let pending = &mut self.pending().group_questions;
        if pending.len() >= max {
            out.push(Output::Answered { request, answer: Err(Refusal::Overloaded) });
            return;
        }
        let owner = UserId::of_group(group);
        // Commands without a cost take the same way, so that they overtake no other command.
        let (owner, question, next) = match &question {
            Question::Group { by, call } => {
                (by.clone(), GroupClaim::question(group, call), Some((owner, question)))
            }
            _ => (owner, question, None),
        };
        out.push(self.group_request(request, &owner, &question));
        let asked = GroupQuestion { owner, question, next, since: now, again };
        self.pending().group_questions.insert(request, asked);
    }

    fn group_request(&self, request: RequestRef, owner: &UserId, question: &Question) -> Output {
        let ask = ShardRequest::Question { request: request.0, question: question.clone() };
        let (shard, user) = (shard_of(owner, self.shards), owner.clone());
        Output::LeaderRequest(LeaderRequest { shard, user, session: self.id, ask })
    }

    /// Schedules the repetition of questions to this shard's groups at `at`, after its leader was
    /// lost or replaced.
    pub(super) fn repeat_group_questions_at(&mut self, shard: ShardId, at: Duration) {
        let shards = self.shards;
        let pending =
            self.pending.iter_mut().flat_map(|pending| pending.group_questions.values_mut());
        for asked in pending.filter(|asked| shard_of(&asked.owner, shards) == shard) {
            asked.again = asked.again.min(at);
        }
    }

    fn tick_group_questions(&mut self, now: Duration, out: &mut Vec<Output>) {
        let Some(mut pending) = self.pending.take() else {
            return;
        };
        let (leader_wait, answer) = (self.limits.leader_wait, self.limits.answer);
        pending.group_questions.retain(|request, asked| {
            let late = now.saturating_sub(asked.since) >= leader_wait;
            if late {
                let answer = Err(Refusal::Unavailable);
                out.push(Output::Answered { request: *request, answer });
            } else if now >= asked.again {
                asked.again = now + answer;
                out.push(self.group_request(*request, &asked.owner, &asked.question));
            }
            !late
        });
        self.pending = Some(pending);
    }

    /// Repeats the requests that the previous leader may not have received.
    pub(super) fn repeat(&mut self, now: Duration, out: &mut Vec<Output>) {
        if self.generation > 1 {
            self.acknowledge(out);
        }
        if let Some(streams) = &mut self.streams {
            streams.cids().ask_again();
        }
        let Some(mut pending) = self.pending.take() else {
            return;
        };
        for (conv, (seq, since)) in &mut pending.reads {
            *since = now;
            self.ask(ShardRequest::Read { conv: conv.clone(), seq: *seq }, out);
        }
        for (request, (question, _)) in &pending.questions {
            self.ask(
                ShardRequest::Question { request: request.0, question: question.clone() },
                out,
            );
        }
        if let Some(pull) = pending.pulls.front_mut() {
            pull.asked = None;
        }
        self.pending = Some(pending);
        self.ask_pull(now, out);
    }

    pub(super) fn pulled(
        &mut self,
        generation: u32,
        mut entries: Vec<Entry>,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        if self.stage != Stage::Attached || generation != self.generation {
            return;
        }
        let Some(pending) = &mut self.pending else {
            return;
        };
        let Some(pull) = pending.pulls.front() else {
            return;
        };
        // Entries outside the requested range are a duplicate reply to an earlier pull.
        let wanted = pull.after.0 + 1..=pull.after.0.saturating_add(u64::from(pull.limit));
        let is_stale = entries.first().is_some_and(|entry| !wanted.contains(&entry.n.0));
        if pull.asked.is_none() || is_stale {
            return;
        }
        let request = pull.request;
        // Entries that were not pushed yet arrive separately, within the window.
        entries.retain(|entry| entry.n <= self.sent && wanted.contains(&entry.n.0));
        pending.pulls.pop_front();
        out.push(Output::Pulled { request, result: Ok(entries) });
        self.ask_pull(now, out);
        self.drop_pending_if_empty();
    }

    pub(super) fn answered(
        &mut self,
        request: RequestRef,
        answer: Result<Answer, Refusal>,
        out: &mut Vec<Output>,
    ) {
        let Some(pending) = &mut self.pending else {
            return;
        };
        if let Some(asked) = pending.group_questions.get_mut(&request)
            && matches!(answer, Ok(Answer::Reserved(_)))
        {
            // A repeated reservation has two answers.
            if let Some((owner, question)) = asked.next.take() {
                (asked.owner, asked.question) = (owner.clone(), question.clone());
                out.push(self.group_request(request, &owner, &question));
            }
            return;
        }
        let own = pending.questions.remove(&request).is_some();
        if own || pending.group_questions.remove(&request).is_some() {
            out.push(Output::Answered { request, answer });
            self.drop_pending_if_empty();
        }
    }

    fn ask_pull(&mut self, now: Duration, out: &mut Vec<Output>) {
        if self.stage != Stage::Attached {
            return;
        }
        let generation = self.generation;
        let Some(pull) = self.pending.as_mut().and_then(|w| w.pulls.front_mut()) else {
            return;
        };
        if pull.asked.is_none() {
            pull.asked = Some(now);
            let ask = ShardRequest::Pull { generation, after: pull.after, limit: pull.limit };
            self.ask(ask, out);
        }
    }

    pub(super) fn tick_pending(&mut self, now: Duration, out: &mut Vec<Output>) {
        let Some(pending) = &mut self.pending else {
            return;
        };
        let (leader_wait, answer) = (self.limits.leader_wait, self.limits.answer);
        let late = |since: Duration| now.saturating_sub(since) >= leader_wait;
        // The client does not repeat a read report, so it must outlast any wait for a leader.
        pending.reads.retain(|_, (_, since)| self.stage != Stage::Attached || !late(*since));
        pending.questions.retain(|request, (_, since)| {
            if late(*since) {
                let answer = Err(Refusal::Unavailable);
                out.push(Output::Answered { request: *request, answer });
            }
            !late(*since)
        });
        while pending.pulls.front().is_some_and(|pull| late(pull.since)) {
            let Some(pull) = pending.pulls.pop_front() else {
                break;
            };
            let result = Err(Refusal::Unavailable);
            out.push(Output::Pulled { request: pull.request, result });
        }
        if let Some(pull) = pending.pulls.front_mut() {
            pull.asked = pull.asked.filter(|asked| now.saturating_sub(*asked) < answer);
        }
        self.ask_pull(now, out);
        self.tick_group_questions(now, out);
        self.drop_pending_if_empty();
    }

    /// Asks the user's mailbox about `cid`s, if sends wait for the answer and no question is open.
    pub(super) fn ask_cids(&mut self, now: Duration, out: &mut Vec<Output>) {
        if self.stage != Stage::Attached {
            return;
        }
        let Some(streams) = &mut self.streams else {
            return;
        };
        if let Some((request, question)) = streams.cids().question(now, self.limits.answer) {
            self.ask(ShardRequest::Question { request, question }, out);
        }
    }

    pub(super) fn cids_answered(
        &mut self,
        request: u32,
        answer: Result<Answer, Refusal>,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        if let Some(reserved) = answer.ok().and_then(Answer::into_reserved) {
            self.with_streams(now, |streams, context| {
                streams.cids_answered(context, request, reserved, out);
            });
        }
    }

    fn pending(&mut self) -> &mut PendingRequests {
        self.pending.get_or_insert_default()
    }

    /// Releases the memory of an idle session.
    fn drop_pending_if_empty(&mut self) {
        if self.pending.as_ref().is_some_and(|pending| pending.is_empty()) {
            self.pending = None;
        }
    }
}
