//! Tests of the counters: room of senders, charges and additions to groups.

use std::sync::Arc;
use std::time::Duration;

use super::*;
use crate::ids::{
    BootId, Cid, DeviceId, Epoch, Kind, MessageId, NodeId, Seq, SessionId, Timestamp,
};
use crate::level::NEWEST;
use crate::mailbox::change::Outcome;
use crate::mailbox::rules::{LARGE_GROUP, Policy};
use crate::mailbox::send_queue::{Input, Output, SendQueue};
use crate::message::{Content, Extra, Refusal, Send};
use crate::packet::{EnvelopeKind, ShardEvent, StreamPosition};

const MAX: Size = Size { messages: 80, bytes: 1 << 20 };
const SHARE: Refusal = Refusal::Limit(Limit::StrangerShare);

fn user(name: &str) -> UserId {
    UserId::parse(name).unwrap()
}

fn phone() -> DeviceId {
    DeviceId::parse("phone").unwrap()
}

fn day(day: u64) -> Now {
    let wall = Timestamp(1).after(Duration::from_secs(day * 86_400));
    Now { level: NEWEST, wall, cautious: wall, policy: Policy::default(), large: LARGE_GROUP }
}

fn message(from: &str, number: u64, bytes: usize) -> Send {
    let (kind, body) = (Kind::parse("text").unwrap(), "x".repeat(bytes).into());
    let content = Arc::new(Content { kind, body, reply_to: None, extra: Extra::None });
    let (to, cid) = (Conversation::User(user("bob")), Cid::parse(&number.to_string()).unwrap());
    Send { from: user(from), device: phone(), to, cid, content }
}

/// Mailbox of bob, with ann as a contact.
struct Bench {
    mailbox: Mailbox,
    queue: SendQueue,
    /// Ticket of the newest proposal.
    ticket: u64,
}

impl Bench {
    fn new() -> Self {
        let mut mailbox = Mailbox::new(user("bob"), Epoch(1));
        let Send { device, cid, content, .. } = message("bob", 0, 40);
        let (mid, conv, seq) = (MessageId(0), Conversation::User(user("ann")), Seq(1));
        let copy = EnvelopeKind::Sent { mid, conv, seq, at: Timestamp(1), cid, device, content };
        mailbox.receive(copy, day(0), &mut Vec::new());
        mailbox.ensure_device(&phone(), day(0)).unwrap();
        Self { mailbox, queue: SendQueue::new(user("bob")), ticket: 0 }
    }

    fn propose(&mut self, send: &Send) -> Result<(), Refusal> {
        let session = SessionId { node: NodeId(1), boot: BootId(1), count: 1 };
        let position = StreamPosition { generation: 0, count: 0 };
        let admission = Ok(Some(self.mailbox.room_for(&send.from, MAX)));
        let (send, mid) = (Box::new(send.clone()), MessageId(0));
        match self.handle(Input::Send { session, position, send, mid, admission }) {
            Some(Output::Tell(_, ShardEvent::Sent { result, .. })) => return result.map(drop),
            Some(Output::Propose { ticket, .. }) => self.ticket = ticket,
            joined => assert_eq!(joined, None),
        }
        Ok(())
    }

    fn handle(&mut self, input: Input) -> Option<Output> {
        let mut out = Vec::new();
        self.queue.handle(Duration::ZERO, input, &mut out);
        out.pop()
    }

    /// Stores messages until one is refused. Returns their number and the refusal.
    fn fill(&mut self, from: &str, bytes: usize) -> (u64, Refusal) {
        for count in 0..=MAX.messages {
            let send = message(from, self.ticket, bytes);
            if let Err(refusal) = self.propose(&send) {
                return (count, refusal);
            }
            let mid = MessageId(self.ticket.into());
            self.mailbox.append(send, mid, day(0), &mut Vec::new()).unwrap();
            self.handle(Input::Outcome { ticket: self.ticket, outcome: Outcome::Done }).unwrap();
        }
        panic!("no limit for {from}")
    }

