//! World: a simulated cluster with its clients and faults.

use std::cell::Cell;
use std::collections::BTreeSet;

use actors::ids::{DeviceId, ShardId, UserId, shard_of};
use actors::level::NEWEST;
use actors::shard::state::State;
use actors::store::StoreId;
use testbase::rng::mix;

use super::clients::{Client, Line};
use super::defects::Defect;
use super::disk::DiskCopy;
use super::environment::{At, Clock, Counts, DiskAge, Environment, Event, Plant};
use super::excuses::{Excuse, Excuses};
use super::faults::{Faults, KINDS};
use super::group_model::GroupModel;
use super::node::{Node, node_id};
use super::old_cluster::{self, begins_old};
use super::operator::{Changes, MACHINES};
use super::progress::Outages;
use super::rolling_upgrade::begins_with_previous;

pub(crate) const MS: u64 = 1_000;
pub(crate) const SECOND: u64 = 1_000 * MS;
/// Slowdown factors of the clients, of which each run uses one.
const PACES: [u64; 4] = [1, 9, 16, 25];
/// Time limit for the delivery of all messages after the last fault, in microseconds. Sufficient
/// for a client with a window of four entries.
pub(crate) const DRAINED_WITHIN: u64 = 90 * SECOND;

/// Result of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Report {
    pub(crate) steps: u64,
    pub(crate) virtual_us: u64,
    pub(crate) sends: usize,
    pub(crate) trace: u64,
    pub(crate) counts: Counts,
    pub(crate) excuses: Excuses,
    pub(crate) outages: Outages,
    /// Number of faults of each kind.
    pub(crate) faults: [u64; KINDS],
}

pub(crate) struct World {
    pub(crate) env: Environment,
    pub(crate) nodes: Vec<Option<Node>>,
    pub(crate) clocks: Vec<Clock>,
    boots: u64,
    pub(crate) incarnations: u128,
    /// Delayed events of each paused node.
    pub(crate) paused: Vec<Option<Vec<Event>>>,
    pub(crate) clients: Vec<Client>,
    pub(crate) users: Vec<UserId>,
    /// Time until which the disk of each node is full.
    pub(crate) full: Vec<u64>,
    /// Copy of each disk from the last crash, and the id of its data directory.
    pub(crate) copies: Vec<Option<(StoreId, DiskCopy)>>,
    pub(crate) healed: bool,
    /// Whether the clients write no more messages.
    pub(crate) is_quiet: bool,
    /// Shards with damage that the nodes cannot repair. The final checks omit their mailboxes.
    pub(crate) tolerated: Vec<ShardId>,
    steps: u64,
    pub(crate) faults: Faults,
}

/// Input of a run. Equal scenarios give equal runs.
#[derive(Debug, Clone)]
pub(crate) struct Scenario {
    pub(crate) seed: u64,
    pub(crate) plant: Plant,
    /// Numbers of the skipped faults, from 1.
    pub(crate) skip: BTreeSet<u64>,
    /// Whether to print each fault.
    pub(crate) told: bool,
    /// Whether the workers run on a `ReleasedHost`.
    pub(crate) has_released_host: bool,
    /// Whether the run ends with damage to the same mailboxes on all replicas of a shard but an
    /// absent one.
    pub(crate) has_absent_replica: bool,
}

impl Scenario {
    pub(crate) const fn new(seed: u64, plant: Plant) -> Self {
        Self {
            seed,
            plant,
            skip: BTreeSet::new(),
            told: false,
            has_released_host: false,
            has_absent_replica: false,
        }
    }
}

