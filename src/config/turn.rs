//! TURN: the section `[turn]` of `cluster.toml`.

use std::time::Duration;

use ipnet::IpNet;
use serde::Deserialize;

use super::{Config, Node, Secret, units};

/// Relay for calls between devices that cannot connect directly.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Turn {
    /// Addresses of the relay: `turn:`, `turns:` or `stun:`, host and port. Empty for the relay of the
    /// nodes.
    pub urls: Vec<String>,
    /// Secret that the nodes share with the relay. Credentials are derived from it.
    pub secret: Option<Secret>,
    /// Time for which credentials are valid, 10 min to 24 h.
    #[serde(rename = "ttl_s", deserialize_with = "units::seconds")]
    pub ttl: Duration,
    /// Networks that the relay of a node may reach although they are private.
    pub allowed_peers: Vec<String>,
    /// Maximum number of allocations, and of TCP connections, on one node.
    pub allocations_max: u32,
    /// Maximum number of allocations of one user on one node.
    pub allocations_per_user: u32,
    /// Bytes a second from and to one user on one node.
    #[serde(rename = "user_mib_per_second", deserialize_with = "units::mebibytes")]
    pub user_bytes_per_second: u64,
}

impl Default for Turn {
    fn default() -> Self {
        Self {
            urls: Vec::new(),
            secret: None,
            ttl: Duration::from_secs(12 * 3_600),
            allowed_peers: Vec::new(),
            allocations_max: 2_000,
            allocations_per_user: 100,
            user_bytes_per_second: 4 << 20,
        }
    }
}

impl Turn {
    /// Returns the networks of `allowed_peers`.
    #[must_use]
    pub(crate) fn allowed_networks(&self) -> Vec<IpNet> {
        self.allowed_peers.iter().filter_map(|network| network.parse().ok()).collect()
    }
}

impl Config {
    /// Returns the secret of the relay's credentials.
    #[must_use]
    pub(crate) fn turn_secret(&self) -> Secret {
        let given = self.turn.as_ref().and_then(|turn| turn.secret.clone());
        given.unwrap_or_else(|| self.auth.token_secret.derive("turn.secret"))
    }

    /// Returns the relay for the clients of a node: `turn.urls`, or else the node's own relay, or else
    /// that of another node.
    #[must_use]
    pub fn turn_urls(&self, own: Option<&Node>) -> Vec<String> {
        let of_node = |node: &Node| {
            let address = format!("{}:{}", node.turn_host(), node.turn_listen?.port());
            Some(vec![
                format!("stun:{address}"),
                format!("turn:{address}?transport=udp"),
                format!("turn:{address}?transport=tcp"),
            ])
        };
        match &self.turn {
            Some(turn) if !turn.urls.is_empty() => turn.urls.clone(),
            _ => own.into_iter().chain(&self.nodes).find_map(of_node).unwrap_or_default(),
        }
    }
}
