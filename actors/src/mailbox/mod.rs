//! Mailbox actor: orders and proposes the changes of one mailbox on the node that leads its shard.
//!
//! Two types have this name. [`Mailbox`] is the actor, and holds only the send queue.
//! [`rules::Mailbox`] is the stored queue of entries, which each replica of the shard has.
//!
//! Owns      the send queue (`SendQueue`): proposals in flight, and acknowledgements waiting to be
//!           merged. The mailbox's lasting content is part of the shard's replicated state
//!           (`rules`, `log`, `dedup_ledger`, `cids`). Its disk format is in `checkpoint`.
//! Promises  proposes the messages of one session in the order in which they were sent. Answers
//!           each proposal once, or reports that the session's stream is broken.
//! Never     interprets a body, knows whether the user is online, or touches disk or network.
//!           Does not outlive the leadership for which it was started: the shard worker gives the
//!           actors of each term their own port and ignores the ports of earlier terms.
//! Fails by  losing its streams and the acknowledgements that wait to be merged. Sessions then
//!           repeat their unanswered sends, and clients receive recently acknowledged entries
//!           again.
//!
//! The shard worker may also stop this actor on `Idle`. That loses only its streams, which is safe
//! for the same reason (see `send_queue`).
//!
//! # The replicated mailbox
//!
//! [`rules::Mailbox`] holds the lasting content: the queue, and the features as its parts
//! (`features/mod.rs`). These modules have the queue:
//!
//! | subject | modules |
//! |---|---|
//! | entries and their indexes | `log`, `conversation_index`, `time_index` |
//! | limits | [`shares`], `backlog_size` |
//! | repeated messages | `dedup_ledger`, `cids`, `paged_queue` |
//! | delivery and reading | `readers`, `branch`, `receipts` |
//! | entries of groups | `groups` |
//! | invitations that outlast their entries | `kept_invitations` |
//! | deletion | `expiry`, [`erasure`] |
//!
//! `queries` and `history` only read it. `accessors` gives other modules access to the features.

use std::sync::Arc;
use std::time::{Duration, Instant};

use ractor::{Actor, ActorProcessingErr, ActorRef, Message};
use tokio::task::AbortHandle;

use crate::clock;
use crate::ids::UserId;
use crate::supervision::{ActorKind, Running};

mod accessors;
mod backlog_size;
mod bots;
pub(crate) mod branch;
pub mod checkpoint;
pub mod cids;
pub mod conversation_index;
pub mod dedup_ledger;
pub mod erasure;
mod expiry;
pub mod groups;
pub mod history;
mod in_flight;
mod indexed_queue;
mod kept_invitations;
pub mod log;
mod paged_queue;
mod queries;
mod readers;
mod receipts;
pub mod rules;
pub mod send_queue;
pub mod shares;
#[cfg(test)]
mod tests;
mod time_index;

use send_queue::{Input, Output, SendQueue};

pub use crate::features::{
    change, contacts as peer_counters, devices, keys as key_directory, reports,
};

/// Time without input after which the shard worker is told that the actor may stop.
pub const IDLE: Duration = Duration::from_secs(30);

/// Messages to the actor.
#[derive(Debug)]
pub enum Msg {
    /// Inputs for the send queue, in order. Their outputs return together.
    Inputs(Vec<Input>),
    /// The idle timer fired: checks whether `IDLE` has passed without input.
    IdleDue,
    /// Panics on purpose, to show that a crash of this actor loses nothing.
    Crash,
}

impl Message for Msg {}

/// Carries out the outputs of the send queue. The shard worker implements it.
pub trait Port: Send + Sync {
    /// Carries out these outputs in this order.
    fn carry_out(&self, user: &UserId, outputs: Vec<Output>);
}

/// Mailbox actor: holds the send queue of one mailbox. The stored messages are in
/// [`rules::Mailbox`].
///
/// The actor runs on the node that leads the mailbox's shard, and only while the mailbox is in use.
/// Its [`SendQueue`] orders the proposals that change the stored mailbox.
#[doc(alias = "MailboxActor")]
pub struct Mailbox;

