//! Domain: looks up the name that the nodes share, and the name of this node.
//!
//! A node orders the certificate for its own name only after DNS leads there, and gives the name to
//! clients only with that certificate. So the operator can add the records at any time.

use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use actors::clock;
use actors::map::Member;
use futures_util::future::join_all;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::{sleep, timeout};

use super::{View, lock};
use crate::addresses::is_of_this_machine;
use crate::admin::{DomainView, StatusSource};
use crate::config::{host_of_url, port_of_url};

/// Time between two lookups while a record is dead or missing.
const SOON: Duration = Duration::from_secs(5);
/// Time between two lookups otherwise.
const EVERY: Duration = Duration::from_secs(60);
/// Time in which a running machine accepts a connection.
const CONNECT_WITHIN: Duration = Duration::from_secs(3);

/// Results of the last lookups.
#[derive(Debug, Default)]
pub(super) struct Lookups {
    pub(super) domain: Option<DomainView>,
    /// `node_url` of this node, if clients can use it.
    pub(super) node_url: Option<String>,
}

impl View {
    /// Prepares the lookups. No order for the own name may precede the first one.
    pub(super) fn begin_lookups(&self) {
        let Some(url) = &self.node.node_url else { return };
        self.use_node_url(url, self.config.acme.is_none());
        lock(&self.lookups).domain = self.config.acme.as_ref().map(|_| self.unknown_domain());
    }

    /// Repeats the lookups. Ends at once without `[acme]`.
    pub(in crate::node) async fn watch_domain(self: Arc<Self>) {
        let mut due = clock::monotonic();
        while self.config.acme.is_some() {
            let map = self.router.nodes();
            let is_shared =
                map.others(self.me).any(|(_, other)| other.contact.url == self.node.url);
            if (is_shared || self.node.node_url.is_some())
                && (due <= clock::monotonic()
                    || !crate::admin::warnings(&self.cluster()).is_empty())
            {
                self.look_up().await;
                due = clock::monotonic() + EVERY;
            }
            sleep(clock::until_multiple(SOON)).await;
        }
    }

    fn unknown_domain(&self) -> DomainView {
        let name = host_of_url(&self.node.url).to_owned();
        DomainView { name, has_node_names: self.node.node_url.is_some(), ..DomainView::default() }
    }

    async fn look_up(&self) {
        let dialled = self.node.cluster_dial.parse().ok().map(|dial: SocketAddr| dial.ip());
        let is_own = |ip: IpAddr| {
            [self.node.turn_address, dialled].contains(&Some(ip)) || is_of_this_machine(ip)
        };
        let addresses = addresses_of(&self.node.url).await;
        if let Some(url) = &self.node.node_url {
            let own = addresses_of(url).await;
            // Without any answer, the resolver may have failed.
            if !own.is_empty() || !addresses.is_empty() {
                self.use_node_url(url, own.into_iter().any(is_own));
            }
        }
        // Not every router lets a machine reach its own public address.
        let others = addresses.iter().copied().filter(|ip| !is_own(*ip));
        let port = port_of_url(&self.node.url);
        let tests =
            others.map(|ip| async move { is_silent((ip, port).into()).await.then_some(ip) });
        let silent = join_all(tests).await.into_iter().flatten().collect();
        lock(&self.lookups).domain =
            Some(DomainView { addresses, silent, ..self.unknown_domain() });
    }

    fn use_node_url(&self, url: &str, leads_here: bool) {
        let is_usable =
            self.certificates.set_reachable(host_of_url(url), leads_here, self.router.agreed());
        let url = is_usable.then(|| url.to_owned());
        if std::mem::replace(&mut lock(&self.lookups).node_url, url.clone()) != url {
            self.router.report_node_url(&url);
        }
    }
}

/// Returns the IP address at which the other nodes reach a node, unless they dial a name.
pub(super) fn address_of(node: &Member) -> Option<IpAddr> {
    node.contact.dial.parse().ok().map(|dial: SocketAddr| dial.ip())
}

async fn addresses_of(url: &str) -> Vec<IpAddr> {
    let found = lookup_host((host_of_url(url), 0)).await.into_iter().flatten();
    let mut addresses: Vec<IpAddr> = found.map(|address| address.ip()).collect();
    addresses.sort_unstable();
    addresses.dedup();
    addresses
}

async fn is_silent(address: SocketAddr) -> bool {
    match timeout(CONNECT_WITHIN, TcpStream::connect(address)).await {
        Ok(Ok(_)) => false,
        // Other errors are those of this machine, such as one without IPv6.
        Ok(Err(error)) => {
            matches!(error.kind(), ErrorKind::ConnectionRefused | ErrorKind::HostUnreachable)
        }
        Err(_) => true,
    }
}
