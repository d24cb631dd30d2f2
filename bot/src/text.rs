//! Text: characters with styles. No character has a special meaning.

use encoding_rs::{Encoding, WINDOWS_1252};
use serde::{Deserialize, Serialize};

use crate::refusal::Refusal;

/// Maximum number of spans in a message. Further text has no style.
const SPANS_MAX: usize = 100;
/// Maximum size of one part of a long text as JSON, in bytes. It leaves room for the spans.
const PART_MAX: usize = 16_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Style {
    Bold,
    Italic,
    Underline,
    Strike,
    Code,
    Pre,
    Quote,
}

/// Start and length of a styled part, in UTF-16 units.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Span(pub(crate) usize, pub(crate) usize, pub(crate) Style);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Text {
    pub(crate) body: String,
    pub(crate) spans: Vec<Span>,
}

impl Text {
    pub(crate) fn plain(body: &str) -> Self {
        Self { body: body.to_owned(), spans: Vec::new() }
    }

    /// Takes the output of a program. Lines with columns get a font of fixed width.
    pub(crate) fn from_output(output: &str) -> Self {
        let body = clean(output);
        let lines: Vec<&str> = body.lines().collect();
        let is_table = lines.windows(2).any(|pair| have_common_gap(pair[0], pair[1]));
        let spans = is_table.then(|| Span(0, units(&body), Style::Pre)).into_iter().collect();
        Self { body, spans }
    }

    pub(crate) fn is_blank(&self) -> bool {
        self.body.trim().is_empty()
    }

    /// Removes white space at both ends, but none of a style at the beginning, such as an indent of code.
    pub(crate) fn trimmed(self) -> Self {
        let first_style = self.spans.iter().map(|span| span.0).min().unwrap_or(usize::MAX);
        let body = self.body.trim_end();
        let start = (body.len() - body.trim_start_matches([' ', '\n']).len()).min(first_style);
        Self { spans: self.spans_within(start, units(body)), body: body[start..].to_owned() }
    }

    /// Returns the styles of a part of the text, counted from its start.
    fn spans_within(&self, start: usize, end: usize) -> Vec<Span> {
        let cut = |&Span(from, length, style): &Span| {
            let (from, to) = (from.max(start), (from + length).min(end));
            (from < to).then(|| Span(from - start, to - from, style))
        };
        self.spans.iter().filter_map(cut).collect()
    }

    /// Splits the text into parts that fit into a message, if possible at the ends of lines.
    pub(crate) fn into_parts(self) -> Vec<Self> {
        let (mut parts, mut rest, mut start) = (Vec::new(), self.body.as_str(), 0);
        while !rest.is_empty() {
            let (part, after) = rest.split_at(part_length(rest));
            let body = part.strip_suffix('\n').unwrap_or(part);
            let spans = self.spans_within(start, start + units(body));
            parts.push(Self { body: body.to_owned(), spans });
            (rest, start) = (after, start + units(part));
        }
        parts.retain(|part| !part.is_blank());
        parts
    }
}

/// Place in a growing text.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Position {
    unit: usize,
    byte: usize,
}

/// Text that grows at its end.
#[derive(Debug, Default)]
pub(crate) struct Builder {
    text: Text,
    units: usize,
}

impl Builder {
    pub(crate) const fn end(&self) -> Position {
        Position { unit: self.units, byte: self.text.body.len() }
    }

    pub(crate) fn push(&mut self, character: char) {
        self.push_str(character.encode_utf8(&mut [0; 4]));
    }

    pub(crate) fn push_str(&mut self, text: &str) {
        self.text.body.push_str(text);
        self.units += units(text);
    }

    /// Adds a text with its styles as a new line, and returns its start.
    pub(crate) fn push_line(&mut self, line: &Text) -> Position {
        if self.units > 0 && !line.body.is_empty() {
            self.push('\n');
        }
        let start = self.end();
        self.push_str(&line.body);
        for Span(from, length, style) in &line.spans {
            self.add(Span(start.unit + from, *length, *style));
        }
        start
    }

    /// Gives a style to the text from `start` on.
    pub(crate) fn style(&mut self, start: Position, style: Style) {
        self.add(Span(start.unit, self.units - start.unit, style));
    }

    /// Writes an address behind its label, which begins at `start`. So no label hides its target.
    pub(crate) fn link(&mut self, start: Position, url: &str) {
        match &self.text.body[start.byte..] {
            label if label == url || url.is_empty() || url.starts_with("tg://") => {}
            "" => self.push_str(url),
            _ => self.push_str(&format!(" ({url})")),
        }
    }

    pub(crate) fn finish(self) -> Text {
        self.text
    }

    fn add(&mut self, span: Span) {
        if span.1 > 0 && self.text.spans.len() < SPANS_MAX {
            self.text.spans.push(span);
        }
    }
}

/// Returns the length of a text in UTF-16 units.
pub(crate) fn units(text: &str) -> usize {
    text.encode_utf16().count()
}

