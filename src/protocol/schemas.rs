//! Schemas: JSON Schema types that the OpenAPI and the AsyncAPI document share.
//!
//! Owns      nothing. The types only carry a schema; the parsers are in `actors::ids` and
//!           `names`.
//! Promises  one schema for each kind of name in both documents. Schema and parser accept the same
//!           texts.
//! Never     runs while a request is served.
//! Fails by  nothing.

#![expect(dead_code, reason = "the types are only used for their schemas")]

use utoipa::ToSchema;

/// Name of a user: 1 to 64 characters of `a-z`, `0-9`, `.`, `_` and `-`.
#[derive(ToSchema)]
#[schema(as = UserId, pattern = "^[a-z0-9._-]{1,64}$")]
pub(crate) struct User(String);

/// Name of a device, unique among the devices of one user: 1 to 32 letters, digits, `.`, `_` and
/// `-`.
#[derive(ToSchema)]
#[schema(as = DeviceId, pattern = "^[A-Za-z0-9._-]{1,32}$")]
pub(crate) struct Device(String);

/// Display name of a device, such as "Firefox on Linux": at most 64 bytes, with a visible
/// character.
#[derive(ToSchema)]
#[schema(max_length = 64, pattern = "\\S")]
pub(crate) struct DeviceLabel(String);

/// Id of a group: 1 to 64 letters, digits, `.`, `_` and `-`. The answer to creating a group has it.
/// Requests can also name the group as `g:` and this id.
#[derive(ToSchema)]
#[schema(as = GroupId, pattern = "^(g:)?[A-Za-z0-9._-]{1,64}$")]
pub(crate) struct Group(String);

/// Id of a conversation: `u:<user>` with the name of the other user, or `g:<group>` with the id of
/// the group. In requests, the id of the group is enough.
#[derive(ToSchema)]
#[schema(
    as = ConversationId,
    pattern = "^(u:[a-z0-9._-]{1,64}|g:[A-Za-z0-9._-]{1,64}|[0-9A-Z]{21,22})$",
)]
pub(crate) struct Conv(String);

/// Idempotency key that the client chooses for a new message or a new group: 1 to 64 letters,
/// digits, `_` and `-`.
///
/// Each message and each group of a user needs its own. A retry uses the same key and creates no
/// duplicate.
#[derive(ToSchema)]
#[schema(as = IdempotencyKey, pattern = "^[A-Za-z0-9_-]{1,64}$")]
pub(crate) struct Cid(String);

/// Id that the server gives to a message: a ULID of 26 characters. Ids of messages from the same
/// millisecond have a random order, so do not sort by them.
#[derive(ToSchema)]
#[schema(as = MessageId, pattern = "^[0-9A-HJKMNP-TV-Za-hjkmnp-tv-z]{26}$")]
pub(crate) struct Mid(String);

/// Type of a message body, such as `text` or `image/png`. Clients agree on the values; the server
/// does not interpret them.
#[derive(ToSchema)]
#[schema(as = MessageKind, pattern = "^[a-z0-9./+-]{1,64}$")]
pub(crate) struct Kind(String);

/// Generation of a user's log. When the epoch changes, entry numbers of the previous epoch are
/// void. The client resets its position in the log and starts again.
#[derive(ToSchema)]
#[schema(pattern = "^[0-9A-HJKMNP-TV-Z]{26}$")]
pub(crate) struct Epoch(String);

/// Content of a message: at most 32 KiB of UTF-8 text. The server does not interpret the content.
#[derive(ToSchema)]
#[schema(max_length = 32768)]
pub(crate) struct MessageBody(String);

/// Title of a group: at most 256 bytes, with at least one character that is not white space.
#[derive(ToSchema)]
#[schema(as = GroupTitle, max_length = 256, pattern = "\\S")]
pub(crate) struct Title(String);

/// Role of a group member. An `admin` may change the group and its members. A `member` may read and
/// send messages.
#[derive(ToSchema)]
#[schema(as = MemberRole, rename_all = "snake_case")]
pub(crate) enum Role {
    /// May change the group and its members.
    Admin,
    /// May read and send messages.
    Member,
}

/// Members who have a permission in a group: `all` members, or only its `admins`. Reactions and votes
/// are always open to all members.
#[derive(ToSchema)]
#[schema(as = GroupPosters, rename_all = "snake_case")]
pub(crate) enum Posters {
    /// All members.
    All,
    /// Admins only.
    Admins,
}

/// Users who can see whether a user is online and when the user was last online.
///
/// `everyone`: all users except blocked ones. `contacts`: users to whom the user has sent a
/// one-to-one message that is not silent, and accepted users.
/// `nobody`: no other user; in return, the user sees all
/// other users as offline.
#[derive(ToSchema)]
#[schema(as = LastSeenVisibility, rename_all = "snake_case")]
pub(crate) enum SeenBy {
    /// All users except blocked ones.
    Everyone,
    /// Users to whom the user has sent a one-to-one message that is not silent, and accepted users.
    Contacts,
    /// No other user. In return, the user sees all other users as offline.
    Nobody,
}

/// Users who can add a user to groups.
///
/// `everyone`: all users except blocked ones. `contacts`: users to whom the user has sent a
/// one-to-one message that is not silent, and accepted users.
/// `nobody`: no other user. Links to groups always work.
#[derive(ToSchema)]
#[schema(as = GroupAddPermission, rename_all = "snake_case")]
pub(crate) enum AddedBy {
    /// All users except blocked ones.
    Everyone,
    /// Users to whom the user has sent a one-to-one message that is not silent, and accepted users.
    Contacts,
    /// No other user.
    Nobody,
}

#[cfg(test)]
mod tests {
    use actors::ids::{self, MessageId, UserId};
    use utoipa::PartialSchema;

    use super::*;
    use crate::protocol::names;

    /// Checks that a schema and the parser of the name accept the same texts.
    #[track_caller]
    fn check<S: PartialSchema, T>(parse: fn(&str) -> Result<T, ids::BadName>, good: &[&str]) {
        let schema = serde_json::to_value(S::schema()).unwrap();
        let schema = jsonschema::validator_for(&schema).unwrap();
        let long = "x".repeat(65);
        let bad = ["", " ", "a b", "\u{e9}", "a\n", "u:", "x:a", "g:a b", &long];
        let group_ids = (20..=23).map(|length| &"XEQFQBPNY8S2KN2NMB33Y75"[..length]);
        for text in good.iter().copied().chain(bad).chain(group_ids) {
            assert_eq!(schema.is_valid(&text.into()), parse(text).is_ok(), "{text:?}");
        }
        assert!(good.iter().all(|text| parse(text).is_ok()));
    }

    #[test]
    fn schemas_and_parsers_accept_the_same_names() {
        let long = "x".repeat(64);
        check::<User, _>(UserId::parse, &["bob", "a.b_c-1", &long]);
        check::<Device, _>(ids::DeviceId::parse, &["Phone-1._", &long[..32]]);
        check::<Group, _>(names::group, &["G.r_-1", "g:G.r_-1", &long]);
        check::<Conv, _>(names::conversation, &["u:bob", "g:Group", "XEQFQBPNY8S2KN2NMB33Y7"]);
        check::<Cid, _>(ids::Cid::parse, &["C_-1", &long]);
        check::<Kind, _>(ids::Kind::parse, &["text", "a/b+c.d-1", &long]);
        let ulid = "01ARZ3NDEKTSV4RRFFQ69G5FAV";
        check::<Mid, _>(MessageId::parse, &[ulid, &ulid.to_lowercase()]);
        check::<Epoch, _>(ids::Epoch::parse, &[ulid]);
    }
}
