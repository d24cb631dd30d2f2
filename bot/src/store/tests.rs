//! Tests: the queue, the updates and the rights of chats. Tests have small limits.

use rookery_client::protocol::Group;
use serde_json::{Value, json};

use super::content::{Content, File, Place};
use super::records::{Action, Origin, QUEUE_MAX, RECORDS_MAX, Record, State, TEXTS_MAX};
use super::*;
use crate::account::Account;
use crate::chat_id::ChatId;
use crate::inbound::pass;
use crate::store::held::Arrival;
use crate::text::Text;

pub(crate) fn check(test: impl FnOnce(&Tables) -> Stored<()>) {
    let folder = tempfile::tempdir().unwrap();
    Store::open(&folder.path().join("bot")).unwrap().unwrap().with(test).unwrap();
}

/// Stores the account of a bot that only writes.
pub(crate) fn account(tables: &Tables, id_key: Option<&str>) -> Stored<Account> {
    let account = json!({"server": "", "user": "bot", "owner": "ann", "device": "writer-1", "seed": "", "id_key": id_key});
    let account = serde_json::from_value(account).unwrap();
    tables.set_account(&account).map(|()| account)
}

fn queued(conv: &str) -> Record {
    let (action, content) = (Action::Post { reply_to: None }, Text::plain("text").into());
    Record { nonce: "n".to_owned(), ..Record::new(conv, "bot", State::Queued, action, content) }
}

fn text_of(tables: &Tables, id: u64) -> String {
    tables.record(id).unwrap().unwrap().content.text.body
}

fn add_group(tables: &Tables, id: &str, title: &str, member: &str) -> Stored<()> {
    let members = json!([{"user": member, "role": "admin"}]);
    let group = json!({"group": id, "title": title, "members": members, "created_at": 1});
    tables.keep_group(&serde_json::from_value::<Group>(group).unwrap())
}

/// Passes a message, and returns whether it has become an update.
fn arrives(tables: &Tables, conv: &str, from: &str, kind: &str, body: &str) -> Stored<bool> {
    let before = tables.newest_id()?;
    let (conv, from, kind, body) = (conv.into(), from.into(), kind.into(), body.into());
    let (mid, at) = (format!("mid{before}"), before + 1);
    pass(
        tables,
        Arrival { mid, conv, from, at, kind, body, reply_to: None, ttl_s: None, as_admin: false },
    )?;
    Ok(tables.next_update(before + 1)?.is_some())
}

/// Returns the body of a message with a file. Each letter gives another file.
fn media(letter: &str) -> Value {
    let (key, sha256) = ("A".repeat(43), "0".repeat(64));
    json!({"id": letter.repeat(32), "key": key, "sha256": sha256, "size": 5, "type": "text/plain"})
}

fn with_file(file: File) -> Record {
    Record { content: Content { file: Some(file), ..Content::default() }, ..queued("u:ann") }
}

/// Returns the letter of the file with an id.
fn letter_of(tables: &Tables, id: u64) -> Option<char> {
    tables.file(id).unwrap()?.attachment()?.attachment.id.chars().next()
}

#[test]
fn an_upload_outlives_its_message_until_its_last_use_is_old() {
    check(|tables| {
        add_group(tables, "A", "Family", "ann")?;
        let spooled = || File::new("a".to_owned(), None, Place::Spool("a".to_owned()));
        let mut first = tables.add(with_file(spooled()))?;
        first.content.file.as_mut().unwrap().place =
            Place::Cluster(serde_json::from_value(media("a")).unwrap());
        tables.save(&first).and_then(|()| tables.file_uploaded(&first))?;
        tables.finish(1, Ok(Some("own".to_owned())))?;
        tables.erase("own")?;
        let again = tables.add(with_file(tables.file(1)?.unwrap()))?;
        tables.finish(again.id, Ok(None))?;
        let failed = tables.add(with_file(spooled()))?;
        assert!(tables.file(failed.id)?.is_some());
        tables.finish(failed.id, Err(Refusal::invalid("too large")))?;
        assert_eq!(tables.file(failed.id)?, None);
        while tables.record(again.id)?.is_some() {
            assert_eq!(letter_of(tables, 1), Some('a'));
            arrives(tables, "g:A", "ann", "text", "hi")?;
        }
        assert_eq!(tables.file(1)?, None);
        Ok(())
    });
}

#[test]
fn the_files_of_a_person_keep_their_ids_and_end_with_the_message() {
    check(|tables| {
        add_group(tables, "A", "Family", "ann")?;
        arrives(tables, "g:A", "ann", "media", &media("a").to_string())?;
        for letter in ["a", "b"] {
            let (conv, from, kind) = ("g:A".into(), "ann".into(), ".edit".into());
            let (mid, body, reply_to) =
                (letter.into(), media(letter).to_string(), Some("mid0".into()));
            let (at, ttl_s, as_admin) = (1, None, false);
            pass(tables, Arrival { mid, conv, from, at, kind, body, reply_to, ttl_s, as_admin })?;
        }
        tables.confirm_before(u64::MAX)?;
        assert_eq!([1, 2, 3].map(|id| letter_of(tables, id)), [Some('a'), None, Some('b')]);
        let copy = tables.add(with_file(tables.file(1)?.unwrap()))?.content.file.unwrap();
        tables.change_record(1, |it| it.expires_at = Some(1))?;
        assert!(letter_of(tables, copy.id).is_none() && !tables.is_available(&copy)?);
        // The entries are deleted, and not only hidden.
        let message = Record { expires_at: None, ..tables.record(1)?.unwrap() };
        tables.erase("mid0").and_then(|()| tables.save(&message))?;
        assert_eq!([1, 3].map(|id| letter_of(tables, id)), [None, None]);
        Ok(())
    });
}

