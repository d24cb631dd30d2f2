//! Parameters: the fields of a request from its query, form or JSON. Each value is a text, as in a form.
//!
//! As for Telegram, an optional value that cannot be read counts as missing.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde_json::Value;
use serde_json::value::RawValue;

use super::uploads::{self, Upload};
use crate::exchange::{self, Request, is_type};
use crate::refusal::{Refusal, quoted};
use crate::spool::Spool;
use crate::text::Text;
use crate::{loose, markup};

/// Maximum number of fields. No method has half as many.
const FIELDS_MAX: usize = 64;

#[derive(Default)]
pub(crate) struct Parameters {
    fields: BTreeMap<String, String>,
    /// Uploaded files, by the name of their field.
    pub(super) files: BTreeMap<String, Upload>,
    /// Key by which the caller marks a repetition.
    pub(super) key: Option<String>,
}

impl Parameters {
    pub(super) async fn read(spool: &Spool, request: Request) -> Result<Self, Refusal> {
        let (head, body) = request.into_parts();
        let mut all = Self { key: exchange::idempotency_key(&head.headers), ..Self::default() };
        all.add_form(head.uri.query().unwrap_or_default().as_bytes())?;
        match exchange::content_type(&head.headers) {
            kind if is_type(kind, "multipart/form-data") => {
                uploads::read(spool, kind, body, &mut all).await?
            }
            kind => all.add_body(kind, &exchange::read(body).await?)?,
        }
        Ok(all)
    }

