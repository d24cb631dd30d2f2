//! User actor: delivers the log of a connected user to their sessions.
//!
//! Two types have this name. [`User`] is the actor, and [`rules::User`] is its state with the rules
//! of delivery. Neither is stored: the account is part of the user's
//! [stored mailbox](crate::mailbox::rules::Mailbox).
//!
//! Owns      the list of attached sessions, and how far each one was sent the log and has
//!           acknowledged it.
//! Promises  a session gets every entry once and in order, at most one window ahead of its
//!           acknowledgements. Of two sessions of one device, the newer one stays.
//! Never     stores entries, changes the log, or blocks: the shard worker passes in new entries and
//!           the pages that it reads. The actor never outlives the leadership for which it was
//!           started (see `mailbox`).
//! Fails by  losing its list of sessions. The shard worker sends them `Closed(Lost)`. They attach
//!           again and continue after the last entry that they were sent.
//!
//! Online presence follows from the same attachments and their `attention` (`presence`). It is a
//! rule of the shard's leader and not of this actor, because unconnected users can be watched, too.
//!
//! Passivation: an actor takes ten times the memory of its state. When a user is idle, the shard
//! worker keeps the state and the actor stops. The next event for the user starts a new actor with
//! that state.

use std::sync::Arc;

use ractor::{Actor, ActorId, ActorProcessingErr, ActorRef};

use crate::ids::UserId;
use crate::supervision::{ActorKind, Running};

pub(crate) mod attention;
pub mod presence;
pub mod rules;

use rules::{Input, Output};

/// Messages to the actor.
#[derive(Debug)]
pub enum Msg {
    /// Input for the rules.
    Input(Box<Input>),
    /// The user is idle: the actor hands its state to the port, which may stop the actor.
    Idle,
    /// Makes the actor fail, to show that a crash loses nothing.
    Crash,
}

impl ractor::Message for Msg {}

/// Interface to the shard worker, which carries out the actor's outputs.
pub trait Port: Send + Sync {
    /// Carries out these outputs, in this order.
    fn carry_out(&self, user: &UserId, outputs: Vec<Output>);

    /// Takes the state of an idle actor. The actor may stop unless it was sent more inputs than
    /// `known` has handled.
    fn idle(&self, actor: ActorId, user: &UserId, known: rules::User);
}

/// User actor: delivers entries to the sessions of one connected user. Its state and its decisions
/// are in [`rules::User`].
#[doc(alias = "UserActor")]
pub struct User;

/// Start arguments of the actor.
pub struct Arguments {
    /// Id of the user.
    pub user: UserId,
    /// State from which the actor continues; a new `rules::User` for a user without sessions.
    pub known: rules::User,
    /// Receiver of the outputs.
    pub port: Arc<dyn Port>,
}

/// State of the actor.
pub struct State {
    user: UserId,
    rules: rules::User,
    port: Arc<dyn Port>,
    _running: Running,
}

impl Actor for User {
    type Msg = Msg;
    type State = State;
    type Arguments = Arguments;

    async fn pre_start(
        &self,
        _: ActorRef<Msg>,
        Arguments { user, known, port }: Arguments,
    ) -> Result<State, ActorProcessingErr> {
        Ok(State { user, rules: known, port, _running: ActorKind::User.started() })
    }

    async fn handle(
        &self,
        myself: ActorRef<Msg>,
        message: Msg,
        state: &mut State,
    ) -> Result<(), ActorProcessingErr> {
        match message {
            Msg::Input(input) => state.input(*input),
            Msg::Idle => state.port.idle(myself.get_id(), &state.user, state.rules.clone()),
            Msg::Crash => panic!("crash on request"),
        }
        Ok(())
    }
}

impl State {
    fn input(&mut self, input: Input) {
        let mut outputs = Vec::new();
        self.rules.handle(input, &mut outputs);
        if !outputs.is_empty() {
            self.port.carry_out(&self.user, outputs);
        }
    }
}
