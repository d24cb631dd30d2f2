//! Stand-in for a shard worker, for the tests of its child actors.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use ractor::{Actor, ActorProcessingErr, ActorRef};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use super::actor::Actors;
use super::{Host, Msg};

/// Replaces the worker and forwards its messages to the test.
struct Probe;

impl Actor for Probe {
    type Msg = Msg;
    type State = UnboundedSender<Msg>;
    type Arguments = UnboundedSender<Msg>;

    async fn pre_start(
        &self,
        _: ActorRef<Msg>,
        heard: UnboundedSender<Msg>,
    ) -> Result<Self::State, ActorProcessingErr> {
        Ok(heard)
    }

    async fn handle(
        &self,
        _: ActorRef<Msg>,
        message: Msg,
        heard: &mut Self::State,
    ) -> Result<(), ActorProcessingErr> {
        let _test_has_ended = heard.send(message);
        Ok(())
    }
}

/// Messages that the child actors have sent to their worker.
pub(super) struct WorkerInbox {
    messages: UnboundedReceiver<Msg>,
    actors: Arc<Actors>,
    /// Outputs and messages, in the order in which a worker would handle them.
    arrived: VecDeque<Msg>,
}

impl WorkerInbox {
    /// Starts the supervisors of a worker's child actors.
    pub(super) async fn with_host() -> (Self, Arc<dyn Host>) {
        let (sender, receiver) = unbounded_channel();
        let (worker, _) = Actor::spawn(None, Probe, sender).await.expect("the probe starts");
        let actors = Actors::start(&worker).await.expect("the supervisors start");
        let actors = Arc::new(actors);
        (Self { messages: receiver, actors: Arc::clone(&actors), arrived: VecDeque::new() }, actors)
    }

    pub(super) async fn receive(&mut self) -> Msg {
        const PATIENCE: Duration = Duration::from_secs(30);
        while self.arrived.is_empty() {
            let message = tokio::time::timeout(PATIENCE, self.messages.recv()).await;
            let message = message.expect("the actor sends a message in time");
            self.arrived.extend(self.actors.take_outputs(Vec::new()));
            self.arrived.extend(message.filter(|it| !matches!(it, Msg::Packets(..))));
        }
        self.arrived.pop_front().expect("a message has arrived")
    }
}
