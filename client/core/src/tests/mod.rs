//! Tests: clients with real sockets against a simulated cluster, with all faults that they must
//! survive.

mod groups;
mod model;
mod properties;
mod recorder;
mod scripts;
mod simulation;
mod slow_node;
mod unreadable_frames;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::json;
use tokio::sync::mpsc::Receiver;
use tokio::time::timeout;

use self::model::Model;
use super::*;

const TIMEOUT: Duration = Duration::from_secs(20);

fn options(urls: &[String], user: &str) -> Options {
    Options::new(urls, user, Credential::Token(user.to_owned()))
}

/// Reads events until `fits` returns a value.
async fn until<T>(events: &mut Receiver<Event>, mut fits: impl FnMut(&Event) -> Option<T>) -> T {
    let search = async {
        loop {
            let event = events.recv().await.expect("the client has ended");
            if let Some(found) = fits(&event) {
                return found;
            }
        }
    };
    timeout(TIMEOUT, search).await.expect("no such event in time")
}

async fn bodies(events: &mut Receiver<Event>, count: usize) -> Vec<String> {
    let mut bodies = Vec::new();
    while bodies.len() < count {
        let body = until(events, |event| match event {
            Event::Message { message, .. } => Some(message.body.clone()),
            _ => None,
        });
        bodies.push(body.await);
    }
    bodies
}

fn connected(event: &Event) -> Option<String> {
    match event {
        Event::Connected { node, .. } => Some(node.clone()),
        _ => None,
    }
}

fn numbered(count: usize) -> Vec<String> {
    (0..count).map(|i| i.to_string()).collect()
}

fn send_numbered(client: &Client, count: usize) -> Vec<SendTicket> {
    numbered(count).iter().map(|body| client.send("u:bob", body)).collect()
}

async fn seqs(tickets: Vec<SendTicket>) -> Vec<u64> {
    let mut seqs = Vec::new();
    for ticket in tickets {
        seqs.push(timeout(TIMEOUT, ticket).await.expect("no answer in time").unwrap().seq);
    }
    seqs
}

async fn chat_in(format: Format) {
    let model = Model::new();
    let urls = [model.node("a").await];
    let (alice, mut hers) = Client::connect(Options { format, ..options(&urls, "alice") });
    let (bob, mut his) = Client::connect(Options { format, ..options(&urls, "bob") });
    assert_eq!(until(&mut hers, connected).await, "a");
    let accepted = alice.send("u:bob", "hi").await.unwrap();
    assert_eq!(accepted.seq, 1);
    assert_eq!(bodies(&mut his, 1).await, ["hi"]);
    bob.read("u:alice", 1);
    let read = |event: &Event| match event {
        Event::Ticks { conv, marks } if conv == "u:bob" && marks.read == 1 => Some(*marks),
        _ => None,
    };
    let marks = until(&mut hers, read).await;
    assert_eq!(marks, Marks { sent: 1, delivered: 1, read: 1 });
    assert_eq!(alice.send("u:nobody", "hi").await.unwrap_err().code, "not_found");
    assert_eq!(alice.devices().await.unwrap()[0].device, "main");
    assert_eq!(alice.watch(&["bob"]).await.unwrap_err().code, "unknown_op");
    alice.close();
    let ended = |event: &Event| match event {
        Event::Disconnected { why, retry_in: None } => Some(why.clone()),
        _ => None,
    };
    assert_eq!(until(&mut hers, ended).await, Why::Asked);
    assert_eq!(hers.recv().await, None);
    assert_eq!(alice.send("u:bob", "late").await.unwrap_err().code, "gone");
}

#[tokio::test]
async fn two_users_chat_in_json() {
    chat_in(Format::Json).await;
}

#[tokio::test]
async fn two_users_chat_in_msgpack() {
    chat_in(Format::Msgpack).await;
}

#[tokio::test]
async fn pipelined_messages_name_their_predecessors_in_both_formats() {
    for format in [Format::Json, Format::Msgpack] {
        let model = Model::new();
        let urls = [model.node("a").await];
        let (alice, _hers) = Client::connect(Options { format, ..options(&urls, "alice") });
        assert_eq!(seqs(send_numbered(&alice, 3)).await, [1, 2, 3]);
        let world = model.world();
        assert_eq!(world.predecessors[..2], world.sends[..2]);
    }
}

#[tokio::test]
async fn broken_connections_lose_and_repeat_no_message() {
    let model = Model::new();
    let urls = [model.node("a").await, model.node("b").await];
    let (alice, mut hers) = Client::connect(options(&urls, "alice"));
    let (bob, mut his) = Client::connect(options(&urls, "bob"));
    until(&mut hers, connected).await;
    until(&mut his, connected).await;
    tokio::spawn(async move { while hers.recv().await.is_some() {} });
    let (first, second) = (send_numbered(&alice, 40), 40..80);
    alice.cut();
    bob.cut();
    let second: Vec<_> = second.map(|i| alice.send("u:bob", &i.to_string())).collect();
    assert_eq!(seqs(first).await, (1..=40).collect::<Vec<_>>());
    bob.cut();
    assert_eq!(seqs(second).await, (41..=80).collect::<Vec<_>>());
    assert_eq!(bodies(&mut his, 80).await, numbered(80));
}

