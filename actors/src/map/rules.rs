//! Rules of the cluster map: plans for the requests of an operator, and the end of a change.

use std::collections::{BTreeMap, BTreeSet};

use super::remote_lookup::Candidate;
use super::{ClusterMap, Contact, Member, Moves, Role};
use crate::ids::NodeId;
use crate::level::FLOOR;
use crate::mutant::{Mutant, is_planted};
use crate::placement::{Zones, balance};

/// Maximum number of replicas of a shard.
pub const COPIES_MAX: u16 = 7;

/// Request of an operator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Request {
    /// Adds waiting nodes and removes others, in one move of the shards.
    Nodes {
        /// Names of waiting nodes, or of leaving ones that should stay.
        add: Vec<String>,
        /// Names of the nodes to remove.
        remove: Vec<String>,
    },
    /// Gives a node another name.
    Rename {
        /// Present name.
        from: String,
        /// New name.
        to: String,
    },
    /// Sets the number of replicas of each shard.
    Copies(u16),
    /// Adopts the configured zones, and evens out the replicas.
    Rebalance,
}

/// State of the cluster, as the planning node knows it.
#[derive(Debug, Clone, Default)]
pub struct Situation {
    /// Reachable nodes.
    pub up: BTreeSet<NodeId>,
    /// Nodes that wait to be added.
    pub waiting: Vec<Candidate>,
    /// Zones in the configurations of the reachable nodes.
    pub zones: Zones,
    /// Number of shards without a leader.
    pub leaderless: usize,
    /// Level of the shards, which an added node must allow.
    pub level: u8,
    /// Estimated size of one shard on disk, in bytes.
    pub shard_bytes: u64,
    /// Free disk space of the nodes that have reported it, in bytes.
    pub free_bytes: BTreeMap<NodeId, u64>,
}

/// Result of a request, before anything has changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Plan {
    /// Next version of the map.
    pub map: ClusterMap,
    /// Number of shards that each node must receive. Lacks nodes that receive none.
    pub receives: BTreeMap<NodeId, usize>,
    /// Free disk space of the nodes, as far as it is known, in bytes.
    pub free_bytes: BTreeMap<NodeId, u64>,
}

/// Reason why a request has no plan.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    /// The request would change nothing.
    #[error("the request changes nothing; `rookery nodes` shows the present state")]
    Nothing,
    /// No node of the cluster has this name.
    #[error("the cluster has no node `{0}`; its nodes are {1}")]
    Unknown(String, String),
    /// Another node has this name, in the map or in its configuration.
    #[error("`{0}` is already the name of a node of the cluster")]
    Taken(String),
    /// No node with this name has asked to be added.
    #[error(
        "no node `{0}` waits to be added; `rookery nodes` lists the waiting ones. A new node needs \
         an empty data directory, the same cluster.name and cluster.cookie, and the [[node]] \
         section of a running node"
    )]
    NotWaiting(String),
    /// The program of a waiting node lacks the level of the cluster.
    #[error("node {0} does not allow level {1}; install this version, or raise cluster.level_max")]
    Outdated(String, u8),
    /// A node lacks a zone, although others have one.
    #[error(
        "node {0} has no zone, but other nodes have one; set `zone` in its own [[node]] section, and \
         restart it"
    )]
    NoZone(String),
    /// Too few nodes would remain.
    #[error(
        "{copies} copies of each shard need {copies} nodes, but the cluster would have {nodes}; use \
         `rookery nodes replace`, or first lower the number with `rookery nodes copies`"
    )]
    TooFewNodes {
        /// Number of remaining nodes.
        nodes: usize,
        /// Number of copies.
        copies: usize,
    },
    /// No node would remain.
    #[error("the last node cannot be removed; use `rookery nodes replace`")]
    LastNode,
    /// The number of copies is out of range.
    #[error("choose 1 copy, or 3 to {COPIES_MAX}; two copies would stop at the failure of either")]
    Copies,
    /// The number of copies is above that of the nodes.
    #[error("{copies} copies need {copies} nodes, but the cluster has {nodes}; add nodes first")]
    TooManyCopies {
        /// Number of nodes.
        nodes: usize,
        /// Requested number of copies.
        copies: u16,
    },
    /// Another change has not ended.
    #[error(
        "another change is running; wait for it with `rookery nodes wait`. Until then, only joining \
         nodes and nodes that are down can be removed or replaced"
    )]
    Changing,
    /// A node that would stay is unreachable.
    #[error(
        "node {0} is down; start it, or first run `rookery nodes replace {0} --by NEW` or `remove {0}`"
    )]
    Down(String),
    /// Shards without a leader cannot move.
    #[error(
        "{0} of the shards have no leader, so they cannot move; try again in a few seconds, or look \
         for the cause with `rookery status`"
    )]
    Leaderless(usize),
    /// A node lacks the space for its shards.
    #[error(
        "node {node} needs about {needed_mib} MiB, but has only {free_mib} MiB; enlarge its disk"
    )]
    NoSpace {
        /// Name of the node.
        node: String,
        /// Size of the shards that it would receive, in MiB.
        needed_mib: u64,
        /// Its free space, in MiB.
        free_mib: u64,
    },
}

