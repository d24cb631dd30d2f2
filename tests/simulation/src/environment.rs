//! Environment of the simulated nodes: time, random numbers, network, disks and event queue.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

use actors::clock;
use actors::facts::Records;
use actors::ids::{Cid, Conversation, DeviceId, GroupId, MessageId, Number, Seq};
use actors::ids::{ShardId, Timestamp, UserId};
use actors::mailbox::rules::LARGE_GROUP;
use actors::map::ClusterMap;
use actors::message::group::Call;
use actors::message::{Resume, Send};
#[cfg(debug_assertions)]
use actors::mutant::Mutant;
use actors::packet::Packet;
use actors::session::{Output, RequestRef};
use actors::store::{Incarnations, StoreId};

use super::defects::{Defect, Defects};
use super::disk::Drive;
use super::host::Timer;
use super::network::Network;
use super::node::node_id;
use super::operator::{Changes, contact};
use super::oracle::Oracle;
use testbase::rng::{SimRng, mix};

/// Bug planted in the simulated host, to prove that the checks detect it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Plant {
    Nothing,
    /// Raft counts a write as durable too early.
    PersistsEarly,
    /// A node acknowledges a message before it is committed.
    AnswersEarly,
    /// A client repeats a message with a different `cid`.
    ChangesCid,
    /// Clients name no predecessors, so the order rests on the timer of the hold.
    OmitsPredecessor,
    /// A mailbox reports every `cid` as unused.
    SaysFree,
    /// The disk loses synced data.
    DiskLies,
    /// Envelopes never leave the node.
    LosesEnvelopes,
    /// A node with a new disk keeps its old incarnation.
    ForgetsIncarnation,
    /// A replica receives a checkpoint without the envelopes.
    SendsHalf,
    /// An isolated node acknowledges messages, and the check for committed messages is deceived.
    MinorityAnswers,
    /// A recipient gets a message before it is committed.
    PushesEarly,
    /// A crash combines the mailboxes of a new checkpoint with the position of the previous one.
    TearsCheckpoint,
    /// A starting node repeats log entries that its checkpoint contains.
    AppliesTwice,
    /// The log is compacted before its checkpoint is on disk.
    CompactsEarly,
    /// A replica receives a checkpoint without one of the mailboxes.
    SkipsMailbox,
    /// A production rule is broken.
    #[cfg(debug_assertions)]
    Rule(Mutant),
}

impl Plant {
    /// Returns whether a run has defects, and nodes that judge their fitness. The other planted bugs
    /// need neither, and are found sooner without.
    pub(crate) fn has_defects(self) -> bool {
        #[cfg(debug_assertions)]
        if let Self::Rule(Mutant::KeepsShardsWhenUnfit | Mutant::AwaitsElectionTimeout) = self {
            return true;
        }
        matches!(self, Self::Nothing | Self::OmitsPredecessor)
    }

    /// Returns whether a run may have a long time without leaders.
    pub(crate) fn loses_leaders(self) -> bool {
        #[cfg(debug_assertions)]
        if self == Self::Rule(Mutant::PollsForLeader) {
            return true;
        }
        self == Self::Nothing
    }

    /// Returns whether a run may end with unreadable values.
    pub(crate) fn has_rot(self) -> bool {
        #[cfg(debug_assertions)]
        if self == Self::Rule(Mutant::KeepsDamagedState) {
            return true;
        }
        self == Self::Nothing
    }

    /// Returns whether a run may end with damage on all replicas of a shard but an absent one.
    pub(crate) fn has_absent_replica(self) -> bool {
        #[cfg(debug_assertions)]
        if self == Self::Rule(Mutant::MixesIndexes) {
            return true;
        }
        self == Self::Nothing
    }

    /// Returns whether a run may have a node with a full disk.
    pub(crate) fn fills_disk(self) -> bool {
        #[cfg(debug_assertions)]
        if self == Self::Rule(Mutant::StaysPaused) {
            return true;
        }
        self == Self::Nothing
    }
}

