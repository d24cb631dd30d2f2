//! Actions: effects that the rules of a connection request from its socket.

use std::time::Duration;

use actors::ids::{Conversation, DeviceId, GroupId, MessageId, ShardId, UserId};
use actors::message::Entry;
use actors::packet::{LeaderRequest, Signal};
use actors::router::Addition;
use actors::session::RequestRef;

use super::close_reason::CloseReason;
use super::wire::{Body, Code, Error, Outgoing};

/// Action for the connection. The socket performs all actions in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Action {
    /// Sends a frame to the client.
    Tell(Outgoing),
    /// Checks that these users exist. `Connection::inbound` gets the result.
    LookUp(RequestRef, Vec<UserId>),
    /// Checks the new members of a group. `Connection::inbound` gets the result.
    Admit(RequestRef, Box<Addition>),
    /// Requests the display names of these users. `Connection::inbound` gets the result.
    Name(RequestRef, Vec<UserId>),
    /// Creates a link to this group. `Connection::link_created` gets the link.
    CreateLink(RequestRef, GroupId),
    /// Checks a push subscription. `Connection::subscription_checked` gets the result.
    CheckSubscription(RequestRef, Option<Box<str>>),
    /// Erases a message for everyone. `Connection::inbound` gets the result.
    Erase(RequestRef, Conversation, MessageId),
    /// Sends a signal. `Connection::inbound` gets the number of devices that received it.
    Signal(RequestRef, Box<Signal>),
    /// Sends a request to a shard leader. `Connection::leader_failed` gets a failure.
    LeaderRequest(LeaderRequest),
    /// Starts to report leader changes of this shard.
    Watch(ShardId),
    /// Stops reporting leader changes of this shard.
    Unwatch(ShardId),
    /// Sends a WebSocket ping.
    Ping,
    /// Reports the result of a request to remove this device, for the audit log.
    DeviceRemoved(DeviceId, Option<Code>),
    /// Reports the answer to a message, and the time that it took, for the metrics.
    Answered(Option<Code>, Duration),
    /// Closes the connection.
    Close(CloseReason),
}

pub(super) fn tell_all(
    entries: Vec<Entry>,
    event: fn(Entry) -> Outgoing,
    actions: &mut Vec<Action>,
) {
    actions.extend(entries.into_iter().map(|entry| Action::Tell(event(entry))));
}

pub(super) fn done(id: Option<Box<str>>, actions: &mut Vec<Action>) {
    if let Some(re) = id {
        actions.push(Action::Tell(Outgoing::Ok { re, body: Body::Done }));
    }
}

impl Action {
    /// Returns the name of the limit because of which this action refuses a request.
    pub(super) const fn limit(&self) -> Option<&'static str> {
        match self {
            Self::Tell(Outgoing::Err { error, .. }) => error.limit,
            _ => None,
        }
    }
}

pub(super) fn refuse(re: Option<Box<str>>, error: Error) -> Action {
    Action::Tell(Outgoing::Err { re, error })
}
