//! Demand for runs: the rows on disk that a change, an envelope or a request can touch.
//!
//! A shard asks about all commands of a batch before it applies the first. So the answers together
//! must also cover the states between these commands. Too many runs only cost reads.

use crate::features::change::Change;
use crate::features::groups::Watermarks;
use crate::ids::{Cid, MessageId, Number, Seq, UserId};
use crate::mailbox::checkpoint::RowRun;
use crate::mailbox::cids::LISTED_MAX;
use crate::mailbox::dedup_ledger::Ledger;
use crate::mailbox::rules::{Mailbox, Now};
use crate::message::group::Call;
use crate::message::privacy::BlockList;
use crate::message::{CidUse, EntryKind, Send};
use crate::packet::{EnvelopeKind, Question, ShardRequest};

impl Mailbox {
    /// Returns whether runs of the ledger or of the `cid`s are only on disk.
    #[must_use]
    pub fn is_partial(&self) -> bool {
        !self.ledger.rows.is_whole() || !self.cids.rows.is_whole()
    }

    /// Returns all runs that are only on disk.
    #[must_use]
    pub fn runs_on_disk(&self) -> Vec<RowRun> {
        let ledger = of_ledger(self.ledger.rows.runs_within(|_| true));
        [ledger, of_cids(self.cids.rows.runs_within(|()| true))].concat()
    }

    /// Returns the runs to read before a change. `now` is `None` if the batch changes the retention
    /// times.
    #[must_use]
    pub(crate) fn runs_for_change(&self, change: &Change, now: Option<Now>) -> Vec<RowRun> {
        match change {
            Change::Append { send, .. } => self.runs_for_send(send),
            Change::Acknowledge { n, .. } => self.undelivered_runs(*n),
            Change::Erase => self.undelivered_runs(self.log.head()),
            Change::Expire => self.runs_to_expire(now),
            Change::EraseMessage { mid, .. } => self.runs_with_message(*mid),
            Change::Group { call, .. } => match **call {
                Call::Create { .. } | Call::Link(_) => Vec::new(),
                _ => self.unreported_runs(),
            },
            // Features and devices read no rows.
            _ => Vec::new(),
        }
    }

    /// Returns the runs to read before an envelope is applied.
    #[must_use]
    pub(crate) fn runs_for_envelope(&self, what: &EnvelopeKind) -> Vec<RowRun> {
        match what {
            EnvelopeKind::Sent { cid, .. } => self.runs_with_cid(cid),
            EnvelopeKind::Spread {
                what: EntryKind::GroupMessage { from, .. },
                cid: Some(cid),
                ..
            } if *from == self.features.owner => self.runs_with_cid(cid),
            EnvelopeKind::Receipt { by, delivered, read } => {
                self.runs_for_receipt(by, Watermarks { delivered: *delivered, read: *read }, None)
            }
            EnvelopeKind::RestrictedReceipt { by, delivered, read, blocked } => {
                let had = Watermarks { delivered: *delivered, read: *read };
                self.runs_for_receipt(by, had, Some(blocked))
            }
            EnvelopeKind::Left { .. } | EnvelopeKind::Bot { .. } => self.unreported_runs(),
            EnvelopeKind::Spread { .. }
            | EnvelopeKind::Ticks { .. }
            | EnvelopeKind::TicksWithExpired { .. }
            | EnvelopeKind::Expired { .. }
            | EnvelopeKind::ExpiredInGroup { .. }
            | EnvelopeKind::Charge { .. }
            | EnvelopeKind::Erased(_)
            | EnvelopeKind::ErasedSilent(_) => Vec::new(),
        }
    }

    /// Returns the runs to read before the leader handles a request.
    #[must_use]
    pub(crate) fn runs_for_request(&self, request: &ShardRequest) -> Vec<RowRun> {
        match request {
            ShardRequest::Send { send, .. } => self.runs_for_send(send),
            ShardRequest::Settled { copies, .. } => self.runs_for_cids(copies, false),
            ShardRequest::Question { question, .. } => match question {
                Question::Cids { uses, all } => self.runs_for_cids(uses, *all),
                Question::Reserve { claims, all } => {
                    let uses: Vec<CidUse> = claims.iter().map(|claim| claim.cid).collect();
                    self.runs_for_cids(&uses, *all)
                }
                Question::Copied(cid) => self.runs_for_cids(&[*cid], false),
                Question::EraseMessage { mid, .. } => self.runs_with_message(*mid),
                _ => Vec::new(),
            },
            _ => Vec::new(),
        }
    }

    /// Returns the runs to read before these `cid`s are looked up, and before `all` are listed.
    #[must_use]
    pub(crate) fn runs_for_cids(&self, uses: &[CidUse], all: bool) -> Vec<RowRun> {
        let rows = &self.cids.rows;
        if all && self.cids.count() <= LISTED_MAX {
            return of_cids(rows.runs_within(|()| true));
        }
        of_cids(uses.iter().flat_map(|cid| rows.runs_with_key(cid.cid.into())).collect())
    }

    pub(in crate::mailbox) fn runs_for_send(&self, send: &Send) -> Vec<RowRun> {
        of_ledger(self.ledger.rows.runs_with_key(Ledger::key(&send.from, &send.cid)))
    }

    fn runs_for_receipt(
        &self,
        by: &UserId,
        had: Watermarks,
        blocked: Option<&BlockList>,
    ) -> Vec<RowRun> {
        let Some(group) = self.group() else { return Vec::new() };
        if group.blocks().get(by) != blocked {
            return self.unreported_runs();
        }
        let ranges = group.lookups_after_receipt(by, had).into_iter();
        ranges.flat_map(|range| self.runs_with_posts(range)).collect()
    }

    fn runs_with_cid(&self, cid: &Cid) -> Vec<RowRun> {
        of_cids(self.cids.rows.runs_with_key(CidUse::hash_of(cid).into()))
    }

    fn runs_with_message(&self, mid: MessageId) -> Vec<RowRun> {
        of_ledger(self.ledger.rows.runs_within(|run| run.may_contain(mid)))
    }

    fn runs_with_posts(&self, (after, to): (Seq, Seq)) -> Vec<RowRun> {
        of_ledger(self.ledger.runs_between(Number(after.0), Number(to.0)))
    }

    /// Returns the runs with undelivered messages up to entry `n`.
    fn undelivered_runs(&self, n: Number) -> Vec<RowRun> {
        of_ledger(self.ledger.runs_between(self.delivered, n))
    }

    /// Returns the runs with group messages whose senders still wait for a receipt.
    fn unreported_runs(&self) -> Vec<RowRun> {
        self.group().map_or_else(Vec::new, |group| self.runs_with_posts(group.unreported()))
    }

    fn runs_to_expire(&self, now: Option<Now>) -> Vec<RowRun> {
        // Without a retention time, even the rows that this batch adds are old.
        let Some(now) = now.filter(|now| !now.is_over(now.wall, now.policy.expiry)) else {
            return self.runs_on_disk();
        };
        let old = |at| now.is_over(at, now.policy.expiry);
        let ledger = of_ledger(self.ledger.rows.runs_to_expire(old));
        let cids = of_cids(self.cids.rows.runs_to_expire(old));
        [ledger, cids, self.undelivered_runs(self.overdue_by_marks(now))].concat()
    }
}

fn of_ledger(runs: Vec<u64>) -> Vec<RowRun> {
    runs.into_iter().map(RowRun::Ledger).collect()
}

fn of_cids(runs: Vec<u64>) -> Vec<RowRun> {
    runs.into_iter().map(RowRun::Cids).collect()
}
