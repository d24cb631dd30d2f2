//! Client message ids: holds back sends whose `cid` may already stand for another message.
//!
//! The first send of a session asks the user's mailbox which ids are in use. The session learns
//! later ids from the log entries that it forwards. Nearly every send therefore leaves at once.
//! Only a send with a doubtful id waits for the mailbox's answer. While the user has other
//! sessions, each id is doubtful, unless this session has the lease (`shard/leader/cid_leases.rs`).
//!
//! The same question reserves storage. Its answer has a credit for further sends, and a send beyond
//! that credit waits, too.

use std::collections::VecDeque;
use std::time::Duration;

use super::RequestRef;
use crate::message::{CidUse, Send};
use crate::packet::{CID_LEASE, Cost, MessageClaim, Question, Verdict};

/// Maximum number of ids kept (64 KiB). If the user has more, the mailbox is asked about each send.
const KNOWN_MAX: usize = 16_384;
/// Bit that is set in the numbers of the session's own questions, and clear in those of the client.
const OWN: u32 = 1 << 31;

#[derive(Debug, Default)]
pub(super) struct Cids {
    /// Latest uses of ids on this socket, newest last.
    recent: VecDeque<CidUse>,
    known: KnownCids,
    /// Sends waiting for the mailbox's answer about their ids, oldest first.
    waiting: VecDeque<HeldSend>,
    asked: Option<OpenQuestion>,
    questions: u32,
    /// Cost of the sends that may leave without a question.
    credit: Cost,
    /// Generation of the attachment that has a lease, and the end of the lease.
    lease: Option<(u32, Duration)>,
}

/// Ids known to be in use, as short forms (32-bit hashes).
#[derive(Debug, Default)]
enum KnownCids {
    /// No answer from the mailbox yet.
    #[default]
    Nothing,
    /// All ids in use, and perhaps a few others, sorted.
    All(Vec<u32>),
    /// More ids than `KNOWN_MAX`.
    TooMany,
}

/// Send waiting for the mailbox's answer about its id.
#[derive(Debug)]
pub(super) struct HeldSend {
    pub(super) request: RequestRef,
    pub(super) send: Box<Send>,
    pub(super) since: Duration,
    pub(super) cid: CidUse,
}

impl HeldSend {
    pub(super) fn claim(&self) -> MessageClaim {
        MessageClaim::new(self.cid, &self.send)
    }
}

#[derive(Debug)]
struct OpenQuestion {
    request: u32,
    /// Number of waiting sends that the question covers, from the oldest on.
    of: usize,
    at: Duration,
}

/// Returns whether a request number belongs to a question of the session itself.
pub(super) const fn is_own(request: u32) -> bool {
    request & OWN != 0
}

impl Cids {
    /// Returns whether the id was used for a different message on this socket, as far as
    /// remembered.
    pub(super) fn clashes(&self, cid: CidUse) -> bool {
        self.recent.iter().any(|known| known.clashes(cid))
    }

    /// Whether the id may stand for another message. `knows_all_cids` means that the session has
    /// heard of every id in use.
    fn is_doubtful(&self, cid: CidUse, knows_all_cids: bool) -> bool {
        match &self.known {
            KnownCids::All(known) => !knows_all_cids || known.binary_search(&cid.short()).is_ok(),
            KnownCids::Nothing | KnownCids::TooMany => true,
        }
    }

    /// Pays for a send with the credit, unless it needs a question. Returns whether it did.
    pub(super) fn pay(&mut self, claim: MessageClaim, knows_all_cids: bool) -> bool {
        let rest = self.credit.without(claim.cost);
        let rest = rest.filter(|_| !self.is_doubtful(claim.cid, knows_all_cids));
        self.credit = rest.unwrap_or(self.credit);
        rest.is_some()
    }

    /// Takes a lease, with the ids in use that the log does not have yet.
    pub(super) fn lease(&mut self, generation: u32, pending: Vec<u32>, now: Duration) {
        pending.into_iter().for_each(|cid| self.learn(cid));
        self.lease = Some((generation, now + CID_LEASE));
    }

    /// Returns whether no other session can use an id without the knowledge of this one.
    pub(super) fn has_lease(&self, generation: u32, now: Duration) -> bool {
        self.lease.is_some_and(|(of, until)| of == generation && now < until)
    }

    /// Returns whether the session has got a lease, and has not returned it.
    pub(super) const fn owes_lease(&self) -> bool {
        self.lease.is_some()
    }

