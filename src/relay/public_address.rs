//! Public address: the IP address at which peers reach the relay, also behind a NAT.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use tokio::sync::watch;

use crate::addresses::is_of_this_machine;
use crate::dns;

/// Time between two look-ups. The address of a home network can change each day.
const LOOKUP_EVERY: Duration = Duration::from_secs(60);

/// Follows the address of a host, with preference for IPv4. A failed look-up keeps the address.
pub(super) fn follow(host: &str) -> watch::Receiver<Option<IpAddr>> {
    let is_local = host.rsplit('.').next() == Some("localhost");
    let fixed = host.trim_matches(['[', ']']).parse().ok();
    let fixed = fixed.or(is_local.then_some(Ipv4Addr::LOCALHOST.into()));
    let (address, receiver) = watch::channel(fixed);
    if fixed.is_none() {
        tokio::spawn(look_up(host.to_owned(), address));
    }
    receiver
}

async fn look_up(host: String, address: watch::Sender<Option<IpAddr>>) {
    loop {
        // Several machines can share the name.
        let rank = |ip: &IpAddr| (ip.is_ipv6(), !is_of_this_machine(*ip), *ip);
        match addresses_of(&host).await.into_iter().min_by_key(rank) {
            Some(found) => address.send_modify(|address| *address = Some(found)),
            None => tracing::warn!(
                host,
                "address of the relay not found: correct the DNS record, or set turn_address"
            ),
        }
        tokio::time::sleep(LOOKUP_EVERY).await;
    }
}

/// Asks DNS first, because `/etc/hosts` often gives the machine's own name a loopback address.
async fn addresses_of(host: &str) -> Vec<IpAddr> {
    let mut found = dns::look_up(host).await.addresses;
    if found.is_empty() {
        // The name can exist only in the local network.
        let local = tokio::net::lookup_host((host, 0)).await.into_iter().flatten();
        found.extend(local.map(|at| at.ip()).filter(|ip| !ip.is_loopback()));
    }
    found
}
