//! Gaps: messages and invitations that the nodes have deleted before this device got them.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hyper::Method;
use rookery_client_core::protocol::Fault;
use rookery_e2ee::{Incoming, Rules};
use serde::Deserialize;

use super::{Encryption, EncryptionState};

/// Pause after a failure, and without work. A connection ends it earlier.
const PAUSE: Duration = Duration::from_secs(60);
/// Maximum number of pages with the invitations of one conversation.
const PAGES_MAX: usize = 50;
/// Number of invitations that are tried for one MLS group. Any member can send a false one.
const CANDIDATES_MAX: usize = 8;

/// Messages that the nodes have deleted while this device was away.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Gap {
    /// Conversations in which messages, erasures or group changes are missing.
    pub conversations: Vec<String>,
    /// Whether the nodes know all of them. Otherwise messages can be missing in any conversation.
    pub is_complete: bool,
}

/// Answer of `GET /v1/trimmed`.
#[derive(Default, Deserialize)]
struct Trimmed {
    /// Number of the newest deleted event.
    n: u64,
    since: u64,
    conversations: Vec<TrimmedConversation>,
    /// Conversations with deleted erasures or group changes.
    #[serde(default)]
    changes: Vec<TrimmedConversation>,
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

#[derive(Default, Deserialize)]
struct KeptInvitation {
    mid: String,
    from: String,
    at: u64,
    #[serde(default)]
    body: String,
}

/// Unchecked invitations of a conversation by MLS group, the oldest first.
#[derive(Default)]
struct Candidates(BTreeMap<String, VecDeque<KeptInvitation>>);

impl Candidates {
    /// Adds an invitation that is older than all others. A false one can only follow the real one,
    /// which tells the id of the group.
    fn add_older(&mut self, group: String, invitation: KeptInvitation) {
        let candidates = self.0.entry(group).or_default();
        candidates.push_front(invitation);
        candidates.truncate(CANDIDATES_MAX);
    }
}

/// Invitations by conversation. Each is loaded once, because any sender can invent MLS groups.
#[derive(Default)]
pub(super) struct LoadedInvitations(Mutex<BTreeMap<String, Candidates>>);

impl LoadedInvitations {
    pub(super) fn clear(&self) {
        self.lock().clear();
    }

    /// Takes the invitations to an MLS group. `None` if the conversation is not loaded.
    fn take(&self, conv: &str, group: &str) -> Option<VecDeque<KeptInvitation>> {
        Some(self.lock().get_mut(conv)?.0.remove(group).unwrap_or_default())
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Candidates>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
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
        let Trimmed { n, since, conversations, changes } =
            match self.directory.call(Method::GET, &path, None).await {
                Err(fault) if fault.code == "not_found" => Trimmed::default(),
                answer => answer?,
            };
        self.change(|rules| {
            if n > after {
                rules.events_lost();
            }
            rules.gap_reported();
        })?;
        let mut seen = BTreeSet::new();
        let named = conversations.into_iter().chain(changes).map(|it| it.conv);
        let conversations = named.filter(|conv| seen.insert(conv.clone())).collect();
        let gap = Gap { conversations, is_complete: since <= after };
        Ok(Some(gap).filter(|gap| !gap.conversations.is_empty() || !gap.is_complete))
    }

    /// Joins the MLS group of a message, if the nodes have deleted its invitation from the log.
    pub(super) async fn find_invitation(&self, message: &Incoming<'_>) -> Result<(), Fault> {
        let lacks_invitation = || self.lock().rules().lacks_invitation(message);
        let Some(group) = lacks_invitation() else { return Ok(()) };
        let candidates = match self.invitations.take(message.conv, &group) {
            Some(candidates) => candidates,
            None => {
                let mut all = self.load_invitations(message.conv).await?;
                let candidates = all.0.remove(&group).unwrap_or_default();
                self.invitations.lock().insert(message.conv.to_owned(), all);
                candidates
            }
        };
        for KeptInvitation { mid, from, at, body } in &candidates {
            let (kind, at, ttl) = (".mls", Duration::from_millis(*at), None);
            let invitation = Incoming { mid, from, kind, body, at, ttl, ..*message };
            let open = |rules: &mut Rules, it: &Incoming<'_>| rules.open(it, self.now());
            // Any member can send an invalid invitation, so the search continues after one.
            let _ = self.open_with_keys(invitation, open).await?;
            if lacks_invitation().is_none() {
                return Ok(());
            }
        }
        self.change(|rules| rules.searched_invitations(&group, self.now()))
    }

    async fn load_invitations(&self, conv: &str) -> Result<Candidates, Fault> {
        let (mut candidates, mut query) = (Candidates::default(), String::new());
        for _ in 0..PAGES_MAX {
            let path = format!("/v1/conversations/{conv}/invitations?limit=100{query}");
            let page: Page = match self.directory.call(Method::GET, &path, None).await {
                Ok(page) => page,
                // The client has stopped.
                Err(fault) if fault.code == "gone" => return Err(fault),
                Err(fault) => {
                    tracing::debug!(%fault, conv, "kept invitations not loaded");
                    break;
                }
            };
            for invitation in page.messages.into_iter().rev() {
                if let Some(group) = Rules::group_of_invitation(&invitation.body) {
                    candidates.add_older(group, invitation);
                }
            }
            let Some(next) = page.next.filter(|_| page.more) else { break };
            query = format!("&before={next}");
        }
        Ok(candidates)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_invitations_do_not_hide_the_first_one_and_cost_no_further_load() {
        let (loaded, mut candidates) = (LoadedInvitations::default(), Candidates::default());
        for at in (0..100).rev() {
            candidates.add_older("group".to_owned(), KeptInvitation { at, ..Default::default() });
        }
        loaded.lock().insert("g:G".to_owned(), candidates);
        let times: Vec<u64> = loaded.take("g:G", "group").unwrap().iter().map(|it| it.at).collect();
        assert_eq!(times, [0, 1, 2, 3, 4, 5, 6, 7]);
        assert!(loaded.take("g:G", "invented").is_some_and(|it| it.is_empty()));
        assert!(loaded.take("g:H", "group").is_none());
    }
}
