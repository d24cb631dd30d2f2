//! TURN: validates the section `[turn]`.

use std::time::Duration;

use ipnet::IpNet;

use super::super::problem::Findings;
use super::super::{Config, Turn};

/// Validates the relays of the nodes, and the section.
pub(super) fn check(findings: &mut Findings, config: &Config) {
    for (i, node) in (1..).zip(&config.nodes) {
        if node.hides_relay() {
            let what = "is a loopback address, so no other machine reaches the relay for calls; \
                        use \"[::]:3478\"";
            findings.unwise(format!("node[{i}].turn_listen"), what);
        }
        let (key, Some(ip)) = (format!("node[{i}].turn_address"), node.turn_address) else {
            continue;
        };
        if ip.is_unspecified() || ip.is_multicast() {
            findings.wrong(key, format!("must be the public address of the machine, not {ip}"));
        } else if node.turn_listen.is_none() {
            findings.unwise(key, "has no effect without turn_listen");
        }
    }
    if let Some(turn) = &config.turn {
        section(findings, turn, config.nodes.iter().any(|node| node.turn_listen.is_some()));
    }
}

/// Validates addresses, secret and lifetime of the credentials.
fn section(findings: &mut Findings, turn: &Turn, has_own_relay: bool) {
    let is_relay = |url: &String| {
        let rest =
            url.split_once(':').filter(|(scheme, _)| matches!(*scheme, "turn" | "turns" | "stun"));
        rest.is_some_and(|(_, host)| !host.is_empty() && !host.contains(['/', ' ']))
    };
    if turn.urls.is_empty() && !has_own_relay {
        findings.wrong(
            "turn.urls",
            "needs at least one address, such as \"turn:turn.example.org:3478\", unless a node has \
             turn_listen",
        );
    }
    for url in turn.urls.iter().filter(|url| !is_relay(url)) {
        let what =
            format!("must be turn:host:port, turns:host:port or stun:host:port, not {url:?}");
        findings.wrong("turn.urls", what);
    }
    match turn.secret.as_ref().map(|secret| secret.reveal().len()) {
        Some(16..=1_024) => {}
        Some(bytes) => {
            findings.wrong("turn.secret", format!("must be 16 to 1024 bytes, not {bytes}"))
        }
        None if turn.urls.is_empty() => {}
        None => findings.wrong("turn.secret", "is required with turn.urls"),
    }
    for network in turn.allowed_peers.iter().filter(|network| network.parse::<IpNet>().is_err()) {
        let what = format!("must be networks such as \"192.168.1.0/24\", not {network:?}");
        findings.wrong("turn.allowed_peers", what);
    }
    let (least, most) = (Duration::from_secs(600), Duration::from_secs(86_400));
    if !(least..=most).contains(&turn.ttl) {
        findings.wrong("turn.ttl_s", format!("must be 600 to 86400, not {}", turn.ttl.as_secs()));
    }
}
