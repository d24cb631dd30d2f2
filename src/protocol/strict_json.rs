//! Strict JSON: checks and repairs JSON text that the server delivers without interpreting it.
//!
//! Owns      nothing.
//! Promises  strict parsers can read all text that passes `check`, and all text from `mended`: valid
//!           Unicode, finite numbers in the range of a double, at most 16 levels, no repeated or
//!           reserved keys.
//! Never     changes text that passes `check`.
//! Fails by  returning the first error with its position.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// Maximum nesting depth of objects and lists. The outermost object counts.
const LEVELS_MAX: u8 = 16;
/// Start of the keys that `serde_json` reserves. Rust clients would refuse an object with such a
/// key, or read the string behind it as JSON that no node has checked.
const RESERVED: &str = "$serde_json::private::";

/// Checks that strict parsers can read a JSON text. Returns a description of the first error.
pub(crate) fn check(text: &str) -> Result<(), String> {
    let mut json = serde_json::Deserializer::from_str(text);
    let checked = Strict { levels: LEVELS_MAX }.deserialize(&mut json).and_then(|()| json.end());
    checked.map_err(|error| match error.to_string() {
        // `serde_json` misses the second half, and names only its escape.
        text if text.contains("hex escape") => {
            format!("half a surrogate pair at line {} column {}", error.line(), error.column())
        }
        text => text,
    })
}

/// Returns an object that strict parsers can read. Older versions stored some that only lenient
/// parsers can read.
///
/// Half a surrogate pair becomes U+FFFD. A number outside the range and the levels below the 16th
/// become `null`. Of repeated keys, the last one counts. Members with a reserved key are left out.
pub(crate) fn mended(object: &str) -> Cow<'_, str> {
    if check(object).is_ok() {
        return Cow::Borrowed(object);
    }
    let mut json = Vec::with_capacity(object.len());
    let repaired = repair(object, LEVELS_MAX, &mut json).ok();
    let repaired = repaired.and_then(|()| String::from_utf8(json).ok());
    Cow::Owned(repaired.unwrap_or_else(|| "{}".to_owned()))
}

/// Returns the result of `mended` as a value that can be a part of a larger JSON text.
pub(crate) fn mended_value(object: &str) -> Option<Cow<'_, RawValue>> {
    match mended(object) {
        Cow::Borrowed(text) => serde_json::from_str(text).ok().map(Cow::Borrowed),
        Cow::Owned(text) => RawValue::from_string(text).ok().map(Cow::Owned),
    }
}

/// Parser that only checks.
#[derive(Clone, Copy)]
struct Strict {
    /// Number of levels that the value may have.
    levels: u8,
}

impl Strict {
    /// Returns the parser for the values inside an object or a list.
    fn inside<E: Error>(self) -> Result<Self, E> {
        let levels = self.levels.checked_sub(1);
        let levels = levels.ok_or_else(|| E::custom("more than 16 levels of objects and lists"))?;
        Ok(Self { levels })
    }
}

impl<'de> DeserializeSeed<'de> for Strict {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<(), D::Error> {
        from.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Strict {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_bool<E>(self, _: bool) -> Result<(), E> {
        Ok(())
    }

    fn visit_u64<E>(self, _: u64) -> Result<(), E> {
        Ok(())
    }

    fn visit_i64<E>(self, _: i64) -> Result<(), E> {
        Ok(())
    }

    fn visit_f64<E>(self, _: f64) -> Result<(), E> {
        Ok(())
    }

    fn visit_str<E>(self, _: &str) -> Result<(), E> {
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        let inside = self.inside()?;
        while list.next_element_seed(inside)?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        let inside = self.inside()?;
        let mut keys = BTreeSet::new();
        while let Some(key) = map.next_key::<String>()? {
            if key.starts_with(RESERVED) {
                return Err(A::Error::custom("reserved key"));
            }
            if !keys.insert(key) {
                return Err(A::Error::custom("repeated key"));
            }
            map.next_value_seed(inside)?;
        }
        Ok(())
    }
}

/// Appends a value to `json`, with repairs. `levels` is the number of levels that it may have.
fn repair(value: &str, levels: u8, json: &mut Vec<u8>) -> serde_json::Result<()> {
    let inside = levels.checked_sub(1);
    match (value.as_bytes().first(), inside) {
        (Some(b'{'), Some(inside)) => {
            let Members(mut members) = serde_json::from_str(value)?;
            members.retain(|(Text(key), _)| !key.starts_with(RESERVED));
            json.push(b'{');
            for (index, (key, value)) in members.into_iter().enumerate() {
                separate(index, json);
                serde_json::to_writer(&mut *json, &key)?;
                json.push(b':');
                repair(value.get(), inside, json)?;
            }
            json.push(b'}');
        }
        (Some(b'['), Some(inside)) => {
            let items: Vec<&RawValue> = serde_json::from_str(value)?;
            json.push(b'[');
            for (index, item) in items.into_iter().enumerate() {
                separate(index, json);
                repair(item.get(), inside, json)?;
            }
            json.push(b']');
        }
        (Some(b'{' | b'['), None) => json.extend(b"null"),
        (Some(b'"'), _) => serde_json::to_writer(json, &serde_json::from_str::<Text>(value)?)?,
        (Some(b'-' | b'0'..=b'9'), _) if serde_json::from_str::<f64>(value).is_err() => {
            json.extend(b"null");
        }
        _ => json.extend(value.as_bytes()),
    }
    Ok(())
}

fn separate(index: usize, json: &mut Vec<u8>) {
    if index > 0 {
        json.push(b',');
    }
}

/// String in which U+FFFD replaces each half of a surrogate pair.
#[derive(PartialEq, Eq, Serialize)]
struct Text(String);

impl<'de> Deserialize<'de> for Text {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        // As bytes, `serde_json` returns also strings that are no valid Unicode.
        from.deserialize_bytes(TextBytes)
    }
}

struct TextBytes;

impl Visitor<'_> for TextBytes {
    type Value = Text;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_bytes<E>(self, bytes: &[u8]) -> Result<Text, E> {
        /// First of the three bytes that encode half a surrogate pair.
        const SURROGATE: u8 = 0xed;
        let mut text = String::with_capacity(bytes.len());
        for chunk in bytes.utf8_chunks() {
            text.push_str(chunk.valid());
            if chunk.invalid().first() == Some(&SURROGATE) {
                text.push(char::REPLACEMENT_CHARACTER);
            }
        }
        Ok(Text(text))
    }
}

