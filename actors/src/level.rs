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
//! # From a new program to a new level
//!
//! 1. **Each node reports its range.** The range goes from [`OLDEST`] to [`NEWEST`], or to
//!    `cluster.level_max` if that is lower. It is among the facts of a node
//!    (`router/node_admission.rs`). Nodes without a common level do not work together
//!    (`facts/rules.rs`).
//! 2. **Each node records the reports** in [`KnownLevels`]. An unreachable node has no report.
//!    `router/peers.rs` keeps the list of nodes equal to the cluster map.
//! 3. **The leader of each shard proposes the rise** (`shard/worker/levels.rs`), once all nodes
//!    have known the level for [`STEADY`]. The node can hold the rise back, or hurry it ([`Rise`]).
//!    A shard without any command rises at once.
//! 4. **All replicas apply `Command::Level`** (`shard/state.rs`), and keep the level in the shard's
//!    head (`shard/head.rs`). Later commands get it as `Now::level` (`mailbox/rules.rs`).
//! 5. **New data has the new format**: log entries (`shard/command.rs`), shard heads, and mailbox
//!    heads (`mailbox/checkpoint.rs`). Old data stays readable and is not converted in advance.
//!
//! `rookery status` shows the level, and the nodes for which the next one waits. The server crate
//! collects both in `src/node/status.rs`.
//!
//! # While levels differ
//!
//! - A leader proposes only commands that the level of its shard knows. It converts a request to an
//!   older form or refuses it (`features/change.rs`, `message/content.rs`).
//! - Shards rise one by one. A shard that receives an envelope of a higher level rises first
//!   (`shard/leader/mod.rs`).
//! - A node that has reported an older level gets no packet of a newer one
//!   ([`KnownLevels::may_know`], `router/leader_requests.rs`, `shard/worker/signals.rs`).
//! - A program that finds data of an unknown level stops with [`UnknownLevel`], which names the
//!   version to install. Such data does not count as damaged (`store/error.rs`,
//!   `shard/worker/checkpoint.rs`). So a return to the older program is possible only
//!   before the rise.
//!
//! # The levels
//!
//! **Level 1** has the rules and formats of release 0.1.0, commit 786f994. Its data names no level.
//!
//! **Level 2** changes these rules and formats:
//!
//! - The expiry clock counts elapsed time (`shard/expiry_clock.rs`). Accepted times follow a clock
//!   that is set back.
//! - A full outbox refuses changes of a group's members. Large groups send silent messages as
//!   copies. Groups have links, and can let only admins post.
//! - Reading on one device is in the log for the others. Messages can be erased, and disappear.
//! - A user without a password can get one. Erased users of an issuer keep their mark.
//! - Devices have push subscriptions, receive signals, and have keys for encryption.
//! - The cluster map can change.
//! - Batches, shard heads and mailbox heads begin with their level.
//!
//! **Level 3** gives each device a long-lived key package, and each account a share of the others.
//! Each shard stores a [directory](crate::directory) of its accounts.
//! Mailboxes count the storage of accounts and the room of strangers (`mailbox/shares/mod.rs`).
//! Checkpoints continue during a transfer (`shard/worker/transfer.rs`).
//! Name records store the readable names of an external issuer's users.
//! Operators change groups, and groups store the times of removals (`features/groups/removals.rs`).
//! Files have uploaders (`features/uploaders/mod.rs`), and deleted files leave tombstones.
//! The files of an account have a total (`features/uploaders/usage.rs`).
//! The cluster map can have zones (`map/encoding.rs`).
//! Mailboxes store passkeys, reset links and invitations (`features/sign_in/mod.rs`).
//! Checkpoints write only the new rows of a mailbox (`mailbox/checkpoint/list_writer.rs`).
//! Sealed runs of ledgers and `cid`s have summaries with filters (`mailbox/paged_queue/mod.rs`).
//! Mailboxes store more privacy settings, and withhold receipts (`features/settings/mod.rs`).
//! Mailboxes store muted conversations (`features/settings/mutes.rs`).
//! Groups store the block lists that come with receipts (`features/groups/blocks.rs`).
//! Silent messages make no contact (`features/contacts/mod.rs`).
//! The head of a shard has registers (`register.rs`).
//! Mailboxes store reports to the operator (`features/reports/mod.rs`).
//! Mailboxes store attachments instead of signs of life (`features/devices/last_seen.rs`).
//! Key directories store spare keys and backups (`features/keys/recovery.rs`).
//! Checkpoints store when each mailbox is due (`shard/state/schedule.rs`).
//!
//! **Level 4** lets groups record their first encrypted message (`features/groups/encryption.rs`).
//! Key directories keep each head of a backup that a spare key loses
//! (`features/keys/recovery.rs`).
//! The owner can undo the steps of older tokens (`features/standing/mod.rs`,
//! `features/keys/provisional.rs`). Operators revoke the invitations of locked accounts.
//! One of a user's sessions can have a lease on `cid`s (`shard/leader/cid_leases.rs`).
//! Accounts can be bots (`features/bots/mod.rs`, `features/groups/bots.rs`).
//! Key directories store the format of each upload (`features/keys/mod.rs`).
//! Blocked senders get the receipts of the other members (`features/groups/blocks.rs`).
//!
//! **Level 5** lets receipts name the messages that expired (`features/gaps/mod.rs`,
//! `features/groups/expired.rs`). Mailboxes record the newest dropped message of each conversation.
//! Invitations to MLS groups outlast their messages (`mailbox/kept_invitations.rs`).
//! Key directories keep ended chains (`features/keys/ended.rs`).
//! Silent devices keep their push subscriptions (`features/devices/dormant.rs`).
//!
//! **Level 6** lets large groups send silent messages as references (`mailbox/groups.rs`).
//! Checkpoints store memberships, undelivered group messages and the members of a group as lists
//! (`mailbox/groups/memberships/stored_form.rs`, `mailbox/checkpoint/group_lists.rs`).
//! They write only the changed sections of a head (`mailbox/checkpoint/sectioned_head.rs`).
//! Mailboxes record dropped erasures and group changes (`features/gaps/mod.rs`).
//! A user's mailbox records its earlier epochs (`features/forks.rs`).
//! Admins can keep timers, pins and calls for themselves, and a group's link can end and create accounts
//! (`features/groups/access.rs`, `features/groups/link_terms.rs`). Both changes are entries.
//! Receipts name the messages from before all other members (`features/groups/receipts.rs`).
//! Mentions and replies can pass a mute (`features/settings/mutes.rs`, `features/own_messages.rs`).
//! Mailboxes record which browsers report their looks (`features/push/mod.rs`).
//!
//! # Adding a level
//!
//! - Raise [`NEWEST`], and describe the level above. Name its features for operators in
//!   `src/admin/next_level.rs` of the server crate.
//! - Read every known format. Write the format of the shard's level.
//! - Enums grow at their end. A stored struct never changes: its successor is a new struct.
//! - A changed rule or limit is a branch on `now.level`.
//! - Record the samples of the level at its release. `actors/tests/levels` replays those of all
//!   released levels, and `tests/upgrades` upgrades a running cluster.
//!
//! # Format
//!
//! ```text
//! data of level 2 and higher:   level u8 | version of the writing program, 3 × u8 | bincode
//! data of level 1:              bincode
//! ```
//! The first byte distinguishes the two. Data of level 1 begins with a time in milliseconds or with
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

