//! Read-your-writes: a list or page contains everything that its user was told before.
//!
//! The sender of a message gets the reply when the message is in the recipient's mailbox. The copy
//! for the sender's own mailbox follows in an envelope. Reports of read messages are answered at
//! once and stored a moment later, together with others. So a list or page takes three steps:
//!
//! 1. The user's sessions name the accepted messages whose copies have not come back to them. Their
//!    answers come behind all earlier requests (`ShardEvent::Settle`, `ShardRequest::Settled`).
//! 2. The leader waits until it has received these copies.
//! 3. The leader applies what it has received for the user, and answers.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Asked, Output, ShardLeader};
use crate::ids::{Conversation, DeviceId, Seq, UserId};
use crate::mailbox::change::Change;
use crate::mailbox::rules::Mailbox;
use crate::message::{CidUse, Refusal};
use crate::packet::{Answer, Question, Requester, ShardEvent};
use crate::shard::replica::{Origin, Replica};
use crate::shard::state::{Command, State};

/// Interval at which reports that are applied are forgotten.
const FORGET_EVERY: Duration = Duration::from_secs(1);

/// Newest message read, and the device on which it was read.
type Report = (Seq, Option<DeviceId>);

/// Reports of read messages that may not be applied yet, by conversation.
#[derive(Debug, Default)]
pub(super) struct ReadReports {
    newest: BTreeMap<UserId, BTreeMap<Conversation, Report>>,
    forget_due: Duration,
}

impl ReadReports {
    /// Records a report, before it is proposed.
    fn arrived(&mut self, user: &UserId, conv: &Conversation, report: Report) {
        let reports = self.newest.entry(user.clone()).or_default();
        let newest = reports.entry(conv.clone()).or_default();
        if report.0 > newest.0 {
            *newest = report;
        }
    }

    /// Forgets the reports that are applied.
    pub(super) fn tick(&mut self, state: &State, now: Duration) {
        if now >= self.forget_due {
            self.forget_due = now + FORGET_EVERY;
            self.newest.retain(|user, reports| retain_unapplied(state.mailbox(user), reports));
        }
    }

    /// Returns the changes for a user's reports that are not applied.
    fn unapplied(&mut self, state: &State, user: &UserId) -> Vec<Change> {
        let Some(reports) = self.newest.get_mut(user) else { return Vec::new() };
        if !retain_unapplied(state.mailbox(user), reports) {
            self.newest.remove(user);
            return Vec::new();
        }
        let reports = reports.iter();
        let change = |(conv, (seq, device)): (&Conversation, &Report)| {
            Change::read(device.clone(), conv.clone(), *seq).at_level(state.level())
        };
        reports.map(change).collect()
    }
}

/// Removes the reports that are applied. Returns whether others are left.
fn retain_unapplied(
    mailbox: Option<&Mailbox>,
    reports: &mut BTreeMap<Conversation, Report>,
) -> bool {
    reports.retain(|conv, (seq, _)| mailbox.is_some_and(|mailbox| !mailbox.has_read(conv, *seq)));
    !reports.is_empty()
}

/// Maximum wait for a user's sessions and for copies. A session can be slow, or its node can be lost.
const SETTLED_WITHIN: Duration = Duration::from_secs(1);

/// Question that waits for the user's sessions, or for copies of their messages.
struct OwnQuestion {
    user: UserId,
    asker: Requester,
    question: Question,
    /// Number of sessions that have not answered.
    sessions: usize,
    /// Messages whose copies must arrive first.
    copies: Vec<CidUse>,
    until: Duration,
}

/// Questions that wait for sessions or copies, by ticket.
#[derive(Default)]
pub(super) struct OwnQuestions {
    waiting: BTreeMap<u64, OwnQuestion>,
    tickets: u64,
}

/// Lists and pages: first and second step.
impl ShardLeader {
    /// Records the report that a user has read a conversation up to `seq`, before it is proposed.
    pub fn has_read(
        &mut self,
        user: &UserId,
        conv: &Conversation,
        seq: Seq,
        device: Option<DeviceId>,
    ) {
        self.read_reports.arrived(user, conv, (seq, device));
    }

    /// Asks the user's sessions for their accepted messages.
    pub(super) fn settle(
        &mut self,
        user: UserId,
        asker: Requester,
        question: Question,
        out: &mut Vec<Output>,
    ) {
        self.own_questions.tickets += 1;
        let ticket = self.own_questions.tickets;
        out.push(Output::Settle(user.clone(), ticket));
        let (copies, until) = (Vec::new(), Duration::MAX);
        let question = OwnQuestion { user, asker, question, sessions: 0, copies, until };
        self.own_questions.waiting.insert(ticket, question);
    }

