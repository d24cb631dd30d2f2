//! Payload: reads the body of a hook as text. No character of it becomes a style.

use serde_json::Value;

use crate::exchange::is_type;
use crate::loose;
use crate::refusal::Refusal;
use crate::text::{Builder, Style, Text, clean, decode};

/// Reads plain text, a form, or JSON with `text`, with `title` and `message`, or in Slack's form.
pub(crate) fn parse(content_type: &str, body: &[u8]) -> Result<Text, Refusal> {
    if is_type(content_type, "multipart/form-data") {
        return Err(Refusal::invalid(
            "a hook takes no multipart form: send the text as the body, or JSON",
        ));
    }
    let source = decode(body)?;
    if is_type(content_type, "application/json") {
        let json = serde_json::from_str(&source);
        let text =
            in_json(&json.map_err(|error| Refusal::invalid(format!("invalid JSON: {error}")))?);
        return text.ok_or_else(|| {
            Refusal::invalid(
                "the JSON has no text: send `text`, `title` with `message`, or Slack's `attachments`. \
                 Choose Slack as the receiver of your tool",
            )
        });
    }
    // `curl -d` calls any body a form.
    let json = match content_type {
        _ if is_type(content_type, "text/plain") => None,
        _ if source.trim_start().starts_with('{') => serde_json::from_str(&source).ok(),
        _ if is_type(content_type, "application/x-www-form-urlencoded") => form_as_json(&source),
        _ => None,
    };
    Ok(json.as_ref().and_then(in_json).unwrap_or_else(|| Text::from_output(&source)))
}

fn form_as_json(source: &str) -> Option<Value> {
    // As a form, `text=R&D` would lose its end.
    let is_field = |part: &str| part.is_empty() || part.contains('=');
    let first = source.split_once('=').filter(|_| source.split('&').all(is_field))?.0;
    let mut fields = form_urlencoded::parse(source.as_bytes());
    match first {
        "payload" => serde_json::from_str(&fields.next()?.1).ok(),
        "text" | "title" | "message" | "body" => {
            Some(fields.map(|(name, value)| (name, Value::from(value))).collect())
        }
        _ => None,
    }
}

fn in_json(json: &Value) -> Option<Text> {
    let mut text = Builder::default();
    if let Some(string) = json.as_str() {
        text.push_line(&Text::from_output(string));
    }
    heading(&mut text, &field(json, "title"), "");
    let mut lines = vec![field(json, "message"), field(json, "body")];
    lines.dedup();
    for line in lines {
        text.push_line(&Text::from_output(&line));
    }
    let mut attachments = Builder::default();
    list(json, "attachments").iter().for_each(|it| attachment(&mut attachments, it));
    let (attachments, summary) = (attachments.finish(), field(json, "text"));
    // Beside blocks, `text` is only a summary for notifications. An attachment can repeat it, too.
    let lines = format!("\n{}\n", attachments.body);
    if !blocks(&mut text, json) && !lines.contains(&format!("\n{}\n", clean(&unescaped(&summary))))
    {
        slack_line(&mut text, &summary);
    }
    text.push_line(&attachments);
    Some(text.finish()).filter(|text| !text.is_blank())
}

fn attachment(text: &mut Builder, json: &Value) {
    let title = field(json, "title");
    let mut has_content = slack_line(text, &field(json, "pretext")) | !title.trim().is_empty();
    heading(text, &unescaped(&title), &field(json, "title_link"));
    has_content |= slack_line(text, &field(json, "text")) | blocks(text, json);
    for pair in list(json, "fields") {
        let parts = [field(pair, "title"), field(pair, "value")].into_iter();
        has_content |=
            slack_line(text, &parts.filter(|it| !it.is_empty()).collect::<Vec<_>>().join(": "));
    }
    if !has_content {
        slack_line(text, &field(json, "fallback"));
    }
}

