//! `rookery node`: runs one node in the foreground.

mod log;
mod ownership;

use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use rookery::config::Config;
use rookery::node::{Control, NodeError};
use rookery::{audit, log_queue, pages};
use tokio::sync::mpsc;

use super::installation::{config_file, data_mark, last_error, open_issuer};
use super::{Failure, Outcome, signals};
use log::Log;

/// Environment variable that a node sets for itself after it has found a running cluster.
const JOINS: &str = "ROOKERY_JOINS";

/// Runs the node until it is stopped. Exit codes 2 and 3 mean that it could not start.
pub(crate) fn run(config: &Path, name: &str, exit_with_stdin: bool) -> Outcome {
    // Must run before other threads start: the system-call filter applies to the whole process.
    let fsync = actors::store::install_real_fsync();
    let loaded = config_file::load(config)?;
    let log = Log::start(loaded.process.log_format)?;
    log.configure(&loaded.process.log);
    if let Err(error) = fsync {
        tracing::warn!(%error, "cannot make sled's writes durable: a power cut can lose data");
    }
    last_error::record(&loaded, || {
        serve(loaded.clone(), config, name, log, exit_with_stdin)
            .map_err(|failure| ownership::explain(failure, &loaded, name))
    })
}

fn serve(config: Config, file: &Path, name: &str, log: Log, exit_with_stdin: bool) -> Outcome {
    open_issuer::refuse(&config, file)?;
    data_mark::require_data(&config)?;
    let (_, own) = config.node(name).map_err(|error| Failure::configuration(error.to_string()))?;
    for warning in &config.warnings {
        tracing::warn!("{warning}");
    }
    let chat = pages::warning(config.http.chat_files.as_deref());
    for warning in chat.into_iter().chain(rookery::acme::abandoned_name(&config)) {
        tracing::warn!("{warning}");
    }
    if let Some(path) = &config.admin.audit_log {
        audit::start(path, name).map_err(|error| Failure::new(error.to_string()))?;
    }
    // Each allocation of the relay has a port, and can have a connection.
    let relay =
        own.turn_listen.map(|_| 2 * config.turn.clone().unwrap_or_default().allocations_max);
    raise_file_limit(config.limits.connections_max + relay.unwrap_or_default());
    // Threads that cannot start would end the process with a panic.
    actors::store::check_resources(&own.data).map_err(|error| Failure::new(error.to_string()))?;
    let (reload_keys, reload) = mpsc::unbounded_channel();
    let (running, file) = (config.clone(), file.to_owned());
    let reload_all = move || {
        reload_config(&log, &file, &running);
        let _stopping = reload_keys.send(());
        audit::reopen();
    };
    let stop = signals::stop_wish(exit_with_stdin, reload_all)
        .map_err(|error| Failure::new(format!("cannot install signal handlers: {error}")))?;
    data_mark::record_at_start(&config);
    let joins = std::env::var_os(JOINS).is_some();
    let ended = rookery::node::run(config, name, Control { stop, reload, joins });
    audit::flush();
    match ended {
        Err(NodeError::Misplaced) => Err(join()),
        ended => ended.map_err(|error| Failure::with_code(error.exit_code(), error.to_string())),
    }
}

/// Replaces the process by one that waits for the running cluster. Returns only after an error.
fn join() -> Failure {
    tracing::info!("found a running cluster: starting again to join it");
    log_queue::flush();
    let error = match std::env::current_exe() {
        Ok(program) => {
            Command::new(program).args(std::env::args_os().skip(1)).env(JOINS, "1").exec()
        }
        Err(error) => error,
    };
    Failure::new(format!("{}: {error}", NodeError::Misplaced))
}

/// Reads the configuration file again and applies its log filter. An invalid file changes nothing.
fn reload_config(log: &Log, file: &Path, running: &Config) {
    let new = match Config::load(file) {
        Ok(config) => config,
        Err(error) => {
            tracing::error!(%error, "configuration not reloaded: the previous settings stay in use");
            return;
        }
    };
    let is_used = log.configure(&new.process.log);
    tracing::info!(log = new.process.log, is_used, "configuration reloaded");
    if running.needs_restart_for(&new) {
        tracing::warn!("other settings have changed: restart the node to apply them");
    }
}

/// Raises the limit of open files to its maximum. Warns if that is too low for all clients and the
/// files of the store.
fn raise_file_limit(sockets: u32) {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    const OTHERS: u64 = 1_024;
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let raised = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum });
    let limit = if raised.is_ok() { maximum } else { current };
    let wanted = u64::from(sockets) + OTHERS;
    if let Some(limit) = limit.filter(|limit| *limit < wanted) {
        tracing::warn!(
            limit,
            wanted,
            "open file limit too low: raise `ulimit -n` or lower limits.connections_max"
        );
    }
}
