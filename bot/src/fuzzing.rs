//! Fuzzing: entries for the fuzz targets. Each one panics if a parser breaks a promise.

use crate::link::Link;
use crate::markup::{self, entities_of};
use crate::telegram::keyboard;
use crate::telegram::parameters::Parameters;
use crate::text::{Span, Text, units};

/// Reads a text in each kind of markup.
pub fn markup(bytes: &[u8]) {
    let source = String::from_utf8_lossy(bytes);
    for parse in [markup::html, markup::markdown, markup::markdown_v2] {
        parse(&source).into_iter().for_each(check);
    }
}

/// Reads the body of a hook with each content type.
pub fn hook(bytes: &[u8]) {
    for content_type in ["application/json", "application/x-www-form-urlencoded", "text/plain"] {
        crate::hook::payload::parse(content_type, bytes).into_iter().for_each(check);
    }
}

/// Reads the parameters of Telegram's API, and a link.
pub fn request(bytes: &[u8]) {
    let mut given = Parameters::default();
    if given.add_body("", bytes).is_ok() {
        given.text("text").into_iter().for_each(check);
        let buttons = keyboard::read(&given.value("reply_markup")).buttons;
        assert!(buttons.rows().iter().all(|row| (1..=8).contains(&row.len())));
    }
    if let Ok(link) = Link::parse(&String::from_utf8_lossy(bytes)) {
        assert!(link.secret.starts_with(&link.user));
    }
}

/// Checks that all styles of a text and of its parts lie within them.
fn check(text: Text) {
    let (trimmed, shown) = (text.clone().trimmed(), text.for_people());
    let whole = [text, trimmed.for_people(), trimmed, shown.clone()];
    for text in whole.into_iter().chain(shown.into_parts()) {
        let length = units(&text.body);
        assert!(
            text.spans.iter().all(|Span(start, count, _)| *count > 0 && start + count <= length)
        );
        assert!(entities_of(&text).len() >= text.spans.len());
    }
}
