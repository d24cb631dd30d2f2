//! Signals: handles the request `signal` of one connection.

use actors::ids::Conversation;
use actors::packet::Signal;

use super::action::{Action, refuse};
use super::in_flight::RequestSubject;
use super::rules::Connection;
use super::wire::{Error, SignalRequest};
use super::{Limits, Now};

/// Cost of a signal to a user, in tenths of a signal.
const TO_USER: u32 = 10;
/// Cost of a signal to a group, which goes to the shard leader of each member.
const TO_GROUP: u32 = 500;

/// Returns the cost of a signal, in tenths of a signal.
pub(super) const fn cost(to: &Conversation) -> u32 {
    if matches!(to, Conversation::Group(_)) { TO_GROUP } else { TO_USER }
}

impl Connection {
    pub(super) fn signal(
        &mut self,
        id: Option<Box<str>>,
        asked: SignalRequest,
        limits: &Limits,
        now: Now,
        actions: &mut Vec<Action>,
    ) {
        let (Some(from), Some(device)) = (self.session.user(), self.session.device()) else {
            return;
        };
        let SignalRequest { to: conv, body, urgent } = asked;
        let (rate, burst) = (limits.signals_per_second, limits.signals_burst);
        if let Err(wait) = self.signals.take(cost(&conv), rate, burst, now.running) {
            let error = Error::too_fast("too many signals; try again later", wait);
            return actions.push(refuse(id, error.limit("signals")));
        }
        let request = self.in_flight.start(id, None, RequestSubject::To(conv.clone()));
        let (from, device) = (from.clone(), device.clone());
        let (body, urgent) = (body.into(), urgent.unwrap_or_default());
        // The router chooses an id for each recipient.
        let signal = Signal { id: 0, conv, from, device, body, urgent };
        actions.push(Action::Signal(request, Box::new(signal)));
    }
}
