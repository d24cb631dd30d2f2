//! Draft: a message as a client submits it, and the validation of its fields.
//!
//! The request `send` and the call `POST /v1/messages` accept the same messages. Each transport
//! finds the fields in its own encoding, and refuses a field that appears twice. Each also has its
//! own limit for the body, and its own error texts.

use std::borrow::Cow;
use std::sync::Arc;

use actors::ids::{BadName, Cid, Conversation, Kind, MessageId};
use actors::message::{Content, Extra, TTL_S};

use super::{names, strict_json};

/// Kind of a message that names none.
const DEFAULT_KIND: &str = "text";
/// Maximum size of `client` as JSON, in bytes.
const CLIENT_BYTES_MAX: usize = 1_024;

/// Valid message without its sender.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Draft {
    /// Recipient.
    pub to: Conversation,
    /// Id that makes a retry safe.
    pub cid: Cid,
    /// Content of the message.
    pub content: Arc<Content>,
}

/// Value in the encoding of a transport. Each method returns `None` for a value of another type.
pub(crate) trait FieldValue<'a> {
    /// Returns the string.
    fn text(self) -> Option<Cow<'a, str>>;
    /// Returns the integer, if it is not negative.
    fn number(self) -> Option<u64>;
    /// Returns the boolean.
    fn flag(self) -> Option<bool>;
    /// Returns the object as JSON text.
    fn object(self) -> Option<Cow<'a, str>>;
}

/// Unchecked fields of a message. A field that is missing or `null` is `None`.
pub(crate) struct DraftFields<V> {
    pub to: Option<V>,
    pub kind: Option<V>,
    pub body: Option<V>,
    pub reply_to: Option<V>,
    pub client: Option<V>,
    pub ttl_s: Option<V>,
    pub urgent: Option<V>,
}

/// First field of a message that breaks a rule.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct InvalidField {
    /// Name of the field in the protocol.
    pub field: &'static str,
    /// Rule that the field breaks.
    pub fault: Fault,
}

/// Reason why a field is refused.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// A required field is missing or `null`.
    Missing,
    /// The value does not fit this description, such as "a string".
    MustBe(Cow<'static, str>),
    /// The string names no user and no group.
    NoConversation(BadName),
    /// The value is no object that JSON can express.
    NoObject,
    /// The value is no boolean.
    NoFlag,
    /// The value has more than this number of bytes.
    TooLarge(usize),
}

impl Fault {
    fn of(self, field: &'static str) -> InvalidField {
        InvalidField { field, fault: self }
    }
}

impl<V> DraftFields<V> {
    /// Checks the fields in the order of the protocol, and returns the first error.
    ///
    /// The transport parses `cid`, because HTTP can take it from a header. `body_max` is in bytes.
    pub(crate) fn validate<'a, E: From<InvalidField>>(
        self,
        cid: Result<Cid, E>,
        body_max: usize,
    ) -> Result<Draft, E>
    where
        V: FieldValue<'a>,
    {
        let to = names::conversation(&text("to", self.to)?);
        let to = to.map_err(|bad| Fault::NoConversation(bad).of("to"))?;
        let cid = cid?;
        let kind = match self.kind {
            None => Kind::parse(DEFAULT_KIND).expect("a valid kind"),
            given => name("kind", given, Kind::parse)?,
        };
        let body = text("body", self.body)?;
        if body.len() > body_max {
            return Err(Fault::TooLarge(body_max).of("body").into());
        }
        let reply_to = self.reply_to.map(|mid| name("reply_to", Some(mid), MessageId::parse));
        let reply_to = reply_to.transpose()?;
        let client = self.client.map(client_data).transpose()?;
        let mut extra = Extra::new(self.ttl_s.map(time_to_live).transpose()?, client);
        if let Some(urgent) = self.urgent
            && urgent.flag().ok_or_else(|| Fault::NoFlag.of("urgent"))?
        {
            extra = extra.urgent();
        }
        let content = Arc::new(Content { kind, body: body.into(), reply_to, extra });
        Ok(Draft { to, cid, content })
    }
}

fn text<'a>(
    field: &'static str,
    value: Option<impl FieldValue<'a>>,
) -> Result<Cow<'a, str>, InvalidField> {
    let value = value.ok_or_else(|| Fault::Missing.of(field))?;
    value.text().ok_or_else(|| must_be(field, "a string"))
}

fn name<'a, T>(
    field: &'static str,
    value: Option<impl FieldValue<'a>>,
    parse: impl FnOnce(&str) -> Result<T, BadName>,
) -> Result<T, InvalidField> {
    parse(&text(field, value)?).map_err(|bad| must_be(field, bad.shape))
}

/// Returns the field `client` as JSON text, if all parsers can read it.
fn client_data<'a>(value: impl FieldValue<'a>) -> Result<Box<str>, InvalidField> {
    let object = value.object().ok_or_else(|| Fault::NoObject.of("client"))?;
    strict_json::check(&object)
        .map_err(|error| must_be("client", format!("strict JSON: {error}")))?;
    if object.len() > CLIENT_BYTES_MAX {
        return Err(Fault::TooLarge(CLIENT_BYTES_MAX).of("client"));
    }
    Ok(object.into())
}

/// Returns the field `ttl_s`, in seconds.
fn time_to_live<'a>(value: impl FieldValue<'a>) -> Result<u32, InvalidField> {
    let seconds = value.number().and_then(|seconds| u32::try_from(seconds).ok());
    seconds.filter(|seconds| TTL_S.contains(seconds)).ok_or_else(|| {
        must_be("ttl_s", format!("an integer from {} to {}", TTL_S.start(), TTL_S.end()))
    })
}

fn must_be(field: &'static str, description: impl Into<Cow<'static, str>>) -> InvalidField {
    Fault::MustBe(description.into()).of(field)
}
