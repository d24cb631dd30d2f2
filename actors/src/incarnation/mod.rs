//! Node incarnations: prevents a node that lost its disk from voting under its old Raft id.
//!
//! Owns      this node's incarnation record, and the exchange of notes about it with the other
//!           nodes.
//! Promises  a node without an incarnation takes part in no shard. Raft messages of another node
//!           are accepted only after its data directory matches the record on this node's disk.
//! Never     relies on a data directory's own statement alone. Never forgets a recorded
//!           incarnation.
//! Fails by  stopping the node if a write fails. The next start continues from the disk.
//!
//! Why: a node that forgot its votes and its log could help a minority to a false majority.
//! Confirmed messages would be lost. `rules` says how many nodes must agree.

pub mod rules;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ractor::{Actor, ActorProcessingErr, ActorRef};

use crate::codec;
use crate::ids::{BootId, Incarnation, NodeId};
use crate::map::ClusterMap;
use crate::store::{IncarnationStore, Incarnations};
use rules::{Effect, Note, Rules, WaitReason};

/// Time between repetitions of notes that may have been lost.
const TICK: Duration = Duration::from_millis(500);
/// Ticks before the first warning while this node waits for others. Each further warning takes twice
/// as long, up to `COMPLAIN_TICKS_MAX`.
const COMPLAIN_TICKS: u64 = 10;
const COMPLAIN_TICKS_MAX: u64 = 1_200;
/// Version of the note format.
const VERSION: u8 = 1;

/// Interface to the rest of the node. Calls follow the order of the effects and must not block.
pub trait Port: Send + Sync + 'static {
    /// Sends a note to a node.
    fn tell(&self, node: NodeId, note: Bytes);
    /// Sets the only incarnation of a node from which Raft messages are accepted. `None` rejects
    /// all.
    fn accepted(&self, node: NodeId, incarnation: Option<Incarnation>);
    /// Returns the number of replicas with which the cluster was created, if a connected node
    /// reports it.
    fn first_replicas(&self) -> Option<u16>;
    /// Returns whether every shard has a leader on another node than this one.
    fn can_spare(&self, node: NodeId) -> bool;
    /// Sets the nodes that have lost their data, and wait for their next incarnation.
    fn emptied(&self, nodes: BTreeSet<NodeId>);
    /// Starts this node's replicas under the incarnation in this record.
    fn granted(&self, incarnations: &Incarnations);
    /// Stops this node, because a newer data directory has replaced this one.
    fn superseded(&self);
    /// Stops this node, because its data directory lacks confirmed entries.
    fn outdated(&self);
    /// Reports the nodes for which the first start of this node waits.
    fn first_start_awaits(&self, _nodes: Vec<NodeId>) {}
}

/// Message to the incarnation service.
#[derive(Debug)]
pub enum Msg {
    /// A link to a node is up. Carries the boot id of that node.
    Up(NodeId, BootId),
    /// The link to a node is down.
    Down(NodeId),
    /// Encoded note from a node.
    Note(NodeId, Bytes),
    /// This data directory lacks this number of entries that it has confirmed to other nodes.
    Outdated(u64),
    /// This node uses another version of the cluster map.
    Map(Arc<ClusterMap>),
    /// The time `TICK` has passed.
    TickDue,
}

impl ractor::Message for Msg {}

/// Actor of the incarnation service.
pub struct IncarnationService;

/// Start arguments of the actor.
pub struct Arguments {
    /// Id of this node.
    pub me: NodeId,
    /// Boot id of this node.
    pub boot: BootId,
    /// Nodes of the cluster.
    pub map: Arc<ClusterMap>,
    /// Incarnation record, as read from the data directory.
    pub incarnations: Incarnations,
    /// Storage of the incarnation record.
    pub incarnation_store: IncarnationStore,
    /// Interface to the rest of the node.
    pub port: Arc<dyn Port>,
}

/// State of the actor.
pub struct State {
    myself: ActorRef<Msg>,
    map: Arc<ClusterMap>,
    rules: Rules,
    incarnation_store: IncarnationStore,
    port: Arc<dyn Port>,
    ticks: u64,
    /// Tick of the next warning.
    complain_at: u64,
}

impl Actor for IncarnationService {
    type Msg = Msg;
    type State = State;
    type Arguments = Arguments;

    async fn pre_start(
        &self,
        myself: ActorRef<Msg>,
        arguments: Arguments,
    ) -> Result<State, ActorProcessingErr> {
        let Arguments { me, boot, map, incarnations, incarnation_store, port } = arguments;
        let rules = Rules::new(me, boot, Vec::new(), incarnations);
        let complain_at = COMPLAIN_TICKS;
        let mut state =
            State { myself, map, rules, incarnation_store, port, ticks: 0, complain_at };
        let mut out = Vec::new();
        state.rules.follow(&state.map, &mut out);
        state.perform_all(out).await?;
        state.plan_tick();
        Ok(state)
    }

    async fn handle(
        &self,
        _myself: ActorRef<Msg>,
        message: Msg,
        state: &mut State,
    ) -> Result<(), ActorProcessingErr> {
        let mut out = Vec::new();
        state.rules.learn_first_replicas(state.port.first_replicas());
        match message {
            Msg::Up(node, boot) => state.rules.up(node, boot, &mut out),
            Msg::Down(node) => state.rules.down(node, &mut out),
            Msg::Note(from, note) => state.note(from, &note, &mut out),
            Msg::Outdated(missing) => {
                tracing::error!(missing, "stopping: the data directory lacks confirmed entries");
                state.port.outdated();
            }
            Msg::Map(map) => {
                state.rules.follow(&map, &mut out);
                state.map = map;
            }
            Msg::TickDue => state.tick(&mut out),
        }
        state.perform_all(out).await
    }
}