    pub(super) const fn end_lease(&mut self) {
        self.lease = None;
    }

    /// Replaces the credit.
    pub(super) const fn set_credit(&mut self, credit: Cost) {
        self.credit = credit;
    }

    /// Remembers the use of an id. At most `max` uses are kept.
    pub(super) fn remember(&mut self, cid: CidUse, max: usize) {
        if self.recent.contains(&cid) {
            return;
        }
        if self.recent.len() >= max {
            self.recent.pop_front();
        }
        self.recent.push_back(cid);
    }

    /// Adds an id, in its short form, to those in use.
    pub(super) fn learn(&mut self, cid: u32) {
        if let KnownCids::All(known) = &mut self.known
            && let Err(place) = known.binary_search(&cid)
        {
            if known.len() < KNOWN_MAX {
                known.insert(place, cid);
            } else {
                self.known = KnownCids::TooMany;
            }
        }
    }

    /// Frees the id of a message that was refused permanently.
    pub(super) fn forget(&mut self, cid: CidUse) {
        self.recent.retain(|known| *known != cid);
    }

    /// Returns whether no send waits.
    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Adds a send to the waiting ones.
    pub(super) fn wait(&mut self, held: HeldSend) {
        self.waiting.push_back(held);
    }

    /// Returns the next question for the mailbox. Only one is open at a time. It is repeated after
    /// `patience` without an answer, with the same number, so that a late answer counts.
    pub(super) fn question(
        &mut self,
        now: Duration,
        patience: Duration,
    ) -> Option<(u32, Question)> {
        let asked = self.asked.as_ref().filter(|asked| now.saturating_sub(asked.at) < patience);
        if self.waiting.is_empty() || asked.is_some() {
            return None;
        }
        let (request, of) = if let Some(open) = &self.asked {
            (open.request, open.of)
        } else {
            self.questions += 1;
            (OWN | self.questions, self.waiting.len())
        };
        self.asked = Some(OpenQuestion { request, of, at: now });
        let claims = self.waiting.iter().take(of).map(HeldSend::claim).collect();
        let all = matches!(self.known, KnownCids::Nothing);
        Some((request, Question::Reserve { claims, all }))
    }

    /// Drops the open question, because its leader may be gone, so that it is asked again.
    pub(super) fn ask_again(&mut self) {
        self.asked = None;
    }

    /// Handles an answer. Returns the sends that it covers, each with its verdict.
    pub(super) fn answered(
        &mut self,
        request: u32,
        verdicts: Vec<Verdict>,
        all: Option<Vec<u32>>,
    ) -> Vec<(HeldSend, Verdict)> {
        let Some(asked) = self.asked.take_if(|asked| asked.request == request) else {
            return Vec::new();
        };
        if let KnownCids::Nothing = self.known {
            self.known = match all {
                Some(mut all) if all.len() <= KNOWN_MAX => {
                    all.sort_unstable();
                    KnownCids::All(all)
                }
                _ => KnownCids::TooMany,
            };
        }
        let of = asked.of.min(verdicts.len()).min(self.waiting.len());
        self.waiting.drain(..of).zip(verdicts).collect()
    }

    /// Removes and returns the oldest waiting send if it needs no question and none is open.
    pub(super) fn next(&mut self, knows_all_cids: bool) -> Option<HeldSend> {
        let claim = self.waiting.front()?.claim();
        if self.asked.is_some() || !self.pay(claim, knows_all_cids) {
            return None;
        }
        self.waiting.pop_front()
    }

    /// Returns how long the oldest send has waited.
    pub(super) fn oldest(&self, now: Duration) -> Option<Duration> {
        self.waiting.front().map(|held| now.saturating_sub(held.since))
    }

    /// Removes and returns the waiting sends that match `such`. The mailbox is asked again about
    /// the others.
    pub(super) fn take(&mut self, such: impl FnMut(&HeldSend) -> bool) -> VecDeque<HeldSend> {
        let (taken, left) = std::mem::take(&mut self.waiting).into_iter().partition(such);
        self.waiting = left;
        if !VecDeque::is_empty(&taken) {
            self.asked = None;
        }
        taken
    }

    /// Returns the waiting sends, oldest first.
    pub(super) fn waiting(&self) -> impl Iterator<Item = &HeldSend> {
        self.waiting.iter()
    }
}
