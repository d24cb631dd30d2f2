//! Search words: comparison of names without regard to case, accents, and the script of
//! digits and kana.
//!
//! Folded text is never stored, so these rules can change without a new level.
//! `web/chat/people/search-words.js` has the same rules for the contacts of a user.

use serde::{Deserialize, Serialize};
use unicode_normalization::UnicodeNormalization as _;

use crate::ids::BadName;
use crate::message::people::is_visible;

/// Maximum length of a search in characters: enough for each name and each mail address.
const CHARACTERS_MAX: usize = 256;
/// Number of words that count. Each costs a pass over the names, so only the longest ones count.
const WORDS_MAX: usize = 8;

/// Folded words of a search, the longest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Words(Vec<String>);

impl Words {
    /// Splits a text at white space and commas. An `@` before a word is ignored.
    pub fn parse(text: &str) -> Result<Self, BadName> {
        if text.chars().count() > CHARACTERS_MAX {
            return Err(BadName { what: "search", shape: "at most 256 characters long" });
        }
        let mut folded = String::new();
        fold(text, &mut folded);
        let words = folded.split([' ', ',', '、', '،']).map(|word| word.trim_start_matches('@'));
        let mut words: Vec<String> = words.filter(|it| !it.is_empty()).map(Into::into).collect();
        words.sort_by_key(|word| std::cmp::Reverse(word.len()));
        words.truncate(WORDS_MAX);
        Ok(Self(words))
    }

    /// Returns whether the search has no words.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether a text contains each word.
    #[must_use]
    pub fn matches(&self, text: &str) -> bool {
        let mut folded = String::new();
        fold(text, &mut folded);
        self.are_in(&folded)
    }

    /// Returns whether a folded text contains each word.
    pub(super) fn are_in(&self, folded: &str) -> bool {
        self.0.iter().all(|word| folded.contains(word.as_str()))
    }
}

/// Appends a text in lower case, without accents, apostrophes and invisible characters. All white
/// space becomes the space character, so the result has no line break.
pub(super) fn fold(text: &str, folded: &mut String) {
    if text.is_ascii() {
        return text.chars().for_each(|letter| push(letter.to_ascii_lowercase(), folded));
    }
    let mut letters = String::new();
    text.nfkd().flat_map(char::to_lowercase).for_each(|letter| push(letter, &mut letters));
    // Without composition, き would be a part of ぎ.
    folded.extend(letters.nfc());
}

fn push(letter: char, folded: &mut String) {
    match letter {
        'a'..='z' | '0'..='9' => folded.push(letter),
        // Letters that Unicode does not decompose.
        'ß' => folded.push_str("ss"),
        'æ' => folded.push_str("ae"),
        'œ' => folded.push_str("oe"),
        'þ' => folded.push_str("th"),
        'đ' | 'ð' => folded.push('d'),
        'ħ' => folded.push('h'),
        'ı' => folded.push('i'),
        'ł' => folded.push('l'),
        'ø' => folded.push('o'),
        'ς' => folded.push('σ'),
        // Arabic letters that people write for each other.
        '\u{671}' => folded.push('\u{627}'),
        '\u{649}' | '\u{6cc}' => folded.push('\u{64a}'),
        '\u{629}' => folded.push('\u{647}'),
        '\u{6a9}' => folded.push('\u{643}'),
        // Arabic, Persian and Hindi digits, and katakana.
        '\u{660}'..='\u{669}' => folded.extend(counterpart(letter, '\u{660}', '0')),
        '\u{6f0}'..='\u{6f9}' => folded.extend(counterpart(letter, '\u{6f0}', '0')),
        '\u{966}'..='\u{96f}' => folded.extend(counterpart(letter, '\u{966}', '0')),
        'ァ'..='ヶ' => folded.extend(counterpart(letter, 'ァ', 'ぁ')),
        // Arabic tatweel and superscript alef, and the Hindi nukta.
        '\u{640}' | '\u{670}' | '\u{93c}' => {}
        '\'' | '‘' | '’' | 'ʻ' | 'ʼ' => {}
        // Accents, and the optional vowel marks of Hebrew and Arabic. Other marks are parts
        // of their letters.
        '\u{300}'..='\u{36f}' | '\u{591}'..='\u{5c7}' | '\u{64b}'..='\u{65f}' => {}
        _ if letter.is_whitespace() => folded.push(' '),
        _ if is_visible(letter.encode_utf8(&mut [0; 4])) => folded.push(letter),
        _ => {}
    }
}

/// Maps a character of the range that begins with `from` to the range that begins with `to`.
fn counterpart(letter: char, from: char, to: char) -> Option<char> {
    char::from_u32(u32::from(letter) - u32::from(from) + u32::from(to))
}
