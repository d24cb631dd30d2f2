//! File ids: names of stored files and of uploads. They reveal nothing about the content.
//!
//! ```text
//! id        32 characters: HMAC-SHA256(key of ids, SHA-256 of the file), the first 20 bytes
//! upload    prefix of the id (2) | HMAC of the user (8) | HMAC of user, hash and length (32)
//! ```
//! The characters are `a-z2-7` with 5 bits each (RFC 4648, lower case). All keys are derived from
//! the cluster's cookie, so the nodes compute the same names without communication.

use std::fmt;
use std::str::FromStr;

use aws_lc_rs::hmac;
use compact_str::{CompactString, format_compact};
use serde::{Deserialize, Serialize};

use crate::ids::{BadName, UserId};
use crate::message::uploaders::FileKey;

/// Number of directories of stored files: one for each placement prefix.
pub const DIRECTORIES: u16 = 1024;

const ALPHABET: &[u8; 32] = b"abcdefghijklmnopqrstuvwxyz234567";
const ID_BYTES: usize = 20;
const OWNER_BYTES: usize = 5;
const PREFIX_CHARS: usize = 2;
const OWNER_CHARS: usize = 8;
const ID_CHARS: usize = 32;
const UPLOAD_CHARS: usize = PREFIX_CHARS + OWNER_CHARS + ID_CHARS;

/// Id of a stored file. The same content always has the same id.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct FileId([u8; ID_BYTES]);

/// Name of an upload. It begins with the placement prefix of the file.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct UploadName(CompactString);

/// Keys of one cluster: for ids, uploads, signed links, and requests between nodes.
#[derive(Clone)]
pub struct MediaKey {
    ids: hmac::Key,
    uploads: hmac::Key,
    links: hmac::Key,
    nodes: hmac::Key,
}

/// Purpose of a signature. A signature for one purpose is invalid for the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// Signed address of a file.
    Link,
    /// Request from one node to another.
    Node,
}

impl FileId {
    /// Returns the placement prefix: the first 10 bits, below `DIRECTORIES`.
    #[must_use]
    pub const fn prefix(&self) -> u16 {
        u16::from_be_bytes([self.0[0], self.0[1]]) >> 6
    }
}

impl From<FileKey> for FileId {
    fn from(key: FileKey) -> Self {
        Self(key.0)
    }
}

impl From<FileId> for FileKey {
    fn from(id: FileId) -> Self {
        Self(id.0)
    }
}

impl UploadName {
    /// Returns a short key. Clients cannot choose it, because names depend on a secret.
    #[must_use]
    pub fn short_hash(&self) -> u64 {
        xxhash_rust::xxh3::xxh3_64(self.0.as_bytes())
    }

    /// Returns the placement prefix of the file, below `DIRECTORIES`.
    #[must_use]
    pub fn prefix(&self) -> u16 {
        let digits = self.0.bytes().take(PREFIX_CHARS).filter_map(value);
        digits.fold(0, |prefix, digit| prefix << 5 | u16::from(digit))
    }

    /// Returns the name under which a node copies a file from another node. Clients cannot use it,
    /// because `from_str` refuses it.
    #[must_use]
    pub fn of_copy(id: &FileId) -> Self {
        Self(format_compact!("{id}-copy"))
    }

    /// Returns the name of an upload whose file has this name.
    pub(super) fn of_file(name: &str) -> Self {
        Self(name.into())
    }

    /// Returns the name as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl MediaKey {
    /// Derives the keys from the cookie of the cluster.
    #[must_use]
    pub fn of(cookie: &str) -> Self {
        let cookie = hmac::Key::new(hmac::HMAC_SHA256, cookie.as_bytes());
        let derive = |purpose: &str| {
            let secret = hmac::sign(&cookie, format!("media 1 {purpose}").as_bytes());
            hmac::Key::new(hmac::HMAC_SHA256, secret.as_ref())
        };
        Self {
            ids: derive("ids"),
            uploads: derive("uploads"),
            links: derive("links"),
            nodes: derive("nodes"),
        }
    }

    /// Returns the id of the file with this SHA-256.
    #[must_use]
    pub fn id(&self, sha256: &[u8; 32]) -> FileId {
        FileId(first(&hmac::sign(&self.ids, sha256)))
    }

    /// Returns the name of a user's upload of the file with this SHA-256 and length in bytes.
    #[must_use]
    pub fn upload(&self, user: &UserId, sha256: &[u8; 32], length: u64) -> UploadName {
        let prefix = text(&self.id(sha256).0);
        self.name(user, &prefix[..PREFIX_CHARS], &[&sha256[..], &length.to_le_bytes()].concat())
    }

    /// Returns the name of a user's upload of a file with unknown hash. `random` must be a random
    /// number. The prefix is random, too.
    #[must_use]
    pub fn upload_without_hash(&self, user: &UserId, random: u128) -> UploadName {
        let random = random.to_le_bytes();
        self.name(user, &text(&random)[..PREFIX_CHARS], &random)
    }

    /// Returns whether an upload belongs to this user.
    #[must_use]
    pub fn is_owner(&self, user: &UserId, upload: &UploadName) -> bool {
        let owner = upload.0.get(PREFIX_CHARS..PREFIX_CHARS + OWNER_CHARS);
        owner == Some(self.owner(user).as_str())
    }

    /// Signs a message.
    #[must_use]
    pub fn sign(&self, purpose: Purpose, message: &[u8]) -> [u8; 32] {
        first(&hmac::sign(self.key(purpose), message))
    }

    /// Returns whether `signature` is the signature of the message. Takes the same time for all
    /// wrong signatures.
    #[must_use]
    pub fn is_signed(&self, purpose: Purpose, message: &[u8], signature: &[u8]) -> bool {
        hmac::verify(self.key(purpose), message, signature).is_ok()
    }

