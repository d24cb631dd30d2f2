//! Session model: a session with changing leaders, on links that lose, repeat and reorder packets.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use proptest::prelude::{ProptestConfig, any};
use proptest::proptest;

use super::{SHARDS, accepted, alice, at, cids_answered, entry, id, message, position, user};
use crate::ids::{Cid, Number, ShardId, Timestamp, UserId, shard_of};
use crate::message::{Accepted, CidUse, Refusal, Send};
use crate::packet::{LeaderRequest, Question, ShardEvent, ShardRequest, Start, StreamPosition};
use crate::session::{Limits, Output, RequestRef, Session};

/// Random number generator with a seed (xorshift).
struct Xorshift(u64);

impl Xorshift {
    fn below(&mut self, end: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 % end
    }
}

/// Leader of one shard. Stored messages survive a change of leader, all other state is lost.
#[derive(Default)]
struct Leader {
    stored: BTreeMap<UserId, Vec<Cid>>,
    streams: BTreeMap<UserId, StreamPosition>,
    attached: Option<(u32, u64, u64)>,
}

struct World {
    session: Session,
    dice: Xorshift,
    now: u64,
    unreliable: bool,
    leaders: BTreeMap<ShardId, Leader>,
    request: VecDeque<(u64, LeaderRequest)>,
    to_session: VecDeque<(u64, ShardEvent)>,
    log: u64,
    got: Vec<u64>,
    caught_up: u32,
    answers: BTreeMap<RequestRef, Result<Accepted, Refusal>>,
    asked: BTreeMap<RequestRef, &'static str>,
    /// Requests in transit behind a refused message. They must be refused, too.
    doomed: BTreeSet<RequestRef>,
    /// Client ids of accepted messages, as the user's own mailbox learns them.
    used: Vec<CidUse>,
    /// Requests sent with the `cid` of another, accepted message.
    misused: BTreeSet<RequestRef>,
    over: bool,
}

const WINDOW: u64 = 8;

impl World {
    fn new(seed: u64) -> Self {
        let mut world = Self {
            session: Session::new(
                id(),
                SHARDS,
                Arc::new(Limits { cids_max: 2, ..Limits::default() }),
            ),
            dice: Xorshift(seed | 1),
            now: 0,
            unreliable: true,
            leaders: (0..SHARDS).map(|shard| (ShardId(shard), Leader::default())).collect(),
            request: VecDeque::new(),
            to_session: VecDeque::new(),
            log: 5,
            got: Vec::new(),
            caught_up: 0,
            answers: BTreeMap::new(),
            asked: BTreeMap::new(),
            doomed: BTreeSet::new(),
            used: Vec::new(),
            misused: BTreeSet::new(),
            over: false,
        };
        if seed.is_multiple_of(2) {
            world.session = world.session.deferring();
        }
        let now = at(world.now);
        world.act(|session, out| {
            session.authenticate(alice(), Start::Device, Timestamp(1), now, out);
        });
        world
    }

    fn act(&mut self, act: impl FnOnce(&mut Session, &mut Vec<Output>)) {
        let mut out = Vec::new();
        act(&mut self.session, &mut out);
        self.carry(out);
    }

    fn carry(&mut self, out: Vec<Output>) {
        let mut failed = BTreeSet::new();
        for output in out {
            match output {
                Output::LeaderRequest(request) => {
                    if self.unreliable && self.dice.below(40) == 0 {
                        failed.insert(request.shard);
                    } else {
                        self.send_to_leader(request);
                    }
                }
                Output::Entries { entries, .. } => {
                    self.got.extend(entries.iter().map(|entry| entry.n.0));
                }
                Output::CaughtUp { .. } => self.caught_up += 1,
                Output::Sent { request, result } => {
                    self.answered(request, result);
                }
                Output::Unavailable => self.over = true,
                _ => {}
            }
        }
        self.session.check();
        for shard in failed {
            let mut out = Vec::new();
            self.session.leader_failed(shard, at(self.now), &mut out);
            self.carry(out);
        }
    }

    fn answered(&mut self, request: RequestRef, result: Result<Accepted, Refusal>) {
        assert!(self.answers.insert(request, result).is_none(), "answered twice");
        assert!(result.is_err() || !self.misused.contains(&request), "one cid for two messages");
        if result == Err(Refusal::Conflict) {
            // The message never entered the stream, so later ones may be accepted.
            assert!(self.misused.contains(&request), "refused although the cid was free");
            return;
        }
        let overtakes = result.is_ok() && self.doomed.contains(&request);
        assert!(!overtakes, "accepted behind a message that was refused");
        if result.is_err() {
            let to = self.asked[&request];
            let behind = self.asked.range(request..).filter(|(_, other)| **other == to);
            let waiting = behind.filter(|(behind, _)| !self.answers.contains_key(behind));
            self.doomed.extend(waiting.map(|(behind, _)| *behind));
        }
    }

