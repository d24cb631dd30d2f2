//! Issuer names: user names for the users of an external issuer.
//!
//! Promises  the claims `iss` and `sub` always yield the same mark and the same names: `sub` if that
//!           fits as a user name, and a name that is derived from both claims.

use actors::ids::{Timestamp, UserId};
use actors::mailbox::rules::ISSUER_MARK;
use actors::message::people::Profile;
use aws_lc_rs::digest::{SHA256, digest};

/// Maximum length of the readable part of a derived name.
const READABLE_MAX: usize = 40;
/// Length of the hash at the end of a derived name, in characters of 5 bits.
const HASH_CHARACTERS: usize = 16;
/// Characters of the hash: the alphabet of base32 (RFC 4648) in lower case.
const ALPHABET: &[u8; 32] = b"abcdefghijklmnopqrstuvwxyz234567";

/// A user of an external issuer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Identity {
    /// Names that follow from `iss` and `sub`, in the order of preference.
    pub(super) names: Vec<UserId>,
    /// Better names for a new mailbox, from claims that can change.
    pub(super) readable: Vec<UserId>,
    /// Whether a new mailbox needs a name record, because the user's tokens can yield different names.
    pub(super) is_recorded: bool,
    /// Reason why the claims give the user no new account without an invitation. `None` if they do.
    pub(super) mismatch: Option<String>,
    /// Time of the login at the issuer, if the claim `auth_time` has it.
    pub(super) login_at: Option<Timestamp>,
    /// Mail address, unless the issuer calls it unverified.
    pub(super) mail: Option<Box<str>>,
    /// Text that marks a mailbox as that of this user.
    pub(super) mark: Box<str>,
    /// Profile for a new mailbox, from the claims of the token.
    pub(super) profile: Profile,
}

impl Identity {
    /// Returns the identity for the claims `iss` and `sub`.
    pub(super) fn new(issuer: &str, subject: &str, profile: Profile) -> Self {
        let whole = format!("{issuer}\0{subject}");
        let hash = digest(&SHA256, whole.as_bytes());
        let mark = format!("{ISSUER_MARK}{}", letters(hash.as_ref()));
        let plain = UserId::parse(subject).ok().filter(|name| !matches!(name.as_str(), "." | ".."));
        let derived = UserId::parse(&derived(subject, hash.as_ref())).ok();
        let names = plain.into_iter().chain(derived).collect();
        let mark = mark.into();
        Self {
            names,
            readable: Vec::new(),
            is_recorded: false,
            mismatch: None,
            login_at: None,
            mail: None,
            mark,
            profile,
        }
    }

    /// Returns the owner of the mailbox that stores this user's name.
    pub(super) fn record(&self) -> UserId {
        UserId::of_name_record(self.mark.trim_start_matches(ISSUER_MARK))
    }
}

/// Returns the readable part of `sub` and a hash: `auth0-5c6b7a89-k3j9x2m4pqabcdef`.
fn derived(subject: &str, hash: &[u8]) -> String {
    let mut name = String::new();
    for c in subject.chars() {
        match c.to_ascii_lowercase() {
            c if c.is_ascii_alphanumeric() => name.push(c),
            _ if name.is_empty() || name.ends_with('-') => {}
            _ => name.push('-'),
        }
        if name.len() == READABLE_MAX {
            break;
        }
    }
    let name = name.trim_end_matches('-');
    let name = if name.is_empty() { "user" } else { name };
    format!("{name}-{}", letters(&hash[..HASH_CHARACTERS]))
}

/// Returns whether a name ends like the derived name of an issuer's user.
pub(super) fn is_derived(name: &UserId) -> bool {
    let hash = name.as_str().rsplit_once('-').map_or("", |(_, hash)| hash);
    hash.len() == HASH_CHARACTERS && hash.bytes().all(|byte| ALPHABET.contains(&byte))
}

/// Returns one letter or digit for each byte, with 5 of its bits.
fn letters(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| char::from(ALPHABET[usize::from(byte & 31)])).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(issuer: &str, subject: &str) -> Vec<String> {
        let identity = Identity::new(issuer, subject, Profile::default());
        identity.names.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn a_subject_that_fits_is_the_name() {
        for subject in ["alice", "7", "00u1a2b3c4d5e6f7g8h9", "a.b_c-d"] {
            assert_eq!(names("https://id.example.org", subject)[0], subject);
        }
    }

    #[test]
    fn other_subjects_get_a_readable_name_that_never_changes() {
        let one = |subject: &str| {
            let names = names("https://id.example.org", subject);
            assert_eq!(names.len(), 1, "{names:?}");
            names[0].clone()
        };
        assert_eq!(one("auth0|5c6b7a89D0"), "auth0-5c6b7a89d0-lwux23ilcxkdifft");
        assert!(is_derived(&UserId::parse(&one("auth0|5c6b7a89D0")).unwrap()));
        assert!(!is_derived(&UserId::parse("auth0-5c6b7a89d0").unwrap()));
        assert!(one("Ann.Smith@example.org").starts_with("ann-smith-example-org-"));
        assert!(one("用户").starts_with("user-"));
        assert!(one(&"x".repeat(255)).len() <= 64);
        assert!(one("..").starts_with("user-") && one(".").starts_with("user-"));
    }

    #[test]
    fn different_users_have_different_names() {
        let issuer = "https://id.example.org";
        let all = [
            names(issuer, "Ann"),
            names(issuer, "ANN"),
            names(issuer, "ann "),
            names("https://id.example.com", "Ann"),
            names("https://id.example.or", "gAnn"),
        ];
        let distinct: std::collections::BTreeSet<_> = all.iter().collect();
        assert_eq!(distinct.len(), all.len(), "{all:?}");
    }
}
