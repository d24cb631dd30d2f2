//! DNS resolver: connections that open at the same time share one lookup of their host.
//!
//! A lookup blocks a thread, and cannot be cancelled. With one for each connection, a service whose
//! name servers hang would take the threads of all services.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::dns::Name;
use tokio::sync::watch;

/// Running or finished lookup. Its result is the addresses of a host, which can be none.
type Lookup = watch::Receiver<Option<Vec<SocketAddr>>>;

/// Lookups by host.
#[derive(Clone, Default)]
pub(super) struct Resolver(Arc<Mutex<BTreeMap<String, Lookup>>>);

impl Resolver {
    /// Returns a TCP connector with a new resolver.
    pub(super) fn connector() -> HttpConnector<Self> {
        let mut connector = HttpConnector::new_with_resolver(Self::default());
        connector.enforce_http(false);
        connector.set_nodelay(true);
        connector
    }

    fn lookup(&self, host: &str) -> Lookup {
        let mut lookups = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        // The channel closes at the end of its lookup.
        lookups.retain(|_, lookup| lookup.has_changed().is_ok());
        let start = || {
            let (host, (result, lookup)) = (host.to_owned(), watch::channel(None));
            tokio::spawn(async move {
                let found = tokio::net::lookup_host((host, 0)).await;
                result.send_replace(Some(found.into_iter().flatten().collect()));
            });
            lookup
        };
        lookups.entry(host.to_owned()).or_insert_with(start).clone()
    }
}

impl tower::Service<Name> for Resolver {
    type Response = std::vec::IntoIter<SocketAddr>;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Self::Response>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, name: Name) -> Self::Future {
        let mut lookup = self.lookup(name.as_str());
        let addresses = async move {
            let found = lookup.wait_for(Option::is_some).await.map_err(io::Error::other)?;
            Ok(found.clone().unwrap_or_default().into_iter())
        };
        addresses.boxed()
    }
}
