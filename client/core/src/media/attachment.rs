//! Attachment: content of a message of the kind `media`, which refers to an encrypted file.

use std::io::Write;
use std::path::Path;

use bytes::Bytes;
use data_encoding::{BASE64URL_NOPAD, Encoding, HEXLOWER_PERMISSIVE};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::MediaError;
use super::download::{self, Limits};
use super::format::{self, FileKey};

/// Kind of messages with an [`Attachment`], for [`Letter::kind`](crate::Letter::kind).
pub const KIND: &str = "media";

/// Maximum length of a name from [`Attachment::file_name`], in bytes.
const NAME_MAX: usize = 150;

/// File endings and their media types. The first ending of a type is the usual one.
const TYPES: &[(&str, &str)] = &[
    ("jpg", "image/jpeg"),
    ("jpeg", "image/jpeg"),
    ("png", "image/png"),
    ("webp", "image/webp"),
    ("gif", "image/gif"),
    ("avif", "image/avif"),
    ("heic", "image/heic"),
    ("svg", "image/svg+xml"),
    ("mp4", "video/mp4"),
    ("m4v", "video/mp4"),
    ("webm", "video/webm"),
    ("mov", "video/quicktime"),
    ("mkv", "video/x-matroska"),
    ("mp3", "audio/mpeg"),
    ("m4a", "audio/mp4"),
    ("ogg", "audio/ogg"),
    ("opus", "audio/ogg"),
    ("flac", "audio/flac"),
    ("wav", "audio/wav"),
    ("txt", "text/plain"),
    ("log", "text/plain"),
    ("md", "text/markdown"),
    ("csv", "text/csv"),
    ("html", "text/html"),
    ("pdf", "application/pdf"),
    ("json", "application/json"),
    ("zip", "application/zip"),
    ("gz", "application/gzip"),
];

/// Encrypted file that a message refers to, with everything that a receiver needs to read it.
///
/// [`SizedAttachment`](super::SizedAttachment) adds the length of a compressed content.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attachment {
    /// Id of the stored file: 32 characters of `a-z2-7`.
    pub id: String,
    /// Key of the file.
    #[serde(serialize_with = "write_key", deserialize_with = "read_key")]
    pub key: FileKey,
    /// SHA-256 of the stored file.
    #[serde(serialize_with = "write_hash", deserialize_with = "read_hash")]
    pub sha256: [u8; 32],
    /// Length of the content before encryption in bytes. If `pack` is set, the packed length.
    pub size: u64,
    /// Media type, such as `image/webp`.
    #[serde(rename = "type")]
    pub media_type: String,
    /// Name of the file. Written by the sender: use [`Attachment::file_name`] to store the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Width of a picture or video in pixels.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub w: Option<u32>,
    /// Height of a picture or video in pixels.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub h: Option<u32>,
    /// Preview: JPEG or WebP of at most 8 KiB, as base64url without padding.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub thumb: Option<String>,
    /// Compression of the content.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pack: Option<Pack>,
    /// Length of a video or voice message in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ms: Option<u64>,
    /// Loudness of each part of a voice message, one byte for each of up to 64 equal parts, as
    /// base64url without padding.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wave: Option<String>,
    /// Caption.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
}

/// Compression of a file's content.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Pack {
    /// RFC 1952.
    Gzip,
}

impl Attachment {
    /// Reads the body of a message of the kind [`KIND`].
    ///
    /// # Errors
    /// [`MediaError::Unreadable`] if the body describes no file that this client supports.
    pub fn parse(body: &str) -> Result<Self, MediaError> {
        let attachment: Self =
            serde_json::from_str(body).map_err(|e| MediaError::Unreadable(e.to_string()))?;
        attachment.check().map(|()| attachment)
    }

    pub(super) fn check(&self) -> Result<(), MediaError> {
        if !is_file_id(&self.id) {
            return Err(MediaError::Unreadable("invalid file id".to_owned()));
        }
        if self.size > format::CONTENT_MAX {
            return Err(MediaError::Unreadable("invalid size".to_owned()));
        }
        Ok(())
    }

    /// Returns the body of a message with this file.
    #[must_use]
    pub fn body(&self) -> String {
        serde_json::json!(self).to_string()
    }

