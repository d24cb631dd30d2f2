//! Tests: how pages of messages continue.

use std::sync::Arc;

use actors::ids::{DeviceId, Kind, MessageId, Number, Seq, Timestamp, UserId};
use actors::message::history::{ConversationSummary, HistoryPage};
use actors::message::{Content, Entry, EntryKind, Extra};
use serde_json::{Value, json};

use super::{FakeBackend, Stage, stage_with};

fn entries(ns: &[u64]) -> Vec<Entry> {
    entries_with(ns, None)
}

fn entries_with(ns: &[u64], client: Option<&str>) -> Vec<Entry> {
    let kind = Kind::parse("text").unwrap();
    let extra = Extra::new(None, client.map(Into::into));
    let content = Arc::new(Content { kind, body: "hi".into(), reply_to: None, extra });
    let what = |n: u64| EntryKind::Message {
        mid: MessageId(n.into()),
        from: UserId::parse("bob").unwrap(),
        device: DeviceId::parse("phone").unwrap(),
        seq: Seq(n),
        content: content.clone(),
    };
    ns.iter().map(|n| Entry { n: Number(*n), at: Timestamp(1), what: what(*n) }).collect()
}

fn stage_of(page: HistoryPage) -> Stage {
    stage_with(FakeBackend { page, ..FakeBackend::default() }, |_| {})
}

#[tokio::test]
async fn a_page_names_the_next_one_if_there_are_more_messages() {
    let page =
        |more| HistoryPage { entries: entries(&[4, 6]), head: Number(9), more, searched: None };
    let paths = ["/v1/messages", "/v1/conversations/u:bob/messages", "/v1/groups/club/messages"];
    let stage = stage_of(page(true));
    for path in paths {
        let older = stage.get(path, &stage.token).await.body;
        assert_eq!((&older["more"], &older["next"]), (&json!(true), &json!(4)), "{older}");
        let newer = stage.get(&format!("{path}?after=2"), &stage.token).await.body;
        assert_eq!((&newer["more"], &newer["next"]), (&json!(true), &json!(6)), "{newer}");
    }
    let stage = stage_of(page(false));
    let all = stage.get(paths[0], &stage.token).await.body;
    assert_eq!((&all["more"], all.get("next")), (&json!(false), None), "{all}");
}

#[tokio::test]
async fn an_incomplete_search_can_be_continued() {
    let (head, searched) = (Number(9), Some(Number(5)));
    let stage = stage_of(HistoryPage { entries: Vec::new(), head, more: true, searched });
    let page = stage.get("/v1/messages?from=cat", &stage.token).await.body;
    assert_eq!(page, json!({"messages": [], "more": true, "next": 5, "n": 9}));
    let one = stage.get("/v1/messages/01ARZ3NDEKTSV4RRFFQ69G5FAV", &stage.token).await;
    one.refuses(404, "not_found", "no such message");
}

#[tokio::test]
async fn stored_client_data_is_mended_in_pages_and_exports() {
    let client = Some(r#"{"a":"\ud83d","b":[1e400],"c":1,"c":2}"#);
    let mended = json!({"a": "\u{fffd}", "b": [null], "c": 2});
    let entries = entries_with(&[4], client);
    let stage = stage_of(HistoryPage { entries, head: Number(4), ..HistoryPage::default() });
    for path in ["/v1/messages", "/v1/conversations/u:bob/messages", "/v1/groups/club/messages"] {
        let page = stage.get(path, &stage.token).await.body;
        assert_eq!(page["messages"][0]["client"], mended, "{path}: {page}");
    }
    let one = stage.get(&format!("/v1/messages/{}", MessageId(4)), &stage.token).await.body;
    assert_eq!(one["client"], mended);
    let export = stage.get("/v1/export", &stage.token).await;
    let lines = export.bytes.split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
    let mut lines = lines.map(|line| serde_json::from_slice::<Value>(line).unwrap());
    let message = lines.next_back().unwrap();
    assert_eq!((&message["type"], &message["client"]), (&json!("message"), &mended));
}

#[tokio::test]
async fn the_list_of_conversations_has_their_expired_ranges() {
    let mut backend = FakeBackend::default();
    backend.list.conversations.push(ConversationSummary {
        conv: "u:bob".parse().unwrap(),
        newest: Number(1),
        last: None,
        unread: 0,
        received: Seq(0),
        read: Seq(0),
        sent_delivered: Seq(9),
        sent_read: Seq(8),
        title: None,
    });
    let stage = stage_with(backend, |_| {});
    let list = stage.get("/v1/conversations", &stage.token).await.body;
    assert_eq!(list["conversations"][0]["expired"], json!([{"from": 3, "to": 7}]), "{list}");
}
