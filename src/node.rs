//! Node: starts the components of one node, and stops them in reverse order with deadlines.

pub(crate) mod admin_api;
mod certificates;
mod closed_accounts;
mod decommission;
mod disk_watch;
pub(crate) mod documents;
mod drain;
mod error;
mod facts;
mod files;
mod listeners;
mod node_directory;
mod operations;
mod options;
mod push;
mod readiness;
mod redirect;
mod rest_backend;
mod set_aside;
mod socket_tokens;
mod status;
mod test_faults;
mod unset_clock;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use actors::node::{self as chat, Health};
use actors::router::Router;
use actors::{ActorKind, Running, clock, session};
use axum::Router as Routes;
use axum::middleware::from_fn_with_state;
use ractor::{Actor, ActorProcessingErr, ActorRef, SupervisionEvent};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinHandle;

use crate::admin::{self, ClockSteps, Recorder};
use crate::auth::Tokens;
use crate::config::{self, Config};
use crate::gateway::{self, ConnectionRegistry, GatewayEnv, Sessions};
use crate::push::WebPush;
use crate::relay::Relay;
use crate::rest::{self, Rest};
use crate::{http, pages};
use certificates::Certificates;
use drain::NodeDrain;
use files::Files;
use listeners::Listeners;
use operations::Operations;
use push::Senders;
use socket_tokens::SocketTokens;
use status::View;

pub use documents::client_api;
pub use error::{NodeError, archive_exit_code, store_exit_code};
#[doc(hidden)]
pub use test_faults::CRASH_ON_SIGNAL;
#[doc(hidden)]
pub use unset_clock::unset_clock;

/// Signals of the operator to a node.
#[derive(Debug)]
pub struct Control {
    /// Stops the node when it is sent or dropped.
    pub stop: oneshot::Receiver<()>,
    /// Each message reloads the keys of the token issuer, and the certificate.
    pub reload: mpsc::UnboundedReceiver<()>,
    /// Whether the cluster is known to exist. A node without data then waits for one of its nodes.
    pub joins: bool,
}

/// Runs the node `name` until it is told to stop, then moves its clients to other nodes and stops
/// it.
pub fn run(config: Config, name: &str, control: Control) -> Result<(), NodeError> {
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(other)?;
    let ended = runtime.block_on(serve(config, name, control));
    runtime.shutdown_background();
    ended
}