impl Refused {
    /// Returns whether the same request can succeed later.
    #[must_use]
    pub const fn is_temporary(&self) -> bool {
        matches!(self, Self::NotWaiting(_) | Self::Changing | Self::Down(_) | Self::Leaderless(_))
    }
}

/// Returns the plan for a request. Refuses a plan that cannot end.
pub fn plan(map: &ClusterMap, request: &Request, situation: &Situation) -> Result<Plan, Refused> {
    let mut next = map.clone();
    match request {
        Request::Nodes { add, remove } => {
            let removed = self::remove(&mut next, remove, situation)?;
            if map.is_changing && !is_repair(map, &removed, situation) {
                return Err(Refused::Changing);
            }
            self::add(&mut next, add, situation)?;
            check_remaining(map, &next)?;
        }
        _ if map.is_changing => return Err(Refused::Changing),
        Request::Rename { from, to } => rename(&mut next, from, to, situation)?,
        Request::Copies(copies) => set_copies(&mut next, *copies)?,
        Request::Rebalance => rebalance(&mut next, situation)?,
    }
    // The first version may have surplus replicas from an edited configuration.
    if next == *map && !(map.is_first() && matches!(request, Request::Copies(_))) {
        return Err(Refused::Nothing);
    }
    check_health(&next, situation)?;
    if matches!(request, Request::Nodes { .. } | Request::Copies(_)) {
        arrange(map, &mut next);
    }
    next.replicas_before = replicas_before(map);
    (next.version, next.is_changing) = (map.version + 1, true);
    measure(map, next, situation)
}

/// Returns the version that ends the running change, if nothing has to move any more. `moves` are the
/// last reports of the reachable nodes.
///
/// All remaining nodes must have the present version. So no later leader moves a shard back.
#[must_use]
pub fn finished(map: &ClusterMap, moves: &BTreeMap<NodeId, Moves>) -> Option<ClusterMap> {
    let report = |node: &NodeId| moves.get(node).filter(|moves| moves.version == map.version);
    let is_done = |(node, member): (&NodeId, &Member)| match member.role {
        Role::Member | Role::Joining => report(node).is_some(),
        Role::Leaving => report(node).is_some_and(|moves| moves.is_empty),
        Role::Lost => true,
    };
    let have_moved =
        settled(map, moves) == map.placement.len() || is_planted(Mutant::EndsChangeEarly);
    if !map.is_changing || !map.nodes.iter().all(is_done) || !have_moved {
        return None;
    }
    let mut next = ClusterMap { version: map.version + 1, is_changing: false, ..map.clone() };
    next.nodes.retain(|_, member| member.role.stays());
    next.nodes.values_mut().for_each(|member| member.role = Role::Member);
    next.zones = map.zones.only(&map.staying());
    Some(next)
}