/// Runs a scenario to its end. Panics if a guarantee is violated.
pub(crate) fn run(scenario: &Scenario) -> Report {
    #[cfg(debug_assertions)]
    actors::mutant::plant(match scenario.plant {
        Plant::Rule(mutant) => Some(mutant),
        _ => None,
    });
    // Planted bugs must fail with their own message, and not with one about a run.
    let has_short_runs =
        scenario.plant == Plant::Nothing && !mix(scenario.seed ^ 0x5EA1).is_multiple_of(4);
    actors::mailbox::checkpoint::set_run_rows(has_short_runs.then_some(3));
    let mut world = World::new(scenario);
    // Runs with slower clients take longer.
    let faults = world.env.rng.between(12, 25) * SECOND * world.env.pace.isqrt();
    world.until(faults, |_| false);
    world.heal();
    world.settle_after_faults(faults);
    if world.env.changes == Some(Changes::InZones) {
        world.lose_zone();
        world.settle();
    }
    let outages =
        if scenario.plant.has_defects() { world.measure_outages() } else { Outages::default() };
    if scenario.plant.has_defects() && scenario.seed.is_multiple_of(3) {
        world.overload();
        world.settle();
    }
    if scenario.plant.loses_leaders() && scenario.seed % 3 == 2 {
        world.lose_leaders();
        world.settle();
    }
    if scenario.plant.fills_disk() && scenario.seed.is_multiple_of(4) {
        world.run_out_of_space();
        world.settle();
    }
    if scenario.has_absent_replica || scenario.plant.has_absent_replica() && scenario.seed % 6 == 5
    {
        world.rot_behind_absent_replica(scenario.has_absent_replica);
        world.settle();
    } else if scenario.plant.has_rot() && scenario.seed % 3 == 1 {
        world.rot();
        world.settle();
    }
    world.env.oracle.at_the_end(|owner| world.is_judged(owner));
    // The times are judged last, so that a failure here shows that all other promises held.
    outages.check();
    let mut excuses = world.env.oracle.excuses;
    world.env.oracle.group_model.iter().for_each(|model| excuses.add(model.excuses));
    world.env.counts.versions += world.env.newest_map().version;
    for disk in &world.env.disks {
        world.env.counts.add(disk.take_counts());
    }
    Report {
        steps: world.steps,
        virtual_us: world.env.now,
        sends: world.env.oracle.sendings.len(),
        trace: mix(world.env.oracle.trace ^ world.steps ^ world.env.now),
        counts: world.env.counts,
        excuses,
        outages,
        faults: world.faults.done,
    }
}

/// Sets the first nodes and replicas, and plans their changes.
fn configure(env: &mut Environment, changes: Option<Changes>) {
    let nodes = env.disks.len();
    let is_edited = nodes == 3 && mix(env.seed ^ 0xED17).is_multiple_of(5);
    (env.changes, env.oracle.replicas_vary) = (changes, is_edited || changes.is_some());
    if let Some(changes) = changes {
        env.configure(changes.founders(), 3);
        env.after(SECOND, Event::Operator);
    } else if is_edited {
        env.configure(nodes, 1);
        env.after(5 * SECOND, Event::EditReplicas);
    } else {
        env.configure(nodes, nodes);
        if begins_old(env.seed) {
            old_cluster::fill_disks(env);
        }
    }
    if begins_with_previous(env) {
        env.outdated = (0..nodes).collect();
    }
}