async fn serve(config: Config, name: &str, control: Control) -> Result<(), NodeError> {
    let Control { mut stop, reload, joins } = control;
    test_faults::set_wall_clock();
    let (me, own) = config.node(name).map(|(id, node)| (id, node.clone()))?;
    let tokens = Tokens::of(&config)?;
    let certificates = Certificates::open(&config, &own)?;
    let relay = relay(&config, &own)?;
    let inbox = relay.as_ref().map(Relay::inbox);
    let listeners = Listeners::open(&config, &own, certificates.source(), inbox)?;
    let links = listen(own.cluster_listen)?;
    let files = files::listen(&own)?;
    let recorder = Recorder::install().map_err(other)?;

    let mut senders = Senders::start(&config)?;
    let starting = listeners.answer_while_starting().map_err(other)?;
    let clock_steps = ClockSteps::of(&own.data);
    let options = || options::of(&config, me, &own, joins, links, senders.push.take());
    let node = tokio::select! {
        node = start(&config, options) => node?,
        // The start can be interrupted at any point, as by a power cut.
        _asked_or_dropped = &mut stop => {
            tracing::info!(node = name, "node stopped before its start was complete");
            return Ok(());
        }
    };
    let tokens = with_cluster_clock(tokens, node.router().clone());
    let started = clock::monotonic();
    let registry = ConnectionRegistry::new(started);
    let (sessions_supervisor, _running) = SessionsSupervisor::start(&node, &registry).await?;
    let (sockets, metrics) = (Arc::clone(&registry), recorder.clone());
    let view = View::new(config.clone(), &own, &node, sockets, metrics, certificates.clone());

    let mut background = vec![
        tokio::spawn(view.clone().keep(node.store().journal.clone())),
        tokio::spawn(reload_keys(Arc::clone(&tokens), certificates.clone(), reload)),
        tokio::spawn(certificates.keep(node.router().clone())),
        tokio::spawn(Senders::remove_ended(senders.take_ended(), node.router().clone())),
        tokio::spawn(test_faults::crash_on_signal(node.workers().clone())),
        tokio::spawn(disk_watch::start(&config.storage, &own.data, node.router())),
        tokio::spawn(recorder.upkeep()),
        tokio::spawn(set_aside::report(own.data.clone(), node.router().clone())),
    ];
    let rest = Arc::new(rest(&config, &own, node.router(), &tokens, &senders));
    let files =
        Files::start(&config, &own, &rest, node.router(), files, listeners.client_settings())?;
    view.add_media(files.media());
    let (drain, listening) = NodeDrain::new(&config, &node, &registry, &view);
    let removal = decommission::watch(node.router().clone(), Arc::clone(&drain), own.data.clone());
    let Operations { tasks, operators, clients } =
        Operations::start(&config, &own, node.router(), &view, &rest, clock_steps);
    background.extend([tokio::spawn(removal), tokio::spawn(drain.clone().follow_fitness())]);
    background.extend(tasks);
    let operators =
        operators.merge(admin::drain_routes(&view, &drain)).merge(files.operator_routes());
    let env = gateway_env(&config, &own, &node, &registry, &rest, senders.web, started);
    let services = clients.merge(files.information(&rest));
    let clients = client_routes(&config, &own, node.router(), env, &view, &rest, services);
    let routes = (clients, admin_api::routes(&config, &own, node.router(), &view, rest, operators));
    let mut served =
        listeners.serve(&starting, node.runtimes(), routes, listening).map_err(other)?;
    tracing::info!(node = name, url = own.url, "node started");
    let ended = stop_or_failure(stop, &node, &own).await;
    if ended.is_ok() {
        drain.finish(&mut served.clients).await;
    }
    files.stop().await;
    background.iter().for_each(JoinHandle::abort);
    served.close();
    sessions_supervisor.stop(None);
    node.stop().await;
    tracing::info!(node = name, "node stopped");
    ended
}

/// With the clock of this machine, a wrong one would end the sessions of all clients.
fn with_cluster_clock(tokens: Tokens, router: Router) -> Arc<Tokens> {
    Arc::new(tokens.with_clock(move || router.agreed()))
}

/// Waits for a plausible clock. Then starts the node on a thread of its own, because
/// reading the disk blocks.
async fn start(
    config: &Config,
    options: impl FnOnce() -> chat::Options,
) -> Result<chat::Node, NodeError> {
    unset_clock::wait(config).await;
    let options = options();
    let (runtime, data) = (Handle::current(), options.data.clone());
    let start = move || runtime.block_on(chat::Node::start(options));
    let started = tokio::task::spawn_blocking(start);
    started.await.map_err(other)?.map_err(|error| NodeError::at_start(error, &data))
}

/// Waits until the node must stop, or cannot continue. A completed removal is no error.
async fn stop_or_failure(
    stop: oneshot::Receiver<()>,
    node: &chat::Node,
    own: &config::Node,
) -> Result<(), NodeError> {
    let mut health = node.health();
    tokio::select! {
        _asked_or_dropped = stop => Ok(()),
        changed = health.wait_for(|health| *health != Health::Well) => {
            NodeError::after(changed.map_or(Health::Failed, |it| *it), own.data.clone())
        }
    }
}

fn rest(
    config: &Config,
    own: &config::Node,
    router: &Router,
    tokens: &Arc<Tokens>,
    senders: &Senders,
) -> Rest {
    let cluster = router.clone();
    let urls =
        move || cluster.nodes().nodes.values().map(|node| node.contact.url.clone()).collect();
    let nodes = config.http.chat.then(|| Arc::new(urls) as rest::NodeUrls);
    Rest::new(config, Arc::new(router.clone()), Arc::clone(tokens))
        .with_nodes(nodes)
        .with_relay(config, own)
        .with_web_push(senders.web.clone())
        .with_chat_url(config.auth.page_url(own))
}

