//! Questions about client ids: tells a session whether a `cid` is free, and reserves it if so.

use super::Output;
use super::load_queue::needed_read;
use super::pending_cids::PendingCids;
use crate::ids::UserId;
use crate::mailbox::cids::{Cids, LISTED_MAX};
use crate::mailbox::rules::Mailbox;
use crate::message::CidUse;
use crate::packet::{Answer, Requester};
use crate::shard::state::State;

/// Maximum number of undecided questions. A session without an answer asks again.
const UNDECIDED_MAX: usize = 1_000;

/// Question whether client ids (`cid`) are in use.
pub(super) struct CidQuestion {
    pub(super) user: UserId,
    pub(super) requester: Requester,
    pub(super) uses: Vec<CidUse>,
    /// Whether the answer also lists all ids in use.
    pub(super) all: bool,
}

/// Questions about client ids that wait for the result of another message.
#[derive(Default)]
pub(super) struct CidQuestions {
    undecided: Vec<CidQuestion>,
}

impl CidQuestions {
    /// Answers a question, or keeps it while the use of one of its ids is undecided.
    pub(super) fn answer(
        &mut self,
        state: &State,
        pending_cids: &mut PendingCids,
        question: CidQuestion,
        out: &mut Vec<Output>,
    ) {
        let CidQuestion { ref user, requester, ref uses, all } = question;
        let (session, now) = (requester.session, state.now());
        let none = Cids::default();
        let cids = state.mailbox(user).map_or(&none, Mailbox::cids);
        let pending: Vec<CidUse> = pending_cids.of(user).collect();
        let clash = |cid: CidUse| cids.clash(cid, now) || pending.iter().any(|it| it.clashes(cid));
        let taken: Vec<bool> = uses.iter().map(|cid| clash(*cid)).collect();
        let free = uses.iter().zip(&taken).filter(|(_, taken)| !**taken).map(|(cid, _)| *cid);
        if free.clone().any(|cid| pending_cids.is_open(user, session, cid)) {
            if self.undecided.len() < UNDECIDED_MAX {
                self.undecided.push(question);
            }
            return;
        }
        let mut all = if all { cids.short(LISTED_MAX) } else { None };
        if let Some(all) = &mut all {
            all.extend(pending.iter().map(|pending| pending.short()));
        }
        for cid in free {
            out.push(Output::Used(user.clone(), session, cid.short()));
            pending_cids.reserve(user.clone(), session, cid);
        }
        out.push(Output::answer(requester, Ok(Answer::Cids { taken, all })));
    }

    /// Tries the undecided questions again.
    pub(super) fn retry(
        &mut self,
        state: &State,
        pending_cids: &mut PendingCids,
        out: &mut Vec<Output>,
    ) {
        for question in std::mem::take(&mut self.undecided) {
            // The mailbox may have been evicted since the question arrived.
            let runs = |mailbox: &Mailbox| mailbox.runs_for_cids(&question.uses, question.all);
            if let Some(read) = needed_read(state, &question.user, runs) {
                out.push(read);
                self.undecided.push(question);
            } else {
                self.answer(state, pending_cids, question, out);
            }
        }
    }
}