/// Oldest level that this program reads and follows.
pub const OLDEST: u8 = 1;
/// Newest level that this program knows.
pub const NEWEST: u8 = 6;

/// Environment variable of debug builds: newest level that the program knows. With it, a program
/// acts like an older one in tests.
#[cfg(debug_assertions)]
const PRETEND: &str = "ROOKERY_LEVEL_NEWEST";

/// Environment variable of debug builds: replaces `STEADY`, in milliseconds.
#[cfg(debug_assertions)]
const STEADY_MS: &str = "ROOKERY_LEVEL_STEADY_MS";

#[cfg(debug_assertions)]
thread_local! {
    static PRETENDED: std::cell::Cell<u8> = std::cell::Cell::new({
        let value = std::env::var(PRETEND).ok().and_then(|value| value.parse().ok());
        value.map_or(NEWEST, |newest: u8| newest.clamp(OLDEST, NEWEST))
    });
}

/// Lets this thread act like a program that knows levels up to `newest`.
#[cfg(debug_assertions)]
pub fn pretend(newest: u8) {
    PRETENDED.set(newest.clamp(OLDEST, NEWEST));
}

/// Returns the newest level that this program knows.
#[cfg(debug_assertions)]
#[must_use]
pub fn newest() -> u8 {
    PRETENDED.get()
}

