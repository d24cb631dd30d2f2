//! Frame content: declares the type of a reply or an event, and writes its fields.

use std::borrow::Cow;
use std::sync::Arc;

use actors::ids::{Cid, Conversation, DeviceId, Epoch, GroupId, Kind, MessageId, UserId};

use super::writer::Writer;
use crate::protocol::expired::ExpiredRange;

/// Declares structs that give both the schema and the encoding of a reply or an event.
///
/// A field is `name: Type as Schema`. Only a type without a schema of its own needs `as`. The
/// fields are written in their order, and one that is `None` is left out.
macro_rules! outgoing {
    ($(
        $(#[$about:meta])*
        $vis:vis struct $name:ident $(<$life:lifetime>)? {
            $($(#[$field_about:meta])* $field_vis:vis $field:ident: $type:ty $(as $schema:ty)?,)*
        }
    )*) => {$(
        #[derive(Debug, Clone, PartialEq, Eq, utoipa::ToSchema)]
        $(#[$about])*
        $vis struct $name $(<$life>)? {
            $($(#[$field_about])* $(#[schema(value_type = $schema)])? $field_vis $field: $type,)*
        }

        impl $(<$life>)? $crate::gateway::wire::encode::Encode for $name $(<$life>)? {
            fn encode(&self, frame: &mut $crate::gateway::wire::writer::Writer) {
                frame.object(&[$((stringify!($field), &self.$field),)*]);
            }
        }
    )*};
}
pub(super) use outgoing;

/// Value in a frame.
pub(super) trait Encode {
    fn encode(&self, frame: &mut Writer);

    /// Returns whether an object has a field with this value.
    fn is_present(&self) -> bool {
        true
    }
}

/// Value that is written as `null` if it is `None`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Nullable<T>(pub Option<T>);

/// Valid JSON text, written as the value that it stands for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Json<'a>(pub Cow<'a, str>);

impl<T: Encode> Encode for Option<T> {
    fn encode(&self, frame: &mut Writer) {
        match self {
            Some(value) => value.encode(frame),
            None => frame.null(),
        }
    }

    fn is_present(&self) -> bool {
        self.is_some()
    }
}

impl<T: Encode + ?Sized> Encode for &T {
    fn encode(&self, frame: &mut Writer) {
        T::encode(self, frame);
    }

    fn is_present(&self) -> bool {
        T::is_present(self)
    }
}

/// Implements [`Encode`] for each type by one expression.
macro_rules! encodings {
    ($($([$($generics:tt)*])? for $type:ty => |$value:ident, $frame:ident| $write:expr;)*) => {$(
        impl $(<$($generics)*>)? Encode for $type {
            fn encode(&self, $frame: &mut Writer) {
                let $value = self;
                $write;
            }
        }
    )*};
}

encodings! {
    for bool => |flag, frame| frame.flag(*flag);
    for u32 => |number, frame| frame.number((*number).into());
    for u64 => |number, frame| frame.number(*number);
    for str => |text, frame| frame.text(text);
    for Arc<str> => |text, frame| frame.text(text);
    for UserId => |user, frame| frame.text(user.as_str());
    for DeviceId => |device, frame| frame.text(device.as_str());
    for GroupId => |group, frame| frame.text(group.as_str());
    for Cid => |cid, frame| frame.text(cid.as_str());
    for Kind => |kind, frame| frame.text(kind.as_str());
    for Conversation => |conv, frame| frame.joined(conv.parts());
    for MessageId => |mid, frame| frame.ulid(mid.0);
    for Epoch => |epoch, frame| frame.ulid(epoch.0);
    for ExpiredRange => |range, frame| frame.object(&[("from", &range.from), ("to", &range.to)]);
    for Json<'_> => |json, frame| frame.json(&json.0);
    [T: Encode] for Nullable<T> => |value, frame| value.0.encode(frame);
    [T: Encode] for [T] => |items, frame| frame.list(items);
    [T: Encode] for Vec<T> => |items, frame| frame.list(items);
}