    const fn key(&self, purpose: Purpose) -> &hmac::Key {
        match purpose {
            Purpose::Link => &self.links,
            Purpose::Node => &self.nodes,
        }
    }

    fn name(&self, user: &UserId, prefix: &str, content: &[u8]) -> UploadName {
        // No user name contains a zero byte.
        let message = [user.as_str().as_bytes(), &[0], content].concat();
        let rest: [u8; ID_BYTES] = first(&hmac::sign(&self.uploads, &message));
        UploadName(format_compact!("{prefix}{}{}", self.owner(user), text(&rest)))
    }

    fn owner(&self, user: &UserId) -> String {
        let owner: [u8; OWNER_BYTES] = first(&hmac::sign(&self.uploads, user.as_str().as_bytes()));
        text(&owner)
    }
}

/// Returns the first bytes of an HMAC-SHA256. `N` is at most 32.
fn first<const N: usize>(tag: &hmac::Tag) -> [u8; N] {
    let mut bytes = [0; N];
    bytes.copy_from_slice(&tag.as_ref()[..N]);
    bytes
}

/// Encodes whole groups of 5 bytes as 8 characters each. Ignores the rest.
fn text(bytes: &[u8]) -> String {
    let groups = bytes.chunks_exact(5).flat_map(|group| {
        let bits = group.iter().fold(0_u64, |bits, byte| bits << 8 | u64::from(*byte));
        (0..8).rev().map(move |at| char::from(ALPHABET[(bits >> (at * 5) & 31) as usize]))
    });
    groups.collect()
}

/// Returns the 5 bits of a character.
const fn value(character: u8) -> Option<u8> {
    match character {
        b'a'..=b'z' => Some(character - b'a'),
        b'2'..=b'7' => Some(character - b'2' + 26),
        _ => None,
    }
}

impl FromStr for FileId {
    type Err = BadName;

    fn from_str(name: &str) -> Result<Self, BadName> {
        let bad = BadName { what: "file id", shape: "32 of a-z 2-7" };
        let digits: Option<Vec<u8>> = name.bytes().map(value).collect();
        let digits = digits.filter(|digits| digits.len() == ID_CHARS).ok_or(bad)?;
        let mut bytes = [0; ID_BYTES];
        for (group, digits) in bytes.chunks_exact_mut(5).zip(digits.chunks_exact(8)) {
            let bits = digits.iter().fold(0_u64, |bits, digit| bits << 5 | u64::from(*digit));
            group.copy_from_slice(&bits.to_be_bytes()[3..]);
        }
        Ok(Self(bytes))
    }
}

impl FromStr for UploadName {
    type Err = BadName;

    fn from_str(name: &str) -> Result<Self, BadName> {
        let is_valid = name.len() == UPLOAD_CHARS && name.bytes().all(|c| value(c).is_some());
        let bad = BadName { what: "upload name", shape: "42 of a-z 2-7" };
        if is_valid { Ok(Self(name.into())) } else { Err(bad) }
    }
}

impl fmt::Display for FileId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&text(&self.0))
    }
}

impl fmt::Debug for FileId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Display for UploadName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for UploadName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Returns the name of a directory of stored files: the two characters of the placement prefix.
#[must_use]
pub fn directory_name(prefix: u16) -> String {
    let digit = |at: u16| char::from(ALPHABET[usize::from(prefix >> at & 31)]);
    [digit(5), digit(0)].into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn user(name: &str) -> UserId {
        UserId::parse(name).unwrap()
    }

    #[test]
    fn ids_are_the_same_on_all_nodes_and_differ_between_clusters() {
        let (one, other) = (MediaKey::of("cookie"), MediaKey::of("other"));
        let id = one.id(&[7; 32]);
        assert_eq!(id, MediaKey::of("cookie").id(&[7; 32]));
        assert_ne!(id, other.id(&[7; 32]));
        assert_eq!(id.to_string().parse(), Ok(id));
        assert_eq!(id.to_string()[..2], directory_name(id.prefix()));
        assert!("a".repeat(31).parse::<FileId>().is_err());
        assert!("A".repeat(32).parse::<FileId>().is_err());
    }

    #[test]
    fn an_upload_belongs_to_one_user_and_begins_like_its_file() {
        let key = MediaKey::of("cookie");
        let name = key.upload(&user("ann"), &[7; 32], 5);
        assert_eq!(name.prefix(), key.id(&[7; 32]).prefix());
        assert!(key.is_owner(&user("ann"), &name));
        assert!(!key.is_owner(&user("bob"), &name));
        assert_ne!(name, key.upload(&user("bob"), &[7; 32], 5));
        assert_ne!(name, key.upload(&user("ann"), &[7; 32], 6));
        assert_eq!(name.to_string().parse(), Ok(name));
        let unnamed = key.upload_without_hash(&user("ann"), 99);
        assert!(key.is_owner(&user("ann"), &unnamed));
        assert_ne!(unnamed, key.upload_without_hash(&user("ann"), 100));
    }

    #[test]
    fn clients_cannot_name_the_copies_of_a_node() {
        let id = MediaKey::of("cookie").id(&[7; 32]);
        let copy = UploadName::of_copy(&id);
        assert_eq!(copy.prefix(), id.prefix());
        assert!(copy.as_str().parse::<UploadName>().is_err());
    }

    #[test]
    fn a_signature_is_valid_for_its_purpose_and_message_only() {
        let key = MediaKey::of("cookie");
        let signature = key.sign(Purpose::Link, b"file");
        assert!(key.is_signed(Purpose::Link, b"file", &signature));
        assert!(!key.is_signed(Purpose::Node, b"file", &signature));
        assert!(!key.is_signed(Purpose::Link, b"fire", &signature));
    }
}
