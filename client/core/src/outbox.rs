//! Outbox: keeps each message until a node accepts or finally refuses it.
//!
//! Owns      the unanswered messages in their order. Each keeps its `cid` for all retries.
//! Promises  to send the messages of a conversation in order. After a lost connection, all
//!           unanswered ones are resent, oldest first. After a timeout, only the oldest is resent.
//! Never     gives up: without a reply, the outcome of a message is unknown.
//!
//! A later message must not overtake a refused one. So each attempt names its unanswered
//! predecessor, and after a temporary refusal the outbox resends from the refused message on.
//! The window then restarts at one message, and grows by one with each acceptance (slow start).

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use super::protocol::{Fault, Letter};
use super::reconnect::{Backoff, Pause};

/// Reply timeout of the oldest message of a conversation. Nodes reply sooner, even under overload.
const REPLY_WAIT: Duration = Duration::from_secs(10);

/// Unanswered message.
#[derive(Debug)]
struct PendingMessage {
    letter: Arc<Letter>,
    /// Id of the last request with this message on this connection. For older requests, only an
    /// acceptance counts.
    request: Option<u64>,
    /// Whether the message has been sent on any connection.
    was_sent: bool,
}

/// Unanswered messages of one conversation.
#[derive(Debug, Default)]
struct Conversation {
    /// Numbers of the messages, oldest first. The first `in_flight` await a reply on this
    /// connection.
    queue: VecDeque<u64>,
    in_flight: usize,
    /// Number of messages in flight at which sending stops, from 1 to the window of the outbox.
    window: usize,
    /// Start of the reply timeout: the last attempt of the oldest message, or the reply to its
    /// predecessor.
    waiting_since: Duration,
    backoff: Backoff,
    pause: Option<Pause>,
}

impl Conversation {
    /// Returns the end of the pause, or else of the reply timeout.
    fn wake(&self) -> Duration {
        self.pause.map_or(self.waiting_since + REPLY_WAIT, |pause| pause.until)
    }
}

/// Message to send.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct SendRequest {
    /// Id of the request.
    pub(super) id: u64,
    /// Number of the message in the outbox.
    pub(super) number: u64,
    /// Content.
    pub(super) letter: Arc<Letter>,
}

/// Consequence of a refusal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Refusal {
    /// The conversation pauses for this time. Then it resends from the refused message on.
    Paused(Fault, Duration),
    /// An earlier refusal has already paused the conversation.
    AlreadyPaused,
    /// The refusal is final. The message is removed.
    Final(Fault),
    /// The refused request is outdated: the message has been repeated since.
    Stale,
}

/// Unanswered messages of all conversations.
#[derive(Debug)]
pub(super) struct Outbox {
    window: usize,
    pending: BTreeMap<u64, PendingMessage>,
    conversations: BTreeMap<String, Conversation>,
    next: u64,
    wake: Option<Duration>,
}

impl Outbox {
    /// Creates an outbox with at most `window` unanswered messages per conversation on a
    /// connection.
    #[must_use]
    pub(super) fn new(window: usize) -> Self {
        let (pending, conversations) = (BTreeMap::new(), BTreeMap::new());
        Self { window: window.max(1), pending, conversations, next: 1, wake: None }
    }

    /// Returns the number of unanswered messages.
    #[must_use]
    pub(super) fn len(&self) -> usize {
        self.pending.len()
    }

    /// Returns an unanswered message.
    #[must_use]
    pub(super) fn letter(&self, number: u64) -> Option<&Arc<Letter>> {
        self.pending.get(&number).map(|pending| &pending.letter)
    }

    /// Returns the `cid` of the previous unanswered message in the same conversation.
    #[must_use]
    pub(super) fn predecessor(&self, number: u64) -> Option<&str> {
        let letter = self.letter(number)?;
        let queue = &self.conversations.get(&letter.to)?.queue;
        let cids = |end| queue.range(..end).filter_map(|it| Some(self.letter(*it)?.cid.as_str()));
        // An application can queue the same `cid` twice. Only its first place orders other messages.
        (0..queue.binary_search(&number).ok()?).rev().find_map(|at| {
            let cid = self.letter(queue[at])?.cid.as_str();
            (cid != letter.cid && cids(at).all(|earlier| earlier != cid)).then_some(cid)
        })
    }

    /// Returns all unanswered messages, oldest first. Applications store them to survive a restart.
    pub(super) fn letters(&self) -> impl Iterator<Item = &Letter> {
        self.pending.values().map(|pending| pending.letter.as_ref())
    }

