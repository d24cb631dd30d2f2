//! Group actor: the volatile work of one group, on the node that leads the group's shard.
//!
//! Owns      the send queue, like a `mailbox` actor, and the messages that wait while earlier ones
//!           are on their way to the members ([`GroupQueue`]).
//! Promises  proposes the messages of one session in their order. Sessions take turns.
//! Never     knows the members. They are replicated state ([`Group`], in `features/groups`).
//! Fails by  losing both queues. Sessions then repeat their unanswered messages.

mod queue;

use std::sync::Arc;

use ractor::{Actor, ActorProcessingErr, ActorRef};

pub(crate) use queue::turn;
pub use queue::{GroupQueue, HeldMessage, Input, Output};

pub use crate::features::groups::{AccessRules, Blocks, FormerMembers, Group, Roster};
use crate::ids::UserId;
use crate::mailbox;
use crate::supervision::ActorKind;

/// Messages to the actor.
#[derive(Debug)]
pub enum Msg {
    /// Message about the send queue, or about the actor itself.
    Mailbox(mailbox::Msg),
    /// Input for the waiting messages.
    Queue(Input),
}

impl ractor::Message for Msg {}

impl From<mailbox::Msg> for Msg {
    fn from(message: mailbox::Msg) -> Self {
        Self::Mailbox(message)
    }
}

/// Takes the outputs of the group's queue. The shard worker implements it.
pub trait Port: Send + Sync {
    /// Carries out an output.
    fn carry_out(&self, group: &UserId, output: Output);
}

/// Group actor: holds the send queue and the waiting messages of one group. The stored members and
/// roles are in [`Group`].
pub(crate) struct GroupActor;

/// Start arguments of the actor.
pub struct Arguments {
    /// Owner, tickets and port for the send queue.
    pub mailbox: mailbox::Arguments,
    /// Receiver of the outputs of the group's queue.
    pub port: Arc<dyn Port>,
}

/// State of the actor.
pub struct State {
    owner: UserId,
    mailbox: mailbox::State,
    queue: GroupQueue,
    port: Arc<dyn Port>,
}

impl Actor for GroupActor {
    type Msg = Msg;
    type State = State;
    type Arguments = Arguments;

    async fn pre_start(
        &self,
        myself: ActorRef<Msg>,
        Arguments { mailbox, port }: Arguments,
    ) -> Result<State, ActorProcessingErr> {
        let owner = mailbox.owner.clone();
        let mailbox = mailbox::State::start(&myself, ActorKind::Group, mailbox);
        Ok(State { owner, mailbox, queue: GroupQueue::default(), port })
    }

    async fn handle(
        &self,
        myself: ActorRef<Msg>,
        message: Msg,
        state: &mut State,
    ) -> Result<(), ActorProcessingErr> {
        match message {
            Msg::Mailbox(message) => state.mailbox.handle(&myself, message),
            Msg::Queue(input) => state.input(input),
        }
        Ok(())
    }
}

impl State {
    fn input(&mut self, input: Input) {
        if let Some(output) = self.queue.handle(input) {
            self.port.carry_out(&self.owner, output);
        }
    }
}
