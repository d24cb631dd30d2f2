//! Server: the media listener, on threads of its own with a lower priority than those of the chat.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use actors::files::repair::Repair;
use axum::Router;
use axum::routing::any;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::watch;

use super::replication::peer_client::BUFFER;
use super::replication::peer_server;
use super::{Media, RemoteNodes, user_backups};
use crate::api::{Code, Problem};
use crate::config;
use crate::http::{self, FileService, ListenerStage, ServerSettings};

/// Number of threads. They only move bytes: the disk and the hashes have threads of their own.
const THREADS: usize = 2;
/// Time after which the connection of a browser is closed that sends no request. Browsers keep
/// several, and open new ones quickly.
const IDLE: Duration = Duration::from_secs(20);
/// Nice value of the threads (`setpriority`). Under load, the chat gets most of the processor time.
const NICE: i32 = 10;

/// Open media port of a node.
pub struct Listener(TcpListener);

/// Running media service. Stops when it is dropped.
pub struct Server {
    runtime: Option<Runtime>,
    stage: watch::Sender<ListenerStage>,
}

/// Returns the answers of the client port to requests for files while the service does not run.
/// With 404, a client would take its file for deleted.
pub(crate) fn unavailable_routes() -> Router {
    let refuse = any(async || {
        let detail = "the media service of this node is not running; ask another node";
        Problem::new(Code::Unavailable, detail)
    });
    Router::new()
        .route("/v1/uploads", refuse.clone())
        .route("/v1/uploads/{*rest}", refuse.clone())
        .route("/v1/media/{*rest}", refuse)
}

/// Returns whether a path of the client port belongs to the service.
fn has_path(path: &str) -> bool {
    path.starts_with("/v1/uploads") || path.starts_with("/v1/media/")
}

impl Listener {
    /// Opens the media port.
    pub fn open(address: SocketAddr) -> io::Result<Self> {
        http::bind_for_files(address).map(Self)
    }
}

impl Server {
    /// Starts the threads, on which everything of the service runs.
    pub fn start() -> io::Result<Self> {
        let runtime = Builder::new_multi_thread()
            .worker_threads(THREADS)
            .thread_name("media")
            .on_thread_start(|| {
                // Other systems would lower the priority of the whole process.
                if cfg!(target_os = "linux") {
                    // Without the lower priority, the service still works.
                    let _ = rustix::process::setpriority_process(None, NICE);
                }
            })
            .enable_all()
            .build()?;
        Ok(Self { runtime: Some(runtime), stage: watch::Sender::new(ListenerStage::Open) })
    }

    /// Serves clients and the other nodes, and repairs the files of this node. `clients` has the
    /// settings of the client port, which serves files from then on.
    pub fn serve(
        &self,
        media: &Arc<Media>,
        repair: Repair<RemoteNodes>,
        Listener(listener): Listener,
        clients: ServerSettings,
    ) {
        let Some(runtime) = &self.runtime else { return };
        let routes = media.client_routes();
        let threads = runtime.handle().clone();
        let _set_once =
            clients.files.set(FileService { has_path, routes: routes.clone(), threads });
        let settings = ServerSettings {
            idle_timeout_direct: clients.idle_timeout.min(IDLE),
            buffer_max: BUFFER,
            // The other nodes sign their requests.
            unencrypted: Some(peer_server::routes(media)),
            ..clients
        };
        // Nodes send each other no problem documents.
        let routes = routes.merge(peer_server::routes(media));
        let listening = self.stage.subscribe();
        runtime.spawn(http::serve(listener, routes, settings, listening));
        runtime.spawn(Arc::clone(media).measure());
        runtime.spawn(Arc::clone(media).retry_silent());
        runtime.spawn(Arc::clone(media).clean_bucket());
        runtime.spawn(Arc::clone(media).count_regularly());
        runtime.spawn(repair.run());
        let media = Arc::clone(media);
        runtime.spawn(async move { media.verifier.run().await });
    }

    /// Checks and keeps the files in the backups of users.
    pub(crate) fn keep_backups(
        &self,
        media: &Arc<Media>,
        router: actors::router::Router,
        settings: config::Backup,
    ) {
        let Some(runtime) = &self.runtime else { return };
        user_backups::start(media, runtime.handle(), router, settings);
    }

    /// Accepts no more connections. Requests in progress have a few seconds to end.
    pub fn leave(&self) {
        self.stage.send_replace(ListenerStage::Closed);
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // A runtime must not wait for its threads inside another runtime.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
