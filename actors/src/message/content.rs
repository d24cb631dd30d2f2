//! Content of a message: the parts that its sender wrote.

use std::ops::RangeInclusive;
use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize};

use crate::codec;
use crate::ids::{Conversation, Kind, MessageId};

/// Valid values of `ttl_s`: 5 seconds to 30 days.
pub const TTL_S: RangeInclusive<u32> = 5..=2_592_000;

/// Key in the client's data by which a sender claims to be an admin of the group.
const ADMIN_KEY: &str = "as_admin";

/// Content of a message. Nodes store and forward it, but never interpret the body.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Content {
    /// Type of the body. Only clients interpret it.
    pub kind: Kind,
    /// Text of the message, at most 32 KiB.
    pub body: Box<str>,
    /// Message that this message answers.
    pub reply_to: Option<MessageId>,
    /// Further parts.
    pub extra: Extra,
}

/// Further parts of a message.
///
/// The first two variants are stored like an `Option`, as in the oldest data.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Extra {
    /// No further parts.
    #[default]
    None,
    /// Data of the sender's client: a JSON object as text, at most 1 KiB. Passed on unchanged.
    Client(Box<str>),
    /// The message disappears after a time.
    Disappearing {
        /// Time from the acceptance of the message to its end, in seconds.
        ttl_s: u32,
        /// Data of the sender's client, as in `Client`.
        client: Option<Box<str>>,
    },
    /// The message was erased, or its time is over. All other parts are empty.
    Erased,
    /// The message is urgent: sleeping devices get a push notification at once.
    Urgent {
        /// Time from the acceptance of the message to its end, in seconds.
        ttl_s: Option<u32>,
        /// Data of the sender's client, as in `Client`.
        client: Option<Box<str>>,
    },
}

impl Extra {
    /// Returns the parts of a new message.
    #[must_use]
    pub fn new(ttl_s: Option<u32>, client: Option<Box<str>>) -> Self {
        match (ttl_s, client) {
            (Some(ttl_s), client) => Self::Disappearing { ttl_s, client },
            (None, Some(client)) => Self::Client(client),
            (None, None) => Self::None,
        }
    }

    /// Returns the same parts of an urgent message.
    #[must_use]
    pub fn urgent(self) -> Self {
        match self {
            Self::None => Self::Urgent { ttl_s: None, client: None },
            Self::Client(client) => Self::Urgent { ttl_s: None, client: Some(client) },
            Self::Disappearing { ttl_s, client } => Self::Urgent { ttl_s: Some(ttl_s), client },
            Self::Erased | Self::Urgent { .. } => self,
        }
    }

    /// Returns the time from the acceptance of the message to its end, in seconds.
    #[must_use]
    pub const fn ttl_s(&self) -> Option<u32> {
        match self {
            Self::Disappearing { ttl_s, .. } => Some(*ttl_s),
            Self::Urgent { ttl_s, .. } => *ttl_s,
            Self::None | Self::Client(_) | Self::Erased => None,
        }
    }

    /// Returns the data of the sender's client.
    #[must_use]
    pub fn client(&self) -> Option<&str> {
        match self {
            Self::Client(client) => Some(client),
            Self::Disappearing { client, .. } | Self::Urgent { client, .. } => client.as_deref(),
            Self::None | Self::Erased => None,
        }
    }
}

impl Content {
    /// Decodes content into an `Arc`. Serde would allocate a box first.
    pub(crate) fn decode_shared<'de, D: Deserializer<'de>>(from: D) -> Result<Arc<Self>, D::Error> {
        Self::deserialize(from).map(Arc::new)
    }

    /// Returns a hash of the parts that a retry must repeat: recipient, kind and body (XXH3, 128
    /// bit).
    #[must_use]
    pub(crate) fn fingerprint(&self, to: &Conversation) -> u128 {
        let (prefix, name) = to.parts();
        codec::hash(|bytes| {
            for parts in [[prefix, name], ["", self.kind.as_str()], ["", &self.body]] {
                let length = parts.iter().map(|part| part.len() as u64).sum::<u64>();
                bytes.extend(length.to_le_bytes());
                parts.iter().for_each(|part| bytes.extend(part.as_bytes()));
            }
        })
    }

    /// Returns the approximate size in bytes.
    #[must_use]
    pub fn weight(&self) -> usize {
        self.body.len() + self.extra.client().map_or(0, str::len) + self.kind.as_str().len()
    }

