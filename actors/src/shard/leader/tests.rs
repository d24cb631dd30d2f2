//! Tests of the shard leader's handling of sends, and the replica that all its tests use.

use std::sync::Arc;
use std::time::Duration;

use raft::eraftpb::{ConfState, HardState};

use super::{Quota, ShardLeader};
use crate::ids::{
    BootId, Cid, Conversation, DeviceId, Kind, NodeId, ReplicaId, SessionId, ShardId, Timestamp,
    UserId,
};
use crate::mailbox::rules::Policy;
use crate::message::{Content, Extra, Send};
use crate::packet::{LeaderRequest, ShardRequest, StreamPosition};
use crate::shard::raft_log::{LogPosition, RaftLog};
use crate::shard::replica::{Outputs, Pace, Replica};
use crate::shard::state::State;

/// Returns the only replica of the only shard, after its election.
pub(super) fn serving_replica() -> Replica {
    let members = ConfState::from((vec![1], Vec::new()));
    let log = RaftLog::restore(HardState::default(), members, LogPosition::default(), Vec::new());
    let mut replica =
        Replica::new(ReplicaId(1), log, State::at_floor(ShardId(0), 1), Pace::default());
    for _ in 0..100 {
        replica.tick();
        settle(&mut replica, Timestamp(1));
    }
    assert!(replica.role().serves);
    replica
}

/// Stores and applies all commands that are due.
pub(super) fn settle(replica: &mut Replica, wall: Timestamp) -> Outputs {
    let mut out = Outputs::default();
    loop {
        replica.advance(Duration::ZERO, wall, &mut out);
        let writes = std::mem::take(&mut out.writes);
        if writes.is_empty() {
            return out;
        }
        writes.iter().for_each(|write| replica.persisted(write.ticket, &mut out));
    }
}

#[test]
fn a_resend_to_a_missing_mailbox_joins_its_proposal() {
    let mut replica = serving_replica();
    let mut leader = ShardLeader::new(1, Quota::default(), Policy::default());
    let [from, eve] = ["ann", "eve"].map(|name| UserId::parse(name).unwrap());
    let (kind, body) = (Kind::parse("text").unwrap(), "x".repeat(6_000).into());
    let content = Arc::new(Content { kind, body, reply_to: None, extra: Extra::None });
    let (device, cid) = (DeviceId::parse("phone").unwrap(), Cid::parse("c").unwrap());
    let send = Box::new(Send { from, device, to: Conversation::User(eve.clone()), cid, content });
    let session = SessionId { node: NodeId(1), boot: BootId(1), count: 1 };
    for generation in 1..=3 {
        let position = StreamPosition { generation, count: 1 };
        let ask = ShardRequest::Send { position, send: send.clone() };
        let ask = LeaderRequest { shard: ShardId(0), user: eve.clone(), session, ask };
        leader.ask(&mut replica, ask, Duration::ZERO, Timestamp(1), 1, &mut Vec::new());
    }
    replica.release();
    settle(&mut replica, Timestamp(1));
    assert!((6_000..12_000).contains(&replica.log().bytes()));
}
