//! Node: a simulated node with the production router, shard worker and sessions, from one start to
//! the next crash.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::{old_cluster, rolling_upgrade};
use actors::clock;
use actors::cluster::{Class, Inbound as _};
use actors::codec;
use actors::facts::{self, Facts};
use actors::ids::{
    BootId, Incarnation, NodeId, ReplicaId, Seq, SessionId, ShardId, Timestamp, UserId,
};
use actors::incarnation::rules::{Effect, Note, Rules};
use actors::level::KnownLevels;
use actors::mailbox::change::{Change, Outcome};
use actors::mailbox::rules::Policy;
use actors::mailbox::{self, send_queue};
use actors::message::access::Grant;
use actors::message::{Accepted, Entry, EntryKind, Send};
use actors::packet::{Packet, Start};
use actors::router::{Introduction, Router};
use actors::session::{Identity, Limits};
use actors::shard::leader::{Notice, Quota};
use actors::shard::replica::{Pace, Replica};
use actors::shard::state::State;
use actors::shard::worker::{self, Host, Msg, Push, Settings, WorkerCore};
use actors::store;
use actors::user::{self, rules as user_rules};

use super::defects::Defect;
use super::disk::{Drive, cold_users};
use super::environment::{At, Clock, DiskAge, Environment, Event, Plant};
use super::fitness::Vitals;
use super::host::{Actors, Links, Recipient, ReleasedHost};
use super::operator::{Changes, commit};
use super::sockets::{Frame, Socket};
use testbase::rng::mix;

/// Raft timers that give many elections in a short run.
const SHORT_TIMERS: Timers = Timers { tick: 50_000, election_ticks: 10, heartbeat_ticks: 3 };
/// Default Raft timers of `cluster.toml`.
pub(crate) const PRODUCT_TIMERS: Timers =
    Timers { tick: 100_000, election_ticks: 15, heartbeat_ticks: 5 };
/// Interval of the heartbeats between nodes, in microseconds.
pub(crate) const BEAT: u64 = 150_000;
/// Time that a device has to acknowledge a message before a push notification.
const PUSH_AFTER: Duration = Duration::from_secs(2);

/// Timers of Raft.
#[derive(Clone, Copy)]
pub(crate) struct Timers {
    /// Interval of the ticks, in microseconds.
    pub(crate) tick: u64,
    pub(crate) election_ticks: usize,
    pub(crate) heartbeat_ticks: usize,
}

/// Clocks of a node, set before each of its turns.
struct NodeClock {
    /// Start of the simulation, as a value of the machine's clock.
    start: Instant,
    micros: AtomicU64,
    wall: AtomicU64,
}

impl clock::Clock for NodeClock {
    fn monotonic(&self) -> Instant {
        self.start + Duration::from_micros(self.micros.load(Ordering::Relaxed))
    }

    fn wall(&self) -> Timestamp {
        Timestamp(self.wall.load(Ordering::Relaxed))
    }
}

/// State of a node, from one start to the next crash.
pub(crate) struct Node {
    pub(crate) index: usize,
    pub(crate) boot: u64,
    /// Error of the wall clock.
    pub(crate) wall: Clock,
    clock: Arc<NodeClock>,
    pub(crate) router: Router,
    worker: WorkerCore,
    pub(crate) actors: Actors,
    pub(crate) links: Links,
    pub(crate) drive: Drive,
    pub(crate) vitals: Vitals,
    incarnations: Rules,
    pub(crate) sockets: BTreeMap<u64, Socket>,
    pub(crate) ready: Vec<Recipient>,
    running: bool,
    /// Time at which the last scheduled change of a checkpoint reaches the disk.
    written_at: u64,
    /// Last entry of each shard that the oracle has checked.
    checked: BTreeMap<ShardId, u64>,
    notices: Arc<Mutex<Vec<Notice>>>,
    settings: Settings,
    pub(crate) limits: Arc<Limits>,
}

/// Returns the id of the node with this index.
pub(crate) fn node_id(index: usize) -> NodeId {
    NodeId(u16::try_from(index + 1).unwrap())
}

pub(crate) fn index_of(node: NodeId) -> usize {
    usize::from(node.0) - 1
}

const fn timers(env: &Environment) -> Timers {
    if env.has_product_timers { PRODUCT_TIMERS } else { SHORT_TIMERS }
}