    /// Returns the arrival times of a packet: none if it is lost, two if it is duplicated.
    fn arrivals(&mut self) -> Vec<u64> {
        if !self.unreliable {
            return vec![self.now + 1];
        }
        let copies = match self.dice.below(20) {
            0 => 0,
            1 => 2,
            _ => 1,
        };
        (0..copies).map(|_| self.now + 1 + self.dice.below(30)).collect()
    }

    fn send_to_leader(&mut self, packet: LeaderRequest) {
        for due in self.arrivals() {
            self.request.push_back((due, packet.clone()));
        }
    }

    fn tell(&mut self, tell: ShardEvent) {
        for due in self.arrivals() {
            self.to_session.push_back((due, tell.clone()));
        }
    }

    fn at_leader(&mut self, packet: LeaderRequest) {
        let Some(leader) = self.leaders.get_mut(&packet.shard) else {
            return;
        };
        match packet.ask {
            ShardRequest::Attach { generation, start, acked, .. } => {
                let from = match start {
                    Start::Continue(resume) => resume.n.0,
                    _ => 0,
                };
                if leader.attached.is_some_and(|(newest, ..)| newest >= generation) {
                    return;
                }
                leader.attached = Some((generation, from, acked.0.max(from)));
                let head = self.log;
                self.tell(ShardEvent::Attached { generation, position: Ok(position(from, head)) });
                self.push(packet.shard);
                self.tell(ShardEvent::CaughtUp { generation, head: Number(head) });
            }
            ShardRequest::Acknowledge { generation, n } => {
                if let Some((_, _, acked)) =
                    leader.attached.as_mut().filter(|(l, ..)| *l == generation)
                {
                    *acked = n.0.max(*acked);
                    self.push(packet.shard);
                }
            }
            ShardRequest::Question { request, question: Question::Reserve { claims, all } } => {
                let clash = |cid: &CidUse| self.used.iter().any(|used| used.clashes(*cid));
                let taken: Vec<bool> = claims.iter().map(|claim| clash(&claim.cid)).collect();
                let few = all && self.dice.below(4) > 0;
                let all: Vec<u32> = self.used.iter().map(|used| used.short()).collect();
                self.tell(cids_answered(request, &taken, few.then_some(&all[..])));
            }
            ShardRequest::Send { position, send } => {
                let to = packet.user.clone();
                if let Some(tell) = leader.admit(&to, position, &send, self.dice.below(30)) {
                    if let ShardEvent::Sent { result: Ok(_), .. } = tell {
                        self.used.push(send.cid_use());
                    }
                    self.tell(tell);
                }
            }
            _ => {}
        }
    }

    fn push(&mut self, shard: ShardId) {
        let Some((generation, pushed, acked)) = self.leaders[&shard].attached else {
            return;
        };
        let upto = self.log.min(acked + WINDOW);
        if upto <= pushed {
            return;
        }
        self.leaders.get_mut(&shard).unwrap().attached = Some((generation, upto, acked));
        let entries = (pushed + 1..=upto).map(entry).collect();
        self.tell(ShardEvent::Entries { generation, entries, head: Number(self.log) });
    }

    fn move_leader(&mut self, shard: ShardId) {
        let leader = self.leaders.get_mut(&shard).unwrap();
        leader.streams.clear();
        leader.attached = None;
        if !self.unreliable || self.dice.below(3) > 0 {
            let now = at(self.now);
            self.act(|session, out| session.leader_changed(shard, now, out));
        } else {
            self.tell(ShardEvent::NotLeader { shard });
        }
    }

    /// Returns the `cid` of a random accepted message.
    fn some_cid(&mut self) -> Option<String> {
        let accepted = |(_, result): &(&RequestRef, &Result<_, _>)| result.is_ok();
        let accepted: Vec<u32> = self.answers.iter().filter(accepted).map(|(r, _)| r.0).collect();
        let some = self.dice.below(accepted.len().max(1) as u64);
        accepted.get(usize::try_from(some).unwrap()).map(|step| format!("c{step}"))
    }

