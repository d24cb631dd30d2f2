//! Group events: the changes of a group, as its members get them.

use actors::ids::{Conversation, UserId};
use actors::message::group::{News, Posters};
use utoipa::ToSchema;

use super::encode::Encode;
use super::writer::Writer;
use crate::protocol::names;
use crate::protocol::schemas::{self, Conv, Role, User};

/// Declares `GroupChange` with its encoding. Every variant begins with the same four fields.
macro_rules! group_changes {
    ($(
        $(#[$about:meta])*
        $change:ident = $name:tt {
            $($(#[$field_about:meta])* $field:ident: $type:ty $(as $schema:ty)?,)*
        }
    )*) => {
        /// Change of a group. The field `change` names the kind of change.
        #[derive(ToSchema)]
        #[serde(tag = "change")]
        pub(super) enum GroupChange<'a> {$(
            $(#[$about])*
            #[serde(rename = $name)]
            $change {
                /// Conversation of the group: `g:<group>`.
                #[schema(value_type = Conv)]
                conv: &'a Conversation,
                /// Number of the change in the order of the group, which also counts messages.
                seq: u64,
                /// Time of the change, in milliseconds since the Unix epoch.
                at: u64,
                /// Member who made the change.
                #[schema(value_type = User)]
                by: &'a UserId,
                $($(#[$field_about])* $(#[schema(value_type = $schema)])? $field: $type,)*
            },
        )*}

        impl Encode for GroupChange<'_> {
            fn encode(&self, frame: &mut Writer) {
                match self {$(
                    Self::$change { conv, seq, at, by, $($field,)* } => frame.object(&[
                        ("conv", conv), ("seq", seq), ("at", at), ("by", by), ("change", &$name),
                        $((stringify!($field), $field),)*
                    ]),
                )*}
            }
        }
    };
}

group_changes! {
    /// The group was created with the members in `users`.
    #[schema(title = "GroupCreated")]
    Created = "created" {
        /// Title of the group.
        title: &'a str,
        /// Names of all members.
        users: &'a [UserId] as Vec<User>,
    }
    /// New title, icon, status text, permission or link. Values that the admin did not set are
    /// missing. An empty string means that the value was removed.
    #[schema(title = "GroupUpdated")]
    Updated = "updated" {
        /// New title of the group.
        #[schema(nullable = false)]
        title: Option<&'a str>,
        /// New icon of the group. Empty if the icon was removed.
        #[schema(nullable = false)]
        icon: Option<&'a str>,
        /// New status text of the group. Empty if the status text was removed.
        #[schema(nullable = false)]
        status: Option<&'a str>,
        /// Members who can post.
        #[schema(nullable = false)]
        post: Option<&'a str> as Option<schemas::Posters>,
        /// Members who can set timers, pin messages and start calls.
        #[schema(nullable = false)]
        control: Option<&'a str> as Option<schemas::Posters>,
        /// `true` if the group's link was turned on or replaced, `false` if it was turned off.
        #[schema(nullable = false)]
        link: Option<bool>,
    }
    /// The `users` have joined. `by` is the admin who added them, or the user who joined by the
    /// group's link.
    #[schema(title = "GroupMembersAdded")]
    Added = "added" {
        /// Title of the group.
        title: &'a str,
        /// Names of the new members.
        users: &'a [UserId] as Vec<User>,
    }
    /// An admin has removed the `users`.
    #[schema(title = "GroupMembersRemoved")]
    Removed = "removed" {
        /// Names of the removed members.
        users: &'a [UserId] as Vec<User>,
    }
    /// The member `by` has left.
    #[schema(title = "GroupMemberLeft")]
    Left = "left" {}
    /// The member `user` has a new `role`, `admin` or `member`. If a group loses its last admin,
    /// another member becomes admin, and `by` names that member.
    #[schema(title = "GroupRoleChanged")]
    Role = "role" {
        /// User name of the member.
        user: &'a UserId as User,
        /// New role of the member.
        role: &'a str as Role,
    }
}

impl<'a> GroupChange<'a> {
    pub(super) fn new(
        conv: &'a Conversation,
        seq: u64,
        at: u64,
        by: &'a UserId,
        news: &'a News,
    ) -> Self {
        let updated = |texts: [&'a Option<Box<str>>; 3], post, control, link| {
            let [title, icon, status] = texts.map(Option::as_deref);
            let [post, control] = [post, control].map(|it: Option<Posters>| it.map(names::post));
            Self::Updated { conv, seq, at, by, title, icon, status, post, control, link }
        };
        match news {
            News::Created { title, users } => Self::Created { conv, seq, at, by, title, users },
            News::Added { title, users } => Self::Added { conv, seq, at, by, title, users },
            News::Removed(users) => Self::Removed { conv, seq, at, by, users },
            News::Left => Self::Left { conv, seq, at, by },
            News::Role { user, admin } => {
                Self::Role { conv, seq, at, by, user, role: names::role(*admin) }
            }
            News::Updated { title, icon, status } => {
                updated([title, icon, status], None, None, None)
            }
            News::Configured { title, icon, status, posters } => {
                updated([title, icon, status], Some(*posters), None, None)
            }
            News::Control(control) => updated([&None; 3], None, Some(*control), None),
            News::Link(on) => updated([&None; 3], None, None, Some(*on)),
        }
    }
}