/// Returns the newest level that this program knows.
#[cfg(not(debug_assertions))]
#[must_use]
pub const fn newest() -> u8 {
    NEWEST
}

/// First level whose data begins with its level.
const FIRST_WRITTEN: u8 = 2;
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

/// Encodes a value in the format of a level.
#[must_use]
pub fn encode<T: Serialize>(level: u8, value: &T) -> Vec<u8> {
    if level < FIRST_WRITTEN {
        return codec::encode(value);
    }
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
        _ => Ok(Payload { level: OLDEST, bytes }),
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
        let newest = newest().min(max.max(OLDEST));
        let (since, steady, rise) = (Duration::ZERO, steady(), Rise::WhenSteady);
        Self(Arc::new(Mutex::new(Reports { newest, others, since, steady, rise })))
    }

    /// Replaces `STEADY`, for simulations.
    #[must_use]
    pub fn steady_after(self, steady: Duration) -> Self {
        self.known().steady = steady;
        self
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
    pub fn set_others(&self, others: &[NodeId], now: Duration) {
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

    /// Returns the newest level that all nodes know, if a shard that has level `level` may rise to it
    /// now. A shard without any command rises at once, because no older program has data in it.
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
        known.common().filter(|common| *common > level && (is_new || is_due))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_of_a_newer_program_is_recognised_and_names_its_version() {
        let value = (1_767_225_600_000_u64, "hi".to_owned());
        for level in [OLDEST, NEWEST] {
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
            assert_eq!((written.level, written.bytes), (OLDEST, &bytes[..]), "{ms}");
        }
        for (ms, random) in [(1_767_225_600_000, 0), (1_767_225_600_000, u128::MAX), (1, 1)] {
            let bytes = codec::encode(&Epoch::new(Timestamp(ms), random));
            let written = read(&bytes).unwrap();
            assert_eq!((written.level, written.bytes), (OLDEST, &bytes[..]), "{ms}");
        }
    }

    #[test]
    fn a_shard_rises_when_all_nodes_have_known_the_level_for_a_while() {
        let at = Duration::from_secs;
        let levels = KnownLevels::new(NEWEST, [NodeId(2), NodeId(3)]);
        assert_eq!(levels.next(1, true, at(9_000)), None, "no other node has reported");
        levels.reported(NodeId(2), NEWEST, at(10));
        levels.reported(NodeId(3), 1, at(10));
        assert_eq!(levels.next(1, false, at(9_000)), None, "one node knows only level 1");
        levels.reported(NodeId(3), NEWEST, at(10_000));
        assert_eq!(levels.next(1, true, at(10_000)), Some(NEWEST), "a new shard rises at once");
        assert_eq!(levels.next(1, false, at(10_599)), None);
        assert_eq!(levels.next(1, false, at(10_600)), Some(NEWEST));
        assert_eq!(levels.next(NEWEST, false, at(10_600)), None, "this is the newest level");
        levels.lost(NodeId(2), at(10_700));
        assert_eq!(levels.next(1, true, at(20_000)), None, "a node is unreachable");
        levels.reported(NodeId(2), NEWEST, at(20_000));
        assert_eq!(levels.next(1, false, at(20_599)), None, "the time begins again");
        assert_eq!(levels.next(1, false, at(20_600)), Some(NEWEST));
    }

    #[test]
    fn a_held_level_waits_and_a_hurried_one_still_needs_all_nodes() {
        let levels = KnownLevels::new(NEWEST, [NodeId(2)]);
        levels.set_rise(Rise::AtOnce);
        assert_eq!(levels.next(1, false, Duration::ZERO), None);
        levels.reported(NodeId(2), NEWEST, Duration::ZERO);
        assert_eq!(levels.next(1, false, Duration::ZERO), Some(NEWEST));
        levels.set_rise(Rise::Held);
        assert_eq!(levels.next(1, false, STEADY * 9), None);
        assert_eq!(
            levels.next(1, true, Duration::ZERO),
            Some(NEWEST),
            "a new shard has no way back"
        );
    }

    #[test]
    fn a_node_alone_rises_after_a_while() {
        let levels = KnownLevels::new(NEWEST, []);
        assert_eq!(levels.next(1, true, Duration::ZERO), Some(NEWEST));
        assert_eq!(levels.next(1, false, STEADY - Duration::from_secs(1)), None);
        assert_eq!(levels.next(1, false, STEADY), Some(NEWEST));
    }
}
