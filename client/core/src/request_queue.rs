//! Request queue: requests of the application, with optional retries.
//!
//! Owns      all queued requests, and the unanswered ones that may be repeated.
//! Promises  at most one attempt for a normal request. A request with retries is repeated after a
//!           lost connection and after a temporary refusal, for one minute.
//! Never     keeps an order between requests: the application waits for a reply if it needs one.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::Value;

use super::protocol::Fault;
use super::reconnect::Backoff;

/// Time for all attempts of a request with retries.
const RETRY_TIME: Duration = Duration::from_secs(60);

/// Retries of a request.
#[derive(Debug)]
enum Retry {
    Never,
    Until { deadline: Duration, not_before: Duration, backoff: Backoff },
}

#[derive(Debug)]
struct QueuedRequest {
    op: String,
    d: Value,
    retry: Retry,
    /// Error of the last attempt.
    error: Option<Fault>,
}

/// Queue of requests. Each request has a ticket, by which the application finds the reply.
#[derive(Debug, Default)]
pub(super) struct RequestQueue {
    waiting: BTreeMap<u64, QueuedRequest>,
    /// Unanswered requests with retries.
    sent: BTreeMap<u64, QueuedRequest>,
    last_ticket: u64,
}

impl RequestQueue {
    /// Returns the number of requests that wait or may be repeated.
    #[must_use]
    pub(super) fn len(&self) -> usize {
        self.waiting.len() + self.sent.len()
    }

    /// Adds a request without retries. Returns its ticket.
    pub(super) fn push(&mut self, op: &str, d: Value) -> u64 {
        self.insert(op, d, Retry::Never)
    }

    /// Adds a request with retries. Returns its ticket.
    pub(super) fn push_with_retries(&mut self, op: &str, d: Value, now: Duration) -> u64 {
        let deadline = now + RETRY_TIME;
        self.insert(op, d, Retry::Until { deadline, not_before: now, backoff: Backoff::default() })
    }

    fn insert(&mut self, op: &str, d: Value, retry: Retry) -> u64 {
        self.last_ticket += 1;
        let request = QueuedRequest { op: op.to_owned(), d, retry, error: None };
        self.waiting.insert(self.last_ticket, request);
        self.last_ticket
    }

    /// Returns the next request to send, with its ticket.
    pub(super) fn take(&mut self, now: Duration) -> Option<(u64, String, Value)> {
        let ready = |request: &QueuedRequest| match request.retry {
            Retry::Never => true,
            Retry::Until { not_before, .. } => not_before <= now,
        };
        let ticket = *self.waiting.iter().find(|(_, request)| ready(request))?.0;
        let request = self.waiting.remove(&ticket)?;
        if matches!(request.retry, Retry::Never) {
            return Some((ticket, request.op, request.d));
        }
        let next = (ticket, request.op.clone(), request.d.clone());
        self.sent.insert(ticket, request);
        Some(next)
    }

    /// Removes a request after its successful reply.
    pub(super) fn answered(&mut self, ticket: u64) {
        self.sent.remove(&ticket);
    }

    /// Handles a refusal. Returns the error if the request is not repeated.
    ///
    /// `chance` is a new random number from 0 to 1.
    pub(super) fn refused(
        &mut self,
        ticket: u64,
        fault: Fault,
        now: Duration,
        chance: f64,
    ) -> Option<Fault> {
        let Some(mut request) = self.sent.remove(&ticket) else {
            return Some(fault);
        };
        let Retry::Until { deadline, not_before, backoff } = &mut request.retry else {
            return Some(fault);
        };
        let required = Duration::from_millis(fault.retry_after_ms.unwrap_or(0));
        *not_before = now + backoff.next(chance).max(required);
        if !fault.retry || *not_before >= *deadline {
            return Some(fault);
        }
        request.error = Some(fault);
        self.waiting.insert(ticket, request);
        None
    }

