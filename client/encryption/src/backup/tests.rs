//! Tests of the backup's files, in memory.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use data_encoding::{BASE32_NOPAD, BASE64};
use rookery_client_core::protocol::Fault;
use rookery_e2ee::{RecoveryCode, Rules, SavedMessage};
use serde_json::{Value, from_value, json};

use super::archive::Archive;
use super::files::Files;
use super::layout::Limits;
use super::writer::{Writer, Written};

const LIMITS: Limits = Limits { bytes_max: 1_000_000, files_max: 1_000 };
const AT: u64 = 1_767_225_660_000;

#[derive(Default)]
struct Memory {
    files: RefCell<BTreeMap<String, Vec<u8>>>,
    /// Number of uploads before all further ones fail.
    uploads_left: Cell<Option<usize>>,
}

impl Files for Memory {
    async fn put(&self, bytes: Vec<u8>) -> Result<String, Fault> {
        if let Some(left) = self.uploads_left.get() {
            let left = left.checked_sub(1).ok_or_else(|| Fault::here("unavailable", "", true))?;
            self.uploads_left.set(Some(left));
        }
        let id = file_id(self.files.borrow().len() as u64);
        self.files.borrow_mut().insert(id.clone(), bytes);
        Ok(id)
    }

    async fn get(&self, id: &str) -> Result<Option<Bytes>, Fault> {
        Ok(self.files.borrow().get(id).cloned().map(Bytes::from))
    }
}

impl Memory {
    async fn write(&self, archive: &mut Archive, lines: &[Value]) -> Result<Written, Fault> {
        let mut writer = Writer::new(self, archive);
        writer.add(lines).await?;
        let written = writer.finish("bob", LIMITS).await?;
        archive.load(self, Some(&written.root)).await?;
        Ok(written)
    }

    async fn open(&self, root: &Value) -> Archive {
        let mut archive = Archive::default();
        archive.load(self, Some(root)).await.unwrap();
        archive
    }

    async fn messages(&self, root: &Value) -> Vec<SavedMessage> {
        let mut archive = self.open(root).await;
        let ids = archive.message_ids().into_keys().cloned().collect();
        archive.messages(self, &ids).await.unwrap()
    }

    async fn numbers(&self, root: &Value) -> Vec<u64> {
        self.messages(root).await.iter().map(|message| message.n).collect()
    }

    async fn text(&self, archive: &Archive) -> String {
        let mut text = String::new();
        for part in archive.segments() {
            text.push_str(&self.get_text(part).await.unwrap().unwrap());
        }
        text
    }

    /// Returns the files that a node keeps for a list, with their sizes.
    fn kept(&self, list: &str) -> BTreeMap<String, u64> {
        let text = String::from_utf8(self.files.borrow()[list].clone()).unwrap();
        let mut kept = BTreeMap::from([(list.to_owned(), text.len() as u64)]);
        for line in text.lines() {
            match line.split(' ').collect::<Vec<_>>()[..] {
                ["list", id] => kept.extend(self.kept(id)),
                ["file" | "media", id, size] => kept.extend([(id.into(), size.parse().unwrap())]),
                _ => panic!("{line}"),
            }
        }
        kept
    }

    fn bytes(&self) -> usize {
        self.files.borrow().values().map(Vec::len).sum()
    }
}

fn file_id(number: u64) -> String {
    BASE32_NOPAD.encode(format!("{number:020}").as_bytes()).to_lowercase()
}

fn message(n: u64, body: &str) -> Value {
    json!({
        "mid": format!("01KDVE{n:04}AAAAAAAAAAAAAAAA"), "kind": "text", "body": body,
        "conv": "u:ann", "from": "bob", "at": AT + n, "seq": n, "n": n, "epoch": "e1",
    })
}

/// Returns a message with the file `1_000 + n`.
fn photo(n: u64, size: u64) -> Value {
    let mut line = message(n, &json!({"id": file_id(1_000 + n), "size": size}).to_string());
    line["kind"] = "media".into();
    line
}

