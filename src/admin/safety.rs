//! Safety: the machines whose loss the chat survives, and the settings that endanger the chat.

use std::net::IpAddr;
use std::path::Path;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::cluster_problems::{leaderless, needed};
use super::view::{ClusterView, MissingView, NodeState, NodeView, Part};
use crate::config::{Node, host_of_url};

/// DNS records of the name of the server, as the answering node finds them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct DomainView {
    /// The name.
    pub name: String,
    /// Whether the answering node has a `node_url`.
    pub has_node_names: bool,
    /// Addresses of the name. Empty if the lookup has failed.
    #[schema(value_type = Vec<String>)]
    pub addresses: Vec<IpAddr>,
    /// Addresses at which no server accepts connections.
    #[schema(value_type = Vec<String>)]
    pub silent: Vec<IpAddr>,
    /// Addresses at which a server outside this cluster answers.
    #[schema(value_type = Vec<String>)]
    pub strangers: Vec<IpAddr>,
    /// Addresses that may lead to this machine through a router, although it does not reach them.
    #[schema(value_type = Vec<String>)]
    pub unverified: Vec<IpAddr>,
    /// Whether the name servers of the zone have answered, and not the resolver of the machine.
    /// `None` before the first lookup.
    pub authoritative: Option<bool>,
}

/// Effect of the loss of one machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LossView {
    /// Name of the node.
    pub node: String,
    /// Reason why the chat does not survive the loss. Omitted if it does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub needed: Option<String>,
}

impl DomainView {
    fn leads_to(&self, node: &NodeView) -> bool {
        node.address.is_some_and(|address| self.addresses.contains(&address))
    }

    fn is_missing(&self) -> bool {
        self.addresses.is_empty() && self.authoritative == Some(true)
    }

    /// Returns whether the records name the machines, and no load balancer.
    fn is_direct(&self, view: &ClusterView) -> bool {
        self.is_missing() || view.nodes.iter().any(|node| self.leads_to(node))
    }
}

/// Returns the type of the DNS record for an address.
#[must_use]
pub const fn record_type(address: IpAddr) -> &'static str {
    if address.is_ipv4() { "A" } else { "AAAA" }
}

/// Returns the effect of the loss of each machine. During the first start, there is no chat to lose.
pub(super) fn losses(view: &ClusterView) -> Vec<LossView> {
    if super::first_start::missing(view).is_some() {
        return Vec::new();
    }
    let loss = |node: &NodeView| LossView { node: node.name.clone(), needed: reason(view, node) };
    view.nodes.iter().map(loss).collect()
}

fn reason(view: &ClusterView, node: &NodeView) -> Option<String> {
    if view.nodes.len() == 1 {
        return Some("it is the only machine".to_owned());
    }
    let is_missed = node.state != NodeState::Down || node.cut_off || leaderless(view) > 0;
    if let Some((reason, _)) = needed(view, &node.name).filter(|_| is_missed) {
        return Some(reason);
    }
    let others =
        || view.nodes.iter().filter(|it| it.name != node.name && it.state == NodeState::Up);
    let has_relay = |node: &NodeView| node.metric("rookery_relay_allocations").is_some();
    if !view.certificates.is_empty() && others().all(|other| other.url != node.url) {
        return Some(format!("no other running machine serves {}", node.url));
    }
    if let Some(domain) = &view.domain {
        if domain.is_direct(view) && !others().any(|other| domain.leads_to(other)) {
            return Some(format!(
                "no DNS record of {} leads to another running machine",
                domain.name
            ));
        }
        if domain.has_node_names && others().all(|other| other.node_url.is_none()) {
            return Some(
                "browsers cannot leave it, because no other machine has a name".to_owned(),
            );
        }
    }
    (has_relay(node) && !others().any(has_relay)).then(|| "only it relays calls".to_owned())
}

/// Returns the DNS records that are dead, missing, or lead to another server.
#[must_use]
pub fn warnings(view: &ClusterView) -> Vec<MissingView> {
    let Some(domain) = &view.domain else { return Vec::new() };
    let name = &domain.name;
    let mut all: Vec<MissingView> =
        domain.addresses.iter().filter_map(|it| wrong_record(view, domain, *it)).collect();
    let mut add = |nodes: &[&str], text, action| {
        all.push(MissingView::new(Part::Settings, nodes, text, action));
    };
    if domain.is_missing() && !domain.has_node_names {
        add(&[], format!("{name} has no DNS record"), lead_here(view, name));
    }
    let is_judged = |node: &&NodeView| {
        domain.has_node_names && node.state == NodeState::Up && host_of_url(&node.url) == name
    };
    for (node, address) in
        view.nodes.iter().filter(is_judged).filter_map(|it| Some((it, it.address?)))
    {
        let (own, record) = (&node.name, format!("{} {address}", record_type(address)));
        if domain.is_direct(view) && !domain.leads_to(node) {
            let text = format!("{name} has no DNS record for node {own}");
            add(&[own], text, format!("add the record `{name} {record}`"));
        }
        if node.node_url.is_none() {
            let text =
                format!("node {own} has no name of its own yet, so browsers cannot choose it");
            let action = format!("add the record `{own}.{name} {record}`, and wait some minutes");
            add(&[own], text, action);
        }
    }
    all
}

