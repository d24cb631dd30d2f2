//! `rookery restore-data`: puts data back that a node has set aside as damaged.

use std::path::Path;

use actors::store::{DamagedData, RestoreOutcome, StoreError, data_set_aside, restore_data};
use serde_json::{Value, json};

use super::installation::config_file;
use super::{Failure, Outcome, say};

/// Lists the data that a node has set aside, and puts the newest back, or the one with this name.
pub(crate) fn run(
    config: &Path,
    node: &str,
    data: Option<&str>,
    list: bool,
    json: bool,
) -> Outcome {
    let config = config_file::load(config)?;
    let (_, own) = config.node(node).map_err(|error| Failure::configuration(error.to_string()))?;
    let failed = |error: StoreError| {
        Failure::with_code(rookery::node::store_exit_code(&error), error.to_string())
    };
    let found = data_set_aside(&own.data).map_err(failed)?;
    if json {
        let restored =
            (!list).then(|| restore_data(&own.data, data)).transpose().map_err(failed)?;
        say(report(&found, restored));
        return Ok(());
    }
    match found.is_empty() {
        true => say(format_args!("no data was set aside in {}", own.data.display())),
        false => say(format_args!("set aside in {}, with the last change:", own.data.display())),
    }
    found.iter().for_each(|aside| say(format_args!("  {}", line(aside))));
    if list {
        return Ok(());
    }
    let restored = restore_data(&own.data, data).map_err(failed)?;
    say(format_args!("restored: {}", restored.data.parts.join(", ")));
    for replaced in restored.replaced {
        say(format_args!("set aside instead: {}", replaced.display()));
    }
    say(format_args!("start the node {node} again"));
    Ok(())
}

/// Returns the data that was set aside, and the result of putting some back.
fn report(found: &[DamagedData], restored: Option<RestoreOutcome>) -> Value {
    let describe = |aside: &DamagedData| {
        let written = httpdate::fmt_http_date(aside.written);
        json!({"parts": aside.parts, "bytes": aside.bytes, "written": written})
    };
    let restored = restored.map(|RestoreOutcome { data, replaced }| {
        let replaced: Vec<String> =
            replaced.iter().map(|path| path.display().to_string()).collect();
        json!({"parts": data.parts, "set_aside_instead": replaced})
    });
    json!({"set_aside": found.iter().map(describe).collect::<Vec<_>>(), "restored": restored})
}

/// Describes data that was set aside: names, time of the last change, and size.
fn line(aside: &DamagedData) -> String {
    let (date, mib) = (httpdate::fmt_http_date(aside.written), aside.bytes.div_ceil(1 << 20));
    format!("{}  {date}  {mib} MiB", aside.parts.join(", "))
}