/// With `ROOKERY_RECORD_TO=PATH`, writes the recording `backup-from-rust.json` there.
#[tokio::test]
async fn the_recorded_backup_of_a_browser_is_read_and_continued() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/e2ee/backup.json");
    let mut recorded: Value = serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap();
    let stored: BTreeMap<String, String> = from_value(recorded["files"].take()).unwrap();
    let stored = stored.into_iter().map(|(id, text)| (id, BASE64.decode(text.as_bytes()).unwrap()));
    let memory = Memory { files: RefCell::new(stored.collect()), ..Memory::default() };
    let code: RecoveryCode = recorded["code"].as_str().unwrap().parse().unwrap();
    let mut chain: Vec<String> = from_value(recorded["chain"].take()).unwrap();
    let (mut rules, now) = (Rules::new("bob", "phone"), Duration::from_millis(AT + 99));
    rules.learn_chain("bob", &chain, now).unwrap();
    rules.unlock_backup(&code, recorded["head"].as_str(), &[], &[]).unwrap();
    while let Some(entry) = rules.recover(&code, &[]).unwrap() {
        chain.push(entry);
        rules.learn_chain("bob", &chain, now).unwrap();
    }
    let mut open = rules.open_backup(recorded["head"].as_str(), 2).unwrap();
    let root = open.root.clone().unwrap();
    assert_eq!(json!(memory.messages(&root).await), recorded["messages"]);
    let mut archive = memory.open(&root).await;
    assert_eq!(json!(archive.records()), recorded["contacts"]);

    rules.learn_records(&archive.records(), open.is_trusted);
    rules.keep_message(from_value(message(8, "from Rust 🦀")).unwrap(), now);
    let lines = rules.unsaved(&archive.records(), now).lines;
    let Written { root, list, .. } = memory.write(&mut archive, &lines).await.unwrap();
    recorded["messages"].as_array_mut().unwrap().push(message(8, "from Rust 🦀"));
    assert_eq!(json!(memory.messages(&root).await), recorded["messages"]);
    assert_eq!(json!(archive.records()), recorded["contacts"]);
    assert!(rules.renew_backup_key(&mut open).is_some(), "the lost phone is removed");

    recorded["head"] = rules.sign_head(&open, &root, &list, now).unwrap().into();
    recorded["chain"] = chain.into();
    for id in memory.kept(&list).into_keys() {
        recorded["files"][&id] = BASE64.encode(&memory.files.borrow()[&id]).into();
    }
    if let Some(path) = std::env::var_os("ROOKERY_RECORD_TO") {
        std::fs::write(path, format!("{recorded:#}\n")).unwrap();
    }
}

#[tokio::test]
async fn merges_keep_foreign_lines_and_small_writes_stay_small() {
    let memory = Memory::default();
    let foreign = "{\"z\": 1e400, \"future\":true}\nno JSON\n{\"setting\":\"theme\",\"at\":1}\n";
    let part = memory.put_text(foreign).await.unwrap();
    let mut archive = memory.open(&json!({"recent": [part], "future": 1})).await;
    for n in 0..17 {
        memory.write(&mut archive, &[message(n, &"long ".repeat(7_000))]).await.unwrap();
    }
    let before = memory.bytes();
    for n in 17..67 {
        memory.write(&mut archive, &[message(0, "again"), message(n, "short")]).await.unwrap();
    }
    assert!(memory.bytes() - before < 50 * 1_024, "{}", memory.bytes() - before);
    let (root, text) = (json!(archive.root), memory.text(&archive).await);
    assert!(memory.numbers(&root).await.into_iter().eq(0..67));
    assert!(archive.segments().count() <= 8 && archive.segments().all(|other| *other != part));
    assert!(text.contains(foreign) && !text.contains("again") && root["future"] == 1);
}

