//! Earlier questions: times and routes of the requests for unreadable messages.
//!
//! Promises  that the requests for a message end, and that requests cause no further ones.

use std::time::Duration;

use serde_json::{Map, Value, json};

use super::earlier_messages::{COLLECTED, Earlier, IDS_MAX, MISSING, MissingMessage, Task};
use super::{KEPT, Rules};

/// Pauses after the first requests for one message, in seconds.
const ASK_AGAIN: [u64; 3] = [60, 10 * 60, 60 * 60];
/// Shortest and longest pause after the later requests, in seconds. Each is twice the one before.
/// These requests also wait until the author is heard from, for at most 30 days.
const ASK_LATER: (u64, u64) = (60 * 60, 24 * 60 * 60);
/// Time after a request from which a device leaves out the rest of the first ones.
const LATE: Duration = Duration::from_secs(90 * 60);
/// Number of requests for one message that hearing from its author causes.
const PROMPTS_MAX: usize = 12;
/// Time for which an expired request is replaced: the longest absence of an author's device.
const REPLACED_FOR: Duration = Duration::from_secs(400 * 24 * 60 * 60);

impl MissingMessage {
    /// Returns the pause after the last request.
    fn pause(&self) -> Duration {
        let index = self.asked.saturating_sub(1);
        let doublings = index.saturating_sub(ASK_AGAIN.len()).min(8);
        let later = (ASK_LATER.0 << doublings).min(ASK_LATER.1);
        Duration::from_secs(ASK_AGAIN.get(index).copied().unwrap_or(later))
    }

    fn asked_at(&self) -> Duration {
        self.due.saturating_sub(self.pause())
    }

    /// Returns whether the first requests are over.
    const fn is_dormant(&self) -> bool {
        self.asked > ASK_AGAIN.len()
    }

    fn is_late(&self, now: Duration) -> bool {
        self.is_dormant() || (self.asked > 0 && now > self.asked_at() + LATE)
    }

    const fn waits_for_author(&self) -> bool {
        self.is_dormant() && !self.is_heard && self.prompts < PROMPTS_MAX
    }

    /// Returns the time of the next request to the author. An expired one is replaced.
    fn next_for_author(&self) -> Option<Duration> {
        if self.is_unasked {
            return Some(self.asked_at());
        }
        if !self.is_dormant() || self.is_heard {
            return Some(self.due);
        }
        let end = self.until.saturating_sub(KEPT) + REPLACED_FOR;
        Some(self.asked_at() + KEPT).filter(|due| *due < end)
    }

    fn count_request(&mut self, is_unasked: bool, now: Duration) {
        let skipped = if self.is_late(now) { ASK_AGAIN.len() } else { 0 };
        self.asked = self.asked.max(skipped) + 1;
        self.prompts += usize::from(self.is_heard);
        (self.due, self.is_heard, self.is_unasked) = (now + self.pause(), false, is_unasked);
    }

    /// Returns the entry in `places` of a request in a conversation, if the message needs one.
    fn place(&self, asked_in: &str) -> Option<Value> {
        let conv = (self.conv != asked_in).then_some(("conv", &self.conv));
        let target = self.target.as_ref().map(|target| ("target", target));
        let fields = conv.into_iter().chain(target);
        let place: Map<_, _> =
            fields.map(|(name, value)| (name.to_owned(), json!(value))).collect();
        (!place.is_empty()).then(|| place.into())
    }
}

impl Earlier {
    /// A device of the user is new, or is back from an absence. So a request between them can have
    /// expired.
    pub(super) fn own_device_arrived(&mut self) {
        let dormant = self.missing.values_mut().filter(|it| it.is_dormant());
        dormant.for_each(|it| it.asks_own_devices = true);
    }
}

impl Rules {
    /// Returns whether a request waits for [`Rules::heard_at`] with this user.
    #[must_use]
    pub fn waits_for(&self, user: &str) -> bool {
        self.earlier.missing.values().any(|it| it.from == user && it.waits_for_author())
    }

    /// Records that a device of a user was online. Call it for a receipt. [`Rules::open`] does so for
    /// each decrypted message, except requests and invitations.
    ///
    /// During the pause after a request, this changes nothing: that device has just got the request.
    pub fn heard_at(&mut self, user: &str, now: Duration) {
        let missing = self.earlier.missing.values_mut();
        missing
            .filter(|it| it.from == user && it.waits_for_author() && it.due <= now)
            .for_each(|it| it.is_heard = true);
    }

