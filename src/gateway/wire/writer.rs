//! Frame writer: writes one frame as JSON or MessagePack.

use std::fmt::Debug;

use rmp::encode;
use serde::de::{self, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};

use super::Format;
use super::encode::Encode;
use crate::gateway::spare_list::SpareList;

thread_local! {
    static BYTES: SpareList<u8> = const { SpareList::new() };
}

/// Frame in progress.
#[derive(Debug)]
pub(super) struct Writer {
    format: Format,
    bytes: Vec<u8>,
}

impl Writer {
    pub(super) fn new(format: Format) -> Self {
        Self { format, bytes: BYTES.with(SpareList::take) }
    }

    /// Returns the frame without spare capacity, which would cost `Bytes` a further allocation.
    pub(super) fn into_bytes(self) -> Vec<u8> {
        let frame = self.bytes.clone();
        BYTES.with(|spare| spare.keep(self.bytes));
        frame
    }

    /// Writes an object with the fields that are present. The keys must not need escaping.
    pub(super) fn object(&mut self, fields: &[(&str, &dyn Encode)]) {
        let present = fields.iter().filter(|(_, value)| value.is_present());
        match self.format {
            Format::Json => self.bytes.push(b'{'),
            Format::Msgpack => {
                written(encode::write_map_len(&mut self.bytes, length(present.clone().count())))
            }
        }
        for (index, (key, value)) in present.enumerate() {
            match self.format {
                Format::Json => {
                    self.bytes.extend(if index == 0 { &b"\""[..] } else { b",\"" });
                    self.bytes.extend(key.as_bytes());
                    self.bytes.extend(b"\":");
                }
                Format::Msgpack => self.text(key),
            }
            value.encode(self);
        }
        self.punctuate(b'}');
    }

    pub(super) fn list(&mut self, items: &[impl Encode]) {
        match self.format {
            Format::Json => self.bytes.push(b'['),
            Format::Msgpack => {
                written(encode::write_array_len(&mut self.bytes, length(items.len())))
            }
        }
        for (index, item) in items.iter().enumerate() {
            if index > 0 {
                self.punctuate(b',');
            }
            item.encode(self);
        }
        self.punctuate(b']');
    }

    pub(super) fn ulid(&mut self, id: u128) {
        let mut text = [0; ulid::ULID_LEN];
        self.text(ulid::Ulid(id).array_to_str(&mut text));
    }

    pub(super) fn text(&mut self, text: &str) {
        match self.format {
            Format::Json => escape(text, &mut self.bytes),
            Format::Msgpack => written(encode::write_str(&mut self.bytes, text)),
        }
    }

    /// Writes two texts as one.
    pub(super) fn joined(&mut self, (first, second): (&str, &str)) {
        match self.format {
            Format::Json => {
                self.bytes.push(b'"');
                [first, second].iter().for_each(|text| escape_content(text, &mut self.bytes));
                self.bytes.push(b'"');
            }
            Format::Msgpack => {
                written(encode::write_str_len(&mut self.bytes, length(first.len() + second.len())));
                [first, second].iter().for_each(|text| self.bytes.extend(text.as_bytes()));
            }
        }
    }

    pub(super) fn number(&mut self, number: u64) {
        match self.format {
            Format::Json => written(serde_json::to_writer(&mut self.bytes, &number)),
            Format::Msgpack => written(encode::write_uint(&mut self.bytes, number)),
        }
    }

    pub(super) fn flag(&mut self, flag: bool) {
        match self.format {
            Format::Json => self.bytes.extend(if flag { &b"true"[..] } else { b"false" }),
            Format::Msgpack => written(encode::write_bool(&mut self.bytes, flag)),
        }
    }

    pub(super) fn null(&mut self) {
        match self.format {
            Format::Json => self.bytes.extend(b"null"),
            Format::Msgpack => written(encode::write_nil(&mut self.bytes)),
        }
    }

    /// Writes valid JSON text.
    pub(super) fn json(&mut self, json: &str) {
        match self.format {
            Format::Json => self.bytes.extend(json.as_bytes()),
            Format::Msgpack => {
                let start = self.bytes.len();
                let mut from = serde_json::Deserializer::from_str(json);
                if MsgpackConverter(&mut self.bytes).deserialize(&mut from).is_err() {
                    self.bytes.truncate(start);
                    self.null();
                }
            }
        }
    }

