//! Command results: sends the result of each Raft proposal to its requester.

use super::{Asked, Output, ShardLeader};
use crate::ids::ShardId;
use crate::mailbox::change::Outcome;
use crate::mailbox::send_queue;
use crate::packet::{Answer, Requester, ShardEvent, ShardRequest};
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
            Origin::Leader(ticket) => match (self.asked.remove(&ticket), outcome) {
                (Some(Asked::Attach(ask)), Outcome::Refused(refusal)) => {
                    let ShardRequest::Attach { generation, .. } = ask.ask else { return };
                    let tell = ShardEvent::Attached { generation, position: Err(refusal) };
                    out.push(Output::Tell(ask.session, tell));
                }
                (Some(Asked::Attach(ask)), _) => self.finish_attach(replica, ask, out),
                (Some(Asked::Unknown(ask)), outcome) => {
                    out.push(Self::refuse_unknown(ask, &outcome));
                }
                (Some(Asked::Send(session, to, position)), outcome) => {
                    let result = match outcome {
                        Outcome::Accepted(accepted) => Ok(accepted),
                        Outcome::Refused(refusal) => Err(refusal),
                        Outcome::Done => return,
                    };
                    out.push(Output::Tell(session, ShardEvent::Sent { to, position, result }));
                }
                (Some(Asked::Question(session, request)), outcome) => {
                    let answer = match outcome {
                        Outcome::Refused(refusal) => Err(refusal),
                        Outcome::Done | Outcome::Accepted(_) => Ok(Answer::Done),
                    };
                    out.push(Output::Tell(session, ShardEvent::Answer { request, answer }));
                }
                (Some(Asked::Shown(session, request, shown)), outcome) => {
                    let answer = match outcome {
                        Outcome::Refused(refusal) => Err(refusal),
                        Outcome::Done | Outcome::Accepted(_) => Self::of_people(replica, &shown),
                    };
                    out.push(Output::Tell(session, ShardEvent::Answer { request, answer }));
                }
                (Some(Asked::Own(asker, own)), _) => self.answer_own(replica, *own, asker, out),
                (None, _) => {}
            },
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
                let session = match self.asked.remove(&ticket) {
                    Some(Asked::Attach(ask) | Asked::Unknown(ask)) => ask.session,
                    Some(
                        Asked::Question(session, _)
                        | Asked::Send(session, ..)
                        | Asked::Shown(session, ..)
                        | Asked::Own(Requester { session, .. }, _),
                    ) => session,
                    None => return,
                };
                out.push(Output::Tell(session, ShardEvent::NotLeader { shard }));
            }
            Origin::Shard => self.outbox_sender.forget_proposed(),
        }
    }
}
