//! Node invitation: `rookery nodes invite`, which prints the command for a new machine.
//!
//! The node of `rookery setup` listens for no other. The first invitation changes this.

use std::net::IpAddr;
use std::path::Path;

use clap::Args;
use hyper::Method;
use rookery::admin::join::{NodeInvitation, NodeInvitationRequest, Port};
use rookery::config::{Config, Node};
use rookery::dns;
use rookery::relay::is_of_this_machine;
use serde_json::json;
use toml_edit::{Array, value};

use crate::cli::admin::{AdminClient, AdminOptions, earlier_version, parse, readiness};
use crate::cli::installation::config_file::{self, item};
use crate::cli::installation::domain::Domain;
use crate::cli::installation::peers::{link_port, peer_settings};
use crate::cli::installation::{paths, service};
use crate::cli::{Failure, Outcome, say};

/// Names that the next machines get.
const NEXT_NAMES: [&str; 2] = ["b", "c"];

/// Arguments of `rookery nodes invite`.
#[derive(Args)]
pub(crate) struct Options {
    /// Name of a lost node that the new machine replaces.
    node: Option<String>,
    /// Fixed public address of this machine [default: that of the domain].
    #[arg(long, value_name = "IP")]
    address: Option<IpAddr>,
}

/// Prepares the node if necessary, and prints the command.
pub(crate) async fn run(options: Options, admin: &AdminOptions, json: bool) -> Outcome {
    let mut client = AdminClient::connect(admin).await?;
    let view = client.cluster().await?;
    view.backup.as_ref().ok_or_else(earlier_version)?;
    let url = view.nodes.iter().find(|node| node.name == view.node).map_or("", |node| &node.url);
    let domain: Domain = url.parse().ok().filter(|_| !view.certificates.is_empty()).ok_or_else(|| {
        Failure::configuration(
            "invitations need a server that gets its own certificates\n  to do: behind a proxy, see \"Add \
             machines\" in docs/operate/proxy.md. For other clusters, see \"Add a node\" in docs/operate/nodes.md",
        )
    })?;
    if let Some(file) =
        admin.config().filter(|_| !view.domain.as_ref().is_some_and(|it| it.has_node_names))
    {
        client = prepare(&options, &file, &view.node, &domain).await?;
    }
    let request = json!(NodeInvitationRequest { replaces: options.node });
    let answer = client.call(Method::POST, "/admin/nodes/invitations", Some(request)).await;
    let NodeInvitation { token, expires_at } =
        parse(answer.map_err(|it| Failure::new(it.message))?)?;
    let command = format!("rookery setup {domain} --join {token}");
    if json {
        say(json!({"command": command, "token": token, "expires_at": expires_at}));
    } else {
        eprintln!(
            "run this as root on the new machine, within an hour. It gives that machine all secrets:"
        );
        say(command);
    }
    Ok(())
}

/// Makes the node on this machine listen for others.
async fn prepare(
    options: &Options,
    file: &Path,
    name: &str,
    domain: &Domain,
) -> Result<AdminClient, Failure> {
    let config = config_file::load(file)?;
    let (id, node) =
        config.node(name).map_err(|error| Failure::configuration(error.to_string()))?;
    if node.node_url.is_none() {
        let address = match options.address.or(node.turn_address) {
            Some(address) => address,
            None => own_address(domain).await?,
        };
        edit(file, &config, (id.0 - 1) as usize, domain, address)?;
    }
    let config = config_file::load(file)?;
    let node = &config.nodes[(id.0 - 1) as usize];
    let ports: Vec<String> = Port::all_of(node).iter().map(|port| format!("\n  {port}")).collect();
    eprintln!(
        "{} lets node {name} listen for other machines. They must reach:{}",
        file.display(),
        ports.concat()
    );
    if config.file.as_deref().and_then(paths::root_of).is_none() {
        return Err(config_file::restart_needed());
    }
    eprintln!("restarting node {name}; the chat pauses for a moment");
    service::restart(name)?;
    readiness::wait_for("/readyz", file, node).await
}

/// Returns the address of the domain that leads to this machine.
async fn own_address(domain: &Domain) -> Result<IpAddr, Failure> {
    let mut found = dns::look_up(&domain.name).await.addresses;
    found.retain(|ip| !ip.is_loopback());
    // Behind a router, the machine does not have its public address.
    let only = (found.len() == 1).then(|| found[0]);
    found.into_iter().find(|ip| is_of_this_machine(*ip)).or(only).ok_or_else(|| {
        Failure::configuration(format!(
            "{} does not tell the public address of this machine\n  to do: add --address IP",
            domain.name
        ))
    })
}

/// Adds the missing settings to the section of a node. Comments, owner and permissions stay.
fn edit(file: &Path, config: &Config, index: usize, domain: &Domain, address: IpAddr) -> Outcome {
    let Node { name, listen, expects_peers, turn_listen, .. } = &config.nodes[index];
    let mut document = config_file::document(file)?;
    // Without the setting, a single node derives its cookie.
    item(&mut document, "cluster.cookie").or_insert(value(config.cluster.cookie.reveal()));
    if config.nodes.len() == 1 {
        // Without its data, the node must look for the next machines instead of creating a cluster.
        let next = NEXT_NAMES.iter().filter(|next| *next != name);
        let peers = next.map(|next| format!("{next}.{}:{}", domain.name, link_port(*listen)));
        item(&mut document, "cluster.peers").or_insert(value(peers.collect::<Array>()));
    }
    for (key, text) in peer_settings(name, domain, *listen, address) {
        let is_needed = match key {
            "node_url" => true,
            "turn_address" => turn_listen.is_some(),
            _ => !expects_peers,
        };
        if is_needed {
            document["node"][index][key] = value(text);
        }
    }
    config_file::replace(file, &document.to_string())
}
