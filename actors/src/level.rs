//! Levels: versions of the replicated rules and of the formats in which they are stored.
//!
//! Owns      the levels that this program knows, and the decision when a shard may rise.
//! Promises  a shard rises only if every node of the cluster knows the next level, and never falls.
//!           All replicas change their rules at the same entry of the shard's log
//!           (`Command::Level`), also in a replay years later.
//! Never     decides what a command does by the program that runs. Rules read `Now::level`.
//! Fails by  staying at the old level: new features do not work, existing ones do.
//!
//! Levels let the nodes of a cluster be upgraded one by one. Replicas of a shard must reach the
//! same state from the same log, also while they run different programs. So each shard has a level
//! in its replicated state, and a newer program follows the old rules until the shard rises.
//!
//! A program reads all levels from [`READABLE`] on, and serves those from [`FLOOR`] on. A shard below
//! the floor rises to it before it serves (`migration.rs`).
//!
//! # From a new program to a new level
//!
//! 1. **Each node reports its range.** The range goes from [`FLOOR`] to [`NEWEST`], or to
//!    `cluster.level_max` if that is lower. It is among the facts of a node
//!    (`router/node_admission.rs`). Nodes without a common level do not work together
//!    (`facts/rules.rs`).
//! 2. **Each node records the reports** in [`KnownLevels`]. An unreachable node has no report.
//!    `router/peers.rs` keeps the list of nodes equal to the cluster map.
//! 3. **The leader of each shard proposes the rise** (`shard/worker/levels.rs`), once all nodes
//!    have known the level for [`STEADY`]. The node can hold the rise back, or hurry it ([`Rise`]).
//!    A shard without any command rises at once.
//! 4. **All replicas apply `Command::Level`** (`shard/state.rs`), and keep the level in the shard's
//!    head (`shard/head.rs`). Later commands get it as `Now::level` (`features/now.rs`).
//! 5. **New data has the new format**: log entries (`shard/command.rs`), shard heads, and mailbox
//!    heads (`mailbox/checkpoint.rs`). Old data stays readable and is not converted in advance.
//!
//! `rookery status` shows the level, and the nodes for which the next one waits. The server crate
//! collects both in `src/node/status.rs`.
//!
//! # While levels differ
//!
//! - A request above the level of its shard is refused with `Upgrading` (`shard/leader/questions.rs`).
//! - A node that has reported an older level gets no request of a newer one
//!   ([`KnownLevels::may_know`], `router/leader_requests.rs`).
//! - A program that finds data of an unknown level stops with [`UnknownLevel`], which names the
//!   version to install. Such data does not count as damaged (`store/error.rs`,
//!   `shard/worker/checkpoint.rs`). So a return to the older program is possible only
//!   before the rise.
//!
//! # Adding a level
//!
//! - Raise [`NEWEST`]. Name its features for operators in `src/admin/next_level.rs` of the server
//!   crate.
//! - Read every known format. Write the format of the shard's level.
//! - Enums grow at their end. A stored struct never changes: its successor is a new struct.
//! - A changed rule or limit is a row in `migration.rs`, and a branch on `now.level`.
//! - Shards rise one by one. A shard must rise before it applies a new kind of envelope
//!   (`ShardLeader::envelopes`).
//! - Record the samples of the level at its release. `actors/tests/levels` replays those of all
//!   released levels, and `tests/upgrades` upgrades a running cluster.
//! - After the release, raise [`FLOOR`] to it, and delete the code that serves the level before.
//!
//! # Format
//!
//! ```text
//! data:                 level u8 | version of the writing program, 3 × u8 | bincode
//! data of `READABLE`:   bincode
//! ```
//! The first byte distinguishes the two. The oldest data begins with a time in milliseconds or with
//! a ULID, so its first byte is 0 or at least 251. The version tells an older program which one it
//! lacks.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::Serialize;

use crate::codec;
pub use crate::codec::{UnknownLevel, Version};
use crate::ids::NodeId;
use crate::mutant::{Mutant, is_planted};

/// Oldest level that this program reads. Its data has no header, and each log begins with its rules.
pub const READABLE: u8 = 1;
/// Oldest level that this program serves: the newest one of the previous release.
pub const FLOOR: u8 = 6;
/// Newest level that this program knows.
pub const NEWEST: u8 = 7;