/// Frame from a client.
#[derive(Debug, Clone)]
pub(crate) enum Up {
    Ack(Number),
    Read(Conversation, Seq),
    Alive,
    /// Message with its unanswered predecessor.
    Send(RequestRef, Send, Option<Cid>),
    /// Group request.
    Call(RequestRef, GroupId, Call),
    /// Presence subscriptions.
    Watch(RequestRef, Vec<UserId>),
    Typing(Conversation),
    Gone,
}

/// Event on a node.
#[derive(Debug, Clone)]
pub(crate) enum At {
    Run,
    Tick,
    Beat,
    SessionTick(u64),
    /// The session with this number may begin its deferred work.
    Admit(u64),
    Timer(Timer),
    /// Sender and Raft message.
    Raft(usize, Packet),
    /// Sender, generation of the link, and packets.
    Packets(usize, u64, Vec<Packet>),
    /// Peer, boot of the peer, generation of the link, and whether the link is up.
    Link(usize, u64, u64, bool),
    /// A sync of the journal has ended.
    Synced,
    /// The operation with this number on the checkpoints has ended.
    Disk(u64),
    /// Client, connection, user, device, and resume position.
    Accept(usize, u64, UserId, DeviceId, Option<Resume>),
    Socket(u64, Up),
    Transfer(ShardId, usize),
    CrashActors(UserId),
    /// An operator requests this version of the map.
    Commit(Box<ClusterMap>),
    /// A lookup has found this map.
    Offer(Arc<ClusterMap>),
}

/// Event in the queue.
#[derive(Debug, Clone)]
pub(crate) enum Event {
    /// Event on a node, in one boot of the node or in any (0).
    Node(usize, u64, At),
    Start(usize),
    Resume(usize, u64),
    Links,
    Fault,
    /// The other nodes have refused the disk of this node.
    Refused(usize),
    /// The operator changes the number of replicas from 1 to that of the nodes.
    EditReplicas,
    /// Next step of the operator who changes the nodes.
    Operator,
    /// End of the isolation that began at this time.
    Reunite(u64),
    /// The defect with this number acts again, or rests.
    Pulse(u64),
    /// End of the defect with this number.
    Mend(u64),
    /// Next step of a client.
    Wake(usize),
    /// End of the pause of a client that reconnects like the client libraries.
    Redial(usize),
    /// Frame for a client, with its connection.
    Client(usize, u64, Box<Output>),
    Disconnected(usize, u64),
}

/// Age of the data on a node's disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DiskAge {
    Current,
    /// An older copy, which the other nodes must refuse.
    Older,
    /// An empty disk has replaced an older copy.
    Replaced,
}

/// Isolated minority of the nodes.
#[derive(Debug, Clone)]
pub(crate) struct Minority {
    pub(crate) nodes: Vec<usize>,
    pub(crate) since: u64,
}

