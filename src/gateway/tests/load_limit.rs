//! Load limit tests: many connections share a small limit for messages in flight.

use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use actors::clock;
use actors::ids::{BootId, NodeId, SessionId};
use actors::message::Refusal;
use actors::packet::{ShardEvent, ShardRequest};
use actors::router::Inbound;
use actors::session::Session;
use proptest::prelude::ProptestConfig;
use proptest::{prop_assert, prop_assert_eq, proptest};
use serde_json::json;

use super::super::action::Action;
use super::super::load_limit::{LoadLimit, Share};
use super::super::rules::Connection;
use super::super::wire::{Body, Code, Error, Format, Outgoing, decode};
use super::super::work_queue::Place;
use super::super::{Limits, Now, Tokens};
use super::model::{SessionsSupervisor, answers};

fn at(ms: u64) -> Now {
    Now { running: Duration::from_millis(ms), wall: clock::wall() }
}

/// Reply to a message.
type SendReply = Result<(), Error>;

/// Connections with a shared limit, and a shard leader that answers on request.
struct World {
    limits: Limits,
    load_limit: Arc<LoadLimit>,
    sockets: Vec<Connection>,
    /// Unsent replies of the leader, each with the index of its connection.
    request: VecDeque<(usize, ShardEvent)>,
    refusal: Option<Refusal>,
    /// Answers that the connections have reported for the metrics.
    reported: Vec<(Option<Code>, Duration)>,
}

impl World {
    /// Opens connections that share a limit of `slots` messages in flight.
    fn new(sockets: usize, slots: usize) -> Self {
        let limits = Limits { frames_per_second: 0, sends_max: slots, ..Limits::default() };
        let load_limit: Arc<LoadLimit> = Arc::default();
        let open = |_| {
            let id = SessionId { node: NodeId(1), boot: BootId(1), count: 1 };
            let session = Session::new(id, 4, Arc::clone(&limits.session));
            Connection::new(session, Share::of(&load_limit), Place::alone(), &limits, at(0))
        };
        let connections = (0..sockets).map(open).collect();
        let (request, refusal) = (VecDeque::new(), None);
        let mut world = Self {
            sockets: connections,
            limits,
            load_limit,
            request,
            refusal,
            reported: Vec::new(),
        };
        for socket in 0..sockets {
            let auth = json!({"id": "a", "op": "auth", "d": {"token": "good", "device": "phone"}});
            world.say(socket, &auth, 0);
        }
        world
    }

    /// Handles a frame of a client, and returns the immediate replies to its messages.
    fn say(&mut self, socket: usize, frame: &serde_json::Value, ms: u64) -> Vec<(u64, SendReply)> {
        let frame = decode(Format::Json, frame.to_string().as_bytes()).unwrap();
        let admit = |token: &str| Ok(SessionsSupervisor.verify(token)?);
        let mut actions = Vec::new();
        self.sockets[socket].frame(frame, &self.limits, at(ms), admit, &mut actions);
        self.perform(socket, actions, ms)
    }

    fn send(&mut self, socket: usize, number: u64, ms: u64) -> Vec<(u64, SendReply)> {
        let to = format!("u:u{socket}");
        let d = json!({"to": to, "cid": format!("c{number}"), "kind": "text", "body": ""});
        self.say(socket, &json!({"id": number.to_string(), "op": "send", "d": d}), ms)
    }

    /// Sends messages, and returns the number of admitted ones.
    fn send_all(&mut self, socket: usize, numbers: RangeInclusive<u64>, ms: u64) -> usize {
        let before = self.request.len();
        numbers.for_each(|number| drop(self.send(socket, number, ms)));
        self.request.len() - before
    }

    /// Sends the oldest reply of the leader. Returns the connection and the replies that its client
    /// gets.
    fn answer(&mut self, ms: u64) -> Option<(usize, Vec<(u64, SendReply)>)> {
        let (socket, mut tell) = self.request.pop_front()?;
        if let (Some(refusal), ShardEvent::Sent { result, .. }) = (self.refusal, &mut tell) {
            *result = Err(refusal);
        }
        let mut actions = Vec::new();
        self.sockets[socket].inbound(Inbound::Tell(tell), at(ms), &mut actions);
        Some((socket, self.perform(socket, actions, ms)))
    }

