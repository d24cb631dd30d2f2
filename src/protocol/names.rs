//! Names in requests: ids of groups and conversations, and the words for roles and settings.
//!
//! Owns      nothing.
//! Promises  the same texts name the same group in all requests, on WebSockets and over HTTP.
//! Never     accepts a user name without the prefix `u:` as a conversation.
//! Fails by  describing a valid name.

use actors::ids::{BadName, Conversation, GroupId};
use actors::message::group::Posters;
use rookery_client::protocol::conversation_id;

/// Parses the id of a group: `abc` or `g:abc`.
pub(crate) fn group(text: &str) -> Result<GroupId, BadName> {
    GroupId::parse(text.strip_prefix("g:").unwrap_or(text))
}

/// Parses a conversation: `u:<user>`, `g:<group>`, or the id of a group alone.
///
/// Other texts without a prefix are refused, because most of them are user names without `u:`.
pub(crate) fn conversation(text: &str) -> Result<Conversation, BadName> {
    // Nearly all requests have a prefix, and need no copy of the text.
    if text.contains(':') { text.parse() } else { conversation_id(text).parse() }
}

/// Returns the name of a member's role.
pub(crate) const fn role(is_admin: bool) -> &'static str {
    if is_admin { "admin" } else { "member" }
}

/// Returns whether the role of this name is that of an admin. `None` for an unknown name.
pub(crate) fn is_admin(text: &str) -> Option<bool> {
    [true, false].into_iter().find(|is_admin| role(*is_admin) == text)
}

/// Returns the name of a group's setting `post`.
pub(crate) const fn post(posters: Posters) -> &'static str {
    match posters {
        Posters::All => "all",
        Posters::Admins => "admins",
    }
}

/// Returns the field `control` of a group, which is missing for the default.
pub(crate) fn control(control: Posters) -> Option<&'static str> {
    (control != Posters::All).then(|| post(control))
}

/// Parses a group's setting `post` or `control`.
pub(crate) fn posters(text: &str) -> Option<Posters> {
    [Posters::All, Posters::Admins].into_iter().find(|posters| post(*posters) == text)
}

#[cfg(test)]
mod tests {
    use actors::ids::{Cid, UserId};

    use super::*;

    #[test]
    fn a_group_is_named_with_and_without_its_prefix() {
        let made = GroupId::made_by(&UserId::parse("ann").unwrap(), &Cid::parse("c").unwrap());
        for text in [made.to_string(), format!("g:{made}")] {
            assert_eq!(group(&text), Ok(made.clone()));
            assert_eq!(conversation(&text), Ok(Conversation::Group(made.clone())));
        }
        assert_eq!(group("club").unwrap().as_str(), "club");
        let of_operators = "XEQFQBPNY8S2KN2NMB33Y";
        assert_eq!(conversation(of_operators), group(of_operators).map(Conversation::Group));
        assert_eq!(conversation("u:bob").unwrap().to_string(), "u:bob");
        for wrong in ["bob", "u:", "g:", "g:g:abc", "x:bob", "XEQFQBPNY8S2KN2NMB33"] {
            assert!(conversation(wrong).is_err(), "{wrong}");
        }
        for wrong in ["", "g:", "u:bob", "g:g:abc"] {
            assert!(group(wrong).is_err(), "{wrong}");
        }
    }
}
