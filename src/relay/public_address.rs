//! Public address: the IP address at which peers reach the relay, also behind a NAT.

use std::net::IpAddr;
use std::time::Duration;

use tokio::sync::watch;

use crate::addresses::is_of_this_machine;

/// Time between two look-ups. The address of a home network can change each day.
const LOOKUP_EVERY: Duration = Duration::from_secs(60);

/// Follows the address of a host, with preference for IPv4. A failed look-up keeps the address.
pub(super) fn follow(host: &str) -> watch::Receiver<Option<IpAddr>> {
    let fixed = host.trim_matches(['[', ']']).parse().ok();
    let (address, receiver) = watch::channel(fixed);
    if fixed.is_none() {
        tokio::spawn(look_up(host.to_owned(), address));
    }
    receiver
}

async fn look_up(host: String, address: watch::Sender<Option<IpAddr>>) {
    loop {
        match tokio::net::lookup_host((host.as_str(), 0)).await {
            Ok(found) => {
                // Several machines can share the name.
                let rank = |ip: &IpAddr| (ip.is_ipv6(), !is_of_this_machine(*ip), *ip);
                address.send_replace(found.map(|found| found.ip()).min_by_key(rank));
            }
            Err(error) => tracing::warn!(
                host,
                %error,
                "address of the relay not found: correct the DNS record, or set turn_address"
            ),
        }
        tokio::time::sleep(LOOKUP_EVERY).await;
    }
}
