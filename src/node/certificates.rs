//! Certificates: chooses between `[tls]` and `[acme]`, and reports the state of the latter.

use std::sync::Arc;

use actors::router::Router;

use super::NodeError;
use crate::acme::{Acme, Status};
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
            (Some(files), _) => Self::Files(Tls::open(files)?.for_hosts(own.https_hosts())),
            (None, Some(acme)) => Self::Acme(Arc::new(Acme::open(acme, own)?)),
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
        let view = |Status { name, end, next_order, error }| CertificateView {
            name,
            end: end.map(|time| time.0),
            next_order: next_order.map(|time| time.0),
            error,
        };
        acme.status().into_iter().map(view).collect()
    }

    /// Updates the gauges of the certificates from an authority.
    pub(super) fn record(&self) {
        let views = self.views();
        if let Some(end) = views.iter().filter_map(|view| view.end).min() {
            metrics::gauge!("rookery_certificate_end_seconds").set((end / 1_000) as f64);
        }
        let failing = views.iter().filter(|view| view.error.is_some()).count();
        metrics::gauge!("rookery_certificate_failing_names").set(failing as f64);
    }
}
