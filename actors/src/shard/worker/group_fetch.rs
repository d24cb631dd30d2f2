//! Group fetch: requests between the leaders of members' shards and the replicas of a group's
//! shard.

use super::WorkerCore;
use crate::ids::{NodeId, UserId};
use crate::packet::{Fetch, FetchReply, Packet};
use crate::shard::leader::Source;

impl WorkerCore {
    /// Handles a request for group messages from the leader of a member's shard. If this node asks
    /// itself but has no replica of the group's shard, the request goes to that shard's leader.
    pub(super) fn fetch(&mut self, from: NodeId, fetch: Fetch) {
        let shard = self.router.shard_of(&UserId::of_group(&fetch.group));
        let is_kept = self.router.map().keeps(self.router.me(), shard);
        let hosted = self.shards.get_mut(&shard).filter(|hosted| is_kept || hosted.role.leads);
        let Some(hosted) = hosted else {
            if from == self.router.me() {
                self.outgoing.leader(shard, Packet::Fetch(Box::new(fetch)));
                self.schedule();
            }
            return;
        };
        let mut out = Vec::new();
        hosted.leader.fetch(&hosted.replica, from, fetch, &mut out);
        self.carry_out(shard, out);
    }

    /// Returns group messages to the node that requested them.
    pub(super) fn send_fetch_reply(&mut self, node: NodeId, fetched: FetchReply) {
        let to = fetched.to;
        self.outgoing.replica(node, to, Packet::Fetched(Box::new(fetched)));
    }

    /// Requests messages of a large group.
    pub(super) fn send_fetch(&mut self, fetch: Fetch, source: Source) {
        let of = self.router.shard_of(&UserId::of_group(&fetch.group));
        let packet = Packet::Fetch(Box::new(fetch));
        match source {
            Source::Nearest => self.outgoing.replica(self.router.me(), of, packet),
            Source::Leader => self.outgoing.leader(of, packet),
        }
    }
}
