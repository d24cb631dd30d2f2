//! Outgoing packets: collects a worker's packets to other nodes and sessions, and sends them
//! together.

mod backlog;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use raft::eraftpb::{Message, MessageType};

use super::{Host, Msg};
use crate::cluster::{Class, QueueId, Refused};
use crate::features::groups::Roster;
use crate::ids::{NodeId, ReplicaId, SessionId, ShardId};
use crate::message::Entry;
use crate::packet::{Packet, Push, SessionPacket, ShardEvent};
use crate::router::Router;
use crate::shard::wire;
use backlog::Backlog;

/// Approximate size limit for the group messages in one packet, in bytes.
const POSTS_BYTES: usize = 64 * 1024;

#[derive(Default)]
struct NodePackets {
    control: Vec<Packet>,
    normal: Vec<Packet>,
    /// Group messages that must arrive before the packets in `normal`.
    posts: Vec<Entry>,
}

/// Packets to send at the next flush, by node.
pub(super) struct OutgoingPackets {
    router: Router,
    host: Arc<dyn Host>,
    loads: BTreeMap<NodeId, NodePackets>,
    backlogs: BTreeMap<NodeId, Backlog>,
}

impl OutgoingPackets {
    pub(super) fn new(router: Router, host: Arc<dyn Host>) -> Self {
        Self { router, host, loads: BTreeMap::new(), backlogs: BTreeMap::new() }
    }

    /// Adds the Raft messages of one shard.
    pub(super) fn raft(&mut self, shard: ShardId, messages: &[Message]) {
        for message in messages {
            let load = self.loads.entry(ReplicaId(message.to).node()).or_default();
            let packet = Packet::Raft(shard, wire::encode(message));
            match message.get_msg_type() {
                MessageType::MsgAppend => load.normal.push(packet),
                // Confirmations are small, and a commit must not wait for the traffic of the other
                // direction.
                _ => load.control.push(packet),
            }
        }
    }

    /// Adds a message to a session. Sessions on this node receive it at once.
    pub(super) fn tell(&mut self, session: SessionId, tell: ShardEvent) {
        let to = SessionPacket { session, tell };
        if session.node == self.router.me() {
            self.router.tell(session.node, to);
        } else {
            let normal = &mut self.loads.entry(session.node).or_default().normal;
            let alone = match normal.last_mut() {
                Some(last) => Push::join(last, to),
                None => Some(to),
            };
            normal.extend(alone.map(Packet::Session));
        }
    }

    /// Adds a packet for the leader of another shard. It is dropped if there is no known leader,
    /// and its sender repeats it.
    pub(super) fn leader(&mut self, shard: ShardId, packet: Packet) {
        let Some((_, leader)) = self.router.leader(shard) else { return };
        self.replica(leader, shard, packet);
    }

    /// Adds a packet for the replica of a shard on one node. It may be lost.
    pub(super) fn replica(&mut self, node: NodeId, shard: ShardId, packet: Packet) {
        if node != self.router.me() {
            self.loads.entry(node).or_default().normal.push(packet);
            return;
        }
        match self.router.worker(shard) {
            Some(worker) => worker.packets(node, vec![packet]),
            None => self.host.send(Msg::Packets(node, vec![packet])),
        }
    }

    /// Adds a group message for the nodes that lead the members' shards. Each node gets it once.
    pub(super) fn show(&mut self, roster: &Roster, post: &Entry) {
        let leaders = roster.iter().filter_map(|(shard, _)| self.router.leader(*shard));
        let nodes: BTreeSet<NodeId> = leaders.map(|(_, leader)| leader).collect();
        for node in nodes.into_iter().filter(|node| *node != self.router.me()) {
            self.loads.entry(node).or_default().posts.push(post.clone());
        }
    }

    /// Adds a packet for all workers of a node. It may be lost.
    pub(super) fn node(&mut self, node: NodeId, packet: Packet) {
        if node != self.router.me() {
            self.loads.entry(node).or_default().normal.push(packet);
            return;
        }
        for worker in self.router.workers() {
            worker.packets(node, vec![packet.clone()]);
        }
    }

    /// Sends all packets. Returns the shards and nodes for which Raft messages were lost.
    pub(super) fn flush(&mut self) -> Vec<(ShardId, NodeId)> {
        let mut lost = Vec::new();
        // The queued packets go first. They are older, and a busy link might never reach them
        // otherwise.
        for (node, backlog) in &mut self.backlogs {
            backlog.send(|packets| self.router.send(*node, Class::Normal, packets));
        }
        for (node, load) in std::mem::take(&mut self.loads) {
            let NodePackets { mut control, mut normal, posts } = load;
            if !posts.is_empty() {
                normal.splice(0..0, packed(posts));
            }
            let backlog = self.backlogs.entry(node).or_default();
            if !backlog.is_empty() {
                control.extend(backlog.put(take_sessions(&mut normal)));
            }
            for (class, mut packets) in [(Class::Control, control), (Class::Normal, normal)] {
                if packets.is_empty() {
                    continue;
                }
                let Err(refused) = self.router.send(node, class, &packets) else { continue };
                // Invariant: all packets are far smaller than the limit of a link. A packet above
                // the limit is dropped, and the link counts it.
                debug_assert_ne!(refused, Refused::TooLong);
                if refused == Refused::NoCredit {
                    packets = send_by_queue(&self.router, node, class, packets);
                    let no_room = backlog.put(take_sessions(&mut packets));
                    let _no_link = self.router.send(node, Class::Control, &no_room);
                }
                lost.extend(packets.iter().filter_map(raft_of).map(|shard| (shard, node)));
            }
        }
        lost
    }