    /// Handles the loss of the connection of a request. Returns whether the request is repeated.
    pub(super) fn lost(&mut self, ticket: u64) -> bool {
        let request = self.sent.remove(&ticket);
        let again = request.is_some();
        self.waiting.extend(request.map(|request| (ticket, request)));
        again
    }

    /// Removes the requests whose deadline has passed. Returns them with their last error.
    pub(super) fn expire(&mut self, now: Duration) -> Vec<(u64, Option<Fault>)> {
        let over = |request: &QueuedRequest| match request.retry {
            Retry::Never => false,
            Retry::Until { deadline, .. } => deadline <= now,
        };
        let mut expired = Vec::new();
        for requests in [&mut self.waiting, &mut self.sent] {
            let gone = requests.extract_if(.., |_, request| over(request));
            expired.extend(gone.map(|(ticket, request)| (ticket, request.error)));
        }
        expired.sort_by_key(|(ticket, _)| *ticket);
        expired
    }

    /// Removes all waiting requests after the client has stopped. Returns their tickets.
    pub(super) fn drain(&mut self) -> Vec<u64> {
        std::mem::take(&mut self.waiting).into_keys().collect()
    }

    /// Returns the time of the next deadline or, on an open connection, of the next retry.
    #[must_use]
    pub(super) fn wake(&self, is_live: bool) -> Option<Duration> {
        let all = self.waiting.values().chain(self.sent.values());
        let deadlines = all.filter_map(|request| match request.retry {
            Retry::Never => None,
            Retry::Until { deadline, .. } => Some(deadline),
        });
        let retries = self.waiting.values().filter_map(|request| match request.retry {
            Retry::Until { not_before, .. } if is_live => Some(not_before),
            _ => None,
        });
        deadlines.chain(retries).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    fn ops(queue: &mut RequestQueue, now: Duration) -> Vec<String> {
        std::iter::from_fn(|| queue.take(now)).map(|(_, op, _)| op).collect()
    }

    #[test]
    fn only_requests_with_retries_are_repeated_on_the_next_connection() {
        let mut queue = RequestQueue::default();
        let (once, again) = (
            queue.push("device.list", json!({})),
            queue.push_with_retries("group.create", json!({}), ms(0)),
        );
        assert_eq!(ops(&mut queue, ms(0)), ["device.list", "group.create"]);
        assert!(!queue.lost(once));
        assert!(queue.lost(again));
        assert_eq!(ops(&mut queue, ms(0)), ["group.create"]);
        queue.answered(again);
        assert!(!queue.lost(again), "an answered request is not repeated");
        assert_eq!(queue.len(), 0);
    }

    #[test]
    fn a_retry_waits_as_long_as_the_node_demands() {
        let mut queue = RequestQueue::default();
        let ticket = queue.push_with_retries("group.create", json!({}), ms(0));
        queue.take(ms(0));
        let mut busy = Fault::here("rate_limited", "", true);
        busy.retry_after_ms = Some(700);
        assert_eq!(queue.refused(ticket, busy, ms(10), 1.0), None);
        assert_eq!(queue.take(ms(709)), None);
        assert_eq!((queue.wake(true), queue.wake(false)), (Some(ms(710)), Some(ms(60_000))));
        assert!(queue.take(ms(710)).is_some());
        let no = Fault::here("forbidden", "", false);
        assert_eq!(queue.refused(ticket, no.clone(), ms(711), 1.0), Some(no));
        assert_eq!(queue.wake(true), None);
    }

    #[test]
    fn after_a_minute_a_request_fails_with_its_last_error() {
        let mut queue = RequestQueue::default();
        let refused = queue.push_with_retries("group.list", json!({}), ms(0));
        let silent = queue.push_with_retries("group.info", json!({}), ms(0));
        queue.take(ms(0));
        queue.take(ms(0));
        let busy = Fault::here("unavailable", "no leader", true);
        queue.refused(refused, busy.clone(), ms(10), 0.0);
        assert_eq!(queue.expire(ms(59_999)), []);
        assert_eq!(queue.expire(ms(60_000)), [(refused, Some(busy)), (silent, None)]);
    }
}
