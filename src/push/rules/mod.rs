//! Push rules: the priority queue of one push service, with retries and expiry.
//!
//! A waiting notice is in one of three places. It is *delayed* until its retry is due. It is then in
//! the [`Rotation`] of its class. If its recipient has no slot left when its turn comes, it is
//! *parked* until that changes.

mod backlog;
mod breaker;
mod class;
mod gone_devices;
mod retry;
mod rotation;
mod slots;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use actors::ids::{Conversation, DeviceId, UserId};
use actors::shard::leader::Notice;

use backlog::Backlog;
use breaker::{Breaker, Circuit};
use gone_devices::GoneDevices;
use rotation::Rotation;
use slots::{Slot, Slots};

pub(super) use class::Class;
pub(super) use retry::{Decision, Reply};
pub(super) use slots::IN_FLIGHT_MAX;

/// Maximum number of waiting notices. Retries can exceed it by `IN_FLIGHT_MAX`.
const WAITING_MAX: usize = 10_000;
/// Maximum age of a notice. Older ones are dropped.
const GIVE_UP_AFTER: Duration = Duration::from_secs(3_600);
/// Kind of the message that a caller sends at the end of a call.
const CALL_LINE: &str = "call";

/// Notices for one service that are waiting or being sent.
#[derive(Debug, Default)]
pub(super) struct Queue {
    /// Maximum age of the notice of a signal, if shorter than for messages.
    ring_life: Option<Duration>,
    tickets: u64,
    /// Waiting notices by ticket, the oldest first.
    waiting: BTreeMap<u64, QueuedNotice>,
    /// Ticket of the waiting notice of each device and conversation; there is at most one.
    of: BTreeMap<Key, u64>,
    /// Expiry times and tickets of the waiting notices.
    deadlines: BTreeSet<(Duration, u64)>,
    backlogs: [Backlog; 3],
    /// Due times and tickets of the delayed notices.
    delayed: BTreeSet<(Duration, u64)>,
    rotations: [Rotation; 3],
    /// Classes, recipients and tickets of the parked notices.
    parked: BTreeSet<(Class, UserId, u64)>,
    in_flight: BTreeMap<u64, Request>,
    slots: Slots,
    breaker: Breaker,
    gone: GoneDevices,
}

/// Next step of the sender.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum NextStep {
    /// Send this notice, then call `answered` with this ticket. The notice expires in `left`.
    Send { ticket: u64, notice: Box<Notice>, left: Duration },
    /// This notice has expired while it waited.
    GiveUp(Box<Notice>),
    /// Wait for this time, or until a notice or a response arrives.
    Wait(Option<Duration>),
}

/// Notices with the same key replace each other. The last part marks a short-lived ring.
type Key = (UserId, DeviceId, Conversation, bool);

#[derive(Debug)]
struct QueuedNotice {
    notice: Notice,
    class: Class,
    /// Arrival of this notice, or of the first one that it has replaced.
    since: Duration,
    deadline: Duration,
    tries: u32,
    due: Duration,
    /// End of the wait that the service has asked for with `Retry-After`.
    not_before: Duration,
}

#[derive(Debug)]
struct Request {
    queued: QueuedNotice,
    slot: Slot,
    started: Duration,
}

impl Queue {
    /// Returns a queue that drops the notice of a signal after this time, or at the end of its call.
    pub(super) fn with_ring_life(life: Duration) -> Self {
        Self { ring_life: Some(life), ..Self::default() }
    }

    /// Returns a queue that sends more requests in parallel only while the service answers well
    /// within `timeout`.
    pub(super) fn with_slow_start(timeout: Duration) -> Self {
        Self { slots: Slots::with_slow_start(timeout / 4), ..Self::default() }
    }

