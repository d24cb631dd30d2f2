//! Parameters: the fields of a request from its query, form or JSON. Each value is a text, as in a form.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;

use super::uploads::{self, Upload};
use crate::exchange::{self, Request, is_type};
use crate::markup;
use crate::refusal::{Refusal, quoted};
use crate::spool::Spool;
use crate::text::Text;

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

    pub(super) fn required(&self, name: &str) -> Result<&str, Refusal> {
        self.get(name).ok_or_else(|| Refusal::invalid(format!("`{name}` is missing")))
    }

    pub(super) fn flag(&self, name: &str) -> bool {
        self.get(name).is_some_and(|value| value == "1" || value.eq_ignore_ascii_case("true"))
    }

    /// Returns a number or a nested value.
    pub(super) fn json<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>, Refusal> {
        let invalid = |error| Refusal::invalid(format!("can't parse `{name}`: {error}"));
        self.get(name).map_or(Ok(None), |value| serde_json::from_str(value).map_err(invalid))
    }

    /// Returns the field `text` or `caption`, with the styles of its markup or its entities.
    pub(crate) fn text(&self, name: &str) -> Result<Text, Refusal> {
        let source = self.get(name).unwrap_or_default();
        let entities = self.get(if name == "caption" { "caption_entities" } else { "entities" });
        let mode = self.get("parse_mode").unwrap_or("none");
        match (mode.to_ascii_lowercase().as_str(), entities.filter(|list| *list != "[]")) {
            (_, Some(list)) => markup::entities(source, list),
            ("none", _) => Ok(Text::plain(source)),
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
    use serde_json::{Value, json};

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
                prop_assert_eq!((given.json("id"), given.flag("on")), (Ok(Some(id)), on));
                prop_assert_eq!(given.json("nested"), Ok(Some(nested.clone())));
            }
        }
    }
}
