//! JSON sanitizer: changes the parts of a JSON text that `serde_json` writes, but cannot read back.
//!
//! The file of keys contains JSON of other users, and must parse as a whole. The sanitizer works on
//! text, so it covers every field, and also repairs a file that does not parse.

/// Keys, with their quotes, that make a `Value` take its object for something else. Any crate of a
/// program can enable the features of `serde_json` that reserve them.
const RESERVED_KEYS: [&[u8]; 2] =
    [br#""$serde_json::private::RawValue""#, br#""$serde_json::private::Number""#];
/// Maximum nesting. The parser refuses 128 levels, and valid data has fewer than 32.
const DEPTH_MAX: usize = 64;

/// Replaces the `$` of reserved keys by `_`, and too deeply nested values by `null`.
///
/// Finds keys only as `serde_json` and browsers write them: without needless escapes or spaces.
pub(crate) fn sanitize(json: &[u8]) -> Vec<u8> {
    let mut output = Vec::with_capacity(json.len());
    let (mut rest, mut depth) = (json, 0_usize);
    while let Some(&first) = rest.first() {
        let token;
        (token, rest) = rest.split_at(if first == b'"' { string_length(rest) } else { 1 });
        let opens = matches!(first, b'[' | b'{');
        depth += usize::from(opens);
        if depth > DEPTH_MAX {
            if opens && depth == DEPTH_MAX + 1 {
                output.extend_from_slice(b"null");
            }
        } else if rest.first() == Some(&b':') && RESERVED_KEYS.contains(&token) {
            output.extend(token.iter().map(|&byte| if byte == b'$' { b'_' } else { byte }));
        } else {
            output.extend_from_slice(token);
        }
        depth = depth.saturating_sub(usize::from(matches!(first, b']' | b'}')));
    }
    output
}

/// Returns the length of the string at the start of `json`, with its quotes.
fn string_length(json: &[u8]) -> usize {
    let mut index = 1;
    while index < json.len() {
        match json[index] {
            b'"' => return index + 1,
            b'\\' => index += 2,
            _ => index += 1,
        }
    }
    json.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sanitized(json: &str) -> String {
        String::from_utf8(sanitize(json.as_bytes())).unwrap()
    }

    fn nested(levels: usize, core: &str) -> String {
        format!("{}{core}{}", "[".repeat(levels), "]".repeat(levels))
    }

    #[test]
    fn readable_json_and_damaged_text_stay_unchanged() {
        let name = "$serde_json::private::RawValue";
        let texts = format!(r#"{{"a":"{name}","\"{name}":"\\","b":"{{\"{name}\":1}}"}}"#);
        let brackets = format!(r#"["\"{}"]"#, "[".repeat(200));
        for json in [&texts, &brackets, &nested(DEPTH_MAX, "1"), "]]", r#"["a\"#] {
            assert_eq!(sanitized(json), json);
        }
    }

    #[test]
    fn only_reserved_keys_and_deep_values_change() {
        let json =
            r#"{"a":"\\","$serde_json::private::RawValue":{"$serde_json::private::Number":1}}"#;
        assert_eq!(sanitized(json), json.replace('$', "_"));
        let deep = nested(DEPTH_MAX, &format!(r#"1,{{"]":{}}},2"#, nested(200, "3")));
        assert_eq!(sanitized(&deep), nested(DEPTH_MAX, "1,null,2"));
    }
}