    /// Adds a notice. If that drops a notice, returns the reason as a metric label.
    pub(super) fn take(&mut self, notice: Notice, now: Duration) -> Option<&'static str> {
        if self.gone.contains(&notice) {
            return Some("gone");
        }
        self.gone.remove(&notice);
        self.end_ring(&notice, now);
        let class = Class::of(&notice);
        let deadline = now + notice.signal.and(self.ring_life).unwrap_or(GIVE_UP_AFTER);
        if let Some(&ticket) = self.of.get(&self.key(&notice))
            && let Some(known) = self.remove(ticket)
        {
            // A message keeps the retry time, because the service is probably still unavailable.
            // A call cannot wait for that.
            let (tries, due) =
                if class == Class::Call { (0, known.not_before) } else { (known.tries, known.due) };
            let class = class.min(known.class);
            self.put(ticket, QueuedNotice { notice, class, deadline, tries, due, ..known });
            return Some("replaced");
        }
        self.tickets += 1;
        let (since, due, not_before) = (now, now, now);
        let new = QueuedNotice { notice, class, since, deadline, tries: 0, due, not_before };
        self.put(self.tickets, new);
        if self.waiting.len() <= WAITING_MAX {
            return None;
        }
        self.remove(self.most_dispensable()?);
        Some("dropped")
    }

    /// Returns the next step at the time `now`.
    pub(super) fn next(&mut self, now: Duration) -> NextStep {
        if let Some(&(_, ticket)) = self.deadlines.first().filter(|(at, _)| *at <= now)
            && let Some(expired) = self.remove(ticket)
        {
            return NextStep::GiveUp(Box::new(expired.notice));
        }
        while let Some(&(_, ticket)) = self.delayed.first().filter(|(due, _)| *due <= now) {
            self.delayed.pop_first();
            self.rotate_in(ticket);
        }
        if let Some(send) = Class::ALL.into_iter().find_map(|class| self.start(class, now)) {
            return send;
        }
        let pause_end = match self.breaker.circuit(now) {
            Circuit::Open(end) => Some(end),
            Circuit::Closed | Circuit::HalfOpen => None,
        };
        let firsts = [self.delayed.first(), self.deadlines.first()].into_iter().flatten();
        let next = firsts.map(|(at, _)| *at).chain(pause_end).min();
        NextStep::Wait(next.map(|at| at.saturating_sub(now)))
    }

    /// Handles the result of a request. `chance` is a random number that spreads the retries.
    pub(super) fn answered(
        &mut self,
        ticket: u64,
        answer: Reply,
        now: Duration,
        chance: u32,
    ) -> Option<(Notice, Decision)> {
        let Request { queued: sent, slot, started } = self.in_flight.remove(&ticket)?;
        let notice = sent.notice.clone();
        let mut then = retry::decide(answer, sent.tries, sent.deadline.saturating_sub(now), chance);
        match then {
            Decision::Again(_) | Decision::GiveUp => self.breaker.failed(&notice, now),
            _ => self.breaker.answered(),
        }
        self.slots.adapt(now.saturating_sub(started), then == Decision::Done);
        self.slots.release(slot, sent.class, &notice);
        self.unpark(sent.class, &notice.user);
        match then {
            Decision::Again(_) if self.of.contains_key(&self.key(&notice)) => {
                then = Decision::Replaced;
            }
            Decision::Again(_) if self.gone.contains(&notice) => then = Decision::Forget,
            Decision::Again(wait) => {
                let (due, not_before) = (now + wait, now + answer.retry_after());
                self.put(ticket, QueuedNotice { due, not_before, ..sent });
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

    /// Returns the age of the oldest notice that is waiting or being sent.
    pub(super) fn oldest(&self, now: Duration) -> Option<Duration> {
        let sent = self.in_flight.values().next().map(|request| &request.queued);
        let firsts = self.waiting.values().next().into_iter().chain(sent);
        firsts.map(|queued| now.saturating_sub(queued.since)).max()
    }

    /// Starts the next request of a class, if it has a due notice and a slot.
    fn start(&mut self, class: Class, now: Duration) -> Option<NextStep> {
        let slot = self.free_slot(class, now)?;
        let ticket = self.next_in_turn(class, slot)?;
        let mut queued = self.remove(ticket)?;
        queued.tries += 1;
        self.rotations[class.index()].end_turn(&queued.notice.sender);
        self.slots.take(slot, class, &queued.notice);
        let (notice, left) = (Box::new(queued.notice.clone()), queued.deadline.saturating_sub(now));
        self.in_flight.insert(ticket, Request { queued, slot, started: now });
        Some(NextStep::Send { ticket, notice, left })
    }

    /// Calls pass an open breaker: they are few, and cannot wait.
    fn free_slot(&self, class: Class, now: Duration) -> Option<Slot> {
        let permitted: &[Slot] = match (class, self.breaker.circuit(now)) {
            (Class::Call, _) | (_, Circuit::Closed) => &[Slot::Shared, Slot::Reserved],
            (_, Circuit::HalfOpen) => &[Slot::Reserved],
            (_, Circuit::Open(_)) => &[],
        };
        permitted.iter().copied().find(|slot| self.slots.is_free(*slot, class))
    }

    /// Returns the next ticket that may use a slot, and parks those of busy recipients before it.
    fn next_in_turn(&mut self, class: Class, slot: Slot) -> Option<u64> {
        let rotation = &mut self.rotations[class.index()];
        loop {
            let ticket = rotation.first(|sender| self.slots.admits_sender(slot, class, sender))?;
            let notice = &self.waiting.get(&ticket)?.notice;
            if self.slots.admits_recipient(class, &notice.user) {
                return Some(ticket);
            }
            rotation.remove(&notice.sender, ticket);
            self.parked.insert((class, notice.user.clone(), ticket));
        }
    }

    /// Returns the oldest parked notice of a recipient to the rotation.
    fn unpark(&mut self, class: Class, user: &UserId) {
        let own = (class, user.clone(), 0)..=(class, user.clone(), u64::MAX);
        let Some(first) = self.parked.range(own).next().cloned() else { return };
        self.parked.remove(&first);
        self.rotate_in(first.2);
    }

    fn rotate_in(&mut self, ticket: u64) {
        if let Some(queued) = self.waiting.get(&ticket) {
            self.rotations[queued.class.index()].insert(&queued.notice.sender, ticket);
        }
    }

    /// Returns the oldest ticket of the sender that exceeds its share most, or else of the longest
    /// class. Calls count only if they are that class.
    fn most_dispensable(&self) -> Option<u64> {
        let backlog = |class: &Class| &self.backlogs[class.index()];
        let longest = Class::ALL.into_iter().max_by_key(|class| backlog(class).len())?;
        let classes =
            Class::ALL.iter().filter(|class| **class != Class::Call || **class == longest);
        let surplus = classes.filter_map(|class| backlog(class).surplus()).max();
        surplus.map(|(_, ticket)| ticket).or_else(|| backlog(&longest).oldest())
    }

    /// Lets a short-lived ring expire if this is the notice of its caller's line about the call. In a
    /// group, that line can also mean that the call has started.
    fn end_ring(&mut self, line: &Notice, now: Duration) {
        let is_line = line.kind.as_ref().is_some_and(|kind| kind.as_str() == CALL_LINE);
        if !is_line || Class::of(line) != Class::Direct || self.ring_life.is_none() {
            return;
        }
        let is_ended = |ring: &Notice| {
            let is_same = (&ring.user, &ring.conv) == (&line.user, &line.conv);
            is_same && ring.signal.is_some() && ring.since <= line.since
        };
        for request in self.in_flight.values_mut().filter(|it| is_ended(&it.queued.notice)) {
            request.queued.deadline = now;
        }
        let key = (line.user.clone(), line.device.clone(), line.conv.clone(), true);
        if let Some(&ticket) = self.of.get(&key)
            && let Some(ring) = self.waiting.get_mut(&ticket).filter(|it| is_ended(&it.notice))
        {
            self.deadlines.remove(&(ring.deadline, ticket));
            self.deadlines.insert((now, ticket));
            ring.deadline = now;
        }
    }

    /// Stops notices for a device that the service does not know, until the device is active again.
    fn forget(&mut self, notice: &Notice) {
        self.gone.insert(notice);
        let key = self.key(notice);
        let is_same = |((user, device, ..), _): &(&Key, &u64)| (user, device) == (&key.0, &key.1);
        let before = self.of.range(..&key).rev().take_while(is_same);
        let same = before.chain(self.of.range(&key..).take_while(is_same));
        let is_gone = |ticket: &u64| {
            self.waiting.get(ticket).is_some_and(|queued| self.gone.contains(&queued.notice))
        };
        let tickets: Vec<u64> = same.map(|(_, ticket)| *ticket).filter(is_gone).collect();
        for ticket in tickets {
            self.remove(ticket);
        }
    }

    fn key(&self, notice: &Notice) -> Key {
        let is_short_lived = notice.signal.and(self.ring_life).is_some();
        (notice.user.clone(), notice.device.clone(), notice.conv.clone(), is_short_lived)
    }

    fn put(&mut self, ticket: u64, queued: QueuedNotice) {
        self.of.insert(self.key(&queued.notice), ticket);
        self.deadlines.insert((queued.deadline, ticket));
        self.backlogs[queued.class.index()].insert(&queued.notice.sender, ticket);
        self.delayed.insert((queued.due, ticket));
        self.waiting.insert(ticket, queued);
    }

    fn remove(&mut self, ticket: u64) -> Option<QueuedNotice> {
        let queued = self.waiting.remove(&ticket)?;
        let (class, Notice { user, sender, .. }) = (queued.class, &queued.notice);
        self.of.remove(&self.key(&queued.notice));
        self.deadlines.remove(&(queued.deadline, ticket));
        self.backlogs[class.index()].remove(sender, ticket);
        self.delayed.remove(&(queued.due, ticket));
        self.rotations[class.index()].remove(sender, ticket);
        self.parked.remove(&(class, user.clone(), ticket));
        // The parked notices of the recipient may have waited for the end of this one's request.
        self.unpark(class, user);
        Some(queued)
    }

    /// Panics if an invariant is broken.
    #[cfg(test)]
    pub(super) fn check(&self) {
        assert!(self.waiting.len() <= WAITING_MAX + IN_FLIGHT_MAX, "limit of waiting notices");
        assert!(self.in_flight.len() <= IN_FLIGHT_MAX, "limit of parallel requests");
        assert_eq!(self.slots.used(), self.in_flight.len(), "each request has a slot");
        let backlog = self.backlogs.iter().map(Backlog::len).sum();
        assert_eq!([self.of.len(), self.deadlines.len(), backlog], [self.waiting.len(); 3]);
        let due: Vec<u64> = self.rotations.iter().flat_map(Rotation::tickets).collect();
        let mut placed = due.clone();
        placed.extend(self.delayed.iter().map(|(_, ticket)| ticket));
        placed.extend(self.parked.iter().map(|(.., ticket)| ticket));
        placed.sort_unstable();
        assert!(placed.iter().eq(self.waiting.keys()), "each waiting notice is in one place");
        let sent = self.in_flight.values().map(|request| &request.queued);
        let active = due.iter().map(|ticket| &self.waiting[ticket]).chain(sent);
        let active: BTreeSet<_> = active.map(|it| (it.class, &it.notice.user)).collect();
        for (class, user, _) in &self.parked {
            assert!(active.contains(&(*class, user)), "another notice will unpark this one");
        }
        for (ticket, queued) in &self.waiting {
            assert!(self.deadlines.contains(&(queued.deadline, *ticket)), "the deadline matches");
            assert_eq!(self.of.get(&self.key(&queued.notice)), Some(ticket), "the ticket matches");
        }
    }
}
