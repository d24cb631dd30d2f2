//! Readiness: whether load balancers should send clients to this node.
//!
//! Promises  a node becomes ready when its replicas have caught up once since the start, so that
//!           the next node of a rolling restart may stop. Later it becomes unready only for reasons
//!           of its own: it is stopping, it does not reach the other nodes, or it is unfit.
//! Never     takes all nodes out of service because some shards have no leader.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use actors::ids::ShardId;
use actors::level::FLOOR;

/// Time since the start after which shards without a leader no longer delay the readiness. Waiting
/// longer would not help them.
const LEADERLESS_AFTER: Duration = Duration::from_secs(30);
/// Time for which leaders must be out of reach before the node becomes unready. After the death of a
/// node, the others elect new leaders much sooner.
const CUT_OFF_AFTER: Duration = Duration::from_secs(10);
/// Smallest share of the shards, as a divisor, whose leaders count as out of reach. One lost shard
/// must not make nodes unready.
const CUT_OFF_SHARE: usize = 10;

/// Reason why a node is not ready.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NotReady {
    /// The first observation is missing.
    Starting,
    /// Shards have no reachable leader yet.
    Leaderless {
        /// Number of these shards.
        shards: usize,
        /// Number of all shards.
        of: usize,
    },
    /// Replicas on this node have not caught up since the start.
    CatchingUp {
        /// Number of these replicas.
        replicas: usize,
    },
    /// Replicas on this node have caught up with leaders that stay below the floor.
    BelowFloor {
        /// Number of these replicas.
        replicas: usize,
    },
    /// The node is stopping.
    Stopping,
    /// The node is unfit, and another one takes its clients.
    Unfit,
    /// The node reaches no majority of the nodes.
    Isolated {
        /// Number of reachable nodes, including this one.
        nodes: usize,
        /// Number of all nodes.
        of: usize,
    },
    /// The leaders of many shards are on nodes that only this node cannot reach.
    CutOff {
        /// Number of these shards.
        shards: usize,
        /// Number of all shards.
        of: usize,
    },
}

impl fmt::Display for NotReady {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Starting => f.write_str("the node is starting"),
            Self::Leaderless { shards, of } => {
                write!(f, "the node is starting: {shards} of {of} shards have no leader yet")
            }
            Self::CatchingUp { replicas } => write!(
                f,
                "the node is starting: {replicas} of its replicas still copy data from other nodes"
            ),
            Self::BelowFloor { replicas } => write!(
                f,
                "the node is starting: {replicas} of its replicas wait for level {FLOOR}; if other \
                 nodes run the previous version, run `rookery upgrade --finish` here"
            ),
            Self::Stopping => f.write_str("the node is stopping or drained"),
            Self::Unfit => f.write_str("the node is unfit: `rookery status` names the cause"),
            Self::Isolated { nodes, of } => {
                write!(f, "the node reaches no majority: {nodes} of {of} nodes, including itself")
            }
            Self::CutOff { shards, of } => {
                write!(f, "the node cannot reach the leaders of {shards} of {of} shards")
            }
        }
    }
}

/// Shard as seen by this node.
#[derive(Debug, Clone, Copy)]
pub(super) struct ShardObservation {
    pub(super) shard: ShardId,
    /// Whether its leader is reachable and serves requests.
    pub(super) is_led: bool,
    /// Whether its last leader is on an unreachable node, although a majority of its replicas is
    /// reachable.
    pub(super) is_cut_off: bool,
    /// Whether this node has no replica of the shard, or one that is up to date.
    pub(super) is_current: bool,
    /// Whether the replica on this node has a level that this program does not serve.
    pub(super) is_below_floor: bool,
}

/// Readiness of a node, from regular observations.
#[derive(Debug, Default)]
pub(super) struct Readiness {
    /// Shards that had a leader and an up-to-date replica on this node at one moment since the start.
    complete: BTreeSet<ShardId>,
    has_started: bool,
    /// Time since which many leaders are out of reach.
    cut_off_since: Option<Duration>,
    reason: Option<NotReady>,
}

impl Readiness {
    /// Evaluates all shards. `running` is the time since the start of the node.
    pub(super) fn observe(&mut self, shards: &[ShardObservation], running: Duration) {
        let complete =
            shards.iter().filter(|seen| seen.is_led && seen.is_current && !seen.is_below_floor);
        self.complete.extend(complete.map(|seen| seen.shard));
        self.reason = match self.has_started {
            false => self.starting(shards, running),
            true => self.cut_off(shards, running),
        };
        self.has_started |= self.reason.is_none();
    }

    fn starting(&self, shards: &[ShardObservation], running: Duration) -> Option<NotReady> {
        let of = shards.len();
        let missing: Vec<&ShardObservation> =
            shards.iter().filter(|seen| !self.complete.contains(&seen.shard)).collect();
        let leaderless = missing.iter().filter(|seen| !seen.is_led).count();
        let replicas = missing.len() - leaderless;
        let are_lost = running >= LEADERLESS_AFTER && self.complete.len() * 2 > of;
        if leaderless > 0 && !are_lost {
            Some(NotReady::Leaderless { shards: leaderless, of })
        } else if replicas > 0 && missing.iter().all(|seen| !seen.is_led || seen.is_current) {
            Some(NotReady::BelowFloor { replicas })
        } else {
            (replicas > 0).then_some(NotReady::CatchingUp { replicas })
        }
    }

