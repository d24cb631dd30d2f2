//! Outbound: requests to the node, and the conditions for sending them.

use std::time::Duration;

use super::{Acks, Effect, Phase, Purpose, QUEUED_MAX, Rules, connection_lost, increment};
use crate::frames::{self, Format};
use crate::outbox::SendRequest;
use crate::protocol::{Fault, Request};
use crate::reorder::{DueRequest, PULL_LIMIT};

impl Rules {
    /// Encodes the request of an [`Effect::Write`]. Unlike [`frames::encode`], adds `after` to a
    /// message with an unanswered predecessor, so that an overloaded node keeps their order.
    #[must_use]
    pub fn encode(&self, request: &Request, format: Format) -> Vec<u8> {
        if let Request::Send { id, letter } = request
            && let Some(Purpose::Send(number)) = self.in_flight.get(id)
            && let Some(after) = self.outbox.predecessor(*number)
        {
            return frames::encode_send_after(*id, letter, after, format);
        }
        frames::encode(request, format)
    }

    pub(super) fn due_live(&mut self, now: Duration, fx: &mut Vec<Effect>) {
        if self.ping_at <= now {
            self.ping_at = now + self.ping_interval();
            let n = if self.settings.acks == Acks::Never { None } else { self.entries.take_ack() };
            self.store_position(n, fx);
            fx.push(Effect::Write(Request::Ping { n }));
        }
        for request in self.entries.due(now) {
            match request {
                DueRequest::Ack(_) if self.settings.acks == Acks::Never => {}
                DueRequest::Ack(n) => {
                    self.store_position(Some(n), fx);
                    fx.push(Effect::Write(Request::Ack { n }));
                }
                DueRequest::Pull(after) => {
                    let id = increment(&mut self.next_id);
                    self.in_flight.insert(id, Purpose::Pull(after));
                    fx.push(Effect::Write(Request::Pull { id, after, limit: PULL_LIMIT }));
                }
            }
        }
        let mut sends = Vec::new();
        let next_id = &mut self.next_id;
        self.outbox.due(now, &mut || increment(next_id), &mut sends);
        self.write_sends(sends, fx);
        self.send_queued(now, fx);
    }

    /// Stores the position before it is acknowledged. Otherwise, a crash in between would lose
    /// events.
    pub(super) fn store_position(&self, n: Option<u64>, fx: &mut Vec<Effect>) {
        if n.is_some() {
            fx.extend(self.entries.position().map(Effect::Store));
        }
    }

    pub(super) fn acknowledge(&mut self, fx: &mut Vec<Effect>) {
        if self.settings.acks == Acks::Never {
            return;
        }
        let n = self.entries.take_ack();
        self.store_position(n, fx);
        fx.extend(n.map(|n| Effect::Write(Request::Ack { n })));
    }

    pub(super) fn send_next(&mut self, to: &str, now: Duration, fx: &mut Vec<Effect>) {
        if !self.is_live() {
            return;
        }
        let mut sends = Vec::new();
        let next_id = &mut self.next_id;
        self.outbox.send_next(to, now, &mut || increment(next_id), &mut sends);
        self.write_sends(sends, fx);
    }

    pub(super) fn write_sends(&mut self, sends: Vec<SendRequest>, fx: &mut Vec<Effect>) {
        for SendRequest { id, number, letter } in sends {
            self.in_flight.insert(id, Purpose::Send(number));
            fx.push(Effect::Write(Request::Send { id, letter }));
        }
    }

    pub(super) fn report_read(&mut self, conv: &str, fx: &mut Vec<Effect>) {
        if !self.is_live() {
            return;
        }
        let Some(seq) = self.read_reports.take(conv) else {
            return;
        };
        let id = increment(&mut self.next_id);
        self.in_flight.insert(id, Purpose::Read(conv.to_owned(), seq));
        fx.push(Effect::Write(Request::Read { id, conv: conv.to_owned(), seq }));
    }

    pub(super) fn check_capacity(&self) -> Result<(), Fault> {
        if self.phase == Phase::Stopped {
            return Err(Fault::here("gone", "the client has stopped", false));
        }
        if self.queue.len() >= QUEUED_MAX || self.in_flight.len() >= 64 * QUEUED_MAX {
            return Err(Fault::here("rate_limited", "too many requests at once", true));
        }
        Ok(())
    }

    pub(super) fn send_queued(&mut self, now: Duration, fx: &mut Vec<Effect>) {
        if !self.is_live() {
            return;
        }
        while let Some((ticket, op, d)) = self.queue.take(now) {
            let id = increment(&mut self.next_id);
            self.in_flight.insert(id, Purpose::Other(ticket));
            fx.push(Effect::Write(Request::Other { id: Some(id), op, d }));
        }
    }

    /// Answers all requests whose retries have expired, with their last error.
    pub(super) fn expire_queued(&mut self, now: Duration, fx: &mut Vec<Effect>) {
        for (ticket, error) in self.queue.expire(now) {
            self.in_flight.retain(|_, purpose| *purpose != Purpose::Other(ticket));
            fx.push(Effect::Reply { ticket, result: Err(error.unwrap_or_else(connection_lost)) });
        }
    }
}
