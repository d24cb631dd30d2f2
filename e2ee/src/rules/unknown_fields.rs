//! Unknown fields: parts of a message's content that only other clients understand, such as the
//! preview of a link. They stay with the content, for other devices and for the backup.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value};

use super::{Rules, SavedMessage};

/// Names with a meaning in answers or in lines of the backup. With these, a sender could change
/// the place or the readers of a message, or erase another one.
const RESERVED: [&str; 22] = [
    "mid", "kind", "body", "conv", "from", "at", "seq", "n", "epoch", "restores", "reply_to",
    "client", "ttl_s", "extra", "erased", "deleted", "change", "id", "contact", "talk", "setting",
    "audience",
];

/// Mark of a message from an ended device chain. It is among these fields, so that it reaches other
/// devices with the content.
const FORMER_KEYS: &str = "formerKeys";

/// Deepest nesting of a field, as in the JavaScript library.
const DEPTH_MAX: usize = 16;

fn depth_of(value: &Value) -> usize {
    match value {
        Value::Array(items) => 1 + items.iter().map(depth_of).max().unwrap_or(0),
        Value::Object(fields) => 1 + fields.values().map(depth_of).max().unwrap_or(0),
        _ => 0,
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub(super) struct UnknownFields(BTreeMap<String, Value>);

impl<'de> Deserialize<'de> for UnknownFields {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Map::deserialize(from).map(Self::of)
    }
}

impl UnknownFields {
    /// Takes the fields that a content can have.
    pub(super) fn of(mut fields: Map<String, Value>) -> Self {
        fields.retain(|name, value| {
            !RESERVED.contains(&name.as_str()) && depth_of(value) <= DEPTH_MAX
        });
        Self(fields.into_iter().collect())
    }

    pub(super) fn get(&self, name: &str) -> Option<&Value> {
        self.0.get(name)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn has_former_keys(&self) -> bool {
        self.0.get(FORMER_KEYS) == Some(&Value::Bool(true))
    }

    pub(super) fn set_former_keys(&mut self, has_former_keys: bool) {
        self.0.remove(FORMER_KEYS);
        self.0.extend(has_former_keys.then(|| (FORMER_KEYS.to_owned(), true.into())));
    }

    /// Adds the envelope of a message, unless its content has one.
    pub(super) fn add_envelope_of(&mut self, message: &SavedMessage) {
        let mut fields = Map::new();
        message.add_envelope(&mut fields);
        for (name, value) in fields {
            self.0.entry(name).or_insert(value);
        }
    }

    /// Adds the fields to a JSON object.
    pub(super) fn add_to(&self, line: &mut Value) {
        for (name, value) in &self.0 {
            line[name] = value.clone();
        }
    }
}

impl Rules {
    /// Returns the unknown fields of the recent messages that have any, by the id of the message.
    pub(super) fn unknown_fields(&self) -> BTreeMap<&str, &UnknownFields> {
        let kept = self.messages.values().filter_map(|it| Some((it.mid.as_deref()?, &it.unknown)));
        let handed = self.earlier.contents.iter().map(|(mid, it)| (mid.as_str(), &it.unknown));
        kept.chain(handed).filter(|(_, fields)| !fields.is_empty()).collect()
    }
}