#[test]
fn the_file_ids_of_released_stores_keep_their_content() {
    let row = |id: u64, state: &str, letter: &str| {
        let file = json!({"name": "f", "photo": null, "place": {"Cluster": media(letter)}});
        json!({
            "id": id, "conv": "u:ann", "from": "ann", "at": 1, "mid": format!("m{id}"), "nonce": "",
            "key": null, "state": state, "action": {"Post": {"reply_to": null}},
            "content": {"text": {"body": "see (http://a)", "spans": []}, "buttons": [], "file": file},
        })
    };
    // An upload, a person's file that the bot has sent again, the copy of an erased message, and a
    // message that an edit has given the file of a later one.
    let (own, theirs) = ("Sent", "Received");
    let mut rows = [own, theirs, own, theirs, own, own, theirs]
        .into_iter()
        .zip(["a", "b", "b", "c", "c", "d", "d"])
        .zip(1..)
        .map(|((state, letter), id)| row(id, state, letter))
        .collect::<Vec<_>>();
    (rows[3]["action"], rows[3]["content"]) = (json!({"Erase": {"target": 4}}), json!({}));
    rows[4]["content"]["marks"] = json!({"source": 4});
    for version in [1, 2] {
        let folder = tempfile::tempdir().unwrap();
        let open = || Store::open(&folder.path().join("bot")).unwrap().unwrap();
        let written = open().with(|tables| {
            for (row, id) in rows.iter().zip(1..) {
                tables.put(&Table::named("records"), &records::number(id), row)?;
            }
            tables.put(&FORMATS, "", &version)
        });
        written.unwrap();
        let checked = open().with(|tables| {
            let letters = || [1, 2, 3, 4, 5, 6, 7].map(|id| letter_of(tables, id).unwrap_or('-'));
            assert_eq!(String::from_iter(letters()), "abb--dd");
            ["m1", "m2", "m7"].into_iter().try_for_each(|mid| tables.erase(mid))?;
            assert_eq!(String::from_iter(letters()), "a------");
            assert_eq!(text_of(tables, 3), "see (http://a)");
            Ok(())
        });
        checked.unwrap();
    }
}

#[test]
fn a_second_process_waits_and_a_refusal_undoes_its_transaction() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::open(&folder.path().join("bot")).unwrap().unwrap();
    assert!(Store::open(&folder.path().join("bot")).unwrap().is_none());
    let filled =
        store.with(|tables| (0..=QUEUE_MAX).try_for_each(|_| tables.add(queued("u:a")).map(drop)));
    assert!(matches!(filled, Err(Refusal::QueueFull(_))));
    assert_eq!(store.with(Tables::waiting_chats), Ok(Vec::new()));
}

#[test]
fn each_chat_has_its_own_order() {
    check(|tables| {
        for conv in ["u:a.b", "u:a", "g:A", "u:a", "u:a"] {
            tables.add(queued(conv))?;
        }
        tables.finish(2, Ok(Some("mid".to_owned())))?;
        assert_eq!(tables.waiting_chats()?, ["g:A", "u:a", "u:a.b"]);
        assert_eq!(tables.queued("u:a", 9)?, [4, 5]);
        assert_eq!(tables.record_of_cid("2-n")?.and_then(|it| it.mid).as_deref(), Some("mid"));
        assert_eq!(tables.record_of_cid("2-other")?, None);
        Ok(())
    });
}

#[test]
fn old_records_are_deleted_but_no_queued_one() {
    check(|tables| {
        add_group(tables, "A", "Family", "ann")?;
        let waiting = tables.add(Record { key: Some("key".to_owned()), ..queued("u:away") })?;
        for _ in 0..RECORDS_MAX + 2 {
            assert!(arrives(tables, "g:A", "ann", "text", "hi")?);
        }
        assert_eq!(tables.update_ids()?.len() as u64, RECORDS_MAX);
        assert_eq!((tables.record_of_mid("mid2")?, tables.progress()?.ignored_until), (None, 3));
        assert_eq!(tables.record_of_key("key")?.as_ref(), Some(&waiting));
        tables.finish(waiting.id, Ok(None))?;
        assert_eq!(tables.record_of_key("key")?, None);
        Ok(())
    });
}

