//! Packed texts: compressed and encrypted files that fit into memory, for the backup.

use std::io::{self, Read};

use flate2::Compression;
use flate2::read::{GzDecoder, GzEncoder};
use serde::{Deserialize, Serialize};

use super::attachment::{read_key, write_key};
use super::format::{self, FileKey, Opener, Sealer};

/// Maximum length of a text, in bytes.
const TEXT_MAX: u64 = 4 * 1024 * 1024;

/// Key and compressed length of a text.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PackedText {
    #[serde(serialize_with = "write_key", deserialize_with = "read_key")]
    key: FileKey,
    size: u64,
}

impl PackedText {
    /// Encrypts a text with a new key. Also returns the bytes to store.
    pub fn seal(text: &str) -> io::Result<(Self, Vec<u8>)> {
        let key = FileKey::random()?;
        let mut sealer =
            Sealer::new(GzEncoder::new(text.as_bytes(), Compression::default()), &key)?;
        let mut stored = Vec::new();
        while let Some(chunk) = sealer.chunk()? {
            stored.extend(chunk);
        }
        Ok((Self { key, size: sealer.size() }, stored))
    }

    /// Returns the text of stored bytes. `None` if they are changed.
    pub fn open(&self, stored: &[u8]) -> Option<String> {
        let mut opener = Opener::new(Vec::new(), &self.key, self.size.min(format::CONTENT_MAX));
        opener.write(stored).ok()?;
        let (packed, mut text) = (opener.finish().ok()?, String::new());
        GzDecoder::new(&packed[..]).take(TEXT_MAX + 1).read_to_string(&mut text).ok()?;
        (text.len() as u64 <= TEXT_MAX).then_some(text)
    }

    /// Returns the length of the stored bytes.
    pub fn stored_size(&self) -> u64 {
        stored_size(self.size)
    }
}

/// Returns the stored length of a content, also for a length that another user claims.
pub fn stored_size(size: u64) -> u64 {
    format::stored_length(size.min(format::CONTENT_MAX))
}
