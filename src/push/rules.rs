//! Push rules: queue of notices with retries, exponential backoff and expiry.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use actors::ids::{Conversation, DeviceId, Number, Timestamp, UserId};
use actors::shard::leader::Notice;

/// Maximum number of waiting notices. A surplus one, or else the oldest, is dropped for a new one.
const WAITING_MAX: usize = 10_000;
/// Number of waiting notices of one sender above which further ones are surplus.
const SENDER_SHARE: usize = 256;
/// Maximum number of parallel requests.
const IN_FLIGHT_MAX: usize = 16;
/// Time before the first retry. It doubles with each further retry, up to `LONGEST_WAIT`.
const FIRST_WAIT: Duration = Duration::from_secs(1);
const LONGEST_WAIT: Duration = Duration::from_secs(300);
/// Maximum age of a notice. Older ones are dropped.
const GIVE_UP_AFTER: Duration = Duration::from_secs(3_600);
/// Maximum number of remembered devices that the service does not know. A forgotten device gets one
/// more notice.
const GONE_MAX: usize = 100_000;

/// Result of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reply {
    /// HTTP status, and the time from `Retry-After`.
    Status(u16, Option<Duration>),
    /// No response: the connection failed or the request timed out.
    Nothing,
}

/// Decision about a notice after a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Decision {
    /// The service accepted the notice.
    Done,
    /// Send the notice again after this time.
    Again(Duration),
    /// Drop the notice: a newer one of the same conversation is waiting.
    Replaced,
    /// Drop the notice: the service does not know the device.
    Forget,
    /// Drop the notice: the service refused it with this HTTP status.
    Refuse(u16),
    /// Drop the notice: it is too old for another attempt.
    GiveUp,
}

impl Decision {
    /// Returns the label `result` of the metric `rookery_push_total`.
    pub(super) const fn label(self) -> &'static str {
        match self {
            Self::Done => "done",
            Self::Again(_) => "again",
            Self::Replaced => "replaced",
            Self::Forget => "gone",
            Self::Refuse(_) => "refused",
            Self::GiveUp => "given_up",
        }
    }
}

/// Next step of the sender.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum NextStep {
    /// Send this notice, then call `answered` with this ticket.
    Send(u64, Box<Notice>),
    /// Wait for this time, or until a notice or a response arrives.
    Wait(Option<Duration>),
}

/// Notices with the same key replace each other. The last part marks a short-lived ring.
type Key = (UserId, DeviceId, Conversation, bool);

#[derive(Debug)]
struct QueuedNotice {
    notice: Notice,
    since: Duration,
    tries: u32,
    due: Duration,
}

/// Notices that are waiting or being sent.
#[derive(Debug, Default)]
pub(super) struct Queue {
    /// Age after which the notice of a signal is not repeated, if shorter than for messages.
    ring_life: Option<Duration>,
    tickets: u64,
    /// Waiting notices by ticket, the oldest first.
    waiting: BTreeMap<u64, QueuedNotice>,
    due: BTreeSet<(Duration, u64)>,
    /// The same for notices above the share of their sender. They are sent when no other is due.
    surplus: BTreeSet<(Duration, u64)>,
    /// Number of waiting notices of each sender.
    senders: BTreeMap<UserId, usize>,
    /// Ticket of the waiting notice of each device and conversation; there is at most one.
    of: BTreeMap<Key, u64>,
    in_flight: BTreeMap<u64, QueuedNotice>,
    /// Devices that the service does not know, as they were at that time.
    gone: BTreeMap<(UserId, DeviceId), Activity>,
}

/// Last activity of a device. A push service that did not know the device may know it after the next
/// one.
#[derive(Debug, Clone, Copy)]
struct Activity {
    seen: Timestamp,
    acked: Number,
    /// Hash of the push subscription.
    subscription: u64,
}

impl Activity {
    fn of(notice: &Notice) -> Self {
        let mut hasher = DefaultHasher::new();
        notice.subscription.hash(&mut hasher);
        Self { seen: notice.seen, acked: notice.acked, subscription: hasher.finish() }
    }

