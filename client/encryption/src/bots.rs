//! Bots: calls for programs that send and receive without a person.

use std::time::Duration;

use rookery_client_core::protocol::{Accepted, Fault, Letter, conversation_id};
use serde_json::{Map, Value};

use super::Encryption;

/// Kind of the answer to the proof in an invitation.
const INVITED: &str = ".invited";
/// Time between checks whether the due tasks have begun.
const TASK_POLL: Duration = Duration::from_millis(5);

impl Encryption {
    /// Adapts the encryption to a program without a person. Call it directly after the start.
    ///
    /// The device sends no clear text, and writes no messages to a backup. It keeps only its newest 500
    /// messages for devices that cannot read them, so each message costs the same time. A contact has
    /// `new_keys` until [`Encryption::accept_keys`], also if a node serves the former keys again.
    pub fn run_unattended(&self) {
        self.0.lock().run_unattended();
    }

    /// Encrypts a message with further fields of its content, such as `buttons`, and passes it to the
    /// client. The returned future has the cluster's answer.
    ///
    /// A caller with a queue can so stop at the first message that cannot be encrypted.
    ///
    /// # Errors
    /// As for [`Encryption::send`].
    pub async fn submit(
        &self,
        letter: Letter,
        fields: &Map<String, Value>,
    ) -> Result<impl Future<Output = Result<Accepted, Fault>> + use<>, Fault> {
        let turn = self.0.turns.next(&conversation_id(&letter.to));
        let (ticket, state) = (self.0.submit(turn, letter, fields).await?, self.0.clone());
        Ok(async move { state.answer_to(ticket).await })
    }

    /// Compares an inviter's keys with the proof in the link, and answers the proof. Both users then
    /// count as compared. Returns false if the keys differ.
    ///
    /// # Errors
    /// As for [`Encryption::send`].
    pub async fn answer_proof(&self, inviter: &str, proof: &str) -> Result<bool, Fault> {
        self.0.wait_until_registered().await;
        self.0.load_chain(inviter).await?;
        let Some(answer) = self.0.change(|rules| rules.answer_proof(inviter, proof))? else {
            return Ok(false);
        };
        self.send(self.0.client.letter(&format!("u:{inviter}"), INVITED, &answer)).await?;
        Ok(true)
    }

    /// Waits until this device has answered the due requests of others for its messages. Call it
    /// before a short-lived program ends, with a timeout.
    pub async fn finish_answers(&self) {
        self.0.wait_until_registered().await;
        let next_task_at = || self.0.lock().rules().next_task_at();
        while next_task_at().is_some_and(|due| due <= self.0.now()) {
            self.0.work.notify_one();
            tokio::time::sleep(TASK_POLL).await;
        }
        drop(self.0.tasks.write().await);
    }
}
