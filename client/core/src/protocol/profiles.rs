//! Profiles: display data and privacy settings of users.

use serde::{Deserialize, Serialize};

/// Users who can see the user's presence and last-seen time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LastSeen {
    /// All users except blocked ones.
    Everyone,
    /// Users to whom the user has ever sent a one-to-one message that is not silent.
    Contacts,
    /// No other user. In return, the user sees all others as never connected.
    ///
    /// Also stands for values that this version of the client does not know.
    #[serde(other)]
    Nobody,
}

/// Users who can add the user to groups.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum GroupAdd {
    /// All users except blocked ones.
    Everyone,
    /// Users to whom the user has ever sent a one-to-one message that is not silent.
    Contacts,
    /// No other user. The user can still join by a link.
    ///
    /// Also stands for values that this version of the client does not know.
    #[serde(other)]
    Nobody,
}

/// Privacy settings of the user.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Privacy {
    /// Users who can see the user's presence and last-seen time.
    pub last_seen: LastSeen,
    /// Users who can add the user to groups.
    pub group_add: GroupAdd,
    /// Whether other users learn that the user has read their messages.
    pub read_receipts: bool,
}

impl Default for Privacy {
    fn default() -> Self {
        Self { last_seen: LastSeen::Everyone, group_add: GroupAdd::Everyone, read_receipts: true }
    }
}

/// Profile of a user.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Profile {
    /// Display name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Description.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub about: Option<String>,
    /// Reference to a picture. Nodes do not interpret it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub avatar: Option<String>,
}
