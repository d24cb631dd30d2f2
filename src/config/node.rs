//! Node: the sections `[[node]]` of `cluster.toml`.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use actors::map::{Contact, MediaContact};
use serde::Deserialize;

/// Difference between the ports of `listen` and, by default, `media_listen`.
const MEDIA_PORT: u16 = 300;

/// One node.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(from = "NodeText", deny_unknown_fields)]
pub struct Node {
    /// Name, unique in the cluster.
    pub name: String,
    /// Group of nodes that can fail together, in lower case.
    pub zone: Option<String>,
    /// Address for clients (HTTP and WebSocket).
    pub listen: SocketAddr,
    /// Address for operators (metrics and cluster status).
    pub admin_listen: SocketAddr,
    /// Address for the other nodes.
    pub cluster_listen: SocketAddr,
    /// Whether the file sets `cluster_listen`, which only a single node may leave out.
    pub expects_peers: bool,
    /// `host:port` at which the other nodes reach this node.
    pub cluster_dial: String,
    /// URL at which clients reach this node, without a slash at the end.
    pub url: String,
    /// URL that leads to this node only, if several nodes share `url`. No slash at the end.
    pub node_url: Option<String>,
    /// Addresses of the media service. `None` if the default port cannot be used: the node then runs
    /// without media.
    pub media: Option<MediaAddress>,
    /// Address that redirects unencrypted requests to `url`.
    pub redirect_listen: Option<SocketAddr>,
    /// Address of STUN and the relay for calls, UDP and TCP; `None` without them.
    pub turn_listen: Option<SocketAddr>,
    /// Public address of the relay; `None` for that of the host in `url`.
    pub turn_address: Option<IpAddr>,
    /// Data directory. Absolute if the configuration was read from a file.
    pub data: PathBuf,
    /// Whether the admin API is encrypted.
    pub encrypts_admin: bool,
}

/// Addresses of the media service of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MediaAddress {
    /// Address for clients and for the other nodes.
    pub listen: SocketAddr,
    /// URL at which clients reach this address, without a slash at the end.
    pub url: String,
    /// `host:port` at which the other nodes reach this address.
    pub dial: String,
    /// Whether the file sets `media_listen`. If it does, the node does not run without media.
    pub is_explicit: bool,
    /// Whether the file sets `media_url`.
    has_explicit_url: bool,
    /// Whether the file sets `media_dial`.
    has_explicit_dial: bool,
}

/// A `[[node]]` section as written, before defaults are filled in.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NodeText {
    name: String,
    zone: Option<String>,
    listen: SocketAddr,
    admin_listen: Option<SocketAddr>,
    cluster_listen: Option<SocketAddr>,
    cluster_dial: Option<String>,
    url: Option<String>,
    node_url: Option<String>,
    media_listen: Option<SocketAddr>,
    media_url: Option<String>,
    media_dial: Option<String>,
    redirect_listen: Option<SocketAddr>,
    turn_listen: Option<SocketAddr>,
    turn_address: Option<IpAddr>,
    data: PathBuf,
}

impl From<NodeText> for Node {
    fn from(text: NodeText) -> Self {
        // A port above 65535 becomes 0, which `check` refuses.
        let admin = text.listen.port().checked_add(100).unwrap_or_default();
        let links = text.listen.port().checked_add(200).unwrap_or_default();
        let cluster_listen = text.cluster_listen.unwrap_or(([127, 0, 0, 1], links).into());
        let url = text.url.unwrap_or_else(|| format!("http://{}", text.listen));
        let dial = text.cluster_dial.unwrap_or_else(|| cluster_listen.to_string());
        let default = text.listen.port().checked_add(MEDIA_PORT);
        let default = default.map(|port| SocketAddr::new(text.listen.ip(), port));
        let media = text.media_listen.or(default).map(|listen| MediaAddress {
            listen,
            has_explicit_url: text.media_url.is_some(),
            has_explicit_dial: text.media_dial.is_some(),
            url: text.media_url.map_or_else(
                || format!("http://{}", reachable(listen, host_of_url(&url))),
                |url| url.trim_end_matches('/').to_owned(),
            ),
            dial: text.media_dial.unwrap_or_else(|| reachable(listen, host_of(&dial))),
            is_explicit: text.media_listen.is_some(),
        });
        Self {
            admin_listen: text.admin_listen.unwrap_or(SocketAddr::from(([127, 0, 0, 1], admin))),
            cluster_dial: dial,
            url: url.trim_end_matches('/').to_owned(),
            media,
            redirect_listen: text.redirect_listen,
            node_url: text.node_url.map(|url| url.trim_end_matches('/').to_ascii_lowercase()),
            name: text.name,
            zone: text.zone.map(|zone| zone.trim().to_ascii_lowercase()),
            listen: text.listen,
            cluster_listen,
            expects_peers: text.cluster_listen.is_some(),
            turn_listen: text.turn_listen,
            turn_address: text.turn_address,
            data: text.data,
            encrypts_admin: false,
        }
    }
}

