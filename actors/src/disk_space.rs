//! Disk space: stops new messages before a full disk stops a node.
//!
//! 1. Each node compares its free space with a reserve (`src/node/disk_watch.rs`).
//! 2. It reports changes to the linked nodes as a fact (`router/disk_reports.rs`).
//! 3. Shard leaders refuse messages that such a node would store (`ShardLeader::send`).
//!
//! The reserve serves acknowledgements, logins, erasures, expiry, alerts and accepted messages.
//! Replicas apply each command whatever their disks hold, so they still agree.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::ids::{Conversation, NodeId, UserId, shard_of};
use crate::map::ClusterMap;
use crate::message::{Limit, Refusal, Send};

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

/// Reachable nodes with too little space, and the map that has their shards.
pub(crate) struct ShortDisks {
    pub(crate) nodes: Vec<(NodeId, DiskSpace)>,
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
        let margin = if self == Self::Enough { 0 } else { reserve / 16 };
        if free < reserve / 2 {
            Self::Critical
        } else if free < reserve + margin {
            Self::Low
        } else {
            Self::Enough
        }
    }

    /// Returns the refusal of a message, in a form that all nodes of this level know.
    pub(crate) const fn refusal(level: u8) -> Refusal {
        if level < 3 { Refusal::MailboxFull } else { Refusal::Limit(Limit::DiskSpace) }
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
        nodes.any(|(_, space)| *space == DiskSpace::Critical)
    }

    /// Returns whether a new message may be stored, and counts its `bytes` if they use the reserve.
    pub(crate) fn admit(&mut self, send: &Send, bytes: u64) -> bool {
        let Some(disks) = &self.disks else { return true };
        if disks.refuse(send) {
            return false;
        }
        let shard = shard_of(&send.from, disks.map.shards());
        if !disks.nodes.iter().any(|(node, _)| disks.map.keeps(*node, shard)) {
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
        self.nodes.iter().any(|(node, space)| {
            let stores = shards.iter().any(|shard| self.map.keeps(*node, *shard));
            match space {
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
                nodes: vec![(NodeId(1), space)],
                map: map.clone(),
                alert_sender: Some(short[1].clone()),
            };
            assert_eq!([Low, Critical].map(|it| disks(it).refuse(&send)), refused, "{send:?}");
        }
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
