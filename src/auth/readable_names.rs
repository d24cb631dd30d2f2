//! Readable names: user names from claims such as `preferred_username`, `email` and `name`.

use actors::ids::UserId;
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;

use super::issuer_names::is_derived;

/// Maximum length of a name without its number.
const LENGTH_MAX: usize = 40;
/// Highest number after a name that is taken. Each attempt is a question to a shard.
const NUMBER_MAX: u32 = 50;

/// Returns the names that the values of claims yield, without duplicates.
pub(super) fn of_claims<'a>(values: impl Iterator<Item = &'a str>) -> Vec<UserId> {
    let mut names = Vec::new();
    for name in values.filter_map(readable) {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    names
}

/// Returns the names, and then the first one with numbers: `eve`, `eve.miller`, `eve2`, `eve3`.
pub(super) fn with_numbers(names: &[UserId]) -> Vec<UserId> {
    let Some(first) = names.first() else { return Vec::new() };
    let numbered = (2..=NUMBER_MAX).filter_map(|n| UserId::parse(&format!("{first}{n}")).ok());
    names.iter().cloned().chain(numbered.filter(|name| !is_derived(name))).collect()
}

/// Converts a name or a mail address: `Mia Bergström` becomes `mia.bergstrom`. Returns `None` for
/// a text with letters of other scripts, because its remainder would mislead.
fn readable(text: &str) -> Option<UserId> {
    let local = text.trim().trim_start_matches('@').split('@').next()?;
    let mut name = String::new();
    for c in local.nfkd().filter(|c| !is_combining_mark(*c)).flat_map(char::to_lowercase) {
        match c {
            'a'..='z' | '0'..='9' => name.push(c),
            '\'' | '’' => {}
            c if c.is_alphanumeric() => name.push_str(latin(c)?),
            _ if !name.ends_with(|last: char| last.is_ascii_alphanumeric()) => {}
            '-' | '_' => name.push(c),
            _ => name.push('.'),
        }
    }
    name.truncate(LENGTH_MAX);
    UserId::parse(name.trim_end_matches(['.', '-', '_'])).ok().filter(|name| !is_derived(name))
}

/// Spells a Latin letter that Unicode does not divide into a letter and its mark.
const fn latin(letter: char) -> Option<&'static str> {
    Some(match letter {
        'ß' => "ss",
        'æ' => "ae",
        'œ' => "oe",
        'þ' => "th",
        'ð' | 'đ' => "d",
        'ı' => "i",
        'ł' => "l",
        'ø' => "o",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_addresses_become_user_names() {
        for (text, name) in [
            (" Mia  Bergström ", "mia.bergstrom"),
            ("Eve.Miller@example.org", "eve.miller"),
            ("@jean-luc_p", "jean-luc_p"),
            ("O'Neil, Łucja (Sales)", "oneil.lucja.sales"),
            ("İpek Weiß", "ipek.weiss"),
        ] {
            assert_eq!(readable(text).unwrap().as_str(), name);
        }
        assert_eq!(readable(&"x".repeat(300)).unwrap().as_str().len(), LENGTH_MAX);
    }

    #[test]
    fn empty_foreign_and_reserved_texts_yield_no_name() {
        for text in ["", "..", "@", "王伟 2", "Иван", "ann-abcdefghijklmnop"] {
            assert_eq!(readable(text), None, "{text}");
        }
    }
}
