//! Unanswered subscriptions of one session: each is deferred, sent, or paused until a leader comes.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::ids::UserId;
use crate::session::backoff;

/// Watched users without a reply from their leader. Each is in one of the three sets.
#[derive(Debug, Default)]
pub(super) struct Unanswered {
    deferred: BTreeSet<UserId>,
    sent: BTreeSet<UserId>,
    paused: BTreeSet<UserId>,
    /// Time of the oldest sent one.
    sent_at: Duration,
    /// Time at which the paused ones are tried again without news.
    resume_at: Duration,
    /// Number of retries since the last answer, or the last news of a leader.
    retries: u8,
}

impl Unanswered {
    pub(super) fn is_empty(&self) -> bool {
        self.users().next().is_none()
    }

    pub(super) fn has_deferred(&self) -> bool {
        !self.deferred.is_empty()
    }

    pub(super) fn is_deferred(&self, user: &UserId) -> bool {
        self.deferred.contains(user)
    }

    pub(super) fn has_sent(&self) -> bool {
        !self.sent.is_empty()
    }

    pub(super) fn contains(&self, user: &UserId) -> bool {
        [&self.deferred, &self.sent, &self.paused].iter().any(|users| users.contains(user))
    }

    pub(super) fn users(&self) -> impl Iterator<Item = &UserId> {
        self.deferred.iter().chain(&self.sent).chain(&self.paused)
    }

    /// Lets a subscription wait for the next `send`.
    pub(super) fn defer(&mut self, user: &UserId) {
        self.sent.remove(user);
        self.paused.remove(user);
        self.deferred.insert(user.clone());
    }

    /// Defers the subscriptions that a new leader lacks.
    pub(super) fn leader_changed<'a>(&mut self, users: impl Iterator<Item = &'a UserId>) {
        for user in users {
            self.defer(user);
            self.retries = 0;
        }
    }

    pub(super) const fn reset_backoff(&mut self) {
        self.retries = 0;
    }

    /// Marks up to `most` deferred subscriptions as sent, and returns their users.
    pub(super) fn send(&mut self, most: usize, now: Duration) -> Vec<UserId> {
        if self.sent.is_empty() {
            self.sent_at = now;
        }
        let users: Vec<UserId> =
            std::iter::from_fn(|| self.deferred.pop_first()).take(most).collect();
        self.sent.extend(users.iter().cloned());
        users
    }

    /// Pauses the sent subscriptions that have not reached a leader. `first` is the first pause.
    pub(super) fn pause(
        &mut self,
        has_failed: impl Fn(&UserId) -> bool,
        first: Duration,
        now: Duration,
    ) {
        if self.paused.is_empty() {
            self.resume_at = now + backoff(first, self.retries);
        }
        self.paused.extend(self.sent.extract_if(.., |user| has_failed(user)));
    }

    /// Handles a report of a leader. A deferred subscription stays, because the report belongs to
    /// an earlier one, which can be about to end.
    pub(super) fn reported(&mut self, user: &UserId) {
        if self.sent.contains(user) || self.paused.contains(user) {
            self.retries = 0;
            self.remove(user);
        }
    }

    /// Removes a subscription.
    pub(super) fn remove(&mut self, user: &UserId) {
        for users in [&mut self.deferred, &mut self.sent, &mut self.paused] {
            users.remove(user);
        }
        if self.is_empty() {
            // An emptied set keeps a node, and most sessions stay idle.
            *self = Self::default();
        }
    }

    /// Returns the time from which `tick` defers subscriptions. `answer` is the first timeout.
    pub(super) fn next_retry(&self, answer: Duration) -> Option<Duration> {
        let timers = [(&self.sent, self.lost_at(answer)), (&self.paused, self.resume_at)];
        timers.into_iter().filter(|(users, _)| !users.is_empty()).map(|(_, at)| at).min()
    }

    /// Defers the subscriptions whose retry is due.
    pub(super) fn tick(&mut self, answer: Duration, now: Duration) {
        if self.next_retry(answer).is_none_or(|at| now < at) {
            return;
        }
        let lost_at = self.lost_at(answer);
        self.retries = self.retries.saturating_add(1);
        for (users, at) in [(&mut self.sent, lost_at), (&mut self.paused, self.resume_at)] {
            if now >= at {
                self.deferred.append(users);
            }
        }
    }

    /// Returns the time at which the sent ones count as lost. An answer to one of them shortens it.
    fn lost_at(&self, answer: Duration) -> Duration {
        self.sent_at + backoff(answer, self.retries)
    }
}
