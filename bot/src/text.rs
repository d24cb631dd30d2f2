//! Text: characters with styles. No character has a special meaning.
//!
//! A text is stored as its program knows it. [`Text::for_people`] gives the form that clients show.

use std::ops::Range;

use encoding_rs::{Encoding, WINDOWS_1252};
use serde::{Deserialize, Serialize};

use crate::refusal::Refusal;

/// Maximum number of spans in a message, and of details. Further text has no style.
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

/// Property of a part of a text that Telegram has, and clients lack.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Feature {
    /// Address for which the part is the label. The label can be empty.
    Link(String),
    Spoiler,
    /// Language of a block of code.
    Language(String),
    /// Folding of a quotation.
    Expandable,
    /// Line break at the end of a block of code. Clients would show an empty line.
    BlockEnd,
}

/// Start and length of a part with a feature, in UTF-16 units.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Detail(pub(crate) usize, pub(crate) usize, pub(crate) Feature);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Text {
    pub(crate) body: String,
    pub(crate) spans: Vec<Span>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) details: Vec<Detail>,
}

/// Change of a text for people, in UTF-16 units.
struct Replacement {
    /// Start of the detail that causes it.
    cause: usize,
    range: Range<usize>,
    text: String,
}

impl Text {
    pub(crate) fn plain(body: &str) -> Self {
        Self { body: body.to_owned(), ..Self::default() }
    }

    /// Takes the output of a program. Lines with columns get a font of fixed width.
    pub(crate) fn from_output(output: &str) -> Self {
        let body = clean(output);
        let lines: Vec<&str> = body.lines().collect();
        let is_table = lines.windows(2).any(|pair| have_common_gap(pair[0], pair[1]));
        let spans = is_table.then(|| Span(0, units(&body), Style::Pre)).into_iter().collect();
        Self { body, spans, details: Vec::new() }
    }

    pub(crate) fn is_blank(&self) -> bool {
        self.body.trim().is_empty()
    }

    /// Removes white space at both ends, but none of a style at the beginning, such as an indent of code.
    pub(crate) fn trimmed(self) -> Self {
        let labels = self.details.iter().filter(|it| it.1 > 0).map(|it| it.0);
        let first = self.spans.iter().map(|span| span.0).chain(labels).min().unwrap_or(usize::MAX);
        let body = self.body.trim_end();
        let start = (body.len() - body.trim_start_matches([' ', '\r', '\n']).len()).min(first);
        let end = units(body);
        let cut = |Detail(from, length, feature): &Detail| {
            let (from, to) = ((*from).clamp(start, end), (from + length).clamp(start, end));
            // People see the address of a link without a label, too.
            let is_kept = from < to || matches!(feature, Feature::Link(_));
            is_kept.then(|| Detail(from - start, to - from, feature.clone()))
        };
        let details = self.details.iter().filter_map(cut).collect();
        Self { spans: self.spans_within(start, end), body: body[start..].to_owned(), details }
    }

    /// Returns the text without details. Each address follows its label, so no label hides its target.
    pub(crate) fn for_people(&self) -> Self {
        let all: Vec<u16> = self.body.encode_utf16().collect();
        let mut changes: Vec<Replacement> =
            self.details.iter().filter_map(|it| it.replacement(&all)).collect();
        changes.sort_by_key(|it| (it.range.start, it.range.end));
        let (mut body, mut done) = (String::new(), 0);
        for Replacement { range, text, .. } in &changes {
            body += &String::from_utf16_lossy(&all[done..range.start]);
            body += text;
            done = range.end;
        }
        body += &String::from_utf16_lossy(&all[done..]);
        let spans = self.spans.iter().filter_map(|span| span.after(&changes)).collect();
        Self { body, spans, details: Vec::new() }
    }

    /// Returns the styles of a part of the text, counted from its start.
    fn spans_within(&self, start: usize, end: usize) -> Vec<Span> {
        let cut = |&Span(from, length, style): &Span| {
            let (from, to) = (from.max(start), (from + length).min(end));
            (from < to).then(|| Span(from - start, to - from, style))
        };
        self.spans.iter().filter_map(cut).collect()
    }

    /// Splits a text without details into parts that fit into a message, if possible at the ends of lines.
    pub(crate) fn into_parts(self) -> Vec<Self> {
        let (mut parts, mut rest, mut start) = (Vec::new(), self.body.as_str(), 0);
        while !rest.is_empty() {
            let (part, after) = rest.split_at(part_length(rest));
            let body = part.strip_suffix('\n').unwrap_or(part);
            let spans = self.spans_within(start, start + units(body));
            parts.push(Self { spans, ..Self::plain(body) });
            (rest, start) = (after, start + units(part));
        }
        parts.retain(|part| !part.is_blank());
        parts
    }
}

impl Span {
    /// Returns the place of this span in the changed text.
    fn after(self, changes: &[Replacement]) -> Option<Self> {
        let Self(start, length, style) = self;
        let end = start + length;
        let moved = |place: usize, passes: &dyn Fn(&Replacement) -> bool| {
            let passed = changes.iter().filter(|it| passes(it));
            passed.fold(place, |place, it| place + units(&it.text) - it.range.len())
        };
        // The style of a label does not extend to its address.
        let covers = |it: &Replacement| start < it.cause || style == Style::Quote;
        let from = moved(start, &|it| it.range.end <= start);
        let to = moved(end, &|it| it.range.start < end || it.range.end == end && covers(it));
        (from < to).then(|| Self(from, to - from, style))
    }
}

impl Detail {
    fn replacement(&self, all: &[u16]) -> Option<Replacement> {
        let (cause, end) = (self.0, self.0 + self.1);
        let is_gap = |unit: &u16| [b' ', b'\n'].map(u16::from).contains(unit);
        let (range, text) = match &self.2 {
            Feature::Link(url) if cause == end && !all[..end].last().is_none_or(is_gap) => {
                let address = address_behind("", url);
                (end..end, if address.is_empty() { address } else { format!(" {address}") })
            }
            Feature::Link(url) => {
                (end..end, address_behind(&String::from_utf16_lossy(&all[cause..end]), url))
            }
            Feature::BlockEnd => (cause..end, String::new()),
            _ => return None,
        };
        Some(Replacement { cause, range, text })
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

    /// Gives a feature to the text from `start` on.
    pub(crate) fn detail(&mut self, start: Position, feature: Feature) {
        let length = self.units - start.unit;
        match feature {
            Feature::Link(url) if url.is_empty() => {}
            _ if self.text.details.len() < SPANS_MAX => {
                self.text.details.push(Detail(start.unit, length, feature));
            }
            Feature::Link(url) => self.link(start, &url),
            _ => {}
        }
    }

    /// Writes an address behind its label, which begins at `start`.
    pub(crate) fn link(&mut self, start: Position, url: &str) {
        let address = address_behind(&self.text.body[start.byte..], url);
        self.push_str(&address);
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

/// Returns the text that shows people the address of a label.
fn address_behind(label: &str, url: &str) -> String {
    match label {
        _ if label == url || url.is_empty() || url.starts_with("tg://") => String::new(),
        "" => url.to_owned(),
        _ => format!(" ({url})"),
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
            let whole = Text { spans: vec![Span(0, units(&body), Style::Pre)], ..Text::plain(&body) };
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