impl World {
    fn new(scenario: &Scenario) -> Self {
        let Scenario { seed, plant, .. } = *scenario;
        let shape = mix(seed);
        let changes = Changes::of(seed, plant);
        let fixed = [3, 3, 3, 3, 3, 3, 5, 1][usize::try_from(shape % 8).unwrap()];
        let nodes = changes.map_or(fixed, |_| MACHINES);
        let shards = 2 + u16::try_from((shape >> 8) % 3).unwrap();
        let mut env = Environment::new(seed, nodes, shards, plant);
        env.has_released_host = scenario.has_released_host;
        env.pace = PACES[usize::try_from((shape >> 24) % 4).unwrap()];
        env.network.loss_in_1000 = [0, 10, 100][usize::try_from((shape >> 16) % 3).unwrap()];
        let users: Vec<UserId> =
            (0..4).map(|user| UserId::parse(&format!("u{user}")).unwrap()).collect();
        if mix(seed ^ 0xC1F).is_multiple_of(3) {
            env.oracle.group_model = Some(GroupModel::of(&users[0]));
        }
        let mut clients = Vec::new();
        for (at, user) in users.iter().enumerate() {
            for device in 0..1 + at % 2 {
                let device = DeviceId::parse(&format!("d{device}")).unwrap();
                let mut client = Client::new(clients.len(), user.clone(), device);
                client.more_devices = if mix(seed ^ 0xDE9).is_multiple_of(4) { 2 } else { 0 };
                clients.push(client);
            }
        }
        configure(&mut env, changes);
        for node in 0..nodes {
            env.after(1, Event::Start(node));
        }
        for client in 0..clients.len() {
            env.after(500 * MS, Event::Wake(client));
        }
        env.after(2, Event::Links);
        env.after(2 * SECOND, Event::Fault);
        let paused = (0..nodes).map(|_| None).collect();
        let nodes: Vec<Option<Node>> = (0..nodes).map(|_| None).collect();
        // Clocks run up to 10 % too fast or too slow.
        let drift = |index: usize| {
            let rng = i64::try_from(mix(seed ^ mix(index as u64)) % 200_001).unwrap();
            Clock { ahead_ms: 0, drift_ppm: rng - 100_000 }
        };
        let disks = nodes.len();
        let clocks = (0..disks).map(drift).collect();
        Self {
            env,
            incarnations: disks as u128,
            nodes,
            clocks,
            boots: 0,
            paused,
            clients,
            users,
            healed: false,
            is_quiet: false,
            tolerated: Vec::new(),
            steps: 0,
            full: vec![0; disks],
            copies: vec![None; disks],
            faults: Faults::new(scenario),
        }
    }

    pub(crate) fn until(&mut self, end: u64, done: impl Fn(&mut Self) -> bool) -> bool {
        let mut look = self.env.now;
        while self.env.now < end {
            let Some(event) = self.env.next() else { panic!("the event queue is empty") };
            self.steps += 1;
            self.event(event);
            if self.env.now >= look {
                look = self.env.now + 250 * MS;
                if done(self) {
                    return true;
                }
            }
        }
        false
    }

    fn event(&mut self, event: Event) {
        match event {
            Event::Node(node, boot, at) => self.node(node, boot, at),
            Event::Start(node) => self.start(node),
            Event::Refused(node) => self.replace_refused_disk(node),
            Event::Resume(node, boot) => self.resume(node, boot),
            Event::Links => self.links(),
            Event::Fault => self.fault(),
            Event::Operator => self.operate(),
            Event::EditReplicas => self.edit_replicas(),
            Event::Reunite(since) => {
                if self.env.minority.as_ref().is_some_and(|minority| minority.since == since) {
                    self.reunite();
                }
            }
            Event::Pulse(defect) => self.pulse(defect),
            Event::Mend(defect) => self.mend(defect),
            Event::Wake(client) => self.wake(client),
            Event::Redial(client) => {
                let boots = self.answering_boots();
                self.clients[client].redial(&boots, &mut self.env);
            }
            Event::Client(client, connection, frame) => {
                let client = &mut self.clients[client];
                if client.connection == connection {
                    client.hear(*frame, &mut self.env);
                }
            }
            Event::Disconnected(client, connection) => {
                if self.clients[client].connection == connection {
                    self.clients[client].dropped(&mut self.env);
                }
            }
        }
    }

    pub(crate) fn node(&mut self, index: usize, boot: u64, at: At) {
        match &at {
            At::Packets(from, generation, _)
                if boot == 0 && !self.env.network.passes(*from, index, *generation) =>
            {
                return;
            }
            At::Raft(from, ..) if self.env.network.is_cut(*from, index) => return,
            _ => {}
        }
        let Some(node) = self.nodes[index].as_mut().filter(|n| boot == 0 || n.boot == boot) else {
            return;
        };
        if let Some(kept) = &mut self.paused[index] {
            kept.push(Event::Node(index, node.boot, at));
            return;
        }
        self.env.oracle.note(self.env.now ^ (index as u64) << 48);
        node.take(at, &mut self.env);
        self.disturb_rise(index);
    }

