//! Mailbox tests: deduplication, receipts, expiry and checkpoints.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use super::checkpoint::{self, CheckpointIndex, Loader};
use super::log::ReadResult;
use super::rules::{Effect, Mailbox, Now, Policy};
use crate::features::devices::DEVICES_MAX;
use crate::ids::{
    Cid, Conversation, DeviceId, Epoch, Kind, MessageId, Number, Seq, ShardId, Timestamp, UserId,
};
use crate::level::NEWEST;
use crate::message::{
    Accepted, Content, Entry, EntryKind, Extra, Position, Refusal, Resume, Resumed, Send,
};
use crate::packet::{Envelope, EnvelopeKind, Start};
use crate::shard::state::{Batch, Command, State};
use cids::{copied, used};

mod account;
mod branch;
mod cids;
mod clocks;
mod group_lists;
mod model;
mod read_reports;
mod stored_form;

const DAY: Duration = Duration::from_secs(86_400);
const CREATED_AT: Timestamp = Timestamp(1_000_000);

fn user(name: &str) -> UserId {
    UserId::parse(name).unwrap()
}

fn device(name: &str) -> DeviceId {
    DeviceId::parse(name).unwrap()
}

fn message(from: &str, cid: &str, body: &str) -> Send {
    let kind = Kind::parse("text").unwrap();
    let content = Content { kind, body: body.into(), reply_to: None, extra: Extra::None };
    Send {
        from: user(from),
        device: device("phone"),
        to: Conversation::User(user("bob")),
        cid: Cid::parse(cid).unwrap(),
        content: Arc::new(content),
    }
}

fn policy(history_days: u32) -> Policy {
    Policy { expiry: 30 * DAY, history: history_days * DAY }
}

struct Bench {
    mailbox: Mailbox,
    clock: Timestamp,
    policy: Policy,
    mids: u128,
    level: u8,
}

impl Bench {
    fn new(history_days: u32) -> Self {
        let mailbox = Mailbox::new(user("bob"), Epoch(1));
        Self { mailbox, clock: CREATED_AT, policy: policy(history_days), mids: 0, level: NEWEST }
    }

    fn now(&self) -> Now {
        Now {
            level: self.level,
            wall: self.clock,
            cautious: self.clock,
            policy: self.policy,
            large: crate::mailbox::rules::LARGE_GROUP,
        }
    }

    fn pass(&mut self, span: Duration) {
        self.clock = self.clock.after(span);
    }

    fn append(&mut self, from: &str, cid: &str) -> (Result<Accepted, Refusal>, Vec<Effect>) {
        self.mids += 1;
        let (mut effects, mid) = (Vec::new(), MessageId(self.mids));
        let send = message(from, cid, "hi");
        let result = self.mailbox.append(send, mid, self.now(), &mut effects);
        self.mailbox.check();
        (result, effects)
    }

    fn connect(&mut self, name: &str) -> Result<(), Refusal> {
        self.mailbox.ensure_device(&device(name), self.now())
    }

    fn ack(&mut self, name: &str, n: u64) -> Vec<Effect> {
        let mut effects = Vec::new();
        self.mailbox.acknowledge(&device(name), Number(n), self.now(), &mut effects);
        self.mailbox.check();
        effects
    }

    fn expire(&mut self) -> Vec<Effect> {
        let mut effects = Vec::new();
        self.mailbox.expire(self.now(), &mut effects);
        self.mailbox.check();
        let due = self.mailbox.due(self.policy);
        assert!(due.is_none_or(|at| at > self.clock), "`expire` left work");
        effects
    }

    fn low(&self) -> u64 {
        self.mailbox.log().low().0
    }
}

fn receipt(to: &str, delivered: u64, read: u64) -> Effect {
    let (delivered, read) = (Seq(delivered), Seq(read));
    let what = EnvelopeKind::Receipt { by: user("bob"), delivered, read };
    Effect::Enclose(Envelope { to: user(to), what })
}

fn expired(to: &str, mid: u128, seq: u64) -> Effect {
    let what = EnvelopeKind::Expired { by: user("bob"), mid: MessageId(mid), seq: Seq(seq) };
    Effect::Enclose(Envelope { to: user(to), what })
}

