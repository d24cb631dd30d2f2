//! `rookery check`: validates a configuration file.

use std::io::ErrorKind;
use std::path::Path;

use rookery::auth::Tokens;
use rookery::config::Config;
use rookery::http::tls;
use rookery::pages;
use serde_json::json;

use super::{Failure, Outcome, say};

/// Reads a configuration as a node does. Errors name file, line and key.
pub(crate) fn load(path: &Path) -> Result<Config, Failure> {
    let is_private =
        std::fs::File::open(path).is_err_and(|it| it.kind() == ErrorKind::PermissionDenied);
    let remedy = if is_private { "\n  to do: run the command with sudo" } else { "" };
    Config::load(path).map_err(|error| Failure::configuration(format!("{error}{remedy}")))
}

/// Prints warnings and a summary of the configuration, or fails with its errors.
pub(crate) fn run(path: &Path, json: bool) -> Outcome {
    let config = load(path)?;
    // Reads the key file of the issuer, as the start of a node does.
    if let Err(refused) = Tokens::of(&config) {
        return Err(Failure::configuration(format!("{}: {refused}", path.display())));
    }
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

/// Returns a count with its noun: `1 node`, `3 nodes`.
pub(crate) fn plural(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Returns a size in bytes as `12 MiB` or `40 GiB`.
pub(crate) fn size(bytes: u64) -> String {
    match bytes.div_ceil(1 << 20) {
        mib @ ..10_240 => format!("{mib} MiB"),
        mib => format!("{} GiB", mib >> 10),
    }
}
