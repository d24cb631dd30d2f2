//! Variants: generates a value for each variant of the enums in a type, to record its encoding.
//!
//! All numbers and texts of a value differ, so its description shows two swapped fields.

use std::collections::{BTreeSet, VecDeque};

use serde::de::value::{Error, U32Deserializer};
use serde::de::{
    DeserializeOwned, DeserializeSeed, Deserializer, EnumAccess, Error as _, MapAccess, SeqAccess,
    VariantAccess, Visitor,
};

/// Names of fields, or of the variants of an enum.
type Names = &'static [&'static str];

/// Returns values that together have each variant.
pub(super) fn all<T: DeserializeOwned>() -> Vec<T> {
    let (mut values, mut seen) = (Vec::new(), BTreeSet::new());
    let mut waiting = VecDeque::from([Vec::new()]);
    while let Some(wanted) = waiting.pop_front() {
        let mut source = Source { wanted, chosen: Vec::new(), count: 1 };
        values.push(T::deserialize(&mut source).unwrap());
        let chosen = source.chosen;
        for (depth, &(variants, index)) in chosen.iter().enumerate() {
            seen.insert((variants, index));
            let before = || chosen[..depth].iter().map(|(_, index)| *index);
            let others = (0..variants.len()).filter(|other| seen.insert((variants, *other)));
            waiting.extend(others.map(|other| before().chain([other]).collect()));
        }
    }
    values
}

/// Deserializer without input. Each option is filled, and each list has one item.
struct Source {
    /// Variants of the first enums. The later ones get their first variant.
    wanted: Vec<usize>,
    /// Enums so far, each with its variant.
    chosen: Vec<(Names, usize)>,
    /// Last number in the value.
    count: u8,
}

/// Items of a list, a map or a struct, with the number of those that are left.
struct Items<'a>(&'a mut Source, usize);

impl Source {
    const fn next(&mut self) -> u8 {
        self.count = self.count.wrapping_add(1);
        self.count
    }

    /// Returns a number that needs more than one byte.
    fn wide(&mut self) -> u16 {
        300 + u16::from(self.next())
    }
}

/// Defines methods of a deserializer. Each row has the parameters before the visitor, and the body.
macro_rules! methods {
    (|$source:ident, $visitor:ident| $($name:ident($($key:tt: $type:ty),*) => $body:expr;)*) => {$(
        fn $name<V: Visitor<'de>>(self, $($key: $type,)* $visitor: V) -> Result<V::Value, Error> {
            let $source = self;
            $body
        }
    )*};
}

impl<'de> Deserializer<'de> for &mut Source {
    type Error = Error;

    methods! { |source, visitor|
        deserialize_bool() => visitor.visit_bool(source.next() > 0);
        deserialize_u8() => visitor.visit_u8(source.next());
        deserialize_u16() => visitor.visit_u16(source.wide());
        deserialize_u32() => visitor.visit_u16(source.wide());
        deserialize_u64() => visitor.visit_u16(source.wide());
        deserialize_u128() => visitor.visit_u16(source.wide());
        deserialize_i64() => visitor.visit_u16(source.wide());
        deserialize_str() => visitor.visit_str(&format!("t{}", source.next()));
        deserialize_string() => visitor.visit_str(&format!("t{}", source.next()));
        deserialize_bytes() => visitor.visit_bytes(&[source.next()]);
        deserialize_byte_buf() => visitor.visit_bytes(&[source.next()]);
        deserialize_option() => visitor.visit_some(source);
        deserialize_newtype_struct(_: &'static str) => visitor.visit_newtype_struct(source);
        deserialize_seq() => visitor.visit_seq(Items(source, 1));
        deserialize_map() => visitor.visit_map(Items(source, 1));
        deserialize_tuple(count: usize) => visitor.visit_seq(Items(source, count));
        deserialize_tuple_struct(_: &'static str, count: usize)
            => visitor.visit_seq(Items(source, count));
        deserialize_struct(_: &'static str, fields: Names)
            => visitor.visit_seq(Items(source, fields.len()));
        deserialize_enum(_: &'static str, variants: Names) => {
            let index = source.wanted.get(source.chosen.len()).copied().unwrap_or_default();
            source.chosen.push((variants, index));
            visitor.visit_enum(source)
        };
    }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        Err(Error::custom(format!("no sample for {}", std::any::type_name::<V::Value>())))
    }

    fn is_human_readable(&self) -> bool {
        false
    }

    serde::forward_to_deserialize_any! {
        i8 i16 i32 f32 f64 char unit unit_struct identifier ignored_any
    }
}

impl<'de> EnumAccess<'de> for &mut Source {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), Error> {
        let (_, index) = self.chosen.last().unwrap();
        Ok((seed.deserialize(U32Deserializer::new(u32::try_from(*index).unwrap()))?, self))
    }
}

impl<'de> VariantAccess<'de> for &mut Source {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(self)
    }

    methods! { |source, visitor|
        tuple_variant(count: usize) => visitor.visit_seq(Items(source, count));
        struct_variant(fields: Names) => visitor.visit_seq(Items(source, fields.len()));
    }
}

impl<'de> SeqAccess<'de> for Items<'_> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        let Some(left) = self.1.checked_sub(1) else { return Ok(None) };
        self.1 = left;
        seed.deserialize(&mut *self.0).map(Some)
    }
}

impl<'de> MapAccess<'de> for Items<'_> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        self.next_element_seed(seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(&mut *self.0)
    }
}
