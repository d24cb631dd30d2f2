//! Addresses: tells devices on the internet from private networks and from this machine.

use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::sync::LazyLock;

use ipnet::IpNet;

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

/// Returns the address to which a socket binds before it sends to `to`.
#[must_use]
pub fn any_for(to: IpAddr) -> SocketAddr {
    if to.is_ipv4() { (Ipv4Addr::UNSPECIFIED, 0).into() } else { (Ipv6Addr::UNSPECIFIED, 0).into() }
}

/// Returns the address from which this machine would send to another one. Sends nothing.
#[must_use]
pub fn source_for(to: IpAddr) -> Option<IpAddr> {
    let socket = UdpSocket::bind(any_for(to)).ok()?;
    socket.connect((to, 1)).ok()?;
    socket.local_addr().ok().map(|own| own.ip())
}
