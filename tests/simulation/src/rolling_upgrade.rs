//! Rolling upgrade: nodes begin with the previous release's newest level, and are upgraded among
//! the faults.

use actors::level::{FLOOR, KnownLevels, NEWEST, Rise};
#[cfg(debug_assertions)]
use actors::mutant::Mutant;
use actors::shard::replica::Replica;
use testbase::rng::mix;

use super::environment::{Environment, Plant};
use super::old_cluster::begins_old;
use super::world::World;

/// Returns whether the nodes of a run begin with the previous release.
pub(crate) fn begins_with_previous(env: &Environment) -> bool {
    let is_chosen = match env.plant {
        Plant::Nothing => mix(env.seed ^ 0xBCB).is_multiple_of(2),
        #[cfg(debug_assertions)]
        Plant::Rule(Mutant::RisesEarly) => true,
        _ => false,
    };
    is_chosen && env.changes.is_none() && !begins_old(env.seed)
}

/// Returns the levels of a starting node. Its shards rise as soon as all nodes know the level.
pub(crate) fn levels(env: &Environment, index: usize) -> KnownLevels {
    let levels = KnownLevels::new(if env.outdated.contains(&index) { FLOOR } else { NEWEST }, []);
    levels.set_rise(Rise::AtOnce);
    levels
}

/// Panics if a shard has risen while a node still runs the previous release.
pub(crate) fn check(replica: &Replica, env: &Environment) {
    let (shard, level) = (replica.shard(), replica.state().level());
    assert!(level <= FLOOR || env.outdated.is_empty(), "{shard} has risen before an upgrade");
}

impl World {
    /// Upgrades a stopped node before some of its restarts.
    pub(crate) fn upgrade_sometimes(&mut self, index: usize, boot: u64) {
        let is_restart = boot > self.nodes.len() as u64;
        if is_restart && mix(self.env.seed ^ boot).is_multiple_of(2) {
            self.env.counts.upgrades += u64::from(self.env.outdated.remove(&index));
        }
    }

    /// Stops and upgrades all nodes that still run the previous release.
    pub(crate) fn upgrade_all(&mut self) {
        for index in std::mem::take(&mut self.env.outdated) {
            self.crash(index);
        }
    }
}