fn settings(
    env: &Environment,
    clock: Arc<dyn clock::Clock>,
    levels: KnownLevels,
    tell: Arc<dyn Fn(Notice) + std::marker::Send + Sync>,
) -> Settings {
    let choice = |salt: u64| usize::try_from(mix(env.seed ^ salt) % 3).unwrap();
    let tail_entries = [0, 5, 50][choice(0x7A11)];
    let Timers { tick, election_ticks, heartbeat_ticks } = timers(env);
    Settings {
        pace: Pace { election_ticks, heartbeat_ticks, tail_entries, seed: env.seed },
        tick: Duration::from_micros(tick),
        quota: Quota::default(),
        policy: Policy::default(),
        large_group: env.large(),
        limits: user_rules::Limits { window: [4, 16, 256][choice(0x317)], page_bytes: 4096 },
        checkpoint_every: Duration::from_millis([200, 1_500, 3_000][choice(0xC4E)]),
        memory_budget: [0, 20_000, usize::MAX][choice(0xB4D)],
        clock,
        levels,
        push: Some(Push {
            after: PUSH_AFTER,
            is_prompt: true,
            mention_reader: None,
            tell,
            refused: || {},
        }),
    }
}

impl Node {
    pub(crate) fn start(index: usize, boot: u64, wall: Clock, env: &mut Environment) -> Self {
        let (me, seed) = (node_id(index), mix(env.seed ^ mix(boot)));
        let (micros, ms) = (AtomicU64::new(env.now), AtomicU64::new(env.wall(wall).0));
        let clock = Arc::new(NodeClock { start: env.start, micros, wall: ms });
        let router = Router::new(me, BootId(boot), env.shards, std::iter::empty(), clock.clone());
        let actors = Actors::new(seed, env.plant);
        let links = Links::new(mix(seed), env.plant);
        let address = actors.clone();
        router.set_workers(vec![Box::new(move |message: Msg| address.send(message))]);
        router.set_links(Box::new(links.clone()));
        let notices = Arc::new(Mutex::new(Vec::new()));
        let told = Arc::clone(&notices);
        let tell = move |notice| told.lock().unwrap_or_else(PoisonError::into_inner).push(notice);
        let levels = rolling_upgrade::levels(env, index);
        let (drive, settings) = (
            env.disks[index].clone(),
            settings(env, clock.clone(), levels.clone(), Arc::new(tell)),
        );
        let worker = WorkerCore::new(
            host(env, &actors),
            Arc::new(drive.clone()),
            router.clone(),
            settings.clone(),
            1,
        );
        let known = env.incarnations[index].clone();
        let facts = Facts::default();
        router.introduce(Introduction {
            settings: match known.first_replicas {
                Some(replicas) => facts.with(facts::FIRST_REPLICAS, &replicas),
                None => facts,
            },
            directory: Some((known.directory.0, store::held(&env.disks[index].recover()))),
            records: env.records[index].clone(),
            levels,
        });
        let mut node = Self {
            index,
            boot,
            wall,
            clock,
            router,
            worker,
            actors,
            links,
            drive,
            vitals: Vitals::default(),
            incarnations: Rules::new(me, BootId(boot), Vec::new(), known),
            sockets: BTreeMap::new(),
            ready: Vec::new(),
            running: false,
            written_at: 0,
            checked: BTreeMap::new(),
            notices,
            settings,
            limits: Arc::new(Limits::default()),
        };
        node.adopt(env);
        let (tick, beat) = (env.rng.between(1, timers(env).tick), env.rng.between(1, BEAT));
        env.after(tick, Event::Node(index, boot, At::Tick));
        env.after(beat, Event::Node(index, boot, At::Beat));
        node.settle(env);
        node
    }

    /// Returns the replica of a shard, once the node has joined the cluster.
    pub(crate) fn replica(&self, shard: ShardId) -> Option<&Replica> {
        self.worker.replicas().find(|replica| replica.shard() == shard)
    }

    /// Returns whether the node reads or writes checkpoints or mailboxes, apart from some shards.
    pub(crate) fn is_busy(&self, ignored: &[ShardId]) -> bool {
        let mut replicas = self.worker.replicas().filter(|it| !ignored.contains(&it.shard()));
        self.drive.is_busy(ignored) || replicas.any(Replica::is_installing)
    }

