//! User settings frames: requests, replies and events about blocking, settings and profiles.

use actors::ids::UserId;
use actors::message::people::{AccountPart, BadText, Permitted, Profile, Settings};
use actors::message::privacy::{Options, Update};
use utoipa::ToSchema;

use super::encode::{Encode, outgoing};
use super::field::{self, Field, incoming, optional};
use super::request::Request;
use super::writer::Writer;
use super::{Code, Error};
use crate::protocol::schemas::{AddedBy, SeenBy, User};

/// Request about blocking, settings or profiles.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum PeopleRequest {
    Block(UserId),
    Unblock(UserId),
    Blocked,
    /// An empty update only reads.
    Settings(Update),
    /// An empty profile only reads.
    Profile(Profile),
}

incoming! {
    /// User that the request is about.
    pub(super) struct UserReference {
        /// Name of the user.
        pub user: UserId as User = field::user,
    }

    /// New privacy settings. An empty object changes nothing.
    pub(super) struct SettingsRequest {
        /// Users who can see the caller's online status and last-seen time.
        last_seen: Option<Permitted> as Option<SeenBy> = optional(read_audience),
        /// Users who can add the caller to groups.
        group_add: Option<Permitted> as Option<AddedBy> = optional(read_audience),
        /// Whether the caller sends read receipts.
        read_receipts: Option<bool> = optional(field::flag),
    }

    /// New profile values. Missing fields keep their value; an empty object changes nothing.
    pub(super) struct ProfileRequest {
        /// Display name: at most 128 bytes, not blank. An empty string removes it.
        #[schema(max_length = 128)]
        name: Option<Box<str>> = optional(field::text),
        /// Description: at most 512 bytes. An empty string removes it.
        #[schema(max_length = 512)]
        about: Option<Box<str>> = optional(field::text),
        /// Avatar, such as a picture's URL: at most 1 KiB, opaque to the server. An empty string
        /// removes it.
        #[schema(max_length = 1024)]
        avatar: Option<Box<str>> = optional(field::text),
    }
}

fn read_audience(field: Field<'_>) -> Result<Permitted, Error> {
    Permitted::parse(&field.string()?).ok_or_else(|| field.must_be("everyone, contacts or nobody"))
}

pub(super) fn settings(request: SettingsRequest) -> Result<Request, Error> {
    let SettingsRequest { last_seen, group_add, read_receipts } = request;
    Ok(PeopleRequest::Settings(Update { last_seen, group_add, read_receipts }).into())
}

pub(super) fn profile(request: ProfileRequest) -> Result<Request, Error> {
    let ProfileRequest { name, about, avatar } = request;
    let profile = Profile { name, about, avatar };
    profile.check()?;
    Ok(PeopleRequest::Profile(profile).into())
}

impl From<BadText> for Error {
    fn from(bad: BadText) -> Self {
        let code = match bad {
            BadText::TooLong { .. } => Code::TooLarge,
            BadText::Control { .. } | BadText::Blank => Code::BadRequest,
        };
        Self::new(code, bad.to_string())
    }
}

/// Result of a request about user settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum PeopleBody {
    /// Result of `blocked`.
    Blocked(Vec<UserId>),
    /// Result of `settings`.
    Settings(Settings, Options),
    /// Result of `profile`.
    Profile(Box<Profile>),
}

outgoing! {
    /// Users blocked by the caller.
    pub(super) struct BlockedUsersResponse<'a> {
        /// Names of the blocked users, in alphabetical order.
        users: &'a [UserId] as Vec<User>,
    }

    /// Privacy settings of the caller.
    pub(super) struct SettingsResponse<'a> {
        /// Users who can see the caller's online status and last-seen time.
        last_seen: &'a str as SeenBy,
        /// Users who can add the caller to groups. Missing for `everyone`.
        #[schema(nullable = false)]
        group_add: Option<&'a str> as Option<AddedBy>,
        /// Whether the caller sends read receipts. Missing for `true`.
        #[schema(nullable = false)]
        read_receipts: Option<bool>,
    }

    /// Profile of the caller.
    pub(super) struct ProfileResponse<'a> {
        /// Display name, if set.
        #[schema(nullable = false)]
        name: Option<&'a str>,
        /// Description, if set.
        #[schema(nullable = false)]
        about: Option<&'a str>,
        /// Avatar, if set.
        #[schema(nullable = false)]
        avatar: Option<&'a str>,
    }

    /// Part of the user's account that has changed.
    pub(super) struct AccountChange {
        /// Part of the account to reload.
        pub what: AccountPart as AccountPartName,
    }
}

