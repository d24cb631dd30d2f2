//! Push: validates the section `[push]`.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use super::super::problem::Findings;
use super::super::{Config, Push};
use super::{is_host, is_url};

const AFTER_KEY: &str = "push.push_after";

/// Validates addresses, secret and times of the push services.
pub(super) fn check(findings: &mut Findings, config: &Config) {
    let push = &config.push;
    service(findings, push);
    browsers(findings, push);
    if config.notifies_browsers() && push.push_after.is_some() {
        let what = "also delays the notifications of browsers; remove it to notify them at once";
        findings.unwise(AFTER_KEY, what);
    }
    let (least, hour) = (Duration::from_millis(100), Duration::from_secs(3_600));
    for (key, span, most) in
        [(AFTER_KEY, push.after(), hour), ("push.timeout", push.timeout, Duration::from_secs(60))]
    {
        if !(least..=most).contains(&span) {
            findings.wrong(key, format!("must be {least:?} to {most:?}, not {span:?}"));
        }
    }
}

/// Validates address and secret of the operator's push service.
fn service(findings: &mut Findings, push: &Push) {
    let (url, secret) = match (&push.url, &push.secret) {
        (None, None) => return,
        (Some(url), Some(secret)) => (url, secret.reveal()),
        (Some(_), None) => {
            let what = "is required with push.url; generate one with `openssl rand -hex 32`";
            return findings.wrong("push.secret", what);
        }
        (None, Some(_)) => return findings.wrong("push.url", "is required with push.secret"),
    };
    let rest = url.strip_prefix("http://");
    if rest.is_none() || !is_url(url) {
        let what = format!(
            "must be http://host:port/path, not {url:?}; for https, put a proxy in between"
        );
        findings.wrong("push.url", what);
    } else if !rest.is_some_and(is_here) {
        let what =
            "sends user names over the network without encryption; put an https proxy in between";
        findings.unwise("push.url", what);
    }
    if !(16..=1_024).contains(&secret.len()) {
        let what = format!("must be 16 to 1024 bytes, not {}", secret.len());
        findings.wrong("push.secret", what);
    }
}

/// Validates the push services of browsers. Users choose among these hosts, so all must be public.
fn browsers(findings: &mut Findings, push: &Push) {
    let is_public = |entry: &str| {
        let host = entry.strip_prefix("*.").unwrap_or(entry);
        is_host(host) && host.contains('.') && host.parse::<IpAddr>().is_err()
    };
    let is_test = |entry: &str| {
        let authority = entry.strip_prefix("http://");
        authority.is_some_and(|authority| !authority.contains('/') && is_here(authority))
    };
    for entry in push.web_hosts.iter().filter(|entry| !is_public(entry) && !is_test(entry)) {
        let what = format!(
            "must be host names such as \"push.example.org\" or \"*.example.org\", not {entry:?}"
        );
        findings.wrong("push.web_hosts", what);
    }
    let is_contact = |text: &String| {
        text.strip_prefix("mailto:").is_some_and(|mail| mail.contains('@'))
            || text.starts_with("https://") && is_url(text)
    };
    if let Some(contact) = push.web_contact.as_ref().filter(|contact| !is_contact(contact)) {
        let what = format!("must be mailto:name@host or https://host, not {contact:?}");
        findings.wrong("push.web_contact", what);
    }
}

/// Whether the address after `http://` is on this machine.
fn is_here(rest: &str) -> bool {
    let authority = rest.split('/').next().unwrap_or_default();
    let ip = |text: &str| text.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
    match authority.parse::<SocketAddr>() {
        Ok(address) => address.ip().is_loopback(),
        Err(_) => {
            let host = authority.split(':').next().unwrap_or_default();
            host == "localhost" || ip(host)
        }
    }
}
