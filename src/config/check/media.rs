//! Media: validates the section `[media]` and the media addresses of the nodes.

use std::net::{IpAddr, SocketAddr};

use super::super::node::{host_of, host_of_url};
use super::super::problem::Findings;
use super::super::{Bucket, Config, MediaAddress, Node};
use super::{addresses, is_dialable, is_url, machine, same};

/// Largest object that buckets copy in one request, in bytes.
const BUCKET_FILE_MAX: u64 = 5 << 30;

/// Validates limits and addresses of the media service.
pub(super) fn check(findings: &mut Findings, config: &Config) {
    let media = &config.media;
    if media.size_max > media.user_bytes_per_day {
        let what = "has no effect above media.user_mib_per_day: such files are refused";
        findings.unwise("media.size_max_mib", what);
    }
    for (key, url) in [("media.cdn_url", &media.cdn_url), ("media.scan_url", &media.scan_url)] {
        if let Some(url) = url.as_ref().filter(|url| !is_url(url)) {
            let what = format!("must be http://host:port/path or https://host/path, not {url:?}");
            findings.wrong(key, what);
        }
    }
    if let Some(bucket) = &media.bucket {
        one_bucket(findings, bucket);
        if media.size_max > BUCKET_FILE_MAX {
            findings.wrong("media.size_max_mib", "must be at most 5120 with a bucket");
        }
    }
    for (i, node) in (1..).zip(&config.nodes) {
        let key = format!("node[{i}]");
        match &node.media {
            Some(media) => one_node(findings, &key, node, media),
            None => {
                let what = "files cannot be sent through this node: the default port of \
                            media_listen, 300 above that of listen, is taken or above 65535; set \
                            media_listen";
                findings.unwise(key, what);
            }
        }
    }
}

/// Validates address and keys of a bucket. Without keys, each node would ask its machine for some.
fn one_bucket(findings: &mut Findings, bucket: &Bucket) {
    let (scheme, rest) = bucket.url.split_once("://").unwrap_or_default();
    let name = rest.split('/').next().unwrap_or_default();
    if !matches!(scheme, "s3" | "gs" | "az") || name.is_empty() {
        let what = format!("must be s3://bucket/folder, gs://… or az://…, not {:?}", bucket.url);
        findings.wrong("media.bucket.url", what);
    }
    if bucket.secret.reveal().is_empty() {
        findings.wrong("media.bucket.secret", "must be the secret of an access key");
    }
    if bucket.key_id.is_empty() && scheme != "gs" {
        findings.wrong("media.bucket.key_id", "must name the access key or the storage account");
    }
    if let Some(endpoint) = bucket.endpoint.as_ref().filter(|endpoint| !is_url(endpoint)) {
        let what = format!("must be http://host:port or https://host, not {endpoint:?}");
        findings.wrong("media.bucket.endpoint", what);
    }
}

fn one_node(findings: &mut Findings, key: &str, node: &Node, media: &MediaAddress) {
    // The default repeats the host of another address, whose error is reported already.
    let is_derived = |host: &str, from: &str| host == from;
    let from_dial = host_of(&node.cluster_dial);
    if !is_dialable(&media.dial) && !is_derived(host_of(&media.dial), from_dial) {
        let what = format!(
            "must be the host:port at which the other nodes reach media_listen, not {:?}",
            media.dial
        );
        findings.wrong(format!("{key}.media_dial"), what);
    }
    let (host, from_url) = (host_of_url(&media.url), host_of_url(&node.url));
    if !is_url(&media.url) && !is_derived(host, from_url) {
        let what = format!(
            "must be the http://host:port or https://host at which clients reach media_listen, not \
             {:?}",
            media.url
        );
        findings.wrong(format!("{key}.media_url"), what);
    } else if is_here(host) && !is_here(from_url) {
        let what = format!(
            "clients on other machines cannot reach {}; set media_url to the value of url",
            media.url
        );
        findings.unwise(format!("{key}.media_url"), what);
    } else if node.url.starts_with("https://") && media.url.starts_with("http://") {
        let what = format!(
            "browsers refuse {} on pages that were loaded by https; set media_url to the value \
             of url",
            media.url
        );
        findings.unwise(format!("{key}.media_url"), what);
    }
    if is_here(host_of(&media.dial)) && !is_here(from_dial) {
        let what = format!(
            "the other nodes cannot reach {}; set media_listen to an address of their network",
            media.dial
        );
        findings.unwise(format!("{key}.media_dial"), what);
    }
}

/// Returns whether a host is this machine itself.
pub(in super::super) fn is_here(host: &str) -> bool {
    let ip = host.trim_matches(['[', ']']).parse::<IpAddr>();
    host == "localhost" || ip.is_ok_and(|ip| ip.is_loopback())
}

/// Removes the media addresses that are not in the file and collide with another address. Files of
/// earlier versions know nothing of this port, and stay valid.
pub(in super::super) fn drop_colliding_defaults(nodes: &mut [Node]) {
    for at in 0..nodes.len() {
        let default = nodes[at].media.as_ref().filter(|media| !media.is_explicit);
        let Some(listen) = default.map(|media| media.listen) else { continue };
        if collides(nodes, at, listen) {
            nodes[at].media = None;
        }
    }
}

fn collides(nodes: &[Node], at: usize, listen: SocketAddr) -> bool {
    let local = listen.ip().is_unspecified() || listen.ip().is_loopback();
    nodes.iter().enumerate().any(|(other, node)| {
        let apart = local && machine(node) != machine(&nodes[at]);
        let own = |name: &str| other == at && name == "media_listen";
        !apart && addresses(node).any(|(used, name)| !own(name) && same(used, listen))
    })
}