/// Decodes UTF-8, UTF-16 with a byte order mark, or else Windows-1252. Refuses other data.
pub(crate) fn decode(bytes: &[u8]) -> Result<String, Refusal> {
    let has_utf8 = bytes.utf8_chunks().any(|chunk| !chunk.valid().is_ascii());
    let text = match Encoding::for_bom(bytes) {
        None if has_utf8 => String::from_utf8_lossy(bytes),
        // `decode` follows the mark.
        _ => WINDOWS_1252.decode(bytes).0,
    };
    // Terminals use the other control characters.
    let foreign = text.matches(|c| matches!(c, '\0'..='\u{6}' | '\u{10}'..='\u{1a}')).count();
    if foreign > 3 && foreign > bytes.len() / 32 {
        return Err(Refusal::invalid(
            "the input is no text: convert it to UTF-8, or send it as a file",
        ));
    }
    Ok(text.into_owned())
}

/// Returns whether two lines have tabs, or two spaces at the same place, between their words.
fn have_common_gap(one: &str, other: &str) -> bool {
    let gaps = |line: &str| -> Vec<bool> {
        let characters: Vec<char> = line.trim_end().chars().collect();
        let indent = characters.iter().take_while(|it| **it == ' ').count();
        characters
            .windows(2)
            .enumerate()
            .map(|(at, pair)| at >= indent && pair == [' '; 2])
            .collect()
    };
    [one, other].iter().all(|line| line.trim().contains('\t'))
        || gaps(one).into_iter().zip(gaps(other)).any(|(first, second)| first && second)
}

/// Removes the colours of terminals, control characters, and empty lines at both ends.
pub(crate) fn clean(output: &str) -> String {
    let (mut text, mut characters) = (String::new(), output.chars().peekable());
    while let Some(character) = characters.next() {
        match character {
            '\u{1b}' if characters.next_if_eq(&'[').is_some() => {
                while characters.next_if(|next| matches!(next, ' '..='?')).is_some() {}
                characters.next_if(|next| matches!(next, '@'..='~'));
            }
            '\r' if characters.peek() != Some(&'\n') => text.push('\n'),
            '\n' | '\t' => text.push(character),
            _ if character.is_control() => {}
            _ => text.push(character),
        }
    }
    text.trim_end().trim_start_matches('\n').to_owned()
}

/// Returns the number of bytes at the beginning of a text that make one part.
fn part_length(text: &str) -> usize {
    let mut size = 0;
    let too_many = text.char_indices().find(|(_, character)| {
        size += match character {
            '\n' | '\t' | '"' | '\\' => 2,
            '\0'..' ' => 6,
            _ => character.len_utf8(),
        };
        size > PART_MAX
    });
    too_many.map_or(text.len(), |(end, _)| text[..end].rfind('\n').map_or(end, |line| line + 1))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn oddly_saved_output_is_readable() {
        let utf16: Vec<u8> =
            "\u{feff}größe\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        let coloured = "\n\u{1b}[1;31mgröße\u{1b}[0m\0\n\n";
        for bytes in [&utf16, &b"gr\xf6\xdfe"[..], "\u{feff}größe".as_bytes(), coloured.as_bytes()]
        {
            assert_eq!(
                Text::from_output(&decode(bytes).unwrap()),
                Text::plain("größe"),
                "{bytes:?}"
            );
        }
        assert_eq!(decode(&"größe ä".as_bytes()[..9]).unwrap(), "größe \u{fffd}");
        assert!(decode(&utf16[2..]).is_err() && decode(&Vec::from_iter(0..=255)).is_err());
    }

    #[test]
    fn trimming_keeps_the_styles_in_place() {
        let text = |body: &str, span| Text { spans: vec![span], ..Text::plain(body) };
        let (bold, code) = (Style::Bold, Style::Pre);
        assert_eq!(text("\n a b \n", Span(4, 3, bold)).trimmed(), text("a b", Span(2, 1, bold)));
        assert_eq!(text("\n  a", Span(1, 3, code)).trimmed(), text("  a", Span(0, 3, code)));
    }

    #[test]
    fn only_lines_with_columns_get_a_fixed_width() {
        let table = Text::from_output("Size  Used\n 10G    4G\n");
        assert_eq!(table.spans, [Span(0, 21, Style::Pre)]);
        assert_eq!(
            Text::from_output("Done.  Really.\nAnd here.  Too.\n  *all*\n  of it").spans,
            []
        );
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]

        #[test]
        fn parts_fit_and_keep_all_characters(line in "[a\"😀\u{1}]{1,9}\n?", count in 1..9_000_usize) {
            let body = line.repeat(count);
            let whole = Text { spans: vec![Span(0, units(&body), Style::Pre)], body: body.clone() };
            let parts = whole.into_parts();
            for part in &parts {
                prop_assert!(serde_json::to_string(&part.body).unwrap().len() <= PART_MAX + 2);
                prop_assert_eq!(&part.spans, &[Span(0, units(&part.body), Style::Pre)]);
            }
            let bodies: Vec<&str> = parts.iter().map(|part| part.body.as_str()).collect();
            prop_assert_eq!(bodies.join(if line.ends_with('\n') { "\n" } else { "" }), body.trim_end());
        }
    }
}