/// Reloads the keys of the token issuer when their file changes and when the operator asks. The
/// operator also asks for the certificate.
async fn reload_keys(
    tokens: Arc<Tokens>,
    certificates: Certificates,
    mut asked: mpsc::UnboundedReceiver<()>,
) {
    let when_asked = async {
        while asked.recv().await.is_some() {
            certificates.reload();
            tokens.reload().await;
        }
    };
    tokio::join!(tokens.watch(), when_asked);
}

fn other(error: impl ToString) -> NodeError {
    NodeError::Other(error.to_string())
}

fn listen(address: SocketAddr) -> Result<std::net::TcpListener, NodeError> {
    http::bind(address).map_err(|source| NodeError::Listen { address, source })
}

/// Starts the relay for calls, if the node has one.
fn relay(config: &Config, own: &config::Node) -> Result<Option<Relay>, NodeError> {
    let Some(address) = own.turn_listen else { return Ok(None) };
    let relay = Relay::start(config, own, address);
    relay.map(Some).map_err(|source| NodeError::Listen { address, source })
}

/// Returns the settings and services that all WebSocket connections share.
fn gateway_env(
    config: &Config,
    own: &config::Node,
    node: &chat::Node,
    registry: &Arc<ConnectionRegistry>,
    rest: &Rest,
    web_push: Option<Arc<WebPush>>,
    started: Instant,
) -> Arc<GatewayEnv> {
    let (limits, router) = (&config.limits, node.router());
    rest.admission.watch(node.runtimes());
    Arc::new(GatewayEnv {
        admission: Arc::clone(&rest.admission),
        workers: node.runtimes().into(),
        backend: Arc::new(router.clone()),
        tokens: Arc::new(SocketTokens::new(Arc::clone(&rest.tokens), router.clone())),
        registry: Arc::clone(registry),
        limits: gateway::Limits {
            heartbeat: limits.heartbeat,
            frame_bytes_max: limits.frame_bytes_max as usize,
            window: u16::try_from(limits.window).unwrap_or(u16::MAX),
            requests_max: limits.requests_in_flight_max as usize,
            sends_max: limits.sends_in_flight_max as usize,
            frames_per_second: limits.frames_per_second,
            frames_burst: limits.frames_burst,
            user_bytes_per_second: limits.user_kib_per_second << 10,
            sockets_max: limits.connections_max as usize,
            sockets_per_user_max: limits.sockets_per_user_max as usize,
            sockets_per_second: limits.sockets_per_second,
            sockets_burst: limits.sockets_burst,
            strangers_per_address_max: limits.strangers_per_address_max as usize,
            // Reported with the next heartbeat of the client, every 5 s: "last seen" is accurate to
            // 30 s.
            session: Arc::new(session::Limits {
                alive: Duration::from_secs(24),
                ..session::Limits::default()
            }),
            ..gateway::Limits::default()
        },
        group_links: gateway::GroupLinks::new(config.http.group_link_url.as_deref()),
        web_push,
        server: concat!("rookery/", env!("CARGO_PKG_VERSION")).into(),
        node: own.name.as_str().into(),
        started,
    })
}

