//! Renewals: ends key generations after a request or a join, as rarely as possible.
//!
//! A new generation takes a key package of each device. A device that is no member of the newest one
//! gets the next one without any request.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::earlier_messages::AnswerMessage;
use super::{MlsGroupState, Rules, name_of};
use crate::streams::{GroupName, stream};

/// Number of generations in a row with unchanged members, after which requests end no further one
/// for a while.
const RENEWALS_MAX: u64 = 2;
/// Time for which these generations count in a group.
const GROUP_WINDOW: Duration = Duration::from_secs(24 * 60 * 60);
/// The same between two users.
const DIRECT_WINDOW: Duration = Duration::from_secs(60 * 60);
/// Highest generation that counts in an unreadable message. A node can invent one, and after the
/// last generation it could bring back an old one.
const BELIEVED_MAX: u64 = 1_000_000;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Renewals {
    /// Highest generation in an unreadable message, by the stream of a group. The other members use
    /// a new generation only if its number is the highest.
    pub(super) unopened: BTreeMap<String, u64>,
    /// Ids of the MLS groups that end when an answer has left, by the stream of that answer.
    pub(super) lost: BTreeMap<String, BTreeSet<String>>,
}

impl Rules {
    /// Makes sure that a device can read the answer to its request of the time `at`, and notes the
    /// generations that it has lost.
    pub(super) fn renew_for_answer(
        &mut self,
        user: &str,
        device: &str,
        at: Duration,
        messages: &[AnswerMessage],
        now: Duration,
    ) {
        let asker = name_of(user, device);
        let answers = stream(&format!("u:{user}"), &self.user, &self.user);
        let may_end = |group: &MlsGroupState| {
            group.replaced_at.is_none()
                && group.members.contains_key(&asker)
                && !self.is_renewed_often(group, now)
        };
        // No device asks for an unreadable answer. Keys from after the request, or with an unsent
        // invitation, cannot be lost yet.
        let direct = self.newest_group(&answers).filter(|(_, group)| {
            group.made_at <= at && group.invitation.is_none() && may_end(group)
        });
        let direct = direct.map(|(id, _)| id.clone());
        let mids: BTreeSet<&String> = messages.iter().map(|message| &message.mid).collect();
        let answered = self.messages.values();
        let answered = answered.filter(|it| it.mid.as_ref().is_some_and(|mid| mids.contains(mid)));
        let mut lost: BTreeSet<String> = answered.filter_map(|kept| kept.group.clone()).collect();
        lost.retain(|id| self.groups.get(id).is_some_and(may_end));
        if !lost.is_empty() {
            self.renewals.lost.entry(answers).or_default().append(&mut lost);
        }
        self.end_generations(direct);
    }

    /// Ends the lost generations, because the cluster has stored an answer in this stream.
    pub(super) fn answer_stored(&mut self, answers: &str) {
        let lost = self.renewals.lost.remove(answers);
        self.end_generations(lost.unwrap_or_default());
    }

    /// Ends the generations in which an added user was before the addition at the time `at`: a
    /// returning user can have missed their invitations.
    pub(super) fn renew_for_addition(&mut self, conv: &str, users: &[String], at: Duration) {
        let stream = self.own_stream(conv);
        for group in self.groups.values_mut().filter(|group| group.stream == stream) {
            if group.made_at <= at && users.iter().any(|user| group.has_user(user)) {
                group.made_at = Duration::ZERO;
            }
        }
    }

    /// Records the MLS group of a message in `conv` for which this device has no keys.
    pub(super) fn note_unopened(&mut self, conv: &str, id: &str) {
        let name = GroupName::parse(id).filter(|it| it.stream == conv && conv.starts_with("g:"));
        if let Some(name) = name.filter(|name| name.generation <= BELIEVED_MAX) {
            let highest = self.renewals.unopened.entry(conv.to_owned()).or_default();
            *highest = name.generation.max(*highest);
        }
    }

    pub(super) fn delete_old_renewals(&mut self) {
        self.renewals.lost.retain(|_, ids| {
            ids.retain(|id| self.groups.get(id).is_some_and(|group| group.replaced_at.is_none()));
            !ids.is_empty()
        });
    }

    /// Lets the next messages begin successors of these MLS groups.
    fn end_generations(&mut self, ids: impl IntoIterator<Item = String>) {
        for id in ids {
            self.groups.entry(id).and_modify(|group| group.made_at = Duration::ZERO);
        }
    }

    /// Returns whether the last renewals were recent, and changed no member. All members see them, so
    /// the limit holds for a whole group.
    fn is_renewed_often(&self, newest: &MlsGroupState, now: Duration) -> bool {
        let window = if newest.stream.starts_with("g:") { GROUP_WINDOW } else { DIRECT_WINDOW };
        (1..=RENEWALS_MAX).all(|back| {
            self.groups.values().any(|group| {
                group.stream == newest.stream
                    && group.generation + back == newest.generation
                    && group.replaced_at.is_some_and(|at| now.saturating_sub(at) < window)
                    && group.members == newest.members
            })
        })
    }
}
