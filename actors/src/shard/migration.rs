//! Migration of a shard: its batches and heads in the forms of old levels (see `crate::migration`).
//!
//! ```text
//! batch of level 1:   wall time | commands
//! head of level 1:    wall time | expiry clock | policy | outbox | applied envelopes
//! head of level 2:    header | `ExpiryClock` | policy | outbox | applied envelopes | map, if any
//! ```
//! Each function returns `None` for a level that has the present form.

use std::time::Duration;

use super::command::Batch;
use super::expiry_clock::ExpiryClock;
use super::head::Head;
use crate::codec::{self, BadBytes};
use crate::level::{self, Payload};

pub(super) fn read_batch(Payload { level, bytes }: Payload<'_>) -> Option<Result<Batch, BadBytes>> {
    let batch = |(wall, commands)| Batch { wall, elapsed: Duration::ZERO, commands };
    (level == 1).then(|| codec::decode_whole(bytes).map(batch))
}

pub(super) fn read_head(Payload { level, bytes }: Payload<'_>) -> Option<Result<Head, BadBytes>> {
    let parts = match level {
        1 => codec::decode_whole(bytes).map(|(wall, cautious, policy, outbox, applied)| {
            ((ExpiryClock::first(wall, cautious), policy, outbox, applied), None)
        }),
        2 => match codec::decode_whole(bytes) {
            Ok(head) => Ok((head, None)),
            Err(_) => codec::decode_whole(bytes).map(|(head, map)| (head, Some(map))),
        },
        _ => return None,
    };
    Some(parts.map(|((clock, policy, outbox, applied), map)| Head {
        level,
        clock,
        policy,
        outbox,
        applied,
        map,
        ..Head::default()
    }))
}

/// Digests cover this encoding, and a restore stores it in the middle of an old log.
pub(super) fn write_head(head: &Head) -> Option<Vec<u8>> {
    let Head { level, clock, policy, outbox, applied, map, .. } = head;
    match level {
        1 => Some(codec::encode(&(clock.wall, clock.age, policy, outbox, applied))),
        2 => {
            let mut bytes = level::encode(2, &(clock, policy, outbox, applied));
            map.iter().for_each(|map| codec::append(&mut bytes, map));
            Some(bytes)
        }
        _ => None,
    }
}