/// Part of an account of which clients keep a copy.
#[expect(dead_code, reason = "the crate `actors` has the type, and knows no schemas")]
#[derive(ToSchema)]
#[schema(as = AccountPart, rename_all = "snake_case")]
enum AccountPartName {
    /// Request `profile`.
    Profile,
    /// Request `settings`.
    Settings,
    /// Request `blocked`.
    Blocked,
    /// Request `device.list`.
    Devices,
    /// Call `GET /v1/strangers`.
    Contacts,
}

impl Encode for AccountPart {
    fn encode(&self, frame: &mut Writer) {
        frame.text(match self {
            Self::Profile => "profile",
            Self::Settings => "settings",
            Self::Blocked => "blocked",
            Self::Devices => "devices",
            Self::Contacts => "contacts",
        });
    }
}

impl Encode for PeopleBody {
    fn encode(&self, frame: &mut Writer) {
        match self {
            Self::Blocked(users) => BlockedUsersResponse { users }.encode(frame),
            Self::Settings(settings, options) => SettingsResponse {
                last_seen: settings.last_seen.as_str(),
                group_add: options.group_add_field(),
                read_receipts: options.read_receipts_field(),
            }
            .encode(frame),
            Self::Profile(profile) => ProfileResponse {
                name: profile.name.as_deref(),
                about: profile.about.as_deref(),
                avatar: profile.avatar.as_deref(),
            }
            .encode(frame),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::super::{Format, decode};
    use super::*;

    /// Decodes a request in both formats, and checks that the results are equal.
    fn ask(op: &str, d: &Value) -> Result<PeopleRequest, (Code, String)> {
        let frame = json!({"id": "1", "op": op, "d": d});
        let packed = rmp_serde::to_vec(&frame).unwrap();
        let json = decode(Format::Json, frame.to_string().as_bytes()).unwrap().request;
        assert_eq!(json, decode(Format::Msgpack, &packed).unwrap().request, "{frame}");
        match json {
            Ok(Request::People(asked)) => Ok(*asked),
            Ok(other) => panic!("{other:?}"),
            Err(error) => Err((error.code, error.message.into_owned())),
        }
    }

    #[test]
    fn requests_about_people_are_understood_in_both_formats() {
        let ann = || UserId::parse("ann").unwrap();
        let named = Profile { name: Some("Zoë 🦜".into()), ..Profile::default() };
        let gone = Profile { about: Some("".into()), avatar: Some("b".into()), ..named.clone() };
        let seen = Update { last_seen: Some(Permitted::Contacts), ..Update::default() };
        let unchanged = PeopleRequest::Settings(Update::default());
        for (op, d, asked) in [
            ("block", json!({"user": "ann"}), PeopleRequest::Block(ann())),
            ("unblock", json!({"user": "ann"}), PeopleRequest::Unblock(ann())),
            ("blocked", json!({}), PeopleRequest::Blocked),
            ("settings", json!({"last_seen": null, "later": 1}), unchanged),
            ("settings", json!({"last_seen": "contacts"}), PeopleRequest::Settings(seen)),
            ("profile", json!({"name": null}), PeopleRequest::Profile(Profile::default())),
            ("profile", json!({"name": "Zoë 🦜"}), PeopleRequest::Profile(named)),
            (
                "profile",
                json!({"name": "Zoë 🦜", "about": "", "avatar": "b"}),
                PeopleRequest::Profile(gone),
            ),
        ] {
            assert_eq!(ask(op, &d), Ok(asked), "{op} {d}");
        }
    }

    #[test]
    fn a_wrong_field_is_named_and_a_long_text_is_too_large() {
        let bad = Code::BadRequest;
        for (op, d, code, field) in [
            ("block", json!({}), bad, "user"),
            ("block", json!({"user": "No Name"}), bad, "user"),
            ("unblock", json!({"user": 7}), bad, "user"),
            ("blocked", json!([]), bad, "d"),
            ("settings", json!({"last_seen": "sometimes"}), bad, "last_seen"),
            ("settings", json!({"last_seen": true}), bad, "last_seen"),
            ("settings", json!({"group_add": "friends"}), bad, "group_add"),
            ("settings", json!({"read_receipts": "no"}), bad, "read_receipts"),
            ("profile", json!({"name": 7}), bad, "name"),
            ("profile", json!({"name": "  "}), bad, "name"),
            ("profile", json!({"about": "a\nb"}), bad, "about"),
            ("profile", json!({"name": "é".repeat(65)}), Code::TooLarge, "name"),
            ("profile", json!({"about": "x".repeat(513)}), Code::TooLarge, "about"),
            ("profile", json!({"avatar": "x".repeat(1025)}), Code::TooLarge, "avatar"),
        ] {
            let (found, message) = ask(op, &d).unwrap_err();
            assert_eq!((found, message.split(':').next()), (code, Some(field)), "{op} {d}");
        }
    }
}
