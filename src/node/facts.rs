//! Facts for the other nodes: settings of `cluster.toml` that must be equal on all nodes.

use std::collections::BTreeMap;

use actors::facts::{self, Facts, Hash};
use actors::ids::millis;
use aws_lc_rs::hmac;

use crate::config::{Config, Durability, Node, Secret};

/// Returns the settings that this node shows to the others. The secrets are keyed hashes.
pub(super) fn of(config: &Config) -> Facts {
    let durability = match config.storage.durability {
        Durability::Disk => "disk",
        Durability::Memory => "memory",
    };
    let key = hmac::Key::new(hmac::HMAC_SHA256, config.cluster.cookie.reveal().as_bytes());
    let hash = |name: &str, secrets: &[&Secret]| hash(&key, name, secrets);
    let old: Vec<&Secret> = config.auth.old_secrets.iter().collect();
    let push: Vec<&Secret> = config.push.secret.iter().collect();
    let shared = config.shared_settings().into_iter();
    let shared: BTreeMap<String, Hash> =
        shared.map(|(name, value)| (name.to_owned(), hash(name, &[&value.into()]))).collect();
    let facts = match config.acme {
        Some(_) => Facts::default().with(facts::ADDRESSES, &(None, None)),
        None => Facts::default(),
    };
    facts
        .with(facts::SHARED_SETTINGS, &shared)
        .with(facts::DURABILITY, &durability.to_owned())
        .with(facts::ENTRIES_MAX, &u64::from(config.mailbox.entries_max))
        .with(facts::BYTES_MAX, &config.mailbox.bytes_max)
        .with(facts::STORED_MAX, &config.mailbox.stored_max)
        .with(facts::GROUPS_MAX, &u64::from(config.mailbox.groups_max))
        .with(facts::TICK, &millis(config.raft.tick))
        .with(facts::ELECTION_TICKS, &u64::from(config.raft.election_ticks))
        .with(facts::HEARTBEAT_TICKS, &u64::from(config.raft.heartbeat_ticks))
        .with(facts::PROBE, &millis(config.link.probe))
        .with(facts::SUSPECT, &millis(config.link.suspect))
        .with(facts::TOKEN_SECRET, &hash("auth.token_secret", &[&config.auth.token_secret]))
        .with(facts::OLD_SECRETS, &hash("auth.old_secrets", &old))
        .with(facts::PUSH_SECRET, &hash("push.secret", &push))
}

/// Adds the zone of this node, if it has one.
pub(super) fn with_zone(facts: Facts, own: &Node) -> Facts {
    match &own.zone {
        Some(zone) => facts.with(facts::ZONE, zone),
        None => facts,
    }
}

/// Returns a hash of secrets that does not depend on their order. The name separates settings with
/// the same value.
fn hash(key: &hmac::Key, name: &str, secrets: &[&Secret]) -> Hash {
    let mut tags: Vec<hmac::Tag> =
        secrets.iter().map(|secret| hmac::sign(key, secret.reveal().as_bytes())).collect();
    tags.sort_by(|a, b| a.as_ref().cmp(b.as_ref()));
    let mut context = hmac::Context::with_key(key);
    context.update(name.as_bytes());
    tags.iter().for_each(|tag| context.update(tag.as_ref()));
    let mut hash = Hash::default();
    hash.copy_from_slice(context.sign().as_ref());
    hash
}

#[cfg(test)]
mod tests {
    use super::*;

    const EXAMPLE: &str = include_str!("../../cluster.toml");

    /// Returns the facts of the example with one text replaced.
    fn with(from: &str, to: &str) -> Facts {
        assert!(EXAMPLE.contains(from), "{from} is not in cluster.toml");
        let config = Config::parse("my.toml", &EXAMPLE.replacen(from, to, 1));
        of(&config.unwrap_or_else(|error| panic!("{error}")))
    }

    #[test]
    fn secrets_are_hashed_with_the_cookie() {
        let (same, cookie) = (with("", ""), "change-me-cookie-of-the-example");
        let other = with("change-me-token-secret-of-the-example", &"x".repeat(40));
        let keyed = with(cookie, "change-me-too-cookie-of-the-example");
        let hash = |facts: &Facts| facts.get(facts::TOKEN_SECRET).unwrap();
        assert_eq!(hash(&same), hash(&with("", "")));
        assert_ne!(hash(&same), hash(&other));
        assert_ne!(hash(&same), hash(&keyed));
        assert_ne!(same.get(facts::OLD_SECRETS), same.get(facts::PUSH_SECRET), "both are empty");
    }

    #[test]
    fn the_order_of_old_secrets_does_not_matter() {
        let old = |list: &str| with("old_secrets = []", &format!("old_secrets = [{list}]"));
        let (a, b) = (format!("{:?}", "a".repeat(32)), format!("{:?}", "b".repeat(32)));
        let hash = |facts: &Facts| facts.get(facts::OLD_SECRETS);
        assert_eq!(hash(&old(&format!("{a}, {b}"))), hash(&old(&format!("{b}, {a}"))));
        assert_ne!(hash(&old(&a)), hash(&old(&b)));
    }
}