    /// Adds the fields of a form or of a JSON object.
    pub(crate) fn add_body(&mut self, content_type: &str, body: &[u8]) -> Result<(), Refusal> {
        let body = body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body).trim_ascii_start();
        if body.is_empty() || !(is_type(content_type, "application/json") || body.starts_with(b"{"))
        {
            return self.add_form(body);
        }
        let fields: Option<BTreeMap<String, &RawValue>> = serde_json::from_slice(body)
            .map_err(|error| Refusal::invalid(format!("the body is no JSON object: {error}")))?;
        for (name, value) in fields.into_iter().flatten().filter(|(_, value)| value.get() != "null")
        {
            // As bytes, a text can have half of an emoji, which a program has cut.
            let text = value
                .get()
                .starts_with('"')
                .then(|| serde_json::from_str::<Bytes>(value.get()).ok());
            let text = text.flatten().map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
            self.add(name, text.unwrap_or_else(|| value.get().to_owned()))?;
        }
        Ok(())
    }

    /// Returns the fields of a nested object, such as an item of an album.
    pub(super) fn nested(object: &Value) -> Result<Self, Refusal> {
        let mut all = Self::default();
        all.add_body("application/json", object.to_string().as_bytes()).map(|()| all)
    }

    pub(super) fn add(&mut self, name: String, value: String) -> Result<(), Refusal> {
        if self.fields.len() == FIELDS_MAX {
            return Err(Refusal::invalid(format!("a request has at most {FIELDS_MAX} parameters")));
        }
        self.fields.insert(name, value);
        Ok(())
    }

    /// Returns a field. An empty one counts as missing.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.fields.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// Returns whether a field is present, even if it is empty.
    pub(super) fn has(&self, name: &str) -> bool {
        self.fields.contains_key(name)
    }

    pub(super) fn required(&self, name: &str) -> Result<&str, Refusal> {
        self.get(name).ok_or_else(|| Refusal::invalid(format!("`{name}` is missing")))
    }

    pub(super) fn flag(&self, name: &str) -> bool {
        let is_yes =
            |value: &str| ["1", "true", "yes"].iter().any(|it| value.eq_ignore_ascii_case(it));
        self.get(name).map(str::trim).is_some_and(is_yes)
    }

    pub(super) fn number<T: TryFrom<i64>>(&self, name: &str) -> Option<T> {
        loose::number(&self.get(name)?.into())
    }

    pub(super) fn decimal(&self, name: &str) -> Option<f64> {
        self.get(name)?.trim().parse().ok().filter(|it: &f64| it.is_finite())
    }

    /// Returns a nested value, or `null`.
    pub(crate) fn value(&self, name: &str) -> Value {
        self.get(name).and_then(|value| serde_json::from_str(value).ok()).unwrap_or_default()
    }

    /// Returns a list that is content, so a damaged one is refused.
    pub(super) fn list(&self, name: &str) -> Result<Vec<Value>, Refusal> {
        let list = serde_json::from_str::<Option<_>>(self.get(name).unwrap_or("null"));
        let invalid = |error| Refusal::invalid(format!("can't parse `{name}`: {error}"));
        list.map(Option::unwrap_or_default).map_err(invalid)
    }

    /// Returns the field `text` or `caption`, with the styles of its markup or its entities.
    pub(crate) fn text(&self, name: &str) -> Result<Text, Refusal> {
        let source = self.get(name).unwrap_or_default();
        let entities = self.value(if name == "caption" { "caption_entities" } else { "entities" });
        let mode = self.get("parse_mode").unwrap_or("none");
        match (mode.to_ascii_lowercase().as_str(), loose::list(&entities)) {
            (_, list @ [_, ..]) => Ok(markup::entities(source, list)),
            ("none" | "null", _) => Ok(Text::plain(source)),
            ("html", _) => markup::html(source),
            ("markdown", _) => markup::markdown(source),
            ("markdownv2", _) => markup::markdown_v2(source),
            _ => Err(Refusal::invalid(format!(
                "unsupported parse_mode {}: use HTML, Markdown or MarkdownV2",
                quoted(mode)
            ))),
        }
    }

    fn add_form(&mut self, form: &[u8]) -> Result<(), Refusal> {
        form_urlencoded::parse(form)
            .try_for_each(|(name, value)| self.add(name.into(), value.into()))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    fn read(content_type: &str, body: &str) -> Parameters {
        let mut parameters = Parameters::default();
        parameters.add_body(content_type, body.as_bytes()).unwrap();
        parameters
    }

    #[test]
    fn half_of_an_emoji_does_not_lose_the_text() {
        let given = read("application/json", r#"{"text":"ok \ud83d","parse_mode":null}"#);
        assert!(given.text("text").unwrap().body.starts_with("ok \u{fffd}"));
    }

    #[test]
    fn loose_forms_have_their_plain_meaning() {
        let given = read("", "text=null&entities=null&parse_mode=null&a=-1&b=+7.0&c=null&list=[");
        assert_eq!(given.text("text"), Ok(Text::plain("null")));
        assert_eq!(["a", "b", "c"].map(|name| given.number::<u64>(name)), [None, Some(7), None]);
        assert!(given.list("c") == Ok(Vec::new()) && given.list("list").is_err());
        let entities = r#"[{"type":"bold","offset":"1","length":"2"},{"type":"bold"}]"#;
        let given = read("", &format!("text=abc&entities={entities}"));
        assert_eq!(json!(given.text("text").unwrap().spans), json!([[1, 2, "bold"]]));
    }

    proptest! {
        #[test]
        fn all_encodings_give_the_same_values(text in "\\PC{1,30}", id in any::<i64>(), on in any::<bool>()) {
            let nested = json!({"list": [text]});
            let native = json!({"text": text, "id": id, "on": on, "nested": nested});
            let pairs = [("text", text.clone()), ("id", id.to_string()), ("on", on.to_string()), ("nested", nested.to_string())];
            let strings: Value = pairs.iter().cloned().collect();
            let form = form_urlencoded::Serializer::new(String::new()).extend_pairs(&pairs).finish();
            for given in [read("application/json", &native.to_string()), read("", &strings.to_string()), read("", &form)] {
                prop_assert_eq!(given.text("text"), Ok(Text::plain(&text)));
                prop_assert_eq!((given.number("id"), given.flag("on")), (Some(id), on));
                prop_assert_eq!(&given.value("nested"), &nested);
            }
        }
    }
}
