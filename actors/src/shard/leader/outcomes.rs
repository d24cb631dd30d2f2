//! Outcomes: sends the result of each Raft proposal to its requester.

use super::pending_replies::PendingReply;
use super::{Output, ShardLeader};
use crate::features::request::Failure;
use crate::ids::ShardId;
use crate::mailbox::change::Outcome;
use crate::mailbox::send_queue;
use crate::packet::{Answer, ShardEvent, ShardRequest};
use crate::shard::replica::{Origin, Replica};

impl ShardLeader {
    /// Replies with the outcome of an applied command.
    pub fn outcome(
        &mut self,
        replica: &Replica,
        origin: Origin,
        outcome: Outcome,
        out: &mut Vec<Output>,
    ) {
        match origin {
            Origin::Mailbox(user, ticket) => {
                out.push(Output::Mailbox(user, send_queue::Input::Outcome { ticket, outcome }));
            }
            Origin::Leader(ticket) => {
                if let Some(reply) = self.replies.take(ticket) {
                    self.reply(replica, reply, outcome, out);
                }
            }
            Origin::Shard => {}
        }
    }

    /// Handles a proposal whose outcome will never be known here, because this replica lost the
    /// leadership.
    pub fn lost(&mut self, shard: ShardId, origin: Origin, out: &mut Vec<Output>) {
        match origin {
            Origin::Mailbox(user, ticket) => {
                out.push(Output::Mailbox(user, send_queue::Input::Lost { ticket }));
            }
            Origin::Leader(ticket) => {
                if let Some(reply) = self.replies.take(ticket) {
                    out.push(Output::not_leader(reply.session(), shard));
                }
            }
            Origin::Shard => self.outbox_sender.forget_proposed(),
        }
    }

    fn reply(
        &mut self,
        replica: &Replica,
        reply: PendingReply,
        outcome: Outcome,
        out: &mut Vec<Output>,
    ) {
        match (reply, outcome) {
            (
                PendingReply::Attach(request) | PendingReply::Renewal(request),
                Outcome::Refused(refusal),
            ) => {
                let ShardRequest::Attach { generation, .. } = request.ask else { return };
                let refused = ShardEvent::Attached { generation, position: Err(refusal) };
                out.push(Output::Tell(request.session, refused));
            }
            (PendingReply::Attach(request), _) => self.finish_attach(replica, request, out),
            (PendingReply::Renewal(request), _) => {
                out.push(Output::Rollback(request.user.clone()));
                self.finish_attach(replica, request, out);
            }
            (PendingReply::UnknownMailbox(_, refusal), Outcome::Refused(_)) => out.push(*refusal),
            // The mailbox was created in the meantime, so the session repeats its request.
            (PendingReply::UnknownMailbox(session, _), _) => {
                out.push(Output::not_leader(session, replica.shard()));
            }
            (PendingReply::Send(session, _, to, position), outcome) => {
                let result = match outcome {
                    Outcome::Accepted(accepted) => Ok(accepted),
                    Outcome::Refused(refusal) => Err(refusal),
                    Outcome::Done => return,
                };
                out.push(Output::Tell(session, ShardEvent::Sent { to, position, result }));
            }
            (
                PendingReply::Confirmation(requester) | PendingReply::Read(requester, ..),
                Outcome::Refused(refusal),
            ) => {
                out.push(Output::refusal(requester, refusal));
            }
            (PendingReply::Confirmation(requester), _) => {
                out.push(Output::answer(requester, Ok(Answer::Done)));
            }
            (PendingReply::Read(requester, user, read), _) => {
                let answer = read(&replica.state().view(&user)).map_err(Failure::refusal);
                out.push(Output::answer(requester, answer));
            }
            (PendingReply::OwnQuestion(asked), _) => self.answer_own(replica, *asked, out),
        }
    }
}
