//! Gaps: messages and invitations that the nodes have deleted before this device got them.

use std::sync::Arc;
use std::time::Duration;

use hyper::Method;
use rookery_client_core::protocol::Fault;
use rookery_e2ee::{Incoming, Rules};
use serde::Deserialize;

use super::{Encryption, EncryptionState};

/// Pause after a failure, and without work. A connection ends it earlier.
const PAUSE: Duration = Duration::from_secs(60);
/// Maximum number of pages in one search for an invitation.
const PAGES_MAX: usize = 64;

/// Messages that the nodes have deleted while this device was away.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Gap {
    /// Conversations in which messages are missing.
    pub conversations: Vec<String>,
    /// Whether the nodes know all of them. Otherwise messages can be missing in any conversation.
    pub is_complete: bool,
}

/// Answer of `GET /v1/trimmed`.
#[derive(Default, Deserialize)]
struct Trimmed {
    since: u64,
    conversations: Vec<TrimmedConversation>,
}

#[derive(Deserialize)]
struct TrimmedConversation {
    conv: String,
}

/// Answer of `GET /v1/conversations/{conv}/invitations`.
#[derive(Deserialize)]
struct Page {
    messages: Vec<KeptInvitation>,
    more: bool,
    next: Option<u64>,
}

#[derive(Deserialize)]
struct KeptInvitation {
    mid: String,
    from: String,
    at: u64,
    #[serde(default)]
    body: String,
}

impl Encryption {
    /// Waits for messages that the nodes have deleted before this device got them. Show the gap in its
    /// conversations. It waits on disk for this call. Nodes of version 0.5 and older report none.
    ///
    /// The future does not keep the encryption alive. `None` after its end.
    pub fn next_gap(&self) -> impl Future<Output = Option<Gap>> + use<> {
        let (shared, skipped) = (Arc::downgrade(&self.0), self.0.skipped.clone());
        async move {
            loop {
                let taken = shared.upgrade()?.take_gap().await;
                match taken {
                    Ok(Some(gap)) => return Some(gap),
                    Ok(None) => {}
                    Err(fault) => {
                        tracing::debug!(%fault, "gap not loaded: another attempt follows")
                    }
                }
                let _ = tokio::time::timeout(PAUSE, skipped.notified()).await;
            }
        }
    }
}

impl EncryptionState {
    async fn take_gap(&self) -> Result<Option<Gap>, Fault> {
        let Some(after) = self.lock().rules().gap_after() else { return Ok(None) };
        let path = format!("/v1/trimmed?after={after}");
        let Trimmed { since, conversations } =
            match self.directory.call(Method::GET, &path, None).await {
                Err(fault) if fault.code == "not_found" => Trimmed::default(),
                answer => answer?,
            };
        self.change(Rules::gap_reported)?;
        let conversations: Vec<String> = conversations.into_iter().map(|it| it.conv).collect();
        let gap = Gap { conversations, is_complete: since <= after };
        Ok(Some(gap).filter(|gap| !gap.conversations.is_empty() || !gap.is_complete))
    }

    /// Joins the MLS group of a message, if the nodes have deleted its invitation from the log.
    pub(super) async fn find_invitation(&self, message: &Incoming<'_>) -> Result<(), Fault> {
        let lacks_invitation = || self.lock().rules().lacks_invitation(message);
        let Some(group) = lacks_invitation() else { return Ok(()) };
        let mut query = String::new();
        for _ in 0..PAGES_MAX {
            let path = format!("/v1/conversations/{}/invitations{query}", message.conv);
            let page: Page = match self.directory.call(Method::GET, &path, None).await {
                Ok(page) => page,
                // The client has stopped.
                Err(fault) if fault.code == "gone" => return Err(fault),
                Err(fault) => {
                    tracing::debug!(%fault, conv = message.conv, "kept invitations not loaded");
                    break;
                }
            };
            for KeptInvitation { mid, from, at, body } in &page.messages {
                if self.lock().rules().is_invitation_to(&group, body) {
                    let (kind, at, ttl) = (".mls", Duration::from_millis(*at), None);
                    let invitation = Incoming { mid, from, kind, body, at, ttl, ..*message };
                    let open = |rules: &mut Rules, it: &Incoming<'_>| rules.open(it, self.now());
                    // Any member can send an invalid invitation, so the search continues after one.
                    let _ = self.open_with_keys(invitation, open).await?;
                }
            }
            if lacks_invitation().is_none() {
                return Ok(());
            }
            let Some(next) = page.next.filter(|_| page.more) else { break };
            query = format!("?before={next}");
        }
        self.change(|rules| rules.searched_invitations(&group, self.now()))
    }
}
