//! Check: validates the values of a configuration and reports conflicts between them.

mod acme;
mod admin;
mod auth;
mod http;
mod media;
mod push;
mod turn;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv6Addr, SocketAddr};

use super::problem::{Finding, Findings, Page};
use super::ranges::RANGES;
use super::{Config, Durability, Node, node_names, origin_of};

pub(super) use media::{drop_colliding_defaults, is_here};

/// Maximum number of nodes. Some checks compare each node with all others.
const NODES_MAX: usize = 100;

/// Returns the only finding about a configuration that is too large for the other checks.
pub(super) fn size(config: &Config) -> Option<Finding> {
    let what = format!("must be at most {NODES_MAX} nodes, not {}", config.nodes.len());
    (config.nodes.len() > NODES_MAX).then(|| Finding { key: "node".to_owned(), what })
}

/// Validates a configuration that was read from `page`.
pub(super) fn check(config: &Config, page: &Page<'_>) -> Findings {
    let mut findings = Findings::default();
    ranges(&mut findings, page);
    cluster(&mut findings, config, page);
    nodes(&mut findings, config);
    limits(&mut findings, config);
    storage(&mut findings, config);
    timing(&mut findings, config);
    log(&mut findings, config);
    acme::check(&mut findings, config);
    admin::check(&mut findings, config);
    auth::check(&mut findings, &config.auth);
    auth::passkeys(&mut findings, &config.auth, &config.nodes);
    http::check(&mut findings, &config.http);
    push::check(&mut findings, config);
    media::check(&mut findings, config);
    turn::check(&mut findings, config);
    findings
}

impl Findings {
    pub(super) fn wrong(&mut self, key: impl Into<String>, what: impl Into<String>) {
        self.wrong.push(Finding { key: key.into(), what: what.into() });
    }

    pub(super) fn unwise(&mut self, key: impl Into<String>, what: impl Into<String>) {
        self.unwise.push(Finding { key: key.into(), what: what.into() });
    }
}

/// Reports the numbers that are outside their range.
fn ranges(findings: &mut Findings, page: &Page<'_>) {
    for (key, range) in RANGES {
        if let Some(value) = page.number(key).filter(|value| !range.contains(value)) {
            let (low, high) = (range.start(), range.end());
            let mut what = format!("must be a whole number from {low} to {high}, not {value}");
            if *key == "cluster.level_max" && value < *low {
                what += "; remove the setting, restart each node with the previous version, and run \
                         `rookery upgrade --finish`";
            }
            findings.wrong(*key, what);
        }
    }
}

fn cluster(findings: &mut Findings, config: &Config, page: &Page<'_>) {
    let cluster = &config.cluster;
    if !is_name(&cluster.name) {
        findings.wrong("cluster.name", not_a_name(&cluster.name));
    }
    let (nodes, replicas) = (config.nodes.len(), cluster.replicas);
    if replicas > 0 && replicas.is_multiple_of(2) {
        let what = format!(
            "{replicas} replicas survive no more failures than {}; use an odd number",
            replicas - 1
        );
        findings.unwise("cluster.replicas", what);
    }
    let is_set = page.number("cluster.replicas").is_some();
    if is_set && nodes > 0 && config.replicas() < usize::from(replicas) {
        let only = if nodes == 1 { "1 node".to_owned() } else { format!("{nodes} nodes") };
        let what =
            format!("each shard is stored on {only} instead of {replicas}: there are no more");
        findings.unwise("cluster.replicas", what);
    }
    for peer in cluster.peers.iter().filter(|peer| !is_dialable(peer)) {
        findings.wrong("cluster.peers", format!("must be a list of host:port, not {peer:?}"));
    }
    let cookie = cluster.cookie.reveal();
    if cookie.is_empty() {
        if nodes > 1 || config.nodes.iter().any(|node| node.expects_peers) {
            let what = "is required, except for a single node without cluster_listen; generate one \
                        with `openssl rand -hex 32`";
            findings.wrong("cluster.cookie", what);
        }
    } else if !(16..=256).contains(&cookie.len()) {
        let what = format!("must be 16 to 256 bytes, not {}", cookie.len());
        findings.wrong("cluster.cookie", what);
    }
}

