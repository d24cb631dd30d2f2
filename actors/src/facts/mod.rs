//! Facts: settings and progress of a node, which the nodes exchange before anything else.
//!
//! ```text
//! facts    map: number of the field u16 → value in the format of `codec`
//! ```
//! Each reader decodes the fields that it knows and ignores all others, so programs of different
//! versions understand each other. The number of a removed field is never used again.

mod log_positions;
pub mod rules;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::marker::PhantomData;
use std::net::IpAddr;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::codec;
use crate::damage;
use crate::disk_space::DiskSpace;
use crate::fitness::Reports;
use crate::ids::{NodeId, ShardId, Timestamp};
use crate::map::{ClusterMap, Contact, Moves};

pub use log_positions::{Record, Records};

/// Number of shards.
pub const SHARDS: Field<u64> = Field::new(1);
/// Number of nodes that keep each shard.
pub(crate) const REPLICAS: Field<u64> = Field::new(2);
/// Names of the nodes that have created the cluster, in the order of their ids.
pub const NODES: Field<Vec<String>> = Field::new(3);
/// Oldest level that the program serves.
pub(crate) const OLDEST_LEVEL: Field<u8> = Field::new(4);
/// Newest level that the program knows.
pub(crate) const NEWEST_LEVEL: Field<u8> = Field::new(5);
/// Time after which undelivered messages expire, in milliseconds.
pub(crate) const EXPIRY: Field<u64> = Field::new(6);
/// Time for which delivered messages stay readable, in milliseconds.
pub(crate) const HISTORY: Field<u64> = Field::new(7);
/// Id of the data directory. Missing if the node does not flush its writes.
pub(crate) const DIRECTORY: Field<u128> = Field::new(8);
/// Sum of the last log positions that the data directory holds. Includes unconfirmed entries.
pub const HELD: Field<u64> = Field::new(9);
/// Sum of the confirmed log positions that the data directory holds.
pub const CONFIRMED: Field<u64> = Field::new(10);
/// Highest values of `CONFIRMED` that the sender knows of the other nodes.
pub(crate) const RECORDS: Field<Records> = Field::new(11);
/// Storage on which a message must be before it is confirmed: `disk` or `memory`.
pub const DURABILITY: Field<String> = Field::new(12);
/// Maximum number of undelivered entries in a mailbox.
pub const ENTRIES_MAX: Field<u64> = Field::new(13);
/// Maximum size of the undelivered entries in a mailbox, in bytes.
pub const BYTES_MAX: Field<u64> = Field::new(14);
/// Maximum storage of an account in bytes, or 0 for the default.
pub const STORED_MAX: Field<u64> = Field::new(31);
/// Maximum number of new groups of an account.
pub const GROUPS_MAX: Field<u64> = Field::new(32);
/// Length of a Raft tick, in milliseconds.
pub const TICK: Field<u64> = Field::new(15);
/// Minimum number of ticks without a heartbeat before an election.
pub const ELECTION_TICKS: Field<u64> = Field::new(16);
/// Number of ticks between two heartbeats of a leader.
pub const HEARTBEAT_TICKS: Field<u64> = Field::new(17);
/// Time between two heartbeats on a link, in milliseconds.
pub const PROBE: Field<u64> = Field::new(18);
/// Silence after which a link is closed, in milliseconds.
pub const SUSPECT: Field<u64> = Field::new(19);
/// Keyed hash of the secret that signs tokens.
pub const TOKEN_SECRET: Field<Hash> = Field::new(20);
/// Keyed hash of the earlier secrets for tokens.
pub const OLD_SECRETS: Field<Hash> = Field::new(21);
/// Keyed hash of the secret that signs requests to the push service.
pub const PUSH_SECRET: Field<Hash> = Field::new(22);
/// Number of replicas of each shard when the cluster was created. Missing until the node has joined
/// the cluster.
pub const FIRST_REPLICAS: Field<u16> = Field::new(23);
/// Selected metrics of the node, sent every second.
pub(crate) const METRICS: Field<Metrics> = Field::new(24);
/// Cluster map. Missing while it follows the configuration.
pub const MAP: Field<ClusterMap> = Field::new(25);
/// Progress of the node in a change of the map.
pub(crate) const MOVES: Field<Moves> = Field::new(26);
/// Name and addresses of the node, from its own configuration.
pub(crate) const CONTACT: Field<Contact> = Field::new(27);
/// Time of the last complete backup, if there is one. Missing if the program knows no backups.
pub(crate) const LAST_BACKUP: Field<Option<Timestamp>> = Field::new(28);
/// Zone in the node's own configuration. Missing if it has none.
pub const ZONE: Field<String> = Field::new(29);
/// Free space of the disk. Missing until it was short for the first time.
pub(crate) const DISK_SPACE: Field<DiskSpace> = Field::new(30);
/// Fitness report of the node, and those of nodes that the receiver cannot reach.
pub const FITNESS: Field<Reports> = Field::new(33);
/// URL that leads clients to this node only. Missing until the node has confirmed it.
pub(crate) const NODE_URL: Field<Option<String>> = Field::new(34);
/// Keyed hash of each further setting that must be equal on all nodes, by its key.
pub const SHARED_SETTINGS: Field<BTreeMap<String, Hash>> = Field::new(35);
/// Present public address of the machine, and an outdated one in its configuration.
pub const ADDRESSES: Field<(Option<IpAddr>, Option<IpAddr>)> = Field::new(36);
/// Damage of the node's replicas, and the progress of its scrub.
pub const DAMAGE: Field<damage::Report> = Field::new(37);
/// Paths of the damaged data that the node has set aside, and its size in bytes.
pub const SET_ASIDE: Field<(Vec<String>, u64)> = Field::new(50);
/// Requests that an operator has made at this node since its start.
pub(crate) const SCRUB_REQUESTS: Field<damage::Requests> = Field::new(38);
/// Replicas that write to the reserve of a nearly full disk. Missing if the program never pauses a
/// replica, so that all of them do.
pub(crate) const ON_RESERVE: Field<BTreeSet<ShardId>> = Field::new(39);
/// Replicas that lack the disk space for a checkpoint, with its expected size in bytes.
pub(crate) const AWAITED_ROOM: Field<BTreeMap<ShardId, u64>> = Field::new(40);
/// Approximate size of all checkpoints on disk, in bytes.
pub(crate) const CHECKPOINT_BYTES: Field<u64> = Field::new(41);
/// Damaged replicas that have found no good copy for some time.
pub(crate) const UNREPAIRED: Field<BTreeSet<ShardId>> = Field::new(42);

