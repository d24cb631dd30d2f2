//! Extra options: the options of a node for which the released structs have no field.

use crate::ids::UserId;

/// Returns whether the data of a sender's client mentions a user in a way that may pass a mute.
pub type MentionReader = fn(client: &str, user: &UserId) -> bool;

/// Options of a node that can gain fields. Begin with the default, and set those that differ.
///
/// The router carries them, because each component of a node has the router.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct ExtraOptions {
    /// Whether leaders notify browsers before `push_after` if no device of their user is attended.
    pub pushes_promptly: bool,
    /// Reader of mentions. Without one, only replies pass a mute.
    pub mention_reader: Option<MentionReader>,
}
