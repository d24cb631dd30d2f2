//! Request fields: declares the type of a request, and reads its fields in place.
//!
//! Serde cannot do this job: each error has a code, names its field and states the field's rule,
//! in the same words for JSON and MessagePack.

use std::borrow::Cow;

use actors::ids::{self, BadName, Conversation, GroupId, UserId};

use super::raw::Raw;
use super::{Code, Error};
use crate::protocol::draft::FieldValue;
use crate::protocol::names;

/// Declares structs that give both the schema and the decoding of a request.
///
/// A field is `name: Type as Schema = reader`. The reader is a function from [`Field`] to the type.
/// Only a type without a schema of its own needs `as`. The fields are read in their order, and the
/// first error counts.
macro_rules! incoming {
    ($(
        $(#[$about:meta])*
        $vis:vis struct $name:ident {
            $($(#[$field_about:meta])*
            $field_vis:vis $field:ident: $type:ty $(as $schema:ty)? = $read:expr,)*
        }
    )*) => {$(
        #[derive(Debug, PartialEq, Eq, utoipa::ToSchema)]
        $(#[$about])*
        $vis struct $name {
            $($(#[$field_about])* $(#[schema(value_type = $schema)])? $field_vis $field: $type,)*
        }

        impl $crate::gateway::wire::field::Incoming for $name {
            fn read(object: $crate::gateway::wire::field::Field<'_>) -> Result<Self, Error> {
                let [$($field),*] = object.fields([$(stringify!($field)),*])?;
                Ok(Self { $($field: $read($field)?,)* })
            }
        }
    )*};
}
pub(super) use incoming;

/// Object in a request. [`incoming!`] implements it.
pub(super) trait Incoming: Sized {
    /// Reads all fields of the object, and ignores unknown ones.
    fn read(object: Field<'_>) -> Result<Self, Error>;
}

/// Field of a request that is not read yet.
#[derive(Debug, Clone, Copy)]
pub(super) struct Field<'a> {
    name: &'static str,
    /// `None` if the field is missing or `null`.
    value: Option<Raw<'a>>,
}

impl<'a> Field<'a> {
    pub(super) fn new(name: &'static str, value: Option<Raw<'a>>) -> Self {
        Self { name, value: value.filter(|value| !value.is_null()) }
    }

    /// Returns the value of a required field.
    pub(super) fn value(self) -> Result<Raw<'a>, Error> {
        self.value.ok_or_else(|| missing(self.name))
    }

    /// Returns the named fields of an object.
    pub(super) fn fields<const N: usize>(
        self,
        names: [&'static str; N],
    ) -> Result<[Self; N], Error> {
        let values = self.value()?.fields(&names).ok_or_else(|| self.must_be("an object"))?;
        Ok(std::array::from_fn(|index| Self::new(names[index], values[index])))
    }

    /// Returns the text of the field, without a copy if it has no escapes.
    pub(super) fn string(self) -> Result<Cow<'a, str>, Error> {
        self.value()?.text().ok_or_else(|| self.must_be("a string"))
    }

    /// Reads a name or an id.
    pub(super) fn parse<T>(self, parse: fn(&str) -> Result<T, BadName>) -> Result<T, Error> {
        parse(&self.string()?).map_err(|bad| self.must_be(bad.shape))
    }

    /// Reads a list of user names. `too_many` gives the error for more than `max` of them.
    pub(super) fn users(
        self,
        max: usize,
        too_many: impl FnOnce() -> Error,
    ) -> Result<Vec<UserId>, Error> {
        let users = self.value()?.texts().ok_or_else(|| self.must_be("a list of user names"))?;
        if users.len() > max {
            return Err(too_many());
        }
        let user = |user: &String| UserId::parse(user).map_err(|bad| self.must_be(bad.shape));
        users.iter().map(user).collect()
    }

    /// Returns the error for a value that does not fit a description, such as "a string".
    pub(super) fn must_be(self, description: &str) -> Error {
        wrong(self.name, description)
    }

    /// Returns the error for a value above its limit.
    pub(super) fn at_most(self, max: usize, unit: &str) -> Error {
        too_large(self.name, max, unit)
    }
}

/// Returns a reader that gives `None` for a field that is missing or `null`.
pub(super) fn optional<'a, T>(
    read: impl Fn(Field<'a>) -> Result<T, Error>,
) -> impl Fn(Field<'a>) -> Result<Option<T>, Error> {
    move |field| field.value.map(|_| read(field)).transpose()
}

/// Reads an object inside a request. Errors name its fields as `outer.inner`.
pub(super) fn object<T: Incoming>(field: Field<'_>) -> Result<T, Error> {
    field.fields([])?;
    let nested = |error: Error| Error::new(error.code, format!("{}.{}", field.name, error.message));
    T::read(field).map_err(nested)
}

pub(super) fn text(field: Field<'_>) -> Result<Box<str>, Error> {
    field.string().map(Into::into)
}

/// Reads a text of at most `MAX` bytes.
pub(super) fn limited_text<const MAX: usize>(field: Field<'_>) -> Result<Box<str>, Error> {
    let text = field.string()?;
    if text.len() > MAX { Err(field.at_most(MAX, "bytes")) } else { Ok(text.into()) }
}

pub(super) fn whole(field: Field<'_>) -> Result<u64, Error> {
    field.value()?.number().ok_or_else(|| field.must_be("an integer from 0 to 9007199254740991"))
}

pub(super) fn flag(field: Field<'_>) -> Result<bool, Error> {
    field.value()?.flag().ok_or_else(|| field.must_be("true or false"))
}

pub(super) fn user(field: Field<'_>) -> Result<UserId, Error> {
    field.parse(UserId::parse)
}

pub(super) fn group(field: Field<'_>) -> Result<GroupId, Error> {
    field.parse(names::group)
}

pub(super) fn conversation(field: Field<'_>) -> Result<Conversation, Error> {
    field.parse(names::conversation)
}

pub(super) fn cid(field: Field<'_>) -> Result<ids::Cid, Error> {
    field.parse(ids::Cid::parse)
}

pub(super) fn missing(name: &str) -> Error {
    Error::new(Code::BadRequest, format!("{name}: is missing"))
}

pub(super) fn wrong(name: &str, description: &str) -> Error {
    Error::new(Code::BadRequest, format!("{name}: must be {description}"))
}

pub(super) fn too_large(name: &str, max: usize, unit: &str) -> Error {
    Error::new(Code::TooLarge, format!("{name}: at most {max} {unit}"))
}