    /// Returns the length of the encrypted file in bytes.
    #[must_use]
    pub fn stored_size(&self) -> u64 {
        format::stored_length(self.size)
    }

    /// Checks and decrypts the stored file, if it comes from another source than
    /// [`Media::download`](super::Media::download). After an error, delete the written part.
    ///
    /// # Errors
    /// [`MediaError::Damaged`] if the bytes are not those of this file.
    pub fn decrypt<W: Write>(
        &self,
        stored: impl Iterator<Item = Bytes>,
        out: W,
    ) -> Result<W, MediaError> {
        download::write(stored, self, Limits::NONE, out)
    }

    /// Returns a name under which the file can be stored.
    ///
    /// The name has no folder, no control characters and no leading dot. It is never empty.
    #[must_use]
    pub fn file_name(&self) -> String {
        let name = self.name.as_deref().unwrap_or_default();
        let name = name.rsplit(['/', '\\']).next().unwrap_or_default();
        let name: String = name.chars().filter(|c| !is_invisible(*c)).map(portable).collect();
        let name = name.trim_matches(|c: char| c == '.' || c.is_whitespace());
        if name.is_empty() {
            let ending = TYPES.iter().find(|(_, kind)| *kind == self.media_type);
            return format!("file.{}", ending.map_or("bin", |(ending, _)| ending));
        }
        let (stem, ending) = match name.rsplit_once('.') {
            Some((stem, ending)) if ending.len() <= 16 => (stem, format!(".{ending}")),
            _ => (name, String::new()),
        };
        let room = stem.floor_char_boundary(NAME_MAX - ending.len());
        let device = if is_device(stem) { "_" } else { "" };
        format!("{device}{}{ending}", &stem[..room])
    }
}

/// Returns whether a text has the form of a file's id.
pub fn is_file_id(id: &str) -> bool {
    id.len() == 32 && id.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'2'..=b'7'))
}

/// Returns the media type for the ending of a file name.
pub(super) fn type_of(path: &Path) -> &'static str {
    let ending = path.extension().and_then(|ending| ending.to_str()).unwrap_or_default();
    let known = TYPES.iter().find(|(known, _)| known.eq_ignore_ascii_case(ending));
    known.map_or("application/octet-stream", |(_, kind)| kind)
}

/// Control characters, and characters that change the order of the others: with them, a program can
/// look like a picture.
fn is_invisible(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}')
        || c == '\u{feff}'
}

/// Replaces characters that Windows does not allow in names.
fn portable(c: char) -> char {
    if matches!(c, '<' | '>' | ':' | '"' | '|' | '?' | '*') { '_' } else { c }
}

/// Returns whether Windows would open a device instead of a file with this name.
fn is_device(stem: &str) -> bool {
    let stem = stem.split('.').next().unwrap_or_default().trim_end().to_ascii_lowercase();
    let numbered = |kind| {
        let number = stem.strip_prefix(kind);
        number.is_some_and(|number| matches!(number.as_bytes(), [b'1'..=b'9']))
    };
    matches!(stem.as_str(), "con" | "prn" | "aux" | "nul") || numbered("com") || numbered("lpt")
}

pub(super) fn write_key<S: Serializer>(key: &FileKey, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(&BASE64URL_NOPAD.encode(&key.0))
}

pub(super) fn read_key<'de, D: Deserializer<'de>>(from: D) -> Result<FileKey, D::Error> {
    read_bytes(from, &BASE64URL_NOPAD, "a key of 43 characters base64url").map(FileKey)
}

fn write_hash<S: Serializer>(hash: &[u8; 32], to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(&HEXLOWER_PERMISSIVE.encode(hash))
}

fn read_hash<'de, D: Deserializer<'de>>(from: D) -> Result<[u8; 32], D::Error> {
    read_bytes(from, &HEXLOWER_PERMISSIVE, "64 hexadecimal digits")
}

fn read_bytes<'de, D: Deserializer<'de>>(
    from: D,
    encoding: &Encoding,
    expected: &str,
) -> Result<[u8; 32], D::Error> {
    let text = String::deserialize(from)?;
    let bytes = encoding.decode(text.as_bytes()).ok().and_then(|bytes| bytes.try_into().ok());
    bytes.ok_or_else(|| de::Error::custom(format!("expected {expected}")))
}