#[tokio::test]
async fn after_a_silent_or_failed_node_the_client_tries_the_next() {
    let model = Model::new();
    let listen = async || tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url =
        |listener: &tokio::net::TcpListener| format!("http://{}", listener.local_addr().unwrap());
    let silent = listen().await;
    let urls = [url(&silent), model.node("b").await];
    let (_alice, mut hers) = Client::connect(options(&urls, "alice"));
    let first = until(&mut hers, |event| Some(connected(event))).await;
    assert_eq!(first.as_deref(), Some("b"), "the client does not wait for the silent node");

    let urls = [url(&listen().await), model.node("c").await];
    let (_bob, mut his) = Client::connect(options(&urls, "bob"));
    assert_eq!(until(&mut his, connected).await, "c");
}

#[tokio::test]
async fn an_invalid_address_stops_the_client_at_once() {
    let password = Credential::Password { password: "secret".into(), register: true };
    for credential in [password, Credential::Token("alice".into())] {
        let urls = ["nonsense".to_owned()];
        let (_alice, mut hers) = Client::connect(Options::new(&urls, "alice", credential));
        let ended = |event: &Event| match event {
            Event::Disconnected { why: Why::Refused(fault), retry_in: None } => {
                Some(fault.message.clone())
            }
            _ => None,
        };
        let message = until(&mut hers, ended).await;
        assert!(
            message.contains("nonsense") && message.contains("http://127.0.0.1:8080"),
            "{message}"
        );
        assert_eq!(hers.recv().await, None);
    }
}

#[tokio::test]
async fn a_temporary_refusal_is_reported_as_delay() {
    let model = Model::new();
    let urls = [model.node("a").await];
    let (alice, mut hers) = Client::connect(options(&urls, "alice"));
    until(&mut hers, connected).await;
    model.world().refuse_messages = 1;
    let ticket = alice.send("u:bob", "hi");
    let delayed = |event: &Event| match event {
        Event::Delayed { conv, fault, .. } => Some((conv.clone(), fault.code.clone())),
        _ => None,
    };
    let reported = until(&mut hers, delayed).await;
    assert_eq!(reported, ("u:bob".to_owned(), "unavailable".to_owned()));
    assert_eq!(timeout(TIMEOUT, ticket).await.unwrap().unwrap().seq, 1);
}

#[tokio::test]
async fn lost_events_are_requested_again_and_repeated_ones_dropped() {
    let model = Model::new();
    let urls = [model.node("a").await];
    {
        let mut world = model.world();
        world.lose_events.extend([3, 4, 9, 20].map(|n| ("bob".to_owned(), n)));
        world.repeat_events = true;
    }
    let (_bob, mut his) = Client::connect(options(&urls, "bob"));
    let (alice, _hers) = Client::connect(options(&urls, "alice"));
    let tickets = send_numbered(&alice, 20);
    assert_eq!(bodies(&mut his, 20).await, numbered(20));
    drop(tickets);
    assert!(model.world().pulls >= 1);
}

#[tokio::test]
async fn no_message_overtakes_a_temporarily_refused_one() {
    let model = Model::new();
    let urls = [model.node("a").await];
    let (_bob, mut his) = Client::connect(options(&urls, "bob"));
    let (alice, mut hers) = Client::connect(Options { window: 4, ..options(&urls, "alice") });
    until(&mut hers, connected).await;
    model.world().refuse_messages = 6;
    let tickets = send_numbered(&alice, 12);
    assert_eq!(seqs(tickets).await, (1..=12).collect::<Vec<_>>());
    assert_eq!(bodies(&mut his, 12).await, numbered(12));
}

#[tokio::test]
async fn an_unanswered_message_is_repeated_with_its_cid_on_the_next_socket() {
    let model = Model::new();
    let urls = [model.node("a").await];
    let (alice, mut hers) = Client::connect(options(&urls, "alice"));
    until(&mut hers, connected).await;
    model.world().lose_message_replies = 1;
    let ticket = alice.send_with("u:bob", "mine-1", "text", "hi");
    while model.world().sends.is_empty() {
        tokio::task::yield_now().await;
    }
    alice.cut();
    let accepted = ticket.await.unwrap();
    assert!(accepted.dup);
    assert_eq!(model.world().sends, ["mine-1", "mine-1"]);
}

