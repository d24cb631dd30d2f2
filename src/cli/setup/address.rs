//! Address: `rookery setup --address`, which gives the node of this machine another public address.
//!
//! The node tells its address to the others, so their files stay as they are.

use std::fs;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use rookery::admin::NodeState;
use rookery::config::{Config, Node};
use rookery::relay::is_of_this_machine;
use toml_edit::{DocumentMut, value};

use super::{Options, configuration};
use crate::cli::admin::{AdminClient, AdminOptions, readiness};
use crate::cli::installation::domain::Domain;
use crate::cli::installation::{config_file, paths, service};
use crate::cli::{Failure, Outcome, cannot};

/// Settings with an address at which a node listens.
const LISTENERS: [&str; 5] =
    ["listen", "cluster_listen", "media_listen", "turn_listen", "redirect_listen"];

/// Returns whether a repeated setup of the domain in a file has another address than that file.
pub(super) fn is_changed(options: &Options, file: &Path) -> bool {
    let new = options.address.filter(|_| options.join.is_none() && options.restore.is_none());
    let (Some(new), Ok(config), Ok(text)) = (new, Config::load(file), fs::read_to_string(file))
    else {
        return false;
    };
    matches!(&config.nodes[..], [node] if node.url == options.domain.url()
        && changed(&text, node, new).is_some_and(|changed| changed != text))
}

/// Writes the address into each setting of the node, and restarts it.
pub(super) async fn change(options: &Options, file: &Path, new: IpAddr) -> Outcome {
    let config = config_file::load(file)?;
    let [node] = &config.nodes[..] else {
        return Err(Failure::configuration(format!(
            "{} has several [[node]] sections\n  to do: see \"Rename or move a node\" in docs/operate/nodes.md",
            file.display()
        )));
    };
    refuse_slip(options, file, node, new).await?;
    if options.dry_run {
        options.tell(format!("would write {new} into {}, and restart the node", file.display()));
        return Ok(());
    }
    let text = fs::read_to_string(file).map_err(cannot("read", file))?;
    let text =
        changed(&text, node, new).ok_or_else(|| Failure::new("the configuration has changed"))?;
    config_file::replace(file, &text)?;
    options.tell(format!("ok  {} has the address {new}", file.display()));
    if paths::root_of(file).is_some() {
        service::restart(&node.name)?;
        readiness::wait_for("/healthz", file, &config_file::load(file)?.nodes[0]).await?;
        options.tell(format!("ok  restarted node {}", node.name));
    } else {
        options.tell("to do: restart the node");
    }
    // Behind a proxy, the records can lead to another machine.
    if let Ok(domain) = node.url.parse::<Domain>()
        && !config.is_behind_proxy()
    {
        options.tell("at your DNS provider, replace the records that have the old address:");
        let count = if node.node_url.is_some() { 2 } else { 1 };
        domain.records(&node.name, new).into_iter().take(count).for_each(|line| options.tell(line));
    }
    Ok(())
}

/// Refuses an address that cannot be meant.
async fn refuse_slip(options: &Options, file: &Path, node: &Node, new: IpAddr) -> Outcome {
    let old = node.public_address().filter(|old| !old.is_loopback());
    let why = if let Some(other) = other_node_at(file, new).await {
        format!("node {other} has {new}\n  to do: give the address of this machine")
    } else if old.is_some() && new.is_loopback() {
        format!(
            "no other machine can reach {new}\n  to do: give the public address of this machine"
        )
    } else if let Some(old) = old.filter(|old| is_of_this_machine(*old))
        && !is_of_this_machine(new)
        && !options.behind_nat
    {
        format!(
            "this machine has {old}, and not {new}\n  to do: correct the address. If a router or a \
             cloud forwards it to this machine, add --behind-nat"
        )
    } else {
        return Ok(());
    };
    Err(Failure::configuration(why))
}

/// Returns the name of another running node with this address, if the node of a file answers.
async fn other_node_at(file: &Path, address: IpAddr) -> Option<String> {
    let view =
        AdminClient::connect(&AdminOptions::of_file(file)).await.ok()?.cluster().await.ok()?;
    let mut others =
        view.nodes.into_iter().filter(|it| it.name != view.node && it.state != NodeState::Down);
    others.find(|it| it.address == Some(address) && !address.is_loopback()).map(|it| it.name)
}

/// Returns the text of a file with the new address. A second address that the machine still has, such
/// as one in a private network, stays.
pub(super) fn changed(text: &str, node: &Node, new: IpAddr) -> Option<String> {
    let mut document: DocumentMut = text.parse().ok()?;
    let section = &mut document["node"][0];
    if node.turn_listen.is_some() && node.turn_address != Some(new) {
        section["turn_address"] = value(new.to_string());
    }
    for key in ["cluster_dial", "media_dial"].into_iter().chain(LISTENERS) {
        let old = section.get(key).and_then(|item| item.as_str()?.parse::<SocketAddr>().ok());
        let is_outdated = |old: &SocketAddr| {
            let is_public = !LISTENERS.contains(&key) && Some(old.ip()) == node.public_address();
            old.ip() != new && (is_public || !is_of_this_machine(old.ip()))
        };
        if let Some(old) = old.filter(is_outdated) {
            // Behind a router, a node cannot listen at its public address.
            let is_foreign = LISTENERS.contains(&key) && !is_of_this_machine(new);
            let ip = if is_foreign { configuration::all_addresses() } else { new };
            section[key] = value(SocketAddr::new(ip, old.port()).to_string());
        }
    }
    Some(document.to_string())
}

/// Reads the value of `--address`.
pub(super) fn parse(text: &str) -> Result<IpAddr, &'static str> {
    let ip = text.trim().trim_matches(['[', ']']).parse::<IpAddr>().ok();
    ip.filter(|ip| !ip.is_unspecified() && !ip.is_multicast())
        .ok_or("must be the public IP address of this machine, such as 203.0.113.7")
}
