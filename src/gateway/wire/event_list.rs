//! Event list: the table of all events, for the AsyncAPI document.
//!
//! A new event needs a row in [`EVENTS`], and its type in the file of its subject.

use utoipa::ToSchema;

use super::delivery::{CatchUpPosition, NoContent, PongStatus};
use super::group_events::GroupChange;
use super::messages::{ErasedMessage, ExpiredMessage, Message, ReadPosition, Receipt, SentMessage};
use super::nodes::{ClusterNodes, Greeting, ShutdownNotice};
use super::people::AccountChange;
use super::presence::{ProfileVersion, TypingStatus, UserPresence};
use super::shape::{Shape, shape};
use super::signal::DeviceSignal;

/// Event that a node sends without a request.
pub(crate) struct Event {
    /// Field `ev` of the frame.
    pub name: &'static str,
    /// Description in Markdown. The first paragraph is the summary.
    pub text: &'static str,
    /// Whether the frame has a number `n`.
    pub numbered: bool,
    /// Schema of the field `d`.
    pub d: Shape,
}

const fn event<D: ToSchema>(name: &'static str, text: &'static str) -> Event {
    Event { name, text, numbered: false, d: shape::<D>() }
}

const fn numbered<D: ToSchema>(name: &'static str, text: &'static str) -> Event {
    Event { name, text, numbered: true, d: shape::<D>() }
}

/// All events.
pub(crate) const EVENTS: &[Event] = &[
    event::<Greeting>(
        "hello",
        "Announces the limits of the connection. First frame of every connection.",
    ),
    event::<CatchUpPosition>(
        "caught_up",
        "Reports that the client has received all entries that were waiting at login.",
    ),
    event::<PongStatus>("pong", "Answers the request `ping`."),
    event::<UserPresence>(
        "presence",
        "Reports a change in the online status of a watched user.\n\n\
         The request `watch` subscribes to these events.",
    ),
    event::<ProfileVersion>(
        "profile",
        "Reports the version of a watched user's profile: once at the start, and after each change.\n\n\
         The request `watch` with `profiles` subscribes to these events. Load the profile again if the tag differs from the stored one.",
    ),
    event::<TypingStatus>(
        "typing",
        "Reports that another user is typing, or has stopped.\n\n\
         Without a new event for 10 seconds, assume that the user has stopped.",
    ),
    event::<DeviceSignal>(
        "signal",
        "Delivers a signal of another user or of another device of the user.\n\n\
         Signals are not stored: a device without a connection gets none.",
    ),
    event::<AccountChange>(
        "changed",
        "Reports that a device of the user has changed the account.\n\n\
         Request the named part again.",
    ),
    event::<ClusterNodes>(
        "nodes",
        "Reports that nodes were added to the cluster or removed from it.\n\n\
         Store the addresses for later connections.",
    ),
    event::<ShutdownNotice>(
        "goaway",
        "Announces that the node is shutting down, or cannot serve its clients well.\n\n\
         Reconnect after `wait_ms`, preferably to `url`. The server then closes the connection \
         with code 4001.",
    ),
    numbered::<Message>("message", "Delivers a message to the user."),
    numbered::<SentMessage>(
        "sent",
        "Reports a message that the user has sent from any device.\n\n\
         The user's other devices learn the content from this event.",
    ),
    numbered::<Receipt>(
        "receipt",
        "Reports how far the user's messages in a conversation are delivered and read.\n\n\
         Positions never decrease. One event can combine several changes.",
    ),
    numbered::<ReadPosition>(
        "read",
        "Reports that another device of the user has read a conversation.",
    ),
    numbered::<NoContent>(
        "none",
        "Replaces an event that is not for this device, so that the numbers have no gap.",
    ),
    numbered::<GroupChange>(
        "group",
        "Reports a change of a group to its members, in the same order as the messages of the group.\n\n\
         For a new member, the first event is the one that added the member. \
         A member who leaves or is removed gets that event last.",
    ),
    numbered::<ErasedMessage>(
        "erased",
        "Reports that a message was erased for everyone, or has disappeared.\n\n\
         Delete the stored content of the message.",
    ),
    numbered::<ExpiredMessage>(
        "expired",
        "Reports that a message of the user was deleted before delivery.\n\n\
         The server deletes a message that no device of the recipient has received within the \
         retention period, by default 30 days.",
    ),
];
