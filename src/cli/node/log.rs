//! Log: the log filter of a node, from `RUST_LOG` or the configuration.
//!
//! Promises  no message text, password or token is in the log, whatever the filter says: libraries
//!           log such data only at the levels `debug` and `trace`, which they never reach here.
//! Fails by  losing log lines. A closed or stalled standard error does not stop the node.

use std::io::IsTerminal;

use rookery::config::{LogFormat, is_log_filter};
use rookery::log_queue;
use tracing::{Level, Metadata};
use tracing_subscriber::filter::{EnvFilter, filter_fn};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{Registry, fmt, reload};

use crate::cli::Failure;

/// Crates of this project. Their log lines contain names, but no contents.
const OWN: [&str; 4] = ["rookery", "rookery_client", "rookery_client_core", "actors"];

/// Libraries that log each connection at the level `info`.
const TALKATIVE: [&str; 2] = ["ractor", "ractor_cluster"];

/// Names that a filter may have without a level.
const MODULES: [&[&str]; 3] =
    [&OWN, &TALKATIVE, &["axum", "hyper", "raft_engine", "sled", "tokio", "tungstenite"]];

/// Log of this process.
pub(crate) struct Log {
    filter: reload::Handle<EnvFilter, Registry>,
    /// Valid content of `RUST_LOG`.
    environment: Option<String>,
}

impl Log {
    /// Starts to write the log to standard error. Fails if `RUST_LOG` is invalid.
    pub(crate) fn start(format: LogFormat) -> Result<Self, Failure> {
        // Without the thread, lines are written directly until `check_resources` stops the node.
        let _no_thread = log_queue::start(format);
        // Libraries with the older crate `log` keep the maximum level of this first filter.
        let (layer, filter) = reload::Layer::new(EnvFilter::new("info"));
        let lines = fmt::layer()
            .with_ansi(std::io::stderr().is_terminal())
            .with_writer(log_queue::stderr)
            // Reporting a failed write on standard error would panic.
            .log_internal_errors(false);
        let log = tracing_subscriber::registry().with(layer).with(filter_fn(is_allowed));
        match format {
            LogFormat::Text => log.with(lines).init(),
            LogFormat::Json => log.with(lines.with_ansi(false).json().flatten_event(true)).init(),
        }
        let mut log = Self { filter, environment: None };
        let environment = std::env::var(EnvFilter::DEFAULT_ENV).ok();
        if let Some(text) = environment.filter(|text| !text.trim().is_empty()) {
            check(&text).and_then(|()| log.set(&text)).map_err(|error| {
                Failure::configuration(format!(
                    "the environment variable RUST_LOG is invalid: {error}"
                ))
            })?;
            log.environment = Some(text);
        }
        Ok(log)
    }

    /// Applies the setting `process.log`. `RUST_LOG` has precedence. Returns whether the setting is
    /// in use.
    pub(crate) fn configure(&self, filter: &str) -> bool {
        let applied = self.environment.is_none().then(|| self.set(filter));
        if let Some(Err(error)) = &applied {
            tracing::error!(error, "log filter not changed");
        }
        applied.is_some_and(|applied| applied.is_ok())
    }

    fn set(&self, filter: &str) -> Result<(), String> {
        let filter = EnvFilter::try_new(filter).map_err(|error| error.to_string())?;
        self.filter.reload(filter).map_err(|error| error.to_string())
    }
}

/// Checks each part of a filter that has no further conditions in brackets. The library takes a
/// misspelled level for the name of a module.
fn check(filter: &str) -> Result<(), String> {
    let is_valid = |part: &&str| {
        let part = part.trim().to_ascii_lowercase();
        let is_number = part.parse::<u8>().is_ok_and(|level| level <= 5);
        let is_module = part.contains("::") || MODULES.iter().any(|known| known.contains(&&*part));
        part.is_empty() || is_number || is_module || is_log_filter(&part)
    };
    let parts = if filter.contains('[') { vec![] } else { filter.split(',').collect::<Vec<_>>() };
    match parts.into_iter().find(|part| !is_valid(part)) {
        Some(part) => Err(format!("{part:?} is neither a level, such as debug, nor module=level")),
        None => Ok(()),
    }
}

/// Returns whether a log line may be written if the filter selects it.
fn is_allowed(metadata: &Metadata<'_>) -> bool {
    level_max(metadata.target()) >= *metadata.level()
}

/// Returns the most detailed level of a module.
fn level_max(module: &str) -> Level {
    let library = module.split("::").next().unwrap_or(module);
    if OWN.contains(&library) {
        Level::TRACE
    } else if module.starts_with("ractor_cluster::node") {
        // It warns whenever a connection ends, also at normal starts. The links report real problems.
        Level::ERROR
    } else if library == "stun_types" {
        // It warns about each malformed packet, which everybody can send.
        Level::ERROR
    } else if TALKATIVE.contains(&library) {
        Level::WARN
    } else {
        Level::INFO
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelled_filter_is_refused() {
        for good in [
            "debug",
            "INFO",
            "info, actors::shard=debug",
            "warn,hyper",
            "info,actors::shard",
            "[request{id=\"a,b\"}]=trace",
        ] {
            assert_eq!(check(good), Ok(()), "{good}");
        }
        for bad in ["debg", "info,wran", "rookery=inf", "infoo,actors=debug"] {
            assert!(check(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn only_own_modules_log_details() {
        assert_eq!(level_max("actors::shard::worker"), Level::TRACE);
        assert_eq!(level_max("rookery"), Level::TRACE);
        assert_eq!(level_max("tungstenite::protocol"), Level::INFO);
        assert_eq!(level_max("sled"), Level::INFO);
        assert_eq!(level_max("ractor_cluster::net"), Level::WARN);
        assert_eq!(level_max("ractor_cluster::node"), Level::ERROR);
        assert!(level_max("actors") > level_max("sled") && Level::DEBUG > Level::INFO);
    }
}