    fn perform(&mut self, socket: usize, actions: Vec<Action>, ms: u64) -> Vec<(u64, SendReply)> {
        let (mut replies, mut queue) = (Vec::new(), VecDeque::from(actions));
        while let Some(action) = queue.pop_front() {
            match action {
                Action::Tell(Outgoing::Ok { re, body: Body::Sent(_) }) => {
                    replies.push((re.parse().unwrap(), Ok(())));
                }
                Action::Tell(Outgoing::Err { re, error }) => {
                    replies.push((re.unwrap().parse().unwrap(), Err(error)));
                }
                Action::LeaderRequest(request) => {
                    let is_send = matches!(request.ask, ShardRequest::Send { .. });
                    let tells = answers(request, None).into_iter();
                    if is_send {
                        self.request.extend(tells.map(|tell| (socket, tell)));
                        continue;
                    }
                    let mut more = Vec::new();
                    for tell in tells {
                        self.sockets[socket].inbound(Inbound::Tell(tell), at(ms), &mut more);
                    }
                    queue.extend(more);
                }
                Action::Answered(refused, took) => self.reported.push((refused, took)),
                Action::Close(why) => panic!("the connection must stay open: {why:?}"),
                _ => {}
            }
        }
        replies
    }

    /// Returns the retry time of a connection without capacity.
    fn wait(&mut self, socket: usize, ms: u64) -> u64 {
        const NEW: u64 = 1_000_000;
        let replies = self.send(socket, NEW, ms);
        let [(NEW, Err(error))] = &replies[..] else {
            panic!("expected a refusal for lack of capacity: {replies:?}")
        };
        assert_eq!(error.code, Code::RateLimited);
        error.retry_after_ms.unwrap()
    }
}

#[test]
fn a_message_that_is_never_repeated_delays_others_only_briefly() {
    let mut world = World::new(3, 7);
    assert_eq!(world.send_all(1, 1..=7, 0), 7);
    assert_eq!(world.send_all(0, 1..=4_000, 0), 0);
    assert_eq!(world.wait(2, 100), 200 + 4_000 / 2);
    let due = world.sockets[0].due(at(100)).as_millis();
    assert_eq!(due, 2_200, "the announced retry time plus a round trip");
    let mut actions = Vec::new();
    world.sockets[0].sweep(at(2_200), &mut actions);
    assert_eq!(actions, []);
    assert_eq!(world.wait(1, 2_200), 200);
    let due = world.sockets[0].due(at(2_200)).as_millis();
    assert_eq!(due, 5_000, "only the ping for a silent client is left");
}

#[test]
fn refusals_for_other_reasons_do_not_extend_retry_times() {
    let mut world = World::new(3, 16);
    (world.limits.frames_per_second, world.limits.frames_burst) = (1, 5);
    assert_eq!(
        world.send_all(0, 1..=1_000, 0),
        5,
        "the rate limit of the connection refuses the others"
    );
    world.limits.frames_per_second = 0;
    assert_eq!(world.send_all(1, 1..=5, 0), 5);
    world.refusal = Some(Refusal::MailboxFull);
    while world.answer(1).is_some() {}
    assert_eq!(
        world.send_all(1, 6..=1_000, 2),
        0,
        "no new message is accepted before the refused ones"
    );
    assert_eq!(
        world.send_all(2, 1..=14, 2),
        14,
        "two of 16 are reserved for connections without messages in flight"
    );
    assert_eq!(world.wait(2, 2), 200);
}

#[test]
fn final_refusals_count_as_answered_messages() {
    for refusal in [None, Some(Refusal::Blocked), Some(Refusal::MailboxFull)] {
        let mut world = World::new(1, 16_384);
        world.refusal = refusal;
        for ms in 0..100 {
            world.send(0, 1, ms);
            world.answer(ms + 1);
        }
        world.send_all(0, 1..=100, 100);
        assert_eq!(world.send_all(0, 101..=110, 1_200), 10, "{refusal:?}");
    }
}

#[test]
fn a_retry_in_flight_needs_no_capacity_and_gets_its_own_reply() {
    let mut world = World::new(1, 1);
    let d = json!({"to": "u:u0", "cid": "c1", "body": ""});
    world.send(0, 1, 0);
    assert_eq!(world.say(0, &json!({"id": "2", "op": "send", "d": d}), 0), []);
    assert_eq!(world.answer(5), Some((0, vec![(1, Ok(())), (2, Ok(()))])));
    assert_eq!((world.request.len(), world.load_limit.figures().in_flight), (0, 0));
}

