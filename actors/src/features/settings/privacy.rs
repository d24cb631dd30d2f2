//! Privacy: the settings for presence, for being added to groups, and for read receipts.

use serde::{Deserialize, Serialize};

use super::model::{Call, Permitted};
use crate::ids::UserId;

/// Privacy settings that are stored apart from `Settings`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Options {
    /// Users who can add the user to groups. Blocked users never can. Joining by a link always works.
    pub group_add: Permitted,
    /// Whether other users get no read receipts.
    pub hides_reading: bool,
}

impl Options {
    /// Returns the field `group_add` of a reply. `None` for the default.
    #[must_use]
    pub fn group_add_field(self) -> Option<&'static str> {
        (self.group_add != Permitted::Everyone).then_some(self.group_add.as_str())
    }

    /// Returns the field `read_receipts` of a reply. `None` for the default.
    #[must_use]
    pub fn read_receipts_field(self) -> Option<bool> {
        self.hides_reading.then_some(false)
    }
}

/// New privacy settings. Missing ones keep their value.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Update {
    /// Audience of the presence and the last-seen time.
    pub last_seen: Option<Permitted>,
    /// Users who can add the user to groups.
    pub group_add: Option<Permitted>,
    /// Whether other users get read receipts.
    pub read_receipts: Option<bool>,
}

impl Update {
    /// Returns the change in its simplest form. `None` if it is empty.
    #[must_use]
    pub fn into_call(self) -> Option<Call> {
        match (self.group_add, self.read_receipts) {
            (None, None) => self.last_seen.map(Call::LastSeen),
            _ => Some(Call::Privacy(self)),
        }
    }
}

/// Compact block list: the sorted hashes of the names (XXH3, low 32 bits).
///
/// A collision only withholds receipts from one more user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BlockList(Box<[u32]>);

impl BlockList {
    /// Creates the list of these users. `None` if there are none.
    pub fn new<'a>(users: impl IntoIterator<Item = &'a UserId>) -> Option<Self> {
        let mut hashes: Box<[u32]> = users.into_iter().map(Self::hash).collect();
        hashes.sort_unstable();
        (!hashes.is_empty()).then_some(Self(hashes))
    }

    /// Returns whether a user is on the list.
    #[must_use]
    pub fn contains(&self, user: &UserId) -> bool {
        self.0.binary_search(&Self::hash(user)).is_ok()
    }

    /// Returns the approximate memory size in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        size_of_val(&*self.0)
    }

    fn hash(user: &UserId) -> u32 {
        let [low @ .., _, _, _, _] =
            xxhash_rust::xxh3::xxh3_64(user.as_str().as_bytes()).to_le_bytes();
        u32::from_le_bytes(low)
    }
}