/// Start arguments of the actor.
pub struct Arguments {
    /// User or group that owns the mailbox.
    pub owner: UserId,
    /// Last proposal ticket already used for this mailbox. The actor's own tickets start after it,
    /// and no other actor of this mailbox may use them.
    pub tickets: u64,
    /// Receiver of the send queue's outputs.
    pub port: Arc<dyn Port>,
}

/// State of the actor.
pub struct State {
    send_queue: SendQueue,
    port: Arc<dyn Port>,
    started: Instant,
    /// Time of the last input, measured from `started`.
    touched: Duration,
    idle_timer: AbortHandle,
    _running: Running,
}

impl Actor for Mailbox {
    type Msg = Msg;
    type State = State;
    type Arguments = Arguments;

    async fn pre_start(
        &self,
        myself: ActorRef<Msg>,
        arguments: Arguments,
    ) -> Result<State, ActorProcessingErr> {
        Ok(State::start(&myself, ActorKind::Mailbox, arguments))
    }

    async fn handle(
        &self,
        myself: ActorRef<Msg>,
        message: Msg,
        state: &mut State,
    ) -> Result<(), ActorProcessingErr> {
        state.handle(&myself, message);
        Ok(())
    }
}

impl Drop for State {
    fn drop(&mut self) {
        self.idle_timer.abort();
    }
}

/// The actor of a group has this state, too. `M` is the message type of the actor.
impl State {
    pub(crate) fn start<M: Message + From<Msg>>(
        myself: &ActorRef<M>,
        kind: ActorKind,
        arguments: Arguments,
    ) -> Self {
        Self {
            send_queue: SendQueue::numbered_from(arguments.owner, arguments.tickets),
            port: arguments.port,
            started: clock::monotonic(),
            touched: Duration::ZERO,
            idle_timer: myself.send_after(IDLE, || Msg::IdleDue.into()).abort_handle(),
            _running: kind.started(),
        }
    }

    pub(crate) fn handle<M: Message + From<Msg>>(&mut self, myself: &ActorRef<M>, message: Msg) {
        match message {
            Msg::Inputs(inputs) => self.inputs(myself, inputs),
            Msg::IdleDue => self.idle_due(myself),
            Msg::Crash => panic!("crash on request"),
        }
    }

    fn now(&self) -> Duration {
        clock::monotonic().saturating_duration_since(self.started)
    }

    fn inputs<M: Message + From<Msg>>(&mut self, myself: &ActorRef<M>, inputs: Vec<Input>) {
        self.touched = self.now();
        let mut outputs = Vec::with_capacity(inputs.len());
        for input in inputs {
            self.send_queue.handle(self.touched, input, &mut outputs);
        }
        outputs.retain(|output| match output {
            Output::FlushIn(after) => {
                myself.send_after(*after, || Msg::Inputs(vec![Input::FlushDue]).into());
                false
            }
            Output::Propose { .. } | Output::Tell(..) | Output::Idle { .. } => true,
        });
        if !outputs.is_empty() {
            self.port.carry_out(self.send_queue.owner(), outputs);
        }
    }

    /// Handles the idle timer: reports `Idle` after `IDLE` without input, and starts the timer
    /// again for the remaining time. The actor needs only this one timer.
    fn idle_due<M: Message + From<Msg>>(&mut self, myself: &ActorRef<M>) {
        let quiet = self.now().saturating_sub(self.touched);
        let wait = IDLE.checked_sub(quiet).filter(|rest| !rest.is_zero());
        if wait.is_none() && self.send_queue.is_idle() {
            let handled = self.send_queue.handled();
            self.port.carry_out(self.send_queue.owner(), vec![Output::Idle { handled }]);
        }
        self.idle_timer =
            myself.send_after(wait.unwrap_or(IDLE), || Msg::IdleDue.into()).abort_handle();
    }
}