    pub(crate) fn start(&mut self, index: usize) {
        if self.env.now < self.full[index] {
            self.env.after(100 * MS, Event::Start(index));
        } else if self.nodes[index].is_none() && self.env.knows(index, index) {
            self.boots += 1;
            self.upgrade_sometimes(index, self.boots);
            let wall = self.clocks[index];
            self.nodes[index] = Some(Node::start(index, self.boots, wall, &mut self.env));
        }
    }

    pub(crate) fn crash(&mut self, index: usize) {
        let Some(node) = self.nodes[index].take() else { return };
        self.paused[index] = None;
        self.env.disks[index].cut(&mut self.env.rng);
        if self.env.ages[index] != DiskAge::Older {
            let directory = self.env.incarnations[index].directory;
            self.copies[index] = Some((directory, self.env.disks[index].copy()));
        }
        for client in &self.clients {
            if client.connection > 0 && client.node == (index, node.boot) {
                let gone = Event::Disconnected(client.me, client.connection);
                self.env.socket(client.me, false, gone);
            }
        }
        self.break_links();
    }

    pub(crate) fn pause(&mut self, index: usize) {
        if self.paused[index].is_none() {
            let span = self.env.rng.between(10 * MS, 4 * SECOND);
            self.pause_for(index, span);
        }
    }

    pub(crate) fn pause_for(&mut self, index: usize, span: u64) {
        if let Some(node) = &self.nodes[index] {
            self.paused[index].get_or_insert_default();
            self.env.after(span, Event::Resume(index, node.boot));
        }
    }

    pub(crate) fn resume(&mut self, index: usize, boot: u64) {
        if self.nodes[index].as_ref().is_none_or(|node| node.boot != boot) {
            return;
        }
        for event in self.paused[index].take().unwrap_or_default() {
            self.event(event);
        }
    }

    /// Restarts all nodes with the new number of replicas.
    fn edit_replicas(&mut self) {
        self.env.configure(self.nodes.len(), self.nodes.len());
        for index in 0..self.nodes.len() {
            self.crash(index);
            let span = self.env.rng.between(20 * MS, 2 * SECOND);
            self.env.after(span, Event::Start(index));
        }
    }

    fn links(&mut self) {
        self.break_links();
        self.env.after(100 * MS, Event::Links);
    }

    fn break_links(&mut self) {
        let count = self.nodes.len();
        let dials = |a: usize, b: usize| self.nodes[a].is_some() && self.env.knows(a, b);
        let dials: Vec<bool> = (0..count * count).map(|at| dials(at / count, at % count)).collect();
        let can_link = |a: usize, b: usize| dials[a * count + b] && dials[b * count + a];
        // In every second run, a starved node runs often enough for its heartbeats.
        let beats = |at: usize| {
            self.env.seed.is_multiple_of(2) && self.env.defects.has(Defect::Starved(at))
        };
        let is_awake = |at: usize| self.paused[at].is_none() || beats(at);
        let awake: Vec<bool> = (0..count).map(is_awake).collect();
        let mut found = Vec::new();
        let Environment { network, rng, now, .. } = &mut self.env;
        for (a, b, generation, up) in network.look(*now, can_link, &awake, rng) {
            found.push((a, b, generation, up));
        }
        let boot = |nodes: &[Option<Node>], at: usize| nodes[at].as_ref().map_or(0, |n| n.boot);
        for (a, b, generation, up) in found {
            let (of_a, of_b) = (boot(&self.nodes, a), boot(&self.nodes, b));
            self.node(a, 0, At::Link(b, of_b, generation, up));
            self.node(b, 0, At::Link(a, of_a, generation, up));
        }
    }

