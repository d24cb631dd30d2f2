//! Message order: after a temporary refusal, no later message of the conversation overtakes the
//! refused one.
//!
//! A client learns of a refusal when it has already sent further messages. If the node accepted
//! those, the retry would come after them.
//!
//! # Messages that name their predecessor
//!
//! Such a message is admitted only if its predecessor is in flight or stored. The session refuses
//! all messages behind one that fails in flight. No timer is involved, and the refusal needs no
//! memory. Forgetting a stored message is safe: its successor is refused once, and the retry names
//! no predecessor.
//!
//! A client can queue a stored message again. It then takes a new place in the order, and counts as
//! stored only while no message before that place is refused.
//!
//! # Other messages
//!
//! A refusal holds the conversation: the node refuses later messages, too, until the client resends
//! the refused ones in their order. If the client abandons a message, the hold ends after a short
//! time.
//!
//! On a slow line, messages that the client sent before it knew of a refusal arrive late. The node
//! therefore sends a WebSocket ping after a refusal. The short time counts only from the pong, which
//! follows these messages.
//!
//! After a refusal, a client repeats all unanswered messages, also those in flight. Such a repetition
//! can cross the check mark on the line. It gets no place among the refused messages, because the
//! client will not send it again.
//!
//! A connection with too many refused messages must close: the node cannot distinguish a forgotten
//! message from a new one. After the next login, the client repeats all unanswered messages, oldest
//! first.

use std::collections::{BTreeMap, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use crate::ids::{Cid, Conversation};

/// Time that a conversation waits for a refused message after the announced retry time. Covers a
/// round trip over a bad mobile network.
const GRACE: Duration = Duration::from_secs(2);
/// Maximum time that a conversation waits for the pong that follows a refusal. Some clients send none.
const PONG_WAIT: Duration = Duration::from_secs(30);
/// Maximum time that all pings add to a hold: the wait for the slowest pong, and twice its time.
/// A client that keeps sending new messages could otherwise wait for an abandoned one for ever.
const EXTENSION_MAX: Duration = PONG_WAIT.saturating_mul(3);
/// Retry time announced for a message that should already have been repeated.
const OVERDUE_RETRY: Duration = Duration::from_millis(200);
/// Maximum number of remembered refusals of a connection: one burst of frames, and the requests in
/// flight. They take 100 KiB.
pub const REFUSED_MAX: usize = 4_352;
/// Maximum number of remembered stored messages of a connection: twice the requests in flight. They
/// take 12 KiB.
const STORED_MAX: usize = 512;

/// Refusal of a message, as its client gets it.
pub trait SendError: Clone {
    /// Creates the temporary refusal of a message whose predecessor is neither in flight nor stored.
    fn missing_predecessor() -> Self;

    /// Returns the time until the next attempt, or `None` if the refusal is final.
    fn retry_after(&self) -> Option<Duration>;

    /// Returns the same refusal with another time until the next attempt.
    #[must_use]
    fn with_retry_after(&self, wait: Duration) -> Self;
}

/// Identity of a message: hashes of conversation and `cid`, and its place in the order of arrival.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Mark {
    to: u64,
    cid: u64,
    turn: u64,
    /// Id of the predecessor that the message names.
    after: Option<u64>,
    /// Whether an earlier attempt was in flight when this one arrived.
    pub joins: bool,
}

/// Order of the messages of one connection.
#[derive(Debug)]
pub struct Order<E> {
    /// Number of messages received so far.
    turns: u64,
    /// Refusal that applies to all conversations.
    paused: Option<Box<Stop<E>>>,
    holds: BTreeMap<u64, Hold<E>>,
    /// Ids of the attempts in flight.
    in_flight: Vec<u64>,
    /// Last stored messages, oldest first.
    stored: VecDeque<StoredMessage>,
    /// Earliest time at which a hold can expire.
    first_end: Option<Duration>,
    /// Number of remembered refusals.
    count: usize,
    /// Number of remembered refusals for lack of node capacity that the client has not repeated.
    without_slot: usize,
    memory: Memory,
    /// Number of pings that were sent because of refusals.
    pings: u64,
    /// Time of the newest of these pings, until its pong arrives.
    pinged: Option<Duration>,
}

#[derive(Debug)]
struct StoredMessage {
    id: u64,
    to: u64,
    /// Place in the order of arrival, or 0 if the message has named no predecessor.
    turn: u64,
}

/// Completeness of the remembered refusals.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Memory {
    #[default]
    Whole,
    /// Refusals were forgotten: a new message may be a repeated one.
    Overrun,
}

/// Reason of a refusal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// The connections of the node together have too many messages in flight.
    NoSlot,
    /// Limit of this connection, or refusal by a shard leader.
    Own,
}

/// Refusal with its retry time.
#[derive(Debug, Clone)]
struct Stop<E> {
    error: E,
    cause: Cause,
    retry_at: Duration,
}

