//! ACME: validates the section `[acme]` and the names for the certificates.

use rustls::pki_types::DnsName;

use super::super::node::host_of_url;
use super::super::problem::Findings;
use super::super::{Acme, Config, origin_of};
use super::is_url;

/// Validates the authority, and that each node has a name which it can certify.
pub(super) fn check(findings: &mut Findings, config: &Config) {
    let Some(acme) = &config.acme else { return };
    if config.tls.is_some() {
        findings.wrong("acme", "cannot be combined with [tls]; remove one of the two sections");
    }
    if !is_url(&acme.directory) || !acme.directory.starts_with("https://") {
        let what = format!("must be https://host/path, not {:?}", acme.directory);
        findings.wrong("acme.directory", what);
    }
    if let Some(contact) = acme.contact.as_ref().filter(|contact| !is_mail_address(contact)) {
        let what =
            format!("must be one mail address, such as \"ann@example.org\", not {contact:?}");
        findings.wrong("acme.contact", what);
    }
    for (i, url) in (1..).zip(&config.http.former_urls).filter(|(_, url)| is_url(url)) {
        public_url(findings, acme, format!("http.former_urls[{i}]"), url);
    }
    for (i, node) in (1..).zip(&config.nodes) {
        if let Some(url) = node.node_url.as_ref().filter(|url| is_url(url)) {
            public_url(findings, acme, format!("node[{i}].node_url"), url);
        }
        public_url(findings, acme, format!("node[{i}].url"), &node.url);
        if let Some(media) = node.media.as_ref().filter(|media| media.url != node.url) {
            public_url(findings, acme, format!("node[{i}].media_url"), &media.url);
        }
    }
}

fn is_mail_address(text: &str) -> bool {
    let is_part = |part: &str| !part.is_empty() && !part.contains([' ', ',', '@', '<']);
    text.trim().split_once('@').is_some_and(|(user, domain)| is_part(user) && is_part(domain))
}

fn public_url(findings: &mut Findings, acme: &Acme, key: String, url: &str) {
    let (host, origin) = (host_of_url(url), origin_of(url));
    let has_port_443 = origin.ends_with(host) || origin.ends_with(":443");
    if !url.starts_with("https://") || DnsName::try_from(host).is_err() {
        let what = format!(
            "with [acme], must be https:// and a domain name, such as \
             \"https://chat.example.org\", not {url:?}"
        );
        findings.wrong(key, what);
    } else if !has_port_443 && acme.directory == Acme::LETS_ENCRYPT {
        let what = format!("the authority connects to {host}:443; forward that port to `listen`");
        findings.unwise(key, what);
    }
}
