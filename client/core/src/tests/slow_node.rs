//! Slow node: the requests of the client while replies are late or refusals.

use std::time::Duration;

use serde_json::{Value, json};

use super::recorder::{Input, Recorder};
use super::simulation::settings;
use crate::protocol::Letter;
use crate::rules::Settings;

/// Authenticated client with a window of four messages. Its methods return the written `send` and
/// `pull` requests as text.
struct Sender {
    client: Recorder,
    now: Duration,
    frames: Vec<Value>,
}

impl Sender {
    /// Creates a client with the messages 1 to `count` in one conversation.
    fn with_messages(count: u32) -> Self {
        let client = Recorder::new(Settings { window: 4, ..settings() }, None);
        let mut sender = Self { client, now: Duration::ZERO, frames: Vec::new() };
        sender.call(Input::Start);
        sender.log_in();
        for cid in 1..=count {
            sender.send("u:a", cid);
        }
        sender
    }

    fn log_in(&mut self) -> String {
        self.call(Input::Dialed("t"));
        let hello = json!({"node": "a", "heartbeat_ms": 300_000});
        self.call(Input::Arrived(json!({"ev": "hello", "d": hello})));
        let ok = json!({"epoch": "e", "n": 0, "head": 0, "resumed": true});
        self.call(Input::Arrived(json!({"re": self.frames.last().unwrap()["id"], "ok": ok})))
    }

    fn send(&mut self, to: &str, cid: u32) -> String {
        self.call(Input::Send(Letter::text(to, cid.to_string(), "hi")))
    }

    fn accept(&mut self, cid: &str) -> String {
        self.reply(cid, json!({"ok": {"mid": "m", "seq": 1, "dup": false}}))
    }

    fn refuse(&mut self, cid: &str) -> String {
        self.reply(cid, json!({"err": {"code": "rate_limited", "message": "", "retry": true}}))
    }

    fn reply(&mut self, cid: &str, mut reply: Value) -> String {
        let request = self.frames.iter().rfind(|frame| frame["d"]["cid"] == cid).unwrap();
        reply["re"] = request["id"].clone();
        self.call(Input::Arrived(reply))
    }

    fn wait(&mut self, seconds: u64) -> String {
        self.now += Duration::from_secs(seconds);
        self.call(Input::Due)
    }

    fn call(&mut self, input: Input) -> String {
        self.client.call(input, self.now, 1.0);
        let line: Value = serde_json::from_str(self.client.lines.last().unwrap()).unwrap();
        let effects = line["effects"].as_array().unwrap().iter();
        let writes = effects.filter(|effect| effect["do"] == "write");
        let start = self.frames.len();
        self.frames.extend(writes.map(|effect| effect["frame"].clone()));
        self.frames[start..].iter().filter_map(describe).collect::<Vec<_>>().join(", ")
    }
}

fn describe(frame: &Value) -> Option<String> {
    match (frame["d"]["cid"].as_str(), frame["d"]["after"].as_str()) {
        (Some(cid), Some(after)) => Some(format!("{cid} after {after}")),
        (Some(cid), None) => Some(cid.to_owned()),
        (None, _) => (frame["op"] == "pull").then(|| "pull".to_owned()),
    }
}

#[test]
fn each_attempt_names_the_previous_unanswered_message_of_its_conversation() {
    let mut sender = Sender::with_messages(2);
    assert_eq!(sender.send("u:b", 3), "3");
    assert_eq!(sender.send("u:a", 4), "4 after 2");
    sender.accept("1");
    sender.call(Input::Closed(None));
    assert_eq!(sender.log_in(), "2, 3, 4 after 2");
}

#[test]
fn after_a_refusal_each_accepted_message_grows_the_window_by_one() {
    let mut sender = Sender::with_messages(12);
    sender.refuse("1");
    assert_eq!(sender.wait(1), "1");
    // This late refusal of a first attempt must not start another pause.
    sender.refuse("2");
    assert_eq!(sender.accept("1"), "2, 3 after 2");
    assert_eq!(sender.accept("2"), "4 after 3, 5 after 4");
    assert_eq!(sender.accept("3"), "6 after 5, 7 after 6");
    assert_eq!(sender.accept("4"), "8 after 7");
}

#[test]
fn a_reduced_window_survives_a_reconnect() {
    let mut sender = Sender::with_messages(4);
    sender.refuse("1");
    sender.call(Input::Closed(None));
    assert_eq!(sender.log_in(), "1");
}

#[test]
fn a_refusal_resends_no_earlier_message() {
    let mut sender = Sender::with_messages(4);
    sender.refuse("3");
    sender.accept("1");
    assert_eq!(sender.wait(1), "");
    assert_eq!(sender.wait(9), "2", "the reply timeout still applies");
    assert_eq!(sender.accept("2"), "3, 4 after 3");
}

#[test]
fn the_reply_timeout_restarts_with_progress_and_resends_only_the_oldest_message() {
    let mut sender = Sender::with_messages(4);
    sender.wait(9);
    sender.accept("1");
    assert_eq!(sender.wait(9), "");
    // Replies to later messages must not hide a lost reply.
    sender.accept("4");
    assert_eq!(sender.wait(1), "2");
    assert_eq!(sender.wait(9), "");
    assert_eq!(sender.accept("2"), "");
}

#[test]
fn pulls_back_off_until_a_missing_event_arrives() {
    let mut sender = Sender::with_messages(0);
    for n in [3, 1] {
        sender.call(Input::Arrived(json!({"n": n, "ev": "later", "d": {}})));
        let seconds: Vec<u32> = (1..30).filter(|_| sender.wait(1) == "pull").collect();
        assert_eq!(seconds, [1, 2, 4, 8, 16, 24]);
    }
}

#[test]
fn a_message_that_is_queued_twice_is_not_its_own_predecessor() {
    assert_eq!(Sender::with_messages(1).send("u:a", 1), "1");
    assert_eq!(Sender::with_messages(2).send("u:a", 2), "2 after 1");
}
