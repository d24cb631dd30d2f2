//! Leaderless cluster: sessions wait at almost no cost, and end only on a node that is cut off.

use super::defects::Defect;
use super::network::SUSPECT;
use super::world::{SECOND, World};

/// Time after which each leader has stepped down, in microseconds.
const NOTICED_WITHIN: u64 = 4 * SECOND;
/// Time for which the sessions wait, in microseconds.
const WAITED_FOR: u64 = 20 * SECOND;
/// Maximum number of timer calls and requests of one session meanwhile. It retries its attachment
/// and three watches about six times. Polling would take hundreds.
const WORK_MAX: u64 = 45;
/// Time in which a waiting session ends after its node has lost its links, in microseconds: 3 s,
/// and the margins of clocks and checks.
const CLOSED_WITHIN: u64 = SUSPECT + 4_500_000;

impl World {
    /// Prevents all elections of a settled cluster until the next `heal`, and then isolates a node.
    /// Does nothing unless each shard has several replicas.
    pub(crate) fn lose_leaders(&mut self) {
        if self.env.newest_map().replicas() < 3 {
            return;
        }
        self.env.network.is_calm = true;
        self.impair(Defect::LostRaftMessages);
        self.until(self.env.now + NOTICED_WITHIN, |_| false);
        let connections: Vec<u64> = self.clients.iter().map(|client| client.connection).collect();
        let (work, refusals) = (self.env.session_work, self.env.refused_watches);
        for client in &mut self.clients {
            client.need_leaders(&mut self.env);
        }
        self.until(self.env.now + WAITED_FOR, |_| false);
        let work = (self.env.session_work - work) / connections.len() as u64;
        assert!(work <= WORK_MAX, "each waiting session has worked {work} times");
        assert_eq!(
            self.env.refused_watches, refusals,
            "a node of the majority has refused a watch"
        );
        let stays = self.clients.iter().map(|client| client.connection).eq(connections);
        assert!(stays, "a node of the majority has closed a socket");

        let (node, connection) = (self.clients[0].node.0, self.clients[0].connection);
        self.impair(Defect::Isolated(node));
        let is_closed = |world: &mut Self| world.clients[0].connection != connection;
        let is_closed = self.until(self.env.now + CLOSED_WITHIN, is_closed) || is_closed(self);
        assert!(is_closed, "an isolated node has kept a waiting socket");
        self.env.network.is_calm = false;
    }
}