/// Adds the texts of Slack's blocks. Returns whether there were any.
fn blocks(text: &mut Builder, json: &Value) -> bool {
    let mut has_text = false;
    for block in list(json, "blocks") {
        let whole = match block["type"].as_str() {
            Some("markdown") => Some(field(block, "text")),
            Some("rich_text") => Some(rich_text(block)),
            _ => None,
        };
        if let Some(whole) = whole.map(|it| Text::from_output(&it)) {
            has_text |= !whole.is_blank();
            text.push_line(&whole);
            continue;
        }
        let parts = [&block["text"]]
            .into_iter()
            .chain(list(block, "fields"))
            .chain(list(block, "elements"));
        // The text of a button is an object.
        let lines = parts.filter_map(|part| part["text"].as_str());
        lines.for_each(|line| has_text |= slack_line(text, line));
    }
    has_text
}

/// Returns the characters of a block of the type `rich_text`, or of one of its elements.
fn rich_text(json: &Value) -> String {
    let inner = list(json, "elements").iter().map(rich_text);
    match json["type"].as_str().unwrap_or_default() {
        "rich_text" => inner.map(|it| it.trim_end().to_owned()).collect::<Vec<_>>().join("\n"),
        "rich_text_list" if json["style"] == "ordered" => (1..)
            .zip(inner)
            .map(|(number, item): (usize, _)| format!("{number}. {item}\n"))
            .collect(),
        "rich_text_list" => inner.map(|item| format!("• {item}\n")).collect(),
        "link" => {
            let mut link = Builder::default();
            let start = link.end();
            link.push_str(&field(json, "text"));
            link.link(start, &field(json, "url"));
            link.finish().body
        }
        "emoji" => format!(":{}:", field(json, "name")),
        "user" => format!("@{}", field(json, "user_id")),
        "channel" => format!("#{}", field(json, "channel_id")),
        "broadcast" => format!("@{}", field(json, "range")),
        "date" => field(json, "fallback"),
        _ => field(json, "text") + &inner.collect::<String>(),
    }
}

fn heading(text: &mut Builder, title: &str, url: &str) {
    if !title.trim().is_empty() {
        let start = text.push_line(&Text::plain(&clean(title)));
        text.style(start, Style::Bold);
        text.link(start, &clean(url));
    }
}

/// Adds a text in Slack's encoding. Returns whether it has any content.
fn slack_line(text: &mut Builder, source: &str) -> bool {
    let line = Text::from_output(&unescaped(source));
    text.push_line(&line);
    !line.is_blank()
}

/// Replaces Slack's `<address|label>` and its three escapes.
fn unescaped(source: &str) -> String {
    let mut parts = source.split('<');
    let mut text = Builder::default();
    text.push_str(parts.next().unwrap_or_default());
    for part in parts {
        let is_link = part.starts_with("http://") || part.starts_with("https://");
        let Some((link, after)) = part.split_once('>').filter(|_| is_link) else {
            text.push('<');
            text.push_str(part);
            continue;
        };
        let ((url, label), start) = (link.split_once('|').unwrap_or((link, "")), text.end());
        text.push_str(label);
        text.link(start, url);
        text.push_str(after);
    }
    text.finish().body.replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&")
}