#[test]
fn a_message_is_logged_and_copied_to_its_sender() {
    let mut bench = Bench::new(30);
    let (result, effects) = bench.append("alice", "c1");
    let (mid, seq, at) = (MessageId(1), Seq(1), CREATED_AT);
    assert_eq!(result, Ok(Accepted { mid, seq, at, dup: false }));
    let send = message("alice", "c1", "hi");
    let (from, device, content) = (send.from, send.device, send.content);
    let what = EntryKind::Message {
        mid,
        from: from.clone(),
        device: device.clone(),
        seq,
        content: Arc::clone(&content),
    };
    let entry = Entry { n: Number(1), at, what };
    let conv = Conversation::User(user("bob"));
    let what = EnvelopeKind::Sent { mid, conv, seq, at, cid: send.cid, device, content };
    let copy = Envelope { to: from, what };
    assert_eq!(effects, [Effect::Logged(entry), Effect::Enclose(copy)]);
}

#[test]
fn a_retried_message_is_stored_once() {
    let mut bench = Bench::new(30);
    let first = bench.append("alice", "c1").0.unwrap();
    bench.pass(29 * DAY);
    let again = bench.append("alice", "c1");
    assert_eq!(again, (Ok(Accepted { dup: true, ..first }), vec![]));
    let mut effects = Vec::new();
    let other = message("alice", "c1", "other");
    let other = bench.mailbox.append(other, MessageId(9), bench.now(), &mut effects);
    assert_eq!((other, effects.len()), (Err(Refusal::Conflict), 0));
    assert_eq!(bench.append("carol", "c1").0.unwrap().seq, Seq(1));
}

#[test]
fn a_cid_is_free_again_after_its_time() {
    let mut bench = Bench::new(60);
    bench.connect("phone").unwrap();
    bench.append("alice", "c1").0.unwrap();
    bench.ack("phone", 1);
    bench.pass(30 * DAY);
    bench.ack("phone", 1);
    bench.expire();
    assert!(!bench.append("alice", "c1").0.unwrap().dup);
    assert_eq!(bench.low(), 0, "the history still has the first message");
}

#[test]
fn receipts_follow_the_first_device_and_never_go_back() {
    let mut bench = Bench::new(30);
    bench.connect("phone").unwrap();
    bench.connect("tablet").unwrap();
    bench.append("alice", "c1").0.unwrap();
    bench.append("carol", "c1").0.unwrap();
    bench.append("alice", "c2").0.unwrap();
    let receipts = bench.ack("phone", 3);
    assert_eq!(receipts, [receipt("alice", 2, 0), receipt("carol", 1, 0)]);
    assert_eq!(bench.ack("phone", 2), []);
    assert_eq!(bench.mailbox.device(&device("phone")).unwrap().acked, Number(3));
    assert_eq!(bench.ack("tablet", 3), []);
    let mut effects = Vec::new();
    let conv = Conversation::User(user("alice"));
    for seq in [1, 1, 99] {
        bench.mailbox.read(&conv, Seq(seq), crate::level::NEWEST, &mut effects);
    }
    assert_eq!(effects, [receipt("alice", 2, 1), receipt("alice", 2, 2)]);
}

#[test]
fn a_receipt_without_a_change_is_not_logged() {
    let mut bench = Bench::new(30);
    let mut logged = Vec::new();
    for (delivered, read) in [(3, 1), (2, 1), (3, 1), (3, 3)] {
        let (delivered, read) = (Seq(delivered), Seq(read));
        let receipt = EnvelopeKind::Receipt { by: user("alice"), delivered, read };
        bench.mailbox.receive(receipt, bench.now(), &mut logged);
        bench.mailbox.check();
    }
    assert_eq!(logged.len(), 2);
}

#[test]
fn without_history_entries_go_when_every_device_has_them() {
    let mut bench = Bench::new(0);
    bench.connect("phone").unwrap();
    bench.connect("tablet").unwrap();
    bench.append("alice", "c1").0.unwrap();
    bench.append("alice", "c2").0.unwrap();
    bench.ack("phone", 2);
    assert_eq!(bench.low(), 0);
    bench.ack("tablet", 1);
    assert_eq!(bench.low(), 1);
    let mut effects = Vec::new();
    bench.mailbox.remove_device(&device("tablet"), bench.now(), &mut effects).unwrap();
    assert_eq!((effects.len(), bench.low()), (1, 2));
    assert!(bench.append("alice", "c1").0.unwrap().dup);
}