    fn hear(&mut self, group: &str, by: &str, news: News) {
        let (group, news) = (GroupId::parse(group).unwrap(), Arc::new(news));
        let what = EntryKind::Group { group, seq: Seq(1), at: Timestamp(1), by: user(by), news };
        self.mailbox.hear(&what, None, day(0), &mut Vec::new());
    }

    fn add_to_groups(&mut self, by: &str, count: u64) {
        for number in 0..count {
            let news = News::Created { title: "Club".into(), users: vec![user(by), user("bob")] };
            self.hear(&format!("{by}{number}"), by, news);
        }
    }
}

#[test]
fn one_stranger_gets_an_eighth_and_all_strangers_half() {
    // With its kind and the fixed part, the larger message counts as 16 KiB.
    for (bytes, eighth) in [(0, 10), (16_384 - 260, 8)] {
        let mut bench = Bench::new();
        for stranger in ["s3", "s1", "s4", "s2"] {
            assert_eq!(bench.fill(stranger, bytes), (eighth, SHARE));
        }
        assert_eq!(bench.fill("s5", bytes), (0, SHARE));
        assert_eq!(bench.fill("ann", bytes), (4 * eighth, Refusal::MailboxFull));
    }
}

#[test]
fn proposals_in_flight_take_room_but_their_retries_fit() {
    let mut bench = Bench::new();
    for stranger in ["s1", "s2", "s3", "s4"] {
        (0..10).for_each(|number| bench.propose(&message(stranger, number, 0)).unwrap());
        assert_eq!(bench.propose(&message(stranger, 10, 0)), Err(SHARE));
        assert_eq!(bench.propose(&message(stranger, 9, 0)), Ok(()));
    }
    assert_eq!(bench.fill("s5", 0), (0, SHARE));
    assert_eq!(bench.fill("ann", 0).0, 40);
}

#[test]
fn delivery_and_expiry_free_the_room() {
    let mut bench = Bench::new();
    bench.fill("eve", 0);
    // The first entry is the message to ann.
    bench.mailbox.acknowledge(&phone(), Number(4), day(0), &mut Vec::new());
    assert_eq!(bench.fill("eve", 0).0, 3);
    bench.mailbox.expire(day(31), &mut Vec::new());
    assert_eq!(bench.mailbox.shares.waiting, WaitingMessages::NEW);
}

#[test]
fn entries_that_others_cause_take_neither_room_nor_storage() {
    let mut bench = Bench::new();
    let before = bench.mailbox.usage(day(0));
    bench.add_to_groups("eve", 100);
    for seq in (1..100).map(Seq) {
        let receipt = EnvelopeKind::Receipt { by: user("eve"), delivered: seq, read: seq };
        let expired = EnvelopeKind::Expired { by: user("eve"), mid: MessageId(1), seq };
        for notice in [receipt, expired] {
            bench.mailbox.receive(notice, day(0), &mut Vec::new());
        }
    }
    assert_eq!(bench.fill("ann", 0).0, MAX.messages);
    assert_eq!(bench.mailbox.usage(day(0)), before);
}

#[test]
fn a_charge_lasts_as_long_as_a_copy_can() {
    let mut mailbox = Bench::new().mailbox;
    assert_eq!([91, 104].map(|at| mailbox.usage(day(at)).bytes), [600, 0]);
    for at in 200..1_000 {
        mailbox.charge(Usage { bytes: 1, groups: 0 }, day(at));
    }
    assert!((91..=104).contains(&mailbox.usage(day(999)).bytes));
    assert!(mailbox.shares.usage.0.len() <= 10);
}

#[test]
fn additions_to_groups_have_the_same_shares() {
    let mut bench = Bench::new();
    let may = |bench: &Bench, by| bench.mailbox.admit_membership(&user(by), 16).is_ok();
    bench.add_to_groups("eve", 20);
    assert!(!may(&bench, "eve") && may(&bench, "a"), "an excess takes nothing from others");
    for stranger in ["a", "b", "c"] {
        bench.add_to_groups(stranger, 2);
    }
    assert!(!may(&bench, "d") && may(&bench, "ann"));
    bench.add_to_groups("ann", 8);
    assert!(!may(&bench, "ann"));
    bench.hear("a0", "bob", News::Left);
    assert!(may(&bench, "a"));
}
