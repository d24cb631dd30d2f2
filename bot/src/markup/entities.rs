//! Entities: styles as a list beside the text, in both directions.

use serde_json::{Value, json};

use crate::loose;
use crate::text::{Builder, Span, Style, Text, units};

/// Maximum number of entities that count.
const ENTITIES_MAX: usize = 100;
const TYPES: [(&str, Style); 8] = [
    ("bold", Style::Bold),
    ("italic", Style::Italic),
    ("underline", Style::Underline),
    ("strikethrough", Style::Strike),
    ("code", Style::Code),
    ("pre", Style::Pre),
    ("blockquote", Style::Quote),
    ("expandable_blockquote", Style::Quote),
];

/// Part of a text, in UTF-16 units.
struct Entity {
    r#type: String,
    offset: usize,
    length: usize,
    url: Option<String>,
}

impl Entity {
    fn read(json: &Value) -> Option<Self> {
        Some(Self {
            r#type: loose::text(&json["type"])?,
            offset: loose::number(&json["offset"])?,
            length: loose::number(&json["length"])?,
            url: loose::text(&json["url"]),
        })
    }
}

/// Applies entities to a text. A damaged one is left out.
pub(crate) fn entities(source: &str, list: &[Value]) -> Text {
    let mut waiting: Vec<Entity> =
        list.iter().filter_map(Entity::read).take(ENTITIES_MAX).collect();
    waiting.sort_by_key(|entity| std::cmp::Reverse(entity.offset));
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
            match TYPES.iter().find(|(name, _)| *name == entity.r#type) {
                Some((_, style)) => text.style(start, *style),
                None => text.link(start, &entity.url.unwrap_or_default()),
            }
        }
    }
    text.finish()
}

/// Returns the entities of a text: its commands, addresses and mentions, and then its styles.
pub(crate) fn entities_of(text: &Text) -> Vec<Value> {
    let entity = |name, offset, length| json!({"type": name, "offset": offset, "length": length});
    let (mut all, mut offset) = (Vec::new(), 0);
    for word in text.body.split_inclusive(char::is_whitespace) {
        let found = special_part(word).filter(|_| all.len() < ENTITIES_MAX);
        all.extend(found.map(|(name, start, part)| entity(name, offset + start, units(part))));
        offset += units(word);
    }
    for Span(offset, length, style) in &text.spans {
        let name = TYPES.iter().find(|(_, known)| known == style);
        all.extend(name.map(|(name, _)| entity(name, *offset, *length)));
    }
    all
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

/// Returns the length of `/name` or `/name@bot` at the beginning of a word. A path is no command.
fn command_length(word: &str) -> Option<usize> {
    let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let name = word.strip_prefix('/')?;
    let mut rest = name.trim_start_matches(is_name);
    if rest.len() == name.len() || rest.starts_with('/') {
        return None;
    }
    if let Some(bot) = rest.strip_prefix('@') {
        rest = bot.trim_start_matches(|c| is_name(c) || c == '.' || c == '-');
    }
    Some(word.len() - rest.len())
}