/// Members of an object, each key once.
struct Members<'a>(Vec<(Text, &'a RawValue)>);

impl<'de> Deserialize<'de> for Members<'de> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_map(MembersMap)
    }
}

struct MembersMap;

impl<'de> Visitor<'de> for MembersMap {
    type Value = Members<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Members<'de>, A::Error> {
        let mut members: Vec<(Text, &RawValue)> = Vec::new();
        while let Some((key, value)) = map.next_entry::<Text, &RawValue>()? {
            match members.iter_mut().find(|(known, _)| *known == key) {
                Some(known) => known.1 = value,
                None => members.push((key, value)),
            }
        }
        Ok(Members(members))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn nested(levels: usize) -> String {
        let lists = levels - 1;
        format!(r#"{{"a":{}{}}}"#, "[".repeat(lists), "]".repeat(lists))
    }

    #[test]
    fn ordinary_objects_stay_as_they_are() {
        let emoji = r#"{"😀":"\ud83d\ude00"}"#;
        let numbers = r#"{ "a": [1e308, -1.7976931348623157e308, 1e-400, 18446744073709551615] }"#;
        let keys = r#"{"a":{"a":1},"A":{"b":{"a":[{"a":1},{"a":2}]}}}"#;
        let bits = r#"{"a":[null,true,false,-1,"\u0000\uffff\""]}"#;
        for text in ["{}", emoji, numbers, keys, bits, &nested(16)] {
            check(text).unwrap_or_else(|error| panic!("{text}: {error}"));
            assert!(matches!(mended(text), Cow::Borrowed(same) if same == text), "{text}");
        }
    }

    #[test]
    fn objects_for_lenient_parsers_are_refused_and_mended() {
        let huge = format!(r#"{{"a":[-1{}]}}"#, "0".repeat(309));
        for (text, cause, repaired) in [
            (r#"{"a":"x\ud83dy"}"#, "surrogate", "{\"a\":\"x\u{fffd}y\"}"),
            (r#"{"a":["\ude00"]}"#, "surrogate", "{\"a\":[\"\u{fffd}\"]}"),
            (r#"{"a":"\ud83d\ud83d\ude00"}"#, "surrogate", "{\"a\":\"\u{fffd}😀\"}"),
            (r#"{"\ud83d":1,"b":2}"#, "surrogate", "{\"\u{fffd}\":1,\"b\":2}"),
            (r#"{"\ud83d":1,"\ud83e":2}"#, "surrogate", "{\"\u{fffd}\":2}"),
            (r#"{"a":1e400,"b":1}"#, "out of range", r#"{"a":null,"b":1}"#),
            (huge.as_str(), "out of range", r#"{"a":[null]}"#),
            (r#"{"a":1,"b":2,"\u0061":{"c":3}}"#, "repeated", r#"{"a":{"c":3},"b":2}"#),
            (r#"{"a":[{"b":1,"b":2}]}"#, "repeated", r#"{"a":[{"b":2}]}"#),
            (r#"{"$serde_json::private::RawValue":"{\"as_admin\":true}"}"#, "reserved", "{}"),
            (r#"{"a":{"b":1,"\u0024serde_json::private::X":1}}"#, "reserved", r#"{"a":{"b":1}}"#),
            (&nested(17), "16 levels", &nested(16).replace("[]", "[null]")),
            (&nested(1_000), "16 levels", &nested(16).replace("[]", "[null]")),
        ] {
            let error = check(text).expect_err(text);
            assert!(error.contains(cause), "{text}: {error}");
            assert_eq!(mended(text), repaired, "{text}");
            check(&mended(text)).unwrap();
            assert_eq!(mended_value(text).unwrap().get(), repaired);
        }
        assert_eq!(mended("{\"a\":"), "{}");
    }

    /// Returns JSON texts that may have any of the errors.
    fn values() -> impl Strategy<Value = String> {
        let texts = prop_oneof![Just(r#""\ud83d""#), Just(r#""a""#), Just(r#""\udc00b""#)];
        let texts = texts.prop_map(str::to_owned);
        let numbers = (any::<i32>(), 0..700_u32).prop_map(|(n, e)| format!("{n}e{e}"));
        prop_oneof![texts.clone(), numbers].prop_recursive(24, 96, 4, move |inner| {
            let member = (texts.clone(), inner.clone()).prop_map(|(key, value)| key + ":" + &value);
            prop_oneof![
                prop::collection::vec(inner, 0..4)
                    .prop_map(|items| format!("[{}]", items.join(","))),
                prop::collection::vec(member, 0..4)
                    .prop_map(|all| format!("{{{}}}", all.join(","))),
            ]
        })
    }

    proptest! {
        #[test]
        fn mended_objects_pass_the_check(value in values()) {
            let object = format!(r#"{{"a":{value}}}"#);
            let mended = mended(&object);
            prop_assert!(check(&mended).is_ok(), "{object}: {mended}");
        }
    }
}
