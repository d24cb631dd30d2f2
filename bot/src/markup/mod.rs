//! Markup: converts the formatted texts of Telegram's Bot API to text with styles.
//!
//! The parsers refuse the same mistakes as Telegram, because programs then fall back on plain text.

mod commands;
mod entities;
mod html;
mod markdown;
#[cfg(test)]
mod tests;

use crate::refusal::Refusal;

pub(crate) use commands::with_telegram_commands;
pub(crate) use entities::{entities, entities_of};
pub(crate) use html::html;
pub(crate) use markdown::{markdown, markdown_v2};

/// Returns the refusal of a mistake at a byte of the source. Programs search for its first words.
fn mistake(why: &str, offset: usize) -> Refusal {
    Refusal::invalid(format!("can't parse entities: {why} at byte offset {offset}"))
}