    /// Adds a message at the end of its conversation. Returns its number.
    pub(super) fn push(&mut self, letter: Letter) -> u64 {
        let number = self.next;
        self.next += 1;
        match self.conversations.get_mut(&letter.to) {
            Some(conversation) => conversation.queue.push_back(number),
            None => {
                let conversation = Conversation {
                    queue: [number].into(),
                    window: self.window,
                    ..Conversation::default()
                };
                self.conversations.insert(letter.to.clone(), conversation);
            }
        }
        let letter = Arc::new(letter);
        self.pending.insert(number, PendingMessage { letter, request: None, was_sent: false });
        number
    }

    /// Adds the next messages of a conversation to `out`, if it can send any. `ids` creates request
    /// ids.
    pub(super) fn send_next(
        &mut self,
        to: &str,
        now: Duration,
        ids: &mut impl FnMut() -> u64,
        out: &mut Vec<SendRequest>,
    ) {
        let Some(conversation) = self.conversations.get_mut(to) else {
            return;
        };
        if conversation.pause.is_some() {
            return;
        }
        if conversation.in_flight == 0 {
            conversation.waiting_since = now;
        }
        let timeout = conversation.waiting_since + REPLY_WAIT;
        while conversation.in_flight < conversation.window {
            let Some(number) = conversation.queue.get(conversation.in_flight).copied() else {
                return;
            };
            // Invariant: conversations contain only numbers of unanswered messages.
            let Some(pending) = self.pending.get_mut(&number) else {
                return;
            };
            conversation.in_flight += 1;
            let id = ids();
            pending.request = Some(id);
            pending.was_sent = true;
            self.wake = Some(self.wake.map_or(timeout, |wake| wake.min(timeout)));
            out.push(SendRequest { id, number, letter: Arc::clone(&pending.letter) });
        }
    }

    /// Adds the next messages of all conversations to `out`, oldest first.
    pub(super) fn send_all(
        &mut self,
        now: Duration,
        ids: &mut impl FnMut() -> u64,
        out: &mut Vec<SendRequest>,
    ) {
        let names = self.conversations.keys().cloned().collect();
        self.send_to(names, now, ids, out);
    }

    /// Adds the next messages of these conversations to `out`, oldest first.
    fn send_to(
        &mut self,
        names: Vec<String>,
        now: Duration,
        ids: &mut impl FnMut() -> u64,
        out: &mut Vec<SendRequest>,
    ) {
        let start = out.len();
        for name in names {
            // The ids are placeholders. The final ids follow after sorting.
            self.send_next(&name, now, &mut || 0, out);
        }
        out[start..].sort_by_key(|send| send.number);
        for send in &mut out[start..] {
            send.id = ids();
            if let Some(pending) = self.pending.get_mut(&send.number) {
                pending.request = Some(send.id);
            }
        }
    }

    /// Removes a message that has never been sent. Returns whether it did.
    pub(super) fn withdraw(&mut self, number: u64) -> bool {
        let is_unsent = self.pending.get(&number).is_some_and(|pending| !pending.was_sent);
        is_unsent && self.remove(number).is_some()
    }

    /// Removes an accepted message. Returns false if it was removed before.
    pub(super) fn accepted(&mut self, number: u64, now: Duration) -> bool {
        let Some(pending) = self.pending.get(&number) else {
            return false;
        };
        if let Some(conversation) = self.conversations.get_mut(&pending.letter.to) {
            if conversation.queue.front() == Some(&number) {
                conversation.backoff.reset();
                conversation.waiting_since = now;
            }
            if conversation.pause.is_none() && conversation.window < self.window {
                conversation.window += 1;
            }
        }
        self.remove(number);
        true
    }

    /// Handles the refusal of request `id`. `chance` is a new random number from 0 to 1.
    pub(super) fn refused(
        &mut self,
        number: u64,
        id: u64,
        fault: Fault,
        now: Duration,
        chance: f64,
    ) -> Refusal {
        let Some(pending) = self.pending.get(&number) else {
            return Refusal::Stale;
        };
        if pending.request != Some(id) {
            return Refusal::Stale;
        }
        let Some(conversation) = self.conversations.get_mut(&pending.letter.to) else {
            return Refusal::Stale;
        };
        let at = conversation.queue.partition_point(|queued| *queued < number);
        if !fault.retry {
            if at == 0 {
                conversation.waiting_since = now;
            }
            self.remove(number);
            return Refusal::Final(fault);
        }
        let awaits_retry = at >= conversation.in_flight;
        conversation.in_flight = conversation.in_flight.min(at);
        if awaits_retry || conversation.pause.is_some() {
            return Refusal::AlreadyPaused;
        }
        let required = Duration::from_millis(fault.retry_after_ms.unwrap_or(0));
        let pause = Pause::new(conversation.backoff.next(chance), required, now);
        conversation.pause = Some(pause);
        conversation.window = 1;
        self.wake_by(pause.until);
        Refusal::Paused(fault, pause.until - now)
    }

