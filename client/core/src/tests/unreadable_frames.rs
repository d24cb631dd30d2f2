//! Unreadable frames: the client skips them, reports them, and continues.

use serde_json::json;

use super::model::Model;
use super::*;

/// Sends three messages to a client that cannot read the second one. Returns the numbers of the
/// messages and of the reported event, in their order.
async fn numbers_with(second: &str) -> Vec<u64> {
    let model = Model::new();
    let urls = [model.node("a").await];
    model.world().garbled_events.insert(2, second.to_owned());
    let (_bob, mut his) = Client::connect(options(&urls, "bob"));
    let (alice, _hers) = Client::connect(options(&urls, "alice"));
    assert_eq!(seqs(send_numbered(&alice, 3)).await, [1, 2, 3]);
    let mut numbers = Vec::new();
    while numbers.len() < 3 {
        let number = until(&mut his, |event| match event {
            Event::Message { n, .. } => Some(*n),
            Event::Unreadable { n: Some(n), why } => {
                assert!(!why.is_empty());
                Some(*n)
            }
            _ => None,
        });
        numbers.push(number.await);
    }
    let key = ("bob".to_owned(), "main".to_owned());
    let acked = async {
        while model.world().acked.get(&key) != Some(&3) {
            tokio::task::yield_now().await;
        }
    };
    timeout(TIMEOUT, acked).await.expect("all events are acknowledged");
    numbers
}

#[tokio::test]
async fn an_event_with_unreadable_content_is_skipped() {
    let deep = "[".repeat(200) + &"]".repeat(200);
    for value in ["1e400", r#""\ud83d""#, &deep] {
        let d =
            format!(r#"{{"mid":"m","conv":"u:a","from":"a","seq":2,"client":{{"a":{value}}}}}"#);
        let event = format!(r#"{{"n":2,"ev":"message","d":{d}}}"#);
        assert_eq!(numbers_with(&event).await, [1, 2, 3], "{value}");
    }
}

#[tokio::test]
async fn an_event_without_a_readable_number_is_skipped() {
    assert_eq!(numbers_with("}garbage{").await, [1, 2, 3]);
}

#[tokio::test]
async fn an_unreadable_reply_is_an_error() {
    let model = Model::new();
    let urls = [model.node("a").await];
    model.world().garbled_replies = true;
    let (alice, _hers) = Client::connect(options(&urls, "alice"));
    let fault = timeout(TIMEOUT, alice.ask("device.list", json!({}))).await.unwrap().unwrap_err();
    assert_eq!((fault.code.as_str(), fault.retry), ("internal", true));
    assert!(fault.message.contains("unreadable reply"), "{fault}");
}