/// Returns the number of shards that have exactly the replicas of the map.
#[must_use]
pub fn settled(map: &ClusterMap, moves: &BTreeMap<NodeId, Moves>) -> usize {
    let current = moves.values().filter(|moves| moves.version == map.version);
    current.flat_map(|moves| &moves.settled).collect::<BTreeSet<_>>().len()
}

/// Returns the map with the addresses that the nodes have reported. Keeps the version.
#[must_use]
pub(crate) fn with_contacts(map: &ClusterMap, reported: &BTreeMap<NodeId, Contact>) -> ClusterMap {
    let mut next = map.clone();
    for (node, member) in &mut next.nodes {
        if let Some(contact) = reported.get(node) {
            member.contact = contact.clone();
        }
    }
    next
}

fn find(map: &ClusterMap, name: &str) -> Result<NodeId, Refused> {
    map.find(name).ok_or_else(|| {
        let names: Vec<&str> = map.nodes.values().map(|member| member.name.as_str()).collect();
        Refused::Unknown(name.to_owned(), names.join(", "))
    })
}

fn remove(
    next: &mut ClusterMap,
    names: &[String],
    situation: &Situation,
) -> Result<BTreeSet<NodeId>, Refused> {
    let removed = names.iter().map(|name| find(next, name)).collect::<Result<BTreeSet<_>, _>>()?;
    for (node, member) in next.nodes.iter_mut().filter(|(node, _)| removed.contains(node)) {
        member.role = if situation.up.contains(node) { Role::Leaving } else { Role::Lost };
    }
    Ok(removed)
}

/// Returns whether a request may replace the running change: it removes only nodes that join or are
/// down, or it adds room for the files of a leaving node.
fn is_repair(map: &ClusterMap, removed: &BTreeSet<NodeId>, situation: &Situation) -> bool {
    let may_go =
        |node: &NodeId| map.nodes[node].role == Role::Joining || !situation.up.contains(node);
    let has_leaving = map.staying().len() < map.nodes.len();
    removed.iter().all(may_go) && (has_leaving || !removed.is_empty())
}

fn add(next: &mut ClusterMap, names: &[String], situation: &Situation) -> Result<(), Refused> {
    for name in names.iter().collect::<BTreeSet<_>>() {
        if let Some(member) = next.nodes.values_mut().find(|member| member.is_called(name)) {
            if member.role.stays() {
                return Err(Refused::Taken(name.clone()));
            }
            member.role = Role::Member;
            continue;
        }
        let waiting = situation.waiting.iter().find(|waiting| waiting.contact.name == *name);
        let waiting = waiting.ok_or_else(|| Refused::NotWaiting(name.clone()))?;
        let level = situation.level.max(FLOOR);
        if waiting.newest_level < level {
            return Err(Refused::Outdated(name.clone(), level));
        }
        next.last = next.last.next();
        if !next.zones.is_empty() {
            let zone = waiting.zone.clone().ok_or_else(|| Refused::NoZone(name.clone()))?;
            next.zones.set(next.last, zone);
        }
        let (name, contact) = (name.clone(), waiting.contact.clone());
        let first_directory = Some(waiting.directory);
        next.nodes
            .insert(next.last, Member { name, contact, role: Role::Joining, first_directory });
    }
    Ok(())
}

fn rename(
    next: &mut ClusterMap,
    from: &str,
    to: &str,
    situation: &Situation,
) -> Result<(), Refused> {
    let node = find(next, from)?;
    let is_waiting = situation.waiting.iter().any(|waiting| waiting.contact.name == to);
    if is_waiting || next.others(node).any(|(_, other)| other.is_called(to)) {
        return Err(Refused::Taken(to.to_owned()));
    }
    next.nodes.entry(node).and_modify(|member| to.clone_into(&mut member.name));
    Ok(())
}

