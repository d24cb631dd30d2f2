//! Refusals: reasons why the bot does not carry out a request. Each text is for the caller.

use hyper::StatusCode;
use serde::{Deserialize, Serialize};

/// Reason why a request had no effect.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub(crate) enum Refusal {
    /// The request has a wrong field, or names something unknown.
    #[error("{0}")]
    Invalid(String),
    /// The request exceeds a size.
    #[error("{0}")]
    TooLarge(String),
    /// The queue has no room.
    #[error("the queue is full ({0}): try again when the waiting messages are delivered")]
    QueueFull(String),
    /// A node has refused the message for good.
    #[error("the server has refused the message: {0}")]
    Forbidden(String),
    /// The chat takes no messages of the bot. Libraries compare the text with Telegram's.
    #[error("{0}")]
    Excluded(String),
    /// The message cannot be encrypted, or the request needs a connection.
    #[error("{0}")]
    Unavailable(String),
    /// The folder cannot be read or written.
    #[error("cannot use the folder of the bot: {0}")]
    Disk(String),
}

impl Refusal {
    pub(crate) fn invalid(why: impl Into<String>) -> Self {
        Self::Invalid(why.into())
    }

    pub(crate) fn left_group() -> Self {
        Self::Excluded("bot was kicked from the group chat".to_owned())
    }

    pub(crate) const fn status(&self) -> StatusCode {
        match self {
            Self::Invalid(_) => StatusCode::BAD_REQUEST,
            Self::TooLarge(_) => StatusCode::PAYLOAD_TOO_LARGE,
            Self::QueueFull(_) => StatusCode::TOO_MANY_REQUESTS,
            Self::Forbidden(_) | Self::Excluded(_) => StatusCode::FORBIDDEN,
            Self::Unavailable(_) => StatusCode::SERVICE_UNAVAILABLE,
            Self::Disk(_) => StatusCode::INTERNAL_SERVER_ERROR,
        }
    }
}

impl From<std::io::Error> for Refusal {
    fn from(error: std::io::Error) -> Self {
        Self::Disk(error.to_string())
    }
}

/// Returns the beginning of a caller's text, in quotes and without control characters.
pub(crate) fn quoted(text: &str) -> String {
    format!("\"{}\"", text[..text.floor_char_boundary(64)].replace(char::is_control, " "))
}
