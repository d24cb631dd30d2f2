//! Lookalikes: characters from web pages and word processors that look like TOML, but are none.

use std::ops::Range;

use toml::de::DeTable;

/// Returns message and location of such a character, if it causes the syntax error at `offset`.
pub(super) fn cause(text: &str, offset: usize) -> Option<(String, Range<usize>)> {
    let start = text.get(..offset)?.rfind('\n').map_or(0, |at| at + 1);
    let line = text[start..].lines().next()?;
    let mut found = line.char_indices().filter_map(|(at, c)| Some((start + at, c, lookalike(c)?)));
    let (at, character, (name, meant)) = found.next()?;
    // In a comment or between quotes, these characters are permitted.
    let plain = |c: char| lookalike(c).map_or_else(|| c.to_string(), |(_, meant)| meant.to_owned());
    let mended: String = line.chars().map(plain).collect();
    let whole = [&text[..start], &mended, &text[start + line.len()..]].concat();
    let next_error = DeTable::parse(&whole).err().and_then(|error| error.span());
    if next_error.is_some_and(|span| (start..=start + mended.len()).contains(&span.start)) {
        return None;
    }
    let remedy = match meant {
        "" => "delete it".to_owned(),
        " " => "type a plain space instead".to_owned(),
        _ => format!("type {meant} instead"),
    };
    let what = format!("this line has {name} (U+{:04X}); {remedy}", u32::from(character));
    Some((what, at..at + character.len_utf8()))
}

/// Returns the name of a character, and the text that was meant.
fn lookalike(character: char) -> Option<(&'static str, &'static str)> {
    Some(match character {
        '\u{a0}' | '\u{2007}' | '\u{202f}' => ("a no-break space", " "),
        '\u{ad}'
        | '\u{200b}'..='\u{200f}'
        | '\u{202a}'..='\u{202e}'
        | '\u{2060}'..='\u{2069}'
        | '\u{feff}' => ("an invisible character", ""),
        '\u{2018}'..='\u{201f}' | '«' | '»' | '＂' => ("a typographic quote", "\""),
        '＝' => ("a full-width equals sign", "="),
        '，' => ("a full-width comma", ","),
        _ if character.is_whitespace() && !character.is_ascii() => ("an unusual space", " "),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use crate::config::Config;

    #[test]
    fn a_character_that_causes_a_syntax_error_is_named() {
        let error = |line| Config::parse("my.toml", &format!("[cluster]\n{line}\n")).unwrap_err();
        for (line, named) in [
            ("name\u{a0}= \"a\"", "a no-break space (U+00A0); type a plain space"),
            ("name =\u{3000}\"a\"", "an unusual space (U+3000)"),
            ("\u{200b}name = \"a\"", "an invisible character (U+200B); delete it"),
            ("name = “a”", "a typographic quote (U+201C); type \" instead"),
        ] {
            let error = error(line).to_string();
            assert!(error.starts_with("my.toml:2:") && error.contains(named), "{error}");
        }
        assert!(!error("name = a # the\u{a0}name").to_string().contains("U+"));
    }
}
