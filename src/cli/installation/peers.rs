//! Peers: the settings with which a node listens for other machines.

use std::net::{IpAddr, SocketAddr};

use super::domain::Domain;

/// Difference between the ports of `listen` and `cluster_listen`.
const LINK_PORT: u16 = 200;

pub(crate) const fn link_port(listen: SocketAddr) -> u16 {
    listen.port().saturating_add(LINK_PORT)
}

/// Returns the settings with which a node shares its domain with others.
pub(crate) fn peer_settings(
    name: &str,
    domain: &Domain,
    listen: SocketAddr,
    address: IpAddr,
) -> [(&'static str, String); 4] {
    let port = link_port(listen);
    let own = Domain { name: format!("{name}.{}", domain.name), port: domain.port };
    [
        ("node_url", own.url()),
        ("turn_address", address.to_string()),
        ("cluster_listen", SocketAddr::new(listen.ip(), port).to_string()),
        ("cluster_dial", SocketAddr::new(address, port).to_string()),
    ]
}
