//! AsyncAPI document tests: completeness, valid references, and examples that a node accepts.

use std::collections::BTreeSet;

use serde_json::Value;
use testkit::client::schema_check::ApiDocument;

use super::asyncapi;
use crate::gateway::wire::{EVENTS, Format, OPS, decode};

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
    for op in &*OPS {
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
