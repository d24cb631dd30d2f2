//! Released encodings: each question, answer, refusal, command and stored part keeps its bytes.

use std::fmt::Debug;
use std::fs::OpenOptions;
use std::io::Write as _;

use actors::codec;
use actors::ids::UserId;
use actors::level::FLOOR;
use actors::mailbox::checkpoint::{self, CheckpointIndex, Loader};
use actors::message::Refusal;
use actors::packet::{Answer, Question};
use actors::shard::state::Command;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{bytes, hex, variants, without_version};

/// Returns bytes and description of the samples of one kind.
fn samples(kind: &str) -> Vec<(Vec<u8>, &'static str)> {
    let of_kind = |line: &'static str| line.strip_prefix(kind)?.trim_start().split_once(' ');
    let lines = include_str!("encodings.txt").lines().filter_map(of_kind);
    let samples: Vec<_> = lines.map(|(hex, text)| (bytes(hex), text)).collect();
    assert!(samples.len() > 20, "{kind}");
    samples
}

/// Appends the generated sample of each variant, unless the file has it.
fn record<T: Serialize + DeserializeOwned + Debug>(kind: &str) {
    let (known, mut lines) = (samples(kind), Vec::new());
    for value in variants::all::<T>() {
        let encoded = codec::encode(&value);
        if !known.iter().any(|(released, _)| *released == encoded) {
            writeln!(lines, "{kind} {} {value:?}", hex(&encoded)).unwrap();
        }
    }
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/levels/encodings.txt");
    OpenOptions::new().append(true).open(file).unwrap().write_all(&lines).unwrap();
}

fn check<T: Serialize + DeserializeOwned + Debug>(kind: &str) {
    if std::env::var_os("ROOKERY_RECORD").is_some() {
        record::<T>(kind);
    }
    for (released, description) in samples(kind) {
        let value: T =
            codec::decode(&released).unwrap_or_else(|bad| panic!("{description}: {bad}"));
        assert_eq!(format!("{value:?}"), description);
        assert_eq!(codec::encode(&value), released, "{description}");
    }
}

#[test]
fn released_bytes_keep_their_meaning() {
    check::<Question>("question");
    check::<Answer>("answer");
    check::<Refusal>("refusal");
    check::<Command>("command");
}

/// A program of the floor would close its link for an unknown question.
#[test]
fn each_unreleased_question_names_its_level() {
    let name = |text: &str| text.split([' ', '(']).next().unwrap().to_owned();
    let released: Vec<String> = samples("question").iter().map(|(_, text)| name(text)).collect();
    for question in variants::all::<Question>() {
        let name = name(&format!("{question:?}"));
        assert!(released.contains(&name) || question.level() > FLOOR, "{name} needs `level N`");
    }
}

#[test]
fn each_stored_part_keeps_its_place_and_its_digest() {
    for (released, description) in samples("part") {
        let words: Vec<&str> = description.split(' ').collect();
        let (level, digest): (u8, u64) = (words[1].parse().unwrap(), words[2].parse().unwrap());
        let loader = Loader::new(UserId::parse("bob").unwrap(), std::slice::from_ref(&released));
        let (mut mailbox, _) = loader.unwrap().finish(&[]).unwrap();
        assert_eq!(checkpoint::digest(&mailbox), digest, "{description}");
        let mut written = checkpoint::save(&mut mailbox, &mut CheckpointIndex::default(), level);
        let (_, head) = written.puts.pop().unwrap();
        if level < FLOOR {
            let loader = Loader::new(UserId::parse("bob").unwrap(), &[head]).unwrap();
            assert_eq!(loader.finish(&[]).unwrap().0, mailbox, "{description}");
        } else {
            let [head, released] = [head, released].map(|bytes| without_version(level, bytes));
            assert_eq!(head, released, "{description}");
        }
    }
}
