//! Gate: takes the messages of all methods of the client, so that none goes round the encryption.

use std::sync::{Arc, Weak};

use rookery_client_core::protocol::{Accepted, Fault, Letter, conversation_id};
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, oneshot};

use super::backup::HINT;
use super::{EncryptionState, REQUEST};

/// Maximum number of unanswered messages, as in the default outbox.
const WAITING_MAX: usize = 10_000;
/// Kinds that stay clear text between the user's devices, because those without approval read them.
const CLEAR_KINDS: [&str; 3] = [".state", REQUEST, HINT];

#[derive(Debug)]
pub(super) struct Gate {
    /// Without the encryption, the gate refuses all messages.
    state: Weak<EncryptionState>,
    runtime: Handle,
    places: Arc<Semaphore>,
}

impl Gate {
    pub(super) fn new(state: Weak<EncryptionState>) -> Arc<Self> {
        let places = Arc::new(Semaphore::new(WAITING_MAX));
        Arc::new(Self { state, runtime: Handle::current(), places })
    }
}

impl rookery_client_core::Gate for Gate {
    fn pass(&self, letter: Letter, reply: oneshot::Sender<Result<Accepted, Fault>>) {
        let Some(state) = self.state.upgrade() else {
            let why = "the encryption has failed to start, or was dropped: start it again";
            return drop(reply.send(Err(Fault::here("encryption", why, false))));
        };
        // The ticket reports an overloaded client.
        let Ok(place) = self.places.clone().try_acquire_owned() else { return };
        let is_clear = CLEAR_KINDS.contains(&letter.kind.as_str())
            && letter.to == format!("u:{}", state.user());
        if is_clear {
            let ticket = state.client.send_past_gate(letter);
            return drop(self.runtime.spawn(async move { drop(reply.send(ticket.await)) }));
        }
        let turn = state.turns.next(&conversation_id(&letter.to));
        self.runtime.spawn(async move {
            let result = state.send_in(turn, letter).await;
            // The application can open the file of keys again as soon as it has the result.
            drop((state, place));
            drop(reply.send(result));
        });
    }
}
