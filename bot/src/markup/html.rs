//! HTML: the few tags and character references that Telegram knows.

use super::mistake;
use crate::refusal::{Refusal, quoted};
use crate::text::{Builder, Feature, Position, Style, Text};

/// Maximum length of a character reference, in bytes.
const REFERENCE_MAX: usize = 10;

/// Element before its end tag.
struct Element {
    name: String,
    /// Value of the one attribute that has a meaning for this tag.
    value: Option<String>,
    start: Position,
    offset: usize,
}

pub(crate) fn html(source: &str) -> Result<Text, Refusal> {
    let (mut text, mut open, mut rest) = (Builder::default(), Vec::<Element>::new(), source);
    while let Some((before, tag)) = rest.split_once('<') {
        text.push_str(&unescaped(before));
        let offset = source.len() - tag.len() - 1;
        if let Some(tag) = tag.strip_prefix('/') {
            let (name, after) =
                tag.split_once('>').ok_or_else(|| mistake("unclosed end tag", offset))?;
            let element = open.pop_if(|it| it.name.eq_ignore_ascii_case(name.trim()));
            let unmatched = || mistake(&format!("unmatched end tag {}", quoted(name)), offset);
            close(&element.ok_or_else(unmatched)?, open.last(), &mut text);
            rest = after;
            continue;
        }
        let (name, after) = word(tag);
        let name = name.to_ascii_lowercase();
        if style_of(&name).is_none() && !has_no_style(&name) {
            return Err(mistake(&format!("unsupported start tag {}", quoted(&name)), offset));
        }
        let (value, after) = attribute_in(after, attribute_of(&name))
            .ok_or_else(|| mistake("unclosed start tag", offset))?;
        open.push(Element { name, value: value.map(unescaped), start: text.end(), offset });
        rest = after;
    }
    if let Some(Element { name, offset, .. }) = open.pop() {
        return Err(mistake(&format!("no end tag for the start tag {}", quoted(&name)), offset));
    }
    text.push_str(&unescaped(rest));
    Ok(text.finish())
}

fn close(element: &Element, parent: Option<&Element>, text: &mut Builder) {
    // Such an element only names the language of the block.
    let is_in_block = element.name == "code" && parent.is_some_and(|parent| parent.name == "pre");
    if let Some(style) = style_of(&element.name).filter(|_| !is_in_block) {
        text.style(element.start, style);
    }
    let feature = match (element.name.as_str(), element.value.as_deref()) {
        ("a", Some(url)) => Some(Feature::Link(url.to_owned())),
        ("tg-spoiler", _) | ("span", Some("tg-spoiler")) => Some(Feature::Spoiler),
        ("blockquote", Some(_)) => Some(Feature::Expandable),
        ("code", Some(class)) if is_in_block => {
            class.strip_prefix("language-").map(|it| Feature::Language(it.to_owned()))
        }
        _ => None,
    };
    feature.into_iter().for_each(|it| text.detail(element.start, it));
}

fn attribute_of(tag: &str) -> &'static str {
    match tag {
        "a" => "href",
        "blockquote" => "expandable",
        _ => "class",
    }
}

fn style_of(tag: &str) -> Option<Style> {
    Some(match tag {
        "b" | "strong" => Style::Bold,
        "i" | "em" => Style::Italic,
        "u" | "ins" => Style::Underline,
        "s" | "strike" | "del" => Style::Strike,
        "code" => Style::Code,
        "pre" => Style::Pre,
        "blockquote" => Style::Quote,
        _ => return None,
    })
}

fn has_no_style(tag: &str) -> bool {
    matches!(tag, "a" | "span" | "tg-spoiler" | "tg-emoji" | "tg-time")
}

/// Splits a name from the rest of a tag.
fn word(tag: &str) -> (&str, &str) {
    tag.split_at(tag.find(|c: char| c.is_whitespace() || c == '>' || c == '=').unwrap_or(tag.len()))
}

/// Reads the attributes of a start tag. Returns the wanted one, and the source behind the tag.
fn attribute_in<'a>(mut rest: &'a str, wanted: &str) -> Option<(Option<&'a str>, &'a str)> {
    let mut found = None;
    loop {
        if let Some(after) = rest.trim_start().strip_prefix('>') {
            return Some((found, after));
        }
        let (name, after) = Some(word(rest.trim_start())).filter(|(name, _)| !name.is_empty())?;
        let (value, after) = match after.trim_start().strip_prefix('=').map(str::trim_start) {
            None => ("", after),
            Some(value) if value.starts_with(['"', '\'']) => value[1..].split_once(&value[..1])?,
            Some(value) => value.split_at(value.find(|c: char| c.is_whitespace() || c == '>')?),
        };
        if name.eq_ignore_ascii_case(wanted) {
            found = Some(value);
        }
        rest = after;
    }
}

/// Replaces character references. Any other `&` stays.
fn unescaped(source: &str) -> String {
    let mut parts = source.split('&');
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let reference = part.split_once(';').filter(|(name, _)| name.len() <= REFERENCE_MAX);
        let known = reference.and_then(|(name, after)| Some((character(name)?, after)));
        let (character, after) = known.unwrap_or(('&', part));
        text.push(character);
        text.push_str(after);
    }
    text
}

fn character(name: &str) -> Option<char> {
    let code = match name {
        "lt" => return Some('<'),
        "gt" => return Some('>'),
        "amp" => return Some('&'),
        "quot" => return Some('"'),
        _ => match name.strip_prefix("#x").or(name.strip_prefix("#X")) {
            Some(digits) => u32::from_str_radix(digits, 16).ok()?,
            None => name.strip_prefix('#')?.parse().ok()?,
        },
    };
    char::from_u32(code).filter(|character| *character != '\0')
}