fn set_copies(next: &mut ClusterMap, copies: u16) -> Result<(), Refused> {
    let nodes = next.nodes.len();
    if !matches!(copies, 1 | 3..=COPIES_MAX) {
        return Err(Refused::Copies);
    }
    if usize::from(copies) > nodes {
        return Err(Refused::TooManyCopies { nodes, copies });
    }
    next.copies = copies;
    Ok(())
}

fn rebalance(next: &mut ClusterMap, situation: &Situation) -> Result<(), Refused> {
    // An unreachable node reports no zone.
    check_health(next, situation)?;
    let nodes = next.staying();
    next.zones = situation.zones.only(&nodes);
    let without = nodes.iter().find(|node| next.zones.of(**node).is_none());
    if let Some(node) = without.filter(|_| !next.zones.is_empty()) {
        return Err(Refused::NoZone(next.name(*node)));
    }
    let [_, voters] = next.quorums();
    next.placement = balance(&next.placement, &voters, &next.zones, next.copies);
    Ok(())
}

/// Returns the number of voting replicas that each shard had when no change was running.
fn replicas_before(map: &ClusterMap) -> usize {
    if map.is_changing { map.replicas_before } else { map.replicas() }
}

/// Refuses to lower the number of copies by the removal of nodes.
fn check_remaining(map: &ClusterMap, next: &ClusterMap) -> Result<(), Refused> {
    let (nodes, copies) = (next.staying().len(), replicas_before(map).min(map.replicas()));
    match nodes {
        0 => Err(Refused::LastNode),
        _ if nodes < copies => Err(Refused::TooFewNodes { nodes, copies }),
        _ => Ok(()),
    }
}

fn check_health(next: &ClusterMap, situation: &Situation) -> Result<(), Refused> {
    let is_down = |(node, member): &(&NodeId, &Member)| {
        member.role == Role::Member && !situation.up.contains(node)
    };
    if let Some((_, member)) = next.nodes.iter().find(is_down) {
        return Err(Refused::Down(member.name.clone()));
    }
    match situation.leaderless {
        0 => Ok(()),
        shards => Err(Refused::Leaderless(shards)),
    }
}

/// Places the shards on the remaining nodes.
fn arrange(map: &ClusterMap, next: &mut ClusterMap) {
    let mut voters = next.staying();
    next.standby = None;
    if let ([one, other], 1, 2..) = (&voters[..], replicas_before(map), next.copies) {
        let (voter, standby) = if map.standby == Some(*one) && map.stays(*other) {
            (*other, *one)
        } else {
            (*one, *other)
        };
        (voters, next.standby) = (vec![voter], Some(standby));
    }
    if let Some(promoted) = map.standby.filter(|node| voters.contains(node)) {
        next.nodes.entry(promoted).and_modify(|member| member.role = Role::Joining);
    }
    next.placement = balance(&map.placement, &voters, &next.zones, next.copies);
}

/// Counts the shards that move, and refuses a plan that would fill a disk.
fn measure(map: &ClusterMap, next: ClusterMap, situation: &Situation) -> Result<Plan, Refused> {
    let (mut receives, mut free_bytes) = (BTreeMap::new(), situation.free_bytes.clone());
    for (node, member) in &next.nodes {
        let waiting = situation.waiting.iter().find(|waiting| waiting.contact == member.contact);
        free_bytes.extend(waiting.and_then(|waiting| Some((*node, waiting.free_bytes?))));
        let is_new = |shard: &&_| next.keeps(*node, **shard) && !map.keeps(*node, **shard);
        let shards = next.placement.keys().filter(is_new).count();
        let needed = situation.shard_bytes.saturating_mul(shards as u64);
        if let Some(free) = free_bytes.get(node).filter(|free| **free < needed) {
            let (node, needed_mib, free_mib) = (member.name.clone(), needed >> 20, free >> 20);
            return Err(Refused::NoSpace { node, needed_mib, free_mib });
        }
        receives.extend((shards > 0).then_some((*node, shards)));
    }
    Ok(Plan { map: next, receives, free_bytes })
}
