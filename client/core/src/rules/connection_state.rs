//! Connection state: authentication, waits between connections, and the end of a connection.

use std::time::Duration;

use super::{
    Effect, LOGIN_TIMEOUT, Phase, Purpose, Rules, STABLE_AFTER, connection_lost, increment,
};
use crate::events::{Event, Why};
use crate::protocol::{Request, Resume};
use crate::reconnect::Pause;

impl Rules {
    /// Requests a heartbeat interval. `None` for the interval of the node.
    #[must_use]
    pub fn with_heartbeat(self, interval: Option<Duration>) -> Self {
        Self { wanted_heartbeat: interval, ..self }
    }

    /// Extends the life of the connection to the end of a newer token.
    pub fn renew_token(&mut self, token: &str, fx: &mut Vec<Effect>) {
        token.clone_into(&mut self.token);
        if self.is_live() {
            self.authenticate(Purpose::Renewal, None, fx);
        }
    }

    /// Returns whether an authenticated connection has unanswered requests.
    pub(crate) fn is_waiting(&self) -> bool {
        self.is_live() && !self.in_flight.is_empty()
    }

    /// Leaves a silent connection for an open one to another node.
    pub(crate) fn switch(&mut self, now: Duration, fx: &mut Vec<Effect>) {
        fx.push(Effect::HangUp);
        self.detach(fx);
        self.reconnect_after(Why::Silent, Pause::new(Duration::ZERO, Duration::ZERO, now), now, fx);
        self.phase = Phase::Greeting { until: now + LOGIN_TIMEOUT };
    }

    pub(super) fn authenticate(
        &mut self,
        purpose: Purpose,
        resume: Option<Resume>,
        fx: &mut Vec<Effect>,
    ) {
        let id = increment(&mut self.next_id);
        self.in_flight.insert(id, purpose);
        let (token, device) = (self.token.clone(), self.settings.device.clone());
        let heartbeat_ms = self.wanted_heartbeat.map(|interval| {
            let ms = u64::try_from(interval.as_millis()).unwrap_or(u64::MAX);
            ms.clamp(1_000, 300_000)
        });
        fx.push(Effect::Write(Request::Auth { id, token, device, resume, heartbeat_ms }));
    }

    pub(super) fn dial(&mut self, fx: &mut Vec<Effect>) {
        self.phase = Phase::Dialing;
        fx.push(Effect::Dial { renew: self.renew });
    }

    pub(super) fn disconnect(
        &mut self,
        why: Why,
        now: Duration,
        chance: f64,
        fx: &mut Vec<Effect>,
    ) {
        fx.push(Effect::HangUp);
        self.detach(fx);
        let pause = self.next_pause(now, chance);
        self.reconnect_after(why, pause, now, fx);
    }

    pub(super) fn next_pause(&mut self, now: Duration, chance: f64) -> Pause {
        match self.phase {
            Phase::Live { leave_at: Some(at), .. } => {
                return Pause::new(Duration::ZERO, at.saturating_sub(now), now);
            }
            Phase::Live { since, .. } if since + STABLE_AFTER <= now => self.backoff.reset(),
            _ => {}
        }
        Pause::new(self.backoff.next(chance), Duration::ZERO, now)
    }

    pub(super) fn reconnect_after(
        &mut self,
        why: Why,
        pause: Pause,
        now: Duration,
        fx: &mut Vec<Effect>,
    ) {
        self.phase = Phase::Waiting(pause);
        let retry_in = Some(pause.until - now);
        fx.push(Effect::Tell(Event::Disconnected { why, retry_in }));
    }

    pub(super) fn stop(&mut self, why: Why, fx: &mut Vec<Effect>) {
        self.phase = Phase::Stopped;
        for ticket in self.queue.drain() {
            fx.push(Effect::Reply { ticket, result: Err(connection_lost()) });
        }
        fx.push(Effect::Tell(Event::Disconnected { why, retry_in: None }));
    }

    /// Resets the state of a lost connection. Messages and requests with retries stay queued.
    pub(super) fn detach(&mut self, fx: &mut Vec<Effect>) {
        for (_, purpose) in std::mem::take(&mut self.in_flight) {
            if let Purpose::Other(ticket) = purpose
                && !self.queue.lost(ticket)
            {
                fx.push(Effect::Reply { ticket, result: Err(connection_lost()) });
            }
        }
        self.outbox.detach();
        self.read_reports.detach();
        self.entries.detach();
    }

    /// Returns the time between two pings: 80 % of the heartbeat interval.
    pub(super) fn ping_interval(&self) -> Duration {
        self.heartbeat * 4 / 5
    }

    /// Returns the time without a frame after which the connection counts as lost: 2.5 heartbeats.
    pub(super) fn silence_timeout(&self) -> Duration {
        self.heartbeat * 5 / 2
    }
}
