//! Disk space: stops new messages before a full disk stops a node.
//!
//! 1. Each node compares its free space with a reserve (`src/node/disk_watch.rs`).
//! 2. It reports changes to the linked nodes as a fact (`router/disk_reports.rs`).
//! 3. Its replicas pause as far as their shards can spare them (`shard/worker/pause.rs`).
//! 4. Shard leaders refuse messages that any other replica of it would store (`ShardLeader::send`).
//!
//! The reserve serves acknowledgements, logins, erasures, expiry, alerts and accepted messages.
//! Replicas apply each command whatever their disks hold, so they still agree.

mod room;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::ids::{Conversation, NodeId, ShardId, UserId, shard_of};
use crate::map::ClusterMap;
use crate::message::Send;

pub(crate) use room::{Floor, Room};

/// Minimum number of replicas with which a shard can spare one.
const REPLICAS_TO_PAUSE: usize = 3;
/// Size of the alerts, or silent messages to itself, that an account may send in one shortage, in bytes.
const OWN_BYTES_MAX: u64 = 2 << 20;

/// Free space of a disk, from the most to the least.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum DiskSpace {
    /// At least the reserve.
    #[default]
    Enough,
    /// Less than the reserve.
    Low,
    /// Less than half of the reserve.
    Critical,
}

/// Node with too little space.
#[derive(Debug, Clone)]
pub(crate) struct ShortDisk {
    pub(crate) node: NodeId,
    pub(crate) space: DiskSpace,
    /// Shards that it still stores new entries for. `None` for all its shards.
    pub(crate) on_reserve: Option<Arc<BTreeSet<ShardId>>>,
}

/// Reachable nodes that store new entries with too little space, and the map that has their shards.
pub(crate) struct ShortDisks {
    pub(crate) nodes: Vec<ShortDisk>,
    pub(crate) map: Arc<ClusterMap>,
    /// Account that tells the operator about the shortage.
    pub(crate) alert_sender: Option<UserId>,
}

/// Shortage as one shard leader knows it.
#[derive(Default)]
pub(crate) struct Shortage {
    disks: Option<ShortDisks>,
    /// Size of the messages that each account has put into the reserve during the shortage, in bytes.
    own_bytes: BTreeMap<UserId, u64>,
}

impl DiskSpace {
    /// Returns the state after a measurement, in bytes. A shortage ends a sixteenth above the
    /// reserve, so that the state does not change with each checkpoint.
    #[must_use]
    pub fn after(self, free: u64, reserve: u64) -> Self {
        let margin = if self == Self::Enough { 0 } else { margin(reserve) };
        if free < reserve / 2 {
            Self::Critical
        } else if free < reserve + margin {
            Self::Low
        } else {
            Self::Enough
        }
    }
}

/// Returns the space above the reserve at which a shortage ends, in bytes.
const fn margin(reserve: u64) -> u64 {
    reserve / 16
}

impl ShortDisk {
    /// Counts all its replicas at once if the cluster has too few for a pause.
    pub(crate) fn within(self, map: &ClusterMap) -> Self {
        let can_pause = map.replicas() >= REPLICAS_TO_PAUSE;
        Self { on_reserve: self.on_reserve.filter(|_| can_pause), ..self }
    }

    /// Returns whether it stores no new entries at all.
    pub(crate) fn is_paused(&self) -> bool {
        self.on_reserve.as_ref().is_some_and(|shards| shards.is_empty())
    }

    pub(crate) fn stores(&self, map: &ClusterMap, shard: ShardId) -> bool {
        map.keeps(self.node, shard) && self.on_reserve.as_ref().is_none_or(|it| it.contains(&shard))
    }
}

impl Shortage {
    /// Takes the present state of the disks.
    pub(crate) fn update(&mut self, disks: Option<ShortDisks>) {
        if disks.is_none() {
            self.own_bytes.clear();
        }
        self.disks = disks;
    }

    /// Returns whether new accounts and changes of groups must wait. Any node can store their data.
    pub(crate) fn is_critical(&self) -> bool {
        let mut nodes = self.disks.iter().flat_map(|disks| &disks.nodes);
        nodes.any(|disk| disk.space == DiskSpace::Critical)
    }

