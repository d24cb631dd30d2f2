//! Certificates: chooses between `[tls]` and `[acme]`, and reports the state of the latter.

use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use actors::ids::Timestamp;
use actors::router::Router;

use super::NodeError;
use crate::acme::{Acme, Cause, Status};
use crate::admin::CertificateView;
use crate::config::{self, Config};
use crate::http::CertificateSource;
use crate::http::tls::Tls;

/// Origin of the certificates of a node. Clones share them.
#[derive(Clone)]
pub(super) enum Certificates {
    /// Connections are not encrypted.
    None,
    Files(Tls),
    Acme(Arc<Acme>),
}

impl Certificates {
    /// Reads the certificates on this machine.
    pub(super) fn open(config: &Config, own: &config::Node) -> Result<Self, NodeError> {
        Ok(match (&config.tls, &config.acme) {
            (Some(files), _) => Self::Files(Tls::open(files)?.for_hosts(config.https_hosts(own))),
            (None, Some(acme)) => Self::Acme(Arc::new(Acme::open(acme, config, own)?)),
            (None, None) => Self::None,
        })
    }

    /// Returns the certificates for a listener.
    pub(super) fn source(&self) -> Option<Arc<dyn CertificateSource>> {
        match self {
            Self::None => None,
            Self::Files(tls) => Some(Arc::new(tls.clone())),
            Self::Acme(acme) => Some(acme.clone()),
        }
    }

    /// Keeps the certificates current, until dropped.
    pub(super) async fn keep(self, router: Router) {
        match self {
            Self::None => {}
            Self::Files(tls) => tls.watch().await,
            Self::Acme(acme) => acme.run(router).await,
        }
    }

    /// Sets whether a name leads to this node. Returns whether clients can use it.
    pub(super) fn set_reachable(&self, name: &str, is_reachable: bool, now: Timestamp) -> bool {
        match self {
            Self::Acme(acme) => acme.set_reachable(name, is_reachable, now),
            Self::None | Self::Files(_) => is_reachable,
        }
    }

    /// Reads the files again, or repeats a failed order.
    pub(super) fn reload(&self) {
        match self {
            Self::None => {}
            Self::Files(tls) => tls.look_now(),
            Self::Acme(acme) => acme.retry_now(),
        }
    }

    /// Returns the state of the certificates from an authority.
    pub(super) fn views(&self) -> Vec<CertificateView> {
        let Self::Acme(acme) = self else { return Vec::new() };
        let view = |Status { name, end, next_order, error, cause, .. }| {
            let (end, next_order) = (end.map(|time| time.0), next_order.map(|time| time.0));
            let action = error.is_some().then(|| remedy(cause, &name, next_order));
            CertificateView { name, end, next_order, error, action }
        };
        acme.status().into_iter().map(view).collect()
    }

    /// Updates the gauges of the certificates from an authority.
    pub(super) fn record(&self) {
        let all = if let Self::Acme(acme) = self { acme.status() } else { Vec::new() };
        if let Some((end, start)) = all.iter().filter_map(|one| one.end.zip(one.start)).min() {
            metrics::gauge!("rookery_certificate_end_seconds").set((end.0 / 1_000) as f64);
            metrics::gauge!("rookery_certificate_life_seconds").set(end.since(start).as_secs_f64());
        }
        let failing = all.iter().filter(|view| view.error.is_some()).count();
        metrics::gauge!("rookery_certificate_failing_names").set(failing as f64);
    }
}

/// Returns the action after a failed order. `next_order` is in milliseconds since the Unix epoch.
fn remedy(cause: Cause, name: &str, next_order: Option<u64>) -> String {
    let date = |at| httpdate::fmt_http_date(UNIX_EPOCH + Duration::from_millis(at));
    let next = next_order.map_or_else(|| "now".to_owned(), |at| format!("at {}", date(at)));
    match cause {
        Cause::RateLimit => format!(
            "wait: a rate limit of the authority is reached, and the node orders again {next}. \
             Keep its data directory until then"
        ),
        Cause::Authority => format!(
            "check that the nodes reach `acme.directory`, or wait until the authority works; the \
             node orders again {next}"
        ),
        Cause::Validation | Cause::Other => format!(
            "check that each DNS record of {name} and its TCP port 443 lead to a running node; \
             SIGHUP repeats the order at once"
        ),
    }
}