    /// Writes a character that only JSON needs.
    fn punctuate(&mut self, character: u8) {
        if self.format == Format::Json {
            self.bytes.push(character);
        }
    }
}

/// Takes the result of a write into memory.
fn written<T, E: Debug>(result: Result<T, E>) {
    result.expect("writing to a vector cannot fail");
}

/// Returns the length of a map or list. No frame comes near the limit of the format.
fn length(parts: usize) -> u32 {
    u32::try_from(parts).unwrap_or(u32::MAX)
}

/// Writes a JSON string.
pub(super) fn escape(text: &str, json: &mut Vec<u8>) {
    json.push(b'"');
    escape_content(text, json);
    json.push(b'"');
}

fn escape_content(text: &str, json: &mut Vec<u8>) {
    const HEX: &[u8; 16] = b"0123456789abcdef";
    let is_plain = |byte: &u8| *byte >= 0x20 && *byte != b'"' && *byte != b'\\';
    let bytes = text.as_bytes();
    // Unlike `all`, a fold has no early exit, so the compiler tests 16 bytes at once.
    if bytes.iter().fold(true, |all, byte| all & is_plain(byte)) {
        return json.extend(bytes);
    }
    let mut copied = 0;
    for (index, byte) in bytes.iter().enumerate() {
        if is_plain(byte) {
            continue;
        }
        json.extend(&bytes[copied..index]);
        copied = index + 1;
        match byte {
            b'"' => json.extend(b"\\\""),
            b'\\' => json.extend(b"\\\\"),
            b'\n' => json.extend(b"\\n"),
            b'\r' => json.extend(b"\\r"),
            b'\t' => json.extend(b"\\t"),
            other => {
                json.extend(b"\\u00");
                json.extend([HEX[usize::from(other >> 4)], HEX[usize::from(other & 15)]]);
            }
        }
    }
    json.extend(&bytes[copied..]);
}

/// Converts JSON into MessagePack while parsing. The length of a map or list is filled in at its
/// end.
struct MsgpackConverter<'b>(&'b mut Vec<u8>);

impl<'de> DeserializeSeed<'de> for MsgpackConverter<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<(), D::Error> {
        from.deserialize_any(self)
    }
}

impl MsgpackConverter<'_> {
    /// Reserves space for a 32-bit length, and returns its position.
    fn open(&mut self, head: u8) -> usize {
        self.0.extend([head, 0, 0, 0, 0]);
        self.0.len() - 4
    }

    fn close(&mut self, index: usize, length: u32) {
        self.0[index..index + 4].copy_from_slice(&length.to_be_bytes());
    }
}

impl<'de> Visitor<'de> for MsgpackConverter<'_> {
    type Value = ();

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("JSON")
    }

    fn visit_unit<E: de::Error>(self) -> Result<(), E> {
        encode::write_nil(self.0).map_err(E::custom)
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<(), E> {
        encode::write_bool(self.0, value).map_err(E::custom)
    }

    fn visit_u64<E: de::Error>(self, value: u64) -> Result<(), E> {
        encode::write_uint(self.0, value).map(drop).map_err(E::custom)
    }

    fn visit_i64<E: de::Error>(self, value: i64) -> Result<(), E> {
        encode::write_i64(self.0, value).map_err(E::custom)
    }

    fn visit_f64<E: de::Error>(self, value: f64) -> Result<(), E> {
        encode::write_f64(self.0, value).map_err(E::custom)
    }

    fn visit_str<E: de::Error>(self, value: &str) -> Result<(), E> {
        encode::write_str(self.0, value).map_err(E::custom)
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut list: A) -> Result<(), A::Error> {
        let index = self.open(0xdd);
        let mut length = 0;
        while list.next_element_seed(MsgpackConverter(self.0))?.is_some() {
            length += 1;
        }
        self.close(index, length);
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<(), A::Error> {
        let index = self.open(0xdf);
        let mut length = 0;
        while map.next_key_seed(MsgpackConverter(self.0))?.is_some() {
            map.next_value_seed(MsgpackConverter(self.0))?;
            length += 1;
        }
        self.close(index, length);
        Ok(())
    }
}
