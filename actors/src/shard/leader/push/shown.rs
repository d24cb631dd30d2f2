//! Shown messages: the newest one of each conversation for which a browser has had a push.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{Key, NOTICES_MAX};
use crate::ids::Number;

/// Minimum time between two prompt notifications about one conversation.
pub(super) const SPACING: Duration = Duration::from_secs(3);

/// Entry number and time of the last Web Push, by device and conversation.
#[derive(Default)]
pub(super) struct Shown(BTreeMap<Key, (Number, Duration)>);

impl Shown {
    /// Returns the earliest time for a prompt notification about entry `n`. `None` if the browser
    /// has had one, or if no more can be remembered.
    pub(super) fn next_at(&self, key: &Key, n: Number) -> Option<Duration> {
        match self.0.get(key) {
            Some((shown, at)) => (*shown < n).then(|| *at + SPACING),
            None => (self.0.len() < NOTICES_MAX).then_some(Duration::ZERO),
        }
    }

    /// Records a notification about entry `n`. Returns `false` if the browser has had one.
    pub(super) fn record(&mut self, key: Key, n: Number, now: Duration) -> bool {
        let known = self.0.get(&key).map(|(shown, _)| *shown);
        let is_new = known.is_none_or(|shown| shown < n);
        if is_new && (known.is_some() || self.0.len() < NOTICES_MAX) {
            self.0.insert(key, (n, now));
        }
        is_new
    }

    /// Forgets the notifications from before `time`.
    pub(super) fn forget(&mut self, time: Duration) {
        self.0.retain(|_, (_, at)| time <= *at);
    }
}
