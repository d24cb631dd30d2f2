//! Erasing messages: handles the request of one connection.

use actors::ids::{Conversation, MessageId};

use super::act::Act;
use super::in_flight::Named;
use super::rules::Connection;

impl Connection {
    pub(super) fn erase(
        &mut self,
        id: Option<Box<str>>,
        (conv, mid): (Conversation, MessageId),
        acts: &mut Vec<Act>,
    ) {
        let request = self.in_flight.start(id, None, Named::Message(mid));
        acts.push(Act::Erase(request, conv, mid));
    }
}
