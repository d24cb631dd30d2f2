//! People: the profile of a user, the block list, and the visibility of presence.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::privacy;
use crate::ids::{Conversation, GroupId, Timestamp, UserId};

/// Maximum number of users that a user may block.
pub(crate) const BLOCKED_MAX: usize = 1_000;
/// Maximum number of conversations that a user may mute.
pub(crate) const MUTES_MAX: usize = 2_000;
/// Maximum length of a display name in bytes.
pub const NAME_BYTES_MAX: usize = 128;
/// Maximum length of the "about" text in bytes.
pub(crate) const ABOUT_BYTES_MAX: usize = 512;
/// Maximum length of the reference to a profile picture in bytes.
pub const AVATAR_BYTES_MAX: usize = 1_024;

/// Change of a user's own settings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Call {
    /// Block a user: refuse their messages, and hide presence and profile from them. No effect if
    /// already blocked.
    Block(UserId),
    /// Unblock a user.
    Unblock(UserId),
    /// Choose which users may see the presence and the last-seen time.
    LastSeen(Permitted),
    /// Change the given fields of the profile. Empty fields are removed.
    Describe(Profile),
    /// Change the given privacy settings.
    Privacy(privacy::Update),
    /// Make a user a contact.
    Accept(UserId),
    /// Stop Web Push about conversations until these times. The time 0 ends a mute.
    Mute(Vec<(Conversation, Timestamp)>),
    /// Like `Mute`, and choose the mutes that mentions and replies pass.
    MuteExceptMentions {
        /// Ends of the mutes.
        mutes: Vec<(Conversation, Timestamp)>,
        /// Groups among `mutes` with this exception. The other ones lose it.
        groups: Vec<GroupId>,
    },
}

impl Call {
    /// Returns the approximate size in bytes, without the fixed part.
    #[must_use]
    pub fn weight(&self) -> usize {
        match self {
            Self::Describe(profile) => profile.weight(),
            Self::Mute(mutes) => size_of_val(mutes.as_slice()),
            Self::MuteExceptMentions { mutes, groups } => {
                size_of_val(mutes.as_slice()) + size_of_val(groups.as_slice())
            }
            Self::Block(_)
            | Self::Unblock(_)
            | Self::LastSeen(_)
            | Self::Privacy(_)
            | Self::Accept(_) => 0,
        }
    }
}

/// Users whom a privacy setting permits an action.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Permitted {
    /// All users.
    #[default]
    Everyone,
    /// Users to whom this user has sent a direct message that is not silent, and accepted users.
    Contacts,
    /// No other user.
    Nobody,
}

impl Permitted {
    /// Returns the name of this choice in the protocol.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Everyone => "everyone",
            Self::Contacts => "contacts",
            Self::Nobody => "nobody",
        }
    }

    /// Parses the name of a choice in the protocol.
    #[must_use]
    pub fn parse(word: &str) -> Option<Self> {
        [Self::Everyone, Self::Contacts, Self::Nobody].into_iter().find(|one| one.as_str() == word)
    }
}

/// Privacy settings of a user.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// Audience of the presence and the last-seen time. With `Nobody`, the user sees no presence either.
    pub last_seen: Permitted,
}

/// Part of an account of which clients keep a copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccountPart {
    /// Name, "about" text and picture.
    Profile,
    /// Privacy settings.
    Settings,
    /// Blocked users.
    Blocked,
    /// Devices.
    Devices,
    /// Contacts that the user has accepted.
    Contacts,
}

/// Profile of a user.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Profile {
    /// Display name.
    pub name: Option<Box<str>>,
    /// Short text about the user.
    pub about: Option<Box<str>>,
    /// Opaque reference to a profile picture.
    pub avatar: Option<Box<str>>,
}

/// Profile summary: the part of a profile that is shown in lists.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProfileSummary {
    /// Display name.
    pub name: Option<Arc<str>>,
    /// Opaque reference to a profile picture.
    pub avatar: Option<Arc<str>>,
}

impl ProfileSummary {
    /// Returns the size of the texts in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        [&self.name, &self.avatar].into_iter().flatten().map(|text| text.len()).sum()
    }
}

/// Profile summary, and whether it is the same for all users.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct VisibleProfile {
    /// The profile summary.
    pub profile: ProfileSummary,
    /// Users for whom this summary is valid.
    pub to: Audience,
}

/// Users for whom a profile summary is valid.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Audience {
    /// All users: no user is blocked, or the summary has nothing to hide from blocked users.
    #[default]
    All,
    /// Only the user who asked. Other users may see a different summary.
    Asker,
}

/// Reason for which a profile text was refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BadText {
    /// The text is too long.
    #[error("{field}: at most {max} bytes")]
    TooLong {
        /// Name of the field.
        field: &'static str,
        /// Maximum length in bytes.
        max: usize,
    },
    /// The text contains control characters, which could disturb its display.
    #[error("{field}: must not contain control characters")]
    Control {
        /// Name of the field.
        field: &'static str,
    },
    /// The display name has no visible character.
    #[error("name: must be empty or contain a visible character")]
    Blank,
}

