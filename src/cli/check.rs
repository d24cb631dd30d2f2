//! `rookery check`: validates a configuration file.

use std::path::Path;

use rookery::auth::Tokens;
use rookery::http::tls;
use rookery::pages;
use serde_json::json;

use super::installation::config_file;
use super::output::plural;
use super::{Failure, Outcome, say};

/// Prints warnings and a summary of the configuration, or fails with its errors.
pub(crate) fn run(path: &Path, json: bool) -> Outcome {
    let config = config_file::load(path)?;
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
