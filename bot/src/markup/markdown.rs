//! Markdown: Telegram's two dialects. The first one has no nested styles and few reserved characters.

use super::mistake;
use crate::refusal::Refusal;
use crate::text::{Builder, Feature, Position, Style, Text};

/// Characters of the second dialect that need a backslash.
const RESERVED: &str = "_*[]()~`>#+-=|{}.!";
/// Marks of the second dialect that stand at both ends of a part. A spoiler has no style.
const PAIRS: [(&str, Option<Style>); 5] = [
    ("__", Some(Style::Underline)),
    ("_", Some(Style::Italic)),
    ("*", Some(Style::Bold)),
    ("~", Some(Style::Strike)),
    ("||", None),
];

/// Source with the place of the parser, and the text so far.
struct Parser<'a> {
    source: &'a str,
    rest: &'a str,
    text: Builder,
    /// Unclosed marks, each with its start in the text and its offset in the source.
    open: Vec<(&'static str, Position, usize)>,
    /// Start of the running quotation.
    quote: Option<Position>,
}

pub(crate) fn markdown(source: &str) -> Result<Text, Refusal> {
    let mut parser = Parser::new(source);
    while let Some(next) = parser.rest.chars().next() {
        let (start, offset) = (parser.text.end(), parser.offset());
        parser.rest = &parser.rest[next.len_utf8()..];
        match next {
            '\\' if parser.rest.starts_with(['_', '*', '`', '[']) => parser.copy_next(),
            '`' => parser.code(offset, |parser, end| parser.raw_until(end))?,
            '*' | '_' | '[' => {
                let end = if next == '[' { "]" } else { &source[offset..=offset] };
                let inner = parser.raw_until(end).ok_or_else(|| unclosed(offset))?;
                parser.text.push_str(&inner);
                match next {
                    '*' => parser.text.style(start, Style::Bold),
                    '_' => parser.text.style(start, Style::Italic),
                    _ => parser.address(start, |parser| parser.raw_until(")"))?,
                }
            }
            _ => parser.text.push(next),
        }
    }
    Ok(parser.text.finish())
}

pub(crate) fn markdown_v2(source: &str) -> Result<Text, Refusal> {
    let mut parser = Parser::new(source);
    while !parser.rest.is_empty() {
        if !parser.quotation() {
            parser.step()?;
        }
    }
    parser.end_quote();
    parser.open.pop().map_or(Ok(parser.text.finish()), |(.., offset)| Err(unclosed(offset)))
}

impl<'a> Parser<'a> {
    fn new(source: &'a str) -> Self {
        Self { source, rest: source, text: Builder::default(), open: Vec::new(), quote: None }
    }

    /// Reads one mark or character of the second dialect.
    fn step(&mut self) -> Result<(), Refusal> {
        let (here, offset) = (self.text.end(), self.offset());
        if let Some((mark, style)) = PAIRS.into_iter().find(|(mark, _)| self.take(mark)) {
            match (self.open.pop_if(|(open, ..)| *open == mark), style) {
                (Some((_, start, _)), Some(style)) => self.text.style(start, style),
                (Some((_, start, _)), None) => self.text.detail(start, Feature::Spoiler),
                (None, _) => self.open.push((mark, here, offset)),
            }
        } else if self.take("[") || self.take("![") {
            self.open.push(("[", here, offset));
        } else if let Some(&("[", start, _)) = self.open.last()
            && self.take("]")
        {
            self.open.pop();
            self.address(start, |parser| parser.escaped_until(")"))?;
        } else if self.take("`") {
            self.code(offset, Self::escaped_until)?;
        } else if let Some(next) = self.rest.chars().next().filter(|it| RESERVED.contains(*it)) {
            return Err(mistake(&format!("reserved character '{next}' without a '\\'"), offset));
        } else if !self.take("\r") {
            self.skip_backslash();
            self.copy_next();
        }
        Ok(())
    }