    /// Whether no packets were added since the last flush.
    pub(super) fn is_empty(&self) -> bool {
        self.loads.is_empty()
    }

    /// Whether packets are queued because a link is busy.
    pub(super) fn is_waiting(&self) -> bool {
        self.backlogs.values().any(|backlog| !backlog.is_empty())
    }
}

/// Sends the packets of each shard on their own, after a link has refused them together. Returns
/// those that it refuses again.
fn send_by_queue(router: &Router, to: NodeId, class: Class, mut all: Vec<Packet>) -> Vec<Packet> {
    all.sort_by_key(QueueId::of);
    let queues = all.chunk_by(|one, next| QueueId::of(one) == QueueId::of(next));
    queues.filter(|packets| router.send(to, class, packets).is_err()).flatten().cloned().collect()
}

/// Divides group messages into packets of a size that links accept.
fn packed(posts: Vec<Entry>) -> Vec<Packet> {
    let mut packets: Vec<Vec<Entry>> = Vec::new();
    let mut bytes = 0;
    for post in posts {
        bytes += post.weight();
        match packets.last_mut() {
            Some(last) if bytes <= POSTS_BYTES => last.push(post),
            _ => {
                bytes = post.weight();
                packets.push(vec![post]);
            }
        }
    }
    packets.into_iter().map(Packet::GroupMessages).collect()
}

/// Removes and returns the packets for sessions.
fn take_sessions(packets: &mut Vec<Packet>) -> Vec<Packet> {
    let is_for_them = |packet: &mut Packet| matches!(packet, Packet::Session(_) | Packet::Push(_));
    let mut taken = Vec::new();
    for packet in packets.extract_if(.., is_for_them) {
        match packet {
            Packet::Push(push) => taken.extend(push.each().map(Packet::Session)),
            packet => taken.push(packet),
        }
    }
    taken
}

const fn raft_of(packet: &Packet) -> Option<ShardId> {
    match packet {
        Packet::Raft(shard, _) => Some(*shard),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::cluster::frame::PACKET_BYTES_MAX;
    use crate::codec;
    use crate::ids::{
        BootId, Cid, Conversation, DeviceId, Epoch, Kind, MessageId, Number, Seq, Timestamp, UserId,
    };
    use crate::mailbox::log::page;
    use crate::message::{Content, Entry, EntryKind, Extra, Position, Resumed};
    use crate::packet::Start;
    use crate::user::rules::{Input, Limits, Output, User};

    const SESSION: SessionId = SessionId { node: NodeId(1), boot: BootId(u64::MAX), count: 1 };

    fn entry(n: u64, body: usize, client: usize) -> Entry {
        let name = "x".repeat(64);
        let content = Content {
            kind: Kind::parse(&name).unwrap(),
            body: "x".repeat(body).into(),
            reply_to: Some(MessageId(u128::MAX)),
            extra: Extra::Client("x".repeat(client).into()),
        };
        let what = EntryKind::Sent {
            mid: MessageId(u128::MAX),
            conv: Conversation::User(UserId::parse(&name).unwrap()),
            seq: Seq(u64::MAX),
            at: Timestamp(u64::MAX),
            cid: Cid::parse(&name).unwrap(),
            device: DeviceId::parse(&name[..32]).unwrap(),
            content: Arc::new(content),
        };
        Entry { n: Number(n), at: Timestamp(u64::MAX), what }
    }

    /// Returns the messages to a session that lacks these entries: once pushed as new entries, and
    /// once read as a page.
    fn told(entries: Vec<Entry>) -> Vec<ShardEvent> {
        let (limits, generation) = (Limits { window: u16::MAX, ..Limits::default() }, u32::MAX);
        let bytes = usize::try_from(limits.page_bytes).unwrap();
        let read = page(entries.iter(), Number(0), entries.len(), bytes);
        let (mut user, mut out) = (User::new(limits), Vec::new());
        let position = Position {
            epoch: Epoch(1),
            from: Number(0),
            head: Number(0),
            resumed: Resumed::NotAsked,
        };
        let attach = Input::Attach {
            session: SESSION,
            generation,
            device: DeviceId::parse("phone").unwrap(),
            since: Timestamp(1),
            start: Start::Device,
            position,
            acked: Number(0),
        };
        user.handle(attach, &mut out);
        user.handle(Input::Logged { entries }, &mut out);
        let pushed = out.into_iter().filter_map(|output| match output {
            Output::Tell(_, tell) => Some(tell),
            _ => None,
        });
        pushed
            .chain([ShardEvent::Entries { generation, entries: read, head: Number(u64::MAX) }])
            .collect()
    }

    #[test]
    fn the_longest_session_messages_fit_into_a_frame() {
        // The first case has the longest entries that the protocol allows. The second has the
        // shortest, whose encoded size exceeds their estimated size the most.
        for (body, client) in [(32 * 1024, 1024), (0, 0)] {
            let entries: Vec<Entry> = (1..=2_000).map(|n| entry(n, body, client)).collect();
            let messages = told(entries);
            assert!(
                messages.iter().filter(|tell| matches!(tell, ShardEvent::Entries { .. })).count()
                    == 2
            );
            for tell in messages {
                let packet = Packet::Session(SessionPacket { session: SESSION, tell });
                let bytes = codec::encode(&packet).len();
                assert!(bytes < PACKET_BYTES_MAX / 32, "{bytes} bytes");
            }
        }
    }
}
