//! Message erasure: handles the request `erase` of one connection.

use actors::ids::{Conversation, MessageId};

use super::action::Action;
use super::in_flight::RequestSubject;
use super::rules::Connection;

impl Connection {
    pub(super) fn erase(
        &mut self,
        id: Option<Box<str>>,
        conv: Conversation,
        mid: MessageId,
        actions: &mut Vec<Action>,
    ) {
        let request = self.in_flight.start(id, None, RequestSubject::Message(mid));
        actions.push(Action::Erase(request, conv, mid));
    }
}
