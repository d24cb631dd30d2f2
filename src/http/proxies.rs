//! Client addresses behind proxies: the headers `X-Forwarded-For` and `Forwarded` (RFC 7239).
//!
//! Promises  only trusted proxies name client addresses. Each proxy appends the address of its peer,
//!           so the lists are read from the right, up to the first address that is no trusted proxy.
//!           Clients control only the entries further left. A forwarded request never counts as
//!           loopback, which has no limits.

use std::borrow::Cow;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

use axum::http::header::FORWARDED;
use axum::http::{HeaderMap, HeaderName};
use ipnet::IpNet;

/// Header that most proxies use. If a request has both headers, this one counts.
const X_FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");

/// Address that all clients share for which a proxy on this machine names no usable one.
const UNKNOWN_CLIENT: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 0);

/// Networks of the trusted proxies.
#[derive(Debug, Clone, Default)]
pub struct TrustedProxies(Arc<[IpNet]>);

impl TrustedProxies {
    /// Trusts all addresses of these networks.
    #[must_use]
    pub fn new(networks: Vec<IpNet>) -> Self {
        Self(networks.into())
    }

    /// Returns whether an address belongs to a trusted proxy.
    pub(super) fn trusts(&self, address: IpAddr) -> bool {
        // A listener on `::` reports IPv4 addresses as `::ffff:10.0.0.7`.
        let address = address.to_canonical();
        self.0.iter().any(|network| network.contains(&address))
    }

    /// Returns the address of the client that sent a request through `peer`.
    pub(super) fn client(&self, peer: SocketAddr, headers: &HeaderMap) -> SocketAddr {
        if !self.trusts(peer.ip()) {
            return peer;
        }
        if headers.contains_key(X_FORWARDED_FOR) {
            let lists = texts(headers, X_FORWARDED_FOR);
            self.nearest_stranger(peer, lists.iter().flat_map(|list| list.rsplit(',')).map(address))
        } else if headers.contains_key(FORWARDED) {
            let lists = texts(headers, FORWARDED);
            let elements = lists.iter().flat_map(|list| split_from_right(list, ','));
            self.nearest_stranger(peer, elements.map(forwarded_for))
        } else {
            peer
        }
    }

    /// Follows the hops from the nearest to the farthest, up to the first that is no trusted proxy.
    /// Stops at an entry without an address, such as `unknown`.
    fn nearest_stranger(
        &self,
        peer: SocketAddr,
        hops: impl Iterator<Item = Option<IpAddr>>,
    ) -> SocketAddr {
        let mut client = if is_exempt(peer.ip()) { UNKNOWN_CLIENT } else { peer };
        for hop in hops {
            let Some(hop) = hop else { break };
            if is_exempt(hop) {
                continue;
            }
            client = SocketAddr::new(hop, 0);
            if !self.trusts(hop) {
                break;
            }
        }
        client
    }
}

/// Returns whether limits take an address for loopback. They see only the /64 network of `::1`.
pub(crate) fn is_exempt(address: IpAddr) -> bool {
    match limited_address(SocketAddr::new(address, 0)) {
        IpAddr::V4(ip) => ip.is_loopback(),
        IpAddr::V6(network) => network.is_unspecified(),
    }
}

/// Returns the values of a header that may occur several times, the last one first. An invalid byte
/// spoils only its own entry, because the decoding keeps all separators.
fn texts(headers: &HeaderMap, name: HeaderName) -> Vec<Cow<'_, str>> {
    let values = headers.get_all(name).into_iter().rev();
    values.map(|value| String::from_utf8_lossy(value.as_bytes())).collect()
}

/// Parses an IP address with or without port, brackets and quotes: `"[2001:db8::1]:4711"`.
fn address(text: &str) -> Option<IpAddr> {
    let text = text.trim().trim_matches('"');
    let host = match text.strip_prefix('[') {
        Some(rest) => rest.split(']').next()?,
        None if text.matches(':').count() == 1 => text.split(':').next()?,
        None => text,
    };
    host.parse::<IpAddr>().ok().map(|ip| ip.to_canonical())
}

/// Returns the address in the parameter `for` of an element, such as `for=192.0.2.60;proto=http`.
fn forwarded_for(element: &str) -> Option<IpAddr> {
    split_from_right(element, ';').into_iter().find_map(|pair| {
        let (name, value) = pair.split_once('=')?;
        name.trim().eq_ignore_ascii_case("for").then(|| address(value))?
    })
}

/// Splits a list at the separators outside quoted strings, the last part first.
///
/// Reading from the right matters: the client's part of the list may have an opening quote without
/// its end, which must not hide the part that a proxy has appended.
fn split_from_right(list: &str, separator: char) -> Vec<&str> {
    let (mut parts, mut end, mut quoted) = (Vec::new(), list.len(), false);
    for (at, found) in list.char_indices().rev() {
        let escapes = list[..at].bytes().rev().take_while(|byte| *byte == b'\\').count();
        if found == '"' && escapes.is_multiple_of(2) {
            quoted = !quoted;
        } else if found == separator && !quoted {
            parts.push(&list[at + 1..end]);
            end = at;
        }
    }
    parts.push(&list[..end]);
    parts
}

/// Returns the address that limits apply to: an IPv4 address, or the first 64 bits of an IPv6
/// address. Households get a whole /64 network.
pub(crate) fn limited_address(peer: SocketAddr) -> IpAddr {
    match peer.ip().to_canonical() {
        IpAddr::V6(ip) => IpAddr::V6((u128::from(ip) & (u128::MAX << 64)).into()),
        v4 => v4,
    }
}