/// Counters that prove the occurrence of rare events.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Counts {
    pub(crate) compactions: u64,
    pub(crate) installs: u64,
    /// Reads of compacted entries that the journal still had.
    pub(crate) log_reads: u64,
    /// Keys that a transfer sent again, because a checkpoint had changed them.
    pub(crate) resent_keys: u64,
    pub(crate) loads: u64,
    pub(crate) runs: u64,
    /// Reads on demand of sealed runs of a ledger or of `cid`s.
    pub(crate) row_reads: u64,
    /// Messages sent to an isolated node. `refused` counts the refused ones.
    pub(crate) cut_off: u64,
    pub(crate) refused: u64,
    /// Refusals of a `cid` that belongs to another message.
    pub(crate) conflicts: u64,
    /// Acknowledged group messages. `outsiders` counts messages refused after the removal of the
    /// sender.
    pub(crate) posts: u64,
    pub(crate) outsiders: u64,
    /// Replaced devices.
    pub(crate) devices: u64,
    /// Fetches of group messages for members.
    pub(crate) fetches: u64,
    /// Push notifications.
    pub(crate) notices: u64,
    /// Refused older copies of disks.
    pub(crate) copies: u64,
    /// Presence events for clients.
    pub(crate) presence: u64,
    pub(crate) typing: u64,
    /// Weeks for which whole clusters were off.
    pub(crate) weeks_off: u64,
    /// Nodes that crashed during the rise from an old level.
    pub(crate) crashed_rises: u64,
    /// Nodes that were upgraded among the faults.
    pub(crate) upgrades: u64,
    /// Versions of the cluster map, and replicas that were deleted after their shard had moved.
    pub(crate) versions: u64,
    pub(crate) discards: u64,
    /// Outages of a whole zone.
    pub(crate) zones_lost: u64,
    /// Nodes that became unfit, and sockets that they closed.
    pub(crate) unfit: u64,
    pub(crate) sent_away: u64,
    /// Messages that a client of a killed node sent at the moment of the kill.
    pub(crate) rerouted: u64,
    /// Runs in which all messages arrived while a minority had defects.
    pub(crate) outlasted: u64,
    /// Messages that were confirmed during a lasting overload.
    pub(crate) confirmed_late: u64,
    /// Unreadable runs that were fetched from another replica.
    pub(crate) repaired_runs: u64,
    /// Unreadable values that a checkpoint has replaced without a new log entry.
    pub(crate) rewritten: u64,
    /// Messages that were refused because a majority needed a full disk.
    pub(crate) lacked_space: u64,
}

impl Counts {
    pub(crate) const fn add(&mut self, other: Self) {
        self.compactions += other.compactions;
        self.installs += other.installs;
        self.log_reads += other.log_reads;
        self.resent_keys += other.resent_keys;
        self.loads += other.loads;
        self.runs += other.runs;
        self.row_reads += other.row_reads;
        self.cut_off += other.cut_off;
        self.refused += other.refused;
        self.conflicts += other.conflicts;
        self.posts += other.posts;
        self.outsiders += other.outsiders;
        self.devices += other.devices;
        self.fetches += other.fetches;
        self.notices += other.notices;
        self.copies += other.copies;
        self.presence += other.presence;
        self.typing += other.typing;
        self.weeks_off += other.weeks_off;
        self.crashed_rises += other.crashed_rises;
        self.upgrades += other.upgrades;
        self.versions += other.versions;
        self.discards += other.discards;
        self.zones_lost += other.zones_lost;
        self.unfit += other.unfit;
        self.sent_away += other.sent_away;
        self.rerouted += other.rerouted;
        self.outlasted += other.outlasted;
        self.confirmed_late += other.confirmed_late;
        self.repaired_runs += other.repaired_runs;
        self.rewritten += other.rewritten;
        self.lacked_space += other.lacked_space;
    }

    /// Returns whether all counters are above 0.
    pub(crate) fn nothing_is_missing(self) -> bool {
        let Self { compactions, installs, loads, runs, cut_off, refused, .. } = self;
        let of_clients = [self.conflicts, self.posts, self.outsiders, self.devices, self.fetches];
        let all = [
            compactions,
            installs,
            self.log_reads,
            self.resent_keys,
            loads,
            runs,
            self.row_reads,
            cut_off,
            refused,
        ];
        let of_users = [self.notices, self.copies, self.presence, self.typing];
        let of_operators = [
            self.weeks_off,
            self.crashed_rises,
            self.upgrades,
            self.versions,
            self.discards,
            self.zones_lost,
        ];
        let of_defects = [
            self.unfit,
            self.sent_away,
            self.rerouted,
            self.outlasted,
            self.confirmed_late,
            self.repaired_runs,
            self.rewritten,
            self.lacked_space,
        ];
        let all = all.iter().chain(&of_clients).chain(&of_users).chain(&of_operators);
        all.chain(&of_defects).all(|count| *count > 0)
    }
}