/// Returns `host:port` of a listening address. `host` replaces 0.0.0.0 and [::].
fn reachable(listen: SocketAddr, host: &str) -> String {
    if listen.ip().is_unspecified() {
        format!("{host}:{}", listen.port())
    } else {
        listen.to_string()
    }
}

/// Returns the host of `host:port`. IPv6 addresses keep their brackets.
#[must_use]
pub fn host_of(authority: &str) -> &str {
    match authority.rsplit_once(':') {
        Some((host, port)) if !port.ends_with(']') => host,
        _ => authority,
    }
}

/// Returns the host of a URL.
#[must_use]
pub fn host_of_url(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    host_of(rest.split('/').next().unwrap_or_default())
}

/// Returns the port of an `https` URL.
#[must_use]
pub fn port_of_url(url: &str) -> u16 {
    let port = super::origin_of(url).rsplit(':').next().and_then(|port| port.parse().ok());
    port.unwrap_or(443)
}

/// Returns the hosts of the URLs with `https`. IPv6 addresses have no brackets.
pub(super) fn https_hosts<'a>(urls: impl Iterator<Item = &'a String>) -> Vec<String> {
    let hosts = urls.filter(|url| url.starts_with("https://")).map(|url| host_of_url(url));
    let mut hosts: Vec<String> = hosts.map(|host| host.trim_matches(['[', ']']).into()).collect();
    hosts.dedup();
    hosts
}

impl Node {
    /// Returns the base URL of the admin API.
    #[must_use]
    pub fn admin_url(&self) -> String {
        let scheme = if self.encrypts_admin { "https" } else { "http" };
        format!("{scheme}://{}", self.admin_listen)
    }

    /// Returns `url` with another label before its host.
    #[must_use]
    pub(crate) fn url_of_subdomain(&self, label: &str) -> String {
        self.url.replacen("://", &format!("://{label}."), 1)
    }

    /// Returns the host at which clients reach the relay. IPv6 addresses have brackets.
    #[must_use]
    pub(crate) fn turn_host(&self) -> String {
        match self.turn_address {
            Some(IpAddr::V4(ip)) => ip.to_string(),
            Some(IpAddr::V6(ip)) => format!("[{ip}]"),
            None => host_of_url(&self.url).to_owned(),
        }
    }

    /// Returns whether the relay listens on loopback, although clients get another address for it.
    pub(crate) fn hides_relay(&self) -> bool {
        self.turn_listen.is_some_and(|at| at.ip().is_loopback())
            && !super::check::is_here(&self.turn_host())
    }

    /// Returns the configured IP address of the machine: that of the relay, or else the dialled one.
    #[must_use]
    pub fn public_address(&self) -> Option<IpAddr> {
        self.turn_address.or(self.cluster_dial.parse().ok().map(|dial: SocketAddr| dial.ip()))
    }

    /// Returns the name and the addresses, for the cluster map.
    #[must_use]
    pub fn contact(&self) -> Contact {
        let media = |media: &MediaAddress| MediaContact {
            dial: media.dial.clone(),
            url: media.url.clone(),
        };
        Contact {
            name: self.name.clone(),
            dial: self.cluster_dial.clone(),
            url: self.url.clone(),
            admin_url: self.admin_url(),
            media: self.media.as_ref().map(media),
        }
    }

    /// Returns the hosts of `url` and `media_url` at which clients expect a certificate.
    #[must_use]
    pub(crate) fn https_hosts(&self) -> Vec<String> {
        https_hosts(std::iter::once(&self.url).chain(self.media.as_ref().map(|media| &media.url)))
    }

    /// Changes the default addresses for files: clients use `url`, and the media port is only in the
    /// network of the nodes.
    pub(super) fn use_one_public_port(&mut self) {
        let Some(media) = self.media.as_mut().filter(|media| !media.has_explicit_url) else {
            return;
        };
        media.url.clone_from(&self.url);
        if !media.is_explicit {
            media.listen.set_ip(self.cluster_listen.ip());
        }
        if !media.has_explicit_dial {
            media.dial = reachable(media.listen, host_of(&self.cluster_dial));
        }
    }

    /// Changes the default addresses for clients to `https`. On loopback, the admin API stays
    /// unencrypted: no certificate has such an address.
    pub(super) fn encrypt(&mut self) {
        let with_tls = |url: &mut String, address: String| {
            if *url == format!("http://{address}") {
                *url = format!("https://{address}");
            }
        };
        with_tls(&mut self.url, self.listen.to_string());
        let host = host_of_url(&self.url).to_owned();
        if let Some(media) = &mut self.media {
            with_tls(&mut media.url, reachable(media.listen, &host));
        }
        self.encrypts_admin = !self.admin_listen.ip().is_loopback();
    }
}
