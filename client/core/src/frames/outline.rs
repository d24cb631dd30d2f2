//! Outline: reads the fields that identify a frame, although the rest of it cannot be decoded.

use std::fmt;

use serde::Deserialize;
use serde::de::{DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, Visitor};

use super::{Format, Id, Unreadable};
use crate::protocol::Frame;

/// Returns a frame that `decode` has refused, with the fields that can be read.
pub(in super::super) fn outline(bytes: &[u8], format: Format, error: &Unreadable) -> Frame {
    let re = field::<Id>("re", bytes, format).map(|id| id.0);
    Frame::Unreadable { re, n: field("n", bytes, format), why: error.to_string() }
}

/// Reads one field of a frame. Ignores errors in other fields, and everything after the field.
pub(super) fn field<T: for<'de> Deserialize<'de>>(
    name: &str,
    bytes: &[u8],
    format: Format,
) -> Option<T> {
    let mut found = None;
    let reader = Reader { name, found: &mut found };
    // After the field, the reader stops with an error.
    let _stopped = match format {
        Format::Json => {
            reader.deserialize(&mut serde_json::Deserializer::from_slice(bytes)).is_err()
        }
        Format::Msgpack => reader.deserialize(&mut super::msgpack_reader(bytes)).is_err(),
    };
    found
}

struct Reader<'a, T> {
    name: &'a str,
    found: &'a mut Option<T>,
}

impl<'de, T: Deserialize<'de>> DeserializeSeed<'de> for Reader<'_, T> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<(), D::Error> {
        from.deserialize_map(self)
    }
}

impl<'de, T: Deserialize<'de>> Visitor<'de> for Reader<'_, T> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a frame")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        while let Some(is_wanted) = map.next_key_seed(Key(self.name))? {
            if is_wanted {
                *self.found = Some(map.next_value()?);
                return Err(A::Error::custom("the rest is not needed"));
            }
            map.next_value::<IgnoredAny>()?;
        }
        Ok(())
    }
}

/// Compares a key with a name. Reads the key as bytes, because it may be no valid Unicode.
struct Key<'a>(&'a str);

impl<'de> DeserializeSeed<'de> for Key<'_> {
    type Value = bool;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<bool, D::Error> {
        from.deserialize_bytes(self)
    }
}

impl Visitor<'_> for Key<'_> {
    type Value = bool;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a key")
    }

    fn visit_bytes<E>(self, key: &[u8]) -> Result<bool, E> {
        Ok(key == self.0.as_bytes())
    }

    fn visit_str<E>(self, key: &str) -> Result<bool, E> {
        Ok(key == self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::super::decode;
    use super::*;

    fn read(bytes: &[u8], format: Format) -> (Option<u64>, Option<u64>) {
        let error = decode(bytes, format).expect_err("an invalid frame");
        match outline(bytes, format, &error) {
            Frame::Unreadable { re, n, why } => {
                assert_eq!(why, error.to_string());
                (re, n)
            }
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn the_number_of_an_event_is_read_despite_errors_in_its_content() {
        let deep = "[".repeat(200) + &"]".repeat(200);
        for client in [r#""\ud83d""#, "1e400", r#"{"\udc00":1}"#, &deep] {
            let d = format!(r#"{{"mid":"M","client":{{"a":{client}}}}}"#);
            let first = format!(r#"{{"n":7,"ev":"message","d":{d}}}"#);
            assert_eq!(read(first.as_bytes(), Format::Json), (None, Some(7)));
            let last = format!(r#"{{"\ud83d":1,"d":{d},"ev":"message","n":7}}"#);
            assert_eq!(read(last.as_bytes(), Format::Json), (None, Some(7)));
            let reply = format!(r#"{{"re":"4","ok":{d}}}"#);
            assert_eq!(read(reply.as_bytes(), Format::Json), (Some(4), None));
        }
    }

    #[test]
    fn each_field_is_read_despite_errors_in_the_others() {
        for text in [
            r#"{"n":7,"ev":"message","d":{"mid":"#,
            r#"{"ev":7,"n":7}"#,
            r#"{"re":[],"ev":{},"n":7}"#,
            r#"{"n":7}"#,
        ] {
            assert_eq!(read(text.as_bytes(), Format::Json), (None, Some(7)), "{text}");
        }
        for text in ["\0garbage", "[7]", "7", "", r#"{"n":"7"}"#, r#"{"n":-7}"#, r#"{"n":1e400}"#] {
            assert_eq!(read(text.as_bytes(), Format::Json), (None, None), "{text}");
        }
        // {"n": 7, "ev": "x", "d": {"a": <string that is cut off>
        let cut = b"\x83\xa1n\x07\xa2ev\xa1x\xa1d\x81\xa1a\xa5ab";
        assert_eq!(read(cut, Format::Msgpack), (None, Some(7)));
        assert_eq!(read(b"\xc1", Format::Msgpack), (None, None));
    }
}