    /// Returns the node's connected peers.
    pub(crate) fn peers(&self) -> Vec<NodeId> {
        self.links.peers()
    }

    /// Handles an event about incarnations and executes the effects immediately.
    fn incarnations(
        &mut self,
        env: &mut Environment,
        act: impl FnOnce(&mut Rules, &mut Vec<Effect>),
    ) {
        let mut out = Vec::new();
        self.incarnations.learn_first_replicas(self.router.first_replicas());
        act(&mut self.incarnations, &mut out);
        for effect in out {
            match effect {
                Effect::Keep(incarnations) => env.incarnations[self.index] = incarnations,
                Effect::Tell(node, note) => {
                    let note = Packet::Incarnation(codec::encode(&note).into());
                    let _down = self.router.send(node, Class::Control, &[note]);
                }
                Effect::Accepted(node, incarnation) => self.router.accept(node, incarnation),
                Effect::Settled(_) => self.join(),
                Effect::Refused(..) | Effect::Superseded(_) => panic!("lost disks never return"),
            }
        }
    }

    /// Uses the stored map.
    fn adopt(&mut self, env: &mut Environment) {
        let map = env.maps[self.index].clone().expect("only added machines start");
        self.router.adopt(Arc::clone(&map));
        // Simulated nodes have no files, and their clients leave when the node stops.
        self.router.set_empty(Some(map.version));
        self.incarnations(env, |rules, out| rules.follow(&map, out));
    }

    /// Joins the cluster: opens the replicas of all shards.
    fn join(&mut self) {
        let (me, map) = (self.router.me(), self.router.map());
        let incarnations = self.incarnations.incarnations();
        let incarnation = incarnations.incarnation.expect("only a node with one joins");
        self.router.accept(me, Some(incarnation));
        if let Some(replicas) = incarnations.first_replicas {
            self.router.set_first_replicas(replicas);
        }
        let found = self.drive.recover();
        let opened =
            worker::open(&map, me, incarnations, found, &self.drive, &self.settings).unwrap();
        self.actors.send(Msg::Host(opened));
    }

    /// Handles an event. Most events are messages for actors, which handle them later.
    pub(crate) fn take(&mut self, at: At, env: &mut Environment) {
        self.clock.micros.store(env.now, Ordering::Relaxed);
        self.clock.wall.store(env.wall(self.wall).0, Ordering::Relaxed);
        self.links.set_calm(env.network.is_calm);
        match at {
            At::Run => self.run(env),
            At::Tick => {
                self.actors.send(Msg::Tick);
                env.after(timers(env).tick, Event::Node(self.index, self.boot, At::Tick));
            }
            At::Beat => self.beat(env),
            At::SessionTick(count) => self.frame(count, Frame::Tick),
            At::Admit(count) => self.frame(count, Frame::Admit),
            At::Timer(timer) => self.actors.timer(timer),
            At::Packets(from, _, packets) => self.packets(from, packets, env),
            At::Raft(from, packet) => self.router.packets(node_id(from), vec![packet]),
            At::Link(peer, boot, generation, up) => {
                let (peer, boot) = (node_id(peer), BootId(boot));
                self.links.set(peer, boot, up.then_some(generation));
                if up {
                    self.router.up(peer, boot);
                    self.incarnations(env, |rules, out| rules.up(peer, boot, out));
                } else {
                    self.router.down(peer);
                    self.incarnations(env, |rules, out| rules.down(peer, out));
                }
            }
            At::Synced | At::Disk(_) => self.end_disk_operations(Some(at), env),
            At::Accept(client, connection, user, device, resume) => {
                let count = self.accept(client, connection, env);
                let (now, wall) = (self.now(), env.wall(self.wall));
                self.session(count, env, |session, out| {
                    let identity = Identity::new(user, device, Grant::default());
                    let start = resume.map_or(Start::Device, Start::Resume);
                    session.authenticate(identity, start, wall, now, out);
                });
            }
            At::Socket(connection, up) => {
                let known = self.sockets.iter().find(|(_, s)| s.connection == connection);
                if let Some(count) = known.map(|(count, _)| *count) {
                    self.frame(count, Frame::Client(up));
                }
            }
            At::Transfer(shard, to) => {
                if let Some(replica) = self.worker.replica_mut(shard) {
                    replica.transfer(node_id(to));
                }
            }
            At::CrashActors(user) => self.actors.send(Msg::Crash(user)),
            At::Commit(map) => {
                let session =
                    SessionId { node: self.router.me(), boot: BootId(self.boot), count: 0 };
                let _no_leader = self.router.ask_leader(commit(*map, session));
            }
            At::Offer(map) => self.router.offer(map),
        }
        self.settle(env);
    }

