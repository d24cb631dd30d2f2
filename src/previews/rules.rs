//! Preview rules: the links and addresses that a node may fetch.

use std::net::IpAddr;

use url::Url;

use crate::addresses::is_public;

/// Maximum length of a link in bytes.
const LINK_MAX: usize = 2_048;

/// Link with `https`, a host name and port 443.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Link(Url);

impl Link {
    /// Reads a link as browsers do. `base` is the page that names it. Its links with `http` are
    /// tried with `https`.
    pub(super) fn parse(text: &str, base: Option<&Self>) -> Option<Self> {
        let mut url = Url::options().base_url(base.map(|base| &base.0)).parse(text).ok()?;
        if base.is_some() && url.scheme() == "http" {
            url.set_scheme("https").ok()?;
        }
        let is_plain =
            url.port().is_none() && url.username().is_empty() && url.password().is_none();
        let has_name = url.domain()?.trim_matches('.').contains('.');
        (url.scheme() == "https" && is_plain && has_name && text.len() <= LINK_MAX)
            .then_some(Self(url))
    }

    pub(super) fn host(&self) -> &str {
        self.0.domain().unwrap_or_default().trim_end_matches('.')
    }

    /// Returns path and query.
    pub(super) fn target(&self) -> &str {
        &self.0[url::Position::BeforePath..url::Position::AfterQuery]
    }
}

/// Returns whether a node may connect to a host with these addresses. A server on this machine may
/// trust local callers, so its public address counts as private.
pub(super) fn permits(addresses: &[IpAddr], is_own: impl Fn(IpAddr) -> bool) -> bool {
    !addresses.is_empty() && addresses.iter().all(|ip| is_public(*ip) && !is_own(*ip))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_has_https_a_name_and_the_usual_port() {
        let link = Link::parse(" HTTPS://Bücher.example.:443/a b?c#secret", None).unwrap();
        assert_eq!((link.host(), link.target()), ("xn--bcher-kva.example", "/a%20b?c"));
        assert_eq!(Link::parse("http://a.example", None), None);
        let secure = Link::parse("https://a.example/b", None);
        assert_eq!(Link::parse("http://a.example:80/b", Some(&link)), secure);
        let refused = "http://a.example:81 ftp://a.example file:///a //a.example:8443 \
                       //me@a.example //:pw@a.example //localhost //localhost. //127.0.0.1 \
                       //127.1 //0x7f.1 //2130706433 //0177.0.0.1. //１２７.0.0.1 //[::1] \
                       //[::ffff:10.0.0.1]";
        for text in refused.split(' ').chain([&*"a".repeat(LINK_MAX + 1)]) {
            assert_eq!(Link::parse(text, Some(&link)), None, "{text}");
        }
    }

    #[test]
    fn all_addresses_of_a_host_must_be_public() {
        let public: IpAddr = "2a00::1".parse().unwrap();
        assert!(permits(&[public], |_| false));
        assert!(!permits(&[public], |_| true) && !permits(&[], |_| false));
        let private = "0.0.0.0 10.0.0.1 100.64.0.1 127.0.0.1 169.254.1.1 172.31.0.1 192.168.0.1 \
                       224.0.0.1 :: ::1 ::ffff:10.0.0.1 64:ff9b::a00:1 2002:a00:1:: fd00::1 fe80::1";
        for ip in private.split(' ') {
            assert!(!permits(&[public, ip.parse().unwrap()], |_| false), "{ip}");
        }
    }
}