    /// Returns whether the message was erased, or its time is over.
    #[must_use]
    pub const fn is_erased(&self) -> bool {
        matches!(self.extra, Extra::Erased)
    }

    /// Returns whether the message is urgent.
    #[must_use]
    pub(crate) const fn is_urgent(&self) -> bool {
        matches!(self.extra, Extra::Urgent { .. })
    }

    /// Returns whether the message is an invitation to an MLS group, which nodes keep for longer.
    /// Its body is a Welcome and an encrypted message, with a space between both.
    #[must_use]
    pub(crate) fn is_invitation(&self) -> bool {
        self.kind.as_str() == ".mls" && self.extra.ttl_s().is_none() && self.body.contains(' ')
    }

    /// Returns whether the client's data has `"as_admin":true`, at any depth and in any spelling.
    #[must_use]
    pub(crate) fn claims_admin(&self) -> bool {
        let client = self.extra.client().filter(|it| it.contains(ADMIN_KEY) || it.contains('\\'));
        let Some(client) = client else { return false };
        let mut text = client.to_ascii_lowercase();
        text.retain(|letter| !letter.is_ascii_whitespace());
        for letter in ADMIN_KEY.chars() {
            let escaped = format!("\\u{:04x}", u32::from(letter));
            text = text.replace(&escaped, &letter.to_string());
        }
        text.contains(&format!("\"{ADMIN_KEY}\":true"))
    }

    pub(crate) fn without_urgency(self: &Arc<Self>) -> Arc<Self> {
        match &self.extra {
            Extra::Urgent { ttl_s, client } => {
                let extra = Extra::new(*ttl_s, client.clone());
                Arc::new(Self { extra, ..(**self).clone() })
            }
            _ => Arc::clone(self),
        }
    }

    /// Returns the content that takes the place of this one when the message is erased.
    #[must_use]
    pub(super) fn erased(&self) -> Self {
        let kind = Kind::of_erased(self.kind.is_silent());
        Self { kind, body: "".into(), reply_to: None, extra: Extra::Erased }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn client_data_is_stored_like_an_option() {
        for client in [None, Some(Box::from("{}"))] {
            assert_eq!(codec::encode(&Extra::new(None, client.clone())), codec::encode(&client));
        }
        assert_eq!(codec::encode(&Extra::Erased), [3]);
    }

    #[test]
    fn urgency_leaves_the_other_parts_of_a_message_as_they_are() {
        for (ttl_s, client) in [(None, None), (None, Some("{}")), (Some(60), Some("{}"))] {
            let extra = Extra::new(ttl_s, client.map(Into::into));
            let kind = Kind::parse("text").unwrap();
            let usual = Content { kind, body: "now".into(), reply_to: None, extra };
            let urgent = Content { extra: usual.extra.clone().urgent(), ..usual.clone() };
            let urgent = Arc::new(urgent);
            assert!(urgent.is_urgent() && !usual.is_urgent());
            assert_eq!((urgent.extra.ttl_s(), urgent.extra.client()), (ttl_s, client));
            assert_eq!(*urgent.without_urgency(), usual);
        }
    }

    #[test]
    fn no_spelling_hides_the_claim_to_be_an_admin() {
        let claims = |client: &str| {
            let (kind, extra) = (Kind::parse(".mls").unwrap(), Extra::Client(client.into()));
            Content { kind, body: "".into(), reply_to: None, extra }.claims_admin()
        };
        assert!(claims(r#"{"as_admin":true}"#));
        assert!(claims("{\"a\":1, \"as_admin\"\n:\ttrue}"));
        assert!(claims(r#"{"\u0061s\u005Fadmi\u006e":true}"#));
        assert!(!claims(r#"{"as_admin":false}"#));
        assert!(!claims(r#"{"mentions":["as_admin"]}"#));
        assert!(!claims(r#"{"quote":"\"as_admin\":true"}"#));
    }

    #[test]
    fn an_erased_message_keeps_nothing_but_its_silence() {
        for kind in ["text", ".reaction"] {
            let content = Content {
                kind: Kind::parse(kind).unwrap(),
                body: "secret".into(),
                reply_to: Some(MessageId(7)),
                extra: Extra::new(Some(60), Some("{}".into())),
            };
            let erased = content.erased();
            assert!(erased.is_erased() && erased.body.is_empty() && erased.reply_to.is_none());
            assert_eq!(erased.kind.is_silent(), content.kind.is_silent());
            assert_ne!(erased.kind, content.kind);
        }
    }
}