/// Metrics by name and labels, with the time at which they were read.
pub type Metrics = (Timestamp, Vec<(String, f64)>);

/// Keyed hash of a secret. The key is the secret that all nodes share.
pub type Hash = [u8; 32];

/// Number of a field, and the type of its value.
#[derive(Debug)]
pub struct Field<T> {
    number: u16,
    value: PhantomData<fn() -> T>,
}

impl<T> Field<T> {
    const fn new(number: u16) -> Self {
        Self { number, value: PhantomData }
    }
}

impl<T> Clone for Field<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for Field<T> {}

/// Facts about one node. An update contains only the changed fields.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Facts(BTreeMap<u16, Bytes>);

impl Facts {
    /// Returns the value of a field, or `None` if it is missing or unreadable.
    #[must_use]
    pub fn get<T: DeserializeOwned>(&self, field: Field<T>) -> Option<T> {
        codec::decode(self.0.get(&field.number)?).ok()
    }

    /// Returns whether a field is there.
    #[must_use]
    pub fn has<T>(&self, field: Field<T>) -> bool {
        self.0.contains_key(&field.number)
    }

    /// Returns whether these facts are only a periodic report of progress or fitness.
    #[must_use]
    pub fn is_periodic(&self) -> bool {
        self.0.len() == 1 && (self.has(CONFIRMED) || self.has(FITNESS))
    }

    /// Sets a field.
    #[must_use]
    pub fn with<T: Serialize>(mut self, field: Field<T>, value: &T) -> Self {
        self.0.insert(field.number, codec::encode(value).into());
        self
    }

    /// Replaces the fields that `newer` contains.
    pub fn update(&mut self, newer: Self) {
        self.0.extend(newer.0);
    }

    /// Returns the name of a node according to these facts.
    #[must_use]
    pub fn name(&self, node: NodeId) -> Option<String> {
        if let Some(member) = self.get(MAP).and_then(|mut map| map.nodes.remove(&node)) {
            return Some(member.name);
        }
        let at = usize::from(node.0).checked_sub(1)?;
        self.get(NODES)?.get(at).cloned()
    }
}
