//! Raw value: part of a frame in its original encoding, decoded on demand.

use std::borrow::Cow;
use std::fmt;

use serde::Deserialize;
use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, Visitor};
use serde_json::value::RawValue;

use super::msgpack;
use crate::protocol::draft::FieldValue;

/// Encoded value.
#[derive(Debug, Clone, Copy)]
pub(super) enum Raw<'a> {
    Json(&'a str),
    Msgpack(&'a [u8]),
}

/// Named fields of an object.
pub(super) struct Fields<'a, const N: usize> {
    /// Last value of each field, in the order of the names.
    pub(super) values: [Option<Raw<'a>>; N],
    /// Index of the first field that appears twice.
    pub(super) repeated: Option<usize>,
}

impl<'a, const N: usize> Fields<'a, N> {
    pub(super) const fn new() -> Self {
        Self { values: [None; N], repeated: None }
    }

    pub(super) fn set(&mut self, index: usize, value: Raw<'a>) {
        if self.values[index].replace(value).is_some() {
            self.repeated.get_or_insert(index);
        }
    }
}

impl<'a> Raw<'a> {
    /// Returns the named fields of an object. Ignores other fields; of repeated fields, the last
    /// one counts.
    pub(super) fn fields<const N: usize>(self, names: &[&str; N]) -> Option<[Option<Raw<'a>>; N]> {
        self.scan(names).map(|fields| fields.values)
    }

    /// Returns the named fields of an object, and reports a repeated one. Ignores other fields.
    pub(super) fn scan<const N: usize>(self, names: &[&str; N]) -> Option<Fields<'a, N>> {
        match self {
            Self::Json(text) => {
                let mut json = serde_json::Deserializer::from_str(text);
                let fields = Names(names).deserialize(&mut json).ok()?;
                json.end().ok()?;
                Some(fields)
            }
            Self::Msgpack(bytes) => msgpack::fields(bytes, names),
        }
    }

    /// Returns the strings of a list; `None` for other types.
    pub(super) fn texts(self) -> Option<Vec<String>> {
        match self {
            Self::Json(text) => serde_json::from_str(text).ok(),
            Self::Msgpack(bytes) => msgpack::texts(bytes),
        }
    }

    /// Returns whether the value is complete and valid, but no object.
    pub(super) fn is_no_object(self) -> bool {
        match self {
            Self::Json(text) => {
                !text.trim_start().starts_with('{')
                    && serde_json::from_str::<IgnoredAny>(text).is_ok()
            }
            Self::Msgpack(bytes) => msgpack::is_no_object(bytes),
        }
    }

    pub(super) fn is_null(self) -> bool {
        match self {
            Self::Json(text) => text == "null",
            Self::Msgpack(bytes) => bytes == [0xc0],
        }
    }
}

impl<'a> FieldValue<'a> for Raw<'a> {
    fn text(self) -> Option<Cow<'a, str>> {
        #[derive(Deserialize)]
        struct Text<'t>(#[serde(borrow)] Cow<'t, str>);
        match self {
            Self::Json(text) if text.contains('\\') => {
                serde_json::from_str(text).ok().map(|Text(text)| text)
            }
            Self::Json(text) => {
                text.strip_prefix('"').and_then(|text| text.strip_suffix('"')).map(Cow::Borrowed)
            }
            Self::Msgpack(bytes) => msgpack::text(bytes).map(Cow::Borrowed),
        }
    }

    /// Returns the integer, from 0 to 2⁵³ - 1; `None` for other values.
    fn number(self) -> Option<u64> {
        let number = match self {
            Self::Json(text) => serde_json::from_str(text).ok()?,
            Self::Msgpack(bytes) => msgpack::number(bytes)?,
        };
        (number < 1 << 53).then_some(number)
    }

    fn flag(self) -> Option<bool> {
        match self {
            Self::Json(text) => text.parse().ok(),
            Self::Msgpack(bytes) => match bytes {
                [0xc2] => Some(false),
                [0xc3] => Some(true),
                _ => None,
            },
        }
    }

    fn object(self) -> Option<Cow<'a, str>> {
        match self {
            Self::Json(text) => text.starts_with('{').then_some(Cow::Borrowed(text)),
            Self::Msgpack(bytes) => msgpack::object(bytes).map(Cow::Owned),
        }
    }
}

struct Names<'n, const N: usize>(&'n [&'n str; N]);

impl<'de, const N: usize> DeserializeSeed<'de> for Names<'_, N> {
    type Value = Fields<'de, N>;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<Self::Value, D::Error> {
        from.deserialize_map(self)
    }
}

impl<'de, const N: usize> Visitor<'de> for Names<'_, N> {
    type Value = Fields<'de, N>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut fields = Fields::new();
        while let Some(index) = map.next_key_seed(Name(self.0))? {
            match index {
                Some(index) => {
                    let value: &RawValue = map.next_value()?;
                    fields.set(index, Raw::Json(value.get()));
                }
                None => {
                    map.next_value::<IgnoredAny>()?;
                }
            }
        }
        Ok(fields)
    }
}

struct Name<'n>(&'n [&'n str]);

impl<'de> DeserializeSeed<'de> for Name<'_> {
    type Value = Option<usize>;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<Self::Value, D::Error> {
        // As bytes, because the key of an unknown field may be no valid Unicode.
        from.deserialize_bytes(self)
    }
}

impl Visitor<'_> for Name<'_> {
    type Value = Option<usize>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a key")
    }

    fn visit_bytes<E>(self, key: &[u8]) -> Result<Self::Value, E> {
        Ok(self.0.iter().position(|name| name.as_bytes() == key))
    }
}
