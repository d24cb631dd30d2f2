//! Peer filter: the addresses to which the relay sends.

use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::LazyLock;

use ipnet::IpNet;

/// Lowest port of a peer. Services such as DNS and NTP are below it, and browsers are not.
const PORT_MIN: u16 = 1_024;

/// Networks without devices of the internet. All of IPv6 outside 2000::/3 is among them, with the
/// IPv4-mapped addresses and NAT64.
static SPECIAL: LazyLock<Vec<IpNet>> = LazyLock::new(|| {
    let private = "10.0.0.0/8 100.64.0.0/10 172.16.0.0/12 192.168.0.0/16";
    let local = "0.0.0.0/8 127.0.0.0/8 169.254.0.0/16";
    let reserved = "192.0.0.0/24 198.18.0.0/15 224.0.0.0/3 ::/3 4000::/2 8000::/1";
    let tunnels = "192.88.99.0/24 2001::/23 2002::/16";
    let documentation = "192.0.2.0/24 198.51.100.0/24 203.0.113.0/24 2001:db8::/32 3fff::/20";
    let azure_host = "168.63.129.16/32";
    let all = [private, local, reserved, tunnels, documentation, azure_host].join(" ");
    all.split(' ').map(|network| network.parse().expect("a valid network")).collect()
});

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

/// Returns whether an address can be that of a device on the internet.
#[must_use]
pub fn is_public(ip: IpAddr) -> bool {
    !SPECIAL.iter().any(|network| network.contains(&ip))
}

/// Returns whether this machine has an address, or cannot tell. Sends nothing.
#[must_use]
pub fn is_of_this_machine(ip: IpAddr) -> bool {
    let no_such_family = Some(rustix::io::Errno::AFNOSUPPORT.raw_os_error());
    !UdpSocket::bind((ip, 0)).is_err_and(|error| {
        error.kind() == ErrorKind::AddrNotAvailable || error.raw_os_error() == no_such_family
    })
}
