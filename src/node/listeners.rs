//! Listeners: the ports for clients and for operators, from the start of a node to its end.
//!
//! Promises  an open port answers. While the data directory is opened, which can take minutes,
//!           health checks are answered and other requests wait for the start. A container platform
//!           would otherwise take the node for dead.

use std::io;
use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;

use axum::Router as Routes;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::{NodeError, listen, redirect};
use crate::config::{self, Config};
use crate::http::{
    self, CertificateSource, ConnectionLimit, ListenerStage, RelayInbox, ServerSettings,
    TrustedProxies,
};
use crate::rest::{self};
use crate::run_queue::{Queued, Rank};

/// Maximum number of connections to the admin listener.
const OPERATORS_MAX: u32 = 64;
/// Maximum number of connections to `redirect_listen`.
const REDIRECTS_MAX: u32 = 256;
/// Time after which a connection to `redirect_listen` without a request is closed.
const REDIRECT_IDLE: Duration = Duration::from_secs(5);

/// Open listeners.
pub(super) struct Listeners {
    clients: (TcpListener, ServerSettings),
    operator: (TcpListener, ServerSettings),
    redirect: Option<(TcpListener, Routes)>,
}

/// Routes of the two listeners: for clients and for operators.
type BothRoutes = (Routes, Routes);

/// Servers of a starting node.
pub(super) struct StartupServers {
    clients: watch::Sender<Option<Routes>>,
    operator: watch::Sender<Option<Routes>>,
    stage: watch::Sender<ListenerStage>,
}

/// Servers of a started node.
pub(super) struct RunningServers {
    /// Servers of the client listener, one on each worker thread.
    pub(super) clients: Vec<JoinHandle<io::Result<()>>>,
    operator: JoinHandle<io::Result<()>>,
    /// The admin listener closes when this is dropped.
    _operator_stage: watch::Sender<ListenerStage>,
}

impl Listeners {
    /// Opens the ports of a node.
    pub(super) fn open(
        config: &Config,
        node: &config::Node,
        tls: Option<Arc<dyn CertificateSource>>,
        relay: Option<RelayInbox>,
    ) -> Result<Self, NodeError> {
        let clients = ServerSettings {
            connections: ConnectionLimit::new(config.limits.connections_max),
            idle_timeout: config.http.idle_timeout,
            idle_timeout_direct: config.http.idle_timeout,
            proxies: TrustedProxies::new(config.http.proxy_networks()),
            buffer_max: ServerSettings::SMALL,
            tls: tls.clone(),
            relay,
            files: Arc::default(),
            unencrypted: None,
        };
        let operator = ServerSettings {
            connections: ConnectionLimit::new(OPERATORS_MAX),
            idle_timeout: config.http.idle_timeout,
            idle_timeout_direct: config.http.idle_timeout,
            proxies: TrustedProxies::default(),
            buffer_max: ServerSettings::SMALL,
            tls: tls.filter(|_| node.encrypts_admin),
            relay: None,
            files: Arc::default(),
            unencrypted: None,
        };
        let listener = http::bind_for_clients(node.listen)
            .map_err(|source| NodeError::Listen { address: node.listen, source })?;
        let redirect = node.redirect_listen.map(listen).transpose()?;
        Ok(Self {
            clients: (listener, clients),
            operator: (listen(node.admin_listen)?, operator),
            redirect: redirect.map(|listener| (listener, redirect::routes(&node.url))),
        })
    }

    /// Returns the settings of the client listener. The media port shares its limit of connections.
    pub(super) fn client_settings(&self) -> ServerSettings {
        self.clients.1.clone()
    }

    /// Answers on both ports until `serve`.
    pub(super) fn answer_while_starting(&self) -> io::Result<StartupServers> {
        // Each connection closes after its answer, so that the next one reaches the started node.
        let (stage, listening) = watch::channel(ListenerStage::Leaving);
        let answer = |(listener, settings): &(TcpListener, ServerSettings)| {
            let (started, routes) = watch::channel(None);
            let (listener, routes) = (listener.try_clone()?, rest::while_starting(routes));
            tokio::spawn(http::serve(listener, routes, settings.clone(), listening.clone()));
            io::Result::Ok(started)
        };
        Ok(StartupServers {
            clients: answer(&self.clients)?,
            operator: answer(&self.operator)?,
            stage,
        })
    }

    /// Serves clients on the runtimes of the workers, and operators on the present one. `listening` is
    /// the stage of the client listener.
    pub(super) fn serve(
        self,
        starting: &StartupServers,
        workers: &[Handle],
        (clients, operator): BothRoutes,
        listening: watch::Receiver<ListenerStage>,
    ) -> io::Result<RunningServers> {
        starting.clients.send_replace(Some(clients.clone()));
        starting.operator.send_replace(Some(operator.clone()));
        // The client port closes when the servers drop their listeners, so `self` must not keep one.
        let (listener, settings) = self.clients;
        let mut servers = Vec::new();
        for worker in workers {
            let (listener, routes) = (listener.try_clone()?, clients.clone());
            let server = http::serve(listener, routes, settings.clone(), listening.clone());
            servers.push(worker.spawn(Queued::new(Rank::New, Box::pin(server))));
        }
        let (listener, operators) = self.operator;
        if let Some((listener, routes)) = self.redirect {
            let settings = ServerSettings {
                connections: ConnectionLimit::new(REDIRECTS_MAX),
                idle_timeout_direct: REDIRECT_IDLE,
                tls: None,
                ..operators.clone()
            };
            tokio::spawn(http::serve(listener, routes, settings, listening));
        }
        let (operator_stage, listening) = watch::channel(ListenerStage::Open);
        let operator = tokio::spawn(http::serve(listener, operator, operators, listening));
        starting.stage.send_replace(ListenerStage::Closed);
        Ok(RunningServers { clients: servers, operator, _operator_stage: operator_stage })
    }
}

impl RunningServers {
    /// Closes the admin listener.
    pub(super) fn close(&self) {
        self.operator.abort();
    }
}
