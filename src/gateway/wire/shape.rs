//! Shape: the schema of a frame's content, as a value that a table can hold.

use utoipa::ToSchema;
use utoipa::openapi::RefOr;
use utoipa::openapi::schema::Schema;

/// Schema of a type, for the AsyncAPI document.
#[derive(Clone, Copy)]
pub(crate) struct Shape {
    /// Returns the name of the schema.
    pub name: fn() -> String,
    /// Adds the schema, and all schemas that it refers to, to a list.
    pub collect: fn(&mut Vec<(String, RefOr<Schema>)>),
}

pub(super) const fn shape<T: ToSchema>() -> Shape {
    Shape {
        name: || T::name().into_owned(),
        collect: |all| {
            all.push((T::name().into_owned(), T::schema()));
            T::schemas(all);
        },
    }
}
