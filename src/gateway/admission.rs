//! Admission: accepts a request of a connection, or returns the time of the next attempt.

use std::time::Duration;

use actors::ids::millis;
use actors::session::message_order::{Cause, Mark, SendError};

use super::in_flight::weight_of;
use super::rules::{Connection, TICK};
use super::wire::{Code, Error, PresenceRequest, Request};
use super::{Limits, Now};

impl SendError for Error {
    fn missing_predecessor() -> Self {
        let text = "after: this connection has no such message in flight or stored in this \
                    conversation; resend the unanswered messages, oldest first";
        Self::new(Code::RateLimited, text)
    }

    fn retry_after(&self) -> Option<Duration> {
        self.code.retry().then(|| Duration::from_millis(self.retry_after_ms.unwrap_or_default()))
    }

    fn with_retry_after(&self, wait: Duration) -> Self {
        Self { retry_after_ms: Some(millis(wait)), ..self.clone() }
    }
}

impl Connection {
    /// Checks rate limits and capacity for a request, and for a message also the order of its
    /// conversation.
    pub(super) fn may(
        &mut self,
        id: Option<&str>,
        request: &Request,
        mark: Option<Mark>,
        limits: &Limits,
        now: Now,
    ) -> Result<(), Error> {
        let Some(mark) = mark else {
            return self.has_room(id, request, limits, now);
        };
        let held = self.order.may(mark, now.running);
        let room = held.and_then(|()| {
            let room = self.has_room(id, request, limits, now).map_err(|error| (error, Cause::Own));
            let slot = room.and_then(|()| self.take_slot(mark, limits, now));
            slot.map_err(|(error, cause)| {
                if error.code.retry() {
                    self.order.put_off(mark, &error, cause, now.running);
                }
                error
            })
        });
        self.tell_share();
        room
    }

    /// Removes expired refusals. Also called while the client sends nothing.
    pub(super) fn forget_old(&mut self, now: Now) {
        self.order.forget_old(now.running);
        self.tell_share();
    }

    /// Updates the number of this connection's messages that wait for capacity.
    pub(super) fn tell_share(&mut self) {
        self.in_flight.share.without_slot(self.order.without_slot());
    }

    /// Counts a message in the load limit. A retry that joins an attempt in flight adds no load.
    fn take_slot(&mut self, mark: Mark, limits: &Limits, now: Now) -> Result<(), (Error, Cause)> {
        if mark.joins {
            return Ok(());
        }
        self.in_flight.share.take(limits.sends_max, now.running).map_err(|wait| {
            (Error::too_fast("node overloaded; try again later", wait), Cause::NoSlot)
        })
    }

    fn has_room(
        &mut self,
        id: Option<&str>,
        request: &Request,
        limits: &Limits,
        now: Now,
    ) -> Result<(), Error> {
        let (rate, burst) = (limits.frames_per_second, limits.frames_burst);
        let weight = weight_of(request, burst);
        if let Err(wait) = self.bucket.take(weight, rate, burst, now.running) {
            let error = Error::too_fast("too many requests; try again later", wait);
            if matches!(request, Request::Send(..)) {
                self.order.pause(&error, wait, now.running);
            }
            return Err(error);
        }
        if id.is_some_and(|id| self.in_flight.has(id)) {
            return Err(Error::new(
                Code::BadRequest,
                "id: already used by a request that waits for its reply",
            ));
        }
        // `ack`, `ping` and `read` are answered at once, so the limit does not apply to them.
        // Without acknowledgements, the client would get no further events. The session has its own
        // limit for `watch`.
        let is_exempt = matches!(
            request,
            Request::Ack(_)
                | Request::Ping(_)
                | Request::Read(_)
                | Request::Presence(PresenceRequest::Watch(..))
        );
        if self.in_flight.len() >= limits.requests_max && !is_exempt {
            return Err(Error::too_fast(
                "too many requests wait for a reply; try again later",
                TICK,
            ));
        }
        Ok(())
    }
}
