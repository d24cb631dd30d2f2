//! Privacy: loads the blocks and strangers that decide about requests and answers.

use hyper::Method;
use rookery_client_core::{Fault, LastSeen};
use serde::Deserialize;

use super::EncryptionState;

/// Maximum number of users in one call.
const USERS_MAX: usize = 100;

#[derive(Default, Deserialize)]
struct Strangers {
    users: Vec<String>,
    /// Set on a server without message requests, where `users` is empty.
    non_contacts: Option<Vec<String>>,
}

impl EncryptionState {
    /// Tells the rules who is blocked, and which of these users must not see that this one is online.
    pub(super) async fn load_privacy(&self, users: &[String]) -> Result<(), Fault> {
        let (blocked, shown_to) =
            tokio::join!(self.client.blocked(), self.client.last_seen_is_shown_to());
        let blocked = if_supported(blocked)?.unwrap_or_default();
        let is_hidden = if_supported(shown_to)?.is_some_and(|it| it != LastSeen::Everyone);
        let asked = if is_hidden { users } else { &[] };
        let mut strangers = Vec::new();
        for part in asked.chunks(USERS_MAX) {
            let path = format!("/v1/strangers?users={}", part.join(","));
            let found = self.directory.call::<Strangers>(Method::GET, &path, None).await;
            let Strangers { users, non_contacts } = if_supported(found)?.unwrap_or_default();
            strangers.extend(non_contacts.unwrap_or(users));
        }
        self.change(|rules| rules.learn_privacy(users, &blocked, &strangers, self.now()))
    }
}

/// Returns `None` if the node is too old for a request.
fn if_supported<T>(answer: Result<T, Fault>) -> Result<Option<T>, Fault> {
    match answer {
        Err(fault) if ["not_found", "unknown_op"].contains(&fault.code.as_str()) => Ok(None),
        answer => answer.map(Some),
    }
}
