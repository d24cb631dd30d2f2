//! Added keys: the keys of `cluster.toml` for which the released [`Config`](super::Config) has no
//! field, and can gain none.
//!
//! The reader takes them out of the document before it reads the rest. Their values keep their
//! places in the text, so errors name line and key as for any other setting.

use serde::de::{self, DeserializeOwned, Visitor};
use serde::{Deserialize, forward_to_deserialize_any};
use toml::Spanned;
use toml::de::{DeTable, DeValue, Deserializer, Error};

use super::admin::OperatorName;

/// Values of the added keys. Each field is renamed to its whole key, or to a whole new section.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub(super) struct Added {
    /// Name of the operator for users.
    #[serde(rename = "admin.name")]
    pub(super) operator_name: Option<OperatorName>,
}

/// Removes the keys of `T` from a document, and reads their values.
pub(super) fn take<T: DeserializeOwned>(document: &mut Spanned<DeTable<'_>>) -> Result<T, Error> {
    let mut taken = DeTable::new();
    for key in keys_of::<T>() {
        if let Some(value) = remove(document.get_mut(), key) {
            taken.insert(Spanned::new(value.span(), (*key).into()), value);
        }
    }
    T::deserialize(Deserializer::from(Spanned::new(document.span(), taken)))
}

/// Completes the library's message about an unknown key, which lists the known keys of its section.
pub(super) fn list_keys<T: DeserializeOwned>(unknown: &str, message: String) -> String {
    let lists = message.rsplit_once(", expected ").filter(|_| message.starts_with("unknown field"));
    let Some((start, list)) = lists else { return message };
    let mut known: Vec<&str> = list.split('`').skip(1).step_by(2).collect();
    let beside = keys_of::<T>().iter().map(|key| split(key)).filter(|it| it.0 == split(unknown).0);
    let missing: Vec<&str> = beside.map(|it| it.1).filter(|it| !known.contains(it)).collect();
    if missing.is_empty() {
        return message;
    }
    known.extend(missing);
    format!("{start}, expected one of `{}`", known.join("`, `"))
}

/// Returns the section and the name of a key.
fn split(key: &str) -> (&str, &str) {
    key.rsplit_once('.').unwrap_or(("", key))
}

fn remove<'a>(table: &mut DeTable<'a>, key: &str) -> Option<Spanned<DeValue<'a>>> {
    let Some((section, rest)) = key.split_once('.') else { return table.remove(key) };
    let DeValue::Table(inner) = table.get_mut(section)?.get_mut() else { return None };
    remove(inner, rest)
}

/// Returns the names of the fields of a struct, so that no second list has to repeat them.
fn keys_of<T: DeserializeOwned>() -> &'static [&'static str] {
    let mut keys: &[&str] = &[];
    let _always_refused = T::deserialize(FieldNames(&mut keys));
    keys
}

/// Deserializer that records the fields that a struct asks for, and provides no value.
struct FieldNames<'a>(&'a mut &'static [&'static str]);

impl<'de> de::Deserializer<'de> for FieldNames<'_> {
    type Error = de::value::Error;

    fn deserialize_any<V: Visitor<'de>>(self, _visitor: V) -> Result<V::Value, Self::Error> {
        Err(de::Error::custom("no value"))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Self::Error> {
        *self.0 = fields;
        self.deserialize_any(visitor)
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit
        unit_struct newtype_struct seq tuple tuple_struct map enum identifier ignored_any
    }
}

#[cfg(test)]
mod tests {
    use super::super::Config;
    use super::super::problem::KeySpan;
    use super::*;

    const FILE: &str = "cluster = { name = 'c' }\n[auth]\ntoken_secret = 's'\n";

    /// Keys that a later version could add.
    #[derive(Debug, Default, PartialEq, Deserialize)]
    #[serde(default)]
    struct Trial {
        #[serde(rename = "auth.trial_days")]
        days: u32,
        #[serde(rename = "trial")]
        section: Option<Section>,
    }

    #[derive(Debug, PartialEq, Deserialize)]
    struct Section {
        enabled: bool,
    }

    #[test]
    fn a_new_key_or_section_needs_only_its_field() {
        let text = format!("{FILE}trial_days = 7\n[trial]\nenabled = true");
        let mut document = DeTable::parse(&text).unwrap();
        assert!(Config::deserialize(Deserializer::from(document.clone())).is_err());
        let trial: Trial = take(&mut document).unwrap();
        assert_eq!(trial, Trial { days: 7, section: Some(Section { enabled: true }) });
        assert_eq!(Config::deserialize(Deserializer::from(document)).unwrap().cluster.name, "c");
        assert_eq!(take::<Trial>(&mut DeTable::parse(FILE).unwrap()).unwrap(), Trial::default());
    }

    #[test]
    fn a_wrong_value_is_found_at_its_key() {
        let text = format!("{FILE}trial_days = 'seven'");
        let document = DeTable::parse(&text).unwrap();
        let error = take::<Trial>(&mut document.clone()).unwrap_err();
        assert_eq!(KeySpan::of(&document, error.span()).key, "auth.trial_days");
    }

    #[test]
    fn the_error_for_an_unknown_key_lists_the_added_keys_of_its_section() {
        let listed = |key| list_keys::<Trial>(key, "unknown field `x`, expected `a` or `b`".into());
        assert_eq!(listed("auth.x"), "unknown field `x`, expected one of `a`, `b`, `trial_days`");
        assert_eq!(listed("x"), "unknown field `x`, expected one of `a`, `b`, `trial`");
        assert_eq!(listed("http.x"), "unknown field `x`, expected `a` or `b`");
    }
}
