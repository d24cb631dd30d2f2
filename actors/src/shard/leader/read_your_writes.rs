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
//!
//! `deferred_reads` holds a question during the first two steps. `pending_cids` and
//! `pending_read_reports` know the received changes that are not applied yet.

use std::time::Duration;

use super::pending_replies::PendingReply;
use super::search::SearchRequest;
use super::{Output, ShardLeader};
use crate::ids::{Conversation, DeviceId, Seq, UserId};
use crate::mailbox::change::Change;
use crate::message::Refusal;
use crate::packet::{Answer, Requester};
use crate::shard::replica::{Origin, Replica};
use crate::shard::state::Command;

/// Question of a user to the own mailbox, with its sender.
pub(super) struct MailboxQuestion {
    /// Owner of the mailbox.
    pub(super) user: UserId,
    pub(super) requester: Requester,
    pub(super) read: OwnRead,
}

/// List or page that must contain the earlier writes of its user.
pub(super) enum OwnRead {
    Devices,
    Groups,
    Search(SearchRequest),
}

impl ShardLeader {
    /// Records the report that a user has read a conversation up to `seq`, before it is proposed.
    pub fn has_read(
        &mut self,
        user: &UserId,
        conv: &Conversation,
        seq: Seq,
        device: Option<DeviceId>,
    ) {
        self.read_reports.record(user, conv, seq, device);
    }

    /// Records that this number of sessions was asked.
    pub(crate) fn settling(
        &mut self,
        replica: &mut Replica,
        ticket: u64,
        sessions: usize,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        self.deferred_reads.sessions_asked(ticket, sessions, now);
        self.continue_if_settled(replica, ticket, out);
    }

    /// Continues a question if all sessions have answered and all copies have arrived.
    pub(super) fn continue_if_settled(
        &mut self,
        replica: &mut Replica,
        ticket: u64,
        out: &mut Vec<Output>,
    ) {
        let settled = self.deferred_reads.take_settled(ticket, replica.state(), &self.pending_cids);
        if let Some(asked) = settled {
            self.own_question(replica, asked, out);
        }
    }

    /// Continues the questions that have waited too long.
    pub(super) fn settle_overdue(
        &mut self,
        replica: &mut Replica,
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        for asked in self.deferred_reads.take_overdue(now) {
            self.own_question(replica, asked, out);
        }
    }

    /// Answers a user's question about the own mailbox, after everything that was received for the
    /// user is applied.
    pub(super) fn own_question(
        &mut self,
        replica: &mut Replica,
        asked: MailboxQuestion,
        out: &mut Vec<Output>,
    ) {
        // A session would attach again, so its questions are answered without this wait.
        let is_list_of_groups = matches!(asked.read, OwnRead::Groups);
        let is_on_disk = replica.state().cold(&asked.user).is_some();
        if is_on_disk || !self.pending_cids.is_complete() && !is_list_of_groups {
            // The requester repeats the question.
            return out.push(Output::not_leader(asked.requester.session, replica.shard()));
        }
        let reads = self.read_reports.unapplied(replica.state(), &asked.user);
        if reads.is_empty() && !self.pending_cids.concerns(&asked.user) {
            return self.answer_own(replica, asked, out);
        }
        for change in reads {
            let _lost_with_the_question =
                replica.propose(Command::Mailbox(asked.user.clone(), change), Origin::Shard);
        }
        self.answer_after_pending(replica, asked, out);
    }

    /// Lists the devices of a user, after their piggybacked cursors are applied.
    pub(super) fn list_devices(
        &mut self,
        replica: &mut Replica,
        asked: MailboxQuestion,
        out: &mut Vec<Output>,
    ) {
        if replica.has_piggybacked_cursor(&asked.user) {
            self.answer_after_pending(replica, asked, out);
        } else {
            self.answer_own(replica, asked, out);
        }
    }

    fn answer_after_pending(
        &mut self,
        replica: &mut Replica,
        asked: MailboxQuestion,
        out: &mut Vec<Output>,
    ) {
        let user = asked.user.clone();
        // This change has no effect, and is applied after all others.
        let reply = PendingReply::OwnQuestion(Box::new(asked));
        self.replies.propose_change(replica, user, Change::Expire, reply, out);
        replica.release();
    }

    /// Answers a user's question about the own mailbox from the applied state.
    pub(super) fn answer_own(
        &mut self,
        replica: &Replica,
        asked: MailboxQuestion,
        out: &mut Vec<Output>,
    ) {
        let MailboxQuestion { user, requester, read } = asked;
        match (read, replica.state().mailbox(&user)) {
            (OwnRead::Search(request), _) => self.search(replica, user, requester, request, out),
            (OwnRead::Devices, Some(mailbox)) => {
                let devices = mailbox.devices_seen(replica.state().terms());
                out.push(Output::Devices(user, requester, devices));
            }
            (OwnRead::Groups, Some(mailbox)) => {
                out.push(Output::answer(requester, Ok(Answer::Groups(mailbox.groups()))));
            }
            (_, None) => out.push(Output::refusal(requester, Refusal::NotFound)),
        }
    }
}

#[cfg(test)]
mod tests;