/// Environment variable of debug builds: newest level that the program knows. With it, a program
/// refuses newer data like an older one.
#[cfg(debug_assertions)]
const PRETEND: &str = "ROOKERY_LEVEL_NEWEST";

/// Environment variable of debug builds: replaces `STEADY`, in milliseconds.
#[cfg(debug_assertions)]
const STEADY_MS: &str = "ROOKERY_LEVEL_STEADY_MS";

/// Returns the newest level that this program knows.
#[cfg(debug_assertions)]
#[must_use]
pub fn newest() -> u8 {
    static PRETENDED: std::sync::LazyLock<u8> = std::sync::LazyLock::new(|| {
        let value = std::env::var(PRETEND).ok().and_then(|value| value.parse().ok());
        value.map_or(NEWEST, |newest: u8| newest.min(NEWEST))
    });
    *PRETENDED
}

/// Returns the newest level that this program knows.
#[cfg(not(debug_assertions))]
#[must_use]
pub const fn newest() -> u8 {
    NEWEST
}

/// First level whose data begins with its level.
const FIRST_WRITTEN: u8 = READABLE + 1;
/// Highest possible level. The encoding of a time or an id can begin with any higher byte.
pub const LAST: u8 = 250;
const HEADER_BYTES: usize = 4;

/// Time for which all nodes must be up and know a level before existing shards rise to it. Until
/// then, the operator can return to the older program.
pub const STEADY: Duration = Duration::from_secs(600);

fn steady() -> Duration {
    #[cfg(debug_assertions)]
    if let Some(ms) = std::env::var(STEADY_MS).ok().and_then(|value| value.parse().ok()) {
        return Duration::from_millis(ms);
    }
    STEADY
}

/// Encodes a value with the header of a level.
#[must_use]
pub fn encode<T: Serialize>(level: u8, value: &T) -> Vec<u8> {
    debug_assert!(level >= FIRST_WRITTEN);
    let [major, minor, patch] = Version::CURRENT.0;
    codec::encode_after(&[level, major, minor, patch], value)
}

/// Encoded data, separated from its header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Payload<'a> {
    /// Level of the data.
    pub level: u8,
    /// The data without the header.
    pub bytes: &'a [u8],
}

/// Reads the header of encoded data.
pub fn read(bytes: &[u8]) -> Result<Payload<'_>, UnknownLevel> {
    match bytes.split_first_chunk::<HEADER_BYTES>() {
        Some(([level @ FIRST_WRITTEN..=LAST, version @ ..], bytes)) => {
            known(*level, Version(*version))?;
            Ok(Payload { level: *level, bytes })
        }
        _ => Ok(Payload { level: READABLE, bytes }),
    }
}

/// Refuses a level that this program does not know. `version` is that of a program that knows it.
pub fn known(level: u8, version: Version) -> Result<(), UnknownLevel> {
    let newest = newest();
    if level > newest { Err(UnknownLevel { found: level, newest, version }) } else { Ok(()) }
}

/// Time at which existing shards rise to a level that all nodes know.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rise {
    /// Never, so that the way back to the older program stays open.
    Held,
    /// After [`STEADY`].
    WhenSteady,
    /// Without a wait.
    AtOnce,
}

/// Levels that the nodes of a cluster know. Clones share the same data.
///
/// The router reports this node's `newest` to the others, and records theirs.
#[derive(Debug, Clone)]
pub struct KnownLevels(Arc<Mutex<Reports>>);

#[derive(Debug)]
struct Reports {
    /// Newest level that this node may use.
    newest: u8,
    /// Newest level of each other node. `None` while the node is unreachable or has not reported.
    others: BTreeMap<NodeId, Option<u8>>,
    /// Monotonic time since which the level that all nodes know has not changed.
    since: Duration,
    /// Time for which it must not change before existing shards rise.
    steady: Duration,
    rise: Rise,
}

impl Reports {
    /// Returns the newest level that all nodes know, or `None` if a node has not reported.
    fn common(&self) -> Option<u8> {
        self.others.values().try_fold(self.newest, |least, other| Some(least.min((*other)?)))
    }
}