/// Error of a node's wall clock.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Clock {
    pub(crate) ahead_ms: i64,
    /// Speed error; positive if the clock is too fast.
    pub(crate) drift_ppm: i64,
}

pub(crate) struct Environment {
    pub(crate) seed: u64,
    /// Time since the start, in microseconds.
    pub(crate) now: u64,
    queue: BTreeMap<(u64, u64), Event>,
    order: u64,
    pub(crate) rng: SimRng,
    pub(crate) network: Network,
    /// Any moment of the machine's clock, as the start of the simulated ones.
    pub(crate) start: Instant,
    pub(crate) disks: Vec<Drive>,
    /// Incarnation record of each disk, written atomically and durable immediately.
    pub(crate) incarnations: Vec<Incarnations>,
    /// Progress records of each disk, written like the incarnation record.
    pub(crate) records: Vec<Records>,
    pub(crate) ages: Vec<DiskAge>,
    /// Cluster map of each machine. `None` until the machine is added.
    pub(crate) maps: Vec<Option<Arc<ClusterMap>>>,
    pub(crate) changes: Option<Changes>,
    pub(crate) oracle: Oracle,
    pub(crate) plant: Plant,
    pub(crate) has_released_host: bool,
    /// Whether starting nodes use the Raft timers of `cluster.toml`, instead of shorter ones.
    pub(crate) has_product_timers: bool,
    /// Whether clients leave a silent node and reconnect as quickly as the client libraries.
    pub(crate) has_prompt_clients: bool,
    /// Number of timer calls of all sessions, and of their requests to leaders.
    pub(crate) session_work: u64,
    /// Number of refused `watch` requests.
    pub(crate) refused_watches: u64,
    /// Whether the nodes tell each other which replicas are damaged, and which work.
    pub(crate) reports_damage: bool,
    /// Whether the nodes compare their replicas.
    pub(crate) has_probes: bool,
    pub(crate) shards: u16,
    pub(crate) connections: u64,
    /// Slowdown factor of the clients.
    pub(crate) pace: u64,
    pub(crate) minority: Option<Minority>,
    pub(crate) defects: Defects,
    /// Time for which the whole cluster was off, in milliseconds.
    pub(crate) off_ms: u64,
    /// Whether the disks began with the data of an old level.
    pub(crate) is_old: bool,
    /// Nodes that run the previous release.
    pub(crate) outdated: BTreeSet<usize>,
    pub(crate) counts: Counts,
    /// Last arrival time by client and direction (`true` to the node), so that frames stay in
    /// order.
    pub(crate) sockets: BTreeMap<(usize, bool), u64>,
}

impl Environment {
    /// Returns the number of members from which a group is large. Even seeds use 1.
    pub(crate) const fn large(&self) -> usize {
        if self.seed.is_multiple_of(2) { 1 } else { LARGE_GROUP }
    }

    pub(crate) fn new(seed: u64, nodes: usize, shards: u16, plant: Plant) -> Self {
        Self {
            seed,
            now: 0,
            queue: BTreeMap::new(),
            order: 0,
            rng: SimRng::new(seed),
            network: Network::new(nodes),
            start: clock::monotonic(),
            disks: (0..nodes).map(|_| Drive::new(plant, shards, seed)).collect(),
            incarnations: (1..).take(nodes).map(|id| Incarnations::new(StoreId(id))).collect(),
            records: vec![Records::default(); nodes],
            ages: vec![DiskAge::Current; nodes],
            maps: vec![None; nodes],
            changes: None,
            oracle: Oracle::default(),
            plant,
            has_released_host: false,
            has_product_timers: false,
            has_prompt_clients: false,
            session_work: 0,
            refused_watches: 0,
            reports_damage: false,
            has_probes: false,
            shards,
            connections: 0,
            pace: 1,
            minority: None,
            defects: Defects::default(),
            off_ms: 0,
            is_old: false,
            outdated: BTreeSet::new(),
            counts: Counts::default(),
            sockets: BTreeMap::new(),
        }
    }