    /// Stores a newer map, and sends the heartbeats.
    fn beat(&mut self, env: &mut Environment) {
        if let Some(map) = self.router.newer_map() {
            let mut same = env.maps.iter().flatten().filter(|other| other.version == map.version);
            assert!(same.all(|other| *other == map), "two maps have the same version");
            env.maps[self.index] = Some(map);
            self.adopt(env);
        }
        let beat = Packet::Beat(self.router.beat());
        if let Some(records) = self.router.changed_records() {
            env.records[self.index] = records;
        }
        for (node, problem) in self.router.problems() {
            let node = index_of(node);
            let is_current = env.ages[node] == DiskAge::Current;
            assert!(!is_current, "node {node} is refused: {}", problem.text);
            env.after(1, Event::Refused(node));
        }
        for peer in self.links.peers() {
            let _down = self.router.send(peer, Class::Control, std::slice::from_ref(&beat));
        }
        self.end_disk_operations(None, env);
        self.assess(env);
        let router = self.router.clone();
        let spared = |node| router.can_spare(node);
        self.incarnations(env, |rules, out| rules.tick(spared, out));
        env.after(BEAT, Event::Node(self.index, self.boot, At::Beat));
    }

    /// Schedules all work that the last event has caused.
    fn settle(&mut self, env: &mut Environment) {
        for (wait, timer) in self.actors.take_timers() {
            let wait = u64::try_from(wait.as_micros()).unwrap();
            env.after(wait, Event::Node(self.index, self.boot, At::Timer(timer)));
        }
        for (number, writes) in self.drive.begun() {
            let slow = !env.network.is_calm && env.rng.one_in(env.slow_once_in());
            let (from, to) = if slow { (20_000, 800_000) } else { (500, 10_000) };
            let mut when = env.now + env.rng.between(from, to);
            // Changes of checkpoints keep their order.
            if writes {
                when = when.max(self.written_at + 1);
                self.written_at = when;
            }
            self.vitals.begin(number, writes, env.now);
            env.at(when, Event::Node(self.index, self.boot, At::Disk(number)));
        }
        if self.drive.begins_sync() {
            self.vitals.begin_flush(env.now);
            env.sync(self.index, self.boot);
        }
        for (to, generation, class, packets) in self.links.take_sent() {
            self.transmit(to, generation, class, packets, env);
        }
        for (count, socket) in &mut self.sockets {
            let waiting = socket.events.len();
            let new = waiting - socket.counted;
            socket.counted = waiting;
            self.ready.extend((0..new).map(|_| Recipient::Event(*count)));
        }
        self.ready.extend(self.actors.take_ready());
        if !self.ready.is_empty() && !self.running {
            self.running = true;
            let span = env.rng.between(5, 300);
            env.after(span, Event::Node(self.index, self.boot, At::Run));
        }
    }

    /// Sends packets over a link. Raft messages may get lost, arrive twice or overtake each other,
    /// which production links and a calm network prevent.
    fn transmit(
        &self,
        to: NodeId,
        generation: u64,
        class: Class,
        mut packets: Vec<Packet>,
        env: &mut Environment,
    ) {
        let to = index_of(to);
        let queue = if class == Class::Control { 0 } else { env.defects.queue(self.index, to) };
        let overload = if class == Class::Control { 0 } else { env.defects.replication_delay() };
        let is_calm = env.network.is_calm;
        if env.defects.has(Defect::LostRaftMessages) {
            packets.retain(|packet| !matches!(packet, Packet::Raft(..)));
        }
        for packet in packets.extract_if(.., |it| !is_calm && matches!(it, Packet::Raft(..))) {
            if env.rng.between(0, 1000) < env.network.loss_in_1000 {
                continue;
            }
            let copies = if env.rng.one_in(100) { 2 } else { 1 };
            for _ in 0..copies {
                let delay = queue + overload + env.network.delay(&mut env.rng);
                let at = At::Raft(self.index, packet.clone());
                env.after(delay, Event::Node(to, 0, at));
            }
        }
        if !packets.is_empty() {
            let class = Class::ALL.iter().position(|other| *other == class).unwrap();
            let (way, class) = ((self.index, to), u8::try_from(class).unwrap());
            let greets = packets
                .iter()
                .any(|packet| matches!(packet, Packet::Facts(it) if !(it.is_periodic() && it.has(facts::FITNESS))));
            let when = if greets {
                env.network.arrival_of_all(way, env.now, &mut env.rng)
            } else {
                env.network.arrival(way, class, env.now + queue, &mut env.rng)
            };
            // Packets belong to a generation of the link, and not to a boot of the node.
            env.at(when, Event::Node(to, 0, At::Packets(self.index, generation, packets)));
        }
    }