    /// Records that this number of sessions was asked.
    pub fn settling(
        &mut self,
        replica: &mut Replica,
        ticket: u64,
        sessions: usize,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        if let Some(question) = self.own_questions.waiting.get_mut(&ticket) {
            (question.sessions, question.until) = (sessions, now + SETTLED_WITHIN);
            self.go_on_with(replica, ticket, out);
        }
    }

    /// Handles the answer of a session.
    pub(super) fn settled(
        &mut self,
        replica: &mut Replica,
        ticket: u64,
        copies: Vec<CidUse>,
        out: &mut Vec<Output>,
    ) {
        if let Some(question) = self.own_questions.waiting.get_mut(&ticket) {
            question.sessions = question.sessions.saturating_sub(1);
            question.copies.extend(copies);
            self.go_on_with(replica, ticket, out);
        }
    }

    /// Handles the arrival of copies.
    pub(super) fn copies_arrived(&mut self, replica: &mut Replica, out: &mut Vec<Output>) {
        let tickets: Vec<u64> = self.own_questions.waiting.keys().copied().collect();
        tickets.into_iter().for_each(|ticket| self.go_on_with(replica, ticket, out));
    }

    /// Answers the questions that have waited too long.
    pub(super) fn settle_overdue(
        &mut self,
        replica: &mut Replica,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        let overdue = self.own_questions.waiting.extract_if(.., |_, asked| now >= asked.until);
        let overdue: Vec<OwnQuestion> = overdue.map(|(_, question)| question).collect();
        for OwnQuestion { user, asker, question, .. } in overdue {
            self.own_question(replica, user, asker, question, out);
        }
    }

    /// Goes on with a question if all sessions have answered and all copies have arrived.
    fn go_on_with(&mut self, replica: &mut Replica, ticket: u64, out: &mut Vec<Output>) {
        let waiting = &self.own_questions.waiting;
        let settled = waiting.get(&ticket).is_some_and(|asked| {
            let mut copies = asked.copies.iter();
            asked.sessions == 0 && copies.all(|cid| self.has_copy(replica, &asked.user, *cid))
        });
        if settled && let Some(asked) = self.own_questions.waiting.remove(&ticket) {
            let OwnQuestion { user, asker, question, .. } = asked;
            self.own_question(replica, user, asker, question, out);
        }
    }

    /// Returns whether the copy of a message that the user has sent has arrived.
    pub(super) fn has_copy(&self, replica: &Replica, user: &UserId, cid: CidUse) -> bool {
        let mailbox = replica.state().mailbox(user);
        mailbox.is_some_and(|mailbox| mailbox.cids().contains(cid))
            || self.pending_cids.of(user).any(|pending| pending.cid == cid.cid)
    }
}

/// Lists and pages: last step.
impl ShardLeader {
    /// Answers a user's question about the own mailbox, after everything that was received for the
    /// user is applied.
    pub(super) fn own_question(
        &mut self,
        replica: &mut Replica,
        user: UserId,
        asker: Requester,
        question: Question,
        out: &mut Vec<Output>,
    ) {
        // A session would attach again, so its questions are answered without this wait.
        let is_list_of_groups = matches!(question, Question::Groups);
        let is_on_disk = replica.state().cold(&user).is_some();
        if is_on_disk || !self.pending_cids.is_complete() && !is_list_of_groups {
            // The asker repeats the question.
            return out.push(Output::Tell(
                asker.session,
                ShardEvent::NotLeader { shard: replica.shard() },
            ));
        }
        let reads = self.read_reports.unapplied(replica.state(), &user);
        if reads.is_empty() && !self.pending_cids.concerns(&user) {
            return self.answer_own(replica, (user, question), asker, out);
        }
        for change in reads {
            let _lost_with_the_question =
                replica.propose(Command::Mailbox(user.clone(), change), Origin::Shard);
        }
        // This change has no effect, and is applied after all others.
        let asked = Asked::Own(asker, Box::new((user.clone(), question)));
        self.propose(replica, user, Change::Expire, asked, out);
        replica.release();
    }

    /// Answers a user's question about the own mailbox from the applied state.
    pub(super) fn answer_own(
        &mut self,
        replica: &Replica,
        (user, question): (UserId, Question),
        Requester { session, request }: Requester,
        out: &mut Vec<Output>,
    ) {
        if !matches!(question, Question::Groups) {
            return self.search(replica, user, Requester { session, request }, question, out);
        }
        let mailbox = replica.state().mailbox(&user);
        let answer = mailbox.map(|mailbox| Answer::Groups(mailbox.groups()));
        let answer = answer.ok_or(Refusal::NotFound);
        out.push(Output::Tell(session, ShardEvent::Answer { request, answer }));
    }
}

#[cfg(test)]
mod tests;
