//! Settings: writes the options of a repeated setup into the existing configuration.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::Path;

use rookery::config::{Config, Node};
use rookery::relay::is_of_this_machine;
use toml_edit::{DocumentMut, value};

use super::configuration::{ACME_ROOT, ADMIN_LISTEN, MEDIA_PORT, all_addresses, read_certificate};
use super::{Options, directories};
use crate::cli::admin::readiness;
use crate::cli::installation::config_file::{self, item};
use crate::cli::installation::data_mark::{self, has_data};
use crate::cli::installation::domain::HTTPS;
use crate::cli::installation::paths::{self, quoted};
use crate::cli::installation::service;
use crate::cli::{Failure, Outcome};

/// Changes the file as the options ask, and restarts its node. Returns whether something differed.
pub(super) async fn apply(options: &Options, file: &Path) -> Result<bool, Failure> {
    let Some(config) = own_config(options, file)? else { return Ok(false) };
    let node = &config.nodes[0];
    let mut new = config_file::document(file)?;
    let unchanged = new.to_string();
    set_ports(options, &config, &mut new)?;
    set_data(options, file, node, &mut new)?;
    let certificate = set_authority(options, &config, &mut new)?;
    let new = new.to_string();
    if new == unchanged && certificate.is_none() {
        // An earlier run can have failed after it has changed the file.
        if options.is_change() && options.data.is_some() && !options.dry_run {
            options.tell(format!("ok  {} names that directory already", file.display()));
            if !readiness::passes(node, "/healthz").await {
                restart(options, file, false).await?;
            }
        }
        return Ok(false);
    }
    let changed = Config::parse("the changed configuration", &new)
        .map_err(|error| Failure::configuration(error.to_string()))?;
    require_free_ports(node, &changed.nodes[0])?;
    if options.dry_run {
        options.tell(format!("would change {}, and restart the node", file.display()));
        return Ok(true);
    }
    let was_running = readiness::passes(node, "/healthz").await;
    if let Some(certificate) = certificate {
        paths::write(&file.with_file_name(ACME_ROOT.1), &certificate, 0o644)?;
    }
    config_file::replace(file, &new)?;
    options.tell(format!("ok  changed {}", file.display()));
    restart(options, file, was_running).await.map(|()| true)
}

/// Returns the existing configuration that the options concern.
fn own_config(options: &Options, file: &Path) -> Result<Option<Config>, Failure> {
    let names_setting = options.listen.is_some()
        || options.turn_port.is_some()
        || options.data.is_some()
        || options.contact.is_some()
        || options.acme_directory.is_some();
    if options.is_change() && names_setting {
        let config = config_file::load(file)?;
        if config.nodes.len() > 1 {
            return Err(Failure::configuration(format!(
                "{} has several [[node]] sections\n  to do: edit the file, and restart the node",
                file.display()
            )));
        }
        return Ok(Some(config));
    }
    let is_own = |config: &Config| {
        matches!(&config.nodes[..], [node] if node.url == options.domain.url())
            && (config.is_behind_proxy() || !options.behind_proxy)
    };
    // A join and a restore have their own checks, before which nothing may change.
    let is_repeated = options.join.is_none() && options.restore.is_none();
    Ok(Config::load(file).ok().filter(|config| is_repeated && is_own(config)))
}

pub(super) fn set_ports(options: &Options, config: &Config, file: &mut DocumentMut) -> Outcome {
    let (node, section) = (&config.nodes[0], &mut file["node"][0]);
    let turn = node.turn_listen;
    if let Some(port) = options.turn_port.filter(|port| Some(*port) != turn.map(|at| at.port())) {
        let ip = turn.map_or_else(all_addresses, |at| at.ip());
        section["turn_listen"] = value(SocketAddr::new(ip, port).to_string());
    }
    let Some(listen) = options.listen.filter(|listen| *listen != node.listen) else {
        return Ok(());
    };
    if node.expects_peers {
        return Err(Failure::configuration(
            "other machines know the address of this node\n  to do: see \"Rename or move a node\" in \
             docs/operate/nodes.md",
        ));
    }
    section["listen"] = value(listen.to_string());
    if listen.port() == HTTPS {
        section["admin_listen"].or_insert(value(ADMIN_LISTEN));
    }
    if config.is_behind_proxy() && !listen.ip().is_loopback() {
        let media =
            SocketAddr::from((Ipv4Addr::LOCALHOST, listen.port().saturating_add(MEDIA_PORT)));
        section["media_listen"].or_insert(value(media.to_string()));
    }
    Ok(())
}

