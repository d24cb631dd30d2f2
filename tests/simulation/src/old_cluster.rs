//! Old cluster: the disks of killed nodes below the floor, and crashes during their rise.

use std::sync::Arc;
use std::time::Duration;

use actors::ids::{
    Cid, Conversation, DeviceId, Epoch, Incarnation, Kind, MessageId, ReplicaId, ShardId,
    Timestamp, UserId, shard_of,
};
use actors::level::{FLOOR, READABLE};
use actors::mailbox::change::Change;
use actors::message::{Content, Extra, Send};
use actors::shard::replica::Replica;
use actors::shard::state::{Batch, Command, State};
use actors::store::{Checkpoint, KnownDirectory, LogStart, Record, Replicas};
use raft::eraftpb::{ConfState, Entry, HardState};
use testbase::rng::mix;

use super::environment::{Clock, Environment, Event};
use super::node::node_id;
use super::world::{MS, World};

/// Number of entries that a majority has, and of those that only a minority may have.
const COMMITTED: usize = 12;
const UNCOMMITTED: usize = 3;
/// Maximum number of crashes during the rise.
const CRASHES_MAX: u64 = 4;

/// Returns whether a run begins with the data of an old level.
pub(crate) const fn begins_old(seed: u64) -> bool {
    mix(seed ^ 0x1E7E1).is_multiple_of(3)
}

/// Returns the owner of an account that the first entry of a shard creates.
fn first_user(shard: ShardId, shards: u16) -> UserId {
    let mut names = (0..).map(|number| UserId::parse(&format!("old{number}")).unwrap());
    names.find(|name| shard_of(name, shards) == shard).unwrap()
}

/// Returns a log whose result depends on the rules of its levels. Its senders are in another shard.
fn old_log(shard: ShardId, shards: u16, level: u8, wall: Timestamp) -> Vec<Batch> {
    let (user, from) =
        (first_user(shard, shards), first_user(ShardId((shard.0 + 1) % shards), shards));
    let command = |at: usize| {
        let number = u128::from(shard.0) << 32 | at as u128;
        let change = match at {
            0 => Change::Open { epoch: Epoch::new(wall, number) },
            3 => return Command::level(level),
            _ => {
                let kind = Kind::parse(["text", ".reaction", ".mls"][at % 3]).unwrap();
                let content =
                    Content { kind, body: "A B".into(), reply_to: None, extra: Extra::None };
                let send = Send {
                    from: from.clone(),
                    device: DeviceId::parse("phone").unwrap(),
                    to: Conversation::User(user.clone()),
                    cid: Cid::parse(&format!("old-{number}")).unwrap(),
                    content: Arc::new(content),
                };
                Change::Append { mid: MessageId::new(wall, number), send: Box::new(send) }
            }
        };
        Command::Mailbox(user.clone(), change)
    };
    let batch = |at| Batch { wall, elapsed: Duration::ZERO, commands: vec![command(at)] };
    (0..COMMITTED + UNCOMMITTED).map(batch).collect()
}

/// Returns the checkpoint after the last of these entries.
fn checkpoint(mut state: State, log: &[Batch], voters: &[u64]) -> Checkpoint {
    for (index, batch) in (1..).zip(log) {
        state.apply(index, 1, batch.clone(), &mut Vec::new());
    }
    let (head, changes, _) = state.checkpoint();
    Checkpoint {
        shard: state.shard(),
        at: LogStart { index: log.len() as u64, term: 1 },
        replicas: Replicas { voters: voters.to_vec(), learners: Vec::new() },
        head: [vec![0, 0], head].concat(),
        puts: changes.puts,
        deletes: Vec::new(),
    }
}

/// Fills all disks. Each replica has another end of the log, and its checkpoint at another index.
pub(crate) fn fill_disks(env: &mut Environment) {
    let (nodes, incarnation) = (env.disks.len(), Incarnation::FIRST);
    let known = |index: usize| {
        let directory = Some(env.incarnations[index].directory);
        (node_id(index), KnownDirectory { incarnation, directory })
    };
    let known: Vec<_> = (0..nodes).map(known).collect();
    for (index, own) in env.incarnations.iter_mut().enumerate() {
        own.known = known.iter().copied().filter(|(node, _)| *node != node_id(index)).collect();
        (own.incarnation, own.first_replicas) = (Some(incarnation), u16::try_from(nodes).ok());
    }
    let voters: Vec<u64> = known.iter().map(|(id, _)| ReplicaId::of(*id, incarnation).0).collect();
    let members = Some(ConfState::from((voters.clone(), Vec::new())));
    for shard in (0..env.shards).map(ShardId) {
        let level = READABLE + u8::try_from(env.rng.below((FLOOR - READABLE).into())).unwrap();
        let log = old_log(shard, env.shards, level, env.wall(Clock::default()));
        for index in 0..nodes {
            let is_in_majority = (index + usize::from(shard.0)) % nodes <= nodes / 2;
            let least = if is_in_majority { COMMITTED } else { 1 };
            let end = least + env.rng.below(log.len() - least + 1);
            let saved = env.rng.below(end.min(COMMITTED) + 1);
            let entry = |(index, batch): (u64, &Batch)| Entry {
                index,
                term: 1,
                data: batch.encode(level).into(),
                ..Entry::default()
            };
            let record = Record {
                shard,
                entries: (1..).zip(&log[..end]).map(entry).collect(),
                hard_state: Some(HardState {
                    term: 1,
                    commit: saved as u64,
                    ..HardState::default()
                }),
                conf_state: members.clone(),
                first_members: members.clone(),
                ..Record::default()
            };
            let image = checkpoint(State::new(shard, env.shards), &log[..saved], &voters);
            env.disks[index].fill(record, (saved > 0).then_some(image));
        }
    }
    env.is_old = true;
}

/// Panics if a replica serves too early, or has applied an old entry by newer rules.
pub(crate) fn check(replica: &Replica, shards: u16) {
    let (shard, state) = (replica.shard(), replica.state());
    assert!(!replica.role().serves || !state.is_below_floor(), "{shard} serves below the floor");
    // The oldest rules record no time of creation.
    let entry = state.directory().entries().find(|entry| entry.user.as_str().starts_with("old"));
    if let Some(entry) = entry.filter(|entry| entry.created_at.is_some()) {
        assert_ne!(entry.user, first_user(shard, shards), "an old entry has followed newer rules");
    }
}

impl World {
    /// Crashes a node now and then, while one of its shards has a leader and is below the floor.
    pub(crate) fn disturb_rise(&mut self, index: usize) {
        let Some(node) = &self.nodes[index] else { return };
        let mut replicas = (0..self.env.shards).filter_map(|shard| node.replica(ShardId(shard)));
        if self.env.is_old
            && !self.healed
            && self.env.counts.crashed_rises < CRASHES_MAX
            && replicas.any(|it| it.role().leader.is_some() && it.state().is_below_floor())
            && self.env.rng.one_in(40)
        {
            self.env.counts.crashed_rises += 1;
            self.crash(index);
            let span = self.env.rng.between(MS, 500 * MS);
            self.env.after(span, Event::Start(index));
        }
    }
}