/// Checks the name of a cluster or node. Names are used in file names and tokens.
pub(crate) fn is_name(name: &str) -> bool {
    let ok = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-';
    name.len() <= 32
        && name.bytes().next().is_some_and(|b| b.is_ascii_lowercase())
        && name.bytes().all(ok)
}

/// Returns the reason why a text is no name.
pub(crate) fn not_a_name(given: &str) -> String {
    format!("must be 1 to 32 characters of a-z 0-9 -, beginning with a letter, not {given:?}")
}

fn nodes(findings: &mut Findings, config: &Config) {
    if config.nodes.is_empty() {
        findings.wrong("node", "at least one [[node]] is required");
    }
    for (i, node) in (1..).zip(&config.nodes) {
        one_node(findings, &format!("node[{i}]"), node);
        if config.nodes.len() > 1 && !node.expects_peers {
            let what = "is required with several nodes; set the IP address and port for the others";
            findings.wrong(format!("node[{i}].cluster_listen"), what);
        }
    }
    clashes(findings, &config.nodes);
    zones(findings, &config.nodes);
    if config.nodes.len() == 2 {
        let what = "with 2 nodes, messages are refused while one node is down; use 1 or 3 nodes";
        findings.unwise("node", what);
    }
}

fn zones(findings: &mut Findings, nodes: &[Node]) {
    let names: BTreeSet<&String> = nodes.iter().filter_map(|node| node.zone.as_ref()).collect();
    for (i, node) in (1..).zip(nodes) {
        let key = format!("node[{i}].zone");
        match &node.zone {
            Some(zone) if zone.len() > 63 || !is_host(zone) => {
                let what = format!("must be 1 to 63 characters of a-z 0-9 - . _, not {zone:?}");
                findings.wrong(key, what);
            }
            None if !names.is_empty() => {
                findings.unwise(key, "is missing; zones take effect only if every node has one");
            }
            _ => {}
        }
    }
    if names.len() == 2 && nodes.len() > 2 {
        findings.unwise("node", "with 2 zones, the loss of one can stop the chat; use 3 zones");
    }
    for name in names.iter().filter(|_| names.len() > 2) {
        if 2 * nodes.iter().filter(|node| node.zone.as_ref() == Some(*name)).count() >= nodes.len()
        {
            let what = format!(
                "zone {name} has half of the nodes or more, so its loss stops the chat; use zones \
                 of equal size"
            );
            findings.unwise("node", what);
        }
    }
}

fn one_node(findings: &mut Findings, key: &str, node: &Node) {
    if !is_name(&node.name) {
        findings.wrong(format!("{key}.name"), not_a_name(&node.name));
    }
    for (address, name) in addresses(node) {
        if address.port() == 0 {
            let what = format!("must have a port from 1 to 65535, not {address}");
            findings.wrong(format!("{key}.{name}"), what);
        }
    }
    // Defaults repeat the address from which they are derived. A missing port is reported only for
    // that address.
    let is_derived = |from: SocketAddr, text: &str| from.port() == 0 && text == from.to_string();
    if !is_dialable(&node.cluster_dial) && !is_derived(node.cluster_listen, &node.cluster_dial) {
        let what = format!(
            "must be the host:port at which the other nodes reach this node, not {:?}; required if \
             cluster_listen is 0.0.0.0",
            node.cluster_dial
        );
        findings.wrong(format!("{key}.cluster_dial"), what);
    }
    if !is_url(&node.url) && !is_derived(node.listen, node.url.trim_start_matches("http://")) {
        let what = format!(
            "must be the http://host:port or https://host at which clients reach this node, not \
             {:?}; required if listen is 0.0.0.0",
            node.url
        );
        findings.wrong(format!("{key}.url"), what);
    }
    if let Some(url) = node.node_url.as_ref().filter(|url| !is_url(url) || **url == node.url) {
        let what = format!(
            "must be a URL that leads to this node only, such as \"https://a.chat.example.org\", \
             not {url:?}"
        );
        findings.wrong(format!("{key}.node_url"), what);
    }
    for (name, url) in [("url", Some(&node.url)), ("node_url", node.node_url.as_ref())] {
        if let Some(url) = url.filter(|url| is_url(url) && origin_of(url) != **url) {
            let what = format!(
                "has a path, but the web chat and its links work only at the root of a host; use {:?}, \
                 or another host name",
                origin_of(url)
            );
            findings.unwise(format!("{key}.{name}"), what);
        }
    }
    if node.data.as_os_str().is_empty() {
        findings.wrong(format!("{key}.data"), "must be a directory, not \"\"");
    }
}