fn wrong_record(view: &ClusterView, domain: &DomainView, address: IpAddr) -> Option<MissingView> {
    let name = &domain.name;
    let node = view.nodes.iter().find(|node| node.address == Some(address));
    let is_down = node.is_some_and(|node| node.state == NodeState::Down && !node.cut_off);
    let (fault, action) = if domain.strangers.contains(&address) {
        let fault =
            "a server outside this cluster: its users and these do not get each other's messages";
        let action = "keep one server behind the domain, and remove the records of the other. A \
                      further machine must join with `rookery nodes invite`";
        (fault, action.to_owned())
    } else if is_down || domain.silent.contains(&address) {
        let action = match view.nodes.len() {
            1 => format!("{}, and remove this one", lead_here(view, name)),
            _ => "start that machine and open its port, or remove the record".to_owned(),
        };
        ("no running node: new visitors wait, and the certificate may not be renewed", action)
    } else {
        return None;
    };
    let text = format!("the DNS record of {name} with {address} leads to {fault}");
    let node = node.map(|node| node.name.as_str());
    Some(MissingView::new(Part::Settings, node.as_slice(), text, action))
}

/// Returns the action that leads a name to the machine of the answering node.
fn lead_here(view: &ClusterView, name: &str) -> String {
    let own = view.nodes.iter().find(|node| node.name == view.node).and_then(|node| node.address);
    match own.filter(|address| !address.is_loopback()) {
        Some(address) => format!("add the record `{name} {} {address}`", record_type(address)),
        None => "add a record with the present public address of this machine".to_owned(),
    }
}

/// Returns the warning about a machine that has lost its configured address.
pub(crate) fn outdated_address(node: &str, outdated: IpAddr, present: IpAddr) -> MissingView {
    let text = format!(
        "node {node} has another address than its configuration: {present} instead of {outdated}, \
         so calls and files fail there"
    );
    let action = format!("on its machine, run `sudo rookery setup --address {present}`");
    MissingView::new(Part::Settings, &[node], text, action)
}

/// Returns the warning about a silent proxy. The file `hairpin` says that it has answered before.
pub(crate) fn proxy_warning(url: &str, hairpin: &Path) -> MissingView {
    let text = format!("the node is no longer reached at {url}");
    let action = format!(
        "check the proxy and the DNS record with `rookery probe {url}` from another network. If only \
         your router has changed, delete {}, and restart the node",
        hairpin.display()
    );
    MissingView::new(Part::Settings, &[], text, action)
}

/// Returns a warning if clients cannot reach the relay of a node.
pub(crate) fn relay_warning(node: &Node) -> Option<MissingView> {
    let text = format!(
        "the relay of node {} listens on loopback, so calls between networks fail",
        node.name
    );
    let action = "set `turn_listen = \"[::]:3478\"`, open that port, and restart the node";
    node.hides_relay()
        .then(|| MissingView::new(Part::Settings, &[&node.name], text, action.to_owned()))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Returns three machines, of which those with these numbers have DNS records.
    fn cluster(records: &[u8]) -> ClusterView {
        let node = |(n, name): (u8, &str)| {
            json!({"name": name, "state": "up", "leads": 0, "sessions": 0, "admin_url": "",
                   "url": "https://chat.test", "address": format!("11.0.0.{n}"),
                   "node_url": records.contains(&n).then_some("https://own.chat.test")})
        };
        let nodes: Vec<_> = (1..).zip(["a", "b", "c"]).map(node).collect();
        let replicas = ["a", "b", "c"].map(|name| json!({"node": name}));
        let addresses: Vec<String> = records.iter().map(|n| format!("11.0.0.{n}")).collect();
        let domain = json!({"name": "chat.test", "has_node_names": true, "addresses": addresses, "silent": []});
        let shards = [json!({"shard": 0, "leader": "a", "term": 1, "replicas": replicas})];
        let view = json!({"cluster": "x", "nodes": nodes, "shards": shards, "domain": domain});
        serde_json::from_value(view).unwrap()
    }

    fn needed_nodes(view: &ClusterView) -> String {
        losses(view).into_iter().filter_map(|loss| loss.needed.and(Some(loss.node))).collect()
    }

    #[test]
    fn a_machine_is_needed_until_the_others_have_records() {
        let view = cluster(&[1]);
        assert_eq!(needed_nodes(&view), "a");
        let actions: String = warnings(&view).into_iter().map(|it| it.action).collect();
        assert!(
            actions.contains("`chat.test A 11.0.0.2`")
                && actions.contains("`c.chat.test A 11.0.0.3`")
        );
        let view = cluster(&[1, 2, 3]);
        assert_eq!((needed_nodes(&view), warnings(&view)), (String::new(), Vec::new()));
    }

    #[test]
    fn the_record_of_a_dead_or_removed_machine_is_reported() {
        let mut view = cluster(&[1, 2, 3, 9]);
        view.nodes[2].state = NodeState::Down;
        view.domain.as_mut().unwrap().silent = vec![[11, 0, 0, 9].into()];
        assert_eq!(needed_nodes(&view), "ab");
        let texts: Vec<String> = warnings(&view).into_iter().map(|it| it.text).collect();
        assert!(texts.len() == 2 && texts[0].contains("11.0.0.3") && texts[1].contains("11.0.0.9"));
    }
}
