//! Fuzzing: entry point and seeds for the stored formats of a shard.

use std::collections::BTreeMap;

use super::{Batch, Command, Head, State};
use crate::ids::{ShardId, Timestamp};
use crate::{codec, level};

/// Decodes bytes as a checkpoint head and as a log entry. Returns whether either was
/// valid.
pub(crate) fn fuzz(bytes: &[u8]) -> bool {
    let state = State::restore(ShardId(0), 1, (1, 1), bytes, BTreeMap::new());
    let batch = Batch::decode(bytes);
    state.map(|state| state.weight()).is_ok() || batch.is_ok()
}

/// Returns a valid checkpoint head and a valid log entry.
pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let command = Command::Taken { by: ShardId(2), upto: 9 };
    let (wall, commands) = (Timestamp(1 << 40), vec![command, Command::level(level::NEWEST)]);
    let batch = Batch { wall, commands, ..Batch::default() };
    let mut head = Head::default();
    let old = head.encode();
    head.rise(level::NEWEST);
    vec![old, head.encode(), codec::encode(&(wall, &batch.commands)), batch.encode(level::NEWEST)]
}