fn addresses(node: &Node) -> impl Iterator<Item = (SocketAddr, &'static str)> {
    let media = node.media.as_ref().map(|media| (media.listen, "media_listen"));
    let always = [
        (node.listen, "listen"),
        (node.admin_listen, "admin_listen"),
        (node.cluster_listen, "cluster_listen"),
    ];
    let redirect = node.redirect_listen.map(|it| (it, "redirect_listen"));
    let turn = node.turn_listen.map(|it| (it, "turn_listen"));
    always.into_iter().chain(media).chain(redirect).chain(turn)
}

/// Checks that an address is a `host:port` to connect to: not 0.0.0.0 and not port 0.
fn is_dialable(address: &str) -> bool {
    let Some((host, port)) = address.rsplit_once(':') else {
        return false;
    };
    let named = match address.parse::<SocketAddr>() {
        Ok(address) => !address.ip().is_unspecified(),
        Err(_) => is_host(host),
    };
    named && port.parse::<u16>().is_ok_and(|port| port > 0)
}

fn is_host(host: &str) -> bool {
    !host.is_empty() && host.bytes().all(|b| b.is_ascii_alphanumeric() || b"-._".contains(&b))
}

fn is_url(url: &str) -> bool {
    let rest = url.strip_prefix("http://").or_else(|| url.strip_prefix("https://"));
    let Some(rest) = rest else { return false };
    let authority = rest.split('/').next().unwrap_or_default();
    let plain = rest.bytes().all(|b| b.is_ascii_graphic() && !b"?#@\"".contains(&b));
    plain && is_authority(authority)
}

/// Checks the `host` or `host:port` of a URL. IPv6 addresses have brackets.
fn is_authority(authority: &str) -> bool {
    let ip = authority.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    let is_ip = ip.is_some_and(|ip| ip.parse::<Ipv6Addr>().is_ok());
    let nowhere = authority.starts_with("0.0.0.0") || authority.starts_with("[::]");
    (is_ip || is_host(authority) || is_dialable(authority)) && !nowhere
}

/// Reports names, addresses and data directories that two nodes share.
fn clashes(findings: &mut Findings, nodes: &[Node]) {
    let names: Vec<_> = nodes.iter().map(|node| Some(&*node.name)).collect();
    let called = |i: usize| node_names::node(&names, i - 1);
    let mut bearers = BTreeMap::new();
    for (i, node) in (1..).zip(nodes) {
        if let Some(first) = bearers.insert(&*node.name, i) {
            let what = format!("{:?} is already the name of {}", node.name, called(first));
            findings.wrong(format!("node[{i}].name"), what);
        }
    }
    let all: Vec<(usize, &Node)> = (1..).zip(nodes).collect();
    for (at, (i, node)) in all.iter().enumerate() {
        let mut own: Vec<(&str, SocketAddr)> = Vec::new();
        for (address, name) in addresses(node) {
            let within = own.iter().find(|(_, other)| same(*other, address));
            let before = within.map(|(name, _)| (*i, *name));
            if let Some((first, other)) = before.or_else(|| taken(&all[..at], node, address)) {
                let what = format!("{address} is already {other} of {}", called(first));
                findings.wrong(format!("node[{i}].{name}"), what);
            }
            own.push((name, address));
        }
        let twin =
            all[..at].iter().find(|(_, o)| o.data == node.data && machine(o) == machine(node));
        if let Some((first, _)) = twin {
            let what = format!(
                "{} is already the data directory of {}",
                node.data.display(),
                called(*first)
            );
            findings.wrong(format!("node[{i}].data"), what);
        }
    }
}

