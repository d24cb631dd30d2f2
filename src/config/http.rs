//! Http: the section `[http]` of `cluster.toml`.

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use ipnet::IpNet;
use serde::Deserialize;

use super::{Node, units};

/// Loopback and private networks (RFC 1918, RFC 4193): the usual places of a load balancer.
const PRIVATE: [&str; 6] =
    ["127.0.0.0/8", "::1", "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "fc00::/7"];

/// Web pages, proxies and connections of the client listener.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Http {
    /// Origins whose web pages may call the HTTP API (CORS); `*` allows all.
    pub cors_origins: Vec<String>,
    /// Earlier values of `url` that the nodes still serve.
    pub former_urls: Vec<String>,
    /// Addresses and networks of proxies that may name the address of a client.
    pub trusted_proxies: Vec<String>,
    /// Start of the address of a group's link. The secret of the link follows.
    pub group_link_url: Option<String>,
    /// Whether the node serves the web chat at `/chat/` and the JavaScript library at `/client/`.
    pub chat: bool,
    /// Directory with the folders `chat` and `client`, instead of the files in the program.
    pub chat_files: Option<PathBuf>,
    /// Accounts that the sign-in page of the chat offers to each visitor, for demonstrations.
    pub demo_accounts: Vec<DemoAccount>,
    /// Whether the node fetches web pages for link previews.
    pub previews: bool,
    /// Time after which an HTTP connection without a request is closed.
    #[serde(rename = "idle_timeout_s", deserialize_with = "units::seconds")]
    pub idle_timeout: Duration,
}

/// Account of a demonstration.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DemoAccount {
    /// User name.
    pub user: String,
    /// Display name.
    pub name: String,
    /// Password. All visitors can read it.
    pub password: String,
}

impl Default for Http {
    fn default() -> Self {
        Self {
            cors_origins: Vec::new(),
            former_urls: Vec::new(),
            trusted_proxies: PRIVATE.map(str::to_owned).to_vec(),
            group_link_url: None,
            chat: false,
            chat_files: None,
            demo_accounts: Vec::new(),
            previews: false,
            idle_timeout: Duration::from_secs(620),
        }
    }
}

impl Http {
    /// Returns the origins whose web pages may call the HTTP API. The chat of one node may call the
    /// others.
    #[must_use]
    pub(crate) fn origins(&self, nodes: &[Node]) -> Vec<String> {
        let urls = nodes.iter().map(|node| &node.url).chain(&self.former_urls);
        let chats = urls.filter(|_| self.chat).map(|url| origin_of(url));
        self.cors_origins.iter().cloned().chain(chats).collect()
    }

    /// Returns the networks of `trusted_proxies`.
    #[must_use]
    pub(crate) fn proxy_networks(&self) -> Vec<IpNet> {
        self.trusted_proxies.iter().filter_map(|text| network(text)).collect()
    }
}

/// Returns scheme, host and port of a URL.
pub(crate) fn origin_of(url: &str) -> String {
    url.splitn(4, '/').take(3).collect::<Vec<_>>().join("/")
}

/// Parses an IP address, or a network such as `10.0.0.0/8`.
pub(super) fn network(text: &str) -> Option<IpNet> {
    let text = text.trim();
    let address = text.parse::<IpAddr>().map(|ip| IpNet::from(ip.to_canonical()));
    address.ok().or_else(|| text.parse().ok())
}
