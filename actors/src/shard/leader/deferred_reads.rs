//! Deferred reads: users' requests for their own lists and pages, while they wait for the user's
//! sessions and for copies of sent messages (`read_your_writes`).

use std::collections::BTreeMap;
use std::time::Duration;

use super::Output;
use super::pending_cids::PendingCids;
use super::read_your_writes::MailboxQuestion;
use crate::message::CidUse;
use crate::shard::state::State;

/// Maximum wait for a user's sessions and for copies. A session can be slow, or its node can be
/// lost.
pub(super) const SETTLED_WITHIN: Duration = Duration::from_secs(1);

/// Question that waits for the user's sessions, or for copies of their messages.
struct OwnQuestion {
    asked: MailboxQuestion,
    /// Number of sessions that have not answered.
    sessions: usize,
    /// Messages whose copies must arrive first.
    copies: Vec<CidUse>,
    until: Duration,
}

/// Questions that wait for sessions or copies, by ticket.
#[derive(Default)]
pub(super) struct DeferredReads {
    by_ticket: BTreeMap<u64, OwnQuestion>,
    last_ticket: u64,
}

impl DeferredReads {
    /// Adds a question, and asks the user's sessions for their accepted messages.
    pub(super) fn push(&mut self, asked: MailboxQuestion, out: &mut Vec<Output>) {
        self.last_ticket += 1;
        out.push(Output::Settle(asked.user.clone(), self.last_ticket));
        let question = OwnQuestion { asked, sessions: 0, copies: Vec::new(), until: Duration::MAX };
        self.by_ticket.insert(self.last_ticket, question);
    }

    /// Records the number of sessions that were asked, and starts the wait.
    pub(super) fn sessions_asked(&mut self, ticket: u64, sessions: usize, now: Duration) {
        if let Some(question) = self.by_ticket.get_mut(&ticket) {
            (question.sessions, question.until) = (sessions, now + SETTLED_WITHIN);
        }
    }

    /// Records the answer of a session: the messages whose copies must arrive.
    pub(super) fn session_answered(&mut self, ticket: u64, copies: Vec<CidUse>) {
        if let Some(question) = self.by_ticket.get_mut(&ticket) {
            question.sessions = question.sessions.saturating_sub(1);
            question.copies.extend(copies);
        }
    }

    /// Returns the tickets of all questions, oldest first.
    pub(super) fn tickets(&self) -> Vec<u64> {
        self.by_ticket.keys().copied().collect()
    }

    /// Removes and returns a question if all sessions have answered and all copies have arrived.
    pub(super) fn take_settled(
        &mut self,
        ticket: u64,
        state: &State,
        pending_cids: &PendingCids,
    ) -> Option<MailboxQuestion> {
        let OwnQuestion { asked, sessions, copies, .. } = self.by_ticket.get(&ticket)?;
        let has_arrived = |cid: &CidUse| pending_cids.has_copy(state, &asked.user, *cid);
        if *sessions > 0 || !copies.iter().all(has_arrived) {
            return None;
        }
        self.by_ticket.remove(&ticket).map(|question| question.asked)
    }

    /// Removes and returns the questions that have waited too long.
    pub(super) fn take_overdue(&mut self, now: Duration) -> Vec<MailboxQuestion> {
        let overdue = self.by_ticket.extract_if(.., |_, question| now >= question.until);
        overdue.map(|(_, question)| question.asked).collect()
    }
}