    fn cut_off(&mut self, shards: &[ShardObservation], running: Duration) -> Option<NotReady> {
        let (cut_off, of) = (shards.iter().filter(|seen| seen.is_cut_off).count(), shards.len());
        if cut_off * CUT_OFF_SHARE < of {
            self.cut_off_since = None;
            return None;
        }
        let since = *self.cut_off_since.get_or_insert(running);
        let is_lasting = running.saturating_sub(since) >= CUT_OFF_AFTER;
        is_lasting.then_some(NotReady::CutOff { shards: cut_off, of })
    }

    /// Returns whether the node has been ready once.
    pub(super) const fn has_started(&self) -> bool {
        self.has_started
    }

    /// Returns the result of the last observation.
    pub(super) fn result(&self) -> Result<(), NotReady> {
        match self.reason {
            Some(reason) => Err(reason),
            None if self.has_started => Ok(()),
            None => Err(NotReady::Starting),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHARDS: u16 = 64;
    const GOOD: ShardObservation = ShardObservation {
        shard: ShardId(0),
        is_led: true,
        is_cut_off: false,
        is_current: true,
        is_below_floor: false,
    };

    /// Returns all shards. `change` receives each of them with its number.
    fn shards(change: impl Fn(u16, &mut ShardObservation)) -> Vec<ShardObservation> {
        let seen = |number| {
            let mut seen = ShardObservation { shard: ShardId(number), ..GOOD };
            change(number, &mut seen);
            seen
        };
        (0..SHARDS).map(seen).collect()
    }

    fn at(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    fn started() -> Readiness {
        let mut readiness = Readiness::default();
        assert_eq!(readiness.result(), Err(NotReady::Starting));
        readiness.observe(&shards(|_, _| {}), at(1));
        assert_eq!(readiness.result(), Ok(()));
        readiness
    }

    #[test]
    fn a_node_is_ready_when_each_replica_has_caught_up_once() {
        let mut readiness = Readiness::default();
        readiness.observe(&shards(|n, seen| seen.is_current = n != 7), at(1));
        assert_eq!(readiness.result(), Err(NotReady::CatchingUp { replicas: 1 }));
        assert!(!readiness.has_started());
        // Under load, another replica is behind for a moment when the last one has caught up.
        readiness.observe(&shards(|n, seen| seen.is_current = n != 8), at(100));
        assert_eq!(readiness.result(), Ok(()));
        readiness.observe(&shards(|_, seen| seen.is_current = false), at(101));
        assert_eq!(readiness.result(), Ok(()), "only the start counts");
    }

    #[test]
    fn a_replica_below_the_floor_keeps_its_node_unready() {
        let mut readiness = Readiness::default();
        readiness.observe(&shards(|n, seen| seen.is_below_floor = n < 2), at(3_600));
        assert_eq!(readiness.result(), Err(NotReady::BelowFloor { replicas: 2 }));
        readiness.observe(&shards(|_, _| {}), at(3_601));
        assert_eq!(readiness.result(), Ok(()));
    }

    #[test]
    fn one_lost_shard_takes_no_node_out_of_service() {
        let lost = |n: u16, seen: &mut ShardObservation| {
            if n == 9 {
                *seen = ShardObservation {
                    is_led: false,
                    is_cut_off: true,
                    is_current: false,
                    ..*seen
                };
            }
        };
        let mut running = started();
        let mut starting = Readiness::default();
        for second in 2..100 {
            running.observe(&shards(lost), at(second));
            assert_eq!(running.result(), Ok(()), "after {second} s");
            starting.observe(&shards(lost), at(second));
            let expected = match second {
                0..30 => Err(NotReady::Leaderless { shards: 1, of: 64 }),
                _ => Ok(()),
            };
            assert_eq!(starting.result(), expected, "after {second} s");
        }
    }

    #[test]
    fn a_node_does_not_start_without_most_leaders() {
        let mut readiness = Readiness::default();
        readiness.observe(&shards(|n, seen| seen.is_led = n < 32), at(3_600));
        assert_eq!(readiness.result(), Err(NotReady::Leaderless { shards: 32, of: 64 }));
        readiness.observe(&shards(|n, seen| seen.is_led = n < 33), at(3_601));
        assert_eq!(readiness.result(), Ok(()));
    }

    #[test]
    fn a_node_that_lacks_the_link_to_a_leader_becomes_unready_until_the_link_is_back() {
        let mut readiness = started();
        let cut_off = shards(|n, seen| seen.is_cut_off = n % 3 == 0);
        for second in 2..12 {
            readiness.observe(&cut_off, at(second));
            assert_eq!(readiness.result(), Ok(()), "an election may be in progress");
        }
        readiness.observe(&cut_off, at(12));
        let reason = readiness.result().unwrap_err();
        assert_eq!(reason.to_string(), "the node cannot reach the leaders of 22 of 64 shards");
        readiness.observe(&shards(|_, _| {}), at(13));
        assert_eq!(readiness.result(), Ok(()));
    }
}
