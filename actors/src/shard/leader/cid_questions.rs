//! Questions before a send: tells a session whether a `cid` is free, and reserves id and storage.

use super::load_queue::needed_read;
use super::questions::Asked;
use super::{Output, ShardLeader};
use crate::ids::UserId;
use crate::mailbox::cids::{Cids, LISTED_MAX};
use crate::mailbox::rules::Mailbox;
use crate::message::CidUse;
use crate::packet::{Answer, Cost, MessageClaim, Requester, Reserved, Verdict};
use crate::shard::state::State;

/// Maximum number of undecided questions. A session without an answer asks again.
const UNDECIDED_MAX: usize = 1_000;
/// Maximum number of undecided questions of one user.
const UNDECIDED_OF_USER_MAX: usize = 64;

/// Question whether client ids (`cid`) are in use.
struct CidQuestion {
    user: UserId,
    requester: Requester,
    uses: Vec<CidUse>,
    /// Claim of each message. `None` if the question reserves no storage.
    claims: Option<Vec<MessageClaim>>,
    /// Whether the answer also lists all ids in use.
    all: bool,
}

/// Questions about client ids that wait for the result of another message.
#[derive(Default)]
pub(super) struct CidQuestions {
    undecided: Vec<CidQuestion>,
}

impl CidQuestions {
    /// Keeps a question. It replaces an earlier one of its session.
    fn keep(&mut self, question: CidQuestion) {
        self.undecided.retain(|other| other.requester.session != question.requester.session);
        let of_user = self.undecided.iter().filter(|other| other.user == question.user).count();
        if self.undecided.len() < UNDECIDED_MAX && of_user < UNDECIDED_OF_USER_MAX {
            self.undecided.push(question);
        }
    }
}

impl Asked<'_> {
    /// Answers a question about client ids, or keeps it while it is undecided.
    pub(super) fn check_cids(
        &mut self,
        uses: Vec<CidUse>,
        claims: Option<Vec<MessageClaim>>,
        all: bool,
    ) {
        let (user, requester) = (self.user.clone(), self.requester);
        let asked = CidQuestion { user, requester, uses, claims, all };
        if !self.leader.decide_cids(self.replica.state(), &asked, self.out) {
            self.leader.cid_questions.keep(asked);
        }
    }
}

impl ShardLeader {
    /// Tries the undecided questions again.
    pub(super) fn retry_cids(&mut self, state: &State, out: &mut Vec<Output>) {
        for question in std::mem::take(&mut self.cid_questions.undecided) {
            // The mailbox may have been evicted since the question arrived.
            let runs = |mailbox: &Mailbox| mailbox.runs_for_cids(&question.uses, question.all);
            if let Some(read) = needed_read(state, &question.user, runs) {
                out.push(read);
            } else if self.decide_cids(state, &question, out) {
                continue;
            }
            self.cid_questions.undecided.push(question);
        }
    }

    /// Answers a question, unless the use of an id is undecided or the first message must wait.
    /// Returns whether it did.
    fn decide_cids(&mut self, state: &State, asked: &CidQuestion, out: &mut Vec<Output>) -> bool {
        let CidQuestion { ref user, requester, ref uses, ref claims, all } = *asked;
        let (session, now) = (requester.session, state.now());
        if self.cid_leases.holds_up(user, session, out) {
            return false;
        }
        let none = Cids::default();
        let cids = state.mailbox(user).map_or(&none, Mailbox::cids);
        let pending: Vec<CidUse> = self.pending_cids.of(user).collect();
        let clash = |cid: CidUse| cids.clash(cid, now) || pending.iter().any(|it| it.clashes(cid));
        let taken: Vec<bool> = uses.iter().map(|cid| clash(*cid)).collect();
        let mut free = uses.iter().zip(&taken).filter(|(_, taken)| !**taken);
        if free.any(|(cid, _)| self.pending_cids.is_open(user, session, *cid)) {
            return false;
        }
        let mut allowance = self.allowance(state, user);
        let decide = |(at, &cid): (usize, &CidUse)| match claims {
            _ if taken[at] => Some(Verdict::CidTaken),
            // A retry of a stored message needs no storage.
            Some(claims) if !cids.is_stored(cid, now) && !pending.contains(&cid) => {
                allowance.message(claims[at])
            }
            _ => Some(Verdict::Granted),
        };
        let verdicts: Vec<Verdict> = uses.iter().enumerate().map_while(decide).collect();
        if verdicts.is_empty() && !uses.is_empty() {
            return false;
        }
        let credit = if verdicts.len() < uses.len() { Cost::default() } else { allowance.credit() };
        let mut all = if all { cids.short(LISTED_MAX) } else { None };
        if let Some(all) = &mut all {
            all.extend(pending.iter().map(|pending| pending.short()));
        }
        for (cid, _) in uses.iter().zip(&verdicts).filter(|(_, it)| **it == Verdict::Granted) {
            out.push(Output::Used(user.clone(), session, cid.short()));
            self.pending_cids.reserve(user.clone(), session, *cid);
        }
        let answer = match claims {
            Some(_) => Answer::Reserved(Box::new(Reserved { verdicts, all, credit })),
            None => Answer::Cids { taken, all },
        };
        out.push(Output::answer(requester, Ok(answer)));
        out.push(Output::OfferLease(user.clone(), session));
        true
    }
}
