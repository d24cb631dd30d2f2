//! Groups: descriptions and changes of groups.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Role of a group member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// Reads and sends messages, and changes the group and its members.
    Admin,
    /// Reads and sends messages. Also stands for roles that this version does not know.
    #[serde(other)]
    Member,
}

/// Members who can post in a group. Messages of silent kinds, such as `.reaction`, are open to all
/// members.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Posters {
    /// All members.
    #[default]
    All,
    /// Admins only. Also stands for values that this version does not know.
    #[serde(other)]
    Admins,
}

/// Link by which users can join a group.
#[derive(Clone, PartialEq, Eq, Deserialize)]
pub struct GroupLink {
    /// Secret of the link. Everyone who knows it can join.
    pub secret: String,
    /// Address with the secret, if the operator has configured one.
    #[serde(default)]
    pub url: Option<String>,
}

impl fmt::Debug for GroupLink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("GroupLink(..)")
    }
}

/// Group with its members.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Group {
    /// Id of the group. Its conversation is `g:<group>`.
    pub group: String,
    /// Title.
    pub title: String,
    /// Icon, for example the address of a picture.
    #[serde(default)]
    pub icon: Option<String>,
    /// Status text.
    #[serde(default)]
    pub status: Option<String>,
    /// Members who can post.
    #[serde(default)]
    pub post: Posters,
    /// Whether users can join by a link.
    #[serde(default)]
    pub link: bool,
    /// Members, the longest-standing one first.
    pub members: Vec<Member>,
    /// Time of creation, in milliseconds since the Unix epoch.
    pub created_at: u64,
}

/// Member of a group.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Member {
    /// Name of the user.
    pub user: String,
    /// Role in the group.
    pub role: Role,
    /// Display name. `None` if the user has none, or if the profile cannot be read at the moment.
    #[serde(default)]
    pub name: Option<String>,
}

/// Entry in the list of the user's groups.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Listed {
    /// Id of the group.
    pub group: String,
    /// Title.
    pub title: String,
    /// Role of the user in the group.
    pub role: Role,
}

/// Progress of one member with the messages of a group.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Progress {
    /// Name of the member.
    pub user: String,
    /// Newest `seq` on a device of the member.
    pub delivered: u64,
    /// Newest `seq` that the member has read.
    pub read: u64,
}

/// Changes to the description of a group, and to the members who can post.
///
/// `None` leaves a field unchanged. An empty text removes the icon or the status text.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Update {
    /// New title.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub title: Option<String>,
    /// New icon, for example the address of a picture.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub icon: Option<String>,
    /// New status text.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub status: Option<String>,
    /// Members who can post.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub post: Option<Posters>,
}

/// Change of a group. The changes and messages of a group share one order.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Change {
    /// Conversation: `g:<group>`.
    pub conv: String,
    /// Position in the order of the group.
    pub seq: u64,
    /// Time of the change, in milliseconds since the Unix epoch.
    #[serde(default)]
    pub at: u64,
    /// User who made the change.
    pub by: String,
    /// Type of the change, with its fields.
    #[serde(flatten)]
    pub news: News,
}

/// Type of a group change.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(tag = "change", rename_all = "snake_case")]
#[expect(missing_docs, reason = "the fields have the names of the protocol")]
pub enum News {
    /// The group was created with these members.
    Created { title: String, users: Vec<String> },
    /// These fields changed. An empty text means that the icon or the status text was removed.
    Updated {
        #[serde(default)]
        title: Option<String>,
        #[serde(default)]
        icon: Option<String>,
        #[serde(default)]
        status: Option<String>,
        #[serde(default)]
        post: Option<Posters>,
    },
    /// These users joined. A user who joined by the group's link is [`Change::by`] and the only one
    /// of `users`.
    Added { title: String, users: Vec<String> },
    /// These users were removed.
    Removed { users: Vec<String> },
    /// The user in [`Change::by`] left.
    Left,
    /// The role of a member changed.
    Role { user: String, role: Role },
    /// Change that this version of the client does not know.
    #[serde(other)]
    Other,
}
