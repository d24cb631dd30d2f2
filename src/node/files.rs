//! Files: starts the media service of a node, if its port is free.

use std::sync::Arc;
use std::time::Duration;

use actors::ids::NodeId;
use actors::router::Router;
use axum::Router as Routes;

use super::{NodeError, other, test_faults};
use crate::config::{self, Config};
use crate::http::ServerSettings;
use crate::media::{self, Condition, Information, Listener, Media, MediaEnv, Server};
use crate::rest::Rest;

/// Time that transfers in progress have to end when the node stops. Clients continue them at another
/// node.
const GRACE: Duration = Duration::from_secs(2);
/// Time between two looks at the transfers of a stopping node.
const POLL: Duration = Duration::from_millis(20);

/// Opens the media port. A default port that cannot be used disables the service, because files of
/// earlier versions know nothing of it.
pub(super) fn listen(own: &config::Node) -> Result<Option<Listener>, NodeError> {
    let Some(address) = &own.media else {
        tracing::warn!("node runs without files: set media_listen to a free address");
        return Ok(None);
    };
    match Listener::open(address.listen) {
        Ok(listener) => Ok(Some(listener)),
        Err(source) if address.is_explicit => {
            Err(NodeError::Listen { address: address.listen, source })
        }
        Err(error) => {
            let text = "node runs without files: set media_listen to a free address";
            tracing::warn!(address = %address.listen, %error, text);
            Ok(None)
        }
    }
}

fn condition(router: &Router, node: NodeId) -> Condition {
    match router.unfit(node) {
        _ if !router.is_up(node) => Condition::Unlinked,
        Some(unfit) if unfit.has_hung_disk() => Condition::Hung,
        Some(unfit) if !unfit.is_recovering => Condition::Unfit,
        _ => Condition::Good,
    }
}

/// Media service of this node.
pub(super) struct Files {
    running: Option<(Server, Arc<Media>)>,
    information: Option<Information>,
}

impl Files {
    /// Starts the service on the open port.
    pub(super) fn start(
        config: &Config,
        own: &config::Node,
        rest: &Arc<Rest>,
        router: &Router,
        listener: Option<Listener>,
        clients: ServerSettings,
    ) -> Result<Self, NodeError> {
        let without = Self { running: None, information: None };
        let Some((address, listener)) = own.media.as_ref().zip(listener) else {
            return Ok(without);
        };
        let clock = router.clone();
        let clock = Arc::new(move || clock.agreed());
        // Any machine can answer at a shared `url`, also a dead one.
        let alias = own.node_url.clone().filter(|_| address.url == own.url);
        let information = Information::new(config, address).with_alias(alias);
        let (me, cluster) = (router.me(), router.clone());
        let nodes = Arc::new(move || cluster.nodes());
        let (cluster, rest) = (router.clone(), Arc::clone(rest));
        let conditions = Arc::new(move |node| condition(&cluster, node));
        let env = MediaEnv { me, nodes, conditions, clock, information: information.clone(), rest };
        let opened = Media::open(config, own, env, test_faults::files());
        let (media, repair) = match opened {
            Ok(opened) => opened,
            Err(error) => {
                // Messages need no files.
                tracing::error!(%error, "node runs without files");
                return Ok(without);
            }
        };
        let server = Server::start().map_err(other)?;
        server.serve(&media, repair, listener, clients);
        server.keep_backups(&media, router.clone(), config.backup);
        Ok(Self { running: Some((server, media)), information: Some(information) })
    }

    /// Returns the running service.
    pub(super) fn media(&self) -> Option<Arc<Media>> {
        self.running.as_ref().map(|(_, media)| Arc::clone(media))
    }

    /// Returns the routes for the client listener: address of the service, and refusals without it.
    pub(super) fn information(&self, rest: &Arc<Rest>) -> Routes {
        media::information_routes(rest, self.information.clone()).merge(media::unavailable_routes())
    }

    /// Returns the calls of operators about files.
    pub(super) fn operator_routes(&self) -> Routes {
        let running = self.running.as_ref();
        running.map_or_else(Routes::new, |(_, media)| media::operator_routes(Arc::clone(media)))
    }

    /// Stops the service.
    pub(super) async fn stop(self) {
        let Some((server, media)) = self.running else { return };
        server.leave();
        let idle = async {
            while media.has_transfers() {
                tokio::time::sleep(POLL).await;
            }
        };
        if tokio::time::timeout(GRACE, idle).await.is_err() {
            tracing::info!("uploads and downloads interrupted; clients continue at another node");
        }
    }
}
