//! Tests: the queue, the updates and the rights of chats. Tests have small limits.

use rookery_client::protocol::Group;
use serde_json::json;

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
    let mid = format!("mid{before}");
    pass(
        tables,
        Arrival { mid, conv, from, at: before + 1, kind, body, reply_to: None, ttl_s: None },
    )?;
    Ok(tables.next_update(before + 1)?.is_some())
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