/// Returns a field as text. A number, a list or an object keeps its JSON form.
fn field(json: &Value, name: &str) -> String {
    match &json[name] {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

fn list<'a>(json: &'a Value, name: &str) -> &'a [Value] {
    loose::list(&json[name])
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;
    use crate::text::Span;

    const JSON: &str = "application/json; charset=utf-8";
    const FORM: &str = "application/x-www-form-urlencoded";

    #[test]
    fn the_forms_of_common_tools_become_text() {
        let alertmanager = json!({"attachments": [
            {"title": "[FIRING:1] Disk", "title_link": "http://am/#a", "text": "", "fallback": "[FIRING:1] Disk | http://am/#a"},
        ]});
        let grafana = json!({"attachments": [
            {"title": "CPU", "text": "**Firing**\nA=1", "fields": [{"title": "host", "value": "a"}]},
            {"fallback": "only this"},
        ]});
        let gitea = json!({"text": "[<http://g/r|ann/r>] 1 commit by a &lt;b&gt; <http://g>", "attachments": null});
        let apprise =
            json!({"title": "Backup", "message": "a &amp; b", "attachments": [], "type": "info"});
        let blocks =
            json!({"text": "summary", "blocks": [{"type": "section", "text": {"text": "whole"}}]});
        let part = |text: &str| json!({"type": "rich_text_section", "elements": [{"type": "text", "text": text}]});
        let rich = json!({"text": "summary", "blocks": [
            {"type": "header", "text": {"text": "Deploy"}},
            {"type": "markdown", "text": "**a** &lt; b"},
            {"type": "rich_text", "elements": [
                {"type": "rich_text_section", "elements": [
                    {"type": "text", "text": "see "}, {"type": "link", "text": "log", "url": "http://ci/1"},
                ]},
                {"type": "rich_text_list", "style": "ordered", "elements": [part("build"), part("test")]},
            ]},
        ]});
        let kuma = json!({"text": "web is down", "attachments": [{"blocks": [
            {"type": "header", "text": {"text": "Alert"}},
            {"type": "section", "fields": [{"text": "*Message*\nweb is down"}]},
        ]}]});
        for (json, body) in [
            (&rich, "Deploy\n**a** &lt; b\nsee log (http://ci/1)\n1. build\n2. test"),
            (&kuma, "Alert\n*Message*\nweb is down"),
            (&alertmanager, "[FIRING:1] Disk (http://am/#a)"),
            (&grafana, "CPU\n**Firing**\nA=1\nhost: a\nonly this"),
            (&gitea, "[ann/r (http://g/r)] 1 commit by a <b> http://g"),
            (&apprise, "Backup\na &amp; b"),
            (&blocks, "whole"),
        ] {
            let form = form_urlencoded::Serializer::new(String::new())
                .append_pair("payload", &json.to_string())
                .finish();
            for (kind, source) in [(JSON, json.to_string()), (FORM, json.to_string()), (FORM, form)]
            {
                assert_eq!(parse(kind, source.as_bytes()).unwrap().body, body);
            }
        }
        assert_eq!(
            parse(JSON, apprise.to_string().as_bytes()).unwrap().spans,
            [Span(0, 6, Style::Bold)]
        );
    }

    #[test]
    fn only_declared_json_must_be_json() {
        for body in ["a=1&b=100%", "{broken", r#"{"status":"firing"}"#] {
            assert_eq!(parse(FORM, body.as_bytes()), Ok(Text::plain(body)));
            assert!(matches!(parse(JSON, body.as_bytes()), Err(Refusal::Invalid(_))), "{body}");
        }
        assert_eq!(parse(FORM, b"title=a&message=b+c").unwrap().body, "a\nb c");
    }

    #[test]
    fn no_part_of_a_text_is_dropped() {
        for (kind, source, body) in [
            (JSON, r#"{"title":"Disk","body":"full"}"#, "Disk\nfull"),
            (FORM, "body=full&title=Disk", "Disk\nfull"),
            (JSON, r#"{"title":"Load","message":[4,2]}"#, "Load\n[4,2]"),
            (JSON, r#"{"attachments":[{"fields":[{"title":"load","value":42}]}]}"#, "load: 42"),
            (FORM, "text=R&D backup failed", "text=R&D backup failed"),
        ] {
            assert_eq!(parse(kind, source.as_bytes()).unwrap().body, body);
        }
    }

    proptest! {
        #[test]
        fn text_stays_text(text in "[!-~]([ -~ä😀]{0,40}[!-~])?") {
            prop_assert_eq!(parse("text/plain", text.as_bytes()), Ok(Text::plain(&text)));
            prop_assert_eq!(parse(JSON, json!({"message": text}).to_string().as_bytes()), Ok(Text::plain(&text)));
            let escaped = text.replace('&', "&amp;").replace('<', "&lt;");
            prop_assert_eq!(parse(JSON, json!({"text": escaped}).to_string().as_bytes()), Ok(Text::plain(&text)));
        }

        #[test]
        fn any_body_gives_valid_text_or_a_refusal(title in any::<String>(), text in "(<http://|[|>&\r\u{1b}\\[ 😀]){0,12}") {
            let json = json!({"title": title, "attachments": [{"title": text, "title_link": title, "text": text}]});
            crate::fuzzing::hook(json.to_string().as_bytes());
            crate::fuzzing::hook(text.as_bytes());
        }
    }
}