    /// Runs some of the waiting actors in random order. The node may crash between two calls of
    /// this function.
    fn run(&mut self, env: &mut Environment) {
        self.running = false;
        for _ in 0..env.rng.between(1, 40) {
            if self.ready.is_empty() {
                return;
            }
            let at = env.rng.below(self.ready.len());
            match self.ready.swap_remove(at) {
                Recipient::Worker => self.worker_turn(env),
                Recipient::Mailbox(id) => self.actors.mailbox_turn(id, self.now()),
                Recipient::User(id) => self.actors.user_turn(id),
                Recipient::Frame(count) => self.frame_turn(count, env),
                Recipient::Event(count) => self.event_turn(count, env),
            }
            self.ready.extend(self.actors.take_ready());
        }
    }

    pub(crate) fn now(&self) -> Duration {
        self.router.running()
    }

    fn worker_turn(&mut self, env: &mut Environment) {
        let Some(message) = self.actors.next_message() else { return };
        let sends = planted_sends(&message, env);
        env.counts.row_reads += u64::from(matches!(message, Msg::RowsRead(..)));
        if env.reports_damage && matches!(message, Msg::Tick) {
            self.watch_damage(env);
        }
        self.worker.handle(message).expect("no disk fails");
        for (owner, ticket, mid, send) in sends {
            self.answer_early(&owner, ticket, mid, &send, env);
        }
        for replica in self.worker.replicas() {
            let (shard, (applied, _)) = (replica.shard(), replica.state().applied());
            let checked = self.checked.insert(shard, applied).unwrap_or(applied);
            if applied != checked {
                old_cluster::check(replica, env.shards);
                rolling_upgrade::check(replica, env);
                env.oracle.applied(replica, checked, &env.disks);
                replica.state().check();
            }
            // A crash can interrupt the deletion of a shard that has moved away.
            let may_lack = replica.is_dormant() || self.drive.may_lack_state(shard);
            assert!(!replica.lacks_state() || may_lack, "{shard} has lost its state");
            if env.changes == Some(Changes::OfThree) && replica.role().serves {
                // Only the replica of a lost disk is removed before it is replaced.
                let voters = &replica.members().voters;
                let lost = env.incarnations.iter().enumerate().filter(|(index, disk)| {
                    let renewed = disk.incarnation.filter(|it| *it > Incarnation::FIRST);
                    let replica = renewed.map(|it| ReplicaId::of(node_id(*index), it));
                    replica.is_some_and(|it| !voters.contains(&it.0))
                });
                assert!(voters.len() + lost.count() >= 3, "{shard} has fewer voters than copies");
            }
        }
        let notices =
            std::mem::take(&mut *self.notices.lock().unwrap_or_else(PoisonError::into_inner));
        for notice in notices {
            env.counts.notices += 1;
            env.oracle.notified(&notice);
        }
    }

    /// Publishes the damage, and sometimes compares a shard with its other replicas.
    fn watch_damage(&mut self, env: &mut Environment) {
        let report = self.drive.report();
        assert!(report.diverged.is_empty(), "replicas differ: {report:?}");
        self.router.set_damage(&report);
        if env.has_probes && env.rng.below(8) == 0 {
            let shard = ShardId(env.rng.below(env.shards.into()) as u16);
            let (done, _unread) = ractor::concurrency::oneshot();
            self.worker.handle(Msg::Compare(shard, done.into())).expect("no disk fails");
        }
    }