/// Returns the address that limits apply to, except for loopback: all clients of a proxy on this
/// machine can have that address.
pub(crate) fn remote_address(peer: SocketAddr) -> Option<IpAddr> {
    (!peer.ip().to_canonical().is_loopback()).then(|| limited_address(peer))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Http;

    fn client(peer: &str, headers: &[(&'static str, &str)]) -> String {
        let trusted = ["127.0.0.1", "10.9.0.2", "192.0.2.0/24", "2001:db8:1::/48"];
        let trusted = trusted.map(str::to_owned).to_vec();
        let settings = Http { trusted_proxies: trusted, ..Http::default() };
        let proxies = TrustedProxies::new(settings.proxy_networks());
        let mut map = HeaderMap::new();
        for (name, value) in headers {
            let latin_1: Vec<u8> = value.chars().map(|it| it.try_into().unwrap()).collect();
            map.append(*name, latin_1.try_into().unwrap());
        }
        let peer = SocketAddr::new(peer.parse().unwrap(), 4_711);
        proxies.client(peer, &map).ip().to_string()
    }

    #[test]
    fn only_a_trusted_proxy_names_the_client() {
        for header in [("x-forwarded-for", "203.0.113.9"), ("forwarded", "for=203.0.113.9")] {
            assert_eq!(client("10.9.0.2", &[header]), "203.0.113.9");
            assert_eq!(client("::ffff:10.9.0.2", &[header]), "203.0.113.9");
            assert_eq!(client("10.9.0.3", &[header]), "10.9.0.3");
        }
        assert_eq!(client("10.9.0.2", &[]), "10.9.0.2");
    }

    #[test]
    fn the_client_is_the_last_address_that_is_no_proxy() {
        let x = |list: &str| client("10.9.0.2", &[("x-forwarded-for", list)]);
        assert_eq!(x("1.1.1.1, 203.0.113.9, 192.0.2.7"), "203.0.113.9");
        assert_eq!(x("1.1.1.1,203.0.113.9:51234"), "203.0.113.9", "some proxies add the port");
        assert_eq!(x("1.1.1.1, [2001:db8:2::9]:443, 2001:db8:1::1"), "2001:db8:2::9");
        assert_eq!(x("192.0.2.8, 192.0.2.7"), "192.0.2.8", "a client inside a trusted network");
        assert_eq!(x("1.1.1.1, unknown, 192.0.2.7"), "192.0.2.7");
        assert_eq!(x("1.1.1.1, "), "10.9.0.2");
        assert_eq!(x("127.0.0.1"), "10.9.0.2", "nobody escapes the limits");
        assert_eq!(x("203.0.113.9, ::ffff:127.0.0.1"), "203.0.113.9");
        let lines = [("x-forwarded-for", "1.1.1.1"), ("x-forwarded-for", "203.0.113.9")];
        assert_eq!(client("10.9.0.2", &lines), "203.0.113.9", "a proxy may add a line of its own");
    }

    #[test]
    fn bytes_outside_ascii_hide_no_other_entry() {
        for byte in '\u{80}'..='\u{ff}' {
            let list = format!("caf{byte},203.0.113.9");
            assert_eq!(client("127.0.0.1", &[("x-forwarded-for", &list)]), "203.0.113.9");
            let list = format!("for={byte},for=203.0.113.9;host=\"{byte}\"");
            assert_eq!(client("127.0.0.1", &[("forwarded", &list)]), "203.0.113.9");
        }
    }

    #[test]
    fn a_forwarded_request_never_counts_as_loopback() {
        for entry in ["", "unknown", "é", "127.0.0.1", "::1", "::", "::2"] {
            assert_eq!(client("127.0.0.1", &[("x-forwarded-for", entry)]), "0.0.0.0", "{entry}");
            assert_eq!(client("127.0.0.1", &[("forwarded", &format!("for={entry}"))]), "0.0.0.0");
        }
        assert_eq!(client("127.0.0.1", &[]), "127.0.0.1");
    }

    #[test]
    fn the_header_of_rfc_7239_has_quotes_and_parameters() {
        let forwarded = |list: &str| client("10.9.0.2", &[("forwarded", list)]);
        assert_eq!(forwarded("for=1.1.1.1, For=\"[2001:db8:2::9]:4711\""), "2001:db8:2::9");
        assert_eq!(
            forwarded("by=192.0.2.1;for=203.0.113.9;proto=https, for=192.0.2.7"),
            "203.0.113.9"
        );
        assert_eq!(forwarded("for=1.1.1.1, for=_hidden"), "10.9.0.2");
        assert_eq!(forwarded("for=1.1.1.1, by=192.0.2.1"), "10.9.0.2");
    }

    #[test]
    fn a_client_cannot_hide_or_imitate_the_entry_of_a_proxy() {
        let forwarded = |list: &str| client("10.9.0.2", &[("forwarded", list)]);
        assert_eq!(forwarded("for=\"1.1.1.1, for=203.0.113.9"), "203.0.113.9");
        let host = "for=203.0.113.9;host=\"x, for=1.1.1.1;a\"";
        assert_eq!(forwarded(host), "203.0.113.9");
        assert_eq!(forwarded("for=203.0.113.9;host=\"x\\\", for=1.1.1.1\""), "203.0.113.9");
        let both = [("forwarded", "for=1.1.1.1"), ("x-forwarded-for", "203.0.113.9")];
        assert_eq!(client("10.9.0.2", &both), "203.0.113.9");
    }
}
