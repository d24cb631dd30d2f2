//! Group links: secrets with which users can join a group without an admin.
//!
//! Owns      nothing.
//! Promises  each secret has 128 random bits. The id of the group stands before them, so a secret
//!           alone is enough to join.
//! Never     shows a secret in a log. The cluster stores only its hash.
//! Fails by  nothing.

use std::fmt;
use std::sync::Arc;

use actors::ids::GroupId;
use actors::message::group::LinkHash;
use aws_lc_rs::digest::{SHA256, digest};
use rand::Rng;
use ulid::{ULID_LEN, Ulid};

/// Explanation for users whose secret belongs to no group.
pub(crate) const UNKNOWN_SECRET: &str =
    "no group has this link; it may have been replaced or ended: ask for a new one";

/// Creates links.
#[derive(Debug, Clone, Default)]
pub struct GroupLinks {
    /// Start of the address of a link. The secret follows.
    url: Option<Arc<str>>,
}

impl GroupLinks {
    /// Takes the start of the address of a link. Without it, links are secrets alone.
    #[must_use]
    pub fn new(url: Option<&str>) -> Self {
        Self { url: url.map(Arc::from) }
    }

    /// Creates a link to a group.
    pub(crate) fn create(&self, group: &GroupId) -> GroupLink {
        let secret = format!("{group}{}", Ulid(rand::rng().random()));
        let url = self.url.as_ref().map(|url| format!("{url}{secret}").into());
        GroupLink { secret: secret.into(), url }
    }
}

/// Link to a group.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct GroupLink {
    /// Id of the group and 128 random bits.
    pub secret: Box<str>,
    /// Address with the secret, for people.
    pub url: Option<Box<str>>,
}

impl fmt::Debug for GroupLink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("GroupLink(..)")
    }
}

impl GroupLink {
    /// Returns the hash that the group stores.
    pub(crate) fn hash(&self) -> LinkHash {
        hash(&self.secret)
    }
}

/// Returns the group of a secret, and the hash of the secret. `None` if no link has such a secret.
pub(crate) fn read(secret: &str) -> Option<(GroupId, LinkHash)> {
    let (group, _) = secret.split_at_checked(secret.len().checked_sub(ULID_LEN)?)?;
    Some((GroupId::parse(group).ok()?, hash(secret)))
}

/// Returns the hash that the cluster stores in place of the secret of a link.
pub(crate) fn hash(secret: &str) -> LinkHash {
    let mut hash = [0; 32];
    hash.copy_from_slice(digest(&SHA256, secret.as_bytes()).as_ref());
    LinkHash(hash)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_leads_to_its_group() {
        let group = GroupId::parse("XEQFQBPNY8S2KN2NMB33Y7").unwrap();
        let links = GroupLinks::new(Some("https://chat.example.org/#join="));
        let (link, other) = (links.create(&group), links.create(&group));
        assert_eq!(read(&link.secret), Some((group.clone(), link.hash())));
        assert_ne!(link.hash(), other.hash());
        let url = link.url.as_deref().unwrap();
        assert_eq!(url.strip_prefix("https://chat.example.org/#join="), Some(&*link.secret));
        assert_eq!(GroupLinks::default().create(&group).url, None);
        assert!(!format!("{link:?}").contains(&link.secret[..ULID_LEN]));
        for wrong in ["", "x", &link.secret[..ULID_LEN], &"é".repeat(20), &"x".repeat(200)] {
            assert_eq!(read(wrong), None, "{wrong}");
        }
    }
}