/// Returns the routes of the client listener: HTTP API, WebSocket and web chat.
fn client_routes(
    config: &Config,
    own: &config::Node,
    router: &Router,
    env: Arc<GatewayEnv>,
    view: &Arc<View>,
    rest: &Arc<Rest>,
    services: Routes,
) -> Routes {
    let ready = Arc::clone(view);
    let turns = from_fn_with_state(Arc::clone(&env), gateway::await_turn);
    let media_url = own.media.as_ref().map_or(&own.url, |media| &media.url);
    let routes = rest::router(
        Arc::clone(rest),
        Arc::new(move || admin::StatusSource::ready(&*ready)),
        rest::Sockets {
            upgrade: Arc::new(move |request| {
                let from = rest::peer_of(&request).map(|peer| peer.ip());
                gateway::upgrade(&env, from, request)
            }),
            document: gateway::asyncapi().to_string().into(),
        },
        rest::Services { routes: services, openapi: documents::client_api_with(media_url) },
    )
    .layer(turns);
    if config.http.chat {
        let pages = pages::router(pages_settings(config, own, router, view));
        routes.merge(pages).merge(node_directory::routes(config, own, view))
    } else {
        routes
    }
}

fn pages_settings(
    config: &Config,
    own: &config::Node,
    router: &Router,
    view: &Arc<View>,
) -> pages::Settings {
    let demo = config.http.demo_accounts.iter().cloned();
    let bucket = config.media.bucket.as_ref().and_then(config::Bucket::origin);
    // A stored page must reach the nodes that join later.
    let later = config.acme.as_ref().map(|_| own.url_of_subdomain("*"));
    let fixed = [config.media.cdn_url.clone(), bucket, later];
    let (router, view) = (router.clone(), Arc::clone(view));
    let nodes = move || {
        let map = router.nodes();
        let contacts = || map.nodes.values().map(|member| &member.contact);
        let media = contacts().filter_map(|contact| Some(&contact.media.as_ref()?.url));
        contacts()
            .map(|contact| &contact.url)
            .chain(media)
            .chain(fixed.iter().flatten())
            .cloned()
            .chain(view.member_urls().into_iter().filter(|url| contacts().all(|it| it.url != *url)))
            .collect()
    };
    pages::Settings {
        files: config.http.chat_files.clone(),
        nodes: Some(Arc::new(nodes)),
        origin: config::origin_of(&own.url),
        demo: demo
            .map(|config::DemoAccount { user, name, password }| pages::DemoAccount {
                user,
                name,
                password,
            })
            .collect(),
    }
}

/// Supervisor of the `Sessions` actor: restarts it after a failure.
struct SessionsSupervisor;

impl SessionsSupervisor {
    /// Starts the supervisor on the runtime of the first worker, which also serves sockets.
    async fn start(
        node: &chat::Node,
        registry: &Arc<ConnectionRegistry>,
    ) -> Result<(ActorRef<()>, [Running; 2]), NodeError> {
        let Some(runtime) = node.runtimes().first() else {
            return Err(other("no worker thread is running"));
        };
        let spawned = runtime.spawn(Actor::spawn(None, Self, Arc::clone(registry))).await;
        let (actor, _) = spawned.map_err(other)?.map_err(other)?;
        Ok((
            actor,
            [ActorKind::RegistrySupervisor, ActorKind::ConnectionRegistry].map(ActorKind::started),
        ))
    }
}

impl Actor for SessionsSupervisor {
    type Msg = ();
    type State = Arc<ConnectionRegistry>;
    type Arguments = Arc<ConnectionRegistry>;

    async fn pre_start(
        &self,
        myself: ActorRef<()>,
        registry: Arc<ConnectionRegistry>,
    ) -> Result<Arc<ConnectionRegistry>, ActorProcessingErr> {
        Actor::spawn_linked(None, Sessions, Arc::clone(&registry), myself.get_cell()).await?;
        Ok(registry)
    }

    async fn handle_supervisor_evt(
        &self,
        myself: ActorRef<()>,
        event: SupervisionEvent,
        registry: &mut Arc<ConnectionRegistry>,
    ) -> Result<(), ActorProcessingErr> {
        if let SupervisionEvent::ActorFailed(_, error) = event {
            tracing::error!(%error, "connection registry failed: restarting it");
            ActorKind::ConnectionRegistry.failed();
            Actor::spawn_linked(None, Sessions, Arc::clone(registry), myself.get_cell()).await?;
        }
        Ok(())
    }
}