/// Returns whether a text has a character that people can see: not only white space, format
/// characters and fillers.
#[must_use]
pub fn is_visible(text: &str) -> bool {
    let is_hidden = |c: char| {
        c.is_whitespace()
            || c.is_control()
            // Characters without a glyph of their own (`Default_Ignorable_Code_Point` of Unicode),
            // and the blank pattern of Braille.
            || matches!(c,
                '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{115f}' | '\u{1160}' | '\u{17b4}' | '\u{17b5}'
                | '\u{180b}'..='\u{180f}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}'
                | '\u{2060}'..='\u{206f}' | '\u{2800}' | '\u{3164}' | '\u{fe00}'..='\u{fe0f}'
                | '\u{feff}' | '\u{ffa0}' | '\u{fff0}'..='\u{fffb}' | '\u{1bca0}'..='\u{1bca3}'
                | '\u{1d173}'..='\u{1d17a}' | '\u{e0000}'..='\u{e0fff}')
    };
    !text.chars().all(is_hidden)
}

impl Profile {
    /// Checks the length and the characters of all texts.
    pub fn check(&self) -> Result<(), BadText> {
        for (field, text, max) in [
            ("name", &self.name, NAME_BYTES_MAX),
            ("about", &self.about, ABOUT_BYTES_MAX),
            ("avatar", &self.avatar, AVATAR_BYTES_MAX),
        ] {
            let text = text.as_deref().unwrap_or_default();
            if text.len() > max {
                return Err(BadText::TooLong { field, max });
            }
            if text.chars().any(char::is_control) {
                return Err(BadText::Control { field });
            }
        }
        match self.name.as_deref() {
            Some(name) if !name.is_empty() && !is_visible(name) => Err(BadText::Blank),
            _ => Ok(()),
        }
    }

    /// Returns whether all fields are absent.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.name.is_none() && self.about.is_none() && self.avatar.is_none()
    }

    /// Takes over the given fields. Empty fields are removed.
    pub fn update(&mut self, new: Self) {
        let Self { name, about, avatar } = new;
        for (old, new) in
            [(&mut self.name, name), (&mut self.about, about), (&mut self.avatar, avatar)]
        {
            if let Some(text) = new {
                *old = Some(text).filter(|text| !text.is_empty());
            }
        }
    }

    /// Returns the size of the texts in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        [&self.name, &self.about, &self.avatar].into_iter().flatten().map(|text| text.len()).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn named(name: &str) -> Profile {
        Profile { name: Some(name.into()), ..Profile::default() }
    }

    #[test]
    fn an_invalid_profile_field_is_named() {
        let long = |bytes: usize| Some("x".repeat(bytes).into());
        let most = Profile {
            name: long(NAME_BYTES_MAX),
            about: long(ABOUT_BYTES_MAX),
            avatar: long(AVATAR_BYTES_MAX),
        };
        assert_eq!(most.check(), Ok(()));
        assert_eq!(named("Zoë 🦜").check(), Ok(()));
        assert_eq!(named("\u{200f}שלום").check(), Ok(()), "a direction mark is allowed");
        assert_eq!(named("").check(), Ok(()), "an empty text removes the field");
        for (bad, why) in [
            (named(&"é".repeat(65)), BadText::TooLong { field: "name", max: 128 }),
            (
                Profile { about: long(513), ..Profile::default() },
                BadText::TooLong { field: "about", max: 512 },
            ),
            (
                Profile { avatar: long(1_025), ..Profile::default() },
                BadText::TooLong { field: "avatar", max: 1_024 },
            ),
            (named("a\u{1b}[2Jb"), BadText::Control { field: "name" }),
            (named("two\nlines"), BadText::Control { field: "name" }),
            (named(" \u{a0} "), BadText::Blank),
            (named("\u{200b}\u{feff}"), BadText::Blank),
            (named("\u{3164}"), BadText::Blank),
            (named("\u{2800} \u{ad}"), BadText::Blank),
            (named("\u{fff9}\u{fffb}"), BadText::Blank),
        ] {
            assert_eq!(bad.check(), Err(why));
        }
    }

    #[test]
    fn an_update_changes_given_fields_and_removes_empty_ones() {
        let mut profile = named("Ann");
        profile.update(Profile { about: Some("here".into()), ..Profile::default() });
        assert_eq!(profile, Profile { about: Some("here".into()), ..named("Ann") });
        profile.update(Profile { about: Some("".into()), ..Profile::default() });
        assert_eq!(profile, named("Ann"));
        profile.update(Profile::default());
        assert_eq!(profile, named("Ann"));
    }

    #[test]
    fn each_choice_has_a_word() {
        for word in ["everyone", "contacts", "nobody"] {
            assert_eq!(Permitted::parse(word).map(Permitted::as_str), Some(word));
        }
        assert_eq!(Permitted::parse("Nobody"), None);
    }
}