#[test]
fn erased_and_old_confirmed_updates_lose_their_text() {
    check(|tables| {
        add_group(tables, "A", "Family", "ann")?;
        for _ in 0..3 {
            arrives(tables, "g:A", "ann", "text", "secret")?;
        }
        tables.confirm_before(2)?;
        tables.erase("mid1")?;
        assert_eq!(tables.update_ids()?, [3]);
        assert_eq!([1, 2].map(|id| text_of(tables, id)), ["secret", ""]);
        for _ in 0..TEXTS_MAX {
            arrives(tables, "g:A", "ann", "text", "later")?;
        }
        assert_eq!([1, 3].map(|id| text_of(tables, id)), ["", "secret"]);
        tables.confirm_before(4)?;
        assert_eq!(text_of(tables, 3), "");
        Ok(())
    });
}

#[test]
fn short_ids_are_in_range_and_never_shared() {
    check(|tables| {
        account(tables, Some("key"))?;
        let taken = ChatId::short("key", "u:eve", 0);
        tables.assign(taken, "u:ann")?;
        add_group(tables, "A", "Family", "eve")?;
        let (eve, group) = (tables.id_of("u:eve")?, tables.id_of("g:A")?);
        assert!(eve != taken && tables.id_of("u:ann")? == taken);
        assert!((1..1 << 40).contains(&eve.0) && (-999_999_999_999..0).contains(&group.0));
        for (id, conv) in [(eve, "u:eve"), (ChatId::of("u:eve"), "u:eve"), (group, "g:A")] {
            assert_eq!(tables.find_chat(&id.to_string())?.conv, conv);
        }
        assert_ne!(ChatId::short("other", "g:A", 0), group);
        tables.remove_group("g:A")?;
        assert_eq!(tables.find_chat(&group.to_string()), Err(Refusal::left_group()));
        Ok(())
    });
}

#[test]
fn only_a_member_can_pass_on_a_message_of_a_group_and_only_once() {
    check(|tables| {
        account(tables, None)?;
        add_group(tables, "A", "Family", "ann")?;
        add_group(tables, "B", "Club", "bob")?;
        let mid = "01KDVDQ4TTJMRNV7E9Z0C1HT0H";
        for (from, conv, mid, is_update) in [
            ("bob", "g:A", mid, false),
            ("ann", "u:ann", mid, false),
            ("ann", "g:A", "no mid", false),
            ("ann", "g:A", mid, true),
            ("ann", "g:A", mid, false),
        ] {
            let body = json!({"conv": conv, "mid": mid, "kind": "text", "body": "/open@bot"});
            let direct = format!("u:{from}");
            assert_eq!(arrives(tables, &direct, from, ".addressed", &body.to_string())?, is_update);
        }
        let record = tables.record(1)?.unwrap();
        assert_eq!((&*record.conv, record.origin), ("g:A", Origin::Author(mid.to_owned())));
        Ok(())
    });
}

#[test]
fn only_present_members_command_the_bot() {
    check(|tables| {
        add_group(tables, "A", "Family", "eve")?;
        add_group(tables, "A", "Family", "ann")?;
        for (conv, from, is_update) in [
            ("g:A", "ann", true),
            ("u:ann", "ann", true),
            ("g:A", "eve", false),
            ("g:B", "ann", false),
            ("u:eve", "eve", false),
            ("u:ann", "eve", false),
        ] {
            assert_eq!(
                arrives(tables, conv, from, "text", "/open")?,
                is_update,
                "{from} in {conv}"
            );
        }
        Ok(())
    });
}

#[test]
fn a_dropped_message_stays_dropped() {
    check(|tables| {
        assert!(!arrives(tables, "u:eve", "eve", "text", "/open")?);
        assert!(tables.is_decided("mid0")? && !tables.is_decided("mid1")?);
        Ok(())
    });
}

#[test]
fn a_name_finds_one_chat_or_none() {
    check(|tables| {
        add_group(tables, "A", "Family", "ann")?;
        let id = ChatId::of("g:A").to_string();
        for (name, conv) in
            [(" FAMILY", "g:A"), (&id, "g:A"), ("g:A", "g:A"), ("Ann", "u:ann"), ("@Bob", "u:bob")]
        {
            assert_eq!(tables.find_chat(name)?.conv, conv);
        }
        add_group(tables, "B", "family", "ann")?;
        assert!(["Family", "bob", "@a/b", ""].iter().all(|name| tables.find_chat(name).is_err()));
        Ok(())
    });
}

#[test]
fn only_a_member_can_press_an_offered_button() {
    check(|tables| {
        add_group(tables, "A", "Family", "ann")?;
        add_group(tables, "B", "Club", "bob")?;
        let mut record = Record { mid: Some("door".to_owned()), ..queued("g:A") };
        record.content.buttons =
            serde_json::from_value(json!([[{"text": "Open", "data": "open"}]])).unwrap();
        tables.add(record)?;
        for (from, data, is_update) in
            [("ann", "open", true), ("ann", "other", false), ("bob", "open", false)]
        {
            let body = json!({"mid": "door", "data": data}).to_string();
            assert_eq!(arrives(tables, &format!("u:{from}"), from, ".press", &body)?, is_update);
        }
        Ok(())
    });
}
