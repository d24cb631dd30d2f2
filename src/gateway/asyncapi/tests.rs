//! AsyncAPI document tests: completeness, valid references, and examples that a node accepts.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::{Value, json};
use testkit::client::schema_check::ApiDocument;

use super::asyncapi;
use crate::gateway::wire::{EVENTS, Format, OPS, decode};
use crate::protocol::codes::Code;

/// Returns whether a node knows a request of this name.
fn is_op(name: &str) -> bool {
    let frame = json!({"op": name, "d": {}}).to_string();
    let frame = decode(Format::Json, frame.as_bytes()).expect("a frame");
    !matches!(frame.request, Err(error) if error.code == Code::UnknownOp)
}

/// Collects all strings in the sources below a folder that could be names of requests.
fn words(folder: &Path, found: &mut BTreeSet<String>) {
    for entry in std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        if entry.is_dir() {
            words(&entry, found);
            continue;
        }
        let text = std::fs::read_to_string(&entry).unwrap();
        let word = |part: &&str| {
            !part.is_empty() && part.bytes().all(|b| b.is_ascii_lowercase() || b"._".contains(&b))
        };
        found.extend(text.split('"').filter(word).map(str::to_owned));
    }
}

#[test]
fn every_op_is_described_and_there_is_no_other() {
    let mut found = BTreeSet::new();
    words(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src/gateway"), &mut found);
    let known: BTreeSet<&str> =
        found.iter().map(String::as_str).filter(|word| is_op(word)).collect();
    let described: BTreeSet<&str> = OPS.iter().map(|op| op.name).collect();
    assert!(known.len() > 10, "too few requests found in the sources: {known:?}");
    assert!(
        known.is_subset(&described),
        "add a row to OPS of src/gateway/wire/schemas.rs for {:?}",
        known.difference(&described).collect::<Vec<_>>()
    );
    let gone: Vec<&&str> = described.iter().filter(|name| !is_op(name)).collect();
    assert!(gone.is_empty(), "no node knows these requests; remove them from OPS: {gone:?}");
}

#[test]
fn the_protocol_page_has_the_same_ops_and_events() {
    let requests = include_str!("../../../docs/protocol/requests.md");
    let events = include_str!("../../../docs/protocol/events.md");
    let missing: Vec<&str> = (OPS.iter().map(|op| (op.name, requests)))
        .chain(EVENTS.iter().map(|event| (event.name, events)))
        .filter(|(name, page)| !page.contains(&format!("[`{name}`](")))
        .map(|(name, _)| name)
        .collect();
    assert!(missing.is_empty(), "the lists in docs/protocol/ lack {missing:?}");
}

#[test]
fn every_example_matches_its_schema_and_is_accepted_by_a_node() {
    let described = ApiDocument::new(asyncapi());
    for op in OPS {
        let message = &described.document()["components"]["messages"][op.name];
        let example = &message["examples"][0]["payload"];
        described
            .fits(&message["payload"], example)
            .unwrap_or_else(|why| panic!("{}: {why}", op.name));
        let frame = decode(Format::Json, example.to_string().as_bytes()).expect("a frame");
        assert!(frame.request.is_ok(), "{}: {:?}", op.name, frame.request);
    }
}

#[test]
fn every_reference_has_a_target() {
    fn follow(part: &Value, document: &Value) {
        if let Some(path) = part.get("$ref").and_then(Value::as_str) {
            let found = path.strip_prefix('#').and_then(|path| document.pointer(path));
            assert!(found.is_some(), "{path} does not exist");
        }
        match part {
            Value::Object(fields) => fields.values().for_each(|part| follow(part, document)),
            Value::Array(parts) => parts.iter().for_each(|part| follow(part, document)),
            _ => {}
        }
    }
    let document = asyncapi();
    follow(&document, &document);
}

#[test]
fn every_object_has_a_title_of_its_own_and_every_field_a_description() {
    fn check<'a>(path: &str, part: &'a Value, titles: &mut BTreeSet<&'a str>) {
        if let Some(fields) = part.get("properties").and_then(Value::as_object) {
            let title = part["title"].as_str().unwrap_or_else(|| panic!("{path}: no title"));
            assert!(titles.insert(title), "{path}: the title {title} is in use");
            for (name, field) in fields {
                let described = field["description"].is_string() || field["$ref"].is_string();
                assert!(described, "{path}: no description of {name}");
                let named = field["allOf"].is_null() || field["title"].is_string();
                assert!(named, "{path}: code generators would invent a type name for {name}");
            }
        }
        match part {
            Value::Object(fields) => {
                fields.iter().for_each(|(name, part)| {
                    check(&format!("{path}/{name}"), part, titles);
                });
            }
            Value::Array(parts) => parts.iter().for_each(|part| check(path, part, titles)),
            _ => {}
        }
    }
    let document = asyncapi();
    check("components", &document["components"], &mut BTreeSet::new());
}
