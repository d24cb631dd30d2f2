//! Metadata: reads the title and the `meta` tags of a page (Open Graph).

use std::collections::BTreeMap;

use encoding_rs::{Encoding, UTF_8};
use html5gum::{DefaultEmitter, StartTag, Token, Tokenizer};

/// Maximum lengths in characters.
const TITLE_MAX: usize = 150;
const DESCRIPTION_MAX: usize = 300;
const LINK_MAX: usize = 4_096;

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
        let values = values(html.as_bytes());
        let first = |names: [&str; 3], max: usize| {
            names.into_iter().find_map(|name| plain_text(values.get(name)?, max))
        };
        Some(Self {
            title: first(["og:title", "twitter:title", "title"], TITLE_MAX)?,
            description: first(
                ["og:description", "twitter:description", "description"],
                DESCRIPTION_MAX,
            ),
            picture: first(["og:image:secure_url", "og:image", "twitter:image"], LINK_MAX),
        })
    }

    /// Returns whether the start of a page has all tags that a preview prefers.
    pub(super) fn is_complete(html: &[u8]) -> bool {
        let values = values(html);
        ["og:title", "og:description", "og:image"].iter().all(|name| values.contains_key(*name))
    }
}

/// Returns the encoding that a media type names.
fn encoding_in(content_type: &str) -> Option<&'static Encoding> {
    let content_type = content_type.to_ascii_lowercase();
    let label = content_type.split_once("charset=")?.1.split(';').next()?;
    Encoding::for_label(label.trim_matches(['"', '\'', ' ']).as_bytes())
}

/// Returns the encoding that a `meta` tag names.
fn declared_encoding(html: &[u8]) -> Option<&'static Encoding> {
    let values = values(html);
    let named = values.get("charset").and_then(|label| Encoding::for_label(label.as_bytes()));
    // A tag that is readable as ASCII cannot be in UTF-16.
    named.or_else(|| encoding_in(values.get("content-type")?)).map(Encoding::output_encoding)
}

/// Returns the first content of each name of `meta` tags, the `charset`, and the title.
fn values(html: &[u8]) -> BTreeMap<String, String> {
    let mut emitter = DefaultEmitter::default();
    // The content of a script or a title has no tags.
    emitter.naively_switch_states(true);
    let (mut values, mut text, mut is_in_svg) = (BTreeMap::new(), Vec::new(), false);
    for token in Tokenizer::new_with_emitter(html, emitter).flatten() {
        match token {
            Token::StartTag(tag) => {
                text.clear();
                is_in_svg |= *tag.name == b"svg" && !tag.self_closing;
                for (name, value) in statements(&tag) {
                    values.entry(name).or_insert(value);
                }
            }
            Token::String(part) => text.extend_from_slice(&part),
            Token::EndTag(tag) if *tag.name == b"svg" => is_in_svg = false,
            Token::EndTag(tag) if *tag.name == b"title" && !is_in_svg => {
                values.entry("title".into()).or_insert(String::from_utf8_lossy(&text).into());
            }
            _ => {}
        }
    }
    values
}

/// Returns the names and values that a `meta` tag states.
fn statements(tag: &StartTag<()>) -> impl Iterator<Item = (String, String)> {
    let attribute = |name: &str| {
        let value = tag.attributes.get(name.as_bytes()).filter(|_| *tag.name == b"meta")?;
        Some(String::from_utf8_lossy(value).into_owned())
    };
    let charset = attribute("charset").map(|label| ("charset".to_owned(), label));
    let name = ["property", "name", "http-equiv"].into_iter().find_map(attribute);
    charset.into_iter().chain(name.map(|name| name.to_ascii_lowercase()).zip(attribute("content")))
}

/// Returns a value as one line of at most `max` characters. `None` if it is empty or unreadable.
fn plain_text(value: &str, max: usize) -> Option<String> {
    let words = value.split(|c: char| c.is_whitespace() || c.is_control());
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).take(max).collect();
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
            ("<svg><title>icon</title></svg><svg/><title>a <b>&nbsp;c</title>", "a <b> c"),
        ] {
            assert_eq!(Metadata::of(html.as_bytes(), "").unwrap().title, title);
        }
        for html in [&b"<p>a"[..], b"<title>cut", b"<title>\xcf\xf0</title>"] {
            assert_eq!(Metadata::of(html, ""), None);
        }
    }

    #[test]
    fn a_page_is_complete_only_after_the_end_of_its_last_tag() {
        let tags = ["title", "description", "image"];
        let html = tags.map(|name| format!("<meta property=og:{name} content='a'>")).concat();
        let is_complete = |end: &usize| Metadata::is_complete(&html.as_bytes()[..*end]);
        assert_eq!((0..=html.len()).find(is_complete), Some(html.len()));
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