#[tokio::test]
async fn a_new_client_resumes_at_the_stored_position_and_names_its_mark() {
    let model = Model::new();
    let urls = [model.node("a").await];
    let (alice, _hers) = Client::connect(options(&urls, "alice"));
    seqs(send_numbered(&alice, 3)).await;
    let kept: Arc<Mutex<Option<Resume>>> = Arc::default();
    let keep = Arc::clone(&kept);
    let keeper: Keeper = Arc::new(move |at| *keep.lock().unwrap() = Some(at.clone()));
    let first = Options { keeper: Some(keeper), ..options(&urls, "bob") };
    let (bob, mut his) = Client::connect(first);
    assert_eq!(bodies(&mut his, 3).await, numbered(3));
    bob.close();
    while his.recv().await.is_some() {}
    let resume = kept.lock().unwrap().clone();
    assert_eq!(resume, Some(Resume { n: 3, epoch: "epoch-0".into(), mark: Some(103) }));
    let (bob, mut his) =
        Client::connect(Options { resume: resume.clone(), ..options(&urls, "bob") });
    until(&mut his, connected).await;
    let login = model.world().auths.last().unwrap().clone();
    assert_eq!(login["resume"], json!({"n": 3, "epoch": "epoch-0", "mark": 103}));
    assert_eq!(bob.position().await, resume);
    alice.send("u:bob", "after").await.unwrap();
    assert_eq!(bodies(&mut his, 1).await, ["after"]);
}

#[tokio::test]
async fn a_new_epoch_is_reported() {
    let model = Model::new();
    let urls = [model.node("a").await];
    let (bob, mut his) = Client::connect(options(&urls, "bob"));
    until(&mut his, connected).await;
    model.world().epoch += 1;
    bob.cut();
    let fresh = |event: &Event| match event {
        Event::Fresh { reason, .. } => Some(reason.clone()),
        _ => None,
    };
    assert_eq!(until(&mut his, fresh).await, "unknown_epoch");
}

#[tokio::test]
async fn each_close_code_has_its_reaction() {
    let model = Model::new();
    let urls = [model.node("a").await];
    let (_bob, mut his) = Client::connect(options(&urls, "bob"));
    until(&mut his, connected).await;
    model.close_all(4001);
    until(&mut his, connected).await;
    model.close_all(4200);
    until(&mut his, connected).await;
    assert!(model.world().auths[1]["resume"].is_object());
    assert!(model.world().auths[2]["resume"].is_null());
    model.close_all(4305);
    let ended = |event: &Event| match event {
        Event::Disconnected { why: Why::Closed(code, _), retry_in: None } => *code,
        _ => None,
    };
    assert_eq!(until(&mut his, ended).await, 4305);
    assert_eq!(his.recv().await, None);
}

#[tokio::test]
async fn the_acks_option_decides_which_events_are_acknowledged() {
    let model = Model::new();
    let urls = [model.node("a").await];
    let manual = Options { acks: Acks::Manual, ..options(&urls, "bob") };
    let never = Options { acks: Acks::Never, device: "two".into(), ..options(&urls, "bob") };
    let (bob, mut his) = Client::connect(manual);
    let (_never, mut theirs) = Client::connect(never);
    let (alice, _hers) = Client::connect(options(&urls, "alice"));
    seqs(send_numbered(&alice, 3)).await;
    assert_eq!(bodies(&mut his, 3).await.len() + bodies(&mut theirs, 3).await.len(), 6);
    bob.ack(2);
    let key = ("bob".to_owned(), "main".to_owned());
    let acked = async {
        while !model.world().acked.contains_key(&key) {
            tokio::task::yield_now().await;
        }
    };
    timeout(TIMEOUT, acked).await.unwrap();
    assert_eq!(model.world().acked[&key], 2);
    assert!(!model.world().acked.contains_key(&("bob".to_owned(), "two".to_owned())));
}

#[tokio::test]
async fn an_observer_sees_every_frame() {
    let model = Model::new();
    let urls = [model.node("a").await];
    let log: Arc<Mutex<Vec<String>>> = Arc::default();
    let shared = Arc::clone(&log);
    let observer: Observer = Arc::new(move |frame| {
        shared.lock().unwrap().push(match frame {
            Seen::Opened(_) => "opened".to_owned(),
            Seen::Out(bytes) => format!("> {}", String::from_utf8_lossy(bytes)),
            Seen::In(bytes) => format!("< {}", String::from_utf8_lossy(bytes)),
            Seen::Ended => "ended".to_owned(),
        });
    });
    let observed = Options { observer: Some(observer), ..options(&urls, "alice") };
    let (alice, mut hers) = Client::connect(observed);
    until(&mut hers, connected).await;
    alice.close();
    while hers.recv().await.is_some() {}
    let log = log.lock().unwrap();
    assert_eq!(log[0], "opened");
    assert!(log[1].contains("hello") && log[2].contains("auth"), "{log:?}");
    assert_eq!(log.last().unwrap(), "ended");
}