    /// Shortens the pause of a conversation, because the application has a new message for it.
    pub(super) fn shorten_pause(&mut self, to: &str) {
        let Some(pause) =
            self.conversations.get_mut(to).and_then(|conversation| conversation.pause.as_mut())
        else {
            return;
        };
        pause.shorten();
        let until = pause.until;
        self.wake_by(until);
    }

    fn wake_by(&mut self, at: Duration) {
        self.wake = Some(self.wake.map_or(at, |wake| wake.min(at)));
    }

    /// Resets the state of a lost connection: nothing is in flight, and no conversation pauses.
    /// Reduced windows stay, because the next node may be overloaded, too.
    pub(super) fn detach(&mut self) {
        for conversation in self.conversations.values_mut() {
            conversation.in_flight = 0;
            conversation.pause = None;
        }
        for pending in self.pending.values_mut() {
            pending.request = None;
        }
        self.wake = None;
    }

    /// Resumes conversations after their pause, and resends the oldest message after a timeout.
    pub(super) fn due(
        &mut self,
        now: Duration,
        ids: &mut impl FnMut() -> u64,
        out: &mut Vec<SendRequest>,
    ) {
        if self.wake.is_none_or(|at| at > now) {
            return;
        }
        self.wake = None;
        let (mut again, mut overdue) = (Vec::new(), Vec::new());
        for (name, conversation) in &mut self.conversations {
            if conversation.pause.take_if(|pause| pause.until <= now).is_some() {
                again.push(name.clone());
            }
            if conversation.in_flight == 0 && conversation.pause.is_none() {
                continue;
            }
            if conversation.wake() <= now
                && let Some(&number) = conversation.queue.front()
            {
                conversation.waiting_since = now;
                overdue.push(number);
            }
            let at = conversation.wake();
            self.wake = Some(self.wake.map_or(at, |wake| wake.min(at)));
        }
        overdue.sort_unstable();
        for number in overdue {
            let Some(pending) = self.pending.get_mut(&number) else { continue };
            let id = *pending.request.insert(ids());
            out.push(SendRequest { id, number, letter: Arc::clone(&pending.letter) });
        }
        self.send_to(again, now, ids, out);
    }

    /// Returns the earliest time at which `due` may have work.
    #[must_use]
    pub(super) fn wake(&self) -> Option<Duration> {
        self.wake
    }

    fn remove(&mut self, number: u64) -> Option<Arc<Letter>> {
        let letter = self.pending.remove(&number)?.letter;
        let conversation = self.conversations.get_mut(&letter.to)?;
        // Replies usually answer the first message, because nodes reply in order.
        let at = conversation.queue.iter().position(|queued| *queued == number)?;
        conversation.queue.remove(at);
        if at < conversation.in_flight {
            conversation.in_flight -= 1;
        }
        if conversation.queue.is_empty() {
            self.conversations.remove(&letter.to);
        }
        Some(letter)
    }

    /// Checks the invariants.
    pub(super) fn check(&self) {
        let mut queued = 0;
        for conversation in self.conversations.values() {
            // Invariant: a conversation is in order, and its unanswered messages fit the window.
            debug_assert!(conversation.queue.iter().is_sorted());
            debug_assert!(conversation.in_flight <= conversation.queue.len().min(self.window));
            queued += conversation.queue.len();
        }
        // Invariant: each unanswered message belongs to exactly one conversation.
        debug_assert_eq!(queued, self.pending.len());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Ids(u64);

    impl Ids {
        fn next(&mut self) -> impl FnMut() -> u64 + '_ {
            || {
                self.0 += 1;
                self.0
            }
        }
    }

    fn letter(to: &str, cid: &str) -> Letter {
        Letter::text(to, cid.into(), "hi")
    }

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    fn cids(sends: &[SendRequest]) -> Vec<&str> {
        sends.iter().map(|send| send.letter.cid.as_str()).collect()
    }

    fn busy() -> Fault {
        Fault::here("unavailable", "no majority", true)
    }

    #[test]
    fn the_window_limits_unanswered_messages_per_conversation() {
        let (mut outbox, mut ids, mut out) = (Outbox::new(2), Ids(0), Vec::new());
        for cid in ["a1", "a2", "a3"] {
            outbox.push(letter("u:a", cid));
        }
        outbox.push(letter("u:b", "b1"));
        outbox.send_next("u:a", ms(0), &mut ids.next(), &mut out);
        outbox.send_next("u:b", ms(0), &mut ids.next(), &mut out);
        assert_eq!(cids(&out), ["a1", "a2", "b1"]);
        out.clear();
        assert!(outbox.accepted(1, ms(0)));
        assert!(!outbox.accepted(1, ms(0)));
        outbox.send_next("u:a", ms(0), &mut ids.next(), &mut out);
        assert_eq!(cids(&out), ["a3"]);
        outbox.check();
    }

