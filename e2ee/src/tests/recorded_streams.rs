//! Recorded streams: this crate reads the same contents as the other implementation of the format.

use std::collections::BTreeMap;
use std::fs;
use std::time::Duration;

use data_encoding::BASE64;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{HOUR, World};
use crate::chain::Chain;
use crate::digits;
use crate::keys::PublicKey;
use crate::mls::recorded_package;
use crate::rules::{Incoming, Opened, Rules};

#[derive(Serialize, Deserialize)]
struct Conversation {
    about: String,
    chains: BTreeMap<String, Vec<String>>,
    reader: Reader,
    /// Stored files by their ids, in Base64.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    files: BTreeMap<String, String>,
    messages: Vec<Message>,
    /// Contents of messages that an answer has made readable, by their id.
    #[serde(default)]
    later: BTreeMap<String, Content>,
}

#[derive(Serialize, Deserialize)]
struct Reader {
    user: String,
    device: String,
    signature_key: String,
    public_key: String,
    packages: Vec<Package>,
}

#[derive(Serialize, Deserialize)]
struct Package {
    package: String,
    init_key: String,
    encryption_key: String,
    last_resort: bool,
}

#[derive(Serialize, Deserialize)]
struct Message {
    conv: String,
    from: String,
    mid: String,
    at: u64,
    kind: String,
    body: String,
    content: Option<Content>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Content {
    kind: String,
    body: String,
}

pub(super) fn recorded<T: DeserializeOwned>(name: &str) -> T {
    let path = format!("{}/../tests/e2ee/{name}.json", env!("CARGO_MANIFEST_DIR"));
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}

fn bytes(text: &str) -> Vec<u8> {
    BASE64.decode(text.as_bytes()).unwrap()
}

/// Returns the rules of a device with recorded keys.
fn rules_of(reader: &Reader) -> Rules {
    let mut rules = serde_json::to_value(Rules::new(&reader.user, &reader.device)).unwrap();
    rules["key"]["private"] = json!(bytes(&reader.signature_key));
    rules["key"]["public"] = json!(bytes(&reader.public_key));
    for Package { package, init_key, encryption_key, last_resort } in &reader.packages {
        let package = recorded_package(&bytes(package), &bytes(init_key), &bytes(encryption_key));
        rules["packages"][package.reference] = json!({
            "secrets": package.secrets,
            "last_resort": last_resort,
            "made_at": Duration::ZERO,
            "unused_at": null,
        });
    }
    serde_json::from_value(rules).unwrap()
}

fn open(world: &mut World, rules: &mut Rules, message: &Message) -> Option<Content> {
    world.now = Duration::from_millis(message.at);
    let Message { conv, from, mid, kind, body, .. } = message;
    let (at, received) = (world.now, world.now);
    let incoming = Incoming { mid, conv, from, kind, body, at, ttl: None, received };
    loop {
        match rules.open(&incoming, world.now) {
            Opened::Needs(needs) => world.supply(rules, needs),
            Opened::Content { kind, body, .. } => return Some(Content { kind, body }),
            Opened::Unreadable(_) => return None,
        }
    }
}

/// Compares all contents with the recorded ones. `readable` is the minimum number of contents.
fn check(name: &str, conversation: Conversation, readable: usize) {
    let Conversation { chains, reader, files, messages, later, .. } = conversation;
    let mut world = World::new();
    world.chains = chains;
    world.files = files.into_iter().map(|(id, content)| (id, bytes(&content))).collect();
    let mut rules = rules_of(&reader);
    let expected = messages.iter().filter(|message| message.content.is_some());
    assert!(expected.count() >= readable, "{name} has too few messages");
    for message in &messages {
        let content = open(&mut world, &mut rules, message);
        assert_eq!(content, message.content, "{name}: message {}", message.mid);
    }
    for (mid, content) in later {
        let message = messages.iter().find(|message| message.mid == mid).unwrap();
        assert_eq!(open(&mut world, &mut rules, message), Some(content), "{name}: later {mid}");
    }
}

#[test]
fn recorded_conversations_have_the_same_contents() {
    let folder = format!("{}/../tests/e2ee", env!("CARGO_MANIFEST_DIR"));
    let names = fs::read_dir(folder).unwrap().map(|file| file.unwrap().file_name());
    let names = names.map(|name| name.to_string_lossy().into_owned());
    let names = names.filter_map(|name| name.strip_suffix(".json").map(str::to_owned));
    let names: Vec<String> =
        names.filter(|name| name != "chains" && !name.starts_with("backup")).collect();
    assert!(names.len() >= 5, "{names:?}");
    for name in names {
        check(&name, recorded(&name), 1);
    }
}

/// Returns the bytes of a key in the JSON form of openmls.
fn key_of(value: &Value) -> Vec<u8> {
    match value {
        Value::Object(fields) => fields.values().map(key_of).find(|key| !key.is_empty()).unwrap(),
        value => serde_json::from_value(value.clone()).unwrap_or_default(),
    }
}

/// Returns the keys of a device for a recording. `packages` are its key packages in Base64.
fn exported(rules: &Rules, packages: &[String]) -> Reader {
    let all = serde_json::to_value(rules).unwrap();
    let private = |keys: &Value| {
        let bundle = keys["secrets"].as_object().unwrap().values().find_map(|value| {
            let value: Value = serde_json::from_str(value.as_str().unwrap()).unwrap();
            value.get("private_init_key").is_some().then_some(value)
        });
        let bundle = bundle.unwrap();
        let public = key_of(&bundle["key_package"]["payload"]["init_key"]);
        let is_same = |text: &&String| bytes(text).windows(32).any(|part| part == public);
        Package {
            package: packages.iter().find(is_same).unwrap().clone(),
            init_key: BASE64.encode(&key_of(&bundle["private_init_key"])),
            encryption_key: BASE64.encode(&key_of(&bundle["private_encryption_key"])),
            last_resort: keys["last_resort"].as_bool().unwrap(),
        }
    };
    Reader {
        user: rules.user().to_owned(),
        device: rules.device().to_owned(),
        signature_key: BASE64.encode(&key_of(&all["key"]["private"])),
        public_key: BASE64.encode(&key_of(&all["key"]["public"])),
        packages: all["packages"].as_object().unwrap().values().map(private).collect(),
    }
}

/// With `ROOKERY_RECORD=1`, writes the recording `missing-from-rust.json` with new keys.
#[test]
fn requests_and_answers_are_recorded() {
    let mut world = World::new();
    let [mut bob, mut laptop] = world.devices(["bob/terminal", "ann/laptop"]);
    let before = world.send(&mut bob, "u:ann", &[], "Before the approval");
    let reader = world.device("ann", "phone", std::slice::from_mut(&mut laptop));
    let packages = &world.packages[&("ann".to_owned(), "phone".to_owned())];
    let packages = [packages.single.clone(), vec![packages.last.clone()]].concat();
    let reader = exported(&reader, &packages);
    world.now += HOUR;
    let answer = |body: &str| {
        let message = json!({"mid": before.mid, "kind": "text", "body": body});
        json!({"messages": [message]}).to_string()
    };
    let request = json!({"mids": [before.mid]}).to_string();
    let [request, from_bob, from_laptop] = [
        world.post(&mut bob, "u:ann", &[], ".missing", &request),
        world.post(&mut bob, "u:ann", &[], ".earlier", &answer("Before the approval")),
        world.post(&mut laptop, "u:ann", &[], ".earlier", &answer("Too late to change")),
    ];
    let mut letters = world.invitations.clone();
    letters.extend([before.clone(), request, from_bob, from_laptop]);
    letters.sort_by(|one, other| one.mid.cmp(&other.mid));
    let mut rules = rules_of(&reader);
    let messages = letters.into_iter().map(|letter| {
        let conv = format!("u:{}", letter.from);
        let (at, kind) = (u64::try_from(letter.at.as_millis()).unwrap(), letter.kind.to_owned());
        let (from, mid, body) = (letter.from, letter.mid, letter.body);
        let message = Message { conv, from, mid, at, kind, body, content: None };
        Message { content: open(&mut world, &mut rules, &message), ..message }
    });
    let messages: Vec<Message> = messages.collect();
    let kind = |message: &Message| message.content.as_ref().map(|content| content.kind.clone());
    let kinds: Vec<String> = messages.iter().filter_map(kind).collect();
    assert_eq!(kinds, [".welcome", ".missing", ".earlier", ".welcome", ".earlier"]);
    let content = Content { kind: "text".to_owned(), body: "Before the approval".to_owned() };
    let conversation = Conversation {
        about: "bob's terminal and ann's laptop have written these messages. The reader is ann's \
                phone, which was approved after the first one."
            .to_owned(),
        chains: world.chains,
        reader,
        files: BTreeMap::new(),
        messages,
        later: [(before.mid, content)].into(),
    };
    let mut text = Vec::new();
    let format = serde_json::ser::PrettyFormatter::with_indent(b" ");
    let mut serializer = serde_json::Serializer::with_formatter(&mut text, format);
    conversation.serialize(&mut serializer).unwrap();
    text.push(b'\n');
    if std::env::var_os("ROOKERY_RECORD").is_some() {
        let path = format!("{}/../tests/e2ee/missing-from-rust.json", env!("CARGO_MANIFEST_DIR"));
        fs::write(path, &text).unwrap();
    }
    check("new recording", serde_json::from_slice(&text).unwrap(), kinds.len());
}

#[derive(Deserialize)]
struct Chains {
    user: String,
    chain: Vec<String>,
    devices: BTreeMap<String, PublicKey>,
    refused: Vec<Refused>,
    digits: Digits,
    safety: Safety,
}

#[derive(Deserialize)]
struct Refused {
    reason: String,
    chain: Vec<String>,
}

#[derive(Deserialize)]
struct Digits {
    device: String,
    key: PublicKey,
    digits: String,
}

#[derive(Deserialize)]
struct Safety {
    users: BTreeMap<String, String>,
    number: String,
}

#[test]
fn recorded_chains_have_the_same_devices_and_digits() {
    let recorded: Chains = recorded("chains");
    let user = recorded.user.as_str();
    let chain = Chain::verify(user, &recorded.chain).unwrap();
    let devices = chain.active().map(|listed| (listed.device.clone(), listed.key.clone()));
    assert_eq!(devices.collect::<BTreeMap<_, _>>(), recorded.devices);
    assert!(recorded.refused.len() >= 7);
    for Refused { reason, chain } in &recorded.refused {
        assert!(Chain::verify(user, chain).is_err(), "{reason}");
    }
    let Digits { device, key, digits } = &recorded.digits;
    assert_eq!(digits::approval(user, device, key), *digits);
    let users: Vec<_> = recorded.safety.users.iter().collect();
    let [one, two] = users[..] else { panic!("not two users") };
    let number = digits::safety_number((one.0, one.1), (two.0, two.1));
    assert_eq!(number, recorded.safety.number);
}