/// For a node alone.
impl Default for KnownLevels {
    fn default() -> Self {
        Self::new(NEWEST, [])
    }
}

impl KnownLevels {
    /// Creates the record of a node that may use levels up to `max`. No other node has reported.
    #[must_use]
    pub fn new(max: u8, others: impl IntoIterator<Item = NodeId>) -> Self {
        let others = others.into_iter().map(|node| (node, None)).collect();
        let newest = newest().min(max.max(FLOOR));
        let (since, steady, rise) = (Duration::ZERO, steady(), Rise::WhenSteady);
        Self(Arc::new(Mutex::new(Reports { newest, others, since, steady, rise })))
    }

    /// Sets the time at which the shards that this node leads rise.
    pub fn set_rise(&self, rise: Rise) {
        self.known().rise = rise;
    }

    fn known(&self) -> MutexGuard<'_, Reports> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the newest level that this node may use.
    #[must_use]
    pub fn newest(&self) -> u8 {
        self.known().newest
    }

    /// Returns the other nodes that do not know a level, as far as this node knows.
    #[must_use]
    pub fn without(&self, level: u8) -> Vec<NodeId> {
        let known = self.known();
        let lacks = |newest: &Option<u8>| newest.is_none_or(|newest| newest < level);
        let nodes = known.others.iter().filter(|(_, newest)| lacks(newest));
        nodes.map(|(node, _)| *node).collect()
    }

    /// Returns whether a node may know a level. `false` only if it has reported an older one.
    #[must_use]
    pub fn may_know(&self, node: NodeId, level: u8) -> bool {
        let newest = self.known().others.get(&node).copied().flatten();
        newest.is_none_or(|newest| newest >= level)
    }

    /// Sets the other nodes. New ones have not reported.
    pub(crate) fn set_others(&self, others: &[NodeId], now: Duration) {
        let mut known = self.known();
        let before = known.common();
        let newest = |node: &NodeId| (*node, known.others.get(node).copied().flatten());
        known.others = others.iter().map(newest).collect();
        if known.common() != before {
            known.since = now;
        }
    }

    /// Records the newest level that a reachable node may use. `now` is this node's monotonic time.
    pub fn reported(&self, node: NodeId, newest: u8, now: Duration) {
        self.change(node, Some(newest), now);
    }

    /// Records that a node is unreachable.
    pub fn lost(&self, node: NodeId, now: Duration) {
        self.change(node, None, now);
    }

    fn change(&self, node: NodeId, newest: Option<u8>, now: Duration) {
        let mut known = self.known();
        let before = known.common();
        if let Some(other) = known.others.get_mut(&node) {
            *other = newest;
        }
        if known.common() != before {
            known.since = now;
        }
    }