/// Decodes and applies a note, for fuzzing. Returns whether the bytes were a valid note.
pub(crate) fn fuzz(bytes: &[u8]) -> bool {
    let Some(note) = codec::open_anyway::<Note>(VERSION, bytes) else { return false };
    let others = vec![NodeId(2), NodeId(3)];
    let incarnations = Incarnations::new(crate::store::StoreId(1));
    let (mut rules, mut out) = (Rules::new(NodeId(1), BootId(1), others, incarnations), Vec::new());
    rules.start(&mut out);
    for node in [NodeId(2), NodeId(3)] {
        rules.up(node, note.boot, &mut out);
        rules.note(node, note.clone(), &mut out);
    }
    rules.tick(|_| true, &mut out);
    let _waiting = rules.waiting();
    true
}

/// Returns an encoded note, for fuzzing.
pub(crate) fn seed() -> Vec<u8> {
    let mut incarnations = Incarnations::new(crate::store::StoreId(7));
    incarnations.incarnation = Some(Incarnation::FIRST);
    let (mut rules, mut out) =
        (Rules::new(NodeId(2), BootId(2), vec![NodeId(1)], incarnations), Vec::new());
    rules.up(NodeId(1), BootId(1), &mut out);
    let note = out.iter().rev().find_map(|effect| match effect {
        Effect::Tell(_, note) => Some(codec::seal(VERSION, note)),
        _ => None,
    });
    note.unwrap_or_default()
}

impl State {
    fn note(&mut self, from: NodeId, note: &Bytes, out: &mut Vec<Effect>) {
        match codec::open::<Note>(VERSION, note) {
            Ok(note) => self.rules.note(from, note, out),
            Err(error) => tracing::warn!(node = %from, %error, "invalid incarnation note rejected"),
        }
    }

    fn tick(&mut self, out: &mut Vec<Effect>) {
        self.ticks += 1;
        self.rules.tick(|node| self.port.can_spare(node), out);
        if self.ticks >= self.complain_at {
            self.complain_at += self.ticks.min(COMPLAIN_TICKS_MAX);
            self.complain();
        }
        self.plan_tick();
    }

    fn plan_tick(&self) {
        self.myself.send_after(TICK, || Msg::TickDue);
    }

    fn complain(&self) {
        let names = |nodes: Vec<NodeId>| {
            let names = nodes.into_iter().map(|node| self.map.name(node));
            names.collect::<Vec<_>>().join(", ")
        };
        match self.rules.waiting() {
            WaitReason::ForNothing => {}
            WaitReason::FirstIncarnation(nodes) => tracing::warn!(
                missing = names(nodes),
                "first start: waiting for the missing nodes, because a new cluster needs all of its \
                 nodes once. After that, a majority is enough"
            ),
            WaitReason::NextIncarnation(nodes) => tracing::warn!(
                missing = names(nodes),
                "this node lost its data: waiting for a majority of the other nodes \
                 to accept its new data directory. They accept it while enough nodes \
                 still have their data (in a cluster of three, both others) and every \
                 shard has a leader. If the disk is only not mounted, stop this node and \
                 start it again with the right disk"
            ),
            WaitReason::Majority(nodes) => tracing::warn!(
                missing = names(nodes),
                "this node takes part as soon as a majority of the nodes is connected and has the \
                 same settings"
            ),
        }
    }

    async fn perform_all(&mut self, effects: Vec<Effect>) -> Result<(), ActorProcessingErr> {
        for effect in effects {
            self.perform(effect).await?;
        }
        self.port.emptied(self.rules.emptied());
        self.port.first_start_awaits(match self.rules.waiting() {
            WaitReason::FirstIncarnation(nodes) => nodes,
            _ => Vec::new(),
        });
        Ok(())
    }

    async fn perform(&mut self, effect: Effect) -> Result<(), ActorProcessingErr> {
        match effect {
            Effect::Keep(incarnations) => self.keep(incarnations).await?,
            Effect::Tell(node, note) => self.port.tell(node, codec::seal(VERSION, &note).into()),
            Effect::Accepted(node, incarnation) => self.port.accepted(node, incarnation),
            Effect::Settled(incarnation) => {
                tracing::info!(
                    %incarnation,
                    directory = %self.rules.incarnations().directory,
                    "node joined the cluster"
                );
                self.port.granted(self.rules.incarnations());
            }
            Effect::Refused(node, shown) => tracing::error!(
                %node,
                incarnation = %shown.incarnation,
                recorded = ?self.rules.incarnations().known.get(&node),
                "ignoring the replicas of a node: \
                 its data directory does not match its recorded incarnation"
            ),
            Effect::Superseded(by) => {
                tracing::error!(
                    incarnation = %by.incarnation,
                    "stopping: a newer data directory has replaced this one; \
                     do not use this one again"
                );
                self.port.superseded();
            }
        }
        Ok(())
    }

    async fn keep(&self, incarnations: Incarnations) -> Result<(), ActorProcessingErr> {
        let incarnation_store = self.incarnation_store.clone();
        tokio::task::spawn_blocking(move || incarnation_store.keep(&incarnations)).await??;
        Ok(())
    }
}
