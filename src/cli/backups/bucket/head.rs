//! Head: the object that names the parts of one backup. A backup exists as soon as it is written.
//!
//! ```text
//! rookery backup 1
//! <fingerprint of the key>
//! <`Head` as JSON, encrypted>
//! ```

use std::collections::BTreeMap;

use rookery::cipher::Cipher;
use serde::{Deserialize, Serialize};

/// First line, without its version.
const TITLE: &str = "rookery backup ";

/// Parts of one backup.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Head {
    /// Random name of the folder with the parts.
    pub(super) run: String,
    /// Size of each part in bytes, by its name.
    pub(super) parts: BTreeMap<String, u64>,
}

/// Reason why a head cannot be read.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Unreadable {
    Damaged,
    OtherKey,
    Newer,
}

fn label(cipher: &Cipher) -> String {
    format!("{TITLE}1\n{}\n", cipher.pseudonym(b"fingerprint"))
}

impl Head {
    pub(super) fn seal(&self, cipher: &Cipher, name: &str) -> Vec<u8> {
        let text = serde_json::to_vec(self).expect("a head has only texts and numbers");
        [label(cipher).into_bytes(), cipher.seal(name, &text)].concat()
    }

    pub(super) fn open(cipher: &Cipher, name: &str, bytes: &[u8]) -> Result<Self, Unreadable> {
        let own = label(cipher);
        let (found, sealed) = bytes.split_at_checked(own.len()).ok_or(Unreadable::Damaged)?;
        match (cipher.open(name, sealed), found == own.as_bytes()) {
            (Some(text), true) => serde_json::from_slice(&text).map_err(|_| Unreadable::Newer),
            (None, false) => match found.strip_prefix(TITLE.as_bytes()) {
                Some([b'1', b'\n', ..]) => Err(Unreadable::OtherKey),
                Some([b'2'..=b'9', ..]) => Err(Unreadable::Newer),
                _ => Err(Unreadable::Damaged),
            },
            _ => Err(Unreadable::Damaged),
        }
    }

    /// Returns the name of a part without the number of its piece.
    pub(super) fn base(&self, cipher: &Cipher, part: &str) -> String {
        format!(
            "parts/{}/{}",
            self.run,
            cipher.pseudonym(format!("{} {part}", self.run).as_bytes())
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flipped_bit_is_never_taken_for_another_key() {
        let (cipher, head) =
            (Cipher::new(b"k", ""), Head { run: "r".into(), parts: [("a".into(), 1)].into() });
        let sealed = head.seal(&cipher, "n");
        assert_eq!(Head::open(&cipher, "n", &sealed), Ok(head));
        assert_eq!(Head::open(&Cipher::new(b"other", ""), "n", &sealed), Err(Unreadable::OtherKey));
        assert_eq!(Head::open(&cipher, "renamed", &sealed), Err(Unreadable::Damaged));
        for bit in 0..sealed.len() * 8 {
            let mut changed = sealed.clone();
            changed[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(Head::open(&cipher, "n", &changed), Err(Unreadable::Damaged), "{bit}");
        }
    }
}
