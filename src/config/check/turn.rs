//! TURN: validates the section `[turn]`.

use std::time::Duration;

use super::super::Turn;
use super::super::problem::Findings;

/// Validates addresses, secret and lifetime of the credentials.
pub(super) fn check(findings: &mut Findings, turn: &Turn) {
    let is_relay = |url: &String| {
        let rest =
            url.split_once(':').filter(|(scheme, _)| matches!(*scheme, "turn" | "turns" | "stun"));
        rest.is_some_and(|(_, host)| !host.is_empty() && !host.contains(['/', ' ']))
    };
    if turn.urls.is_empty() {
        findings.wrong(
            "turn.urls",
            "needs at least one address, such as \"turn:turn.example.org:3478\"",
        );
    }
    for url in turn.urls.iter().filter(|url| !is_relay(url)) {
        let what =
            format!("must be turn:host:port, turns:host:port or stun:host:port, not {url:?}");
        findings.wrong("turn.urls", what);
    }
    let secret = turn.secret.reveal();
    if !(16..=1_024).contains(&secret.len()) {
        findings.wrong("turn.secret", format!("must be 16 to 1024 bytes, not {}", secret.len()));
    }
    let (least, most) = (Duration::from_secs(600), Duration::from_secs(86_400));
    if !(least..=most).contains(&turn.ttl) {
        findings.wrong("turn.ttl_s", format!("must be 600 to 86400, not {}", turn.ttl.as_secs()));
    }
}