    /// Reads the marks at both ends of a quoted line. Returns whether there was one.
    fn quotation(&mut self) -> bool {
        let begins_line =
            self.source[..self.offset()].chars().next_back().is_none_or(|c| c == '\n');
        if begins_line && (self.take(">") || self.take("**>")) {
            self.quote.get_or_insert(self.text.end());
            return true;
        }
        if self.rest.starts_with('\n') && !self.rest.starts_with("\n>") {
            self.end_quote();
        }
        // Telegram folds a quotation with this ending.
        let is_fold = self.rest == "||" || self.rest.starts_with("||\n");
        let is_spoiler = matches!(self.open.last(), Some(("||", ..)));
        let Some(start) = self.quote.filter(|_| is_fold && !is_spoiler) else { return false };
        self.text.detail(start, Feature::Expandable);
        self.take("||")
    }

    fn end_quote(&mut self) {
        if let Some(start) = self.quote.take() {
            self.text.style(start, Style::Quote);
        }
    }

    /// Reads code or a block of code, behind its first backtick.
    fn code(
        &mut self,
        offset: usize,
        read_until: fn(&mut Self, &str) -> Option<String>,
    ) -> Result<(), Refusal> {
        let (end, style) = if self.take("``") { ("```", Style::Pre) } else { ("`", Style::Code) };
        let inner = read_until(self, end).ok_or_else(|| unclosed(offset))?;
        let is_block = |(language, code): &(&str, &str)| {
            style == Style::Pre && !language.trim_end().contains(' ') && !code.is_empty()
        };
        let start = self.text.end();
        match inner.split_once('\n').filter(is_block) {
            Some((language, code)) => self.block(language.trim_end(), code),
            None => self.text.push_str(&inner),
        }
        self.text.style(start, style);
        Ok(())
    }

    /// Adds the lines of a block of code.
    fn block(&mut self, language: &str, code: &str) {
        let (start, lines) = (self.text.end(), code.strip_suffix('\n'));
        self.text.push_str(lines.unwrap_or(code));
        if lines.is_some() {
            let end = self.text.end();
            self.text.push('\n');
            self.text.detail(end, Feature::BlockEnd);
        }
        if !language.is_empty() {
            self.text.detail(start, Feature::Language(language.to_owned()));
        }
    }

    /// Reads the address behind a label, if there is one.
    fn address(
        &mut self,
        label: Position,
        read: fn(&mut Self) -> Option<String>,
    ) -> Result<(), Refusal> {
        let offset = self.offset();
        if self.take("(") {
            let url = read(self).ok_or_else(|| mistake("no end of the address", offset))?;
            self.text.detail(label, Feature::Link(url));
        }
        Ok(())
    }

    fn raw_until(&mut self, end: &str) -> Option<String> {
        let inner;
        (inner, self.rest) = self.rest.split_once(end)?;
        Some(inner.to_owned())
    }

    fn escaped_until(&mut self, end: &str) -> Option<String> {
        let mut inner = String::new();
        while !self.take(end) {
            self.skip_backslash();
            inner.push(self.next()?);
        }
        Some(inner)
    }

    /// Skips a backslash before an ASCII character.
    fn skip_backslash(&mut self) {
        if matches!(self.rest.as_bytes(), [b'\\', 1..=126, ..]) {
            self.next();
        }
    }

    fn copy_next(&mut self) {
        if let Some(next) = self.next() {
            self.text.push(next);
        }
    }

    fn next(&mut self) -> Option<char> {
        let next = self.rest.chars().next()?;
        self.rest = &self.rest[next.len_utf8()..];
        Some(next)
    }

    fn take(&mut self, mark: &str) -> bool {
        self.rest.strip_prefix(mark).map(|rest| self.rest = rest).is_some()
    }

    const fn offset(&self) -> usize {
        self.source.len() - self.rest.len()
    }
}

fn unclosed(offset: usize) -> Refusal {
    mistake("can't find end of the entity starting", offset)
}