    fn wake(&mut self, client: usize) {
        let known = |user: &UserId| {
            self.clients.iter().any(|client| client.user == *user && client.is_known())
        };
        let mut to: Vec<UserId> = Vec::new();
        if !self.is_quiet {
            let me = &self.clients[client].user;
            to = self.users.iter().filter(|u| *u != me && known(u)).cloned().collect();
        }
        let boots = self.answering_boots();
        self.clients[client].wake(&to, &boots, &mut self.env);
    }

    /// Returns the boot of each node to which a client can connect.
    fn answering_boots(&self) -> Vec<Option<u64>> {
        // Clients dial several nodes, so a silent one never gets a new connection.
        let answers = |node: &&Node| !self.env.defects.has(Defect::Silent(node.index));
        self.nodes.iter().map(|node| node.as_ref().filter(answers).map(|it| it.boot)).collect()
    }

    fn heal(&mut self) {
        (self.healed, self.is_quiet) = (true, true);
        self.mend_all();
        self.env.pace = 1;
        self.reunite();
        self.full.fill(0);
        self.env.network.loss_in_1000 = 0;
        self.upgrade_all();
        for index in 0..self.nodes.len() {
            self.start(index);
            if let Some(boot) = self.nodes[index].as_ref().map(|node| node.boot) {
                self.resume(index, boot);
            }
        }
    }

    /// Ends all faults, and waits until the cluster has settled. Panics if it does not.
    pub(crate) fn settle(&mut self) {
        self.heal();
        let is_drained = self.until(self.env.now + DRAINED_WITHIN, Self::is_drained);
        self.assert_settled(is_drained);
    }

    /// Waits like `settle` after the random faults, which were healed at the time `healed`.
    ///
    /// A change of the nodes can take several checkpoints in a row, each in hundreds of tiny
    /// pieces. So the time limit counts from the end of the change, up to twice its length.
    fn settle_after_faults(&mut self, healed: u64) {
        let moved = Cell::new(healed);
        let is_done = |world: &mut Self| {
            if world.unsettled_map().is_some() {
                moved.set(world.env.now);
            }
            world.is_drained()
        };
        let limit = healed + DRAINED_WITHIN;
        let mut is_drained = self.until(limit, is_done);
        if !is_drained && self.env.changes.is_some() && self.env.plant == Plant::Nothing {
            self.env.oracle.excuses.record(Excuse::SlowMove, 1);
            is_drained = self.until(moved.get().min(limit) + DRAINED_WITHIN, is_done);
        }
        self.assert_settled(is_drained);
    }

    fn assert_settled(&self, is_drained: bool) {
        if !is_drained && self.env.plant == Plant::Nothing {
            self.explain();
        }
        assert!(is_drained, "the cluster did not settle in time");
    }

    /// Returns whether the mailbox of a user or group is outside the tolerated shards.
    fn is_judged(&self, owner: &UserId) -> bool {
        !self.tolerated.contains(&shard_of(owner, self.env.shards))
    }

    fn judged_clients(&self) -> impl Iterator<Item = &Client> {
        self.clients.iter().filter(|client| self.is_judged(&client.user))
    }

    /// Returns the reason why the cluster has not settled, if any.
    ///
    /// A settled cluster has delivered all messages, and its replicas are equal.
    fn missing(&self) -> Option<String> {
        let sees_offline = |client: &Client| {
            let friend = client.misses(|friend| self.is_judged(friend))?;
            Some(format!("{} of {} sees {friend} offline", client.device, client.user))
        };
        let mut shards =
            (0..self.env.shards).map(ShardId).filter(|it| !self.tolerated.contains(it));
        self.waiting_client()
            .or_else(|| self.judged_clients().find_map(sees_offline))
            .or_else(|| self.unsettled_map())
            .or_else(|| shards.find_map(|shard| self.missing_in(shard)))
    }

