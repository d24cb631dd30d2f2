//! Challenge responder: answers the open challenge for a name, whichever node has ordered.
//!
//! Every client can ask for the challenge. Waiting connections therefore share one read of the
//! record, and the authority waits for at most two reads.

use std::sync::Arc;
use std::time::Instant;

use actors::clock;
use rustls::ServerConfig;
use tokio::sync::Mutex;

use super::certificate;
use super::store::Store;

/// Responder for one name.
#[derive(Default)]
pub(super) struct Responder(Mutex<LastRead>);

#[derive(Default)]
struct LastRead {
    begun: Option<Instant>,
    answer: Option<Arc<ServerConfig>>,
}

impl Responder {
    /// Returns the settings for a validation. `None` without an open challenge.
    pub(super) async fn answer(&self, store: &Store, name: &str) -> Option<Arc<ServerConfig>> {
        let arrived = clock::monotonic();
        let mut last = self.0.lock().await;
        if last.begun.is_none_or(|begun| begun <= arrived) {
            let begun = Some(clock::monotonic());
            *last = LastRead { begun, answer: read(store, name).await };
        }
        last.answer.clone()
    }
}

async fn read(store: &Store, name: &str) -> Option<Arc<ServerConfig>> {
    let (_, record) = store.read(name).await.ok()?;
    certificate::for_challenge(name, &record.claim?.challenge?)
        .inspect_err(|error| tracing::error!(name, %error, "challenge not answered"))
        .ok()
}
