//! Tests of the stored format, with the test vector that the JavaScript client reads, too.

use std::fs;
use std::path::Path;

use aws_lc_rs::digest::{SHA256, digest};
use data_encoding::{BASE64, BASE64URL_NOPAD, HEXLOWER};
use proptest::prelude::*;
use serde::Deserialize;

use crate::media::format::{
    CHUNK, FileKey, Opener, STORED_CHUNK, Sealer, padded_length, stored_length,
};

#[derive(Deserialize)]
struct Case {
    key: String,
    content: Content,
    size: u64,
    stored_length: u64,
    stored_sha256: String,
    stored: Option<String>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Content {
    Base64(String),
    Repeated { repeat: usize, byte: u8 },
}

impl Content {
    fn bytes(&self) -> Vec<u8> {
        match self {
            Self::Base64(text) => BASE64.decode(text.as_bytes()).unwrap(),
            Self::Repeated { repeat, byte } => vec![*byte; *repeat],
        }
    }
}

fn seal(content: &[u8], key: &FileKey) -> Vec<u8> {
    let mut sealer = Sealer::new(content, key).unwrap();
    let mut stored = Vec::new();
    while let Some(chunk) = sealer.chunk().unwrap() {
        stored.extend(chunk);
    }
    assert_eq!(sealer.size(), content.len() as u64);
    stored
}

fn open(stored: &[u8], key: &FileKey, size: usize, part: usize) -> std::io::Result<Vec<u8>> {
    let mut opener = Opener::new(Vec::new(), key, size as u64);
    stored.chunks(part).try_for_each(|part| opener.write(part))?;
    opener.finish()
}

#[test]
fn the_format_matches_the_test_vector() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/client/media.json");
    let cases: Vec<Case> = serde_json::from_str(&fs::read_to_string(path).unwrap()).unwrap();
    assert!(cases.iter().any(|case| case.stored.is_some()));
    for case in cases {
        let content = case.content.bytes();
        let key = BASE64URL_NOPAD.decode(case.key.as_bytes()).unwrap();
        let key = FileKey(key.try_into().unwrap());
        let stored = seal(&content, &key);
        assert_eq!(content.len() as u64, case.size);
        assert_eq!(stored.len() as u64, case.stored_length);
        assert_eq!(stored_length(case.size), case.stored_length);
        assert_eq!(HEXLOWER.encode(digest(&SHA256, &stored).as_ref()), case.stored_sha256);
        if let Some(whole) = &case.stored {
            assert_eq!(BASE64.encode(&stored), *whole);
        }
        assert!(open(&stored, &key, content.len(), 100_000).unwrap() == content);
    }
}

#[test]
fn a_changed_file_is_refused() {
    let key = FileKey([7; 32]);
    let content = vec![1; 2 * CHUNK + 5];
    let stored = seal(&content, &key);
    let refused = |stored: &[u8]| {
        let error = open(stored, &key, content.len(), 4_096).unwrap_err();
        assert_eq!(error.kind(), std::io::ErrorKind::InvalidData);
    };
    let mut flipped = stored.clone();
    flipped[STORED_CHUNK + 9] ^= 1;
    refused(&flipped);
    let (first, rest) = stored.split_at(STORED_CHUNK);
    let (second, third) = rest.split_at(STORED_CHUNK);
    refused(&[second, first, third].concat());
    refused(&[first, first, third].concat());
    refused(&[first, second].concat());
    refused(&[&stored[..], &[0]].concat());
    // The end of a chunk is not the end of the file.
    assert!(open(first, &key, CHUNK, 4_096).is_err());
    assert!(open(&stored, &FileKey([8; 32]), content.len(), 4_096).is_err());
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(40))]

    #[test]
    fn every_chunk_can_be_encrypted_again(size in 0_usize..5 * CHUNK, number in 0_usize..6) {
        let key = FileKey([3; 32]);
        let content: Vec<u8> = (0..size).map(|at| (at / 100) as u8).collect();
        let stored = seal(&content, &key);
        let number = number.min((stored.len() - 1) / STORED_CHUNK);
        let passed = size.min(number * CHUNK);
        let rest = &content[passed..];
        let mut sealer = Sealer::at(number as u64, passed as u64, rest, &key).unwrap();
        let mut again = Vec::new();
        while let Some(chunk) = sealer.chunk().unwrap() {
            again.extend(chunk);
        }
        prop_assert!(again == stored[number * STORED_CHUNK..]);
    }

    #[test]
    fn padding_is_small_and_hides_the_length(size in 1_u64..1 << 47) {
        let padded = padded_length(size);
        prop_assert!(padded >= size && padded - size <= size * 12 / 100);
        prop_assert!(size < 65_536 || (padded - size) * 1_000 <= size * 31);
        prop_assert_eq!(padded_length(padded), padded);
    }
}