#[test]
fn history_keeps_entries_that_every_device_has() {
    let mut bench = Bench::new(30);
    bench.connect("phone").unwrap();
    bench.append("alice", "c1").0.unwrap();
    bench.pass(10 * DAY);
    bench.ack("phone", 1);
    bench.pass(29 * DAY);
    bench.ack("phone", 1);
    bench.expire();
    assert_eq!(bench.low(), 0);
    bench.pass(2 * DAY);
    bench.expire();
    assert_eq!(bench.low(), 1);
}

#[test]
fn history_waits_for_a_device_that_came_later() {
    let mut bench = Bench::new(7);
    bench.connect("phone").unwrap();
    bench.append("alice", "c1").0.unwrap();
    bench.ack("phone", 1);
    bench.pass(6 * DAY);
    bench.connect("tablet").unwrap();
    bench.pass(3 * DAY);
    bench.expire();
    assert_eq!(bench.low(), 0);
    bench.ack("tablet", 1);
    assert_eq!(bench.low(), 1);
}

#[test]
fn an_undelivered_message_expires_with_one_notice_to_its_sender() {
    let mut bench = Bench::new(30);
    bench.connect("phone").unwrap();
    bench.append("alice", "c1").0.unwrap();
    bench.pass(DAY);
    bench.append("carol", "c1").0.unwrap();
    bench.pass(29 * DAY - Duration::from_millis(1));
    bench.ack("phone", 0);
    assert_eq!(bench.expire(), []);
    bench.pass(Duration::from_millis(1));
    assert_eq!(bench.expire(), [expired("alice", 1, 1)]);
    assert_eq!((bench.expire(), bench.low()), (vec![], 1));
    assert_eq!(bench.ack("phone", 2), [receipt("carol", 1, 0)]);
    bench.pass(31 * DAY);
    let gone = Effect::DeviceGone(device("phone"));
    assert_eq!(bench.expire(), [gone]);
    bench.pass(31 * DAY);
    assert_eq!((bench.expire(), bench.low()), (vec![], 2));
}

#[test]
fn a_cid_is_remembered_as_long_as_it_was_promised() {
    let mut bench = Bench::new(0);
    bench.connect("phone").unwrap();
    bench.append("alice", "c1").0.unwrap();
    bench.ack("phone", 1);
    bench.pass(30 * DAY - Duration::from_millis(1));
    bench.ack("phone", 1);
    assert_eq!((bench.expire(), bench.low()), (vec![], 1));
    assert!(bench.append("alice", "c1").0.unwrap().dup);
}

#[test]
fn a_clock_that_jumps_expires_nothing() {
    let mut bench = Bench::new(30);
    bench.connect("phone").unwrap();
    bench.append("alice", "c1").0.unwrap();
    let jumped = Now { wall: CREATED_AT.after(400 * DAY), ..bench.now() };
    let mut effects = Vec::new();
    bench.mailbox.expire(jumped, &mut effects);
    assert_eq!((effects, bench.low()), (vec![], 0));
    assert_eq!(bench.ack("phone", 1), [receipt("alice", 1, 0)], "the device is still known");
}

/// Rules of level 1.
#[test]
fn the_clock_that_expires_follows_a_jump_in_steps_and_never_goes_back() {
    let mut state = State::new(ShardId(0), 1);
    let mut cautious = Vec::new();
    for (index, wall) in
        (1..).zip([CREATED_AT, CREATED_AT.after(40 * DAY), CREATED_AT, CREATED_AT.after(DAY)])
    {
        state.apply(index, 1, Batch { wall, ..Batch::default() }, &mut Vec::new());
        cautious.push(state.now().cautious);
    }
    let steps = [0, 1, 1, 2].map(|steps| CREATED_AT.after(DAY / 24 * steps));
    assert_eq!(cautious, steps);
}

#[test]
fn bytes_wait_until_a_device_has_them_or_they_expire() {
    let mut bench = Bench { level: 2, ..Bench::new(30) };
    bench.connect("phone").unwrap();
    let one = bench.append("alice", "c1").1;
    let Effect::Logged(entry) = &one[0] else { panic!("expected a log entry first, got {one:?}") };
    assert_eq!(bench.mailbox.undelivered_bytes(), entry.weight() as u64);
    bench.append("alice", "c1").0.unwrap();
    bench.append("carol", "c1").0.unwrap();
    assert_eq!(bench.mailbox.undelivered_bytes(), 2 * entry.weight() as u64);
    bench.ack("phone", 2);
    assert_eq!(bench.mailbox.undelivered_bytes(), 0);
    bench.append("alice", "c2").0.unwrap();
    bench.pass(30 * DAY);
    bench.ack("phone", 0);
    bench.expire();
    assert_eq!((bench.mailbox.undelivered(), bench.mailbox.undelivered_bytes()), (0, 0));
}