    fn step(&mut self) {
        self.now += 1;
        let now = at(self.now);
        let mut index = 0;
        while index < self.request.len() {
            if self.request[index].0 <= self.now {
                let (_, packet) = self.request.remove(index).unwrap();
                self.at_leader(packet);
            } else {
                index += 1;
            }
        }
        while let Some(index) = self.to_session.iter().position(|(due, _)| *due <= self.now) {
            let (_, tell) = self.to_session.remove(index).unwrap();
            self.act(|session, out| session.tell(tell, now, out));
        }
        if self.now.is_multiple_of(37) {
            self.act(|session, out| session.begin(now, out));
        }
        if self.now.is_multiple_of(250) && self.session.next_tick().is_some_and(|at| at <= now) {
            self.act(|session, out| session.tick(now, out));
        }
        if self.now.is_multiple_of(20)
            && let Some(newest) = self.got.last().copied()
        {
            self.act(|session, out| session.ack(Number(newest), out).unwrap());
        }
    }
}

impl Leader {
    fn admit(
        &mut self,
        to: &UserId,
        position: StreamPosition,
        send: &Send,
        chance: u64,
    ) -> Option<ShardEvent> {
        let newest =
            self.streams.get(to).copied().unwrap_or(StreamPosition { generation: 0, count: 0 });
        let in_turn = (position.generation > newest.generation && position.count == 1)
            || (position.generation == newest.generation && position.count == newest.count + 1);
        if position.generation < newest.generation
            || (position.generation == newest.generation && position.count <= newest.count)
        {
            return None;
        }
        if !in_turn {
            return Some(ShardEvent::Broken { to: to.clone(), generation: position.generation });
        }
        // A refusal ends the generation, so the following messages are refused, too.
        if chance < 2 {
            self.streams.insert(
                to.clone(),
                StreamPosition { generation: position.generation, count: u32::MAX - 1 },
            );
            let refusals = [Refusal::Overloaded, Refusal::MailboxFull];
            let result = Err(refusals[usize::from(chance == 1)]);
            return Some(ShardEvent::Sent { to: to.clone(), position, result });
        }
        self.streams.insert(to.clone(), position);
        let stored = self.stored.entry(to.clone()).or_default();
        let known = stored.iter().position(|cid| *cid == send.cid);
        let seq = known.unwrap_or_else(|| {
            stored.push(send.cid.clone());
            stored.len() - 1
        });
        let mut accepted = accepted(seq as u64 + 1);
        accepted.dup = known.is_some();
        Some(ShardEvent::Sent { to: to.clone(), position, result: Ok(accepted) })
    }
}

fn survives(seed: u64) {
    let mut world = World::new(seed);
    let names = ["bob", "carol", "dave"];
    for step in 0..2_000_u32 {
        world.step();
        if world.over {
            return;
        }
        let now = at(world.now);
        match world.dice.below(60) {
            0..=9 => {
                let to = names[usize::try_from(world.dice.below(3)).unwrap()];
                world.asked.insert(RequestRef(step), to);
                let mut send = message(to, &format!("c{step}"), "hi");
                if let Some(cid) = world.some_cid().filter(|_| world.dice.below(8) == 0) {
                    send = message(to, &cid, "something else");
                    world.misused.insert(RequestRef(step));
                }
                world.act(|session, out| session.send(RequestRef(step), send, now, out));
            }
            10 => {
                let shard = ShardId(u16::try_from(world.dice.below(4)).unwrap());
                world.move_leader(shard);
            }
            11..=14 => {
                world.log += 1;
                world.push(shard_of(&user("alice"), SHARDS));
            }
            _ => {}
        }
    }
    world.unreliable = false;
    for shard in 0..SHARDS {
        world.move_leader(ShardId(shard));
    }
    for _ in 0..5_000 {
        world.step();
    }
    assert!(!world.over, "gave up although the leader was available");
    assert_eq!(world.caught_up, 1);
    assert_eq!(world.got, (1..=world.log).collect::<Vec<_>>());
    assert_eq!(world.answers.len(), world.asked.len(), "each request is answered");
    assert!(world.session.streams_are_empty() && !world.session.needs_tick());
    for name in names {
        let accepted = world.answers.iter().filter(|(request, _)| world.asked[request] == name);
        let order: Vec<_> = accepted.filter_map(|(_, result)| result.ok()).map(|a| a.seq).collect();
        assert!(order.is_sorted(), "a later message overtook: {order:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(testbase::cases(200)))]
    #[test]
    fn order_and_answers_survive_failing_links_and_leaders(seed in any::<u64>()) {
        survives(seed);
    }
}
