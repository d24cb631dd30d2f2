//! Foreign JSON: costs at most its own message, never the keys or other messages.

use std::fs;
use std::path::PathBuf;

use proptest::prelude::*;
use serde_json::{Map, Value, json};
use tempfile::TempDir;

use super::{DeliveredMessage, World, text};
use crate::rules::{Outgoing, Rules, SavedMessage, Sealed};
use crate::store::Store;

/// Key that `serde_json` reserves.
const RESERVED: &str = "$serde_json::private::RawValue";

/// Ann, who sends any JSON, and Bob, whose keys are in a file.
struct Pair {
    world: World,
    ann: Rules,
    bob: Rules,
    folder: TempDir,
}

impl Pair {
    fn new() -> Self {
        let mut world = World::new();
        let [mut ann, mut bob] = world.devices(["ann/a", "bob/b"]);
        let first = world.send(&mut ann, "u:bob", &[], "first");
        assert_eq!(world.read(&mut bob, &first), text("first"));
        Self { world, ann, bob, folder: tempfile::tempdir().unwrap() }
    }

    fn path(&self) -> PathBuf {
        self.folder.path().join("bob.keys")
    }

    fn open(&self) -> Store {
        Store::open(&self.path(), "bob", "b").unwrap()
    }

    /// Writes the state of Bob unchecked, as 0.7.0 does.
    fn write_unchecked(&self) {
        fs::write(self.path(), format!("{}\n", json!({"version": 2, "rules": self.bob}))).unwrap();
    }

    /// Sends the text "odd" with more fields in its encrypted content.
    fn send_with(&mut self, fields: &Map<String, Value>) -> DeliveredMessage {
        let (cid, conv, kind, body) = ("odd", "u:bob", "text", "odd");
        let outgoing = Outgoing { cid, conv, members: &[], kind, body, ttl: None };
        match self.ann.seal_with(&outgoing, fields, self.world.now) {
            Ok(Sealed::Encrypted { body, .. }) => self.world.letter("ann", conv, body),
            other => panic!("not encrypted: {other:?}"),
        }
    }

    fn read(&mut self, store: &mut Store, letter: &DeliveredMessage) -> Option<String> {
        store.change(|bob| self.world.read(bob, letter)).unwrap()
    }

    fn assert_keys_work(&mut self, store: &mut Store) {
        let next = self.world.send(&mut self.ann, "u:bob", &[], "next");
        assert_eq!(self.read(store, &next), text("next"));
    }

    /// After a rollback, 0.7.0 parses each line as a `Value`, and converts the result once more.
    fn assert_readable_after_rollback(&self) {
        for line in fs::read_to_string(self.path()).unwrap().lines() {
            let value: Value = serde_json::from_str(line).unwrap();
            assert_eq!(serde_json::from_value::<Value>(value.clone()).unwrap(), value);
        }
    }
}

fn nested(levels: usize, core: Value) -> Value {
    (0..levels).fold(core, |inner, _| json!([inner]))
}

fn with_client(letter: &DeliveredMessage, client: Value) -> SavedMessage {
    let (mid, kind) = (letter.mid.clone(), "text".to_owned());
    SavedMessage { mid, kind, client: Some(client), ..SavedMessage::default() }
}

fn strings() -> impl Strategy<Value = String> {
    prop_oneof![Just(RESERVED.to_owned()), r#"[\[\]{}"\\:!1é]{0,4}"#]
}

fn values() -> impl Strategy<Value = Value> {
    let leaves = prop_oneof![strings().prop_map(Value::from), any::<f64>().prop_map(Value::from)];
    leaves.prop_recursive(3, 8, 3, |inner| {
        let objects = prop::collection::btree_map(strings(), inner.clone(), 0..3);
        prop_oneof![
            objects.prop_map(Value::from_iter),
            (prop_oneof![0..4_usize, 110..128_usize], inner).prop_map(|(n, it)| nested(n, it)),
        ]
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn each_accepted_content_survives_a_restart(
        fields in prop::collection::btree_map(strings(), values(), 0..3),
        client in values(),
        deletion in values(),
    ) {
        let mut pair = Pair::new();
        pair.write_unchecked();
        let mut store = pair.open();
        let letter = pair.send_with(&fields.into_iter().collect());
        let accepted = pair.read(&mut store, &letter);
        let deletions = json!([{"conv": "u:eve", "more": deletion}]).to_string();
        let keep = |bob: &mut Rules| {
            bob.keep_message(with_client(&letter, client), pair.world.now);
            bob.keep_deletions(&deletions, 1, pair.world.now);
        };
        store.change(keep).unwrap();
        let lines = store.rules().unsaved(&[], pair.world.now).lines.len();
        // The first restart reads appended changes, and the second one a whole state.
        for _ in 0..2 {
            pair.assert_readable_after_rollback();
            drop(store);
            store = pair.open();
            prop_assert_eq!(store.rules().unsaved(&[], pair.world.now).lines.len(), lines);
            prop_assert_eq!(&pair.read(&mut store, &letter), &accepted);
        }
        pair.assert_keys_work(&mut store);
    }
}

#[test]
fn a_file_with_unchecked_foreign_json_opens_and_is_repaired() {
    for client in [json!({RESERVED: 1}), json!({"a": {RESERVED: "1"}}), nested(126, json!(1))] {
        let mut pair = Pair::new();
        let letter = pair.send_with(&Map::from_iter([(RESERVED.to_owned(), json!(1))]));
        assert_eq!(pair.world.read(&mut pair.bob, &letter), text("odd"));
        pair.bob.keep_message(with_client(&letter, client), pair.world.now);
        pair.write_unchecked();
        let change = json!([[["backup", "unsaved"], json!(pair.bob)["backup"]["unsaved"]]]);
        let state = fs::read_to_string(pair.path()).unwrap();
        fs::write(pair.path(), format!("{state}{change}\n")).unwrap();

        let mut store = pair.open();
        pair.assert_readable_after_rollback();
        assert_eq!(pair.read(&mut store, &letter), text("odd"));
        pair.assert_keys_work(&mut store);
    }
}

#[test]
fn an_unreadable_entry_of_an_answer_costs_no_other_entry() {
    let (reserved, deep) = (json!({RESERVED: 1}).to_string(), nested(200, json!(1)).to_string());
    for field in [&reserved, &deep, r#""\ud83d""#, "1e400"] {
        let mut world = World::new();
        let [mut ann, mut phone] = world.devices(["ann/a", "bob/phone"]);
        let letter = world.send(&mut ann, "u:bob", &[], "hello");
        let mut laptop = world.device("bob", "laptop", std::slice::from_mut(&mut phone));
        let odd = format!(r#"{{"mid":"odd","kind":"text","body":"odd","more":{field}}}"#);
        let plain = json!({"mid": letter.mid, "kind": "text", "body": "hello"});
        let body = format!(r#"{{"messages":[{odd},{plain}]}}"#);
        let answer = world.post(&mut phone, "u:bob", &[], ".earlier", &body);
        world.open(&mut laptop, &answer);
        assert_eq!(world.read(&mut laptop, &letter), text("hello"), "{field}");
    }
}
