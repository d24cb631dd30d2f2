//! ACME client (RFC 8555): gets and renews the certificates of a node.
//!
//! Owns      one certificate for each host in the node's URLs, and in `http.former_urls`.
//! Promises  of all nodes with the same name, one orders at a time, and each answers the challenge.
//!           A node serves its last certificates from its start, also without the other nodes.
//! Never     closes a connection for a new certificate.
//! Fails by  keeping the last certificate, and ordering again after a pause.
//!
//! # The life of a certificate
//!
//! Each name has its own certificate, so a dead node with its own name delays no other renewal.
//!
//! 1. The nodes share one `rules::Record` for each name, in a register of shard 0 (`store`).
//!    `renewal` reads it regularly, and `rules` decides whether an order is due.
//! 2. The node that first writes its claim into the record places the order (`authority`, through
//!    `transport`). It adds account and challenge to the record, and later the key. So any node can
//!    complete the order.
//! 3. The authority connects to any node with this name (TLS-ALPN-01, RFC 8737). That node reads
//!    the record, and answers with a certificate that contains the challenge (`challenge`).
//! 4. The ordering node writes the result into the record. Each node uses the certificate for new
//!    connections, and keeps a copy in its data directory (`cache`).

mod authority;
mod cache;
mod certificate;
mod challenge;
mod renewal;
mod rules;
mod store;
mod transport;

use std::fmt;
use std::io;
use std::sync::{Arc, OnceLock};

use actors::ids::Timestamp;
use actors::router::Router;
use async_trait::async_trait;
use futures_util::future::join_all;
use rustls::ServerConfig;

use crate::config;
use crate::http::{CertificateSource, Hello};
use authority::Authority;
use renewal::Renewal;
use store::Store;

pub use rules::Cause;

/// Certificates of one node.
pub(crate) struct Acme {
    authority: Authority,
    /// One renewal for each name. The name in `url` is the first.
    renewals: Vec<Renewal>,
    /// Shared records. Not set while the node starts.
    store: OnceLock<Store>,
}

/// State of the certificate for one name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Status {
    /// Domain name.
    pub name: String,
    /// Start of the certificate in use. `None` without one.
    pub start: Option<Timestamp>,
    /// End of the certificate in use. `None` without one.
    pub end: Option<Timestamp>,
    /// Time of the next order. `None` during an order, and if unknown.
    pub next_order: Option<Timestamp>,
    /// Reason why the last order has failed, or why a due one cannot begin.
    pub error: Option<String>,
    /// Kind of the error.
    pub cause: Cause,
}

/// The CA certificates for the connections to the authority cannot be read.
#[derive(Debug, thiserror::Error)]
#[error(
    "no CA certificates for `acme.directory`: {0}; correct `acme.root_certificate`, or remove it \
     and install the package ca-certificates"
)]
pub struct BadRoots(#[from] io::Error);

/// Returns the reason why a node on this machine cannot use the section `[acme]`.
#[must_use]
pub fn warning(config: &config::Config) -> Option<String> {
    Authority::new(config.acme.as_ref()?).err().map(|error| BadRoots(error).to_string())
}

/// Returns a warning if a node on this machine has served a domain that it does not serve any more.
#[must_use]
pub fn abandoned_name(config: &config::Config) -> Option<String> {
    config.acme.as_ref()?;
    let abandoned = |node: &config::Node| {
        let (served, cached) = (names(config, node), cache::names(&node.data));
        // Pages do not run under the name of a single node.
        let is_of_node = |name: &str| name.starts_with(&format!("{}.", node.name));
        cached.into_iter().find(|name| !served.contains(name) && !is_of_node(name))
    };
    let name = config.nodes.iter().find_map(abandoned)?;
    Some(format!(
        "the nodes have served {name}, and browsers there keep chats and keys: add it to \
         http.former_urls, or delete certificates/{name}.pem in the data directory"
    ))
}

fn canonical(host: &str) -> String {
    host.trim_end_matches('.').to_ascii_lowercase()
}

fn names(config: &config::Config, own: &config::Node) -> Vec<String> {
    let mut names: Vec<String> = config.https_hosts(own).iter().map(|it| canonical(it)).collect();
    names.dedup();
    names
}

impl Acme {
    /// Reads the last certificates from the data directory.
    pub(crate) fn open(
        settings: &config::Acme,
        config: &config::Config,
        own: &config::Node,
    ) -> Result<Self, BadRoots> {
        let names = names(config, own);
        Ok(Self {
            authority: Authority::new(settings)?,
            renewals: names.into_iter().map(|name| Renewal::open(name, &own.data)).collect(),
            store: OnceLock::new(),
        })
    }

    /// Gets and renews the certificates. Never returns.
    pub(crate) async fn run(&self, router: Router) {
        let store = self.store.get_or_init(|| Store::new(router, self.authority.directory()));
        join_all(self.renewals.iter().map(|renewal| renewal.run(store, &self.authority))).await;
    }

    /// Ends the pause after a failed order, unless the authority has asked for that pause.
    pub(crate) fn retry_now(&self) {
        self.renewals.iter().for_each(Renewal::retry_now);
    }

    /// Sets whether a name leads to this node. Otherwise the node orders nothing for it, because
    /// authorities limit failed validations. Returns whether clients can use the name.
    pub(crate) fn set_reachable(&self, name: &str, is_reachable: bool, now: Timestamp) -> bool {
        let renewal = self.renewals.iter().skip(1).find(|one| one.name() == canonical(name));
        let Some(renewal) = renewal else { return false };
        renewal.set_suspended(!is_reachable);
        is_reachable && renewal.status().end > Some(now)
    }

    /// Returns the state of the certificate for each name that leads to this node.
    #[must_use]
    pub(crate) fn status(&self) -> Vec<Status> {
        self.renewals.iter().filter(|one| !one.is_suspended()).map(Renewal::status).collect()
    }
}

#[async_trait]
impl CertificateSource for Acme {
    async fn select(&self, hello: Hello) -> Option<Arc<ServerConfig>> {
        let named = self.renewals.iter().find(|one| Some(one.name()) == hello.name.as_deref());
        if hello.protocols == [certificate::CHALLENGE_PROTOCOL] {
            return named?.challenge(self.store.get()?).await;
        }
        // Health checks connect to an IP address, and send no name.
        named.or(self.renewals.first())?.server()
    }
}

impl fmt::Debug for Acme {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Acme").field(&self.authority.directory()).finish()
    }
}
