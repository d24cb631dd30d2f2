//! Pace: ticks and election timeouts of a replica.

use raft::StateRole;

use super::Replica;
use crate::ids::NodeId;

/// Raft settings, the same for all replicas of a cluster.
#[derive(Debug, Clone, Copy)]
pub struct Pace {
    /// Minimum number of ticks without a leader before an election. The actual number is between
    /// one and two times this value.
    pub election_ticks: usize,
    /// Number of ticks between a leader's heartbeats.
    pub heartbeat_ticks: usize,
    /// Number of entries that stay in the log after a checkpoint, for replicas that are slightly
    /// behind.
    pub tail_entries: u64,
    /// Seed of the election timeouts, for simulations. Replicas with the same seed have different
    /// timeouts.
    pub seed: u64,
}

impl Default for Pace {
    fn default() -> Self {
        Self { election_ticks: 10, heartbeat_ticks: 3, tail_entries: 4096, seed: 0 }
    }
}

impl Replica {
    /// Advances Raft's clock by one tick. Returns whether `advance` may have work.
    pub fn tick(&mut self) -> bool {
        // The library must neither tick nor step until the checkpoint is installed.
        if self.installing || self.is_dormant {
            return false;
        }
        if self.would_win_too_early() {
            return true;
        }
        if self.lacks_state {
            self.tick_without_state();
            return true;
        }
        if self.raft.raft.state == StateRole::Follower && self.is_only_voter() {
            // Nobody else can lead, so this replica needs no election timeout.
            return self.raft.campaign().is_ok();
        }
        self.hurry_after_lost_candidate();
        self.draw_timeout();
        let ticked = self.raft.tick();
        self.draw_timeout();
        ticked
    }

    /// Starts the first election of a new shard, if the linked nodes are a majority. Returns
    /// whether `advance` has work.
    ///
    /// The host calls this at each tick for the preferred replica, because the other nodes drop
    /// requests until their replicas run. The request is a pre-vote, which changes no term. So a
    /// leader that the others have elected meanwhile stays, and its term ends the requests.
    pub(crate) fn campaign_if_new(&mut self, linked: impl Fn(NodeId) -> bool) -> bool {
        let can_lead = self.votes() && !self.lacks_state && !self.installing;
        if !self.is_new() || !can_lead || !self.reaches_majority(linked) {
            return false;
        }
        self.draw_timeout();
        let has_begun = self.raft.campaign().is_ok();
        self.draw_timeout();
        has_begun
    }

    /// Whether this replica knows of no election in its shard.
    pub(crate) fn is_new(&self) -> bool {
        self.raft.raft.term == 0
    }

    /// Whether an election would make this replica the leader before its log is on disk, which the
    /// library forbids. With other voters, the requests for their votes wait for the disk.
    pub(super) fn would_win_too_early(&self) -> bool {
        let raft = &self.raft.raft;
        raft.state != StateRole::Leader
            && raft.raft_log.persisted < self.last_index()
            && self.is_only_voter()
    }

    fn is_only_voter(&self) -> bool {
        let raft = &self.raft.raft;
        raft.promotable() && raft.prs().conf().voters().ids().len() == 1
    }

    /// Draws an election timeout after each change of the term or role, when the library has drawn
    /// one, too. Equal runs of a simulation need equal timeouts.
    pub(super) fn draw_timeout(&mut self) {
        let raft = &mut self.raft.raft;
        let now = (raft.term, raft.state);
        let (before, draws) = self.drawn;
        if now == before {
            return;
        }
        self.drawn = (now, draws + 1);
        // The library keeps the timeout in this role.
        if raft.state != StateRole::PreCandidate {
            let from = [self.pace.seed, raft.id, u64::from(self.state.shard().0), raft.term, draws];
            let bytes: Vec<u8> = from.iter().flat_map(|number| number.to_le_bytes()).collect();
            let chance = xxhash_rust::xxh3::xxh3_64(&bytes) % self.pace.election_ticks as u64;
            let more = usize::try_from(chance).unwrap_or_default();
            raft.set_randomized_election_timeout(self.pace.election_ticks + more);
        }
    }
}
