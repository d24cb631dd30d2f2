//! Control actor: answers the calls of other nodes, which arrive through `ractor_cluster`.
//!
//! Owns      nothing. Tickets are in the shared state, and reports go to the link of their sender.
//! Promises  each call has a deadline, because the library would wait for a frozen node for ever.
//! Never     waits for a shard worker. So a busy node answers in time.
//! Fails by  ending all sessions. The next ones announce the new actor.
//!
//! The names of the calls and the order of their fields are on the wire. A changed call needs a new
//! name.

use std::sync::Arc;
use std::time::Duration;

use ractor::rpc::CallResult;
use ractor::{Actor, ActorProcessingErr, ActorRef, RpcReplyPort};
use ractor_cluster::RactorClusterMessage;

use super::peer_session::Position;
use super::shared_state::SharedState;
use super::tickets::Ticket;
use crate::ids::{BootId, NodeId};

/// Call from another node.
#[derive(RactorClusterMessage)]
pub(super) enum Msg {
    /// Issues the ticket for a bulk connection of the calling process.
    #[rpc]
    IssueTicket { node: u16, boot: u64, reply: RpcReplyPort<u128> },
    /// Reports settings, cluster map, incarnations, leadership or a drain. The frame gives the report
    /// a version and a checksum. The reply tells whether the frame is valid.
    #[rpc]
    Report { ticket: u128, sequence: u64, frame: Vec<u8>, reply: RpcReplyPort<bool> },
}

/// Control actor of this node.
pub(super) struct Control;

impl Actor for Control {
    type Msg = Msg;
    type State = Arc<SharedState>;
    type Arguments = Arc<SharedState>;

    async fn pre_start(
        &self,
        _myself: ActorRef<Msg>,
        shared: Arc<SharedState>,
    ) -> Result<Arc<SharedState>, ActorProcessingErr> {
        Ok(shared)
    }

    async fn handle(
        &self,
        _myself: ActorRef<Msg>,
        message: Msg,
        shared: &mut Arc<SharedState>,
    ) -> Result<(), ActorProcessingErr> {
        match message {
            Msg::IssueTicket { node, boot, reply } => {
                let ticket = shared.tickets().issue(NodeId(node), BootId(boot), shared.now());
                let _too_late = reply.send(ticket.0);
            }
            Msg::Report { ticket, sequence, frame, reply } => {
                let position = Position { ticket: Ticket(ticket), sequence };
                let _too_late = reply.send(shared.receive(frame.into(), Some(position)));
            }
        }
        Ok(())
    }
}

/// Reason why a call has failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum CallError {
    #[error("the peer has not answered a call")]
    Unanswered,
    #[error("the peer has rejected a report")]
    Rejected,
}

/// Control actor of another node. Hides the remote actor, whose stop would crash its session.
#[derive(Clone)]
pub(super) struct RemoteControl {
    actor: ActorRef<Msg>,
    deadline: Duration,
}

impl RemoteControl {
    pub(super) const fn new(actor: ActorRef<Msg>, deadline: Duration) -> Self {
        Self { actor, deadline }
    }

    /// Requests the ticket for a bulk connection of this process.
    pub(super) async fn ticket(&self, me: NodeId, boot: BootId) -> Result<Ticket, CallError> {
        self.call(|reply| Msg::IssueTicket { node: me.0, boot: boot.0, reply }).await.map(Ticket)
    }

    /// Delivers a report.
    pub(super) async fn report(&self, position: Position, frame: Vec<u8>) -> Result<(), CallError> {
        let Position { ticket: Ticket(ticket), sequence } = position;
        let is_valid = self.call(|reply| Msg::Report { ticket, sequence, frame, reply }).await?;
        if is_valid { Ok(()) } else { Err(CallError::Rejected) }
    }

    async fn call<T: Send + 'static>(
        &self,
        message: impl FnOnce(RpcReplyPort<T>) -> Msg,
    ) -> Result<T, CallError> {
        match self.actor.call(message, Some(self.deadline)).await {
            Ok(CallResult::Success(answer)) => Ok(answer),
            // The library also reports some timeouts as a dropped reply port.
            Ok(CallResult::Timeout | CallResult::SenderError) | Err(_) => {
                Err(CallError::Unanswered)
            }
        }
    }
}

/// Returns the name under which other nodes find the control actor of this boot id.
pub(super) fn name(boot: BootId) -> String {
    format!("control-{:016x}", boot.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Keeps each call without an answer.
    struct Frozen;

    impl Actor for Frozen {
        type Msg = Msg;
        type State = Vec<Msg>;
        type Arguments = ();

        async fn pre_start(
            &self,
            _: ActorRef<Msg>,
            (): (),
        ) -> Result<Vec<Msg>, ActorProcessingErr> {
            Ok(Vec::new())
        }

        async fn handle(
            &self,
            _: ActorRef<Msg>,
            call: Msg,
            calls: &mut Vec<Msg>,
        ) -> Result<(), ActorProcessingErr> {
            calls.push(call);
            Ok(())
        }
    }

    #[tokio::test]
    async fn calls_to_a_frozen_node_end() {
        let (actor, _) = Actor::spawn(None, Frozen, ()).await.unwrap();
        let control = RemoteControl::new(actor, Duration::from_millis(1));
        assert_eq!(control.ticket(NodeId(1), BootId(1)).await.err(), Some(CallError::Unanswered));
        let position = Position { ticket: Ticket(1), sequence: 1 };
        assert_eq!(control.report(position, Vec::new()).await, Err(CallError::Unanswered));
    }
}
