//! Metadata: reads the title and the `meta` tags of a page (Open Graph).

use std::collections::BTreeMap;

use encoding_rs::{Encoding, UTF_8};
use pulldown_cmark::{Event, Parser};

/// Maximum lengths in characters.
const TITLE_MAX: usize = 150;
const DESCRIPTION_MAX: usize = 300;
const VALUE_MAX: usize = 4_096;

/// Statements of a page about itself.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Metadata {
    pub(super) title: String,
    pub(super) description: Option<String>,
    /// Link to the picture, as written.
    pub(super) picture: Option<String>,
}

impl Metadata {
    /// Returns `None` for a page without a readable title.
    pub(super) fn of(html: &[u8], content_type: &str) -> Option<Self> {
        let encoding = encoding_in(content_type).or_else(|| declared_encoding(html));
        let (html, ..) = encoding.unwrap_or(UTF_8).decode(html);
        let values = values(&html);
        let first = |names: [&str; 3], max: usize| {
            names.into_iter().find_map(|name| plain_text(values.get(name)?, max))
        };
        Some(Self {
            title: first(["og:title", "twitter:title", "title"], TITLE_MAX)?,
            description: first(
                ["og:description", "twitter:description", "description"],
                DESCRIPTION_MAX,
            ),
            picture: first(["og:image:secure_url", "og:image", "twitter:image"], VALUE_MAX),
        })
    }

    /// Returns whether the start of a page has all tags that a preview prefers.
    pub(super) fn is_complete(html: &[u8]) -> bool {
        let html = String::from_utf8_lossy(html);
        let values = values(&html);
        // A value at the cut may lack its end.
        let is_whole = |name: &&str| values.get(*name).is_some_and(|value| !html.ends_with(value));
        ["og:title", "og:description", "og:image"].iter().all(is_whole)
    }
}

/// Returns the encoding that a media type names.
fn encoding_in(mut content_type: &str) -> Option<&'static Encoding> {
    take_until(&mut content_type, "charset=");
    Encoding::for_label(content_type.split(';').next()?.trim_matches(['"', '\'', ' ']).as_bytes())
}

/// Returns the encoding that a `meta` tag names.
fn declared_encoding(html: &[u8]) -> Option<&'static Encoding> {
    let html = String::from_utf8_lossy(html);
    let values = values(&html);
    let named = values.get("charset").and_then(|label| Encoding::for_label(label.as_bytes()));
    // A tag that is readable as ASCII cannot be in UTF-16.
    named.or_else(|| encoding_in(values.get("content-type")?)).map(Encoding::output_encoding)
}

/// Returns the first content of each name of `meta` tags, the `charset`, and the title.
fn values(mut html: &str) -> BTreeMap<String, &str> {
    let mut values = BTreeMap::new();
    while let Some((_, tag)) = html.split_once('<') {
        html = tag;
        if html.starts_with("!--") {
            take_until(&mut html, "-->");
            continue;
        }
        let name = take_while(&mut html, |c| c.is_ascii_alphanumeric()).to_ascii_lowercase();
        let attributes = take_attributes(&mut html);
        match name.as_str() {
            "script" | "style" | "svg" => _ = take_until(&mut html, &format!("</{name}")),
            "title" => _ = values.entry(name).or_insert(take_until(&mut html, "</title")),
            "meta" => {
                if let Some(label) = attributes.get("charset") {
                    values.entry("charset".to_owned()).or_insert(*label);
                }
                let key =
                    ["property", "name", "http-equiv"].iter().find_map(|it| attributes.get(*it));
                if let Some((key, content)) = key.zip(attributes.get("content")) {
                    values.entry(key.to_ascii_lowercase()).or_insert(*content);
                }
            }
            _ => {}
        }
    }
    values
}

/// Reads up to the end of a tag.
fn take_attributes<'a>(html: &mut &'a str) -> BTreeMap<String, &'a str> {
    let mut attributes = BTreeMap::new();
    loop {
        take_while(html, |c| c.is_whitespace() || c == '/' || c == '=');
        let name = take_while(html, |c| !c.is_whitespace() && c != '=' && c != '>');
        if name.is_empty() {
            take_until(html, ">");
            return attributes;
        }
        let Some(value) = html.trim_start().strip_prefix('=') else { continue };
        *html = value.trim_start();
        let value = match html.split_at_checked(1) {
            Some((quote @ ("\"" | "'"), rest)) => {
                *html = rest;
                take_until(html, quote)
            }
            _ => take_while(html, |c| !c.is_whitespace() && c != '>'),
        };
        attributes.insert(name.to_ascii_lowercase(), value);
    }
}

