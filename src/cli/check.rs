//! `rookery check`: validates a configuration file, and the level of the nodes that run with it here.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use actors::level::{FLOOR, Version};
use rookery::admin::AdminTokens;
use rookery::auth::Tokens;
use rookery::config::Config;
use rookery::http::tls;
use rookery::pages;
use serde_json::json;
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::admin::cluster_view::{self, ViewError};
use super::admin::http::RequestError;
use super::installation::{config_file, open_issuer};
use super::output::plural;
use super::{Failure, Outcome, say};

/// First release that knows the floor.
const FIRST_WITH_FLOOR: [u8; 3] = [0, 7, 0];
/// Time in which a running node answers.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);

/// Prints warnings and a summary of the configuration, or fails with its errors.
pub(crate) async fn run(path: &Path, json: bool) -> Outcome {
    let config = config_file::load(path)?;
    open_issuer::refuse(&config, path)?;
    // Reads the key file of the issuer, as the start of a node does.
    if let Err(refused) = Tokens::of(&config) {
        return Err(Failure::configuration(format!("{}: {refused}", path.display())));
    }
    check_running_nodes(&config).await?;
    let mut warnings: Vec<String> = config.warnings.iter().map(ToString::to_string).collect();
    warnings.extend(pages::warning(config.http.chat_files.as_deref()));
    warnings.extend(tls::warning(&config));
    warnings.extend(rookery::acme::warning(&config));
    warnings.extend(rookery::acme::abandoned_name(&config));
    for warning in &warnings {
        eprintln!("warning: {warning}");
    }
    let names: Vec<&str> = config.nodes.iter().map(|node| node.name.as_str()).collect();
    if json {
        say(json!({"cluster": config.cluster.name, "nodes": names, "warnings": warnings}));
        return Ok(());
    }
    say(format_args!(
        "{}: valid configuration of cluster `{}` with {}: {}",
        path.display(),
        config.cluster.name,
        plural(names.len(), "node"),
        names.join(", "),
    ));
    Ok(())
}

/// Refuses a running node that this program cannot replace while the others go on. Asks only the
/// nodes whose data is on this machine.
async fn check_running_nodes(config: &Config) -> Outcome {
    let tokens = AdminTokens::of(config);
    for node in config.nodes.iter().filter(|node| node.data.join("node.id").exists()) {
        let asked =
            cluster_view::ask(&node.admin_url(), Some(tokens.newest()), ANSWER_WITHIN).await;
        let view = match asked {
            Ok((_, view)) => view,
            Err(ViewError::Request(silence @ RequestError::TimedOut(_)))
                if accepts_connections(node.admin_listen).await =>
            {
                return Err(Failure::new(format!(
                    "cannot check the version and level of node {}: {} accepts connections, but \
                     gives {silence}\n  to do: the node is overloaded or frozen; repeat the command \
                     when it answers, or stop the node first",
                    node.name, node.admin_listen
                )));
            }
            // The node is stopped, or its settings have been edited since its start.
            Err(_) => continue,
        };
        let own = view.nodes.iter().find(|other| other.name == node.name);
        let Some(version) = own.and_then(|own| own.version.as_deref()) else { continue };
        if let Some(way) = way_to_floor(version, view.level.map(|level| level.current)) {
            return Err(Failure::configuration(format!(
                "node {} runs version {version} below level {FLOOR}, which this version needs\n  to do: {way}",
                node.name
            )));
        }
    }
    Ok(())
}

/// Returns whether a process listens at an address. One that leads nowhere times out, too.
async fn accepts_connections(address: SocketAddr) -> bool {
    matches!(timeout(ANSWER_WITHIN, TcpStream::connect(address)).await, Ok(Ok(_)))
}

/// Returns the steps for a node with this version and level, unless it needs none.
fn way_to_floor(version: &str, level: Option<u8>) -> Option<&'static str> {
    let mut numbers = version.split(['.', '-']).map(|part| part.parse().unwrap_or(0));
    let version = [(); 3].map(|()| numbers.next().unwrap_or(0));
    if version < FIRST_WITH_FLOOR {
        return Some(
            "make a backup, stop all nodes, and start them with this version; see \"By hand\" in \
             docs/operate/upgrade.md",
        );
    }
    // A node of this version is below the floor only while it starts.
    let is_held = version < Version::CURRENT.0 && level.is_some_and(|level| level < FLOOR);
    is_held.then_some("run `rookery upgrade --finish`")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_below_the_floor_gets_the_way_that_its_version_allows() {
        let below = Some(FLOOR - 1);
        assert_eq!(way_to_floor("0.7.0", Some(FLOOR)), None);
        assert_eq!(way_to_floor(env!("CARGO_PKG_VERSION"), below), None);
        assert_eq!(way_to_floor("0.7.0", below), Some("run `rookery upgrade --finish`"));
        for (version, level) in [("0.6.0", below), ("0.1.0", None)] {
            assert!(way_to_floor(version, level).unwrap().contains("stop all nodes"));
        }
    }
}