    /// Planted bugs: acknowledges or delivers a message before it is committed.
    fn answer_early(
        &self,
        owner: &UserId,
        ticket: u64,
        mid: actors::ids::MessageId,
        send: &Send,
        env: &mut Environment,
    ) {
        let at = self.router.agreed();
        if env.answers_early(self.index, mid) {
            let outcome = Outcome::Accepted(Accepted { mid, seq: Seq(1), at, dup: false });
            let input = send_queue::Input::Outcome { ticket, outcome };
            self.actors.tell_mailbox_of(owner, mailbox::Msg::Inputs(vec![input]));
        }
        let mailbox = self.worker.replicas().find_map(|replica| replica.state().mailbox(owner));
        if env.plant == Plant::PushesEarly
            && let Some(mailbox) = mailbox
        {
            let seq = mailbox.peer(&send.from).received.next();
            let (from, device) = (send.from.clone(), send.device.clone());
            let what = EntryKind::Message { mid, from, device, seq, content: send.content.clone() };
            let at = at.max(mailbox.log().newest_at());
            let entries = vec![Entry { n: mailbox.log().head().next(), at, what }];
            let input = Box::new(user_rules::Input::Logged { entries });
            self.actors.tell_user_of(owner, user::Msg::Input(input));
        }
    }

    fn packets(&mut self, from: usize, packets: Vec<Packet>, env: &mut Environment) {
        let from = node_id(from);
        let mut others = Vec::new();
        for packet in packets {
            match packet {
                Packet::Incarnation(note) => {
                    let note: Note = codec::decode(&note).unwrap();
                    self.incarnations(env, |rules, out| rules.note(from, note, out));
                }
                packet => {
                    env.counts.fetches += u64::from(matches!(packet, Packet::Fetched(_)));
                    others.push(packet);
                }
            }
        }
        self.router.packets(from, others);
    }

    /// Reads all mailboxes into memory, for a comparison of the replicas. Does nothing while the
    /// node itself reads a mailbox, because that read must not meet a newer checkpoint.
    pub(crate) fn warm_all(&mut self, ignored: &[ShardId]) {
        if self.drive.is_busy(ignored) {
            return;
        }
        for shard in (0..self.router.shards()).map(ShardId).filter(|it| !ignored.contains(it)) {
            // During an installation, the disk is ahead of the state.
            let replica = self.worker.replica_mut(shard).filter(|replica| !replica.is_installing());
            let Some(replica) = replica else { continue };
            for (user, chunks) in cold_users(replica.state()) {
                let Some((mailbox, stored)) = self.drive.mailbox(shard, &user, chunks) else {
                    continue;
                };
                replica.state_mut().warm(user, mailbox, stored);
            }
            read_all_runs(replica.state_mut(), &self.drive);
        }
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.actors.end();
    }
}

/// Reads the runs that the mailboxes in memory have left on disk.
fn read_all_runs(state: &mut State, drive: &Drive) {
    for user in state.users().cloned().collect::<Vec<_>>() {
        for run in state.mailbox(&user).map(|it| it.runs_on_disk()).unwrap_or_default() {
            let Some(bytes) = drive.value(state.shard(), &run.key(&user)) else { continue };
            state.add_run(&user, run, &bytes).expect("a sealed run is valid");
        }
    }
}

/// Proposed message: owner of the mailbox, ticket, id, and content.
type ProposedMessage = (UserId, u64, actors::ids::MessageId, Box<Send>);

/// Returns the messages that a planted bug may acknowledge or deliver early.
fn planted_sends(message: &Msg, env: &Environment) -> Vec<ProposedMessage> {
    let plants = [Plant::AnswersEarly, Plant::MinorityAnswers, Plant::PushesEarly];
    let Msg::SendQueue(_, _, owner, outputs) = message else { return Vec::new() };
    if !plants.contains(&env.plant) {
        return Vec::new();
    }
    let sends = outputs.iter().filter_map(|output| match output {
        send_queue::Output::Propose { ticket, change: Change::Append { mid, send } } => {
            Some((owner.clone(), *ticket, *mid, send.clone()))
        }
        _ => None,
    });
    sends.collect()
}

fn host(env: &Environment, actors: &Actors) -> Arc<dyn Host> {
    let actors = actors.clone();
    if env.has_released_host { Arc::new(ReleasedHost(actors)) } else { Arc::new(actors) }
}