/// Finds an earlier node that uses the address. Returns its number, from 1, and the key of the
/// address.
fn taken(
    earlier: &[(usize, &Node)],
    node: &Node,
    address: SocketAddr,
) -> Option<(usize, &'static str)> {
    earlier.iter().find_map(|(i, other)| {
        // 0.0.0.0 and 127.0.0.1 are different addresses on each machine.
        let local = address.ip().is_unspecified() || address.ip().is_loopback();
        let apart = machine(other) != machine(node) && local;
        let hit = addresses(other).find(|(used, _)| !apart && same(*used, address));
        hit.map(|(_, name)| (*i, name))
    })
}

/// Returns the host of `cluster_dial`. Nodes with the same host run on the same machine.
fn machine(node: &Node) -> &str {
    node.cluster_dial.rsplit_once(':').map_or(node.cluster_dial.as_str(), |(host, _)| host)
}

fn same(a: SocketAddr, b: SocketAddr) -> bool {
    let anywhere = a.ip().is_unspecified() || b.ip().is_unspecified();
    a.port() == b.port() && a.port() != 0 && (a.ip() == b.ip() || anywhere)
}

fn limits(findings: &mut Findings, config: &Config) {
    let limits = &config.limits;
    if limits.frame_bytes_max < limits.body_bytes_max.saturating_add(2_048) {
        let (least, given) = (limits.body_bytes_max.saturating_add(2_048), limits.frame_bytes_max);
        let what = format!("must be at least limits.body_bytes_max + 2048 = {least}, not {given}");
        findings.wrong("limits.frame_bytes_max", what);
    }
    if limits.http_messages_per_second > limits.http_requests_per_second {
        let what = "has no effect above limits.http_requests_per_second";
        findings.unwise("limits.http_messages_per_second", what);
    }
}

fn storage(findings: &mut Findings, config: &Config) {
    let storage = &config.storage;
    if storage.durability == Durability::Memory {
        let what = "a power cut can lose confirmed messages; use \"disk\" except for experiments";
        findings.unwise("storage.durability", what);
    }
    if storage.unsafe_disk {
        let what = "a power cut can lose messages; use false if the nodes start with it";
        findings.unwise("storage.unsafe_disk", what);
    }
}

fn log(findings: &mut Findings, config: &Config) {
    let filter = &config.process.log;
    if !is_log_filter(filter) {
        let what = format!(
            "must be a level (error, warn, info, debug, trace) or a list such as \
             \"info,actors::shard=debug\", not {filter:?}"
        );
        findings.wrong("process.log", what);
    }
}

/// Returns whether a text is a log filter. The logging library would take a misspelled level for the
/// name of a module, and log nothing.
#[must_use]
pub fn is_log_filter(filter: &str) -> bool {
    const LEVELS: [&str; 6] = ["off", "error", "warn", "info", "debug", "trace"];
    let is_module = |name: &str| {
        !name.is_empty() && name.bytes().all(|b| b.is_ascii_alphanumeric() || b"_:".contains(&b))
    };
    let is_valid = |directive: &str| match directive.split_once('=') {
        Some((module, level)) => is_module(module) && LEVELS.contains(&level),
        None => LEVELS.contains(&directive),
    };
    filter.split(',').all(is_valid)
}

fn timing(findings: &mut Findings, config: &Config) {
    let raft = &config.raft;
    if raft.election_ticks < raft.heartbeat_ticks.saturating_mul(2) {
        let (least, given) = (raft.heartbeat_ticks.saturating_mul(2), raft.election_ticks);
        let what = format!(
            "must be at least 2 × raft.heartbeat_ticks = {least}, not {given}; otherwise working leaders are replaced"
        );
        findings.wrong("raft.election_ticks", what);
    }
    if config.link.suspect < config.link.probe * 2 {
        let (least, given) = ((config.link.probe * 2).as_millis(), config.link.suspect.as_millis());
        let what = format!(
            "must be at least 2 × link.probe_ms = {least}, not {given}; otherwise working links are closed"
        );
        findings.wrong("link.suspect_ms", what);
    }
}