/// Conversation with refused messages.
#[derive(Debug)]
struct Hold<E> {
    stop: Stop<E>,
    /// Time at which the hold expires, unless a repeated message waits for a reply.
    until: Duration,
    /// Latest time to which pings can extend the hold.
    deadline: Duration,
    /// Number of pings before the newest refusal. `None` if the client certainly knows of it.
    unheard: Option<u64>,
    /// Whether a retry was refused because of an earlier message. Its ping waits for the next reply,
    /// so that retries do not extend the wait for an abandoned message.
    has_deferred_ping: bool,
    /// Refused messages, in the order of their first arrival.
    refused: Vec<RefusedMessage>,
}

#[derive(Debug)]
struct RefusedMessage {
    turn: u64,
    cid: u64,
    state: State,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    /// The client knows of the refusal and has not repeated the message.
    Told(Cause),
    /// The client has repeated the message, which waits for a reply.
    UnderWay,
}

impl<E> Default for Order<E> {
    fn default() -> Self {
        Self {
            turns: 0,
            paused: None,
            holds: BTreeMap::new(),
            in_flight: Vec::new(),
            stored: VecDeque::new(),
            first_end: None,
            count: 0,
            without_slot: 0,
            memory: Memory::default(),
            pings: 0,
            pinged: None,
        }
    }
}

impl<E: SendError> Order<E> {
    /// Identifies an arriving message. `after` is the predecessor that it names.
    pub fn mark(&mut self, to: &Conversation, cid: &Cid, after: Option<&str>) -> Mark {
        self.turns += 1;
        let (to, cid) = (hash(to), hash(&cid.as_str()));
        let after = after.map(|after| id_of(to, hash(&after)));
        Mark { to, cid, turn: self.turns, after, joins: self.in_flight.contains(&id_of(to, cid)) }
    }

    /// Returns whether refusals were forgotten. The connection must then accept no message, and
    /// close.
    #[must_use]
    pub fn is_overrun(&self) -> bool {
        self.memory == Memory::Overrun
    }

    /// Returns the number of refused messages that wait for node capacity, or behind such a
    /// message.
    #[must_use]
    pub fn without_slot(&self) -> usize {
        self.without_slot
    }

    /// Returns the time at which `forget_old` must be called.
    #[must_use]
    pub fn due(&self) -> Option<Duration> {
        self.first_end
    }

    /// Returns whether to send a ping, to learn when the client has received the latest refusals.
    pub fn needs_ping(&mut self, now: Duration) -> bool {
        let needed =
            self.pinged.is_none() && self.holds.values().any(|hold| hold.unheard.is_some());
        if needed {
            self.pings += 1;
            self.pinged = Some(now);
        }
        needed
    }

    /// Returns the payload of the next ping.
    #[must_use]
    pub fn ping_number(&self) -> u64 {
        self.pings
    }

    /// Handles a pong. The client knows of the refusals before the ping, and its repeated messages
    /// can take as long as the pong did.
    pub fn ponged(&mut self, number: u64, now: Duration) {
        if number != self.pings {
            return;
        }
        let Some(pinged) = self.pinged.take() else { return };
        let trip = now.saturating_sub(pinged);
        for hold in self.holds.values_mut().filter(|hold| hold.unheard.is_some()) {
            hold.until += trip * 2;
            if hold.unheard.take_if(|pings| *pings < number).is_none() {
                // A refusal has followed the ping, so the hold must last until the next ping leaves.
                hold.until = hold.until.max(now + GRACE);
            }
        }
        self.schedule();
    }

    /// Refuses a message that could overtake an earlier one of its conversation.
    pub fn may(&mut self, mark: Mark, now: Duration) -> Result<(), E> {
        self.forget_old(now);
        let is_in_order = match mark.after {
            Some(after) => {
                let id = mark.id();
                self.stored.retain(|stored| stored.id != id);
                self.in_flight.contains(&after) || self.is_stored(after)
            }
            None => self.holds.get(&mark.to).is_none_or(|hold| hold.lets_in(mark)),
        };
        let (stop, until) = match (&self.paused, self.holds.get(&mark.to)) {
            (Some(stop), _) => (Stop::clone(stop), stop.retry_at),
            (None, _) if is_in_order => return Ok(()),
            // Waiting for an earlier message does not extend the wait.
            (None, Some(hold)) => (hold.stop.clone(), hold.until),
            (None, None) => return Err(E::missing_predecessor().with_retry_after(OVERDUE_RETRY)),
        };
        if self.needs_hold(mark) {
            self.remember(mark, &stop);
        }
        Err(stop.again(until, now))
    }