    /// Describes a client that is offline, lacks a reply, or lacks an entry that another one has.
    pub(crate) fn waiting_client(&self) -> Option<String> {
        self.judged_clients().find_map(|client| {
            let log = self.env.oracle.logs.get(&client.user).map_or(0, Vec::len) as u64;
            let outbox = client.outbox.iter().filter(|(_, to)| self.is_judged(to)).count();
            let line = client.line;
            let who = (&client.user, &client.device, client.stored, client.node.0);
            (line != Line::Online || outbox > 0 || client.stored != log)
                .then(|| format!("{who:?} {line:?}, {outbox} unanswered, log {log}"))
        })
    }

    fn missing_in(&self, shard: ShardId) -> Option<String> {
        let map = self.env.newest_map();
        let (nodes, others): (Vec<&Node>, Vec<&Node>) =
            self.nodes.iter().flatten().partition(|node| map.keeps(node_id(node.index), shard));
        let has_state =
            |node: &Node| node.replica(shard).is_some_and(|it| it.state().applied().0 > 0);
        if others.into_iter().any(has_state) {
            return Some(format!("{shard}: a node has not deleted its former replica"));
        }
        let states: Vec<&State> =
            nodes.iter().filter_map(|node| Some(node.replica(shard)?.state())).collect();
        if states.len() < nodes.len() || !self.is_full(shard, usize::MAX) {
            return Some(format!("{shard}: replicas are missing"));
        }
        if nodes.iter().any(|node| node.is_busy(&self.tolerated)) {
            return Some(format!("{shard}: a node reads or writes a checkpoint"));
        }
        if states.iter().any(|state| state.digest() != states[0].digest()) {
            let applied: Vec<_> = states.iter().map(|state| state.applied()).collect();
            return Some(format!("{shard}: replicas differ, applied {applied:?}"));
        }
        let state = states[0];
        if state.level() < NEWEST {
            return Some(format!("{shard}: still at level {}", state.level()));
        }
        self.undelivered(state)
    }

    /// Describes a message that a shard has not passed on, or that a client has not acknowledged.
    pub(crate) fn undelivered(&self, state: &State) -> Option<String> {
        let shard = state.shard();
        if let Some(to) = state.outbox().waiting().find(|to| !self.tolerated.contains(to)) {
            return Some(format!("{shard}: envelopes wait for {to}"));
        }
        for client in &self.clients {
            if shard_of(&client.user, self.env.shards) != shard {
                continue;
            }
            let Some(mailbox) = state.mailbox(&client.user) else { continue };
            let acked = mailbox.device(&client.device).map(|device| device.acked);
            let head = mailbox.log().head();
            if acked != Some(head) || head.0 != client.stored {
                return Some(format!("{}: acked {acked:?} of {head}", client.user));
            }
        }
        None
    }

    fn is_drained(&mut self) -> bool {
        // Mailboxes that are only on disk are compared, too.
        for node in self.nodes.iter_mut().flatten() {
            node.warm_all(&self.tolerated);
        }
        self.missing().is_none()
    }

    pub(crate) fn explain(&self) {
        eprintln!("missing: {:?}", self.missing());
        for node in self.nodes.iter().flatten() {
            let unfit = node.router.unfit(node.router.me());
            eprintln!("node {}: peers {:?}, unfit {unfit:?}", node.index, node.peers());
            node.actors.explain();
            node.sockets.values().for_each(|socket| eprintln!("  {:?}", socket.session));
            for replica in (0..self.env.shards).filter_map(|shard| node.replica(ShardId(shard))) {
                let shard = replica.shard();
                let (role, members) = (replica.role(), replica.members());
                let (last, applied) = (replica.last_index(), replica.state().applied());
                let stuck = (replica.is_installing(), replica.lacks_state());
                eprintln!(
                    "  {shard}: {role:?} of {:?} learners {:?} last {last} applied {applied:?} \
                     installing, lacks state {stuck:?}",
                    members.voters, members.learners,
                );
            }
        }
    }
}