fn take_while<'a>(html: &mut &'a str, belongs: impl Fn(char) -> bool) -> &'a str {
    let (taken, rest) = html.split_at(html.find(|c| !belongs(c)).unwrap_or(html.len()));
    *html = rest;
    taken
}

/// Returns the text before `end`, which is ASCII in any case. Without `end`, skips all text.
fn take_until<'a>(html: &mut &'a str, end: &str) -> &'a str {
    let all = *html;
    let at =
        all.as_bytes().windows(end.len()).position(|it| it.eq_ignore_ascii_case(end.as_bytes()));
    let (taken, rest) = at.map_or(("", ""), |at| (&all[..at], &all[at + end.len()..]));
    *html = rest;
    taken
}

/// Returns a value as one line of at most `max` characters. `None` if it is empty or unreadable.
fn plain_text(value: &str, max: usize) -> Option<String> {
    // Markdown has the character references of HTML. All of its other syntax is escaped.
    let mut markdown = String::from("x ");
    for character in value.chars().take(VALUE_MAX) {
        if character.is_ascii_punctuation() && !"&#;".contains(character) {
            markdown.push('\\');
        }
        markdown.push(if character.is_control() { ' ' } else { character });
    }
    let texts = Parser::new(&markdown).filter_map(|event| match event {
        Event::Text(text) => Some(text.into_string()),
        _ => None,
    });
    let text = texts.collect::<String>().replace(char::is_control, " ");
    let words: Vec<&str> = text.split_whitespace().skip(1).collect();
    let line: String = words.join(" ").chars().take(max).collect();
    (!line.is_empty() && !line.contains(char::REPLACEMENT_CHARACTER)).then_some(line)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn titles_are_read_as_pages_write_them() {
        for (html, title) in [
            ("<TITLE lang=de>\n# K&auml;se &amp;\n *Brot* &#x4EAC;</Title>", "# Käse & *Brot* 京"),
            ("<title>a</title><meta content='b > \"c\"' property = og:title />", "b > \"c\""),
            ("<meta name=\"og:title\" content=\" \"><title>AT&T <3</title>", "AT&T <3"),
            ("<!-- <title>a</title> --><script>'<title>b'</script><title>c</title>", "c"),
        ] {
            assert_eq!(Metadata::of(html.as_bytes(), "").unwrap().title, title);
        }
        for html in [&b"<p>a"[..], b"<title>cut", b"<title>\xcf\xf0</title>"] {
            assert_eq!(Metadata::of(html, ""), None);
        }
    }

    #[test]
    fn the_header_or_else_a_tag_names_the_encoding() {
        let equivalent = "<meta http-equiv=Content-Type content='text/html; charset=gb2312'>";
        for (header, tag, bytes, title) in [
            ("text/html; Charset=\"windows-1251\"", "<meta charset=utf-8>", &b"\xc4\xe0"[..], "Да"),
            ("text/html", "<meta charset='Shift_JIS'/>", b"\x93\xfa\x96\x7b", "日本"),
            ("text/html; charset=none", equivalent, b"\xd6\xd0\xce\xc4", "中文"),
            ("text/html", "<meta charset=utf-16>", "é".as_bytes(), "é"),
            ("text/html; charset=latin1", "\u{feff}", "é".as_bytes(), "é"),
        ] {
            let html = [tag.as_bytes(), b"<title>", bytes, b"</title>"].concat();
            assert_eq!(Metadata::of(&html, header).unwrap().title, title);
        }
    }

    proptest! {
        #[test]
        fn any_page_gives_one_short_line_or_none(
            html in "(<meta |<title>|</title>|content=|<!--|&#10;|é{99}|[<>=\"'/ \n京]){0,30}",
        ) {
            let title = Metadata::of(html.as_bytes(), "").map(|it| it.title).unwrap_or_default();
            prop_assert!(title.chars().count() <= TITLE_MAX && !title.contains('\n'));
        }
    }
}