    /// Like [`Rules::heard_at`], but causes a request at the end of a running pause, too.
    pub fn heard_from(&mut self, user: &str) {
        self.heard_at(user, Duration::MAX);
    }

    /// Returns the time of the next request for single messages.
    pub(super) fn next_request_at(&self) -> Option<Duration> {
        let has_others = self.has_other_devices();
        self.earlier.missing.values().filter_map(|it| self.next_request(it, has_others)).min()
    }

    /// Asks for the unreadable messages of one conversation.
    pub(super) fn ask(&mut self, now: Duration) -> Option<Task> {
        let oldest = self.oldest_in_reach(now).unwrap_or_default();
        for (mid, missing) in &mut self.earlier.missing {
            missing.is_out_of_reach = *mid < oldest;
        }
        let has_others = self.has_other_devices();
        let planned = self.earlier.missing.iter().filter_map(|(mid, missing)| {
            Some((self.next_request(missing, has_others)?, mid, missing))
        });
        let (_, _, next) = planned.clone().filter(|it| it.0 <= now).min_by_key(|it| it.0)?;
        let conv = self.asked_in(next, has_others, now);
        let asked = planned.filter(|(due, _, missing)| {
            *due <= now + COLLECTED && self.asked_in(missing, has_others, now) == conv
        });
        let asked = asked.take(IDS_MAX).map(|(_, mid, it)| (mid.clone(), self.is_futile(it)));
        let asked: Vec<(String, bool)> = asked.collect();
        let mut request = json!({"mids": asked.iter().map(|it| &it.0).collect::<Vec<_>>()});
        for (mid, is_futile) in &asked {
            let Some(missing) = self.earlier.missing.get_mut(mid) else { continue };
            if !(std::mem::take(&mut missing.asks_own_devices) && has_others) {
                missing.count_request(*is_futile, now);
            }
            if let Some(place) = missing.place(&conv) {
                request["places"][mid] = place;
            }
        }
        Some(Task::Send { conv, kind: MISSING, body: request.to_string() })
    }

    /// Returns the time of the next request to anybody. `None` if no request follows.
    fn next_request(&self, missing: &MissingMessage, has_others: bool) -> Option<Duration> {
        let is_own = missing.from == self.user;
        if !self.can_be_invited() || (missing.is_once && missing.asked > 0) {
            None
        } else if missing.asks_own_devices && has_others {
            Some(missing.asked_at())
        } else if is_own || self.is_futile(missing) {
            let is_asked = !missing.is_dormant() || (is_own && missing.is_heard);
            (has_others && is_asked).then_some(missing.due)
        } else {
            missing.next_for_author()
        }
    }

    /// Returns whether no rule lets the author of a message answer, or lets this device ask.
    fn is_futile(&self, missing: &MissingMessage) -> bool {
        let MissingMessage { from, is_out_of_reach, .. } = missing;
        let shows_presence = self.is_hidden_from(from) && self.needs_direct_request(missing);
        *from != self.user
            && (*is_out_of_reach || shows_presence || self.is_blocked(from) || self.has_ended(from))
    }

    /// Returns whether no request in a group can reach the author of a message.
    fn needs_direct_request(&self, missing: &MissingMessage) -> bool {
        let MissingMessage { conv, from, is_direct, .. } = missing;
        *is_direct || conv.starts_with("u:") || self.is_apart(conv, from) || self.is_writer(from)
    }

    /// Returns the conversation for a request. One first request in a group serves for all authors. A
    /// later one spares the other members.
    fn asked_in(&self, missing: &MissingMessage, has_others: bool, now: Duration) -> String {
        let MissingMessage { conv, from, .. } = missing;
        if (missing.asks_own_devices && has_others) || self.is_futile(missing) {
            return format!("u:{}", self.user);
        }
        let is_later = missing.is_late(now) && !self.is_hidden_from(from);
        let is_direct = *from == self.user || is_later || self.needs_direct_request(missing);
        if is_direct { format!("u:{from}") } else { conv.clone() }
    }
}