/// Names the new data directory. The operator moves the data, so only one copy of it ever exists.
fn set_data(options: &Options, path: &Path, node: &Node, file: &mut DocumentMut) -> Outcome {
    let Some(given) = &options.data else { return Ok(()) };
    let dir = directories::for_data(given, paths::root_of(path))?;
    let data = dir.join(&node.name);
    if fs::canonicalize(&node.data).as_ref().unwrap_or(&node.data) == &data {
        return Ok(());
    }
    let is_lost = data_mark::is_set(path) && !has_data(&data);
    if has_data(&node.data) || is_lost {
        return Err(Failure::configuration(format!(
            "the data must move before its setting changes\n  to do: stop the node, run `mkdir -p {} && \
             mv -T {} {}`, and repeat this command",
            quoted(&dir),
            quoted(&node.data),
            quoted(&data)
        )));
    }
    file["node"][0]["data"] = value(&*data.to_string_lossy());
    Ok(())
}

/// Returns the root certificate, if it is a new one.
fn set_authority(
    options: &Options,
    config: &Config,
    file: &mut DocumentMut,
) -> Result<Option<Vec<u8>>, Failure> {
    let Some(acme) = &config.acme else { return Ok(None) };
    for (key, given, stored) in [
        ("acme.directory", &options.acme_directory, Some(&acme.directory)),
        ("acme.contact", &options.contact, acme.contact.as_ref()),
    ] {
        if let Some(given) = given.as_ref().filter(|given| Some(*given) != stored) {
            *item(file, key) = value(given);
        }
    }
    let stored = acme.root_certificate.as_ref().and_then(|file| fs::read(file).ok());
    let given = options.acme_root.as_deref().map(read_certificate).transpose()?;
    let new = given.filter(|given| Some(given) != stored.as_ref());
    if new.is_some() {
        *item(file, ACME_ROOT.0) = value(ACME_ROOT.1);
    }
    Ok(new)
}

/// Refuses addresses at which the restarted node could not listen.
fn require_free_ports(old: &Node, new: &Node) -> Outcome {
    let all = |node: &Node| -> Vec<SocketAddr> {
        let media = node.media.as_ref().map(|media| media.listen);
        let always = [node.listen, node.admin_listen, node.cluster_listen];
        always.into_iter().chain(media).chain(node.turn_listen).collect()
    };
    let is_usable = |at: &SocketAddr| match all(old).iter().any(|it| it.port() == at.port()) {
        true => is_of_this_machine(at.ip()),
        false => TcpListener::bind(at).is_ok(),
    };
    match all(new).into_iter().find(|at| !is_usable(at)) {
        Some(at) => Err(Failure::new(format!(
            "cannot listen on {at}, so nothing was changed\n  to do: choose an address of this \
             machine, and a free port"
        ))),
        None => Ok(()),
    }
}

/// Restarts the service. With a domain, the later steps of the setup start a stopped one.
async fn restart(options: &Options, file: &Path, was_running: bool) -> Outcome {
    let config = config_file::load(file)?;
    let node = &config.nodes[0];
    match paths::root_of(file) {
        Some(root) if was_running || options.is_change() => {
            data_mark::require_data(&config)?;
            service::permit_data(root, &node.data, was_running)?;
            service::restart(&node.name)?;
            readiness::wait_for("/readyz", file, node).await?;
            options.tell(format!("ok  restarted node {}", node.name));
            data_mark::record(&config)
        }
        None if was_running => Err(config_file::restart_needed()),
        _ => Ok(()),
    }
}
