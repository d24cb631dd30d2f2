//! Ports: blocks of loopback ports that no other test uses, also in other processes.
//!
//! The lock of a block is a listening socket, so the system frees it when its process dies. The tests
//! in `web/` use the same blocks and locks.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};

use rand::Rng;

/// Maximum number of nodes per block.
pub const NODES_MAX: u16 = 5;

/// Blocks lie above 10080, the highest port that browsers refuse, and below the range that the
/// kernel uses for outgoing connections. The ports of a block are in four rows, 100 apart, as in
/// `rookery dev`. The fifth row has the lock.
const FIRST: u16 = 11_000;
const ROWS_APART: u16 = 100;
const LOCK_ROW: u16 = 4;
const BLOCKS_IN_ROW: u16 = ROWS_APART / NODES_MAX;
const BLOCKS: u16 = 42 * BLOCKS_IN_ROW;

/// Five ports from each of `p`, `p + 100`, `p + 200` and `p + 300`, reserved until it is dropped.
#[derive(Debug)]
pub struct Block {
    first: u16,
    _lock: TcpListener,
}

/// Addresses of one node.
#[derive(Debug, Clone, Copy)]
pub struct Addresses {
    /// Address for clients.
    pub client: SocketAddr,
    /// Address for the operator.
    pub admin: SocketAddr,
    /// Address for other nodes.
    pub link: SocketAddr,
    /// Address for files.
    pub media: SocketAddr,
}

impl Block {
    /// Reserves a free block. Panics if there is none.
    #[must_use]
    pub fn reserve() -> Self {
        Self::reserve_for(NODES_MAX).remove(0)
    }

    /// Reserves adjacent blocks, so that this many nodes have consecutive ports. Panics if there are
    /// none.
    #[must_use]
    pub fn reserve_for(nodes: u16) -> Vec<Self> {
        let (count, start) = (nodes.div_ceil(NODES_MAX), rand::rng().random_range(0..BLOCKS));
        let found = (start..BLOCKS)
            .chain(0..start)
            .filter(|first| first % BLOCKS_IN_ROW + count <= BLOCKS_IN_ROW)
            .find_map(|first| (first..first + count).map(Self::try_reserve).collect());
        found.expect("no free ports between 11000 and 32000")
    }

    fn try_reserve(number: u16) -> Option<Self> {
        let rows = FIRST + number / BLOCKS_IN_ROW * (LOCK_ROW + 1) * ROWS_APART;
        let first = rows + number % BLOCKS_IN_ROW * NODES_MAX;
        let listen = |row, node| TcpListener::bind(address(first, row, node)).ok();
        let lock = listen(LOCK_ROW, 0)?;
        let is_free = |row| (0..NODES_MAX).all(|node| listen(row, node).is_some());
        (0..LOCK_ROW).all(is_free).then_some(Self { first, _lock: lock })
    }

    /// Returns the first port, `p`.
    #[must_use]
    pub fn port(&self) -> u16 {
        self.first
    }

    /// Returns the addresses of each of the five nodes.
    pub fn nodes(&self) -> impl Iterator<Item = Addresses> {
        (0..NODES_MAX).map(|node| {
            let [client, admin, link, media] =
                [0, 1, 2, 3].map(|row| address(self.first, row, node));
            Addresses { client, admin, link, media }
        })
    }
}

fn address(first: u16, row: u16, node: u16) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, first + row * ROWS_APART + node).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reserved_block_is_not_given_again() {
        let (number, _held) =
            (0..BLOCKS).find_map(|number| Some((number, Block::try_reserve(number)?))).unwrap();
        assert!(Block::try_reserve(number).is_none());
    }
}
