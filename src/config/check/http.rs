//! Http: validates the section `[http]`.

use super::super::Http;
use super::super::http::network;
use super::super::problem::Findings;
use super::{is_authority, is_url};

/// Validates origins, proxies and the address of group links.
pub(super) fn check(findings: &mut Findings, http: &Http) {
    for (i, origin) in (1..).zip(&http.cors_origins) {
        if !is_origin(origin) {
            let what = format!(
                "must be \"*\", \"null\" or an origin without a path or a slash at the end, such as \
                 \"https://chat.example.org\" or \"capacitor://localhost\", not {origin:?}"
            );
            findings.wrong(format!("http.cors_origins[{i}]"), what);
        }
    }
    for (i, url) in (1..).zip(&http.former_urls).filter(|(_, url)| !is_url(url)) {
        let what = format!("must be a URL such as \"https://old.example.org\", not {url:?}");
        findings.wrong(format!("http.former_urls[{i}]"), what);
    }
    for (i, proxy) in (1..).zip(&http.trusted_proxies) {
        if network(proxy).is_none() {
            let what = format!(
                "must be an IP address or a network, such as \"10.0.0.7\" or \"10.0.0.0/8\", not \
                 {proxy:?}; host names are not supported"
            );
            findings.wrong(format!("http.trusted_proxies[{i}]"), what);
        }
    }
    if let Some(url) = &http.group_link_url
        && !is_start_of_link(url)
    {
        let what = format!(
            "must be a URL to which the secret of a link can be added, such as \
             \"https://chat.example.org/#join=\", not {url:?}"
        );
        findings.wrong("http.group_link_url", what);
    }
}

/// Checks the start of a URL. It may end within the query or the fragment.
fn is_start_of_link(url: &str) -> bool {
    let (page, rest) = url.split_at(url.find(['?', '#']).unwrap_or(url.len()));
    let ends_page = page.splitn(4, '/').count() == 4 || !rest.is_empty();
    is_url(page) && ends_page && rest.bytes().all(|b| b.is_ascii_graphic() && b != b'"')
}

/// Checks an origin as browsers and apps with a web view send it (RFC 6454). Apps have schemes of
/// their own; `null` stands for local files and sandboxed frames.
fn is_origin(origin: &str) -> bool {
    let is_scheme = |scheme: &str| {
        scheme.starts_with(|c: char| c.is_ascii_alphabetic())
            && scheme.bytes().all(|b| b.is_ascii_alphanumeric() || b"+-.".contains(&b))
    };
    let is_address = |(scheme, authority)| is_scheme(scheme) && is_authority(authority);
    matches!(origin, "*" | "null") || origin.split_once("://").is_some_and(is_address)
}