    /// Gives the first machines a configuration with these machines and this number of replicas.
    pub(crate) fn configure(&mut self, founders: usize, replicas: usize) {
        let contacts = (0..founders).map(node_id).map(contact).collect();
        let map = ClusterMap::first(contacts, self.shards, u16::try_from(replicas).unwrap());
        self.maps[..founders].fill(Some(Arc::new(map)));
    }

    /// Returns the newest map that a machine has stored.
    pub(crate) fn newest_map(&self) -> Arc<ClusterMap> {
        Arc::clone(self.maps.iter().flatten().max_by_key(|map| map.version).unwrap())
    }

    /// Returns whether the map of one machine has another one.
    pub(crate) fn knows(&self, index: usize, other: usize) -> bool {
        self.maps[index].as_ref().is_some_and(|map| map.nodes.contains_key(&node_id(other)))
    }

    pub(crate) fn at(&mut self, when: u64, event: Event) {
        self.order += 1;
        self.queue.insert((when, self.order), event);
    }

    pub(crate) fn after(&mut self, span: u64, event: Event) {
        self.at(self.now + span, event);
    }

    pub(crate) fn next(&mut self) -> Option<Event> {
        let ((when, _), event) = self.queue.pop_first()?;
        self.now = when;
        Some(event)
    }

    /// Schedules a frame from or to a client, in order. Under overload, the send queue of a
    /// client stalls now and then.
    pub(crate) fn socket(&mut self, client: usize, up: bool, event: Event) {
        let stalls = up && self.defects.has(Defect::Overload) && self.rng.one_in(12);
        let delay = self.rng.between(100, if stalls { 5_000_000 } else { 3_000 });
        let newest = self.sockets.entry((client, up)).or_default();
        *newest = (self.now + delay).max(*newest + 1);
        let when = *newest;
        self.at(when, event);
    }

    /// Schedules the end of a disk sync.
    pub(crate) fn sync(&mut self, node: usize, boot: u64) {
        let slow = !self.network.is_calm && self.rng.one_in(100);
        let (from, to) = match slow {
            _ if self.defects.has(Defect::SlowDisk(node)) => (300_000, 800_000),
            true => (5_000, 900_000),
            false => (300, 5_000),
        };
        let span = self.rng.between(from, to);
        self.after(span, Event::Node(node, boot, At::Synced));
    }

    /// Returns the wall clock time of a node.
    pub(crate) fn wall(&self, clock: Clock) -> Timestamp {
        const BEGIN: u64 = 1_800_000_000_000;
        let passed = i64::try_from(self.now / 1_000).unwrap();
        let wrong = clock.ahead_ms + passed * clock.drift_ppm / 1_000_000;
        Timestamp((BEGIN + self.off_ms + self.now / 1_000).saturating_add_signed(wrong))
    }

    /// Returns whether a planted bug acknowledges the message before it is committed.
    pub(crate) fn answers_early(&mut self, index: usize, mid: MessageId) -> bool {
        let minority = self.plant == Plant::MinorityAnswers && self.cut_off(index).is_some();
        if minority {
            self.oracle.committed.insert(mid);
        }
        minority || self.plant == Plant::AnswersEarly
    }

    /// Returns the number of checkpoint operations of which one is slow, on average.
    pub(crate) fn slow_once_in(&self) -> u64 {
        [20, 20, 2][usize::try_from(mix(self.seed ^ 0x510) % 3).unwrap()]
    }

    /// Returns the start of the isolation of a node, if the node is isolated from the majority.
    pub(crate) fn cut_off(&self, index: usize) -> Option<u64> {
        let minority = self.minority.as_ref()?;
        minority.nodes.contains(&index).then_some(minority.since)
    }
}