    #[test]
    fn after_a_temporary_refusal_all_messages_are_repeated_in_order() {
        let (mut outbox, mut ids, mut out) = (Outbox::new(8), Ids(0), Vec::new());
        for cid in ["1", "2", "3"] {
            outbox.push(letter("u:a", cid));
        }
        outbox.send_next("u:a", ms(0), &mut ids.next(), &mut out);
        assert_eq!(outbox.refused(1, 1, busy(), ms(10), 1.0), Refusal::Paused(busy(), ms(500)));
        assert_eq!(outbox.refused(3, 3, busy(), ms(11), 1.0), Refusal::AlreadyPaused);
        outbox.accepted(2, ms(12));
        outbox.push(letter("u:a", "4"));
        out.clear();
        outbox.send_next("u:a", ms(20), &mut ids.next(), &mut out);
        outbox.due(ms(509), &mut ids.next(), &mut out);
        assert!(out.is_empty());
        outbox.due(ms(510), &mut ids.next(), &mut out);
        assert_eq!(cids(&out), ["1"]);
        outbox.accepted(1, ms(515));
        outbox.send_next("u:a", ms(515), &mut ids.next(), &mut out);
        assert_eq!(cids(&out), ["1", "3", "4"]);
        // The reply to an outdated request has no effect.
        assert_eq!(outbox.refused(3, 3, busy(), ms(520), 1.0), Refusal::Stale);
        outbox.check();
    }

    #[test]
    fn a_final_refusal_lets_the_next_message_go() {
        let (mut outbox, mut ids, mut out) = (Outbox::new(1), Ids(0), Vec::new());
        outbox.push(letter("u:a", "1"));
        outbox.push(letter("u:a", "2"));
        outbox.send_next("u:a", ms(0), &mut ids.next(), &mut out);
        let fault = Fault::here("blocked", "", false);
        assert_eq!(outbox.refused(1, 1, fault.clone(), ms(0), 0.0), Refusal::Final(fault));
        out.clear();
        outbox.send_next("u:a", ms(0), &mut ids.next(), &mut out);
        assert_eq!(cids(&out), ["2"]);
    }

    #[test]
    fn a_new_connection_repeats_all_messages_oldest_first() {
        let (mut outbox, mut ids, mut out) = (Outbox::new(8), Ids(0), Vec::new());
        for (to, cid) in [("u:z", "1"), ("u:a", "2"), ("u:z", "3"), ("u:m", "4")] {
            outbox.push(letter(to, cid));
            outbox.send_next(to, ms(0), &mut ids.next(), &mut out);
        }
        outbox.refused(4, 4, busy(), ms(0), 1.0);
        outbox.detach();
        outbox.push(letter("u:a", "5"));
        out.clear();
        outbox.send_all(ms(50), &mut ids.next(), &mut out);
        assert_eq!(cids(&out), ["1", "2", "3", "4", "5"]);
        assert!(out.iter().map(|send| send.id).is_sorted());
        outbox.check();
    }

    #[test]
    fn a_new_message_shortens_a_long_pause() {
        let (mut outbox, mut ids, mut out) = (Outbox::new(8), Ids(0), Vec::new());
        outbox.push(letter("u:a", "1"));
        for refusal in 1..=8 {
            let now = ms(100_000 * refusal);
            outbox.send_next("u:a", now, &mut ids.next(), &mut out);
            outbox.refused(1, refusal, busy(), now, 1.0);
            outbox.due(now + ms(30_000), &mut Ids(refusal).next(), &mut out);
        }
        outbox.refused(1, 9, busy(), ms(900_000), 1.0);
        out.clear();
        outbox.due(ms(900_100), &mut ids.next(), &mut out);
        assert_eq!(outbox.wake(), Some(ms(930_000)));
        outbox.shorten_pause("u:a");
        outbox.push(letter("u:a", "2"));
        assert_eq!(outbox.wake(), Some(ms(903_875)));
        outbox.due(ms(903_875), &mut ids.next(), &mut out);
        assert_eq!(cids(&out), ["1"]);
        outbox.check();
    }

    #[test]
    fn a_message_without_a_reply_is_repeated() {
        let (mut outbox, mut ids, mut out) = (Outbox::new(8), Ids(0), Vec::new());
        outbox.push(letter("u:a", "1"));
        outbox.send_next("u:a", ms(0), &mut ids.next(), &mut out);
        out.clear();
        assert_eq!(outbox.wake(), Some(ms(10_000)));
        outbox.due(ms(10_000), &mut ids.next(), &mut out);
        assert_eq!(cids(&out), ["1"]);
        assert!(outbox.accepted(1, ms(10_000)));
        assert_eq!(outbox.len(), 0);
    }
}
