//! Node list: addresses of the cluster, and the order in which the client tries them.
//!
//! Owns      the addresses of the application, and those that nodes have named.
//! Promises  to try all addresses of the application before those that nodes have named. A proxy
//!           may be the only way to the cluster.

use super::http;

/// Maximum number of addresses that nodes can add.
const LEARNED_MAX: usize = 64;

/// Addresses of nodes.
#[derive(Debug)]
pub(super) struct Nodes {
    urls: Vec<String>,
    /// Number of addresses from the application. They come first.
    configured: usize,
    current: usize,
    /// Address that a node has recommended for the next attempt.
    preferred: Option<usize>,
}

impl Nodes {
    pub(super) fn new(urls: Vec<String>) -> Self {
        Self { configured: urls.len(), urls, current: 0, preferred: None }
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
    pub(super) fn learn(&mut self, url: &str) {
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