#[test]
fn replicas_that_count_bytes_from_different_moments_agree() {
    let mut bench = Bench { level: 2, ..Bench::new(30) };
    bench.connect("phone").unwrap();
    bench.append("alice", "c1").0.unwrap();
    let older = Mailbox { backlog: Default::default(), ..bench.mailbox.clone() };
    assert_ne!(older.undelivered_bytes(), bench.mailbox.undelivered_bytes());
    assert_eq!(checkpoint::digest(&older), checkpoint::digest(&bench.mailbox));
}

#[test]
fn a_user_has_a_few_devices() {
    let mut bench = Bench::new(30);
    for at in 0..DEVICES_MAX {
        bench.connect(&format!("d{at}")).unwrap();
    }
    assert_eq!(bench.connect("one-more"), Err(Refusal::TooManyDevices));
    assert_eq!(bench.connect("d0"), Ok(()));
    let mut effects = Vec::new();
    let removed = bench.mailbox.remove_device(&device("none"), bench.now(), &mut effects);
    assert_eq!(removed, Err(Refusal::NotFound));
}

#[test]
fn delivery_resumes_or_names_the_reason() {
    let mut bench = Bench::new(0);
    bench.connect("phone").unwrap();
    for cid in ["c1", "c2", "c3"] {
        bench.append("alice", cid).0.unwrap();
    }
    bench.ack("phone", 2);
    let phone = device("phone");
    let at = |epoch, n| Start::Resume(Resume { epoch: Epoch(epoch), n: Number(n) });
    for (start, from, resumed) in [
        (Start::Device, 2, Resumed::NotAsked),
        (at(1, 3), 3, Resumed::Yes),
        (at(1, 2), 2, Resumed::Yes),
        (at(1, 1), 2, Resumed::Trimmed),
        (at(1, 4), 2, Resumed::UnknownEpoch),
        (at(2, 3), 2, Resumed::UnknownEpoch),
    ] {
        let position = bench.mailbox.position(&phone, start);
        let (epoch, from, head) = (Epoch(1), Number(from), Number(3));
        assert_eq!(position, Position { epoch, from, head, resumed });
    }
}

mod actor {
    use std::sync::{Arc, Mutex};

    use ractor::Actor;

    use super::super::send_queue::{Input, NO_TICKET, Output};
    use super::super::{Arguments, Mailbox, Msg, Port};
    use super::{device, user};
    use crate::features::change::Change;
    use crate::ids::{Number, UserId};

    struct RecordingPort(Mutex<Vec<Output>>, tokio::sync::Notify);

    impl Port for RecordingPort {
        fn carry_out(&self, _: &UserId, outputs: Vec<Output>) {
            self.0.lock().unwrap().extend(outputs);
            self.1.notify_one();
        }
    }

    #[tokio::test]
    async fn the_actor_flushes_merged_acknowledgements() {
        let done = Arc::new(RecordingPort(Mutex::default(), tokio::sync::Notify::new()));
        let port: Arc<dyn Port> = Arc::clone(&done) as Arc<dyn Port>;
        let arguments = Arguments { owner: user("bob"), tickets: 0, port };
        let (actor, handle) = Mailbox::spawn(None, Mailbox, arguments).await.unwrap();
        for n in 1..=3 {
            let input =
                Input::Acknowledge { device: device("phone"), n: Number(n), delivers: true };
            actor.cast(Msg::Inputs(vec![input])).unwrap();
        }
        done.1.notified().await;
        while done.0.lock().unwrap().len() < 2 {
            done.1.notified().await;
        }
        let acked = |n| {
            let change = Change::Acknowledge { device: device("phone"), n: Number(n) };
            Output::Propose { ticket: NO_TICKET, change }
        };
        assert_eq!(*done.0.lock().unwrap(), [acked(1), acked(3)]);
        actor.cast(Msg::Crash).unwrap();
        handle.await.unwrap();
    }
}
