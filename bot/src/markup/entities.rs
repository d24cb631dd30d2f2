//! Entities: styles as a list beside the text, in both directions.

use serde::Deserialize;
use serde_json::{Value, json};

use crate::refusal::Refusal;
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
#[derive(Deserialize)]
struct Entity {
    r#type: String,
    offset: usize,
    length: usize,
    url: Option<String>,
}

/// Applies a JSON list of entities to a text.
pub(crate) fn entities(source: &str, list: &str) -> Result<Text, Refusal> {
    let invalid = |error| Refusal::invalid(format!("can't parse entities: {error}"));
    let mut waiting: Vec<Entity> = serde_json::from_str(list).map_err(invalid)?;
    waiting.truncate(ENTITIES_MAX);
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
    Ok(text.finish())
}

/// Returns the entities of a text: its commands, and then its styles.
pub(crate) fn entities_of(text: &Text) -> Vec<Value> {
    let entity = |name, offset, length| json!({"type": name, "offset": offset, "length": length});
    let (mut all, mut offset) = (Vec::new(), 0);
    for word in text.body.split_inclusive(char::is_whitespace) {
        let length = command_length(word).filter(|_| all.len() < ENTITIES_MAX);
        all.extend(length.map(|length| entity("bot_command", offset, length)));
        offset += units(word);
    }
    for Span(offset, length, style) in &text.spans {
        let name = TYPES.iter().find(|(_, known)| known == style);
        all.extend(name.map(|(name, _)| entity(name, *offset, *length)));
    }
    all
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