    fn is_newer_than(&self, other: &Self) -> bool {
        let has_subscribed = self.subscription != other.subscription;
        self.seen > other.seen || self.acked > other.acked || has_subscribed
    }
}

impl Queue {
    /// Returns a queue that does not repeat the notice of a signal after this time.
    pub(super) fn with_ring_life(life: Duration) -> Self {
        Self { ring_life: Some(life), ..Self::default() }
    }

    /// Adds a notice. If that drops a notice, returns the reason as a metric label.
    pub(super) fn take(&mut self, notice: Notice, now: Duration) -> Option<&'static str> {
        if self.is_gone(&notice) {
            return Some("gone");
        }
        self.gone.remove(&(notice.user.clone(), notice.device.clone()));
        if let Some(&ticket) = self.of.get(&self.key(&notice))
            && let Some(known) = self.drop(ticket)
        {
            // The newer notice keeps ticket and retry time: the service is probably still
            // unavailable.
            self.put(ticket, QueuedNotice { notice, since: now, ..known });
            return Some("replaced");
        }
        self.tickets += 1;
        self.put(self.tickets, QueuedNotice { notice, since: now, tries: 0, due: now });
        let oldest =
            *self.waiting.first_key_value().filter(|_| self.waiting.len() > WAITING_MAX)?.0;
        self.drop(self.surplus.first().map_or(oldest, |(_, ticket)| *ticket));
        Some("dropped")
    }

    /// Returns the next step at the time `now`.
    pub(super) fn next(&mut self, now: Duration) -> NextStep {
        if self.in_flight.len() >= IN_FLIGHT_MAX {
            return NextStep::Wait(None);
        }
        let firsts = [self.due.first(), self.surplus.first()]
            .map(|first| first.copied())
            .into_iter()
            .flatten();
        let Some((_, ticket)) = firsts.clone().find(|(due, _)| *due <= now) else {
            return NextStep::Wait(firsts.map(|(due, _)| due - now).min());
        };
        let Some(mut waiting) = self.drop(ticket) else { return NextStep::Wait(None) };
        waiting.tries += 1;
        let notice = waiting.notice.clone();
        self.in_flight.insert(ticket, waiting);
        NextStep::Send(ticket, Box::new(notice))
    }

    /// Handles the result of a request. `chance` is a random number that spreads the retries.
    pub(super) fn answered(
        &mut self,
        ticket: u64,
        answer: Reply,
        now: Duration,
        chance: u32,
    ) -> Option<(Notice, Decision)> {
        let mut sent = self.in_flight.remove(&ticket)?;
        let notice = sent.notice.clone();
        let age = now.saturating_sub(sent.since);
        let mut then = decide(answer, sent.tries, age, chance);
        let life = notice.signal.and(self.ring_life).unwrap_or(GIVE_UP_AFTER);
        match then {
            Decision::Again(wait) if age + wait > life => then = Decision::GiveUp,
            Decision::Again(_) if self.of.contains_key(&self.key(&notice)) => {
                then = Decision::Replaced;
            }
            Decision::Again(_) if self.is_gone(&notice) => then = Decision::Forget,
            Decision::Again(wait) => {
                sent.due = now + wait;
                self.put(ticket, sent);
            }
            Decision::Forget => self.forget(&notice),
            Decision::Done | Decision::Replaced | Decision::Refuse(_) | Decision::GiveUp => {}
        }
        Some((notice, then))
    }

    /// Returns the number of waiting notices.
    pub(super) fn waiting(&self) -> u32 {
        u32::try_from(self.waiting.len()).unwrap_or(u32::MAX)
    }

    fn key(&self, notice: &Notice) -> Key {
        let is_short_lived = notice.signal.and(self.ring_life).is_some();
        (notice.user.clone(), notice.device.clone(), notice.conv.clone(), is_short_lived)
    }

    fn put(&mut self, ticket: u64, waiting: QueuedNotice) {
        let count = self.senders.entry(waiting.notice.sender.clone()).or_default();
        *count += 1;
        let order = if *count > SENDER_SHARE { &mut self.surplus } else { &mut self.due };
        order.insert((waiting.due, ticket));
        self.of.insert(self.key(&waiting.notice), ticket);
        self.waiting.insert(ticket, waiting);
    }

    fn drop(&mut self, ticket: u64) -> Option<QueuedNotice> {
        let waiting = self.waiting.remove(&ticket)?;
        self.due.remove(&(waiting.due, ticket));
        self.surplus.remove(&(waiting.due, ticket));
        match self.senders.get_mut(&waiting.notice.sender) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(self.senders.remove(&waiting.notice.sender)),
        }
        self.of.remove(&self.key(&waiting.notice));
        Some(waiting)
    }

    /// Stops notices for a device that the service does not know, until the device is active again.
    fn forget(&mut self, notice: &Notice) {
        let device = (notice.user.clone(), notice.device.clone());
        let last = Activity::of(notice);
        let same = |one: &Notice| one.user == device.0 && one.device == device.1;
        let waiting = self.waiting.iter().filter(|(_, one)| {
            same(&one.notice) && !Activity::of(&one.notice).is_newer_than(&last)
        });
        let tickets: Vec<u64> = waiting.map(|(ticket, _)| *ticket).collect();
        for ticket in tickets {
            self.drop(ticket);
        }
        if self.gone.len() >= GONE_MAX {
            self.gone.pop_first();
        }
        self.gone.insert(device, last);
    }

    fn is_gone(&self, notice: &Notice) -> bool {
        let gone = self.gone.get(&(notice.user.clone(), notice.device.clone()));
        gone.is_some_and(|last| !Activity::of(notice).is_newer_than(last))
    }

    /// Panics if an invariant is broken.
    #[cfg(test)]
    pub(super) fn check(&self) {
        assert!(
            self.waiting.len() <= WAITING_MAX && self.in_flight.len() <= IN_FLIGHT_MAX,
            "limits"
        );
        let due = &self.due | &self.surplus;
        assert_eq!(self.waiting.len(), self.senders.values().sum::<usize>(), "each has a sender");
        assert_eq!(self.waiting.len(), due.len(), "each waiting notice has a due time");
        assert_eq!(
            self.waiting.len(),
            self.of.len(),
            "one waiting notice for each device and conversation"
        );
        for (ticket, waiting) in &self.waiting {
            assert!(due.contains(&(waiting.due, *ticket)), "the due time matches");
            assert_eq!(self.of.get(&self.key(&waiting.notice)), Some(ticket), "the ticket matches");
        }
    }
}

/// Decides about a notice from the result, the number of attempts and the age.
fn decide(answer: Reply, tries: u32, age: Duration, chance: u32) -> Decision {
    let asked = match answer {
        Reply::Status(200..=299, _) => return Decision::Done,
        Reply::Status(410, _) => return Decision::Forget,
        Reply::Status(408 | 429 | 500..=599, retry_after) => retry_after.unwrap_or_default(),
        Reply::Status(status, _) => return Decision::Refuse(status),
        Reply::Nothing => Duration::ZERO,
    };
    let wait = asked.max(backoff(tries, chance));
    if age.saturating_add(wait) > GIVE_UP_AFTER { Decision::GiveUp } else { Decision::Again(wait) }
}

/// Returns the time before the next attempt: doubled for each attempt, with a random factor from
/// 0.5 to 1.
fn backoff(tries: u32, chance: u32) -> Duration {
    let doubled = 1u32.checked_shl(tries.saturating_sub(1)).unwrap_or(u32::MAX);
    let half = FIRST_WAIT.saturating_mul(doubled).min(LONGEST_WAIT) / 2;
    half + half.mul_f64(f64::from(chance) / f64::from(u32::MAX))
}
