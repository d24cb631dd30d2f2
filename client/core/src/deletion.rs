//! Deletions: messages that a user has deleted for themselves on another device.
//!
//! The devices of a user tell each other by a silent message (`docs/protocol/message-kinds.md`). An
//! application gives its decrypted events to [`Deletion::of`], and deletes its own copies.

use serde::Deserialize;
use serde_json::Value;

use crate::Event;

/// Messages that the user has deleted.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(untagged)]
pub enum Deletion {
    /// One message, with the silent messages about it.
    Message {
        /// Conversation.
        conv: String,
        /// Id of the message.
        mid: String,
    },
    /// All messages of a conversation that are within both limits.
    UpTo {
        /// Conversation.
        conv: String,
        /// Position in the user's log.
        n: u64,
        /// Time of the newest deleted message, in Unix milliseconds.
        at: u64,
    },
}

impl Deletion {
    /// Kind of a message with deletions. It has no text for the user.
    pub const KIND: &'static str = ".delete";

    /// Returns the deletions of an event. Only messages of `user` to themselves have any.
    #[must_use]
    pub fn of(event: &Event, user: &str) -> Vec<Self> {
        let Event::Message { message, .. } = event else { return Vec::new() };
        if message.kind != Self::KIND {
            return Vec::new();
        }
        Self::read(user, &message.conv, &message.from, &message.body)
    }

    /// Returns the deletions in a body, without damaged ones.
    #[doc(hidden)]
    pub fn read(user: &str, conv: &str, from: &str, body: &str) -> Vec<Self> {
        if from != user || conv.strip_prefix("u:") != Some(user) {
            return Vec::new();
        }
        let values: Vec<Value> = serde_json::from_str(body).unwrap_or_default();
        values.into_iter().filter_map(|value| serde_json::from_value(value).ok()).collect()
    }
}
