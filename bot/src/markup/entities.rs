//! Entities: styles as a list beside the text, in both directions.

use std::cmp::Reverse;

use serde_json::{Value, json};

use super::commands::command_length;
use crate::loose;
use crate::text::{Builder, Detail, Feature, Span, Style, Text, units};

/// Maximum number of entities that count.
const ENTITIES_MAX: usize = 100;
const EXPANDABLE: &str = "expandable_blockquote";
/// Beginning of the address that mentions a user.
const USER: &str = "tg://user?id=";
const TYPES: [(&str, Style); 8] = [
    ("bold", Style::Bold),
    ("italic", Style::Italic),
    ("underline", Style::Underline),
    ("strikethrough", Style::Strike),
    ("code", Style::Code),
    ("pre", Style::Pre),
    ("blockquote", Style::Quote),
    (EXPANDABLE, Style::Quote),
];

/// Part of a text, in UTF-16 units.
struct Entity {
    r#type: String,
    offset: usize,
    length: usize,
    feature: Option<Feature>,
}

impl Entity {
    fn read(json: &Value) -> Option<Self> {
        let r#type = loose::text(&json["type"])?;
        let feature = match r#type.as_str() {
            "spoiler" => Some(Feature::Spoiler),
            EXPANDABLE => Some(Feature::Expandable),
            "pre" => loose::text(&json["language"]).map(Feature::Language),
            "text_link" => loose::text(&json["url"]).map(Feature::Link),
            "text_mention" => {
                loose::text(&json["user"]["id"]).map(|id| Feature::Link(format!("{USER}{id}")))
            }
            _ => None,
        };
        Some(Self {
            r#type,
            offset: loose::number(&json["offset"])?,
            length: loose::number(&json["length"])?,
            feature,
        })
    }
}

/// Applies entities to a text. A damaged one is left out.
pub(crate) fn entities(source: &str, list: &[Value]) -> Text {
    let mut waiting: Vec<Entity> =
        list.iter().filter_map(Entity::read).take(ENTITIES_MAX).collect();
    waiting.sort_by_key(|entity| Reverse(entity.offset));
    let (mut text, mut open, mut unit) = (Builder::default(), Vec::new(), 0);
    for (byte, character) in source.char_indices() {
        unit += character.len_utf16();
        while let Some(entity) = waiting.pop_if(|entity| entity.offset < unit) {
            open.extend((entity.length > 0).then(|| (entity, text.end())));
        }
        text.push(character);
        let is_last = byte + character.len_utf8() == source.len();
        let ends = |it: &Entity| is_last || it.offset.saturating_add(it.length) <= unit;
        for (entity, start) in open.extract_if(.., |(entity, _)| ends(entity)) {
            let known = TYPES.iter().find(|(name, _)| *name == entity.r#type);
            known.into_iter().for_each(|(_, style)| text.style(start, *style));
            entity.feature.into_iter().for_each(|feature| text.detail(start, feature));
        }
    }
    text.finish()
}

/// Returns the entities of a text in Telegram's order: by their start, and the outer one first.
///
/// The `user` of a `text_mention` has only its `id`.
pub(crate) fn entities_of(text: &Text) -> Vec<Value> {
    let mut all: Vec<Value> = text.details.iter().filter_map(of_detail).collect();
    let mut offset = 0;
    for word in text.body.split_inclusive(char::is_whitespace) {
        if let Some((name, start, part)) = special_part(word).filter(|_| all.len() < ENTITIES_MAX) {
            let (start, length) = (offset + start, units(part));
            all.extend(is_free(text, start, length).then(|| entity(name, start, length)));
        }
        offset += units(word);
    }
    all.extend(text.spans.iter().filter_map(|span| of_span(*span, &text.details)));
    all.sort_by_key(|it| {
        let is_inline = !it["type"].as_str().is_some_and(|name| name.ends_with("blockquote"));
        (it["offset"].as_u64(), Reverse(it["length"].as_u64()), is_inline)
    });
    all
}

fn entity(name: &str, offset: usize, length: usize) -> Value {
    json!({"type": name, "offset": offset, "length": length})
}

fn of_span(Span(offset, length, style): Span, details: &[Detail]) -> Option<Value> {
    let mut json = entity(TYPES.iter().find(|(_, known)| *known == style)?.0, offset, length);
    for Detail(_, _, feature) in details.iter().filter(|it| (it.0, it.1) == (offset, length)) {
        match (style, feature) {
            (Style::Pre, Feature::Language(name)) => json["language"] = json!(name),
            (Style::Quote, Feature::Expandable) => json["type"] = EXPANDABLE.into(),
            _ => {}
        }
    }
    Some(json)
}

fn of_detail(Detail(offset, length, feature): &Detail) -> Option<Value> {
    let with = |name, field: &str, value: Value| {
        let mut json = entity(name, *offset, *length);
        json[field] = value;
        json
    };
    match feature {
        _ if *length == 0 => None,
        Feature::Spoiler => Some(entity("spoiler", *offset, *length)),
        // Markdown writes custom emoji and times as links.
        Feature::Link(url) if url.starts_with("tg://emoji") || url.starts_with("tg://time") => None,
        Feature::Link(url) => Some(match url.strip_prefix(USER) {
            Some(id) => with("text_mention", "user", json!({"id": id.parse::<i64>().ok()?})),
            None => with("text_link", "url", json!(url)),
        }),
        _ => None,
    }
}

/// Returns whether a part lies outside of code and links. Telegram finds no entities within these.
fn is_free(text: &Text, start: usize, length: usize) -> bool {
    let code = text.spans.iter().filter(|it| matches!(it.2, Style::Code | Style::Pre));
    let links = text.details.iter().filter(|it| it.1 > 0 && matches!(it.2, Feature::Link(_)));
    let mut taken = code.map(|it| (it.0, it.1)).chain(links.map(|it| (it.0, it.1)));
    taken.all(|(from, count)| from + count <= start || start + length <= from)
}

/// Returns the type, the start and the text of the command, address or mention in a word.
fn special_part(word: &str) -> Option<(&'static str, usize, &str)> {
    if let Some(length) = command_length(word) {
        return Some(("bot_command", 0, &word[..length]));
    }
    let rest = word.trim_start_matches(['(', '[', '<', '"', '\'', '*', '_', '„', '“', '«']);
    let start = units(&word[..word.len() - rest.len()]);
    if let Some(name) = rest.strip_prefix('@') {
        let end = name.find(|c: char| !c.is_ascii_alphanumeric() && !"._-".contains(c));
        let name = name[..end.unwrap_or(name.len())].trim_end_matches(['.', '-']);
        return (!name.is_empty()).then(|| ("mention", start, &rest[..=name.len()]));
    }
    // A bracket at the end belongs to an address that has opened it.
    let is_outside = |c: char| ".,:;!?]>\"'*“”»".contains(c) || c == ')' && !rest.contains('(');
    let url = rest.trim_end().trim_end_matches(is_outside);
    let has_beginning =
        |it: &&str| url.get(..it.len()).is_some_and(|own| own.eq_ignore_ascii_case(it));
    let beginning = ["https://", "http://", "www."].into_iter().find(has_beginning)?;
    (url.len() > beginning.len()).then_some(("url", start, url))
}