    /// Refuses all messages of this connection for a while.
    pub fn pause(&mut self, error: &E, wait: Duration, now: Duration) {
        let retry_at =
            self.paused.as_ref().map_or(Duration::ZERO, |stop| stop.retry_at).max(now + wait);
        self.paused = Some(Box::new(Stop { error: error.clone(), cause: Cause::Own, retry_at }));
    }

    /// Records that a message is in flight, until `answered`.
    pub fn under_way(&mut self, mark: Mark) {
        self.in_flight.push(mark.id());
        if let Some(refused) = self.holds.get_mut(&mark.to).and_then(|hold| hold.find(mark)) {
            self.without_slot -= refused.without_slot();
            refused.state = State::UnderWay;
        }
    }

    /// Handles the reply to a message. `error` is `None` if the message was stored.
    pub fn answered(&mut self, mark: Mark, error: Option<&E>, now: Duration) {
        let id = mark.id();
        if let Some(at) = self.in_flight.iter().position(|other| *other == id) {
            self.in_flight.swap_remove(at);
        }
        if error.is_none() {
            if self.stored.len() == STORED_MAX {
                self.stored.pop_front();
            }
            let turn = mark.after.map_or(0, |_| mark.turn);
            self.stored.push_back(StoredMessage { id, to: mark.to, turn });
        }
        match error {
            Some(error) if error.retry_after().is_some() => {
                self.put_off(mark, error, Cause::Own, now)
            }
            _ => self.settled(mark, now),
        }
    }

    /// Remembers a temporary refusal.
    pub fn put_off(&mut self, mark: Mark, error: &E, cause: Cause, now: Duration) {
        self.stored.retain(|stored| stored.to != mark.to || stored.turn <= mark.turn);
        if !self.needs_hold(mark) {
            return;
        }
        let retry_at = now + error.retry_after().unwrap_or_default();
        let stop = Stop { error: error.clone(), cause, retry_at };
        // A message that has to wait for earlier ones gives no new information about them.
        if let Some(hold) = self.holds.get_mut(&mark.to).filter(|hold| hold.lets_in(mark)) {
            hold.stop = stop.clone();
        }
        self.remember(mark, &stop);
    }

    fn is_stored(&self, id: u64) -> bool {
        self.stored.iter().rev().any(|stored| stored.id == id)
    }

    /// Returns whether the refusal of a message must hold its conversation.
    fn needs_hold(&self, mark: Mark) -> bool {
        let is_held = |hold: &Hold<E>| hold.refused.iter().any(|refused| refused.cid == mark.cid);
        (mark.after.is_none() || self.holds.get(&mark.to).is_some_and(is_held))
            && !self.is_stored(mark.id())
    }

    /// Adds a message to the remembered refusals. A repeated message keeps its place; a new one
    /// follows all earlier ones.
    fn remember(&mut self, mark: Mark, stop: &Stop<E>) {
        let Mark { to, cid, turn, .. } = mark;
        let end = stop.retry_at + GRACE;
        if let Some(hold) = self.holds.get_mut(&to) {
            hold.extend_to(end);
            if !hold.lets_in(mark) && hold.find(mark).is_some() {
                hold.has_deferred_ping = true;
            } else {
                hold.unheard = Some(self.pings);
            }
            if let Some(known) = hold.find(mark) {
                self.without_slot -= known.without_slot();
                known.state = State::Told(stop.cause);
                self.without_slot += known.without_slot();
                // A repetition can be refused before the first attempt, which has an earlier place.
                if turn < known.turn {
                    known.turn = turn;
                    hold.refused.sort_by_key(|refused| refused.turn);
                }
                let until = hold.end(None);
                return self.look_at(until);
            }
        }
        if self.count >= REFUSED_MAX {
            self.memory = Memory::Overrun;
            return;
        }
        let refused = RefusedMessage { turn, cid, state: State::Told(stop.cause) };
        self.count += 1;
        self.without_slot += refused.without_slot();
        let hold = self.holds.entry(to).or_insert_with(|| Hold {
            stop: stop.clone(),
            until: end,
            deadline: end + EXTENSION_MAX,
            unheard: Some(self.pings),
            has_deferred_ping: false,
            refused: Vec::new(),
        });
        let slot = hold.refused.partition_point(|refused| refused.turn < turn);
        hold.refused.insert(slot, refused);
        let until = hold.end(None);
        self.look_at(until);
    }

    fn settled(&mut self, mark: Mark, now: Duration) {
        let Some(hold) = self.holds.get_mut(&mark.to) else {
            return;
        };
        for refused in hold.refused.extract_if(.., |refused| refused.cid == mark.cid) {
            self.count -= 1;
            self.without_slot -= refused.without_slot();
        }
        hold.extend_to(now + GRACE);
        if std::mem::take(&mut hold.has_deferred_ping) {
            hold.unheard = Some(self.pings);
        }
        let until = hold.end(None);
        if hold.refused.is_empty() {
            self.holds.remove(&mark.to);
        }
        self.look_at(until);
    }

