//! Roles: gives the rules the changes of groups, and the roles that no event has told.

use std::sync::PoisonError;
use std::time::Duration;

use rookery_client_core::protocol::{Change, News, Posters, Role};
use rookery_e2ee::{RoleChange, Rules};
use serde::Deserialize;
use serde_json::Value;

use super::EncryptionState;

/// Applies the event `group` with the number `n`.
pub(super) fn follow(rules: &mut Rules, Change { conv, at, by, news, .. }: &Change, n: u64) {
    rules.delivered(n);
    let change = match news {
        News::Created { .. } => RoleChange::Created(by),
        News::Updated { post: Some(Posters::Admins), .. } => RoleChange::AdminsPost,
        News::Updated { post: Some(Posters::All), .. } => RoleChange::AllPost,
        News::Role { user, role: Role::Admin } => RoleChange::Promoted(user),
        News::Role { user, role: Role::Member } => RoleChange::Demoted(user),
        News::Added { users, .. } => RoleChange::Added(users),
        News::Removed { users } => RoleChange::Removed(users),
        News::Left => RoleChange::Removed(std::slice::from_ref(by)),
        News::Updated { post: None, .. } | News::Other => return,
    };
    rules.follow_roles(conv, change, n, Duration::from_millis(*at));
}

/// Fields of an event `group` that has changed the setting `control`.
#[derive(Deserialize)]
struct ControlChange {
    conv: String,
    at: u64,
    control: Posters,
}

impl EncryptionState {
    /// Applies an event `group` that [`News`] cannot describe.
    pub(super) fn follow_control(&self, d: &Value, n: u64) {
        self.record(|rules| rules.delivered(n));
        let Ok(ControlChange { conv, at, control }) = ControlChange::deserialize(d) else { return };
        self.groups.lock().unwrap_or_else(PoisonError::into_inner).remove(&conv);
        let change = match control {
            Posters::Admins => RoleChange::AdminsControl,
            Posters::All => RoleChange::AllControl,
        };
        self.record(|rules| rules.follow_roles(&conv, change, n, Duration::from_millis(at)));
    }

    /// Asks the nodes for the roles in a group, if the rules lack them.
    pub(super) async fn load_roles(&self, conv: &str) {
        if !self.lock().rules().lacks_roles(conv) {
            return;
        }
        let group = self.group_of(conv).await;
        let learned = group.and_then(|group| self.change(|rules| group.teach(rules, conv)));
        if let Err(fault) = learned {
            tracing::debug!(%fault, conv, "roles not loaded: all members can send all kinds");
        }
    }
}