    /// Returns the level to which a shard that has level `level` may rise now: the newest one that
    /// all nodes know, or else the floor. A shard without any command rises at once, because no
    /// older program has data in it.
    #[must_use]
    pub fn next(&self, level: u8, is_new: bool, now: Duration) -> Option<u8> {
        let known = self.known();
        if is_planted(Mutant::RisesEarly) {
            return Some(known.newest).filter(|newest| *newest > level);
        }
        let is_due = match known.rise {
            Rise::Held => false,
            Rise::WhenSteady => now.saturating_sub(known.since) >= known.steady,
            Rise::AtOnce => true,
        };
        let common = known.common().filter(|_| is_new || is_due);
        Some(common.unwrap_or(FLOOR).max(FLOOR)).filter(|next| *next > level)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_of_a_newer_program_is_recognised_and_names_its_version() {
        let value = (1_767_225_600_000_u64, "hi".to_owned());
        for level in [FIRST_WRITTEN, NEWEST] {
            let bytes = encode(level, &value);
            let written = read(&bytes).unwrap();
            assert_eq!((written.level, codec::decode(written.bytes)), (level, Ok(value.clone())));
        }
        let mut newer = encode(NEWEST, &value);
        newer[..4].copy_from_slice(&[NEWEST + 1, 0, 7, 2]);
        let error = read(&newer).unwrap_err();
        assert_eq!((error.found, error.newest), (NEWEST + 1, NEWEST));
        assert!(error.to_string().ends_with("install version 0.7.2 or newer"), "{error}");
    }

    #[test]
    fn data_without_a_level_never_begins_like_data_with_one() {
        use crate::ids::{Epoch, Timestamp};
        // A shard without any command has the time 0. All others have a time after 1970.
        for ms in [0, 251, 70_000, 1 << 33, 1_767_225_600_000, u64::MAX] {
            let bytes = codec::encode(&(Timestamp(ms), 5_u64, 5_u64, 5_u64));
            let written = read(&bytes).unwrap();
            assert_eq!((written.level, written.bytes), (READABLE, &bytes[..]), "{ms}");
        }
        for (ms, random) in [(1_767_225_600_000, 0), (1_767_225_600_000, u128::MAX), (1, 1)] {
            let bytes = codec::encode(&Epoch::new(Timestamp(ms), random));
            let written = read(&bytes).unwrap();
            assert_eq!((written.level, written.bytes), (READABLE, &bytes[..]), "{ms}");
        }
    }

    const NEXT: u8 = FLOOR + 1;

    /// Returns the record of a node whose program knows the level after the floor.
    fn knowing_next(others: impl IntoIterator<Item = NodeId>) -> KnownLevels {
        let levels = KnownLevels::new(NEWEST, others);
        levels.known().newest = NEXT;
        levels
    }

    #[test]
    fn a_shard_rises_to_the_floor_without_a_wait_and_without_the_other_nodes() {
        let levels = knowing_next([NodeId(2)]);
        levels.set_rise(Rise::Held);
        for level in READABLE..FLOOR {
            assert_eq!(levels.next(level, false, Duration::ZERO), Some(FLOOR));
        }
        levels.reported(NodeId(2), NEXT, Duration::ZERO);
        assert_eq!(levels.next(READABLE, false, STEADY), Some(FLOOR), "and no further");
        assert_eq!(levels.next(READABLE, true, Duration::ZERO), Some(NEXT), "unless it is new");
    }

    #[test]
    fn a_shard_rises_when_all_nodes_have_known_the_level_for_a_while() {
        let at = Duration::from_secs;
        let levels = knowing_next([NodeId(2), NodeId(3)]);
        assert_eq!(levels.next(FLOOR, false, at(9_000)), None, "no other node has reported");
        levels.reported(NodeId(2), NEXT, at(10));
        levels.reported(NodeId(3), FLOOR, at(10));
        assert_eq!(levels.next(FLOOR, false, at(9_000)), None, "one node knows only the floor");
        levels.reported(NodeId(3), NEXT, at(10_000));
        assert_eq!(levels.next(FLOOR, false, at(10_599)), None);
        assert_eq!(levels.next(FLOOR, false, at(10_600)), Some(NEXT));
        assert_eq!(levels.next(NEXT, false, at(10_600)), None, "this is the newest level");
        levels.lost(NodeId(2), at(10_700));
        assert_eq!(levels.next(FLOOR, false, at(20_000)), None, "a node is unreachable");
        levels.reported(NodeId(2), NEXT, at(20_000));
        assert_eq!(levels.next(FLOOR, false, at(20_599)), None, "the time begins again");
        assert_eq!(levels.next(FLOOR, false, at(20_600)), Some(NEXT));
    }

    #[test]
    fn a_held_level_waits_and_a_hurried_one_still_needs_all_nodes() {
        let levels = knowing_next([NodeId(2)]);
        levels.set_rise(Rise::AtOnce);
        assert_eq!(levels.next(FLOOR, false, Duration::ZERO), None);
        levels.reported(NodeId(2), NEXT, Duration::ZERO);
        assert_eq!(levels.next(FLOOR, false, Duration::ZERO), Some(NEXT));
        levels.set_rise(Rise::Held);
        assert_eq!(levels.next(FLOOR, false, STEADY * 9), None);
    }

    #[test]
    fn a_node_alone_rises_after_a_while() {
        let levels = knowing_next([]);
        assert_eq!(levels.next(FLOOR, false, STEADY - Duration::from_secs(1)), None);
        assert_eq!(levels.next(FLOOR, false, STEADY), Some(NEXT));
    }
}