    /// Removes conversations whose messages the client should have repeated long ago.
    pub fn forget_old(&mut self, now: Duration) {
        if self.paused.as_ref().is_some_and(|stop| stop.retry_at <= now) {
            self.paused = None;
        }
        if self.first_end.is_none_or(|end| now < end) {
            return;
        }
        // Invariant: each message in flight gets a reply. A hold that waits for a reply therefore
        // ends, too.
        let pinged = self.pinged;
        let old = |hold: &Hold<E>| hold.end(pinged) <= now && !hold.waits_for_an_answer();
        for (_, hold) in self.holds.extract_if(.., |_, hold| old(hold)) {
            self.count -= hold.refused.len();
            self.without_slot -=
                hold.refused.iter().map(RefusedMessage::without_slot).sum::<usize>();
        }
        self.schedule();
    }

    /// Schedules the next check. A hold that waits for a reply is checked when the reply arrives.
    fn schedule(&mut self) {
        let ends = self.holds.values().filter(|hold| !hold.waits_for_an_answer());
        self.first_end = ends.map(|hold| hold.end(self.pinged)).min();
    }

    /// Schedules a check for the end of a hold.
    fn look_at(&mut self, end: Duration) {
        let first = self.first_end.map_or(end, |first| first.min(end));
        self.first_end = (!self.holds.is_empty()).then_some(first);
    }

    /// Checks the invariants.
    #[cfg(test)]
    fn check(&self) {
        let remembered: usize = self.holds.values().map(|hold| hold.refused.len()).sum();
        assert_eq!(remembered, self.count, "the counter matches the remembered refusals");
        assert!(remembered <= REFUSED_MAX, "the number of remembered refusals is limited");
        assert!(self.stored.len() <= STORED_MAX, "the number of stored ids is limited");
        let all = self.holds.values().flat_map(|hold| &hold.refused);
        assert_eq!(
            all.map(RefusedMessage::without_slot).sum::<usize>(),
            self.without_slot,
            "the counter matches the remembered refusals"
        );
        for hold in self.holds.values() {
            assert!(!hold.refused.is_empty(), "a hold has at least one refused message");
            assert!(
                hold.stop.retry_at + GRACE <= hold.until,
                "a client that waits as announced must not miss the end of the hold"
            );
            assert!(
                hold.refused.is_sorted_by_key(|refused| refused.turn),
                "refused messages keep the order of their first arrival"
            );
            let in_time = self.first_end.is_some_and(|end| end <= hold.end(self.pinged));
            assert!(
                in_time || hold.waits_for_an_answer(),
                "the next check comes before the hold expires"
            );
        }
    }
}

impl Mark {
    fn id(self) -> u64 {
        id_of(self.to, self.cid)
    }
}

impl RefusedMessage {
    fn without_slot(&self) -> usize {
        usize::from(self.state == State::Told(Cause::NoSlot))
    }
}

impl<E: SendError> Hold<E> {
    /// Returns whether all refused messages before this one are in flight again.
    fn lets_in(&self, mark: Mark) -> bool {
        let mut before = self.refused.iter().take_while(|refused| refused.cid != mark.cid);
        before.all(|refused| refused.state == State::UnderWay)
    }

    /// Returns the time at which the hold expires. `pinged` is the time of a ping without a pong.
    fn end(&self, pinged: Option<Duration>) -> Duration {
        let pong = pinged.filter(|_| self.unheard.is_some()).map(|pinged| pinged + PONG_WAIT);
        pong.map_or(self.until, |pong| pong.max(self.until)).min(self.deadline)
    }

    fn extend_to(&mut self, end: Duration) {
        self.until = self.until.max(end);
        self.deadline = self.deadline.max(end + EXTENSION_MAX);
    }

    fn find(&mut self, mark: Mark) -> Option<&mut RefusedMessage> {
        self.refused.iter_mut().find(|refused| refused.cid == mark.cid)
    }

    fn waits_for_an_answer(&self) -> bool {
        self.refused.iter().any(|refused| refused.state == State::UnderWay)
    }
}

impl<E: SendError> Stop<E> {
    /// Returns the refusal with the remaining retry time. After that time, a client that comes too
    /// early should repeat soon, and before the hold ends.
    fn again(&self, until: Duration, now: Duration) -> E {
        let soon = until.saturating_sub(now).min(OVERDUE_RETRY);
        let left = self.retry_at.checked_sub(now).filter(|left| !left.is_zero()).unwrap_or(soon);
        self.error.with_retry_after(left.max(Duration::from_millis(1)))
    }
}

/// Returns a hash that all attempts of a message share.
const fn id_of(to: u64, cid: u64) -> u64 {
    to.rotate_left(1) ^ cid
}

fn hash(of: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    of.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests;
