//! Rate limiter for the messages that get past a rule of the notifications.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use crate::ids::UserId;

/// Numbers of messages to one user in a period.
pub(super) struct Rate {
    pub(super) total: usize,
    /// Part of `total` for one sender, so that the messages of others still pass.
    pub(super) per_sender: usize,
    pub(super) period: Duration,
}

/// Ends of the periods of the latest messages to each user, with their senders.
#[derive(Default)]
pub(super) struct RateLimiter(BTreeMap<UserId, VecDeque<(Duration, UserId)>>);

impl RateLimiter {
    /// Records a message. Returns `false` if the user has had too many.
    pub(super) fn admit(
        &mut self,
        rate: &Rate,
        user: &UserId,
        sender: &UserId,
        now: Duration,
    ) -> bool {
        let ends = self.0.entry(user.clone()).or_default();
        while ends.pop_front_if(|(end, _)| now >= *end).is_some() {}
        let own = ends.iter().filter(|(_, other)| other == sender).count();
        let is_admitted = ends.len() < rate.total && own < rate.per_sender;
        if is_admitted {
            ends.push_back((now + rate.period, sender.clone()));
        }
        is_admitted
    }

    /// Forgets users without recent messages.
    pub(super) fn forget(&mut self, now: Duration) {
        self.0.retain(|_, ends| ends.back().is_some_and(|(end, _)| now < *end));
    }
}

#[cfg(test)]
mod tests {
    use super::super::urgent::URGENT;
    use super::*;

    #[test]
    fn a_user_gets_ten_urgent_messages_of_each_sender_in_a_minute() {
        let [ann, bob, eve] = ["ann", "bob", "eve"].map(|name| UserId::parse(name).unwrap());
        let mut limiter = RateLimiter::default();
        let at = Duration::from_secs;
        let mut admit = |user, sender, second| limiter.admit(&URGENT, user, sender, at(second));
        for second in 0..10 {
            assert!(admit(&bob, &ann, second));
        }
        assert!(!admit(&bob, &ann, 59) && admit(&ann, &ann, 59));
        assert!(admit(&bob, &ann, 60) && !admit(&bob, &ann, 60));
        assert!(admit(&bob, &eve, 60));
        limiter.forget(at(119));
        assert!(limiter.0.contains_key(&bob) && !limiter.0.contains_key(&ann));
    }
}