#[tokio::test]
async fn erased_and_deleted_messages_leave_the_files_also_after_failed_attempts() {
    let (memory, mut archive) = (Memory::default(), Archive::default());
    let mut lines = [1, 2, 3, 4, 5].map(|n| message(n, "secret"));
    (lines[1], lines[3], lines[4]) = (photo(2, 9), message(4, "stays"), message(5, "stays"));
    (lines[2]["kind"], lines[2]["reply_to"]) = (".edit".into(), lines[1]["mid"].clone());
    // A restored log has the number of a deleted message again.
    (lines[4]["epoch"], lines[4]["n"]) = ("e2".into(), 1.into());
    let first = memory.write(&mut archive, &lines).await.unwrap();
    assert!(memory.kept(&first.list).contains_key(&file_id(1_002)));
    let cut = json!({"conv": "u:ann", "epoch": "e1", "n": 1, "at": AT + 1});
    let erasures = [json!({"erased": lines[1]["mid"]}), json!({"deleted": cut})];
    for uploads in 0..3 {
        memory.uploads_left.set(Some(uploads));
        assert!(memory.write(&mut archive, &erasures).await.is_err());
    }
    memory.uploads_left.set(None);
    memory.write(&mut archive, &erasures).await.unwrap();

    let mut other = memory.open(&json!(archive.root)).await;
    other.rescue(&memory, &[first.root]).await.unwrap();
    let last = memory.write(&mut other, &lines).await.unwrap();
    assert_eq!(memory.numbers(&last.root).await, [4, 1]);
    assert!(!memory.text(&other).await.contains("secret"));
    assert!(!memory.kept(&last.list).contains_key(&file_id(1_002)));
}

#[tokio::test]
async fn a_damaged_segment_costs_only_itself_and_stays_with_its_photos() {
    let (memory, mut archive) = (Memory::default(), Archive::default());
    memory.write(&mut archive, &[message(1, "")]).await.unwrap();
    let Written { root, .. } = memory.write(&mut archive, &[photo(2, 9)]).await.unwrap();
    let flip = |id: &str| memory.files.borrow_mut().get_mut(id).unwrap()[0] ^= 1;
    flip(&archive.root.recent[0].id);
    let mut other = memory.open(&root).await;
    assert_eq!(other.damaged(), 1);
    let Written { root, list, .. } = memory.write(&mut other, &[message(3, "")]).await.unwrap();
    assert_eq!(memory.numbers(&root).await, [1, 3]);
    assert!(memory.kept(&list).contains_key(&file_id(1_002)));
    flip(&archive.root.recent[0].id);
    assert_eq!(memory.numbers(&root).await, [1, 2, 3]);

    flip(&other.root.index.unwrap().id);
    assert_eq!(archive.load(&memory, Some(&root)).await.unwrap_err().code, "backup_damaged");
}

#[tokio::test]
async fn a_full_backup_has_all_texts_and_the_newest_files_of_contacts() {
    let (memory, mut archive) = (Memory::default(), Archive::default());
    let mut lines = [1, 2, 3, 4, 5, 6, 7, 8].map(|n| photo(n, 210_000));
    (lines[5], lines[6]) = (photo(6, 900_000), photo(7, u64::MAX));
    (lines[7]["conv"], lines[7]["from"]) = ("u:eve".into(), "eve".into());
    memory.write(&mut archive, &lines[..2]).await.unwrap();
    let Written { root, list, left_out } = memory.write(&mut archive, &lines).await.unwrap();
    let kept = memory.kept(&list);
    assert!((1..=8).filter(|n| kept.contains_key(&file_id(1_000 + n))).eq(2..=5));
    assert!(kept.values().sum::<u64>() <= LIMITS.bytes_max);
    assert_eq!((memory.numbers(&root).await.len(), left_out), (8, 4));
}

#[tokio::test]
async fn a_member_of_a_group_pushes_out_no_file_of_another_sender() {
    let (memory, mut archive) = (Memory::default(), Archive::default());
    let mut lines = [1, 2, 3, 4, 5, 6, 7, 8].map(|n| photo(n, 210_000));
    for line in &mut lines[1..] {
        (line["conv"], line["from"]) = ("g:trap".into(), "eve".into());
    }
    let Written { list, .. } = memory.write(&mut archive, &lines).await.unwrap();
    let kept = memory.kept(&list);
    assert!((1..=8).filter(|n| kept.contains_key(&file_id(1_000 + n))).eq([1, 6, 7, 8]));
}
