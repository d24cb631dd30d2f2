//! Peer filter: the addresses to which the relay sends.

use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;

use crate::addresses::is_public;

/// Lowest port of a peer. Services such as DNS and NTP are below it, and browsers are not.
const PORT_MIN: u16 = 1_024;

/// Way of packets to a peer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reach {
    /// Through the network.
    Network,
    /// Only to other allocations, inside the process: the address is that of the relay.
    Allocations,
}

/// Filter of peers.
pub(super) struct Peers {
    /// Exceptions of the operator.
    pub(super) allowed: Vec<IpNet>,
    /// Returns whether this machine has an address.
    pub(super) is_own: fn(IpAddr) -> bool,
}

impl Peers {
    /// Returns the way from a relay at `public` to a peer; `None` if the peer is forbidden.
    pub(super) fn reach(&self, peer: IpAddr, public: IpAddr) -> Option<Reach> {
        if self.allowed.iter().any(|network| network.contains(&peer)) {
            Some(Reach::Network)
        } else if peer == public {
            Some(Reach::Allocations)
        } else {
            (is_public(peer) && !(self.is_own)(peer)).then_some(Reach::Network)
        }
    }
}

impl Reach {
    /// Returns whether a packet for a peer may leave the process.
    pub(super) fn permits_datagram(self, peer: SocketAddr) -> bool {
        self == Self::Network && peer.port() >= PORT_MIN
    }
}
