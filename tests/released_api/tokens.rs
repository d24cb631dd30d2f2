//! Tokens of Rust source. Brackets with their content are one token.

/// Returns the tokens of a text, without comments.
pub(crate) fn tokens(mut text: &str) -> Vec<&str> {
    let mut all = Vec::new();
    while !text.is_empty() {
        let (token, rest) = text.split_at(length(text));
        if !token.starts_with("//") && !token.starts_with("/*") && !token.trim().is_empty() {
            all.push(token);
        }
        text = rest;
    }
    all
}

/// Returns the tokens between the brackets of a token.
pub(crate) fn inside(brackets: &str) -> Vec<&str> {
    tokens(&brackets[1..brackets.len() - 1])
}

/// Splits tokens at each separator outside of angle brackets.
pub(crate) fn split<'a, 'b>(tokens: &'a [&'b str], separator: &str) -> Vec<&'a [&'b str]> {
    let mut depth = 0;
    let parts = tokens.split(|token| {
        depth += i32::from(*token == "<") - i32::from(*token == ">");
        depth == 0 && *token == separator
    });
    parts.filter(|part| !part.is_empty()).collect()
}

/// Returns the leading attributes without spaces, and the tokens after them.
pub(crate) fn attributes<'a, 'b>(mut tokens: &'a [&'b str]) -> (Vec<String>, &'a [&'b str]) {
    let mut found = Vec::new();
    while let ["#", "!", attribute, rest @ ..] | ["#", attribute, rest @ ..] = tokens {
        found.push(inside(attribute).concat().split_whitespace().collect());
        tokens = rest;
    }
    (found, tokens)
}

pub(crate) fn is_word(token: &str) -> bool {
    token.starts_with(is_letter)
}

fn is_letter(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

/// Returns the length of the first token, comment or space.
fn length(text: &str) -> usize {
    let through = |from: usize, end: &str| from + text[from..].find(end).unwrap() + end.len();
    let word =
        |from: usize| text[from..].find(|it| !is_letter(it)).map_or(text.len(), |n| from + n);
    match text.as_bytes() {
        [b'/', b'/', ..] => through(2, "\n"),
        [b'/', b'*', ..] => through(2, "*/"),
        [b'r', b'"', ..] | [b'b', b'r', b'"', ..] => through(through(0, "\""), "\""),
        [b'r', b'#', b'"' | b'#', ..] | [b'b', b'r', b'#', ..] => {
            let start = through(0, "\"");
            through(start, &format!("\"{}", "#".repeat(text[..start].matches('#').count())))
        }
        [b'"', ..] => up_to(text, b"\"", |rest| 1 + usize::from(text.as_bytes()[rest] == b'\\')),
        [b'(' | b'[' | b'{', ..] => up_to(text, b")]}", |rest| length(&text[rest..])),
        [b'\'', b'\\', ..] => through(3, "'"),
        [b'\'', ..] if text.chars().nth(2) == Some('\'') => through(1, "'"),
        [b'\'', ..] => word(1),
        [b':', b':', ..] | [b'-' | b'=', b'>', ..] => 2,
        _ if is_word(text) => word(0),
        _ => text.chars().next().unwrap().len_utf8(),
    }
}

/// Steps from the second byte to one of the `ends`, and returns the position after it.
fn up_to(text: &str, ends: &[u8], step: impl Fn(usize) -> usize) -> usize {
    let mut at = 1;
    while !ends.contains(&text.as_bytes()[at]) {
        at += step(at);
    }
    at + 1
}
