//! Client address: tests that the limits of a node apply to each client, and not to its proxy.

use std::net::{IpAddr, Ipv4Addr};

use bytes::Bytes;
use hyper::Method;
use rookery::addresses::{is_public, source_for};
use rookery::probe::{self, Description};

use super::Verdict;
use super::site::{ANSWER_WITHIN, Site};

/// Address that the probe claims to have. It is reserved for documentation.
const CLAIMED: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));

/// Tests the address that the node has `seen`. `mapped` is the one that the relay has seen.
pub(super) async fn try_at(site: &Site, seen: Option<IpAddr>, mapped: Option<IpAddr>) -> Verdict {
    let (Some(seen), Some(local)) = (seen, source_for(site.address)) else {
        return Verdict::not_tried("the node names no address");
    };
    // The node believes a client in a private network, because that can be a proxy.
    if is_public(seen) && claim(site).await == Some(CLAIMED) {
        return Verdict::failed(
            "a client can choose its address, and so escape the limits",
            "let the proxy set the header X-Forwarded-For, and keep only proxies in `http.trusted_proxies`",
        );
    }
    judge(seen, local, mapped.filter(|mapped| mapped.is_ipv4() == local.is_ipv4()))
}

/// Returns the address that the node sees if the request names another one.
async fn claim(site: &Site) -> Option<IpAddr> {
    let request =
        site.request(Method::GET, probe::PATH).header("x-forwarded-for", CLAIMED.to_string());
    let answer = site.exchange(request, Bytes::new(), ANSWER_WITHIN).await.ok()?;
    serde_json::from_slice::<Description>(answer.body()).ok()?.client
}

fn judge(seen: IpAddr, local: IpAddr, mapped: Option<IpAddr>) -> Verdict {
    let own = mapped.or(is_public(local).then_some(local));
    let shared = format!(
        "the node sees {seen} for this machine, so all users share the limits of one address"
    );
    if local.is_loopback() {
        Verdict::not_tried(
            "this connection does not leave the machine; repeat the command on another one",
        )
    } else if seen == local || Some(seen) == mapped {
        Verdict::ok(format!("the node sees {seen}, the address of this machine"))
    } else if is_of_tailnet(seen) {
        Verdict::failed(
            shared,
            format!("if {seen} is your proxy, add this address to `http.trusted_proxies`"),
        )
    } else if seen.is_loopback() || seen.is_unspecified() || own.is_some() && !is_public(seen) {
        Verdict::failed(shared, "let the proxy name the client in the header X-Forwarded-For")
    } else if own.is_some_and(is_public) {
        Verdict::failed(
            shared,
            format!("if {seen} is your proxy, add its network to `http.trusted_proxies`"),
        )
    } else {
        Verdict::not_tried(format!(
            "the node sees {seen}; check that this is the public address of this machine"
        ))
    }
}

/// Returns whether an address is in 100.64.0.0/10. It is not public, but nodes do not trust it unasked.
fn is_of_tailnet(ip: IpAddr) -> bool {
    matches!(ip, IpAddr::V4(ip) if matches!(ip.octets(), [100, 64..128, ..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_known_address_of_this_machine_passes() {
        let result = |seen: &str, local: &str, mapped: &str| match judge(
            seen.parse().unwrap(),
            local.parse().unwrap(),
            mapped.parse().ok(),
        ) {
            Verdict::Ok { .. } => "ok".to_owned(),
            Verdict::NotTried { .. } => "untried".to_owned(),
            Verdict::Failed { remedy, .. } => remedy,
        };
        assert_eq!(result("11.0.0.1", "11.0.0.1", ""), "ok");
        assert_eq!(result("11.0.0.1", "192.168.1.5", "11.0.0.1"), "ok");
        assert_eq!(result("11.0.0.1", "192.168.1.5", ""), "untried");
        assert_eq!(result("127.0.0.1", "127.0.0.1", "127.0.0.1"), "untried");
        assert!(result("127.0.0.1", "192.168.1.5", "").contains("X-Forwarded-For"));
        assert!(result("172.17.0.1", "192.168.1.5", "11.0.0.1").contains("X-Forwarded-For"));
        assert!(result("100.101.0.9", "192.168.1.5", "11.0.0.1").contains("trusted_proxies"));
        assert!(result("12.0.0.9", "192.168.1.5", "11.0.0.1").contains("trusted_proxies"));
    }
}
