//! Sized attachment: an attachment with the length of its content before compression.

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use super::{Attachment, MediaError};

/// [`Attachment`] with the field `unpacked` of its message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SizedAttachment {
    /// All other fields of the message.
    #[serde(flatten)]
    pub attachment: Attachment,
    /// Length of a compressed content after unpacking in bytes, as its sender states it.
    #[serde(default, deserialize_with = "read_length", skip_serializing_if = "Option::is_none")]
    pub unpacked: Option<u64>,
}

impl SizedAttachment {
    /// Reads the body of a message of the kind [`KIND`](super::KIND).
    ///
    /// # Errors
    /// [`MediaError::Unreadable`] if the body describes no file that this client supports.
    pub fn parse(body: &str) -> Result<Self, MediaError> {
        let file: Self =
            serde_json::from_str(body).map_err(|e| MediaError::Unreadable(e.to_string()))?;
        file.attachment.check().map(|()| file)
    }

    /// Returns the body of a message with this file.
    #[must_use]
    pub fn body(&self) -> String {
        serde_json::json!(self).to_string()
    }

    /// Returns the length of the content in bytes. A download never writes more. `None` for a
    /// compressed file whose sender has not stated the length.
    #[must_use]
    pub const fn content_size(&self) -> Option<u64> {
        if self.attachment.pack.is_some() { self.unpacked } else { Some(self.attachment.size) }
    }
}

impl From<Attachment> for SizedAttachment {
    fn from(attachment: Attachment) -> Self {
        Self { attachment, unpacked: None }
    }
}

/// A value of a wrong type counts as missing, as in clients that do not know the field.
fn read_length<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u64>, D::Error> {
    Ok(Value::deserialize(from)?.as_u64())
}
