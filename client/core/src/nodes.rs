//! Node list: addresses of the cluster, and the order in which the client tries them.
//!
//! Owns      the addresses of the application, and those that nodes have named.
//! Promises  to try all addresses of the application before those that nodes have named. A proxy
//!           may be the only way to the cluster.

use std::time::{Duration, Instant};

use tokio::sync::watch;

use super::{clock, http};

/// Maximum number of addresses that nodes can add.
const LEARNED_MAX: usize = 64;
/// Time for which HTTP requests avoid a node that was left for its silence.
const AVOIDED_FOR: Duration = Duration::from_secs(30);

/// Addresses that the client has left for their silence, with the time until which each is avoided.
#[derive(Debug, Clone, Default)]
pub(super) struct SilentNodes(watch::Sender<Vec<(String, Instant)>>);

impl SilentNodes {
    /// Waits until an address counts as silent.
    pub(super) async fn wait_for(&self, url: &str) {
        let (began, mut changes) = (clock::monotonic(), self.0.subscribe());
        let is_it = |(left, until): &(String, Instant)| left == url && *until > began;
        let _has_a_sender = changes.wait_for(|all| all.iter().any(is_it)).await.is_ok();
    }
}

/// Addresses of nodes.
#[derive(Debug)]
pub(super) struct Nodes {
    urls: Vec<String>,
    /// Number of addresses from the application. They come first.
    configured: usize,
    current: usize,
    /// Address that a node has recommended for the next attempt.
    preferred: Option<usize>,
    /// Whether the present address is that of one node, and not that of a proxy or of several.
    is_direct: bool,
    pub(super) silent: SilentNodes,
}

impl Nodes {
    pub(super) fn new(urls: Vec<String>) -> Self {
        let (configured, silent) = (urls.len(), SilentNodes::default());
        Self { configured, urls, current: 0, preferred: None, is_direct: false, silent }
    }

    /// Returns the address for the present connection or attempt. Empty if there is none.
    pub(super) fn current(&self) -> &str {
        self.urls.get(self.current).map_or("", String::as_str)
    }

    /// Returns all addresses, the present one first.
    pub(super) fn all(&self) -> Vec<String> {
        let (before, from) = self.urls.split_at(self.current.min(self.urls.len()));
        [from, before].concat()
    }

    /// Returns the addresses for a standby connection. A proxy is first, because it can lead to
    /// another node.
    pub(super) fn for_standby(&self) -> Vec<String> {
        self.all().split_off(usize::from(self.is_direct))
    }

    /// Selects the address of a new connection. `silent` are those that it has replaced.
    pub(super) fn reached(&mut self, url: &str, silent: &[String]) {
        self.current = self.urls.iter().position(|known| known == url).unwrap_or_default();
        let now = clock::monotonic();
        self.silent.0.send_modify(|all| {
            all.retain(|(left, until)| left != url && *until > now);
            // A proxy that leads to another node now loses only its running requests.
            let until = |left: &String| if left == url { now } else { now + AVOIDED_FOR };
            all.extend(silent.iter().map(|left| (left.clone(), until(left))));
        });
    }

    /// Adds the addresses in a `hello`.
    pub(super) fn greeted(&mut self, urls: &[String]) {
        self.is_direct = urls.iter().filter(|url| *url == self.current()).count() == 1;
        urls.iter().for_each(|url| self.learn(url));
    }

    /// Replaces the addresses that nodes have named. The present one stays.
    pub(super) fn replace(&mut self, urls: &[String]) {
        let current = self.current().to_owned();
        let preferred = self.preferred.map(|at| self.urls[at].clone());
        self.urls.truncate(self.configured);
        urls.iter().chain([&current]).for_each(|url| self.learn(url));
        let position = |url: &String| self.urls.iter().position(|known| known == url);
        self.preferred = preferred.as_ref().and_then(position);
        self.current = position(&current).unwrap_or_default();
    }

    /// Selects the address after a lost connection.
    pub(super) fn lost(&mut self) {
        let among = if self.current < self.configured { self.configured } else { self.urls.len() };
        self.select(among);
    }

    /// Selects the address after a failed attempt.
    pub(super) fn failed(&mut self) {
        self.select(self.urls.len());
    }

    fn select(&mut self, among: usize) {
        let next = (self.current + 1) % among.max(1);
        self.current = self.preferred.take().unwrap_or(next);
    }

    /// Recommends an address for the next attempt.
    pub(super) fn prefer(&mut self, url: &str) {
        self.learn(url);
        self.preferred = self.urls.iter().position(|known| known == url);
    }

    /// Adds an address that a node has named.
    fn learn(&mut self, url: &str) {
        let room = self.urls.len() < self.configured + LEARNED_MAX;
        // This client does not support all addresses, for example not `https://`.
        if room && http::host_of(url).is_some() && !self.urls.iter().any(|known| known == url) {
            self.urls.push(url.to_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(urls: &[&str]) -> Nodes {
        Nodes::new(urls.iter().map(|url| (*url).to_owned()).collect())
    }

    #[test]
    fn named_addresses_are_tried_after_those_of_the_application() {
        let mut nodes = nodes(&["http://proxy:1"]);
        for url in ["http://proxy:1", "http://a:1", "ftp://b:1", "nonsense", "http://c:1"] {
            nodes.learn(url);
        }
        nodes.lost();
        let mut tried = vec![nodes.current().to_owned()];
        for _ in 0..3 {
            nodes.failed();
            tried.push(nodes.current().to_owned());
        }
        assert_eq!(tried, ["http://proxy:1", "http://a:1", "http://c:1", "http://proxy:1"]);
    }

    #[test]
    fn a_standby_goes_to_another_node_or_through_the_proxy() {
        let named = ["http://a:1", "http://b:1"].map(str::to_owned);
        let (mut direct, mut proxied) = (nodes(&["http://a:1"]), nodes(&["http://proxy:1"]));
        direct.greeted(&named);
        proxied.greeted(&named);
        assert_eq!(direct.for_standby(), ["http://b:1"]);
        assert_eq!(proxied.for_standby(), ["http://proxy:1", "http://a:1", "http://b:1"]);
        let mut shared = nodes(&["http://all:1"]);
        shared.greeted(&["http://all:1"; 3].map(str::to_owned));
        assert_eq!(shared.for_standby(), ["http://all:1"]);
    }

    #[test]
    fn removed_nodes_are_forgotten_unless_the_application_has_named_them() {
        let mut nodes = nodes(&["http://a:1"]);
        nodes.greeted(&["http://b:1", "http://c:1"].map(str::to_owned));
        nodes.reached("http://c:1", &[]);
        nodes.replace(&["http://c:1", "http://d:1"].map(str::to_owned));
        assert_eq!(nodes.all(), ["http://c:1", "http://d:1", "http://a:1"]);
    }

    #[test]
    fn a_recommended_address_is_next_once() {
        let mut nodes = nodes(&["http://a:1", "http://b:1", "http://c:1"]);
        nodes.prefer("http://c:1");
        assert_eq!(nodes.current(), "http://a:1");
        nodes.lost();
        assert_eq!(nodes.current(), "http://c:1");
        nodes.lost();
        assert_eq!(nodes.current(), "http://a:1");
        nodes.prefer("http://new:1");
        nodes.lost();
        assert_eq!(nodes.current(), "http://new:1");
        nodes.failed();
        assert_eq!(nodes.current(), "http://a:1");
        assert_eq!(Nodes::new(Vec::new()).current(), "");
    }
}
