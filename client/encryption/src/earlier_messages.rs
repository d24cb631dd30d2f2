//! Earlier messages: asks other devices for unreadable ones, and answers their requests.

use std::io::{self, Write};
use std::sync::{Arc, Weak};
use std::time::Duration;

use rookery_client_core::media::{Attachment, MediaError};
use rookery_e2ee::{Task, split_answer};
use serde_json::json;
use tokio::sync::watch;

use super::{EncryptionState, Notice};

/// Kind of an answer with messages.
const EARLIER: &str = ".earlier";
/// Longest pause of the task. Events end it earlier.
const PAUSE_MAX: Duration = Duration::from_secs(60 * 60);
/// Time until another attempt to load the privacy settings.
const PRIVACY_AGAIN: Duration = Duration::from_secs(10);
/// Maximum time to send a request or an answer. Its device asks again later.
const SEND_TIMEOUT: Duration = Duration::from_secs(5 * 60);
/// Time without progress after which the transfer of a file ends.
const PATIENCE: Duration = Duration::from_secs(60);
/// Maximum size of an answer in a file, in bytes. A small file can have a very long content.
const ANSWER_MAX: usize = 256 * 1024 * 1024;

enum Step {
    /// Load the blocks, and the strangers among these users.
    LoadPrivacy(Vec<String>),
    Run(Task),
    Wait,
}

/// Carries out the tasks of the rules until the application drops the encryption.
pub(super) async fn keep(shared: Weak<EncryptionState>, mut registered: watch::Receiver<bool>) {
    // Before, the state of the device is unknown.
    if registered.wait_for(|registered| *registered).await.is_err() {
        return;
    }
    while let Some(strong) = shared.upgrade() {
        let running = strong.tasks.clone().read_owned().await;
        let now = strong.now();
        let step = strong.change(|rules| match rules.privacy_need(now) {
            Some(users) => Step::LoadPrivacy(users),
            None => rules.next_task(now).map_or(Step::Wait, Step::Run),
        });
        let next = match step {
            Ok(Step::LoadPrivacy(users)) => {
                let Err(fault) = strong.load_privacy(&users).await else { continue };
                tracing::debug!(%fault, "privacy settings not loaded: requests and answers wait");
                Some(strong.now() + PRIVACY_AGAIN)
            }
            Ok(Step::Run(Task::Load { mid, file })) => {
                strong.load_answer(&mid, &file).await;
                continue;
            }
            Ok(Step::Run(task)) => {
                // A conversation that has to wait delays no other one.
                let sent = tokio::time::timeout(SEND_TIMEOUT, send(strong, task));
                tokio::spawn(async move { drop((sent.await, running)) });
                continue;
            }
            Ok(Step::Wait) => strong.lock().rules().next_task_at(),
            Err(fault) => {
                strong.notify(Notice::Failed(fault.message));
                None
            }
        };
        strong.tell_readable();
        let pause = next.map_or(PAUSE_MAX, |next| next.saturating_sub(strong.now()));
        let work = strong.work.clone();
        drop((strong, running));
        let _ = tokio::time::timeout(pause.min(PAUSE_MAX), work.notified()).await;
    }
}

/// Sends a request, or an answer. Errors are not shown, because the user has not asked for it.
async fn send(shared: Arc<EncryptionState>, task: Task) {
    let (conv, kind, bodies) = match task {
        Task::Send { conv, kind, body } => (conv, kind, vec![body]),
        Task::SendFile { conv, lines } => {
            let media = shared.client.media().with_patience(PATIENCE);
            match media.upload(lines.clone().into_bytes()).finish().await {
                Ok(file) => (conv, EARLIER, vec![json!({"file": file}).to_string()]),
                Err(error) => {
                    tracing::warn!(%error, "earlier messages are sent without a file");
                    (conv, EARLIER, split_answer(&lines))
                }
            }
        }
        Task::Load { .. } => return,
    };
    for body in bodies {
        if let Err(fault) = shared.send(shared.client.letter(&conv, kind, &body)).await {
            tracing::debug!(%fault, conv, kind, "message about earlier messages not sent");
        }
    }
}

impl EncryptionState {
    /// Loads an answer that was too long for a message.
    async fn load_answer(&self, mid: &str, file: &str) {
        let content = match Attachment::parse(file) {
            Ok(file) => {
                let media = self.client.media().with_patience(PATIENCE);
                media.download(&file, BoundedWriter(Vec::new())).finish().await
            }
            Err(error) => Err(error),
        };
        if let Err(error) = &content {
            tracing::warn!(%error, "earlier messages cannot be loaded");
            if matches!(error, MediaError::Unreachable(_) | MediaError::Cancelled) {
                // The rules name the file again later.
                return;
            }
        }
        let lines = content.ok().and_then(|BoundedWriter(bytes)| String::from_utf8(bytes).ok());
        let now = self.now();
        if let Err(fault) = self.erase(|rules| rules.learn_file(mid, lines.as_deref(), now)) {
            self.notify(Notice::Failed(fault.message));
        }
    }

    /// Tells the application about messages that have become readable.
    fn tell_readable(&self) {
        match self.change(|rules| rules.take_readable()) {
            Ok(messages) if !messages.is_empty() => self.notify(Notice::Readable(messages)),
            Ok(_) => {}
            Err(fault) => self.notify(Notice::Failed(fault.message)),
        }
    }
}

/// Writer that fails above [`ANSWER_MAX`].
struct BoundedWriter(Vec<u8>);

impl Write for BoundedWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.0.len() + bytes.len() > ANSWER_MAX {
            return Err(io::Error::other("the answer is too long"));
        }
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
