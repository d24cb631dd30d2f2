//! Pending replies: requests whose proposed commands are not applied yet.

use std::collections::BTreeMap;

use super::Output;
use super::read_your_writes::MailboxQuestion;
use crate::features::request::LaterReply;
use crate::ids::{SessionId, UserId};
use crate::mailbox::change::Change;
use crate::message::CidUse;
use crate::packet::{Answer, LeaderRequest, Requester, StreamPosition};
use crate::shard::replica::{Origin, Replica};
use crate::shard::state::Command;

/// Number of the newest replies among which a resent message looks for its proposal.
const SEARCHED_MAX: usize = 1_024;

/// Reply that a session gets when a command is applied.
pub(super) enum PendingReply {
    /// Result of an attachment, after the device is recorded.
    Attach(LeaderRequest),
    /// Result of an attachment from a lost branch, after the renewal of its mailbox.
    Renewal(LeaderRequest),
    /// Result of a message to a user without a mailbox in the leader's state.
    Send(SessionId, CidUse, UserId, StreamPosition),
    /// Confirmation of a change.
    Confirmation(Requester),
    /// Refusal of a request to a mailbox that does not exist in the leader's state.
    UnknownMailbox(SessionId, Box<Output>),
    /// Answer that is read from the changed mailbox.
    Read(Requester, UserId, LaterReply<Answer>),
    /// Answer to a user's question about the own mailbox, after everything before it is applied.
    OwnQuestion(Box<MailboxQuestion>),
}

impl PendingReply {
    /// Returns the session that waits for the reply.
    pub(super) fn session(&self) -> SessionId {
        match self {
            Self::Attach(request) | Self::Renewal(request) => request.session,
            Self::Send(session, ..) | Self::UnknownMailbox(session, _) => *session,
            Self::Confirmation(requester) | Self::Read(requester, ..) => requester.session,
            Self::OwnQuestion(asked) => asked.requester.session,
        }
    }
}

/// Pending replies, by the ticket in `Origin::Leader`.
#[derive(Default)]
pub(super) struct PendingReplies {
    by_ticket: BTreeMap<u64, PendingReply>,
    last_ticket: u64,
}

impl PendingReplies {
    /// Proposes a change of a mailbox.
    pub(super) fn propose_change(
        &mut self,
        replica: &mut Replica,
        user: UserId,
        change: Change,
        reply: PendingReply,
        out: &mut Vec<Output>,
    ) {
        self.propose(replica, Command::Mailbox(user, change), reply, out);
    }

    /// Proposes a command, and keeps the reply until its outcome is known. If the replica refuses
    /// the command, the session repeats its request.
    pub(super) fn propose(
        &mut self,
        replica: &mut Replica,
        command: Command,
        reply: PendingReply,
        out: &mut Vec<Output>,
    ) {
        self.last_ticket += 1;
        if replica.propose(command, Origin::Leader(self.last_ticket)).is_ok() {
            self.by_ticket.insert(self.last_ticket, reply);
        } else {
            out.push(Output::not_leader(reply.session(), replica.shard()));
        }
    }

    /// Redirects the reply for a proposed message to its new attempt. Returns whether there is one.
    pub(super) fn join(&mut self, session: SessionId, cid: CidUse, new: StreamPosition) -> bool {
        for reply in self.by_ticket.values_mut().rev().take(SEARCHED_MAX) {
            if let PendingReply::Send(of, used, _, position) = reply
                && (*of, *used) == (session, cid)
            {
                *position = new.max(*position);
                return true;
            }
        }
        false
    }

    /// Removes the reply for a command that is applied or lost.
    pub(super) fn take(&mut self, ticket: u64) -> Option<PendingReply> {
        self.by_ticket.remove(&ticket)
    }
}