    /// Returns whether a new message may be stored, and counts its `bytes` if they use the reserve.
    pub(crate) fn admit(&mut self, send: &Send, bytes: u64) -> bool {
        let Some(disks) = &self.disks else { return true };
        if disks.refuse(send) {
            return false;
        }
        let shard = shard_of(&send.from, disks.map.shards());
        if !disks.nodes.iter().any(|disk| disk.stores(&disks.map, shard)) {
            return true;
        }
        let used = self.own_bytes.entry(send.from.clone()).or_default();
        let total = *used + bytes;
        if total > OWN_BYTES_MAX {
            return false;
        }
        *used = total;
        true
    }
}

impl ShortDisks {
    /// Returns whether a new message must wait.
    ///
    /// Two kinds may use half of the reserve: the members' copies of group messages, and silent
    /// messages to oneself, by which a user's devices tell each other about deletions and new
    /// devices. Alerts may use all of it.
    fn refuse(&self, send: &Send) -> bool {
        if self.alert_sender.as_ref() == Some(&send.from) {
            return false;
        }
        let to = send.to.owner();
        let shards = [&to, &send.from].map(|owner| shard_of(owner, self.map.shards()));
        self.nodes.iter().any(|disk| {
            let stores = shards.iter().any(|shard| disk.stores(&self.map, *shard));
            match disk.space {
                DiskSpace::Enough => false,
                DiskSpace::Low => stores && !(to == send.from && send.content.kind.is_silent()),
                DiskSpace::Critical => stores || matches!(send.to, Conversation::Group(_)),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::DiskSpace::{Critical, Enough, Low};
    use super::*;
    use crate::ids::{Cid, DeviceId, GroupId, Kind};
    use crate::map::Contact;
    use crate::message::{Content, Extra};

    #[test]
    fn a_short_disk_stops_the_messages_that_it_would_store() {
        let map = Arc::new(ClusterMap::first(vec![Contact::default(); 2], 64, 1));
        let is_short = |owner: &UserId| map.keeps(NodeId(1), shard_of(owner, 64));
        let users = (0..99).map(|n| UserId::parse(&format!("u{n}")).unwrap());
        let (short, other): (Vec<_>, Vec<_>) = users.partition(is_short);
        let mut groups = (0..99).map(|n| GroupId::parse(&format!("g{n}")).unwrap());
        let group = groups.find(|group| !is_short(&UserId::of_group(group))).unwrap();
        let to = |user: &UserId| Conversation::User(user.clone());
        for (from, to, kind, refused) in [
            (&other[0], to(&other[1]), "text", [false, false]),
            (&other[0], to(&short[0]), ".edit", [true, true]),
            (&short[0], to(&other[0]), "text", [true, true]),
            (&short[0], to(&short[0]), ".delete", [false, true]),
            (&other[0], Conversation::Group(group), "text", [false, true]),
            (&short[1], to(&short[0]), "text", [false, false]),
        ] {
            let kind = Kind::parse(kind).unwrap();
            let content = Content { kind, body: "".into(), reply_to: None, extra: Extra::None };
            let (device, cid) = (DeviceId::parse("phone").unwrap(), Cid::parse("c").unwrap());
            let send = Send { from: from.clone(), device, to, cid, content: Arc::new(content) };
            let disks = |space| ShortDisks {
                nodes: vec![ShortDisk { node: NodeId(1), space, on_reserve: None }],
                map: map.clone(),
                alert_sender: Some(short[1].clone()),
            };
            assert_eq!([Low, Critical].map(|it| disks(it).refuse(&send)), refused, "{send:?}");
        }
    }

    #[test]
    fn only_a_cluster_with_three_replicas_has_paused_ones() {
        let stores = |replicas, on_reserve: Option<&[ShardId]>| {
            let map =
                ClusterMap::first(vec![Contact::default(); usize::from(replicas)], 2, replicas);
            let on_reserve = on_reserve.map(|shards| Arc::new(shards.iter().copied().collect()));
            let disk = ShortDisk { node: NodeId(1), space: Low, on_reserve }.within(&map);
            [0, 1].map(|shard| disk.stores(&map, ShardId(shard)))
        };
        assert_eq!(stores(3, Some(&[ShardId(1)])), [false, true]);
        assert_eq!(stores(3, None), [true, true], "a node without a report");
        assert_eq!(stores(2, Some(&[])), [true, true]);
    }

    #[test]
    fn a_shortage_begins_at_the_reserve_and_ends_above_it() {
        let mut space = Enough;
        let states = [160, 159, 79, 80, 169, 170].map(|free| {
            space = space.after(free, 160);
            space
        });
        assert_eq!(states, [Enough, Low, Critical, Low, Low, Enough]);
        assert_eq!(Enough.after(0, 0), Enough, "no reserve");
    }
}
