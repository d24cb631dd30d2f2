//! Presence guard: decides when an answer may leave, because it shows that this user is online.
//!
//! Never     answers a blocked user.
//! Promises  that a stranger to whom the user is hidden gets the messages of a group only just after
//!           the user has written there, which shows the same.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::earlier_answers::Request;
use super::earlier_messages::AnswerMessage;
use super::{Kept, Rules};

/// Time after an own message in which answers may follow it. It covers the turns of the user's devices.
const FOLLOWS_FOR: Duration = Duration::from_secs(3 * 60);
/// Time for which the privacy settings are used without asking a node again.
const PRIVACY_FRESH: Duration = Duration::from_secs(5);
/// Time between checks whether a user with a held answer has become a contact.
const HELD_AGAIN: Duration = Duration::from_secs(60 * 60);

/// Privacy settings of the user, as the nodes have reported them.
#[derive(Debug, Clone, Default)]
pub(super) struct Privacy {
    blocked: BTreeSet<String>,
    /// Whether the user's presence is hidden, for each user that the nodes were asked about.
    is_hidden_from: BTreeMap<String, bool>,
    loaded_at: Option<Duration>,
}

impl Rules {
    /// Returns the users about whom [`Rules::learn_privacy`] must tell before the next call of
    /// [`Rules::next_task`]. Without these calls, no user counts as blocked or as a stranger.
    #[must_use]
    pub fn privacy_need(&self, now: Duration) -> Option<Vec<String>> {
        self.next_task_at().filter(|due| *due <= now)?;
        let askers = self.earlier.requests.values().map(|request| &request.user);
        let authors = self.earlier.missing.values().map(|missing| &missing.from);
        let users: BTreeSet<_> = askers.chain(authors).filter(|it| **it != self.user).collect();
        let Privacy { is_hidden_from, loaded_at, .. } = &self.earlier.privacy;
        let is_fresh = loaded_at.is_some_and(|at| now.abs_diff(at) < PRIVACY_FRESH);
        let is_unknown = |user: &&String| !is_fresh || !is_hidden_from.contains_key(*user);
        users.iter().any(is_unknown).then(|| users.into_iter().cloned().collect())
    }

    /// Takes all blocked users, and those among `users` who must not see that this user is online.
    pub fn learn_privacy(
        &mut self,
        users: &[String],
        blocked: &[String],
        hidden_from: &[String],
        now: Duration,
    ) {
        self.earlier.privacy = Privacy {
            blocked: blocked.iter().cloned().collect(),
            is_hidden_from: users.iter().map(|it| (it.clone(), hidden_from.contains(it))).collect(),
            loaded_at: Some(now),
        };
    }

    /// Records that the user's blocks, contacts or privacy settings may have changed.
    pub fn privacy_changed(&mut self) {
        self.earlier.privacy = Privacy::default();
        for request in self.earlier.requests.values_mut().filter(|request| request.is_held) {
            request.due = request.at;
        }
    }

    /// Returns whether an answer waits for a message of this user, so that [`Rules::placed`] can make
    /// a task due.
    #[must_use]
    pub fn holds_answers(&self) -> bool {
        self.earlier.requests.values().any(|request| request.is_held)
    }

    pub(super) fn is_blocked(&self, user: &str) -> bool {
        self.earlier.privacy.blocked.contains(user)
    }

    pub(super) fn is_hidden_from(&self, user: &str) -> bool {
        self.earlier.privacy.is_hidden_from.get(user) == Some(&true)
    }

    /// Returns the messages of an answer that may leave. Keeps a request for the others.
    pub(super) fn hold_back(
        &mut self,
        id: &str,
        request: &Request,
        messages: Vec<AnswerMessage>,
        now: Duration,
    ) -> Vec<AnswerMessage> {
        if !self.is_hidden_from(&request.user) {
            return messages;
        }
        let has_got = |kept: &Kept| {
            let members = kept.members.as_ref().and_then(|key| self.members.get(key));
            written_at(kept).is_some_and(|at| now.abs_diff(at) < FOLLOWS_FOR)
                && members.is_some_and(|all| all.contains(&request.user))
        };
        let written = self.messages.values().filter(|kept| has_got(kept));
        let groups: BTreeSet<&String> = written.map(|kept| &kept.stream).collect();
        let (free, held): (Vec<_>, Vec<_>) = messages
            .into_iter()
            .partition(|one| one.origin.conv.as_ref().is_some_and(|conv| groups.contains(conv)));
        if !held.is_empty() {
            let mut rest = request.clone();
            rest.mids = Some(held.into_iter().map(|one| one.mid).collect());
            (rest.is_held, rest.due) = (true, now + HELD_AGAIN);
            self.earlier.requests.insert(id.to_owned(), rest);
        }
        free
    }

    /// Lets the held answers follow an own message.
    pub(super) fn release_answers(&mut self, mid: &str) {
        if !self.holds_answers() {
            return;
        }
        let kept = self.messages.values().find(|kept| kept.mid.as_deref() == Some(mid));
        let Some(at) = kept.and_then(|kept| written_at(kept)) else { return };
        let due = at + self.turn(None);
        for request in self.earlier.requests.values_mut().filter(|request| request.is_held) {
            request.due = request.due.min(due);
        }
    }
}

/// Returns the time of an own visible message that the cluster has stored. A device sends silent ones
/// by itself.
fn written_at(kept: &Kept) -> Option<Duration> {
    let is_visible = kept.mid.is_some() && !kept.kind.starts_with('.');
    Some(kept.audience.as_ref().filter(|_| is_visible)?.at())
}