#[test]
fn a_message_is_refused_until_its_predecessor_is_in_flight() {
    let mut world = World::new(1, 16);
    let refusal = |world: &mut World, after: &str| {
        let d = json!({"to": "u:u0", "cid": "c2", "after": after, "body": ""});
        let (_, reply) = world.say(0, &json!({"id": "2", "op": "send", "d": d}), 0).pop()?;
        reply.err().map(|error| (error.code, error.retry_after_ms))
    };
    assert_eq!(refusal(&mut world, "c1"), Some((Code::RateLimited, Some(200))));
    assert_eq!(refusal(&mut world, "c2"), Some((Code::BadRequest, None)));
    assert_eq!(refusal(&mut world, "no cid"), Some((Code::RateLimited, Some(200))));
    world.send(0, 1, 0);
    assert_eq!((refusal(&mut world, "c1"), world.request.len()), (None, 2));
}

#[test]
fn each_answer_is_reported_with_its_time() {
    let mut world = World::new(1, 16);
    world.send(0, 1, 1_000);
    world.answer(1_030);
    world.refusal = Some(Refusal::Blocked);
    world.send(0, 2, 2_000);
    world.answer(2_005);
    (world.limits.frames_per_second, world.limits.frames_burst) = (1, 1);
    world.send(0, 3, 3_000);
    world.send(0, 4, 3_000);
    let ms = Duration::from_millis;
    let refused = [(Some(Code::Blocked), ms(5)), (Some(Code::RateLimited), ms(0))];
    assert_eq!(world.reported, [&[(None, ms(30))][..], &refused].concat());
}

/// Clients that send messages, and repeat refused ones after the announced time.
struct Senders {
    /// Messages to send: time, connection and number, with the number of previous attempts.
    agenda: BTreeMap<(u64, usize, u64), u32>,
    /// Number of attempts of each message in flight.
    on_way: BTreeMap<(usize, u64), u32>,
    accepted: BTreeMap<usize, Vec<u64>>,
    tries_most: u32,
}

impl Senders {
    fn new(sockets: usize, each: u64) -> Self {
        let all = (0..sockets).flat_map(|socket| (1..=each).map(move |n| ((0, socket, n), 0)));
        let (on_way, accepted) = (BTreeMap::new(), BTreeMap::new());
        Self { agenda: all.collect(), on_way, accepted, tries_most: 0 }
    }

    /// Sends all messages whose time has come.
    fn send(&mut self, world: &mut World, ms: u64) {
        while let Some(entry) = self.agenda.first_entry().filter(|entry| entry.key().0 <= ms) {
            let ((_, socket, number), tries) = entry.remove_entry();
            self.on_way.insert((socket, number), tries + 1);
            let replies = world.send(socket, number, ms);
            self.hear(socket, replies, ms);
        }
    }

    fn hear(&mut self, socket: usize, heard: Vec<(u64, SendReply)>, ms: u64) {
        for (number, heard) in heard {
            let tries = self.on_way.remove(&(socket, number)).expect("the message is in flight");
            self.tries_most = self.tries_most.max(tries);
            match heard {
                Ok(()) => self.accepted.entry(socket).or_default().push(number),
                Err(error) => {
                    assert_eq!(error.code, Code::RateLimited, "{error:?}");
                    let wait = error.retry_after_ms.expect("the refusal has a retry time");
                    assert!((1..=10_000).contains(&wait), "{wait}");
                    self.agenda.insert((ms + wait, socket, number), tries);
                }
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        max_shrink_iters: 20,
        ..ProptestConfig::with_cases(testkit::cases(24))
    })]

    #[test]
    fn clients_that_wait_as_told_succeed_after_some_attempts(
        sockets in 1_usize..200,
        each in 1_u64..64,
        pace in 1_000_u64..12_000,
        slots in 100_usize..8_000,
    ) {
        let (mut world, mut senders) = (World::new(sockets, slots), Senders::new(sockets, each));
        let (mut ms, mut budget) = (0, 0);
        while !senders.agenda.is_empty() || !senders.on_way.is_empty() {
            senders.send(&mut world, ms);
            prop_assert!(world.load_limit.figures().in_flight <= slots);
            budget += pace;
            for _ in 0..budget / 1_000 {
                let Some((socket, replies)) = world.answer(ms) else { break };
                senders.hear(socket, replies, ms);
            }
            (budget, ms) = (budget % 1_000, ms + 1);
        }
        prop_assert!(senders.tries_most <= 8, "{} attempts", senders.tries_most);
        prop_assert!(senders.accepted.values().all(|accepted| accepted.is_sorted()));
        let accepted: usize = senders.accepted.values().map(Vec::len).sum();
        prop_assert_eq!(accepted, sockets * usize::try_from(each).unwrap());
        let figures = world.load_limit.figures();
        prop_assert_eq!((figures.in_flight, figures.without_slot), (0, 0));
    }
}
